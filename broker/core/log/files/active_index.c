#include "broker/core/log/files/active_index.h"

#include "broker/core/log/files/segment.h"
#include "common/minmax.h"
#include "common/os/memory_budget.h"

#include <stdlib.h>

static _Atomic size_t counted_bytes;
static _Atomic size_t counted_segments;

static void count_index_bytes(struct segment *segment, size_t bytes)
{
    if (bytes == segment->active_index_bytes)
        return;
    if (segment->active_index_bytes == 0)
        counted_segments++;
    else if (bytes == 0)
        counted_segments--;
    counted_bytes += bytes;
    counted_bytes -= segment->active_index_bytes;
    segment->active_index_bytes = (uint32_t)bytes;
}

/* The last entry stays, because bytes_since_index counts from there. */
static void thin_offset_index(struct segment *segment)
{
    int64_t next_position = segment->index_spacing_bytes;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < segment->offset_count; i++) {
        int64_t position = load_be32(segment->offsets[i].position.bytes);

        if (position < next_position && i + 1 < segment->offset_count)
            continue;
        segment->offsets[kept++] = segment->offsets[i];
        next_position = position + segment->index_spacing_bytes;
    }
    segment->offset_count = kept;
}

/* A truncation takes the largest timestamp up to an offset entry from the time index. So the last time entry
 * at or below each offset entry stays, and the last one of all. */
static void thin_time_index(struct segment *segment)
{
    uint32_t next = 0; /* the first offset entry that is not below time entry i */
    uint32_t kept = 0;

    for (uint32_t i = 0; i < segment->time_count; i++) {
        uint32_t offset = load_be32(segment->times[i].relative_offset.bytes);

        while (next < segment->offset_count &&
               load_be32(segment->offsets[next].relative_offset.bytes) < offset)
            next++;
        if (i + 1 == segment->time_count ||
            (next < segment->offset_count && load_be32(segment->offsets[next].relative_offset.bytes) <
                                                 load_be32(segment->times[i + 1].relative_offset.bytes)))
            segment->times[kept++] = segment->times[i];
    }
    segment->time_count = kept;
}

/* Leaves room for a quarter more entries. Returns the array, which may have moved. */
static void *shrink_entries(void *entries, size_t *capacity, size_t count, size_t entry_bytes)
{
    size_t wanted = count + count / 4 + 1;
    void *smaller = wanted < *capacity ? malloc(wanted * entry_bytes) : NULL;

    if (smaller == NULL)
        return entries;
    memcpy(smaller, entries, count * entry_bytes); /* realloc would leave a small block amid the free heap */
    free(entries);
    *capacity = wanted;
    return smaller;
}

static void thin_indexes(struct segment *segment, size_t share_bytes)
{
    size_t count_max = max_size(share_bytes / (sizeof *segment->offsets + sizeof *segment->times) / 2, 1);
    int64_t spacing_bytes = min_i64(segment->size_bytes / (int64_t)count_max, INDEX_SPACING_BYTES_MAX);

    if (segment->offset_count > count_max && spacing_bytes > segment->index_spacing_bytes) {
        segment->index_spacing_bytes = (uint32_t)spacing_bytes;
        thin_offset_index(segment);
        thin_time_index(segment);
    }
    segment->offsets = shrink_entries(segment->offsets, &segment->offset_capacity, segment->offset_count,
                                      sizeof *segment->offsets);
    segment->times =
        shrink_entries(segment->times, &segment->time_capacity, segment->time_count, sizeof *segment->times);
}

/* Smaller indexes cost little beside the rest of their log. */
#define SHARE_BYTES_MIN 512u

void active_index_bound(struct segment *segment)
{
    size_t limit = memory_cache_limit();
    size_t share_bytes;

    count_index_bytes(segment, segment_index_bytes(segment));
    if (segment->active_index_bytes == 0 || counted_bytes <= limit)
        return;
    share_bytes = max_size(limit / counted_segments, SHARE_BYTES_MIN);
    if (segment->active_index_bytes <= share_bytes)
        return;
    thin_indexes(segment, share_bytes);
    count_index_bytes(segment, segment_index_bytes(segment));
}

void active_index_leave(struct segment *segment)
{
    count_index_bytes(segment, 0);
}

size_t active_index_bytes(void)
{
    return counted_bytes;
}
