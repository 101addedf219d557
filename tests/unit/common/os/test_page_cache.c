#include "common/os/page_cache.h"
#include "tests/support/temp_dir.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#define FILE_BYTES (1024 * 1024)

/* Uses small writes, because the kernel caches a large write in large folios that it evicts whole. */
static int file_of_zeros(const char *dir)
{
    static const uint8_t piece[4096];
    int fd = open(path_in(dir, "file"), O_RDWR | O_CREAT | O_CLOEXEC, 0600);

    assert_true(fd >= 0);
    for (off_t at = 0; at < FILE_BYTES; at += (off_t)sizeof piece)
        assert_int_equal(pwrite(fd, piece, sizeof piece, at), sizeof piece);
    return fd;
}

static void freshly_written_pages_are_cached(void **state)
{
    char *dir = temp_dir_make();
    int fd = file_of_zeros(dir);

    (void)state;
    assert_true(page_cache_holds(fd, 0, FILE_BYTES));
    assert_true(page_cache_holds(fd, FILE_BYTES - 1, 1));
    assert_true(page_cache_holds(fd, 4095, 2));
    assert_true(page_cache_holds_samples(fd, 0, FILE_BYTES));
    close(fd);
    temp_dir_remove(dir);
}

/* Both methods detect the eviction, even if only the middle of the range is evicted. */
static void evicted_pages_are_not_cached(void **state)
{
    const int64_t hole = 384 * 1024;
    const int64_t hole_bytes = 256 * 1024;
    char *dir = temp_dir_make();
    int fd = file_of_zeros(dir);
    bool held = true;

    (void)state;
    assert_int_equal(fsync(fd), 0); /* dirty pages cannot be evicted */
    for (int attempt = 0; held && attempt < 1000; attempt++) {
        assert_int_equal(posix_fadvise(fd, hole, hole_bytes, POSIX_FADV_DONTNEED), 0);
        held = page_cache_holds(fd, hole, (size_t)hole_bytes);
        if (held)
            usleep(1000);
    }
    if (!held) {
        assert_false(page_cache_holds(fd, 0, FILE_BYTES));
        assert_false(page_cache_holds_samples(fd, 0, FILE_BYTES));
    }
    close(fd);
    temp_dir_remove(dir);
    if (held)
        skip(); /* tmpfs and the like keep everything */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(freshly_written_pages_are_cached),
        cmocka_unit_test(evicted_pages_are_not_cached),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
