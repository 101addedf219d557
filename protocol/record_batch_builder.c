#include "protocol/record_batch_builder.h"

#include "common/bug.h"
#include "common/varint.h"

#include <stdlib.h>

struct record_batch_builder {
    struct record_batch_settings settings;
    struct buf batch;  /* header and uncompressed records */
    struct buf packed; /* header and compressed records */
    int32_t count;
    int64_t base_timestamp_ms;
    int64_t max_timestamp_ms;
    int64_t last_offset;
};

/* The int32 length field limits the size of a batch. */
#define BATCH_BYTES_MAX ((size_t)INT32_MAX - RECORD_BATCH_LOG_OVERHEAD)

struct record_batch_builder *record_batch_builder_new(void)
{
    struct record_batch_builder *builder = calloc(1, sizeof *builder);

    if (builder == NULL)
        return NULL;
    buf_init(&builder->batch, BATCH_BYTES_MAX);
    buf_init(&builder->packed, BATCH_BYTES_MAX);
    return builder;
}

void record_batch_builder_free(struct record_batch_builder *builder)
{
    if (builder == NULL)
        return;
    buf_free(&builder->batch);
    buf_free(&builder->packed);
    free(builder);
}

#define KEPT_BYTES 65536u

/* Keeps the memory for the next batch, unless it is large and the last batch used less than a quarter of
 * it. */
static void start_over(struct buf *buf)
{
    if (buf->capacity > KEPT_BYTES && buf->capacity / 4 > buf->length)
        buf_free(buf);
    buf_reset(buf);
}

void record_batch_builder_reset(struct record_batch_builder *builder,
                                const struct record_batch_settings *settings)
{
    builder->settings = *settings;
    start_over(&builder->batch);
    start_over(&builder->packed);
    builder->count = 0;
    builder->max_timestamp_ms = NO_TIMESTAMP;
    builder->last_offset = settings->base_offset - 1;
}

static size_t part_size(struct str part)
{
    return part.at == NULL ? 1 : uvarint_size(zigzag_encode((int64_t)part.length)) + part.length;
}

static size_t header_size(const struct record_header *header)
{
    return part_size(header->key) + part_size(header->value);
}

/* Returns the size of the headers after the changes, without their count. */
static size_t measure_headers(const struct record *record, const struct header_changes *changes,
                              int64_t *ret_count)
{
    struct str rest = record->raw_headers;
    struct record_header header;
    size_t size = 0;

    *ret_count = changes->added_count;
    for (int32_t i = 0; i < changes->added_count; i++)
        size += header_size(&changes->added[i]);
    if (changes->is_dropped == NULL) {
        *ret_count += record->header_count;
        return size + rest.length;
    }
    while (record_header_next(&rest, &header)) {
        if (changes->is_dropped(header.key))
            continue;
        size += header_size(&header);
        ++*ret_count;
    }
    return size;
}

static uint8_t *store_varint(uint8_t *at, int64_t v)
{
    return at + uvarint_store(at, zigzag_encode(v));
}

static uint8_t *store_part(uint8_t *at, struct str part)
{
    if (part.at == NULL)
        return store_varint(at, -1);
    at = store_varint(at, (int64_t)part.length);
    if (part.length > 0)
        memcpy(at, part.at, part.length);
    return at + part.length;
}

static uint8_t *store_built_header(uint8_t *at, const struct record_header *header)
{
    return store_part(store_part(at, header->key), header->value);
}

static uint8_t *store_built_headers(uint8_t *at, struct str raw, const struct header_changes *changes)
{
    struct record_header header;

    if (changes->is_dropped != NULL) {
        while (record_header_next(&raw, &header))
            at = changes->is_dropped(header.key) ? at : store_built_header(at, &header);
    } else if (raw.length > 0) {
        memcpy(at, raw.at, raw.length);
        at += raw.length;
    }
    for (int32_t i = 0; i < changes->added_count; i++)
        at = store_built_header(at, &changes->added[i]);
    return at;
}

