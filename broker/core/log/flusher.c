/* Group commit: one flush of a log runs at a time, and completes every waiter whose offset it covers. That is
 * a round of the directory's journal (journal.h) if the log has a ticket, and otherwise the log's own
 * fdatasync. The logs that sync themselves do so at the same time, so the kernel merges their commits and
 * disk flushes.
 *
 * While the acknowledgement of a batch waits for a sync, log_offsets hides that batch and all later ones. A
 * reader would otherwise pass offsets that a power loss can still give to other records. */
#include "broker/core/log/flusher.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/sync_batch.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/writeback_queue.h"
#include "common/minmax.h"
#include "common/os/folder.h"
#include "common/os/mail_batch.h"
#include "common/os/parallel.h"

#include <errno.h>
#include <stdlib.h>

/* In unflushed_since_ms: a sync lacked memory or a descriptor, and the next tick repeats it. */
#define SYNC_IS_OVERDUE (-1)

/* Unsynced segments may have been deleted. If a power loss brought one back torn, recovery would end the log
 * there. So later records count as synced only after the deletion has ended, and the folder is synced. */
static enum pst_status await_deletion(struct log *log)
{
    if (log->is_deleting_front) {
        pthread_mutex_lock(&log->files_lock);
        pthread_mutex_unlock(&log->files_lock);
    }
    return log_is_offline(log) ? PST_OFFLINE : PST_OK;
}

static enum pst_status sync_log_folder(const struct log *log)
{
    enum pst_status status = file_sync_dir(log->env.files, log->path);

    return status == PST_OK || status == PST_NOMEM ? status : PST_IO;
}

/* Syncs the segments between the recovery point and `end`. A sync error is final (invariant 6). */
static enum pst_status sync_segments(struct log *log, int64_t end, bool sync_dir)
{
    int64_t from = log->recovery_point;
    struct segment **segments;
    unsigned count = 0;
    enum pst_status status = PST_OK;
    bool skips_deleted;

    pthread_mutex_lock(&log->state_lock);
    skips_deleted = from < log->segments[0]->base_offset;
    segments = malloc(log->segment_count * sizeof(struct segment *));
    for (unsigned i = segments == NULL ? log->segment_count : log_segment_index(log, from);
         i < log->segment_count; i++) {
        if (log->segments[i]->base_offset >= end)
            break;
        segments[count] = log->segments[i];
        segment_ref(segments[count++]);
    }
    pthread_mutex_unlock(&log->state_lock);
    if (segments == NULL)
        return PST_NOMEM;
    for (unsigned i = 0; i < count; i++) {
        int fd = segments[i]->fd; /* a closed segment was synced before it was closed */

        if (status == PST_OK && fd >= 0 && log->env.files->fdatasync(fd) != 0)
            status = PST_IO; /* whatever errno is: the kernel may have marked the pages clean */
        if (status == PST_OK && txn_index_flush(segments[i]->txns) != PST_OK)
            status = PST_IO;
        segment_unref(segments[i]);
    }
    free(segments);
    if (status == PST_OK && skips_deleted)
        status = await_deletion(log);
    return status == PST_OK && (sync_dir || skips_deleted) ? sync_log_folder(log) : status;
}

/* Returns false if the file has all epochs. Otherwise the caller saves the text, or calls
 * keep_epochs_unsaved. */
static bool take_unsaved_epochs(struct log *log, struct buf *ret_text)
{
    bool unsaved;

    pthread_mutex_lock(&log->state_lock);
    unsaved = log->epochs_unsaved;
    log->epochs_unsaved = false;
    if (unsaved)
        epoch_cache_encode(log->epochs, ret_text);
    pthread_mutex_unlock(&log->state_lock);
    return unsaved;
}

static void keep_epochs_unsaved(struct log *log)
{
    pthread_mutex_lock(&log->state_lock);
    log->epochs_unsaved = true;
    pthread_mutex_unlock(&log->state_lock);
}

enum pst_status log_save_epochs(struct log *log)
{
    enum pst_status status;
    struct buf text;

    if (!take_unsaved_epochs(log, &text))
        return PST_OK;
    status = text_file_save(log->env.files, log->path, EPOCH_CACHE_FILE, &text);
    if (status != PST_OK)
        keep_epochs_unsaved(log);
    return status;
}

enum ticket_sync_step { SYNC_SEGMENTS, SYNC_FOLDER, SYNC_FIRST_EPOCHS, SYNC_STEP_COUNT };

