#include "broker/services/admin/stats/health_checks.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/partition/replica_health.h"
#include "broker/core/request/env.h"
#include "broker/core/request/health.h"
#include "broker/core/request/peer_calls.h"
#include "broker/core/server/cluster/voters.h"
#include "broker/core/service/store_health.h"
#include "broker/services/admin/stats/settings_health.h"
#include "common/text/prometheus.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/describe_log_dirs.h"

#define HEALTH_DIRS_VERSION 4 /* the first with the free space */
#define HEALTH_ARENA_BYTES  (64u << 20)

struct health_scan {
    const struct api_env *api;
    const struct metadata_image *image;
    struct replica_problems problems; /* of all brokers */
    struct health_report report;
    bool is_own_disk_filling;
    bool are_own_requests_failing;
    int64_t own_damaged; /* replicas of this broker; -1: unknown */
    bool knows_voters;   /* only a node with a controller follows the quorum */
    int32_t *responding; /* the ids of the brokers that have responded, this one first */
    size_t responding_count;
};

static void check_own_broker(struct health_scan *scan)
{
    struct node_health node = {.arena = scan->problems.arena};

    node_health_read(scan->api, &node);
    for (enum health_check check = 0; check < CHECK_COUNT; check++)
        scan->report.counts[check] += node.details[check] != NULL;
    scan->is_own_disk_filling = node.details[CHECK_DISK_FILLING] != NULL;
    scan->are_own_requests_failing = node.details[CHECK_REQUESTS_FAILING] != NULL;
    for (unsigned i = 0; i < log_manager_dir_count(scan->api->logs); i++) {
        struct disk_facts disk = disk_facts_of(log_manager_dir(scan->api->logs, i));

        health_report_add_disk(&scan->report, &disk);
    }
    scan->report.counts[CHECK_CLEANUP_PAUSED] += OPTION_NOW(scan->api->options, log_cleanup_paused);
    scan->report.counts[CHECK_NOT_VOTING] += scan->api->health->voters.is_not_voting;
    replica_problems_find(&scan->problems, scan->api->partition_table, scan->api->node_id);
    if (scan->problems.is_incomplete)
        return;
    scan->own_damaged = 0;
    for (size_t i = 0; i < scan->problems.count; i++) {
        if (scan->problems.at[i].check == CHECK_DAMAGED)
            scan->own_damaged++;
    }
}

static void check_own_store(struct health_scan *scan)
{
    struct store_health store;

    store_health_read(scan->api, &store);
    for (unsigned i = 0; i < STORE_CHECK_COUNT; i++)
        scan->report.counts[store.checks[i].check] += store.checks[i].fails;
    scan->report.is_incomplete |= store.backup_age_ms < 0;
}

static void take_broker_health(struct health_scan *scan, const struct peer_call *call)
{
    const struct describe_log_dirs_response *response = call->response;

    if (call->status == PST_TIMEOUT || call->status == PST_OFFLINE)
        scan->report.counts[CHECK_BROKER_SILENT]++;
    if (call->status != PST_OK || response->error_code != KAFKA_NONE || !response->reports_health)
        scan->report.is_incomplete = true;
    if (call->status != PST_OK)
        return;
    scan->responding[scan->responding_count++] = call->broker_id;
    scan->report.counts[CHECK_CLEANUP_PAUSED] += response->is_cleanup_paused;
    scan->report.counts[CHECK_NOT_VOTING] += response->is_not_voting;
    for (int32_t i = 0; i < response->store_problems_count; i++)
        health_report_add_named(&scan->report, response->store_problems[i].check);
    for (int32_t i = 0; i < response->node_problems_count; i++)
        health_report_add_named(&scan->report, response->node_problems[i].check);
    scan->report.is_incomplete |= response->backup_age_ms < 0;
    for (int32_t i = 0; i < response->results_count; i++) {
        const struct describe_log_dirs_response_result *dir = &response->results[i];
        const struct disk_facts disk = {.has_failed = dir->error_code != KAFKA_NONE,
                                        .is_stalled = dir->is_stalled,
                                        .is_full = dir->is_full,
                                        .total_bytes = dir->total_bytes,
                                        .free_bytes = dir->usable_bytes,
                                        .set_aside_bytes = dir->set_aside_bytes};

        health_report_add_disk(&scan->report, &disk);
    }
    for (int32_t i = 0; i < response->replica_problems_count; i++) {
        const struct describe_log_dirs_response_problem *from = &response->replica_problems[i];

        replica_problems_add(&scan->problems,
                             (struct replica_problem){.check = health_check_named(from->check),
                                                      .topic = from->topic,
                                                      .partition = from->partition_index,
                                                      .broker = call->broker_id});
    }
}

