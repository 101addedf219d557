/* Runs one thread at a time, in an order that the seed decides. The clock jumps ahead when all threads wait.
 *
 * Unlike node/lockstep.h, it lets any thread block anywhere, for example in a sync. waits.c sends the
 * broker's waits here. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_SCHEDULER_H
#define PENSTOCK_TESTS_SIM_BROKER_SCHEDULER_H

#include "tests/sim/broker/run.h"

#include <poll.h>
#include <pthread.h>

/* Makes the caller the first scheduled thread of this process. */
void scheduler_begin(void);
bool scheduler_has_begun(void);

/* Waits for a wake-up of `object`, which may be NULL. Returns false if the deadline came first. */
bool scheduler_wait(const void *object, int64_t deadline_us);
bool scheduler_wait_for_fd(int fd, short events, int64_t deadline_us);
void scheduler_sleep(int64_t duration_us);
void scheduler_wake_one(const void *object);
void scheduler_wake_all(const void *object);
/* Sometimes lets other threads run first, and rarely holds the caller up for some milliseconds. */
void scheduler_preempt(void);
/* Exempts the calling thread from scheduler_preempt. */
void scheduler_never_preempt(void);

#endif