struct ticket_sync {
    struct log *log;
    int64_t end;
    struct buf epochs;
    enum pst_status results[SYNC_STEP_COUNT];
};

static void run_ticket_sync_step(void *arg, unsigned step)
{
    struct ticket_sync *sync = arg;
    struct log *log = sync->log;

    if (step == SYNC_SEGMENTS)
        sync->results[step] = sync_segments(log, sync->end, false);
    else if (step == SYNC_FOLDER)
        sync->results[step] = sync_log_folder(log);
    else
        sync->results[step] = text_file_prepare(log->env.files, log->path, EPOCH_CACHE_FILE, &sync->epochs);
}

/* A producer waits for the sync that brings a ticket, so the segments and the folder are synced at the same
 * time, and with them the log's first epoch file. That file's name needs no sync before the ticket goes,
 * because recovery rebuilds a missing file from the batches. It could not tell that a file is outdated. */
static enum pst_status sync_for_ticket(struct log *log, int64_t end)
{
    struct ticket_sync sync = {.log = log, .end = end};
    bool has_first_epochs = text_file_find(log->path, EPOCH_CACHE_FILE) == PST_NOT_FOUND &&
                            take_unsaved_epochs(log, &sync.epochs);
    enum pst_status status;
    char path[PATH_BYTES];

    parallel_run(log->env.syncers, has_first_epochs ? SYNC_STEP_COUNT : SYNC_FIRST_EPOCHS,
                 run_ticket_sync_step, &sync);
    status = sync.results[SYNC_SEGMENTS];
    if (status == PST_OK || sync.results[SYNC_FOLDER] == PST_IO) /* PST_NOMEM must not hide an error */
        status = sync.results[SYNC_FOLDER];
    if (has_first_epochs &&
        (status != PST_OK || sync.results[SYNC_FIRST_EPOCHS] != PST_OK ||
         file_rename_replacement(log->env.files, path_join(path, log->path, EPOCH_CACHE_FILE)) != PST_OK))
        keep_epochs_unsaved(log); /* raise_recovery_point tries again, and reports an error */
    return status;
}

/* Everything below `end` is synced. The caller holds sync_lock. */
static enum pst_status raise_recovery_point(struct log *log, int64_t end)
{
    enum pst_status status;

    if (end <= log->recovery_point)
        return PST_OK;
    status = log_save_epochs(log);
    if (status == PST_OK)
        atomic_store(&log->recovery_point, end);
    if (status != PST_IO)
        return PST_OK; /* The epoch file could not be saved, so recovery begins further back. */
    log_fail(log, "saving leader epochs", status);
    return PST_OFFLINE;
}

/* The caller holds sync_lock. */
static enum pst_status sync_locked(struct log *log, int64_t end, bool has_new_ticket)
{
    enum pst_status status;
    int64_t began_us;
    bool sync_dir;

    if (log_is_offline(log))
        return PST_OFFLINE;
    pthread_mutex_lock(&log->flush_lock);
    sync_dir = log->dir_dirty || has_new_ticket;
    log->dir_dirty = false;
    pthread_mutex_unlock(&log->flush_lock);
    began_us = clock_monotonic_us(log->env.clock);
    status = has_new_ticket ? sync_for_ticket(log, end) : sync_segments(log, end, sync_dir);
    if (log->dir != NULL)
        log_dir_note_sync(log->dir, clock_monotonic_us(log->env.clock) - began_us);
    if (status == PST_NOMEM) {
        pthread_mutex_lock(&log->flush_lock);
        log->dir_dirty |= sync_dir;
        pthread_mutex_unlock(&log->flush_lock);
        atomic_store(&log->unflushed_since_ms, SYNC_IS_OVERDUE);
        return status;
    }
    if (status != PST_OK) {
        log_fail(log, "fdatasync", status);
        return PST_OFFLINE;
    }
    return raise_recovery_point(log, end);
}

/* Shows readers what is durable below `end`. A round and the log's own sync can end in either order. Returns
 * whether that is news. The caller holds state_lock. */
static bool reveal_records(struct log *log, int64_t end)
{
    int64_t hidden_from = log->awaited_end > end ? max_i64(log->hidden_from, end) : INT64_MAX;

    return atomic_exchange(&log->hidden_from, hidden_from) != hidden_from;
}

static void settle_revealed_txns(struct log *log)
{
    if (log->first_unstable < 0)
        return;
    pthread_mutex_lock(&log->append_lock);
    log_settle_txns(log);
    pthread_mutex_unlock(&log->append_lock);
}

