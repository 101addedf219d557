#include "broker/core/log/repair/lost_start.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_manifest.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>

static bool may_lose_start(struct log *log)
{
    struct log_config config = log_config_of(log);

    return config.delete_expired && !config.compact && !config.cleanup_paused &&
           config.floor == LOG_FLOOR_NONE && !config.uploads && log->remote.start < 0;
}

int64_t log_lost_start_end(struct log *log)
{
    int64_t end_offset = -1;

    if (!log->had_damage || !may_lose_start(log))
        return -1;
    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = log_segment_index(log, log->start_offset);
         i < log->segment_count && log->segments[i]->missing; i++) {
        if (i + 1 == log->segment_count || log->segments[i]->size_bytes == UNKNOWN_SEGMENT_BYTES) {
            end_offset = -1; /* the segment that was active is gone too */
            break;
        }
        end_offset = log->segments[i + 1]->base_offset;
    }
    pthread_mutex_unlock(&log->state_lock);
    return end_offset;
}

bool log_skip_lost_start(struct log *log, int64_t limit)
{
    struct log_offsets before = log_offsets(log);
    int64_t start = min_i64(log_lost_start_end(log), min_i64(limit, before.high_watermark));

    if (start <= before.start)
        return false;
    log_dir_note_loss(log->dir, log->path, LOSS_START_MISSING, before.start, start,
                      clock_wall_ms(log->env.clock));
    /* If a full disk cannot store the new start, a restart finds the same files missing. */
    if (log_raise_start(log, start, &start) != PST_OK && log_offsets(log).start < start)
        return false;
    log_note_skipped_start(log, start);
    LOG_WARN("log.start.missing",
             "path=%s first_offset=%" PRId64 " end_offset=%" PRId64
             " reason=\"another program has removed the oldest segments\" effect=\"the log now starts after "
             "them\" help=\"to free space, lower the retention or use penstock records delete\"",
             log->path, before.start, start);
    return true;
}
