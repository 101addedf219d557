/* Appends the batches that append_check.c has accepted: checks producer sequences, assigns offsets, writes
 * the bytes and publishes them. */
#include "broker/core/log/append.h"

#include "broker/core/log/busy_logs.h"
#include "broker/core/log/files/active_index.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/producer_reset.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_limit.h"
#include "broker/core/log/write.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "common/os/assertions.h"

#include <stdlib.h>

#define TOGETHER_MAX  WRITE_PARTS_MAX /* the most batches in one write */

/* A quota or a lack of inodes shows only in a failed write. The log then counts as full for this long. */
#define NO_SPACE_US   1000000
#define NO_SPACE_TEXT "no space left on the device"

static bool append_is_progress(const struct log_append *append)
{
    return append->origin != APPEND_FROM_CLIENT || append->is_progress;
}

static bool has_room_for_append(const struct log *log, const struct log_append *append)
{
    if (!append_is_progress(append))
        return log_dir_has_room(log->dir, LOG_CLAIM_CLIENT);
    if (log_has_room_for_progress(log))
        return true;
    log_dir_note_stopped_progress(log->dir);
    return false;
}

/* When a batch is refused for lack of room, the batches in flight behind it are out of sequence. On a
 * sequence error, librdkafka raises its epoch and resends batches that other partitions have stored. */
static void refuse_out_of_sequence(const struct log *log, struct log_append *append)
{
    if (!has_room_for_append(log, append))
        append_refuse(append, APPEND_NO_SPACE, LOG_DIR_FULL_TEXT);
    else if (clock_monotonic_us(log->env.clock) < log->no_space_until_us)
        append_refuse(append, APPEND_NO_SPACE, NO_SPACE_TEXT);
    else
        append_refuse(append, APPEND_OUT_OF_ORDER_SEQUENCE,
                      "the sequence number does not follow the producer's last batch");
}

/* Whether the transaction that the batch would open has ended since it was verified with the coordinator.
 * No marker would ever end it again. */
static bool txn_ended_since_verification(const struct log *log, const struct append_batch *batch)
{
    const struct log_append *append = batch->append;
    int64_t producer_id = batch->info.producer_id;

    return append->txn_guard != 0 && (batch->info.attributes & RECORD_BATCH_TRANSACTIONAL) != 0 &&
           producer_state_txn(log->producers, producer_id, batch->info.producer_epoch) != LOG_TXN_OPEN &&
           producer_state_guard(log->producers, producer_id) != append->txn_guard;
}

/* Checks idempotence and transaction state. Returns false, with the outcome set, if the batch is refused
 * or is a duplicate. The caller holds append_lock. */
static bool check_producer(struct log *log, struct append_batch *batch)
{
    struct log_append *append = batch->append;
    struct producer_duplicate duplicate;
    enum producer_verdict verdict = PRODUCER_OK;

    if (batch->info.producer_id < 0)
        return true;
    batch->marker.version = append->txn_version;
    if (batch->is_marker)
        verdict = producer_state_check_marker(log->producers, &batch->info, &batch->marker, append->origin);
    else if ((batch->info.attributes & RECORD_BATCH_CONTROL) == 0)
        verdict = producer_state_check(log->producers, &batch->info, append->origin, append->txn_verified,
                                       append->txn_version, &duplicate);
    if (verdict == PRODUCER_OK && txn_ended_since_verification(log, batch))
        verdict = PRODUCER_INVALID_TXN_STATE;
    switch (verdict) {
    case PRODUCER_OK:
        return true;
    case PRODUCER_DUPLICATE:
        append->outcome = APPEND_DUPLICATE;
        append->base_offset = duplicate.base_offset;
        append->end_offset = duplicate.last_offset + 1;
        append->append_time_ms = duplicate.timestamp_ms;
        /* The first attempt may still be waiting for its flush, and the retry must not be acknowledged
         * earlier. */
        append->wait_for_flush = log->hidden_from < append->end_offset;
        return false;
    case PRODUCER_OUT_OF_ORDER_SEQUENCE:
        refuse_out_of_sequence(log, append);
        return false;
    case PRODUCER_INVALID_EPOCH:
        append_refuse(append, APPEND_INVALID_PRODUCER_EPOCH, "the producer id has a newer epoch");
        return false;
    case PRODUCER_COORDINATOR_FENCED:
        append_refuse(append, APPEND_COORDINATOR_FENCED,
                      "the marker is from an earlier transaction coordinator");
        return false;
    case PRODUCER_INVALID_TXN_STATE:
        append_refuse(append, APPEND_INVALID_TXN_STATE,
                      "the batch is not valid in the producer's transaction state");
        return false;
    case PRODUCER_TXN_IN_DOUBT:
        append_refuse(append, APPEND_TXN_IN_DOUBT,
                      "the coordinator has not confirmed the producer's open transaction yet");
        return false;
    case PRODUCER_NOMEM:
        break;
    }
    if (append->origin == APPEND_FROM_CLIENT) /* the producer's next batch must not overtake the retry */
        producer_state_await(log->producers, &batch->info);
    append_refuse(append, APPEND_NOMEM, NULL);
    return false;
}

