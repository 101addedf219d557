/* Reports the replication progress of a partition for monitoring. */
#include "broker/partition/partition_internal.h"

static int64_t records_between(int64_t from, int64_t to)
{
    return to > from ? to - from : 0;
}

static struct replica_progress look_at_follower(const struct follower *follower, int64_t end_offset,
                                                int64_t now_ms)
{
    return (struct replica_progress){
        .id = follower->id,
        .in_sync = follower->in_sync,
        .lag = follower->has_come ? records_between(follower->end_offset, end_offset) : -1,
        .behind_ms = follower->caught_up_ms < 0 ? -1 : now_ms - follower->caught_up_ms};
}

void partition_get_progress(struct partition *partition, struct partition_progress *ret)
{
    const struct replication *replication = &partition->replication;
    int64_t end_offset = 0;
    int64_t now_ms;
    unsigned visit;
    struct log *log;

    ret->role = REPLICA_LEADS;
    ret->lag = 0;
    ret->in_sync = ret->needed = 1;
    ret->follower_count = 0;
    if (partition->env == NULL)
        return;
    log = partition_enter_any(partition, &visit);
    if (log != NULL) {
        end_offset = log_offsets(log).end;
        partition_leave(partition, visit);
    }
    now_ms = clock_monotonic_us(partition->env->clock) / 1000;
    pthread_mutex_lock(&partition->lock);
    ret->role = replication->role;
    ret->in_sync = replication_count_in_sync(replication);
    ret->needed = replication_needed(replication);
    ret->follower_count = replication->follower_count;
    for (int32_t i = 0; i < replication->follower_count; i++)
        ret->followers[i] = look_at_follower(&replication->followers[i], end_offset, now_ms);
    pthread_mutex_unlock(&partition->lock);
    if (ret->role == REPLICA_FOLLOWS)
        ret->lag =
            records_between(end_offset, atomic_load_explicit(&partition->leader_mark, memory_order_relaxed));
}
