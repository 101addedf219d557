/* Finds the first record that a group has not read.
 *
 * Recent results are cached. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_RECORD_AGE_H
#define PENSTOCK_BROKER_CORE_PARTITION_RECORD_AGE_H

#include "protocol/groups/consumer_lag.h"

struct partition;

/* Skips the transaction markers at `offset`, up to `end`. `now_ms` is the wall clock. */
struct next_record record_find_next(struct partition *partition, int64_t offset, int64_t end, int64_t now_ms);

#endif
