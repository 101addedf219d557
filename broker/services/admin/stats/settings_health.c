#include "broker/services/admin/stats/settings_health.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/request/peer_calls.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_service.h"
#include "protocol/api.h"
#include "protocol/ops/broker_comparison.h"

#include "msg/describe_configs.h"

#define COMPARISON_ARENA_BYTES (64u << 20)
#define COMPARISON_VERSION     4 /* of DescribeConfigs */
#define COMPARISON_PAUSE_US    INT64_C(30000000)
#define REFUSED_PAUSE_US       INT64_C(3600000000) /* the other brokers log each refusal */

struct peer_comparison {
    struct compared_cluster base;
    const struct api_env *api;
    const char **names;
    bool was_refused;
    bool differs;
};

/* The results need not be in the query's order. */
static bool take_described_resource(struct peer_comparison *asking, const struct settings_query *query,
                                    const struct describe_configs_response_result *result,
                                    struct described_settings *ret)
{
    size_t at = 0;

    while (at < query->count && !str_equal_text(result->resource_name, query->names[at]))
        at++;
    if (at == query->count)
        return false;
    ret[at].error = result->error_code;
    asking->was_refused |= ret[at].error == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
                           ret[at].error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    for (int32_t i = 0; i < result->configs_count; i++)
        if (!described_settings_add(&ret[at], asking->base.arena, query, result->configs[i].name,
                                    result->configs[i].value))
            return false;
    return true;
}

static bool describe_through_peers(struct compared_cluster *base, const struct settings_query *query,
                                   struct described_settings *ret)
{
    struct peer_comparison *asking = CONTAINER_OF(base, struct peer_comparison, base);
    struct arena *arena = arena_new(COMPARISON_ARENA_BYTES);
    struct describe_configs_request request = {
        .resources = arena == NULL ? NULL : arena_array(arena, query->count, sizeof *request.resources),
        .resources_count = (int32_t)query->count};
    struct describe_configs_response response = {0};
    struct peer_call call = {.broker_id = query->broker,
                             .api_key = API_DESCRIBE_CONFIGS,
                             .version = COMPARISON_VERSION,
                             .request = &request,
                             .response = &response};
    bool is_whole;

    if (request.resources == NULL) {
        arena_free(arena);
        return false;
    }
    for (size_t i = 0; i < query->count; i++)
        request.resources[i] = (struct describe_configs_request_resource){
            .resource_type = query->is_about_broker ? METADATA_RESOURCE_BROKER : METADATA_RESOURCE_TOPIC,
            .resource_name = str_of(query->names[i]),
            .configuration_keys = query->keys,
            .configuration_keys_count = (int32_t)query->key_count};
    peer_calls_run(&(struct peer_calls){asking->api, .at = &call, .count = 1, .timeout_ms = PEER_CALL_MS},
                   arena);
    is_whole = call.status == PST_OK && response.results_count == request.resources_count;
    for (int32_t i = 0; is_whole && i < response.results_count; i++)
        is_whole = take_described_resource(asking, query, &response.results[i], ret);
    arena_free(arena);
    return is_whole;
}

static bool list_compared_topic(void *arg, const struct metadata_topic *topic)
{
    struct peer_comparison *asking = arg;
    const char *name = arena_str_dup(asking->base.arena, metadata_topic_name(topic));

    if (name != NULL)
        asking->names[asking->base.topic_count++] = name;
    return name != NULL;
}

static void note_harmful_difference(void *arg, int32_t broker, const struct broker_difference *difference)
{
    struct peer_comparison *asking = arg;

    (void)broker;
    asking->differs |= difference->kind == DIFFERENCE_HARMFUL;
}

bool do_settings_differ(const struct api_env *api, const struct metadata_image *image, const int32_t *brokers,
                        size_t count)
{
    struct peer_comparison asking = {
        .base = {.brokers = brokers, .broker_count = count, .describe = describe_through_peers}, .api = api};
    struct admin *admin = admin_of(api);
    int64_t now_us = clock_monotonic_us(api->clock);
    struct broker_comparison *comparison;

    if (now_us < admin->comparison_due_us || (asking.base.arena = arena_new(COMPARISON_ARENA_BYTES)) == NULL)
        return false;
    asking.base.topics = asking.names =
        arena_array(asking.base.arena, metadata_topic_count(image), sizeof *asking.names);
    comparison = broker_comparison_new(&asking.base);
    if (asking.names != NULL && comparison != NULL) {
        metadata_topic_each(image, list_compared_topic, &asking);
        compare_all_brokers(comparison, brokers, count, note_harmful_difference, &asking);
    }
    arena_free(asking.base.arena);
    if (!asking.differs)
        admin->comparison_due_us = now_us + (asking.was_refused ? REFUSED_PAUSE_US : COMPARISON_PAUSE_US);
    return asking.differs;
}