bool append_roll_is_due(const struct log *log, const struct record_batch_info *info, int64_t position,
                        int64_t base_offset, unsigned joined)
{
    const struct segment *active = log_active(log);
    int64_t index_bytes =
        log->config.segment_index_bytes - (int64_t)(joined * sizeof(struct time_index_entry));
    int64_t age_ms;

    if (base_offset + info->last_offset_delta - active->base_offset > INT32_MAX)
        return true;
    if (position == 0)
        return false;
    if (position + (int64_t)info->size_bytes > log->roll_bytes_min &&
        position + (int64_t)info->size_bytes > log_roll_bytes(log))
        return true;
    if (segment_index_is_full(active, index_bytes))
        return true;
    if (active->first_timestamp_ms >= 0 && info->max_timestamp_ms >= 0)
        age_ms = info->max_timestamp_ms - active->first_timestamp_ms;
    else
        age_ms = clock_wall_ms(log->env.clock) - active->created_ms;
    return age_ms > log_segment_ms(&log->config) - log->roll_jitter_ms;
}

enum pst_status log_note_epoch(struct log *log, int32_t epoch, int64_t offset)
{
    enum pst_status status = PST_OK;
    bool changed = false;

    if (epoch < 0 || epoch == epoch_cache_latest(log->epochs))
        return PST_OK;
    pthread_mutex_lock(&log->state_lock);
    status = epoch_cache_assign(log->epochs, epoch, offset, &changed);
    log->epochs_unsaved |= changed;
    pthread_mutex_unlock(&log->state_lock);
    return status;
}

enum append_outcome append_fail(struct log *log, enum pst_status status, const char **ret_text)
{
    *ret_text = NULL;
    if (status == PST_AGAIN)
        return APPEND_SUSPENDED;
    if (status == PST_NOMEM || status == PST_FULL) /* out of memory, or too many leader epochs */
        return APPEND_NOMEM;
    if (status == PST_NOSPACE) {
        log_dir_note_no_space(log->dir);
        *ret_text = NO_SPACE_TEXT;
        return APPEND_NO_SPACE;
    }
    if (status != PST_OFFLINE)
        log_fail(log, "append", status);
    *ret_text = "the log directory is offline after an I/O error";
    return APPEND_OFFLINE;
}

static void fail_write(struct log *log, struct log_append *append, enum pst_status status)
{
    enum append_outcome outcome = append_fail(log, status, &append->text);

    if (outcome == APPEND_NO_SPACE)
        log->no_space_until_us = clock_monotonic_us(log->env.clock) + NO_SPACE_US;
    if (outcome == APPEND_NO_SPACE && append_is_progress(append))
        log_dir_note_stopped_progress(log->dir);
    append_refuse(append, outcome, append->text);
}

