#include "broker/core/coordinator/marker.h"

#include "broker/core/partition/partition_log.h"

#define REPLICATION_TIMEOUT_US 30000000 /* for followers; after that the marker is written again */

static enum append_outcome ack_for_sync(struct partition *partition, struct pending_ack *ret_ack)
{
    struct log_offsets offsets;

    if (!partition_is_led(partition))
        return APPEND_STALE_LEADER;
    if (!partition_offsets(partition, &offsets))
        return APPEND_OFFLINE;
    *ret_ack = (struct pending_ack){.end_offset = offsets.end, .synced = true};
    return APPEND_OK;
}

enum append_outcome marker_write(struct partition *partition, const struct txn_marker *marker,
                                 const struct clock *clock, struct pending_ack *ret_ack)
{
    uint8_t batch[TXN_MARKER_BYTES];
    struct log_append append = {.bytes = batch,
                                .size_bytes = sizeof batch,
                                .origin = APPEND_FROM_COORDINATOR,
                                .leader_epoch = PARTITION_ANY_EPOCH,
                                .txn_guard = marker->guard,
                                .txn_version = marker->version};

    if (marker->sync == MARKER_SYNC_ONLY)
        return ack_for_sync(partition, ret_ack);
    txn_marker_encode(marker, clock_wall_ms(clock), batch);
    partition_append_blocking(partition, &append);
    *ret_ack = pending_ack_of(&append);
    ret_ack->synced |= marker->sync == MARKER_SYNC_ALWAYS;
    ret_ack->deadline_us = clock_monotonic_us(clock) + REPLICATION_TIMEOUT_US;
    return append.outcome;
}
