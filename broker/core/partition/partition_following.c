/* The follower's side of a partition: applies the leader's responses to the log. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_limit.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/reported_start.h"
#include "broker/core/log/truncation.h"
#include "broker/core/partition/partition_internal.h"
#include "broker/core/partition/partition_restart.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/reserve.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch.h"

#include <inttypes.h>

static bool follows(struct partition *partition, const void *owner, int32_t leader_epoch)
{
    bool is_following;

    pthread_mutex_lock(&partition->lock);
    is_following = partition->replication.role == REPLICA_FOLLOWER && partition->owner == owner &&
                   partition->replication.leader_epoch == leader_epoch;
    pthread_mutex_unlock(&partition->lock);
    return is_following;
}

bool partition_follow_position(struct partition *partition, struct follow_position *ret)
{
    struct log_offsets offsets;
    unsigned pin;
    struct log *log;
    bool is_following;

    if (partition->env == NULL || atomic_load_explicit(&partition->deleted, memory_order_acquire))
        return false;
    /* This log is about to be deleted and copied again, so it must not rejoin the ISR. */
    if ((atomic_load(&partition->faults) & PARTITION_HAS_GAPS) != 0 && partition_is_withdrawn(partition))
        return false;
    log = partition_pin_log(partition, &pin);
    if (log == NULL)
        return false;
    pthread_mutex_lock(&partition->lock);
    is_following = partition->replication.role == REPLICA_FOLLOWER;
    offsets = log_offsets(log);
    *ret = (struct follow_position){.deferred =
                                        partition->deferred != NULL || log_dir_is_stalled(log_dir_of(log)),
                                    .leader = partition->replication.leader,
                                    .leader_epoch = partition->replication.leader_epoch,
                                    .offset = offsets.end,
                                    .last_epoch = log_latest_epoch(log),
                                    .catches_up = partition->catches_up,
                                    .is_syncing = offsets.readable_end < offsets.end,
                                    .owner = partition->owner};
    pthread_mutex_unlock(&partition->lock);
    ret->log_start_offset = log_report_start(log, &ret->is_storing_start);
    partition_unpin_log(partition, pin);
    return is_following && !ret->deferred;
}

void partition_follow_by(struct partition *partition, const void *owner)
{
    pthread_mutex_lock(&partition->lock);
    partition->owner = owner;
    pthread_mutex_unlock(&partition->lock);
}

void partition_set_commit_bound(struct partition *partition, struct commit_bound bound)
{
    pthread_mutex_lock(&partition->lock);
    partition->history.bound = bound;
    pthread_mutex_unlock(&partition->lock);
}

/* ---- giving up records; the callers hold `following` ---- */

static struct replica_history history_of(struct partition *partition)
{
    struct replica_history history;

    pthread_mutex_lock(&partition->lock);
    history = partition->history;
    pthread_mutex_unlock(&partition->lock);
    return history;
}

static enum follow_outcome truncation_failed(const struct partition *partition, int64_t offset,
                                             enum pst_status status)
{
    LOG_ERROR("partition.truncate.failed",
              "topic=%s partition=%" PRId32 " offset=%" PRId64 " reason=\"%s\"%s", partition->topic,
              partition->index, offset, pst_status_text(status),
              status == PST_NOSPACE ? " help=\"the replica keeps its records, and follows the leader again "
                                      "when you free some space\""
                                    : "");
    return status == PST_OFFLINE || status == PST_IO ? FOLLOW_AWAIT_METADATA : FOLLOW_BACK_OFF;
}

static void note_truncation(struct partition *partition, struct log *log)
{
    pthread_mutex_lock(&partition->lock);
    isr_note_truncation(&partition->replication, log_offsets(log).end);
    partition->history.tail.exists = false;
    pthread_mutex_unlock(&partition->lock);
}

/* Sets the whole log aside, and begins an empty one at `offset`. */
static enum follow_outcome restart_follower_log(struct partition *partition, struct log *log, int64_t offset)
{
    bool saves = offset < log_offsets(log).end || log_saves_deleted_records(log);
    enum pst_status status = log_restart_saving(log, offset, saves ? SET_ASIDE_OBSOLETE : SET_ASIDE_NOTHING);

    /* On a full disk the sweep would remove the folder at once, and deleting the records makes room. */
    if (status == PST_NOSPACE) {
        reserve_enter(log_dir_reserve(log_dir_of(log)), RESERVE_FOR_CLEANUP);
        status = log_restart(log, offset);
        reserve_leave();
    }
    if (status != PST_OK)
        return truncation_failed(partition, offset, status);
    note_truncation(partition, log);
    return FOLLOW_CONTINUE;
}

