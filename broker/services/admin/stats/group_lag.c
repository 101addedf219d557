#include "broker/services/admin/stats/group_lag.h"

#include "broker/core/partition/partition_gaps.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/stats/record_age.h"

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

/* Applications commit the last record's offset + 1, which is the offset of its transaction's marker. */
static bool has_only_markers(const struct api_env *api, const struct partition_lag *entry,
                             int64_t deadline_us)
{
    int64_t lag = consumer_lag(entry->offsets);
    struct partition *partition;
    struct next_record next;

    if (entry->has_share_lag || lag <= 0 || lag > MARKERS_SKIPPED_MAX ||
        clock_monotonic_us(api->clock) >= deadline_us ||
        partition_table_find(api->partition_table, entry->topic, entry->partition, &partition) != PST_OK)
        return false;
    next = record_find_next(partition, consumer_first_unread(entry->offsets), entry->offsets.end);
    partition_unref(partition);
    return next.offset == entry->offsets.end;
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

void group_lag_sum(const struct api_env *api, struct group_lag *lags, int64_t deadline_us)
{
    for (int32_t i = 0; i < lags->count; i++)
        lags->at[i].has_only_markers = has_only_markers(api, &lags->at[i], deadline_us);
    group_lag_total(lags);
}

int64_t partition_lag_age_ms(const struct api_env *api, const struct partition_lag *entry,
                             int64_t deadline_us)
{
    int64_t lag = partition_lag_records(entry);
    struct partition *partition;
    struct next_record next;
    int64_t now_ms;

    if (lag <= 0)
        return lag;
    if (clock_monotonic_us(api->clock) >= deadline_us ||
        partition_table_find(api->partition_table, entry->topic, entry->partition, &partition) != PST_OK)
        return -1;
    next = record_find_next(partition, consumer_first_unread(entry->offsets), entry->offsets.end);
    partition_unref(partition);
    if (next.timestamp_ms < 0)
        return -1;
    now_ms = clock_wall_ms(api->clock);
    return now_ms > next.timestamp_ms ? now_ms - next.timestamp_ms : 0; /* a producer's clock may be ahead */
}

struct group_age group_lag_age(const struct api_env *api, const struct group_lag *lags, int64_t deadline_us)
{
    struct group_age age = {.oldest_ms = -1, .is_complete = true};

    for (int32_t i = 0; i < lags->count; i++) {
        int64_t age_ms;

        if (lags->at[i].is_left || partition_lag_records(&lags->at[i]) <= 0)
            continue;
        age_ms = partition_lag_age_ms(api, &lags->at[i], deadline_us);
        age.is_complete = age.is_complete && age_ms >= 0;
        if (age_ms > age.oldest_ms)
            age.oldest_ms = age_ms;
    }
    if (lags->total.records == 0 && lags->total.unknown == 0)
        age.oldest_ms = 0;
    return age;
}