/* A ticket ends with the first sync after its segment is closed. With `renews`, the active segment gets one,
 * whose name shares the sync of the folder. A waiter may arrive just after the sync that covers it, and then
 * causes no other. The caller holds sync_lock. */
static enum pst_status sync_to_end_locked(struct log *log, bool renews, int64_t *ret_end)
{
    enum pst_status status = PST_OK;
    struct ticket_name next;
    struct sync_point point;
    int64_t base_offset;
    bool reveals;

    pthread_mutex_lock(&log->state_lock);
    point = ticket_sync_point(log);
    base_offset = log_active(log)->base_offset;
    atomic_store(&log->unflushed_since_ms, 0);
    pthread_mutex_unlock(&log->state_lock);
    *ret_end = point.end_offset;
    renews = renews && ticket_create(log, base_offset, &next);
    if (renews || point.end_offset > log->recovery_point || log_is_offline(log))
        status = sync_locked(log, point.end_offset, renews);
    if (status == PST_OK &&
        (log->ticket.state == TICKET_REVOKED || log->ticket.name.base_offset != base_offset))
        status = ticket_revoke(log);
    if (renews && status == PST_OK)
        ticket_adopt(log, &next, point.size_bytes);
    else if (renews)
        ticket_abandon(log, &next);
    if (status != PST_OK)
        return status;
    pthread_mutex_lock(&log->state_lock);
    ticket_advance(log, &point);
    reveals = reveal_records(log, point.end_offset);
    pthread_mutex_unlock(&log->state_lock);
    if (reveals)
        settle_revealed_txns(log);
    return PST_OK;
}

static enum pst_status sync_to_end(struct log *log, bool renews, int64_t *ret_end)
{
    enum pst_status status;

    pthread_mutex_lock(&log->sync_lock);
    status = sync_to_end_locked(log, renews, ret_end);
    pthread_mutex_unlock(&log->sync_lock);
    return status;
}

enum pst_status log_flush_and_revoke(struct log *log)
{
    enum pst_status status;
    int64_t end;

    if (log->ticket.state == TICKET_NONE)
        return PST_OK;
    status = sync_to_end_locked(log, false, &end);
    return status == PST_OK ? ticket_revoke(log) : status;
}

/* If the ticket has changed, the log has synced itself since, and a truncation may have followed. */
enum pst_status flusher_note_synced(struct log *log, const struct sync_point *point)
{
    enum pst_status status = PST_OK;

    pthread_mutex_lock(&log->sync_lock);
    if (log_is_offline(log))
        status = PST_OFFLINE;
    else if (log->ticket.serial == point->serial)
        status = raise_recovery_point(log, point->end_offset);
    pthread_mutex_unlock(&log->sync_lock);
    return status;
}

void log_flush_sealed(struct log *log, int64_t end)
{
    if (log->has_large_sync) /* the caller is a syncer, and must not wait for it */
        return;
    pthread_mutex_lock(&log->sync_lock);
    if (end > log->recovery_point &&
        end <= log->end_offset) /* otherwise it is already flushed, or truncated */
        (void)sync_locked(log, end, false);
    pthread_mutex_unlock(&log->sync_lock);
}

struct ended_waiters {
    struct log_flush_waiter *served;
    struct log_flush_waiter *lost; /* their records were truncated */
};

/* Removes the waiters that a sync up to synced_end has served, and those that no sync will. */
static struct ended_waiters take_waiters(struct log *log, int64_t synced_end)
{
    struct ended_waiters ended = {NULL, NULL};
    struct log_offsets offsets;

    pthread_mutex_lock(&log->flush_lock);
    offsets = log_offsets(log);
    for (struct log_flush_waiter **link = &log->flush_waiters, *waiter; (waiter = *link) != NULL;) {
        bool is_served = waiter->end_offset <= synced_end ||
                         (waiter->until_readable && waiter->end_offset <= offsets.readable_end);
        struct log_flush_waiter **to = is_served ? &ended.served : &ended.lost;

        if (!is_served && waiter->end_offset <= offsets.end) {
            link = &waiter->next;
            continue;
        }
        *link = waiter->next;
        waiter->next = *to;
        *to = waiter;
    }
    pthread_mutex_unlock(&log->flush_lock);
    return ended;
}

static void complete_waiters(struct log_flush_waiter *waiters, enum pst_status status)
{
    while (waiters != NULL) {
        struct log_flush_waiter *next = waiters->next;

        waiters->done(waiters, status);
        waiters = next;
    }
}