static enum pst_status append_built_record(struct record_batch_builder *builder, int64_t offset,
                                           const struct record *record, const struct header_changes *changes)
{
    int64_t timestamp_ms = record->timestamp_ms;
    struct buf *batch = &builder->batch;
    int64_t base_ms = (builder->settings.attributes & RECORD_BATCH_DELETE_HORIZON) != 0
                          ? builder->settings.delete_horizon_ms
                      : builder->count == 0 ? timestamp_ms
                                            : builder->base_timestamp_ms;
    int64_t timestamp_delta =
        (int64_t)((uint64_t)timestamp_ms - (uint64_t)base_ms); /* wraps, as readers do */
    int64_t offset_delta = offset - builder->settings.base_offset;
    size_t header_room = batch->length == 0 ? RECORD_BATCH_HEADER_BYTES : 0;
    int64_t header_count;
    size_t headers_size = measure_headers(record, changes, &header_count);
    size_t body = 1 + uvarint_size(zigzag_encode(timestamp_delta)) +
                  uvarint_size(zigzag_encode(offset_delta)) + part_size(record->key) +
                  part_size(record->value) + uvarint_size(zigzag_encode(header_count)) + headers_size;
    size_t size = uvarint_size(zigzag_encode((int64_t)body)) + body;
    uint8_t *at;

    BUG_ON(offset <= builder->last_offset && builder->count > 0);
    if (builder->count > 0 &&
        (builder->settings.size_max < batch->length || size > builder->settings.size_max - batch->length))
        return PST_FULL;
    if (builder->count == INT32_MAX || offset_delta > INT32_MAX)
        return PST_FULL;
    at = buf_reserve(batch, header_room + size);
    if (at == NULL)
        return batch->status;
    at += header_room;
    at = store_varint(at, (int64_t)body);
    *at++ = 0;
    at = store_varint(at, timestamp_delta);
    at = store_varint(at, offset_delta);
    at = store_part(at, record->key);
    at = store_part(at, record->value);
    at = store_varint(at, header_count);
    at = store_built_headers(at, record->raw_headers, changes);
    batch->length = (size_t)(at - batch->at);
    builder->base_timestamp_ms = base_ms;
    if (builder->count == 0 || timestamp_ms > builder->max_timestamp_ms)
        builder->max_timestamp_ms = timestamp_ms;
    builder->last_offset = offset;
    builder->count++;
    return PST_OK;
}

enum pst_status record_batch_builder_add_at(struct record_batch_builder *builder, int64_t offset,
                                            int64_t timestamp_ms, struct str key, struct str value,
                                            const struct record_header *headers, int32_t header_count)
{
    const struct record record = {.timestamp_ms = timestamp_ms, .key = key, .value = value};
    const struct header_changes changes = {.added = headers, .added_count = header_count};

    return append_built_record(builder, offset, &record, &changes);
}

enum pst_status record_batch_builder_keep(struct record_batch_builder *builder, const struct record *record)
{
    return append_built_record(builder, record->offset, record, &(struct header_changes){0});
}

enum pst_status record_batch_builder_copy(struct record_batch_builder *builder, const struct record *record,
                                          const struct header_changes *changes)
{
    return append_built_record(builder, builder->last_offset + 1, record, changes);
}

/* A producer calls this for every record. Inlining removes the code for copied headers. */
__attribute__((flatten)) enum pst_status
record_batch_builder_add(struct record_batch_builder *builder, int64_t timestamp_ms, struct str key,
                         struct str value, const struct record_header *headers, int32_t header_count)
{
    return record_batch_builder_add_at(builder, builder->last_offset + 1, timestamp_ms, key, value, headers,
                                       header_count);
}

enum pst_status record_batch_builder_reserve(struct record_batch_builder *builder, size_t size_bytes)
{
    uint8_t *at;

    if (size_bytes <= builder->batch.capacity)
        return PST_OK;
    at = size_bytes > BATCH_BYTES_MAX ? NULL : realloc(builder->batch.at, size_bytes);
    if (at == NULL)
        return PST_NOMEM;
    builder->batch.at = at;
    builder->batch.capacity = size_bytes;
    return PST_OK;
}

int32_t record_batch_builder_count(const struct record_batch_builder *builder)
{
    return builder->count;
}

