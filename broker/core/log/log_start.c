#include "broker/core/log/log_start.h"

#include "broker/core/log/busy_logs.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/remote_checkpoint.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <stdlib.h>

/* ---- raising the start ---- */

void log_advance_start(struct log *log, int64_t offset)
{
    pthread_mutex_lock(&log->state_lock);
    if (log->remote.start >= 0) /* first, so that no reader looks for deleted records in the store */
        atomic_store(&log->remote.start, offset);
    if (offset > log->start_offset)
        atomic_store(&log->start_offset, offset);
    if (log->high_watermark >= 0 && log->high_watermark < offset)
        atomic_store(&log->high_watermark, offset);
    atomic_store(&log->manifest.is_stale, true); /* it has the start if the checkpoint is damaged */
    log_mark_busy(log);
    /* The file is saved with the next epoch, or when the log is closed. */
    epoch_cache_truncate_from_start(log->epochs, offset);
    pthread_mutex_unlock(&log->state_lock);
}

void log_advance_local_start(struct log *log, int64_t offset)
{
    if (offset <= log->start_offset)
        return;
    atomic_store(&log->start_offset, offset);
    log_mark_busy(log); /* for the checkpoint */
}

/* Returns the number of segments below the new start that can go now. The caller holds append_lock. */
static unsigned count_deleted_segments(struct log *log, int64_t start)
{
    unsigned count = 0;

    /* A paused log keeps its files, and the move passes the new start on to the copy. */
    while (log_may(log, LOG_REWRITE) && count + 1 < log->segment_count &&
           log->segments[count + 1]->base_offset <= start)
        log_dir_note_deleted(log->dir, LOG_DELETED_ON_REQUEST, log->segments[count++]->size_bytes);
    return count;
}

/* A log without a manifest begins with its first file, so a deletion of whole segments needs no room. */
static bool has_no_file_below(struct log *log, int64_t offset)
{
    int64_t first_offset;

    pthread_mutex_lock(&log->state_lock);
    first_offset = log->segments[0]->base_offset;
    pthread_mutex_unlock(&log->state_lock);
    return first_offset >= offset && !log->manifest.exists && !log->has_leftover_segments &&
           log->remote.start < 0;
}

static enum pst_status store_start(struct log *log, int64_t offset)
{
    enum pst_status status;

    if (log->manifest.saved_start >= offset)
        return PST_OK;
    if (log_is_offline(log) || !log_may_finish(log, LOG_SAVE))
        return PST_OFFLINE;
    if (log_try_save_manifest(log))
        return PST_OK;
    if (log_is_offline(log))
        return PST_OFFLINE;
    status = has_no_file_below(log, offset) ? file_sync_dir(log->env.files, log->path) : PST_NOSPACE;
    if (status == PST_IO)
        log_fail(log, "deleting segments", status);
    return status;
}

enum pst_status log_store_start(struct log *log, int64_t offset)
{
    enum pst_status status = store_start(log, offset);

    if (status == PST_OK && offset > log->reported_start)
        atomic_store(&log->reported_start, offset);
    return status;
}

enum pst_status log_raise_start(struct log *log, int64_t offset, int64_t *ret_start)
{
    struct log_offsets offsets = log_offsets(log);
    enum pst_status status = PST_OK;
    struct segment **below = NULL;
    unsigned count = 0;
    bool must_store;

