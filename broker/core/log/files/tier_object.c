#include "broker/core/log/files/tier_object.h"

#include "common/crc32c.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define TAIL_MAGIC         0x50544c00u
#define TAIL_HEADER_BYTES  36u
#define TAIL_CHUNK_BYTES   24u
#define TAIL_ABORTED_BYTES 32u
#define TAIL_CRC_BYTES     4u
#define OBJECT_NAME_FIELDS 8u

/* ---- names ---- */

void tier_object_format(const struct tier_object *object, char ret[static TIER_OBJECT_NAME_BYTES])
{
    snprintf(ret, TIER_OBJECT_NAME_BYTES,
             "%020" PRId64 "-%020" PRId64 "-%010" PRIu32 "-%010" PRIu32 "-%020" PRId64 "-%010" PRIu32
             "-%010" PRIu32 "-%010" PRIu32 ".seg",
             object->next_offset, object->first_offset, (uint32_t)object->last_epoch,
             (uint32_t)object->uploader_epoch, object->max_timestamp_ms, (uint32_t)object->log_bytes,
             (uint32_t)object->size_bytes, object->last_crc);
}

static bool is_possible_object(const struct tier_object *object)
{
    int64_t tail_bytes = object->size_bytes - object->log_bytes;

    return object->first_offset < object->next_offset && object->next_offset < INT64_MAX &&
           object->last_epoch >= -1 && object->uploader_epoch >= -1 && object->log_bytes <= INT32_MAX &&
           tail_bytes >= TAIL_HEADER_BYTES + TAIL_CRC_BYTES && tail_bytes <= TIER_TAIL_BYTES_MAX;
}

bool tier_object_parse(struct str name, struct tier_object *ret)
{
    static const size_t widths[OBJECT_NAME_FIELDS] = {20, 20, 10, 10, 20, 10, 10, 10};
    char formatted[TIER_OBJECT_NAME_BYTES];
    int64_t fields[OBJECT_NAME_FIELDS];
    size_t at = 0;

    for (unsigned i = 0; i < OBJECT_NAME_FIELDS; i++) {
        if (at + widths[i] > name.length ||
            !str_parse_i64(str_of_bytes(name.at + at, widths[i]), &fields[i]) || fields[i] < 0)
            return false;
        at += widths[i] + 1;
    }
    *ret = (struct tier_object){.next_offset = fields[0],
                                .first_offset = fields[1],
                                .last_epoch = (int32_t)fields[2],
                                .uploader_epoch = (int32_t)fields[3],
                                .max_timestamp_ms = fields[4],
                                .log_bytes = fields[5],
                                .size_bytes = fields[6],
                                .last_crc = (uint32_t)fields[7]};
    tier_object_format(ret, formatted);
    return str_equal(name, str_of(formatted)) && is_possible_object(ret);
}

/* ---- tails ---- */

void tier_tail_encode(const struct tier_tail *tail, struct buf *to)
{
    buf_init(to, TIER_TAIL_BYTES_MAX);
    buf_put_be32(to, TAIL_MAGIC);
    buf_put_be64(to, (uint64_t)tail->first_offset);
    buf_put_be64(to, (uint64_t)tail->next_offset);
    buf_put_be32(to, tail->chunk_count);
    buf_put_be32(to, tail->aborted_count);
    buf_put_be32(to, (uint32_t)tail->snapshot.length);
    buf_put_be32(to, (uint32_t)tail->epochs.length);
    for (unsigned i = 0; i < tail->chunk_count; i++) {
        buf_put_be64(to, (uint64_t)tail->chunks[i].next_offset);
        buf_put_be64(to, (uint64_t)tail->chunks[i].max_timestamp_ms);
        buf_put_be32(to, tail->chunks[i].size_bytes);
        buf_put_be32(to, tail->chunks[i].crc);
    }
    for (unsigned i = 0; i < tail->aborted_count; i++) {
        buf_put_be64(to, (uint64_t)tail->aborted[i].producer_id);
        buf_put_be64(to, (uint64_t)tail->aborted[i].first_offset);
        buf_put_be64(to, (uint64_t)tail->aborted[i].last_offset);
        buf_put_be64(to, (uint64_t)tail->aborted[i].last_stable_offset);
    }
    buf_append_str(to, buf_view(&tail->snapshot));
    buf_append_str(to, buf_view(&tail->epochs));
    if (to->status == PST_OK)
        buf_put_be32(to, crc32c(0, to->at, to->length));
}

static uint32_t take_tail_u32(const char **at)
{
    *at += sizeof(uint32_t);
    return load_be32(*at - sizeof(uint32_t));
}

static int64_t take_tail_i64(const char **at)
{
    *at += sizeof(int64_t);
    return (int64_t)load_be64(*at - sizeof(int64_t));
}

static enum pst_status take_tail_chunks(const char **at, int64_t log_bytes, struct tier_tail *tail)
{
    int64_t offset = tail->first_offset;
    int64_t position = 0;

