#include "broker/core/group/streams/streams_check.h"

static enum kafka_error heartbeat_error(struct checked_heartbeat *heartbeat, enum kafka_error error,
                                        const char *message)
{
    heartbeat->message = message;
    return error;
}

/* ---- the request alone; the first two return the message for INVALID_REQUEST, or NULL ---- */

static const char *validate_streams_join(const struct streams_group_heartbeat_request *body)
{
    if (body->rebalance_timeout_ms == -1)
        return "a joining member must provide a rebalance timeout";
    if (body->active_tasks_count != 0 || body->standby_tasks_count != 0 || body->warmup_tasks_count > 0)
        return "a joining member must send empty lists of tasks";
    return body->topology == NULL ? "a joining member must provide its topology" : NULL;
}

static const char *validate_streams_heartbeat(const struct streams_group_heartbeat_request *body)
{
    bool has_tasks = body->active_tasks_count >= 0;

    if (group_id_is_blank(body->member_id) || group_id_is_blank(body->group_id) ||
        group_id_is_blank(body->instance_id) || group_id_is_blank(body->rack_id))
        return "member, group, instance and rack ids must not be empty";
    if (body->member_epoch < STREAMS_EPOCH_LEFT_STATIC)
        return "the member epoch is below -2";
    if (body->member_epoch == STREAMS_EPOCH_LEFT_STATIC && str_is_null(body->instance_id))
        return "member epoch -2 needs an instance id";
    if (has_tasks != (body->standby_tasks_count >= 0) || has_tasks != (body->warmup_tasks_count >= 0))
        return "a member must send all three lists of tasks, or none";
    if (body->member_epoch == STREAMS_EPOCH_JOIN)
        return validate_streams_join(body);
    return body->topology != NULL ? "only a joining member may send a topology" : NULL;
}

static enum kafka_error read_sent_topology(struct checked_heartbeat *heartbeat)
{
    char message[TOPOLOGY_TEXT_BYTES];
    enum kafka_error error = topology_of_request(heartbeat->body->topology, &heartbeat->topology, message);

    if (error != KAFKA_NONE)
        heartbeat->message = arena_str_dup(heartbeat->shard->scratch, str_of(message));
    return error;
}

static size_t count_sent_tasks(const struct streams_group_heartbeat_request_task_ids *tasks, int32_t count)
{
    size_t total = 0;

    for (int32_t i = 0; i < count; i++)
        total += (size_t)tasks[i].partitions_count;
    return total;
}

static enum kafka_error read_reported_tasks(struct checked_heartbeat *heartbeat)
{
    const struct streams_group_heartbeat_request *body = heartbeat->body;
    struct arena *arena = heartbeat->shard->scratch;

    if (reported_tasks(heartbeat) == NULL)
        return KAFKA_NONE;
    if (count_sent_tasks(body->active_tasks, body->active_tasks_count) +
            count_sent_tasks(body->standby_tasks, body->standby_tasks_count) >
        TOPOLOGY_TASKS_MAX)
        return heartbeat_error(heartbeat, KAFKA_INVALID_REQUEST,
                               "the member reports more tasks than a topology may have");
    if (!TASK_SET_OF_FIELD(body->active_tasks, arena, &heartbeat->owned.of[TASK_ACTIVE]) ||
        !TASK_SET_OF_FIELD(body->standby_tasks, arena, &heartbeat->owned.of[TASK_STANDBY]))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    return KAFKA_NONE;
}

static enum kafka_error read_reported_offsets(struct checked_heartbeat *heartbeat)
{
    const struct streams_group_heartbeat_request *body = heartbeat->body;
    struct arena *arena = heartbeat->shard->scratch;
    enum pst_status status;

    if (body->task_offsets_count > TOPOLOGY_TASKS_MAX || body->task_end_offsets_count > TOPOLOGY_TASKS_MAX)
        return heartbeat_error(heartbeat, KAFKA_INVALID_REQUEST,
                               "the member reports offsets of more tasks than a topology may have");
    status = task_offsets_of_request(body->task_offsets, body->task_offsets_count, arena,
                                     &heartbeat->offsets[OFFSETS_APPLIED]);
    if (status == PST_OK)
        status = task_offsets_of_request(body->task_end_offsets, body->task_end_offsets_count, arena,
                                         &heartbeat->offsets[OFFSETS_END]);
    if (status == PST_INVALID)
        return heartbeat_error(heartbeat, KAFKA_INVALID_REQUEST,
                               "the member reports two offsets for one task");
    return status == PST_OK ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

/* ---- a joining member ---- */

/* The member that has the instance id may join again, because the response to its join may have been lost. */
static enum kafka_error check_static_join(struct checked_heartbeat *heartbeat)
{
    struct streams_member *holder =
        streams_member_find_static(heartbeat->streams, heartbeat->body->instance_id);

