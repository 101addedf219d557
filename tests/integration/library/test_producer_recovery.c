/* The producer at its limits, and while a topic, a permission or a login is missing. */
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/heap.h"
#include "tests/harness/c/stage.h"

#include <string.h>

#define VALUE_BYTES 100

static int open_stage(void **state)
{
    static const char *const settings[] = {
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true", "transactional.id.expiration.ms=1000",
        "transaction.remove.expired.transaction.cleanup.interval.ms=100", NULL};

    return stage_open(state, settings);
}

static struct pst_client *client;
static struct pst_producer *producer;
static struct outcomes outcomes;
static struct pst_error error;

static void start(struct pst_client *opened)
{
    client = opened;
    memset(&outcomes, 0, sizeof outcomes);
    MUST(pst_producer_new(client, note_delivery, &outcomes, &producer, &error));
}

static int stop_fixture(void **state)
{
    pst_producer_free(producer);
    pst_client_free(client);
    producer = NULL;
    client = NULL;
    return stage_reset(state);
}

static pst_err_t send_one(const char *topic)
{
    return pst_produce_wait(producer, &(struct pst_record){.topic = topic}, NULL, NULL, &error);
}

static void expect_delivered(unsigned count)
{
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    assert_string_equal(outcomes.last_text, "");
    assert_int_equal(outcomes.delivered, count);
}

/* ---- limits ---- */

/* Fills the buffer while the broker is away, and then keeps it full.  The proxy's memory counts too. */
static size_t peak_heap_bytes(const struct stage *stage, int32_t partitions, size_t value_bytes)
{
    struct pst_record record = {.topic = topic_make(client, partitions, NULL),
                                .value = value_of(0, value_bytes),
                                .value_bytes = value_bytes};
    size_t peak = 0, count = 0;

    WAIT_FOR(send_one(record.topic) == PST_ERR_NONE);
    proxy_aim(stage->proxy, 0);
    proxy_break_all(stage->proxy);
    while (pst_produce(producer, &record, NULL, &error) == PST_ERR_NONE)
        record.partition = (int32_t)++count % partitions;
    assert_int_equal(error.code, PST_ERR_QUEUE_FULL);
    assert_true(count * value_bytes > 16 << 20);
    proxy_aim(stage->proxy, daemon_port(stage->daemon));
    for (size_t i = 0; i < count; i++) {
        record.partition = (int32_t)i % partitions;
        WAIT_FOR(pst_produce(producer, &record, NULL, &error) == PST_ERR_NONE);
        if (i % 256 == 0 && measure_heap().total_bytes > peak)
            peak = measure_heap().total_bytes;
    }
    expect_delivered(2 * (unsigned)count);
    return peak;
}

static void memory_stays_within_buffer_memory_and_16_mb(void **state)
{
    static const struct {
        int32_t partitions;
        size_t value_bytes;
    } loads[] = {{1, 1000}, {60, 300}, {60, 9000}};
    size_t before = measure_heap().total_bytes;

    stage_needs_own(*state);
    for (size_t i = 0; i < sizeof loads / sizeof loads[0]; i++) {
        size_t peak;

        start(client_open(*state, "compression.type=zstd", "max.block.ms=0", NULL));
        peak = peak_heap_bytes(*state, loads[i].partitions, loads[i].value_bytes) - before;
        print_message("%zu MB\n", peak >> 20);
        assert_in_range(peak, 0, (32 + 16) << 20);
        stop_fixture(state);
    }
}

static void batches_are_large_unless_the_topic_refuses_them(void **state)
{
    static const char *const modes[] = {"acks=all", "acks=1", "acks=0"};
    enum { RECORDS = 4000, BYTES = 500 };
    struct pst_producer_stats stats;

    for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++) {
        const char *topic;

        start(client_open(*state, modes[i], "linger.ms=60000", NULL));
        topic = topic_make(client, 1, "max.message.bytes=17000", NULL);
        put_values(producer, topic, 0, 0, RECORDS, BYTES);
        expect_delivered(RECORDS);
        WAIT_FOR(end_of(client, topic, 0) == RECORDS);
        expect_partition(client, topic, 0, RECORDS, BYTES);
        pst_producer_stats(producer, &stats);
        assert_in_range(stats.batches_retried, 0, 10);
        stop_fixture(state);
    }
    start(client_open(*state, "linger.ms=60000", NULL));
    put_values(producer, topic_make(client, 1, NULL), 0, 0, RECORDS, BYTES);
    expect_delivered(RECORDS);
    pst_producer_stats(producer, &stats);
    assert_in_range(stats.batches_sent, 8, 12);
}

