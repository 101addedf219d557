/* StreamsGroupHeartbeat, StreamsGroupTopologyDescriptionUpdate, StreamsGroupDescribe: groups that use the
 * streams protocol (KIP-1071). */
#include "broker/core/api/group/group_feature.h"
#include "broker/core/api/group/streams_creation.h"
#include "broker/core/group/streams/streams.h"
#include "broker/core/group/streams/topology.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/peer_access.h"
#include "protocol/groups/streams_tasks.h"

#include "msg/streams_group_describe.h"
#include "msg/streams_group_topology_description_update.h"

#define STATUS_STALE_TOPOLOGY 0

static void refuse_streams_heartbeat_with(struct call *call, enum kafka_error error, const char *text)
{
    CALL_RESPONSE(streams_group_heartbeat_response, response);
    response.error_code = error;
    response.error_message = str_of(text);
    call_respond(call, &response);
}

static void refuse_streams_heartbeat(struct call *call, enum kafka_error error)
{
    refuse_streams_heartbeat_with(
        call, error,
        error == KAFKA_UNSUPPORTED_VERSION
            ? "The cluster lacks the feature streams.version=1; run penstock cluster upgrade."
            : NULL);
}

/* ---- the topics of a joining member's topology ---- */

static bool authorize_topology_topic(void *call, struct str name)
{
    return call_authorize(call, ACL_DESCRIBE, ACL_TOPIC, name) == KAFKA_NONE;
}

/* Checks in Kafka's order. Fills `text` if the error has a message. */
static enum kafka_error admit_topology(struct call *call, char text[TOPOLOGY_TEXT_BYTES])
{
    const struct streams_group_heartbeat_request *request = call->request;
    enum kafka_error error = call_first_error(call, request->group_id, KAFKA_NONE);