static enum follow_outcome copy_compacted_again(struct partition *partition, struct log *log,
                                                int64_t start_offset, const char *reason)
{
    enum follow_outcome outcome = restart_follower_log(partition, log, start_offset);

    if (outcome == FOLLOW_CONTINUE)
        LOG_WARN("partition.recopy",
                 "topic=%s partition=%" PRId32
                 " reason=\"%s\" effect=\"the log is set aside and copied from the leader\"",
                 partition->topic, partition->index, reason);
    return outcome;
}

/* A leader that has lost its first segments looks like one that has deleted them. Such a loss shows only
 * after a restart of the leader, so the segments are saved once for each leader epoch. */
static enum pst_status save_below_leader_start(struct log *log, int64_t leader_start)
{
    if (leader_start <= log_offsets(log).local_start || !log_saves_deleted_records(log))
        return PST_OK;
    log_retain(log); /* what this replica would delete by itself needs no saving */
    if (leader_start <= log_offsets(log).local_start)
        return PST_OK;
    return log_save_segments(log, leader_start, SET_ASIDE_OBSOLETE);
}

/* After a failure, the next response carries the offset again. */
static void adopt_start(const struct partition *partition, struct log *log, int64_t offset)
{
    int64_t start_offset;

    if (offset > log_offsets(log).start && log_raise_start(log, offset, &start_offset) != PST_OK)
        LOG_DEBUG("partition.start.failed", "topic=%s partition=%" PRId32 " offset=%" PRId64,
                  partition->topic, partition->index, offset);
}

/* The leader has deleted all that the two logs had in common, and the tail was never committed. So the whole
 * log is obsolete. */
static enum follow_outcome give_up_tail(struct partition *partition, struct log *log, int64_t offset,
                                        int64_t leader_start)
{
    int64_t end_offset = log_offsets(log).end;
    enum follow_outcome outcome = restart_follower_log(partition, log, leader_start);
    struct logger_site site = {0}; /* the rate limit must not hide the offsets of any partition */

    if (outcome == FOLLOW_CONTINUE)
        logger_event(&site, LOGGER_WARN, "partition.tail.dropped",
                     "topic=%s partition=%" PRId32 " from=%" PRId64 " end=%" PRId64
                     " reason=\"the leader lacks these records and has deleted all before them, and the disk "
                     "has no room for a copy\"",
                     partition->topic, partition->index, offset, end_offset);
    return outcome;
}

/* The leader may forget where the logs differ, and so would this replica at a restart. So the tail leaves the
 * log now, in whole segments, whose links need no room. */
static enum pst_status set_aside_with_segments(struct log *log, int64_t leader_start,
                                               enum set_aside_kind kind)
{
    enum pst_status status;

    reserve_enter(log_dir_reserve(log_dir_of(log)), RESERVE_FOR_PREPARATION);
    status = log_restart_saving(log, leader_start, kind);
    reserve_leave();
    return status;
}

/* Keeps the tail, but deletes what the leader has deleted before it, which may make room for the next try. */
static enum follow_outcome keep_log_tail(struct partition *partition, struct log *log,
                                         struct waiting_tail tail, int64_t leader_start,
                                         enum set_aside_kind kind)
{
    int64_t start_offset = min_i64(leader_start, tail.offset);
    enum pst_status status = save_below_leader_start(log, start_offset);

    if (status != PST_OK && status != PST_NOSPACE)
        return truncation_failed(partition, start_offset, status);
    pthread_mutex_lock(&partition->lock);
    partition->history.tail = tail;
    if (isr_follow_high_watermark(&partition->replication, start_offset, log_offsets(log).end))
        log_set_high_watermark(log, partition->replication.high_watermark); /* the start cannot pass it */
    pthread_mutex_unlock(&partition->lock);
    adopt_start(partition, log, start_offset);
    status = leader_start < tail.offset ? PST_NOSPACE : set_aside_with_segments(log, leader_start, kind);
    if (status != PST_OK)
        return truncation_failed(partition, tail.offset, status);
    note_truncation(partition, log);
    return FOLLOW_CONTINUE;
}

