/* Runs a function for several items at the same time, because syncs that overlap share the disk's flushes.
 *
 * The caller works through the items itself, and threads of a pool help it. So the caller never waits for a
 * job that a busy pool has not started. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_FAN_OUT_H
#define PENSTOCK_BROKER_CORE_REPLICATION_FAN_OUT_H

#include "common/os/workers.h"

#include <pthread.h>

/* The pool has other work, such as the syncs of the partitions that this broker leads. */
#define FAN_OUT_WIDTH 8u

typedef void fan_out_fn(void *arg, unsigned index);

struct fan_out { /* private */
    struct workers *pool;
    struct worker_job job; /* may run on several threads at once */
    fan_out_fn *run;
    void *arg;
    pthread_mutex_t lock; /* guards the counts */
    pthread_cond_t idle;
    unsigned count;
    unsigned begun;
    unsigned running;
};

void fan_out_init(struct fan_out *fan, struct workers *pool, fan_out_fn *run, void *arg);
/* A job can outlast fan_out_run, so drain the pool first. */
void fan_out_destroy(struct fan_out *fan);
/* Calls the function once for each index below `count`, on up to FAN_OUT_WIDTH threads, and returns when all
 * calls have returned. The function must not depend on another job of the pool. One caller at a time. */
void fan_out_run(struct fan_out *fan, unsigned count);

#endif
