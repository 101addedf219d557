#include "broker/core/partition/partition_mirror.h"

#include "broker/core/log/files/producer_reset.h"
#include "broker/core/partition/batch_reader.h"
#include "broker/core/partition/partition_end.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/txn_marker.h"

#include <inttypes.h>
#include <stdlib.h>

#define SEARCH_SLICE_BYTES (1u << 20)
/* A log with more batches than this gets the reset record without a search for producers. */
#define SEARCH_BATCHES_MAX 100000

static enum append_outcome outcome_of_status(enum pst_status status)
{
    switch (status) {
    case PST_OK:
        return APPEND_OK;
    case PST_AGAIN:
        return APPEND_SUSPENDED;
    case PST_INVALID:
        return APPEND_INVALID_RECORD;
    case PST_NOSPACE:
        return APPEND_NO_SPACE;
    case PST_NOMEM:
        return APPEND_NOMEM;
    default:
        return APPEND_OFFLINE;
    }
}

/* The log checks the epoch and the writer again under its append lock. */
static enum append_outcome check_copy(struct partition *partition, const struct log *log,
                                      int32_t leader_epoch, enum log_writer writer)
{
    if (!partition_is_led(partition) || partition_leader_epoch(partition) != leader_epoch ||
        atomic_load(&partition->deleted))
        return APPEND_STALE_LEADER;
    if (log == NULL)
        return APPEND_OFFLINE;
    if (log_writer(log) != writer)
        return APPEND_STALE_LEADER;
    return partition_is_stalled(partition) ? APPEND_SUSPENDED : APPEND_OK;
}

static enum append_outcome install_as_writer(struct partition *partition, struct mirrored_batches *batches,
                                             enum log_writer writer)
{
    struct log_replicated append = {.leader_epoch = batches->leader_epoch, .is_own = true, .writer = writer};

    partition_install_batches(partition, &append, batches->bytes, batches->size_bytes);
    batches->text = append.text;
    batches->end_offset = append.end_offset;
    return append.outcome;
}

/* ---- copying ---- */

static enum append_outcome check_copying(struct partition *partition, int32_t leader_epoch)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum append_outcome outcome = check_copy(partition, log, leader_epoch, LOG_WRITER_SOURCE);

    if (log != NULL)
        partition_unpin_log(partition, pin);
    return outcome;
}

enum append_outcome partition_append_mirrored(struct partition *partition, struct mirrored_batches *batches)
{
    enum append_outcome outcome = check_copying(partition, batches->leader_epoch);

    batches->text = NULL;
    batches->end_offset = -1;
    return outcome == APPEND_OK ? install_as_writer(partition, batches, LOG_WRITER_SOURCE) : outcome;
}

enum append_outcome partition_begin_mirrored(struct partition *partition, int32_t leader_epoch,
                                             int64_t offset)
{
    enum append_outcome outcome = check_copying(partition, leader_epoch);

    return outcome == APPEND_OK ? outcome_of_status(partition_restart_leader(partition, offset)) : outcome;
}

/* ---- promoting ---- */

struct promotion {
    struct partition *partition;
    struct log *log; /* pinned */
    int32_t leader_epoch;
    int64_t now_ms;
    struct shared_producers shared;
};

static enum append_outcome append_at_end(const struct promotion *promotion, uint8_t *batch, size_t size_bytes)
{
    struct mirrored_batches batches = {batch, size_bytes, .leader_epoch = promotion->leader_epoch};
    int64_t offset = log_offsets(promotion->log).end;

    record_batch_set_offsets(batch, offset, promotion->leader_epoch);
    return install_as_writer(promotion->partition, &batches, LOG_WRITER_HANDOVER);
}

/* No coordinator here knows these producers, and one with the same id must not be fenced. */
static enum append_outcome abort_copied_txn(const struct promotion *promotion,
                                            const struct log_producer *producer)
{
    const struct txn_marker marker = {.producer_id = producer->producer_id,
                                      .producer_epoch = producer->producer_epoch,
                                      .coordinator_epoch = (int32_t)max_i64(producer->coordinator_epoch, 0)};
    uint8_t batch[TXN_MARKER_BYTES];
    enum append_outcome outcome;

    txn_marker_encode(&marker, promotion->now_ms, batch);
    outcome = append_at_end(promotion, batch, sizeof batch);
    if (outcome == APPEND_OK)
        LOG_WARN("mirror.txn.aborted",
                 "topic=%s partition=%d producer=%" PRId64 " offset=%" PRId64
                 " reason=\"the source's transaction was open at the promotion\"",
                 promotion->partition->topic, promotion->partition->index, producer->producer_id,
                 producer->txn_first_offset);
    return outcome;
}

/* Reads the headers from `offset` to the log's end. Returns true only if it is certain that no producer's
 * batch follows the last reset record. Without such a record, that needs `is_whole_log`. */
