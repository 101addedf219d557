/* Zeros after the end of a busy log: room for the appends to come. */
#include "broker/log/log_internal.h"
#include "tests/support/log_fixture.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#define PADDING_BYTES (128 << 10)

static const struct batch_spec middling = {.count = 16, .value_bytes = 1000, .timestamp_ms = FIXTURE_NOW_MS};

static int64_t file_bytes(const struct log_fixture *fixture)
{
    char path[300];
    struct stat found;

    snprintf(path, sizeof path, "%s/00000000000000000000.log", fixture->path);
    assert_int_equal(stat(path, &found), 0);
    return found.st_size;
}

static int64_t published_bytes(const struct log_fixture *fixture)
{
    return log_active(fixture->log)->size_bytes;
}

static void open_busy(struct log_fixture *fixture)
{
    log_fixture_open(fixture, true, 0);
    while (!fixture->log->busy) { /* the next append acts on it */
        log_fixture_append(fixture, &middling);
        assert_true(published_bytes(fixture) < 2600000);
    }
}

/* Of the file after the end, when the log's jobs have run. */
static int64_t room_after_append(struct log_fixture *fixture)
{
    log_fixture_append(fixture, &middling);
    workers_drain(fixture->env.workers);
    return file_bytes(fixture) - published_bytes(fixture);
}

static void a_busy_log_has_room_for_the_next_appends(void **state)
{
    struct log_fixture fixture;
    int64_t end;

    (void)state;
    log_fixture_init(&fixture);
    open_busy(&fixture);
    assert_int_equal(file_bytes(&fixture), published_bytes(&fixture));
    for (int i = 0; i < 100; i++) {
        log_fixture_append(&fixture, &middling);
        assert_int_equal(file_bytes(&fixture) % PADDING_BYTES, 0);
        assert_true(file_bytes(&fixture) - published_bytes(&fixture) < PADDING_BYTES);
    }
    end = log_offsets(fixture.log).end;
    assert_int_equal(log_fixture_read_all(&fixture), end);
    end = published_bytes(&fixture);
    log_fixture_close(&fixture);
    assert_int_equal(file_bytes(&fixture), end);
    log_fixture_free(&fixture);
}

static void a_long_busy_log_is_allocated_ahead_by_a_share_of_itself(void **state)
{
    struct log_fixture fixture;
    int64_t end;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 1 << 30;
    open_busy(&fixture);
    while (published_bytes(&fixture) < 40 << 20) {
        int64_t room = room_after_append(&fixture);

        if (published_bytes(&fixture) < 16 << 20)
            assert_in_range(room, 0, PADDING_BYTES);
        else
            assert_in_range(room, published_bytes(&fixture) / 16, published_bytes(&fixture) / 8);
    }
    assert_int_equal(failing.map_calls, 0);
    assert_int_equal(log_fixture_read_all(&fixture), log_offsets(fixture.log).end);
    manual_clock_advance_ms(&fixture.clock, 60000);
    log_tick(fixture.log);
    assert_null(fixture.log->window);
    end = published_bytes(&fixture);
    log_fixture_close(&fixture);
    assert_int_equal(file_bytes(&fixture), end);
    log_fixture_free(&fixture);
}

static void a_refused_allocation_is_tried_again_later(void **state)
{
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 1 << 30;
    failing.fallocate_errno = ENOSPC;
    open_busy(&fixture);
    while (published_bytes(&fixture) < 17 << 20)
        assert_in_range(room_after_append(&fixture), 0, PADDING_BYTES);
    failing.fallocate_errno = 0;
    assert_in_range(room_after_append(&fixture), 0, PADDING_BYTES);
    manual_clock_advance_ms(&fixture.clock, 10000);
    while (room_after_append(&fixture) <= PADDING_BYTES)
        assert_true(published_bytes(&fixture) < 20 << 20);
    assert_int_equal(log_fixture_read_all(&fixture), log_offsets(fixture.log).end);
    log_fixture_free(&fixture);
}

static void recover_after_kill(int64_t size_bytes)
{
    struct log_fixture fixture;
    char original[sizeof fixture.path];
    int64_t end, published;
    struct log *running;

    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 1 << 30;
    open_busy(&fixture);
    do
        (void)room_after_append(&fixture);
    while (published_bytes(&fixture) < size_bytes);
    end = log_offsets(fixture.log).end;
    published = published_bytes(&fixture);
    memcpy(original, fixture.path, sizeof original);
    running = fixture.log;
    assert_true(snprintf(fixture.path, sizeof fixture.path, "%s/killed-0", fixture.root) > 0);
    fixture.log = NULL;
    {
        struct log_fixture before = fixture;

        before.log = running;
        memcpy(before.path, original, sizeof original);
        log_fixture_crash_copy(&before, fixture.path);
    }
    assert_true(file_bytes(&fixture) > published);
    log_fixture_open(&fixture, false, 0);
    assert_int_equal(file_bytes(&fixture), published);
    assert_int_equal(log_offsets(fixture.log).end, end);
    log_fixture_append(&fixture, &middling);
    assert_int_equal(log_fixture_read_all(&fixture), end + middling.count);
    log_fixture_close(&fixture);
    memcpy(fixture.path, original, sizeof original);
    fixture.log = running;
    log_fixture_free(&fixture);
}

static void a_recovery_cuts_the_zeros_that_a_kill_leaves(void **state)
{
    (void)state;
    recover_after_kill(0);        /* padded */
    recover_after_kill(17 << 20); /* and allocated ahead */
}

static void a_durable_log_has_no_room(void **state)
{
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.flush_messages = 1000;
    open_busy(&fixture);
    log_fixture_append(&fixture, &middling);
    assert_int_equal(file_bytes(&fixture), published_bytes(&fixture));
    log_fixture_free(&fixture);
}

static void a_disk_without_room_for_zeros_takes_batches(void **state)
{
    struct log_fixture fixture;
    int64_t end;

    (void)state;
    log_fixture_init(&fixture);
    open_busy(&fixture);
    log_fixture_append(&fixture, &middling);
    failing.disk_end = file_bytes(&fixture) + 40000;
    while (published_bytes(&fixture) + 20000 < failing.disk_end)
        log_fixture_append(&fixture, &middling); /* fails the test if it is refused */
    end = log_offsets(fixture.log).end;
    assert_true(published_bytes(&fixture) % PADDING_BYTES < 40000);
    assert_int_equal(log_fixture_read_all(&fixture), end);
    failing.disk_end = 0;
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, end);
    assert_int_equal(log_fixture_read_all(&fixture), end);
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_busy_log_has_room_for_the_next_appends),
        cmocka_unit_test(a_long_busy_log_is_allocated_ahead_by_a_share_of_itself),
        cmocka_unit_test(a_refused_allocation_is_tried_again_later),
        cmocka_unit_test(a_recovery_cuts_the_zeros_that_a_kill_leaves),
        cmocka_unit_test(a_durable_log_has_no_room),
        cmocka_unit_test(a_disk_without_room_for_zeros_takes_batches),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
