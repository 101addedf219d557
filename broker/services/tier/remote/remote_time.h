/* Searches the remote part of a log by time: in the objects' names, then in one tail, then in one chunk.
 *
 * Both functions return PST_NOT_FOUND if there is no such record, and otherwise fail as those of
 * remote_fetch.h do. Threads: any that may wait for a disk and decompress a batch. They never wait for the
 * store. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_REMOTE_REMOTE_TIME_H
#define PENSTOCK_BROKER_SERVICES_TIER_REMOTE_REMOTE_TIME_H

#include "broker/services/tier/remote/chunk_cache.h"

/* Finds the first record at or after this time. It may lie beyond the range, as the end of an object may. */
MUST_CHECK enum pst_status remote_find_time(const struct remote_range *range, int64_t timestamp_ms,
                                            struct timed_record *ret);
/* Finds the first record with the largest timestamp, if that is at least least_ms. */
MUST_CHECK enum pst_status remote_find_max_time(const struct remote_range *range, int64_t least_ms,
                                                struct timed_record *ret);

#endif
