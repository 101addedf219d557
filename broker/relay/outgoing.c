#include "broker/relay/outgoing.h"

#include "protocol/schedule_headers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SMALL_BATCH_BYTES 4096 /* reading all of it costs no more than reading one record */
#define GATHERED_COPIES   3    /* the parts, the builder, and the batch that is sent */
#define NEARBY_OFFSETS    8    /* a batch is read whole if the next wanted record is this close */

size_t relay_added_bytes(const struct relay_origin *origin)
{
    return sizeof HEADER_ORIGIN + origin->topic.length + 48; /* two numbers, and longer varints */
}

static bool is_dropped_from_copy(struct str key)
{
    return schedule_kind_of(key) == SCHEDULE_CANCEL || str_equal(key, STR_LITERAL(HEADER_ORIGIN));
}

static bool is_dropped_from_delivery(struct str key)
{
    return schedule_kind_of(key) != SCHEDULE_NONE || str_equal(key, STR_LITERAL(HEADER_ORIGIN));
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
    *to = (struct gathered){.entry = to->entry,
                            .is_found = true,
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

enum pst_status gathering_add(struct gathering *gathering, struct record_batch_builder *builder,
                              const struct relay_origin *origin, int64_t now_ms)
{
    enum pst_status status = PST_OK;

    qsort(gathering->records, gathering->count, sizeof *gathering->records, compare_gathered_places);
    for (uint32_t i = 0; i < gathering->count && status == PST_OK; i++) {
        const struct gathered *from = &gathering->records[i];
        const char *at = buf_view(&gathering->parts).at + from->at;
        struct record record = {
            .offset = from->entry->offset, .timestamp_ms = now_ms, .header_count = from->header_count};

        if (!from->is_found)
            continue;
        record.key = take_gathered_part(&at, from->key_length);
        record.value = take_gathered_part(&at, from->value_length);
        record.raw_headers = str_of_bytes(at, from->headers_length);
        status = relay_add_record(builder, origin, &record, true);
    }
    return status;
}
