#include "broker/core/server/drain_end.h"

#include "broker/core/metadata/metadata.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/drain_settings.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdio.h>

#define UNCORDON_MS 10000

static bool uncordon_is_misdirected(const void *message)
{
    const struct incremental_alter_configs_response *response = message;

    return response->responses_count > 0 && response->responses[0].error_code == KAFKA_NOT_CONTROLLER;
}

/* Thread: peers. */
static void note_uncordoned(struct peer_request *request, link_err_t error, const char *text,
                            const void *message)
{
    struct drain_end *end = CONTAINER_OF(request, struct drain_end, request);
    const struct incremental_alter_configs_response *response = message;
    int code = error == LINK_ERR_NONE && response->responses_count == 1 ? response->responses[0].error_code
                                                                        : KAFKA_UNKNOWN_SERVER_ERROR;

    if (code == KAFKA_NONE)
        LOG_INFO("cluster.uncordoned", "reason=\"the broker has started again after a drain\"");
    else
        LOG_WARN(
            "cluster.still_drained",
            "reason=\"%s\" effect=\"the broker gets no partitions\" help=\"run penstock cluster drain %s "
            "--undo --execute\"",
            error != LINK_ERR_NONE ? text : kafka_error_name(code), end->node_name);
    workers_submit(end->api->control, end->next);
}

static void remove_drain_setting(struct drain_end *end, const char *key)
{
    end->changes[end->resource.configs_count++] = (struct incremental_alter_configs_request_alterable_config){
        str_of(key), METADATA_CONFIG_DELETE, str_null()};
}

void drain_end_start(struct drain_end *end, const struct api_env *api, struct worker_job *next)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    const struct metadata_configs *own;

    *end = (struct drain_end){.api = api, .next = next};
    snprintf(end->node_name, sizeof end->node_name, "%" PRId32, api->node_id);
    end->resource = (struct incremental_alter_configs_request_alter_configs_resource){
        METADATA_RESOURCE_BROKER, str_of(end->node_name), end->changes, 0};
    own = metadata_configs_find(image, METADATA_RESOURCE_BROKER, end->resource.resource_name);
    if (!str_is_null(metadata_config_get(own, STR_LITERAL(DRAINED_KEY)))) {
        remove_drain_setting(end, DRAINED_KEY);
        if (str_equal_text(metadata_config_get(own, STR_LITERAL(CORDON_KEY)), CORDON_ALL))
            remove_drain_setting(end, CORDON_KEY);
    }
    metadata_release(image);
    if (end->resource.configs_count == 0) {
        next->run(next);
        return;
    }
    end->body = (struct incremental_alter_configs_request){.resources = &end->resource, .resources_count = 1};
    end->request = (struct peer_request){.api_key = API_INCREMENTAL_ALTER_CONFIGS,
                                         .version_min = 1,
                                         .version_max = 1,
                                         .body = &end->body,
                                         .timeout_ms = UNCORDON_MS,
                                         .is_misdirected = uncordon_is_misdirected,
                                         .on_response = note_uncordoned};
    peers_send_to_controller(api->peers, CONNECTION_OTHERS, &end->request);
}
