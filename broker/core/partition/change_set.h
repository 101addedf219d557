/* Tracks which of many partitions have changed, for a fetch session that covers all of them. Checking
 * every partition whenever one gets a record would cost more than serving the records.
 *
 * A partition counts as changed when it is added, when anything happens to it, and after change_set_requeue.
 * It stays changed until change_set_next returns it. An owner that has taken and read all changed partitions
 * has missed nothing.
 *
 * Threads: any, but only one at a time for each entry. The set holds no references to partitions: a
 * partition that goes away first detaches its entries, which then count as changed. The set's lock is a
 * leaf, ranked below a partition's waiters_lock. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_CHANGE_SET_H
#define PENSTOCK_BROKER_CORE_PARTITION_CHANGE_SET_H

#include "broker/core/partition/partition.h"

struct change_set;

/* One partition in a change set. The owner embeds it and zeroes it before change_set_add. */
struct change_entry {
    /* private */
    struct partition_waiter waiter;
    struct change_set *changes;
    struct partition *partition; /* NULL if the partition is gone or never existed */
    struct list link;            /* in the list of changed entries */
};

/* The callback that the set invokes when a partition has new records. */
struct change_set_waiter {
    /* Runs on any thread with locks held, so it may only post mail or set a flag. */
    void (*wake)(struct change_set_waiter *waiter);
};

/* Returns a set with one reference, or NULL if out of memory. */
struct change_set *change_set_new(void);
struct change_set *change_set_ref(struct change_set *changes);
/* Accepts NULL. Remove all entries before dropping the last reference. */
void change_set_unref(struct change_set *changes);

/* `partition` is NULL, or the caller holds a reference to it. The set must live until change_set_remove. */
void change_set_add(struct change_set *changes, struct change_entry *entry, struct partition *partition);
void change_set_remove(struct change_entry *entry);
/* Returns true if the entry is attached to this partition. */
bool change_set_covers(const struct change_entry *entry, const struct partition *partition);
/* Marks the entry as changed and queues it behind all other changed entries. */
void change_set_requeue(struct change_entry *entry);

unsigned change_set_count(struct change_set *changes); /* number of changed entries */
struct change_entry *change_set_next(struct change_set *changes);

/* Registers the set's only waiter, replacing any previous one. The caller must then check the set again,
 * because a change may have arrived in between. */
void change_set_wait(struct change_set *changes, struct change_set_waiter *waiter);
/* Does nothing if this waiter is not registered. */
void change_set_wait_end(struct change_set *changes, const struct change_set_waiter *waiter);

#endif
