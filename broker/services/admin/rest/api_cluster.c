#include "broker/services/admin/rest/api_cluster.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/listeners.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/stats/remote_logs.h"
#include "broker/services/admin/stats/replica_facts.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/describe_quorum.h"

#include <stdlib.h>

#define QUORUM_VERSION    2
#define QUORUM_TIMEOUT_MS 2000
#define SILENT_MS         10000 /* a controller that has not fetched for this long counts as missing */

/* ---- brokers ---- */

/* Totals for a broker that is registered or has replicas. */
struct broker_sums {
    int32_t id;
    int64_t leader_count;
    int64_t replicas;
};

struct cluster_sums {
    struct http_call *call;
    struct broker_sums *brokers;
    unsigned broker_count;
    unsigned broker_capacity;
    int64_t partitions;
    int64_t under_replicated;
    int64_t leaderless;
    int64_t reassigned;
    bool failed;
};

/* Returns NULL if out of memory. */
static struct broker_sums *sums_of_broker(struct cluster_sums *sums, int32_t id)
{
    for (unsigned i = 0; i < sums->broker_count; i++) {
        if (sums->brokers[i].id == id)
            return &sums->brokers[i];
    }
    if (sums->broker_count == sums->broker_capacity) {
        unsigned capacity = 2 * sums->broker_capacity + 16;
        struct broker_sums *more = arena_array(sums->call->arena, capacity, sizeof *more);

        if (more == NULL)
            return NULL;
        if (sums->broker_count > 0)
            memcpy(more, sums->brokers, sums->broker_count * sizeof *more);
        sums->brokers = more;
        sums->broker_capacity = capacity;
    }
    sums->brokers[sums->broker_count] = (struct broker_sums){.id = id};
    return &sums->brokers[sums->broker_count++];
}

static bool add_partitions(void *arg, const struct metadata_topic *topic)
{
    struct cluster_sums *sums = arg;

    sums->partitions += topic->partition_count;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *partition = topic->partitions[i];

        if (partition->leader == METADATA_NO_LEADER)
            sums->leaderless++;
        sums->under_replicated += partition_is_under_replicated(partition);
        sums->reassigned += partition_is_reassigned(partition);
        for (int32_t k = 0; k < partition->replica_count; k++) {
            struct broker_sums *broker = sums_of_broker(sums, partition->replicas[k]);

            if (broker == NULL) {
                sums->failed = true;
                return false;
            }
            broker->replicas++;
            if (partition->replicas[k] == partition->leader)
                broker->leader_count++;
        }
    }
    return true;
}

static void add_log_bytes(struct partition *partition, void *arg)
{
    int64_t *bytes = arg;
    struct log_summary log;

    if (partition_summarize_log(partition, &log))
        *bytes += log.size_bytes;
}

/* Returns the size of this broker's logs. */
static int64_t own_bytes(const struct api_env *api)
{
    int64_t bytes = 0;

    partition_table_each(api->partition_table, add_log_bytes, &bytes);
    return bytes;
}

static const char *broker_state(const struct metadata_broker *broker)
{
    if (broker == NULL)
        return "missing";
    if (broker->fenced)
        return "fenced";
    return broker->shutting_down ? "leaving" : "online";
}

/* Returns the inter-broker address, or else the first endpoint, since a standalone broker has no
 * inter-broker listener. */
static struct str broker_address(const struct http_call *call, const struct metadata_broker *broker)
{
    const struct metadata_endpoint *endpoint;

    if (broker == NULL || broker->endpoint_count == 0)
        return str_null();
    endpoint =
        metadata_broker_endpoint(broker, str_of(listeners_inter_broker_name(call->admin->api->options)));
    if (endpoint == NULL)
        endpoint = &broker->endpoints[0];
    return str_of(arena_printf(call->arena, "%.*s:%u", STR_FORMAT(endpoint->host), endpoint->port));
}

static void put_broker_sums(struct http_call *call, const struct metadata_image *image,
                            const struct broker_sums *sums, int64_t bytes)
{
    const struct metadata_broker *broker = metadata_broker_find(image, sums->id);
    struct buf *to = &call->response_body;

    json_open(to, NULL, '{');
    json_put_number(to, "id", sums->id);
    json_put_text(to, "state", str_of(broker_state(broker)));
    json_put_text(to, "address", broker_address(call, broker));
    json_put_text(to, "rack", broker == NULL ? str_null() : broker->rack);
    json_put_number(to, "leads", sums->leader_count);
    json_put_number(to, "replicas", sums->replicas);
    json_put_known(to, "bytes", bytes);
    json_close(to, '}');
}

static int compare_broker_ids(const void *a, const void *b)
{
    const struct broker_sums *one = a;
    const struct broker_sums *other = b;

    return (one->id > other->id) - (one->id < other->id);
}

static bool is_other_live_broker(const struct api_env *api, const struct metadata_image *image, int32_t id)
{
    const struct metadata_broker *broker = metadata_broker_find(image, id);

    return id != api->node_id && broker != NULL && !broker->fenced;
}

