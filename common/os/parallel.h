/* Runs blocking steps at the same time, such as syncs, which then share the disk's flushes. */
#ifndef PENSTOCK_COMMON_OS_PARALLEL_H
#define PENSTOCK_COMMON_OS_PARALLEL_H

struct workers;

#define PARALLEL_STEPS_MAX 8u

/* Calls step(arg, index) for each index below `count`, up to PARALLEL_STEPS_MAX at once, and returns when all
 * have ended. The caller runs step 0, and every step that no worker has begun. So it never waits for a queued
 * job, and may itself be a job of this pool. Without memory, or with NULL or a pool of one thread, the steps
 * run in order. Any thread that may block. */
void parallel_run(struct workers *workers, unsigned count, void (*step)(void *arg, unsigned index),
                  void *arg);

#endif
