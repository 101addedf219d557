/* Finds the gaps that lost records have left in a partition's log (log/lost_end.h), so that counts can leave
 * them out.
 *
 * No file lists the gaps. Each one has at least LOG_GAP_MIN_OFFSETS and ends at a multiple of that, so the
 * search reads the header at each such multiple once, and the partition keeps the result. In the object
 * store, it reads only the first batch of each object whose offsets have room for a gap, because a gap begins
 * a segment. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_GAPS_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_GAPS_H

#include "broker/core/partition/partition.h"
#include "protocol/groups/offset_gaps.h"

/* Searches from the high watermark down to `offset`, and returns all gaps that are then known. May wait for
 * the disk. In a very long log, during a download or after a failed read, the result is partial, and the
 * next call continues the search. */
struct offset_gaps partition_find_gaps(struct partition *partition, int64_t offset);
/* Returns how many offsets of [first, end) lie in gaps. Blocks like partition_find_gaps. */
int64_t partition_gap_offsets(struct partition *partition, int64_t first, int64_t end);

#endif
