#include "broker/services/tier/remote/remote_fetch.h"

#include "common/bisect.h"
#include "common/minmax.h"

#include <stdlib.h>

#define CHUNKS_AHEAD 4

/* ---- aborted transactions ---- */

static unsigned first_abort_from(const struct tier_tail *tail, int64_t offset)
{
    size_t at;

    BISECT(at, tail->aborted_count, tail->aborted[at].last_offset < offset);
    return (unsigned)at;
}

/* Counts those that overlap [offset, end_offset), and stores them unless `to` is NULL. */
static unsigned list_remote_aborts(const struct tier_tail *tail, int64_t offset, int64_t end_offset,
                                   struct log_aborted_txn *to)
{
    unsigned count = 0;

    for (unsigned i = first_abort_from(tail, offset); i < tail->aborted_count; i++) {
        const struct aborted_txn *txn = &tail->aborted[i];

        if (txn->first_offset < end_offset) {
            if (to != NULL)
                to[count] = (struct log_aborted_txn){.producer_id = txn->producer_id,
                                                     .first_offset = txn->first_offset};
            count++;
        }
        if (txn->last_stable_offset >= end_offset)
            break;
    }
    return count;
}

/* Lowers *count if these batches have too many. Returns false if out of memory. */
static bool name_remote_aborts(const struct tier_tail *tail, const struct chunk_batch *batches, size_t *count,
                               struct log_fetch *fetch)
{
    unsigned aborts;

    for (;; *count /= 2) {
        aborts = list_remote_aborts(tail, fetch->offset, batches[*count - 1].next_offset, NULL);
        if (aborts <= LOG_FETCH_ABORTED_MAX || *count == 1)
            break;
    }
    if (aborts == 0)
        return true;
    fetch->aborted = malloc(aborts * sizeof *fetch->aborted);
    if (fetch->aborted == NULL)
        return false;
    fetch->aborted_count =
        list_remote_aborts(tail, fetch->offset, batches[*count - 1].next_offset, fetch->aborted);
    return true;
}

/* ---- slices ---- */

static size_t count_fetched_batches(const struct object_part *chunk, size_t first,
                                    const struct log_fetch *fetch)
{
    size_t end = object_part_find_batch(chunk, fetch->end_offset);
    uint64_t bytes = 0;
    size_t count = 0;

    for (; first + count < end; count++) {
        bytes += chunk->batches[first + count].size_bytes;
        if (bytes > fetch->length_max && (count > 0 || !fetch->first_whole))
            break;
    }
    return count;
}

static enum pst_status slice_chunk(const struct tier_tail *tail, const struct object_part *chunk,
                                   struct log_fetch *fetch)
{
    size_t first = object_part_find_batch(chunk, fetch->offset);
    size_t count = count_fetched_batches(chunk, first, fetch);
    const struct chunk_batch *batches = &chunk->batches[first];
    const struct chunk_batch *last;

    if (count == 0)
        return PST_OK;
    if (fetch->names_aborted && !name_remote_aborts(tail, batches, &count, fetch))
        return PST_AGAIN;
    last = &batches[count - 1];
    segment_ref(chunk->file);
    fetch->slice = (struct log_slice){.segment = chunk->file,
                                      .fd = chunk->file->fd,
                                      .position_bytes = batches->position,
                                      .length_bytes = last->position + last->size_bytes - batches->position,
                                      .hot = chunk->is_in_memory,
                                      .segment_base_offset = chunk->chunk.first_offset};
    fetch->readable_bytes = INT64_MAX;
    fetch->intact_bytes = fetch->slice.length_bytes; /* the download has checked it */
    fetch->verified_end = last->next_offset;
    return PST_OK;
}

/* Asks for up to `count` chunks from *offset on, and moves it past them. Returns how many of `count` it has
 * used. */
static int read_ahead_in_object(const struct remote_range *range, const struct tier_object *object,
                                int64_t *offset, int count)
{
    struct object_part *tail;
    int asked = 0;

    if (chunk_cache_get(range, object, NULL, PART_AHEAD, &tail) == PST_OK) {
        for (unsigned i = tier_tail_find(&tail->tail, *offset); i < tail->tail.chunk_count && asked < count;
             i++) {
            struct object_part *chunk;

            if (chunk_cache_get(range, object, &tail->tail.chunks[i], PART_AHEAD, &chunk) == PST_OK)
                chunk_cache_release(chunk, false);
            asked++;
        }
        chunk_cache_release(tail, false);
    }
    *offset = object->next_offset;
    return asked > 0 ? asked : 1;
}

