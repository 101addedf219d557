/* Truncates the end of a log, which the new leader does not have, or the whole log.
 *
 * The records are set aside first. The files then change in an order that leaves a valid log at every step:
 * later segments are removed first, and a new segment is created only when the earlier ones are final. A
 * crash in between leaves more records than requested, and recovery then verifies the last segment. */
#include "broker/core/log/truncation.h"

#include "broker/core/log/busy_logs.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/flusher.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_limit.h"
#include "broker/core/log/log_start.h"
#include "broker/core/log/truncation_plan.h"
#include "broker/core/log/truncation_save.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>

/* If more than this fraction of a segment is kept, the log rolls and the seal trims the old file. Trimming
 * it at once would wait until all kept bytes are synced. */
#define SYNCED_AT_ONCE_DIVISOR 16

/* The epoch file may still list them; log_open ignores such entries. */
void log_forget_empty_epochs(struct log *log)
{
    pthread_mutex_lock(&log->state_lock);
    log->epochs_unsaved |= epoch_cache_truncate_from_end(log->epochs, log->end_offset);
    pthread_mutex_unlock(&log->state_lock);
}

/* ---- in memory ---- */

/* The segments that a truncation has removed, in reverse order. Unless the whole log is removed, the last
 * entry shares its file names with `kept`. */
struct removed_segments {
    struct segment **segments;
    unsigned count;
};

/* The caller holds append_lock and state_lock. */
static void replace_tail(struct log *log, const struct truncation_plan *plan, bool restart,
                         struct removed_segments *removed)
{
    int64_t base_offset = plan->kept->base_offset;

    while (log->segment_count > plan->index) {
        struct segment *segment = log->segments[--log->segment_count];

        atomic_fetch_sub(&log->size_bytes, segment->size_bytes);
        removed->segments[removed->count++] = segment;
    }
    segment_ref(plan->kept);
    log->segments[log->segment_count++] = plan->kept;
    atomic_fetch_add(&log->size_bytes, plan->kept->size_bytes);
    free(log->tail);
    log->tail = NULL;
    log_mark_busy(log);
    if (log->plain_until > base_offset)
        log->plain_until = max_i64(log->plain_from, base_offset);
    log_cancel_seals(log, restart ? INT64_MIN : plan->end);
    if (log->unsealed_from >= base_offset)
        atomic_store(&log->unsealed_from, INT64_MAX);
}

static void lower_to(_Atomic int64_t *offset, int64_t end)
{
    if (*offset > end)
        atomic_store(offset, end);
}

/* The truncated segment becomes active or is sealed again, so it no longer counts as compacted. The caller
 * holds append_lock and state_lock. */
static void settle_offsets(struct log *log, const struct truncation_plan *plan, bool restart)
{
    int64_t end = plan->end;

    atomic_store(&log->end_offset, end);
    lower_to(&log->high_watermark, end);
    lower_to(&log->recovery_point, end);
    lower_to(&log->first_dirty, plan->kept->base_offset);
    lower_to(&log->cleaned_offset, plan->kept->base_offset);
    log_lower_start(log, end);
    if (restart || log->remote.tiered_end > end)
        atomic_store(&log->remote.tiered_end, -1);
    if (restart || log->remote.deletable_end > end)
        atomic_store(&log->remote.deletable_end, -1);
    log->awaited_end = min_i64(log->awaited_end, end);
    if (log->consumed > end)
        log->consumed = end;
    if (!restart)
        return;
    log_reset_start(log, end, plan->prefix != NULL);
    atomic_store(&log->recovery_point, end);
    atomic_store(&log->first_dirty, -1);
    atomic_store(&log->cleaned_offset, -1);
    if (log->high_watermark >= 0)
        atomic_store(&log->high_watermark, end);
}

/* The caller holds append_lock and state_lock. */
static void exchange_with_prefix(struct log *log, struct log_prefix *prefix)
{
    struct log_prefix taken = *prefix;

    prefix->producers = log->producers;
    prefix->epochs = log->epochs;
    log->producers = taken.producers;
    log->epochs = taken.epochs;
}

