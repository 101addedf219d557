/* Runs each operation in each state, and compares what happens with the table in the log's README. */
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/lookup/lookup.h"
#include "broker/core/log/verify.h"
#include "tests/harness/c/log_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <errno.h>

#define OPEN            LOG_STATE_COUNT
#define OPERATION_COUNT 7u

static const char *const state_names[] = {
    [LOG_SHORT] = "short",       [LOG_SEALING_GAP] = "sealing a gap", [LOG_TRUNCATING] = "truncating",
    [LOG_STOPPING] = "stopping", [LOG_PAUSING] = "pausing",           [LOG_PAUSED] = "paused",
    [LOG_OFFLINE] = "offline",   [LOG_DELETED] = "deleted",           [OPEN] = "open"};
static const struct batch_spec spec = {.count = 1, .value_bytes = 10, .timestamp_ms = FIXTURE_NOW_MS};
static struct log_fixture fixture;

/* The log has offset 0 in a sealed segment, and offset 1 in the active one. */
static struct log *open_two_segments(void)
{
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &spec);
    assert_int_equal(log_roll_below(fixture.log, INT64_MAX), PST_OK);
    log_fixture_append(&fixture, &spec);
    assert_int_equal(log_pause(fixture.log), PST_OK); /* waits for the seal */
    log_resume(fixture.log);
    return fixture.log;
}

static void free_in_any_state(void)
{
    fixture.log->states = 0;
    log_fixture_free(&fixture);
}

static bool has_file(const char *name)
{
    return text_file_find(fixture.path, name) == PST_OK;
}

static bool appends(struct log *log)
{
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = log_latest_epoch(log)};

    append.bytes = batch_make(&spec, &append.size_bytes);
    log_append(log, &append, 1);
    free(append.bytes);
    return log_offsets(log).end == 3;
}

static bool replicates(struct log *log)
{
    uint32_t size_bytes;
    uint8_t *bytes = batch_make(&spec, &size_bytes);
    struct log_replicated append = {.bytes = bytes, .size_bytes = size_bytes, .leader_epoch = INT32_MAX};

    record_batch_set_offsets(bytes, 2, log_latest_epoch(log));
    log_append_replicated(log, &append);
    free(bytes);
    return log_offsets(log).end == 3;
}

static bool rolls(struct log *log)
{
    pthread_mutex_lock(&log->append_lock);
    (void)!log_roll(log);
    pthread_mutex_unlock(&log->append_lock);
    return has_file("00000000000000000002.log");
}

static bool truncates(struct log *log)
{
    (void)!log_truncate(log, 1);
    return log_offsets(log).end == 1;
}

static bool rewrites(struct log *log)
{
    int64_t start;

    (void)!log_raise_start(log, 1, &start);
    log_retain(log);
    return !has_file("00000000000000000000.log");
}

static bool saves(struct log *log)
{
    assert_int_equal(log_remove_manifest(log), PST_OK);
    log_refresh_manifest(log);
    return has_file(MANIFEST_FILE);
}

static bool scans(struct log *log)
{
    struct log_scrub scrub = {0};

    (void)!log_scrub_step(log, &scrub, INT32_MAX);
    segment_unref(scrub.segment);
    return scrub.read_bytes > 0;
}

static void each_state_allows_what_the_readme_says(void **unused)
{
    static bool (*const operations[OPERATION_COUNT])(struct log *) = {appends,  replicates, rolls, truncates,
                                                                      rewrites, saves,      scans};
    size_t length;
    char *page;

    (void)unused;
    assert_int_equal(file_read_all("broker/core/log/README.md", 1 << 20, &page, &length), PST_OK);
    for (enum log_state state = 0; state <= OPEN; state++) {
        char row[128];

        snprintf(row, sizeof row, "| %s |", state_names[state]);
        for (unsigned i = 0; i < OPERATION_COUNT; i++) {
            struct log *log = open_two_segments();
            bool has_happened;

            if (state != OPEN)
                log_enter(log, state);
            has_happened = operations[i](log);
            assert_int_equal(has_happened, log_may(log, (enum log_operation)(1 << i)));
            strcat(row, has_happened ? " yes |" : " - |");
            free_in_any_state();
        }
        if (strstr(page, row) == NULL)
            fail_msg("the README lacks the row %s", row);
    }
    free(page);
}

