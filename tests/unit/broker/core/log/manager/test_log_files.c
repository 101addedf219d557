/* More partitions than the limit on open files: which files are closed when, and that no data is lost. */
#include "broker/core/log/files/open_files.h"
#include "broker/core/log/manager/log_manager.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define PARTITIONS 60
#define FILES_MAX  40u
#define TOPIC      STR_LITERAL("t")

static const struct uuid topic_id = {{7}};
static const struct batch_spec three = {.count = 3, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS};

/* A stub for syncfs, which reports an error only once. */
static int sync_calls;
static int sync_errno;

static int sync_or_fail(int fd)
{
    (void)fd;
    sync_calls++;
    errno = sync_errno;
    sync_errno = 0;
    return errno == 0 ? 0 : -1;
}

static struct log_manager *begin(struct log_fixture *fixture)
{
    const char *root;
    struct log_manager_settings settings = {
        .env = &fixture->env, .dirs = &root, .dir_count = 1, .node_id = 1, .sync_all = sync_or_fail};
    struct log_wanted wanted[PARTITIONS];
    struct log_manager *manager;
    char *text;

    log_fixture_init(fixture);
    root = fixture->root;
    memset(wanted, 0, sizeof wanted);
    for (int32_t i = 0; i < PARTITIONS; i++)
        wanted[i].partition = i;
    open_files_set_max(FILES_MAX);
    assert_int_equal(log_manager_new(&settings, &manager, &text), PST_OK);
    log_manager_open(manager, TOPIC, &topic_id, &fixture->config, wanted, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(wanted[i].status, PST_OK);
    sync_calls = 0;
    failing.fdatasync_calls = 0;
    return manager;
}

/* Appends as a Produce request does. */
static void append(struct log_fixture *fixture, struct log_manager *manager, int32_t partition)
{
    fixture->log = log_manager_find(manager, TOPIC, partition);
    if (log_append_blocks(fixture->log))
        log_append_prepare(fixture->log);
    log_fixture_append(fixture, &three);
    fixture->log = NULL;
}

static void end(struct log_fixture *fixture, struct log_manager *manager, int64_t records)
{
    for (int32_t i = 0; i < PARTITIONS; i++) {
        fixture->log = log_manager_find(manager, TOPIC, i);
        assert_int_equal(log_fixture_read_all(fixture), records);
    }
    fixture->log = NULL;
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(fixture);
    open_files_set_max(UINT_MAX);
}

static void many_writers_share_a_sync(void **state)
{
    struct log_fixture fixture;
    struct log_manager *manager = begin(&fixture);

    (void)state;
    for (int round = 0; round < 3; round++)
        for (int32_t i = 0; i < PARTITIONS; i++) {
            append(&fixture, manager, i);
            assert_true(open_files_count() <= FILES_MAX + 1);
            /* the next append to the same partition does not block */
            assert_false(log_append_blocks(log_manager_find(manager, TOPIC, i)));
        }
    assert_int_equal(failing.fdatasync_calls, 0);
    assert_in_range(sync_calls, 1, 3 * PARTITIONS / 10);
    end(&fixture, manager, 9);
}

static void after_an_error_each_file_is_synced_before_it_is_closed(void **state)
{
    static const int errors[] = {EIO, EOPNOTSUPP};

    (void)state;
    for (size_t k = 0; k < sizeof errors / sizeof errors[0]; k++) {
        struct log_fixture fixture;
        struct log_manager *manager;

        sync_errno = errors[k];
        manager = begin(&fixture);
        for (int32_t i = 0; i < PARTITIONS; i++)
            append(&fixture, manager, i);
        assert_true(open_files_count() <= FILES_MAX + 1);
        assert_int_equal(sync_calls, 1);
        assert_true(failing.fdatasync_calls >= PARTITIONS - (int)FILES_MAX);
        end(&fixture, manager, 3);
    }
}

static void read_all_but_the_first(struct log_fixture *fixture, struct log_manager *manager)
{
    for (int32_t i = 1; i < PARTITIONS; i++) {
        fixture->log = log_manager_find(manager, TOPIC, i);
        assert_int_equal(log_fixture_read_all(fixture), 3);
    }
    fixture->log = NULL;
}

/* A flush skips closed files, so a file must not be closed with records that were never synced. */
static void records_appended_after_a_truncation_are_synced_before_their_file_is_closed(void **state)
{
    struct log_fixture fixture;
    struct log_manager *manager = begin(&fixture);
    struct log *first = log_manager_find(manager, TOPIC, 0);

    (void)state;
    for (int32_t i = 0; i < PARTITIONS; i++)
        append(&fixture, manager, i);
    read_all_but_the_first(&fixture, manager);
    read_all_but_the_first(&fixture, manager);
    assert_int_equal(log_truncate(first, 0), PST_OK);
    append(&fixture, manager, 0);
    sync_calls = 0;
    failing.fdatasync_calls = 0;
    read_all_but_the_first(&fixture, manager);
    read_all_but_the_first(&fixture, manager);
    assert_int_equal(log_flush(first), PST_OK);
    assert_true(sync_calls + failing.fdatasync_calls > 0);
    end(&fixture, manager, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(many_writers_share_a_sync),
        cmocka_unit_test(after_an_error_each_file_is_synced_before_it_is_closed),
        cmocka_unit_test(records_appended_after_a_truncation_are_synced_before_their_file_is_closed),
    };

    if (access("/dev/shm", W_OK) == 0) /* thousands of syncs */
        setenv("TMPDIR", "/dev/shm", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
