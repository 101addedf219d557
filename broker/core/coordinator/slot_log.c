/* Writes to a slot's partition, and waits until the writes are committed. */
#include "broker/core/coordinator/coordinator_internal.h"
#include "broker/core/coordinator/marker.h"
#include "broker/core/log/log.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "common/os/logger.h"
#include "common/os/reserve.h"
#include "protocol/error_codes.h"

#define REPLICATION_TIMEOUT_US                                                                               \
    5000000 /* how long clients wait for followers: Kafka's offsets.commit.timeout.ms */

static enum kafka_error error_of_write(enum append_outcome outcome)
{
    switch (outcome) {
    case APPEND_OK:
        return KAFKA_NONE;
    case APPEND_STALE_LEADER:
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    case APPEND_NO_SPACE:
    case APPEND_OFFLINE:
        return KAFKA_NOT_COORDINATOR; /* as in Kafka, so that clients look up the coordinator again */
    case APPEND_INVALID_PRODUCER_EPOCH:
        return KAFKA_INVALID_PRODUCER_EPOCH;
    case APPEND_INVALID_TXN_STATE:
        return KAFKA_INVALID_TXN_STATE;
    case APPEND_TXN_IN_DOUBT:
    case APPEND_CLOSED:
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    case APPEND_COORDINATOR_FENCED:
        return KAFKA_TRANSACTION_COORDINATOR_FENCED;
    default:
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
}

static void note_write(struct slot *slot, int64_t begun_us)
{
    durations_note(&slot->thread->writes, clock_monotonic_us(slot->coordinator->settings.clock) - begun_us);
}

/* Appends a batch in the leader epoch in which the shard was loaded. */
static enum kafka_error append_to_slot(struct slot *slot, struct shard *shard, struct log_append *append)
{
    struct coordinator *coordinator = slot->coordinator;
    int64_t begun_us = clock_monotonic_us(coordinator->settings.clock);
    struct pending_ack ack;
    struct partition *partition;
    enum kafka_error error;

    if (partition_table_find(coordinator->settings.partition_table, internal_topic(coordinator),
                             slot->partition, &partition) != PST_OK)
        return KAFKA_NOT_COORDINATOR;
    append->origin = APPEND_FROM_COORDINATOR;
    append->is_paced = coordinator->settings.kind->is_paced;
    append->leader_epoch = shard->leader_epoch;
    partition_append_across_move(partition, append);
    if (append->outcome == APPEND_NO_SPACE && shard->frees_space) {
        partition_enter_reserve(partition);
        partition_append_across_move(partition, append);
        reserve_leave();
    }
    error = error_of_write(append->outcome);
    ack = pending_ack_of(append);
    if (error == KAFKA_NONE)
        shard->end_offset = ack.end_offset;
    if (error == KAFKA_NONE && (pending_ack_must_wait(&ack) || shard->wants_sync)) {
        shard_await(shard, ack.end_offset);
        shard->wants_sync |= ack.synced;
        slot->commit.begun_us = slot->commit.begun_us == 0 ? begun_us : slot->commit.begun_us;
    } else {
        note_write(slot, begun_us);
    }
    partition_unref(partition);
    return error;
}

bool slot_is_writable(void *arg, const struct shard *shard)
{
    const struct coordinator *coordinator = arg;
    struct partition *partition;
    bool is_writable;

    if (!coordinator->settings.is_clustered ||
        partition_table_find(coordinator->settings.partition_table, internal_topic(coordinator),
                             shard->partition, &partition) != PST_OK)
        return true; /* standalone, or the write itself will report the error */
    is_writable = partition_check_write(partition, true) != KAFKA_NOT_ENOUGH_REPLICAS;
    partition_unref(partition);
    return is_writable;
}

enum kafka_error slot_write(void *arg, struct shard *shard, uint8_t *batch, uint32_t size_bytes,
                            uint32_t txn_guard)
{
    struct log_append append = {.bytes = batch, .size_bytes = size_bytes, .txn_guard = txn_guard};

    return append_to_slot(coordinator_slot(arg, shard->partition), shard, &append);
}

enum kafka_error slot_write_marker(void *arg, struct shard *shard, const struct txn_marker *marker)
{
    const struct coordinator *coordinator = arg;
    uint8_t batch[TXN_MARKER_BYTES];
    struct log_append append = {.bytes = batch,
                                .size_bytes = sizeof batch,
                                .txn_guard = marker->guard,
                                .txn_version = marker->version};

