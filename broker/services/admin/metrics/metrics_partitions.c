#include "broker/services/admin/metrics/metrics_partitions.h"

#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/core/service/store_health.h"
#include "broker/services/http/context.h"
#include "common/text/prometheus.h"

#include <stdlib.h>

struct seen_partition {
    const struct metadata_topic *topic;
    const struct log_dir *dir;
    int32_t index;
    bool known; /* false if the partition has no log; its offsets and size are then 0 */
    bool offline;
    bool mapped;
    int64_t start;
    int64_t end;
    int64_t size_bytes;
    int64_t written_records;
    int64_t written_bytes;
    int64_t read_bytes;
    struct bucket_sizes bucket;
};

/* The partitions of a topic are adjacent. */
struct partition_snapshot {
    const struct admin *admin;
    const struct metadata_image *image;
    size_t count;
    size_t capacity;
    struct seen_partition at[];
};

/* ---- taking the snapshot ---- */

static void snapshot_one_partition(const struct api_env *api, struct seen_partition *seen)
{
    struct partition *partition;
    struct log_summary log;

    if (partition_table_find(api->partition_table, metadata_topic_name(seen->topic), seen->index,
                             &partition) != PST_OK)
        return;
    seen->written_bytes = (int64_t)atomic_load_explicit(&partition->written_bytes, memory_order_relaxed);
    seen->read_bytes = (int64_t)atomic_load_explicit(&partition->read_bytes, memory_order_relaxed);
    if (partition_summarize_log(partition, &log)) {
        seen->known = true;
        seen->dir = log.dir;
        seen->offline = log.is_offline;
        seen->mapped = log.is_mapped;
        seen->start = log.offsets.start;
        seen->end = log.offsets.end;
        seen->size_bytes = log.size_bytes;
    }
    /* In a cluster, end offsets would count each record once for every replica. */
    seen->written_records = partition->env == NULL ? seen->end : (int64_t)partition->written_records;
    seen->bucket = bucket_sizes_of(api, partition);
    partition_unref(partition);
}

/* Includes only local replicas; other brokers report their own. */
static bool snapshot_topic_partitions(void *arg, const struct metadata_topic *topic)
{
    struct partition_snapshot *snapshot = arg;

    for (int32_t i = 0; i < topic->partition_count && snapshot->count < snapshot->capacity; i++) {
        const struct metadata_partition *partition = topic->partitions[i];
        struct seen_partition *seen = &snapshot->at[snapshot->count];

        if (!metadata_ids_have(partition->replicas, partition->replica_count, snapshot->admin->api->node_id))
            continue;
        snapshot->count++;
        *seen = (struct seen_partition){.topic = topic, .index = i, .offline = true};
        snapshot_one_partition(snapshot->admin->api, seen);
    }
    return true;
}

struct partition_snapshot *partition_snapshot_new(const struct admin *admin)
{
    const struct metadata_image *image = metadata_acquire(admin->api->metadata);
    size_t capacity = metadata_partition_total(image);
    struct partition_snapshot *snapshot = malloc(sizeof *snapshot + capacity * sizeof snapshot->at[0]);

    if (snapshot == NULL) {
        metadata_release(image);
        return NULL;
    }
    *snapshot = (struct partition_snapshot){.admin = admin, .image = image, .capacity = capacity};
    metadata_topic_each(image, snapshot_topic_partitions, snapshot);
    return snapshot;
}

void partition_snapshot_free(struct partition_snapshot *snapshot)
{
    if (snapshot == NULL)
        return;
    metadata_release(snapshot->image);
    free(snapshot);
}

/* ---- topics ---- */

struct topic_sums {
    int64_t partitions;
    int64_t size_bytes;
    /* -1 if a partition is unknown, since a partial sum would look like a counter reset */
    int64_t written_records;
    int64_t written_bytes;
    int64_t read_bytes;
    struct bucket_sizes bucket;
};

/* Sums the topic whose partitions start at *at, and moves *at to the next topic. */
static struct topic_sums sum_topic(const struct partition_snapshot *snapshot, size_t *at)
{
    const struct metadata_topic *topic = snapshot->at[*at].topic;
    struct topic_sums sums = {0};
    bool complete = true;

    for (; *at < snapshot->count && snapshot->at[*at].topic == topic; (*at)++) {
        sums.partitions++;
        sums.size_bytes += snapshot->at[*at].size_bytes;
        sums.written_records += snapshot->at[*at].written_records;
        sums.written_bytes += snapshot->at[*at].written_bytes;
        sums.read_bytes += snapshot->at[*at].read_bytes;
        bucket_sizes_add(&sums.bucket, snapshot->at[*at].bucket);
        complete = complete && snapshot->at[*at].known;
    }
    sums.written_records = complete ? sums.written_records : -1;
    return sums;
}

static int64_t topic_partitions(const struct topic_sums *sums)
{
    return sums->partitions;
}

static int64_t topic_size_bytes(const struct topic_sums *sums)
{
    return sums->size_bytes;
}

static int64_t topic_written_records(const struct topic_sums *sums)
{
    return sums->written_records;
}

static int64_t topic_written_bytes(const struct topic_sums *sums)
{
    return sums->written_bytes;
}

static int64_t topic_read_bytes(const struct topic_sums *sums)
{
    return sums->read_bytes;
}

static int64_t topic_remote_bytes(const struct topic_sums *sums)
{
    return sums->bucket.remote_bytes;
}

static int64_t topic_backlog_bytes(const struct topic_sums *sums)
{
    return sums->bucket.backlog_bytes;
}

