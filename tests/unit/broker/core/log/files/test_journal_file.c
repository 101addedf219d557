/* Direct writes. test_journal.c has the rest of a file's life. */
#include "broker/core/log/files/journal_file.h"
#include "broker/core/log/files/journal_format.h"
#include "broker/core/log/files/log_dir.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static bool has_direct_flag;

static int note_direct_flag(int fd, bool is_direct)
{
    (void)fd;
    has_direct_flag = is_direct;
    return 0;
}

static ssize_t refuse_direct_write(int fd, const struct iovec *iov, int count, off_t offset)
{
    errno = EINVAL;
    return has_direct_flag ? -1 : posix_files.pwritev(fd, iov, count, offset);
}

static void a_disk_that_refuses_direct_writes_gets_buffered_ones(void **state)
{
    struct file_ops files = posix_files;
    struct journal_file file = {.fd = -1};
    char *root = temp_dir_make();
    struct log_dir *dir;
    char *text;

    (void)state;
    files.set_direct = note_direct_flag;
    files.pwritev = refuse_direct_write;
    assert_int_equal(log_dir_open(&files, root, &dir, &text), PST_OK);
    assert_int_equal(journal_file_create(&file, dir, 0), PST_OK);
    assert_int_equal(has_direct_flag, log_dir_can_map(dir));
    assert_int_equal(journal_file_grow(&file, dir, JOURNAL_BLOCK_BYTES, JOURNAL_FILE_BYTES_MAX), PST_OK);
    assert_false(has_direct_flag || file.is_direct);
    journal_file_close(&file, dir);
    log_dir_close(dir);
    temp_dir_remove(root);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_that_refuses_direct_writes_gets_buffered_ones),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
