/* JoinGroup, SyncGroup, Heartbeat, LeaveGroup. The handlers pass the request to the coordinator, and build
 * the response themselves only for errors. */
#include "broker/core/group/group_requests.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/security/audit.h"
#include "protocol/access/redrive_group.h"
#include "protocol/error_codes.h"

#include "msg/heartbeat.h"
#include "msg/join_group.h"
#include "msg/leave_group.h"
#include "msg/sync_group.h"

static void refuse_join(struct call *call, enum kafka_error error)
{
    const struct join_group_request *request = call->request;

    CALL_RESPONSE(join_group_response, response);
    response.error_code = error;
    if (error != KAFKA_GROUP_AUTHORIZATION_FAILED)
        response.member_id = request->member_id;
    if (call->version >= JOIN_VERSION_NULL_PROTOCOL)
        response.protocol_name = str_null();
    call_respond(call, &response);
}

/* A redrive or a discard consists of ordinary requests. Each run joins the group of its progress first.
 * Returns false if the run cannot be recorded. */
static bool audit_redrive(const struct call *call, const struct join_group_request *request)
{
    struct audit_text letters_text, topic_text, action_text;
    struct str letters, topic;

    if (!redrive_group_parse(request->group_id, &letters, &topic) ||
        !call_may(call, ACL_READ, ACL_GROUP, request->group_id))
        return true;
    if (audit_is_blocked())
        return false;
    audit_change(
        call->principal, "queue.redrive", "action=\"%s\" topic=\"%s\" dead_letter_topic=\"%s\"",
        audit_escape(request->reason.length > 0 ? request->reason : STR_LITERAL("unknown"), &action_text),
        audit_escape(topic, &topic_text), audit_escape(letters, &letters_text));
    return true;
}

void api_handle_join_group(struct call *call)
{
    const struct join_group_request *request = call->request;

    if (audit_redrive(call, request))
        group_call(call, request->group_id, group_join, refuse_join);
    else
        refuse_join(call, KAFKA_BROKER_NOT_AVAILABLE);
}

void api_handle_sync_group(struct call *call)
{
    const struct sync_group_request *request = call->request;

    group_call(call, request->group_id, group_sync, call_refuse);
}

/* While the group is being loaded the member may well exist, so its heartbeat succeeds. */
static void refuse_classic_heartbeat(struct call *call, enum kafka_error error)
{
    CALL_RESPONSE(heartbeat_response, response);
    response.error_code = error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ? KAFKA_NONE : error;
    call_respond(call, &response);
}

void api_handle_heartbeat(struct call *call)
{
    const struct heartbeat_request *request = call->request;

    group_call(call, request->group_id, group_heartbeat, refuse_classic_heartbeat);
}

void api_handle_leave_group(struct call *call)
{
    const struct leave_group_request *request = call->request;

    group_call(call, request->group_id, group_leave, call_refuse);
}
