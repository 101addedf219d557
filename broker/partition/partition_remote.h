/* Reads of offsets that only the object store has. No reader waits for the store inside a call.
 *
 * partition_read sets fetch.is_remote for them. PST_AGAIN then means that a download is under way, and PST_IO that
 * the store cannot supply the records now. The end of a download wakes the partition's waiters. Nothing reports the end of a
 * listing or of a pause between attempts, so a reader also tries again after REMOTE_RETRY_MS. Threads: any. */
#ifndef PENSTOCK_BROKER_PARTITION_PARTITION_REMOTE_H
#define PENSTOCK_BROKER_PARTITION_PARTITION_REMOTE_H

#include "broker/partition/partition_log.h"

#define REMOTE_RETRY_MS 50

/* Whether the read has failed for want of a chunk. Warming does not help then. */
static inline bool partition_read_lacks_chunk(const struct partition_read *read)
{
    return read->fetch.is_remote && read->fetch.slice.length_bytes == 0;
}

/* The chunk cache's waker. */
void partition_wake_for_chunk(void *registry, const struct uuid *topic_id, int32_t index);

/* ---- for this folder; the caller has pinned the log ---- */

/* Continues partition_read below the local start. Returns PST_EOF if the local log continues at read->fetch.offset. */
MUST_CHECK enum pst_status partition_read_remote(struct partition *partition, const struct log *log, bool hides_expired, struct partition_read *read);
/* Like partition_skip_expired, up to the local start. */
MUST_CHECK enum pst_status partition_skip_expired_remote(struct partition *partition, const struct log *log, const struct log_offsets *offsets, struct log_fetch *fetch);
/* Brings a cached chunk back into memory. Waits for the cache's disk. */
void partition_warm_remote(struct partition *partition, int64_t offset, enum partition_view view);
/* Searches both parts of the log for a time or TIME_MAX_TIMESTAMP. Fails as partition_find_time does. */
MUST_CHECK enum pst_status partition_search_time(struct partition *partition, struct log *log, int64_t timestamp, int64_t end_offset, struct listed_offset *ret);

#endif
