#include "broker/services/relay/query.h"

#include "broker/services/relay/timetable.h"
#include "common/minmax.h"
#include "protocol/ops/scheduled/headers.h"

#define QUERY_US          100000 /* other requests wait for this worker */
#define TRACE_SLICE_BYTES (512u << 10)

/* ---- on the relay's thread ---- */

static void add_undelivered(struct relay_query *query, const struct timetable *table,
                            const struct waiting_row *row)
{
    bool is_leaving = offset_set_has(&table->records.leaving, row->offset);

    query->records[query->count++] =
        (scheduled_record){.stored_offset = row->offset,
                           .state = is_leaving ? SCHEDULED_DELIVERING : SCHEDULED_WAITING,
                           .due_ms = row->due_ms,
                           .delivered_ms = -1};
}

static enum pst_status list_undelivered(struct relay_query *query, struct timetable *table)
{
    int64_t *next = &query->cursor[CURSOR_NEXT];
    struct waiting_row row;
    enum pst_status status;

    while ((status = waiting_records_next(&table->records, *next, &row)) == PST_OK &&
           query->count < query->room) {
        add_undelivered(query, table, &row);
        *next = row.offset + 1;
    }
    if (status != PST_NOT_FOUND)
        return status;
    *next = SCHEDULED_END;
    return PST_OK;
}

enum pst_status relay_query_look_up(struct relay_query *query, struct timetable *table)
{
    struct waiting_row row;
    enum pst_status status;

    query->scanned_offset = table->scanned;
    if (query->mode == SCHEDULED_LIST)
        return list_undelivered(query, table);
    status = waiting_records_find(&table->records, query->id, query->offset, &row);
    if (status == PST_OK)
        add_undelivered(query, table, &row);
    if (status == PST_OK || query->mode == SCHEDULED_FIND)
        query->cursor[CURSOR_NEXT] = SCHEDULED_END;
    return status == PST_NOT_FOUND ? PST_OK : status;
}

/* ---- tracing a record that does not wait: it was delivered if a progress record names it ---- */

struct query_reading {
    struct relay_query *query;
    struct batch_reader reader;
    struct relay_progress progress;
    struct arena *arena;
    const struct clock *clock;
    int64_t deadline_us;
};

static bool is_query_late(const struct query_reading *reading)
{
    return clock_monotonic_us(reading->clock) >= reading->deadline_us;
}

static void trace_record(struct relay_query *query, const struct record *record)
{
    struct record_schedule schedule;
    bool is_moved;
    bool matches;

    schedule_read(record->raw_headers, &schedule);
    is_moved = schedule_is_moved(&schedule, &query->partition->topic_id);
    if (str_is_null(query->id))
        matches = record->offset == query->offset || (is_moved && schedule.offset == query->offset);
    else
        matches = str_equal(schedule.id, query->id);
    if (!matches || schedule.action != SCHEDULE_DELIVER)
        return;
    if (is_moved) {
        query->cursor[CURSOR_MOVED] = record->offset;
        return;
    }
    query->cursor[CURSOR_RECORD] = record->offset;
    query->cursor[CURSOR_MOVED] = query->cursor[CURSOR_DELIVERED_MS] = -1;
}

static enum pst_status trace_progress(struct query_reading *reading)
{
    const struct relay_progress *progress = &reading->progress;
    int64_t *cursor = reading->query->cursor;
    const uint8_t *batch;
    enum pst_status status = batch_reader_bytes(&reading->reader, &batch);

    if (status == PST_OK)
        status = relay_progress_decode(batch, &reading->reader.batch, &reading->progress);
    if (status != PST_OK)
        return status == PST_NOT_FOUND ? PST_OK : status;
    for (uint32_t i = 0; i < progress->count; i++) {
        if (progress->offsets[i] == cursor[CURSOR_MOVED])
            cursor[CURSOR_RECORD] = cursor[CURSOR_MOVED];
        if (progress->offsets[i] == cursor[CURSOR_RECORD] && !progress->confirms_moves)
            cursor[CURSOR_DELIVERED_MS] = reading->reader.batch.max_timestamp_ms;
    }
    /* An id can come again, but an offset cannot. */
    if (str_is_null(reading->query->id) && cursor[CURSOR_RECORD] >= 0 &&
        (cursor[CURSOR_DELIVERED_MS] >= 0 || progress->floor > cursor[CURSOR_RECORD]))
        reading->reader.offset = SCHEDULED_END;
    return PST_OK;
}

/* Leaves out the records that the relay has not read, because they may still wait. */
static enum pst_status trace_batch(struct query_reading *reading)
{
    struct batch_reader *reader = &reading->reader;
    enum pst_status status = PST_OK;

    if ((reader->batch.attributes & RECORD_BATCH_CONTROL) != 0)
        status = trace_progress(reading);
    while (!reader->is_hidden && reader->offset < reading->query->scanned_offset &&
           (status = batch_reader_record(reader)) == PST_OK) {
        trace_record(reading->query, &reader->record);
        reader->offset = reader->record.offset + 1;
    }
    reader->offset = max_i64(reader->offset, reader->batch.last_offset + 1);
    return status == PST_EOF ? PST_OK : status;
}

/* Progress records count even behind an open transaction. */
static enum pst_status trace_slice(struct query_reading *reading, int64_t high_watermark)
{
    struct batch_reader *reader = &reading->reader;
    int64_t from = reader->offset;
    bool is_scanned = from < reading->query->scanned_offset;
    enum pst_status status;

