/* Bounds the work that a shared thread does for one user before it turns to the next. A step ends after
 * WORK_STEP_US, but not before WORK_STEP_BYTES_MIN, so that it makes progress on a busy machine too. The
 * bytes are those that the thread handles, after decompression. Thread: the owner. */
#ifndef PENSTOCK_COMMON_OS_WORK_STEP_H
#define PENSTOCK_COMMON_OS_WORK_STEP_H

#include "common/os/clock.h"

#include <stdbool.h>
#include <stddef.h>

#define WORK_STEP_US        4000
#define WORK_STEP_BYTES_MIN (256 << 10)
#define WORK_STEP_BYTES_MAX (16 << 20)
#define WORK_CLOCK_BYTES    (64 << 10) /* between two readings of the clock */

struct work_step {
    const struct clock *clock;
    int64_t began_us; /* monotonic */
    int64_t bytes;
    int64_t check_at_bytes;
    bool is_over;
};

static inline struct work_step work_step_begin(const struct clock *clock)
{
    return (struct work_step){
        .clock = clock, .began_us = clock_monotonic_us(clock), .check_at_bytes = WORK_STEP_BYTES_MIN};
}

/* This and the next function accept NULL, which stands for a step without an end. */
static inline void work_step_add(struct work_step *step, size_t bytes)
{
    if (step == NULL)
        return;
    step->bytes += (int64_t)bytes;
    if (step->bytes < step->check_at_bytes)
        return;
    step->check_at_bytes = step->bytes + WORK_CLOCK_BYTES;
    step->is_over = step->bytes >= WORK_STEP_BYTES_MAX ||
                    clock_monotonic_us(step->clock) - step->began_us >= WORK_STEP_US;
}

static inline bool work_step_is_over(const struct work_step *step)
{
    return step != NULL && step->is_over;
}

#endif
