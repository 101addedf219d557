/* The protocol's functions (struct group_protocol), and the timers of a group and its members. */
#include "broker/core/group/streams/streams.h"

#include "broker/core/group/streams/streams_internal.h"

/* ---- queries ---- */

static const char *streams_group_state(const struct group *group)
{
    const struct streams_group *streams = group->streams;

    if (streams->member_count == 0)
        return "Empty";
    if (streams->topology == NULL || streams->topology->record.epoch != streams->validated_epoch)
        return "NotReady";
    if (streams->epochs.group > streams->epochs.assignment)
        return "Assigning";
    LIST_FOR_EACH (link, &streams->members) {
        const struct streams_member *member = STREAMS_MEMBER(link);

        if (member->state != STREAMS_STABLE || member->epoch != streams->epochs.assignment)
            return "Reconciling";
    }
    return "Stable";
}

static struct str streams_protocol_type(const struct group *group)
{
    (void)group;
    return STR_LITERAL("streams");
}

static uint32_t count_streams_members(const struct group *group)
{
    return group->streams->member_count;
}

static bool is_streams_group_empty(const struct group *group)
{
    return group->streams->member_count == 0;
}

/* Returns NULL if no subtopology reads the topic. */
static const struct subtopology *subtopology_reading(const struct streams_group *streams, struct str name)
{
    const struct topology_topic *topic =
        streams->topology == NULL ? NULL : topology_find_topic(streams->topology, name);

    return topic == NULL ? NULL : topic->reader;
}

static bool is_streams_group_subscribed(const struct group *group, struct str topic)
{
    return !is_streams_group_empty(group) && subtopology_reading(group->streams, topic) != NULL;
}

const struct metadata_configs *streams_own_settings(const struct shard *shard,
                                                    const struct streams_group *streams)
{
    return shard->image == NULL
               ? NULL
               : metadata_configs_find(shard->image, METADATA_RESOURCE_GROUP, group_id(streams->group));
}

int32_t streams_setting(const struct shard *shard, const struct streams_group *streams, enum config_id which)
{
    return group_config_get(which, group_id(streams->group), shard->image, shard->env->options);
}

/* ---- offsets ---- */