/* Removes the records from `offset` on, which the leader does not have. */
static enum follow_outcome truncate_follower_log(struct partition *partition, struct log *log, int64_t offset,
                                                 int32_t leader_epoch, int64_t leader_start,
                                                 int32_t next_epoch)
{
    struct replica_history history = history_of(partition);
    bool was_compacted = log_cleaned_offset(log) > offset;
    enum set_aside_kind kind = replica_history_judge_tail(&history, log_latest_epoch(log), next_epoch);
    enum pst_status status = log_truncate_saving(log, offset, kind);
    struct log_offsets offsets = log_offsets(log);
    bool is_committed = kind == SET_ASIDE_COMMITTED || offset < offsets.high_watermark;

    /* After a restart or a snapshot of the metadata, the replica may have missed an unclean election. */
    if (status == PST_NOSPACE && !is_committed && history.has_agreed && leader_start >= offset)
        return give_up_tail(partition, log, offset, leader_start);
    if (status == PST_NOSPACE)
        return keep_log_tail(partition, log, (struct waiting_tail){true, leader_epoch, offset}, leader_start,
                             is_committed ? SET_ASIDE_COMMITTED : kind);
    if (status != PST_OK)
        return truncation_failed(partition, offset, status);
    /* Truncation stopped at damage or reached the remote part, and may have dropped acknowledged records. */
    if (offsets.end < offset)
        partition_set_incomplete(partition);
    note_truncation(partition, log);
    if (was_compacted && offsets.start < offsets.end && !history.is_in_isr)
        return copy_compacted_again(partition, log, offsets.start,
                                    "compaction has removed records in favor of truncated ones");
    return FOLLOW_CONTINUE;
}

static enum pst_status save_whole_log(struct partition *partition, struct log *log, bool reassigned)
{
    struct replica_history history = history_of(partition);

    if (replica_history_lost_election(&history, log_latest_epoch(log)) &&
        history.agreed_epoch < history.unclean_epoch)
        return log_save_segments(log, INT64_MAX, SET_ASIDE_COMMITTED);
    return reassigned ? PST_OK : log_save_segments(log, INT64_MAX, SET_ASIDE_UNCERTAIN);
}

enum pst_status partition_save_log(struct partition *partition, bool reassigned)
{
    enum pst_status status = PST_OK;
    unsigned pin;
    struct log *log;

    pthread_mutex_lock(&partition->following);
    log = partition_pin_log(partition, &pin);
    if (log != NULL) {
        status = save_whole_log(partition, log, reassigned);
        partition_unpin_log(partition, pin);
    }
    pthread_mutex_unlock(&partition->following);
    if (status != PST_OK)
        LOG_ERROR("partition.save.failed", "topic=%s partition=%" PRId32 " reason=\"%s\"", partition->topic,
                  partition->index, pst_status_text(status));
    return status;
}

/* ---- applying a response ---- */

static enum follow_outcome truncate_divergence(struct partition *partition, struct log *log,
                                               const struct follow_response *response)
{
    const struct epoch_end leaders = {response->diverging_epoch, response->diverging_end_offset};
    struct epoch_end ours;

    log_epoch_end(log, leaders.epoch, response->leader_epoch, &ours.epoch, &ours.end_offset);
    return truncate_follower_log(partition, log, isr_truncation_offset(&leaders, &ours, log_offsets(log).end),
                                 response->leader_epoch, response->log_start_offset, response->next_epoch);
}

static enum follow_outcome append_leader_records(struct partition *partition, struct log *log,
                                                 const struct follow_response *response)
{
    struct log_replicated append = {.bytes = response->records,
                                    .size_bytes = response->records_length,
                                    .leader_epoch = response->leader_epoch,
                                    .is_internal = partition->internal || partition->takes_dead_letters,
                                    .leaves_sync = true};

    if (response->records_length == 0)
        return FOLLOW_CONTINUE;
    log_append_replicated(log, &append);
    atomic_store_explicit(&partition->lacks_room, append.outcome == APPEND_NO_SPACE, memory_order_relaxed);
    if (append.outcome == APPEND_OK) /* without progress the leader would resend the same bytes at once */
        return append.end_offset == response->offset ? FOLLOW_BACK_OFF : FOLLOW_CONTINUE;
    if (append.outcome == APPEND_SUSPENDED)
        return FOLLOW_BACK_OFF;
    LOG_WARN("partition.follow.failed",
             "topic=%s partition=%" PRId32 " leader=%" PRId32 " offset=%" PRId64 " reason=\"%s\"",
             partition->topic, partition->index, partition_leader(partition), response->offset,
             append.text != NULL ? append.text : "out of memory");
    return append.outcome == APPEND_OFFLINE ? FOLLOW_AWAIT_METADATA : FOLLOW_BACK_OFF;
}

