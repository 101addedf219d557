#include "broker/services/relay/relay_service.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/request/health.h"
#include "broker/services/relay/metrics_relay.h"
#include "broker/services/relay/problems.h"
#include "broker/services/relay/relay.h"
#include "broker/services/relay/scheduled_records.h"

#include <stdlib.h>

#define LASTING_US 5000000 /* the status leaves out shorter problems, such as a change of leader */

static const char *find_relay_problem(const struct api_env *api, const struct uuid *topic_id, bool is_copy)
{
    unsigned count = 0;
    struct relay_status *statuses =
        api->health->has_stalled_dir ? NULL : relay_statuses(relay_of(api), topic_id, &count);
    const char *problem = NULL;

    for (unsigned i = 0; i < count; i++) {
        if (statuses[i].is_copy == is_copy)
            problem = statuses[i].problem;
    }
    free(statuses);
    return problem;
}

static enum pst_status open_relay_service(const struct service_host *host, void **state)
{
    struct api_env *api = host->api;
    const struct internal_producer env = {api->clock, api->metadata, api->partition_table, api->peers,
                                          api->node_id};

    api->hooks.list_scheduled = scheduled_records_respond;
    api->hooks.describe_delivery = scheduled_records_describe;
    api->hooks.find_relay_problem = find_relay_problem;
    *state = relay_new(&env, host->log_env, api->control, api->quotas, api->authorizer);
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

static void report_relay_status(const struct api_env *api, const struct metadata_image *image,
                                const struct relay_status *status, struct node_health *health)
{
    struct str topic = str_of(status->topic), queue = queue_name_of_topic(topic);
    bool is_of_queue = topic_is_of_queue(image, topic, QUEUE_DELAYED);

    if (is_of_queue && relay_problem_is_refusal(status->problem)) {
        if (status->waiting != 0)
            node_problem_add(health, CHECK_QUEUE_BLOCKED,
                             "the topic of the queue %.*s refuses a delayed job: %s", STR_FORMAT(queue),
                             status->problem);
        return;
    }
    /* The checks of queues report these two cases, with the remedy for a queue. */
    if (is_of_queue &&
        (!queue_keeps_dead_letters(image, queue) || queue_links_are_stopped(image, api->authorizer, queue)))
        return;
    if (status->held_up_since_us <= clock_monotonic_us(api->clock) - LASTING_US)
        node_problem_add(health, CHECK_DELIVERY_BLOCKED, "the %s topic %s waits: %s",
                         status->is_copy ? "filtered" : "delay", status->topic,
                         status->problem != NULL
                             ? status->problem
                             : "its records are over a minute late; check the broker's load, and the quota "
                               "of the user who has set penstock.deliver.to");
}

static void find_held_up_links(const struct api_env *api, struct node_health *health)
{
    const struct metadata_image *image;
    struct relay_status *statuses;
    unsigned count;

    if (relay_of(api) == NULL || api->health->has_stalled_dir)
        return;
    if (relay_has_failed(relay_of(api)))
        node_problem_add(health, CHECK_DELIVERY_BLOCKED,
                         "the thread for delayed and filtered records cannot start: raise the limit on "
                         "threads, and restart the broker");
    statuses = relay_statuses(relay_of(api), NULL, &count);
    image = metadata_acquire(api->metadata);
    for (unsigned i = 0; i < count; i++)
        report_relay_status(api, image, &statuses[i], health);
    metadata_release(image);
    free(statuses);
}

const struct service relay_service = {
    .start[SERVICE_OPEN] = open_relay_service,
    .stop[SERVICE_STOP] = stop_relay_service,
    .stop[SERVICE_CLOSE] = close_relay_service,
    .stop[SERVICE_FREE] = free_relay_service,
    .on_metadata = relay_follow,
    .node_health = find_held_up_links,
    .metrics = write_relay_metrics,
};
