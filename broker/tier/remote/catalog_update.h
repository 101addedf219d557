/* The side of a catalog that the tier service uses. One thread at a time is a catalog's writer: it calls
 * these functions, and may read `objects` without the lock. */
#ifndef PENSTOCK_BROKER_TIER_REMOTE_CATALOG_UPDATE_H
#define PENSTOCK_BROKER_TIER_REMOTE_CATALOG_UPDATE_H

#include "broker/tier/remote/catalog.h"

#include <pthread.h>

enum entry_state {
    ENTRY_UNDECIDED, /* beyond the high watermark, or below the log start */
    ENTRY_COUNTS,
    ENTRY_STRAY, /* belongs to another history of the log */
};

struct catalog_entry {
    struct tier_object object;
    uint8_t state;         /* enum entry_state; written under the lock once the entry is in a catalog */
    bool has_stray_marker; /* only the writer uses it */
};

struct catalog_entries { /* sorted by next_offset; begins zeroed */
    struct catalog_entry *at;
    size_t count;
    size_t capacity;
};

/* It is the first member of a malloc'ed struct, which remote_log_free frees. */
struct remote_log {
    char *prefix; /* of the partition's keys */
    struct chunk_cache *cache;
    /* Lets the writer run soon, or returns false if it never will. Runs under `lock`. */
    bool (*wake_writer)(struct remote_log *remote);
    pthread_mutex_t lock; /* guards the rest */
    struct catalog_entries objects;
    bool is_listed; /* if false, lookups ignore `objects` */
    bool is_listing_wanted;
    bool has_listing_failed;
    int64_t next_listing_us; /* lookups ask for no listing before this monotonic time */
    struct list waiters;
};

/* `remote` is zeroed. This and the next two return false if out of memory, and then change nothing. */
MUST_CHECK bool remote_log_init(struct remote_log *remote, const char *prefix);
/* Replaces the entries that end above this offset. */
MUST_CHECK bool remote_log_replace(struct remote_log *remote, int64_t above_offset,
                                   const struct catalog_entries *listed);
MUST_CHECK bool remote_log_add(struct remote_log *remote, const struct tier_object *uploaded,
                               enum entry_state state);
void remote_log_remove(struct remote_log *remote, size_t index, size_t count);
void remote_log_set_state(struct remote_log *remote, size_t index, enum entry_state state);

bool remote_log_is_listed(struct remote_log *remote);
bool remote_log_wants_listing(struct remote_log *remote);
/* Records the outcome of a whole listing, and calls the waiters. */
void remote_log_end_listing(struct remote_log *remote, bool has_succeeded);
/* Hides the entries until the next whole listing, because the log's history changes. Any thread. */
void remote_log_invalidate(struct remote_log *remote);

/* Returns the index of the first entry that ends above the offset, or the count. */
size_t catalog_first_above(const struct catalog_entries *entries, int64_t offset);
struct catalog_entry *catalog_find_object(const struct catalog_entries *entries,
                                          const struct tier_object *object); /* or NULL */
/* Follows the objects that count from `offset` to the first gap, and returns the last of them or NULL. */
const struct tier_object *catalog_last_adjoining(const struct catalog_entries *entries, int64_t offset);
/* Returns where that gap begins. */
int64_t catalog_covered_end(const struct catalog_entries *entries, int64_t offset);

#endif
