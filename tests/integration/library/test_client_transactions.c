/* Transactions of libpenstock against a real broker. */
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/stage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_BYTES 20
#define PARTITIONS  3
#define NUMBERS_MAX 1000

static const char *const settings[] = {"auto.create.topics.enable=false",
                                       "group.initial.rebalance.delay.ms=0", NULL};

static int open_stage(void **state)
{
    return stage_open(state, settings);
}

/* Skips the test if the broker does not support transactions. */
static void need_transactions(const struct stage *stage)
{
    struct pst_client *client = client_open(stage, NULL);
    const struct pst_api_versions *versions;
    struct pst_error error;
    bool served = false;

    MUST(pst_api_versions(client, -1, STAGE_WAIT_MS, &versions, &error));
    for (size_t i = 0; i < versions->count; i++)
        served |= versions->apis[i].key == API_END_TXN;
    pst_result_free(versions);
    pst_client_free(client);
    if (!served) {
        print_message("the broker does not serve transactions\n");
        skip();
    }
}

static bool is_old_protocol; /* writer_open makes the broker look older than KIP-890 */

static enum proxy_verdict hide_transaction_version(struct proxy_frame *frame, void *arg)
{
    static const char name[] = "transaction.version";
    uint8_t *found;

    (void)arg;
    while ((found = memmem(frame->bytes, frame->length, name, sizeof name - 1)) != NULL)
        *found = 'x';
    return PROXY_PASS;
}

static int use_old_protocol(void **state)
{
    is_old_protocol = ((struct stage *)*state)->daemon != NULL;
    return 0;
}

struct writer {
    struct pst_client *client;
    struct pst_producer *producer;
    struct outcomes outcomes;
};

/* Opens a producer with this transactional.id and initializes its transactions. */
static void writer_open(struct writer *writer, const struct stage *stage, const char *id)
{
    struct pst_error error;
    char setting[128];

    *writer = (struct writer){0};
    snprintf(setting, sizeof setting, "transactional.id=%s", id);
    writer->client = client_open(stage, setting, "retry.backoff.ms=10", "linger.ms=0", NULL);
    MUST(pst_producer_new(writer->client, note_delivery, &writer->outcomes, &writer->producer, &error));
    if (is_old_protocol)
        proxy_set_hook(stage->proxy, hide_transaction_version, NULL);
    MUST(pst_transactions_init(writer->producer, STAGE_WAIT_MS, &error));
}

static void writer_close(struct writer *writer)
{
    pst_producer_free(writer->producer);
    pst_client_free(writer->client);
}

/* Counts how often each number occurs in the partition, as seen with this isolation level. */
static unsigned count_numbers(const struct stage *stage, const char *isolation, const char *topic,
                              int32_t partition, unsigned counts[NUMBERS_MAX])
{
    struct pst_client *client = client_open(stage, isolation, "enable.partition.eof=true", NULL);
    struct pst_assignment assignment = {topic, partition, PST_OFFSET_BEGINNING};
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;
    unsigned total = 0;
    pst_err_t code;

    memset(counts, 0, NUMBERS_MAX * sizeof *counts);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &assignment, 1, &error));
    while ((code = pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error)) == 0) {
        unsigned long number = strtoul(message.value, NULL, 10);

        assert_in_range(number, 0, NUMBERS_MAX - 1);
        counts[number]++;
        total++;
    }
    assert_int_equal(code, PST_ERR_PARTITION_EOF);
    pst_consumer_free(consumer);
    pst_client_free(client);
    return total;
}

