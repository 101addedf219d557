/* Tells the control thread when the log that a partition has given up can be closed.
 *
 * A user's work can keep a log pinned for long, so the control thread never waits for a pin. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_PINS_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_PINS_H

#include "broker/core/partition/partition.h"
#include "common/os/workers.h"

/* The owner embeds it, and keeps it alive until done() has begun. */
struct pin_wait {
    struct workers *pool;                /* in: runs done() */
    void (*done)(struct pin_wait *wait); /* in: may free the wait */

    /* private */
    struct partition *partition;
    unsigned counter;
    struct list link;
    struct worker_job job;
};

/* Call it after partition_exchange_log. Returns true if no thread uses an earlier log any more. Otherwise
 * done() runs once that is so. Never waits. */
MUST_CHECK bool partition_await_unpinned(struct partition *partition, struct pin_wait *wait);
/* Returns false while any done() has yet to return; its pool must not be freed until then. Any thread. */
bool pin_waits_are_done(void);
/* Blocks until pin_waits_are_done. No pin needs an event loop to end, so the loops may have stopped. */
void pin_waits_drain(void);

#endif
