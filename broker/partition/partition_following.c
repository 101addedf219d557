/* The follower's side of a partition: applies the leader's responses to the log. */
#include "broker/partition/partition_internal.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <inttypes.h>

static bool follows(struct partition *partition, const void *asker, int32_t leader_epoch)
{
    bool so;

    pthread_mutex_lock(&partition->lock);
    so = partition->replication.role == REPLICA_FOLLOWS && partition->asker == asker &&
         partition->replication.leader_epoch == leader_epoch;
    pthread_mutex_unlock(&partition->lock);
    return so;
}

bool partition_follow_position(struct partition *partition, struct follow_position *ret)
{
    struct log_offsets offsets;
    unsigned visit;
    struct log *log;
    bool so;

    if (partition->env == NULL || atomic_load_explicit(&partition->deleted, memory_order_acquire))
        return false;
    /* This log is about to be deleted and copied again, so it must not rejoin the ISR. */
    if ((atomic_load(&partition->faults) & PARTITION_HAS_GAPS) != 0 && partition_is_withdrawn(partition))
        return false;
    log = partition_enter(partition, &visit);
    if (log == NULL)
        return false;
    pthread_mutex_lock(&partition->lock);
    so = partition->replication.role == REPLICA_FOLLOWS;
    offsets = log_offsets(log);
    *ret = (struct follow_position){.put_off = partition->put_off != NULL,
                                    .leader = partition->replication.leader,
                                    .leader_epoch = partition->replication.leader_epoch,
                                    .offset = offsets.end,
                                    .last_epoch = log_latest_epoch(log),
                                    .log_start_offset = offsets.start,
                                    .catches_up = partition->catches_up,
                                    .asker = partition->asker};
    pthread_mutex_unlock(&partition->lock);
    partition_leave(partition, visit);
    return so && !ret->put_off;
}

void partition_follow_by(struct partition *partition, const void *asker)
{
    pthread_mutex_lock(&partition->lock);
    partition->asker = asker;
    pthread_mutex_unlock(&partition->lock);
}

/* Truncates the log. With `restarts`, deletes all of it and starts again at `offset`. The caller holds
 * `following`. */
static enum follow_outcome cut_log(struct partition *partition, struct log *log, int64_t offset,
                                   bool restarts)
{
    enum pst_status status = restarts ? log_restart(log, offset) : log_truncate(log, offset);

    if (status != PST_OK) {
        LOG_ERROR("partition.truncate.failed",
                  "topic=%s partition=%" PRId32 " offset=%" PRId64 " reason=\"%s\"", partition->topic,
                  partition->index, offset, pst_status_text(status));
        return status == PST_OFFLINE || status == PST_IO ? FOLLOW_WHEN_TOLD : FOLLOW_LATER;
    }
    /* Truncation stopped at damage, and may have dropped acknowledged records. */
    if (log_offsets(log).end < offset)
        partition_set_incomplete(partition);
    pthread_mutex_lock(&partition->lock);
    replication_note_cut(&partition->replication, log_offsets(log).end);
    pthread_mutex_unlock(&partition->lock);
    return FOLLOW_ON;
}

static enum follow_outcome cut_divergence(struct partition *partition, struct log *log,
                                          const struct follow_answer *answer)
{
    const struct epoch_end leaders = {answer->diverging_epoch, answer->diverging_end_offset};
    struct epoch_end ours;

    log_epoch_end(log, leaders.epoch, answer->leader_epoch, &ours.epoch, &ours.end_offset);
    return cut_log(partition, log, replication_cut_at(&leaders, &ours, log_offsets(log).end), false);
}

static enum follow_outcome append_answer(struct partition *partition, struct log *log,
                                         const struct follow_answer *answer)
{
    struct log_replicated append = {
        .bytes = answer->records, .size_bytes = answer->records_length, .leader_epoch = answer->leader_epoch};

    if (answer->records_length == 0)
        return FOLLOW_ON;
    log_append_replicated(log, &append);
    if (append.outcome == APPEND_OK) /* without progress the leader would resend the same bytes at once */
        return append.end_offset == answer->offset ? FOLLOW_LATER : FOLLOW_ON;
    if (append.outcome == APPEND_MOVING)
        return FOLLOW_LATER;
    LOG_WARN("partition.follow.failed",
             "topic=%s partition=%" PRId32 " leader=%" PRId32 " offset=%" PRId64 " reason=\"%s\"",
             partition->topic, partition->index, partition_leader(partition), answer->offset,
             append.text != NULL ? append.text : "out of memory");
    return append.outcome == APPEND_OFFLINE ? FOLLOW_WHEN_TOLD : FOLLOW_LATER;
}

