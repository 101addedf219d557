/* The placement of new partitions, and the removal of deleted ones. */
#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/manager/log_manager.h"
#include "common/os/workers.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"

#include <glob.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#define PARTITIONS 9

static const struct uuid topic_id = {{7}};
static const struct batch_spec three = {.count = 3, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS};

static void open_some(struct log_fixture *fixture, struct log_manager *manager, const char *topic,
                      enum pst_status expected)
{
    struct log_wanted wanted[PARTITIONS];

    memset(wanted, 0, sizeof wanted);
    for (int32_t i = 0; i < PARTITIONS; i++)
        wanted[i].partition = i;
    log_manager_open(manager, str_of(topic), &topic_id, &fixture->config, wanted, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        assert_int_equal(wanted[i].status, expected);
        assert_true((log_manager_find(manager, str_of(topic), i) != NULL) == (expected == PST_OK));
        free(wanted[i].text);
    }
}

static int partitions_in(struct log_manager *manager, unsigned dir, const char *topic)
{
    int count = 0;

    for (int32_t i = 0; i < PARTITIONS; i++) {
        const struct log *log = log_manager_find(manager, str_of(topic), i);

        count += log != NULL && log_dir_of(log) == log_manager_dir(manager, dir);
    }
    return count;
}

static void new_partitions_are_spread_over_the_directories_that_work(void **state)
{
    struct log_fixture fixture;
    char *other = temp_dir_make();
    struct log_manager *manager;

    (void)state;
    log_fixture_init(&fixture);
    manager = quiet_manager_new(&fixture, (const char *const[]){fixture.root, other}, 2, NULL);
    open_some(&fixture, manager, "even", PST_OK);
    assert_int_equal(partitions_in(manager, 0, "even"), 5);
    assert_int_equal(partitions_in(manager, 1, "even"), 4);
    log_dir_fail(log_manager_dir(manager, 0), "a test says so");
    open_some(&fixture, manager, "moved", PST_OK);
    assert_int_equal(partitions_in(manager, 1, "moved"), PARTITIONS);
    log_dir_fail(log_manager_dir(manager, 1), "a test says so");
    open_some(&fixture, manager, "nowhere", PST_OFFLINE);
    assert_int_equal(log_manager_close(manager), PST_IO);
    log_fixture_free(&fixture);
    temp_dir_remove(other);
}

static void cordoned_directories_get_partitions_only_when_all_are(void **state)
{
    struct log_fixture fixture;
    char *other = temp_dir_make();
    struct log_manager *manager;

    (void)state;
    log_fixture_init(&fixture);
    manager = quiet_manager_new(&fixture, (const char *const[]){fixture.root, other}, 2, NULL);
    log_manager_cordon(manager, str_of(fixture.root));
    open_some(&fixture, manager, "one", PST_OK);
    assert_int_equal(partitions_in(manager, 1, "one"), PARTITIONS);
    log_manager_cordon(manager, STR_LITERAL("*"));
    open_some(&fixture, manager, "all", PST_OK);
    assert_int_equal(partitions_in(manager, 0, "all"), PARTITIONS);
    log_manager_cordon(manager, str_of(other));
    log_dir_fail(log_manager_dir(manager, 0), "a test says so");
    open_some(&fixture, manager, "left", PST_OK);
    assert_int_equal(partitions_in(manager, 1, "left"), PARTITIONS);
    assert_int_equal(log_manager_close(manager), PST_IO);
    log_fixture_free(&fixture);
    temp_dir_remove(other);
}

static void the_files_of_many_deleted_partitions_go_at_once(void **state)
{
    static const char *const topics[] = {"a", "b", "c", "d", "e"};
    struct log_fixture fixture;
    struct log_manager *manager;
    char pattern[300];
    glob_t found;

    (void)state;
    log_fixture_init(&fixture);
    manager = quiet_manager_new(&fixture, (const char *const[]){fixture.root}, 1, NULL);
    for (size_t i = 0; i < sizeof topics / sizeof topics[0]; i++) {
        open_some(&fixture, manager, topics[i], PST_OK);
        for (int32_t k = 0; k < PARTITIONS; k++)
            assert_int_equal(log_manager_delete(manager, log_manager_find(manager, str_of(topics[i]), k)),
                             PST_OK);
    }
    snprintf(pattern, sizeof pattern, "%s/*-delete", fixture.root);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    assert_int_equal(found.gl_pathc, 5 * PARTITIONS);
    globfree(&found);
    manual_clock_advance_ms(&fixture.clock, 1000);
    log_manager_tick(manager);
    log_manager_settle(manager);
    assert_int_equal(glob(pattern, 0, NULL, &found), GLOB_NOMATCH);
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
}

