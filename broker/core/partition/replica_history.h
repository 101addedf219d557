/* What a replica has seen since its log was opened. From that it decides which records it sets aside before
 * it removes them, and whether it may have missed a tombstone. broker/core/replication/README.md has the
 * reasons.
 *
 * The functions are pure: they use no log, lock or clock. The partition's lock guards the struct. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_REPLICA_HISTORY_H
#define PENSTOCK_BROKER_CORE_PARTITION_REPLICA_HISTORY_H

#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/log.h"
#include "broker/core/metadata/image/image.h"

/* At time_ms on the wall clock, no record from `offset` on was committed yet. All zeros: nothing is known. */
struct commit_bound {
    int64_t offset;
    int64_t time_ms;
};

/* A truncation that waits for room. A leader forgets the epochs below its start, so its later responses may
 * name a later offset, or no divergence at all. */
struct waiting_tail {
    bool exists;
    int32_t leader_epoch; /* of the leader that lacks the tail */
    int64_t offset;
};

/* All zeros is the state of a log that has just been opened. */
struct replica_history {
    bool is_in_isr;                /* according to the metadata */
    bool has_agreed;               /* it has led or had no divergence, and has seen every election since */
    int32_t agreed_epoch;          /* the last leader epoch in which that was so */
    int32_t unclean_epoch;         /* the leader epoch of the last known unclean election; 0: none */
    int32_t earlier_unclean_epoch; /* that of the one before */
    bool is_copying; /* it is outside the ISR, and has all its records from the leader of copy_epoch */
    int32_t copy_epoch;
    int64_t copy_began_ms; /* wall clock */
    struct commit_bound bound;
    struct waiting_tail tail;
};

void replica_history_assign(struct replica_history *history, const struct metadata_partition *assigned,
                            int32_t node_id);
/* Returns the first offset of the tail that waits for room under this leader, or -1. */
int64_t replica_history_waiting_tail(const struct replica_history *history, int32_t leader_epoch);
/* Records a response without a divergence, before its records are appended. */
void replica_history_follow(struct replica_history *history, int32_t leader_epoch, bool log_is_empty,
                            int64_t now_ms);
/* Whether the replica has had no such response in this epoch yet. */
bool replica_history_is_new_leader(const struct replica_history *history, int32_t leader_epoch);

/* Whether an unclean election has followed the log's last records, which have `last_epoch`. */
bool replica_history_lost_election(const struct replica_history *history, int32_t last_epoch);
/* Returns what is known about records above the high watermark that the leader does not have. `next_epoch` is
 * as in struct follow_response. */
enum set_aside_kind replica_history_judge_tail(const struct replica_history *history, int32_t last_epoch,
                                               int32_t next_epoch);

/* Whether the leader may have removed a tombstone or a marker that this replica needs, given that it has
 * compacted records beyond the end of this log. newest_ms is log_newest_time. */
bool replica_history_may_miss_removal(const struct replica_history *history, const struct log_config *config,
                                      int64_t end_offset, int64_t newest_ms, int64_t now_ms);
/* Whether the records' timestamps prove so little about that, that a commit_bound is worth storing. */
bool replica_history_needs_bound(const struct log_config *config);

#endif