    if (holder == NULL)
        return KAFKA_NONE;
    heartbeat->takes_over = holder->epoch == STREAMS_EPOCH_LEFT_STATIC;
    if (holder == heartbeat->member)
        return KAFKA_NONE;
    if (!heartbeat->takes_over)
        return heartbeat_error(
            heartbeat, KAFKA_UNRELEASED_INSTANCE_ID,
            "another member has this group.instance.id: stop it, or wait until its session has timed out");
    if (heartbeat->member != NULL)
        return heartbeat_error(heartbeat, KAFKA_INVALID_REQUEST,
                               "the member id and the instance id belong to different members");
    heartbeat->member = holder;
    return KAFKA_NONE;
}

static enum kafka_error check_new_streams_group(struct checked_heartbeat *heartbeat)
{
    const struct group *group = group_find(heartbeat->shard, heartbeat->body->group_id);

    if (group != NULL && group->protocol != group_table(heartbeat->shard)->default_protocol)
        return heartbeat_error(
            heartbeat, KAFKA_GROUP_ID_NOT_FOUND,
            "this group is not a streams group: choose another application.id, or delete the group first");
    if (group != NULL && !group->protocol->is_empty(group))
        return heartbeat_error(
            heartbeat, KAFKA_GROUP_ID_NOT_FOUND,
            "this group is not a streams group: stop its classic members, and wait until it is empty");
    if (!streams_memory_allows(NULL, heartbeat->request->principal, STREAMS_NEW_GROUP,
                               (int64_t)arena_used_bytes(heartbeat->topology->memory)))
        return heartbeat_error(heartbeat, KAFKA_GROUP_MAX_SIZE_REACHED, STREAMS_MEMORY_TEXT);
    return KAFKA_NONE;
}

static enum kafka_error check_streams_join(struct checked_heartbeat *heartbeat)
{
    const struct streams_group *streams = heartbeat->streams;
    enum kafka_error error = read_sent_topology(heartbeat);

    if (error != KAFKA_NONE)
        return error;
    if (streams == NULL)
        return check_new_streams_group(heartbeat);
    error = str_is_null(heartbeat->body->instance_id) ? KAFKA_NONE : check_static_join(heartbeat);
    if (error != KAFKA_NONE)
        return error;
    if (heartbeat->member == NULL &&
        streams->member_count >= OPTION_NOW(heartbeat->shard->env->options, group_streams_max_size))
        return heartbeat_error(heartbeat, KAFKA_GROUP_MAX_SIZE_REACHED,
                               "the streams group is full: raise group.streams.max.size on the brokers");
    if (streams->topology != NULL && heartbeat->topology->record.epoch >= streams->topology->record.epoch &&
        !topology_equal(heartbeat->topology, streams->topology))
        return heartbeat_error(
            heartbeat, KAFKA_INVALID_REQUEST,
            "the topology of a streams group cannot change: choose another application.id, or stop the "
            "application and start it with group.protocol=classic, which keeps its offsets");
    return KAFKA_NONE;
}

/* ---- a member that has joined ---- */

/* If the response with the new epoch was lost, the member sends the previous epoch again. That is valid
 * unless it claims tasks that it was not assigned. */
static bool is_streams_epoch_valid(const struct checked_heartbeat *heartbeat)
{
    const struct streams_member *member = heartbeat->member;
    const struct member_tasks *owned = reported_tasks(heartbeat);
    int32_t epoch = heartbeat->body->member_epoch;

    if (epoch >= member->epoch)
        return epoch == member->epoch;
    return epoch == member->previous_epoch && owned != NULL &&
           count_sent_tasks(heartbeat->body->warmup_tasks, heartbeat->body->warmup_tasks_count) == 0 &&
           task_set_within(&owned->of[TASK_ACTIVE], &member->assigned.of[TASK_ACTIVE]) &&
           task_set_within(&owned->of[TASK_STANDBY], &member->assigned.of[TASK_STANDBY]);
}

static enum kafka_error check_streams_member(struct checked_heartbeat *heartbeat)
{
    enum kafka_error error;

