/* A periodic job with a pool of one thread to itself, for work that must go on while other threads hang or
 * are busy. The thread that starts a ticker also stops it. */
#ifndef PENSTOCK_COMMON_OS_TICKER_H
#define PENSTOCK_COMMON_OS_TICKER_H

#include "common/os/workers.h"

#include <stdbool.h>
#include <stdint.h>

/* The owner embeds it, zeroed. Times are those of real_clock's monotonic clock. */
struct ticker {
    int64_t (*tick)(void *arg); /* in: runs without locks, and returns the time of the next call */
    void *arg;                  /* in */
    int64_t due_us;             /* in: the time of the first call; 0 means at once */

    /* private */
    struct workers *thread; /* NULL unless the ticker is running */
    struct worker_job job;
};

/* Returns false if the thread could not be started. */
bool ticker_start(struct ticker *ticker, const char *thread_name);
/* Brings the next call forward to `due_us`, unless it is due earlier. Any thread, while the ticker runs. */
void ticker_advance(struct ticker *ticker, int64_t due_us);
/* Waits for a call in progress. Does nothing if the ticker is not running. */
void ticker_stop(struct ticker *ticker);

#endif