/* A follower is catching up if it needs more responses than this to reach the high watermark. */
#define CATCH_UP_RESPONSES 8

/* Between the two thresholds the flag keeps its value, so that a partition does not flap between fetchers.
 * The caller holds `lock`. */
static void note_catching_up(struct partition *partition, const struct follow_response *response,
                             int64_t end_offset)
{
    if (response->high_watermark <= end_offset)
        partition->catches_up = false;
    else if ((response->high_watermark - end_offset) / CATCH_UP_RESPONSES > end_offset - response->offset)
        partition->catches_up = true;
}

/* Adopts the leader's high watermark and log start offset. */
static void adopt_leader_offsets(struct partition *partition, struct log *log,
                                 const struct follow_response *response)
{
    bool moved;

    atomic_store_explicit(&partition->leader_high_watermark, response->high_watermark, memory_order_relaxed);
    pthread_mutex_lock(&partition->lock);
    if (partition->replication.leader_epoch == response->leader_epoch)
        log_follow_floor(log, response->kept_from, response->high_watermark);
    note_catching_up(partition, response, log_offsets(log).end);
    moved =
        isr_follow_high_watermark(&partition->replication, response->high_watermark, log_offsets(log).end);
    if (moved)
        log_set_high_watermark(log, partition->replication.high_watermark);
    pthread_mutex_unlock(&partition->lock);
    adopt_start(partition, log, response->log_start_offset);
    if (moved)
        partition_notify(partition);
}

/* Whether compaction has removed any of the offsets from the fetch offset to the end of the response. */
static bool shows_compaction(const struct follow_response *response)
{
    int64_t next_offset = response->offset;
    struct record_batch_info batch;

    for (size_t at = 0; at < response->records_length; at += batch.size_bytes) {
        if (record_batch_read_header(response->records + at, response->records_length - at, &batch) != PST_OK)
            return false;
        if (batch.base_offset > next_offset || batch.record_count <= batch.last_offset_delta)
            return true;
        next_offset = batch.last_offset < INT64_MAX ? batch.last_offset + 1 : INT64_MAX;
    }
    return false;
}

static int64_t wall_ms_of(const struct partition *partition)
{
    return clock_wall_ms(partition->env->clock);
}

/* Whether the leader may have removed a tombstone or a marker for records that this log has. */
static bool may_miss_removal(struct partition *partition, struct log *log,
                             const struct follow_response *response)
{
    struct log_offsets offsets = log_offsets(log);
    struct replica_history history;
    struct log_config config;

    if (!shows_compaction(response) || offsets.start == offsets.end)
        return false;
    config = log_config_of(log);
    history = history_of(partition);
    return config.compact && replica_history_may_miss_removal(&history, &config, offsets.end,
                                                              log_newest_time(log), wall_ms_of(partition));
}

/* Applies a response in which the leader has found no divergence. */
static enum follow_outcome continue_log(struct partition *partition, struct log *log,
                                        const struct follow_response *response)
{
    enum follow_outcome outcome;

    if (may_miss_removal(partition, log, response)) {
        /* A member of the ISR may be elected, so it keeps its log until the leader has removed it. */
        if (history_of(partition).is_in_isr)
            return FOLLOW_BACK_OFF;
        return copy_compacted_again(partition, log, response->log_start_offset,
                                    "the leader may have removed tombstones that this replica has not seen");
    }
    outcome = append_leader_records(partition, log, response);
    if (outcome != FOLLOW_AWAIT_METADATA)
        adopt_leader_offsets(partition, log, response);
    return outcome;
}

/* Records in the history that the leader has found no divergence. The caller holds `lock`. */
static void note_agreeing_leader(struct partition *partition, struct log *log, int32_t leader_epoch)
{
    struct log_offsets offsets = log_offsets(log);
    bool is_empty = offsets.start == offsets.end;

    replica_history_follow(&partition->history, leader_epoch, is_empty, is_empty ? wall_ms_of(partition) : 0);
}

static enum follow_outcome meet_leader(struct partition *partition, struct log *log,
                                       const struct follow_response *response)
{
    enum pst_status status = save_below_leader_start(log, response->log_start_offset);

    /* On a full disk the sweep would remove these segments at once, and deleting them makes room. */
    if (status != PST_OK && status != PST_NOSPACE)
        return truncation_failed(partition, response->log_start_offset, status);
    pthread_mutex_lock(&partition->lock);
    note_agreeing_leader(partition, log, response->leader_epoch);
    pthread_mutex_unlock(&partition->lock);
    return continue_log(partition, log, response);
}

