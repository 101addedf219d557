/* Queues the tier's jobs, until it stops. */
#include "broker/services/tier/tier_internal.h"

bool tier_submit(struct tier *tier, struct workers *pool, struct worker_job *job)
{
    bool is_running;

    pthread_mutex_lock(&tier->lock);
    is_running = !tier->is_stopping;
    if (is_running)
        workers_submit(pool, job);
    pthread_mutex_unlock(&tier->lock);
    return is_running;
}

bool tier_submit_for(struct tier_task *task, struct workers *pool, struct worker_job *job)
{
    partition_ref(task->partition);
    if (tier_submit(task->tier, pool, job))
        return true;
    partition_unref(task->partition);
    return false;
}

bool tier_queue_round(struct tier_task *task)
{
    struct tier *tier = task->tier;
    bool is_running;

    pthread_mutex_lock(&tier->lock);
    is_running = !tier->is_stopping;
    if (is_running && !atomic_exchange(&task->is_round_queued, true)) {
        partition_ref(task->partition);
        workers_submit(tier->rounds, &task->round);
    }
    pthread_mutex_unlock(&tier->lock);
    return is_running;
}