static void put_brokers_with_sizes(const struct cluster_sums *sums, const struct metadata_image *image)
{
    const struct api_env *api = sums->call->admin->api;
    int32_t *ids = arena_array(sums->call->arena, sums->broker_count, sizeof *ids);
    int64_t *sizes = arena_array(sums->call->arena, sums->broker_count, sizeof *sizes);
    size_t count = 0, next = 0;

    for (unsigned i = 0; i < sums->broker_count && ids != NULL && sizes != NULL; i++) {
        if (is_other_live_broker(api, image, sums->brokers[i].id))
            ids[count++] = sums->brokers[i].id;
    }
    remote_broker_bytes(api, sums->call->principal, sums->call->arena, ids, count, sizes);
    for (unsigned i = 0; i < sums->broker_count; i++) {
        int64_t bytes = sums->brokers[i].id == api->node_id ? own_bytes(api) : -1;

        if (next < count && ids[next] == sums->brokers[i].id)
            bytes = sizes[next++];
        put_broker_sums(sums->call, image, &sums->brokers[i], bytes);
    }
}

void handle_get_cluster(struct http_call *call)
{
    const struct api_env *api = call->admin->api;
    struct cluster_sums sums = {.call = call};
    struct buf *to = &call->response_body;
    const struct metadata_image *image;

    if (!api_require_cluster(call, ACL_DESCRIBE))
        return;
    image = api_image(call);
    if (image == NULL)
        return;
    for (unsigned i = 0; i < metadata_broker_count(image) && !sums.failed; i++)
        sums.failed = sums_of_broker(&sums, metadata_broker_at(image, i)->id) == NULL;
    metadata_topic_each(image, add_partitions, &sums);
    if (sums.failed) {
        api_no_memory(call);
        return;
    }
    if (sums.broker_count > 0)
        qsort(sums.brokers, sums.broker_count, sizeof *sums.brokers, compare_broker_ids);
    json_open(to, NULL, '{');
    json_put_text(to, "cluster_id", str_of(metadata_cluster_id(api->metadata)));
    json_put_number(to, "node_id", api->node_id);
    json_put_bool(to, "alone", metadata_is_standalone(api->metadata));
    json_put_number(to, "partitions", sums.partitions);
    json_put_number(to, "no_leader", sums.leaderless);
    json_put_number(to, "under_replicated", sums.under_replicated);
    json_put_number(to, "reassigned", sums.reassigned);
    json_open(to, "brokers", '[');
    put_brokers_with_sizes(&sums, image);
    json_close(to, ']');
    json_close(to, '}');
    api_respond(call);
}

/* ---- controllers ---- */

/* After a failure, no DescribeQuorum is sent until this time, because each would block one of the few
 * workers until its timeout. */
static _Atomic int64_t silent_until_us;

static const struct describe_quorum_response_partition_data *fetch_quorum_state(struct http_call *call)
{
    struct describe_quorum_request_partition_data partition = {.partition_index = 0};
    struct describe_quorum_request_topic_data topic = {
        .topic_name = STR_LITERAL("__cluster_metadata"), .partitions = &partition, .partitions_count = 1};
    struct describe_quorum_request request = {.topics = &topic, .topics_count = 1};
    const struct clock *clock = call->admin->api->clock;
    struct describe_quorum_response response;

    if (clock_monotonic_us(clock) < silent_until_us)
        return NULL;
    if (local_client_send_within(call, QUORUM_TIMEOUT_MS, API_DESCRIBE_QUORUM, QUORUM_VERSION, &request,
                                 &response) != PST_OK) {
        silent_until_us = clock_monotonic_us(clock) + QUORUM_TIMEOUT_MS * 5 * 1000;
        return NULL;
    }
    return response.error_code == KAFKA_NONE && response.topics_count == 1 &&
                   response.topics[0].partitions_count == 1 &&
                   response.topics[0].partitions[0].error_code == KAFKA_NONE
               ? &response.topics[0].partitions[0]
               : NULL;
}

/* Returns the time of the response by the active controller's clock, or -1. */
static int64_t quorum_time_ms(const struct describe_quorum_response_partition_data *quorum)
{
    for (int32_t i = 0; i < quorum->current_voters_count; i++) {
        if (quorum->current_voters[i].replica_id == quorum->leader_id)
            return quorum->current_voters[i].last_fetch_timestamp;
    }
    return -1;
}

void handle_get_controllers(struct http_call *call)
{
    const struct describe_quorum_response_partition_data *quorum;
    struct buf *to = &call->response_body;
    int64_t now_ms;

    if (!api_require_cluster(call, ACL_DESCRIBE))
        return;
    quorum = fetch_quorum_state(call);
    now_ms = quorum == NULL ? -1 : quorum_time_ms(quorum);
    json_open(to, NULL, '{');
    json_put_bool(to, "answered", quorum != NULL);
    json_open(to, "controllers", '[');
    for (int32_t i = 0; quorum != NULL && i < quorum->current_voters_count; i++) {
        const struct describe_quorum_response_replica_state *voter = &quorum->current_voters[i];
        int64_t behind = quorum->high_watermark - voter->log_end_offset;
        bool silent = now_ms >= 0 && now_ms - voter->last_fetch_timestamp > SILENT_MS;

        json_open(to, NULL, '{');
        json_put_number(to, "id", voter->replica_id);
        json_put_text(to, "state",
                      str_of(voter->replica_id == quorum->leader_id ? "active"
                             : silent                               ? "missing"
                                                                    : "ready"));
        json_put_number(to, "behind", max_i64(behind, 0));
        json_close(to, '}');
    }
    json_close(to, ']');
    json_close(to, '}');
    api_respond(call);
}
