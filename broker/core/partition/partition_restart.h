/* Lets a follower skip the records that its leader has only in the object store. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_RESTART_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_RESTART_H

#include "broker/core/log/files/tier_object.h"
#include "broker/core/partition/partition.h"

/* Restarts the log after the tail's object. `refused` is the position that got
 * OFFSET_MOVED_TO_TIERED_STORAGE; nothing happens if the replica has left it. Failures are logged. Any
 * thread; blocks. */
void partition_restart_from_tail(struct partition *partition, const struct follow_position *refused,
                                 int64_t leader_start, const struct tier_tail *tail);

#endif
