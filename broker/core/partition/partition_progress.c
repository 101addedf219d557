/* Reports the replication progress of a partition for monitoring. */
#include "broker/core/partition/partition_internal.h"

static int64_t records_between(int64_t from, int64_t to)
{
    return to > from ? to - from : 0;
}

static struct replica_progress progress_of_follower(const struct follower *follower, int64_t end_offset,
                                                    int64_t now_ms)
{
    return (struct replica_progress){
        .id = follower->id,
        .in_sync = follower->in_sync,
        .lag = follower->has_fetched ? records_between(follower->end_offset, end_offset) : -1,
        .behind_ms = follower->caught_up_ms < 0 ? -1 : now_ms - follower->caught_up_ms};
}

void partition_get_progress(struct partition *partition, struct partition_progress *ret)
{
    const struct replication *replication = &partition->replication;
    int64_t end_offset = 0;
    int64_t now_ms;
    unsigned pin;
    struct log *log;

    ret->role = REPLICA_LEADER;
    ret->lag = 0;
    ret->in_sync = ret->needed = 1;
    ret->follower_count = 0;
    if (partition->env == NULL)
        return;
    log = partition_pin_any_log(partition, &pin);
    if (log != NULL) {
        end_offset = log_offsets(log).end;
        partition_unpin_log(partition, pin);
    }
    now_ms = clock_monotonic_us(partition->env->clock) / 1000;
    pthread_mutex_lock(&partition->lock);
    ret->role = replication->role;
    ret->in_sync = isr_size(replication);
    ret->needed = isr_min_size(replication);
    ret->follower_count = replication->follower_count;
    for (int32_t i = 0; i < replication->follower_count; i++)
        ret->followers[i] = progress_of_follower(&replication->followers[i], end_offset, now_ms);
    pthread_mutex_unlock(&partition->lock);
    if (ret->role == REPLICA_FOLLOWER)
        ret->lag = records_between(
            end_offset, atomic_load_explicit(&partition->leader_high_watermark, memory_order_relaxed));
}
