#include "broker/services/relay/timetable.h"

#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/ops/scheduled/headers.h"

#include <inttypes.h>
#include <stdlib.h>

#define TIMETABLE_SLICE_BYTES (512u << 10)
#define FIRST_RANGE_OFFSETS   1024
#define RECORD_FRAME_BYTES    36 /* the most that a record has besides its key, value and headers */

enum pst_status timetable_open(struct timetable *table, const struct log_hold *log,
                               const struct file_ops *files, int64_t default_delay_ms)
{
    int64_t end = log->offsets.end;

    *table = (struct timetable){.default_delay_ms = default_delay_ms,
                                .load_end = end,
                                .last.offsets = calloc(PROGRESS_OFFSETS_MAX, sizeof(int64_t)),
                                .last_offset = -1,
                                .first_previewed_change = INT64_MAX,
                                .range_from = end,
                                .range_to = end,
                                .cursor = end};
    return table->last.offsets == NULL ? PST_NOMEM : waiting_records_open(&table->records, files, log->path);
}

void timetable_free(struct timetable *table)
{
    waiting_records_free(&table->records);
    offset_set_free(&table->announced);
    offset_set_free(&table->confirmed);
    offset_set_free(&table->unconfirmed);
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

/* Call it at the end of a slice that was opened in this step. If it had no batch, none is left below
 * its end. */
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
    struct offset_set *named = table->last.confirms_moves ? &table->confirmed : &table->announced;

    if (status != PST_OK)
        return status == PST_NOT_FOUND ? PST_OK : status;
    table->last_offset = info->base_offset;
    for (uint32_t i = 0; i < table->last.count && table->is_replaying; i++) {
        if (table->last.offsets[i] >= table->scanned && !offset_set_add(named, table->last.offsets[i]))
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

/* ---- changes ---- */

/* Returns PST_NOT_FOUND unless the record can still be changed. */
static enum pst_status find_changeable(struct timetable *table, const struct batch_reader *reader,
                                       struct str id, int64_t offset, struct waiting_row *ret)
{
    enum pst_status status = waiting_records_find(&table->records, id, offset, ret);

    work_step_add(reader->step, FILE_PAGE_BYTES);
    return status == PST_OK && offset_set_has(&table->records.leaving, ret->offset) ? PST_NOT_FOUND : status;
}

/* Returns NULL, or why the offset of a change was meant for another record. A change without a topic id is
 * from before the broker added one, and keeps the effect that it has had. */
static const char *find_wrong_offset(const struct batch_reader *reader, const struct record_schedule *change,
                                     const struct waiting_row *row)
{
    if (!str_is_null(change->id) || str_is_null(change->topic_id))
        return NULL;
    if (!schedule_is_of_topic(change, &reader->partition->topic_id))
        return "it was copied from another topic";
    if (!str_is_null(reader->record.key) && !waiting_row_has_key(row, reader->record.key))
        return "the record at its offset has another key";
    return NULL;
}

/* Cancels or reschedules a record. A new record with an id cancels the one that has had this id. */
static enum pst_status apply_change(struct timetable *table, const struct batch_reader *reader,
                                    const struct record_schedule *change)
{
    struct waiting_row row;
    enum pst_status status = find_changeable(table, reader, change->id, change->offset, &row);
    const char *wrong;

    if (change->action == SCHEDULE_RESCHEDULE)
        table->unsettled_end = max_i64(table->unsettled_end, reader->end_offset);
    if (status != PST_OK)
        return status == PST_NOT_FOUND ? PST_OK : status;
    wrong = find_wrong_offset(reader, change, &row);
    if (wrong != NULL)
        LOG_WARN("relay.change.ignored",
                 "topic=%s partition=%d offset=%" PRId64
                 " reason=\"%s\" effect=\"nothing is cancelled or rescheduled; name records by " HEADER_ID
                 "\"",
                 reader->partition->topic, reader->partition->index, reader->record.offset, wrong);
    else if (change->action == SCHEDULE_RESCHEDULE)
        status = waiting_records_reschedule(&table->records, row.offset,
                                            schedule_due_ms(change, reader->record.timestamp_ms, 0));
    else if (row.first_offset < change->cancel_below)
        waiting_records_remove(&table->records, row.offset);
    return status;
}

static bool changes_other_record(const struct record_schedule *schedule)
{
    return schedule->action != SCHEDULE_DELIVER || !str_is_null(schedule->id);
}

/* A moved record takes the place of its original. Returns PST_NOT_FOUND if that has changed, left or been
 * deleted since the relay read it. */
static enum pst_status replace_original(struct timetable *table, const struct batch_reader *reader,
                                        const struct due_entry *moved)
{
    bool is_confirmed = offset_set_remove(&table->confirmed, moved->offset);
    struct waiting_row row;
    enum pst_status status = find_changeable(table, reader, str_null(), moved->first_offset, &row);

    if (status != PST_OK)
        return status == PST_NOT_FOUND && is_confirmed ? PST_OK : status;
    if (!is_confirmed && (row.offset < reader->read.offsets.start || row.due_ms != moved->due_ms ||
                          row.has_default_delay != moved->has_default_delay))
        return PST_NOT_FOUND;
    waiting_records_remove(&table->records, row.offset);
    return is_confirmed || offset_set_add(&table->unconfirmed, moved->offset) ? PST_OK : PST_NOMEM;
}

/* ---- records ---- */

static enum pst_status locate_due_entry(struct batch_reader *reader, struct due_entry *entry)
{
    struct str encoded = reader->records.encoded;
    enum pst_status status;
    const uint8_t *batch;

    if (str_is_null(encoded)) {
        entry->length =
            (uint32_t)(record_stream_content_bytes(&reader->records, &reader->record) + RECORD_FRAME_BYTES);
        return PST_OK;
    }
    status = batch_reader_bytes(reader, &batch);
    if (status != PST_OK)
        return status;
    entry->position = (uint32_t)((const uint8_t *)encoded.at - batch);
    entry->length = (uint32_t)encoded.length;
    entry->crc = crc32c(0, encoded.at, encoded.length);
    return PST_OK;
}

/* A header can be invalid only in a record from before the topic had a target. It counts as absent. */
static enum pst_status enter_record(struct timetable *table, struct batch_reader *reader)
{
    const struct record *record = &reader->record;
    struct due_entry entry = {
        .offset = record->offset, .first_offset = record->offset, .has_key = !str_is_null(record->key)};
    bool is_delivered = offset_set_remove(&table->announced, record->offset) &&
                        !offset_set_has(&table->records.leaving, record->offset);
    enum pst_status status = PST_OK;
    struct record_schedule schedule;

    schedule_read(record->raw_headers, &schedule);
    entry.due_ms = schedule_due_ms(&schedule, record->timestamp_ms, table->default_delay_ms);
    entry.has_default_delay = schedule.time == SCHEDULE_DEFAULT;
    if (schedule_is_moved(&schedule, &reader->partition->topic_id)) {
        entry.first_offset = schedule.offset;
        status = replace_original(table, reader, &entry);
    } else if (changes_other_record(&schedule)) {
        status = apply_change(table, reader, &schedule);
    }
    if (status != PST_OK || is_delivered || schedule.action != SCHEDULE_DELIVER)
        return status == PST_NOT_FOUND ? PST_OK : status;
    status = locate_due_entry(reader, &entry);
    return status == PST_OK ? waiting_records_add(&table->records, &entry, record->key, schedule.id) : status;
}

static enum pst_status preview_record(struct timetable *table, struct batch_reader *reader)
{
    struct record_schedule schedule;

    if ((reader->batch.attributes & RECORD_BATCH_TRANSACTIONAL) != 0) {
        reader->offset = reader->batch.last_offset + 1;
        return PST_OK;
    }
    schedule_read(reader->record.raw_headers, &schedule);
    if (!changes_other_record(&schedule) || schedule_is_moved(&schedule, &reader->partition->topic_id))
        return PST_OK;
    table->first_previewed_change = min_i64(table->first_previewed_change, reader->record.offset);
    return apply_change(table, reader, &schedule);
}

/* Goes on with the reader's slice if it can, and raises *offset. */
static enum pst_status read_timetable_slice(struct timetable *table, int64_t log_start,
                                            struct batch_reader *reader, enum partition_view view,
                                            int64_t *offset)
{
    bool opens = !batch_reader_has_more(reader) || reader->offset != *offset || reader->view != view;
    enum pst_status status = PST_OK;

    reader->view = view;
    if (opens) {
        status = open_timetable_slice(log_start, reader, *offset);
        table->scanned_bytes += reader->read.fetch.slice.length_bytes;
    }
    while (status == PST_OK && (status = batch_reader_committed_record(reader)) == PST_OK) {
        status = view == VIEW_LAST_STABLE ? enter_record(table, reader) : preview_record(table, reader);
        if (status == PST_OK)
            reader->offset = max_i64(reader->offset, reader->record.offset + 1);
    }
    if (status == PST_EOF && opens)
        skip_missing_batches(reader);
    *offset = reader->offset;
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status timetable_scan(struct timetable *table, int64_t log_start, struct batch_reader *reader,
                               int64_t end_offset)
{
    /* The previewed changes may concern the records that are entered now. */
    table->previewed = min_i64(table->previewed, table->first_previewed_change);
    table->first_previewed_change = INT64_MAX;
    reader->end_offset = end_offset;
    return read_timetable_slice(table, log_start, reader, VIEW_LAST_STABLE, &table->scanned);
}

enum pst_status timetable_preview(struct timetable *table, int64_t log_start, struct batch_reader *reader,
                                  int64_t end_offset)
{
    table->previewed = max_i64(table->previewed, table->scanned);
    reader->end_offset = end_offset;
    return read_timetable_slice(table, log_start, reader, VIEW_HIGH_WATERMARK, &table->previewed);
}