    reader->view = is_scanned ? VIEW_LAST_STABLE : VIEW_HIGH_WATERMARK;
    status = batch_reader_open(reader, TRACE_SLICE_BYTES);
    if (status == PST_OUT_OF_RANGE && from < reader->read.offsets.start) {
        reader->offset = reader->read.offsets.start;
        return PST_OK;
    }
    while (status == PST_OK && (status = batch_reader_next(reader)) == PST_OK) {
        status = trace_batch(reading);
        if (reader->offset == SCHEDULED_END || is_query_late(reading))
            break;
    }
    if (status == PST_EOF && reader->offset == from) /* no batch is left in the view */
        reader->offset = is_scanned ? reading->query->scanned_offset : high_watermark;
    return status == PST_EOF ? PST_OK : status;
}

static enum pst_status trace_in_log(struct query_reading *reading)
{
    struct relay_query *query = reading->query;
    int64_t *cursor = query->cursor;
    struct log_offsets offsets;
    enum pst_status status = partition_leader_offsets(query->partition, &offsets);

    reading->progress.offsets = arena_array(reading->arena, PROGRESS_OFFSETS_MAX, sizeof(int64_t));
    if (reading->progress.offsets == NULL)
        return PST_NOMEM;
    reading->reader.offset = max_i64(cursor[CURSOR_NEXT], str_is_null(query->id) ? query->offset : 0);
    while (status == PST_OK && reading->reader.offset < offsets.high_watermark) {
        status = trace_slice(reading, offsets.high_watermark);
        cursor[CURSOR_NEXT] = reading->reader.offset;
        if (is_query_late(reading) && cursor[CURSOR_NEXT] < offsets.high_watermark)
            return status;
    }
    cursor[CURSOR_NEXT] = SCHEDULED_END;
    if (status == PST_OK && cursor[CURSOR_RECORD] >= 0)
        query->records[query->count++] = (scheduled_record){
            .stored_offset = cursor[CURSOR_RECORD],
            .state = cursor[CURSOR_DELIVERED_MS] < 0 ? SCHEDULED_CANCELLED : SCHEDULED_DELIVERED,
            .due_ms = -1,
            .delivered_ms = max_i64(cursor[CURSOR_DELIVERED_MS], -1)};
    return status;
}

/* ---- ids and keys ---- */

static bool keep_shown_bytes(struct arena *arena, struct str bytes, struct str *ret)
{
    size_t length = min_size(bytes.length, SCHEDULED_KEY_BYTES_MAX);
    char *copy = str_is_null(bytes) ? NULL : arena_alloc(arena, length + 1);

    *ret = copy == NULL ? str_null() : str_of_bytes(memcpy(copy, bytes.at, length), length);
    return copy != NULL || str_is_null(bytes);
}

/* Returns PST_NOT_FOUND if the record was deleted. */
static enum pst_status describe_scheduled(struct query_reading *reading, scheduled_record *record)
{
    struct batch_reader *reader = &reading->reader;
    enum pst_status status = PST_OK;
    struct record_schedule schedule;

    reader->offset = record->stored_offset;
    if (!batch_reader_is_in_batch(reader))
        status = batch_reader_open(reader, 1);
    if (status == PST_OK)
        status = batch_reader_committed_record(reader);
    if (status != PST_OK)
        return status == PST_EOF || status == PST_OUT_OF_RANGE ? PST_NOT_FOUND : status;
    if (reader->record.offset != record->stored_offset)
        return PST_NOT_FOUND;
    schedule_read(reader->record.raw_headers, &schedule);
    record->offset =
        schedule_is_moved(&schedule, &reader->partition->topic_id) ? schedule.offset : record->stored_offset;
    if (!keep_shown_bytes(reading->arena, schedule.id, &record->id) ||
        !keep_shown_bytes(reading->arena, reader->record.key, &record->key))
        return PST_NOMEM;
    return PST_OK;
}

static enum pst_status describe_found_records(struct query_reading *reading)
{
    struct relay_query *query = reading->query;
    int32_t found = query->count;

    batch_reader_close(&reading->reader);
    reading->reader.view = VIEW_HIGH_WATERMARK;
    query->count = 0;
    for (int32_t i = 0; i < found; i++) {
        enum pst_status status;

        if (i > 0 && is_query_late(reading)) {
            query->cursor[CURSOR_NEXT] = query->records[i].stored_offset;
            break;
        }
        status = describe_scheduled(reading, &query->records[i]);
        if (status == PST_OK)
            query->records[query->count++] = query->records[i];
        else if (status != PST_NOT_FOUND)
            return status;
    }
    return PST_OK;
}

enum pst_status relay_query_read_log(struct relay_query *query, const struct clock *clock,
                                     struct arena *arena)
{
    struct query_reading reading = {
        .query = query,
        .reader = BATCH_READER(.partition = query->partition, .shows_expired = true, .may_block = true),
        .arena = arena,
        .clock = clock,
        .deadline_us = clock_monotonic_us(clock) + QUERY_US};
    enum pst_status status = PST_OK;

    reading.reader.value_max = STREAM_SMALL_VALUE_BYTES;
    if (query->mode == SCHEDULED_TRACE && query->count == 0)
        status = trace_in_log(&reading);
    if (status == PST_OK)
        status = describe_found_records(&reading);
    batch_reader_free(&reading.reader);
    return status;
}