    tail->chunks = calloc(tail->chunk_count + 1, sizeof *tail->chunks);
    if (tail->chunks == NULL)
        return PST_NOMEM;
    for (unsigned i = 0; i < tail->chunk_count; i++) {
        struct tier_chunk *chunk = &tail->chunks[i];

        chunk->position = position;
        chunk->first_offset = offset;
        chunk->next_offset = take_tail_i64(at);
        chunk->max_timestamp_ms = take_tail_i64(at);
        chunk->size_bytes = take_tail_u32(at);
        chunk->crc = take_tail_u32(at);
        if (chunk->next_offset <= offset || chunk->size_bytes == 0)
            return PST_CORRUPT;
        position += chunk->size_bytes;
        offset = chunk->next_offset;
    }
    return position == log_bytes && offset <= tail->next_offset ? PST_OK : PST_CORRUPT;
}

static enum pst_status take_tail_aborted(const char **at, struct tier_tail *tail)
{
    tail->aborted = calloc(tail->aborted_count + 1, sizeof *tail->aborted);
    if (tail->aborted == NULL)
        return PST_NOMEM;
    for (unsigned i = 0; i < tail->aborted_count; i++) {
        struct aborted_txn *txn = &tail->aborted[i];

        txn->producer_id = take_tail_i64(at);
        txn->first_offset = take_tail_i64(at);
        txn->last_offset = take_tail_i64(at);
        txn->last_stable_offset = take_tail_i64(at);
        if (txn->first_offset > txn->last_offset || (i > 0 && txn->last_offset < txn[-1].last_offset))
            return PST_CORRUPT;
    }
    return PST_OK;
}

static enum pst_status take_tail_bytes(const char **at, uint32_t size_bytes, struct buf *to)
{
    buf_init(to, TIER_TAIL_BYTES_MAX);
    buf_append(to, *at, size_bytes);
    *at += size_bytes;
    return to->status;
}

static enum pst_status decode_checked_tail(const struct tier_object *object, struct str bytes,
                                           struct tier_tail *tail)
{
    const char *at = bytes.at;
    uint32_t magic = take_tail_u32(&at);
    uint32_t snapshot_bytes, epochs_bytes;
    uint64_t size_bytes = TAIL_HEADER_BYTES + TAIL_CRC_BYTES;
    enum pst_status status;

    if (magic != TAIL_MAGIC)
        return magic >> 8 == TAIL_MAGIC >> 8 ? PST_UNSUPPORTED : PST_CORRUPT;
    tail->first_offset = take_tail_i64(&at);
    tail->next_offset = take_tail_i64(&at);
    tail->chunk_count = take_tail_u32(&at);
    tail->aborted_count = take_tail_u32(&at);
    snapshot_bytes = take_tail_u32(&at);
    epochs_bytes = take_tail_u32(&at);
    size_bytes += (uint64_t)tail->chunk_count * TAIL_CHUNK_BYTES + snapshot_bytes;
    size_bytes += (uint64_t)tail->aborted_count * TAIL_ABORTED_BYTES + epochs_bytes;
    if (size_bytes != bytes.length || tail->first_offset != object->first_offset ||
        tail->next_offset != object->next_offset)
        return PST_CORRUPT;
    status = take_tail_chunks(&at, object->log_bytes, tail);
    if (status == PST_OK)
        status = take_tail_aborted(&at, tail);
    if (status == PST_OK)
        status = take_tail_bytes(&at, snapshot_bytes, &tail->snapshot);
    return status == PST_OK ? take_tail_bytes(&at, epochs_bytes, &tail->epochs) : status;
}

enum pst_status tier_tail_decode(const struct tier_object *object, struct str bytes, struct tier_tail *ret)
{
    enum pst_status status;
    size_t checked_bytes;

    *ret = (struct tier_tail){0};
    if (bytes.length < TAIL_HEADER_BYTES + TAIL_CRC_BYTES || bytes.length > TIER_TAIL_BYTES_MAX)
        return PST_CORRUPT;
    checked_bytes = bytes.length - TAIL_CRC_BYTES;
    if (crc32c(0, bytes.at, checked_bytes) != load_be32(bytes.at + checked_bytes))
        return PST_CORRUPT;
    status = decode_checked_tail(object, bytes, ret);
    if (status != PST_OK)
        tier_tail_free(ret);
    return status;
}

void tier_tail_free(struct tier_tail *tail)
{
    free(tail->chunks);
    free(tail->aborted);
    buf_free(&tail->snapshot);
    buf_free(&tail->epochs);
    *tail = (struct tier_tail){0};
}

unsigned tier_tail_find(const struct tier_tail *tail, int64_t offset)
{
    unsigned low = 0;
    unsigned high = tail->chunk_count;

    while (low < high) {
        unsigned middle = low + (high - low) / 2;

        if (tail->chunks[middle].next_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}
