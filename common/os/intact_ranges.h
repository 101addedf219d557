/* The bytes of a segment file that this process has written or verified, and that have stayed in the page
 * cache as far as it knows. Clients get these bytes without another check.
 *
 * A read of uncached pages brings unverified bytes into the cache, and the kernel's read-ahead brings more.
 * So the broker calls intact_ranges_check before it reads a segment for any purpose.
 *
 * Positions are in bytes, and `to` is exclusive. Threads: any. No function waits for the disk. */
#ifndef PENSTOCK_COMMON_OS_INTACT_RANGES_H
#define PENSTOCK_COMMON_OS_INTACT_RANGES_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#define INTACT_RANGES_MAX 4u

struct intact_range {
    int64_t from;
    int64_t to;
};

struct intact_ranges {
    _Atomic int64_t written_from; /* this process has appended all later bytes; INT64_MAX: none */
    pthread_mutex_t lock;
    struct intact_range verified[INTACT_RANGES_MAX]; /* they do not touch; unused ones are all zeros */
};

void intact_ranges_init(struct intact_ranges *ranges);

/* The appender calls this before it publishes a batch. */
static inline void intact_ranges_note_append(struct intact_ranges *ranges, int64_t position)
{
    if (position < atomic_load_explicit(&ranges->written_from, memory_order_relaxed))
        atomic_store_explicit(&ranges->written_from, position, memory_order_relaxed);
}

/* Adds verified batches. If all ranges are in use, they replace the shortest one. */
void intact_ranges_add(struct intact_ranges *ranges, int64_t from, int64_t to);
/* The bytes at `position` are damaged, or are about to be read from the disk. */
void intact_ranges_forget(struct intact_ranges *ranges, int64_t position);
/* Returns how many of the file's bytes from `from` to `to` are intact and cached, counted from the first one.
 * Forgets the ranges that a read of all those bytes could load from the disk. */
int64_t intact_ranges_check(struct intact_ranges *ranges, int fd, int64_t from, int64_t to);

#endif
