/* Appends batches fetched from the leader unchanged, with the leader's offsets, epochs and CRCs. */
#include "broker/core/log/append.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/write.h"

/* The unprocessed part of a fetch response. */
struct received_batches {
    const uint8_t *at;
    const uint8_t *end;
};

static bool next_received(const struct received_batches *rest, struct record_batch_info *ret)
{
    return rest->at < rest->end &&
           record_batch_read_header(rest->at, (size_t)(rest->end - rest->at), ret) == PST_OK;
}

static void refuse_replicated(struct log_replicated *append, enum append_outcome outcome, const char *text)
{
    append->outcome = outcome;
    append->text = text;
}

/* Whether a message of format 0 or 1 begins here. Such a message may be shorter than a batch header. */
static bool is_old_format(const uint8_t *at, size_t length)
{
    const size_t magic_at = offsetof(struct record_batch_header, magic);
    const uint32_t message_bytes_min = 14;
    uint32_t message_bytes;

    if (length <= magic_at || at[magic_at] >= RECORD_BATCH_MAGIC)
        return false;
    message_bytes = load_be32(at + offsetof(struct record_batch_header, length));
    return message_bytes >= message_bytes_min && message_bytes <= length - RECORD_BATCH_LOG_OVERHEAD;
}

/* Returns the length of the whole batches that may be appended; the first problem after them sets the
 * outcome. Runs without the lock, because the CRCs take most of the time.
 *
 * The CRC covers neither the base offset nor the leader epoch. A batch in which one of them jumps ahead is
 * therefore left out if the next batch contradicts it. */
static size_t check_received(struct log_replicated *append, int64_t end_offset, int32_t latest_epoch)
{
    struct received_batches rest = {.at = append->bytes, .end = append->bytes + append->size_bytes};
    const uint8_t *jumped = NULL; /* the previous batch, if it jumped ahead */
    int32_t epoch = NO_EPOCH;
    int64_t next_offset = 0;

    while (rest.at < rest.end) {
        size_t left = (size_t)(rest.end - rest.at);
        struct record_batch_info info;
        enum pst_status status = record_batch_read_header(rest.at, left, &info);

        if (is_old_format(rest.at, left))
            refuse_replicated(
                append, APPEND_CORRUPT,
                "the leader has messages in format 0 or 1 here, which Penstock cannot store: keep "
                "this replica on Apache Kafka until retention or DeleteRecords has removed them");
        else if (status == PST_TRUNCATED || (status == PST_OK && info.size_bytes > left))
            break; /* a response may end in a partial batch */
        else if (status != PST_OK)
            refuse_replicated(append, APPEND_CORRUPT, "the header of the batch is damaged");
        else if (info.leader_epoch > append->leader_epoch)
            break; /* the sender has truncated and changed leaders since the request */
        else if (!record_batch_crc_matches(rest.at, info.size_bytes))
            refuse_replicated(append, APPEND_CORRUPT, "the CRC of the batch does not match");
        else if (info.base_offset < next_offset || info.last_offset < info.base_offset ||
                 info.last_offset == INT64_MAX)
            refuse_replicated(append, APPEND_INVALID_RECORD, "the offsets of the batches do not increase");
        else if (info.leader_epoch >= 0 && info.leader_epoch < epoch)
            refuse_replicated(append, APPEND_INVALID_RECORD, "the leader epochs of the batches decrease");
        if (append->outcome != APPEND_OK)
            break;
        jumped = info.base_offset > end_offset || (latest_epoch >= 0 && info.leader_epoch > latest_epoch)
                     ? rest.at
                     : NULL;
        end_offset = next_offset = info.last_offset + 1;
        if (info.leader_epoch >= 0)
            latest_epoch = epoch = info.leader_epoch;
        rest.at += info.size_bytes;
    }
    if (jumped != NULL && append->outcome == APPEND_INVALID_RECORD)
        rest.at = jumped;
    return (size_t)(rest.at - append->bytes);
}

/* Reserves the producer state for the batch and records its leader epoch. The producer checks refuse
 * nothing, because the leader has run them. The caller holds append_lock. */
static enum pst_status expect_batch(struct log *log, const uint8_t *bytes, struct append_batch *batch)
{
    enum producer_verdict verdict = PRODUCER_OK;

