#include "broker/services/admin/stats/settings_health.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/server/network/broker_client.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_service.h"
#include "protocol/ops/broker_comparison.h"

#define COMPARISON_ARENA_BYTES (64u << 20)
#define COMPARISON_PAUSE_US    INT64_C(30000000)
#define REFUSED_PAUSE_US       INT64_C(3600000000) /* the other brokers log each refusal */

struct peer_comparison {
    struct compared_cluster base;
    struct request_sender sender;
    const struct api_env *api;
    const char **names;
    bool differs;
};

/* The broker asks in its own name. */
static enum kafka_error send_for_comparison(struct request_sender *sender,
                                            const struct outgoing_request *outgoing)
{
    const struct api_env *api = CONTAINER_OF(sender, struct peer_comparison, sender)->api;
    struct peer_call call = {.broker_id = outgoing->broker,
                             .api_key = outgoing->api_key,
                             .version = outgoing->version,
                             .request = outgoing->request,
                             .response = outgoing->response};

    peer_calls_run(&(struct peer_calls){api, .at = &call, .count = 1, .timeout_ms = PEER_CALL_MS},
                   outgoing->arena);
    return error_of_send(api, call.api_key, call.status);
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
        .base = {.brokers = brokers, .broker_count = count, .sender = &asking.sender},
        .sender.send = send_for_comparison,
        .api = api};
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
        admin->comparison_due_us =
            now_us + (asking.base.was_refused ? REFUSED_PAUSE_US : COMPARISON_PAUSE_US);
    return asking.differs;
}