/* Applies the plan in memory. Returns false, and changes nothing, if a consumer has read bytes that would
 * be truncated in place. */
static bool switch_tail(struct truncation_plan *plan, bool restart, struct removed_segments *removed)
{
    struct log *log = plan->log;
    struct producer_state *producers = log->producers;
    bool untouched;

    pthread_mutex_lock(&log->append_lock);
    pthread_mutex_lock(&log->state_lock);
    untouched = log->consumed <= plan->end || plan->log_copy != NULL;
    if (untouched) {
        atomic_fetch_add(&log->truncations, 1);
        replace_tail(log, plan, restart, removed);
        settle_offsets(log, plan, restart);
        log->epochs_unsaved |= epoch_cache_truncate_from_end(log->epochs, restart ? 0 : plan->end) || restart;
        log->closed_end = -1;
        atomic_store_explicit(&log->active_closed, false, memory_order_relaxed);
        log->producers = plan->producers;
        producer_checkpoints_truncate(&log->checkpoints, restart ? -1 : plan->end);
        plan->producers = producers;
        if (plan->prefix != NULL)
            exchange_with_prefix(log, plan->prefix);
        if (ASSERTIONS_ENABLED)
            log_assert_segments(log);
    }
    pthread_mutex_unlock(&log->state_lock);
    if (untouched)
        log_settle_txns(log);
    pthread_mutex_unlock(&log->append_lock);
    return untouched;
}

/* ---- on disk ---- */

/* Renames a copy over the segment's file. If `empty`, there is no copy, and the old file is removed. */
static enum pst_status put_copy(const struct log *log, const char *copy, int64_t base_offset,
                                const char *suffix, bool empty)
{
    char to[PATH_BYTES];

    segment_path_to(to, log->path, base_offset, suffix);
    return empty ? file_unlink(log->env.files, to) : file_rename(log->env.files, copy, to);
}

/* Removes the segments after the truncated one, or all segments. This is durable before the truncated one
 * shrinks. */
static enum pst_status remove_files(const struct truncation_plan *plan, bool restart,
                                    struct removed_segments *removed)
{
    struct log *log = plan->log;
    int64_t base_offset = plan->kept->base_offset;
    int64_t snapshots_from = plan->end > base_offset ? plan->end : base_offset + 1;
    struct segment *first = removed->segments[removed->count - 1];
    enum pst_status status;

    if (!restart) {
        removed->count--;
        segment_keep_files(first);
        segment_unref(first);
    }
    log_discard_segments(log, removed->segments, removed->count);
    removed->segments = NULL;
    if (log_is_offline(log))
        return PST_IO;
    if (restart && plan->prefix == NULL) {
        /* Recovery ignores a snapshot from before the first segment, so one that stays does no harm. */
        status = producer_snapshot_remove(log->env.files, log->path, 0, base_offset);
        if (status != PST_OK && status != PST_DENIED && status != PST_BUSY)
            return status;
        snapshots_from = base_offset;
    }
    status = producer_snapshot_remove(log->env.files, log->path, snapshots_from, INT64_MAX);
    return status == PST_OK ? file_sync_dir(log->env.files, log->path) : status;
}

/* Leaves the files to the next recovery. */
static void release_removed(struct removed_segments *removed)
{
    for (unsigned i = 0; i < removed->count; i++) {
        segment_keep_files(removed->segments[i]);
        segment_unref(removed->segments[i]);
    }
    free(removed->segments);
    removed->segments = NULL;
}

/* Whether trimming the file can be left to its seal, because recovery would trust nothing beyond the new
 * end. Trimming it at once waits until all kept bytes are synced. */
static bool may_seal_later(const struct log *log, const struct truncation_plan *plan, int64_t recovery_point)
{
    return plan->log_copy == NULL && recovery_point <= plan->end &&
           plan->kept->size_bytes > log->config.segment_bytes / SYNCED_AT_ONCE_DIVISOR;
}