/* ---- deleted topics ---- */

static const char *used_and_deleted_topic(void)
{
    struct pst_topic_removal removal = {.name = topic_make(client, 1, NULL)};

    WAIT_FOR(send_one(removal.name) == PST_ERR_NONE);
    MUST(pst_delete_topics(client, &removal, 1, STAGE_WAIT_MS, &error));
    return removal.name;
}

static void a_topic_vanishes_while_a_record_waits_for_room(void **state)
{
    struct pst_record record = {
        .partition = PST_PARTITION_ANY, .value = value_of(0, 900), .value_bytes = 900};
    unsigned accepted = 0;

    start(client_open(*state, "allow.auto.create.topics=false", "buffer.memory=1000", "max.block.ms=5000",
                      "request.timeout.ms=1000", "delivery.timeout.ms=1100", NULL));
    record.topic = used_and_deleted_topic();
    for (int i = 0; i < 2; i++)
        accepted += pst_produce(producer, &record, NULL, &error) == PST_ERR_NONE;
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    assert_int_equal(outcomes.failed, accepted);
}

static void a_lone_record_creates_a_deleted_topic_again(void **state)
{
    start(client_open(*state, NULL));
    put_values(producer, used_and_deleted_topic(), 0, 0, 1, VALUE_BYTES);
    expect_delivered(1);
}

static enum proxy_verdict hold_produce(struct proxy_frame *frame, void *is_held)
{
    while (frame->api_key == API_PRODUCE && *(_Atomic bool *)is_held)
        pause_briefly();
    return PROXY_PASS;
}

/* As after producer.id.expiration.ms, the broker accepts any sequence number.  The small last batch must not
 * overtake the one that is too large. */
static void records_keep_their_order_if_the_broker_has_forgotten_an_idle_producer(void **state)
{
    enum { RECORDS = 67, BYTES = 4000 };
    static _Atomic bool is_held = true;
    struct stage *stage = *state;
    struct pst_new_topic again = PST_NEW_TOPIC_INIT;
    int64_t used_ms;

    stage_needs_own(stage);
    start(client_open(stage, "linger.ms=60000", "metadata.max.age.ms=20", "allow.auto.create.topics=false",
                      NULL));
    again.name = used_and_deleted_topic();
    used_ms = now_ms();
    again.settings = &(struct pst_setting){"max.message.bytes", "17000"};
    again.setting_count = 1;
    MUST(pst_create_topics(client, &again, 1, false, STAGE_WAIT_MS, &error));
    WAIT_FOR(now_ms() - used_ms > 1000);
    proxy_set_hook(stage->proxy, hold_produce, &is_held);
    put_values(producer, again.name, 0, 0, RECORDS, BYTES);
    pst_producer_flush(producer, 100, NULL);
    is_held = false;
    expect_delivered(RECORDS);
    expect_partition(client, again.name, 0, RECORDS, BYTES);
}

/* ---- refusals ---- */

