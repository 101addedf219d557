/* How long a client has to wait, as it is told. */
#ifndef PENSTOCK_COMMON_METER_WAIT_H
#define PENSTOCK_COMMON_METER_WAIT_H

#include <stdint.h>

/* Rounded, and no more than the protocol has room for. */
static inline int32_t wait_whole_ms(double ms)
{
    return ms >= INT32_MAX ? INT32_MAX : (int32_t)(ms + 0.5);
}

#endif
