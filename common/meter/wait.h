/* Converts a throttle time to the form that is sent to clients. */
#ifndef PENSTOCK_COMMON_METER_WAIT_H
#define PENSTOCK_COMMON_METER_WAIT_H

#include <stdint.h>

/* Rounds to whole milliseconds and caps at the protocol's int32 maximum. */
static inline int32_t wait_whole_ms(double ms)
{
    return ms >= INT32_MAX ? INT32_MAX : (int32_t)(ms + 0.5);
}

#endif