static void update_producers(struct log *log, struct segment *segment, const struct append_batch *batch)
{
    struct aborted_txn aborted;
    bool is_aborted = false;
    enum pst_status status = PST_OK;

    if (batch->info.producer_id < 0) {
        if (batch_may_reset_producers(&batch->info) && batch_resets_producers(&batch->info, batch->bytes))
            producer_state_reset(log->producers);
        return;
    }
    if (batch->is_marker) {
        status =
            producer_state_update_marker(log->producers, &batch->info, &batch->marker, &aborted, &is_aborted);
        if (status == PST_OK && is_aborted)
            status = log_note_aborted(log, segment, &aborted);
        if (status != PST_OK) /* the index would hide an aborted transaction, so reads must stop */
            log_fail(log, "transaction index", status);
    } else if ((batch->info.attributes & RECORD_BATCH_CONTROL) == 0) {
        status = producer_state_update(log->producers, &batch->info);
        BUG_ON(status != PST_OK); /* check_producer has reserved the memory */
    }
    atomic_store(&log->first_unstable, producer_state_first_unstable(log->producers));
}

_Atomic uint64_t log_cuts;

/* An append that another one has caused reads the counter later, so a cut never has an effect without its
 * cause. */
static void note_end_at_cut(struct log *log)
{
    uint64_t cut = log_cuts;

    if (log->cut != cut) {
        log->cut = cut;
        log->cut_end = log->end_offset;
    }
}

/* The caller holds state_lock. If memory is short, readers scan from the index instead. */
static void note_tail_batch(struct log *log, const struct segment *segment,
                            const struct record_batch_info *info, int64_t position)
{
    if (log->tail == NULL && (log->tail = calloc(LOG_TAIL_BATCHES, sizeof *log->tail)) == NULL)
        return;
    log->tail[log->tail_next++ % LOG_TAIL_BATCHES] =
        (struct tail_batch){.base_offset = info->base_offset,
                            .last_offset = info->last_offset,
                            .segment_base_offset = segment->base_offset,
                            .position = position,
                            .size_bytes = info->size_bytes};
}

/* Makes a batch visible to readers once its bytes are in the file, unless it awaits a sync. */
static void publish_batch(struct log *log, struct segment *segment, const struct append_batch *batch,
                          int64_t position, bool awaits_sync)
{
    pthread_mutex_lock(&log->state_lock);
    if (ASSERTIONS_ENABLED)
        log_assert_offsets(log);
    /* Neither published bytes (invariant 1) nor their offsets are used again. */
    ASSERT(segment == log_active(log) && position == segment->size_bytes);
    ASSERT(batch->info.base_offset >= log->end_offset);
    note_end_at_cut(log);
    if (awaits_sync) {
        log->hidden_from = min_i64(log->hidden_from, log->end_offset);
        log->awaited_end = batch->info.last_offset + 1;
    }
    segment_note_append(segment, batch->info.last_offset, position, batch->info.size_bytes,
                        batch->info.max_timestamp_ms, log->config.index_interval_bytes);
    if (segment_index_bytes(segment) != segment->active_index_bytes)
        active_index_bound(segment);
    note_tail_batch(log, segment, &batch->info, position);
    segment->file_used = open_files_clock();
    intact_ranges_note_append(&segment->intact, position);
    atomic_store_explicit(&segment->size_bytes, position + batch->info.size_bytes, memory_order_release);
    atomic_store_explicit(&log->end_offset, batch->info.last_offset + 1, memory_order_release);
    if (awaits_sync)
        journal_note_batch(log, batch->append != NULL &&
                                    (batch->append->origin == APPEND_FROM_CLIENT || batch->append->is_paced));
    pthread_mutex_unlock(&log->state_lock);
    atomic_fetch_add(&log->size_bytes, batch->info.size_bytes);
    log_mark_busy(log);
}

/* Counts the batch's records. Returns true if the batch must wait for a flush. */
static bool note_unflushed(struct log *log, const struct append_batch *batch)
{
    log->unflushed_records += (int64_t)batch->info.last_offset_delta + 1;
    if (log->unflushed_records >= log_flush_messages(&log->config)) {
        log->unflushed_records = 0;
        return true;
    }
    return false;
}

