/* Leader epochs that depend on the time. Any thread. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_CLOCK_EPOCH_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_CLOCK_EPOCH_H

#include <stdint.h>

#define YEAR_2025_MS INT64_C(1735689600000)

/* Returns the greater of `at_least` and the seconds since 2025. A node that began an epoch in this way and
 * was then put back to an old copy of its data does not use that epoch again. */
static inline int32_t metadata_clock_epoch(int32_t at_least, int64_t now_ms)
{
    int64_t seconds = (now_ms - YEAR_2025_MS) / 1000;

    return seconds > at_least && seconds < INT32_MAX / 2 ? (int32_t)seconds : at_least;
}

#endif
