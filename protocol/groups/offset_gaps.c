#include "protocol/groups/offset_gaps.h"

#include "common/minmax.h"

#include "msg/list_offsets.h"

void offset_gaps_add(struct offset_gaps *gaps, struct offset_gap gap)
{
    int64_t limit = gaps->count == 0 ? INT64_MAX : gaps->at[gaps->count - 1].first;

    if (gaps->count < OFFSET_GAPS_MAX && gap.first >= 0 && gap.first < gap.end && gap.end <= limit)
        gaps->at[gaps->count++] = gap;
}

struct offset_gaps offset_gaps_listed(const struct list_offsets_response_partition_response *listed)
{
    struct offset_gaps gaps = {.is_partial = listed->may_lack_gaps};

    for (int32_t i = 0; i < listed->gaps_count; i++)
        offset_gaps_add(&gaps, (struct offset_gap){.first = listed->gaps[i].first_offset,
                                                   .end = listed->gaps[i].end_offset});
    return gaps;
}

int64_t offset_gaps_within(const struct offset_gaps *gaps, int64_t first, int64_t end)
{
    int64_t count = 0;

    for (int32_t i = 0; i < gaps->count; i++) {
        int64_t from = max_i64(first, gaps->at[i].first), to = min_i64(end, gaps->at[i].end);

        count += from < to ? to - from : 0;
    }
    return count;
}

int64_t offset_gaps_count_records(const struct offset_gaps *gaps, int64_t first, int64_t end)
{
    return first < end ? end - first - offset_gaps_within(gaps, first, end) : 0;
}

int64_t offset_gaps_step_back(const struct offset_gaps *gaps, int64_t end, int64_t count)
{
    for (int32_t i = 0; i < gaps->count && count > 0 && end - count < gaps->at[i].end; i++) {
        count -= max_i64(end - gaps->at[i].end, 0);
        end = min_i64(end, gaps->at[i].first);
    }
    return end - count;
}
