/* What may be used now of an allowance that grows with time, up to a bound, and can be overdrawn.
 *
 * Thread: its owner's. */
#ifndef PENSTOCK_COMMON_METER_TOKEN_BUCKET_H
#define PENSTOCK_COMMON_METER_TOKEN_BUCKET_H

#include <math.h>
#include <stdbool.h>
#include <stdint.h>

struct token_bucket {
    double tokens;
    int64_t filled_ms; /* when they were last counted, by a clock that never goes back */
};

#define TOKEN_BUCKET_FULL                                                                                    \
    (struct token_bucket)                                                                                    \
    {                                                                                                        \
        .tokens = INFINITY                                                                                   \
    }

/* `limit` tokens a second come in, up to those of `burst_ms`.  Takes `cost` of them, even below zero; a
 * strict one refuses (false) while there are less than none.  *ret_wait_ms: until there are none less than
 * zero again. */
bool token_bucket_take(struct token_bucket *bucket, double limit, int64_t burst_ms, double cost, bool strict,
                       int64_t now_ms, int32_t *ret_wait_ms);

#endif
