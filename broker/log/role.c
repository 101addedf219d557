/* The log's role, leader or follower, and its high watermark. */
#include "broker/log/log_internal.h"
#include "common/os/logger.h"

#include <inttypes.h>

int64_t log_become_leader(struct log *log, int32_t epoch)
{
    enum pst_status status = PST_EXISTS;
    int64_t end;

    pthread_mutex_lock(&log->append_lock);
    end = log->end_offset;
    log->role = LOG_LEADER;
    log->leader_epoch = epoch;
    log_forget_empty_epochs(log);
    if (epoch >= epoch_cache_latest(log->epochs)) /* otherwise all appends are refused */
        status = log_note_epoch(log, epoch, end);
    pthread_mutex_unlock(&log->append_lock);
    if (status != PST_OK) /* the first append in this epoch records it, or is refused */
        LOG_WARN("log.epoch.unnoted", "path=%s epoch=%" PRId32 " reason=\"%s\"", log->path, epoch,
                 status == PST_EXISTS ? "the log has records of a later epoch" : pst_status_text(status));
    return end;
}

void log_become_follower(struct log *log)
{
    pthread_mutex_lock(&log->append_lock);
    log->role = LOG_FOLLOWER;
    log_keep_from(log, 0); /* the new leader may have other records */
    pthread_mutex_unlock(&log->append_lock);
}

void log_settle_txns(struct log *log)
{
    producer_state_settle(log->producers, log_offsets(log).high_watermark);
    atomic_store_explicit(&log->first_unstable, producer_state_first_unstable(log->producers),
                          memory_order_release);
}

void log_set_high_watermark(struct log *log, int64_t offset)
{
    /* Keeps a truncation from coming between the read of the log end and the store. */
    pthread_mutex_lock(&log->state_lock);
    if (offset >= 0 && offset < log->start_offset)
        offset = log->start_offset;
    if (offset > log->end_offset)
        offset = log->end_offset;
    if (offset < 0 || offset > log->high_watermark)
        atomic_store_explicit(&log->high_watermark, offset < 0 ? -1 : offset, memory_order_release);
    pthread_mutex_unlock(&log->state_lock);
    /* a transaction is recorded before its records are published */
    if (atomic_load(&log->first_unstable) < 0)
        return;
    pthread_mutex_lock(&log->append_lock);
    log_settle_txns(log);
    pthread_mutex_unlock(&log->append_lock);
}

void log_inherit_role(struct log *log, struct log *before)
{
    pthread_mutex_lock(&before->append_lock);
    producer_state_inherit_guards(log->producers, before->producers);
    pthread_mutex_unlock(&before->append_lock);
    log->role = before->role;
    log->leader_epoch = before->leader_epoch;
    log->last_high_watermark = before->last_high_watermark;
    atomic_store(&log->all_in_sync, before->all_in_sync);
    atomic_store(&log->high_watermark, before->high_watermark);
}

int64_t log_last_high_watermark(const struct log *log)
{
    return log->last_high_watermark;
}
