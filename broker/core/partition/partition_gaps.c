#include "broker/core/partition/partition_gaps.h"

#include "broker/core/log/lost_end.h"
#include "broker/core/partition/batch_reader.h"
#include "broker/core/partition/partition_log.h"
#include "common/minmax.h"

#include <stdlib.h>

#define SEARCH_STEPS_MAX 256 /* in one call */

/* The list has every gap whose end lies in (bottom, top]. Both are multiples of LOG_GAP_MIN_OFFSETS. */
struct gap_search {
    int64_t bottom;
    int64_t top;
    struct offset_gaps gaps;
};

static struct gap_search last_gap_search(struct partition *partition)
{
    struct gap_search search = {0};

    pthread_mutex_lock(&partition->lock);
    if (partition->gap_search != NULL)
        search = *partition->gap_search;
    pthread_mutex_unlock(&partition->lock);
    return search;
}

static void keep_gap_search(struct partition *partition, const struct gap_search *search)
{
    pthread_mutex_lock(&partition->lock);
    if (partition->gap_search == NULL)
        partition->gap_search = malloc(sizeof *search);
    if (partition->gap_search != NULL)
        *partition->gap_search = *search;
    pthread_mutex_unlock(&partition->lock);
}

/* Compaction gives a marker a delete horizon, and later empties or removes it. */
static bool ends_gap_at(const struct record_batch_info *batch, int64_t end)
{
    if (batch->base_offset >= end)
        return true;
    return batch->last_offset + 1 == end && (batch->attributes & RECORD_BATCH_CONTROL) != 0 &&
           batch->producer_id == NO_PRODUCER_ID;
}

/* Returns PST_OK if the offset lies in a gap that ends at `end`, and PST_NOT_FOUND if it does not. */
static enum pst_status probe_for_gap(struct partition *partition, int64_t offset, int64_t end)
{
    struct batch_reader reader = BATCH_READER(.partition = partition, .view = VIEW_END, .shows_expired = true,
                                              .may_block = true, .reads_headers = true, .offset = offset);
    enum pst_status status = batch_reader_open(&reader, 1);

    if (status == PST_OK)
        status = batch_reader_next(&reader);
    if (status == PST_EOF || status == PST_CORRUPT || (status == PST_OK && !ends_gap_at(&reader.batch, end)))
        status = PST_NOT_FOUND;
    batch_reader_free(&reader);
    return status;
}

/* Looks for a gap that ends at the search's bottom, and lowers the bottom. Returns false if a read fails. */
static bool lower_gap_search(struct partition *partition, struct gap_search *search, int64_t low)
{
    struct offset_gap gap = {.first = search->bottom, .end = search->bottom};
    int64_t offset = max_i64(gap.end - LOG_GAP_MIN_OFFSETS, low); /* even the smallest gap includes it */

    for (; low < gap.first; offset = low + (gap.first - low) / 2) {
        enum pst_status status = probe_for_gap(partition, offset, gap.end);

        if (status == PST_OK)
            gap.first = offset;
        else if (status == PST_NOT_FOUND)
            low = gap.first == gap.end ? gap.end : offset + 1;
        else
            return false;
    }
    offset_gaps_add(&search->gaps, gap);
    search->bottom = min_i64(gap.first, gap.end - 1) / LOG_GAP_MIN_OFFSETS * LOG_GAP_MIN_OFFSETS;
    return true;
}

/* Returns whether the search has reached `offset`. */
static bool continue_gap_search(struct partition *partition, struct gap_search *search, int64_t offset,
                                int64_t local_start)
{
    for (unsigned step = 0; search->bottom > max_i64(offset, local_start); step++) {
        if (step == SEARCH_STEPS_MAX || !lower_gap_search(partition, search, local_start))
            return false;
    }
    return true;
}

struct offset_gaps partition_find_gaps(struct partition *partition, int64_t offset)
{
    struct gap_search last, search = {0};
    struct log_offsets offsets;

    if (!partition_offsets(partition, &offsets) || offsets.high_watermark < LOG_GAP_MIN_OFFSETS)
        return search.gaps;
    last = last_gap_search(partition);
    if (partition_is_stalled(partition))
        return last.gaps;
    search.bottom = search.top = offsets.high_watermark / LOG_GAP_MIN_OFFSETS * LOG_GAP_MIN_OFFSETS;
    /* If the log has only grown since the last search, this one takes over that result when it gets there. */
    if (last.top > 0 && last.top <= search.top &&
        continue_gap_search(partition, &search, last.top, offsets.local_start)) {
        search.bottom = min_i64(search.bottom, last.bottom);
        for (int32_t i = 0; i < last.gaps.count; i++)
            offset_gaps_add(&search.gaps, last.gaps.at[i]);
    }
    (void)continue_gap_search(partition, &search, offset, offsets.local_start);
    keep_gap_search(partition, &search);
    return search.gaps;
}

int64_t partition_gap_offsets(struct partition *partition, int64_t first, int64_t end)
{
    const struct offset_gaps gaps = partition_find_gaps(partition, first);

    return offset_gaps_within(&gaps, first, end);
}
