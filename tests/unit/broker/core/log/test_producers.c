/* Which batch may be a producer's first, which retries a log recognizes, and how many producers it tracks. */
#include "broker/core/log/files/producer_state.h"
#include "broker/core/log/log_internal.h"
#include "common/bytes.h"
#include "common/crc32c.h"
#include "tests/harness/c/log_fixture.h"

#include <errno.h>
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* Appends three records from a producer that only this test uses. */
static enum append_outcome append_first(struct log_fixture *fixture, int64_t producer_id, int32_t sequence,
                                        bool transactional, int16_t txn_version)
{
    struct batch_spec spec = {.count = 3,
                              .value_bytes = 10,
                              .timestamp_ms = FIXTURE_NOW_MS,
                              .producer_id = producer_id,
                              .sequence = sequence};
    struct log_append append = {
        .origin = APPEND_FROM_CLIENT, .txn_verified = true, .txn_version = txn_version};
    uint8_t *bytes = batch_make(&spec, &append.size_bytes);

    if (transactional)
        bytes[RECORD_BATCH_ATTRIBUTES_AT + 1] |= RECORD_BATCH_TRANSACTIONAL;
    /* also updates the CRC */
    record_batch_set_max_timestamp(bytes, append.size_bytes, spec.timestamp_ms + 2);
    append.bytes = bytes;
    log_append(fixture->log, &append, 1);
    free(bytes);
    return append.outcome;
}

static void a_transaction_begins_with_sequence_0(void **state)
{
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(append_first(&fixture, 1, 3, true, 2), APPEND_OUT_OF_ORDER_SEQUENCE);
    assert_int_equal(append_first(&fixture, 1, 0, true, 2), APPEND_OK);
    assert_int_equal(append_first(&fixture, 1, 3, true, 2), APPEND_OK);
    /* before version 2, sequences continue across transactions; a plain producer's state may have expired */
    assert_int_equal(append_first(&fixture, 2, 3, true, 0), APPEND_OK);
    assert_int_equal(append_first(&fixture, 3, 3, false, 0), APPEND_OK);
    log_fixture_free(&fixture);
}

static void a_later_batch_does_not_overtake_a_refused_one(void **state)
{
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(append_first(&fixture, 1, 6, false, 0), APPEND_NO_SPACE);
    assert_int_equal(append_first(&fixture, 1, 9, false, 0), APPEND_NO_SPACE);
    failing.pwritev_errno = 0;
    manual_clock_advance_ms(&fixture.clock, 1000);
    assert_int_equal(append_first(&fixture, 1, 9, false, 0), APPEND_OUT_OF_ORDER_SEQUENCE);
    assert_int_equal(append_first(&fixture, 2, 9, false, 0), APPEND_OK);
    assert_int_equal(append_first(&fixture, 1, 6, false, 0), APPEND_OK);
    assert_int_equal(append_first(&fixture, 1, 9, false, 0), APPEND_OK);
    log_fixture_free(&fixture);
}

static void many_refused_producers_keep_their_order(void **state)
{
    struct log_fixture fixture;
    struct log_append plain = {0};

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    failing.pwritev_errno = ENOSPC;
    for (int64_t id = 1; id <= 500; id++)
        assert_int_equal(append_first(&fixture, id, 6, false, 0), APPEND_NO_SPACE);
    assert_int_equal(append_first(&fixture, 0, 0, false, 0), APPEND_NO_SPACE);
    failing.pwritev_errno = 0;
    fixture.config.is_closed = true;
    log_set_config(fixture.log, &fixture.config);
    assert_int_equal(append_first(&fixture, 0, 0, false, 0), APPEND_CLOSED);
    fixture.config.is_closed = false;
    log_set_config(fixture.log, &fixture.config);
    plain.bytes = batch_make(&(struct batch_spec){.count = 1}, &plain.size_bytes);
    log_await(fixture.log, &plain);
    free(plain.bytes);
    manual_clock_advance_ms(&fixture.clock, 1000);
    for (int64_t id = 1; id <= 500; id++) {
        assert_int_equal(append_first(&fixture, id, 9, false, 0), APPEND_OUT_OF_ORDER_SEQUENCE);
        assert_int_equal(append_first(&fixture, id, 6, false, 0), APPEND_OK);
    }
    log_fixture_free(&fixture);
}

