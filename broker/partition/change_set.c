#include "broker/partition/change_set.h"

#include "common/bug.h"

#include <stdlib.h>

struct watch {
    _Atomic unsigned references;
    pthread_mutex_t lock; /* guards the fields below and all entries */
    struct list changed;
    unsigned changed_count;
    struct watch_waiter *waiter;
};

struct watch *watch_new(void)
{
    struct watch *watch = calloc(1, sizeof *watch);

    if (watch == NULL)
        return NULL;
    atomic_init(&watch->references, 1);
    pthread_mutex_init(&watch->lock, NULL);
    list_init(&watch->changed);
    return watch;
}

struct watch *watch_ref(struct watch *watch)
{
    atomic_fetch_add_explicit(&watch->references, 1, memory_order_relaxed);
    return watch;
}

void watch_unref(struct watch *watch)
{
    if (watch == NULL || atomic_fetch_sub_explicit(&watch->references, 1, memory_order_acq_rel) != 1)
        return;
    BUG_ON(!list_is_empty(&watch->changed));
    pthread_mutex_destroy(&watch->lock);
    free(watch);
}

/* The caller holds `lock`. */
static void unmark_changed(struct watched *watched)
{
    if (list_is_empty(&watched->link))
        return;
    list_remove(&watched->link);
    watched->watch->changed_count--;
}

/* The caller holds `lock`. */
static void mark_changed(struct watched *watched)
{
    if (!list_is_empty(&watched->link))
        return;
    list_push_back(&watched->watch->changed, &watched->link);
    watched->watch->changed_count++;
}

/* ---- callbacks from partitions ---- */

/* The caller holds `lock`. */
static void mark_changed_and_wake(struct watched *watched)
{
    struct watch_waiter *waiter = watched->watch->waiter;

    mark_changed(watched);
    if (waiter != NULL)
        waiter->wake(waiter);
}

static void watched_has_records(struct partition_waiter *waiter)
{
    struct watched *watched = CONTAINER_OF(waiter, struct watched, waiter);
    struct watch *watch = watched->watch;

    pthread_mutex_lock(&watch->lock);
    mark_changed_and_wake(watched);
    pthread_mutex_unlock(&watch->lock);
}

static void watched_has_news(struct partition_waiter *waiter)
{
    struct watched *watched = CONTAINER_OF(waiter, struct watched, waiter);

    pthread_mutex_lock(&watched->watch->lock);
    mark_changed(watched);
    pthread_mutex_unlock(&watched->watch->lock);
}

static void watched_has_gone(struct partition_waiter *waiter)
{
    struct watched *watched = CONTAINER_OF(waiter, struct watched, waiter);
    struct watch *watch = watched->watch;

    /* This must be one critical section: once watch_remove sees no partition, it does not wait for this
     * call, and its caller may free the entry. */
    pthread_mutex_lock(&watch->lock);
    watched->partition = NULL;
    mark_changed_and_wake(watched);
    pthread_mutex_unlock(&watch->lock);
}

/* ---- entries ---- */

void watch_add(struct watch *watch, struct watched *watched, struct partition *partition)
{
    watched->watch = watch;
    watched->partition = partition;
    watched->waiter = (struct partition_waiter){
        .view = VIEW_END, .wake = watched_has_records, .note = watched_has_news, .lose = watched_has_gone};
    list_init(&watched->waiter.link);
    list_init(&watched->link);
    if (partition != NULL)
        partition_wait(partition, &watched->waiter);
    watch_again(watched);
}

void watch_remove(struct watched *watched)
{
    struct watch *watch = watched->watch;
    struct partition *partition;

    if (watch == NULL)
        return;
    pthread_mutex_lock(&watch->lock);
    partition = watched->partition == NULL ? NULL : partition_ref(watched->partition);
    pthread_mutex_unlock(&watch->lock);
    if (partition != NULL) {
        partition_wait_end(partition, &watched->waiter);
        partition_unref(partition);
    }
    pthread_mutex_lock(&watch->lock);
    unmark_changed(watched);
    pthread_mutex_unlock(&watch->lock);
    watched->watch = NULL;
    watched->partition = NULL;
}

bool watch_covers(const struct watched *watched, const struct partition *partition)
{
    bool covers;

    if (watched->watch == NULL)
        return false;
    pthread_mutex_lock(&watched->watch->lock);
    covers = partition != NULL && watched->partition == partition;
    pthread_mutex_unlock(&watched->watch->lock);
    return covers;
}

void watch_again(struct watched *watched)
{
    pthread_mutex_lock(&watched->watch->lock);
    unmark_changed(watched);
    mark_changed(watched);
    pthread_mutex_unlock(&watched->watch->lock);
}

unsigned watch_count(struct watch *watch)
{
    unsigned count;

    pthread_mutex_lock(&watch->lock);
    count = watch->changed_count;
    pthread_mutex_unlock(&watch->lock);
    return count;
}

struct watched *watch_next(struct watch *watch)
{
    struct watched *watched = NULL;

    pthread_mutex_lock(&watch->lock);
    if (!list_is_empty(&watch->changed)) {
        watched = CONTAINER_OF(watch->changed.next, struct watched, link);
        unmark_changed(watched);
    }
    pthread_mutex_unlock(&watch->lock);
    return watched;
}

/* ---- waiting ---- */

void watch_wait(struct watch *watch, struct watch_waiter *waiter)
{
    pthread_mutex_lock(&watch->lock);
    watch->waiter = waiter;
    pthread_mutex_unlock(&watch->lock);
}

void watch_wait_end(struct watch *watch, const struct watch_waiter *waiter)
{
    pthread_mutex_lock(&watch->lock);
    if (watch->waiter == waiter)
        watch->waiter = NULL;
    pthread_mutex_unlock(&watch->lock);
}
