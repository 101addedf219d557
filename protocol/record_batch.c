#include "protocol/record_batch.h"

#include "common/bug.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/memory_budget.h"
#include "protocol/record_fields.h"

#include <stdlib.h>

enum pst_status record_batch_size(const void *bytes, size_t length, uint32_t *ret_size_bytes)
{
    uint32_t counted;

    if (length < RECORD_BATCH_LOG_OVERHEAD)
        return PST_TRUNCATED;
    counted = load_be32((const uint8_t *)bytes + 8);
    if (counted < RECORD_BATCH_HEADER_BYTES - RECORD_BATCH_LOG_OVERHEAD ||
        counted > INT32_MAX - RECORD_BATCH_LOG_OVERHEAD)
        return PST_CORRUPT;
    *ret_size_bytes = counted + RECORD_BATCH_LOG_OVERHEAD;
    return PST_OK;
}

enum pst_status record_batch_read_header(const void *bytes, size_t length, struct record_batch_info *ret)
{
    const struct record_batch_header *header = bytes;
    enum pst_status status;

    if (length < RECORD_BATCH_LOG_OVERHEAD + 5) /* all formats are the same up to the magic */
        return PST_TRUNCATED;
    ret->magic = header->magic;
    if (header->magic != RECORD_BATCH_MAGIC)
        return PST_UNSUPPORTED;
    if (length < RECORD_BATCH_HEADER_BYTES)
        return PST_TRUNCATED;
    status = record_batch_size(bytes, length, &ret->size_bytes);
    if (status != PST_OK)
        return status;
    ret->base_offset = (int64_t)load_be64(header->base_offset.bytes);
    ret->leader_epoch = (int32_t)load_be32(header->leader_epoch.bytes);
    ret->crc = load_be32(header->crc.bytes);
    ret->attributes = load_be16(header->attributes.bytes);
    ret->last_offset_delta = (int32_t)load_be32(header->last_offset_delta.bytes);
    ret->last_offset = (int64_t)((uint64_t)ret->base_offset + (uint64_t)(int64_t)ret->last_offset_delta);
    ret->base_timestamp_ms = (int64_t)load_be64(header->base_timestamp.bytes);
    ret->max_timestamp_ms = (int64_t)load_be64(header->max_timestamp.bytes);
    ret->producer_id = (int64_t)load_be64(header->producer_id.bytes);
    ret->producer_epoch = (int16_t)load_be16(header->producer_epoch.bytes);
    ret->base_sequence = (int32_t)load_be32(header->base_sequence.bytes);
    ret->record_count = (int32_t)load_be32(header->record_count.bytes);
    return PST_OK;
}

uint32_t record_batch_crc(const void *bytes, size_t size_bytes)
{
    return crc32c(0, (const uint8_t *)bytes + RECORD_BATCH_CRC_FROM, size_bytes - RECORD_BATCH_CRC_FROM);
}

bool record_batch_crc_matches(const void *bytes, size_t size_bytes)
{
    const struct record_batch_header *header = bytes;

    return record_batch_crc(bytes, size_bytes) == load_be32(header->crc.bytes);
}

void record_batch_set_offsets(void *bytes, int64_t base_offset, int32_t leader_epoch)
{
    struct record_batch_header *header = bytes;

    store_be64(header->base_offset.bytes, (uint64_t)base_offset);
    store_be32(header->leader_epoch.bytes, (uint32_t)leader_epoch);
}

static void set_time(void *bytes, size_t size_bytes, uint16_t attributes, int64_t max_timestamp_ms)
{
    struct record_batch_header *header = bytes;

    store_be16(header->attributes.bytes, attributes);
    store_be64(header->max_timestamp.bytes, (uint64_t)max_timestamp_ms);
    store_be32(header->crc.bytes, record_batch_crc(bytes, size_bytes));
}

void record_batch_set_append_time(void *bytes, size_t size_bytes, int64_t now_ms)
{
    const struct record_batch_header *header = bytes;

    set_time(bytes, size_bytes, load_be16(header->attributes.bytes) | RECORD_BATCH_LOG_APPEND_TIME, now_ms);
}

void record_batch_set_max_timestamp(void *bytes, size_t size_bytes, int64_t max_timestamp_ms)
{
    const struct record_batch_header *header = bytes;

    set_time(bytes, size_bytes,
             (uint16_t)(load_be16(header->attributes.bytes) & ~RECORD_BATCH_LOG_APPEND_TIME),
             max_timestamp_ms);
}

