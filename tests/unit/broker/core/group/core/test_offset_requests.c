#include "broker/core/coordinator/coordinator.h"
#include "broker/core/coordinator/marker.h"
#include "broker/core/group/core/offset_requests.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"
#include "tests/harness/c/group_fixture.h"
#include "tests/harness/c/group_readers.h"

#include "msg/offset_commit.h"
#include "msg/offset_commit_log.h"
#include "msg/offset_fetch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* ---- helpers ---- */

struct commit {
    const char *group;
    const char *topic;
    int32_t partition;
    int64_t offset;
    const char *metadata; /* NULL: null */
    int32_t generation;
    const char *member;
    int16_t version;
    int64_t retention_ms;
    int64_t producer_id; /* 0: not in a transaction */
    uint32_t txn_guard;
    struct uuid topic_id;
};

/* Returns the error of the commit's only partition. */
static enum kafka_error commit(struct group_fixture *fixture, struct commit want)
{
    struct offset_commit_request_partition partition = {.partition_index = want.partition,
                                                        .committed_offset = want.offset,
                                                        .committed_leader_epoch = 3,
                                                        .committed_metadata = str_of(want.metadata)};
    struct offset_commit_request_topic topic = {.name = str_of(want.topic),
                                                .topic_id = want.topic_id,
                                                .partitions = &partition,
                                                .partitions_count = 1};
    struct offset_commit_request request = {.group_id = str_of(want.group),
                                            .generation_id_or_member_epoch = want.generation,
                                            .member_id = str_of(want.member == NULL ? "" : want.member),
                                            .retention_time_ms =
                                                want.retention_ms == 0 ? -1 : want.retention_ms,
                                            .topics = &topic,
                                            .topics_count = 1};
    struct offset_commit_in_txn txn = {
        .commit = &request, .producer_id = want.producer_id, .txn_guard = want.txn_guard};
    bool in_txn = want.producer_id != 0;
    struct fixture_call *call =
        fixture_run(fixture, in_txn ? offset_commit_in_txn : offset_commit, in_txn ? (void *)&txn : &request,
                    want.version == 0 ? 8 : want.version, &offset_commit_response_schema);
    const struct offset_commit_response *response = call->response;
    enum kafka_error error = call->error;

    if (error == KAFKA_NONE)
        error = response->topics[0].partitions[0].error_code;
    fixture_call_free(call);
    return error;
}

static bool fixture_is_strict; /* fetches require stable offsets */

/* Returns "offset/metadata", "unstable" or another error's name, in a buffer that the next
 * call overwrites. */
static const char *committed_by_id(struct group_fixture *fixture, const char *group, const char *topic,
                                   struct uuid id, int32_t partition)
{
    static char text[256];
    struct offset_fetch_request_topics want = {
        .name = str_of(topic), .topic_id = id, .partition_indexes = &partition, .partition_indexes_count = 1};
    struct offset_fetch_request_group request = {
        .group_id = str_of(group), .member_epoch = -1, .topics = &want, .topics_count = 1};
    struct offsets_wanted wanted = {&request, fixture_is_strict};
    struct fixture_call *call =
        fixture_run(fixture, offset_fetch, &wanted, 9, &offset_fetch_response_group_schema);
    const struct offset_fetch_response_group *response = call->response;
    const struct offset_fetch_response_partitions *got;

    assert_non_null(response);
    assert_int_equal(response->error_code, KAFKA_NONE);
    got = &response->topics[0].partitions[0];
    assert_int_equal(got->partition_index, partition);
    if (got->error_code == KAFKA_UNSTABLE_OFFSET_COMMIT)
        snprintf(text, sizeof text, "unstable");
    else if (got->error_code != KAFKA_NONE)
        snprintf(text, sizeof text, "%s", kafka_error_name(got->error_code));
    else
        snprintf(text, sizeof text, "%lld/%.*s", (long long)got->committed_offset, STR_FORMAT(got->metadata));
    fixture_call_free(call);
    return text;
}

static const char *committed(struct group_fixture *fixture, const char *group, const char *topic,
                             int32_t partition)
{
    return committed_by_id(fixture, group, topic, (struct uuid){0}, partition);
}

