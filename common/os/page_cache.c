#include "common/os/page_cache.h"

#include <errno.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define SAMPLE_STEP_BYTES (128u * 1024)

/* Debian 12's headers predate this system call. Its number is the same on every architecture. */
#ifndef SYS_cachestat
#define SYS_cachestat 451
#endif

struct cache_range {
    uint64_t position;
    uint64_t length;
};

struct cache_counts { /* in pages */
    uint64_t cached;
    uint64_t dirty;
    uint64_t written_back;
    uint64_t evicted;
    uint64_t recently_evicted;
};

/* Returns 0, or EAGAIN if the read would wait, or another errno if the file system cannot tell. */
static int try_reading_byte(int fd, int64_t position)
{
    uint8_t byte;
    struct iovec part = {&byte, 1};

    return preadv2(fd, &part, 1, position, RWF_NOWAIT) >= 0 ? 0 : errno;
}

static int try_reading_samples(int fd, int64_t position, size_t length)
{
    int error = 0;

    for (size_t at = 0; at < length && error == 0; at += SAMPLE_STEP_BYTES)
        error = try_reading_byte(fd, position + (int64_t)at);
    return error != 0 ? error : try_reading_byte(fd, position + (int64_t)length - 1);
}

static long blocks_read_by_thread(void)
{
    struct rusage usage;

    return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_inblock : 0;
}

/* A fast disk can complete even a read that does not wait. */
bool page_cache_holds_samples(int fd, int64_t position, size_t length)
{
    long blocks = blocks_read_by_thread();

    return try_reading_samples(fd, position, length) == 0 && blocks_read_by_thread() == blocks;
}

/* Returns false if the kernel cannot count. */
static bool count_cached_pages(int fd, int64_t position, size_t length, bool *ret_has_all)
{
    static _Atomic int64_t page_bytes;
    struct cache_range range = {(uint64_t)position, length};
    struct cache_counts counts;
    int64_t last = position + (int64_t)length - 1;

    if (syscall(SYS_cachestat, fd, &range, &counts, 0) != 0)
        return false;
    if (page_bytes == 0)
        page_bytes = sysconf(_SC_PAGESIZE);
    *ret_has_all = counts.cached >= (uint64_t)(last / page_bytes - position / page_bytes + 1);
    return true;
}

bool page_cache_has_pages(int fd, int64_t position, size_t length)
{
    bool has_all;

    return count_cached_pages(fd, position, length, &has_all)
               ? has_all
               : page_cache_holds_samples(fd, position, length);
}

bool page_cache_holds(int fd, int64_t position, size_t length)
{
    bool has_all;

    if (!count_cached_pages(fd, position, length, &has_all))
        return try_reading_samples(fd, position, length) != EAGAIN;
    /* Of the pages that are still being read, the last one finishes last. */
    return has_all && try_reading_byte(fd, position + (int64_t)length - 1) != EAGAIN;
}
