/* Moving a log to another directory during appends. One complete copy remains after any interruption. */
#include "broker/core/log/manager/log_move.h"

#include "broker/core/log/manager/log_manager_internal.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define TOPIC STR_LITERAL("moving")

static const struct batch_spec ten = {.count = 10, .value_bytes = 200, .timestamp_ms = FIXTURE_NOW_MS};
static const struct uuid topic_id = {{7}};

struct two_dirs {
    struct log_fixture fixture;
    struct log_manager *manager;
    int64_t records;
};

static struct log_manager *open_manager(const struct log_fixture *fixture, const char *root)
{
    char a[300];
    char b[300];
    const char *const dirs[] = {a, b};

    snprintf(a, sizeof a, "%s/a", root);
    snprintf(b, sizeof b, "%s/b", root);
    return quiet_manager_new(fixture, dirs, 2, NULL);
}

static void append(struct two_dirs *two, struct log *log, int batches)
{
    two->fixture.log = log;
    for (int i = 0; i < batches; i++, two->records += ten.count)
        log_fixture_append(&two->fixture, &ten);
    two->fixture.log = NULL;
}

static enum append_outcome outcome_of_append(struct two_dirs *two, struct log *log)
{
    uint32_t size;
    uint8_t *batch = batch_make(&ten, &size);
    struct log_append append;

    two->fixture.log = log;
    append = log_fixture_append_bytes(&two->fixture, batch, size);
    two->fixture.log = NULL;
    free(batch);
    return append.outcome;
}

/* A log of some segments in the first directory. */
static struct log *begin(struct two_dirs *two)
{
    struct log_wanted wanted = {.partition = 0};
    struct log *log;

    log_fixture_init(&two->fixture);
    two->fixture.config.segment_bytes = 5000;
    two->manager = open_manager(&two->fixture, two->fixture.root);
    two->records = 0;
    log_manager_open(two->manager, TOPIC, &topic_id, &two->fixture.config, &wanted, 1);
    assert_int_equal(wanted.status, PST_OK);
    log = log_manager_find(two->manager, TOPIC, 0);
    assert_ptr_equal(log_dir_of(log), log_manager_dir(two->manager, 0));
    append(two, log, 9);
    return log;
}

static void expect_all(struct two_dirs *two, struct log *log)
{
    two->fixture.log = log;
    assert_int_equal(log_fixture_read_all(&two->fixture), two->records);
    two->fixture.log = NULL;
}

static void end(struct two_dirs *two)
{
    enum pst_status status = log_manager_close(two->manager);

    (void)status; /* a directory may have failed on purpose */
    log_fixture_free(&two->fixture);
}

static void what_is_appended_meanwhile_moves_along(void **state)
{
    struct two_dirs two;
    struct log *log = begin(&two);
    struct log *before = log;
    struct log_move *move;
    char *text;

    (void)state;
    assert_int_equal(log_move_new(two.manager, log, 1, &move), PST_OK);
    assert_int_equal(log_move_copy(move, NULL, NULL), PST_OK);
    assert_int_equal(log_move_copied_offset(move), two.records);
    append(&two, log, 5);
    assert_int_equal(log_move_finish(move, &topic_id, 0, &log, &text), PST_OK);
    expect_all(&two, before); /* the old log serves reads but refuses appends */
    assert_int_equal(outcome_of_append(&two, before), APPEND_SUSPENDED);
    log_move_remove_source(move);
    log_move_free(move, false);
    assert_ptr_equal(log_dir_of(log), log_manager_dir(two.manager, 1));
    assert_ptr_equal(log_manager_find(two.manager, TOPIC, 0), log);
    expect_all(&two, log);
    append(&two, log, 1);
    expect_all(&two, log);
    end(&two);
}

static void without_room_it_stays_where_it_is(void **state)
{
    struct two_dirs two;
    struct log *log = begin(&two);
    struct log_move *move;

    (void)state;
    assert_int_equal(log_move_new(two.manager, log, 1, &move), PST_OK);
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(log_move_copy(move, NULL, NULL), PST_NOSPACE);
    failing.pwritev_errno = 0;
    log_move_free(move, false);
    assert_true(log_manager_is_complete(two.manager));
    append(&two, log, 1);
    expect_all(&two, log);
    end(&two);
}

static void a_stopped_move_leaves_a_copy_for_the_next_start(void **state)
{
    struct two_dirs two;
    struct log *log = begin(&two);
    struct log_move *move;

    (void)state;
    assert_int_equal(log_move_new(two.manager, log, 1, &move), PST_OK);
    log_move_stop(move);
    assert_int_equal(log_move_copy(move, NULL, NULL), PST_AGAIN);
    log_move_free(move, true);
    expect_all(&two, log);
    end(&two);
}

/* ---- every state a crash may leave ---- */

/* Counts the renames. From `stop_at` on they fail, which leaves the disk as a kill would. */
static int renames;
static int stop_at;

static int crashing_rename(const char *from, const char *to)
{
    errno = EIO;
    return ++renames > stop_at ? -1 : rename(from, to);
}

static enum log_resolution resolve(void *arg, const struct log_identity *identity, struct log_known *ret)
{
    const struct two_dirs *two = arg;

    if (!str_equal(identity->topic, TOPIC))
        return LOG_UNKNOWN;
    *ret = (struct log_known){.topic_id = topic_id,
                              /* the metadata already names the destination */
                              .directory = log_dir_id(log_manager_dir(two->manager, 1)),
                              .config = two->fixture.config};
    return LOG_RESOLVED;
}

