#include "broker/admin/stats/health_checks.h"

#include "broker/admin/stats/series.h"
#include "broker/log/files/log_dir.h"
#include "broker/log/manager/log_manager.h"
#include "broker/log/repair.h"
#include "broker/metadata/image/image.h"
#include "broker/metadata/metadata.h"
#include "broker/metadata/quorum_state.h"
#include "broker/partition/registry.h"
#include "broker/request/env.h"
#include "common/text/prometheus.h"

#define FAILING_STEPS 6 /* consecutive samples with failed requests */

struct health_scan {
    const struct api_env *api;
    struct health_report report;
};

static void check_dir_health(struct health_scan *scan)
{
    for (unsigned i = 0; i < log_manager_dir_count(scan->api->logs); i++) {
        const struct log_dir *dir = log_manager_dir(scan->api->logs, i);
        struct disk_facts disk = {.has_failed = log_dir_is_offline(dir), .is_full = log_dir_is_full(dir)};

        if (!disk.has_failed && log_dir_space(dir, &disk.total_bytes, &disk.free_bytes) != PST_OK)
            scan->report.is_incomplete = true;
        health_report_add(&scan->report, health_of_disk(&disk));
    }
}

/* Adds the facts that only this broker knows about its replica. */
static void check_local_replica(struct health_scan *scan, struct partition *partition, bool is_leader,
                                struct isr_facts *facts)
{
    bool is_damaged = (atomic_load(&partition->faults) & PARTITION_DAMAGED) != 0;
    bool is_online = false;
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);

    if (log != NULL) {
        is_online = !log_is_offline(log);
        is_damaged = is_damaged || log_has_unchecked_damage(log);
        partition_unpin_log(partition, pin);
    }
    scan->report.counts[CHECK_DAMAGED] += is_damaged;
    if (is_leader && !is_online)
        facts->has_leader = false;
    if (is_leader && facts->in_sync < facts->replicas) {
        struct partition_progress progress;

        partition_get_progress(partition, &progress);
        facts->min_in_sync = progress.needed;
    }
}

static bool check_topic_health(void *arg, const struct metadata_topic *topic)
{
    struct health_scan *scan = arg;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *known = topic->partitions[i];
        bool is_leader = known->leader == scan->api->node_id;
        struct isr_facts facts = {.has_leader = known->leader != METADATA_NO_LEADER,
                                  .replicas = known->replica_count,
                                  .adding = known->adding_count,
                                  .in_sync = known->isr_count,
                                  .min_in_sync = 1};
        struct partition *partition;

        if (registry_find(scan->api->registry, metadata_topic_name(topic), i, &partition) == PST_OK) {
            check_local_replica(scan, partition, is_leader, &facts);
            partition_unref(partition);
        } else if (is_leader) {
            facts.has_leader = false;
        }
        health_report_add(&scan->report, health_of_partition(&facts));
    }
    return true;
}

/* Ignores short bursts, because a loading coordinator returns errors for a moment. */
static bool are_requests_failing(struct series *series)
{
    double values[SERIES_STEPS];
    int64_t from_ms;
    unsigned count = series_read(series, SERIES_BROKER_ERRORS, FAILING_STEPS, values, &from_ms);
    unsigned failing = 0;

    for (unsigned i = 0; i < count; i++)
        failing += values[i] > 0;
    return failing == FAILING_STEPS;
}

struct health_report health_checks_run(const struct api_env *api, struct series *series)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    struct health_scan scan = {.api = api};
    int64_t *counts = scan.report.counts;

    check_dir_health(&scan);
    metadata_topic_each(image, check_topic_health, &scan);
    for (unsigned i = 0; !metadata_is_standalone(api->metadata) && i < metadata_broker_count(image); i++)
        counts[CHECK_BROKER_DOWN] += metadata_broker_at(image, i)->fenced;
    metadata_release(image);
    counts[CHECK_NO_CONTROLLER] = quorum_state_of(api->metadata).silence_us / 1000 > HEALTH_SILENCE_MS;
    counts[CHECK_REQUESTS_FAILING] = are_requests_failing(series);
    counts[CHECK_DISK_FILLING] = series_full_in_days(series) < 1;
    return scan.report;
}

void metrics_write_health(const struct api_env *api, struct series *series, struct buf *to)
{
    struct health_report report = health_checks_run(api, series);

    metric_family(to, "penstock_health_problems", "gauge",
                  "Log directories, partitions or brokers that fail this health check.");
    for (enum health_check check = 0; check < CHECK_COUNT; check++) {
        if (check == CHECK_CONTROLLER_DOWN) /* a broker cannot tell, so 0 would be a guess */
            continue;
        metric_name(to, "penstock_health_problems");
        metric_label(to, "check", str_of(health_check_name(check)));
        metric_value(to, report.counts[check]);
    }
}
