#include "broker/services/relay/outgoing.h"

#include "protocol/ops/scheduled/headers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SMALL_BATCH_BYTES    4096        /* reading all of it costs no more than reading one record */
#define GATHERED_COPIES      3           /* the parts, the builder, and the batch that is sent */
#define NEARBY_OFFSETS       8           /* a batch is read whole if the next wanted record is this close */
#define FAST_GZIP_BYTES      (64u << 10) /* a larger batch gets the lowest level */
#define COMPRESSED_BYTES_MAX (2 * OUTGOING_BYTES) /* compressing more would hold up the thread */

size_t relay_added_bytes(const struct relay_origin *origin)
{
    return sizeof HEADER_ORIGIN + origin->topic.length + 48; /* two numbers, and longer varints */
}

static bool is_dropped_from_copy(struct str key)
{
    return schedule_header_is_local(key) || str_equal(key, STR_LITERAL(HEADER_ORIGIN));
}

static bool is_dropped_from_delivery(struct str key)
{
    return schedule_header_is_instruction(key) || str_equal(key, STR_LITERAL(HEADER_ORIGIN));
}

enum pst_status relay_add_record(struct record_batch_builder *builder, const struct relay_origin *origin,
                                 const struct record *record, bool is_delivery)
{
    struct record_header header = {.key = STR_LITERAL(HEADER_ORIGIN)};
    const struct header_changes changes = {is_delivery ? is_dropped_from_delivery : is_dropped_from_copy,
                                           &header, 1};
    char place[320];

    snprintf(place, sizeof place, "%.*s/%" PRId32 "/%" PRId64, STR_FORMAT(origin->topic), origin->partition,
             record->offset);
    header.value = str_of(place);
    return record_batch_builder_copy(builder, record, &changes);
}

/* ---- reading due records ---- */

/* A record's parts, one after the other in `gathering.parts`. */
struct gathered {
    const struct due_entry *entry;
    bool is_found;
    size_t at;
    int64_t timestamp_ms;
    int64_t key_length; /* -1: null */
    int64_t value_length;
    size_t headers_length;
    int32_t header_count;
};

/* The records are read in the order of their offsets, so that each batch and each index is loaded once. */
struct gathering {
    struct batch_reader *reader;
    uint32_t count;
    uint32_t next;
    enum compress_codec codec;
    struct buf parts;
    size_t claimed_bytes;      /* in the reader's claim */
    struct gathered records[]; /* by offset */
};

static enum pst_status keep_gathered(struct gathering *gathering, const struct record *record)
{
    struct gathered *to = &gathering->records[gathering->next];
    size_t bytes =
        gathering->parts.length + record->key.length + record->value.length + record->raw_headers.length;
    enum pst_status status =
        memory_claim_set(&gathering->reader->claim, &gathering->claimed_bytes, GATHERED_COPIES * bytes);

    if (status != PST_OK)
        return status;
    gathering->next++;
    if (gathering->codec == COMPRESS_NONE)
        gathering->codec =
            (enum compress_codec)(gathering->reader->batch.attributes & RECORD_BATCH_CODEC_MASK);
    *to = (struct gathered){.entry = to->entry,
                            .is_found = true,
                            .timestamp_ms = record->timestamp_ms,
                            .at = gathering->parts.length,
                            .key_length = str_is_null(record->key) ? -1 : (int64_t)record->key.length,
                            .value_length = str_is_null(record->value) ? -1 : (int64_t)record->value.length,
                            .headers_length = record->raw_headers.length,
                            .header_count = record->header_count};
    buf_append_str(&gathering->parts, record->key);
    buf_append_str(&gathering->parts, record->value);
    buf_append_str(&gathering->parts, record->raw_headers);
    return gathering->parts.status == PST_OK ? PST_OK : PST_NOMEM;
}

/* Returns true if it is cheaper to read only the next record than its whole batch. */
static bool is_gathered_alone(const struct gathering *gathering)
{
    const struct gathered *next = &gathering->records[gathering->next];

    if (next->entry->position == 0 || gathering->reader->batch.size_bytes <= SMALL_BATCH_BYTES)
        return false;
    return gathering->next + 1 == gathering->count ||
           next[1].entry->offset > next->entry->offset + NEARBY_OFFSETS;
}