static void overlapping_states_allow_what_all_of_them_allow(void **unused)
{
    struct log *log = open_two_segments();

    (void)unused;
    log_enter(log, LOG_SHORT);
    log_enter(log, LOG_STOPPING);
    assert_true(truncates(log));
    assert_int_equal(log_permit(log, LOG_APPEND), PST_AGAIN);
    assert_int_equal(log_permit(log, LOG_SCAN), PST_AGAIN);
    log_fail(log, "a test", PST_IO);
    assert_int_equal(log_permit(log, LOG_APPEND), PST_OFFLINE);
    free_in_any_state();
}

/* DeleteRecords and a follower's retention may still hold the log that a move has replaced. */
static void a_replaced_log_keeps_its_files(void **unused)
{
    struct log *log = open_two_segments();

    (void)unused;
    assert_int_equal(log_pause(log), PST_OK);
    log_retire(log);
    assert_false(rewrites(log));
    assert_int_equal(log_offsets(log).start, 1);
    log_fixture_free(&fixture);
}

static void a_read_saves_a_rebuilt_index_only_if_the_state_allows_it(void **unused)
{
    (void)unused;
    for (int is_paused = 0; is_paused < 2; is_paused++) {
        struct log *log = open_two_segments();
        struct log_slice slice;

        log_expire_indexes(log);
        log_expire_indexes(log);
        assert_int_equal(text_file_remove(&posix_files, fixture.path, "00000000000000000000.timeindex"),
                         PST_OK);
        if (is_paused)
            log_enter(log, LOG_PAUSED);
        assert_int_equal(log_fixture_read(log, 0, 2, 1, &slice), PST_OK);
        segment_unref(slice.segment);
        assert_int_equal(has_file("00000000000000000000.timeindex"), !is_paused);
        free_in_any_state();
    }
}

static void pause_log(void *unused)
{
    (void)unused;
    log_enter(fixture.log, LOG_PAUSED);
}

/* A step calls make_room after it has begun, and before it writes. */
static void a_key_index_is_not_written_after_a_pause(void **unused)
{
    struct log *log = open_two_segments();

    (void)unused;
    log->env.make_room = pause_log;
    log_index_step(log, STR_LITERAL("key"));
    log->env.make_room = NULL;
    assert_true(log_is_paused(log));
    assert_false(has_file("00000000000000000000.keyindex"));
    free_in_any_state();
}

/* Invariant 6. The records are synced already, so the error strikes the trim of the active segment. */
static void a_failed_sync_during_a_pause_is_final(void **unused)
{
    struct log *log;

    (void)unused;
    log_fixture_init(&fixture);
    fixture.env.files = &failing_files;
    log_fixture_open(&fixture, true, 0);
    log = fixture.log;
    log_fixture_append(&fixture, &spec);
    assert_int_equal(log_flush(log), PST_OK);
    assert_int_equal(posix_files.ftruncate(log_active(log)->fd, 4096), 0);
    failing.fdatasync_errno = EIO;
    assert_int_equal(log_pause(log), PST_IO);
    failing.fdatasync_errno = 0;
    assert_true(log_is_offline(log));
    free_in_any_state();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_state_allows_what_the_readme_says),
        cmocka_unit_test(overlapping_states_allow_what_all_of_them_allow),
        cmocka_unit_test(a_replaced_log_keeps_its_files),
        cmocka_unit_test(a_read_saves_a_rebuilt_index_only_if_the_state_allows_it),
        cmocka_unit_test(a_key_index_is_not_written_after_a_pause),
        cmocka_unit_test(a_failed_sync_during_a_pause_is_final),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
