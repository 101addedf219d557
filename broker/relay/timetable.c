#include "broker/relay/timetable.h"

#include "common/crc32c.h"
#include "common/minmax.h"
#include "protocol/schedule_headers.h"

#include <stdlib.h>

#define TIMETABLE_SLICE_BYTES (512u << 10)
#define FIRST_RANGE_OFFSETS   1024
#define RECORD_FRAME_BYTES    36 /* the most that a record has besides its key, value and headers */
#define FORGOTTEN_AT_ONCE     16384

enum pst_status timetable_open(struct timetable *table, const struct log_hold *log,
                               const struct file_ops *files, int64_t default_delay_ms)
{
    int64_t end = log->offsets.end;

    *table = (struct timetable){.default_delay_ms = default_delay_ms,
                                .load_end = end,
                                .last.offsets = calloc(PROGRESS_OFFSETS_MAX, sizeof(int64_t)),
                                .last_offset = -1,
                                .queue = due_queue_new(files, log->path),
                                .range_from = end,
                                .range_to = end,
                                .cursor = end};
    return table->queue == NULL || table->last.offsets == NULL ? PST_NOMEM : PST_OK;
}

void timetable_free(struct timetable *table)
{
    offset_set_free(&table->waiting);
    offset_set_free(&table->announced);
    due_queue_free(table->queue);
    free(table->last.offsets);
    *table = (struct timetable){0};
}

/* Opens a slice at `offset`, or at the log start if that is higher. */
static enum pst_status open_timetable_slice(int64_t log_start, struct batch_reader *reader, int64_t offset)
{
    reader->offset = max_i64(offset, log_start);
    reader->shows_expired = true;
    reader->value_max = STREAM_SMALL_VALUE_BYTES;
    return batch_reader_open(reader, TIMETABLE_SLICE_BYTES);
}

/* Call it at the end of a slice that was opened in this step. If it had no batch, none is left below its end.
 */
static void skip_missing_batches(struct batch_reader *reader)
{
    const struct log_fetch *fetch = &reader->read.fetch;
    int64_t end = min_i64(fetch->end_offset, reader->end_offset);

    if (reader->offset == fetch->offset && reader->offset < end)
        reader->offset = end;
}

/* ---- progress records ---- */

static enum pst_status replay_progress_record(struct timetable *table, const uint8_t *batch,
                                              const struct record_batch_info *info)
{
    enum pst_status status = relay_progress_decode(batch, info, &table->last);

    if (status != PST_OK)
        return status == PST_NOT_FOUND ? PST_OK : status;
    table->last_offset = info->base_offset;
    for (uint32_t i = 0; i < table->last.count && table->is_replaying; i++) {
        if (table->last.offsets[i] >= table->scanned &&
            !offset_set_add(&table->announced, table->last.offsets[i]))
            return PST_NOMEM;
    }
    return PST_OK;
}

static enum pst_status read_progress_slice(struct timetable *table, int64_t log_start,
                                           struct batch_reader *reader)
{
    enum pst_status status;
    const uint8_t *batch;

    reader->view = VIEW_END;
    reader->end_offset = table->range_to;
    status = open_timetable_slice(log_start, reader, table->cursor);
    while (status == PST_OK && (status = batch_reader_next(reader)) == PST_OK) {
        status = batch_reader_bytes(reader, &batch);
        if (status == PST_OK)
            status = replay_progress_record(table, batch, &reader->batch);
        reader->offset = reader->batch.last_offset + 1;
    }
    if (status == PST_EOF) {
        skip_missing_batches(reader);
        table->cursor = reader->offset;
    }
    batch_reader_free(reader);
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status timetable_load(struct timetable *table, int64_t log_start, struct batch_reader *reader,
                               bool *ret_is_done)
{
    *ret_is_done = table->is_replaying && table->cursor >= table->range_to;
    if (*ret_is_done)
        return PST_OK;
    if (table->cursor < table->range_to)
        return read_progress_slice(table, log_start, reader);
    if (table->last_offset < 0 && table->range_from > log_start) {
        int64_t length = table->load_end - table->range_from + FIRST_RANGE_OFFSETS;

        table->range_to = table->range_from;
        table->cursor = table->range_from = max_i64(table->range_to - length, log_start);
        return PST_OK;
    }
    table->is_replaying = true;
    table->cursor = table->scanned = max_i64(table->last.floor, log_start);
    table->range_to = table->last_offset + 1;
    return PST_OK;
}

/* ---- records ---- */

/* A header can be invalid only in a record from before the topic had a target. It counts as absent. */
static enum pst_status enter_record(struct timetable *table, const struct batch_reader *reader,
                                    const uint8_t *batch)
{
    const struct record *record = &reader->record;
    struct str encoded = reader->records.encoded;
    struct due_entry entry = {.offset = record->offset, .has_key = !str_is_null(record->key)};
    struct record_schedule schedule;

    if (offset_set_remove(&table->announced, record->offset))
        return PST_OK;
    schedule_read(record->raw_headers, &schedule);
    if (schedule.kind == SCHEDULE_CANCEL) {
        offset_set_remove(&table->waiting, schedule.number);
        return PST_OK;
    }
    if (schedule.kind == SCHEDULE_AT)
        entry.due_ms = schedule.number;
    else if (__builtin_add_overflow(
                 max_i64(record->timestamp_ms, 0),
                 schedule.kind == SCHEDULE_DELAY ? schedule.number : table->default_delay_ms, &entry.due_ms))
        entry.due_ms = INT64_MAX;
    if (str_is_null(encoded)) {
        entry.length = (uint32_t)(record_stream_content_bytes(&reader->records, record) + RECORD_FRAME_BYTES);
    } else {
        entry.position = (uint32_t)((const uint8_t *)encoded.at - batch);
        entry.length = (uint32_t)encoded.length;
        entry.crc = crc32c(0, encoded.at, encoded.length);
    }
    return offset_set_add(&table->waiting, record->offset) ? due_queue_add(table->queue, &entry) : PST_NOMEM;
}

enum pst_status timetable_scan(struct timetable *table, int64_t log_start, struct batch_reader *reader,
                               int64_t end_offset)
{
    bool opens = !batch_reader_has_more(reader) || reader->offset != table->scanned;
    enum pst_status status = PST_OK;
    const uint8_t *batch;

    reader->view = VIEW_LAST_STABLE;
    reader->end_offset = end_offset;
    if (opens) {
        status = open_timetable_slice(log_start, reader, table->scanned);
        table->scanned_bytes += reader->read.fetch.slice.length_bytes;
    }
    while (status == PST_OK && (status = batch_reader_committed_record(reader)) == PST_OK) {
        status = batch_reader_bytes(reader, &batch);
        if (status == PST_OK)
            status = enter_record(table, reader, batch);
        if (status == PST_OK)
            reader->offset = reader->record.offset + 1;
    }
    if (status == PST_EOF && opens)
        skip_missing_batches(reader);
    table->scanned = reader->offset;
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status timetable_first(struct timetable *table, int64_t log_start, const struct due_entry **ret)
{
    for (unsigned i = 0; i < FORGOTTEN_AT_ONCE; i++) {
        int64_t lowest = log_start > 0 ? offset_set_first(&table->waiting) : 0;

        if (lowest < log_start) {
            offset_set_remove(&table->waiting, lowest);
            continue;
        }
        *ret = due_queue_first(table->queue);
        if (*ret == NULL || offset_set_has(&table->waiting, (*ret)->offset))
            return PST_OK;
        if (due_queue_pop(table->queue) != PST_OK)
            return PST_IO;
    }
    return PST_AGAIN;
}
