#include "broker/services/admin/search/readable.h"

#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/core/request/leader_offsets.h"
#include "broker/services/admin/stats/topic_facts.h"

#define NOT_ANSWERED (-2)

/* Returns false if this broker has no usable replica. */
static bool read_local_range(const struct api_env *api, struct str topic, struct readable_range *range)
{
    struct partition *partition;
    struct log_offsets offsets;
    bool is_usable;

    if (partition_table_find(api->partition_table, topic, range->partition, &partition) != PST_OK)
        return false;
    is_usable = partition_offsets(partition, &offsets);
    if (is_usable) {
        range->start = offsets.start;
        range->last_stable = offsets.last_stable;
        range->high_watermark = offsets.high_watermark;
    }
    partition_unref(partition);
    return is_usable;
}

void readable_ranges(const struct api_env *api, const struct principal *user, struct str topic,
                     struct readable_range *ranges, size_t count)
{
    struct leader_offsets offsets;

    /* the last stable offset comes first, so that it is not above the high watermark */
    leader_offsets_begin(&offsets, api, user);
    offsets.reads_committed = true;
    for (struct readable_range *range = ranges; range < ranges + count; range++) {
        range->start = range->last_stable = range->high_watermark = -1;
        if (read_local_range(api, topic, range))
            continue;
        leader_offsets_want(&offsets, topic, range->partition, TIME_EARLIEST, &range->start);
        leader_offsets_want(&offsets, topic, range->partition, TIME_LATEST, &range->last_stable);
    }
    leader_offsets_end(&offsets);
    leader_offsets_begin(&offsets, api, user);
    for (struct readable_range *range = ranges; range < ranges + count; range++) {
        if (range->last_stable >= 0 && range->high_watermark < 0)
            leader_offsets_want(&offsets, topic, range->partition, TIME_LATEST, &range->high_watermark);
    }
    leader_offsets_end(&offsets);
    for (struct readable_range *range = ranges; range < ranges + count; range++)
        range->is_known = range->start >= 0 && range->last_stable >= 0 && range->high_watermark >= 0;
}

struct readable_range readable_range_of(const struct api_env *api, const struct principal *user,
                                        struct str topic, int32_t partition)
{
    struct readable_range range = {.partition = partition};

    readable_ranges(api, user, topic, &range, 1);
    return range;
}

int64_t readable_offset_at(const struct api_env *api, const struct principal *user, struct str topic,
                           int32_t partition, int64_t time_ms, int64_t end_offset, int64_t *store_wait_us)
{
    struct readable_range local = {.partition = partition};
    int64_t offset = NOT_ANSWERED;
    struct leader_offsets offsets;

    if (read_local_range(api, topic, &local))
        return topic_offset_at(api->partition_table, topic, partition, time_ms, end_offset, store_wait_us);
    leader_offsets_begin(&offsets, api, user);
    /* negative timestamps are special in ListOffsets */
    leader_offsets_want(&offsets, topic, partition, time_ms < 0 ? 0 : time_ms, &offset);
    leader_offsets_end(&offsets);
    if (offset == NOT_ANSWERED)
        return -1;
    return offset < 0 || offset > end_offset ? end_offset : offset;
}