bool append_publish(struct log *log, const struct append_batch *batch)
{
    struct segment *segment = log_active(log);
    bool awaits_sync = note_unflushed(log, batch);

    update_producers(log, segment, batch);
    publish_batch(log, segment, batch, segment->size_bytes, awaits_sync);
    /* A standalone log settles the transaction at once. */
    if (batch->is_marker && atomic_load(&log->high_watermark) < 0)
        log_settle_txns(log);
    if (!awaits_sync && log->unflushed_since_ms == 0)
        log->unflushed_since_ms = clock_monotonic_us(log->env.clock) / 1000;
    /* A batch that follows a hidden one waits too, because acknowledged records must be readable. */
    return awaits_sync || log->hidden_from != INT64_MAX;
}

void append_end(struct log *log, int64_t size_bytes, unsigned batches)
{
    log_dir_note_appended(log->dir, size_bytes);
    window_note(log, size_bytes, batches);
    writeback_note_appended(log, size_bytes);
    if (log->role != LOG_STANDALONE)
        producer_checkpoints_note(log, size_bytes);
}

static void settle_batch(struct log *log, const struct append_batch *batch)
{
    struct log_append *append = batch->append;

    append->wait_for_flush |= append_publish(log, batch);
    append->pause_us = log_dir_pause_us(log->dir, DISK_PRODUCER, batch->info.size_bytes);
    append->outcome = APPEND_OK;
    append->base_offset = batch->info.base_offset;
    append->end_offset = batch->info.last_offset + 1;
}

static int64_t bytes_of(const struct append_batch *batches, unsigned count)
{
    int64_t size_bytes = 0;

    for (unsigned i = 0; i < count; i++)
        size_bytes += batches[i].info.size_bytes;
    return size_bytes;
}

static enum pst_status write_batches(struct log *log, const struct append_batch *batches, unsigned count)
{
    struct write_part parts[TOGETHER_MAX];

    for (unsigned i = 0; i < count; i++)
        parts[i] =
            (struct write_part){batches[i].bytes, batches[i].info.size_bytes, batches[i].info.base_offset,
                                batches[i].info.leader_epoch, .needs_patch = true};
    return write_to_active(log, parts, count, bytes_of(batches, count));
}

static void assign_offsets(struct append_batch *batch, int64_t base_offset)
{
    batch->info.base_offset = base_offset;
    batch->info.last_offset = base_offset + batch->info.last_offset_delta;
    batch->info.leader_epoch = batch->append->leader_epoch;
}

enum pst_status append_make_room(struct log *log, const struct record_batch_info *info, int64_t base_offset)
{
    enum pst_status status = PST_OK;

    /* A segment spans at most INT32_MAX offsets, and compaction on the leader can leave a larger gap. */
    if (base_offset + info->last_offset_delta - log->end_offset > INT32_MAX) {
        status = log_roll_at(log, base_offset, info->size_bytes);
        return status == PST_OK ? PST_AGAIN : status;
    }
    if (append_roll_is_due(log, info, log_active(log)->size_bytes, base_offset, 0))
        status = log_roll_at(log, log->end_offset, info->size_bytes);
    if (status == PST_OK)
        status = segment_ready(log_active(log));
    if (status == PST_OK)
        atomic_store_explicit(&log->active_closed, false, memory_order_relaxed);
    return status;
}

/* Prepares the active segment for this batch. Returns false if the batch is refused because the disk is
 * full or the log has failed. */
static bool make_segment_room(struct log *log, struct append_batch *batch, int64_t base_offset)
{
    struct log_append *append = batch->append;
    enum pst_status status;

    if (!has_room_for_append(log, append)) {
        append_refuse(append, APPEND_NO_SPACE, LOG_DIR_FULL_TEXT);
        return false;
    }
    status = append_make_room(log, &batch->info, base_offset);
    if (status == PST_OK && batch->is_marker && !batch->marker.commit)
        status = txn_index_reserve(log_active(log)->txns, 1);
    if (status == PST_OK)
        status = log_note_epoch(log, append->leader_epoch, base_offset);
    if (status != PST_OK) {
        fail_write(log, append, status);
        return false;
    }
    assign_offsets(batch, base_offset);
    return true;
}

/* Refuses batches that the caller will append again. The later ones of a call must not overtake the first,
 * and their checks must pass a second time, so the broker's timestamp is taken back. */
