/* A sampled rate, measured as in Kafka: amounts are summed in samples of equal length, and the rate is
 * computed over the most recent samples.
 * Thread: only the owner. All times come from one monotonic clock. */
#ifndef PENSTOCK_COMMON_METER_RATE_H
#define PENSTOCK_COMMON_METER_RATE_H

#include <stdint.h>

struct rate_window {
    unsigned samples;
    int64_t sample_ms;
};

struct rate_sample {
    int64_t start_ms;
    int64_t last_ms; /* time of the last addition */
    double sum;
};

struct rate {
    unsigned current;
    unsigned count; /* samples in use */
    struct rate_sample samples[];
};

/* There is one more sample than the window has, because the oldest may partly overlap the window. */
#define RATE_BYTES(window) (sizeof(struct rate) + ((window)->samples + 1) * sizeof(struct rate_sample))

/* A new rate is RATE_BYTES zero bytes. A negative `amount` undoes an earlier addition. */
void rate_add(struct rate *rate, const struct rate_window *window, double amount, int64_t now_ms);
/* Returns the throttle time: how long nothing may be added until the rate falls to `limit` per second.
 * Returns 0 if the rate is within the limit. */
int32_t rate_excess_ms(struct rate *rate, const struct rate_window *window, double limit, int64_t now_ms);

#endif