    if (error == KAFKA_NONE)
        error = topology_check_request(request->topology, text);
    if (error != KAFKA_NONE)
        return error;
    return streams_topics_accepted(&streams_group_heartbeat_request_schema, request, authorize_topology_topic,
                                   call)
               ? KAFKA_NONE
               : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

/* ---- StreamsGroupHeartbeat ---- */

/* The call's state if the group lacks internal topics. */
struct unready_heartbeat {
    struct streams_group_heartbeat_response response;
    struct create_topics_request missing;
};

static struct str *find_status_detail(const struct streams_group_heartbeat_response *response, int8_t code)
{
    for (int32_t i = 0; i < response->status_count; i++) {
        if (response->status[i].status_code == code)
            return &response->status[i].status_detail;
    }
    return NULL;
}

static struct unready_heartbeat *copy_unready_heartbeat(struct call *call,
                                                        const struct streams_heartbeat_result *result)
{
    const struct create_topics_request missing = {.topics = (void *)(uintptr_t)result->missing_topics,
                                                  .topics_count = result->missing_topic_count};
    struct unready_heartbeat *copy = arena_alloc(call->arena, sizeof *copy);

    if (copy == NULL ||
        message_copy(&streams_group_heartbeat_response_schema, call->version, &result->response, call->arena,
                     &copy->response) != PST_OK ||
        message_copy(&create_topics_request_schema, STREAMS_CREATION_VERSION, &missing, call->arena,
                     &copy->missing) != PST_OK)
        return NULL;
    return copy;
}

/* A member with a stale topology has not asked for the group's topics, so they are not created in
 * its name. */
static void on_streams_heartbeat_result(struct call *call, const void *shard_response)
{
    const struct streams_heartbeat_result *result = shard_response;
    bool creates = result->missing_topic_count > 0 &&
                   find_status_detail(&result->response, STATUS_STALE_TOPOLOGY) == NULL;

    call->state = creates ? copy_unready_heartbeat(call, result) : NULL;
    if (call->state == NULL)
        call_prepare(call, &result->response);
}

static void create_topics_and_respond(struct call *call)
{
    const struct unready_heartbeat *unready = call->state;
    struct str *detail = find_status_detail(&unready->response, TOPOLOGY_MISSING_INTERNAL_TOPICS);
    const char *failure = streams_create_topics(call, &unready->missing);

    if (failure != NULL && detail != NULL) {
        const char *both = arena_printf(call->arena, "%.*s; %s", STR_FORMAT(*detail), failure);

        *detail = str_of(both != NULL ? both : failure);
    }
    call_respond(call, &unready->response);
}

static void on_streams_heartbeat_stored(struct call *call)
{
    if (call->state == NULL)
        call_respond_prepared(call);
    else
        call_on_loop(call, create_topics_and_respond);
}

static void send_streams_heartbeat(struct call *call)
{
    const struct streams_group_heartbeat_request *request = call->request;

    call->state = NULL;
    group_call_then(call, request->group_id, streams_heartbeat, request, on_streams_heartbeat_result,
                    refuse_streams_heartbeat, on_streams_heartbeat_stored);
}

static void send_streams_join(struct call *call)
{
    char text[TOPOLOGY_TEXT_BYTES] = "";
    enum kafka_error error = admit_topology(call, text);

    if (error == KAFKA_NONE)
        call_with_feature(call, STREAMS_FEATURE, send_streams_heartbeat);
    else
        refuse_streams_heartbeat_with(call, error, text[0] == '\0' ? NULL : text);
}

void api_handle_streams_group_heartbeat(struct call *call)
{
    const struct streams_group_heartbeat_request *request = call->request;
    enum kafka_error error = call_check_feature(call, STREAMS_FEATURE);

    if (error != KAFKA_NONE)
        refuse_streams_heartbeat(call, error);
    else if (request->topology != NULL)
        send_streams_join(call);
    else
        send_streams_heartbeat(call);
}

/* ---- StreamsGroupTopologyDescriptionUpdate ---- */

void api_handle_streams_group_topology_description_update(struct call *call)
{
    const struct streams_group_topology_description_update_request *request = call->request;
    enum kafka_error error = call_check_feature(call, STREAMS_FEATURE);

    if (error == KAFKA_NONE)
        group_call(call, request->group_id, streams_update_description, call_refuse);
    else
        call_refuse(call, error);
}

/* ---- StreamsGroupDescribe ---- */

typedef struct streams_group_describe_response_described_group described_streams_group;

static void refuse_streams_group(described_streams_group *group, struct str id, enum kafka_error error)
{
    message_init(&streams_group_describe_response_described_group_schema, group);
    group->group_id = id;
    group->error_code = error;
    if (error == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        group->error_message =
            STR_LITERAL("The described group uses topics that the client is not authorized to describe.");
}

static void streams_describe_prepare(struct call_series *series)
{
    const struct streams_group_describe_request *request = series->call->request;

    series->request.run =
        request->include_topology_description ? streams_describe_with_description : streams_describe;
    series->request.body = &request->group_ids[series->index];
    series->id = request->group_ids[series->index];
}

static void streams_describe_refused(struct call_series *series, enum kafka_error error)
{
    if (series->id.length == 0 && error != KAFKA_GROUP_AUTHORIZATION_FAILED)
        error = KAFKA_INVALID_GROUP_ID;
    refuse_streams_group(&((described_streams_group *)series->response)[series->index], series->id, error);
}

static void on_streams_describe_response(struct call_series *series, const void *response)
{
    const struct call *call = series->call;
    const struct streams_group_describe_request *request = call->request;
    described_streams_group *group = &((described_streams_group *)series->response)[series->index];

    if (!may_see_streams_group(call->env, call->principal, response))
        streams_describe_refused(series, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    else if (message_copy(&streams_group_describe_response_described_group_schema, call->version, response,
                          call->arena, group) != PST_OK)
        streams_describe_refused(series, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (request->include_authorized_operations && group->error_code == KAFKA_NONE)
        group->authorized_operations = call_operations(call, ACL_GROUP, group->group_id);
}

static void respond_streams_groups(struct call *call, described_streams_group *groups, int32_t count)
{
    CALL_RESPONSE(streams_group_describe_response, response);
    response.groups = groups;
    response.groups_count = count;
    call_respond(call, &response);
}

static void streams_describe_end(struct call_series *series)
{
    respond_streams_groups(series->call, series->response, series->count);
}

static const struct call_series_kind streams_describe_series = {.prepare = streams_describe_prepare,
                                                                .on_response = on_streams_describe_response,
                                                                .refused = streams_describe_refused,
                                                                .end = streams_describe_end};

void api_handle_streams_group_describe(struct call *call)
{
    const struct streams_group_describe_request *request = call->request;
    described_streams_group *groups =
        arena_array(call->arena, (size_t)request->group_ids_count, sizeof *groups);
    enum kafka_error error = call_check_feature(call, STREAMS_FEATURE);

    if (groups == NULL) {
        call_fail(call, "out of memory");
    } else if (error == KAFKA_NONE) {
        group_series_begin(call, &streams_describe_series, request->group_ids_count, groups);
    } else {
        for (int32_t i = 0; i < request->group_ids_count; i++)
            refuse_streams_group(&groups[i], request->group_ids[i], error);
        respond_streams_groups(call, groups, request->group_ids_count);
    }
}
