/* Condition variables with deadlines on the monotonic clock. Setting the system time neither shortens nor
 * extends a wait. */
#ifndef PENSTOCK_COMMON_OS_MONOTONIC_COND_H
#define PENSTOCK_COMMON_OS_MONOTONIC_COND_H

#include "common/os/clock.h"

#include <pthread.h>
#include <stdint.h>
#include <time.h>

static inline void monotonic_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attributes;

    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &attributes);
    pthread_condattr_destroy(&attributes);
}

/* The caller holds `lock`. May return early, like pthread_cond_wait. A deadline of INT64_MAX means none. */
static inline void monotonic_cond_wait(pthread_cond_t *cond, pthread_mutex_t *lock, int64_t deadline_us)
{
    struct timespec until = {.tv_sec = deadline_us / 1000000, .tv_nsec = deadline_us % 1000000 * 1000};

    if (deadline_us == INT64_MAX)
        pthread_cond_wait(cond, lock);
    else
        pthread_cond_timedwait(cond, lock, &until);
}

/* Like monotonic_cond_wait, but waits for at most `timeout_us`. */
static inline void monotonic_cond_wait_for(pthread_cond_t *cond, pthread_mutex_t *lock, int64_t timeout_us)
{
    monotonic_cond_wait(cond, lock, clock_monotonic_us(&real_clock) + timeout_us);
}

#endif
