/* Closing many partitions at once. */
#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/manager/log_manager.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define PARTITIONS 70

static const struct uuid topic_id = {{7}};
static const struct batch_spec three = {.count = 3, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS};

/* A stub for syncfs. */
static int sync_calls;
static int sync_fails_from; /* with sync_errno */
static int sync_errno;

static int sync_or_fail(int fd)
{
    (void)fd;
    errno = sync_errno;
    return ++sync_calls >= sync_fails_from ? -1 : 0;
}

static struct log_manager *begin(struct log_fixture *fixture)
{
    const char *root = fixture->root;
    struct log_manager_settings settings = {
        .env = &fixture->env, .dirs = &root, .dir_count = 1, .node_id = 1, .sync_all = sync_or_fail};
    struct log_wanted wanted[PARTITIONS];
    struct log_manager *manager;
    char *text;

    memset(wanted, 0, sizeof wanted);
    for (int32_t i = 0; i < PARTITIONS; i++)
        wanted[i].partition = i;
    assert_int_equal(log_manager_new(&settings, &manager, &text), PST_OK);
    log_manager_open(manager, STR_LITERAL("t"), &topic_id, &fixture->config, wanted, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(wanted[i].status, PST_OK);
    return manager;
}

/* Appends to all logs and closes the manager. Returns how many files were synced individually. */
static int write_and_close(struct log_fixture *fixture, enum pst_status expected)
{
    struct log_manager *manager;

    log_fixture_init(fixture);
    manager = begin(fixture);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        fixture->log = log_manager_find(manager, STR_LITERAL("t"), i);
        log_fixture_append(fixture, &three);
    }
    fixture->log = NULL;
    sync_calls = 0;
    failing.fdatasync_calls = 0;
    assert_int_equal(log_manager_close(manager), expected);
    return failing.fdatasync_calls;
}

static void expect_all(struct log_fixture *fixture, bool clean)
{
    struct offset_checkpoint *points;
    struct log_manager *manager;

    assert_int_equal(clean_shutdown_exists(fixture->root), clean);
    assert_int_equal(offset_checkpoint_load(fixture->root, CHECKPOINT_RECOVERY_POINT_FILE, &points, NULL),
                     PST_OK);
    for (int32_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(offset_checkpoint_find(points, STR_LITERAL("t"), i), clean ? 3 : 0);
    offset_checkpoint_free(points);
    manager = begin(fixture);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        fixture->log = log_manager_find(manager, STR_LITERAL("t"), i);
        assert_int_equal(log_fixture_read_all(fixture), 3);
    }
    fixture->log = NULL;
    sync_fails_from = INT32_MAX;
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(fixture);
}

static void many_partitions_are_synced_together(void **state)
{
    struct log_fixture fixture;

    (void)state;
    sync_fails_from = INT32_MAX;
    assert_int_equal(write_and_close(&fixture, PST_OK), 0);
    assert_in_range(sync_calls, 1, 3);
    expect_all(&fixture, true);
}

static void without_syncfs_each_log_syncs_its_own_files(void **state)
{
    struct log_fixture fixture;

    (void)state;
    sync_fails_from = 1;
    sync_errno = EOPNOTSUPP;
    assert_true(write_and_close(&fixture, PST_OK) >= PARTITIONS);
    assert_int_equal(sync_calls, 1);
    expect_all(&fixture, true);
}

static void a_sync_that_fails_makes_the_stop_unclean(void **state)
{
    (void)state;
    for (int call = 2; call <= 3; call++) {
        struct log_fixture fixture;

        sync_fails_from = call;
        sync_errno = EIO;
        assert_int_equal(write_and_close(&fixture, PST_IO), 0);
        expect_all(&fixture, false);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(many_partitions_are_synced_together),
        cmocka_unit_test(without_syncfs_each_log_syncs_its_own_files),
        cmocka_unit_test(a_sync_that_fails_makes_the_stop_unclean),
    };

    if (access("/dev/shm", W_OK) == 0) /* thousands of syncs */
        setenv("TMPDIR", "/dev/shm", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
