#include "common/meter/token_bucket.h"

#include "common/meter/wait.h"

bool token_bucket_take(struct token_bucket *bucket, double limit, int64_t burst_ms, double cost, bool strict,
                       int64_t now_ms, int32_t *ret_wait_ms)
{
    double burst = (double)burst_ms / 1000 * limit;
    bool refused;

    bucket->tokens = bucket->tokens + limit * ((double)(now_ms - bucket->filled_ms) / 1000);
    if (bucket->tokens > burst)
        bucket->tokens = burst;
    bucket->filled_ms = now_ms;
    refused = strict && bucket->tokens < 0;
    if (!refused)
        bucket->tokens -= cost;
    *ret_wait_ms =
        bucket->tokens < 0 && (refused || !strict) ? wait_whole_ms(-bucket->tokens / limit * 1000) : 0;
    return !refused;
}
