/* A coarse latency histogram with 12 fixed bounds, small enough to keep one per request type.
 * Thread: one thread records; any thread may read. */
#ifndef PENSTOCK_COMMON_METER_DURATIONS_H
#define PENSTOCK_COMMON_METER_DURATIONS_H

#include <stdint.h>

#define DURATION_BOUNDS 12u

/* In microseconds, ascending. */
extern const int64_t duration_bounds_us[DURATION_BOUNDS];

/* A zeroed struct is empty. counts[i] counts the durations above bound i - 1 and up to bound i. The last
 * element counts those above every bound. */
struct durations {
    _Atomic uint64_t counts[DURATION_BOUNDS + 1];
    _Atomic uint64_t sum_us;
};

void durations_note(struct durations *durations, int64_t duration_us);

/* The sum of several histograms. */
struct duration_sums {
    uint64_t counts[DURATION_BOUNDS + 1];
    uint64_t count;
    uint64_t sum_us;
};
void duration_sums_add(struct duration_sums *sums, const struct durations *durations);
/* Returns the percentile in seconds, interpolated as Prometheus does, or NAN if the histogram is empty. */
double duration_sums_quantile(const struct duration_sums *sums, double percent);

#endif
