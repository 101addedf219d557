#include "broker/core/log/remote_start.h"

#include "broker/core/log/busy_logs.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/remote_checkpoint.h"
#include "common/crc32c.h"
#include "common/os/logger.h"

#include <stdlib.h>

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