    shard->wants_sync |= marker->sync == MARKER_SYNC_ALWAYS;
    txn_marker_encode(marker, clock_wall_ms(coordinator->settings.clock), batch);
    return append_to_slot(coordinator_slot(coordinator, shard->partition), shard, &append);
}

/* ---- commits ---- */

static void commit_ended(struct mail *mail)
{
    struct slot *slot = CONTAINER_OF(mail, struct slot, commit.ended);
    struct slot_commit *commit = &slot->commit;
    struct shard *shard = slot->shard;

    commit->is_open = false;
    if (shard == NULL || commit->is_stale) {
        slot->touched = shard != NULL; /* a new shard may need its own wait by now */
        return;
    }
    if (commit->first_write_us != 0)
        note_write(slot, commit->first_write_us);
    switch (commit->error) {
    case KAFKA_NONE:
        shard_committed(shard, commit->ack.end_offset, commit->turn);
        slot->touched = true;
        break;
    case KAFKA_REQUEST_TIMED_OUT:
        LOG_WARN("coordinator.commit",
                 "topic=%s partition=%d reason=\"timed out waiting for the in-sync replicas\"",
                 slot->coordinator->settings.kind->topic, slot->partition);
        shard_fail_responses(shard, commit->turn, KAFKA_COORDINATOR_NOT_AVAILABLE);
        slot->touched = true;
        break;
    default:
        slot_fail(slot, commit->error);
    }
}

/* Any thread. */
static void commit_done(struct pending_ack *ack, enum kafka_error error)
{
    struct slot *slot = CONTAINER_OF(ack, struct slot, commit.ack);

    slot->commit.error = error;
    partition_unref(slot->commit.partition);
    mailbox_post(slot->thread->box, &slot->commit.ended);
}

void slot_await_commit(struct slot *slot)
{
    struct coordinator *coordinator = slot->coordinator;
    struct slot_commit *commit = &slot->commit;

    if (slot->shard->awaited_end == NOTHING_AWAITED)
        return;
    if (!slot_is_writable(coordinator, slot->shard)) /* do not keep clients waiting in vain */
        shard_fail_responses(slot->shard, shard_flushed_turn(slot->shard), KAFKA_COORDINATOR_NOT_AVAILABLE);
    if (commit->is_open)
        return;
    if (partition_table_find(coordinator->settings.partition_table, internal_topic(coordinator),
                             slot->partition, &commit->partition) != PST_OK) {
        slot_fail(slot, KAFKA_NOT_COORDINATOR);
        return;
    }
    commit->ack = (struct pending_ack){.end_offset = slot->shard->awaited_end,
                                       .leader_epoch = slot->shard->leader_epoch,
                                       .synced = slot->shard->wants_sync,
                                       .replicated = true,
                                       .deadline_us = clock_monotonic_us(coordinator->settings.clock) +
                                                      REPLICATION_TIMEOUT_US,
                                       .done = commit_done};
    commit->ended.deliver = commit_ended;
    commit->turn = shard_flushed_turn(slot->shard);
    commit->first_write_us = commit->begun_us;
    commit->begun_us = 0;
    slot->shard->wants_sync = false;
    commit->is_stale = false;
    commit->is_open = true;
    partition_await_ack(commit->partition, &commit->ack);
}

void slot_cancel_commit(struct slot *slot)
{
    struct coordinator *coordinator = slot->coordinator;
    struct partition *partition;

    if (!slot->commit.is_open ||
        partition_table_find(coordinator->settings.partition_table, internal_topic(coordinator),
                             slot->partition, &partition) != PST_OK)
        return; /* a deleted partition fails its pending acks itself */
    partition_cancel_ack(partition, &slot->commit.ack);
    partition_unref(partition);
}
