/* The error matrix: librdkafka's mock cluster returns each error to each request twice, and then recovers. An
 * application that follows the manual must finish its work, unless the error is fatal.
 *
 * Each case is a process with a cluster of its own.  Many run at once, because the mock delays a join by
 * three seconds.
 *
 * Usage: test_mock_errors [REQUEST [ERROR]], or test_mock_errors --every-code [REQUEST [ERROR]].  The second
 * form takes minutes, and also tries the codes that no broker gives for a request. */
#if defined(__SANITIZE_THREAD__)
#define NO_MOCK                                                                                              \
    "librdkafka starts threads with thrd_create, which ThreadSanitizer does not know: it would crash"
#elif defined(__has_include)
#if !__has_include(<librdkafka/rdkafka_mock.h>)
#define NO_MOCK "no librdkafka/rdkafka_mock.h (Debian: librdkafka-dev)"
#endif
#endif

#ifdef NO_MOCK
#include <stdio.h>

int main(void)
{
    puts(NO_MOCK);
    return 77;
}
#else

#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/stage.h"

#include <librdkafka/rdkafka.h>
#include <librdkafka/rdkafka_mock.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define CASES_AT_ONCE 32
#define RECORDS       3
#define TOPIC         "orders"
#define BROKEN        RD_KAFKA_RESP_ERR__TRANSPORT /* the mock closes the connection */
#define FUTURE        9999                         /* an error that a later Kafka may add */

enum expectation {
    HIDDEN,   /* no call fails */
    SURVIVED, /* calls may fail */
    REPORTED, /* a call or an event gives the code */
    FATAL,    /* a call fails with a fatal error */
    ENDED,    /* the work ends, with or without a fatal error */
    EXPECTATION_COUNT
};

/* The state of this process's case. */
static struct {
    int16_t api_key;
    int code;
    const char *work;
    rd_kafka_mock_cluster_t *cluster;
    struct pst_client *client;
    int64_t until_ms;
    bool has_failed_call;
    bool has_stopped;
    _Atomic bool is_reported;
} trial;
static struct pst_error error;

static void require(bool holds, const char *complaint)
{
    if (holds)
        return;
    fprintf(stderr, "%s, %s gets %s (%d): %s; last error: %s\n", trial.work, api_find(trial.api_key)->name,
            pst_err_name(trial.code), trial.code, complaint, error.text);
    _exit(1);
}

/* Notes the result of a call.  Returns true if it failed and the application can go on. */
static bool failed(pst_err_t code)
{
    require(now_ms() < trial.until_ms, "the client does not recover");
    require(code != PST_ERR_UNSUPPORTED, "the mock is too old");
    if (code == trial.code)
        trial.is_reported = true;
    trial.has_failed_call |= code != PST_ERR_NONE && code != PST_ERR_TIMED_OUT;
    trial.has_stopped |= pst_err_is_fatal(code);
    if (code == PST_ERR_NONE || trial.has_stopped)
        return false;
    pause_briefly();
    return true;
}

#define REPEAT(call)                                                                                         \
    while (!trial.has_stopped && failed(call))                                                               \
    continue

static void note_event(const struct pst_event *event, void *arg)
{
    (void)arg;
    if (event->code == trial.code)
        trial.is_reported = true;
}

static void inject(int16_t api_key, int code)
{
    rd_kafka_mock_broker_push_request_error_rtts(trial.cluster, 1, api_key, 1, (rd_kafka_resp_err_t)code, 0);
}

static size_t injections_left(int16_t api_key)
{
    size_t count = 0;

    rd_kafka_mock_broker_error_stack_cnt(trial.cluster, 1, api_key, &count);
    return count;
}

/* ---- applications ---- */

static pst_err_t send_number(struct pst_producer *producer, uint8_t number, int64_t *ret_offset)
{
    struct pst_record record = {.topic = TOPIC, .value = &number, .value_bytes = 1};

    return pst_produce_wait(producer, &record, NULL, ret_offset, &error);
}

static void producing(void)
{
    struct pst_producer *producer;
    int64_t offset = -1;

    require(pst_producer_new(trial.client, NULL, NULL, &producer, &error) == 0, "no producer");
    for (uint8_t i = 0; i < RECORDS; i++) {
        REPEAT(send_number(producer, i, &offset));
        require(trial.has_stopped || offset == i, "a record is lost or repeated");
    }
    pst_producer_free(producer);
}