/* ---- tests ---- */

static void committed_offsets_are_fetched_before_and_after_a_restart(void **state)
{
    struct group_fixture fixture;

    (void)state;
    group_fixture_init(&fixture);
    for (int32_t i = 0; i < 100; i++)
        assert_int_equal(commit(&fixture, (struct commit){.group = "g",
                                                          .topic = i % 2 == 0 ? "even" : "odd",
                                                          .partition = i * 7 % 100,
                                                          .offset = i,
                                                          .metadata = "m",
                                                          .generation = -1}),
                         KAFKA_NONE);
    for (int round = 0; round < 2; round++) {
        assert_string_equal(committed(&fixture, "g", "odd", 7), "1/m");
        assert_string_equal(committed(&fixture, "g", "even", 14), "2/m");
        assert_string_equal(committed(&fixture, "g", "even", 7), "-1/");
        assert_string_equal(committed(&fixture, "h", "odd", 7), "-1/");
        group_fixture_restart(&fixture);
    }
    group_fixture_free(&fixture);
}

static void a_commit_that_cannot_be_written_never_happened(void **state)
{
    struct group_fixture fixture;
    struct commit want = {.group = "g", .topic = "t", .offset = 5, .generation = -1};

    (void)state;
    group_fixture_init(&fixture);
    assert_int_equal(commit(&fixture, want), KAFKA_NONE);
    fixture.write_error = KAFKA_NOT_COORDINATOR;
    want.offset = 6;
    assert_int_equal(commit(&fixture, want), KAFKA_NOT_COORDINATOR);
    assert_string_equal(committed(&fixture, "g", "t", 0), "5/");
    fixture.write_error = KAFKA_NONE;
    assert_int_equal(commit(&fixture, want), KAFKA_NONE);
    assert_string_equal(committed(&fixture, "g", "t", 0), "6/");
    group_fixture_free(&fixture);
}