static void postpone_batches(const struct append_batch *batches, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct log_append *append = batches[i].append;

        if (append->origin == APPEND_FROM_CLIENT && append->append_time_ms >= 0)
            record_batch_set_max_timestamp(append->bytes, append->size_bytes, append->append_time_ms);
        append_refuse(append, APPEND_SUSPENDED, NULL);
    }
}

/* Checks the batch against the log's role, writer and producers. Returns false, with the outcome set, if it
 * is not to be appended. */
static bool check_state(struct log *log, struct append_batch *batch)
{
    struct log_append *append = batch->append;

    if (log->role == LOG_FOLLOWER || (log->role == LOG_LEADER && append->leader_epoch != log->leader_epoch)) {
        append_refuse(append, APPEND_STALE_LEADER, "the partition has another leader or a new leader epoch");
    } else if (append->leader_epoch >= 0 && append->leader_epoch < epoch_cache_latest(log->epochs)) {
        /* Recovery would truncate a batch whose leader epoch falls. */
        append_refuse(append, APPEND_STALE_LEADER, "the log already has a later leader epoch");
    } else if (log->config.writer != LOG_WRITER_CLIENTS) {
        append_refuse(append, APPEND_READ_ONLY, log->config.refusal);
    } else if (log->config.is_closed && !(batch->is_marker && log->first_unstable >= 0)) {
        append_refuse(append, APPEND_CLOSED, log->config.refusal);
        if (append->origin == APPEND_FROM_CLIENT && batch->info.producer_id >= 0)
            producer_state_await(log->producers, &batch->info);
    } else {
        return check_producer(log, batch);
    }
    return false;
}

/* Whether `next` is certain to pass the producer checks once `last` is in the log. */
static bool batch_follows(const struct record_batch_info *last, const struct record_batch_info *next)
{
    if (next->producer_id < 0)
        return true;
    return next->producer_id == last->producer_id && next->producer_epoch == last->producer_epoch &&
           next->base_sequence > last->base_sequence && /* not across a sequence wraparound */
           next->base_sequence == (int64_t)last->base_sequence + last->last_offset_delta + 1 &&
           ((next->attributes ^ last->attributes) & RECORD_BATCH_TRANSACTIONAL) == 0;
}

/* Returns how many batches, including the first, can share one write, and assigns their offsets. */
static unsigned join_batches(const struct log *log, struct append_batch *batches, unsigned count)
{
    int64_t position = log_active(log)->size_bytes;
    unsigned joined = 1;

    if (position == 0) /* the first batch sets the time from which the segment's age counts */
        return 1;
    for (; joined < count; joined++) {
        const struct append_batch *last = &batches[joined - 1];
        struct append_batch *next = &batches[joined];

        position += last->info.size_bytes;
        if (last->append->origin != APPEND_FROM_CLIENT || next->append->origin != APPEND_FROM_CLIENT ||
            last->append->is_progress || next->append->leader_epoch != last->append->leader_epoch ||
            !batch_follows(&last->info, &next->info) ||
            append_roll_is_due(log, &next->info, position, last->info.last_offset + 1, joined))
            break;
        assign_offsets(next, last->info.last_offset + 1);
    }
    return joined;
}

/* Appends or refuses the first batch, together with the batches that can share its write. Returns how many
 * batches now have an outcome. The caller holds append_lock. */
static unsigned append_next(struct log *log, struct append_batch *batches, unsigned count)
{
    struct append_batch *first = &batches[0];
    bool from_client = first->append->origin == APPEND_FROM_CLIENT;
    enum pst_status status = log_permit(log, LOG_APPEND);

    if (status == PST_OFFLINE) {
        fail_write(log, first->append, status);
        return 1;
    }
    if (status != PST_OK) {
        postpone_batches(batches, count);
        return count;
    }
    if (!check_state(log, first))
        return 1;
    if (make_segment_room(log, first, log->end_offset)) {
        count = join_batches(log, batches, count);
        status = write_batches(log, batches, count);
        if (status == PST_NOSPACE && count > 1) { /* there may be room for one */
            count = 1;
            status = write_batches(log, batches, 1);
        }
        if (status == PST_OK) {
            for (unsigned i = 0; i < count; i++)
                settle_batch(log, &batches[i]);
            append_end(log, bytes_of(batches, count), count);
            if (from_client) /* a coordinator also appends for idle consumers, which repeat their commits */
                log_dir_note_busy(log->dir);
            return count;
        }
        fail_write(log, first->append, status); /* the next append overwrites any partial write */
    }
    if (from_client && first->info.producer_id >= 0)
        producer_state_await(log->producers, &first->info);
    return 1;
}

