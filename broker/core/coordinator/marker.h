/* Writes transaction markers to partitions that this broker leads. */
#ifndef PENSTOCK_BROKER_CORE_COORDINATOR_MARKER_H
#define PENSTOCK_BROKER_CORE_COORDINATOR_MARKER_H

#include "broker/core/partition/partition.h"
#include "protocol/txn_marker.h"

/* Appends the marker unless it is MARKER_SYNC_ONLY, blocking on the write. After APPEND_OK, if
 * pending_ack_must_wait(ret_ack), the marker counts as written only when that ack completes. The caller then
 * sets `done` and calls partition_await_ack. */
enum append_outcome marker_write(struct partition *partition, const struct txn_marker *marker,
                                 const struct clock *clock, struct pending_ack *ret_ack);

#endif
