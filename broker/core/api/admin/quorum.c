/* DescribeQuorum, UpdateFeatures, UnregisterBroker and UnregisterController on a standalone broker, which
 * acts as its own KRaft controller. */
#include "broker/core/request/call_access.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/describe_quorum.h"
#include "msg/unregister_broker.h"
#include "msg/unregister_controller.h"
#include "msg/update_features.h"

/* ---- DescribeQuorum ---- */

static bool describe_metadata_log(struct call *call, const struct metadata_image *image,
                                  struct describe_quorum_response_partition_data *ret)
{
    struct describe_quorum_response_replica_state *voter = arena_alloc(call->arena, sizeof *voter);
    int64_t now_ms = clock_wall_ms(call->env->clock);

    if (voter == NULL)
        return false;
    message_init(&describe_quorum_response_replica_state_schema, voter);
    voter->replica_id = call->env->node_id;
    voter->log_end_offset = metadata_image_offset(image) + 1;
    voter->last_fetch_timestamp = now_ms;
    voter->last_caught_up_timestamp = now_ms;
    ret->leader_id = call->env->node_id;
    ret->leader_epoch = metadata_image_epoch(image);
    ret->high_watermark = voter->log_end_offset;
    ret->current_voters = voter;
    ret->current_voters_count = 1;
    return true;
}

/* Lists this node, the only voter, with all its advertised endpoints. */
static bool add_nodes(struct call *call, const struct metadata_image *image,
                      struct describe_quorum_response *response)
{
    const struct metadata_broker *broker = metadata_broker_find(image, call->env->node_id);
    struct describe_quorum_response_node *node = arena_alloc_zero(call->arena, sizeof *node);
    unsigned count = broker == NULL ? 0 : broker->endpoint_count;

    if (node == NULL)
        return false;
    node->node_id = call->env->node_id;
    if (!MESSAGE_ARRAY(call->arena, node->listeners, count))
        return false;
    for (unsigned i = 0; i < count; i++) {
        node->listeners[i].name = broker->endpoints[i].name;
        node->listeners[i].host = broker->endpoints[i].host;
        node->listeners[i].port = broker->endpoints[i].port;
    }
    response->nodes = node;
    response->nodes_count = 1;
    return true;
}

void api_handle_describe_quorum(struct call *call)
{
    const struct describe_quorum_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    bool described = false;

    CALL_RESPONSE(describe_quorum_response, response);
    response.error_message = STR_LITERAL("");
    response.topics = arena_array(call->arena, (size_t)request->topics_count, sizeof *response.topics);
    if (image == NULL || response.topics == NULL)
        goto fail;
    response.topics_count = request->topics_count;
    for (int32_t i = 0; i < request->topics_count; i++) {
        const struct describe_quorum_request_topic_data *want = &request->topics[i];
        struct describe_quorum_response_topic_data *topic = &response.topics[i];

        topic->topic_name = want->topic_name;
        if (!MESSAGE_ARRAY(call->arena, topic->partitions, want->partitions_count))
            goto fail;
        for (int32_t k = 0; k < want->partitions_count; k++) {
            struct describe_quorum_response_partition_data *part = &topic->partitions[k];

            message_init(&describe_quorum_response_partition_data_schema, part);
            part->partition_index = want->partitions[k].partition_index;
            part->error_message = STR_LITERAL("");
            if (part->partition_index != 0 || !str_equal_text(want->topic_name, "__cluster_metadata")) {
                part->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
                part->error_message = STR_LITERAL("This server does not host this topic-partition.");
            } else if (!describe_metadata_log(call, image, part)) {
                goto fail;
            } else {
                described = true;
            }
        }
    }
    if (described && call->version >= 2 && !add_nodes(call, image, &response))
        goto fail;
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}

/* ---- UpdateFeatures.  Thread: control ---- */

struct feature_change {
    struct metadata_op op;
    struct call *call;
    struct update_features_response response; /* its results are sent only if the update succeeded */
};

static void respond_update_features(struct metadata_op *op)
{
    struct feature_change *change = CONTAINER_OF(op, struct feature_change, op);
    const struct update_features_request *request = change->call->request;
    struct update_features_response *response = &change->response;

    response->error_code = op->error;
    response->error_message = op->error == KAFKA_NONE ? str_null() : str_of(op->error_text);
    if (op->error == KAFKA_NONE && change->call->version < 2) {
        response->results_count = request->feature_updates_count;
        for (int32_t i = 0; i < request->feature_updates_count; i++) {
            response->results[i].feature = request->feature_updates[i].feature;
            response->results[i].error_message = STR_LITERAL("NONE");
        }
    }
    call_respond(change->call, response);
}

void api_handle_update_features(struct call *call)
{
    const struct update_features_request *request = call->request;
    size_t count = (size_t)request->feature_updates_count;
    struct metadata_feature_update *updates = arena_array(call->arena, count, sizeof *updates);
    struct feature_change *change = arena_alloc_zero(call->arena, sizeof *change);

    if (updates == NULL || change == NULL)
        goto fail;
    message_init(&update_features_response_schema, &change->response);
    change->response.results = arena_array(call->arena, count, sizeof *change->response.results);
    if (change->response.results == NULL)
        goto fail;
    for (size_t i = 0; i < count; i++) {
        const struct update_features_request_feature_update_key *want = &request->feature_updates[i];

        updates[i] =
            (struct metadata_feature_update){want->feature, want->max_version_level, want->upgrade_type};
        if (call->version == 0)
            updates[i].type =
                want->allow_downgrade ? METADATA_FEATURE_SAFE_DOWNGRADE : METADATA_FEATURE_UPGRADE;
    }
    change->op.done = respond_update_features;
    change->call = call;
    metadata_update_features(call->env->metadata, updates, (unsigned)count, request->validate_only,
                             call->arena, &change->op);
    return;

fail:
    call_fail(call, "out of memory");
}

/* ---- UnregisterBroker.  Thread: control ---- */

struct unregistration {
    struct metadata_op op;
    struct call *call;
};

static void respond_unregister_broker(struct metadata_op *op)
{
    struct call *call = CONTAINER_OF(op, struct unregistration, op)->call;

    CALL_RESPONSE(unregister_broker_response, response);
    response.error_code = op->error;
    response.error_message = op->error == KAFKA_NONE ? STR_LITERAL("") : str_of(op->error_text);
    call_respond(call, &response);
}

void api_handle_unregister_broker(struct call *call)
{
    const struct unregister_broker_request *request = call->request;
    struct unregistration *unregistration = arena_alloc_zero(call->arena, sizeof *unregistration);

    if (unregistration == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    unregistration->op.done = respond_unregister_broker;
    unregistration->call = call;
    metadata_unregister_broker(call->env->metadata, request->broker_id, call->arena, &unregistration->op);
}

/* ---- UnregisterController ---- */

/* A standalone broker is the only controller, so it refuses every id, with the errors that Kafka uses. */
void api_handle_unregister_controller(struct call *call)
{
    const struct unregister_controller_request *request = call->request;

    CALL_RESPONSE(unregister_controller_response, response);
    if (request->controller_id == call->env->node_id) {
        response.error_code = KAFKA_INVALID_REQUEST;
        response.error_message = STR_LITERAL("Controller cannot unregister itself while it is active.");
    } else {
        response.error_code = KAFKA_CONTROLLER_ID_NOT_REGISTERED;
        response.error_message = str_of(arena_printf(
            call->arena, "Controller ID %d is not currently registered.", request->controller_id));
    }
    call_respond(call, &response);
}
