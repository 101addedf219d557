#include "broker/core/partition/partition_gaps.h"

#include "broker/core/log/lost_end.h"
#include "broker/core/log/upload/remote_source.h"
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

static enum pst_status read_first_header(struct partition *partition, enum partition_view view,
                                         int64_t offset, struct record_batch_info *ret)
{
    struct batch_reader reader = BATCH_READER(.partition = partition, .view = view, .shows_expired = true,
                                              .may_block = true, .reads_headers = true, .offset = offset);
    enum pst_status status = batch_reader_open(&reader, 1);

    if (status == PST_OK)
        status = batch_reader_next(&reader);
    *ret = reader.batch;
    batch_reader_free(&reader);
    return status == PST_EOF || status == PST_CORRUPT ? PST_NOT_FOUND : status;
}

/* Returns PST_OK if the offset lies in a gap that ends at `end`, and PST_NOT_FOUND if it does not. */
static enum pst_status probe_for_gap(struct partition *partition, int64_t offset, int64_t end)
{
    struct record_batch_info batch;
    enum pst_status status = read_first_header(partition, VIEW_END, offset, &batch);

    return status == PST_OK && !ends_gap_at(&batch, end) ? PST_NOT_FOUND : status;
}

static int64_t round_to_gap_end(int64_t offset)
{
    return offset / LOG_GAP_MIN_OFFSETS * LOG_GAP_MIN_OFFSETS;
}

/* Like lower_gap_search, for the object below the search's bottom. */
static bool lower_remote_gap_search(struct partition *partition, struct gap_search *search, int64_t start)
{
    struct tier_object object = {.first_offset = search->bottom - 1};
    struct record_batch_info batch;
    enum pst_status status =
        partition->remote == NULL
            ? PST_NOT_FOUND
            : partition->remote_source->find_object(partition->remote, search->bottom - 1, &object);
    struct offset_gap gap = {.first = max_i64(object.first_offset, start)};

    if (status == PST_OK && log_offset_after_gap(object.first_offset) > search->bottom)
        status = PST_NOT_FOUND;
    if (status == PST_OK)
        status = read_first_header(partition, VIEW_WITH_EXPIRED, gap.first, &batch);
    if (status == PST_OK)
        gap.end = min_i64(round_to_gap_end(batch.last_offset + 1), search->bottom);
    else if (status != PST_NOT_FOUND && status != PST_CORRUPT)
        return false;
    if (status == PST_OK && ends_gap_at(&batch, gap.end))
        offset_gaps_add(&search->gaps, gap);
    search->bottom = round_to_gap_end(gap.first);
    return true;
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
    search->bottom = round_to_gap_end(min_i64(gap.first, gap.end - 1));
    return true;
}

/* Returns whether the search has reached `offset`. */
static bool continue_gap_search(struct partition *partition, struct gap_search *search, int64_t offset,
                                const struct log_offsets *offsets)
{
    for (unsigned step = 0; search->bottom > max_i64(offset, offsets->start); step++) {
        if (step == SEARCH_STEPS_MAX || !(search->bottom > offsets->local_start
                                              ? lower_gap_search(partition, search, offsets->local_start)
                                              : lower_remote_gap_search(partition, search, offsets->start)))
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
    if (partition_is_stalled(partition)) {
        last.gaps.is_partial |= last.top == 0;
        return last.gaps;
    }
    search.bottom = search.top = round_to_gap_end(offsets.high_watermark);
    /* If the log has only grown since the last search, this one takes over that result when it gets there. */
    if (last.top > 0 && last.top <= search.top &&
        continue_gap_search(partition, &search, last.top, &offsets)) {
        search.bottom = min_i64(search.bottom, last.bottom);
        for (int32_t i = 0; i < last.gaps.count; i++)
            offset_gaps_add(&search.gaps, last.gaps.at[i]);
    }
    search.gaps.is_partial = !continue_gap_search(partition, &search, offset, &offsets);
    keep_gap_search(partition, &search);
    return search.gaps;
}

int64_t partition_gap_offsets(struct partition *partition, int64_t first, int64_t end)
{
    const struct offset_gaps gaps = partition_find_gaps(partition, first);

    return offset_gaps_within(&gaps, first, end);
}
