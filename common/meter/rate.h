/* How fast something is used up, as Kafka measures it: amounts are summed in samples of equal length, and the
 * rate is that of the last samples together.
 *
 * Thread: its owner's.  Times are those of one clock that never goes back. */
#ifndef PENSTOCK_COMMON_METER_RATE_H
#define PENSTOCK_COMMON_METER_RATE_H

#include <stdint.h>

struct rate_window {
    unsigned samples;
    int64_t sample_ms;
};

struct rate_sample {
    int64_t start_ms;
    int64_t last_ms; /* when something was added */
    double sum;
};

struct rate {
    unsigned current;
    unsigned count; /* of samples that have been used */
    struct rate_sample samples[];
};

/* One more than the window has: the oldest may reach into it. */
#define RATE_BYTES(window) (sizeof(struct rate) + ((window)->samples + 1) * sizeof(struct rate_sample))

/* A rate begins as RATE_BYTES of zeros.  `amount` may be negative, to take something back. */
void rate_add(struct rate *rate, const struct rate_window *window, double amount, int64_t now_ms);
/* For how long nothing may be added until the rate is down to the limit (per second) again; 0: it is within.
 */
int32_t rate_excess_ms(struct rate *rate, const struct rate_window *window, double limit, int64_t now_ms);

#endif
