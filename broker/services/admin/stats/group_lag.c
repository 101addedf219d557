#include "broker/services/admin/stats/group_lag.h"

#include "broker/core/partition/partition_gaps.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/partition/record_age.h"
#include "broker/core/request/env.h"

/* A local follower may be far behind, so the offsets come from the leader if that is another broker. */
static void measure_partition_range(struct partition_lag *entry, struct leader_offsets *offsets)
{
    struct partition *partition;
    bool is_remote;
    struct log_summary log;

    entry->offsets = (struct consumer_offsets){.committed = entry->offsets.committed, .start = -1, .end = -1};
    is_remote = leader_offsets_want_range(offsets, entry->topic, entry->partition, &entry->offsets);
    if (is_remote || partition_table_find(offsets->api->partition_table, entry->topic, entry->partition,
                                          &partition) != PST_OK)
        return;
    if (partition_summarize_log(partition, &log)) {
        const struct offset_gaps gaps = partition_find_gaps(partition, entry->offsets.committed);

        entry->offsets.start = log.offsets.start;
        entry->offsets.end = log.offsets.high_watermark;
        consumer_count_gaps(&entry->offsets, &gaps);
    }
    partition_unref(partition);
}

void group_lag_measure(struct group_lag *lags, struct leader_offsets *offsets)
{
    for (int32_t i = 0; i < lags->count; i++)
        measure_partition_range(&lags->at[i], offsets);
}

int64_t partition_lag_between(const struct api_env *api, const struct partition_lag *entry, int64_t first,
                              int64_t end)
{
    bool is_all_unread = first == consumer_first_unread(entry->offsets) && end == entry->offsets.end;
    int64_t in_gaps = is_all_unread ? entry->offsets.unread_in_gaps : 0;
    struct partition *partition;

    if (end <= first)
        return 0;
    if (partition_table_find(api->partition_table, entry->topic, entry->partition, &partition) == PST_OK) {
        in_gaps = partition_gap_offsets(partition, first, end);
        partition_unref(partition);
    }
    return end - first - in_gaps;
}

void group_lag_read_next(const struct api_env *api, struct group_lag *lags, int64_t lag_max,
                         int64_t deadline_us)
{
    for (struct partition_lag *row = lags->at; row != NULL && row < lags->at + lags->count; row++) {
        struct partition *partition;

        if (!partition_lag_lacks_next(row, lag_max) || clock_monotonic_us(api->clock) >= deadline_us ||
            partition_table_find(api->partition_table, row->topic, row->partition, &partition) != PST_OK)
            continue;
        partition_lag_set_next(row, record_find_next(partition, consumer_first_unread(row->offsets),
                                                     row->offsets.end, clock_wall_ms(api->clock)));
        partition_unref(partition);
    }
    group_lag_total(lags);
}