static void what_is_committed_is_seen_and_what_is_aborted_is_not(void **state)
{
    enum { TRANSACTIONS = 10, EACH = 20 };
    unsigned counts[NUMBERS_MAX];
    struct pst_error error;
    struct writer writer;
    const char *topic;

    need_transactions(*state);
    writer_open(&writer, *state, topic_name());
    topic = topic_make(writer.client, PARTITIONS, NULL);
    for (unsigned t = 0; t < TRANSACTIONS; t++) {
        MUST(pst_transaction_begin(writer.producer, &error));
        for (int32_t p = 0; p < PARTITIONS; p++)
            put_values(writer.producer, topic, p, t * EACH, EACH, VALUE_BYTES);
        if (t % 2 == 0) {
            MUST(pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error));
        } else {
            MUST(pst_producer_flush(writer.producer, STAGE_WAIT_MS, &error));
            MUST(pst_transaction_abort(writer.producer, STAGE_WAIT_MS, &error));
        }
    }
    MUST(pst_transaction_begin(writer.producer, &error)); /* an empty transaction */
    MUST(pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error));
    for (int32_t p = 0; p < PARTITIONS; p++) {
        assert_int_equal(count_numbers(*state, "isolation.level=read_uncommitted", topic, p, counts),
                         TRANSACTIONS * EACH);
        assert_int_equal(count_numbers(*state, "client.id=default-level", topic, p, counts),
                         TRANSACTIONS / 2 * EACH);
        for (unsigned n = 0; n < TRANSACTIONS * EACH; n++)
            assert_int_equal(counts[n], n / EACH % 2 == 0);
    }
    assert_int_equal(writer.outcomes.failed, 0);
    writer_close(&writer);
}

static void an_abort_takes_back_what_was_not_sent(void **state)
{
    unsigned counts[NUMBERS_MAX];
    struct pst_error error;
    struct writer writer;
    const char *topic;

    need_transactions(*state);
    writer_open(&writer, *state, topic_name());
    topic = topic_make(writer.client, PARTITIONS, NULL);
    for (unsigned round = 0; round < 5; round++) {
        MUST(pst_transaction_begin(writer.producer, &error));
        put_values(writer.producer, topic, (int32_t)round % PARTITIONS, 0, 200, VALUE_BYTES);
        MUST(pst_transaction_abort(writer.producer, STAGE_WAIT_MS, &error));
        assert_int_equal(writer.outcomes.delivered + writer.outcomes.failed, (round + 1) * 200);
    }
    MUST(pst_transaction_begin(writer.producer, &error));
    for (int32_t p = 0; p < PARTITIONS; p++)
        put_values(writer.producer, topic, p, 300, 1, VALUE_BYTES);
    MUST(pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error));
    for (int32_t p = 0; p < PARTITIONS; p++) {
        assert_int_equal(count_numbers(*state, "isolation.level=read_committed", topic, p, counts), 1);
        assert_int_equal(counts[300], 1);
    }
    writer_close(&writer);
}