    if (heartbeat->streams == NULL)
        return heartbeat_error(heartbeat, KAFKA_GROUP_ID_NOT_FOUND, "there is no such streams group");
    if (!str_is_null(heartbeat->body->instance_id))
        heartbeat->member = streams_member_find_static(heartbeat->streams, heartbeat->body->instance_id);
    if (heartbeat->member == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    if (!str_equal(heartbeat->member->id, heartbeat->body->member_id))
        return KAFKA_FENCED_INSTANCE_ID;
    if (heartbeat_leaves(heartbeat->body))
        return KAFKA_NONE;
    error = read_reported_tasks(heartbeat);
    /* A fenced member joins again, and so brings a missing topology. */
    if (error == KAFKA_NONE && (heartbeat->streams->topology == NULL || !is_streams_epoch_valid(heartbeat)))
        return KAFKA_FENCED_MEMBER_EPOCH;
    return error;
}

/* ---- both ---- */

static bool topology_has_tasks(const struct topology *topology,
                               const struct streams_group_heartbeat_request_task_ids *tasks, int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        const struct subtopology *subtopology = topology_find_subtopology(topology, tasks[i].subtopology_id);

        if (subtopology == NULL)
            return false;
        for (int32_t k = 0; k < tasks[i].partitions_count; k++)
            if (tasks[i].partitions[k] < 0 || tasks[i].partitions[k] >= subtopology->task_count)
                return false;
    }
    return true;
}

static enum kafka_error check_against_topology(struct checked_heartbeat *heartbeat)
{
    const struct streams_group_heartbeat_request *body = heartbeat->body;
    const struct topology *topology = heartbeat->streams == NULL ? NULL : heartbeat->streams->topology;

    if (heartbeat->shard->image == NULL) /* all topics would seem to be missing */
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (topology == NULL)
        return KAFKA_NONE;
    streams_group_configure(heartbeat->shard, heartbeat->streams);
    if (topology->status == TOPOLOGY_INVALID)
        return heartbeat_error(heartbeat, KAFKA_STREAMS_INVALID_TOPOLOGY, topology->detail);
    if (topology->status == TOPOLOGY_READY &&
        (!topology_has_tasks(topology, body->active_tasks, body->active_tasks_count) ||
         !topology_has_tasks(topology, body->standby_tasks, body->standby_tasks_count) ||
         !topology_has_tasks(topology, body->warmup_tasks, body->warmup_tasks_count)))
        return heartbeat_error(heartbeat, KAFKA_INVALID_REQUEST,
                               "the member reports a task that the topology does not have");
    return KAFKA_NONE;
}

static enum kafka_error check_member_details(struct checked_heartbeat *heartbeat)
{
    const member_details *before =
        heartbeat->member == NULL ? &member_details_blank : heartbeat->member->details;
    member_details *details = &heartbeat->details;
    enum pst_status status;
    size_t bytes;

    *details = *before;
    details->client_id = heartbeat->request->client_id;
    details->client_host = heartbeat->request->client_host;
    status = member_details_update(details, heartbeat->body, heartbeat->shard->scratch);
    if (status == PST_INVALID)
        return heartbeat_error(heartbeat, KAFKA_INVALID_REQUEST, "two client tags have the same key");
    if (status == PST_OK && !heartbeat->takes_over && member_details_equal(details, before))
        return KAFKA_NONE;
    heartbeat->details_changed = true;
    bytes = member_details_bytes(details);
    if (status != PST_OK || bytes + heartbeat->body->member_id.length > MEMBER_DETAILS_BYTES_MAX)
        return heartbeat_error(
            heartbeat, KAFKA_INVALID_REQUEST,
            "the member's ids, endpoint and client tags need more than 16 KiB: shorten them");
    if ((heartbeat->member == NULL || bytes > member_details_bytes(before)) &&
        !streams_memory_allows(heartbeat->streams == NULL ? NULL : &heartbeat->streams->charge,
                               heartbeat->request->principal, STREAMS_NEW_WORK, (int64_t)bytes))
        return heartbeat_error(heartbeat, KAFKA_GROUP_MAX_SIZE_REACHED, STREAMS_MEMORY_TEXT);
    return KAFKA_NONE;
}

enum kafka_error streams_check_heartbeat(struct checked_heartbeat *heartbeat)
{
    const struct streams_group_heartbeat_request *body = heartbeat->body;
    enum kafka_error error;

    heartbeat->message = validate_streams_heartbeat(body);
    if (heartbeat->message != NULL)
        return KAFKA_INVALID_REQUEST;
    heartbeat->streams = streams_group_find(heartbeat->shard, body->group_id);
    if (heartbeat->streams != NULL)
        heartbeat->member = streams_member_find(heartbeat->streams, body->member_id);
    error = body->member_epoch == STREAMS_EPOCH_JOIN ? check_streams_join(heartbeat)
                                                     : check_streams_member(heartbeat);
    if (error != KAFKA_NONE || heartbeat_leaves(body))
        return error;
    error = check_against_topology(heartbeat);
    if (error == KAFKA_NONE)
        error = read_reported_offsets(heartbeat);
    return error != KAFKA_NONE ? error : check_member_details(heartbeat);
}
