#include "broker/relay/timetable.h"

#include "broker/log/damage.h"
#include "common/crc32c.h"
#include "protocol/schedule_headers.h"

#include <stdlib.h>

#define FIRST_RANGE_OFFSETS 1024
#define RECORD_FRAME_BYTES  36 /* the most that a record has besides its key, value and headers */
#define FORGOTTEN_AT_ONCE   16384

enum pst_status timetable_open(struct timetable *table, struct log *log, const struct file_ops *files,
                               int64_t default_delay_ms)
{
    int64_t end = log_offsets(log).end;

    *table = (struct timetable){.default_delay_ms = default_delay_ms,
                                .load_end = end,
                                .last.offsets = calloc(PROGRESS_OFFSETS_MAX, sizeof(int64_t)),
                                .last_offset = -1,
                                .queue = due_queue_new(files, log_path(log)),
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

/* Reads from *offset, which it first raises to the log start. Sets it to `end_offset` if there is no batch.
 */
static enum pst_status read_timetable_chunk(struct log *log, int64_t *offset, int64_t end_offset,
                                            bool names_aborted, struct relay_chunk *chunk)
{
    int64_t start = log_offsets(log).start;
    struct log_fetch fetch = {.offset = *offset > start ? *offset : start,
                              .end_offset = end_offset,
                              .length_max = CHUNK_BYTES,
                              .first_whole = true,
                              .names_aborted = names_aborted};
    enum pst_status status = relay_fetch(log, &fetch);

    if (status != PST_OK)
        return status;
    *offset = fetch.slice.length_bytes == 0 && fetch.offset < end_offset ? end_offset : fetch.offset;
    return relay_chunk_take(chunk, &fetch);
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

static enum pst_status read_progress_chunk(struct timetable *table, struct log *log,
                                           struct relay_chunk *chunk)
{
    enum pst_status status = read_timetable_chunk(log, &table->cursor, table->load_end, false, chunk);
    struct str rest = buf_view(&chunk->bytes);
    struct record_batch_info info;
    const uint8_t *batch;

    while (status == PST_OK && table->cursor < table->range_to &&
           (status = relay_next_batch(&rest, &batch, &info)) == PST_OK) {
        status = replay_progress_record(table, batch, &info);
        table->cursor = info.last_offset + 1;
    }
    if (status == PST_CORRUPT)
        log_report_damage(log, table->cursor, false);
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status timetable_load(struct timetable *table, struct log *log, struct relay_chunk *chunk,
                               bool *ret_is_done)
{
    int64_t start = log_offsets(log).start;

    *ret_is_done = table->is_replaying && table->cursor >= table->range_to;
    if (*ret_is_done)
        return PST_OK;
    if (table->cursor < table->range_to)
        return read_progress_chunk(table, log, chunk);
    if (table->last_offset < 0 && table->range_from > start) {
        int64_t length = table->load_end - table->range_from + FIRST_RANGE_OFFSETS;

        table->range_to = table->range_from;
        table->cursor = table->range_from =
            table->range_to - start > length ? table->range_to - length : start;
        return PST_OK;
    }
    table->is_replaying = true;
    table->cursor = table->scanned = table->last.floor > start ? table->last.floor : start;
    table->range_to = table->last_offset + 1;
    return PST_OK;
}

/* ---- records ---- */

/* A header can be invalid only in a record from before the topic had a target. It counts as absent. */
static enum pst_status enter_record(void *arg, const struct relay_record *found)
{
    struct timetable *table = arg;
    const struct record *record = &found->record;
    struct due_entry entry = {
        .offset = record->offset, .position = found->position, .has_key = !str_is_null(record->key)};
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
                 record->timestamp_ms < 0 ? 0 : record->timestamp_ms,
                 schedule.kind == SCHEDULE_DELAY ? schedule.number : table->default_delay_ms, &entry.due_ms))
        entry.due_ms = INT64_MAX;
    entry.length = (uint32_t)(found->position > 0 ? found->bytes.length
                                                  : record->key.length + record->value.length +
                                                        record->raw_headers.length + RECORD_FRAME_BYTES);
    if (found->position > 0)
        entry.crc = crc32c(0, found->bytes.at, found->bytes.length);
    return offset_set_add(&table->waiting, record->offset) ? due_queue_add(table->queue, &entry) : PST_NOMEM;
}

enum pst_status timetable_scan(struct timetable *table, struct log *log, struct relay_chunk *chunk,
                               int64_t end_offset)
{
    enum pst_status status = read_timetable_chunk(log, &table->scanned, end_offset, true, chunk);

    if (status != PST_OK)
        return status;
    table->scanned_bytes += (int64_t)chunk->bytes.length;
    status = relay_chunk_walk(chunk, &table->scanned, enter_record, table);
    if (status == PST_CORRUPT)
        log_report_damage(log, table->scanned, false);
    return status;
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