    if (offset == -1)
        offset = offsets.high_watermark;
    if (offset < 0 || offset > offsets.high_watermark)
        return PST_OUT_OF_RANGE;
    if (log_is_offline(log))
        return PST_OFFLINE;
    if (log_config_of(log).floor == LOG_FLOOR_MOVES) /* later records may be copies of those that go */
        status = log_flush(log);
    if (status != PST_OK)
        return status;
    pthread_mutex_lock(&log->files_lock);
    pthread_mutex_lock(&log->append_lock);
    if (offset > log_offsets(log).start && offset <= log->end_offset) {
        log_advance_start(log, offset);
        log->closed_end = -1;
        /* As in Kafka, an emptied active segment stays until it rolls, unless the disk needs its room. */
        if (offset == log->end_offset && log_may(log, LOG_REWRITE) && log_active(log)->size_bytes > 0 &&
            log_dir_lacks_room(log->dir, log_active(log)->size_bytes) && log_roll_for_cleanup(log) == PST_IO)
            status = PST_IO; /* after a lack of space, retention tries again */
        count = count_deleted_segments(log, offset);
        below = log_take_front(log, count);
    }
    /* A follower's sync delays the other partitions of its fetcher, so most followers leave it to
     * log_report_start. */
    must_store = log->role != LOG_FOLLOWER || log->config.flush_messages != INT64_MAX ||
                 log->config.floor == LOG_FLOOR_MOVES || log->remote.start >= 0;
    *ret_start = log_offsets(log).start;
    pthread_mutex_unlock(&log->append_lock);
    /* A new manifest keeps its room, so deletions that free no segment must leave the cleanup's share. */
    reserve_enter(log_dir_reserve(log->dir), below != NULL ? RESERVE_FOR_CLEANUP : RESERVE_FOR_PREPARATION);
    log_discard_front(log, below, count);
    if (must_store && status == PST_OK)
        status = log_store_start(log, min_i64(offset, *ret_start));
    else if (count > 0) /* the deletion of the segments has waited for the disk anyway */
        (void)!log_store_start(log, *ret_start);
    reserve_leave();
    pthread_mutex_unlock(&log->files_lock);
    return status;
}

/* ---- truncations ---- */

void log_lower_start(struct log *log, int64_t end_offset)
{
    atomic_store(&log->start_offset, min_i64(log->start_offset, end_offset));
    atomic_store(&log->remote.start, min_i64(log->remote.start, end_offset));
    atomic_store(&log->reported_start, min_i64(log->reported_start, end_offset));
}

void log_reset_start(struct log *log, int64_t offset, bool keeps_remote_part)
{
    if (log->remote.start >= 0 && !keeps_remote_part)
        atomic_store(&log->remote.start, offset);
    atomic_store(&log->start_offset, offset);
    atomic_store(&log->reported_start, log_offsets(log).start);
}

void log_adopt_remote_start(struct log *log, int64_t offset)
{
    log->remote.has_file = true;
    log->remote.file_crc = 0;
    atomic_store(&log->remote.start, offset);
}

/* ---- the separate start of a tiered log ---- */

enum pst_status log_save_remote_start(struct log *log)
{
    enum pst_status status;
    struct buf text;
    uint32_t crc;

    if (log->remote.start < 0)
        return PST_OK;
    pthread_mutex_lock(&log->state_lock);
    remote_checkpoint_encode(log->remote.start, log->start_offset, log->epochs, &text);
    pthread_mutex_unlock(&log->state_lock);
    crc = crc32c(0, buf_view(&text).at, text.length);
    status = text.status;
    if (status == PST_OK && (!log->remote.has_file || crc != log->remote.file_crc))
        status = text_file_force(log->env.files, log->path, REMOTE_CHECKPOINT_FILE, buf_view(&text));
    buf_free(&text);
    if (status == PST_OK) {
        log->remote.has_file = true;
        log->remote.file_crc = crc;
    }
    return status;
}

/* Without room for the checkpoint, the manifest alone holds the start until segments have been deleted. */
static void begin_remote_start(struct log *log)
{
    atomic_store(&log->remote.start, log->start_offset);
    if (!log_try_save_manifest(log) && !log->remote.has_file)
        atomic_store(&log->remote.start, -1);
}

static void end_remote_start(struct log *log)
{
    enum pst_status status;

    atomic_store(&log->remote.start, -1);
    log->remote.has_file = false;
    status = log_save_manifest(log);
    if (status == PST_OK)
        status = text_file_remove(log->env.files, log->path, REMOTE_CHECKPOINT_FILE);
    if (status != PST_OK)
        log_fail(log, "removing the remote checkpoint", status);
}

bool log_settle_remote_start(struct log *log, bool is_tiered)
{
    if (is_tiered && log->remote.start < 0 && log->size_bytes > 0)
        begin_remote_start(log);
    else if (!is_tiered && log->remote.start >= log->start_offset)
        end_remote_start(log);
    return log->remote.start >= 0 && !log_is_offline(log);
}

/* ---- opening ---- */