static bool ends_without_producers(const struct promotion *promotion, int64_t offset, bool is_whole_log)
{
    struct batch_reader reader =
        BATCH_READER(.partition = promotion->partition, .view = VIEW_END, .may_block = true,
                     .reads_headers = true, .offset = offset, .claim.granted_bytes = SIZE_MAX);
    int64_t end_offset = log_offsets(promotion->log).end, before = -1, batches_left = SEARCH_BATCHES_MAX;
    enum pst_status status = PST_EOF;
    bool has_none = is_whole_log;
    const uint8_t *bytes;

    while (status == PST_EOF && before < reader.offset && reader.offset < end_offset) {
        before = reader.offset;
        status = batch_reader_open(&reader, SEARCH_SLICE_BYTES);
        while (status == PST_OK && (status = batch_reader_next(&reader)) == PST_OK && batches_left-- > 0) {
            if (reader.batch.producer_id >= 0 && reader.batch.producer_id < promotion->shared.id_end)
                has_none = false;
            else if (batch_may_reset_producers(&reader.batch) &&
                     batch_reader_bytes(&reader, &bytes) == PST_OK)
                has_none |= batch_resets_producers(&reader.batch, bytes);
            reader.offset = reader.batch.last_offset + 1;
        }
    }
    batch_reader_free(&reader);
    return has_none && reader.offset >= end_offset;
}

/* It is not enough that the producers have expired here: a replica that reads their batches knows
 * them again. */
static bool has_expired_producers(const struct promotion *promotion)
{
    struct log_offsets offsets = log_offsets(promotion->log);

    return !ends_without_producers(promotion, offsets.end - 1, false) &&
           !ends_without_producers(promotion, offsets.local_start, offsets.local_start <= offsets.start);
}

enum sharing { SHARES_NONE, SHARES_MAYBE, SHARES_SOME };

/* Of a producer whose last batch is a marker, the log's state has no offset. */
static enum sharing find_shared_producers(struct log *log, struct shared_producers shared)
{
    struct log_offsets offsets = log_offsets(log);
    enum sharing found =
        shared.id_end == ALL_PRODUCER_IDS && offsets.start < offsets.end ? SHARES_MAYBE : SHARES_NONE;
    struct log_producer *producers = NULL;
    unsigned count = 0;

    if (log_producers(log, &producers, &count) != PST_OK)
        return SHARES_SOME;
    for (unsigned i = 0; i < count && found != SHARES_SOME; i++) {
        const struct log_producer *one = &producers[i];
        bool is_hashed = one->producer_id >= PRODUCER_IDS_OF_OUTBOXES;

        if (is_hashed ? producer_outlasts_reset(one->producer_id, one->coordinator_epoch)
                      : one->producer_id >= shared.id_end)
            continue;
        if (is_hashed || shared.first_offset == 0 || one->last_offset >= shared.first_offset)
            found = SHARES_SOME;
        else if (one->last_offset < 0)
            found = SHARES_MAYBE;
    }
    free(producers);
    return found;
}

/* Some clients hand control records to the application, so only a log that needs the record gets it. */
static bool needs_reset(const struct promotion *promotion)
{
    enum sharing found = find_shared_producers(promotion->log, promotion->shared);

    if (found != SHARES_MAYBE)
        return found == SHARES_SOME;
    return promotion->shared.id_end == ALL_PRODUCER_IDS
               ? has_expired_producers(promotion)
               : !ends_without_producers(
                     promotion, max_i64(promotion->shared.first_offset, log_offsets(promotion->log).start),
                     true);
}

bool partition_may_need_reset(struct partition *partition, struct shared_producers shared)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool may_need = log == NULL || find_shared_producers(log, shared) != SHARES_NONE;

    if (log != NULL)
        partition_unpin_log(partition, pin);
    return may_need;
}

static enum append_outcome end_copied_producers(const struct promotion *promotion, size_t *aborted_count)
{
    struct log_producer *producers = NULL;
    uint8_t reset[PRODUCER_RESET_BYTES];
    unsigned count = 0;
    enum append_outcome outcome = outcome_of_status(log_producers(promotion->log, &producers, &count));

    for (unsigned i = 0; i < count && outcome == APPEND_OK; i++) {
        if (producers[i].txn_first_offset < 0)
            continue;
        outcome = abort_copied_txn(promotion, &producers[i]);
        *aborted_count += outcome == APPEND_OK;
    }
    free(producers);
    if (outcome != APPEND_OK || !needs_reset(promotion))
        return outcome;
    producer_reset_encode(promotion->now_ms, reset);
    return append_at_end(promotion, reset, sizeof reset);
}

enum append_outcome partition_promote(struct partition *partition, int32_t leader_epoch,
                                      struct shared_producers shared, struct partition_promotion *ret)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    const struct promotion promotion = {partition, log, leader_epoch, clock_wall_ms(&real_clock), shared};
    enum append_outcome outcome = check_copy(partition, log, leader_epoch, LOG_WRITER_HANDOVER);

    *ret = (struct partition_promotion){0};
    if (outcome == APPEND_OK) {
        outcome = end_copied_producers(&promotion, &ret->aborted_count);
        ret->ack = (struct pending_ack){.end_offset = log_offsets(log).end,
                                        .leader_epoch = leader_epoch,
                                        .synced = true,
                                        .replicated = partition->env != NULL};
    }
    if (log != NULL)
        partition_unpin_log(partition, pin);
    return outcome;
}
