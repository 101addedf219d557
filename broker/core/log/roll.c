/* Rolls to a new segment. A syncer then seals the old one: it trims the file to its last batch, syncs it,
 * and writes the indexes and the producer snapshot. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/writeback_queue.h"
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"

#include <limits.h>
#include <stdlib.h>

struct seal_job {
    struct worker_job job;
    struct list link; /* in log.seals */
    bool cancelled;   /* state_lock */
    bool before_gap;  /* the next segment begins above the end of this one */
    struct log *log;
    struct segment *segment;
    struct window *window;
    struct writeback_entry after_writeback;
    int64_t backlog_bytes;
    int64_t snapshot_offset;
    struct buf snapshot;
};

/* Records that the segment before `next_offset` is trimmed and synced, with its indexes. Seals run in
 * order. */
static void note_sealed(struct log *log, int64_t next_offset)
{
    const struct segment *next;

    pthread_mutex_lock(&log->state_lock);
    next = log->segments[log_segment_index(log, next_offset)];
    atomic_store(&log->unsealed_from, next->sealed ? next->base_offset : INT64_MAX);
    pthread_mutex_unlock(&log->state_lock);
}

/* Writes the sealed segment's indexes and the producer snapshot at the start of the next segment. A
 * segment that was deleted or compacted meanwhile needs no indexes. */
static enum pst_status write_seal_files(struct log *log, const struct seal_job *job)
{
    struct segment *segment = job->segment, *next;
    enum pst_status status = PST_OK;
    bool saved;

    pthread_mutex_lock(&log->files_lock);
    /* If the first append after a start rolled the segment, its indexes are saved and may be unloaded. */
    pthread_mutex_lock(&log->state_lock);
    saved = segment->indexes_saved;
    next = log->segments[log_segment_index(log, job->snapshot_offset)];
    segment_ref(next);
    pthread_mutex_unlock(&log->state_lock);
    if (!segment->replaced && !saved)
        status = segment_write_indexes(segment);
    if (!segment->replaced && status == PST_OK) {
        pthread_mutex_lock(&log->state_lock);
        segment->indexes_saved = true;
        segment_cache_indexes(segment, &log->indexes);
        pthread_mutex_unlock(&log->state_lock);
    }
    if (next->base_offset == job->snapshot_offset && status == PST_OK)
        status = producer_snapshot_write(log->env.files, log->path, job->snapshot_offset,
                                         buf_view(&job->snapshot));
    segment->is_measured = false;
    next->is_measured = false;
    segment_unref(next);
    pthread_mutex_unlock(&log->files_lock);
    return status;
}

static void end_seal(struct seal_job *seal_job)
{
    struct log *log = seal_job->log;

    if (seal_job->before_gap)
        log_leave(log, LOG_SEALING_GAP);
    segment_unref(seal_job->segment);
    if (seal_job->backlog_bytes > 0)
        disk_backlog_add(log_dir_backlog(log->dir), -seal_job->backlog_bytes);
    if (open_files_full())
        log_close_files(log);
    buf_free(&seal_job->snapshot);
    free(seal_job);
    log_job_ended(log);
}

void log_cancel_seals(struct log *log, int64_t end)
{
    LIST_FOR_EACH (link, &log->seals) {
        struct seal_job *seal_job = CONTAINER_OF(link, struct seal_job, link);

        seal_job->cancelled |= seal_job->snapshot_offset > end;
    }
}

static bool take_seal(struct log *log, struct seal_job *seal_job)
{
    bool wanted;

    pthread_mutex_lock(&log->state_lock);
    list_remove(&seal_job->link);
    wanted = !seal_job->cancelled;
    pthread_mutex_unlock(&log->state_lock);
    return wanted;
}

/* A deleted segment needs no sync. The backup or an operator may still read its file, however, and
 * would report the zeros after the last batch as damage. A failure here only causes that report. */
static void trim_deleted_segment(struct segment *segment)
{
    if (segment_ready(segment) == PST_OK)
        (void)!segment_trim_unsynced(segment, segment->size_bytes);
}

