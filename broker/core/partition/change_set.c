#include "broker/core/partition/change_set.h"

#include "common/bug.h"

#include <stdlib.h>

struct change_set {
    _Atomic unsigned references;
    pthread_mutex_t lock; /* guards the fields below and all entries */
    struct list changed;
    unsigned changed_count;
    struct change_set_waiter *waiter;
};

struct change_set *change_set_new(void)
{
    struct change_set *changes = calloc(1, sizeof *changes);

    if (changes == NULL)
        return NULL;
    atomic_init(&changes->references, 1);
    pthread_mutex_init(&changes->lock, NULL);
    list_init(&changes->changed);
    return changes;
}

struct change_set *change_set_ref(struct change_set *changes)
{
    atomic_fetch_add_explicit(&changes->references, 1, memory_order_relaxed);
    return changes;
}

void change_set_unref(struct change_set *changes)
{
    if (changes == NULL || atomic_fetch_sub_explicit(&changes->references, 1, memory_order_acq_rel) != 1)
        return;
    BUG_ON(!list_is_empty(&changes->changed));
    pthread_mutex_destroy(&changes->lock);
    free(changes);
}

/* The caller holds `lock`. */
static void unmark_changed(struct change_entry *entry)
{
    if (list_is_empty(&entry->link))
        return;
    list_remove(&entry->link);
    entry->changes->changed_count--;
}

/* The caller holds `lock`. */
static void mark_changed(struct change_entry *entry)
{
    if (!list_is_empty(&entry->link))
        return;
    list_push_back(&entry->changes->changed, &entry->link);
    entry->changes->changed_count++;
}

/* ---- callbacks from partitions ---- */

/* The caller holds `lock`. */
static void mark_changed_and_wake(struct change_entry *entry)
{
    struct change_set_waiter *waiter = entry->changes->waiter;

    mark_changed(entry);
    if (waiter != NULL)
        waiter->wake(waiter);
}

static void change_entry_woken(struct partition_waiter *waiter)
{
    struct change_entry *entry = CONTAINER_OF(waiter, struct change_entry, waiter);
    struct change_set *changes = entry->changes;

    pthread_mutex_lock(&changes->lock);
    mark_changed_and_wake(entry);
    pthread_mutex_unlock(&changes->lock);
}

static void change_entry_noted(struct partition_waiter *waiter)
{
    struct change_entry *entry = CONTAINER_OF(waiter, struct change_entry, waiter);

    pthread_mutex_lock(&entry->changes->lock);
    mark_changed(entry);
    pthread_mutex_unlock(&entry->changes->lock);
}

static void change_entry_lost(struct partition_waiter *waiter)
{
    struct change_entry *entry = CONTAINER_OF(waiter, struct change_entry, waiter);
    struct change_set *changes = entry->changes;

    /* This must be one critical section: once change_set_remove sees no partition, it does not wait for this
     * call, and its caller may free the entry. */
    pthread_mutex_lock(&changes->lock);
    entry->partition = NULL;
    mark_changed_and_wake(entry);
    pthread_mutex_unlock(&changes->lock);
}

/* ---- entries ---- */

void change_set_add(struct change_set *changes, struct change_entry *entry, struct partition *partition)
{
    entry->changes = changes;
    entry->partition = partition;
    entry->waiter = (struct partition_waiter){
        .view = VIEW_END, .wake = change_entry_woken, .note = change_entry_noted, .lose = change_entry_lost};
    list_init(&entry->waiter.link);
    list_init(&entry->link);
    if (partition != NULL)
        partition_wait(partition, &entry->waiter);
    change_set_requeue(entry);
}

void change_set_remove(struct change_entry *entry)
{
    struct change_set *changes = entry->changes;
    struct partition *partition;

    if (changes == NULL)
        return;
    pthread_mutex_lock(&changes->lock);
    partition = entry->partition == NULL ? NULL : partition_ref(entry->partition);
    pthread_mutex_unlock(&changes->lock);
    if (partition != NULL) {
        partition_wait_end(partition, &entry->waiter);
        partition_unref(partition);
    }
    pthread_mutex_lock(&changes->lock);
    unmark_changed(entry);
    pthread_mutex_unlock(&changes->lock);
    entry->changes = NULL;
    entry->partition = NULL;
}

bool change_set_covers(const struct change_entry *entry, const struct partition *partition)
{
    bool covers;

    if (entry->changes == NULL)
        return false;
    pthread_mutex_lock(&entry->changes->lock);
    covers = partition != NULL && entry->partition == partition;
    pthread_mutex_unlock(&entry->changes->lock);
    return covers;
}

void change_set_requeue(struct change_entry *entry)
{
    pthread_mutex_lock(&entry->changes->lock);
    unmark_changed(entry);
    mark_changed(entry);
    pthread_mutex_unlock(&entry->changes->lock);
}

unsigned change_set_count(struct change_set *changes)
{
    unsigned count;

    pthread_mutex_lock(&changes->lock);
    count = changes->changed_count;
    pthread_mutex_unlock(&changes->lock);
    return count;
}

struct change_entry *change_set_next(struct change_set *changes)
{
    struct change_entry *entry = NULL;

    pthread_mutex_lock(&changes->lock);
    if (!list_is_empty(&changes->changed)) {
        entry = CONTAINER_OF(changes->changed.next, struct change_entry, link);
        unmark_changed(entry);
    }
    pthread_mutex_unlock(&changes->lock);
    return entry;
}

/* ---- waiting ---- */

void change_set_wait(struct change_set *changes, struct change_set_waiter *waiter)
{
    pthread_mutex_lock(&changes->lock);
    changes->waiter = waiter;
    pthread_mutex_unlock(&changes->lock);
}

void change_set_wait_end(struct change_set *changes, const struct change_set_waiter *waiter)
{
    pthread_mutex_lock(&changes->lock);
    if (changes->waiter == waiter)
        changes->waiter = NULL;
    pthread_mutex_unlock(&changes->lock);
}
