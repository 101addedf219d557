#include "broker/services/admin/metrics/metrics_queues.h"

#include "broker/core/acl/acl_authorizer.h"
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/metadata.h"
#include "broker/services/http/other_brokers.h"
#include "common/text/prometheus.h"
#include "protocol/ops/queue/status.h"

#include <stdlib.h>

struct queue_scrape {
    struct request_sender sender;
    const struct admin *admin;
    const struct metadata_image *image;
    struct str *names;
    struct queue_status *statuses;
    size_t count;
};

static enum kafka_error send_for_scrape(struct request_sender *sender,
                                        const struct outgoing_request *outgoing)
{
    const struct admin *admin = CONTAINER_OF(sender, struct queue_scrape, sender)->admin;
    int32_t broker = outgoing->broker == TO_ANY_BROKER ? admin->api->node_id : outgoing->broker;
    const struct broker_client client = http_broker_client(
        admin, broker == admin->api->node_id ? &principal_monitor : NULL, outgoing->arena, PEER_CALL_MS);

    return error_of_send(admin->api, outgoing->api_key,
                         send_to_broker(&client, broker, outgoing->api_key, outgoing->version,
                                        outgoing->request, outgoing->response));
}

static bool add_scraped_queue(void *arg, const struct metadata_topic *topic)
{
    struct queue_scrape *scrape = arg;
    struct str name = queue_listed_by_topic(scrape->image, metadata_topic_name(topic));

    if (topic->partition_count > 0 && topic->partitions[0]->leader == scrape->admin->api->node_id &&
        !str_is_null(name))
        scrape->names[scrape->count++] = name;
    return true;
}

static void write_queue_jobs(struct buf *to, struct str queue, const char *state, int64_t count)
{
    if (count == QUEUE_UNKNOWN)
        return;
    metric_name(to, "penstock_queue_jobs");
    metric_label(to, "queue", queue);
    metric_label(to, "state", str_of(state));
    metric_value(to, count);
}

static void write_scraped_queues(const struct queue_scrape *scrape, struct buf *to)
{
    metric_family(to, "penstock_queue_jobs", "gauge", "The jobs of a queue in the whole cluster, by state.");
    for (size_t i = 0; i < scrape->count; i++) {
        write_queue_jobs(to, scrape->names[i], "ready", scrape->statuses[i].ready);
        write_queue_jobs(to, scrape->names[i], "running", scrape->statuses[i].running);
        write_queue_jobs(to, scrape->names[i], "delayed", scrape->statuses[i].delayed);
        write_queue_jobs(to, scrape->names[i], "dead", scrape->statuses[i].dead);
        write_queue_jobs(to, scrape->names[i], "held", scrape->statuses[i].held);
    }
    metric_family(to, "penstock_queue_paused", "gauge", "1 if a user has paused the queue, and 0 otherwise.");
    for (size_t i = 0; i < scrape->count; i++) {
        metric_name(to, "penstock_queue_paused");
        metric_label(to, "queue", scrape->names[i]);
        metric_value(to, extra_config_number(scrape->image, EXTRA_GROUP_QUEUE_PAUSED, scrape->names[i]));
    }
    metric_family(to, "penstock_queue_oldest_job_age_seconds", "gauge",
                  "The age of the oldest job that is ready, running, held or waiting for a retry.");
    for (size_t i = 0; i < scrape->count; i++) {
        int64_t age_ms = scrape->statuses[i].oldest_age_ms;

        if (age_ms == QUEUE_UNKNOWN || age_ms > INT64_MAX / 1000)
            continue;
        metric_name(to, "penstock_queue_oldest_job_age_seconds");
        metric_label(to, "queue", scrape->names[i]);
        metric_value_seconds(to, age_ms * 1000);
    }
}

void metrics_write_queues(const struct admin *admin, struct buf *to)
{
    struct queue_scrape scrape = {
        .sender.send = send_for_scrape, .admin = admin, .image = metadata_acquire(admin->api->metadata)};
    size_t room = metadata_topic_count(scrape.image) + 1;

    scrape.names = calloc(room, sizeof *scrape.names);
    scrape.statuses = calloc(room, sizeof *scrape.statuses);
    if (scrape.names != NULL && scrape.statuses != NULL) {
        metadata_topic_each(scrape.image, add_scraped_queue, &scrape);
        queue_status_read(&scrape.sender, scrape.names, scrape.count, scrape.statuses);
        write_scraped_queues(&scrape, to);
    }
    free(scrape.names);
    free(scrape.statuses);
    metadata_release(scrape.image);
}
