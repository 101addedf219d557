/* The follower's side of a partition: applies the leader's responses to the log. */
#include "broker/log/files/log_dir.h"
#include "broker/partition/partition_internal.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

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
                                    .log_start_offset = offsets.start,
                                    .catches_up = partition->catches_up,
                                    .owner = partition->owner};
    pthread_mutex_unlock(&partition->lock);
    partition_unpin_log(partition, pin);
    return is_following && !ret->deferred;
}

void partition_follow_by(struct partition *partition, const void *owner)
{
    pthread_mutex_lock(&partition->lock);
    partition->owner = owner;
    pthread_mutex_unlock(&partition->lock);
}

/* Truncates the log. With `restarts`, deletes all of it and starts again at `offset`. The caller holds
 * `following`. */
static enum follow_outcome truncate_follower_log(struct partition *partition, struct log *log, int64_t offset,
                                                 bool restarts)
{
    enum pst_status status = restarts ? log_restart(log, offset) : log_truncate(log, offset);

    if (status != PST_OK) {
        LOG_ERROR("partition.truncate.failed",
                  "topic=%s partition=%" PRId32 " offset=%" PRId64 " reason=\"%s\"", partition->topic,
                  partition->index, offset, pst_status_text(status));
        return status == PST_OFFLINE || status == PST_IO ? FOLLOW_AWAIT_METADATA : FOLLOW_BACK_OFF;
    }
    /* Truncation stopped at damage, and may have dropped acknowledged records. */
    if (log_offsets(log).end < offset)
        partition_set_incomplete(partition);
    pthread_mutex_lock(&partition->lock);
    isr_note_truncation(&partition->replication, log_offsets(log).end);
    pthread_mutex_unlock(&partition->lock);
    return FOLLOW_CONTINUE;
}

static enum follow_outcome truncate_divergence(struct partition *partition, struct log *log,
                                               const struct follow_response *response)
{
    const struct epoch_end leaders = {response->diverging_epoch, response->diverging_end_offset};
    struct epoch_end ours;

    log_epoch_end(log, leaders.epoch, response->leader_epoch, &ours.epoch, &ours.end_offset);
    return truncate_follower_log(partition, log, isr_truncation_offset(&leaders, &ours, log_offsets(log).end),
                                 false);
}

static enum follow_outcome append_leader_records(struct partition *partition, struct log *log,
                                                 const struct follow_response *response)
{
    struct log_replicated append = {.bytes = response->records,
                                    .size_bytes = response->records_length,
                                    .leader_epoch = response->leader_epoch};

    if (response->records_length == 0)
        return FOLLOW_CONTINUE;
    log_append_replicated(log, &append);
    if (append.outcome == APPEND_OK) /* without progress the leader would resend the same bytes at once */
        return append.end_offset == response->offset ? FOLLOW_BACK_OFF : FOLLOW_CONTINUE;
    if (append.outcome == APPEND_MOVING)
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
    int64_t missing = response->high_watermark - end_offset;

    if (missing <= 0)
        partition->catches_up = false;
    else if (missing / CATCH_UP_RESPONSES > end_offset - response->offset)
        partition->catches_up = true;
}

/* Adopts the leader's high watermark and log start offset. */
static void adopt_leader_offsets(struct partition *partition, struct log *log,
                                 const struct follow_response *response)
{
    int64_t start_offset;
    bool moved;

    atomic_store_explicit(&partition->leader_high_watermark, response->high_watermark, memory_order_relaxed);
    pthread_mutex_lock(&partition->lock);
    note_catching_up(partition, response, log_offsets(log).end);
    moved =
        isr_follow_high_watermark(&partition->replication, response->high_watermark, log_offsets(log).end);
    if (moved)
        log_set_high_watermark(log, partition->replication.high_watermark);
    pthread_mutex_unlock(&partition->lock);
    if (response->log_start_offset > log_offsets(log).start &&
        log_raise_start(log, response->log_start_offset, &start_offset) != PST_OK)
        LOG_DEBUG("partition.start.failed", "topic=%s partition=%" PRId32 " offset=%" PRId64,
                  partition->topic, partition->index,
                  response->log_start_offset); /* the next response carries the offset again */
    if (moved)
        partition_notify(partition);
}

static enum follow_outcome apply_leader_response(struct partition *partition, struct log *log,
                                                 const struct follow_response *response)
{
    enum follow_outcome outcome;
    bool accepts = false;

    pthread_mutex_lock(&partition->lock);
    if (partition->owner == response->owner)
        accepts = isr_follower_accepts(&partition->replication, response, log_offsets(log).end, &outcome);
    else
        outcome = partition->owner == NULL ? FOLLOW_CONTINUE
                                           : FOLLOW_AWAIT_METADATA; /* the other fetcher continues */
    pthread_mutex_unlock(&partition->lock);
    if (!accepts)
        return outcome;
    if (response->diverging_epoch >= 0)
        return truncate_divergence(partition, log, response);
    outcome = append_leader_records(partition, log, response);
    if (outcome != FOLLOW_AWAIT_METADATA)
        adopt_leader_offsets(partition, log, response);
    return outcome;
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
        int64_t end_offset = log_offsets(log).end;

        outcome = FOLLOW_BACK_OFF; /* the local end offset is in the leader's range by now */
        if (!follows(partition, owner, leader_epoch))
            outcome = FOLLOW_CONTINUE;
        else if (leader_end < end_offset)
            outcome = truncate_follower_log(partition, log, leader_end, false);
        else if (leader_start > end_offset)
            outcome = truncate_follower_log(partition, log, leader_start, true);
        partition_unpin_log(partition, pin);
    }
    partition_end_applying(partition);
    return outcome;
}
