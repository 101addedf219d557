/* Gives freed memory back to the system, which malloc keeps otherwise: after many topics were deleted, or
 * many connections had large frames.
 *
 * A worker looks every two seconds how much is free.  Thread: the loop's. */
#ifndef PENSTOCK_BROKER_NET_HEAP_TRIM_H
#define PENSTOCK_BROKER_NET_HEAP_TRIM_H

#include "broker/net/loop.h"
#include "common/os/clock.h"
#include "common/os/workers.h"

struct heap_trim {
    struct loop *loop;
    struct workers *workers;
    const struct clock *clock;
    struct loop_timer timer;
    int64_t wait_ms; /* until the next look */
    struct mail mail;
    struct worker_job job;
    size_t free_low; /* bytes free in the heap at some moment since the last trim: what is more was in use */
    bool was_high;
    int64_t again_ms; /* the next trim, though no more is free than after the last one */
    int64_t pause_ms; /* between such trims; 0: there is none */
};

/* Once, any thread.  It ends with the loop; `trim` outlives loop and workers. */
void heap_trim_start(struct heap_trim *trim, struct loop *loop, struct workers *workers,
                     const struct clock *clock);

/* One look.  Much must be free at two in a row: once may be just between two requests.  After that the trim
 * is repeated, ever more rarely. */
bool heap_trim_is_due(struct heap_trim *trim, size_t free_bytes, int64_t now_ms);

#endif