void record_batch_write_empty(const struct record_batch_info *info, uint8_t to[RECORD_BATCH_HEADER_BYTES])
{
    struct record_batch_header *header = (struct record_batch_header *)(void *)to;
    uint16_t kept = RECORD_BATCH_LOG_APPEND_TIME | RECORD_BATCH_TRANSACTIONAL | RECORD_BATCH_CONTROL;

    store_be64(header->base_offset.bytes, (uint64_t)info->base_offset);
    store_be32(header->length.bytes, RECORD_BATCH_HEADER_BYTES - RECORD_BATCH_LOG_OVERHEAD);
    store_be32(header->leader_epoch.bytes, (uint32_t)info->leader_epoch);
    header->magic = RECORD_BATCH_MAGIC;
    store_be16(header->attributes.bytes, info->attributes & kept);
    store_be32(header->last_offset_delta.bytes, (uint32_t)info->last_offset_delta);
    store_be64(header->base_timestamp.bytes, (uint64_t)NO_TIMESTAMP);
    store_be64(header->max_timestamp.bytes, (uint64_t)info->max_timestamp_ms);
    store_be64(header->producer_id.bytes, (uint64_t)info->producer_id);
    store_be16(header->producer_epoch.bytes, (uint16_t)info->producer_epoch);
    store_be32(header->base_sequence.bytes, (uint32_t)info->base_sequence);
    store_be32(header->record_count.bytes, 0);
    store_be32(header->crc.bytes, record_batch_crc(to, RECORD_BATCH_HEADER_BYTES));
}

/* ---- reading records, from memory or incrementally ---- */

/* A stream of record bytes, either all in memory or decompressed through a window. Errors are sticky. */
struct record_source {
    const uint8_t *at;
    const uint8_t *end;
    int64_t end_position;              /* of `end` in the stream */
    struct decompressor *decompressor; /* NULL: everything is in [at, end) */
    enum compress_codec codec;
    uint8_t *window;
    size_t window_bytes;
    size_t inflated_left; /* bytes that the size limit still allows */
    struct memory_claim claim;
    size_t codec_bytes; /* in the claim */
    bool has_too_many_headers;
    enum pst_status status;
};

#define WINDOW_BYTES          65536u
#define WHOLE_WINDOW_BYTES    (1u << 20) /* holds a batch of librdkafka's default size */
#define UNCOUNTED_CODEC_BYTES (1u << 20)
#define USUAL_CODEC_BYTES     (5u << 20) /* only a codec that needs more can be refused by the memory budget */

static enum pst_status claim_codec_memory(struct record_source *source)
{
    size_t bytes =
        decompressor_memory_after(source->decompressor, (size_t)source->end_position + source->window_bytes);
    enum pst_status status;

    if (bytes <= UNCOUNTED_CODEC_BYTES || bytes <= source->codec_bytes)
        return PST_OK;
    if (source->codec == COMPRESS_SNAPPY && bytes > source->inflated_left + (size_t)source->end_position)
        return PST_FULL; /* the next read would decompress the whole block */
    source->claim.granted_bytes = USUAL_CODEC_BYTES;
    status = memory_claim_set(&source->claim, &source->codec_bytes, bytes);
    return status == PST_BUSY ? PST_NOMEM : status;
}

static void source_fail(struct record_source *source, enum pst_status status)
{
    if (source->status == PST_OK)
        source->status = status;
    source->at = source->end;
}

/* Refills the empty window. Returns false at the end or on failure. */
static bool source_refill(struct record_source *source)
{
    enum pst_status status;
    size_t room = min_size(source->inflated_left, source->window_bytes - 1) + 1;
    size_t length = 0;

    if (source->decompressor == NULL || source->status != PST_OK)
        return false;
    status = claim_codec_memory(source);
    if (status == PST_OK)
        status = decompressor_read(source->decompressor, source->window, room, &length);
    if (status == PST_EOF)
        return false;
    if (status == PST_OK && length > source->inflated_left)
        status = PST_FULL;
    if (status != PST_OK) {
        source_fail(source, status == PST_UNSUPPORTED ? PST_CORRUPT : status);
        return false;
    }
    source->inflated_left -= length;
    source->end_position += (int64_t)length;
    source->at = source->window;
    source->end = source->window + length;
    return true;
}

