/* A throttle that limits the combined work of all its callers to an amount per second. The callers do the
 * locking. */
#ifndef PENSTOCK_COMMON_METER_PACE_H
#define PENSTOCK_COMMON_METER_PACE_H

#include <stdint.h>

struct pace {
    double ahead;  /* the amount done in excess of the rate */
    int64_t at_us; /* when `ahead` was computed */
};

#define PACE_WAIT_US_MAX ((int64_t)1 << 50)

/* Records that `amount` more work was done, and returns how long to wait before doing more. To follow a
 * changing rate, call again with 0 while waiting. */
static inline int64_t pace_wait_us(struct pace *pace, int64_t now_us, uint64_t amount, double per_second)
{
    double wait_us;

    pace->ahead -= (double)(now_us - pace->at_us) * per_second / 1e6;
    pace->ahead = (pace->ahead > 0 ? pace->ahead : 0) + (double)amount;
    pace->at_us = now_us;
    wait_us = pace->ahead * 1e6 / per_second;
    return wait_us < PACE_WAIT_US_MAX ? (int64_t)wait_us : PACE_WAIT_US_MAX;
}

#endif