static void write_topic_family(const struct partition_snapshot *snapshot, struct buf *to, const char *name,
                               int64_t (*value)(const struct topic_sums *sums))
{
    size_t at = 0;

    while (at < snapshot->count) {
        struct str topic = metadata_topic_name(snapshot->at[at].topic);
        struct topic_sums sums = sum_topic(snapshot, &at);

        if (value(&sums) < 0)
            continue;
        metric_name(to, name);
        metric_label(to, "topic", topic);
        metric_value(to, value(&sums));
    }
}

static void write_bucket_sizes(const struct partition_snapshot *snapshot, struct buf *to)
{
    bool has_store = snapshot->admin->api->hooks.remote != NULL;

    metric_family(to, "penstock_topic_remote_bytes", "gauge",
                  "Size of the segments in the object store, for the partitions that this broker leads.");
    if (has_store)
        write_topic_family(snapshot, to, "penstock_topic_remote_bytes", topic_remote_bytes);
    metric_family(to, "penstock_topic_upload_backlog_bytes", "gauge",
                  "Size of the sealed segments that this broker has yet to upload.");
    if (has_store)
        write_topic_family(snapshot, to, "penstock_topic_upload_backlog_bytes", topic_backlog_bytes);
}

void metrics_write_topics(const struct partition_snapshot *snapshot, struct buf *to)
{
    int64_t offline = 0;

    for (size_t i = 0; i < snapshot->count; i++)
        offline += snapshot->at[i].offline;
    metric_family(
        to, "penstock_partitions", "gauge",
        "Partitions with a replica on this broker. They are offline if their log directory has failed.");
    metric_name(to, "penstock_partitions");
    metric_label(to, "state", STR_LITERAL("online"));
    metric_value(to, (int64_t)snapshot->count - offline);
    metric_name(to, "penstock_partitions");
    metric_label(to, "state", STR_LITERAL("offline"));
    metric_value(to, offline);

    metric_family(to, "penstock_topic_partitions", "gauge",
                  "Partitions of the topic with a replica on this broker.");
    write_topic_family(snapshot, to, "penstock_topic_partitions", topic_partitions);
    metric_family(to, "penstock_topic_size_bytes", "gauge", "Size of the topic's logs on this broker.");
    write_topic_family(snapshot, to, "penstock_topic_size_bytes", topic_size_bytes);
    write_bucket_sizes(snapshot, to);
    metric_family(
        to, "penstock_topic_written_records_total", "counter",
        "Offsets that this broker has assigned as the leader, including those of transaction markers.");
    write_topic_family(snapshot, to, "penstock_topic_written_records_total", topic_written_records);
    metric_family(to, "penstock_topic_written_bytes_total", "counter",
                  "Bytes of record batches written to the topic.");
    write_topic_family(snapshot, to, "penstock_topic_written_bytes_total", topic_written_bytes);
    metric_family(to, "penstock_topic_read_bytes_total", "counter",
                  "Bytes of record batches sent to consumers.");
    write_topic_family(snapshot, to, "penstock_topic_read_bytes_total", topic_read_bytes);
}

/* ---- partitions ---- */

static int64_t start_offset(const struct seen_partition *seen)
{
    return seen->start;
}

static int64_t end_offset(const struct seen_partition *seen)
{
    return seen->end;
}

static int64_t size_bytes(const struct seen_partition *seen)
{
    return seen->size_bytes;
}

static int64_t is_mapped(const struct seen_partition *seen)
{
    return seen->mapped;
}

static void write_partition_family(const struct partition_snapshot *snapshot, struct buf *to,
                                   const char *name, int64_t (*value)(const struct seen_partition *seen),
                                   const char *help)
{
    metric_family(to, name, "gauge", help);
    for (size_t i = 0; i < snapshot->count; i++) {
        if (!snapshot->at[i].known)
            continue;
        metric_name(to, name);
        metric_label(to, "topic", metadata_topic_name(snapshot->at[i].topic));
        metric_label_number(to, "partition", snapshot->at[i].index);
        metric_value(to, value(&snapshot->at[i]));
    }
}

void metrics_write_partitions(const struct partition_snapshot *snapshot, struct buf *to)
{
    write_partition_family(snapshot, to, "penstock_partition_start_offset", start_offset,
                           "Offset of the oldest record.");
    write_partition_family(snapshot, to, "penstock_partition_end_offset", end_offset,
                           "The log end offset of this broker's replica.");
    write_partition_family(snapshot, to, "penstock_partition_size_bytes", size_bytes,
                           "Size of the partition's log.");
    write_partition_family(snapshot, to, "penstock_partition_mapped", is_mapped,
                           "1 if batches are appended through a memory mapping, 0 if with a write call.");
}

/* ---- directories ---- */

void metrics_write_dir_sizes(const struct partition_snapshot *snapshot, struct buf *to)
{
    const struct log_manager *logs = snapshot->admin->api->logs;

    metric_family(to, "penstock_log_dir_size_bytes", "gauge", "Total size of the logs in the directory.");
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        const struct log_dir *dir = log_manager_dir(logs, i);
        int64_t sum = 0;

        for (size_t k = 0; k < snapshot->count; k++)
            sum += snapshot->at[k].dir == dir ? snapshot->at[k].size_bytes : 0;
        metric_name(to, "penstock_log_dir_size_bytes");
        metric_label(to, "dir", str_of(log_dir_path(dir)));
        metric_value(to, sum);
    }
}
