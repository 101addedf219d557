/* A token bucket whose balance may go negative.
 * Thread: only the owner. */
#ifndef PENSTOCK_COMMON_METER_TOKEN_BUCKET_H
#define PENSTOCK_COMMON_METER_TOKEN_BUCKET_H

#include <math.h>
#include <stdbool.h>
#include <stdint.h>

struct token_bucket {
    double tokens;
    int64_t filled_ms; /* monotonic time of the last refill */
};

#define TOKEN_BUCKET_FULL                                                                                    \
    (struct token_bucket)                                                                                    \
    {                                                                                                        \
        .tokens = INFINITY                                                                                   \
    }

/* Refills at `limit` tokens per second, up to `burst_ms` worth of them, then takes `cost` tokens even if
 * the balance goes negative. If `strict` and the balance is already negative, takes nothing and returns
 * false. *ret_wait_ms is the time until the balance is back at zero; it is 0 after a successful strict
 * call. */
bool token_bucket_take(struct token_bucket *bucket, double limit, int64_t burst_ms, double cost, bool strict,
                       int64_t now_ms, int32_t *ret_wait_ms);

#endif