static enum pst_status begin_segment(struct log *log)
{
    enum pst_status status;

    pthread_mutex_lock(&log->append_lock);
    status = log_roll_at(log, log->end_offset, 0);
    pthread_mutex_unlock(&log->append_lock);
    return status;
}

static enum pst_status change_files(struct truncation_plan *plan, bool restart,
                                    struct removed_segments *removed, int64_t recovery_point)
{
    struct log *log = plan->log;
    struct segment *kept = plan->kept;
    bool seal_later = may_seal_later(log, plan, recovery_point);
    bool renames = plan->log_copy != NULL || plan->txns_copy != NULL;
    enum pst_status status = restart ? log_remove_manifest(log) : log_save_manifest(log);

    if (status == PST_OK && restart)
        status = log_save_epochs(log);
    /* the next flush saves the epochs */
    if (status == PST_OK || status == PST_NOSPACE || status == PST_NOMEM)
        status = remove_files(plan, restart, removed);
    else
        release_removed(removed);
    if (status == PST_OK && restart && log_save_remote_start(log) == PST_IO)
        status = PST_IO;
    if (status == PST_OK && plan->log_copy != NULL)
        status = put_copy(log, plan->log_copy, kept->base_offset, ".log", false);
    else if (status == PST_OK && !seal_later)
        status = segment_trim(kept);
    if (status == PST_OK && plan->txns_copy != NULL)
        status =
            put_copy(log, plan->txns_copy, kept->base_offset, ".txnindex", txn_index_count(kept->txns) == 0);
    if (status == PST_OK && renames)
        status = file_sync_dir(log->env.files, log->path);
    /* Only the saved log start tells recovery that a leftover segment is no part of the log. */
    if (status == PST_OK && restart && log->has_leftover_segments && !log_try_save_manifest(log))
        status = PST_IO;
    if (status != PST_OK || !seal_later)
        return status;
    status = begin_segment(log);
    return status == PST_NOSPACE || status == PST_NOMEM ? segment_trim(kept) : status;
}

/* ---- the steps ---- */

/* Returns PST_EOF if there is nothing to truncate. */
static enum pst_status begin_truncation(struct log *log, int64_t offset, bool at_any_offset)
{
    enum pst_status status;

    pthread_mutex_lock(&log->append_lock);
    status = log_permit(log, LOG_TRUNCATE);
    if (status == PST_OK && !at_any_offset && offset >= log->end_offset) {
        log_forget_empty_epochs(log);
        status = PST_EOF;
    } else if (status == PST_OK) {
        log_enter(log, LOG_TRUNCATING);
    }
    pthread_mutex_unlock(&log->append_lock);
    return status;
}

/* Applies the plan in memory, before any file changes. If consumers have read beyond the new end, the kept
 * bytes are first copied to a new file. */
static enum pst_status prepare_and_switch(struct truncation_plan *plan, bool restart,
                                          struct removed_segments *removed)
{
    enum pst_status status;

    removed->segments = malloc(plan->log->segment_count * sizeof(struct segment *));
    status = removed->segments == NULL ? PST_NOMEM : PST_OK;
    if (status == PST_OK && plan->log_copy == NULL)
        status = segment_ready(plan->kept);
    while (status == PST_OK && !switch_tail(plan, restart, removed))
        status = truncation_plan_copy_log(plan);
    return status;
}

enum truncation_mode {
    TRUNCATE_END,
    TRUNCATE_ALL,
    TRUNCATE_NOTHING, /* only saves segments */
};

struct truncation_request {
    enum truncation_mode mode;
    int64_t offset;
    enum set_aside_kind kind;
    bool lacked_by_leader;     /* the leader has neither these records nor a reason to have deleted them */
    struct log_prefix *prefix; /* with TRUNCATE_ALL, for an empty log at its start; or NULL */
};

/* Writes all that needs room before the log changes. */
static enum pst_status plan_prefix(struct truncation_plan *plan, struct log_prefix *prefix)
{
    struct log *log = plan->log;
    enum pst_status status = log_prefix_write(prefix, log->env.files, log->path);