static void calls_out_of_turn_are_refused(void **state)
{
    struct pst_record record = PST_RECORD_INIT;
    struct pst_producer *producer;
    struct pst_client *client;
    struct pst_error error;
    char setting[128];

    need_transactions(*state);
    snprintf(setting, sizeof setting, "transactional.id=%s", topic_name());
    client = client_open(*state, setting, NULL);
    record.topic = topic_make(client, 1, NULL);
    MUST(pst_producer_new(client, NULL, NULL, &producer, &error));
    MUST_FAIL(KAFKA_INVALID_TXN_STATE, pst_produce(producer, &record, NULL, &error));
    assert_non_null(strstr(error.text, "pst_transactions_init"));
    MUST_FAIL(KAFKA_INVALID_TXN_STATE, pst_transaction_begin(producer, &error));
    MUST(pst_transactions_init(producer, STAGE_WAIT_MS, &error));
    MUST_FAIL(KAFKA_INVALID_TXN_STATE, pst_transactions_init(producer, STAGE_WAIT_MS, &error));
    MUST_FAIL(KAFKA_INVALID_TXN_STATE, pst_produce(producer, &record, NULL, &error));
    MUST_FAIL(KAFKA_INVALID_TXN_STATE, pst_transaction_commit(producer, STAGE_WAIT_MS, &error));
    MUST_FAIL(KAFKA_INVALID_TXN_STATE, pst_transaction_abort(producer, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_begin(producer, &error));
    MUST_FAIL(KAFKA_INVALID_TXN_STATE, pst_transaction_begin(producer, &error));
    MUST(pst_produce_wait(producer, &record, NULL, NULL, &error));
    MUST(pst_transaction_commit(producer, STAGE_WAIT_MS, &error));
    pst_producer_free(producer);
    pst_client_free(client);
}

static void a_newer_producer_fences_the_older(void **state)
{
    struct pst_record record = PST_RECORD_INIT;
    unsigned counts[NUMBERS_MAX];
    struct writer older, newer;
    struct pst_error error;
    const char *id, *topic;
    pst_err_t code;

    need_transactions(*state);
    id = topic_name();
    writer_open(&older, *state, id);
    record.topic = topic = topic_make(older.client, 1, NULL);
    MUST(pst_transaction_begin(older.producer, &error));
    put_values(older.producer, topic, 0, 1, 5, VALUE_BYTES);
    MUST(pst_producer_flush(older.producer, STAGE_WAIT_MS, &error));
    writer_open(&newer, *state, id);
    code = pst_transaction_commit(older.producer, STAGE_WAIT_MS, &error);
    assert_true(code == KAFKA_PRODUCER_FENCED || code == KAFKA_INVALID_PRODUCER_EPOCH);
    MUST_FAIL(code, pst_transaction_begin(older.producer, &error));
    MUST_FAIL(code, pst_produce(older.producer, &record, NULL, &error));
    MUST(pst_transaction_begin(newer.producer, &error));
    put_values(newer.producer, topic, 0, 7, 1, VALUE_BYTES);
    MUST(pst_transaction_commit(newer.producer, STAGE_WAIT_MS, &error));
    assert_int_equal(count_numbers(*state, "isolation.level=read_committed", topic, 0, counts), 1);
    assert_int_equal(counts[7], 1);
    writer_close(&older);
    writer_close(&newer);
}

static void a_record_that_fails_fails_its_transaction(void **state)
{
    unsigned counts[NUMBERS_MAX];
    struct pst_error error;
    struct writer writer;
    const char *topic;

    need_transactions(*state);
    writer_open(&writer, *state, topic_name());
    topic = topic_make(writer.client, 1, "max.message.bytes=1000", NULL);
    for (unsigned round = 0; round < 3; round++) {
        MUST(pst_transaction_begin(writer.producer, &error));
        put_values(writer.producer, topic, 0, round * 10, 1, VALUE_BYTES);
        put_values(writer.producer, topic, 0, round * 10 + 1, 1, 2000);
        MUST_FAIL(KAFKA_MESSAGE_TOO_LARGE, pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error));
        assert_non_null(strstr(error.text, "must be aborted"));
        MUST_FAIL(KAFKA_MESSAGE_TOO_LARGE, pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error));
        MUST(pst_transaction_abort(writer.producer, STAGE_WAIT_MS, &error));
        MUST(pst_transaction_begin(writer.producer, &error));
        put_values(writer.producer, topic, 0, round * 10 + 2, 1, VALUE_BYTES);
        MUST(pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error));
    }
    assert_int_equal(count_numbers(*state, "isolation.level=read_committed", topic, 0, counts), 3);
    assert_int_equal(counts[2] + counts[12] + counts[22], 3);
    writer_close(&writer);
}

static enum proxy_verdict lose_records(struct proxy_frame *frame, void *arg)
{
    (void)arg;
    return frame->api_key == API_PRODUCE ? PROXY_LOSE : PROXY_PASS;
}

static void a_record_without_a_response_in_time_is_not_forgotten(void **state)
{
    struct stage *stage = *state;
    struct writer writer = {0};
    struct pst_error error;
    char setting[128];
    const char *topic;

    stage_needs_own(stage);
    need_transactions(stage);
    snprintf(setting, sizeof setting, "transactional.id=%s", topic_name());
    writer.client = client_open(stage, setting, "retry.backoff.ms=10", "linger.ms=0",
                                "request.timeout.ms=1500", "delivery.timeout.ms=1500", NULL);
    topic = topic_make(writer.client, 1, NULL);
    MUST(pst_producer_new(writer.client, note_delivery, &writer.outcomes, &writer.producer, &error));
    MUST(pst_transactions_init(writer.producer, STAGE_WAIT_MS, &error));
    proxy_set_hook(stage->proxy, lose_records, NULL);
    MUST(pst_transaction_begin(writer.producer, &error));
    put_values(writer.producer, topic, 0, 1, 1, VALUE_BYTES);
    for (int attempt = 0; attempt < 2; attempt++) {
        pst_err_t code = pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error);

        assert_int_not_equal(code, PST_ERR_NONE);
        assert_false(pst_err_is_retriable(code));
        assert_int_equal(writer.outcomes.failed, 1);
    }
    proxy_set_hook(stage->proxy, NULL, NULL);
    MUST(pst_transaction_abort(writer.producer, STAGE_WAIT_MS, &error));
    writer_close(&writer);
}

