#include "broker/core/log/lost_end.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/producer_reset.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/log_internal.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/record_batch.h"
#include "protocol/txn_marker.h"

#include <inttypes.h>
#include <stdlib.h>

/* The offsets on record can be a few seconds old, so the gap also covers what may have been appended since. A
 * busy log has high offsets, so that margin is as large as the offset, within these bounds. */
#define MARGIN_MIN_OFFSETS LOG_GAP_MIN_OFFSETS
#define MARGIN_MAX_OFFSETS INT64_C(100000000)
/* No log gets this far, so a higher offset comes from a damaged file. */
#define REACHED_OFFSET_MAX (INT64_MAX / 2)
#define REPORTED_TEXT      "reported\n"

/* ---- finding the loss ---- */

void log_note_reached(struct log *log, int64_t offset)
{
    if (!log->end.is_only_copy || offset <= log_reached_offset(log) || offset > REACHED_OFFSET_MAX)
        return;
    atomic_store(&log->end.reached_offset, offset);
    log_enter(log, LOG_SHORT);
}

enum pst_status log_mark_end_unknown(const struct file_ops *files, const char *path, bool is_reported)
{
    struct buf text;

    buf_init(&text, sizeof REPORTED_TEXT);
    if (is_reported)
        buf_append_str(&text, STR_LITERAL(REPORTED_TEXT));
    return text_file_save(files, path, UNKNOWN_END_FILE, &text);
}

static bool was_end_reported(const struct log *log)
{
    size_t length;
    char *text;

    if (text_file_load(log->path, UNKNOWN_END_FILE, sizeof REPORTED_TEXT, &text, &length, NULL) != PST_OK)
        return false;
    free(text);
    return length > 0;
}

/* Only a clean stop leaves the exact end in the checkpoints. Otherwise the last file alone shows it. */
static bool has_lost_track_of_end(const struct log *log, const struct log_opening *opening)
{
    if (opening->has_lost_folder)
        return !opening->clean || opening->high_watermark_checkpoint < 0;
    return !opening->clean && (log->end.has_lost_file || log->manifest.lost_end);
}

void log_check_end(struct log *log, const struct log_opening *opening, int64_t named_offset)
{
    struct end_state *end = &log->end;

    end->leader_epoch = opening->leader_epoch;
    end->topic_id = opening->topic_id;
    end->checked_offset = log->end_offset;
    end->has_lost_folder = opening->has_lost_folder;
    end->has_all_synced = opening->has_recovery_point && opening->recovery_point <= log->end_offset &&
                          !opening->has_lost_folder && !log->manifest.lost_end;
    end->has_lost_file = end->is_only_copy && opening->recovery_point > log->end_offset &&
                         (log_active(log)->size_bytes == 0 || (opening->clean && log->manifest.lost_end));
    if (opening->is_being_restored)
        return;
    /* The cleaner's checkpoint is left out. It is below the last segment anyway, unless it is stale. */
    log_note_reached(log, named_offset);
    log_note_reached(log, opening->recovery_point);
    log_note_reached(log, opening->high_watermark_checkpoint);
    log_note_reached(log, opening->log_start_checkpoint);
    /* The checkpoints may be gone with the folder, and then only the backup knows of its records. */
    if ((opening->has_lost_folder || end->is_unknown) && end->is_only_copy)
        log_enter(log, LOG_SHORT);
    if (log_is_short(log) && !end->is_unknown && has_lost_track_of_end(log, opening)) {
        end->is_unknown = true;
        /* If the disk refuses the file, this run still leaves the gap. */
        (void)!log_mark_end_unknown(log->env.files, log->path, false);
    }
}

void log_presume_new(struct log *log)
{
    log->end.has_lost_folder = false;
}

void log_note_lost_segments(struct log *log, struct log_opening *opening, int64_t last_offset)
{
    /* After a clean stop, the checkpoints say whether the last segment had any record. */
    int64_t reached = opening->clean || last_offset == INT64_MAX ? last_offset : last_offset + 1;

    log->manifest.lost_end = true;
    opening->manifest_end = reached;
    LOG_ERROR("log.end.missing", "path=%s reason=\"the segment at offset %" PRId64 " is missing\"", log->path,
              last_offset);
}

bool log_lost_last_segments(const struct log *log)
{
    return log->manifest.lost_end;
}

bool log_lost_last_file(const struct log *log)
{
    return log->end.has_lost_file;
}

bool log_is_short(const struct log *log)
{
    return log_is_in(log, LOG_SHORT);
}

int64_t log_reached_offset(const struct log *log)
{
    return max_i64(log->end.reached_offset, log->end_offset);
}

bool log_may_lack_synced(const struct log *log)
{
    return log_is_short(log) && !log->end.has_all_synced;
}

bool log_awaits_backup(const struct log *log)
{
    return log_is_short(log) && log->end.awaits_backup;
}

void log_await_backup(struct log *log)
{
    atomic_store(&log->end.awaits_backup, true);
}

/* ---- the gap ---- */

/* Returns a round number, so that an operator can tell a gap from a backlog. */
static int64_t offset_after_gap(int64_t reached)
{
    int64_t offset = reached + clamp_i64(reached, MARGIN_MIN_OFFSETS, MARGIN_MAX_OFFSETS);

    return (offset + MARGIN_MIN_OFFSETS - 1) / MARGIN_MIN_OFFSETS * MARGIN_MIN_OFFSETS;
}

/* A consumer moves only past batches that it receives, so the gap has to end with one. It is a commit marker
 * without a producer, because every client steps over markers, while KafkaJS stays in front of an empty
 * batch. Kafka's cleaner cannot rewrite a transactional batch without a producer, so it lacks that attribute.
 */
