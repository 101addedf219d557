/* Limits work to an amount a second, summed over all that share the pace.  The caller locks it. */
#ifndef PENSTOCK_COMMON_METER_PACE_H
#define PENSTOCK_COMMON_METER_PACE_H

#include <stdint.h>

struct pace {
    double ahead;  /* done so far ahead of the rate */
    int64_t at_us; /* when `ahead` was computed */
};

#define PACE_WAIT_US_MAX ((int64_t)1 << 50)

/* Call after `amount` more was done; returns how long to wait before the next.  Call again with 0 while
 * waiting, to follow a rate that changes. */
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
