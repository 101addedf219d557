/* What the start and the backup may do with a partition that is not served, because its log is short or
 * closed. log/lost_end.h has the rules and the threads. Without a log, the functions do nothing, and those
 * with a status return PST_OFFLINE. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_END_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_END_H

#include "broker/core/partition/partition.h"

struct tier_tail;

struct partition_end {
    int64_t offset;         /* the log's end */
    int64_t reached_offset; /* as log_reached_offset */
    bool is_short;
    bool may_lack_synced;
    bool awaits_backup;
};

/* Returns false without a log. These three never block. */
MUST_CHECK bool partition_end_of(struct partition *partition, struct partition_end *ret);
void partition_note_reached(struct partition *partition, int64_t offset);
void partition_await_backup(struct partition *partition);

/* The one way to put batches into a partition at their own offsets. It skips those that the log has, so a
 * call can be repeated. The outcomes are those of log_append_replicated. Blocks.
 * - Without ret_ack, the log is short, and gets its own batches back unchanged.
 * - With ret_ack, the log must be closed (log_config.is_closed) and led by this broker. The batches get its
 *   leader epoch in place, and *ret_ack waits until the whole log is synced and replicated. */
MUST_CHECK enum append_outcome partition_install(struct partition *partition, uint8_t *bytes,
                                                 size_t size_bytes, struct pending_ack *ret_ack);
/* The same for partition_mirror.c, which sets all inputs of `append` but the bytes. */
void partition_install_batches(struct partition *partition, struct log_replicated *append, uint8_t *bytes,
                               size_t size_bytes);
/* For partition_leading.c, before the new leader serves: appends the reset record to a promoted log that may
 * end before its promotion, and puts its open transactions in doubt. Does nothing for other logs. Blocks. */
void partition_repeat_reset(const struct partition *partition, struct log *log, int32_t leader_epoch);
/* Empties the leader's log, and lets it begin at an offset above its end. The end itself changes nothing. The
 * followers then find theirs out of range, and do the same. Returns PST_INVALID if the log ends higher, and
 * PST_AGAIN on a follower. Blocks. */
MUST_CHECK enum pst_status partition_restart_leader(struct partition *partition, int64_t offset);
/* Empties the log, which then begins at start_offset. With a tail, it has the store's objects up to that one.
 * Fails as log_restart_from_tail does. Blocks. */
MUST_CHECK enum pst_status partition_restart(struct partition *partition, int64_t start_offset,
                                             const struct tier_tail *tail);
/* Calls log_settle_end, after which the partition is served. Blocks. */
MUST_CHECK enum pst_status partition_settle_end(struct partition *partition);

#endif
