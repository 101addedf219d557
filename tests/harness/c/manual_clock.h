/* A clock that moves only when a test advances it.  Any thread. */
#ifndef PENSTOCK_TESTS_SUPPORT_MANUAL_CLOCK_H
#define PENSTOCK_TESTS_SUPPORT_MANUAL_CLOCK_H

#include "common/os/clock.h"

struct manual_clock {
    struct clock clock; /* pass &manual.clock */
    _Atomic int64_t now_us;
    _Atomic int64_t wall_base_ms; /* wall time at now_us == 0 */
};

void manual_clock_init(struct manual_clock *manual, int64_t wall_ms);
void manual_clock_advance_ms(struct manual_clock *manual, int64_t ms);

#endif