static void read_chunks_ahead(const struct remote_range *range, int64_t offset)
{
    struct tier_object object;
    int left = CHUNKS_AHEAD;

    while (left > 0 && offset < range->end && remote_log_find(range->log, offset, &object) == PST_OK)
        left -= read_ahead_in_object(range, &object, &offset, left);
}

static enum pst_status fetch_from_object(const struct remote_range *range, const struct object_part *tail,
                                         struct log_fetch *fetch)
{
    unsigned index = tier_tail_find(&tail->tail, fetch->offset);
    struct object_part *chunk;
    enum pst_status status;
    bool reads_on = fetch->length_max > 1; /* otherwise the reader looks at a single batch */

    if (index == tail->tail.chunk_count) {
        fetch->offset = tail->object.next_offset;
        return PST_EOF;
    }
    status = chunk_cache_get(range, &tail->object, &tail->tail.chunks[index], PART_NOW, &chunk);
    if (status != PST_OK)
        return status;
    status = slice_chunk(&tail->tail, chunk, fetch);
    if (reads_on)
        read_chunks_ahead(range, chunk->chunk.next_offset);
    chunk_cache_release(chunk, fetch->verified_end == chunk->chunk.next_offset);
    return status;
}

static enum pst_status status_for_reader(enum pst_status status)
{
    return status == PST_OK || status == PST_AGAIN || status == PST_EOF ? status : PST_IO;
}

enum pst_status remote_fetch(const struct remote_range *range, struct log_fetch *fetch)
{
    enum pst_status status = PST_EOF;

    while (status == PST_EOF && fetch->offset < range->end) {
        struct tier_object object;
        struct object_part *tail;

        if (fetch->offset >= fetch->end_offset)
            return PST_OK;
        if (fetch->length_max == 0 && !fetch->first_whole) {
            fetch->readable_bytes = INT64_MAX;
            return PST_OK;
        }
        status = remote_log_find(range->log, fetch->offset, &object);
        if (status == PST_OK)
            status = chunk_cache_get(range, &object, NULL, PART_NOW, &tail);
        if (status != PST_OK)
            break;
        status = fetch_from_object(range, tail, fetch);
        chunk_cache_release(tail, fetch->verified_end == object.next_offset);
    }
    return status_for_reader(status);
}

/* ---- penstock.ttl.ms ---- */

static enum pst_status skip_expired_in_object(const struct remote_range *range,
                                              const struct object_part *tail, int64_t oldest_ms,
                                              int64_t *offset)
{
    const struct tier_chunk *chunks = tail->tail.chunks;
    struct object_part *chunk;
    enum pst_status status;
    unsigned young = 0;

    for (; young < tail->tail.chunk_count && chunks[young].max_timestamp_ms < oldest_ms; young++)
        *offset = max_i64(*offset, chunks[young].next_offset);
    if (young == tail->tail.chunk_count || *offset >= chunks[young].next_offset)
        return PST_OK;
    status = chunk_cache_get(range, &tail->object, &chunks[young], PART_NOW, &chunk);
    if (status != PST_OK)
        return status;
    for (size_t i = 0; i < chunk->batch_count && chunk->batches[i].max_timestamp_ms < oldest_ms; i++)
        *offset = max_i64(*offset, chunk->batches[i].next_offset);
    chunk_cache_release(chunk, false);
    return PST_OK;
}

enum pst_status remote_skip_expired(const struct remote_range *range, int64_t oldest_ms, int64_t *offset)
{
    struct tier_object object;
    struct object_part *tail;
    enum pst_status status = remote_log_find_time(range->log, range->start, range->end, oldest_ms, &object);

    if (status == PST_NOT_FOUND) {
        *offset = range->end;
        return PST_OK;
    }
    if (status != PST_OK || *offset >= object.next_offset)
        return status_for_reader(status);
    status = chunk_cache_get(range, &object, NULL, PART_NOW, &tail);
    if (status != PST_OK)
        return status;
    *offset = max_i64(*offset, object.first_offset);
    status = skip_expired_in_object(range, tail, oldest_ms, offset);
    chunk_cache_release(tail, false);
    return status;
}
