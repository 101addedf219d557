/* A worker pool that is blocked until the test releases it, so that submitted jobs stay queued. */
#ifndef PENSTOCK_TESTS_SUPPORT_HELD_WORKERS_H
#define PENSTOCK_TESTS_SUPPORT_HELD_WORKERS_H

#include "common/os/workers.h"

#include <semaphore.h>

struct worker_hold {
    struct worker_job job;
    sem_t open;
};

/* Creates a pool with one thread, which waits for the release. */
struct workers *held_workers_new(struct worker_hold *hold);
/* Releases the pool and waits until all jobs have run. */
void held_workers_release(struct worker_hold *hold, struct workers *workers);

#endif
