/* What the trash removes, and what it does with a file that cannot be removed. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/trash.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static char *root;
static struct manual_clock test_clock;
static struct file_ops files;
static struct log_dir *dir;
static struct trash *trash;
static int stuck_error; /* of removing a path that ends in "stuck" */

static int unlink_unless_stuck(const char *path)
{
    errno = stuck_error;
    return stuck_error != 0 && text_ends_with(path, "stuck") ? -1 : unlink(path);
}

static int rmdir_unless_stuck(const char *path)
{
    errno = stuck_error;
    return stuck_error != 0 && text_ends_with(path, "stuck") ? -1 : rmdir(path);
}

static int set_up(void **state)
{
    char *text;

    (void)state;
    root = temp_dir_make();
    manual_clock_init(&test_clock, 0);
    files = posix_files;
    files.unlink = unlink_unless_stuck;
    files.rmdir = rmdir_unless_stuck;
    stuck_error = 0;
    trash = trash_new(&test_clock.clock, &files);
    return log_dir_open(&files, root, &dir, &text) == PST_OK ? 0 : -1;
}

static int tear_down(void **state)
{
    (void)state;
    trash_free(trash);
    log_dir_close(dir);
    temp_dir_remove(root);
    return 0;
}

/* Creates the paths of a list with commas. Those that end in a slash are folders. */
static void make(const char *list)
{
    struct str rest = str_of(list), item;

    while (str_next_item(&rest, &item)) {
        char name[64] = "";

        memcpy(name, item.at, item.length);
        if (text_ends_with(name, "/"))
            assert_int_equal(mkdir(path_in(root, name), 0755), 0);
        else
            file_put(path_in(root, name), "x", 1);
    }
}

static void discard(const char *name, int64_t delay_ms)
{
    assert_int_equal(trash_add(trash, dir, path_in(root, name), delay_ms), PST_OK);
}

static bool exists(const char *name)
{
    return path_exists(path_in(root, name));
}

static void folders_inside_go_in_bounded_steps_and_links_are_not_followed(void **state)
{
    struct trash_failures failures;

    (void)state;
    make("gone/, gone/a, gone/b/, gone/b/c, gone/b/d/, gone/b/d/e, kept/, kept/f");
    assert_int_equal(symlink("../kept", path_in(root, "gone/link")), 0);
    discard("gone", 0);
    for (unsigned step = 0; step < 3; step++)
        assert_int_equal(trash_step(trash, NULL, 2), 2);
    assert_int_equal(trash_step(trash, NULL, 2), 1);
    assert_true(!exists("gone") && exists("kept/f"));
    trash_count_failures(trash, &failures);
    assert_int_equal(failures.count, 0);
}

static void a_file_that_stays_is_reported_and_tried_again(void **state)
{
    static const int errors[] = {EBUSY, EPERM, EIO};
    struct trash_failures failures;

    (void)state;
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        make("gone/, gone/a, gone/stuck, gone/z, other");
        stuck_error = errors[i];
        discard("gone", 0);
        discard("other", 0);
        assert_int_equal(trash_step(trash, NULL, 64), 3);
        assert_false(log_dir_is_offline(dir));
        trash_count_failures(trash, &failures);
        assert_int_equal(failures.count, 1);
        assert_non_null(strstr(failures.first_text, "/gone/stuck: "));
        stuck_error = 0;
        assert_int_equal(trash_step(trash, NULL, 64), 0);
        manual_clock_advance_ms(&test_clock, TRASH_RETRY_MS);
        assert_int_equal(trash_step(trash, NULL, 64), 2);
        trash_count_failures(trash, &failures);
        assert_int_equal(failures.count, 0);
    }
}

static void a_mount_point_keeps_its_files(void **state)
{
    (void)state;
    make("gone/, gone/stuck/, gone/stuck/theirs");
    stuck_error = EBUSY;
    discard("gone", 0);
    assert_int_equal(trash_step(trash, NULL, 64), 0);
    assert_true(exists("gone/stuck/theirs"));
}

static void one_folder_can_be_emptied_early(void **state)
{
    (void)state;
    make("t-1/, t-1/a.deleted, t-10/, t-10/a.deleted");
    discard("t-1/a.deleted", 60000);
    discard("t-10/a.deleted", 60000);
    assert_int_equal(trash_empty_folder(trash, path_in(root, "t-1")), 1);
    assert_true(!exists("t-1/a.deleted") && exists("t-10/a.deleted"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void only_a_path_that_waits_for_the_disk_is_late(void **state)
{
    (void)state;
    make("file,stuck,t-delete/,t-delete/" TRASH_UNSAVED_FILE);
    stuck_error = EPERM;
    assert_int_equal(trash_add(trash, dir, path_in(root, "t-delete"), 0), PST_OK);
    assert_int_equal(trash_add(trash, dir, path_in(root, "stuck"), 0), PST_OK);
    assert_int_equal(trash_add(trash, dir, path_in(root, "file"), 60000), PST_OK);
    assert_int_equal(truncate(path_in(root, "file"), 8 << 20), 0);
    assert_int_equal(trash_step(trash, NULL, 9), 0);
    manual_clock_advance_ms(&test_clock, 60000 + TRASH_LATE_MS);
    assert_false(trash_is_late(trash, dir));
    manual_clock_advance_ms(&test_clock, 1);
    assert_true(trash_is_late(trash, dir));
    assert_false(trash_is_late(trash, NULL));

    disk_backlog_set_late_removals(log_dir_backlog(dir), true);
    disk_backlog_note_appended(log_dir_backlog(dir), 8 << 20);
    assert_int_equal(trash_step(trash, NULL, 9), 1);
    assert_int_equal(log_dir_backlog(dir)->unfreed_bytes, 1 << 20);
    assert_false(trash_is_late(trash, dir));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_path_that_waits_for_the_disk_is_late, set_up, tear_down),
        TEST(folders_inside_go_in_bounded_steps_and_links_are_not_followed),
        TEST(a_file_that_stays_is_reported_and_tried_again),
        TEST(a_mount_point_keeps_its_files),
        TEST(one_folder_can_be_emptied_early),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