static uint8_t source_byte(struct record_source *source)
{
    if (source->at == source->end && !source_refill(source)) {
        source_fail(source, PST_CORRUPT);
        return 0;
    }
    return *source->at++;
}

static int64_t source_long_varint(struct record_source *source, size_t bytes_max)
{
    uint64_t v = 0;

    if ((size_t)(source->end - source->at) >= bytes_max) {
        size_t n = uvarint_load(source->at, source->end, bytes_max, &v);

        if (n == 0)
            source_fail(source, PST_CORRUPT);
        else
            source->at += n;
        return zigzag_decode(v);
    }
    for (size_t n = 0; n < bytes_max; n++) {
        uint8_t byte = source_byte(source);

        v |= (uint64_t)(byte & 0x7f) << (7 * n);
        if (byte < 0x80)
            return zigzag_decode(v);
    }
    source_fail(source, PST_CORRUPT);
    return 0;
}

static inline int64_t source_varint(struct record_source *source, size_t bytes_max)
{
    if (source->at != source->end && *source->at < 0x80)
        return zigzag_decode(*source->at++);
    return source_long_varint(source, bytes_max);
}

static void source_skip(struct record_source *source, size_t length)
{
    while (length > 0) {
        size_t here = (size_t)(source->end - source->at);

        if (here == 0) {
            if (!source_refill(source)) {
                source_fail(source, PST_CORRUPT);
                return;
            }
            continue;
        }
        if (here > length)
            here = length;
        source->at += here;
        length -= here;
    }
}

static int64_t source_position(const struct record_source *source)
{
    return source->end_position - (source->end - source->at);
}

static bool source_at_end(struct record_source *source)
{
    return source->at == source->end && !source_refill(source) && source->status == PST_OK;
}

static enum compress_codec batch_codec(const struct record_batch_info *info)
{
    return (enum compress_codec)(info->attributes & RECORD_BATCH_CODEC_MASK);
}

static void source_close(struct record_source *source)
{
    if (source->window == NULL) /* the batch is not compressed */
        return;
    decompressor_close(source->decompressor);
    free(source->window);
    memory_claim_drop(&source->claim, &source->codec_bytes);
}

/* gzip and snappy are faster if all their output fits. */
static size_t source_window_bytes(enum compress_codec codec, struct str body)
{
    size_t bytes =
        codec == COMPRESS_GZIP || codec == COMPRESS_SNAPPY ? decompress_guess_size(codec, body) : 0;

    return bytes > WINDOW_BYTES && bytes <= WHOLE_WINDOW_BYTES ? bytes : WINDOW_BYTES;
}

static enum pst_status source_open(const void *bytes, const struct record_batch_info *info,
                                   size_t inflated_max, struct record_source *source)
{
    struct str body = str_of_bytes((const uint8_t *)bytes + RECORD_BATCH_HEADER_BYTES,
                                   info->size_bytes - RECORD_BATCH_HEADER_BYTES);
    enum pst_status status;

    *source = (struct record_source){.status = PST_OK, .inflated_left = inflated_max};
    if (batch_codec(info) == COMPRESS_NONE) {
        source->at = (const uint8_t *)body.at;
        source->end = source->at + body.length;
        source->end_position = (int64_t)body.length;
        return PST_OK;
    }
    source->codec = batch_codec(info);
    source->window_bytes = source_window_bytes(source->codec, body);
    source->window = malloc(source->window_bytes);
    if (source->window == NULL)
        return PST_NOMEM;
    source->at = source->window;
    source->end = source->window;
    status = decompressor_open(batch_codec(info), body, &source->decompressor);
    if (status != PST_OK) {
        source_close(source);
        return status == PST_UNSUPPORTED ? PST_CORRUPT : status;
    }
    return PST_OK;
}

/* A record's metadata, without key, value and headers. */
struct record_outline {
    int64_t timestamp_delta;
    int32_t offset_delta;
    bool has_key;
};

/* Reads the size of a key, value or header, which must fit in the rest of the record. */
static int32_t read_size(struct record_source *source, int32_t min, int64_t record_end)
{
    int64_t size = source_varint(source, VARINT32_BYTES_MAX);

    if (size < min || size > record_end - source_position(source)) {
        source_fail(source, PST_CORRUPT);
        return 0;
    }
    return (int32_t)size;
}

