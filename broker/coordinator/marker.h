/* Ends transactions in partitions that this node leads. */
#ifndef PENSTOCK_BROKER_COORDINATOR_MARKER_H
#define PENSTOCK_BROKER_COORDINATOR_MARKER_H

#include "broker/partition/partition.h"
#include "protocol/txn_marker.h"

/* Appends the marker to the partition.  Blocks on the write.  With APPEND_OK, nobody may count on it before
 * *ret_promise is kept, if partition_promise_is_open: the caller then sets `done` and calls
 * partition_wait_safe. */
enum append_outcome marker_write(struct partition *partition, const struct txn_marker *marker,
                                 const struct clock *clock, struct partition_promise *ret_promise);

#endif