static pst_err_t try_transaction(struct pst_producer *producer)
{
    static const struct pst_membership group = {.group_id = "group", .member_id = "", .generation = -1};
    static const struct pst_commit commit = {.topic = TOPIC, .offset = 1, .leader_epoch = -1};
    pst_err_t code = pst_transaction_begin(producer, &error);

    if (code == PST_ERR_NONE)
        code = send_number(producer, 0, NULL);
    if (code == PST_ERR_NONE)
        code = pst_transaction_send_offsets(producer, &group, &commit, 1, STAGE_WAIT_MS, &error);
    if (code != PST_ERR_NONE)
        return code;
    do
        code = pst_transaction_commit(producer, STAGE_WAIT_MS, &error);
    while (failed(code) && pst_err_is_retriable(code));
    return code;
}

static void transacting(void)
{
    struct pst_producer *producer;

    require(pst_producer_new(trial.client, NULL, NULL, &producer, &error) == 0, "no producer");
    REPEAT(pst_transactions_init(producer, STAGE_WAIT_MS, &error));
    for (int i = 0; i < 2; i++)
        while (!trial.has_stopped && failed(try_transaction(producer)))
            REPEAT(pst_transaction_abort(producer, STAGE_WAIT_MS, &error));
    require(!trial.has_stopped || pst_err_is_fatal(try_transaction(producer)),
            "a fatal error is not repeated");
    pst_producer_free(producer);
}

/* Polls until all records have arrived, and this request has got its injected responses.  A rebalance may
 * repeat records. */
static void poll_through(struct pst_consumer *consumer, int16_t api_key, int *next)
{
    struct pst_message message;

    while (!trial.has_stopped && (*next < RECORDS || injections_left(api_key) > 0)) {
        if (failed(pst_consumer_poll(consumer, 50, &message, &error)) || trial.has_stopped)
            continue;
        require(*(const uint8_t *)message.value <= *next, "a record is skipped");
        *next = *(const uint8_t *)message.value + 1;
    }
    require(!trial.has_stopped || pst_err_is_fatal(pst_consumer_poll(consumer, 0, &message, &error)),
            "a fatal error is not repeated");
}

static void consuming(void)
{
    static const struct pst_assignment assignment = {TOPIC, 0, PST_OFFSET_STORED};
    const struct pst_group_offsets *stored = NULL;
    struct pst_consumer *consumer;
    int next = 0;

    producing();
    require(pst_consumer_new(trial.client, &consumer, &error) == 0, "no consumer");
    REPEAT(pst_consumer_assign(consumer, &assignment, 1, &error));
    poll_through(consumer, API_FETCH, &next);
    REPEAT(pst_consumer_commit(consumer, NULL, 0, STAGE_WAIT_MS, &error));
    REPEAT(pst_consumer_committed(consumer, NULL, 0, STAGE_WAIT_MS, &stored, &error));
    require(trial.has_stopped || (stored != NULL && stored->offsets[0].offset == RECORDS),
            "a commit is lost");
    pst_result_free(stored);
    pst_consumer_free(consumer);
}

static void subscribing(void)
{
    const char *topic = TOPIC;
    struct pst_consumer *consumer;
    int next = 0;

    producing();
    require(pst_consumer_new(trial.client, &consumer, &error) == 0, "no consumer");
    REPEAT(pst_consumer_subscribe(consumer, &topic, 1, NULL, NULL, &error));
    inject(API_HEARTBEAT, KAFKA_NONE); /* only a consumer that is still a member takes this one */
    poll_through(consumer, API_HEARTBEAT, &next);
    require(pst_consumer_close(consumer, STAGE_WAIT_MS, &error) != PST_ERR_TIMED_OUT, "closing hangs");
    pst_consumer_free(consumer);
}

static void administering(void)
{
    const struct pst_partition_name partition = {TOPIC, 0};
    const struct pst_group_offsets *stored = NULL;
    int64_t low, high = -1;

    producing();
    REPEAT(pst_watermarks(trial.client, TOPIC, 0, STAGE_WAIT_MS, &low, &high, &error));
    require(trial.has_stopped || high == RECORDS, "the end offset is wrong");
    REPEAT(pst_group_offsets(trial.client, "group", &partition, 1, STAGE_WAIT_MS, &stored, &error));
    pst_result_free(stored);
}

