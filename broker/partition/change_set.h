/* Which of many partitions have something new, for somebody who follows all of them: to look at each whenever
 * one has a record would cost more than the records.
 *
 * A partition counts as changed from the moment it is added, when anything happens to it, and when its
 * watcher says so, until it is taken with watch_next.  Whoever has taken all the changed ones and looked at
 * them has missed nothing.
 *
 * Threads: any, but one at a time for one `watched`.  No references to partitions are kept: one that goes
 * away lets go of its watchers first, and counts as changed.  Lock rank: a leaf, below a partition's
 * waiters_lock.
 */
#ifndef PENSTOCK_BROKER_PARTITION_CHANGE_SET_H
#define PENSTOCK_BROKER_PARTITION_CHANGE_SET_H

#include "broker/partition/partition.h"

struct watch;

/* One partition in a watch.  Embedded by its owner, zero before watch_add. */
struct watched {
    /* private */
    struct partition_waiter waiter;
    struct watch *watch;
    struct partition *partition; /* NULL: it has gone, or was never there */
    struct list link;            /* among the changed ones */
};

/* Who is to be woken when there are records. */
struct watch_waiter {
    void (*wake)(struct watch_waiter *waiter); /* any thread, with locks held: must only post or flag */
};

/* With one reference.  NULL: out of memory. */
struct watch *watch_new(void);
struct watch *watch_ref(struct watch *watch);
void watch_unref(struct watch *watch); /* the last one: after all partitions are removed.  NULL is fine */

/* partition: NULL, or one that the caller has a reference to.  The watch must last until watch_remove. */
void watch_add(struct watch *watch, struct watched *watched, struct partition *partition);
void watch_remove(struct watched *watched);
/* Whether it hears of this partition. */
bool watch_covers(const struct watched *watched, const struct partition *partition);
/* It has to be looked at again, after all others that have changed. */
void watch_again(struct watched *watched);

unsigned watch_count(struct watch *watch); /* changed ones */
struct watched *watch_next(struct watch *watch);

/* One at a time; another takes its place.  Then look once more: something may have come in between. */
void watch_wait(struct watch *watch, struct watch_waiter *waiter);
void watch_wait_end(struct watch *watch, const struct watch_waiter *waiter); /* harmless when not waiting */

#endif
