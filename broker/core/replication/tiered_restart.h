/* Restarts a follower's log after the last object that its leader has tiered. A thread of the tier does the
 * work, so the fetcher goes on with its other partitions. Threads: any; nothing blocks. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_TIERED_RESTART_H
#define PENSTOCK_BROKER_CORE_REPLICATION_TIERED_RESTART_H

#include "broker/core/partition/partition.h"

struct tiered_restart;

/* What one leader has said. */
struct tiered_range {
    struct follow_position refused; /* got OFFSET_MOVED_TO_TIERED_STORAGE */
    int64_t start_offset;
    int64_t last_offset; /* of its last object */
    int32_t last_epoch;
};

/* The partition must have a store. Returns NULL if out of memory. */
struct tiered_restart *tiered_restart_begin(struct partition *partition, const struct tiered_range *range);
/* Both accept NULL. A restart that is released goes on. */
bool tiered_restart_is_running(const struct tiered_restart *restart);
void tiered_restart_release(struct tiered_restart *restart);

#endif