/* ---- the matrix ---- */

struct row {
    const char *name;
    void (*work)(void);
    int16_t api_key;
    const char *errors[EXPECTATION_COUNT]; /* in addition to `everywhere` */
};

#define WORK(function) #function, function
#define LEADER         "NOT_LEADER_OR_FOLLOWER,LEADER_NOT_AVAILABLE,UNKNOWN_TOPIC_OR_PARTITION,KAFKA_STORAGE_ERROR,"
#define READER         LEADER "FENCED_LEADER_EPOCH,UNKNOWN_LEADER_EPOCH,OFFSET_NOT_AVAILABLE,REPLICA_NOT_AVAILABLE,"
#define WRITER                                                                                               \
    LEADER "NOT_ENOUGH_REPLICAS,NOT_ENOUGH_REPLICAS_AFTER_APPEND,NETWORK_EXCEPTION,UNKNOWN_TOPIC_ID,"
#define COORDINATOR "NOT_COORDINATOR,COORDINATOR_NOT_AVAILABLE,COORDINATOR_LOAD_IN_PROGRESS,"
#define TXN_BUSY    COORDINATOR "CONCURRENT_TRANSACTIONS,"
#define TXN_STATE   "INVALID_PRODUCER_ID_MAPPING,UNKNOWN_PRODUCER_ID,TRANSACTION_ABORTABLE,"
#define MEMBER      "UNKNOWN_MEMBER_ID,ILLEGAL_GENERATION,REBALANCE_IN_PROGRESS,"
#define SEQUENCE    "OUT_OF_ORDER_SEQUENCE_NUMBER,UNKNOWN_PRODUCER_ID,INVALID_PRODUCER_EPOCH,CORRUPT_MESSAGE,"
#define BAD_RECORD  "MESSAGE_TOO_LARGE,RECORD_LIST_TOO_LARGE,INVALID_RECORD,INVALID_TIMESTAMP,"
#define BAD_COMMIT  "OFFSET_METADATA_TOO_LARGE,INVALID_COMMIT_OFFSET_SIZE,"
#define TOPIC_ACL   "TOPIC_AUTHORIZATION_FAILED,"
#define GROUP_ACL   "GROUP_AUTHORIZATION_FAILED,"
#define CLUSTER_ACL "CLUSTER_AUTHORIZATION_FAILED,"
#define TXN_ACL     "TRANSACTIONAL_ID_AUTHORIZATION_FAILED,"

static const struct {
    int code;
    enum expectation expected;
} everywhere[] = {{BROKEN, HIDDEN},
                  {KAFKA_REQUEST_TIMED_OUT, HIDDEN},
                  {KAFKA_UNKNOWN_SERVER_ERROR, SURVIVED},
                  {KAFKA_INVALID_REQUEST, SURVIVED},
                  {FUTURE, SURVIVED}};

