#include "protocol/record_stream.h"

#include "common/minmax.h"
#include "protocol/record_fields.h"

#include <stdlib.h>

#define INFLATE_BYTES      32768u /* in one call of the codec */
#define CODEC_CLAIM_BYTES  65536u /* the claim for the codec grows in such units */
#define RECORD_WORK_BYTES  64u    /* what a record adds to a step, besides its size */
/* the length, attributes, timestamp and offset of a record, and the length of its key */
#define RECORD_START_BYTES (3 * VARINT32_BYTES_MAX + 1 + VARINT_BYTES_MAX)

/* ---- the window ---- */

static bool is_stream_compressed(const struct record_stream *stream)
{
    return (stream->batch.attributes & RECORD_BATCH_CODEC_MASK) != COMPRESS_NONE;
}

static void consume_stream_bytes(struct record_stream *stream, size_t length)
{
    stream->at += length;
    stream->length -= length;
}

/* Makes the window hold `bytes` from stream->at on. */
static enum pst_status widen_stream_window(struct record_stream *stream, size_t bytes)
{
    enum pst_status status;
    uint8_t *window;

    if (stream->window != NULL) {
        if (bytes <= (size_t)(stream->window + stream->window_bytes - stream->at))
            return PST_OK;
        stream->at = memmove(stream->window, stream->at, stream->length);
        if (bytes <= stream->window_bytes)
            return PST_OK;
    }
    status = memory_claim_set(stream->claim, &stream->window_bytes, bytes + INFLATE_BYTES);
    if (status != PST_OK)
        return status;
    window = realloc(stream->window, stream->window_bytes);
    if (window == NULL)
        return PST_NOMEM;
    stream->at = stream->window = window;
    return PST_OK;
}

static enum pst_status prepare_stream_codec(struct record_stream *stream)
{
    size_t bytes;

    if (stream->decompressor == NULL) {
        enum compress_codec codec = (enum compress_codec)(stream->batch.attributes & RECORD_BATCH_CODEC_MASK);
        enum pst_status status = decompressor_open(codec, stream->body, &stream->decompressor);

        if (status != PST_OK)
            return status == PST_UNSUPPORTED ? PST_CORRUPT : status;
    }
    bytes = decompressor_memory_after(stream->decompressor, stream->inflated_bytes + INFLATE_BYTES);
    if (bytes <= stream->codec_bytes)
        return PST_OK;
    return memory_claim_set(stream->claim, &stream->codec_bytes, bytes + CODEC_CLAIM_BYTES);
}

/* Adds a piece to the window, in which the caller needs `needed` bytes. */
static enum pst_status inflate_stream_piece(struct record_stream *stream, size_t needed)
{
    enum pst_status status;
    size_t length;

    if (work_step_is_over(stream->step))
        return PST_TIMEOUT;
    if (needed > STREAM_INFLATED_BYTES_MAX)
        return PST_FULL;
    status = widen_stream_window(stream, (needed > stream->length ? needed : stream->length) + INFLATE_BYTES);
    if (status == PST_OK)
        status = prepare_stream_codec(stream);
    if (status == PST_OK)
        status = decompressor_read(stream->decompressor,
                                   stream->window + (stream->at - stream->window) + stream->length,
                                   INFLATE_BYTES, &length);
    if (status == PST_EOF) {
        stream->has_input = false;
        return PST_OK;
    }
    if (status != PST_OK)
        return status;
    stream->length += length;
    stream->inflated_bytes += length;
    work_step_add(stream->step, length);
    return stream->inflated_bytes > STREAM_INFLATED_BYTES_MAX ? PST_FULL : PST_OK;
}

/* Has `needed` bytes in memory afterwards, unless the batch ends before. */
static enum pst_status fill_stream_window(struct record_stream *stream, size_t needed)
{
    enum pst_status status = PST_OK;

    while (status == PST_OK && stream->length < needed && stream->has_input)
        status = inflate_stream_piece(stream, needed);
    return status;
}

/* Removes a skipped record, or a value that is left out, as it arrives. */
static enum pst_status finish_stream_cut(struct record_stream *stream)
{
    while (stream->cut_left > 0) {
        enum pst_status status = fill_stream_window(stream, stream->cut_at + 1);
        size_t present = stream->length - stream->cut_at;
        size_t length = min_size(present, stream->cut_left);
        uint8_t *cut;

        if (status != PST_OK)
            return status;
        if (length == 0)
            return PST_CORRUPT;
        stream->cut_left -= length;
        if (stream->cut_at == 0) {
            consume_stream_bytes(stream, length);
            continue;
        }
        cut = stream->window + (stream->at - stream->window) + stream->cut_at;
        if (stream->on_omitted != NULL && !stream->on_omitted(stream->arg, str_of_bytes(cut, length)))
            return PST_CLOSED;
        memmove(cut, cut + length, present - length);
        stream->length -= length;
    }
    return PST_OK;
}

/* ---- records ---- */

static struct record_fields stream_fields_at(const struct record_stream *stream, size_t position)
{
    return (struct record_fields){
        .at = stream->at + position, .end = stream->at + stream->length, .is_malformed = false};
}

