/* SyncGroup, Heartbeat and LeaveGroup: the requests that a member sends between two joins. */
#include "broker/core/group/classic/classic.h"

#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include "msg/heartbeat.h"
#include "msg/leave_group.h"
#include "msg/sync_group.h"

/* ---- SyncGroup ---- */

void classic_respond_sync(struct shard *shard, const struct classic_member *member,
                          struct shard_request *request)
{
    const struct classic_group *classic = member->group->classic;
    struct sync_group_response response;

    message_init(&sync_group_response_schema, &response);
    response.protocol_type = classic->protocol_type;
    response.protocol_name = classic->protocol;
    response.assignment = classic_assignment(member);
    shard_respond(shard, request, &response);
}

static bool contradicts(struct str claimed, struct str actual)
{
    return !str_is_null(claimed) && !str_is_null(actual) && !str_equal(claimed, actual);
}

static enum kafka_error check_classic_sync(const struct classic_group *classic,
                                           const struct sync_group_request *sync)
{
    enum kafka_error error = classic_check_member(classic, sync->member_id, sync->group_instance_id);

    if (error != KAFKA_NONE)
        return error;
    if (sync->generation_id != classic->generation)
        return KAFKA_ILLEGAL_GENERATION;
    if (contradicts(sync->protocol_type, classic->protocol_type) ||
        contradicts(sync->protocol_name, classic->protocol))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    return classic->state == CLASSIC_PREPARING_REBALANCE ? KAFKA_REBALANCE_IN_PROGRESS : KAFKA_NONE;
}

/* Stores the leader's assignment, then sends it to the members. A member that the leader left out gets an
 * empty assignment. */
static void take_assignment(struct shard *shard, struct group *group, const struct sync_group_request *sync)
{
    struct classic_group *classic = group->classic;

    classic_clear_assignments(classic);
    if (!shard_is_writable(shard)) {
        classic_respond_syncs(shard, group, KAFKA_COORDINATOR_NOT_AVAILABLE);
        classic_rebalance(shard, group);
        return;
    }
    for (int32_t i = 0; i < sync->assignments_count; i++) {
        struct classic_member *member = classic_member_find(classic, sync->assignments[i].member_id);

        if (member != NULL && classic_member_assign(member, sync->assignments[i].assignment) != PST_OK) {
            shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
            return;
        }
    }
    classic_write(shard, group);
    if (shard_commit(shard)) {
        classic_set_state(shard, group, CLASSIC_STABLE);
        classic_respond_syncs(shard, group, KAFKA_NONE);
        return;
    }
    LOG_ERROR("group.assignment.too.large", "group=%s members=%u", group->id, classic->member_count);
    classic_respond_syncs(shard, group, KAFKA_UNKNOWN_SERVER_ERROR); /* the error that Kafka returns */
    classic_rebalance(shard, group);
}

void classic_sync(struct shard *shard, struct group *group, struct shard_request *request)
{
    const struct sync_group_request *sync = request->body;
    struct classic_group *classic = group->classic;
    enum kafka_error error = check_classic_sync(classic, sync);
    struct classic_member *member;

    if (error != KAFKA_NONE) {
        shard_refuse(shard, request, error);
        return;
    }
    member = classic_member_find(classic, sync->member_id);
    classic_member_owe_sync(member, false);
    if (classic->owed_syncs == 0)
        shard_timer_stop(shard, &classic->rebalance);
    if (classic->state == CLASSIC_STABLE) {
        classic_respond_sync(shard, member, request);
        return;
    }
    if (member->sync != NULL) /* resent on another connection */
        shard_refuse(shard, member->sync, KAFKA_REBALANCE_IN_PROGRESS);
    member->sync = request;
    if (classic->leader == member)
        take_assignment(shard, group, sync);
}

/* ---- Heartbeat ---- */

void classic_heartbeat(struct shard *shard, struct group *group, struct shard_request *request)
{
    const struct heartbeat_request *heartbeat = request->body;
    struct classic_group *classic = group->classic;
    enum kafka_error error =
        classic_check_member(classic, heartbeat->member_id, heartbeat->group_instance_id);
    struct heartbeat_response response;
    struct classic_member *member;

    if (error == KAFKA_NONE && heartbeat->generation_id != classic->generation)
        error = KAFKA_ILLEGAL_GENERATION;
    if (error != KAFKA_NONE) {
        shard_refuse(shard, request, error);
        return;
    }
    member = classic_member_find(classic, heartbeat->member_id);
    classic_restart_session(shard, member, member->session_timeout_ms);
    message_init(&heartbeat_response_schema, &response);
    if (classic->state == CLASSIC_PREPARING_REBALANCE)
        response.error_code = KAFKA_REBALANCE_IN_PROGRESS;
    shard_respond(shard, request, &response);
}

/* ---- LeaveGroup ---- */

#define VERSION_SEVERAL_MEMBERS 3

static enum kafka_error remove_member(struct shard *shard, struct group *group,
                                      const struct leave_group_request_member_identity *identity)
{
    struct classic_group *classic = group->classic;
    struct classic_pending *pending = classic_pending_find(classic, identity->member_id);
    struct classic_member *member;
    enum kafka_error error = KAFKA_NONE;

    if (pending != NULL) {
        shard_timer_stop(shard, &pending->expiry);
        classic_pending_remove(pending);
        return KAFKA_NONE;
    }
    if (identity->member_id.length == 0) { /* an admin client names only the instance id */
        member = classic_member_find_static(classic, identity->group_instance_id);
        error = member == NULL ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_NONE;
    } else {
        error = classic_check_member(classic, identity->member_id, identity->group_instance_id);
        member = classic_member_find(classic, identity->member_id);
    }
    if (error != KAFKA_NONE)
        return error;
    LOG_INFO("group.member.left", "group=%s member=%.*s reason=\"%.*s\"", group->id, STR_FORMAT(member->id),
             STR_FORMAT(identity->reason));
    classic_drop_member(shard, member, KAFKA_UNKNOWN_MEMBER_ID);
    return KAFKA_NONE;
}

void classic_leave(struct shard *shard, struct group *group, struct shard_request *request)
{
    const struct leave_group_request *leave = request->body;
    struct leave_group_request_member_identity one = {.member_id = leave->member_id};
    bool several = request->version >= VERSION_SEVERAL_MEMBERS;
    const struct leave_group_request_member_identity *identity = several ? leave->members : &one;
    int32_t count = several ? leave->members_count : 1;
    struct leave_group_response response;
    bool removed = false;

    message_init(&leave_group_response_schema, &response);
    response.members = arena_array(request->arena, (size_t)count, sizeof *response.members);
    if (response.members == NULL) {
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    for (int32_t i = 0; i < count; i++) {
        response.members[i].member_id = identity[i].member_id;
        response.members[i].group_instance_id = identity[i].group_instance_id;
        response.members[i].error_code = group == NULL || group->classic == NULL
                                             ? KAFKA_UNKNOWN_MEMBER_ID
                                             : remove_member(shard, group, &identity[i]);
        removed |= response.members[i].error_code == KAFKA_NONE;
    }
    if (several)
        response.members_count = count;
    else
        response.error_code = response.members[0].error_code;
    shard_respond(shard, request, &response);
    if (!removed)
        return;
    if (group->classic->state != CLASSIC_EMPTY)
        classic_rebalance(shard, group);
    classic_forget_if_unused(shard, group);
}
