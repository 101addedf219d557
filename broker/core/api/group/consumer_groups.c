/* ConsumerGroupHeartbeat, ConsumerGroupDescribe: groups that use the consumer protocol (KIP-848). */
#include "broker/core/group/consumer/consumer.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/peer_access.h"
#include "protocol/error_codes.h"

#include "msg/consumer_group_describe.h"
#include "msg/consumer_group_heartbeat.h"

/* Authorizes the topic names that a member subscribes to. Topics that match a pattern are filtered where
 * the pattern is resolved. */
static enum kafka_error authorize_subscription(const struct call *call)
{
    const struct consumer_group_heartbeat_request *request = call->request;
    enum kafka_error error = KAFKA_NONE;

    for (int32_t i = 0; i < request->subscribed_topic_names_count && error == KAFKA_NONE; i++)
        error = call_authorize(call, ACL_DESCRIBE, ACL_TOPIC, request->subscribed_topic_names[i]);
    return error;
}

void api_handle_consumer_group_heartbeat(struct call *call)
{
    const struct consumer_group_heartbeat_request *request = call->request;
    enum kafka_error error = authorize_subscription(call);

    if (error == KAFKA_NONE)
        group_call(call, request->group_id, consumer_heartbeat, call_refuse);
    else
        call_refuse(call, call_first_error(call, request->group_id, error));
}

/* ---- ConsumerGroupDescribe ---- */

typedef struct consumer_group_describe_response_described_group described_group;

static void consumer_describe_prepare(struct call_series *series)
{
    const struct consumer_group_describe_request *request = series->call->request;

    series->request.run = consumer_describe;
    series->request.body = &request->group_ids[series->index];
    series->id = request->group_ids[series->index];
}

static void consumer_describe_refused(struct call_series *series, enum kafka_error error)
{
    const struct consumer_group_describe_request *request = series->call->request;
    described_group *group = &((described_group *)series->response)[series->index];

    message_init(&consumer_group_describe_response_described_group_schema, group);
    group->group_id = request->group_ids[series->index];
    group->error_code = error;
    if (error == KAFKA_GROUP_AUTHORIZATION_FAILED)
        return;
    if (group->group_id.length == 0)
        group->error_code = KAFKA_INVALID_GROUP_ID;
    group->error_message = str_of(kafka_error_text(group->error_code));
}

static void on_consumer_describe_response(struct call_series *series, const void *response)
{
    const struct consumer_group_describe_request *request = series->call->request;
    described_group *group = &((described_group *)series->response)[series->index];

    if (message_copy(&consumer_group_describe_response_described_group_schema, series->call->version,
                     response, series->call->arena, group) != PST_OK)
        consumer_describe_refused(series, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (!may_see_group_members(series->call->env, series->call->principal,
                                    &consumer_group_describe_response_described_group_schema, group))
        consumer_describe_refused(series, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    else if (request->include_authorized_operations && group->error_code == KAFKA_NONE)
        group->authorized_operations = call_operations(series->call, ACL_GROUP, group->group_id);
}

static void describe_end(struct call_series *series)
{
    CALL_RESPONSE(consumer_group_describe_response, response);
    response.groups = series->response;
    response.groups_count = series->count;
    call_respond(series->call, &response);
}

static const struct call_series_kind describe_series = {.prepare = consumer_describe_prepare,
                                                        .on_response = on_consumer_describe_response,
                                                        .refused = consumer_describe_refused,
                                                        .end = describe_end};

void api_handle_consumer_group_describe(struct call *call)
{
    const struct consumer_group_describe_request *request = call->request;
    described_group *groups = arena_array(call->arena, (size_t)request->group_ids_count, sizeof *groups);

    if (groups == NULL)
        call_fail(call, "out of memory");
    else
        group_series_begin(call, &describe_series, request->group_ids_count, groups);
}