static void skip_part(struct record_source *source, int32_t min, int64_t record_end)
{
    int32_t size = read_size(source, min, record_end);

    if (size > 0)
        source_skip(source, (size_t)size);
}

static void skip_headers(struct record_source *source, int32_t count, int64_t record_end)
{
    if (count > PRODUCE_HEADERS_MAX)
        source->has_too_many_headers = true;
    while (count-- > 0 && source->status == PST_OK) {
        skip_part(source, 0, record_end);
        skip_part(source, -1, record_end);
    }
}

/* How far pass_record() may read before it checks the bounds. The size, attributes, timestamp, offset and key
 * size take at most 26 bytes. */
#define RECORD_START_BYTES 26

/* Reads a varint without zig-zag decoding it. An invalid varint yields UINT64_MAX, which is odd and so
 * reads as negative. */
static inline const uint8_t *take_varint(const uint8_t *at, size_t bytes_max, uint64_t *ret)
{
    if (at[0] < 0x80) {
        *ret = at[0];
        return at + 1;
    }
    if (at[1] < 0x80) { /* two bytes cover nearly all other cases */
        *ret = (at[0] & 0x7fu) | (uint64_t)at[1] << 7;
        return at + 2;
    }
    *ret = UINT64_MAX;
    return at + uvarint_load(at, at + bytes_max, bytes_max, ret);
}

#define VARINT_NULL 1u /* -1 in zig-zag encoding, where odd numbers are negative */

/* Skips a size-prefixed field. Returns false if the size is invalid or the field extends past `end`. */
static inline bool pass_part(const uint8_t **at, const uint8_t *end, uint64_t *ret_size)
{
    *at = take_varint(*at, VARINT32_BYTES_MAX, ret_size);
    if (((*ret_size & 1) != 0 && *ret_size != VARINT_NULL) || (int64_t)(*ret_size >> 1) > end - *at)
        return false;
    *at += *ret_size >> 1;
    return true;
}

/* The fast path for a valid record that is entirely in memory. Otherwise returns false without consuming
 * anything, and read_outline_carefully() takes over. */
static bool pass_record(struct record_source *source, struct record_outline *ret)
{
    const uint8_t *at = source->at;
    const uint8_t *end;
    uint64_t size;
    uint64_t timestamp_delta;
    uint64_t offset_delta;
    uint64_t key_size;
    uint64_t header_count;

    if (source->end - at < RECORD_START_BYTES)
        return false;
    at = take_varint(at, VARINT32_BYTES_MAX, &size);
    if ((size & 1) != 0 || (int64_t)(size >> 1) > source->end - at)
        return false;
    end = at + (size >> 1);
    /* All varints after the key's size begin before `end`. None can leave the source if there is room for it,
     * or if the record's last byte ends it. */
    if ((size_t)(source->end - end) < VARINT32_BYTES_MAX && end[-1] >= 0x80)
        return false;
    at = take_varint(at + 1 /* attributes, unused */, VARINT_BYTES_MAX, &timestamp_delta);
    at = take_varint(at, VARINT32_BYTES_MAX, &offset_delta);
    if (!pass_part(&at, end - 1, &key_size) || !pass_part(&at, end - 1, &size))
        return false;
    at = take_varint(at, VARINT32_BYTES_MAX, &header_count);
    if ((header_count & 1) != 0 || header_count > 2 * PRODUCE_HEADERS_MAX)
        return false;
    for (; header_count > 0; header_count -= 2) {
        if (at >= end || !pass_part(&at, end - 1, &size) || size == VARINT_NULL ||
            !pass_part(&at, end, &size))
            return false;
    }
    if (at != end)
        return false;
    ret->timestamp_delta = zigzag_decode(timestamp_delta);
    ret->offset_delta = (int32_t)zigzag_decode(offset_delta);
    ret->has_key = key_size != VARINT_NULL;
    /* `end` depends only on the size, so the CPU can start the next record before it finishes this
     * one. */
    source->at = end;
    return true;
}

/* Skips one record and validates its lengths against the bytes actually read, because Kafka allows a
 * varint to be longer than necessary. */
