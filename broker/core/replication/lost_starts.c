#include "broker/core/replication/lost_starts.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "common/minmax.h"

/* Returns a reference, or NULL unless this broker leads the partition in that epoch. */
static struct partition *find_led_partition(const struct lost_starts *starts,
                                            const struct metadata_topic *topic,
                                            const struct metadata_partition *known)
{
    struct partition *partition;

    if (partition_table_find_by_id(starts->fetching->partition_table, &topic->id, known->index, &partition) !=
        PST_OK)
        return NULL;
    if (partition_is_led(partition) && partition_leader_epoch(partition) == known->leader_epoch)
        return partition;
    partition_unref(partition);
    return NULL;
}

static bool is_led_and_damaged(struct replica_query *query, const struct metadata_topic *topic,
                               const struct metadata_partition *known)
{
    struct partition *partition =
        find_led_partition(CONTAINER_OF(query, struct lost_starts, query), topic, known);
    bool is_wanted = partition != NULL && (atomic_load(&partition->faults) & PARTITION_DAMAGED) != 0;

    partition_unref(partition);
    return is_wanted;
}

static void first_offsets_reported(struct replica_query *query)
{
    const struct lost_starts *starts = CONTAINER_OF(query, struct lost_starts, query);

    if (!atomic_load(&starts->fetching->stopping))
        workers_submit(starts->fetching->workers, starts->then);
}

void lost_starts_query(struct lost_starts *starts)
{
    starts->query.peers = starts->fetching->peers;
    starts->query.image = metadata_acquire(starts->fetching->metadata);
    starts->query.is_for_led = true;
    starts->query.wants = is_led_and_damaged;
    starts->query.done = first_offsets_reported;
    replica_query_start(&starts->query);
}

/* Returns the lowest offset of any replica's records, or -1 if a replica has not said where they begin. */
static int64_t lowest_kept_offset(const struct queried_partition *queried)
{
    int64_t lowest = INT64_MAX;

    for (int32_t i = 0; i < queried->partition->replica_count; i++) {
        const struct replica_report *report = &queried->reports[i];

        if (!replica_is_described(report))
            return -1;
        if (report->log.first_offset < report->log.end_offset)
            lowest = min_i64(lowest, report->log.first_offset);
    }
    return lowest;
}

void lost_starts_apply(struct lost_starts *starts)
{
    for (size_t i = 0; i < starts->query.count; i++) {
        const struct queried_partition *queried = &starts->query.partitions[i];
        struct partition *partition = find_led_partition(starts, queried->topic, queried->partition);

        if (partition != NULL)
            partition_skip_lost_start(partition, lowest_kept_offset(queried));
        partition_unref(partition);
    }
    lost_starts_end(starts);
}

void lost_starts_end(struct lost_starts *starts)
{
    replica_query_end(&starts->query);
    starts->query.count = 0;
}
