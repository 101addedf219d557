#include "common/os/page_cache.h"

#include "common/minmax.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define SAMPLE_STEP_BYTES  (128u * 1024)
#define BEYOND_FILE_BYTES  (1u << 31) /* no segment is this long */
#define MINCORE_STEP_PAGES 1024u
#define COUNT_ATTEMPTS     2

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

struct page_range {
    int64_t position; /* in bytes, at the start of a page */
    size_t count;
    size_t page_bytes;
};

static struct page_range pages_of(int64_t position, size_t length)
{
    static _Atomic int64_t known_page_bytes;
    int64_t page_bytes = known_page_bytes;
    int64_t first, last;

    if (page_bytes == 0)
        known_page_bytes = page_bytes = sysconf(_SC_PAGESIZE);
    first = position / page_bytes;
    last = (position + (int64_t)length - 1) / page_bytes;
    return (struct page_range){.position = first * page_bytes,
                               .count = (size_t)(last - first + 1),
                               .page_bytes = (size_t)page_bytes};
}

static bool are_resident(uint8_t *mapped, size_t count, size_t page_bytes)
{
    unsigned char states[MINCORE_STEP_PAGES];

    for (size_t done = 0; done < count; done += MINCORE_STEP_PAGES) {
        size_t step = min_size(count - done, MINCORE_STEP_PAGES);

        if (mincore(mapped + done * page_bytes, step * page_bytes, states) != 0)
            return false;
        for (size_t i = 0; i < step; i++)
            if ((states[i] & 1) == 0)
                return false;
    }
    return true;
}

/* Linux calls all pages resident if the process may not write the file, and some sandboxes always do. A page
 * beyond the end of the file exposes that. The mapping is never accessed, so it loads nothing. */
bool page_cache_holds_mapped(int fd, int64_t position, size_t length)
{
    struct page_range pages = pages_of(position, length);
    size_t mapped_bytes = BEYOND_FILE_BYTES + pages.page_bytes;
    uint8_t *mapped = mmap(NULL, mapped_bytes, PROT_NONE, MAP_PRIVATE, fd, pages.position);
    unsigned char beyond;
    bool has_all;

    if (mapped == MAP_FAILED)
        return false;
    has_all = length < BEYOND_FILE_BYTES && are_resident(mapped, pages.count, pages.page_bytes) &&
              mincore(mapped + BEYOND_FILE_BYTES, 1, &beyond) == 0 && (beyond & 1) == 0;
    munmap(mapped, mapped_bytes);
    return has_all;
}

/* On overlayfs the pages belong to a file of another layer. cachestat then counts none, and reads that do not
 * wait are refused, but a mapping reaches that file. Other files are not mapped, because mmap would wait for
 * a worker that prepares a mapped window. */
static bool is_cached_in_other_layer(int fd, int64_t position, size_t length)
{
    return try_reading_byte(fd, BEYOND_FILE_BYTES) == EOPNOTSUPP &&
           page_cache_holds_mapped(fd, position, length);
}

/* Returns -1 if the kernel cannot count. On a busy CPU, the kernel sometimes counts too few pages of a file
 * that it has read ahead. The broker would then verify a whole segment again, so a partial count is repeated.
 */
static int64_t count_cached_pages(int fd, int64_t position, size_t length)
{
    struct cache_range range = {.position = (uint64_t)position, .length = length};
    struct cache_counts counts;

    for (int attempt = 0; attempt < COUNT_ATTEMPTS; attempt++) {
        if (syscall(SYS_cachestat, fd, &range, &counts, 0) != 0)
            return -1;
        if (counts.cached == 0 || counts.cached >= pages_of(position, length).count)
            break;
    }
    return (int64_t)counts.cached;
}

bool page_cache_has_pages(int fd, int64_t position, size_t length)
{
    int64_t cached = count_cached_pages(fd, position, length);

    if (cached > 0)
        return (size_t)cached >= pages_of(position, length).count;
    return (cached < 0 && page_cache_holds_samples(fd, position, length)) ||
           is_cached_in_other_layer(fd, position, length);
}

bool page_cache_holds(int fd, int64_t position, size_t length)
{
    int64_t cached = count_cached_pages(fd, position, length);

    if (cached < 0)
        return try_reading_samples(fd, position, length) != EAGAIN;
    if (cached == 0)
        return is_cached_in_other_layer(fd, position, length);
    /* Of the pages that are still being read, the last one finishes last. */
    return (size_t)cached >= pages_of(position, length).count &&
           try_reading_byte(fd, position + (int64_t)length - 1) != EAGAIN;
}