    if (status != PST_OK) { /* a clean start would trust the snapshot */
        enum pst_status removal = producer_snapshot_remove(log->env.files, log->path, 0, INT64_MAX);

        return removal == PST_OK ? status : removal;
    }
    plan->prefix = prefix;
    log_adopt_remote_start(log, prefix->start_offset);
    return PST_OK;
}

static enum pst_status save_removed(struct truncation_plan *plan, const struct truncation_request *request,
                                    struct truncation_save *ret)
{
    struct log *log = plan->log;
    bool restart = request->mode == TRUNCATE_ALL;
    enum pst_status status;

    *ret = (struct truncation_save){.log = log,
                                    .kind = request->kind,
                                    .first_index = plan->index,
                                    .end_index = log->segment_count,
                                    .position = plan->kept->size_bytes,
                                    .from_offset = restart ? log->start_offset : plan->end,
                                    .end_offset = log->end_offset};
    if (request->lacked_by_leader && ret->from_offset < log->high_watermark)
        ret->kind = SET_ASIDE_COMMITTED;
    status = truncation_save_write(ret);
    /* The folder may share the first file, so the log gets a new, empty one. */
    if (status == PST_OK && ret->path != NULL && ret->position == 0 && plan->log_copy == NULL)
        status = truncation_plan_copy_log(plan);
    return status;
}

static void report_saved_records(struct truncation_save *save)
{
    const struct log *log = save->log;

    if (save->path != NULL && save->kind == SET_ASIDE_COMMITTED)
        log_dir_note_loss(log->dir, log->path, LOSS_TRUNCATED, save->from_offset, save->end_offset,
                          clock_wall_ms(log->env.clock));
    truncation_save_finish(save);
}

/* Returns the status for a failure that has left the log unchanged. */
static enum pst_status give_up_truncation(struct log *log, enum pst_status status)
{
    if (status == PST_NOSPACE || status == PST_NOMEM)
        return status;
    log_fail(log, "preparing a truncation", status);
    return PST_OFFLINE;
}

/* The caller holds seal_lock, sync_lock and files_lock. */
static enum pst_status truncate_locked(struct log *log, const struct truncation_request *request,
                                       bool *ret_lowered)
{
    struct log_offsets before = log_offsets(log);
    int64_t recovery_point = log->recovery_point;
    int64_t cleaned = log->first_dirty;
    bool restart = request->mode == TRUNCATE_ALL;
    struct removed_segments removed = {0};
    struct truncation_save save = {0};
    struct truncation_plan plan;
    enum pst_status status;

    ASSERT(log_is_in(log, LOG_TRUNCATING) && log_may_finish(log, LOG_REWRITE));
    BUG_ON(ticket_is_below(log, INT64_MAX));
    log_discard_leftovers(log);
    /* If the log began again below a leftover segment, recovery would take that for a part of it. */
    if (log->has_leftover_segments && restart && request->offset < log->start_offset)
        return give_up_truncation(log, PST_BUSY);
    status = restart ? truncation_plan_init_restart(log, request->offset, &plan)
                     : truncation_plan_init(log, request->offset, &plan);
    if (status == PST_OK && request->prefix != NULL)
        status = plan_prefix(&plan, request->prefix);
    else if (status == PST_OK)
        status = save_removed(&plan, request, &save);
    if (status == PST_OK)
        status = prepare_and_switch(&plan, restart, &removed);
    if (status != PST_OK) {
        free(removed.segments);
        truncation_save_undo(&save);
        truncation_plan_discard(&plan);
        return give_up_truncation(log, status);
    }
    report_saved_records(&save);
    *ret_lowered = recovery_point > plan.end || before.local_start > plan.end ||
                   before.high_watermark > plan.end || cleaned > plan.kept->base_offset;
    LOG_INFO("log.truncated", "path=%s end=%" PRId64 " segments=%u", log->path, plan.end, removed.count);
    status = change_files(&plan, restart, &removed, recovery_point);
    truncation_plan_discard(&plan);
    if (status == PST_OK)
        return PST_OK;
    log_fail(log, "truncating", status);
    return PST_OFFLINE;
}

