/* The clock interface. Code whose behaviour depends on time reads it through a struct clock, so that tests
 * can substitute a manual clock. Any thread may read a clock. */
#ifndef PENSTOCK_COMMON_OS_CLOCK_H
#define PENSTOCK_COMMON_OS_CLOCK_H

#include <stdatomic.h>
#include <stdint.h>

struct clock {
    int64_t (*wall_ms)(const struct clock *clock);      /* since 1970-01-01 UTC, like Kafka's timestamps */
    int64_t (*monotonic_us)(const struct clock *clock); /* never decreases; the origin is unspecified */
};

extern const struct clock real_clock;

static inline int64_t clock_wall_ms(const struct clock *clock)
{
    return clock->wall_ms(clock);
}

static inline int64_t clock_monotonic_us(const struct clock *clock)
{
    return clock->monotonic_us(clock);
}

#endif