static void add_acl(int resource, const char *name, int operation, int permission)
{
    struct pst_new_acl acl = {
        .acl = {resource, PST_ACL_LITERAL, name, "User:ANONYMOUS", "*", operation, permission}};

    MUST(pst_create_acls(client, &acl, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(acl.outcome.code, PST_ERR_NONE);
}

static void deny(int resource, const char *name, int operation)
{
    add_acl(resource, name, PST_ACL_ALL, PST_ACL_ALLOW);
    add_acl(resource, name, operation, PST_ACL_DENY);
}

static void allow_everything(void)
{
    const struct pst_acl every = PST_ACL_FILTER_INIT;
    const struct pst_acl_deletions *deleted;

    MUST(pst_delete_acls(client, &every, 1, STAGE_WAIT_MS, &deleted, &error));
    pst_result_free(deleted);
}

static void a_forbidden_topic_is_used_once_it_is_allowed(void **state)
{
    static const char *const modes[] = {"max.block.ms=60000", "max.block.ms=0"};

    for (int i = 0; i < 2; i++) {
        const char *topic = topic_name();

        start(client_open(*state, modes[i], NULL));
        deny(PST_ACL_TOPIC, topic, PST_ACL_ALL);
        MUST_FAIL(KAFKA_TOPIC_AUTHORIZATION_FAILED, send_one(topic));
        allow_everything();
        WAIT_FOR(send_one(topic) == PST_ERR_NONE);
        stop_fixture(state);
    }
}

static void a_refused_producer_id_is_requested_again(void **state)
{
    const char *topic;

    start(client_open(*state, NULL));
    topic = topic_make(client, 1, NULL);
    deny(PST_ACL_CLUSTER, "kafka-cluster", PST_ACL_IDEMPOTENT_WRITE);
    deny(PST_ACL_TOPIC, "*", PST_ACL_WRITE);
    MUST_FAIL(KAFKA_CLUSTER_AUTHORIZATION_FAILED, send_one(topic));
    allow_everything();
    MUST(send_one(topic));
}

static enum proxy_verdict spoil_password(struct proxy_frame *frame, void *count)
{
    uint8_t *password = memmem(frame->bytes, frame->length, "secret", 6);

    if (frame->api_key == API_SASL_AUTHENTICATE && password != NULL) {
        *password = 'S';
        ++*(_Atomic unsigned *)count;
    }
    return PROXY_PASS;
}

static bool has_retried_or_failed(void)
{
    struct pst_producer_stats stats;

    pst_producer_stats(producer, &stats);
    return stats.batches_retried >= 3 || stats.records_failed > 0;
}

static void accepted_records_outlast_failed_logins(void **state)
{
    static const char users[] =
        "listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain."
        "PlainLoginModule required username=\"app\" password=\"secret\" user_app=\"secret\";";
    static const char *const settings[] = {"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT",
                                           "inter.broker.listener.name=PLAINTEXT",
                                           "sasl.enabled.mechanisms=PLAIN",
                                           "sasl.mechanism.inter.broker.protocol=PLAIN",
                                           users,
                                           NULL};
    static _Atomic unsigned spoiled;
    struct stage *stage;
    const char *topic;
    void *own;

    stage_needs_own(*state);
    stage_open(&own, settings);
    stage = own;
    start(client_open(stage, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=app",
                      "sasl.password=secret", "linger.ms=0", NULL));
    topic = topic_make(client, 1, NULL);
    MUST(send_one(topic));
    proxy_set_hook(stage->proxy, spoil_password, &spoiled);
    proxy_break_all(stage->proxy);
    put_values(producer, topic, 0, 0, 1, VALUE_BYTES);
    WAIT_FOR(spoiled > 0 && has_retried_or_failed());
    proxy_set_hook(stage->proxy, NULL, NULL);
    expect_delivered(1);
    stop_fixture(&own);
    stage_close(&own);
}

/* ---- transactions ---- */

/* Commits one record, or else aborts. */
static pst_err_t transact(const char *topic)
{
    pst_err_t code;

    MUST(pst_transaction_begin(producer, &error));
    put_values(producer, topic, 0, 0, 1, VALUE_BYTES);
    code = pst_transaction_commit(producer, STAGE_WAIT_MS, &error);
    if (code != PST_ERR_NONE)
        MUST(pst_transaction_abort(producer, STAGE_WAIT_MS, &error));
    return code;
}

static void transactions_go_on_once_they_are_allowed(void **state)
{
    const char *topic;

    start(client_open(*state, "transactional.id=early", NULL));
    topic = topic_make(client, 1, NULL);
    deny(PST_ACL_TRANSACTIONAL_ID, "early", PST_ACL_ALL);
    MUST_FAIL(KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
              pst_transactions_init(producer, STAGE_WAIT_MS, &error));
    allow_everything();
    MUST(pst_transactions_init(producer, STAGE_WAIT_MS, &error));
    deny(PST_ACL_TOPIC, topic, PST_ACL_WRITE);
    MUST_FAIL(KAFKA_TOPIC_AUTHORIZATION_FAILED, transact(topic));
    allow_everything();
    WAIT_FOR(transact(topic) == PST_ERR_NONE); /* the id may expire on a busy machine */
}

static bool has_expired(const char *id)
{
    const struct pst_transaction_info *found = NULL;
    pst_err_t code = pst_describe_transaction(client, id, STAGE_WAIT_MS, &found, &error);

    pst_result_free(found);
    return code == KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
}

static void an_abort_renews_an_expired_id_unless_another_producer_has_it(void **state)
{
    struct pst_producer *first, *second;
    const char *topic;

    start(client_open(*state, "transactional.id=idle", NULL));
    topic = topic_make(client, 1, NULL);
    MUST(pst_transactions_init(producer, STAGE_WAIT_MS, &error));
    WAIT_FOR(has_expired("idle"));
    MUST_FAIL(KAFKA_INVALID_PRODUCER_ID_MAPPING, transact(topic));
    WAIT_FOR(transact(topic) == PST_ERR_NONE);
    WAIT_FOR(has_expired("idle"));
    first = producer;
    MUST(pst_producer_new(client, NULL, NULL, &second, &error));
    producer = second;
    MUST(pst_transactions_init(second, STAGE_WAIT_MS, &error));
    while (pst_transaction_begin(second, &error) != PST_ERR_NONE || send_one(topic) != PST_ERR_NONE)
        MUST(pst_transaction_abort(second, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_begin(first, &error));
    put_values(first, topic, 0, 0, 1, VALUE_BYTES);
    assert_int_not_equal(pst_transaction_commit(first, STAGE_WAIT_MS, &error), PST_ERR_NONE);
    MUST_FAIL(KAFKA_PRODUCER_FENCED, pst_transaction_abort(first, STAGE_WAIT_MS, &error));
    pst_producer_free(first);
    MUST(pst_transaction_commit(second, STAGE_WAIT_MS, &error));
}

static void a_listed_transaction_ends_when_its_producer_is_fenced(void **state)
{
    const struct pst_transaction_list *list;
    const char *topic;
    size_t open = 0;

    start(client_open(*state, "transactional.id=stuck", NULL));
    topic = topic_make(client, 1, NULL);
    MUST(pst_transactions_init(producer, STAGE_WAIT_MS, &error));
    while (pst_transaction_begin(producer, &error) != PST_ERR_NONE || send_one(topic) != PST_ERR_NONE)
        MUST(pst_transaction_abort(producer, STAGE_WAIT_MS, &error)); /* the id may have expired */
    MUST(pst_list_transactions(client, STAGE_WAIT_MS, &list, &error));
    for (size_t i = 0; i < list->count; i++)
        open += strcmp(list->transactions[i].transactional_id, "stuck") == 0 &&
                strcmp(list->transactions[i].state, "Ongoing") == 0;
    pst_result_free(list);
    assert_int_equal(open, 1);
    MUST(pst_fence_producer(client, "stuck", STAGE_WAIT_MS, &error));
    assert_int_not_equal(pst_transaction_commit(producer, STAGE_WAIT_MS, &error), PST_ERR_NONE);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stop_fixture)
    const struct CMUnitTest tests[] = {
        TEST(memory_stays_within_buffer_memory_and_16_mb),
        TEST(batches_are_large_unless_the_topic_refuses_them),
        TEST(a_topic_vanishes_while_a_record_waits_for_room),
        TEST(a_lone_record_creates_a_deleted_topic_again),
        TEST(records_keep_their_order_if_the_broker_has_forgotten_an_idle_producer),
        TEST(a_forbidden_topic_is_used_once_it_is_allowed),
        TEST(a_refused_producer_id_is_requested_again),
        TEST(accepted_records_outlast_failed_logins),
        TEST(transactions_go_on_once_they_are_allowed),
        TEST(an_abort_renews_an_expired_id_unless_another_producer_has_it),
        TEST(a_listed_transaction_ends_when_its_producer_is_fenced),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
