/* Which batch may be a producer's first, and how many producers a log tracks. */
#include "broker/log/files/producer_state.h"
#include "tests/support/log_fixture.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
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
    failing.pwritev_errno = 0;
    assert_int_equal(append_first(&fixture, 1, 9, false, 0), APPEND_OUT_OF_ORDER_SEQUENCE);
    assert_int_equal(append_first(&fixture, 2, 9, false, 0), APPEND_OK);
    assert_int_equal(append_first(&fixture, 1, 6, false, 0), APPEND_OK);
    assert_int_equal(append_first(&fixture, 1, 9, false, 0), APPEND_OK);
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
        cmocka_unit_test(many_producers_are_known_until_they_expire),
        cmocka_unit_test(the_earliest_open_transaction_is_known_among_many),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