/* Whether retention or DeleteRecords has taken the segment's file out of the log's folder. */
static bool is_segment_deleted(struct log *log, const struct segment *segment)
{
    bool is_deleted;

    pthread_mutex_lock(&log->files_lock);
    pthread_mutex_lock(&log->state_lock);
    is_deleted = segment->base_offset < log->segments[0]->base_offset && !log->has_leftover_segments &&
                 !log_is_offline(log);
    pthread_mutex_unlock(&log->state_lock);
    pthread_mutex_unlock(&log->files_lock);
    return is_deleted;
}

/* Writeback skips a deleted segment, so a sync of it would occupy a syncer for the whole file. The seal makes
 * the deletion durable instead, so that a power loss cannot bring back a torn file. */
static enum pst_status sync_rolled_segment(struct log *log, struct segment *segment)
{
    enum pst_status status;

    if (is_segment_deleted(log, segment)) {
        trim_deleted_segment(segment);
        return file_sync_dir(log->env.files, log->path);
    }
    status = segment_trim(segment);
    return status == PST_OK && log->env.files->fdatasync(segment->fd) != 0 ? PST_IO : status;
}

/* Trims and syncs the rolled segment, then writes its indexes and the snapshot. Afterwards recovery begins
 * with the next segment. Runs on a syncer. */
static void seal(struct worker_job *job)
{
    struct seal_job *seal_job = CONTAINER_OF(job, struct seal_job, job);
    struct log *log = seal_job->log;
    enum pst_status status;
    bool is_wanted;

    pthread_mutex_lock(&log->seal_lock);
    /* After a truncation the segment is active again, or has another seal job. */
    is_wanted = take_seal(log, seal_job);
    if (is_wanted && log_is_in(log, LOG_DELETED)) {
        trim_deleted_segment(seal_job->segment);
        is_wanted = false;
    }
    if (!is_wanted) {
        pthread_mutex_unlock(&log->seal_lock);
        end_seal(seal_job);
        return;
    }
    ASSERT(log_may_finish(log, LOG_SAVE));
    status = sync_rolled_segment(log, seal_job->segment);
    if (status == PST_OK)
        status = write_seal_files(log, seal_job);
    if (status == PST_OK && seal_job->before_gap)
        atomic_store(&log->unsealed_gap_end, 0);
    if (status == PST_NOSPACE || status == PST_NOMEM) { /* the missing files are rebuilt from the log */
        LOG_WARN("log.seal.failed", "path=%s reason=\"%s\"", log->path, pst_status_text(status));
        status = file_sync_dir(log->env.files, log->path);
    }
    if (status == PST_OK) /* Any earlier, recovery would trust the incomplete indexes of the last shutdown. */
        note_sealed(log, seal_job->snapshot_offset);
    else if (status != PST_NOMEM && !log_is_in(log, LOG_DELETED))
        log_fail(log, "sealing a segment", status);
    pthread_mutex_unlock(&log->seal_lock);
    if (status == PST_OK) {
        log_flush_sealed(log, seal_job->snapshot_offset);
        atomic_store(&log->manifest.is_stale, true);
        log_refresh_manifest(log);
    }
    end_seal(seal_job);
}

/* Runs on a worker after the window's other jobs, which could otherwise extend the trimmed file again. */
static void close_window_and_seal(struct worker_job *job)
{
    struct seal_job *seal_job = CONTAINER_OF(job, struct seal_job, job);

    window_close(seal_job->window);
    job->run = seal;
    writeback_queue_seal(seal_job->log, &seal_job->after_writeback, job);
}

enum pst_status log_roll(struct log *log)
{
    enum pst_status status = log_permit(log, LOG_ROLL);

    return status == PST_OK ? log_roll_at(log, log->end_offset, 0) : status;
}

enum pst_status log_roll_for_cleanup(struct log *log)
{
    enum pst_status status;