static bool has_open_transaction(struct pst_client *client, const char *topic)
{
    struct pst_partition_name partition = {topic, 0};
    const struct pst_producers *producers;
    struct pst_error error;
    bool open = false;

    MUST(pst_describe_producers(client, &partition, 1, STAGE_WAIT_MS, &producers, &error));
    for (size_t i = 0; i < producers->partitions[0].producer_count; i++)
        open |= producers->partitions[0].producers[i].transaction_start_offset >= 0;
    pst_result_free(producers);
    return open;
}

/* The next step is a record for a partition of the transaction, one for a new partition, or the commit. */
static void a_transaction_that_took_too_long_is_aborted_and_the_next_commits(void **state)
{
    struct writer writers[3] = {0};
    const char *topics[3];
    struct pst_error error;
    unsigned counts[NUMBERS_MAX];
    char setting[128];

    need_transactions(*state);
    for (int i = 0; i < 3; i++) {
        struct writer *writer = &writers[i];

        snprintf(setting, sizeof setting, "transactional.id=%s", topic_name());
        writer->client = client_open(*state, setting, "transaction.timeout.ms=2000", "linger.ms=0", NULL);
        topics[i] = topic_make(writer->client, 2, NULL);
        MUST(pst_producer_new(writer->client, note_delivery, &writer->outcomes, &writer->producer, &error));
        MUST(pst_transactions_init(writer->producer, STAGE_WAIT_MS, &error));
        MUST(pst_transaction_begin(writer->producer, &error));
        put_values(writer->producer, topics[i], 0, 0, 1, VALUE_BYTES);
        MUST(pst_producer_flush(writer->producer, STAGE_WAIT_MS, &error));
        assert_int_equal(writer->outcomes.delivered, 1);
    }
    for (int i = 0; i < 3; i++) {
        struct writer *writer = &writers[i];

        WAIT_FOR(!has_open_transaction(writer->client, topics[i]));
        if (i < 2) {
            put_values(writer->producer, topics[i], i, 1, 1, VALUE_BYTES);
            MUST(pst_producer_flush(writer->producer, STAGE_WAIT_MS, &error));
            assert_int_equal(writer->outcomes.failed, 1);
            assert_non_null(strstr(writer->outcomes.last_text, "transaction.timeout.ms"));
        }
        MUST_FAIL(i < 2 ? writer->outcomes.last_error : KAFKA_INVALID_TXN_STATE,
                  pst_transaction_commit(writer->producer, STAGE_WAIT_MS, &error));
        assert_non_null(strstr(error.text, "transaction.timeout.ms"));
        MUST(pst_transaction_abort(writer->producer, STAGE_WAIT_MS, &error));
        MUST(pst_transaction_begin(writer->producer, &error));
        put_values(writer->producer, topics[i], 0, 7, 1, VALUE_BYTES);
        MUST(pst_transaction_commit(writer->producer, STAGE_WAIT_MS, &error));
        WAIT_FOR(!has_open_transaction(writer->client, topics[i]));
        assert_int_equal(count_numbers(*state, "isolation.level=read_committed", topics[i], 0, counts), 1);
        assert_int_equal(counts[7], 1);
        writer_close(writer);
    }
}

static enum proxy_verdict deny_the_commit_afterwards(struct proxy_frame *frame, void *arg)
{
    enum { ERROR_CODE_AT = 9 }; /* after the header and throttle_time_ms */

    (void)arg;
    if (frame->is_response && frame->api_key == API_END_TXN)
        memset(frame->bytes + ERROR_CODE_AT, 0xff, 2);
    return PROXY_PASS;
}