/* Whether there is a waiter besides that of flush.ms. The caller holds flush_lock. */
static bool is_flush_awaited(const struct log *log)
{
    const struct log_flush_waiter *first = log->flush_waiters;

    return first != NULL && (first != &log->tick_waiter || first->next != NULL);
}

/* No other thread touches the job while flush_busy is set. */
void flusher_sync_alone(struct log *log)
{
    workers_submit(log->env.syncers, &log->flush_job);
}

static void start_flush(struct log *log)
{
    if (!journal_submit(log))
        flusher_sync_alone(log);
}

/* Completes these waiters, and starts the next flush if others are left. */
static void end_flush(struct log *log, struct ended_waiters ended, enum pst_status status)
{
    bool again;

    complete_waiters(ended.served, status);
    complete_waiters(ended.lost, PST_OUT_OF_RANGE);
    pthread_mutex_lock(&log->flush_lock);
    again = log->flush_waiters != NULL;
    log->flush_job.may_use_spare = is_flush_awaited(log);
    if (!again) {
        log->flush_busy = false;
        pthread_cond_broadcast(&log->flush_idle);
    }
    pthread_mutex_unlock(&log->flush_lock);
    if (again)
        start_flush(log);
}

/* Runs on a syncer. */
static void flush_job(struct worker_job *job)
{
    struct log *log = CONTAINER_OF(job, struct log, flush_job);
    int64_t end = 0;
    enum pst_status status = sync_to_end(log, true, &end);
    struct mail_batch mail;

    mail_batch_begin(&mail); /* an event loop wakes once for all its producers and consumers */
    end_flush(log, take_waiters(log, status == PST_OK ? end : INT64_MAX), status);
    mail_batch_end(&mail);
}

/* A truncation changes the ticket first, so under state_lock no waiter can stand for other records at these
 * offsets. */
void flusher_end_round(struct log *log, const struct sync_point *point)
{
    struct ended_waiters ended;
    bool reveals;

    pthread_mutex_lock(&log->state_lock);
    if (log_is_offline(log) || !ticket_advance(log, point)) {
        pthread_mutex_unlock(&log->state_lock);
        flusher_sync_alone(log);
        return;
    }
    reveals = reveal_records(log, point->end_offset);
    ended = take_waiters(log, point->end_offset);
    pthread_mutex_unlock(&log->state_lock);
    if (reveals)
        settle_revealed_txns(log);
    end_flush(log, ended, PST_OK);
}

void log_flush_wait(struct log *log, struct log_flush_waiter *waiter)
{
    bool start;

    pthread_mutex_lock(&log->flush_lock);
    waiter->next = log->flush_waiters;
    log->flush_waiters = waiter;
    start = !log->flush_busy;
    log->flush_busy = true;
    pthread_mutex_unlock(&log->flush_lock);
    if (!start) {
        journal_note_waiter(log);
        return;
    }
    log->flush_job = (struct worker_job){.run = flush_job,
                                         .held_while = log_dir_stalled_flag(log->dir),
                                         .may_use_spare = waiter != &log->tick_waiter};
    start_flush(log);
}

static void tick_flushed(struct log_flush_waiter *waiter, enum pst_status status)
{
    struct log *log = CONTAINER_OF(waiter, struct log, tick_waiter);

    (void)status; /* a failure has taken the log offline */
    pthread_mutex_lock(&log->flush_lock);
    log->tick_waiting = false;
    pthread_mutex_unlock(&log->flush_lock);
}

/* Starts a background flush unless one is queued. The caller holds neither state_lock nor flush_lock. */
static void log_flush_soon(struct log *log)
{
    bool queued;

    pthread_mutex_lock(&log->flush_lock);
    queued = log->tick_waiting;
    log->tick_waiting = true;
    pthread_mutex_unlock(&log->flush_lock);
    if (queued)
        return;
    log->tick_waiter = (struct log_flush_waiter){.end_offset = 0, .done = tick_flushed};
    log_flush_wait(log, &log->tick_waiter);
}

/* A timed sync of this size leaves the syncers to smaller ones, to seals and to the checkpoints. */
#define LARGE_SYNC_BYTES (INT64_C(256) << 10)
#define LOG_TICK_MS      1000

struct large_sync {
    struct worker_job job;
    struct log *log;
};

