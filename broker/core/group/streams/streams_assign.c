/* The group epoch, and the target assignment that follows it. */
#include "broker/core/group/streams/sticky_assignor.h"
#include "broker/core/group/streams/streams_internal.h"

/* Returns true if the tags have changed. They are kept in the form that Kafka writes to the
 * group's record. */
static bool update_required_tags(struct shard *shard, struct streams_group *streams)
{
    struct str own =
        config_own_value(GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS, streams_own_settings(shard, streams));
    struct str list =
        str_is_null(own) ? str_of(shard->env->options->group_streams_rack_aware_assignment_tags) : own;
    struct str tag, joined = str_null();
    char *text = list.length == 0 ? NULL : arena_alloc(shard->scratch, list.length);

    while (text != NULL && str_next_item(&list, &tag)) {
        if (tag.length == 0)
            continue;
        if (joined.length > 0)
            text[joined.length++] = ',';
        memcpy(text + joined.length, tag.at, tag.length);
        joined = (struct str){text, joined.length + tag.length};
    }
    if (str_equal(joined, streams->required_tags))
        return false;
    streams_group_set_text(shard, streams, &streams->required_tags, joined);
    return true;
}

void streams_update_epoch(struct shard *shard, struct streams_group *streams, bool changed)
{
    const struct topology *topology = streams->topology;
    int32_t standby_replicas = streams_setting(shard, streams, GROUP_STREAMS_NUM_STANDBY_REPLICAS);
    int32_t validated_epoch;

    streams_group_configure(shard, streams);
    validated_epoch = topology->status == TOPOLOGY_READY ? topology->record.epoch : -1;
    changed |= validated_epoch != streams->validated_epoch || standby_replicas != streams->standby_replicas;
    changed |= update_required_tags(shard, streams);
    streams->validated_epoch = validated_epoch;
    streams->standby_replicas = standby_replicas;
    if (group_bump_epoch(shard, streams->group, &streams->epochs, topology->topics_hash, changed))
        streams_write_group(shard, streams);
}

/* A group that runs always gets as many tasks as before, so that it survives the loss of a member. */
static bool has_memory_for_tasks(const struct streams_group *streams, const struct sticky_member *computed)
{
    int64_t old_bytes = 0, new_bytes = 0;
    size_t count = 0;

    LIST_FOR_EACH (link, &streams->members) {
        struct member_tasks target = {{computed->active, computed->standby}};

        computed++;
        count += member_tasks_count(&target);
        new_bytes += (int64_t)streams_target_bytes(&target);
        old_bytes += (int64_t)streams_target_bytes(&STREAMS_MEMBER(link)->target);
    }
    if (old_bytes == 0)
        return count == 0 || streams_memory_allows(&streams->charge, NULL, STREAMS_NEW_WORK, new_bytes);
    return count <= streams->target_task_count ||
           streams_memory_allows(&streams->charge, NULL, STREAMS_MORE_TASKS, new_bytes - old_bytes);
}

/* Returns the members' new targets in the order of the group's list, or NULL if the arena is exhausted. */
static const struct sticky_member *compute_task_targets(const struct streams_group *streams,
                                                        struct arena *arena)
{
    struct sticky_member *members = arena_array(arena, streams->member_count, sizeof *members);
    uint32_t count = 0;

    if (members == NULL)
        return NULL;
    LIST_FOR_EACH (link, &streams->members) {
        const struct streams_member *member = STREAMS_MEMBER(link);
        /* The successor of a static member may have no tasks yet, but it has inherited the target. */
        const struct member_tasks *previous =
            member->epoch == STREAMS_EPOCH_JOIN ? &member->target : &member->assigned;

        members[count++] = (struct sticky_member){.id = member->id,
                                                  .process_id = member->details->process_id,
                                                  .previous_active = previous->of[TASK_ACTIVE],
                                                  .previous_standby = previous->of[TASK_STANDBY],
                                                  .offsets = member->offsets[OFFSETS_APPLIED]};
    }
    return sticky_assign(streams->topology, members, count, streams->standby_replicas, arena) == PST_OK
               ? members
               : NULL;
}

/* The assignment epoch is written last, so a crash in between leads to a new computation. */
static void take_task_targets(struct shard *shard, struct streams_group *streams,
                              const struct sticky_member *computed)
{
    streams->target_task_count = 0;
    LIST_FOR_EACH (link, &streams->members) {
        struct streams_member *member = STREAMS_MEMBER(link);
        struct member_tasks target = {{computed->active, computed->standby}};

        computed++;
        streams->target_task_count += member_tasks_count(&target);
        if (member_tasks_same(&member->target, &target))
            continue;
        shard_end_operation_if_large(shard);
        streams_member_set_target(shard, member, &target);
        streams_write_target(shard, member);
    }
    streams->epochs.assignment = streams->epochs.group;
    streams_write_assignment(shard, streams);
}

const char *streams_assign(struct shard *shard, struct streams_group *streams)
{
    const struct sticky_member *computed;

    if (shard_timer_is_running(&streams->initial_delay))
        return "the group waits for more members (streams.initial.rebalance.delay.ms)";
    if (streams->epochs.assignment >= streams->epochs.group)
        return NULL;
    if (group_assignment_delay_ms(shard, streams->group, &streams->epochs,
                                  GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS) > 0)
        return "the last assignment is too recent (streams.assignment.interval.ms)";
    streams->epochs.assignment_ms = shard_now_ms(shard);
    computed = compute_task_targets(streams, shard->scratch);
    if (computed == NULL || !has_memory_for_tasks(streams, computed))
        return STREAMS_MEMORY_TEXT;
    take_task_targets(shard, streams, computed);
    return NULL;
}