static bool has_all_epochs_of(const struct epoch_cache *epochs, const struct epoch_cache *remote)
{
    unsigned count = epoch_cache_count(remote);
    struct epoch_entry first, last;

    if (count == 0)
        return true;
    first = epoch_cache_entry(remote, 0);
    last = epoch_cache_entry(remote, count - 1);
    return epoch_cache_at(epochs, first.start_offset) == first.epoch &&
           epoch_cache_at(epochs, last.start_offset) == last.epoch;
}

static enum pst_status apply_remote_checkpoint(struct log *log, struct str text, bool *epochs_lost)
{
    struct epoch_cache *epochs = epoch_cache_new();
    int64_t start = -1;
    enum pst_status status = epochs == NULL ? PST_NOMEM : remote_checkpoint_parse(text, &start, epochs);

    if (status == PST_OK) {
        atomic_store(&log->remote.start, start);
        log->remote.file_crc = crc32c(0, text.at, text.length);
    }
    if (status != PST_OK || has_all_epochs_of(log->epochs, epochs)) {
        epoch_cache_free(epochs);
        return status;
    }
    epoch_cache_free(log->epochs);
    log->epochs = epochs;
    log->epochs_unsaved = true;
    *epochs_lost = true;
    return PST_OK;
}

static int64_t start_by_epochs(const struct log *log)
{
    return epoch_cache_count(log->epochs) > 0 ? epoch_cache_entry(log->epochs, 0).start_offset : 0;
}

enum pst_status log_load_remote_start(struct log *log, bool *epochs_lost)
{
    char *text = NULL;
    size_t length;
    enum pst_status status =
        text_file_load(log->path, REMOTE_CHECKPOINT_FILE, REMOTE_CHECKPOINT_BYTES_MAX, &text, &length, NULL);

    if (status == PST_OK)
        status = apply_remote_checkpoint(log, str_of_bytes(text, length), epochs_lost);
    free(text);
    log->remote.has_file = true;
    if (status != PST_CORRUPT)
        return status;
    LOG_WARN("log.remote.checkpoint.corrupt",
             "path=%s effect=\"the broker takes the log start from the manifest and the leader epochs\"",
             log->path);
    atomic_store(&log->remote.start, start_by_epochs(log));
    return PST_OK;
}

void log_assume_remote_start(struct log *log, int64_t checkpoint_offset, int64_t cleaned_offset)
{
    int64_t local_start = log->segment_count > 0 ? log->segments[0]->base_offset : checkpoint_offset;
    /* Compaction runs only without a remote part, and older objects may have values that it has removed. */
    bool was_compacted = log->config.compact && cleaned_offset > start_by_epochs(log);
    bool may_have_objects = log->config.uploads || (log->config.may_have_remote_part && !was_compacted);

    if (!may_have_objects || log->remote.start >= 0 || start_by_epochs(log) >= local_start)
        return;
    LOG_WARN("log.remote.checkpoint.missing",
             "path=%s effect=\"the broker takes the log start from the leader epochs and the store\"",
             log->path);
    atomic_store(&log->remote.start, start_by_epochs(log));
}

void log_load_manifest_start(struct log *log, const struct manifest *manifest)
{
    log->manifest.saved_start = manifest->has_remote_start ? manifest->remote_start : manifest->start_offset;
    if (manifest->has_remote_start && manifest->remote_start > log->remote.start)
        atomic_store(&log->remote.start, manifest->remote_start);
}

int64_t log_open_start(struct log *log, int64_t stored_local_start, int64_t end_offset)
{
    int64_t start = clamp_i64(stored_local_start, log->segments[0]->base_offset, end_offset);

    log->end.stored_start = log->remote.start >= 0 ? log->remote.start : stored_local_start;
    atomic_store(&log->remote.start, min_i64(log->remote.start, start));
    atomic_store(&log->start_offset, start);
    atomic_store(&log->reported_start, log_offsets(log).start);
    return start;
}

void log_regain_start(struct log *log)
{
    int64_t start;

    pthread_mutex_lock(&log->files_lock);
    pthread_mutex_lock(&log->append_lock);
    start = min_i64(log->end.stored_start, log->end_offset);
    if (start > log_offsets(log).start)
        log_advance_start(log, start);
    pthread_mutex_unlock(&log->append_lock);
    pthread_mutex_unlock(&log->files_lock);
}
