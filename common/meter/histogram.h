/* A fixed-size latency histogram whose buckets are never wider than 1/64 of their value. The range is 0 to
 * about 18 minutes, in microseconds; longer durations count as the maximum.
 * Thread: only the owner. */
#ifndef PENSTOCK_COMMON_METER_HISTOGRAM_H
#define PENSTOCK_COMMON_METER_HISTOGRAM_H

#include <stdint.h>

#define HISTOGRAM_STEPS    64u /* per power of two */
#define HISTOGRAM_OCTAVES  25u
#define HISTOGRAM_BUCKETS  (HISTOGRAM_STEPS * HISTOGRAM_OCTAVES)
#define HISTOGRAM_US_LIMIT ((uint64_t)HISTOGRAM_STEPS << (HISTOGRAM_OCTAVES - 1))

/* A zeroed struct is an empty histogram. */
struct histogram {
    uint64_t buckets[HISTOGRAM_BUCKETS];
    uint64_t count;
    uint64_t sum_us;
    uint64_t max_us;
};

/* Negative durations count as 0. */
void histogram_add(struct histogram *histogram, int64_t duration_us);
/* Returns the upper edge of the bucket that holds the percentile (0 to 100), capped at the largest
 * duration recorded. Returns 0 if the histogram is empty. */
uint64_t histogram_percentile(const struct histogram *histogram, double percent);
/* Returns the number of durations up to `limit_us`. A bucket that straddles the limit is not counted. */
uint64_t histogram_count_to(const struct histogram *histogram, uint64_t limit_us);

#endif
