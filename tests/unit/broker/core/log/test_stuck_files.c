/* A log whose old files can be neither renamed nor removed, or stay behind after a crash. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/listing.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/retention.h"
#include "broker/core/log/truncation.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#define LOG_0      "00000000000000000000.log"
#define LOG_3      "00000000000000000003.log"
#define LOG_6      "00000000000000000006.log"
#define SNAPSHOT_3 "00000000000000000003.snapshot"

static const struct batch_spec plain = {.count = 3, .value_bytes = 20, .timestamp_ms = FIXTURE_NOW_MS};
static struct log_fixture fixture;
static struct file_ops files;
static const char *stuck_name;

static bool refuses(const char *path)
{
    errno = EPERM;
    return stuck_name != NULL && text_ends_with(path, stuck_name);
}

static int rename_unless_stuck(const char *from, const char *to)
{
    return refuses(from) || refuses(to) ? -1 : rename(from, to);
}

static int unlink_unless_stuck(const char *path)
{
    return refuses(path) ? -1 : unlink(path);
}

static bool has_file(const char *name)
{
    return path_exists(path_in(fixture.path, name));
}

/* Writes sealed segments at 0, 3 and 6, and an active one with the offsets 9 to 11. */
static void begin(bool is_replicated, const char *stuck)
{
    log_fixture_init(&fixture);
    files = failing_files;
    files.rename = rename_unless_stuck;
    files.unlink = unlink_unless_stuck;
    stuck_name = NULL;
    fixture.env.files = &files;
    fixture.env.replicated = is_replicated;
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 3; i++) {
        log_fixture_append(&fixture, &plain);
        pthread_mutex_lock(&fixture.log->append_lock);
        assert_int_equal(log_roll(fixture.log), PST_OK);
        pthread_mutex_unlock(&fixture.log->append_lock);
    }
    log_fixture_append(&fixture, &plain);
    if (is_replicated)
        log_set_high_watermark(fixture.log, 12);
    workers_drain(fixture.workers);
    stuck_name = stuck;
}

static void raise_start(int64_t offset)
{
    assert_int_equal(log_raise_start(fixture.log, offset, &offset), PST_OK);
    assert_false(log_is_offline(fixture.log));
}

/* The kill has come before any seal wrote its snapshot, and before any checkpoint. */
static void restart_after_kill(void)
{
    char copy[sizeof fixture.path];

    workers_drain(fixture.workers);
    snprintf(copy, sizeof copy, "%s/copy-0", fixture.root);
    log_fixture_crash_copy(&fixture, copy);
    log_fixture_close(&fixture);
    memcpy(fixture.path, copy, sizeof copy);
    unlink(path_in(fixture.path, "00000000000000000009.snapshot"));
    log_fixture_open(&fixture, false, 0);
}

static void expect_offsets(int64_t start, int64_t end)
{
    assert_int_equal(log_offsets(fixture.log).start, start);
    assert_int_equal(log_offsets(fixture.log).end, end);
}

/* A power loss can undo one rename and keep the later ones. */
static void a_deleted_segment_that_returns_does_not_end_the_log(void **state)
{
    (void)state;
    begin(false, NULL);
    assert_int_equal(link(path_in(fixture.path, LOG_0), path_in(fixture.root, LOG_0)), 0);
    raise_start(9);
    assert_int_equal(rename(path_in(fixture.root, LOG_0), path_in(fixture.path, LOG_0)), 0);
    restart_after_kill();
    expect_offsets(9, 12);
    assert_int_equal(log_fixture_read_all(&fixture), 3);
    log_retain(fixture.log);
    assert_false(has_file(LOG_0));
    log_fixture_free(&fixture);
}

static void a_deleted_segment_that_stays_keeps_only_its_own_space(void **state)
{
    (void)state;
    for (int is_replicated = 0; is_replicated < 2; is_replicated++) {
        begin(is_replicated != 0, LOG_0);
        raise_start(9);
        assert_true(has_file(LOG_0) && !has_file(LOG_3) && !has_file(LOG_6));
        restart_after_kill();
        log_retain(fixture.log);
        assert_false(log_is_offline(fixture.log));
        expect_offsets(9, 12);
        stuck_name = NULL;
        log_retain(fixture.log);
        assert_false(has_file(LOG_0));
        log_fixture_free(&fixture);
    }
}

static void a_replica_truncates_and_begins_again_above_a_file_that_stays(void **state)
{
    static const char *const names[] = {LOG_0, LOG_6, SNAPSHOT_3};

    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        begin(true, names[i]);
        raise_start(3);
        assert_int_equal(log_truncate(fixture.log, 9), PST_OK);
        assert_int_equal(log_restart(fixture.log, 100), PST_OK);
        assert_int_equal(log_fixture_append(&fixture, &plain), 100);
        restart_after_kill();
        expect_offsets(100, 103);
        log_fixture_free(&fixture);
    }
}

/* The next start would take the file for a part of the log. */
static void a_replica_does_not_begin_again_below_a_file_that_stays(void **state)
{
    (void)state;
    for (int stays = 0; stays < 2; stays++) {
        begin(true, LOG_3);
        raise_start(9);
        if (!stays)
            stuck_name = NULL;
        assert_int_equal(log_restart(fixture.log, 1), stays ? PST_OFFLINE : PST_OK);
        assert_int_equal(has_file(LOG_3), stays);
        log_fixture_free(&fixture);
    }
}

static enum pst_status compact_all(struct compaction_result *ret)
{
    static const struct compaction_settings settings = {
        .key_map_bytes = 1 << 20, .key_map_load = 0.9, .io_buffer_bytes = 4096};
    struct log_dirty_range range;

    log_measure_dirty_range(fixture.log, &range);
    return log_compact(fixture.log, &range, &settings, ret);
}

static void a_compaction_that_cannot_replace_a_file_changes_nothing(void **state)
{
    static const char *const names[] = {LOG_0, LOG_6, "00000000000000000003.index"};
    struct compaction_result result;

    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        unsigned count;

        begin(false, names[i]);
        fixture.config.compact = true;
        log_set_config(fixture.log, &fixture.config);
        log_refresh_manifest(fixture.log);
        count = dir_entry_count(fixture.path);
        assert_int_equal(compact_all(&result), PST_DENIED);
        assert_non_null(strstr(result.text, names[i]));
        assert_int_equal(unlink(path_in(fixture.path, CLEANED_OFFSET_FILE)), 0);
        assert_int_equal(dir_entry_count(fixture.path), count);
        restart_after_kill();
        assert_int_equal(log_fixture_read_all(&fixture), 12);
        stuck_name = SNAPSHOT_3; /* it is true of the merged segment too */
        assert_int_equal(compact_all(&result), PST_OK);
        assert_false(has_file(LOG_6));
        log_fixture_free(&fixture);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_deleted_segment_that_returns_does_not_end_the_log),
        cmocka_unit_test(a_deleted_segment_that_stays_keeps_only_its_own_space),
        cmocka_unit_test(a_replica_truncates_and_begins_again_above_a_file_that_stays),
        cmocka_unit_test(a_replica_does_not_begin_again_below_a_file_that_stays),
        cmocka_unit_test(a_compaction_that_cannot_replace_a_file_changes_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
