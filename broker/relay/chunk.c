#include "broker/relay/chunk.h"

#include "common/hashmap.h"
#include "protocol/txn_marker.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define WARMINGS_MAX 8

void relay_chunk_init(struct relay_chunk *chunk)
{
    *chunk = (struct relay_chunk){0};
    buf_init(&chunk->bytes, INT32_MAX);
}

void relay_chunk_free(struct relay_chunk *chunk)
{
    buf_free(&chunk->bytes);
    free(chunk->aborted);
    relay_chunk_init(chunk);
}

/* ---- reading ---- */

enum pst_status relay_fetch(struct log *log, struct log_fetch *fetch)
{
    enum pst_status status = log_fetch(log, fetch);

    for (int i = 0; status == PST_AGAIN && i < WARMINGS_MAX; i++) {
        log_read_warm(log, fetch->offset, fetch->end_offset);
        status = log_fetch(log, fetch);
    }
    return status;
}

enum pst_status relay_read_slice(const struct log_slice *slice, uint32_t position, uint32_t length,
                                 struct buf *to)
{
    uint8_t *at = length == 0 ? NULL : buf_reserve(to, length);

    for (uint32_t done = 0; done < length;) {
        ssize_t got;

        if (at == NULL)
            return PST_NOMEM;
        got = pread(slice->fd, at + done, length - done, slice->position_bytes + position + done);
        if (got == 0 || (got < 0 && errno != EINTR))
            return PST_IO;
        done += got < 0 ? 0 : (uint32_t)got;
    }
    to->length += length;
    return PST_OK;
}

enum pst_status relay_chunk_take(struct relay_chunk *chunk, struct log_fetch *fetch)
{
    enum pst_status status;

    buf_reset_to(&chunk->bytes, 4 * CHUNK_BYTES);
    free(chunk->aborted);
    chunk->aborted = fetch->aborted;
    chunk->aborted_count = fetch->aborted_count;
    status = relay_read_slice(&fetch->slice, 0, fetch->slice.length_bytes, &chunk->bytes);
    segment_unref(fetch->slice.segment);
    return status;
}

enum pst_status relay_next_batch(struct str *rest, const uint8_t **ret, struct record_batch_info *ret_info)
{
    enum pst_status status = record_batch_read_header(rest->at, rest->length, ret_info);

    if (status == PST_TRUNCATED || (status == PST_OK && ret_info->size_bytes > rest->length))
        return PST_EOF;
    if (status != PST_OK || ret_info->base_offset < 0 || ret_info->last_offset < ret_info->base_offset ||
        ret_info->last_offset == INT64_MAX || !record_batch_crc_matches(rest->at, ret_info->size_bytes))
        return PST_CORRUPT;
    *ret = (const uint8_t *)rest->at;
    *rest = str_of_bytes(rest->at + ret_info->size_bytes, rest->length - ret_info->size_bytes);
    return PST_OK;
}

/* ---- walking ---- */

struct chunk_walk {
    struct relay_chunk *chunk;
    unsigned begun;           /* the aborted transactions before this index have begun */
    struct hashmap *aborting; /* the producer ids of those that have not ended */
    int64_t *offset;
    enum pst_status (*take)(void *arg, const struct relay_record *record);
    void *arg;
};

static int compare_first_offsets(const void *a, const void *b)
{
    int64_t first = ((const struct log_aborted_txn *)a)->first_offset;
    int64_t second = ((const struct log_aborted_txn *)b)->first_offset;

    return (first > second) - (first < second);
}

static struct str key_of_producer(const int64_t *producer_id)
{
    return str_of_bytes(producer_id, sizeof *producer_id);
}

static enum pst_status follow_aborts(struct chunk_walk *walk, const uint8_t *batch,
                                     const struct record_batch_info *info, bool *ret_is_aborted)
{
    struct relay_chunk *chunk = walk->chunk;
    struct txn_marker marker;

    for (;
         walk->begun < chunk->aborted_count && chunk->aborted[walk->begun].first_offset <= info->last_offset;
         walk->begun++) {
        if (hashmap_put(walk->aborting, key_of_producer(&chunk->aborted[walk->begun].producer_id), walk) !=
            PST_OK)
            return PST_NOMEM;
    }
    *ret_is_aborted = hashmap_get(walk->aborting, key_of_producer(&info->producer_id)) != NULL;
    if (*ret_is_aborted && (info->attributes & RECORD_BATCH_CONTROL) != 0 && info->record_count > 0) {
        if (!txn_marker_read(batch, info->size_bytes, &marker))
            return PST_CORRUPT;
        if (!marker.commit)
            hashmap_remove(walk->aborting, key_of_producer(&info->producer_id));
    }
    return PST_OK;
}

static enum pst_status walk_chunk_batch(struct chunk_walk *walk, const uint8_t *batch,
                                        const struct record_batch_info *info)
{
    bool is_plain = (info->attributes & RECORD_BATCH_CODEC_MASK) == COMPRESS_NONE;
    const char *from = (const char *)batch + RECORD_BATCH_HEADER_BYTES;
    struct relay_record found = {.leader_epoch = info->leader_epoch};
    struct record_walker *walker;
    enum pst_status status = record_walker_open(batch, info->size_bytes, BATCH_INFLATED_BYTES_MAX, &walker);

    if (status != PST_OK)
        return status == PST_NOMEM ? status : PST_CORRUPT;
    while (status == PST_OK && (status = record_walker_next(walker, &found.record)) == PST_OK) {
        if (is_plain) {
            found.position = (uint32_t)(from - (const char *)batch);
            found.bytes = str_of_bytes(from, (size_t)(found.record.raw_headers.at - from) +
                                                 found.record.raw_headers.length);
            from += found.bytes.length;
        }
        if (found.record.offset < *walk->offset || found.record.offset > info->last_offset)
            continue;
        status = walk->take(walk->arg, &found);
        *walk->offset = found.record.offset + (status == PST_OK);
    }
    record_walker_close(walker);
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status relay_chunk_walk(struct relay_chunk *chunk, int64_t *offset,
                                 enum pst_status (*take)(void *arg, const struct relay_record *record),
                                 void *arg)
{
    struct chunk_walk walk = {.chunk = chunk, .offset = offset, .take = take, .arg = arg};
    struct str rest = buf_view(&chunk->bytes);
    enum pst_status status = PST_OK;
    struct record_batch_info info;
    const uint8_t *batch;

    if (chunk->aborted_count > 0) {
        qsort(chunk->aborted, chunk->aborted_count, sizeof *chunk->aborted, compare_first_offsets);
        walk.aborting = hashmap_new();
        status = walk.aborting == NULL ? PST_NOMEM : PST_OK;
    }
    while (status == PST_OK && (status = relay_next_batch(&rest, &batch, &info)) == PST_OK) {
        bool is_aborted = false;

        if (walk.aborting != NULL && (info.attributes & RECORD_BATCH_TRANSACTIONAL) != 0)
            status = follow_aborts(&walk, batch, &info, &is_aborted);
        if (status == PST_OK && !is_aborted && (info.attributes & RECORD_BATCH_CONTROL) == 0)
            status = walk_chunk_batch(&walk, batch, &info);
        if (status == PST_OK && *offset <= info.last_offset)
            *offset = info.last_offset + 1;
    }
    if (walk.aborting != NULL)
        hashmap_free(walk.aborting);
    return status == PST_EOF ? PST_OK : status;
}
