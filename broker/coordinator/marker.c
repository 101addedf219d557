#include "broker/coordinator/marker.h"

#define REPLICATION_TIMEOUT_US 30000000 /* for followers; after that the marker is written again */

enum append_outcome marker_write(struct partition *partition, const struct txn_marker *marker,
                                 const struct clock *clock, struct pending_ack *ret_ack)
{
    uint8_t batch[TXN_MARKER_BYTES];
    struct log_append append = {.bytes = batch,
                                .size_bytes = sizeof batch,
                                .origin = APPEND_FROM_COORDINATOR,
                                .leader_epoch = PARTITION_ANY_EPOCH,
                                .txn_version = marker->version};

    txn_marker_encode(marker, clock_wall_ms(clock), batch);
    partition_append_blocking(partition, &append);
    *ret_ack = pending_ack_of(&append);
    ret_ack->deadline_us = clock_monotonic_us(clock) + REPLICATION_TIMEOUT_US;
    return append.outcome;
}