static void encode_gap_marker(int64_t offset, int32_t leader_epoch, int64_t now_ms, bool resets_producers,
                              uint8_t to[TXN_MARKER_BYTES])
{
    const struct txn_marker marker = {.producer_id = NO_PRODUCER_ID, .producer_epoch = -1, .commit = true};

    txn_marker_encode(&marker, now_ms, to);
    if (resets_producers)
        producer_reset_from_marker(to);
    store_be16(to + RECORD_BATCH_ATTRIBUTES_AT, RECORD_BATCH_CONTROL);
    store_be32(to + offsetof(struct record_batch_header, crc), record_batch_crc(to, TXN_MARKER_BYTES));
    record_batch_set_offsets(to, offset, leader_epoch);
}

bool log_is_gap_marker(const struct record_batch_info *batch)
{
    return batch->attributes == RECORD_BATCH_CONTROL && batch->producer_id == NO_PRODUCER_ID &&
           batch->size_bytes == TXN_MARKER_BYTES && (batch->base_offset + 1) % MARGIN_MIN_OFFSETS == 0;
}

bool log_ends_with_gap(const struct log *log)
{
    const struct segment *active = log_active(log);
    struct record_batch_info batch;

    return active->size_bytes == TXN_MARKER_BYTES &&
           segment_read_header(active, 0, active->size_bytes, true, &batch) == PST_OK &&
           log_is_gap_marker(&batch);
}

/* A handover syncs its reset record. A log that has lost synced records may have lost that one too, and then
 * knows the source's producers again. */
static bool may_lack_reset(struct log *log)
{
    return log_config_of(log).had_source && (log->end.is_unknown || !log->end.has_all_synced);
}

static enum pst_status append_gap_marker(struct log *log, int64_t offset)
{
    uint8_t marker[TXN_MARKER_BYTES];
    struct log_replicated append = {
        .bytes = marker, .size_bytes = sizeof marker, .leader_epoch = INT32_MAX, .is_internal = true};
    int32_t epoch = (int32_t)max_i64(max_i64(log_latest_epoch(log), log->end.leader_epoch), 0);

    encode_gap_marker(offset, epoch, clock_wall_ms(log->env.clock), may_lack_reset(log), marker);
    log_append_replicated(log, &append);
    return append_outcome_status(append.outcome);
}

static enum pst_status leave_gap(struct log *log)
{
    struct end_state *end = &log->end;
    int64_t lost_end_offset = end->reached_offset > log->end_offset ? end->reached_offset : -1;
    bool is_announced = lost_end_offset < 0 && was_end_reported(log); /* by a restore */
    enum pst_status status;

    /* A gap of more than 2^31 offsets takes two attempts, and the first one moves the log's end. */
    if (end->next_offset == 0) {
        bool has_no_record = end->has_lost_folder && log->size_bytes == 0;

        if (!is_announced &&
            log_dir_note_loss(log->dir, log->path, has_no_record ? LOSS_FOLDER_MISSING : LOSS_END_MISSING,
                              log->end_offset, lost_end_offset, clock_wall_ms(log->env.clock)) == PST_OFFLINE)
            return PST_OFFLINE;
        end->first_lost_offset = log->end_offset;
        end->next_offset = offset_after_gap(log_reached_offset(log));
    }
    status = append_gap_marker(log, end->next_offset - 1);
    if (status != PST_OK)
        return status;
    if (is_announced)
        LOG_INFO("log.end.restored", "path=%s first_offset=%" PRId64 " next_offset=%" PRId64, log->path,
                 end->first_lost_offset, end->next_offset);
    else
        LOG_ERROR("log.end.missing",
                  "path=%s first_offset=%" PRId64 " end_offset=%" PRId64 " next_offset=%" PRId64
                  " reason=\"the log has lost its newest records\" effect=\"it continues after a gap, which "
                  "consumers skip\" help=\"see the guide recovery.md\"",
                  log->path, end->first_lost_offset, lost_end_offset, end->next_offset);
    end->next_offset = 0;
    end->has_left_gap = true;
    return PST_OK;
}

void log_repeat_gap(struct log *log, int64_t next_offset)
{
    log->end.first_lost_offset = log->end_offset;
    log->end.next_offset = next_offset;
    log_note_reached(log, next_offset);
}

static bool needs_gap(const struct log *log)
{
    /* The source has the same records at the same offsets. */
    if (log_writer(log) == LOG_WRITER_SOURCE)
        return false;
    return log->end.reached_offset > log->end_offset || log->end.next_offset > 0 ||
           (log->end.is_unknown && log->end_offset > 0 && !log->end.has_left_gap);
}

enum pst_status log_settle_end(struct log *log)
{
    enum pst_status status = PST_OK;

    if (!log_is_short(log))
        return PST_OK;
    if (needs_gap(log))
        status = leave_gap(log);
    else if (log->end.has_lost_folder && log->end_offset == 0) /* nothing tells whether it had any record */
        (void)log_dir_note_loss(log->dir, log->path, LOSS_FOLDER_MISSING, 0, -1,
                                clock_wall_ms(log->env.clock));
    if (status == PST_OK)
        status = log_flush(log);
    if (status == PST_OK && log->end.is_unknown)
        status = text_file_remove(log->env.files, log->path, UNKNOWN_END_FILE);
    if (status == PST_OK) {
        atomic_store(&log->end.reached_offset, 0);
        log_leave(log, LOG_SHORT);
    }
    return status;
}
