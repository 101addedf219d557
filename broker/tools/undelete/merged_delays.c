#include "broker/services/relay/progress.h"
#include "broker/tools/backup/history_records.h"
#include "broker/tools/undelete/topic_import.h"
#include "protocol/ops/scheduled/headers.h"

#include <inttypes.h>

/* ---- progress records ---- */

static enum pst_status note_last_progress(void *arg, uint8_t *bytes, const struct record_batch_info *batch,
                                          struct store_error *error)
{
    struct merged_delays *delays = arg;
    int64_t offsets[PROGRESS_OFFSETS_MAX];
    struct relay_progress progress = {.offsets = offsets};
    enum pst_status status = relay_progress_decode(bytes, batch, &progress);

    (void)error;
    if (status == PST_OK) {
        delays->own_floor = progress.floor;
        delays->doubtful_offset = progress.confirms_moves ? -1 : batch->base_offset;
    }
    return status == PST_NOT_FOUND ? PST_OK : status;
}

enum pst_status merged_delays_read(const struct topic_import *import, size_t source, int32_t partition,
                                   struct merged_delays *ret, struct store_error *error)
{
    struct merged_delays first = {0};
    enum pst_status status = PST_OK;

    *ret =
        (struct merged_delays){.shift = topic_import_shift(import, source, partition), .doubtful_offset = -1};
    if (source > 0 && partition < import->sources->topic->partition_count)
        status = history_read_batches(&import->sources->partitions[partition], 0, NULL, note_last_progress,
                                      &first, error);
    if (status == PST_OK)
        status = history_read_batches(&import->sources[source].partitions[partition], 0, NULL,
                                      note_last_progress, ret, error);
    ret->first_floor = first.own_floor;
    return status;
}

/* A progress record of the next source would confirm a doubtful batch, so that batch is withdrawn, and its
 * records wait again. */
enum pst_status merged_delays_rewrite(const struct merged_delays *delays, const uint8_t *bytes,
                                      const struct record_batch_info *batch,
                                      struct record_batch_builder *builder, struct str *ret)
{
    int64_t offsets[PROGRESS_OFFSETS_MAX];
    struct relay_progress progress = {.offsets = offsets};
    enum pst_status status = relay_progress_decode(bytes, batch, &progress);

    if (status != PST_OK)
        return status;
    if (batch->base_offset == delays->doubtful_offset)
        progress.count = 0;
    if (delays->shift > 0)
        progress.floor = delays->first_floor;
    for (uint32_t i = 0; i < progress.count; i++)
        progress.offsets[i] += delays->shift;
    status = relay_progress_encode(&progress, batch->max_timestamp_ms, builder, ret);
    if (status == PST_OK)
        record_batch_set_offsets((uint8_t *)(uintptr_t)ret->at, batch->base_offset, 0);
    return status;
}

/* ---- headers ---- */

static bool header_has_offset(struct str name)
{
    return schedule_header_names_offset(name) || str_equal_text(name, HEADER_MOVED_FROM) ||
           str_equal_text(name, HEADER_CANCEL_BELOW);
}

enum pst_status merged_delays_copy(const struct merged_delays *delays, const struct record *record,
                                   struct record_batch_builder *builder)
{
    static const char *const names[] = {[SCHEDULE_DELIVER] = HEADER_MOVED_FROM,
                                        [SCHEDULE_CANCEL] = HEADER_CANCEL,
                                        [SCHEDULE_RESCHEDULE] = HEADER_RESCHEDULE};
    struct record_header moved[2];
    struct header_changes changes = {header_has_offset, moved, 0};
    struct record_schedule schedule;
    char offset[48], below[24];

    (void)schedule_read(record->raw_headers, &schedule);
    if (schedule.offset >= 0) {
        if (schedule.action == SCHEDULE_DELIVER)
            snprintf(offset, sizeof offset, "%" PRId64 "/%" PRId64, schedule.offset + delays->shift,
                     schedule.moved_timestamp_ms);
        else
            snprintf(offset, sizeof offset, "%" PRId64, schedule.offset + delays->shift);
        moved[changes.added_count++] =
            (struct record_header){.key = str_of(names[schedule.action]), .value = str_of(offset)};
    }
    if (schedule.cancel_below != INT64_MAX) { /* 0 stands for a cancellation without an effect */
        snprintf(below, sizeof below, "%" PRId64,
                 schedule.cancel_below > 0 ? schedule.cancel_below + delays->shift : 0);
        moved[changes.added_count++] =
            (struct record_header){.key = STR_LITERAL(HEADER_CANCEL_BELOW), .value = str_of(below)};
    }
    return changes.added_count > 0 ? record_batch_builder_copy(builder, record, &changes)
                                   : record_batch_builder_keep(builder, record);
}