static void only_the_oldest_refusal_is_forgotten_at_the_limit(void **state)
{
    struct producer_state *producers = producer_state_new(INT32_MAX);
    struct record_batch_info batch = {.record_count = 1};
    struct producer_duplicate duplicate;

    (void)state;
    for (batch.producer_id = 0; batch.producer_id <= PRODUCER_STATE_AWAITED_MAX; batch.producer_id++)
        producer_state_await(producers, &batch);
    batch.base_sequence = 1;
    for (batch.producer_id = 0; batch.producer_id <= 1; batch.producer_id++)
        assert_int_equal(producer_state_check(producers, &batch, APPEND_FROM_CLIENT, false, 0, &duplicate),
                         batch.producer_id == 0 ? PRODUCER_OK : PRODUCER_OUT_OF_ORDER_SEQUENCE);
    producer_state_free(producers);
}

static void a_batch_that_had_to_wait_can_be_appended_again(void **state)
{
    struct batch_spec spec = {.count = 1, .value_bytes = 10, .timestamp_ms = FIXTURE_NOW_MS};
    struct log_append append = {.origin = APPEND_FROM_CLIENT};
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.log_append_time = true;
    log_fixture_open(&fixture, true, 0);
    append.bytes = batch_make(&spec, &append.size_bytes);
    log_enter(fixture.log, LOG_TRUNCATING); /* like a pause that begins after the batch was checked */
    log_append(fixture.log, &append, 1);
    assert_int_equal(append.outcome, APPEND_SUSPENDED);
    log_leave(fixture.log, LOG_TRUNCATING);
    log_append(fixture.log, &append, 1);
    assert_int_equal(append.outcome, APPEND_OK);
    free(append.bytes);
    log_fixture_free(&fixture);
}

/* ---- retries after a load from a snapshot ---- */

#define TAKING_TURNS 3 /* producers, with the ids 1 to 3 */
#define ROUNDS       8

static struct log_append append_in_turn(struct log_fixture *fixture, int round, int producer)
{
    struct batch_spec spec = {.count = 2,
                              .value_bytes = 300,
                              .timestamp_ms = FIXTURE_NOW_MS,
                              .producer_id = producer + 1,
                              .sequence = 2 * round};
    uint32_t size_bytes;
    uint8_t *bytes = batch_make(&spec, &size_bytes);
    struct log_append append = log_fixture_append_bytes(fixture, bytes, size_bytes);

    free(bytes);
    return append;
}

/* A segment holds about six batches, so that each producer's last five lie in several. */
static void fill_in_turns(struct log_fixture *fixture)
{
    log_fixture_init(fixture);
    fixture->config.segment_bytes = 4500;
    fixture->config.index_interval_bytes = 1000;
    log_fixture_open(fixture, true, 0);
    for (int i = 0; i < ROUNDS * TAKING_TURNS; i++)
        assert_int_equal(append_in_turn(fixture, i / TAKING_TURNS, i % TAKING_TURNS).outcome, APPEND_OK);
    log_fixture_close(fixture);
}

static void expect_last_five(struct log_fixture *fixture, int rounds)
{
    for (int producer = 0; producer < TAKING_TURNS; producer++) {
        assert_int_equal(append_in_turn(fixture, rounds - 6, producer).outcome, APPEND_OUT_OF_ORDER_SEQUENCE);
        for (int round = rounds - 5; round < rounds; round++) {
            struct log_append retry = append_in_turn(fixture, round, producer);

            assert_int_equal(retry.outcome, APPEND_DUPLICATE);
            assert_int_equal(retry.base_offset, 2 * (round * TAKING_TURNS + producer));
        }
    }
}

/* Leaves only what Kafka writes: a header of 10 bytes, and 46 bytes for each producer. */
static void strip_snapshots(const struct log_fixture *fixture)
{
    char pattern[300];
    glob_t found;

    snprintf(pattern, sizeof pattern, "%s/*.snapshot", fixture->path);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char *bytes;
        size_t length;

        assert_int_equal(file_read_all(found.gl_pathv[i], 1 << 20, &bytes, &length), PST_OK);
        length = 10 + 46 * (size_t)load_be32(bytes + 6);
        store_be32(bytes + 2, crc32c(0, bytes + 6, length - 6));
        assert_int_equal(file_replace(&posix_files, found.gl_pathv[i], str_of_bytes(bytes, length)), PST_OK);
        free(bytes);
    }
    globfree(&found);
}