static void read_outline_carefully(struct record_source *source, struct record_outline *ret)
{
    int64_t record_end = source_varint(source, VARINT32_BYTES_MAX);
    int32_t key;

    record_end += source_position(source);
    source_byte(source); /* attributes, unused */
    ret->timestamp_delta = source_varint(source, VARINT_BYTES_MAX);
    ret->offset_delta = (int32_t)source_varint(source, VARINT32_BYTES_MAX);
    key = read_size(source, -1, record_end);
    ret->has_key = key >= 0;
    if (key > 0)
        source_skip(source, (size_t)key);
    skip_part(source, -1, record_end);
    /* Each header takes at least two bytes, so the remaining size bounds their count. */
    skip_headers(source, read_size(source, 0, record_end), record_end);
    if (source_position(source) != record_end)
        source_fail(source, PST_CORRUPT);
}

static void read_outline(struct record_source *source, struct record_outline *ret)
{
    if (!pass_record(source, ret))
        read_outline_carefully(source, ret);
}

/* A malicious batch can make this overflow. It then wraps, and the caller's range checks reject it. */
static int64_t offset_of(const struct record_batch_info *info, int64_t delta)
{
    return (int64_t)((uint64_t)info->base_offset + (uint64_t)delta);
}

static int64_t timestamp_of(const struct record_batch_info *info, int64_t delta)
{
    if ((info->attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0)
        return info->max_timestamp_ms;
    return (int64_t)((uint64_t)info->base_timestamp_ms + (uint64_t)delta);
}

static void summarize_record(struct record_batch_summary *summary, const struct record_outline *outline,
                             int32_t index, int64_t timestamp_ms, int64_t time_min_ms, int64_t time_max_ms)
{
    if (!outline->has_key && summary->first_null_key < 0)
        summary->first_null_key = index;
    if (timestamp_ms > summary->max_timestamp_ms)
        summary->max_timestamp_ms = timestamp_ms;
    if (index == 0 || timestamp_ms < summary->min_timestamp_ms)
        summary->min_timestamp_ms = timestamp_ms;
    if (timestamp_ms != NO_TIMESTAMP && (timestamp_ms < time_min_ms || timestamp_ms > time_max_ms) &&
        summary->first_bad_timestamp < 0)
        summary->first_bad_timestamp = index;
}

enum pst_status record_batch_summarize(const void *bytes, size_t size_bytes, size_t inflated_max,
                                       int64_t time_min_ms, int64_t time_max_ms,
                                       struct record_batch_summary *ret)
{
    struct record_batch_summary summary = {.max_timestamp_ms = NO_TIMESTAMP,
                                           .min_timestamp_ms = NO_TIMESTAMP,
                                           .first_null_key = -1,
                                           .first_bad_timestamp = -1};
    struct record_batch_info info;
    struct record_source source;
    enum pst_status status = record_batch_read_header(bytes, size_bytes, &info);

    if (status != PST_OK || info.size_bytes != size_bytes || info.record_count < 0)
        return PST_CORRUPT;
    status = source_open(bytes, &info, inflated_max, &source);
    if (status != PST_OK)
        return status;
    for (int32_t i = 0; i < info.record_count && source.status == PST_OK; i++) {
        struct record_outline outline;

        read_outline(&source, &outline);
        if (source.status == PST_OK && outline.offset_delta != i)
            source_fail(&source, PST_CORRUPT);
        summarize_record(&summary, &outline, i, timestamp_of(&info, outline.timestamp_delta), time_min_ms,
                         time_max_ms);
    }
    if (source.status == PST_OK && !source_at_end(&source))
        source_fail(&source, PST_CORRUPT);
    status = source.status;
    summary.inflated_bytes = (size_t)source.end_position;
    summary.has_too_many_headers = source.has_too_many_headers;
    source_close(&source);
    if (status == PST_OK)
        *ret = summary;
    return status;
}

enum pst_status record_batch_find_longer(const void *bytes, size_t size_bytes, int64_t record_bytes_max)
{
    struct record_batch_info info;
    struct record_source source;
    enum pst_status status = record_batch_read_header(bytes, size_bytes, &info);
    bool is_found = false;

    if (status != PST_OK || info.size_bytes != size_bytes)
        return PST_CORRUPT;
    status = source_open(bytes, &info, INT32_MAX, &source);
    if (status != PST_OK)
        return status;
    for (int32_t i = 0; i < info.record_count && source.status == PST_OK && !is_found; i++) {
        int64_t length = source_varint(&source, VARINT32_BYTES_MAX);

        is_found = length > record_bytes_max;
        if (!is_found && length > 0)
            source_skip(&source, (size_t)length);
    }
    status = source.status == PST_OK && !is_found ? PST_NOT_FOUND : source.status;
    source_close(&source);
    return status;
}

enum pst_status record_batch_find_time(const void *bytes, size_t size_bytes, size_t inflated_max,
                                       int64_t target_ms, int64_t *ret_offset, int64_t *ret_timestamp_ms)
{
    struct record_batch_info info;
    struct record_source source;
    enum pst_status status = record_batch_read_header(bytes, size_bytes, &info);

    if (status != PST_OK || info.size_bytes > size_bytes)
        return PST_CORRUPT;
    status = source_open(bytes, &info, inflated_max, &source);
    if (status != PST_OK)
        return status;
    status = PST_NOT_FOUND;
    for (int32_t i = 0; i < info.record_count && source.status == PST_OK; i++) {
        struct record_outline outline;
        int64_t timestamp_ms;

        read_outline(&source, &outline);
        timestamp_ms = timestamp_of(&info, outline.timestamp_delta);
        if (source.status == PST_OK && timestamp_ms >= target_ms) {
            *ret_offset = offset_of(&info, outline.offset_delta);
            *ret_timestamp_ms = timestamp_ms;
            /* Recovery checks a batch's CRC, but not the offsets of its records. */
            status = *ret_offset < info.base_offset || *ret_offset > info.last_offset ? PST_CORRUPT : PST_OK;
            break;
        }
    }
    if (source.status != PST_OK)
        status = source.status;
    source_close(&source);
    return status;
}

/* ---- walker ---- */

struct record_walker {
    struct record_batch_info info;
    struct buf inflated;
    struct record_fields rest; /* the records that have not been read */
    int32_t index;
};

enum pst_status record_walker_open(const void *bytes, size_t size_bytes, size_t inflated_max,
                                   struct record_walker **ret)
{
    struct record_walker *walker = calloc(1, sizeof *walker);
    struct str body;
    enum pst_status status;

    if (walker == NULL)
        return PST_NOMEM;
    buf_init(&walker->inflated, inflated_max);
    status = record_batch_read_header(bytes, size_bytes, &walker->info);
    if (status == PST_OK && walker->info.size_bytes > size_bytes)
        status = PST_TRUNCATED;
    if (status == PST_OK && walker->info.record_count < 0)
        status = PST_CORRUPT;
    if (status != PST_OK)
        goto fail;
    body = str_of_bytes((const uint8_t *)bytes + RECORD_BATCH_HEADER_BYTES,
                        walker->info.size_bytes - RECORD_BATCH_HEADER_BYTES);
    if (batch_codec(&walker->info) != COMPRESS_NONE && walker->info.record_count > 0) {
        status = decompress_append(batch_codec(&walker->info), body, &walker->inflated);
        if (status != PST_OK) {
            status = status == PST_UNSUPPORTED ? PST_CORRUPT : status;
            goto fail;
        }
        body = buf_view(&walker->inflated);
    }
    walker->rest = record_fields_of(body);
    *ret = walker;
    return PST_OK;

fail:
    record_walker_close(walker);
    return status;
}

enum pst_status record_decode(const struct record_batch_info *batch, struct str encoded, struct record *ret)
{
    struct record_fields fields = record_fields_of(encoded);

    if (take_record_start(&fields, batch, ret) != encoded.length)
        return PST_CORRUPT;
    return take_record_rest(&fields, false, ret);
}

enum pst_status record_walker_next(struct record_walker *walker, struct record *ret)
{
    if (walker->index >= walker->info.record_count)
        return walker->rest.at == walker->rest.end ? PST_EOF : PST_CORRUPT;
    if (take_whole_record(&walker->rest, &walker->info, ret) != PST_OK)
        return PST_CORRUPT;
    walker->index++;
    return PST_OK;
}

void record_walker_close(struct record_walker *walker)
{
    if (walker == NULL)
        return;
    buf_free(&walker->inflated);
    free(walker);
}

bool record_header_next(struct str *raw_headers, struct record_header *ret)
{
    struct record_fields fields;

    if (raw_headers->length == 0)
        return false;
    fields = record_fields_of(*raw_headers);
    ret->key = take_record_field(&fields);
    ret->value = take_record_field(&fields);
    *raw_headers = str_of_bytes(fields.at, (size_t)(fields.end - fields.at));
    return !fields.is_malformed && !str_is_null(ret->key);
}
