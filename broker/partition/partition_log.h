/* What the rest of the broker may ask of a partition's log, without pinning it. batch_reader.h reads its
 * records. Each function does what the log's function of the same name does, and fails with false or
 * PST_OFFLINE if the log is unusable; partition_status then gives the reason. Threads: any. */
#ifndef PENSTOCK_BROKER_PARTITION_PARTITION_LOG_H
#define PENSTOCK_BROKER_PARTITION_PARTITION_LOG_H

#include "broker/partition/partition.h"

struct log_summary {
    struct log_offsets offsets;
    int64_t size_bytes;
    struct log_dir *dir;
    bool is_offline;
    bool is_mapped;
};

/* Succeeds for a log whose directory has failed too, because these values are in memory. Never blocks. */
MUST_CHECK bool partition_summarize_log(struct partition *partition, struct log_summary *ret);
MUST_CHECK bool partition_offsets(struct partition *partition, struct log_offsets *ret); /* never blocks */
MUST_CHECK bool partition_epoch_end(struct partition *partition, int32_t epoch, int32_t current_epoch,
                                    int32_t *ret_epoch, int64_t *ret_end_offset);
MUST_CHECK enum pst_status partition_find_time(struct partition *partition, int64_t timestamp_ms,
                                               int64_t end_offset, int64_t *ret_offset); /* blocks */
/* Returns false if no check follows. */
bool partition_report_damage(struct partition *partition, int64_t offset, bool is_certain);

/* ---- producers; an event loop must check partition_is_stalled first ---- */

/* Calls log_txn_guard, unless ret_guard is NULL, and then log_txn_of. */
MUST_CHECK bool partition_txn_of(struct partition *partition, int64_t producer_id, int16_t producer_epoch,
                                 uint32_t *ret_guard, enum log_txn_state *ret);
MUST_CHECK enum pst_status partition_producers(struct partition *partition, struct log_producer **ret,
                                               unsigned *ret_count);
/* Keeps the log from accepting later batches of this producer before the retry of this one (log_await). */
void partition_await_retry(struct partition *partition, const struct log_append *append);

#endif