/* A follower is catching up if it needs more responses than this to reach the high watermark. */
#define FEW_ANSWERS 8

/* Between the two thresholds the flag keeps its value, so that a partition does not flap between fetchers.
 * The caller holds `lock`. */
static void note_catching_up(struct partition *partition, const struct follow_answer *answer,
                             int64_t end_offset)
{
    int64_t missing = answer->high_watermark - end_offset;

    if (missing <= 0)
        partition->catches_up = false;
    else if (missing / FEW_ANSWERS > end_offset - answer->offset)
        partition->catches_up = true;
}

/* Adopts the leader's high watermark and log start offset. */
static void take_marks(struct partition *partition, struct log *log, const struct follow_answer *answer)
{
    int64_t start_offset;
    bool moved;

    atomic_store_explicit(&partition->leader_mark, answer->high_watermark, memory_order_relaxed);
    pthread_mutex_lock(&partition->lock);
    note_catching_up(partition, answer, log_offsets(log).end);
    moved = replication_follow_mark(&partition->replication, answer->high_watermark, log_offsets(log).end);
    if (moved)
        log_set_high_watermark(log, partition->replication.high_watermark);
    pthread_mutex_unlock(&partition->lock);
    if (answer->log_start_offset > log_offsets(log).start &&
        log_raise_start(log, answer->log_start_offset, &start_offset) != PST_OK)
        LOG_DEBUG("partition.start.failed", "topic=%s partition=%" PRId32 " offset=%" PRId64,
                  partition->topic, partition->index,
                  answer->log_start_offset); /* the next response carries the offset again */
    if (moved)
        partition_notify(partition);
}

static enum follow_outcome take_answer(struct partition *partition, struct log *log,
                                       const struct follow_answer *answer)
{
    enum follow_outcome outcome;
    bool accepts = false;

    pthread_mutex_lock(&partition->lock);
    if (partition->asker == answer->asker)
        accepts = replication_accepts(&partition->replication, answer, log_offsets(log).end, &outcome);
    else
        outcome = partition->asker == NULL ? FOLLOW_ON : FOLLOW_WHEN_TOLD; /* the other fetcher continues */
    pthread_mutex_unlock(&partition->lock);
    if (!accepts)
        return outcome;
    if (answer->diverging_epoch >= 0)
        return cut_divergence(partition, log, answer);
    outcome = append_answer(partition, log, answer);
    if (outcome != FOLLOW_WHEN_TOLD)
        take_marks(partition, log, answer);
    return outcome;
}

enum follow_outcome partition_follow(struct partition *partition, const struct follow_answer *answer)
{
    enum follow_outcome outcome = FOLLOW_WHEN_TOLD;
    unsigned visit;
    struct log *log;

    partition_begin_taking(partition);
    log = partition_enter(partition, &visit);
    if (log != NULL) {
        outcome = take_answer(partition, log, answer);
        partition_leave(partition, visit);
    }
    partition_end_taking(partition);
    return outcome;
}

enum follow_outcome partition_follow_ends(struct partition *partition, const void *asker,
                                          int32_t leader_epoch, int64_t leader_start, int64_t leader_end)
{
    enum follow_outcome outcome = FOLLOW_WHEN_TOLD;
    unsigned visit;
    struct log *log;

    partition_begin_taking(partition);
    log = partition_enter(partition, &visit);
    if (log != NULL) {
        int64_t end_offset = log_offsets(log).end;

        outcome = FOLLOW_LATER; /* the local end offset is in the leader's range by now */
        if (!follows(partition, asker, leader_epoch))
            outcome = FOLLOW_ON;
        else if (leader_end < end_offset)
            outcome = cut_log(partition, log, leader_end, false);
        else if (leader_start > end_offset)
            outcome = cut_log(partition, log, leader_start, true);
        partition_leave(partition, visit);
    }
    partition_end_taking(partition);
    return outcome;
}