/* The caller holds seal_lock, sync_lock and files_lock. */
static enum pst_status save_locked(struct log *log, const struct truncation_request *request)
{
    struct truncation_save save = {.log = log, .kind = request->kind, .from_offset = log->start_offset};
    enum pst_status status;

    save.end_index = log_segment_index(log, request->offset - 1) + 1;
    if (save.end_index == log->segment_count && request->offset < log->end_offset)
        save.end_index--;
    if (save.end_index == 0)
        return PST_OK;
    save.end_offset = log_end_of_segment(log, save.end_index - 1);
    status = truncation_save_write(&save);
    report_saved_records(&save);
    return status == PST_OK ? PST_OK : give_up_truncation(log, status);
}

static enum pst_status run_truncation(struct log *log, const struct truncation_request *request)
{
    struct log_env env = log->env;
    bool lowered = false;
    enum pst_status status;

    log->followers_start = 0;
    log_make_room(log);
    log_job_started(log);
    status = begin_truncation(log, request->offset, request->mode != TRUNCATE_END);
    if (status == PST_OK) {
        pthread_mutex_lock(&log->seal_lock);
        pthread_mutex_lock(&log->sync_lock);
        status = log_flush_and_revoke(log);
        pthread_mutex_lock(&log->files_lock);
        if (status == PST_OK)
            status = request->mode == TRUNCATE_NOTHING ? save_locked(log, request)
                                                       : truncate_locked(log, request, &lowered);
        pthread_mutex_unlock(&log->files_lock);
        pthread_mutex_unlock(&log->sync_lock);
        pthread_mutex_unlock(&log->seal_lock);
        log_leave(log, LOG_TRUNCATING);
    }
    log_job_ended(log);
    if (lowered && env.checkpoint != NULL)
        env.checkpoint(env.arg);
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status log_truncate_saving(struct log *log, int64_t offset, enum set_aside_kind kind)
{
    struct truncation_request request = {.mode = offset < log->start_offset ? TRUNCATE_ALL : TRUNCATE_END,
                                         .offset = offset,
                                         .kind = kind,
                                         .lacked_by_leader = true};

    if (request.mode == TRUNCATE_ALL) /* the producers are unknown inside the remote part */
        request.offset = min_i64(offset, log_offsets(log).start);
    return run_truncation(log, &request);
}

enum pst_status log_truncate(struct log *log, int64_t offset)
{
    return log_truncate_saving(log, offset, SET_ASIDE_NOTHING);
}

enum pst_status log_restart_saving(struct log *log, int64_t offset, enum set_aside_kind kind)
{
    struct truncation_request request = {.mode = TRUNCATE_ALL, .offset = offset, .kind = kind};

    return run_truncation(log, &request);
}

enum pst_status log_restart(struct log *log, int64_t offset)
{
    return log_restart_saving(log, offset, SET_ASIDE_NOTHING);
}

enum pst_status log_restart_after(struct log *log, struct log_prefix *prefix)
{
    struct truncation_request request = {
        .mode = TRUNCATE_ALL, .offset = prefix->end_offset, .kind = SET_ASIDE_NOTHING, .prefix = prefix};
    bool saves = prefix->end_offset < log->end_offset || log_saves_deleted_records(log);
    enum pst_status status =
        log_restart_saving(log, prefix->start_offset, saves ? SET_ASIDE_OBSOLETE : SET_ASIDE_NOTHING);

    if (status != PST_OK || prefix->start_offset == prefix->end_offset)
        return status;
    status = run_truncation(log, &request);
    log_refresh_manifest(log);
    return status;
}

enum pst_status log_save_segments(struct log *log, int64_t end_offset, enum set_aside_kind kind)
{
    struct truncation_request request = {.mode = TRUNCATE_NOTHING, .offset = end_offset, .kind = kind};

    return run_truncation(log, &request);
}
