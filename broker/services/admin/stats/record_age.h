/* Finds the first record that a group has not read.
 *
 * Recent results are cached. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_RECORD_AGE_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_RECORD_AGE_H

#include <stdint.h>

#define MARKERS_SKIPPED_MAX 16 /* transaction markers in a row */

struct partition;

struct next_record {
    int64_t offset;       /* the first offset after the markers; `end` if only markers follow */
    int64_t timestamp_ms; /* of that record; -1 if it is unknown or there is no record */
};

/* Skips the transaction markers at `offset`, up to `end`. */
struct next_record record_find_next(struct partition *partition, int64_t offset, int64_t end);

#endif
