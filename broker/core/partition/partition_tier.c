#include "broker/core/partition/partition_tier.h"

#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/manager/log_manager.h"
#include "common/minmax.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

/* Objects from before a compaction may hold values whose tombstones are gone, so a backup must not continue
 * them. */
bool partition_uploads_segments(struct partition *partition, const struct log_config *config)
{
    bool uploads = config->uploads && !config->copy_disabled;
    unsigned pin;
    struct log *log = uploads && !config->is_tiered ? partition_pin_log(partition, &pin) : NULL;

    if (log == NULL)
        return uploads;
    uploads = log_cleaned_offset(log) <= log_offsets(log).local_start;
    partition_unpin_log(partition, pin);
    return uploads;
}

/* A segment that has just been rolled may still wait for its sync. */
static enum pst_status take_synced_segment(struct log *log, int64_t offset, int32_t epoch,
                                           struct log_upload *ret)
{
    bool is_synced = log_offsets(log).recovery_point >= log_backlog(log, offset).active_offset;
    enum pst_status status = log_next_upload(log, offset, epoch, ret);

    if (status != PST_NOT_FOUND || is_synced || log_flush(log) != PST_OK)
        return status;
    log_upload_free(ret);
    return log_next_upload(log, offset, epoch, ret);
}

static void report_upload_damage(struct partition *partition, const struct log_upload *upload)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return;
    log_upload_report_damage(log, upload);
    partition_unpin_log(partition, pin);
}

enum pst_status partition_prepare_upload(struct partition *partition, int64_t offset, int64_t chunk_bytes,
                                         struct log_upload *ret)
{
    int32_t epoch = partition_leader_epoch(partition);
    bool can_upload = partition_is_led(partition) && !partition_is_stalled(partition);
    unsigned pin;
    struct log *log = can_upload ? partition_pin_log(partition, &pin) : NULL;
    enum pst_status status;

    *ret = (struct log_upload){0};
    if (log == NULL)
        return PST_NOT_FOUND;
    status = take_synced_segment(log, offset, epoch, ret);
    partition_unpin_log(partition, pin);
    if (status != PST_OK)
        return status;
    status = log_upload_verify(ret, chunk_bytes);
    if (partition_leader_epoch(partition) != epoch) /* the log may have been truncated meanwhile */
        return PST_NOT_FOUND;
    if (status == PST_CORRUPT)
        report_upload_damage(partition, ret);
    return status;
}

bool partition_upload_lags(struct partition *partition, int64_t offset)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool lags;

    if (log == NULL)
        return false;
    lags = log_upload_lags(log, offset);
    partition_unpin_log(partition, pin);
    return lags;
}

struct log_backlog partition_upload_backlog(struct partition *partition, int64_t offset)
{
    struct log_backlog backlog = {0};
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return backlog;
    backlog = log_backlog(log, offset);
    partition_unpin_log(partition, pin);
    return backlog;
}

bool partition_object_fits(struct partition *partition, const struct tier_object *object, bool compares_batch)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool fits;

    if (log == NULL)
        return false;
    fits = log_object_fits(log, object, compares_batch);
    partition_unpin_log(partition, pin);
    return fits;
}

bool partition_has_compacted_object(struct partition *partition, const struct tier_object *object)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool is_compacted;

    if (log == NULL)
        return false;
    is_compacted = log_has_compacted_object(log, object);
    partition_unpin_log(partition, pin);
    return is_compacted;
}

bool partition_has_bytes_of_object(struct partition *partition, const struct tier_object *object)
{
    unsigned pin;
    struct log *log = partition_is_stalled(partition) ? NULL : partition_pin_log(partition, &pin);
    bool has_bytes;

    if (log == NULL)
        return false;
    has_bytes = log_has_bytes_of_object(log, object);
    partition_unpin_log(partition, pin);
    return has_bytes;
}

void partition_set_tiered_end(struct partition *partition, const struct tier_object *last,
                              int64_t deletable_end)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return;
    if (last != NULL && log_object_fits(log, last, false)) {
        log_set_tiered_end(log, last->next_offset);
        log_set_deletable_end(log, deletable_end);
    }
    if (last == NULL || !log_object_fits(log, last, false)) { /* a truncation may have come in between */
        log_set_deletable_end(log, -1);
        log_set_tiered_end(log, -1);
    }
    partition_unpin_log(partition, pin);
}

int64_t partition_local_retention_end(struct partition *partition, int64_t limit)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    int64_t end;

    if (log == NULL)
        return -1;
    end = log_local_excess_end(log);
    partition_unpin_log(partition, pin);
    return min_i64(end, limit);
}

enum pst_status partition_capture(struct partition *partition, int64_t from_offset, uint64_t cut,
                                  struct log_capture *ret)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;

    *ret = (struct log_capture){0};
    if (log == NULL)
        return PST_OFFLINE;
    status = log_capture(log, from_offset, cut, ret);
    partition_unpin_log(partition, pin);
    return status;
}

int64_t partition_end_at_cut(struct partition *partition, uint64_t cut)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    int64_t end;

    if (log == NULL)
        return -1;
    end = log_end_at_cut(log, cut);
    partition_unpin_log(partition, pin);
    return end;
}

static int64_t offset_of_pinned_log(struct partition *partition, int64_t (*offset_of)(const struct log *log))
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    int64_t offset;

    if (log == NULL)
        return -1;
    offset = offset_of(log);
    partition_unpin_log(partition, pin);
    return offset;
}

int64_t partition_first_dirty(struct partition *partition)
{
    return offset_of_pinned_log(partition, log_first_dirty);
}

int64_t partition_cleaned_offset(struct partition *partition)
{
    return offset_of_pinned_log(partition, log_cleaned_offset);
}

enum pst_status partition_mark_unsaved(struct partition *partition, struct log_manager *logs,
                                       const struct file_ops *files, struct str content, bool syncs)
{
    const struct log *log = partition_log(partition);
    enum pst_status status;
    char path[PATH_MAX];
    int fd;

    if (log == NULL || log_is_offline(log) || partition_is_stalled(partition) ||
        log_manager_deletion_would_hang(logs, log))
        return PST_OFFLINE;
    if (syncs) {
        status = text_file_force(files, log_path(log), TRASH_UNSAVED_FILE, content);
    } else {
        snprintf(path, sizeof path, "%s/" TRASH_UNSAVED_FILE, log_path(log));
        fd = files->open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
        status = fd < 0 ? PST_IO : file_write_all(files, fd, content.at, content.length, 0);
        if (fd >= 0)
            files->close(fd);
    }
    if (status != PST_OK)
        return status;
    log_manager_mark_deleted(logs, log);
    return syncs ? file_sync_dir(files, log_path(log)) : PST_OK;
}

void partition_hold_history(struct partition *partition, bool is_held)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return;
    log_hold_history(log, is_held);
    partition_unpin_log(partition, pin);
}

enum pst_status partition_await_disk(struct partition *partition, int64_t offset)
{
    unsigned pin;
    struct log *log = partition_is_stalled(partition) ? NULL : partition_pin_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    status = log_await_disk(log, offset);
    partition_unpin_log(partition, pin);
    return status;
}
