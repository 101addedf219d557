#include "client/consumer/fetched.h"

#include "common/codec/compress.h"

#define INFLATED_BYTES_MAX   ((size_t)1 << 30) /* a small batch can claim any size */
#define INFLATED_FIRST_BYTES ((size_t)256 << 10)
#define INFLATED_KEPT_BYTES  ((size_t)16 << 20)
#define CODEC_BLOCK_BYTES    ((size_t)64 << 10) /* with less free space, lz4 copies its output */

/* ---- decompression ---- */

struct inflated {
    _Atomic unsigned references;
    struct buf bytes;
    size_t last_bytes; /* of the last batch */
};

static struct inflated *inflated_share(struct inflated *inflated)
{
    atomic_fetch_add_explicit(&inflated->references, 1, memory_order_relaxed);
    return inflated;
}

void inflated_drop(struct inflated *inflated)
{
    if (inflated == NULL || atomic_fetch_sub_explicit(&inflated->references, 1, memory_order_acq_rel) > 1)
        return;
    buf_free(&inflated->bytes);
    free(inflated);
}

/* Replaces *body with its decompressed bytes.  Returns PST_BUSY if they do not fit beside the records that
 * are in use, which must not move. */
static enum pst_status inflated_append(struct inflated *inflated, enum compress_codec codec, struct str *body)
{
    bool is_shared = atomic_load_explicit(&inflated->references, memory_order_acquire) > 1;
    struct buf *bytes = &inflated->bytes;
    enum pst_status status;
    size_t from;

    bytes->length_max = is_shared ? bytes->capacity : INFLATED_BYTES_MAX;
    if (!is_shared) {
        buf_reset_to(bytes, INFLATED_KEPT_BYTES);
        if (buf_reserve(bytes, INFLATED_FIRST_BYTES) == NULL)
            return PST_NOMEM;
    } else if (bytes->capacity - bytes->length < inflated->last_bytes + CODEC_BLOCK_BYTES) {
        return PST_BUSY;
    }
    from = bytes->length;
    status = decompress_append(codec, *body, bytes);
    if (status != PST_OK)
        return status == PST_FULL && is_shared ? PST_BUSY : status;
    inflated->last_bytes = bytes->length - from;
    *body = str_of_bytes(bytes->at + from, inflated->last_bytes);
    return PST_OK;
}

/* All records of one read share one buffer.  Returns PST_BUSY if the batch must wait for the next read. */
static enum pst_status inflate_fetched(struct fetched *fetched, struct inflated **buffer,
                                       enum compress_codec codec, struct str *body)
{
    enum pst_status status;

    if (fetched->inflated != NULL)
        return fetched->inflated == *buffer ? inflated_append(*buffer, codec, body) : PST_BUSY;
    status = *buffer == NULL ? PST_BUSY : inflated_append(*buffer, codec, body);
    if (status == PST_BUSY) {
        inflated_drop(*buffer);
        *buffer = calloc(1, sizeof **buffer);
        if (*buffer == NULL)
            return PST_NOMEM;
        atomic_init(&(*buffer)->references, 1);
        buf_init(&(*buffer)->bytes, INFLATED_BYTES_MAX);
        status = inflated_append(*buffer, codec, body);
    }
    if (status == PST_OK)
        fetched->inflated = inflated_share(*buffer);
    return status;
}

/* ---- reading ---- */

static enum pst_status fetched_damaged(struct fetched *fetched, const char *damage)
{
    fetched->damage = damage;
    return PST_CORRUPT;
}

static void pass_offset(struct fetched *fetched, int64_t offset)
{
    if (offset < fetched->next_offset || offset == INT64_MAX)
        return;
    fetched->next_offset = offset + 1;
    fetched->epoch = fetched->batch.leader_epoch;
}

/* Returns true if the application must not see the current batch. */
static bool is_hidden(struct fetched *fetched)
{
    const struct record_batch_info *batch = &fetched->batch;

    if (fetched->hides_aborted && aborted_filter_hides(&fetched->aborted, batch))
        return true;
    return (batch->attributes & RECORD_BATCH_CONTROL) != 0 || batch->record_count == 0 ||
           batch->last_offset < fetched->next_offset;
}

static enum pst_status open_fetched_batch(struct fetched *fetched, struct inflated **buffer)
{
    struct record_batch_info *batch = &fetched->batch;
    size_t left = (size_t)(fetched->end - fetched->at);
    enum pst_status status = record_batch_read_header(fetched->at, left, batch);

    if (status != PST_OK)
        batch->base_offset = fetched->next_offset;
    if (status == PST_UNSUPPORTED)
        return fetched_damaged(fetched, "has a format older than version 2");
    if (status != PST_OK || batch->size_bytes > left || batch->record_count < 0)
        return fetched_damaged(fetched, "is malformed");
    if (fetched->checks_crcs && !record_batch_crc_matches(fetched->at, batch->size_bytes))
        return fetched_damaged(fetched, "fails its CRC");
    if (is_hidden(fetched)) {
        pass_offset(fetched, batch->last_offset);
    } else {
        enum compress_codec codec = (enum compress_codec)(batch->attributes & RECORD_BATCH_CODEC_MASK);
        struct str body = str_of_bytes(fetched->at + RECORD_BATCH_HEADER_BYTES,
                                       batch->size_bytes - RECORD_BATCH_HEADER_BYTES);

        if (codec != COMPRESS_NONE)
            status = inflate_fetched(fetched, buffer, codec, &body);
        if (status == PST_BUSY || status == PST_NOMEM)
            return status;
        if (status != PST_OK)
            return fetched_damaged(fetched, "does not decompress");
        fetched->rest = record_fields_of(body);
        fetched->records_left = batch->record_count;
    }
    fetched->at += batch->size_bytes;
    return PST_OK;
}