static void a_crash_at_the_switch_leaves_one_whole_log(void **state)
{
    bool done = false;

    (void)state;
    for (stop_at = 0; !done; stop_at++) {
        struct file_ops files = failing_files;
        struct log_resolver resolver = {.resolve = resolve};
        struct two_dirs two;
        struct log *log = begin(&two);
        struct log_move *move;
        char command[2000];
        char copy[300];
        char *text;
        enum pst_status status;

        assert_int_equal(log_move_new(two.manager, log, 1, &move), PST_OK);
        assert_int_equal(log_move_copy(move, NULL, NULL), PST_OK);
        append(&two, log, 2);
        files.rename = crashing_rename;
        renames = 0;
        two.manager->env.files = &files;
        status = log_move_finish(move, &topic_id, 0, &log, &text);
        append(&two, log, 1); /* in the new directory, or in the old one after a failure */
        if (status == PST_OK)
            log_move_remove_source(move);
        done = renames <= stop_at;
        assert_true(!done || status == PST_OK);
        snprintf(copy, sizeof copy, "%s/after", two.fixture.root);
        snprintf(command, sizeof command, "mkdir %s && cp -r %s/a %s/b %s", copy, two.fixture.root,
                 two.fixture.root, copy);
        assert_int_equal(system(command), 0);
        log_move_free(move, false);
        status = log_manager_close(two.manager);
        free(text);

        two.manager = open_manager(&two.fixture, copy);
        resolver.arg = &two;
        assert_int_equal(log_manager_load(two.manager, &resolver), PST_OK);
        assert_int_equal(log_manager_count(two.manager), 1);
        log = log_manager_find(two.manager, TOPIC, 0);
        assert_non_null(log);
        expect_all(&two, log);
        end(&two);
    }
    assert_true(stop_at >= 2);
}

/* The copy may hold truncated records whose offsets have been reused. */
static void a_truncation_lets_the_copy_begin_again(void **state)
{
    struct two_dirs two;
    struct log *log = begin(&two);
    struct log_move *move;
    char *text;

    (void)state;
    assert_int_equal(log_move_new(two.manager, log, 1, &move), PST_OK);
    assert_int_equal(log_truncate(log, 40), PST_OK);
    two.records = 40;
    append(&two, log, 3);
    (void)log_become_leader(log, 6);
    assert_int_equal(log_move_copy(move, NULL, NULL), PST_OK);
    assert_int_equal(log_move_finish(move, &topic_id, 0, &log, &text), PST_OK);
    log_move_remove_source(move);
    log_move_free(move, false);
    expect_all(&two, log);
    /* the moved log keeps its leader epoch */
    assert_int_equal(outcome_of_append(&two, log), APPEND_STALE_LEADER);
    assert_int_equal(log_move_new(two.manager, log, 0, &move), PST_OK);
    assert_int_equal(log_move_copy(move, NULL, NULL), PST_OK);
    assert_int_equal(log_truncate(log, 50), PST_OK); /* too late: the move fails, and the log continues */
    two.records = 50;
    assert_int_equal(log_move_finish(move, &topic_id, 0, &log, &text), PST_AGAIN);
    log_move_free(move, false);
    assert_ptr_equal(log_dir_of(log), log_manager_dir(two.manager, 1));
    expect_all(&two, log);
    end(&two);
}

static void retries_and_markers_are_known_after_a_move(void **state)
{
    struct batch_spec spec = {
        .count = 1, .value_bytes = 10, .timestamp_ms = FIXTURE_NOW_MS, .producer_id = 9};
    struct two_dirs two;
    struct log *log = begin(&two);
    struct log_append marker = {.origin = APPEND_FROM_COORDINATOR};
    struct log_move *move;
    uint32_t guard, size;
    uint8_t *oldest;
    char *text;

    (void)state;
    oldest = batch_make(&spec, &size);
    two.fixture.log = log;
    for (; spec.sequence < 5; spec.sequence++)
        log_fixture_append(&two.fixture, &spec);
    marker.bytes = marker_make(8, 0, false, &marker.size_bytes);
    log_append(log, &marker, 1);
    assert_int_equal(marker.outcome, APPEND_OK);
    guard = log_txn_guard(log, 8);
    assert_int_equal(log_move_new(two.manager, log, 1, &move), PST_OK);
    assert_int_equal(log_move_copy(move, NULL, NULL), PST_OK);
    assert_int_equal(log_move_finish(move, &topic_id, 0, &two.fixture.log, &text), PST_OK);
    log_move_remove_source(move);
    log_move_free(move, false);
    assert_int_equal(log_fixture_append_bytes(&two.fixture, oldest, size).outcome, APPEND_DUPLICATE);
    assert_int_equal(log_txn_guard(two.fixture.log, 8), guard);
    two.fixture.log = NULL;
    free(oldest);
    free(marker.bytes);
    end(&two);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_truncation_lets_the_copy_begin_again),
        cmocka_unit_test(what_is_appended_meanwhile_moves_along),
        cmocka_unit_test(retries_and_markers_are_known_after_a_move),
        cmocka_unit_test(without_room_it_stays_where_it_is),
        cmocka_unit_test(a_stopped_move_leaves_a_copy_for_the_next_start),
        cmocka_unit_test(a_crash_at_the_switch_leaves_one_whole_log),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
