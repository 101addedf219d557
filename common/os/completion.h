/* Lets threads wait until something has happened once: another thread has done some work, or a stop has
 * begun.
 *
 * The waiter initializes the completion, hands the work over and waits. It then sees all that the other
 * thread wrote before completion_signal. A completion stays signaled, and needs no cleanup. Deadlines are
 * times of real_clock's monotonic clock, and INT64_MAX means none. Any thread. */
#ifndef PENSTOCK_COMMON_OS_COMPLETION_H
#define PENSTOCK_COMMON_OS_COMPLETION_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct completion { /* private */
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool is_signaled;
    void *abandoned;
};

void completion_init(struct completion *completion);
/* The completion may have been freed by the time this function returns. */
void completion_signal(struct completion *completion);
void completion_wait(struct completion *completion);
/* Returns false at the deadline. The completion must then stay alive until the other thread signals it. */
bool completion_wait_until(struct completion *completion, int64_t deadline_us);
bool completion_wait_for(struct completion *completion, int64_t timeout_us);
/* Like completion_wait_until, for work that goes on without its only waiter. `allocation` comes from malloc,
 * and holds the completion and the work's data. After true, the caller reads the result and frees it. After
 * false, the caller must not touch it, and completion_signal frees it. */
bool completion_wait_or_abandon(struct completion *completion, int64_t deadline_us, void *allocation);

#endif