static void check_other_brokers(struct health_scan *scan)
{
    const struct describe_log_dirs_request no_topics = {0};
    struct arena *arena = scan->problems.arena;
    unsigned broker_count = metadata_broker_count(scan->image);
    struct peer_call *calls = arena_array(arena, broker_count, sizeof *calls);
    struct describe_log_dirs_response *responses = arena_array(arena, broker_count, sizeof *responses);
    size_t count = 0;

    scan->responding = arena_array(arena, broker_count + 1, sizeof *scan->responding);
    if (calls == NULL || responses == NULL || scan->responding == NULL) {
        scan->report.is_incomplete = true;
        return;
    }
    for (unsigned i = 0; i < broker_count; i++) {
        const struct metadata_broker *broker = metadata_broker_at(scan->image, i);

        scan->report.counts[CHECK_BROKER_DOWN] += broker->fenced;
        if (!broker->fenced && broker->id != scan->api->node_id)
            calls[count++] = (struct peer_call){.broker_id = broker->id,
                                                .api_key = API_DESCRIBE_LOG_DIRS,
                                                .version = HEALTH_DIRS_VERSION,
                                                .request = &no_topics,
                                                .response = &responses[i]};
    }
    peer_calls_run(&(struct peer_calls){scan->api, .at = calls, .count = count, .timeout_ms = PEER_CALL_MS},
                   arena);
    scan->responding[scan->responding_count++] = scan->api->node_id;
    for (size_t i = 0; i < count; i++)
        take_broker_health(scan, &calls[i]);
}

/* Adds the facts that only the leader knows. */
static void check_led_partition(const struct health_scan *scan, struct str topic, int32_t index,
                                struct isr_facts *facts)
{
    struct partition_progress progress;
    struct partition *partition;

    if (partition_table_find(scan->api->partition_table, topic, index, &partition) != PST_OK) {
        facts->has_leader = false;
        return;
    }
    /* A thread that waits for a stalled disk may hold the partition's lock. */
    if (facts->in_sync < facts->replicas && !scan->api->health->has_stalled_dir) {
        partition_get_progress(partition, &progress);
        facts->min_in_sync = progress.needed;
    }
    partition_unref(partition);
}

static void note_awaited_brokers(struct health_scan *scan, const struct metadata_partition *leaderless)
{
    bool is_any_absent = false;

    for (int32_t i = 0; i < leaderless->replica_count; i++) {
        const struct metadata_broker *broker = metadata_broker_find(scan->image, leaderless->replicas[i]);

        if (broker == NULL || broker->fenced) {
            health_report_await(&scan->report, leaderless->replicas[i]);
            is_any_absent = true;
        }
    }
    scan->report.needs_election |= !is_any_absent;
}

static bool needs_more_replicas(const struct health_scan *scan, const struct metadata_topic *topic)
{
    const struct broker_options *options = scan->api->options;

    return health_expects_replicas(options->default_replication_factor,
                                   options_is_set(options, options_find("default.replication.factor")),
                                   in_cluster(scan->api->peers) ? metadata_broker_count(scan->image) : 1) &&
           !health_accepts_single_replica(
               topic->internal, config_own_value(TOPIC_MIN_INSYNC_REPLICAS,
                                                 metadata_configs_find(scan->image, METADATA_RESOURCE_TOPIC,
                                                                       metadata_topic_name(topic))));
}

