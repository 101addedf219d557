/* Offsets and epochs of a log whose oldest records were deleted. */
#include "broker/core/log/lost_end.h"
#include "tests/harness/c/log_fixture.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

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

/* Leaves the log closed, with the files that a kill would leave. */
static void kill_log(struct log_fixture *fixture)
{
    char copy[sizeof fixture->path];

    snprintf(copy, sizeof copy, "%s/killed-0", fixture->root);
    log_fixture_crash_copy(fixture, copy);
    log_fixture_close(fixture);
    snprintf(fixture->path, sizeof fixture->path, "%s", copy);
}

static void a_kill_does_not_undo_a_deletion_within_a_segment(void **state)
{
    struct log_fixture fixture;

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
        kill_log(&fixture);
        log_fixture_open(&fixture, false, 0);
        assert_int_equal(log_offsets(fixture.log).start, 2);
        log_fixture_free(&fixture);
    }
}

static void open_with_three_segments(struct log_fixture *fixture)
{
    log_fixture_init(fixture);
    fixture->env.files = &failing_files;
    fixture->config.segment_bytes = 200;
    log_fixture_open(fixture, true, 0);
    for (int i = 0; i < 3; i++)
        log_fixture_append(fixture, &plain);
    workers_drain(fixture->workers);
    assert_int_equal(log_flush(fixture->log), PST_OK);
}

static void a_deletion_fails_until_it_is_stored(void **state)
{
    struct log_fixture fixture;
    int64_t start;

    (void)state;
    for (int64_t offset = 2; offset < 9; offset += 3) {
        open_with_three_segments(&fixture);
        failing.pwritev_errno = ENOSPC;
        for (int attempt = 0; attempt < 2; attempt++)
            assert_int_equal(log_raise_start(fixture.log, offset, &start), PST_NOSPACE);
        failing.pwritev_errno = 0;
        raise_start(&fixture, offset);
        failing.pwritev_errno = ENOSPC;
        raise_start(&fixture, offset);
        failing.pwritev_errno = 0;
        kill_log(&fixture);
        log_fixture_open(&fixture, false, 0);
        assert_int_equal(log_offsets(fixture.log).start, offset);
        log_fixture_free(&fixture);
    }
}

static void a_deletion_fails_after_an_io_error(void **state)
{
    struct log_fixture fixture;
    int64_t start;

    (void)state;
    for (int64_t offset = 2; offset <= 4; offset++) {
        open_with_three_segments(&fixture);
        failing.pwritev_errno = EIO;
        assert_int_equal(log_raise_start(fixture.log, offset, &start), PST_OFFLINE);
        failing.pwritev_errno = 0;
        assert_int_equal(log_close(fixture.log), PST_OFFLINE);
        fixture.log = NULL;
        log_fixture_free(&fixture);
    }
}

static void a_log_that_has_lost_its_end_keeps_its_start(void **state)
{
    struct log_fixture fixture;
    char file[sizeof fixture.path + 32];

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &plain);
    raise_start(&fixture, 2);
    kill_log(&fixture);
    snprintf(file, sizeof file, "%s/%020d.log", fixture.path, 0);
    assert_int_equal(truncate(file, 0), 0);
    log_fixture_open(&fixture, false, 0);
    assert_int_equal(log_settle_end(fixture.log), PST_OK);
    assert_int_equal(log_offsets(fixture.log).recovery_point, log_offsets(fixture.log).end);
    assert_int_equal(log_offsets(fixture.log).start, 2);
    log_fixture_free(&fixture);
}

/* Later records of such a log may be the only other copies of those that go. */
static void a_follower_with_moved_records_syncs_them_and_stores_its_start(void **state)
{
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.floor = LOG_FLOOR_MOVES;
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &plain);
    log_become_follower(fixture.log);
    raise_start(&fixture, 2);
    assert_int_equal(log_offsets(fixture.log).recovery_point, 3);
    kill_log(&fixture);
    log_fixture_open(&fixture, false, 0);
    assert_int_equal(log_offsets(fixture.log).start, 2);
    log_fixture_free(&fixture);
}

static void a_failed_sync_of_moved_records_keeps_their_originals(void **state)
{
    struct log_fixture fixture;
    int64_t start;

    (void)state;
    log_fixture_init(&fixture);
    fixture.env.files = &failing_files;
    fixture.config.floor = LOG_FLOOR_MOVES;
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &plain);
    failing.fdatasync_errno = EIO;
    assert_int_not_equal(log_raise_start(fixture.log, 2, &start), PST_OK);
    failing.fdatasync_errno = 0;
    assert_int_equal(log_offsets(fixture.log).start, 0);
    assert_int_equal(log_close(fixture.log), PST_OFFLINE);
    fixture.log = NULL;
    log_fixture_free(&fixture);
}

static void a_truncation_of_the_batch_with_the_start_hides_no_later_record(void **state)
{
    struct log_fixture fixture;

    (void)state;
    open_with_three_segments(&fixture);
    raise_start(&fixture, 4);
    log_become_follower(fixture.log);
    assert_int_equal(log_truncate(fixture.log, 5), PST_OK);
    assert_int_equal(log_offsets(fixture.log).start, log_offsets(fixture.log).end);
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_stable_offset_is_never_below_the_log_start),
        cmocka_unit_test(an_epoch_without_records_ends_where_the_log_does),
        cmocka_unit_test(a_kill_does_not_undo_a_deletion_within_a_segment),
        cmocka_unit_test(a_log_that_has_lost_its_end_keeps_its_start),
        cmocka_unit_test(a_deletion_fails_until_it_is_stored),
        cmocka_unit_test(a_deletion_fails_after_an_io_error),
        cmocka_unit_test(a_follower_with_moved_records_syncs_them_and_stores_its_start),
        cmocka_unit_test(a_failed_sync_of_moved_records_keeps_their_originals),
        cmocka_unit_test(a_truncation_of_the_batch_with_the_start_hides_no_later_record),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
