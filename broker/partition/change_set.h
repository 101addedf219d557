/* Tracks which of many partitions have changed, for a fetch session that covers all of them. Checking
 * every partition whenever one gets a record would cost more than serving the records.
 *
 * A partition counts as changed when it is added, when anything happens to it, and after watch_again. It
 * stays changed until watch_next returns it. An owner that has taken and read all changed partitions has
 * missed nothing.
 *
 * Threads: any, but only one at a time for each entry. The set holds no references to partitions: a
 * partition that goes away first detaches its entries, which then count as changed. The set's lock is a
 * leaf, ranked below a partition's waiters_lock. */
#ifndef PENSTOCK_BROKER_PARTITION_CHANGE_SET_H
#define PENSTOCK_BROKER_PARTITION_CHANGE_SET_H

#include "broker/partition/partition.h"

struct watch;

/* One partition in a change set. The owner embeds it and zeroes it before watch_add. */
struct watched {
    /* private */
    struct partition_waiter waiter;
    struct watch *watch;
    struct partition *partition; /* NULL if the partition is gone or never existed */
    struct list link;            /* in the list of changed entries */
};

/* The callback that the set invokes when a partition has new records. */
struct watch_waiter {
    /* Runs on any thread with locks held, so it may only post mail or set a flag. */
    void (*wake)(struct watch_waiter *waiter);
};

/* Returns a set with one reference, or NULL if out of memory. */
struct watch *watch_new(void);
struct watch *watch_ref(struct watch *watch);
/* Accepts NULL. Remove all entries before dropping the last reference. */
void watch_unref(struct watch *watch);

/* `partition` is NULL, or the caller holds a reference to it. The set must live until watch_remove. */
void watch_add(struct watch *watch, struct watched *watched, struct partition *partition);
void watch_remove(struct watched *watched);
/* Returns true if the entry is attached to this partition. */
bool watch_covers(const struct watched *watched, const struct partition *partition);
/* Marks the entry as changed and queues it behind all other changed entries. */
void watch_again(struct watched *watched);

unsigned watch_count(struct watch *watch); /* number of changed entries */
struct watched *watch_next(struct watch *watch);

/* Registers the set's only waiter, replacing any previous one. The caller must then check the set again,
 * because a change may have arrived in between. */
void watch_wait(struct watch *watch, struct watch_waiter *waiter);
/* Does nothing if this waiter is not registered. */
void watch_wait_end(struct watch *watch, const struct watch_waiter *waiter);

#endif