static const struct row rows[] = {
    {WORK(subscribing), API_FIND_COORDINATOR, {COORDINATOR, NULL, GROUP_ACL}},
    {WORK(subscribing),
     API_JOIN_GROUP,
     {COORDINATOR MEMBER, NULL, GROUP_ACL "GROUP_MAX_SIZE_REACHED,INCONSISTENT_GROUP_PROTOCOL",
      "FENCED_INSTANCE_ID,INVALID_SESSION_TIMEOUT,INVALID_GROUP_ID"}},
    {WORK(subscribing),
     API_SYNC_GROUP,
     {COORDINATOR MEMBER, NULL, GROUP_ACL "INCONSISTENT_GROUP_PROTOCOL", "FENCED_INSTANCE_ID"}},
    {WORK(subscribing), API_HEARTBEAT, {COORDINATOR MEMBER, NULL, GROUP_ACL, "FENCED_INSTANCE_ID"}},
    {WORK(subscribing), API_LEAVE_GROUP, {COORDINATOR "UNKNOWN_MEMBER_ID", GROUP_ACL}},
    {WORK(consuming), API_FIND_COORDINATOR, {COORDINATOR, NULL, GROUP_ACL}},
    {WORK(consuming),
     API_OFFSET_FETCH,
     {COORDINATOR "UNSTABLE_OFFSET_COMMIT", "UNKNOWN_MEMBER_ID,STALE_MEMBER_EPOCH", GROUP_ACL TOPIC_ACL}},
    {WORK(consuming), API_LIST_OFFSETS, {READER, "UNSUPPORTED_FOR_MESSAGE_FORMAT", TOPIC_ACL}},
    {WORK(consuming),
     API_FETCH,
     {READER "UNKNOWN_TOPIC_ID,INCONSISTENT_TOPIC_ID,FETCH_SESSION_ID_NOT_FOUND,INVALID_FETCH_SESSION_EPOCH",
      "CORRUPT_MESSAGE,OFFSET_OUT_OF_RANGE", TOPIC_ACL "UNSUPPORTED_COMPRESSION_TYPE"}},
    {WORK(consuming),
     API_OFFSET_COMMIT,
     {COORDINATOR, MEMBER "UNKNOWN_TOPIC_OR_PARTITION,STALE_MEMBER_EPOCH", GROUP_ACL TOPIC_ACL BAD_COMMIT}},
    {WORK(producing), API_INIT_PRODUCER_ID, {COORDINATOR, NULL, CLUSTER_ACL}},
    {WORK(producing),
     API_PRODUCE,
     {WRITER, SEQUENCE,
      TOPIC_ACL CLUSTER_ACL BAD_RECORD "INVALID_TOPIC_EXCEPTION,UNSUPPORTED_COMPRESSION_TYPE"}},
    {WORK(transacting), API_FIND_COORDINATOR, {COORDINATOR, NULL, TXN_ACL}},
    {WORK(transacting),
     API_INIT_PRODUCER_ID,
     {TXN_BUSY, NULL, TXN_ACL CLUSTER_ACL, "PRODUCER_FENCED,INVALID_TRANSACTION_TIMEOUT"}},
    {WORK(transacting),
     API_ADD_PARTITIONS_TO_TXN,
     {TXN_BUSY "UNKNOWN_TOPIC_OR_PARTITION", TXN_STATE "OPERATION_NOT_ATTEMPTED", TXN_ACL TOPIC_ACL,
      "PRODUCER_FENCED"}},
    {WORK(transacting),
     API_PRODUCE,
     {WRITER "CONCURRENT_TRANSACTIONS", SEQUENCE TXN_STATE "INVALID_TXN_STATE",
      TXN_ACL TOPIC_ACL BAD_RECORD}},
    {WORK(transacting), API_ADD_OFFSETS_TO_TXN, {TXN_BUSY, TXN_STATE, TXN_ACL GROUP_ACL, "PRODUCER_FENCED"}},
    {WORK(transacting),
     API_TXN_OFFSET_COMMIT,
     {TXN_BUSY, TXN_STATE MEMBER "UNKNOWN_TOPIC_OR_PARTITION", TXN_ACL GROUP_ACL TOPIC_ACL BAD_COMMIT}},
    {WORK(transacting), API_END_TXN, {TXN_BUSY, TXN_STATE, TXN_ACL, "PRODUCER_FENCED"}},
    {WORK(administering), API_LIST_OFFSETS, {READER, NULL, TOPIC_ACL}},
    {WORK(administering), API_OFFSET_FETCH, {COORDINATOR, NULL, GROUP_ACL}},
};

static void open_client(bool is_transactional)
{
    const char *const settings[][2] = {{"bootstrap.servers", rd_kafka_mock_cluster_bootstraps(trial.cluster)},
                                       {"transactional.id", is_transactional ? "writer" : ""},
                                       {"group.id", "group"},
                                       {"auto.offset.reset", "earliest"},
                                       {"enable.auto.commit", "false"},
                                       {"session.timeout.ms", "4000"},
                                       {"heartbeat.interval.ms", "100"},
                                       {"retry.backoff.ms", "5"},
                                       {"reconnect.backoff.ms", "5"},
                                       {"fetch.max.wait.ms", "100"}};
    struct pst_config *config = pst_config_new();

    pst_config_on_event(config, note_event, NULL);
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
        require(pst_config_set(config, settings[i][0], settings[i][1], &error) == 0, "a setting is refused");
    require(pst_client_new(config, &trial.client, &error) == 0, "no client");
    pst_config_free(config);
}

