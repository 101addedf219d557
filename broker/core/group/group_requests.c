#include "broker/core/group/group_requests.h"

#include "broker/core/group/classic/classic.h"
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/metadata/queue_guard.h"
#include "broker/core/options/options.h"
#include "protocol/error_codes.h"

#include "msg/describe_groups.h"
#include "msg/group_metadata_log.h"
#include "msg/heartbeat.h"
#include "msg/join_group.h"
#include "msg/leave_group.h"
#include "msg/list_groups.h"
#include "msg/sync_group.h"

/* ---- JoinGroup ---- */

static enum kafka_error check_join_request(const struct shard *shard, const struct join_group_request *join)
{
    if (join->group_id.length == 0)
        return KAFKA_INVALID_GROUP_ID;
    if (join->session_timeout_ms < OPTION_NOW(shard->env->options, group_min_session_timeout_ms) ||
        join->session_timeout_ms > OPTION_NOW(shard->env->options, group_max_session_timeout_ms))
        return KAFKA_INVALID_SESSION_TIMEOUT;
    return KAFKA_NONE;
}

void group_join(struct shard *shard, struct shard_request *request)
{
    const struct join_group_request *join = request->body;
    struct group *group = group_find(shard, join->group_id);
    enum kafka_error error = check_join_request(shard, join);

    if (error == KAFKA_NONE && group == NULL && join->member_id.length > 0)
        error = KAFKA_UNKNOWN_MEMBER_ID; /* only a new member may create a group */
    if (error != KAFKA_NONE) {
        classic_refuse_join(shard, request, join->member_id, error);
        return;
    }
    group = group_get(shard, join->group_id);
    if (group == NULL) {
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    if (group->protocol->reverts_to_classic && group->protocol->is_empty(group)) {
        group->protocol->write_tombstones(shard, group); /* no member of the other protocol is left */
        group_clear_members(shard, group, KAFKA_NONE);
    }
    group->protocol->join(shard, group, request);
}

/* ---- SyncGroup, Heartbeat, LeaveGroup: the group must exist ---- */

#define SYNC_VERSION_PROTOCOL 5 /* from this version on, members name the protocol they expect */

void group_sync(struct shard *shard, struct shard_request *request)
{
    const struct sync_group_request *sync = request->body;
    struct group *group = group_find(shard, sync->group_id);

    if (request->version >= SYNC_VERSION_PROTOCOL &&
        (str_is_null(sync->protocol_type) || str_is_null(sync->protocol_name)))
        shard_refuse(shard, request, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    else if (sync->group_id.length == 0)
        shard_refuse(shard, request, KAFKA_INVALID_GROUP_ID);
    else if (group == NULL || group->protocol->is_empty(group))
        shard_refuse(shard, request, KAFKA_UNKNOWN_MEMBER_ID);
    else
        group->protocol->sync(shard, group, request);
}

void group_heartbeat(struct shard *shard, struct shard_request *request)
{
    const struct heartbeat_request *heartbeat = request->body;
    struct group *group = group_find(shard, heartbeat->group_id);

    if (heartbeat->group_id.length == 0)
        shard_refuse(shard, request, KAFKA_INVALID_GROUP_ID);
    else if (group == NULL)
        shard_refuse(shard, request, KAFKA_UNKNOWN_MEMBER_ID);
    else
        group->protocol->heartbeat(shard, group, request);
}

void group_leave(struct shard *shard, struct shard_request *request)
{
    const struct leave_group_request *leave = request->body;
    struct group *group = group_find(shard, leave->group_id);

    if (leave->group_id.length == 0)
        shard_refuse(shard, request, KAFKA_INVALID_GROUP_ID);
    else if (group == NULL || group->protocol->leave == NULL)
        classic_leave(shard, NULL, request);
    else
        group->protocol->leave(shard, group, request);
}

/* ---- administration ---- */

void group_describe(struct shard *shard, struct shard_request *request)
{
    const struct str *id = request->body;
    const struct group *group = group_find(shard, *id);
    struct describe_groups_response_described_group response;

    message_init(&describe_groups_response_described_group_schema, &response);
    response.group_id = *id;
    if (group != NULL && group->protocol->describe != NULL)
        group->protocol->describe(group, request->arena, &response);
    else
        response.group_state = STR_LITERAL("Dead");
    if (request->version >= 6 && str_equal_text(response.group_state, "Dead")) {
        response.error_code = KAFKA_GROUP_ID_NOT_FOUND;
        response.error_message = str_of(arena_printf(
            request->arena, group == NULL ? "Group %.*s not found." : "Group %.*s is not a classic group.",
            STR_FORMAT(*id)));
    }
    shard_respond(shard, request, &response);
}

void group_delete(struct shard *shard, struct shard_request *request)
{
    const struct str *id = request->body;
    struct group *group = group_find(shard, *id);
    bool has_only_offsets;

    if (group == NULL) {
        shard_refuse(shard, request, KAFKA_GROUP_ID_NOT_FOUND);
        return;
    }
    if (!group->protocol->is_empty(group)) {
        shard_refuse(shard, request, KAFKA_NON_EMPTY_GROUP);
        return;
    }
    if (group->protocol->has_share_state) {
        shard_respond(shard, request, id);
        return;
    }
    if (!offsets_is_empty(&group->offsets) &&
        queue_guard_progress(shard->image, PART_IS_CONSUMER_GROUP, *id) != NULL) {
        shard_refuse(shard, request, KAFKA_POLICY_VIOLATION);
        return;
    }
    if (!shard_is_writable(shard)) {
        shard_refuse(shard, request, KAFKA_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    has_only_offsets = group->classic == NULL;
    group_delete_with_offsets(shard, group);
    /* Such a group has no record to remove, but its tombstone tells this deletion from that of a topic. */
    if (has_only_offsets)
        shard_write(shard, RECORD_GROUP_METADATA, &group_metadata_key_schema,
                    &(struct group_metadata_key){.group = *id}, NULL, 0, NULL);
    shard_done(shard, request);
}

/* Ignores case, as Kafka does; an empty filter passes everything. */
static bool passes_group_filter(const struct str *filter, int32_t count, const char *text)
{
    for (int32_t i = 0; i < count; i++) {
        if (str_is_word(filter[i], text))
            return true;
    }
    return count <= 0;
}

/* Kafka's broker knows one state of streams groups under another name than its clients do. */
static bool passes_state_filter(const struct list_groups_request *list, const char *state)
{
    return passes_group_filter(list->states_filter, list->states_filter_count, state) ||
           (strcmp(state, "NotReady") == 0 &&
            passes_group_filter(list->states_filter, list->states_filter_count, "not_ready"));
}

void group_list(struct shard *shard, struct shard_request *request)
{
    const struct list_groups_request *list = request->body;
    struct list_groups_response response;
    size_t cursor = 0;
    void *value;

    message_init(&list_groups_response_schema, &response);
    response.groups =
        arena_array(request->arena, hashmap_count(group_table(shard)->groups), sizeof *response.groups);
    if (response.groups == NULL) {
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    while (hashmap_next(group_table(shard)->groups, &cursor, NULL, &value)) {
        const struct group *group = value;
        const char *state = group->protocol->state(group);

        if (passes_state_filter(list, state) &&
            passes_group_filter(list->types_filter, list->types_filter_count, group->protocol->type))
            response.groups[response.groups_count++] = (struct list_groups_response_listed_group){
                .group_id = group_id(group),
                .protocol_type = group->protocol->protocol_type(group),
                .group_state = str_of(state),
                .group_type = str_of(group->protocol->type)};
    }
    shard_respond(shard, request, &response);
}