static void a_new_log_never_finds_the_checkpoint_of_a_deleted_one(void **state)
{
    struct log_fixture fixture;
    struct log_manager *manager;
    size_t length;
    char *content;

    (void)state;
    log_fixture_init(&fixture);
    manager = quiet_manager_new(&fixture, (const char *const[]){fixture.root}, 1, NULL);
    open_some(&fixture, manager, "again", PST_OK);
    assert_int_equal(log_manager_checkpoint(manager), PST_OK);
    log_manager_set_silent(manager, 0, true);
    for (int32_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(log_manager_delete(manager, log_manager_find(manager, str_of("again"), i)), PST_OK);
    log_manager_forget_deleted(manager);
    content = file_get(path_in(fixture.root, CHECKPOINT_RECOVERY_POINT_FILE), &length);
    assert_non_null(strstr(content, "again")); /* the silent directory was skipped */
    free(content);
    open_some(&fixture, manager, "again", PST_OK);
    content = file_get(path_in(fixture.root, CHECKPOINT_RECOVERY_POINT_FILE), &length);
    assert_null(strstr(content, "again"));
    free(content);
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
}

static sem_t began, may_unlink;

static int held_unlink(const char *path)
{
    sem_post(&began);
    sem_wait(&may_unlink);
    sem_post(&may_unlink);
    return posix_files.unlink(path);
}

static void note_beginning(struct worker_job *job)
{
    (void)job;
    sem_post(&began);
}

static bool something_begins(void)
{
    return sem_timedwait(&began, &(struct timespec){.tv_sec = time(NULL) + 60}) == 0;
}

static void slow_removals_get_all_threads_but_one(void **state)
{
    struct worker_job sync = {.run = note_beginning};
    struct file_ops files = posix_files;
    struct log_fixture fixture;
    struct log_manager *manager;
    int begun = 0;

    (void)state;
    sem_init(&began, 0, 0);
    sem_init(&may_unlink, 0, 0);
    log_fixture_init(&fixture);
    fixture.env.files = &files;
    assert_int_equal(workers_new("syncer", 4, &fixture.env.syncers), PST_OK);
    manager = quiet_manager_new(&fixture, (const char *const[]){fixture.root}, 1, NULL);
    open_some(&fixture, manager, "gone", PST_OK);
    for (int32_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(log_manager_delete(manager, log_manager_find(manager, str_of("gone"), i)), PST_OK);
    workers_drain(fixture.workers);
    workers_drain(fixture.env.syncers);
    files.unlink = held_unlink;
    for (int tick = 0; tick < 5; tick++) {
        manual_clock_advance_ms(&fixture.clock, 1000);
        log_manager_tick(manager);
        workers_drain(fixture.workers);
    }
    workers_submit(fixture.env.syncers, &sync);
    while (begun < 4 && something_begins())
        begun++;
    assert_int_equal(begun, 4);
    assert_true(workers_backlog(fixture.env.syncers) <= 4); /* three removals, and perhaps still the sync */
    sem_post(&may_unlink);
    assert_int_equal(log_manager_close(manager), PST_OK);
    workers_free(fixture.env.syncers);
    log_fixture_free(&fixture);
}

/* A start with no partition. */
static struct log_manager *open_again(const struct log_fixture *fixture, const char *const dirs[2])
{
    struct log_manager *manager = quiet_manager_new(fixture, dirs, 2, NULL);

    log_manager_open(manager, STR_LITERAL("none"), &topic_id, &fixture->config, NULL, 0);
    return manager;
}

/* The controllers take a reported broker epoch as proof that no records are missing. */
static void only_a_clean_stop_of_all_directories_keeps_the_broker_epoch(void **state)
{
    struct log_fixture fixture;
    char *other = temp_dir_make();
    struct log_manager *manager;
    const char *dirs[2];

    (void)state;
    log_fixture_init(&fixture);
    dirs[0] = fixture.root;
    dirs[1] = other;
    manager = open_again(&fixture, dirs);
    assert_int_equal(log_manager_last_broker_epoch(manager), -1);
    log_manager_set_broker_epoch(manager, 4711);
    assert_int_equal(log_manager_close(manager), PST_OK);
    manager = open_again(&fixture, dirs);
    assert_int_equal(log_manager_last_broker_epoch(manager), 4711);
    log_manager_set_broker_epoch(manager, 4712);
    assert_int_equal(log_manager_close(manager), PST_OK);
    assert_int_equal(clean_shutdown_remove(&posix_files, other), PST_OK);
    manager = open_again(&fixture, dirs);
    assert_int_equal(log_manager_last_broker_epoch(manager), -1);
    log_manager_set_broker_epoch(manager, 4713);
    assert_int_equal(log_manager_close(manager), PST_OK);
    assert_int_equal(clean_shutdown_write(&posix_files, other, 4000), PST_OK);
    manager = open_again(&fixture, dirs);
    assert_int_equal(log_manager_last_broker_epoch(manager), -1);
    log_manager_set_broker_epoch(manager, 4714);
    log_dir_fail(log_manager_dir(manager, 1), "a test says so");
    assert_int_equal(log_manager_close(manager), PST_IO);
    manager = open_again(&fixture, dirs);
    assert_int_equal(log_manager_last_broker_epoch(manager), -1);
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
    temp_dir_remove(other);
}

/* Ends a start before any log is opened, as when no controller responds. */
static void fail_to_start(struct log_fixture *fixture, int64_t broker_epoch)
{
    struct log_manager *manager = quiet_manager_new(fixture, (const char *const[]){fixture->root}, 1, NULL);

    log_manager_set_broker_epoch(manager, broker_epoch);
    assert_int_equal(log_manager_close(manager), PST_OK);
}

static int64_t stored_start(const struct log_fixture *fixture)
{
    struct offset_checkpoint *starts;
    int64_t start;

    assert_int_equal(offset_checkpoint_load(fixture->root, CHECKPOINT_LOG_START_FILE, &starts, NULL), PST_OK);
    start = offset_checkpoint_find(starts, STR_LITERAL("kept"), 0);
    offset_checkpoint_free(starts);
    return start;
}

static void a_start_that_fails_leaves_what_the_last_stop_has_left(void **state)
{
    struct log_fixture fixture;
    struct log_manager *manager;
    int64_t start;

    (void)state;
    log_fixture_init(&fixture);
    manager = quiet_manager_new(&fixture, (const char *const[]){fixture.root}, 1, NULL);
    open_some(&fixture, manager, "kept", PST_OK);
    fixture.log = log_manager_find(manager, STR_LITERAL("kept"), 0);
    log_fixture_append(&fixture, &three);
    assert_int_equal(log_raise_start(fixture.log, 2, &start), PST_OK);
    fixture.log = NULL;
    log_manager_set_broker_epoch(manager, 7);
    assert_int_equal(log_manager_close(manager), PST_OK);
    fail_to_start(&fixture, -1);
    assert_int_equal(stored_start(&fixture), 2);
    assert_int_equal(clean_shutdown_epoch(fixture.root), 7);
    fail_to_start(&fixture, 9); /* after it has registered */
    assert_int_equal(clean_shutdown_epoch(fixture.root), 9);
    assert_int_equal(clean_shutdown_remove(&posix_files, fixture.root), PST_OK);
    fail_to_start(&fixture, 9); /* after a kill */
    assert_false(clean_shutdown_exists(fixture.root));
    assert_int_equal(stored_start(&fixture), 2);
    log_fixture_free(&fixture);
}

static bool supply_cluster_id(void *arg, char *ret, size_t size)
{
    const char **id = arg;

    if (*id != NULL)
        snprintf(ret, size, "%s", *id);
    return *id != NULL;
}

static void a_new_directory_joins_the_cluster_that_is_there(void **state)
{
    struct log_fixture fixture;
    const char *id = NULL;
    struct log_manager *manager;
    char *text;

    (void)state;
    log_fixture_init(&fixture);
    {
        struct log_manager_settings settings = {.env = &fixture.env,
                                                .dirs = (const char *const[]){fixture.root},
                                                .dir_count = 1,
                                                .node_id = 1,
                                                .find_cluster_id = supply_cluster_id,
                                                .find_cluster_id_arg = &id};

        assert_int_equal(log_manager_new(&settings, &manager, &text), PST_NOT_FOUND);
        assert_non_null(strstr(text, "cluster"));
        free(text);
        id = "theirs";
        assert_int_equal(log_manager_new(&settings, &manager, &text), PST_OK);
        assert_string_equal(log_manager_cluster_id(manager), "theirs");
        assert_int_equal(log_manager_close(manager), PST_OK);
        id = "another"; /* ignored: the directory has an id now */
        assert_int_equal(log_manager_new(&settings, &manager, &text), PST_OK);
        assert_string_equal(log_manager_cluster_id(manager), "theirs");
        assert_int_equal(log_manager_close(manager), PST_OK);
    }
    log_fixture_free(&fixture);
}

static enum log_resolution resolve_any(void *arg, const struct log_identity *identity, struct log_known *ret)
{
    const struct log_fixture *fixture = arg;

    (void)identity;
    *ret = (struct log_known){.topic_id = topic_id, .config = fixture->config};
    return LOG_RESOLVED;
}

/* Otherwise a later start would count records appended since as replicated. */
static void a_high_watermark_above_the_log_is_corrected_before_anything_is_served(void **state)
{
    static const char too_high[] = "0\n1\ncut 0 1000\n";
    struct log_fixture fixture;
    struct log_resolver resolver = {.resolve = resolve_any, .arg = &fixture};
    struct log_manager *manager;
    char *content;
    size_t length;

    (void)state;
    log_fixture_init(&fixture);
    fixture.env.replicated = true;
    manager = quiet_manager_new(&fixture, (const char *const[]){fixture.root}, 1, NULL);
    open_some(&fixture, manager, "cut", PST_OK);
    fixture.log = log_manager_find(manager, str_of("cut"), 0);
    log_fixture_append(&fixture, &(struct batch_spec){.count = 3, .timestamp_ms = FIXTURE_NOW_MS});
    assert_int_equal(log_offsets(fixture.log).high_watermark,
                     0); /* the records are not known to be replicated */
    log_set_high_watermark(fixture.log, 2);
    fixture.log = NULL;
    assert_int_equal(log_manager_close(manager), PST_OK);
    manager = quiet_manager_new(&fixture, (const char *const[]){fixture.root}, 1, NULL);
    assert_int_equal(log_manager_load(manager, &resolver), PST_OK);
    assert_int_equal(log_offsets(log_manager_find(manager, str_of("cut"), 0)).high_watermark, 2);
    assert_int_equal(log_manager_close(manager), PST_OK);
    file_put(path_in(fixture.root, CHECKPOINT_HIGH_WATERMARK_FILE), too_high, sizeof too_high - 1);
    manager = quiet_manager_new(&fixture, (const char *const[]){fixture.root}, 1, NULL);
    assert_int_equal(log_manager_load(manager, &resolver), PST_OK);
    content = file_get(path_in(fixture.root, CHECKPOINT_HIGH_WATERMARK_FILE), &length);
    assert_non_null(strstr(content, "cut 0 3\n"));
    free(content);
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_partitions_are_spread_over_the_directories_that_work),
        cmocka_unit_test(cordoned_directories_get_partitions_only_when_all_are),
        cmocka_unit_test(only_a_clean_stop_of_all_directories_keeps_the_broker_epoch),
        cmocka_unit_test(a_start_that_fails_leaves_what_the_last_stop_has_left),
        cmocka_unit_test(a_new_directory_joins_the_cluster_that_is_there),
        cmocka_unit_test(a_high_watermark_above_the_log_is_corrected_before_anything_is_served),
        cmocka_unit_test(the_files_of_many_deleted_partitions_go_at_once),
        cmocka_unit_test(a_new_log_never_finds_the_checkpoint_of_a_deleted_one),
        cmocka_unit_test(slow_removals_get_all_threads_but_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
