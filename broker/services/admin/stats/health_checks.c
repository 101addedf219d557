#include "broker/services/admin/stats/health_checks.h"

#include "broker/core/api/admin/own_health.h"
#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/core/request/health.h"
#include "broker/core/request/peer_calls.h"
#include "broker/core/server/cluster/voters.h"
#include "broker/services/admin/stats/settings_health.h"
#include "common/text/prometheus.h"
#include "protocol/api.h"

#include "broker/core/peers/in_cluster.h"
#include "broker/services/admin/stats/replica_facts.h"

#define HEALTH_DIRS_VERSION 4 /* the first with the free space */
#define HEALTH_ARENA_BYTES  (64u << 20)

static void add_peers_health(struct health_scan *scan)
{
    const struct describe_log_dirs_request no_topics = {0};
    unsigned broker_count = metadata_broker_count(scan->image);
    struct peer_call *calls = arena_array(scan->arena, broker_count, sizeof *calls);
    struct describe_log_dirs_response *responses = arena_array(scan->arena, broker_count, sizeof *responses);
    size_t count = 0;

    if (calls == NULL || responses == NULL) {
        scan->health.report.is_incomplete = true;
        return;
    }
    for (unsigned i = 0; i < broker_count; i++) {
        const struct metadata_broker *broker = metadata_broker_at(scan->image, i);

        if (broker->fenced)
            cluster_health_add_broker(&scan->health, broker->id, BROKER_IS_DOWN, NULL);
        else if (broker->id != scan->api->node_id)
            calls[count++] = (struct peer_call){.broker_id = broker->id,
                                                .api_key = API_DESCRIBE_LOG_DIRS,
                                                .version = HEALTH_DIRS_VERSION,
                                                .request = &no_topics,
                                                .response = &responses[i]};
    }
    peer_calls_run(&(struct peer_calls){scan->api, .at = calls, .count = count, .timeout_ms = PEER_CALL_MS},
                   scan->arena);
    for (size_t i = 0; i < count; i++) {
        bool is_silent = calls[i].status == PST_TIMEOUT || calls[i].status == PST_OFFLINE;

        cluster_health_add_broker(&scan->health, calls[i].broker_id,
                                  is_silent ? BROKER_IS_SILENT : BROKER_RESPONDS,
                                  calls[i].status == PST_OK ? calls[i].response : NULL);
    }
}

static bool lacks_led_partition(const struct api_env *api, struct str topic,
                                const struct metadata_partition *known)
{
    struct partition *partition;

    if (known->leader != api->node_id)
        return false;
    if (partition_table_find(api->partition_table, topic, known->index, &partition) != PST_OK)
        return true;
    partition_unref(partition);
    return false;
}

static bool add_topic_health(void *arg, const struct metadata_topic *topic)
{
    struct health_scan *scan = arg;
    const struct broker_options *options = scan->api->options;
    struct str name = metadata_topic_name(topic);
    struct str own_minimum = config_own_value(
        TOPIC_MIN_INSYNC_REPLICAS, metadata_configs_find(scan->image, METADATA_RESOURCE_TOPIC, name));
    struct judged_partition partition = {.topic = name,
                                         .is_internal = topic->internal,
                                         .needs_replicas =
                                             scan->expects_replicas &&
                                             !health_accepts_single_replica(topic->internal, own_minimum)};

    if (!str_parse_i64(own_minimum, &partition.min_in_sync))
        partition.min_in_sync = OPTION_NOW(options, min_insync_replicas);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *known = topic->partitions[i];

        partition.index = i;
        partition.leader = known->leader;
        partition.replicas = known->replicas;
        partition.in_sync = known->isr;
        partition.replica_count = (size_t)known->replica_count;
        partition.in_sync_count = (size_t)known->isr_count;
        partition.adding_count = (size_t)known->adding_count;
        partition.is_reassigned = partition_is_reassigned(known);
        partition.is_log_missing = lacks_led_partition(scan->api, name, known);
        cluster_health_add_partition(&scan->health, partition);
    }
    return true;
}

