#include "broker/services/admin/metrics/metrics_replicas.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/isr_counts.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/peers/peers.h"
#include "broker/core/replication/limits.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/stats/replica_facts.h"
#include "common/text/prometheus.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

/* The total lag of one follower over the partitions that this broker leads. */
struct follower_lag {
    int64_t records;
    bool known;
};

struct replica_counts {
    const struct api_env *api;
    const struct metadata_image *image;
    /* from the metadata */
    int64_t led;
    int64_t followed;
    int64_t under_replicated;
    int64_t reassigning;
    int64_t leaderless; /* in the whole cluster */
    /* from the local partitions */
    int64_t under_min;
    int64_t at_min;
    int64_t own_lag_max;
    struct follower_lag *lags; /* indexed like the image's brokers; NULL if out of memory */
};

/* ---- counting ---- */

static bool count_replicas(void *arg, const struct metadata_topic *topic)
{
    struct replica_counts *counts = arg;
    int32_t node_id = counts->api->node_id;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *partition = topic->partitions[i];

        counts->leaderless += partition->leader == METADATA_NO_LEADER;
        if (partition->leader == node_id) {
            counts->led++;
            counts->under_replicated += partition_is_under_replicated(partition);
            counts->reassigning += partition_is_reassigned(partition);
        } else {
            counts->followed += metadata_ids_have(partition->replicas, partition->replica_count, node_id);
        }
    }
    return true;
}

static void add_follower_lag(struct replica_counts *counts, const struct replica_progress *follower)
{
    unsigned count = metadata_broker_count(counts->image);

    if (follower->lag < 0 || counts->lags == NULL)
        return;
    for (unsigned i = 0; i < count; i++) {
        if (metadata_broker_at(counts->image, i)->id == follower->id) {
            counts->lags[i].records += follower->lag;
            counts->lags[i].known = true;
            return;
        }
    }
}

static void count_progress(struct partition *partition, void *arg)
{
    struct replica_counts *counts = arg;
    struct partition_progress progress;

    counts->under_min += partition_check_write(partition, true) == KAFKA_NOT_ENOUGH_REPLICAS;
    if (!in_cluster(counts->api->peers)) /* standalone: there are no other replicas */
        return;
    partition_get_progress(partition, &progress);
    if (progress.role == REPLICA_LEADER)
        counts->at_min += progress.in_sync == progress.needed;
    if (progress.lag > counts->own_lag_max)
        counts->own_lag_max = progress.lag;
    for (int32_t i = 0; i < progress.follower_count; i++)
        add_follower_lag(counts, &progress.followers[i]);
}

/* ---- writing ---- */

static void write_by_label(struct buf *to, const char *name, const char *label, const char *value,
                           int64_t number)
{
    metric_name(to, name);
    metric_label(to, label, str_of(value));
    metric_value(to, number);
}

static void write_partition_counts(const struct replica_counts *counts, struct buf *to)
{
    metric_family(to, "penstock_replicas", "gauge", "Replicas on this broker, by role.");
    write_by_label(to, "penstock_replicas", "role", "leader", counts->led);
    write_by_label(to, "penstock_replicas", "role", "follower", counts->followed);
    metric_single(to, "penstock_under_replicated_partitions", "gauge",
                  "Partitions that this broker leads and that have a replica outside the ISR.",
                  counts->under_replicated);
    metric_single(to, "penstock_under_min_isr_partitions", "gauge",
                  "Partitions that this broker leads and whose ISR is smaller than min.insync.replicas. They "
                  "refuse acks=all.",
                  counts->under_min);
    metric_single(
        to, "penstock_at_min_isr_partitions", "gauge",
        "Partitions that this broker leads and that will refuse acks=all if their ISR shrinks again.",
        counts->at_min);
    metric_single(to, "penstock_reassigning_partitions", "gauge",
                  "Partitions that this broker leads and that are being reassigned.", counts->reassigning);
    metric_single(to, "penstock_leaderless_partitions", "gauge",
                  "Partitions in the whole cluster that have no leader.", counts->leaderless);
}

static void write_isr_counts(struct buf *to)
{
    struct isr_counts counts = isr_counts();

    metric_single(to, "penstock_isr_shrinks_total", "counter",
                  "ISR shrinks of partitions that this broker leads.", (int64_t)counts.shrinks);
    metric_single(to, "penstock_isr_expands_total", "counter",
                  "ISR expansions of partitions that this broker leads.", (int64_t)counts.expands);
    metric_single(to, "penstock_isr_failed_updates_total", "counter",
                  "ISR changes that the controller has rejected.", (int64_t)counts.failures);
}

static void write_lags(const struct replica_counts *counts, struct buf *to)
{
    metric_family(to, "penstock_follower_lag_records", "gauge",
                  "Total lag of this follower over the partitions that this broker leads.");
    for (unsigned i = 0; counts->lags != NULL && i < metadata_broker_count(counts->image); i++) {
        if (!counts->lags[i].known)
            continue;
        metric_name(to, "penstock_follower_lag_records");
        metric_label_number(to, "broker", metadata_broker_at(counts->image, i)->id);
        metric_value(to, counts->lags[i].records);
    }
    metric_single(to, "penstock_replica_lag_max_records", "gauge",
                  "The largest lag of this broker as a follower of any partition.", counts->own_lag_max);
}

static void write_brokers(const struct metadata_image *image, struct buf *to)
{
    unsigned count = metadata_broker_count(image);
    int64_t fenced = 0;

    for (unsigned i = 0; i < count; i++)
        fenced += metadata_broker_at(image, i)->fenced;
    metric_family(to, "penstock_brokers", "gauge",
                  "Registered brokers, by state. Fenced brokers are down or not ready to serve.");
    write_by_label(to, "penstock_brokers", "state", "online", count - fenced);
    write_by_label(to, "penstock_brokers", "state", "fenced", fenced);
}

void metrics_write_replicas(const struct api_env *api, struct buf *to)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    struct replica_counts counts = {.api = api, .image = image};

    counts.lags = calloc(metadata_broker_count(image) + 1, sizeof *counts.lags);
    metadata_topic_each(image, count_replicas, &counts);
    partition_table_each(api->partition_table, count_progress, &counts);
    write_brokers(image, to);
    write_partition_counts(&counts, to);
    write_isr_counts(to);
    write_lags(&counts, to);
    free(counts.lags);
    metadata_release(image);
    metric_family(to, "penstock_replicated_bytes_total", "counter",
                  "Bytes of record batches replicated from this broker (out) and to it (in).");
    write_by_label(to, "penstock_replicated_bytes_total", "direction", "out",
                   (int64_t)copy_limits_copied_bytes(api->copy_limits, THROTTLED_AS_LEADER));
    write_by_label(to, "penstock_replicated_bytes_total", "direction", "in",
                   (int64_t)copy_limits_copied_bytes(api->copy_limits, THROTTLED_AS_FOLLOWER));
    metric_single(to, "penstock_fenced_brokers_total", "counter",
                  "Always 0: only the controllers fence brokers. Kept for existing dashboards.", 0);
}
