/* Workers that do nothing until the test says so: what they are given stays where it is. */
#ifndef PENSTOCK_TESTS_SUPPORT_HELD_WORKERS_H
#define PENSTOCK_TESTS_SUPPORT_HELD_WORKERS_H

#include "common/os/workers.h"

#include <semaphore.h>

struct worker_hold {
    struct worker_job job;
    sem_t open;
};

/* One thread, which waits for the release. */
struct workers *held_workers_new(struct worker_hold *hold);
/* Returns when they have done everything. */
void held_workers_release(struct worker_hold *hold, struct workers *workers);

#endif
