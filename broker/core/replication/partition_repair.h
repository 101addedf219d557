/* Repairs damaged segments from a backup while the broker runs, on a single node or in a cluster.
 *
 * Threads: one at a time, beside the repairs from other replicas. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_PARTITION_REPAIR_H
#define PENSTOCK_BROKER_CORE_REPLICATION_PARTITION_REPAIR_H

#include "broker/core/log/repair/repair.h"

struct partition;

struct repair_source {
    /* Passes all that the backup has of log_repair_missing to log_repair_add, and fails unless the backup
     * covers those offsets. The log is not pinned meanwhile. PST_IO must mean the log's own disk. */
    enum pst_status (*supply)(void *arg, struct log_repair *repair);
    void *arg;
    const _Atomic bool *stop;
};

/* As log_next_damaged. Returns -1 for an unusable log. Never blocks. */
int64_t partition_next_damaged(struct partition *partition, int64_t after);
/* Repairs the first damage from `offset` to the end of its segment, whose offsets are then in *ret. Blocks.
 * Returns PST_EOF if there is none, PST_AGAIN if the segment is busy, PST_INVALID if the backup has another
 * state of the segment, or the error of the source or the disk. */
MUST_CHECK enum pst_status partition_repair(struct partition *partition, int64_t offset,
                                            const struct repair_source *source, struct log_gap *ret);

#endif
