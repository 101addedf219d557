#include "broker/core/log/files/index_cache.h"

#include "common/os/memory_budget.h"

/* Entries in the order in which they are asked to make room. */
struct index_queue {
    struct list entries;
    size_t count;
    size_t bytes;
};

static pthread_mutex_t cache_lock = PTHREAD_MUTEX_INITIALIZER;
static struct index_queue whole = {.entries = {.next = &whole.entries, .previous = &whole.entries}};
static struct index_queue samples = {.entries = {.next = &samples.entries, .previous = &samples.entries}};

static size_t queue_bytes_max(void)
{
    return memory_cache_limit() / 2;
}

/* The caller holds cache_lock, here and in the next functions. */
static void enqueue_index(struct index_owner *owner, struct index_entry *entry, size_t bytes, bool is_sample)
{
    struct index_queue *queue = is_sample ? &samples : &whole;

    entry->bytes = bytes;
    entry->is_sample = is_sample;
    list_push_back(&queue->entries, &entry->link);
    list_push_back(&owner->entries, &entry->owner_link);
    queue->count++;
    queue->bytes += bytes;
    memory_cache_add((int64_t)bytes);
    atomic_store(&entry->owner, owner);
}

static void unlink_index(struct index_entry *entry)
{
    struct index_queue *queue = entry->is_sample ? &samples : &whole;

    list_remove(&entry->link);
    list_remove(&entry->owner_link);
    queue->count--;
    queue->bytes -= entry->bytes;
    memory_cache_add(-(int64_t)entry->bytes);
}

/* Another thread may free the entry as soon as it has no owner. */
static void dequeue_index(struct index_entry *entry)
{
    unlink_index(entry);
    atomic_store(&entry->owner, NULL);
}

/* The caller also holds the owner's locks. */
static void shrink_index(struct index_entry *entry, bool keeps_sample)
{
    size_t bytes = entry->shrink(entry, keeps_sample);

    if (!keeps_sample) {
        dequeue_index(entry);
        return;
    }
    unlink_index(entry);
    enqueue_index(entry->owner, entry, bytes, true);
}

/* An entry that was used since its last turn gets another one. The caller also holds the owner's locks. */
static void take_turn(struct index_entry *entry)
{
    if (entry->was_used)
        entry->was_used = false;
    else if (!entry->is_sample || !entry->is_awaited)
        shrink_index(entry, !entry->is_sample);
}

/* Another log's locks come before cache_lock, so its entry is skipped if they are taken. */
static void take_turn_if_free(struct index_entry *entry)
{
    struct index_owner *owner = entry->owner;

    if (pthread_mutex_trylock(owner->files_lock) != 0)
        return;
    if (pthread_mutex_trylock(owner->state_lock) == 0) {
        take_turn(entry);
        pthread_mutex_unlock(owner->state_lock);
    }
    pthread_mutex_unlock(owner->files_lock);
}

static void bound_queue(struct index_queue *queue, const struct index_owner *locked)
{
    size_t bytes_max = queue_bytes_max();

    for (size_t turns = 2 * queue->count; turns > 0 && queue->bytes > bytes_max; turns--) {
        struct index_entry *entry = CONTAINER_OF(queue->entries.next, struct index_entry, link);

        list_remove(&entry->link);
        list_push_back(&queue->entries, &entry->link);
        if (entry->owner == locked)
            take_turn(entry);
        else
            take_turn_if_free(entry);
    }
}

void index_cache_add(struct index_owner *owner, struct index_entry *entry, size_t bytes)
{
    pthread_mutex_lock(&cache_lock);
    if (entry->owner != NULL)
        unlink_index(entry);
    bound_queue(&whole, owner);
    bound_queue(&samples, owner);
    entry->was_used = true;
    enqueue_index(owner, entry, bytes, false);
    pthread_mutex_unlock(&cache_lock);
}

void index_cache_remove(struct index_entry *entry)
{
    if (entry->owner == NULL)
        return;
    pthread_mutex_lock(&cache_lock);
    if (entry->owner != NULL)
        dequeue_index(entry);
    pthread_mutex_unlock(&cache_lock);
}

void index_cache_expire(struct index_owner *owner)
{
    pthread_mutex_lock(&cache_lock);
    LIST_FOR_EACH (link, &owner->entries) {
        struct index_entry *entry = CONTAINER_OF(link, struct index_entry, owner_link);

        if (entry->was_used)
            entry->was_used = false;
        else
            shrink_index(entry, false);
    }
    pthread_mutex_unlock(&cache_lock);
}

void index_owner_init(struct index_owner *owner, pthread_mutex_t *files_lock, pthread_mutex_t *state_lock)
{
    owner->files_lock = files_lock;
    owner->state_lock = state_lock;
    list_init(&owner->entries);
}

void index_owner_leave(struct index_owner *owner)
{
    pthread_mutex_lock(&cache_lock);
    LIST_FOR_EACH (link, &owner->entries)
        dequeue_index(CONTAINER_OF(link, struct index_entry, owner_link));
    pthread_mutex_unlock(&cache_lock);
}

size_t index_cache_bytes(void)
{
    size_t bytes;

    pthread_mutex_lock(&cache_lock);
    bytes = whole.bytes + samples.bytes;
    pthread_mutex_unlock(&cache_lock);
    return bytes;
}