    batch->bytes = (uint8_t *)(uintptr_t)bytes;
    batch->is_marker = (batch->info.attributes & RECORD_BATCH_CONTROL) != 0 &&
                       txn_marker_read(bytes, batch->info.size_bytes, &batch->marker);
    if (batch->info.producer_id >= 0 && batch->is_marker)
        verdict =
            producer_state_check_marker(log->producers, &batch->info, &batch->marker, APPEND_FROM_LEADER);
    else if (batch->info.producer_id >= 0 && (batch->info.attributes & RECORD_BATCH_CONTROL) == 0)
        verdict = producer_state_check(log->producers, &batch->info, APPEND_FROM_LEADER, true, 0, NULL);
    if (verdict != PRODUCER_OK)
        return PST_NOMEM;
    return log_note_epoch(log, batch->info.leader_epoch, batch->info.base_offset);
}

static bool is_abort_marker(const uint8_t *bytes, const struct record_batch_info *info)
{
    struct txn_marker marker;

    return (info->attributes & RECORD_BATCH_CONTROL) != 0 &&
           txn_marker_read(bytes, info->size_bytes, &marker) && !marker.commit;
}

/* Returns the length of the batches that go into the active segment with one write, and counts their abort
 * markers. The first batch is always included. */
static int64_t measure_run(const struct log *log, const struct received_batches *rest,
                           const struct record_batch_info *first, unsigned *ret_aborts)
{
    struct received_batches next = {.at = rest->at + first->size_bytes, .end = rest->end};
    int64_t position = log_active(log)->size_bytes;
    struct record_batch_info info;

    *ret_aborts = is_abort_marker(rest->at, first);
    if (position == 0) /* the first batch sets the time from which the segment's age counts */
        return first->size_bytes;
    for (unsigned joined = 1;
         next_received(&next, &info) &&
         !append_roll_is_due(log, &info, position + (next.at - rest->at), info.base_offset, joined);
         joined++) {
        *ret_aborts += is_abort_marker(next.at, &info);
        next.at += info.size_bytes;
    }
    return next.at - rest->at;
}

/* Writes and publishes one run of batches. The caller holds append_lock. */
static enum pst_status append_run(struct log *log, struct received_batches *rest, bool *flush)
{
    struct append_batch batch = {0};
    enum pst_status status;
    const uint8_t *begin = rest->at;
    const uint8_t *end;
    unsigned count = 0;
    unsigned aborts;
    struct write_part run = {.bytes = (uint8_t *)(uintptr_t)begin};

    if (!next_received(rest, &batch.info))
        return PST_CORRUPT; /* unreachable: the batches were checked */
    status = append_make_room(log, &batch.info, batch.info.base_offset);
    if (status != PST_OK)
        return status;
    run.size_bytes = (size_t)measure_run(log, rest, &batch.info, &aborts);
    end = begin + run.size_bytes;
    status = txn_index_reserve(log_active(log)->txns, aborts);
    if (status == PST_OK)
        status = write_to_active(log, &run, 1, (int64_t)run.size_bytes);
    while (status == PST_OK && rest->at < end) {
        if (!next_received(rest, &batch.info))
            return PST_CORRUPT;
        status = expect_batch(log, rest->at, &batch);
        if (status != PST_OK)
            break; /* the next append overwrites the unpublished bytes */
        *flush |= append_publish(log, &batch);
        rest->at += batch.info.size_bytes;
        count++;
    }
    append_end(log, rest->at - begin, count);
    log_dir_note_busy(log->dir);
    return status;
}

static bool takes_own_batches(const struct log *log, const struct log_replicated *append)
{
    if (log->role == LOG_FOLLOWER || (log->role == LOG_LEADER && append->leader_epoch != log->leader_epoch))
        return false;
    return append->writer == log->config.writer &&
           (append->writer != LOG_WRITER_CLIENTS || log->config.is_closed);
}

/* Whether the log's state allows these batches to be appended. The caller holds append_lock. */
static bool follows_end(struct log *log, struct log_replicated *append, const struct record_batch_info *first)
{
    enum pst_status status = log_permit(log, LOG_REPLICATE);

    if (!append->is_own)
        log_forget_empty_epochs(log);
    if (append->is_own && !takes_own_batches(log, append)) {
        refuse_replicated(append, APPEND_STALE_LEADER, "the partition is open, or has a new leader epoch");
    } else if (status != PST_OK) {
        append->outcome = append_fail(log, status, &append->text);
    } else if (first->base_offset < log->end_offset) {
        refuse_replicated(append, APPEND_INVALID_RECORD, "the batches do not follow the end of the log");
    } else if (first->leader_epoch >= 0 && first->leader_epoch < epoch_cache_latest(log->epochs)) {
        refuse_replicated(append, APPEND_STALE_LEADER, "the log has a later leader epoch");
    } else {
        return true;
    }
    return false;
}