bool log_is_mapped(const struct log *log)
{
    return atomic_load_explicit(&log->mapped, memory_order_relaxed);
}

enum log_txn_state log_txn_of(struct log *log, int64_t producer_id, int16_t producer_epoch)
{
    enum log_txn_state txn;

    pthread_mutex_lock(&log->append_lock);
    txn = producer_state_txn(log->producers, producer_id, producer_epoch);
    pthread_mutex_unlock(&log->append_lock);
    return txn;
}

uint32_t log_txn_guard(struct log *log, int64_t producer_id)
{
    uint32_t guard;

    pthread_mutex_lock(&log->append_lock);
    guard = producer_state_guard(log->producers, producer_id);
    pthread_mutex_unlock(&log->append_lock);
    return guard;
}

enum pst_status log_open_txns(struct log *log, struct log_open_txn **ret, size_t *ret_count)
{
    enum pst_status status;

    *ret = NULL;
    *ret_count = 0;
    if (atomic_load(&log->first_unstable) < 0 || log_writer(log) != LOG_WRITER_CLIENTS)
        return PST_OK;
    pthread_mutex_lock(&log->append_lock);
    status =
        producer_state_open_txns(log->producers, clock_monotonic_us(log->env.clock) / 1000, ret, ret_count);
    pthread_mutex_unlock(&log->append_lock);
    return status;
}

bool log_doubt_txn(struct log *log, const struct log_open_txn *txn, bool is_in_doubt)
{
    bool is_open;

    pthread_mutex_lock(&log->append_lock);
    is_open =
        log->config.writer == LOG_WRITER_CLIENTS && producer_state_doubt(log->producers, txn, is_in_doubt);
    pthread_mutex_unlock(&log->append_lock);
    return is_open;
}

/* `count` is at most TOGETHER_MAX. Returns how many batches precede the first that exceeds its budget. */
static unsigned append_together(struct log *log, const struct log_config *config, struct log_append *appends,
                                unsigned count)
{
    struct append_batch batches[TOGETHER_MAX];
    unsigned checked = 0;
    unsigned taken = 0;

    for (; taken < count; taken++) {
        struct log_append *append = &appends[taken];

        batches[checked].append = append;
        if (append_check(log, config, append, &batches[checked]))
            checked++;
        else if (append->outcome == APPEND_BLOCKS)
            break;
        else if (append->outcome == APPEND_NOMEM) /* the producer retries it */
            log_await(log, append);
    }
    pthread_mutex_lock(&log->append_lock);
    for (unsigned i = 0; i < checked;)
        i += append_next(log, &batches[i], checked - i);
    pthread_mutex_unlock(&log->append_lock);
    for (unsigned i = 0; i < checked; i++)
        append_batch_free(&batches[i]);
    return taken;
}

void log_append(struct log *log, struct log_append *appends, unsigned count)
{
    int64_t start_offset = log_offsets(log).start;
    bool paused = log_is_paused(log);
    unsigned done = 0;
    struct log_config config;

    pthread_mutex_lock(&log->append_lock);
    config = log->config;
    pthread_mutex_unlock(&log->append_lock);
    for (unsigned i = 0; i < count; i++)
        appends[i].log_start_offset = start_offset;
    while (done < count && !paused) { /* a paused log refuses before the batch is patched */
        unsigned wanted = count - done < TOGETHER_MAX ? count - done : TOGETHER_MAX;
        unsigned taken = append_together(log, &config, appends + done, wanted);

        done += taken;
        if (taken < wanted)
            break;
    }
    for (; done < count; done++)
        append_refuse(&appends[done], paused ? APPEND_SUSPENDED : APPEND_BLOCKS, NULL);
}