static enum pst_status gather_alone(struct gathering *gathering, const struct due_entry *entry)
{
    struct batch_reader *reader = gathering->reader;
    struct record record;
    struct str encoded;
    enum pst_status status = batch_reader_part(reader, entry->position, entry->length, entry->crc, &encoded);

    if (status == PST_OK)
        status = record_decode(&reader->batch, encoded, &record);
    return status == PST_OK ? keep_gathered(gathering, &record) : status;
}

/* The reader goes on in its batch if it can, even from an earlier delivery, so that a large compressed batch
 * is decompressed once. */
static enum pst_status gather_next(struct gathering *gathering)
{
    const struct due_entry *entry = gathering->records[gathering->next].entry;
    struct batch_reader *reader = gathering->reader;
    bool is_ahead = entry->offset >= reader->offset;
    enum pst_status status = PST_OK;

    reader->offset = entry->offset;
    if (!is_ahead || !batch_reader_is_in_batch(reader)) {
        status = work_step_is_over(reader->step) ? PST_TIMEOUT : batch_reader_open(reader, 1);
        if (status == PST_OUT_OF_RANGE && entry->offset < reader->read.offsets.start) {
            gathering->next++;
            return PST_OK;
        }
        if (status == PST_TIMEOUT)
            batch_reader_close(reader);
        if (status == PST_OK)
            status = batch_reader_next(reader);
        if (status == PST_OK && is_gathered_alone(gathering))
            return gather_alone(gathering, entry);
    }
    if (status == PST_OK)
        status = batch_reader_record(reader);
    if (status == PST_EOF || (status == PST_OK && reader->record.offset != entry->offset))
        return PST_CORRUPT;
    return status == PST_OK ? keep_gathered(gathering, &reader->record) : status;
}

static int compare_gathered_offsets(const void *a, const void *b)
{
    int64_t first = ((const struct gathered *)a)->entry->offset;
    int64_t second = ((const struct gathered *)b)->entry->offset;

    return (first > second) - (first < second);
}

static int compare_gathered_places(const void *a, const void *b)
{
    const struct due_entry *first = ((const struct gathered *)a)->entry;
    const struct due_entry *second = ((const struct gathered *)b)->entry;

    return (first > second) - (first < second);
}

static struct str take_gathered_part(const char **at, int64_t length)
{
    struct str part = length < 0 ? str_null() : str_of_bytes(*at, (size_t)length);

    *at += part.length;
    return part;
}

struct gathering *gathering_new(const struct due_entry *entries, uint32_t count, struct batch_reader *reader)
{
    struct gathering *gathering = calloc(1, sizeof *gathering + count * sizeof(struct gathered));

    if (gathering == NULL)
        return NULL;
    gathering->reader = reader;
    gathering->count = count;
    buf_init(&gathering->parts, INT32_MAX);
    for (uint32_t i = 0; i < count; i++)
        gathering->records[i].entry = &entries[i];
    qsort(gathering->records, count, sizeof *gathering->records, compare_gathered_offsets);
    return gathering;
}

void gathering_free(struct gathering *gathering)
{
    if (gathering == NULL)
        return;
    buf_free(&gathering->parts);
    memory_claim_drop(&gathering->reader->claim, &gathering->claimed_bytes);
    free(gathering);
}

enum pst_status gathering_read(struct gathering *gathering)
{
    enum pst_status status = PST_OK;

    while (status == PST_OK && gathering->next < gathering->count) {
        status = gather_next(gathering);
        if (status == PST_OK) /* the next record may be cold again */
            gathering->reader->is_warmed = false;
    }
    return status;
}

/* ---- building their batch ---- */