static void run_case(const struct row *row, int code, enum expectation expected)
{
    rd_kafka_conf_t *config = rd_kafka_conf_new();
    rd_kafka_t *handle;

    trial.api_key = row->api_key;
    trial.code = code;
    trial.work = row->name;
    trial.until_ms = now_ms() + STAGE_WAIT_MS;
    rd_kafka_conf_set(config, "log_level", "2", error.text, sizeof error.text);
    handle = rd_kafka_new(RD_KAFKA_PRODUCER, config, error.text, sizeof error.text);
    require(handle != NULL, "librdkafka does not start");
    trial.cluster = rd_kafka_mock_cluster_new(handle, 1);
    /* from version 4 on, the mock encodes leader epochs with 8 bytes */
    rd_kafka_mock_set_apiversion(trial.cluster, API_LIST_OFFSETS, 0, 3);
    rd_kafka_mock_topic_create(trial.cluster, TOPIC, 1, 1);
    inject(row->api_key, code);
    inject(row->api_key, code);
    open_client(row->work == transacting);
    row->work();
    pst_client_free(trial.client);
    require(trial.has_stopped || injections_left(row->api_key) < 2, "the request was never sent");
    require(expected == ENDED || trial.has_stopped == (expected == FATAL),
            trial.has_stopped ? "the client stops" : "the client goes on");
    require(expected != HIDDEN || !trial.has_failed_call, "a call fails");
    require(expected != REPORTED || trial.is_reported, "the error is not reported");
    rd_kafka_mock_cluster_destroy(trial.cluster);
    rd_kafka_destroy(handle);
}

static unsigned started, running, failures;
static const char *only_error;

static void await_case(void)
{
    int status;

    if (wait(&status) < 0 || status != 0)
        failures++;
    running--;
}

static void start_case(const struct row *row, int code, enum expectation expected)
{
    if (only_error != NULL && strcmp(only_error, pst_err_name(code)) != 0)
        return;
    if (running == CASES_AT_ONCE)
        await_case();
    if (fork() == 0) {
        run_case(row, code, expected);
        exit(0);
    }
    started++;
    running++;
}

static int code_named(struct str name)
{
    for (int code = 1; code < FUTURE; code++)
        if (str_equal_text(name, pst_err_name(code)))
            return code;
    fprintf(stderr, "there is no error %.*s\n", STR_FORMAT(name));
    exit(1);
}

static void start_row(const struct row *row)
{
    for (size_t i = 0; i < sizeof everywhere / sizeof everywhere[0]; i++)
        start_case(row, everywhere[i].code, everywhere[i].expected);
    for (enum expectation expected = HIDDEN; expected < EXPECTATION_COUNT; expected++) {
        struct str names = str_of(row->errors[expected]), name;

        while (str_next_item(&names, &name) && name.length > 0)
            start_case(row, code_named(name), expected);
    }
}

static void start_every_code(const struct row *row)
{
    bool reads_partition = row->api_key == API_FETCH || row->api_key == API_LIST_OFFSETS;

    for (int code = 1; code < FUTURE; code++) {
        bool may_stop =
            pst_err_is_fatal(code) || (row->work == transacting && code == KAFKA_INVALID_PRODUCER_EPOCH);

        if (may_stop &&
            reads_partition) /* only coordinators give these; the consumer reports them and retries */
            continue;
        /* DUPLICATE_SEQUENCE_NUMBER would claim that the mock has written the batch */
        if (strcmp(pst_err_name(code), "UNKNOWN") != 0 && code != KAFKA_DUPLICATE_SEQUENCE_NUMBER)
            start_case(row, code, may_stop ? ENDED : SURVIVED);
    }
}

int main(int argc, char **argv)
{
    bool tries_every_code = argc > 1 && strcmp(argv[1], "--every-code") == 0;

    argc -= tries_every_code;
    argv += tries_every_code;
    only_error = argc > 2 ? argv[2] : NULL;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (argc < 2 || strcmp(argv[1], api_find(rows[i].api_key)->name) == 0)
            (tries_every_code ? start_every_code : start_row)(&rows[i]);
    while (running > 0)
        await_case();
    printf("%u of %u cases failed\n", failures, started);
    return failures > 0 || started == 0;
}
#endif
