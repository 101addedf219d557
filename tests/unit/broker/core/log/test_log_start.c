/* Offsets and epochs of a log whose oldest records were deleted. */
#include "tests/harness/c/log_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct batch_spec plain = {.count = 3, .value_bytes = 20, .timestamp_ms = FIXTURE_NOW_MS};

static void raise_start(struct log_fixture *fixture, int64_t offset)
{
    int64_t start;

    assert_int_equal(log_raise_start(fixture->log, offset, &start), PST_OK);
    assert_int_equal(start, offset);
}

static void the_last_stable_offset_is_never_below_the_log_start(void **state)
{
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    log_fixture_append_in_txn(&fixture, 0);
    log_fixture_append(&fixture, &plain);
    assert_int_equal(log_offsets(fixture.log).last_stable, 0);
    raise_start(&fixture, 4);
    assert_int_equal(log_offsets(fixture.log).last_stable, 4); /* the transaction is still open */
    assert_int_equal(log_fixture_end_txn(&fixture, true).outcome, APPEND_OK);
    assert_int_equal(log_offsets(fixture.log).last_stable, 7);
    log_fixture_free(&fixture);
}

/* A consumer at the end of an emptied log has seen epoch 0, and must not conclude that the log was
 * truncated. */
static void an_epoch_without_records_ends_where_the_log_does(void **state)
{
    struct log_fixture fixture;
    int32_t epoch;
    int64_t end;

    (void)state;
    for (int clean = 0; clean < 2; clean++) {
        log_fixture_init(&fixture);
        log_fixture_open(&fixture, true, 0);
        log_fixture_append(&fixture, &plain);
        assert_int_equal(log_start_epoch(fixture.log), 0);
        raise_start(&fixture, 3);
        log_fixture_close(&fixture);
        log_fixture_open(&fixture, clean != 0, 3);
        for (int32_t requested = 0; requested < 2; requested++) {
            log_epoch_end(fixture.log, requested, 2, &epoch, &end);
            assert_int_equal(end, 3);
            assert_in_range(epoch, 0, requested);
        }
        log_epoch_end(fixture.log, 3, 2, &epoch, &end); /* a future epoch */
        assert_int_equal(end, -1);
        log_fixture_free(&fixture);
    }
}

static void a_kill_does_not_undo_a_deletion_within_a_segment(void **state)
{
    struct log_fixture fixture;
    char copy[sizeof fixture.path];

    (void)state;
    for (int is_synced_follower = 0; is_synced_follower < 2; is_synced_follower++) {
        log_fixture_init(&fixture);
        fixture.config.flush_messages = is_synced_follower ? 1 : INT64_MAX;
        log_fixture_open(&fixture, true, 0);
        log_fixture_append(&fixture, &plain);
        assert_int_equal(log_flush(fixture.log), PST_OK);
        if (is_synced_follower)
            log_become_follower(fixture.log);
        raise_start(&fixture, 2);
        snprintf(copy, sizeof copy, "%s/killed-0", fixture.root);
        log_fixture_crash_copy(&fixture, copy);
        log_fixture_close(&fixture);
        snprintf(fixture.path, sizeof fixture.path, "%s", copy);
        log_fixture_open(&fixture, false, 0);
        assert_int_equal(log_offsets(fixture.log).start, 2);
        log_fixture_free(&fixture);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_stable_offset_is_never_below_the_log_start),
        cmocka_unit_test(an_epoch_without_records_ends_where_the_log_does),
        cmocka_unit_test(a_kill_does_not_undo_a_deletion_within_a_segment),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
