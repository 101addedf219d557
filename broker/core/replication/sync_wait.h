/* A fetcher's one wait for the syncs of many partitions, during which it holds no thread.
 *
 * A worker calls sync_wait_begin, sync_wait_add for each partition, and sync_wait_start. The wait is over
 * when the last sync has ended, or when the owner gives it up. Its end does not say that the records are
 * durable, because a sync may fail; partition_follow_position does. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_SYNC_WAIT_H
#define PENSTOCK_BROKER_CORE_REPLICATION_SYNC_WAIT_H

#include "broker/core/partition/partition.h"

#include <pthread.h>

struct sync_wait { /* private */
    void (*done)(struct sync_wait *wait);
    pthread_mutex_t lock; /* guards the rest */
    uint64_t number;      /* of the current wait; the syncs of earlier ones no longer count */
    unsigned left;        /* its syncs that have not ended */
    bool is_started;      /* it has started, and is not over */
};

/* done() runs on the thread that ends the last sync, and must not block. */
void sync_wait_init(struct sync_wait *wait, void (*done)(struct sync_wait *wait));
/* A sync can outlast its wait, so drain the syncers first. */
void sync_wait_destroy(struct sync_wait *wait);

/* The syncs that this thread adds until sync_wait_start share a round of the journal. It must not block
 * meanwhile. */
void sync_wait_begin(struct sync_wait *wait);
/* Begins a sync if the partition has records that need one. If memory is short, the wait leaves it out. */
void sync_wait_add(struct sync_wait *wait, struct partition *partition);
/* Returns false if there is nothing to wait for. Otherwise done() runs once, possibly before this returns,
 * unless the wait is given up. */
MUST_CHECK bool sync_wait_start(struct sync_wait *wait);
/* Ends a started wait without done(), and lets its syncs go on. Returns false if there is none. Any thread.
 */
MUST_CHECK bool sync_wait_give_up(struct sync_wait *wait);

#endif