/* Whether the log is empty and begins inside this batch. It then stores the whole batch. */
static bool begins_earlier(struct log *log, const struct record_batch_info *first)
{
    struct log_offsets offsets = log_offsets(log);

    return offsets.start == offsets.end && first->base_offset < offsets.end &&
           first->last_offset >= offsets.end;
}

/* If the seal before a gap has failed for lack of space or memory, removes the empty segment after the gap
 * and returns PST_NOSPACE.  The next append rolls and seals again. */
static enum pst_status undo_unsealed_gap(struct log *log)
{
    int64_t gap_end = log->unsealed_gap_end;
    enum pst_status status;

    if (gap_end == 0 || gap_end != log->end_offset)
        return PST_OK;
    status = log_truncate(log, gap_end - 1);
    if (status != PST_OK)
        return status;
    atomic_store(&log->unsealed_gap_end, 0);
    return PST_NOSPACE;
}

/* Shortens `rest` to the batches that the directory has room for. A leader's own batches come from a client,
 * so none of them may use the reserve. Those of a handover are markers, and may. The marker of a gap always
 * passes, because its log cannot free space before it. */
static void spare_reserve(struct log *log, struct log_replicated *append, struct received_batches *rest)
{
    bool is_from_client = append->is_own && append->writer != LOG_WRITER_HANDOVER;
    struct received_batches refused = *rest;
    struct record_batch_info info;

    if (log_dir_has_room(log->dir, is_from_client ? LOG_CLAIM_CLIENT : LOG_CLAIM_FOLLOWER))
        return;
    while (!is_from_client && next_received(&refused, &info) &&
           (append->is_internal || (info.attributes & RECORD_BATCH_CONTROL) != 0)) {
        if (!log_has_room_for_progress(log) && !log_is_gap_marker(&info)) {
            log_dir_note_no_space(log->dir);
            break;
        }
        refused.at += info.size_bytes;
    }
    if (refused.at < rest->end)
        refuse_replicated(append, APPEND_NO_SPACE, LOG_DIR_FULL_TEXT);
    rest->end = refused.at;
}

void log_append_replicated(struct log *log, struct log_replicated *append)
{
    struct received_batches rest = {.at = append->bytes, .end = NULL};
    struct record_batch_info first;
    enum pst_status status = PST_OK;
    bool flush = false;

    append->outcome = APPEND_OK;
    append->text = NULL;
    rest.end = rest.at + check_received(append, log->end_offset, log_latest_epoch(log));
    spare_reserve(log, append, &rest);
    if (next_received(&rest, &first)) {
        status = log_is_in(log, LOG_SEALING_GAP) ? PST_AGAIN : undo_unsealed_gap(log);
        if (status == PST_OK && !append->is_own && begins_earlier(log, &first))
            status = log_restart(log, first.base_offset);
        log_append_prepare(log);
        pthread_mutex_lock(&log->append_lock);
        if (status == PST_OK && !follows_end(log, append, &first))
            rest.at = rest.end;
        while (status == PST_OK && rest.at < rest.end)
            status = append_run(log, &rest, &flush);
        pthread_mutex_unlock(&log->append_lock);
        if (status != PST_OK)
            append->outcome = append_fail(log, status, &append->text);
    }
    if (flush && !append->leaves_sync && log_flush(log) != PST_OK) {
        log_fail(log, "append", PST_OFFLINE);
        append->outcome = append_fail(log, PST_OFFLINE, &append->text);
    }
    append->end_offset = log->end_offset;
}

enum pst_status append_outcome_status(enum append_outcome outcome)
{
    switch (outcome) {
    case APPEND_OK:
        return PST_OK;
    case APPEND_SUSPENDED:
        return PST_AGAIN;
    case APPEND_NO_SPACE:
        return PST_NOSPACE;
    case APPEND_NOMEM:
        return PST_NOMEM;
    case APPEND_OFFLINE:
        return PST_OFFLINE;
    default:
        return PST_INVALID;
    }
}