size_t record_batch_builder_size(const struct record_batch_builder *builder)
{
    return builder->batch.length;
}

void record_batch_builder_set_producer(struct record_batch_builder *builder, int64_t producer_id,
                                       int16_t producer_epoch, int32_t base_sequence)
{
    builder->settings.producer_id = producer_id;
    builder->settings.producer_epoch = producer_epoch;
    builder->settings.base_sequence = base_sequence;
}

void record_batch_builder_set_last_offset(struct record_batch_builder *builder, int64_t last_offset)
{
    BUG_ON(last_offset < builder->last_offset);
    builder->last_offset = last_offset;
}

static void fill_header(const struct record_batch_builder *builder, struct buf *batch)
{
    const struct record_batch_settings *settings = &builder->settings;
    struct record_batch_header *header = (struct record_batch_header *)(void *)batch->at;

    store_be64(header->base_offset.bytes, (uint64_t)settings->base_offset);
    store_be32(header->length.bytes, (uint32_t)(batch->length - RECORD_BATCH_LOG_OVERHEAD));
    store_be32(header->leader_epoch.bytes, (uint32_t)settings->leader_epoch);
    header->magic = RECORD_BATCH_MAGIC;
    store_be16(header->attributes.bytes, (uint16_t)(settings->attributes | settings->codec));
    store_be32(header->last_offset_delta.bytes, (uint32_t)(builder->last_offset - settings->base_offset));
    store_be64(header->base_timestamp.bytes, (uint64_t)builder->base_timestamp_ms);
    store_be64(header->max_timestamp.bytes, (uint64_t)builder->max_timestamp_ms);
    store_be64(header->producer_id.bytes, (uint64_t)settings->producer_id);
    store_be16(header->producer_epoch.bytes, (uint16_t)settings->producer_epoch);
    store_be32(header->base_sequence.bytes, (uint32_t)settings->base_sequence);
    store_be32(header->record_count.bytes, (uint32_t)builder->count);
    store_be32(header->crc.bytes, record_batch_crc(batch->at, batch->length));
}

static struct str built_records(const struct buf *batch)
{
    return str_of_bytes(batch->at + RECORD_BATCH_HEADER_BYTES, batch->length - RECORD_BATCH_HEADER_BYTES);
}

enum pst_status record_batch_builder_finish(struct record_batch_builder *builder, struct str *ret)
{
    struct buf *batch = &builder->batch;
    enum pst_status status;

    BUG_ON(builder->count == 0);
    if (batch->status != PST_OK)
        return batch->status;
    if (builder->settings.codec != COMPRESS_NONE) {
        buf_reset(&builder->packed);
        if (buf_reserve(&builder->packed, RECORD_BATCH_HEADER_BYTES) == NULL)
            return builder->packed.status;
        builder->packed.length = RECORD_BATCH_HEADER_BYTES;
        status = compress_append(builder->settings.codec, builder->settings.compress_level,
                                 built_records(batch), &builder->packed);
        if (status != PST_OK)
            return status;
        batch = &builder->packed;
    }
    fill_header(builder, batch);
    *ret = buf_view(batch);
    return PST_OK;
}

enum pst_status record_batch_builder_finish_in_place(struct record_batch_builder *builder,
                                                     enum compress_codec codec, int level,
                                                     struct buf *scratch, struct str *ret)
{
    struct buf *batch = &builder->batch;
    enum pst_status status;

    BUG_ON(builder->count == 0 || builder->settings.codec != COMPRESS_NONE);
    if (codec == COMPRESS_NONE || batch->status != PST_OK)
        return record_batch_builder_finish(builder, ret);
    buf_reset(scratch);
    status = compress_append(codec, level, built_records(batch), scratch);
    if (status == PST_OK)
        status = record_batch_builder_reserve(builder, RECORD_BATCH_HEADER_BYTES + scratch->length);
    if (status != PST_OK)
        return status;
    batch->length = RECORD_BATCH_HEADER_BYTES;
    buf_append_str(batch, buf_view(scratch));
    builder->settings.codec = codec;
    fill_header(builder, batch);
    *ret = buf_view(batch);
    return PST_OK;
}
