/* Lets a thread wait until another thread has done some work for it.
 *
 * The waiter initializes the completion, hands the work over and waits. It then sees all that the other
 * thread wrote before completion_signal. A completion that nobody signals or waits for needs no cleanup. */
#ifndef PENSTOCK_COMMON_OS_COMPLETION_H
#define PENSTOCK_COMMON_OS_COMPLETION_H

#include <semaphore.h>

struct completion {
    sem_t signaled;
};

static inline void completion_init(struct completion *completion)
{
    sem_init(&completion->signaled, 0, 0);
}

/* Any thread, once. The waiter may free the completion before this function returns. */
static inline void completion_signal(struct completion *completion)
{
    sem_post(&completion->signaled);
}

/* Blocks until completion_signal, also across signal handlers, and destroys the completion. */
static inline void completion_wait(struct completion *completion)
{
    while (sem_wait(&completion->signaled) != 0)
        continue;
    sem_destroy(&completion->signaled);
}

#endif