    reserve_enter(log_dir_reserve(log->dir), RESERVE_FOR_CLEANUP);
    status = log_roll(log);
    reserve_leave();
    if (status == PST_NOSPACE)
        LOG_WARN("log.roll.failed", "path=%s reason=\"%s\"", log->path, pst_status_text(status));
    return status;
}

enum pst_status log_roll_at(struct log *log, int64_t base_offset, int64_t next_bytes)
{
    struct segment *old = log_active(log);
    struct seal_job *job = calloc(1, sizeof *job);
    struct segment *segment = NULL;
    enum pst_status status = PST_NOMEM;

    ASSERT(log_may_finish(log, LOG_SAVE));
    if (job == NULL)
        return PST_NOMEM;
    buf_init(&job->snapshot, PRODUCER_SNAPSHOT_BYTES_MAX);
    status = producer_snapshot_encode(log->producers, &job->snapshot);
    if (status == PST_OK)
        status = segment_open(log->env.files, log->path, base_offset, true, clock_wall_ms(log->env.clock),
                              &segment);
    if (status != PST_OK)
        goto fail;
    writeback_start(log);
    log->closed_end = -1;
    job->snapshot_offset = base_offset;
    job->before_gap = base_offset > log->end_offset;
    pthread_mutex_lock(&log->state_lock);
    status = log_add_segment(log, segment);
    if (status == PST_OK) {
        atomic_store(&log->end_offset, base_offset);
        old->sealed = true;
        if (log->unsealed_from == INT64_MAX)
            atomic_store(&log->unsealed_from, old->base_offset);
        list_push_back(&log->seals, &job->link);
        if (ASSERTIONS_ENABLED)
            log_assert_segments(log);
    }
    pthread_mutex_unlock(&log->state_lock);
    if (status != PST_OK)
        goto fail;
    if (job->before_gap) {
        log_enter(log, LOG_SEALING_GAP);
        atomic_store(&log->unsealed_gap_end, base_offset);
    }
    job->job = (struct worker_job){.run = close_window_and_seal,
                                   .ordering_key = log->ordering_key,
                                   .held_while = log_dir_stalled_flag(log->dir)};
    job->log = log;
    job->segment = old;
    job->backlog_bytes = writeback_count_seal(log, old, next_bytes);
    job->window = window_take(log);
    segment_ref(old);
    pthread_mutex_lock(&log->flush_lock);
    log->dir_dirty = true;
    pthread_mutex_unlock(&log->flush_lock);
    log_job_started(log);
    workers_submit(log->env.workers, &job->job);
    return PST_OK;

fail:
    segment_unref(segment);
    buf_free(&job->snapshot);
    free(job);
    return status;
}

/* Replayed records may all be older than the lag. This interval keeps each from getting its own segment. */
#define OVERDUE_ROLLS_APART_MS 60000

/* The caller holds append_lock. */
static bool is_overdue(const struct log *log, bool needs_space)
{
    const struct segment *active = log_active(log);
    int64_t now_ms = clock_wall_ms(log->env.clock);
    int64_t lag_ms = log->config.max_compaction_lag_ms;

    if (needs_space && active->size_bytes >= LOG_CLEANUP_BYTES_MIN)
        return log->config.compact && !log->config.cleanup_paused;
    return log->config.compact && lag_ms > 0 && active->size_bytes > 0 && active->first_timestamp_ms >= 0 &&
           now_ms - active->first_timestamp_ms > lag_ms &&
           now_ms - active->created_ms >= min_i64(lag_ms, OVERDUE_ROLLS_APART_MS);
}

void log_roll_overdue(struct log *log, bool needs_space)
{
    enum pst_status status = PST_OK;

    if (!log_may(log, LOG_ROLL))
        return;
    pthread_mutex_lock(&log->append_lock);
    if (is_overdue(log, needs_space)) {
        reserve_enter(log_dir_reserve(log->dir), RESERVE_FOR_PREPARATION);
        status = log_roll(log);
        reserve_leave();
    }
    pthread_mutex_unlock(&log->append_lock);
    if (status == PST_IO)
        log_fail(log, "rolling a segment", status);
}