static enum pst_status add_moved_record(struct record_batch_builder *builder,
                                        const struct gathered_batch *batch, const struct gathered *from,
                                        const struct record *record)
{
    char topic_id[UUID_TEXT_LENGTH + 1], place[48], due[24];
    struct record_header added[3];
    const struct header_changes changes = {schedule_header_is_instruction, added,
                                           from->entry->has_default_delay ? 2 : 3};
    struct record_schedule schedule;

    schedule_read(record->raw_headers, &schedule);
    schedule.time = SCHEDULE_DEFAULT; /* without a delay, the due time is then the first timestamp */
    snprintf(place, sizeof place, "%" PRId64 "/%" PRId64, from->entry->first_offset,
             schedule_due_ms(&schedule, from->timestamp_ms, 0));
    snprintf(due, sizeof due, "%" PRId64, from->entry->due_ms);
    uuid_format(&batch->topic_id, topic_id);
    added[0] = (struct record_header){.key = STR_LITERAL(HEADER_MOVED_FROM), .value = str_of(place)};
    added[1] = (struct record_header){.key = STR_LITERAL(HEADER_TOPIC_ID), .value = str_of(topic_id)};
    added[2] = (struct record_header){.key = STR_LITERAL(HEADER_DELIVER_AT), .value = str_of(due)};
    return record_batch_builder_copy(builder, record, &changes);
}

static enum pst_status add_gathered_record(const struct gathering *gathering, const struct gathered *from,
                                           const struct gathered_batch *batch,
                                           struct record_batch_builder *builder)
{
    const char *at = buf_view(&gathering->parts).at + from->at;
    struct record record = {.offset = from->entry->first_offset,
                            .timestamp_ms = batch->now_ms,
                            .header_count = from->header_count};
    struct record_schedule schedule;

    record.key = take_gathered_part(&at, from->key_length);
    record.value = take_gathered_part(&at, from->value_length);
    record.raw_headers = str_of_bytes(at, from->headers_length);
    if (batch->is_move)
        return add_moved_record(builder, batch, from, &record);
    if (record.offset < 0) { /* the entry comes from a progress record */
        schedule_read(record.raw_headers, &schedule);
        record.offset =
            schedule_is_moved(&schedule, &batch->topic_id) ? schedule.offset : from->entry->offset;
    }
    return relay_add_record(builder, &batch->origin, &record, true);
}

/* Returns PST_FULL if the codec has made the batch larger, so that it might not fit its topic. */
static enum pst_status build_gathered_batch(const struct gathering *gathering,
                                            const struct gathered_batch *batch, enum compress_codec codec,
                                            struct record_batch_builder *builder, struct str *ret)
{
    struct record_batch_settings settings = batch->settings;
    bool is_slow = codec == COMPRESS_GZIP && gathering->parts.length > FAST_GZIP_BYTES;
    enum pst_status status = PST_OK;
    size_t plain_bytes;

    settings.codec = codec;
    settings.compress_level = is_slow ? 1 : COMPRESS_LEVEL_DEFAULT;
    settings.size_max = INT32_MAX;
    record_batch_builder_reset(builder, &settings);
    for (uint32_t i = 0; i < gathering->count && status == PST_OK; i++) {
        if (gathering->records[i].is_found)
            status = add_gathered_record(gathering, &gathering->records[i], batch, builder);
    }
    if (status != PST_OK || record_batch_builder_count(builder) == 0)
        return status;
    plain_bytes = record_batch_builder_size(builder);
    status = record_batch_builder_finish(builder, ret);
    return status == PST_OK && ret->length > plain_bytes ? PST_FULL : status;
}

enum pst_status gathering_build(struct gathering *gathering, const struct gathered_batch *batch,
                                struct record_batch_builder *builder, struct str *ret)
{
    enum pst_status status = PST_FULL;

    *ret = str_null();
    qsort(gathering->records, gathering->count, sizeof *gathering->records, compare_gathered_places);
    if (gathering->codec != COMPRESS_NONE && gathering->parts.length <= COMPRESSED_BYTES_MAX)
        status = build_gathered_batch(gathering, batch, gathering->codec, builder, ret);
    return status == PST_FULL ? build_gathered_batch(gathering, batch, COMPRESS_NONE, builder, ret) : status;
}
