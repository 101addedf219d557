/* The test replaces the system calls, and plays a file of four slices and its page cache. */
#include "broker/core/log/files/segment.h"
#include "broker/services/admin/search/slice_read.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/uio.h>

#include <cmocka.h>

#define SLICES 4u
#define STEPS  (SLICES * SLICE_BYTES / SLICE_STEP_BYTES)

static struct {
    bool is_cached[STEPS + SLICE_BYTES / SLICE_STEP_BYTES];
    bool is_old_kernel;   /* which refuses RWF_DONTCACHE */
    size_t largest_bytes; /* that one call has copied or prefetched */
} file;

static void set_cached(off_t position, size_t length, bool is_cached)
{
    for (size_t at = 0; at < length; at += SLICE_STEP_BYTES)
        file.is_cached[((size_t)position + at) / SLICE_STEP_BYTES] = is_cached;
    if (is_cached && length > file.largest_bytes)
        file.largest_bytes = length;
}

/* Declared here, because <unistd.h> defines it inline with _FORTIFY_SOURCE. */
ssize_t pread(int fd, void *to, size_t length, off_t position);

ssize_t pread(int fd, void *to, size_t length, off_t position)
{
    (void)fd;
    set_cached(position, length, true);
    for (size_t at = 0; at < length; at += SLICE_STEP_BYTES)
        ((uint8_t *)to)[at] = (uint8_t)(((size_t)position + at) / SLICE_STEP_BYTES);
    return (ssize_t)length;
}

ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t position, int flags)
{
    (void)count;
    errno = file.is_old_kernel && flags != RWF_NOWAIT ? EOPNOTSUPP : EAGAIN;
    if (errno == EOPNOTSUPP || ((flags & RWF_NOWAIT) != 0 && !file.is_cached[position / SLICE_STEP_BYTES]))
        return -1;
    return pread(fd, parts->iov_base, parts->iov_len, position);
}

int posix_fadvise(int fd, off_t position, off_t length, int advice)
{
    (void)fd;
    set_cached(position, (size_t)length, advice == POSIX_FADV_WILLNEED);
    return 0;
}

/* Returns the largest call from the slice `first_counted` on. */
static size_t scan_file(bool is_cached, bool is_old_kernel, unsigned first_counted)
{
    static struct segment segment;
    struct scan_trail trail = {0};
    struct buf bytes;

    set_cached(0, sizeof file.is_cached * SLICE_STEP_BYTES, is_cached);
    file.is_old_kernel = is_old_kernel;
    buf_init(&bytes, SLICE_BYTES);
    for (unsigned i = 0; i < SLICES; i++) {
        const struct log_slice slice = {
            .segment = &segment, .fd = -1, .position_bytes = i * SLICE_BYTES, .length_bytes = SLICE_BYTES};

        if (i <= first_counted)
            file.largest_bytes = 0;
        buf_reset(&bytes);
        assert_int_equal(slice_read(&slice, !is_cached, &trail, &bytes), PST_OK);
        assert_int_equal(bytes.length, SLICE_BYTES);
        assert_int_equal(trail.was_cached, is_cached);
        for (size_t at = 0; at < SLICE_BYTES; at += SLICE_STEP_BYTES)
            assert_int_equal(bytes.at[at], (i * SLICE_BYTES + at) / SLICE_STEP_BYTES);
    }
    buf_free(&bytes);
    for (unsigned i = 0; i < STEPS; i++)
        assert_int_equal(file.is_cached[i], is_cached);
    return file.largest_bytes;
}

static void cached_data_is_copied_in_steps_and_stays_cached(void **state)
{
    (void)state;
    assert_int_equal(scan_file(true, false, 0), SLICE_STEP_BYTES);
    assert_int_equal(scan_file(true, true, 0), SLICE_STEP_BYTES);
}

static void other_data_is_prefetched_in_steps_and_dropped(void **state)
{
    (void)state;
    assert_int_equal(scan_file(false, false, 0), SLICE_BYTES);
    assert_int_equal(scan_file(false, false, 2), SLICE_STEP_BYTES);
    assert_int_equal(scan_file(false, true, 0), SLICE_STEP_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cached_data_is_copied_in_steps_and_stays_cached),
        cmocka_unit_test(other_data_is_prefetched_in_steps_and_dropped),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
