/* How long things took, by 12 fixed bounds: small enough to have one for each kind of request.
 *
 * One thread notes, any thread reads. */
#ifndef PENSTOCK_COMMON_METER_DURATIONS_H
#define PENSTOCK_COMMON_METER_DURATIONS_H

#include <stdint.h>

#define DURATION_BOUNDS 12u

/* In microseconds, ascending. */
extern const int64_t duration_bounds_us[DURATION_BOUNDS];

/* Zeros are none.  counts[i]: those up to bound i and above the one before; the last: all that took longer.
 */
struct durations {
    _Atomic uint64_t counts[DURATION_BOUNDS + 1];
    _Atomic uint64_t sum_us;
};

void durations_note(struct durations *durations, int64_t duration_us);

/* Those of several. */
struct duration_sums {
    uint64_t counts[DURATION_BOUNDS + 1];
    uint64_t count;
    uint64_t sum_us;
};
void duration_sums_add(struct duration_sums *sums, const struct durations *durations);
/* So many percent took no longer, in seconds, as Prometheus reckons it; NAN: there were none. */
double duration_sums_quantile(const struct duration_sums *sums, double percent);

#endif
