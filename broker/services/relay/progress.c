#include "broker/services/relay/progress.h"

#include "protocol/wire.h"

#define PROGRESS_VERSION 0
#define MOVES_VERSION    1 /* stops a broker that would deliver both a record and its moved copy */
#define VALUE_BYTES_MAX  (64 + PROGRESS_OFFSETS_MAX * VARINT_BYTES_MAX)

/* Version 0 of a control record's key, with a type far above Kafka's. */
static const char progress_key[4] = {0, 0, 'P', 'R'};

enum pst_status relay_progress_encode(const struct relay_progress *progress, int64_t now_ms,
                                      struct record_batch_builder *builder, struct str *ret)
{
    const struct record_batch_settings settings = {.attributes = RECORD_BATCH_CONTROL,
                                                   .producer_id = NO_PRODUCER_ID,
                                                   .producer_epoch = -1,
                                                   .base_sequence = NO_SEQUENCE,
                                                   .size_max = 2 * VALUE_BYTES_MAX};
    enum pst_status status;
    struct buf value;

    buf_init(&value, VALUE_BYTES_MAX);
    buf_put_be16(&value, progress->confirms_moves ? MOVES_VERSION : PROGRESS_VERSION);
    buf_put_be64(&value, (uint64_t)progress->floor);
    buf_put_be32(&value, progress->count);
    if (progress->count > 0 && !progress->confirms_moves) {
        buf_append(&value, &progress->target_id, sizeof progress->target_id);
        buf_put_be32(&value, (uint32_t)progress->target_partition);
        buf_put_be64(&value, (uint64_t)progress->producer_id);
        buf_put_be32(&value, (uint32_t)progress->base_sequence);
    }
    for (uint32_t i = 0; i < progress->count; i++)
        buf_put_varint(&value, progress->offsets[i] - (i == 0 ? progress->floor : progress->offsets[i - 1]));
    record_batch_builder_reset(builder, &settings);
    status = value.status;
    if (status == PST_OK)
        status = record_batch_builder_add(builder, now_ms, str_of_bytes(progress_key, sizeof progress_key),
                                          buf_view(&value), NULL, 0);
    buf_free(&value);
    return status == PST_OK ? record_batch_builder_finish(builder, ret) : status;
}

static enum pst_status read_progress_value(struct str value, int64_t own_offset, struct relay_progress *ret)
{
    struct wire_reader reader = wire_reader_of(value.at, value.length);
    uint16_t version = wire_read_u16(&reader);
    const uint8_t *id;
    int64_t offset;

    if (version > MOVES_VERSION)
        return PST_UNSUPPORTED;
    ret->confirms_moves = version == MOVES_VERSION;
    offset = ret->floor = (int64_t)wire_read_u64(&reader);
    ret->count = wire_read_u32(&reader);
    if (ret->count > PROGRESS_OFFSETS_MAX || ret->floor < 0 || ret->floor > own_offset)
        return PST_CORRUPT;
    id = ret->count == 0 || ret->confirms_moves ? NULL : wire_read_bytes(&reader, sizeof ret->target_id);
    if (id != NULL) {
        memcpy(&ret->target_id, id, sizeof ret->target_id);
        ret->target_partition = (int32_t)wire_read_u32(&reader);
        ret->producer_id = (int64_t)wire_read_u64(&reader);
        ret->base_sequence = (int32_t)wire_read_u32(&reader);
    }
    for (uint32_t i = 0; i < ret->count; i++) {
        uint64_t delta = 0;
        size_t length = uvarint_load(reader.at, reader.end, VARINT_BYTES_MAX, &delta);

        if (length == 0 || __builtin_add_overflow(offset, zigzag_decode(delta), &offset) ||
            offset < ret->floor || offset >= own_offset)
            return PST_CORRUPT;
        reader.at += length;
        ret->offsets[i] = offset;
    }
    return reader.status == PST_OK && wire_left(&reader) == 0 ? PST_OK : PST_CORRUPT;
}

enum pst_status relay_progress_decode(const uint8_t *batch, const struct record_batch_info *info,
                                      struct relay_progress *ret)
{
    struct record_walker *walker;
    struct record record;
    enum pst_status status;

    if ((info->attributes & RECORD_BATCH_CONTROL) == 0 || info->producer_id != NO_PRODUCER_ID ||
        info->record_count != 1)
        return PST_NOT_FOUND;
    status = record_walker_open(batch, info->size_bytes, info->size_bytes, &walker);
    if (status != PST_OK)
        return status == PST_NOMEM ? status : PST_CORRUPT;
    if (record_walker_next(walker, &record) != PST_OK)
        status = PST_CORRUPT;
    else if (!str_equal(record.key, str_of_bytes(progress_key, sizeof progress_key)))
        status = PST_NOT_FOUND;
    else
        status = read_progress_value(record.value, info->base_offset, ret);
    /* The client that has installed this record may lack the permission to write to its target. */
    if (status == PST_OK && info->base_sequence == INSTALLED_SEQUENCE)
        ret->target_id = (struct uuid){0};
    record_walker_close(walker);
    return status;
}