static enum kafka_error check_streams_commit(struct shard *shard, struct group *group,
                                             const struct group_caller *caller)
{
    const struct streams_member *member;

    (void)shard;
    if (group_commit_needs_no_member(group, caller))
        return KAFKA_NONE;
    member = streams_member_find(group->streams, caller->member_id);
    if (member == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    if (!caller->transactional && caller->version < VERSION_OF_COMMIT_BY_EPOCH)
        return KAFKA_UNSUPPORTED_VERSION;
    return caller->generation > member->epoch ? KAFKA_STALE_MEMBER_EPOCH : KAFKA_NONE;
}

/* A commit may race with the heartbeat that bumps the member epoch. So an older epoch may still commit for
 * the active tasks that the member has held ever since that epoch. */
static enum kafka_error check_task_commit(const struct shard *shard, const struct group *group,
                                          const struct group_caller *caller, struct str topic,
                                          int32_t partition)
{
    const struct streams_member *member = streams_member_find(group->streams, caller->member_id);
    const struct subtopology *reader;
    const struct streams_task *task;

    (void)shard;
    if (member == NULL || caller->generation == member->epoch)
        return KAFKA_NONE;
    reader = subtopology_reading(group->streams, topic);
    if (reader == NULL)
        return KAFKA_STALE_MEMBER_EPOCH;
    task = task_set_find(&member->assigned.of[TASK_ACTIVE], reader->id, partition);
    if (task == NULL)
        task = task_set_find(&member->revoking.of[TASK_ACTIVE], reader->id, partition);
    return task == NULL || caller->generation < task->epoch ? KAFKA_STALE_MEMBER_EPOCH : KAFKA_NONE;
}

static enum kafka_error check_streams_fetch(const struct group *group, const struct group_caller *caller)
{
    const struct streams_member *member;

    if (group_fetch_needs_no_member(caller))
        return KAFKA_NONE;
    member = streams_member_find(group->streams, caller->member_id);
    if (member == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    return caller->generation == member->epoch ? KAFKA_NONE : KAFKA_STALE_MEMBER_EPOCH;
}

/* ---- members ---- */

/* As in Kafka, a change in the topics gets an epoch of its own, at the next heartbeat. */
void streams_expel(struct shard *shard, struct streams_member *member)
{
    struct streams_group *streams = member->streams;

    streams_write_member_tombstones(shard, member);
    streams_member_remove(shard, member);
    group_next_epoch(streams->group, &streams->epochs);
    streams_write_group(shard, streams);
    if (group_settle_if_empty(&streams->epochs, streams->member_count))
        streams_write_assignment(shard, streams);
}

static void streams_session_expired(struct shard *shard, struct shard_timer *timer)
{
    struct streams_member *member = CONTAINER_OF(timer, struct streams_member, session);

    if (group_begin_fencing(shard, timer, member->streams->group, member->id, "no heartbeat"))
        streams_expel(shard, member);
}

static void streams_rebalance_expired(struct shard *shard, struct shard_timer *timer)
{
    struct streams_member *member = CONTAINER_OF(timer, struct streams_member, rebalance);

    if (group_begin_fencing(shard, timer, member->streams->group, member->id, "too slow to rebalance"))
        streams_expel(shard, member);
}

struct streams_member *streams_member_get(struct shard *shard, struct streams_group *streams, struct str id)
{
    struct streams_member *member = streams_member_find(streams, id);

    if (member != NULL)
        return member;
    member = streams_member_add(shard, streams, id);
    if (member == NULL)
        return NULL;
    shard_timer_init(&member->session, streams_session_expired);
    shard_timer_init(&member->rebalance, streams_rebalance_expired);
    return member;
}

void streams_start_session(struct shard *shard, struct streams_member *member)
{
    shard_timer_start(shard, &member->session,
                      streams_setting(shard, member->streams, GROUP_STREAMS_SESSION_TIMEOUT_MS));
}

/* ---- lifecycle ---- */

/* If this cannot assign the tasks, a later heartbeat does. */
static void streams_initial_delay_ended(struct shard *shard, struct shard_timer *timer)
{
    struct streams_group *streams = CONTAINER_OF(timer, struct streams_group, initial_delay);

    if (streams->member_count == 0 || !shard_is_writable(shard))
        return;
    streams_update_epoch(shard, streams, false);
    streams_assign(shard, streams);
    arena_clear(shard->scratch);
}

struct streams_group *streams_group_find(const struct shard *shard, struct str id)
{
    struct group *group = group_find(shard, id);

    return group != NULL && group->protocol == &streams_protocol ? group->streams : NULL;
}

struct streams_group *streams_group_get(struct shard *shard, struct str id)
{
    struct group *group = group_get(shard, id);

    if (group == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return NULL;
    }
    if (group->protocol == &streams_protocol)
        return group->streams;
    group_clear_members(shard, group, KAFKA_REBALANCE_IN_PROGRESS);
    group->streams = streams_group_new(shard, group);
    if (group->streams == NULL)
        return NULL;
    group->protocol = &streams_protocol;
    shard_timer_init(&group->streams->initial_delay, streams_initial_delay_ended);
    return group->streams;
}

static void streams_group_loaded(struct shard *shard, struct group *group)
{
    struct streams_group *streams = group->streams;

    /* Such an assignment is left from an earlier group with this id, and would prevent the next one. */
    if (streams->epochs.assignment > streams->epochs.group) {
        streams->epochs.group = streams->epochs.assignment;
        streams->standby_replicas = -1; /* the next heartbeat bumps the epoch */
    }
    LIST_FOR_EACH (link, &streams->members) {
        struct streams_member *member = STREAMS_MEMBER(link);

        streams->target_task_count += member_tasks_count(&member->target);
        member->needs_endpoints = true;
        streams_start_session(shard, member);
        if (member->state == STREAMS_UNREVOKED && member->epoch != STREAMS_EPOCH_LEFT_STATIC)
            shard_timer_start(shard, &member->rebalance, member->details->rebalance_timeout_ms);
    }
}

static void clear_streams_group(struct shard *shard, struct group *group, enum kafka_error error)
{
    (void)error;
    streams_group_free(shard, group->streams);
}

static void expel_streams_members(struct shard *shard, struct group *group)
{
    LIST_FOR_EACH (link, &group->streams->members)
        streams_expel(shard, CONTAINER_OF(link, struct streams_member, link));
}

const struct group_protocol streams_protocol = {
    .type = "streams",
    .reverts_to_classic = true,
    .state = streams_group_state,
    .protocol_type = streams_protocol_type,
    .is_empty = is_streams_group_empty,
    .member_count = count_streams_members,
    .is_subscribed = is_streams_group_subscribed,
    .check_commit = check_streams_commit,
    .check_commit_partition = check_task_commit,
    .check_fetch = check_streams_fetch,
    .check_offset_delete = group_allow_offset_delete,
    .offset_idle_since_ms = group_offset_idle_since_commit,
    .list_assigned = streams_list_assigned,
    .join = group_refuse_classic_join,
    .sync = group_refuse_classic_member,
    .heartbeat = group_refuse_classic_member,
    .loaded = streams_group_loaded,
    .remove_members = expel_streams_members,
    .write_tombstones = streams_write_tombstones,
    .clear = clear_streams_group,
};
