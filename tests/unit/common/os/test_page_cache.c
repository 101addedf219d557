#include "common/os/page_cache.h"
#include "tests/harness/c/temp_dir.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cmocka.h>

#define FILE_BYTES (1024 * 1024)
#define NOBODY     65534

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
    assert_true(page_cache_holds_mapped(fd, 1, FILE_BYTES - 1));
    /* Some file systems, such as tmpfs, refuse reads that do not wait. */
    assert_int_equal(page_cache_holds_samples(fd, 0, FILE_BYTES),
                     preadv2(fd, &(struct iovec){&(char){0}, 1}, 1, 0, RWF_NOWAIT) == 1);
    assert_false(page_cache_has_pages(-1, 0, 1));
    close(fd);
    temp_dir_remove(dir);
}

#define HOLE_POSITION (384 * 1024)
#define HOLE_BYTES    (256 * 1024)

/* The kernel may keep busy pages, and a check may start readahead, so each attempt evicts them again. */
static bool sees_eviction(int fd, bool (*holds)(int, int64_t, size_t), int64_t position, size_t length)
{
    for (int attempt = 0; attempt < 1000; attempt++) {
        assert_int_equal(posix_fadvise(fd, HOLE_POSITION, HOLE_BYTES, POSIX_FADV_DONTNEED), 0);
        if (!holds(fd, position, length))
            return true;
        usleep(1000);
    }
    return false;
}

/* All methods detect the eviction, even if only the middle of the range is evicted. */
static void evicted_pages_are_not_cached(void **state)
{
    char *dir = temp_dir_make();
    int fd = file_of_zeros(dir);
    bool can_evict;

    (void)state;
    assert_int_equal(fsync(fd), 0); /* dirty pages cannot be evicted */
    can_evict = sees_eviction(fd, page_cache_holds, HOLE_POSITION, HOLE_BYTES);
    if (can_evict) {
        assert_true(sees_eviction(fd, page_cache_holds, 0, FILE_BYTES));
        assert_true(sees_eviction(fd, page_cache_holds_samples, 0, FILE_BYTES));
        assert_true(sees_eviction(fd, page_cache_holds_mapped, 0, FILE_BYTES));
    }
    close(fd);
    temp_dir_remove(dir);
    if (!can_evict)
        skip(); /* tmpfs and the like keep everything */
}

/* mincore calls every page resident for a user who may not write the file, even a page of a hole. */
static void a_foreign_file_is_not_taken_for_cached(void **state)
{
    char *dir = temp_dir_make();
    int fd = file_of_zeros(dir);
    bool is_foreign, holds;

    (void)state;
    assert_int_equal(ftruncate(fd, 16 * FILE_BYTES), 0);
    is_foreign = geteuid() == 0 && seteuid(NOBODY) == 0;
    holds = page_cache_holds_mapped(fd, 8 * FILE_BYTES, 1);
    assert_true(!is_foreign || seteuid(0) == 0);
    assert_false(holds);
    close(fd);
    temp_dir_remove(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(freshly_written_pages_are_cached),
        cmocka_unit_test(evicted_pages_are_not_cached),
        cmocka_unit_test(a_foreign_file_is_not_taken_for_cached),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
