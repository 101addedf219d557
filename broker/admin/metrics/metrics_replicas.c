#include "broker/admin/metrics/metrics_replicas.h"

#include "broker/admin/stats/replica_facts.h"
#include "broker/metadata/metadata.h"
#include "broker/partition/isr_counts.h"
#include "broker/partition/registry.h"
#include "broker/peers/peers.h"
#include "broker/replication/limits.h"
#include "broker/request/env.h"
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
    if (counts->api->peers == NULL) /* standalone: there are no other replicas */
        return;
    partition_get_progress(partition, &progress);
    if (progress.role == REPLICA_LEADS)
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
    metric_family(to, "penstock_replicas", "gauge", "Partitions that this broker leads, or follows.");
    write_by_label(to, "penstock_replicas", "role", "leader", counts->led);
    write_by_label(to, "penstock_replicas", "role", "follower", counts->followed);
    metric_single(to, "penstock_under_replicated_partitions", "gauge",
                  "Partitions led here of which a replica is not in sync.", counts->under_replicated);
    metric_single(
        to, "penstock_under_min_isr_partitions", "gauge",
        "Partitions led here that refuse acks=all: min.insync.replicas wants more replicas in sync.",
        counts->under_min);
    metric_single(to, "penstock_at_min_isr_partitions", "gauge",
                  "Partitions led here that refuse acks=all once one more replica in sync is missing.",
                  counts->at_min);
    metric_single(to, "penstock_reassigning_partitions", "gauge",
                  "Partitions led here whose replicas are being moved to other brokers.",
                  counts->reassigning);
    metric_single(to, "penstock_leaderless_partitions", "gauge",
                  "Partitions of the whole cluster that nobody leads.", counts->leaderless);
}

static void write_isr_counts(struct buf *to)
{
    struct isr_counts counts = isr_counts();

    metric_single(to, "penstock_isr_shrinks_total", "counter",
                  "How often partitions led here have lost a replica in sync.", (int64_t)counts.shrinks);
    metric_single(to, "penstock_isr_expands_total", "counter", "How often they have got one back.",
                  (int64_t)counts.expands);
    metric_single(to, "penstock_isr_failed_updates_total", "counter",
                  "Changes of the replicas in sync that controllers have refused.", (int64_t)counts.failures);
}

static void write_lags(const struct replica_counts *counts, struct buf *to)
{
    metric_family(to, "penstock_follower_lag_records", "gauge",
                  "Records of partitions led here that this other broker has yet to copy, all together.");
    for (unsigned i = 0; counts->lags != NULL && i < metadata_broker_count(counts->image); i++) {
        if (!counts->lags[i].known)
            continue;
        metric_name(to, "penstock_follower_lag_records");
        metric_label_number(to, "broker", metadata_broker_at(counts->image, i)->id);
        metric_value(to, counts->lags[i].records);
    }
    metric_single(to, "penstock_replica_lag_max_records", "gauge",
                  "The most records that this broker lacks of a partition that it follows.",
                  counts->own_lag_max);
}

static void write_brokers(const struct metadata_image *image, struct buf *to)
{
    unsigned count = metadata_broker_count(image);
    int64_t fenced = 0;

    for (unsigned i = 0; i < count; i++)
        fenced += metadata_broker_at(image, i)->fenced;
    metric_family(to, "penstock_brokers", "gauge",
                  "Brokers that the cluster knows; fenced: they are down, or not ready to serve.");
    write_by_label(to, "penstock_brokers", "state", "online", count - fenced);
    write_by_label(to, "penstock_brokers", "state", "fenced", fenced);
}

void metrics_write_replicas(const struct api_env *api, struct buf *to)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    struct replica_counts counts = {.api = api, .image = image};

    counts.lags = calloc(metadata_broker_count(image) + 1, sizeof *counts.lags);
    metadata_topic_each(image, count_replicas, &counts);
    registry_each(api->registry, count_progress, &counts);
    write_brokers(image, to);
    write_partition_counts(&counts, to);
    write_isr_counts(to);
    write_lags(&counts, to);
    free(counts.lags);
    metadata_release(image);
    metric_family(to, "penstock_replicated_bytes_total", "counter",
                  "Batches of records that other brokers have copied from here, or this one from them.");
    write_by_label(to, "penstock_replicated_bytes_total", "direction", "out",
                   (int64_t)copy_limits_copied_bytes(api->copy_limits, THROTTLED_AS_LEADER));
    write_by_label(to, "penstock_replicated_bytes_total", "direction", "in",
                   (int64_t)copy_limits_copied_bytes(api->copy_limits, THROTTLED_AS_FOLLOWER));
    metric_single(to, "penstock_fenced_brokers_total", "counter",
                  "Always 0: only the controllers fence brokers. Kept for existing dashboards.", 0);
}
