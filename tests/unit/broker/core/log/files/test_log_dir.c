/* A data directory on a file system that reports odd sizes, hides a quota, or cannot sync a directory. */
#include "broker/core/log/files/log_dir.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <cmocka.h>

#define MARGIN_BYTES (INT64_C(1) << 20)

static struct statvfs reported;
static struct file_ops files;
static struct log_dir *dir;
static char *root;

int statvfs(const char *path, struct statvfs *ret)
{
    (void)path;
    *ret = reported;
    return 0;
}

static int set_up(void **state)
{
    char *text;

    (void)state;
    reported = (struct statvfs){.f_frsize = 4096, .f_blocks = 1000000, .f_bavail = 500000};
    files = posix_files;
    root = temp_dir_make();
    return log_dir_open(&files, root, &dir, &text) != PST_OK;
}

static int tear_down(void **state)
{
    (void)state;
    log_dir_close(dir);
    temp_dir_remove(root);
    return 0;
}

static bool is_full_after(int seconds)
{
    for (int i = 0; i < seconds; i++)
        log_dir_watch_space(dir, MARGIN_BYTES, 1);
    return log_dir_is_full(dir);
}

static void a_disk_without_a_size_or_with_a_huge_one_has_room(void **state)
{
    static const uint64_t block_counts[] = {0, UINT64_C(1) << 51, UINT64_C(1) << 52, UINT64_MAX};
    int64_t total_bytes, free_bytes;

    (void)state;
    for (size_t i = 0; i < sizeof block_counts / sizeof *block_counts; i++) {
        reported.f_blocks = reported.f_bavail = block_counts[i];
        assert_int_equal(log_dir_space(dir, &total_bytes, &free_bytes), PST_OK);
        assert_in_range(total_bytes, INT64_C(1) << 50, INT64_MAX / 1000);
        assert_int_equal(free_bytes, total_bytes);
        assert_false(is_full_after(1));
    }
    reported.f_bavail = 1;
    assert_true(is_full_after(1));
}

static void a_hidden_quota_counts_as_full_until_appends_succeed(void **state)
{
    (void)state;
    assert_false(is_full_after(1));
    for (int second = 0; second < 100; second++) { /* small appends still fit */
        log_dir_note_no_space(dir);
        log_dir_note_appended(dir, 100);
        assert_true(is_full_after(1));
    }
    log_dir_note_no_space(dir);
    assert_true(is_full_after(30));
    assert_true(log_dir_has_room(dir, LOG_CLAIM_CLIENT));
    log_dir_note_appended(dir, 100);
    assert_false(is_full_after(4));
    log_dir_note_no_space(dir);
    assert_true(is_full_after(1));
    assert_false(is_full_after(60));
}

static void a_disk_that_was_really_full_has_room_at_once(void **state)
{
    (void)state;
    reported.f_bavail = 0;
    assert_true(is_full_after(1));
    log_dir_note_no_space(dir);
    assert_false(log_dir_has_room(dir, LOG_CLAIM_CLIENT));
    reported.f_bavail = 500000;
    assert_false(is_full_after(1));
}

static int sync_no_directory(int fd)
{
    struct stat info;

    errno = EINVAL;
    return fstat(fd, &info) == 0 && S_ISDIR(info.st_mode) ? -1 : 0;
}

static void a_directory_that_cannot_be_synced_is_named_at_each_start(void **state)
{
    char *text;

    (void)state;
    files.fsync = sync_no_directory;
    for (int start = 0; start < 2; start++) {
        assert_int_not_equal(log_dir_adopt(dir, "abcdefghijklmnopqrstuv", 1, &text), PST_OK);
        assert_non_null(strstr(text, "cannot sync a directory"));
        free(text);
        log_dir_close(dir);
        assert_int_equal(log_dir_open(&files, root, &dir, &text), PST_OK);
    }
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {CASE(a_disk_without_a_size_or_with_a_huge_one_has_room),
                                       CASE(a_hidden_quota_counts_as_full_until_appends_succeed),
                                       CASE(a_disk_that_was_really_full_has_room_at_once),
                                       CASE(a_directory_that_cannot_be_synced_is_named_at_each_start)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
