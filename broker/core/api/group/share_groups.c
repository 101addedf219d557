/* ShareGroupHeartbeat, ShareGroupDescribe: the members of share groups (KIP-932). */
#include "broker/core/api/group/group_feature.h"
#include "broker/core/api/group/share_change_run.h"
#include "broker/core/api/group/share_check_run.h"
#include "broker/core/group/share/share.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/peer_access.h"
#include "protocol/error_codes.h"

#include "msg/share_group_describe.h"
#include "msg/share_group_heartbeat.h"

/* ---- ShareGroupHeartbeat ---- */

static void prepare_share_refusal(struct call *call, enum kafka_error error)
{
    CALL_RESPONSE(share_group_heartbeat_response, response);
    response.error_code = error;
    call_prepare(call, &response);
}

static void share_heartbeat_prepare(struct call_series *series)
{
    const struct share_heartbeat *heartbeat = series->response;

    series->request.run = share_group_heartbeat;
    series->request.body = heartbeat;
    series->id = heartbeat->request->group_id;
}

static void on_share_heartbeat_response(struct call_series *series, const void *response)
{
    call_prepare(series->call, response);
}

static void share_heartbeat_refused(struct call_series *series, enum kafka_error error)
{
    prepare_share_refusal(series->call, error);
}

static void share_heartbeat_end(struct call_series *series)
{
    const struct share_heartbeat *heartbeat = series->response;

    if (heartbeat->needs_state)
        share_change_initialize(series->call->env, heartbeat->request->group_id);
    else if (heartbeat->needs_check)
        share_check_start(series->call->env, heartbeat->request->group_id);
    call_respond_prepared(series->call);
}

static void send_share_heartbeat(struct call *call)
{
    static const struct call_series_kind kind = {.prepare = share_heartbeat_prepare,
                                                 .on_response = on_share_heartbeat_response,
                                                 .refused = share_heartbeat_refused,
                                                 .end = share_heartbeat_end};
    struct share_heartbeat *heartbeat = arena_alloc_zero(call->arena, sizeof *heartbeat);

    if (heartbeat == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    heartbeat->request = call->request;
    group_series_begin(call, &kind, 1, heartbeat);
}

void api_handle_share_group_heartbeat(struct call *call)
{
    const struct share_group_heartbeat_request *request = call->request;
    enum kafka_error error = call_check_feature(call, SHARE_FEATURE);

    if (error == KAFKA_NONE)
        error = call_authorize(call, call->row->operation, ACL_GROUP, request->group_id);
    for (int32_t i = 0; i < request->subscribed_topic_names_count && error == KAFKA_NONE; i++)
        error = call_authorize(call, ACL_DESCRIBE, ACL_TOPIC, request->subscribed_topic_names[i]);
    if (error != KAFKA_NONE) {
        prepare_share_refusal(call, error);
        call_respond_prepared(call);
    } else if (request->member_epoch == SHARE_EPOCH_JOIN) {
        call_with_feature(call, SHARE_FEATURE, send_share_heartbeat);
    } else {
        send_share_heartbeat(call);
    }
}

/* ---- ShareGroupDescribe ---- */

typedef struct share_group_describe_response_described_group described_group;

static void set_share_group_error(const struct call *call, described_group *groups, int32_t index,
                                  enum kafka_error error)
{
    const struct share_group_describe_request *request = call->request;

    message_init(&share_group_describe_response_described_group_schema, &groups[index]);
    groups[index].group_id = request->group_ids[index];
    groups[index].error_code = error;
}

static void share_describe_prepare(struct call_series *series)
{
    const struct share_group_describe_request *request = series->call->request;

    series->request.run = share_group_describe;
    series->request.body = &request->group_ids[series->index];
    series->id = request->group_ids[series->index];
}

static void share_describe_refused(struct call_series *series, enum kafka_error error)
{
    if (series->id.length == 0 && error != KAFKA_GROUP_AUTHORIZATION_FAILED)
        error = KAFKA_INVALID_GROUP_ID;
    set_share_group_error(series->call, series->response, series->index, error);
}

static void on_share_describe_response(struct call_series *series, const void *response)
{
    const struct share_group_describe_request *request = series->call->request;
    described_group *group = &((described_group *)series->response)[series->index];

    if (message_copy(&share_group_describe_response_described_group_schema, series->call->version, response,
                     series->call->arena, group) != PST_OK)
        share_describe_refused(series, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (!may_see_group_members(series->call->env, series->call->principal,
                                    &share_group_describe_response_described_group_schema, group))
        share_describe_refused(series, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    else if (request->include_authorized_operations && group->error_code == KAFKA_NONE)
        group->authorized_operations = call_operations(series->call, ACL_GROUP, group->group_id);
}

static void respond_share_groups(struct call *call, described_group *groups)
{
    const struct share_group_describe_request *request = call->request;

    CALL_RESPONSE(share_group_describe_response, response);
    response.groups = groups;
    response.groups_count = request->group_ids_count;
    call_respond(call, &response);
}

static void share_describe_end(struct call_series *series)
{
    respond_share_groups(series->call, series->response);
}

void api_handle_share_group_describe(struct call *call)
{
    static const struct call_series_kind kind = {.prepare = share_describe_prepare,
                                                 .on_response = on_share_describe_response,
                                                 .refused = share_describe_refused,
                                                 .end = share_describe_end};
    const struct share_group_describe_request *request = call->request;
    described_group *groups = arena_array(call->arena, (size_t)request->group_ids_count, sizeof *groups);
    enum kafka_error error = call_check_feature(call, SHARE_FEATURE);

    if (groups == NULL) {
        call_fail(call, "out of memory");
    } else if (error == KAFKA_NONE) {
        group_series_begin(call, &kind, request->group_ids_count, groups);
    } else {
        for (int32_t i = 0; i < request->group_ids_count; i++)
            set_share_group_error(call, groups, i, error);
        respond_share_groups(call, groups);
    }
}