static void fill_message(const struct fetched *fetched, const struct record *record, struct pst_message *to)
{
    to->topic = fetched->topic;
    to->partition = fetched->partition;
    to->leader_epoch = fetched->batch.leader_epoch;
    to->offset = record->offset;
    to->timestamp_ms = record->timestamp_ms;
    to->log_append_time = (fetched->batch.attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0;
    to->generation = fetched->generation;
    to->key = record->key.at;
    to->key_bytes = record->key.length;
    to->value = record->value.at;
    to->value_bytes = record->value.length;
    to->header_count = (size_t)record->header_count;
    to->raw_headers = record->raw_headers.at;
    to->raw_headers_bytes = record->raw_headers.length;
}

static enum pst_status read_fetched_record(struct fetched *fetched, struct pst_message *messages,
                                           size_t *count)
{
    struct record record;

    if (take_whole_record(&fetched->rest, &fetched->batch, &record) != PST_OK)
        return fetched_damaged(fetched, "has a malformed record");
    if (record.offset >= fetched->next_offset)
        fill_message(fetched, &record, &messages[(*count)++]);
    pass_offset(fetched, record.offset);
    if (--fetched->records_left > 0)
        return PST_OK;
    if (fetched->rest.at != fetched->rest.end)
        return fetched_damaged(fetched, "has a malformed record");
    pass_offset(fetched, fetched->batch.last_offset); /* compaction may have removed the last records */
    return PST_OK;
}

pst_err_t fetched_read(struct fetched *fetched, struct inflated **buffer, struct pst_message *messages,
                       size_t room, size_t *ret_count)
{
    enum pst_status status = fetched->damage == NULL ? PST_OK : PST_CORRUPT;
    size_t count = 0;

    while (status == PST_OK && count < room && !fetched_is_exhausted(fetched)) {
        if (fetched->records_left > 0) {
            status = read_fetched_record(fetched, messages, &count);
            continue;
        }
        if (count == 0) {
            inflated_drop(fetched->inflated);
            fetched->inflated = NULL;
        }
        status = open_fetched_batch(fetched, buffer);
    }
    *ret_count = count;
    if (count > 0 || status == PST_OK)
        return PST_ERR_NONE;
    return status == PST_CORRUPT ? PST_ERR_CORRUPT : PST_ERR_NO_MEMORY;
}

void fetched_close(struct fetched *fetched)
{
    inflated_drop(fetched->inflated);
    frame_ref_drop(fetched->frame);
    aborted_filter_free(&fetched->aborted);
}

/* ---- messages ---- */

struct kept_message {
    struct pst_message message;
    struct frame_ref *frame; /* one of these two holds the bytes */
    struct inflated *inflated;
    char topic[];
};

static bool message_lies_in(const struct pst_message *message, const uint8_t *bytes, size_t length)
{
    return (uintptr_t)message->raw_headers - (uintptr_t)bytes <= length;
}

pst_err_t fetched_keep(const struct fetched *fetched, const struct pst_message *message,
                       const struct pst_message **ret)
{
    struct inflated *inflated = fetched->inflated;
    bool is_inflated =
        inflated != NULL && message_lies_in(message, inflated->bytes.at, inflated->bytes.length);
    size_t topic_bytes = strlen(fetched->topic) + 1;
    struct kept_message *kept;

    if (!is_inflated && !message_lies_in(message, fetched->frame->bytes, fetched->frame->length))
        return PST_ERR_INVALID_ARGUMENT;
    kept = malloc(sizeof *kept + topic_bytes);
    if (kept == NULL)
        return PST_ERR_NO_MEMORY;
    kept->message = *message;
    kept->message.topic = memcpy(kept->topic, fetched->topic, topic_bytes);
    kept->frame = is_inflated ? NULL : frame_ref_share(fetched->frame);
    kept->inflated = is_inflated ? inflated_share(inflated) : NULL;
    *ret = &kept->message;
    return PST_ERR_NONE;
}

void pst_message_release(const struct pst_message *message)
{
    struct kept_message *kept = (struct kept_message *)(uintptr_t)message;

    if (kept == NULL)
        return;
    frame_ref_drop(kept->frame);
    inflated_drop(kept->inflated);
    free(kept);
}

bool pst_message_header(const struct pst_message *message, size_t index, struct pst_header *ret)
{
    struct str raw = str_of_bytes(message->raw_headers, message->raw_headers_bytes);
    struct record_header header;

    if (index >= message->header_count)
        return false;
    for (size_t i = 0; i <= index; i++)
        if (!record_header_next(&raw, &header))
            return false;
    *ret = (struct pst_header){header.key.at, header.key.length, header.value.at, header.value.length};
    return true;
}