static enum follow_outcome apply_leader_response(struct partition *partition, struct log *log,
                                                 const struct follow_response *response)
{
    enum follow_outcome outcome;
    bool accepts = false;
    bool is_new_leader;
    int64_t tail_offset;

    pthread_mutex_lock(&partition->lock);
    is_new_leader = replica_history_is_new_leader(&partition->history, response->leader_epoch);
    tail_offset = replica_history_waiting_tail(&partition->history, response->leader_epoch);
    if (partition->owner == response->owner)
        accepts = isr_follower_accepts(&partition->replication, response, log_offsets(log).end, &outcome);
    else
        outcome = partition->owner == NULL ? FOLLOW_CONTINUE
                                           : FOLLOW_AWAIT_METADATA; /* the other fetcher continues */
    if (accepts && response->diverging_epoch < 0 && !is_new_leader)
        note_agreeing_leader(partition, log, response->leader_epoch);
    pthread_mutex_unlock(&partition->lock);
    if (!accepts)
        return outcome;
    if (tail_offset >= 0)
        return truncate_follower_log(partition, log, tail_offset, response->leader_epoch,
                                     response->log_start_offset, response->next_epoch);
    if (response->diverging_epoch >= 0)
        return truncate_divergence(partition, log, response);
    return is_new_leader ? meet_leader(partition, log, response) : continue_log(partition, log, response);
}

enum follow_outcome partition_follow(struct partition *partition, const struct follow_response *response)
{
    enum follow_outcome outcome = FOLLOW_AWAIT_METADATA;
    unsigned pin;
    struct log *log;

    partition_begin_applying(partition);
    log = partition_pin_log(partition, &pin);
    if (log != NULL) {
        outcome = apply_leader_response(partition, log, response);
        partition_unpin_log(partition, pin);
    }
    partition_end_applying(partition);
    return outcome;
}

enum follow_outcome partition_follow_out_of_range(struct partition *partition, const void *owner,
                                                  int32_t leader_epoch, int64_t leader_start,
                                                  int64_t leader_end)
{
    enum follow_outcome outcome = FOLLOW_AWAIT_METADATA;
    unsigned pin;
    struct log *log;

    partition_begin_applying(partition);
    log = partition_pin_log(partition, &pin);
    if (log != NULL) {
        struct replica_history history = history_of(partition);
        int64_t tail_offset = replica_history_waiting_tail(&history, leader_epoch);
        int64_t end_offset = log_offsets(log).end;

        outcome = FOLLOW_BACK_OFF; /* the local end offset is in the leader's range by now */
        if (!follows(partition, owner, leader_epoch))
            outcome = FOLLOW_CONTINUE;
        else if (tail_offset >= 0)
            outcome = truncate_follower_log(partition, log, tail_offset, leader_epoch, leader_start, -1);
        else if (leader_end < end_offset)
            outcome = truncate_follower_log(partition, log, leader_end, leader_epoch, leader_start, -1);
        else if (leader_start > end_offset)
            outcome = restart_follower_log(partition, log, leader_start);
        partition_unpin_log(partition, pin);
    }
    partition_end_applying(partition);
    return outcome;
}

static void restart_after_object(struct partition *partition, struct log *log, int64_t leader_start,
                                 const struct tier_tail *tail)
{
    enum pst_status status = log_restart_from_tail(log, leader_start, tail);

    note_truncation(partition, log);
    if (status != PST_OK)
        truncation_failed(partition, tail->next_offset, status);
    else
        LOG_INFO("partition.tiered.skipped",
                 "topic=%s partition=%" PRId32 " start=%" PRId64 " local_start=%" PRId64, partition->topic,
                 partition->index, leader_start, tail->next_offset);
}

void partition_restart_from_tail(struct partition *partition, const struct follow_position *refused,
                                 int64_t leader_start, const struct tier_tail *tail)
{
    unsigned pin;
    struct log *log;

    partition_begin_applying(partition);
    log = partition_pin_log(partition, &pin);
    if (log != NULL) {
        if (follows(partition, refused->owner, refused->leader_epoch) &&
            log_offsets(log).end == refused->offset)
            restart_after_object(partition, log, leader_start, tail);
        partition_unpin_log(partition, pin);
    }
    partition_end_applying(partition);
}