void health_scan_partitions(const struct api_env *api, struct health_scan *ret)
{
    const struct metadata_broker *own;

    *ret = (struct health_scan){
        .image = metadata_acquire(api->metadata), .api = api, .arena = arena_new(HEALTH_ARENA_BYTES)};
    if (ret->arena == NULL) {
        ret->health.report.is_incomplete = true;
        return;
    }
    own = metadata_broker_find(ret->image, api->node_id);
    cluster_health_add_broker(&ret->health, api->node_id,
                              in_cluster(api->peers) && own != NULL && own->fenced ? BROKER_IS_DOWN
                                                                                   : BROKER_RESPONDS,
                              own_health_describe(api, ret->arena, &ret->own) ? &ret->own : NULL);
    if (in_cluster(api->peers))
        add_peers_health(ret);
    cluster_health_end_brokers(&ret->health);
    ret->expects_replicas = health_expects_replicas(
        api->options->default_replication_factor,
        options_is_set(api->options, options_find("default.replication.factor")), ret->health.live_count);
    metadata_topic_each(ret->image, add_topic_health, ret);
}

static bool do_responding_brokers_differ(const struct health_scan *scan)
{
    int32_t *ids =
        scan->arena == NULL ? NULL : arena_array(scan->arena, scan->health.broker_count + 1, sizeof *ids);
    size_t count = 0;

    if (ids == NULL)
        return false;
    ids[count++] = scan->api->node_id;
    for (size_t i = 0; i < scan->health.broker_count; i++)
        if (scan->health.brokers[i].presence == BROKER_RESPONDS && scan->health.brokers[i].id != ids[0])
            ids[count++] = scan->health.brokers[i].id;
    return count > 1 && do_settings_differ(scan->api, scan->image, ids, count);
}

void health_scan_all(const struct api_env *api, struct health_scan *ret)
{
    int64_t *counts;
    int current, behind;

    health_scan_partitions(api, ret);
    counts = ret->health.report.counts;
    /* A broker with a stalled disk may not describe its settings, which would hold up the report of the
     * stall. */
    if (counts[CHECK_DIR_STALLED] == 0 && counts[CHECK_METADATA_BEHIND] == 0)
        counts[CHECK_SETTINGS_DIFFER] = do_responding_brokers_differ(ret);
    counts[CHECK_NO_CONTROLLER] = quorum_state_of(api->metadata).silence_us / 1000 > HEALTH_SILENCE_MS;
    ret->knows_voters = voters_count(api, &api->health->voters, &current, &behind);
    counts[CHECK_CONTROLLER_DOWN] = ret->knows_voters ? behind : 0;
}

void health_scan_free(struct health_scan *scan)
{
    cluster_health_free(&scan->health);
    arena_free(scan->arena);
    metadata_release(scan->image);
}

void metrics_write_health(const struct api_env *api, struct buf *to)
{
    struct health_scan scan;
    struct health_report *report = &scan.health.report;
    int64_t own_damaged = 0;

    health_scan_all(api, &scan);
    /* Alerts name the instance that reports one of these two checks, so other brokers do not count. */
    report->counts[CHECK_DISK_FILLING] = !str_is_null(broker_health_detail(&scan.own, CHECK_DISK_FILLING));
    report->counts[CHECK_REQUESTS_FAILING] =
        !str_is_null(broker_health_detail(&scan.own, CHECK_REQUESTS_FAILING));
    metric_family(to, "penstock_health_problems", "gauge",
                  "Log directories, partitions or brokers of the cluster that fail this health check.");
    for (enum health_check check = 0; check < CHECK_COUNT; check++) {
        if (check == CHECK_CONTROLLER_DOWN && !scan.knows_voters) /* 0 would be a guess */
            continue;
        metric_name(to, "penstock_health_problems");
        metric_label(to, "check", str_of(health_check_name(check)));
        metric_value(to, report->counts[check]);
    }
    metric_single(to, "penstock_health_complete", "gauge",
                  "1 if every check could be made; 0 if penstock_health_problems is only a lower bound.",
                  !report->is_incomplete);
    for (int32_t i = 0; i < scan.own.replica_problems_count; i++)
        own_damaged += health_check_named(scan.own.replica_problems[i].check) == CHECK_DAMAGED;
    if (scan.own.reports_health)
        metric_single(to, "penstock_damaged_replicas", "gauge",
                      "Replicas on this broker with damaged or missing records.", own_damaged);
    health_scan_free(&scan);
}
