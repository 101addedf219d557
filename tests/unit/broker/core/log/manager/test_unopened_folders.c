/* The folder of a log that could not be opened may hold the only copy of its records. */
#include "broker/core/log/files/partition_metadata.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <glob.h>
#include <sys/stat.h>

static const struct uuid topic_id = {{7, 7, 7}}, other_id = {{99, 99, 99}};
static struct log_fixture fixture;
static struct log_manager *manager;
static struct file_ops files;
static char *first_dir;
static int rename_errno;

static int rename_or_fail(const char *from, const char *to)
{
    errno = rename_errno;
    return rename_errno != 0 ? -1 : posix_files.rename(from, to);
}

/* The second of two directories has the folder u-0. */
static int set_up(void **state)
{
    (void)state;
    log_fixture_init(&fixture);
    files = posix_files;
    files.rename = rename_or_fail;
    fixture.env.files = &files;
    first_dir = temp_dir_make();
    manager = quiet_manager_new(&fixture, (const char *const[]){first_dir, fixture.root}, 2, NULL);
    assert_int_equal(mkdir(path_in(fixture.root, "u-0"), 0700), 0);
    assert_int_equal(partition_metadata_save(&files, path_in(fixture.root, "u-0"), &topic_id), PST_OK);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
    temp_dir_remove(first_dir);
    return 0;
}

/* Empties the trash first. */
static bool has_folder(const char *pattern)
{
    glob_t found;

    manual_clock_advance_ms(&fixture.clock, 1000);
    log_manager_tick(manager);
    log_manager_settle(manager);
    if (glob(path_in(path_in(fixture.root, pattern), PARTITION_METADATA_FILE), 0, NULL, &found) != 0)
        return false;
    globfree(&found);
    return true;
}

static enum pst_status delete_folder(const struct uuid *id, bool has_backup)
{
    return log_manager_delete_unopened(manager, STR_LITERAL("u"), 0, id, has_backup);
}

static void a_folder_goes_only_with_its_own_topic(void **state)
{
    (void)state;
    assert_int_equal(delete_folder(&other_id, false), PST_NOT_FOUND);
    assert_true(has_folder("u-0"));
    assert_int_equal(delete_folder(&topic_id, false), PST_OK);
    assert_false(has_folder("u-0*"));
}

static void a_folder_that_the_backup_could_not_read_stays_even_if_its_rename_fails(void **state)
{
    (void)state;
    rename_errno = EIO;
    assert_int_equal(delete_folder(&topic_id, true), PST_IO);
    rename_errno = 0;
    assert_true(has_folder("u-0"));
    assert_int_equal(delete_folder(&topic_id, true), PST_OK);
    assert_true(has_folder("u-0.*-stray"));
}

static void a_full_disk_does_not_keep_the_folder_for_the_backup(void **state)
{
    (void)state;
    log_dir_watch_space(log_manager_dir(manager, 1), INT64_MAX / 4, 100);
    assert_int_equal(delete_folder(&topic_id, true), PST_OK);
    assert_false(has_folder("u-0*"));
}

static void the_folder_of_a_moved_replica_becomes_a_stray(void **state)
{
    (void)state;
    log_manager_rename_unopened(manager, STR_LITERAL("u"), 0);
    assert_true(has_folder("u-0.*-stray"));
}

static void a_disk_that_hangs_is_left_alone(void **state)
{
    (void)state;
    log_manager_set_silent(manager, 1, true);
    log_manager_rename_unopened(manager, STR_LITERAL("u"), 0);
    assert_int_equal(delete_folder(&topic_id, false), PST_NOT_FOUND);
    log_manager_set_silent(manager, 1, false);
    assert_true(has_folder("u-0"));
}

static void the_folder_of_an_open_log_is_left_alone(void **state)
{
    struct log_wanted wanted = {.partition = 1};

    (void)state;
    log_manager_cordon(manager, str_of(first_dir));
    log_manager_open(manager, STR_LITERAL("u"), &topic_id, &fixture.config, &wanted, 1);
    assert_int_equal(wanted.status, PST_OK);
    log_manager_rename_unopened(manager, STR_LITERAL("u"), 1);
    assert_int_equal(log_manager_delete_unopened(manager, STR_LITERAL("u"), 1, &topic_id, false),
                     PST_NOT_FOUND);
    assert_true(has_folder("u-1"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_folder_goes_only_with_its_own_topic),
        TEST(a_folder_that_the_backup_could_not_read_stays_even_if_its_rename_fails),
        TEST(a_full_disk_does_not_keep_the_folder_for_the_backup),
        TEST(the_folder_of_a_moved_replica_becomes_a_stray),
        TEST(a_disk_that_hangs_is_left_alone),
        TEST(the_folder_of_an_open_log_is_left_alone),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