/* Leaves out the value of the current record, whose key has its length at `key_at`, if it is too long. */
static enum pst_status omit_long_value(struct record_stream *stream, size_t key_at, size_t size)
{
    struct record_fields fields = stream_fields_at(stream, key_at);
    int64_t length = take_record_number(&fields, VARINT32_BYTES_MAX);
    size_t position = (size_t)(fields.at - stream->at) + (length > 0 ? (size_t)length : 0);
    enum pst_status status;

    if (fields.is_malformed || position >= size)
        return PST_CORRUPT;
    status = fill_stream_window(stream, position + VARINT32_BYTES_MAX);
    if (status != PST_OK)
        return status;
    if (position >= stream->length)
        return PST_CORRUPT;
    fields = stream_fields_at(stream, position);
    length = take_record_number(&fields, VARINT32_BYTES_MAX);
    position = (size_t)(fields.at - stream->at);
    if (fields.is_malformed || length < 0 || (size_t)length <= stream->value_max)
        return PST_OK;
    if (position + (size_t)length >= size)
        return PST_CORRUPT;
    stream->cut_at = position;
    stream->cut_left = stream->cut_bytes = (size_t)length;
    return finish_stream_cut(stream);
}

static void leave_stream_record(struct record_stream *stream, size_t kept_bytes)
{
    work_step_add(stream->step, RECORD_WORK_BYTES + (is_stream_compressed(stream) ? 0 : kept_bytes));
    stream->cut_bytes = 0;
    stream->records_left--;
}

static enum pst_status read_stream_record(struct record_stream *stream, size_t key_at, size_t size,
                                          struct record *ret)
{
    enum pst_status status = PST_OK;
    struct record_fields fields;

    if (size > stream->value_max && stream->cut_bytes == 0 && is_stream_compressed(stream))
        status = omit_long_value(stream, key_at, size);
    size -= stream->cut_bytes;
    if (status == PST_OK)
        status = fill_stream_window(stream, size);
    if (status != PST_OK)
        return status;
    if (stream->length < size)
        return PST_CORRUPT;
    fields =
        (struct record_fields){.at = stream->at + key_at, .end = stream->at + size, .is_malformed = false};
    status = take_record_rest(&fields, stream->cut_bytes > 0, ret);
    if (status != PST_OK)
        return status;
    stream->omitted_bytes = stream->cut_bytes;
    stream->encoded = is_stream_compressed(stream) ? str_null() : str_of_bytes(stream->at, size);
    consume_stream_bytes(stream, size);
    leave_stream_record(stream, size);
    return PST_OK;
}

/* A call that has paused begins again with the start of the record, which stays in the window. */
enum pst_status record_stream_next(struct record_stream *stream, struct record *ret)
{
    for (;;) {
        enum pst_status status = finish_stream_cut(stream);
        struct record_fields fields;
        size_t size;

        if (status == PST_OK)
            status = fill_stream_window(stream, RECORD_START_BYTES);
        if (status != PST_OK)
            return status;
        if (stream->records_left <= 0)
            return stream->records_left == 0 && stream->length == 0 ? PST_EOF : PST_CORRUPT;
        if (work_step_is_over(stream->step))
            return PST_TIMEOUT;
        fields = stream_fields_at(stream, 0);
        size = take_record_start(&fields, &stream->batch, ret);
        if (fields.is_malformed)
            return PST_CORRUPT;
        if (ret->offset >= stream->first_offset)
            return read_stream_record(stream, (size_t)(fields.at - stream->at), size, ret);
        stream->cut_at = 0;
        stream->cut_left = size - stream->cut_bytes;
        leave_stream_record(stream, 0);
    }
}

void record_stream_restart(struct record_stream *stream)
{
    decompressor_close(stream->decompressor);
    stream->decompressor = NULL;
    stream->records_left = stream->batch.record_count;
    stream->has_input = is_stream_compressed(stream) && stream->records_left > 0;
    stream->at = stream->window != NULL ? stream->window : (const uint8_t *)stream->body.at;
    stream->length = stream->has_input ? 0 : stream->body.length;
    stream->inflated_bytes = stream->cut_left = stream->cut_bytes = 0;
}

void record_stream_open(struct record_stream *stream, const struct record_batch_info *batch,
                        const void *bytes)
{
    *stream = (struct record_stream){.first_offset = INT64_MIN,
                                     .value_max = SIZE_MAX,
                                     .claim = &stream->own_claim,
                                     .batch = *batch,
                                     .body = str_of_bytes((const uint8_t *)bytes + RECORD_BATCH_HEADER_BYTES,
                                                          batch->size_bytes - RECORD_BATCH_HEADER_BYTES)};
    record_stream_restart(stream);
}

void record_stream_open_keys(struct record_stream *stream, const void *bytes, size_t size_bytes)
{
    struct record_batch_info batch;

    if (record_batch_read_header(bytes, size_bytes, &batch) != PST_OK || batch.size_bytes > size_bytes)
        batch = (struct record_batch_info){.size_bytes = RECORD_BATCH_HEADER_BYTES, .record_count = -1};
    record_stream_open(stream, &batch, bytes);
    stream->value_max = STREAM_SMALL_VALUE_BYTES;
}

void record_stream_close(struct record_stream *stream)
{
    if (stream->claim == NULL)
        return;
    decompressor_close(stream->decompressor);
    free(stream->window);
    memory_claim_drop(stream->claim, &stream->window_bytes);
    memory_claim_drop(stream->claim, &stream->codec_bytes);
    stream->claim = NULL;
}
