#include "broker/services/tier/remote/remote_time.h"

#include "common/minmax.h"
#include "protocol/record_stream.h"

#include <stdlib.h>

#define GRANTED_BATCH_BYTES (2u << 20) /* the memory budget never refuses such a batch */

/* Each step returns PST_NOT_FOUND to let the search go on. */
struct time_search {
    const struct remote_range *range;
    int64_t wanted_ms;
    int64_t passed_ms; /* the largest timestamp of the range's records that it has passed */
    struct timed_record found;
};

static enum pst_status search_records_by_time(struct time_search *search, const uint8_t *bytes,
                                              uint32_t size_bytes)
{
    struct record_batch_info batch;
    struct record_stream records;
    struct record record;
    enum pst_status status = record_batch_read_header(bytes, size_bytes, &batch);

    if (status != PST_OK)
        return status;
    record_stream_open_keys(&records, bytes, size_bytes);
    while ((status = record_stream_next(&records, &record)) == PST_OK) {
        if (record.offset < search->range->start)
            continue;
        if (record.timestamp_ms >= search->wanted_ms) {
            search->found = (struct timed_record){.offset = record.offset,
                                                  .timestamp_ms = record.timestamp_ms,
                                                  .leader_epoch = batch.leader_epoch};
            break;
        }
        search->passed_ms = max_i64(search->passed_ms, record.timestamp_ms);
    }
    record_stream_close(&records);
    return status == PST_EOF ? PST_NOT_FOUND : status;
}

static enum pst_status search_batch_by_time(struct time_search *search, int fd,
                                            const struct chunk_batch *batch)
{
    struct memory_claim claim = {.granted_bytes = GRANTED_BATCH_BYTES};
    size_t claimed_bytes = 0;
    enum pst_status status =
        memory_claim_set(&claim, &claimed_bytes, min_size(batch->size_bytes, memory_claim_limit()));
    uint8_t *bytes;

    if (status != PST_OK)
        return status;
    bytes = malloc(batch->size_bytes);
    status = bytes == NULL ? PST_NOMEM : file_read_exactly(fd, bytes, batch->size_bytes, batch->position);
    if (status == PST_OK)
        status = search_records_by_time(search, bytes, batch->size_bytes);
    free(bytes);
    memory_claim_drop(&claim, &claimed_bytes);
    return status;
}

static enum pst_status search_chunk_by_time(struct time_search *search, const struct tier_object *object,
                                            const struct tier_chunk *wanted)
{
    struct object_part *chunk;
    enum pst_status status = chunk_cache_get(search->range, object, wanted, PART_NOW, &chunk);
    size_t first;

    if (status != PST_OK)
        return status;
    first = object_part_find_batch(chunk, search->range->start);
    status = PST_NOT_FOUND;
    for (size_t i = first; status == PST_NOT_FOUND && i < chunk->batch_count; i++) {
        const struct chunk_batch *batch = &chunk->batches[i];
        bool may_have_deleted = i == first && wanted->first_offset < search->range->start;

        if (batch->max_timestamp_ms >= search->wanted_ms || may_have_deleted)
            status = search_batch_by_time(search, chunk->file->fd, batch);
        else
            search->passed_ms = max_i64(search->passed_ms, batch->max_timestamp_ms);
    }
    chunk_cache_release(chunk, true);
    return status;
}

/* The chunk's own largest timestamp may be that of a record below the log start. */
static enum pst_status search_chunk_with_start(struct time_search *search, struct object_part *tail,
                                               const struct tier_chunk *chunk)
{
    enum pst_status status;

    if (chunk_cache_recall_time(tail, search->range->start, &search->passed_ms) &&
        search->passed_ms < search->wanted_ms)
        return PST_NOT_FOUND;
    status = search_chunk_by_time(search, &tail->object, chunk);
    if (status == PST_NOT_FOUND)
        chunk_cache_note_time(tail, search->range->start, search->passed_ms);
    return status;
}

static enum pst_status search_object_by_time(struct time_search *search, const struct tier_object *object,
                                             int64_t from)
{
    struct object_part *tail;
    enum pst_status status = chunk_cache_get(search->range, object, NULL, PART_NOW, &tail);

    if (status != PST_OK)
        return status;
    status = PST_NOT_FOUND;
    for (unsigned i = tier_tail_find(&tail->tail, from);
         status == PST_NOT_FOUND && i < tail->tail.chunk_count; i++) {
        const struct tier_chunk *chunk = &tail->tail.chunks[i];

        if (chunk->first_offset < search->range->start)
            status = search_chunk_with_start(search, tail, chunk);
        else if (chunk->max_timestamp_ms >= search->wanted_ms)
            status = search_chunk_by_time(search, object, chunk);
        else
            search->passed_ms = max_i64(search->passed_ms, chunk->max_timestamp_ms);
    }
    chunk_cache_release(tail, false);
    return status;
}

static enum pst_status status_of_time_search(enum pst_status status)
{
    if (status == PST_AGAIN || status == PST_BUSY)
        return PST_AGAIN;
    return status == PST_OK || status == PST_NOT_FOUND ? status : PST_IO;
}

enum pst_status remote_find_time(const struct remote_range *range, int64_t timestamp_ms,
                                 struct timed_record *ret)
{
    struct time_search search = {.range = range, .wanted_ms = timestamp_ms, .passed_ms = NO_TIMESTAMP};
    int64_t from = range->start;
    struct tier_object object;
    enum pst_status status;

    while ((status = remote_log_find_time(range->log, from, range->end, timestamp_ms, &object)) == PST_OK) {
        status = search_object_by_time(&search, &object, from);
        if (status != PST_NOT_FOUND)
            break;
        from = object.next_offset;
    }
    *ret = search.found;
    return status_of_time_search(status);
}

/* Raises search->passed_ms to the largest timestamp in the objects whose names reach least_ms. */
static enum pst_status pass_objects_from_time(struct time_search *search, int64_t least_ms)
{
    const struct remote_range *range = search->range;
    int64_t from = range->start;
    struct tier_object object;
    enum pst_status status;

    while ((status = remote_log_find_max_time(range->log, from, range->end, &object)) == PST_OK) {
        if (object.max_timestamp_ms < least_ms || object.max_timestamp_ms <= search->passed_ms)
            return PST_NOT_FOUND;
        status = search_object_by_time(search, &object, from);
        if (status != PST_NOT_FOUND)
            break;
        from = object.next_offset;
    }
    return status;
}

enum pst_status remote_find_max_time(const struct remote_range *range, int64_t least_ms,
                                     struct timed_record *ret)
{
    struct time_search search = {.range = range, .wanted_ms = INT64_MAX, .passed_ms = NO_TIMESTAMP};
    enum pst_status status = pass_objects_from_time(&search, least_ms);

    *ret = search.found;
    if (status != PST_NOT_FOUND || search.passed_ms < least_ms)
        return status_of_time_search(status);
    return remote_find_time(range, search.passed_ms, ret);
}
