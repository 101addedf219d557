/* The file of a cached chunk. */
#include "broker/services/tier/remote/object_part.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <cmocka.h>

/* As some FUSE file systems do, this one reports no size. */
int statvfs(const char *path, struct statvfs *ret)
{
    (void)path;
    *ret = (struct statvfs){.f_frsize = 4096};
    return 0;
}

static int open_without_tmpfile(const char *path, int flags, mode_t mode)
{
    errno = EOPNOTSUPP;
    return (flags & O_TMPFILE) == O_TMPFILE ? -1 : posix_files.open(path, flags, mode);
}

static void a_chunk_gets_a_file_without_a_name_on_any_file_system(void **state)
{
    struct object_part part = {.chunk.size_bytes = 100};
    struct file_ops files = posix_files;
    char *dir = temp_dir_make();
    struct stat info;

    (void)state;
    files.open = open_without_tmpfile;
    assert_int_equal(object_part_create_file(&part, &files, dir), PST_OK);
    assert_int_equal(object_part_probe_file(&part), PST_OK);
    assert_int_equal(fstat(part.file->fd, &info), 0);
    assert_int_equal(info.st_nlink, 0);
    object_part_clear(&part);
    temp_dir_remove(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_chunk_gets_a_file_without_a_name_on_any_file_system)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
