#include "broker/services/relay/relay_service.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/request/health.h"
#include "broker/services/relay/metrics_relay.h"
#include "broker/services/relay/problems.h"
#include "broker/services/relay/relay.h"
#include "broker/services/relay/scheduled_records.h"

#include <stdlib.h>

static enum pst_status open_relay_service(const struct service_host *host, void **state)
{
    struct api_env *api = host->api;
    const struct internal_producer env = {api->clock, api->metadata, api->partition_table, api->peers,
                                          api->node_id};

    api->hooks.list_scheduled = scheduled_records_respond;
    api->hooks.describe_delivery = scheduled_records_describe;
    *state = relay_new(&env, host->log_env, api->quotas, api->authorizer);
    return *state == NULL ? PST_NOMEM : PST_OK;
}

static void stop_relay_service(void *state)
{
    relay_stop(state);
}

static void close_relay_service(void *state)
{
    relay_drain(state);
}

static void free_relay_service(void *state)
{
    relay_free(state);
}

/* A stalled disk can block the relay while it holds the lock of these figures. */
static void write_relay_metrics(const struct api_env *api, struct buf *to)
{
    if (!api->health->has_stalled_dir)
        metrics_write_relay(api, to);
}

/* The other problems of a delivery end by themselves, or have a check of their own. */
static void find_refused_delayed_jobs(const struct api_env *api, struct node_health *health)
{
    const struct metadata_image *image;
    struct relay_status *statuses;
    unsigned count;

    if (relay_of(api) == NULL || api->health->has_stalled_dir)
        return;
    statuses = relay_statuses(relay_of(api), NULL, &count);
    image = metadata_acquire(api->metadata);
    for (unsigned i = 0; i < count; i++) {
        struct str topic = str_of(statuses[i].topic), queue = queue_name_of_topic(topic);

        if (relay_problem_is_refusal(statuses[i].problem) && statuses[i].waiting != 0 &&
            topic_is_of_queue(image, topic, QUEUE_DELAYED))
            node_problem_add(health, CHECK_QUEUE_BLOCKED,
                             "the topic of the queue %.*s refuses a delayed job: %s", STR_FORMAT(queue),
                             statuses[i].problem);
    }
    metadata_release(image);
    free(statuses);
}

const struct service relay_service = {
    .start[SERVICE_OPEN] = open_relay_service,
    .stop[SERVICE_STOP] = stop_relay_service,
    .stop[SERVICE_CLOSE] = close_relay_service,
    .stop[SERVICE_FREE] = free_relay_service,
    .on_metadata = relay_follow,
    .node_health = find_refused_delayed_jobs,
    .metrics = write_relay_metrics,
};
