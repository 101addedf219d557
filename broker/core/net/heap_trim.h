/* Returns freed memory to the system, which malloc would otherwise keep: for example after many topics
 * were deleted, or many connections had large frames.
 *
 * A worker checks the amount of free heap every two seconds. Threads: the loop's. */
#ifndef PENSTOCK_BROKER_CORE_NET_HEAP_TRIM_H
#define PENSTOCK_BROKER_CORE_NET_HEAP_TRIM_H

#include "broker/core/net/loop.h"
#include "common/os/clock.h"
#include "common/os/workers.h"

struct heap_trim {
    struct loop *loop;
    struct workers *workers;
    const struct clock *clock;
    struct loop_timer timer;
    int64_t wait_ms; /* until the next check */
    struct mail mail;
    struct worker_job job;
    size_t free_low; /* the least free heap since the last trim; any excess has been in use */
    bool was_high;
    int64_t again_ms; /* when to trim again even if the free heap has not grown */
    int64_t pause_ms; /* interval of these repeated trims; 0 if there are none */
};

/* Call it once, on any thread. Trimming ends with the loop. `trim` must outlive the loop and the workers. */
void heap_trim_start(struct heap_trim *trim, struct loop *loop, struct workers *workers,
                     const struct clock *clock);

/* Runs one check, and returns true if the heap should be trimmed. Much memory must be free in two
 * consecutive checks, because a single check may fall between two requests. After that the trim is
 * repeated at growing intervals. */
bool heap_trim_is_due(struct heap_trim *trim, size_t free_bytes, int64_t now_ms);

#endif
