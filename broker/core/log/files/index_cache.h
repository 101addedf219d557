/* Bounds the memory of the sealed segments' indexes, for all logs of the process together.
 *
 * The indexes take at most memory_cache_limit (memory_budget.h), beside the
 * newest ones and those that a reader is waiting for. Indexes that have to make room first shrink to a
 * sample, with which reads go on. So more readers than the memory has room for do not load whole indexes for
 * each fetch.
 *
 * Threads: any. The cache's lock is taken after a log's locks, and never held across disk I/O. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_INDEX_CACHE_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_INDEX_CACHE_H

#include "common/list.h"

#include <pthread.h>
#include <stdatomic.h>

/* One log. Its indexes change only while both locks are held. */
struct index_owner {
    pthread_mutex_t *files_lock;
    pthread_mutex_t *state_lock;
    struct list entries; /* the cache's lock */
};

/* The indexes of one segment. A zeroed entry is not in the cache. */
struct index_entry {
    /* Frees the indexes, or all but a sample, and returns the bytes that are left. */
    size_t (*shrink)(struct index_entry *entry, bool keeps_sample);
    bool was_used;   /* a reader sets this; state_lock */
    bool is_awaited; /* a worker has loaded the indexes for a read that has yet to come; state_lock */

    /* The rest belongs to the cache. */
    bool is_sample;
    _Atomic(struct index_owner *) owner;
    struct list link;
    struct list owner_link;
    size_t bytes;
};

void index_owner_init(struct index_owner *owner, pthread_mutex_t *files_lock, pthread_mutex_t *state_lock);
/* Takes the owner's entries out of the cache, before its locks are destroyed. */
void index_owner_leave(struct index_owner *owner);

/* Adds or renews the entry for whole indexes of this size, and shrinks others if necessary. The caller holds
 * both locks of the owner. */
void index_cache_add(struct index_owner *owner, struct index_entry *entry, size_t bytes);
/* Takes the entry out of the cache if it is there, and leaves its indexes alone. */
void index_cache_remove(struct index_entry *entry);
/* Frees the owner's indexes that were not used since the last call. The caller holds both locks. */
void index_cache_expire(struct index_owner *owner);

size_t index_cache_bytes(void);

#endif
