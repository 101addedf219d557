/* Transactions together with the partitions that they write to. */
#include "broker/core/api/data/produce_txn.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/call.h"
#include "broker/core/txn/marker_router.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"
#include "tests/harness/c/log_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define PRODUCER 11

static const struct uuid topic_id = {.bytes = {1}};

static void a_marker_does_not_wait_for_a_partition_that_moves(void **state)
{
    struct marker_router router = {.groups_topic = "__consumer_offsets"};
    struct txn_marker marker = {.producer_id = PRODUCER};
    struct partition *partition;
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    partition = partition_new(NULL, STR_LITERAL("t"), &topic_id, 0, fixture.log);
    assert_non_null(partition);
    assert_int_equal(partition_table_new(&router.partition_table), PST_OK);
    assert_int_equal(partition_table_add(router.partition_table, partition), PST_OK);
    marker_router_init(&router);
    router.clock = fixture.env.clock;
    assert_int_equal(log_pause(fixture.log), PST_OK);
    assert_int_equal(
        router.context.write_txn_marker(&router, NULL, STR_LITERAL("id"), STR_LITERAL("t"), 0, &marker),
        TXN_MARK_FAILED);
    log_resume(fixture.log);
    assert_int_equal(
        router.context.write_txn_marker(&router, NULL, STR_LITERAL("id"), STR_LITERAL("t"), 0, &marker),
        TXN_MARKED);
    assert_int_equal(
        router.context.write_txn_marker(&router, NULL, STR_LITERAL("id"), STR_LITERAL("gone"), 0, &marker),
        TXN_MARKED);
    marker.coordinator_epoch = -1; /* older than the epoch of the marker above */
    assert_int_equal(
        router.context.write_txn_marker(&router, NULL, STR_LITERAL("id"), STR_LITERAL("t"), 0, &marker),
        TXN_MARK_FENCED);
    partition_table_free(router.partition_table);
    log_fixture_free(&fixture);
}

static struct log_append next_append(struct record_batch_builder *builder, int32_t sequence)
{
    struct record_batch_settings settings = {.attributes = RECORD_BATCH_TRANSACTIONAL,
                                             .producer_id = PRODUCER,
                                             .base_sequence = sequence,
                                             .size_max = 1000};
    struct str batch;

    record_batch_builder_reset(builder, &settings);
    assert_int_equal(
        record_batch_builder_add(builder, FIXTURE_NOW_MS, STR_LITERAL("k"), STR_LITERAL("v"), NULL, 0),
        PST_OK);
    assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
    return (struct log_append){.bytes = (uint8_t *)(uintptr_t)batch.at,
                               .size_bytes = (uint32_t)batch.length,
                               .origin = APPEND_FROM_CLIENT};
}

/* This happens if a worker appends the batch, or if the marker was simply faster. */
static void a_batch_overtaken_by_the_marker_opens_no_transaction(void **state)
{
    struct record_batch_builder *builder = record_batch_builder_new();
    struct txn_marker marker = {.producer_id = PRODUCER, .commit = true};
    struct pending_ack ack;
    struct broker_options options;
    struct api_env env = {.options = &options};
    struct call call = {.env = &env, .version = 11};
    struct partition *partition;
    struct log_fixture fixture;
    struct log_append append;
    bool must_verify;

    (void)state;
    assert_non_null(builder);
    assert_int_equal(options_init(&options), PST_OK);
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    partition = partition_new(NULL, STR_LITERAL("t"), &topic_id, 0, fixture.log);
    assert_non_null(partition);
    append = next_append(builder, 0);
    append.leader_epoch = PARTITION_ANY_EPOCH;
    assert_int_equal(produce_check_txn(&call, partition, &append, &must_verify), KAFKA_NONE);
    assert_true(must_verify);
    /* a later epoch must be rejected */
    assert_int_equal(append.leader_epoch, partition_leader_epoch(partition));
    /* verified by the coordinator */
    append.txn_verified = true;
    log_append(fixture.log, &append, 1);
    assert_int_equal(append.outcome, APPEND_OK);

    append = next_append(builder, 1);
    assert_int_equal(produce_check_txn(&call, partition, &append, &must_verify), KAFKA_NONE);
    assert_false(must_verify);
    assert_int_equal(marker_write(partition, &marker, fixture.env.clock, &ack), APPEND_OK);
    assert_false(pending_ack_must_wait(&ack));
    log_append(fixture.log, &append, 1);
    assert_int_equal(append.outcome, APPEND_INVALID_TXN_STATE);
    assert_int_equal(log_offsets(fixture.log).last_stable, 2);

    partition_unref(partition);
    log_fixture_free(&fixture);
    options_free(&options);
    record_batch_builder_free(builder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_marker_does_not_wait_for_a_partition_that_moves),
        cmocka_unit_test(a_batch_overtaken_by_the_marker_opens_no_transaction),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