/* The application would send the records a second time. */
static void a_committed_transaction_is_never_reported_as_aborted(void **state)
{
    struct stage *stage = *state;
    struct pst_error error;
    struct writer writer;

    stage_needs_own(stage);
    writer_open(&writer, stage, topic_name());
    MUST(pst_transaction_begin(writer.producer, &error));
    put_values(writer.producer, topic_make(writer.client, 1, NULL), 0, 0, 1, VALUE_BYTES);
    proxy_set_hook(stage->proxy, deny_the_commit_afterwards, NULL);
    MUST_FAIL(PST_ERR_BROKER_UNKNOWN, pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error));
    proxy_set_hook(stage->proxy, NULL, NULL);
    MUST_FAIL(KAFKA_PRODUCER_FENCED, pst_transaction_abort(writer.producer, STAGE_WAIT_MS, &error));
    assert_non_null(strstr(error.text, "may have succeeded"));
    writer_close(&writer);
}

static int64_t committed(struct pst_client *client, const char *group, const char *topic)
{
    struct pst_partition_name name = {topic, 0};
    const struct pst_group_offsets *offsets;
    struct pst_error error;
    int64_t offset;

    MUST(pst_group_offsets(client, group, &name, 1, STAGE_WAIT_MS, &offsets, &error));
    offset = offsets->offsets[0].offset;
    pst_result_free(offsets);
    return offset;
}

static void offsets_are_committed_with_the_records(void **state)
{
    const struct pst_membership *group;
    struct pst_commit commit = {.partition = 0, .offset = 0, .leader_epoch = -1, .metadata = "with records"};
    struct pst_client *member;
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;
    struct writer writer;
    char setting[64];

    need_transactions(*state);
    writer_open(&writer, *state, topic_name());
    commit.topic = topic_make(writer.client, 1, NULL);
    snprintf(setting, sizeof setting, "group.id=%s", commit.topic);
    member = client_open(*state, setting, "enable.auto.commit=false", "auto.offset.reset=earliest", NULL);
    MUST(pst_transaction_begin(writer.producer, &error));
    put_values(writer.producer, commit.topic, 0, 0, 10, VALUE_BYTES);
    MUST(pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error));
    MUST(pst_consumer_new(member, &consumer, &error));
    MUST(pst_consumer_subscribe(consumer, &commit.topic, 1, NULL, NULL, &error));
    MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    MUST(pst_consumer_membership(consumer, &group, &error));
    for (int64_t offset = 1; offset < 5; offset++) {
        bool keep = offset % 2 == 0;

        commit.offset = offset;
        MUST(pst_transaction_begin(writer.producer, &error));
        MUST(pst_transaction_send_offsets(writer.producer, group, &commit, 1, STAGE_WAIT_MS, &error));
        MUST(keep ? pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error)
                  : pst_transaction_abort(writer.producer, STAGE_WAIT_MS, &error));
        if (keep)
            WAIT_FOR(committed(writer.client, group->group_id, commit.topic) == offset);
        else
            assert_int_not_equal(committed(writer.client, group->group_id, commit.topic), offset);
    }
    pst_consumer_free(consumer);
    /* a member that has left must not commit */
    MUST(pst_transaction_begin(writer.producer, &error));
    MUST_FAIL(KAFKA_UNKNOWN_MEMBER_ID,
              pst_transaction_send_offsets(writer.producer, group, &commit, 1, STAGE_WAIT_MS, &error));
    MUST_FAIL(KAFKA_UNKNOWN_MEMBER_ID, pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_abort(writer.producer, STAGE_WAIT_MS, &error));
    pst_result_free(group);
    pst_client_free(member);
    writer_close(&writer);
}

