#include "broker/coordinator/marker.h"

#define PATIENCE_US 30000000 /* for followers; after that the marker is written again */

enum append_outcome marker_write(struct partition *partition, const struct txn_marker *marker,
                                 const struct clock *clock, struct partition_promise *ret_promise)
{
    uint8_t batch[TXN_MARKER_BYTES];
    struct log_append append = {.bytes = batch,
                                .size_bytes = sizeof batch,
                                .origin = APPEND_FROM_COORDINATOR,
                                .leader_epoch = PARTITION_ANY_EPOCH,
                                .txn_version = marker->version};

    txn_marker_encode(marker, clock_wall_ms(clock), batch);
    partition_append_blocking(partition, &append);
    *ret_promise = partition_promise_of(&append);
    ret_promise->deadline_us = clock_monotonic_us(clock) + PATIENCE_US;
    return append.outcome;
}
