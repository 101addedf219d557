#include "broker/core/net/coalescing_policy.h"

/* Smaller requests come from clients that care about latency; larger ones are worth a wake-up each. */
#define FRAME_BYTES_MIN (8u * 1024)
#define FRAME_BYTES_MAX (64u * 1024)
/* Java's producer has five requests in flight: it can go on sending while the loop serves three. */
#define FRAMES_AWAITED  3u
#define FRAME_GAP_US    (COALESCING_DELAY_US / FRAMES_AWAITED)
#define QUIET_US        20000 /* after such a pause the client has to qualify again */
#define CREDIT_NEEDED   32u
#define CREDIT_MAX      64u
#define TIMEOUT_PENALTY 16u

size_t coalescing_policy_on_read(struct coalescing_policy *policy, int64_t now_us, unsigned frames,
                                 size_t bytes, unsigned unanswered)
{
    int64_t gap_us = now_us - policy->read_us;
    unsigned in_flight = unanswered > frames ? unanswered : frames;
    size_t frame_bytes = bytes / frames;
    size_t awaited = frame_bytes * FRAMES_AWAITED - frame_bytes / 2; /* sizes vary a little */

    if (gap_us > QUIET_US || frame_bytes < FRAME_BYTES_MIN || frame_bytes > FRAME_BYTES_MAX) {
        *policy = (struct coalescing_policy){.read_us = now_us};
        return 0;
    }
    policy->read_us = now_us;
    if (in_flight > policy->in_flight_max)
        policy->in_flight_max = in_flight;
    if (gap_us <= (int64_t)frames * FRAME_GAP_US)
        policy->credit = policy->credit + frames < CREDIT_MAX ? policy->credit + frames : CREDIT_MAX;
    if (unanswered + FRAMES_AWAITED > policy->in_flight_max || policy->credit < CREDIT_NEEDED)
        return 0;
    return awaited < FRAME_BYTES_MAX ? awaited : FRAME_BYTES_MAX;
}

void coalescing_policy_on_timeout(struct coalescing_policy *policy)
{
    policy->credit = policy->credit > TIMEOUT_PENALTY ? policy->credit - TIMEOUT_PENALTY : 0;
    if (policy->credit < CREDIT_NEEDED) /* the client may wait for each response by now */
        policy->in_flight_max = 0;
}
