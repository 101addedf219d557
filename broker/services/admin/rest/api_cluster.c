#include "broker/services/admin/rest/api_cluster.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/listeners.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/stats/health_checks.h"
#include "broker/services/admin/stats/remote_logs.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/describe_quorum.h"

#define QUORUM_VERSION    2
#define QUORUM_TIMEOUT_MS 2000

/* ---- brokers ---- */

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

static const char *broker_state(const struct metadata_broker *broker, enum broker_presence presence)
{
    if (broker == NULL)
        return "missing";
    if (broker->fenced)
        return "fenced";
    if (presence == BROKER_IS_SILENT)
        return "silent";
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
                            const struct judged_broker *sums, int64_t bytes)
{
    const struct metadata_broker *broker = metadata_broker_find(image, sums->id);
    struct buf *to = &call->response_body;

    json_open(to, NULL, '{');
    json_put_number(to, "id", sums->id);
    json_put_text(to, "state", str_of(broker_state(broker, sums->presence)));
    json_put_text(to, "address", broker_address(call, broker));
    json_put_text(to, "rack", broker == NULL ? str_null() : broker->rack);
    json_put_number(to, "leads", sums->all.leads);
    json_put_number(to, "replicas", sums->all.replicas);
    json_put_known(to, "bytes", bytes);
    json_close(to, '}');
}

static void put_brokers_with_sizes(struct http_call *call, const struct health_scan *scan)
{
    const struct api_env *api = call->admin->api;
    const struct cluster_health *health = &scan->health;
    int32_t *ids = arena_array(call->arena, health->broker_count, sizeof *ids);
    int64_t *sizes = arena_array(call->arena, health->broker_count, sizeof *sizes);
    size_t count = 0, next = 0;

    for (size_t i = 0; i < health->broker_count && ids != NULL && sizes != NULL; i++) {
        if (health->brokers[i].id != api->node_id && health->brokers[i].presence == BROKER_RESPONDS)
            ids[count++] = health->brokers[i].id;
    }
    remote_broker_bytes(api, call->principal, call->arena, ids, count, sizes);
    for (size_t i = 0; i < health->broker_count; i++) {
        int64_t bytes = health->brokers[i].id == api->node_id ? own_bytes(api) : -1;

        if (next < count && ids[next] == health->brokers[i].id)
            bytes = sizes[next++];
        put_broker_sums(call, scan->image, &health->brokers[i], bytes);
    }
}

void handle_get_cluster(struct http_call *call)
{
    const struct api_env *api = call->admin->api;
    struct buf *to = &call->response_body;
    int64_t under_replicated = 0, reassigned = 0;
    struct health_scan scan;

    if (!api_require_cluster(call, ACL_DESCRIBE))
        return;
    health_scan_partitions(api, &scan);
    for (size_t i = 0; i < scan.health.troubled_count; i++) {
        const struct judged_partition *partition = &scan.health.troubled[i];

        under_replicated += partition->in_sync_count + partition->adding_count < partition->replica_count;
        reassigned += partition->is_reassigned;
    }
    json_open(to, NULL, '{');
    json_put_text(to, "cluster_id", str_of(metadata_cluster_id(api->metadata)));
    json_put_number(to, "node_id", api->node_id);
    json_put_bool(to, "alone", metadata_is_standalone(api->metadata));
    json_put_number(to, "partitions", scan.health.partition_count);
    json_put_number(to, "no_leader", scan.health.report.counts[CHECK_NO_LEADER]);
    json_put_number(to, "under_replicated", under_replicated);
    json_put_number(to, "reassigned", reassigned);
    json_open(to, "brokers", '[');
    put_brokers_with_sizes(call, &scan);
    json_close(to, ']');
    json_close(to, '}');
    health_scan_free(&scan);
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

/* The active controller's own time of fetching is that of its response. */
static bool is_voter_silent(const struct describe_quorum_response_partition_data *quorum, int32_t at)
{
    const struct describe_quorum_response_replica_state *voters = quorum->current_voters;

    for (int32_t i = 0; i < quorum->current_voters_count; i++) {
        if (voters[i].replica_id == quorum->leader_id)
            return voters[i].last_fetch_timestamp - voters[at].last_fetch_timestamp > HEALTH_SILENCE_MS;
    }
    return false;
}

int64_t api_count_silent_controllers(struct http_call *call)
{
    const struct describe_quorum_response_partition_data *quorum = fetch_quorum_state(call);
    int64_t count = 0;

    for (int32_t i = 0; quorum != NULL && i < quorum->current_voters_count; i++)
        count += is_voter_silent(quorum, i);
    return count;
}

void handle_get_controllers(struct http_call *call)
{
    const struct describe_quorum_response_partition_data *quorum;
    struct buf *to = &call->response_body;

    if (!api_require_cluster(call, ACL_DESCRIBE))
        return;
    quorum = fetch_quorum_state(call);
    json_open(to, NULL, '{');
    json_put_bool(to, "answered", quorum != NULL);
    json_open(to, "controllers", '[');
    for (int32_t i = 0; quorum != NULL && i < quorum->current_voters_count; i++) {
        const struct describe_quorum_response_replica_state *voter = &quorum->current_voters[i];
        int64_t behind = quorum->high_watermark - voter->log_end_offset;
        bool silent = is_voter_silent(quorum, i);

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
