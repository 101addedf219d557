#include "broker/core/log/lost_end.h"

#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/log_internal.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Handles a log whose last files are gone. A replica fetches them again, and a copy of a running broker's
 * directory may just be older than its manifest; in both cases the log ends earlier. Otherwise a new segment
 * begins after the missing ones, so that their offsets are not used again. */
enum pst_status log_settle_lost_end(struct log *log, const struct log_opening *opening, int64_t last_offset)
{
    if (!log->env.replicated && (opening->clean || log->segment_count == 0)) {
        int64_t reached = max_i64(opening->recovery_point, opening->high_watermark_checkpoint);

        if (log->segment_count > 0)
            log_active(log)->sealed = true;
        return log_begin_empty(log, max_i64(reached, last_offset));
    }
    log->manifest.lost_end = true;
    LOG_ERROR("log.end.missing", "path=%s reason=\"the segment at offset %" PRId64 " is missing\"", log->path,
              last_offset);
    return PST_OK;
}

/* Returns the offset that a log without segments is known to have reached, or 0. The checkpoints alone prove
 * nothing, because they may describe a deleted topic of the same name. */
static int64_t end_without_segments(const struct log *log, const struct log_opening *opening,
                                    int64_t snapshot_offset)
{
    unsigned count = epoch_cache_count(log->epochs);
    int64_t end_offset = max_i64(snapshot_offset, opening->recovery_point);
    int64_t epoch_start;

    if (count == 0) /* a log that restarts clears its epochs before it removes its segments */
        return 0;
    epoch_start = epoch_cache_entry(log->epochs, count - 1).start_offset;
    if (opening->clean || epoch_start < end_offset || epoch_start == INT64_MAX)
        return end_offset;
    return epoch_start + 1; /* an epoch is saved with its first record */
}

/* A copy of a running broker can have a segment from before its first record, and a later checkpoint. A file
 * that was emptied after a crash is newer than the checkpoint. */
static bool is_older_than_checkpoint(const struct segment *segment)
{
    char folder[PATH_MAX], path[PATH_MAX + 64];
    struct stat file, checkpoint;

    if (realpath(segment->path, folder) == NULL ||
        stat(folder, &file) != 0) /* penstock recover opens links */
        return false;
    *strrchr(folder, '/') = '\0';
    snprintf(path, sizeof path, "%s/../" CHECKPOINT_RECOVERY_POINT_FILE, folder);
    return stat(path, &checkpoint) == 0 && file.st_mtime < checkpoint.st_mtime;
}

/* Likewise for an empty last segment. A power loss cannot take records below the recovery point. The epochs,
 * which are saved before that point moves, or a snapshot show that the checkpoint describes this log. */
static int64_t end_of_emptied(struct log *log, const struct log_opening *opening, int64_t snapshot_offset)
{
    const struct segment *last = log_active(log);
    bool has_snapshot = snapshot_offset > last->base_offset && snapshot_offset <= opening->recovery_point;

    if (last->size_bytes > 0 || opening->recovery_point <= last->base_offset)
        return 0;
    if (!has_snapshot &&
        (epoch_cache_count(log->epochs) == 0 || (!opening->clean && is_older_than_checkpoint(last))))
        return 0;
    return opening->recovery_point;
}

enum pst_status log_find_lost_active(struct log *log, struct log_opening *opening, int64_t snapshot_offset,
                                     int64_t *sealed_end)
{
    bool is_missing = log->segment_count == 0;
    int64_t base_offset =
        is_missing ? max_i64(opening->log_start_checkpoint, 0) : log_active(log)->base_offset;
    int64_t end_offset = is_missing ? end_without_segments(log, opening, snapshot_offset)
                                    : end_of_emptied(log, opening, snapshot_offset);
    unsigned index = is_missing ? 0 : log->segment_count - 1;
    enum pst_status status;

    if (log->env.replicated || end_offset <= base_offset)
        return PST_OK;
    end_offset = max_i64(end_offset, opening->high_watermark_checkpoint);
    if (!is_missing)
        log_active(log)->sealed = true;
    opening->recovery_point = end_offset;
    *sealed_end = end_offset;
    status = log_begin_empty(log, end_offset);
    if (status == PST_OK) /* the manifest will name the new segment */
        status = file_sync_dir(log->env.files, log->path);
    return status == PST_OK ? log_expect_gap(log, index, base_offset, false) : status;
}

bool log_lost_last_segments(const struct log *log)
{
    return log->manifest.lost_end;
}