static void without_enough_replicas_commits_are_refused_at_once(void **state)
{
    struct group_fixture fixture;
    struct commit want = {.group = "g", .topic = "t", .offset = 5, .generation = -1};
    unsigned writes;

    (void)state;
    group_fixture_init(&fixture);
    assert_int_equal(commit(&fixture, want), KAFKA_NONE);
    writes = fixture.writes;
    fixture.lacks_replicas = true;
    want.offset = 6;
    assert_int_equal(commit(&fixture, want), KAFKA_COORDINATOR_NOT_AVAILABLE);
    want.producer_id = 9;
    assert_int_equal(commit(&fixture, want), KAFKA_COORDINATOR_NOT_AVAILABLE);
    want.group = "new";
    assert_int_equal(commit(&fixture, want), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_null(group_find(fixture.shard, STR_LITERAL("new")));
    assert_string_equal(committed(&fixture, "g", "t", 0), "5/");
    assert_int_equal(fixture.writes, writes);
    group_fixture_free(&fixture);
}

static void a_commit_that_comes_after_the_end_of_its_transaction_is_refused(void **state)
{
    struct group_fixture fixture;
    struct commit want = {
        .group = "g", .topic = "t", .offset = 5, .generation = -1, .producer_id = 9, .txn_guard = 3};

    (void)state;
    group_fixture_init(&fixture);
    fixture.txn_guard = 4; /* a marker has arrived */
    assert_int_equal(commit(&fixture, want), KAFKA_INVALID_TXN_STATE);
    assert_null(group_find(fixture.shard, STR_LITERAL("g")));
    want.txn_guard = 4;
    assert_int_equal(commit(&fixture, want), KAFKA_NONE);
    group_fixture_free(&fixture);
}

static void a_refused_commit_leaves_no_group(void **state)
{
    struct group_fixture fixture;
    char *metadata = calloc(1, 4098);

    (void)state;
    group_fixture_init(&fixture);
    memset(metadata, 'x', 4097);
    assert_int_equal(
        commit(&fixture, (struct commit){.group = "g", .topic = "t", .metadata = metadata, .generation = -1}),
        KAFKA_OFFSET_METADATA_TOO_LARGE);
    assert_int_equal(commit(&fixture, (struct commit){.group = "g", .topic = "t", .generation = 1}),
                     KAFKA_ILLEGAL_GENERATION);
    assert_int_equal(
        commit(&fixture, (struct commit){.group = "g", .topic = "t", .generation = 1, .version = 9}),
        KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(hashmap_count(group_table(fixture.shard)->groups), 0);
    assert_int_equal(fixture.writes, 0);
    free(metadata);
    group_fixture_free(&fixture);
}

static void groups_map_to_the_same_partitions_as_in_kafka(void **state)
{
    static const struct {
        const char *text;
        int32_t hash;
    } cases[] = {
        {"", 0},
        {"readers", 1080410128},
        {"polygenelubricants", INT32_MIN},
        {"m\xc3\xa4rk", 3469968},
        {"\xf0\x9f\x98\x80", 1772899},
        {"gr\xc3\xbc\xc3\x9f"
         "e-\xe6\x97\xa5\xe6\x9c\xac",
         346453725},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(java_string_hash(str_of(cases[i].text)), cases[i].hash);
}

/* ---- transactions, as Kafka writes them ---- */

#define PRODUCER 77

/* Writes one record in a transactional batch directly to the log. */
static void write_transactional(struct group_fixture *fixture, uint16_t attributes, struct str key,
                                struct str value)
{
    struct record_batch_settings settings = {.attributes = attributes,
                                             .base_offset = fixture->log_end,
                                             .producer_id = PRODUCER,
                                             .base_sequence = NO_SEQUENCE,
                                             .size_max = 65536};
    struct record_batch_builder *builder = record_batch_builder_new();
    struct str batch;

    record_batch_builder_reset(builder, &settings);
    assert_int_equal(record_batch_builder_add(builder, GROUP_NOW_MS, key, value, NULL, 0), PST_OK);
    assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
    buf_append(&fixture->log, batch.at, batch.length);
    fixture->log_end++;
    record_batch_builder_free(builder);
}

static void commit_in_transaction(struct group_fixture *fixture, const char *topic, int64_t offset)
{
    struct offset_commit_key key = {.group = STR_LITERAL("g"), .topic = str_of(topic)};
    struct offset_commit_value value = {.offset = offset, .metadata = STR_LITERAL("txn")};
    struct buf key_bytes;
    struct buf value_bytes;

    buf_init(&key_bytes, 1024);
    buf_init(&value_bytes, 1024);
    buf_put_be16(&key_bytes, 1);
    buf_put_be16(&value_bytes, 3);
    assert_int_equal(message_encode(&offset_commit_key_schema, 0, &key, &key_bytes), PST_OK);
    assert_int_equal(message_encode(&offset_commit_value_schema, 3, &value, &value_bytes), PST_OK);
    write_transactional(fixture, RECORD_BATCH_TRANSACTIONAL, buf_view(&key_bytes), buf_view(&value_bytes));
    buf_free(&key_bytes);
    buf_free(&value_bytes);
}

static void end_transaction(struct group_fixture *fixture, bool is_committed)
{
    const char key[] = {0, 0, 0, is_committed};

    write_transactional(fixture, RECORD_BATCH_TRANSACTIONAL | RECORD_BATCH_CONTROL, str_of_bytes(key, 4),
                        str_of_bytes("\0\0\0\0\0", 6));
    group_fixture_restart(fixture);
}

static void offsets_of_a_transaction_count_when_it_is_committed(void **state)
{
    struct group_fixture fixture;

    (void)state;
    group_fixture_init(&fixture);
    for (int is_committed = 0; is_committed < 2; is_committed++) {
        commit_in_transaction(&fixture, "t", 5 + is_committed);
        group_fixture_restart(&fixture);
        assert_string_equal(committed(&fixture, "g", "t", 0), "-1/");
        fixture_is_strict = true;
        assert_string_equal(committed(&fixture, "g", "t", 0), "unstable");
        assert_string_equal(committed(&fixture, "g", "u", 0), "-1/");
        fixture_is_strict = false;
        end_transaction(&fixture, is_committed);
        assert_string_equal(committed(&fixture, "g", "t", 0), is_committed ? "6/txn" : "-1/");
        assert_int_equal(hashmap_count(group_table(fixture.shard)->groups), is_committed);
    }
    group_fixture_free(&fixture);
}

static void a_later_commit_outlives_the_end_of_a_transaction(void **state)
{
    struct group_fixture fixture;

    (void)state;
    group_fixture_init(&fixture);
    commit_in_transaction(&fixture, "t", 5);
    commit_in_transaction(&fixture, "u", 5);
    group_fixture_restart(&fixture);
    assert_int_equal(commit(&fixture, (struct commit){"g", "t", 0, 4, "plain", .generation = -1}),
                     KAFKA_NONE);
    end_transaction(&fixture, true);
    assert_string_equal(committed(&fixture, "g", "t", 0), "4/plain");
    assert_string_equal(committed(&fixture, "g", "u", 0), "5/txn");
    group_fixture_free(&fixture);
}

static void a_deleted_topic_takes_the_offsets_of_open_transactions_with_it(void **state)
{
    struct group_fixture fixture;
    struct str gone = STR_LITERAL("t");

    (void)state;
    group_fixture_init(&fixture);
    commit_in_transaction(&fixture, "t", 5);
    commit_in_transaction(&fixture, "u", 5);
    group_fixture_restart(&fixture);
    offset_topics_deleted(fixture.shard, &gone, 1);
    assert_int_equal(shard_flush(fixture.shard), KAFKA_NONE);
    end_transaction(&fixture, true);
    assert_string_equal(committed(&fixture, "g", "t", 0), "-1/");
    assert_string_equal(committed(&fixture, "g", "u", 0), "5/txn");
    group_fixture_free(&fixture);
}

/* The broker crashed before it wrote the tombstones for the deleted topic, and the name is in use again. */
static void a_recreated_topic_does_not_inherit_offsets(void **state)
{
    struct group_fixture fixture;

    (void)state;
    group_fixture_init(&fixture);
    topic_set(&fixture, "gone", 1);
    topic_set(&fixture, "back", 2);
    topic_set(&fixture, "same", 1);
    for (int i = 0; i < 4; i++)
        assert_int_equal(commit(&fixture, (struct commit){"g",
                                                          i == 0   ? "gone"
                                                          : i == 3 ? "same"
                                                                   : "back",
                                                          i == 2, 5, "", .generation = -1}),
                         KAFKA_NONE);
    topic_set(&fixture, "gone", 0);
    topic_set(&fixture, "back", 0);
    topic_set(&fixture, "back", 2);
    assert_int_equal(commit(&fixture, (struct commit){"g", "back", 1, 6, "", .generation = -1}), KAFKA_NONE);
    for (int i = 0; i < 2; i++) {
        restart_with_topics(&fixture);
        assert_string_equal(committed(&fixture, "g", "gone", 0), "-1/");
        assert_string_equal(committed(&fixture, "g", "back", 0), "-1/");
        assert_string_equal(committed(&fixture, "g", "back", 1), "6/");
        assert_string_equal(committed(&fixture, "g", "same", 0), "5/");
    }
    topics_free(&fixture);
    group_fixture_free(&fixture);
}

static void a_recreated_topic_does_not_inherit_transactional_offsets(void **state)
{
    struct txn_marker marker = {.producer_id = PRODUCER, .commit = true};
    struct group_fixture fixture;

    (void)state;
    group_fixture_init(&fixture);
    topic_set(&fixture, "back", 1);
    topic_set(&fixture, "same", 1);
    for (int i = 0; i < 2; i++)
        assert_int_equal(commit(&fixture, (struct commit){"g", i == 0 ? "back" : "same", 0, 5, "",
                                                          .generation = -1, .producer_id = PRODUCER}),
                         KAFKA_NONE);
    topic_set(&fixture, "back", 0);
    topic_set(&fixture, "back", 1);
    restart_with_topics(&fixture);
    fixture_call_free(fixture_run(&fixture, offset_write_marker, &marker, 0, NULL));
    for (int i = 0; i < 2; i++) {
        assert_string_equal(committed(&fixture, "g", "back", 0), "-1/");
        assert_string_equal(committed(&fixture, "g", "same", 0), "5/");
        restart_with_topics(&fixture);
    }
    topics_free(&fixture);
    group_fixture_free(&fixture);
}

/* The topic is created again after the handler has looked up its name. */
static void the_id_of_a_deleted_topic_does_not_reach_its_successor(void **state)
{
    struct commit want = {"g", "t", 0, 5, "", .generation = -1, .version = 10};
    struct group_fixture fixture;
    struct uuid new_id;

    (void)state;
    group_fixture_init(&fixture);
    topic_set(&fixture, "t", 1);
    want.topic_id = topic_id(&fixture, "t");
    assert_int_equal(commit(&fixture, want), KAFKA_NONE);
    topic_set(&fixture, "t", 0);
    assert_int_equal(commit(&fixture, want), KAFKA_UNKNOWN_TOPIC_ID);
    topic_set(&fixture, "t", 1);
    new_id = topic_id(&fixture, "t");
    assert_string_equal(committed_by_id(&fixture, "g", "t", new_id, 0), "-1/");
    assert_int_equal(commit(&fixture, (struct commit){"g", "t", 0, 2, "", .generation = -1}), KAFKA_NONE);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(commit(&fixture, want), KAFKA_UNKNOWN_TOPIC_ID);
        assert_string_equal(committed_by_id(&fixture, "g", "t", want.topic_id, 0), "UNKNOWN_TOPIC_ID");
        assert_string_equal(committed_by_id(&fixture, "g", "t", new_id, 0), "2/");
        restart_with_topics(&fixture);
    }
    topics_free(&fixture);
    group_fixture_free(&fixture);
}

static void an_offset_that_was_stored_without_an_id_is_fetched_by_id(void **state)
{
    struct commit expiring = {"g", "t", 0, 5, "", .generation = -1, .version = 4, .retention_ms = 60000};
    struct group_fixture fixture;

    (void)state;
    group_fixture_init(&fixture);
    topic_set(&fixture, "t", 1);
    assert_int_equal(commit(&fixture, expiring), KAFKA_NONE); /* the version of its record has no id */
    restart_with_topics(&fixture);
    assert_string_equal(committed_by_id(&fixture, "g", "t", topic_id(&fixture, "t"), 0), "5/");
    topics_free(&fixture);
    group_fixture_free(&fixture);
}

static void a_deleted_group_takes_its_open_transactions_with_it(void **state)
{
    struct group_fixture fixture;
    struct group *group;

    (void)state;
    group_fixture_init(&fixture);
    commit_in_transaction(&fixture, "t", 5);
    commit_in_transaction(&fixture, "u", 5);
    group_fixture_restart(&fixture);
    group = group_find(fixture.shard, STR_LITERAL("g"));
    group_delete_with_offsets(fixture.shard, group);
    assert_int_equal(shard_flush(fixture.shard), KAFKA_NONE);
    end_transaction(&fixture, true);
    assert_int_equal(hashmap_count(group_table(fixture.shard)->groups), 0);
    group_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(committed_offsets_are_fetched_before_and_after_a_restart),
        cmocka_unit_test(a_commit_that_cannot_be_written_never_happened),
        cmocka_unit_test(without_enough_replicas_commits_are_refused_at_once),
        cmocka_unit_test(a_commit_that_comes_after_the_end_of_its_transaction_is_refused),
        cmocka_unit_test(a_refused_commit_leaves_no_group),
        cmocka_unit_test(offsets_of_a_transaction_count_when_it_is_committed),
        cmocka_unit_test(a_later_commit_outlives_the_end_of_a_transaction),
        cmocka_unit_test(a_deleted_group_takes_its_open_transactions_with_it),
        cmocka_unit_test(a_deleted_topic_takes_the_offsets_of_open_transactions_with_it),
        cmocka_unit_test(a_recreated_topic_does_not_inherit_offsets),
        cmocka_unit_test(a_recreated_topic_does_not_inherit_transactional_offsets),
        cmocka_unit_test(the_id_of_a_deleted_topic_does_not_reach_its_successor),
        cmocka_unit_test(an_offset_that_was_stored_without_an_id_is_fetched_by_id),
        cmocka_unit_test(groups_map_to_the_same_partitions_as_in_kafka),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