static void five_retries_are_recognized_after_any_load(void **state)
{
    enum { RESTART, CRASH, TRUNCATION, LOADS };

    (void)state;
    for (int i = 0; i < 2 * LOADS; i++) {
        int load = i % LOADS;
        struct log_fixture fixture;

        fill_in_turns(&fixture);
        if (i >= LOADS)
            strip_snapshots(&fixture);
        log_fixture_open(&fixture, load != CRASH, 2 * ROUNDS * TAKING_TURNS);
        if (load == TRUNCATION) {
            log_become_follower(fixture.log);
            assert_int_equal(log_truncate(fixture.log, 2 * (ROUNDS - 1) * TAKING_TURNS), PST_OK);
            log_become_leader(fixture.log, 0);
        }
        expect_last_five(&fixture, load == TRUNCATION ? ROUNDS - 1 : ROUNDS);
        log_fixture_free(&fixture);
    }
}

static void a_snapshot_remembers_batches_that_were_deleted(void **state)
{
    struct log_fixture fixture;
    int64_t start;

    (void)state;
    fill_in_turns(&fixture);
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(log_raise_start(fixture.log, -1, &start), PST_OK);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 0);
    expect_last_five(&fixture, ROUNDS);
    log_fixture_free(&fixture);
}

#define MANY 150000

static void many_producers_are_known_until_they_expire(void **state)
{
    struct producer_state *producers = producer_state_new(1000);
    struct record_batch_info batch = {.record_count = 1, .max_timestamp_ms = 5000, .base_sequence = 7};
    struct producer_duplicate duplicate;
    unsigned steps = 1;

    (void)state;
    assert_non_null(producers);
    for (batch.producer_id = 0; batch.producer_id < MANY; batch.producer_id++) {
        batch.last_offset = batch.base_offset = batch.producer_id;
        assert_int_equal(producer_state_update(producers, &batch), PST_OK);
    }
    batch.producer_id = 0;
    assert_int_equal(producer_state_check(producers, &batch, APPEND_FROM_CLIENT, false, 0, &duplicate),
                     PRODUCER_DUPLICATE);
    while (producer_state_expire(producers, 6000, 1000))
        steps++;
    assert_int_equal(steps, MANY / 1000);
    assert_int_equal(producer_state_check(producers, &batch, APPEND_FROM_CLIENT, false, 0, &duplicate),
                     PRODUCER_OK);
    producer_state_free(producers);
}

/* Transactions may end in any order, at a constant cost each. */
static void the_earliest_open_transaction_is_known_among_many(void **state)
{
    struct producer_state *producers = producer_state_new(1000);
    struct record_batch_info batch = {
        .record_count = 1, .max_timestamp_ms = 5000, .attributes = RECORD_BATCH_TRANSACTIONAL};
    struct txn_marker marker = {.commit = true};
    struct aborted_txn aborted;
    bool is_aborted;

    (void)state;
    assert_non_null(producers);
    for (batch.producer_id = 0; batch.producer_id < MANY; batch.producer_id++) {
        batch.last_offset = batch.base_offset = batch.producer_id;
        assert_int_equal(producer_state_update(producers, &batch), PST_OK);
    }
    batch.attributes |= RECORD_BATCH_CONTROL;
    for (int64_t i = 0; i < MANY; i++) { /* from the last to the second, and then the first */
        batch.producer_id = (2 * MANY - 1 - i) % MANY;
        batch.last_offset = batch.base_offset = MANY + i;
        assert_int_equal(producer_state_first_unstable(producers), 0);
        assert_int_equal(producer_state_update_marker(producers, &batch, &marker, &aborted, &is_aborted),
                         PST_OK);
        producer_state_settle(producers, batch.last_offset); /* all but this one */
    }
    assert_int_equal(producer_state_first_unstable(producers), 0);
    producer_state_settle(producers, 2 * MANY);
    assert_int_equal(producer_state_first_unstable(producers), -1);
    producer_state_free(producers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_transaction_begins_with_sequence_0),
        cmocka_unit_test(a_later_batch_does_not_overtake_a_refused_one),
        cmocka_unit_test(many_refused_producers_keep_their_order),
        cmocka_unit_test(only_the_oldest_refusal_is_forgotten_at_the_limit),
        cmocka_unit_test(a_batch_that_had_to_wait_can_be_appended_again),
        cmocka_unit_test(five_retries_are_recognized_after_any_load),
        cmocka_unit_test(a_snapshot_remembers_batches_that_were_deleted),
        cmocka_unit_test(many_producers_are_known_until_they_expire),
        cmocka_unit_test(the_earliest_open_transaction_is_known_among_many),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