static bool check_topic_health(void *arg, const struct metadata_topic *topic)
{
    struct health_scan *scan = arg;
    struct str name = metadata_topic_name(topic);

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *known = topic->partitions[i];
        struct isr_facts facts = {.has_leader = known->leader != METADATA_NO_LEADER,
                                  .replicas = known->replica_count,
                                  .adding = known->adding_count,
                                  .in_sync = known->isr_count,
                                  .min_in_sync = 1};

        if (!facts.has_leader && in_cluster(scan->api->peers))
            note_awaited_brokers(scan, known);
        if (health_leader_is_offline(scan->problems.at, scan->problems.count, name, i, known->leader))
            facts.has_leader = false;
        if (known->leader == scan->api->node_id)
            check_led_partition(scan, name, i, &facts);
        health_report_add(&scan->report, health_of_partition(&facts));
        if (facts.replicas - facts.adding == 1 && needs_more_replicas(scan, topic))
            health_report_add(&scan->report, CHECK_SINGLE_REPLICA);
    }
    return true;
}

/* The image, the problems and the responding brokers of the result are no longer valid. */
static struct health_scan scan_health(const struct api_env *api)
{
    struct health_scan scan = {
        .api = api, .problems.arena = arena_new(HEALTH_ARENA_BYTES), .own_damaged = -1};
    int64_t *counts = scan.report.counts;
    int current, behind;

    if (scan.problems.arena == NULL)
        return (struct health_scan){.report.is_incomplete = true, .own_damaged = -1};
    scan.image = metadata_acquire(api->metadata);
    check_own_broker(&scan);
    check_own_store(&scan);
    if (in_cluster(api->peers))
        check_other_brokers(&scan);
    health_report_add_replicas(&scan.report, scan.problems.at, scan.problems.count);
    scan.report.is_incomplete |= scan.problems.is_incomplete;
    metadata_topic_each(scan.image, check_topic_health, &scan);
    /* A broker with a stalled disk may not describe its settings, which would hold up the report of the
     * stall. */
    if (scan.responding_count > 1 && counts[CHECK_DIR_STALLED] == 0 && counts[CHECK_METADATA_BEHIND] == 0)
        counts[CHECK_SETTINGS_DIFFER] =
            do_settings_differ(api, scan.image, scan.responding, scan.responding_count);
    metadata_release(scan.image);
    arena_free(scan.problems.arena);
    counts[CHECK_NO_CONTROLLER] = quorum_state_of(api->metadata).silence_us / 1000 > HEALTH_SILENCE_MS;
    scan.knows_voters = voters_count(api, &api->health->voters, &current, &behind);
    counts[CHECK_CONTROLLER_DOWN] = scan.knows_voters ? behind : 0;
    return scan;
}

struct health_report health_checks_run(const struct api_env *api)
{
    return scan_health(api).report;
}

void metrics_write_health(const struct api_env *api, struct buf *to)
{
    struct health_scan scan = scan_health(api);

    /* Alerts name the instance that reports one of these two checks, so other brokers do not count. */
    scan.report.counts[CHECK_DISK_FILLING] = scan.is_own_disk_filling;
    scan.report.counts[CHECK_REQUESTS_FAILING] = scan.are_own_requests_failing;
    metric_family(to, "penstock_health_problems", "gauge",
                  "Log directories, partitions or brokers of the cluster that fail this health check.");
    for (enum health_check check = 0; check < CHECK_COUNT; check++) {
        if (check == CHECK_CONTROLLER_DOWN && !scan.knows_voters) /* 0 would be a guess */
            continue;
        metric_name(to, "penstock_health_problems");
        metric_label(to, "check", str_of(health_check_name(check)));
        metric_value(to, scan.report.counts[check]);
    }
    metric_single(to, "penstock_health_complete", "gauge",
                  "1 if every check could be made; 0 if penstock_health_problems is only a lower bound.",
                  !scan.report.is_incomplete);
    if (scan.own_damaged >= 0)
        metric_single(to, "penstock_damaged_replicas", "gauge",
                      "Replicas on this broker with damaged or missing records.", scan.own_damaged);
}
