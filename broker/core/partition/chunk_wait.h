/* Reads of offsets that only the object store has. No reader waits for the store inside a call.
 *
 * partition_read sets fetch.is_remote for them. PST_AGAIN then means that a download is under way, and PST_IO
 * that the store cannot supply the records now. The end of a download wakes the partition's waiters. Nothing
 * reports the end of a listing or of a pause between attempts, so a reader also tries again after
 * REMOTE_RETRY_MS. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_CHUNK_WAIT_H
#define PENSTOCK_BROKER_CORE_PARTITION_CHUNK_WAIT_H

#include "broker/core/partition/partition_log.h"

#define REMOTE_RETRY_MS 50

/* Whether the read has failed for want of a chunk. Warming does not help then. */
static inline bool partition_read_lacks_chunk(const struct partition_read *read)
{
    return read->fetch.is_remote && read->fetch.slice.length_bytes == 0;
}

#endif
