/* Static members. A member with an instance id can leave for a restart, and its successor gets its tasks. */
#include "broker/core/group/streams/streams_internal.h"

static const struct member_tasks no_tasks;

/* The epochs of the tasks become 0, because the successor may commit for them with any epoch. The session
 * goes on, so the member is removed if no successor comes in time. */
void streams_leave_for_restart(struct shard *shard, struct streams_member *member)
{
    struct task_set *active = &member->assigned.of[TASK_ACTIVE];

    for (size_t i = 0; i < active->count; i++)
        active->items[i].epoch = 0;
    member->epoch = STREAMS_EPOCH_LEFT_STATIC;
    streams_member_set_tasks(shard, member, &member->assigned, &no_tasks);
    shard_timer_stop(shard, &member->rebalance);
    streams_write_current(shard, member);
}

void streams_take_over(struct shard *shard, struct streams_member *member, struct str id,
                       const member_details *details)
{
    /* If the successor is in another process, a member of that process may hold one of the tasks. So the
     * successor takes them anew. */
    if (!str_equal(details->process_id, member->details->process_id))
        streams_member_set_tasks(shard, member, &no_tasks, &no_tasks);
    streams_write_member_tombstones(shard, member);
    streams_member_rename(shard, member, id);
    streams_member_set_details(shard, member, details);
    for (enum offsets_kind kind = 0; kind < OFFSETS_KINDS; kind++)
        streams_member_set_offsets(member, kind, &(struct task_offsets){0});
    member->epoch = member->previous_epoch = STREAMS_EPOCH_JOIN;
    member->needs_endpoints = true;
    streams_write_member(shard, member);
    streams_write_target(shard, member);
    streams_write_current(shard, member);
}

bool streams_has_running_member(const struct streams_group *streams)
{
    LIST_FOR_EACH (link, &streams->members)
        if (STREAMS_MEMBER(link)->epoch != STREAMS_EPOCH_LEFT_STATIC)
            return true;
    return false;
}
