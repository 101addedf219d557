#include "broker/core/log/removed_active.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/log_tier.h"

#include <errno.h>
#include <unistd.h>

/* The caller holds files_lock, which keeps the segment's name. */
static bool is_active_removed(struct log *log)
{
    const struct segment *active;

    pthread_mutex_lock(&log->state_lock);
    active = log_active(log);
    pthread_mutex_unlock(&log->state_lock);
    return active->size_bytes > 0 && access(active->path, F_OK) != 0 && errno == ENOENT;
}

/* The seal of the removed segment then writes the other small files again. The caller holds files_lock. */
static enum pst_status create_folder_again(struct log *log)
{
    const struct file_ops *files = log->env.files;
    enum pst_status status = PST_OK;

    if (files->mkdir(log->path, 0755) != 0 && errno != EEXIST)
        return pst_status_of_errno(errno);
    if (!uuid_is_zero(&log->end.topic_id))
        status = partition_metadata_save(files, log->path, &log->end.topic_id);
    if (status == PST_OK && log->dir != NULL)
        status = file_sync_dir(files, log_dir_path(log->dir));
    log->remote.file_crc = 0;
    pthread_mutex_lock(&log->state_lock);
    log->epochs_unsaved = true;
    pthread_mutex_unlock(&log->state_lock);
    return status;
}

void log_replace_removed_active(struct log *log)
{
    int64_t end_offset = log->end_offset;
    enum pst_status status = PST_OK;
    bool is_removed;

    if (!log->end.is_only_copy || end_offset == log->end.checked_offset || !log_may(log, LOG_ROLL))
        return;
    pthread_mutex_lock(&log->files_lock);
    is_removed = is_active_removed(log);
    if (is_removed)
        status = create_folder_again(log);
    pthread_mutex_unlock(&log->files_lock);
    if (is_removed && status == PST_OK)
        status = log_roll_below(log, INT64_MAX);
    if (is_removed && status == PST_OK)
        log_check_files(log);
    if (status == PST_OK)
        log->end.checked_offset = end_offset;
    else if (status != PST_NOSPACE && status != PST_NOMEM && status != PST_AGAIN && status != PST_OFFLINE)
        log_fail(log, "replacing a removed segment", status);
}
