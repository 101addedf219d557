#include "broker/relay/outgoing.h"

#include "broker/log/damage.h"
#include "common/crc32c.h"
#include "protocol/schedule_headers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define FEW_HEADERS       16
#define SMALL_BATCH_BYTES 4096 /* reading all of it costs no more than reading one record */
#define NEARBY_OFFSETS    8    /* a batch is read whole if the next wanted record is this close */

size_t relay_added_bytes(const struct relay_origin *origin)
{
    return sizeof HEADER_ORIGIN + origin->topic.length + 48; /* two numbers, and longer varints */
}

enum pst_status relay_add_record(struct record_batch_builder *builder, const struct relay_origin *origin,
                                 const struct record *record, bool is_delivery)
{
    struct record_header few[FEW_HEADERS];
    struct record_header *headers =
        record->header_count < FEW_HEADERS ? few : calloc((size_t)record->header_count + 1, sizeof *headers);
    struct str raw = record->raw_headers;
    enum pst_status status;
    int32_t count = 0;
    char place[320];

    if (headers == NULL)
        return PST_NOMEM;
    while (count < record->header_count && record_header_next(&raw, &headers[count])) {
        enum schedule_kind kind = schedule_kind_of(headers[count].key);

        count += (is_delivery ? kind == SCHEDULE_NONE : kind != SCHEDULE_CANCEL) &&
                 !str_equal(headers[count].key, STR_LITERAL(HEADER_ORIGIN));
    }
    snprintf(place, sizeof place, "%.*s/%" PRId32 "/%" PRId64, STR_FORMAT(origin->topic), origin->partition,
             record->offset);
    headers[count++] = (struct record_header){STR_LITERAL(HEADER_ORIGIN), str_of(place)};
    status =
        record_batch_builder_add(builder, record->timestamp_ms, record->key, record->value, headers, count);
    if (headers != few)
        free(headers);
    return status;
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
    struct log *log;
    struct gathered *records; /* by offset */
    uint32_t count;
    uint32_t next;
    struct buf parts;
    struct relay_chunk chunk;
};

static enum pst_status keep_gathered(struct gathering *gathering, const struct record *record)
{
    struct gathered *to = &gathering->records[gathering->next++];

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

static enum pst_status keep_if_wanted(void *arg, const struct relay_record *found)
{
    struct gathering *gathering = arg;

    return gathering->next < gathering->count &&
                   gathering->records[gathering->next].entry->offset == found->record.offset
               ? keep_gathered(gathering, &found->record)
               : PST_OK;
}

/* Reads only the record, and puts the header of a batch before it so that a walker can decode it. */
static enum pst_status gather_alone(struct gathering *gathering, const struct log_slice *slice,
                                    const struct due_entry *entry)
{
    struct record_batch_header header = {.magic = RECORD_BATCH_MAGIC};
    struct buf *bytes = &gathering->chunk.bytes;
    struct record_walker *walker = NULL;
    struct record record;
    enum pst_status status;

    store_be32(&header.length, RECORD_BATCH_HEADER_BYTES - RECORD_BATCH_LOG_OVERHEAD + entry->length);
    store_be32(&header.record_count, 1);
    buf_reset(bytes);
    buf_append(bytes, &header, sizeof header);
    status = relay_read_slice(slice, entry->position, entry->length, bytes);
    if (status == PST_OK && crc32c(0, bytes->at + sizeof header, entry->length) != entry->crc)
        status = PST_CORRUPT;
    if (status == PST_OK)
        status = record_walker_open(bytes->at, bytes->length, 0, &walker);
    if (status == PST_OK)
        status = record_walker_next(walker, &record);
    if (status == PST_OK)
        status = keep_gathered(gathering, &record);
    record_walker_close(walker);
    return status;
}

static enum pst_status gather_next(struct gathering *gathering)
{
    uint32_t index = gathering->next;
    const struct due_entry *entry = gathering->records[index].entry;
    struct log_fetch fetch = {
        .offset = entry->offset, .end_offset = INT64_MAX, .length_max = 1, .first_whole = true};
    enum pst_status status = relay_fetch(gathering->log, &fetch);
    int64_t offset = entry->offset;

    if (status == PST_OUT_OF_RANGE && offset < log_offsets(gathering->log).start) {
        gathering->next++;
        return PST_OK;
    }
    if (status != PST_OK)
        return status;
    if (entry->position > 0 && fetch.slice.length_bytes > SMALL_BATCH_BYTES &&
        (index + 1 == gathering->count ||
         gathering->records[index + 1].entry->offset > offset + NEARBY_OFFSETS)) {
        status = gather_alone(gathering, &fetch.slice, entry);
        segment_unref(fetch.slice.segment);
    } else {
        status = relay_chunk_take(&gathering->chunk, &fetch);
        if (status == PST_OK)
            status = relay_chunk_walk(&gathering->chunk, &offset, keep_if_wanted, gathering);
    }
    if (status == PST_CORRUPT)
        log_report_damage(gathering->log, entry->offset, false);
    return status == PST_OK && gathering->next == index ? PST_CORRUPT : status;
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

enum pst_status relay_add_due(struct record_batch_builder *builder, const struct relay_origin *origin,
                              struct log *log, const struct due_entry *entries, uint32_t count,
                              int64_t now_ms)
{
    struct gathering gathering = {
        .log = log, .records = calloc(count, sizeof(struct gathered)), .count = count};
    enum pst_status status = PST_OK;

    if (gathering.records == NULL)
        return PST_NOMEM;
    buf_init(&gathering.parts, INT32_MAX);
    relay_chunk_init(&gathering.chunk);
    for (uint32_t i = 0; i < count; i++)
        gathering.records[i].entry = &entries[i];
    qsort(gathering.records, count, sizeof *gathering.records, compare_gathered_offsets);
    while (status == PST_OK && gathering.next < count)
        status = gather_next(&gathering);
    qsort(gathering.records, count, sizeof *gathering.records, compare_gathered_places);
    for (uint32_t i = 0; i < count && status == PST_OK; i++) {
        const struct gathered *from = &gathering.records[i];
        const char *at = buf_view(&gathering.parts).at + from->at;
        struct record record = {
            .offset = from->entry->offset, .timestamp_ms = now_ms, .header_count = from->header_count};

        if (!from->is_found)
            continue;
        record.key = take_gathered_part(&at, from->key_length);
        record.value = take_gathered_part(&at, from->value_length);
        record.raw_headers = str_of_bytes(at, from->headers_length);
        status = relay_add_record(builder, origin, &record, true);
    }
    relay_chunk_free(&gathering.chunk);
    buf_free(&gathering.parts);
    free(gathering.records);
    return status;
}