static void end_large_sync(struct large_sync *sync)
{
    struct log *log = sync->log;

    free(sync);
    log->has_large_sync = false;
    log_job_ended(log);
}

static void run_large_sync(struct worker_job *job)
{
    struct large_sync *sync = CONTAINER_OF(job, struct large_sync, job);
    int64_t end;

    if (!log_is_in(sync->log, LOG_DELETED))
        (void)sync_to_end(sync->log, false,
                          &end); /* a failure takes the log offline, or the next tick repeats it */
    end_large_sync(sync);
}

/* Returns false if memory or threads are lacking. */
static bool start_large_sync(struct log *log)
{
    struct large_sync *sync = malloc(sizeof *sync);

    if (sync == NULL)
        return false;
    *sync = (struct large_sync){.job.run = run_large_sync, .log = log};
    log->has_large_sync = true;
    log_job_started(log);
    if (writeback_submit_sync(log, &sync->job))
        return true;
    end_large_sync(sync);
    return false;
}

/* Counts from the index entry before the recovery point. The caller holds state_lock. */
static int64_t unsynced_bytes(const struct log *log)
{
    int64_t from = max_i64(log->recovery_point, log->segments[0]->base_offset);
    unsigned first = log_segment_index(log, from);
    int64_t bytes = log->segments[first]->indexes_loaded ? -segment_find(log->segments[first], from) : 0;

    for (unsigned i = first; i < log->segment_count; i++)
        bytes += log->segments[i]->size_bytes;
    return bytes;
}

/* flush.ms is a maximum, so the sync begins at the last tick before that time has passed. */
static void flush_by_time(struct log *log)
{
    int64_t since_ms = log->unflushed_since_ms;
    int64_t next_tick_ms;
    bool is_due, is_large;

    if (since_ms == 0 || log->has_large_sync || log_is_offline(log))
        return;
    next_tick_ms = clock_monotonic_us(log->env.clock) / 1000 + LOG_TICK_MS;
    pthread_mutex_lock(&log->state_lock);
    is_due = since_ms == SYNC_IS_OVERDUE || next_tick_ms - since_ms >= log_flush_interval_ms(log);
    is_large = is_due && unsynced_bytes(log) >= LARGE_SYNC_BYTES;
    pthread_mutex_unlock(&log->state_lock);
    if (is_due && !(is_large && start_large_sync(log)))
        log_flush_soon(log);
}

/* After a power loss, a bad batch above the recovery point counts as the end of the log. The kernel has
 * written the records long before this time, so the sync does little more than move that point. */
#define UNSYNCED_MS_MAX 300000

int64_t log_flush_interval_ms(const struct log *log)
{
    return log->end.is_only_copy ? min_i64(log->config.flush_ms, UNSYNCED_MS_MAX) : log->config.flush_ms;
}

void log_tick(struct log *log)
{
    if (pthread_mutex_trylock(&log->append_lock) == 0) { /* otherwise an append is running */
        window_tick(log);
        writeback_tick(log);
        pthread_mutex_unlock(&log->append_lock);
    }
    flush_by_time(log);
}

enum pst_status log_flush(struct log *log)
{
    int64_t end;

    if (log->recovery_point >= log->end_offset && log->hidden_from == INT64_MAX && !ticket_is_outdated(log))
        return log_is_offline(log) ? PST_OFFLINE : PST_OK;
    return sync_to_end(log, false, &end);
}

enum pst_status log_flush_recovered(struct log *log, struct sync_batch *batch)
{
    const struct file_ops *files = log->env.files;
    enum pst_status status;

    if (log_flush_messages(&log->config) == INT64_MAX || log->recovery_point >= log->end_offset ||
        log_is_short(log)) /* log_settle_end syncs a short log */
        return PST_OK;
    if (batch == NULL || log->had_damage || log_is_offline(log))
        return log_flush(log);
    atomic_store(&log->unflushed_since_ms, 0);
    log->env.files = sync_batch_enter(batch);
    status = raise_recovery_point(log, log->end_offset);
    sync_batch_leave();
    log->env.files = files;
    return status;
}

void log_flush_without_batch(struct log *log)
{
    int64_t checkpointed = max_i64(log_end_evidence(log)->recovery_point, 0);

    if (log->recovery_point <= checkpointed || log->had_damage || log_is_short(log))
        return;
    keep_epochs_unsaved(log);
    atomic_store(&log->recovery_point, checkpointed);
    (void)!log_flush(log); /* the records are synced already, and an I/O error takes the log offline */
}
