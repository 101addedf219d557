#include "common/os/page_cache.h"

#include <errno.h>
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

static bool can_read_now(int fd, int64_t position)
{
    uint8_t byte;
    struct iovec part = {&byte, 1};

    return preadv2(fd, &part, 1, position, RWF_NOWAIT) >= 0 || errno != EAGAIN;
}

bool page_cache_holds_samples(int fd, int64_t position, size_t length)
{
    for (size_t at = 0; at < length; at += SAMPLE_STEP_BYTES) {
        if (!can_read_now(fd, position + (int64_t)at))
            return false;
    }
    return can_read_now(fd, position + (int64_t)length - 1);
}

bool page_cache_has_pages(int fd, int64_t position, size_t length)
{
    static _Atomic int64_t page_bytes;
    struct cache_range range = {(uint64_t)position, length};
    struct cache_counts counts;
    int64_t last = position + (int64_t)length - 1;

    if (syscall(SYS_cachestat, fd, &range, &counts, 0) != 0)
        return page_cache_holds_samples(fd, position, length);
    if (page_bytes == 0)
        page_bytes = sysconf(_SC_PAGESIZE);
    return counts.cached >= (uint64_t)(last / page_bytes - position / page_bytes + 1);
}

bool page_cache_holds(int fd, int64_t position, size_t length)
{
    /* Of the pages that are still being read, the last one finishes last. */
    return page_cache_has_pages(fd, position, length) && can_read_now(fd, position + (int64_t)length - 1);
}