static void offsets_of_a_deleted_topic_fail_their_transaction(void **state)
{
    struct pst_membership nobody = {.generation = -1, .member_id = ""};
    struct pst_commit commit = {.partition = 0, .offset = 7, .leader_epoch = -1};
    struct pst_topic_removal removal;
    struct pst_error error;
    struct writer writer;

    need_transactions(*state);
    writer_open(&writer, *state, topic_name());
    nobody.group_id = removal.name = commit.topic = topic_make(writer.client, 1, NULL);
    MUST(pst_transaction_begin(writer.producer, &error));
    MUST(pst_transaction_send_offsets(writer.producer, &nobody, &commit, 1, STAGE_WAIT_MS, &error));
    MUST(pst_delete_topics(writer.client, &removal, 1, STAGE_WAIT_MS, &error));
    WAIT_FOR(partitions_of(writer.client, removal.name) == -1);
    MUST_FAIL(KAFKA_TRANSACTION_ABORTABLE,
              pst_transaction_send_offsets(writer.producer, &nobody, &commit, 1, STAGE_WAIT_MS, &error));
    assert_non_null(strstr(error.text, removal.name));
    MUST(pst_transaction_abort(writer.producer, STAGE_WAIT_MS, &error));
    writer_close(&writer);
}

static bool has_members(struct pst_client *client, const char *group)
{
    const struct pst_group_infos *infos;
    struct pst_error error;
    bool found;

    MUST(pst_describe_groups(client, &group, 1, STAGE_WAIT_MS, &infos, &error));
    found = infos->groups[0].member_count > 0;
    pst_result_free(infos);
    return found;
}

