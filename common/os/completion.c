#include "common/os/completion.h"

#include "common/os/monotonic_cond.h"

#include <stdlib.h>

void completion_init(struct completion *completion)
{
    *completion = (struct completion){.is_signaled = false};
    pthread_mutex_init(&completion->lock, NULL);
    monotonic_cond_init(&completion->changed);
}

void completion_signal(struct completion *completion)
{
    void *abandoned;

    pthread_mutex_lock(&completion->lock);
    completion->is_signaled = true;
    abandoned = completion->abandoned;
    pthread_cond_broadcast(&completion->changed);
    pthread_mutex_unlock(&completion->lock);
    free(abandoned);
}

bool completion_wait_or_abandon(struct completion *completion, int64_t deadline_us, void *allocation)
{
    bool is_signaled;

    pthread_mutex_lock(&completion->lock);
    while (!completion->is_signaled && clock_monotonic_us(&real_clock) < deadline_us)
        monotonic_cond_wait(&completion->changed, &completion->lock, deadline_us);
    is_signaled = completion->is_signaled;
    if (!is_signaled)
        completion->abandoned = allocation;
    pthread_mutex_unlock(&completion->lock);
    return is_signaled;
}

bool completion_wait_until(struct completion *completion, int64_t deadline_us)
{
    return completion_wait_or_abandon(completion, deadline_us, NULL);
}

bool completion_wait_for(struct completion *completion, int64_t timeout_us)
{
    return completion_wait_until(completion, clock_monotonic_us(&real_clock) + timeout_us);
}

void completion_wait(struct completion *completion)
{
    completion_wait_until(completion, INT64_MAX);
}
