/* DescribeCluster, and the features that ApiVersions reports. */
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/service/service.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/api_versions.h"
#include "msg/describe_cluster.h"

#define REGISTRY_URLS_BYTES_MAX 4096u

#define ENDPOINT_BROKERS        1
#define ENDPOINT_CONTROLLERS    2

/* ApiVersions before version 4 cannot carry a feature whose minimum level is 0 (KAFKA-17011). */
#define VERSION_OF_LEVEL_0      4

static const struct {
    const char *name;
    int16_t level_min;
    int16_t level_max;
} supported_features[] = {
    {"metadata.version", METADATA_VERSION_MIN, METADATA_VERSION_MAX},
    {"group.version", 0, METADATA_GROUP_VERSION},
    {"transaction.version", 0, METADATA_TRANSACTION_VERSION},
    {"share.version", 0, METADATA_SHARE_VERSION},
    {"streams.version", 0, 1},
    /* this feature and the next exist only in a cluster, where the controllers set them */
    {"eligible.leader.replicas.version", 0, 1},
    {"kraft.version", 0, 1},
};
#define FEATURES_STANDALONE 5

/* Levels are advertised only for supported features; a metadata log that Kafka wrote may contain others. A
 * standalone broker supports all types of group regardless of what the log says. */
static int16_t find_feature_level(const struct call *call, const struct metadata_image *image,
                                  struct str name)
{
    if (!in_cluster(call->env->peers) && str_equal_text(name, "group.version"))
        return METADATA_GROUP_VERSION;
    if (!in_cluster(call->env->peers) && str_equal_text(name, "share.version") &&
        metadata_feature_level(image, name) == 0)
        return 1;
    if (!in_cluster(call->env->peers) && str_equal_text(name, "streams.version"))
        return 1;
    return metadata_feature_level(image, name);
}

void api_fill_features(struct call *call, struct api_versions_response *response)
{
    const size_t count = in_cluster(call->env->peers)
                             ? sizeof supported_features / sizeof supported_features[0]
                             : FEATURES_STANDALONE;
    const struct metadata_image *image = call_image(call);

    response->supported_features = arena_array(call->arena, count, sizeof *response->supported_features);
    response->finalized_features = arena_array(call->arena, count, sizeof *response->finalized_features);
    if (image == NULL || response->supported_features == NULL || response->finalized_features == NULL)
        return;
    for (size_t i = 0; i < count; i++) {
        struct str name = str_of(supported_features[i].name);
        int16_t level = find_feature_level(call, image, name);

        if (supported_features[i].level_min > 0 || call->version >= VERSION_OF_LEVEL_0)
            response->supported_features[response->supported_features_count++] =
                (struct api_versions_response_supported_feature_key){
                    .name = name,
                    .min_version = supported_features[i].level_min,
                    .max_version = supported_features[i].level_max};
        if (level > 0)
            response->finalized_features[response->finalized_features_count++] =
                (struct api_versions_response_finalized_feature_key){
                    .name = name, .max_version_level = level, .min_version_level = level};
    }
    response->finalized_features_epoch = metadata_seen_offset(call->env->metadata);
}

static struct str find_registry_urls(const struct call *call, struct str host)
{
    const char *kept;
    struct buf urls;

    buf_init(&urls, REGISTRY_URLS_BYTES_MAX);
    FOR_EACH_SERVICE (row, service_rows(call->env)) {
        if (row->service->registry_urls != NULL)
            row->service->registry_urls(call->env, host, &urls);
    }
    kept = urls.status == PST_OK ? arena_str_dup(call->arena, buf_view(&urls)) : NULL;
    buf_free(&urls);
    return str_of(kept == NULL ? "" : kept);
}

void api_handle_describe_cluster(struct call *call)
{
    const struct describe_cluster_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    int32_t controller;
    unsigned count;

    CALL_RESPONSE(describe_cluster_response, response);
    if (image == NULL)
        goto fail;
    if (request->endpoint_type == ENDPOINT_CONTROLLERS) {
        response.error_code = KAFKA_MISMATCHED_ENDPOINT_TYPE;
        response.error_message = STR_LITERAL("The request was sent to an endpoint of type BROKER, but we "
                                             "wanted an endpoint of type CONTROLLER");
        call_respond(call, &response);
        return;
    }
    if (request->endpoint_type != ENDPOINT_BROKERS) {
        response.error_code = KAFKA_UNSUPPORTED_ENDPOINT_TYPE;
        response.error_message =
            str_of(arena_printf(call->arena, "Unsupported endpoint type %d", request->endpoint_type));
        call_respond(call, &response);
        return;
    }
    response.cluster_id = str_of(metadata_cluster_id(call->env->metadata));
    controller = call_controller(call, image);
    if (request->include_cluster_authorized_operations)
        response.cluster_authorized_operations = call_operations(call, ACL_CLUSTER, ACL_CLUSTER_NAME);
    count = metadata_broker_count(image);
    response.brokers = arena_array(call->arena, count, sizeof *response.brokers);
    if (response.brokers == NULL)
        goto fail;
    for (unsigned i = 0; i < count; i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);
        const struct metadata_endpoint *endpoint = call_endpoint(call, broker);
        struct describe_cluster_response_broker *to;

        if ((broker->fenced && !request->include_fenced_brokers) || endpoint == NULL)
            continue;
        if (broker->id == controller)
            response.controller_id = controller; /* stays -1 if the client's listener cannot reach it */
        to = &response.brokers[response.brokers_count++];
        to->is_fenced = broker->fenced;
        to->broker_id = broker->id;
        to->host = endpoint->host;
        to->port = endpoint->port;
        to->rack = broker->rack;
        if (request->wants_registry && broker->id == call->env->node_id) {
            response.node_id = broker->id;
            response.registry_urls = find_registry_urls(call, endpoint->host);
        }
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}