/* Expects the coordinator to reject the consumer's last offset, sent with the consumer's membership. */
static void refuse_offsets(struct writer *writer, struct pst_consumer *consumer, const char *topic)
{
    struct pst_commit commit = {.topic = topic, .partition = 0, .offset = 1, .leader_epoch = -1};
    const struct pst_membership *group;
    struct pst_error error;

    MUST(pst_transaction_begin(writer->producer, &error));
    MUST(pst_consumer_membership(consumer, &group, &error));
    MUST_FAIL(KAFKA_UNKNOWN_MEMBER_ID,
              pst_transaction_send_offsets(writer->producer, group, &commit, 1, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_abort(writer->producer, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(writer->client, group->group_id, topic), -1);
    pst_result_free(group);
}

static void offsets_of_lost_partitions_fail_their_transaction(void **state)
{
    const char *const protocols[] = {"group.protocol=classic", "group.protocol=consumer"};

    need_transactions(*state);
    for (int i = 0; i < 2; i++) {
        struct pst_client *client;
        struct pst_consumer *consumer;
        struct pst_message message;
        struct pst_error error;
        struct writer writer;
        char setting[64];
        const char *topic;

        writer_open(&writer, *state, topic_name());
        topic = topic_make(writer.client, 1, NULL);
        snprintf(setting, sizeof setting, "group.id=%s", topic);
        client = client_open(*state, setting, protocols[i], "enable.auto.commit=false",
                             "auto.offset.reset=earliest", "max.poll.interval.ms=500", NULL);
        put_all(client, topic, 0, 0, 1, VALUE_BYTES);
        MUST(pst_consumer_new(client, &consumer, &error));
        MUST(pst_consumer_subscribe(consumer, &topic, 1, NULL, NULL, &error));
        MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
        WAIT_FOR(!has_members(writer.client, topic)); /* it exceeded max.poll.interval.ms */
        refuse_offsets(&writer, consumer, topic);
        MUST(pst_consumer_subscribe(consumer, NULL, 0, NULL, NULL, &error));
        refuse_offsets(&writer, consumer, topic);
        pst_consumer_free(consumer);
        pst_client_free(client);
        writer_close(&writer);
    }
}

static enum proxy_verdict break_offsets(struct proxy_frame *frame, void *arg)
{
    (void)arg;
    return frame->api_key == (is_old_protocol ? API_ADD_OFFSETS_TO_TXN : API_TXN_OFFSET_COMMIT) ? PROXY_BREAK
                                                                                                : PROXY_PASS;
}

static void offsets_without_a_response_may_be_sent_again(void **state)
{
    struct pst_membership nobody = {.generation = -1, .member_id = ""};
    struct pst_commit commit = {.partition = 0, .offset = 7, .leader_epoch = -1};
    struct stage *stage = *state;
    struct pst_error error;
    struct writer writer;

    stage_needs_own(stage);
    need_transactions(stage);
    writer_open(&writer, stage, topic_name());
    nobody.group_id = commit.topic = topic_make(writer.client, 1, NULL);
    MUST(pst_transaction_begin(writer.producer, &error));
    proxy_set_hook(stage->proxy, break_offsets, NULL);
    MUST_FAIL(PST_ERR_TIMED_OUT,
              pst_transaction_send_offsets(writer.producer, &nobody, &commit, 1, 500, &error));
    proxy_set_hook(stage->proxy, NULL, NULL);
    MUST(pst_transaction_send_offsets(writer.producer, &nobody, &commit, 1, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error));
    WAIT_FOR(committed(writer.client, nobody.group_id, commit.topic) == commit.offset);
    writer_close(&writer);
}

/* Breaks one in six of the frames that belong to transactions. */
static enum proxy_verdict break_some(struct proxy_frame *frame, void *arg)
{
    uint64_t *random = arg;
    bool is_ours = frame->api_key == API_PRODUCE ||
                   (frame->api_key >= API_ADD_PARTITIONS_TO_TXN && frame->api_key <= API_END_TXN);

    *random = *random * 6364136223846793005u + 1442695040888963407u;
    return is_ours && (*random >> 33) % 6 == 0 ? PROXY_BREAK : PROXY_PASS;
}

/* Each transaction is retried until it commits.  Its records must appear exactly once. */
static void connections_that_break_repeat_and_lose_nothing(void **state)
{
    enum { TRANSACTIONS = 30, EACH = 5 };
    struct stage *stage = *state;
    unsigned counts[NUMBERS_MAX];
    struct pst_error error;
    struct writer writer;
    uint64_t random = 1;
    const char *topic;

    stage_needs_own(stage);
    need_transactions(stage);
    writer_open(&writer, stage, topic_name());
    topic = topic_make(writer.client, PARTITIONS, NULL);
    proxy_set_hook(stage->proxy, break_some, &random);
    for (unsigned t = 0; t < TRANSACTIONS;) {
        pst_err_t code;

        MUST(pst_transaction_begin(writer.producer, &error));
        for (int32_t p = 0; p < PARTITIONS; p++)
            put_values(writer.producer, topic, p, t * EACH, EACH, VALUE_BYTES);
        code = pst_transaction_commit(writer.producer, STAGE_WAIT_MS, &error);
        if (code == 0)
            t++;
        else
            MUST(pst_transaction_abort(writer.producer, STAGE_WAIT_MS, &error));
    }
    proxy_set_hook(stage->proxy, NULL, NULL);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        assert_int_equal(count_numbers(stage, "isolation.level=read_committed", topic, p, counts),
                         TRANSACTIONS * EACH);
        for (unsigned n = 0; n < TRANSACTIONS * EACH; n++)
            assert_int_equal(counts[n], 1);
    }
    writer_close(&writer);
}

int main(int argc, char **argv)
{
#define TEST(f)     cmocka_unit_test_teardown(f, stage_reset)
#define OLD_TEST(f) cmocka_unit_test_setup_teardown(f, use_old_protocol, stage_reset) /* these come last */
    const struct CMUnitTest tests[] = {
        TEST(what_is_committed_is_seen_and_what_is_aborted_is_not),
        TEST(an_abort_takes_back_what_was_not_sent),
        TEST(calls_out_of_turn_are_refused),
        TEST(a_newer_producer_fences_the_older),
        TEST(a_record_that_fails_fails_its_transaction),
        TEST(a_record_without_a_response_in_time_is_not_forgotten),
        TEST(a_transaction_that_took_too_long_is_aborted_and_the_next_commits),
        TEST(offsets_are_committed_with_the_records),
        TEST(offsets_of_lost_partitions_fail_their_transaction),
        TEST(offsets_of_a_deleted_topic_fail_their_transaction),
        TEST(offsets_without_a_response_may_be_sent_again),
        TEST(connections_that_break_repeat_and_lose_nothing),
        TEST(a_committed_transaction_is_never_reported_as_aborted),
        OLD_TEST(a_committed_transaction_is_never_reported_as_aborted),
        OLD_TEST(an_abort_takes_back_what_was_not_sent),
        OLD_TEST(a_newer_producer_fences_the_older),
        OLD_TEST(a_record_that_fails_fails_its_transaction),
        OLD_TEST(offsets_without_a_response_may_be_sent_again),
        OLD_TEST(connections_that_break_repeat_and_lose_nothing),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
