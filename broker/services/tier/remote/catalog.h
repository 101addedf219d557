/* What a broker knows of one partition's objects.
 *
 * On a broker with a store, every partition has a struct remote_log, which lives as long as the partition.
 * The lookups see only the objects that count, which are those that fit the log's history. Two of them may
 * overlap. Threads: any that holds a reference to the partition. No function waits for the store or
 * a disk. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_REMOTE_CATALOG_H
#define PENSTOCK_BROKER_SERVICES_TIER_REMOTE_CATALOG_H

#include "broker/core/log/files/tier_object.h"
#include "broker/services/tier/remote/keys.h"

#include <pthread.h>

struct chunk_cache;
struct remote_log;

void remote_log_free(struct remote_log *remote); /* accepts NULL */
struct chunk_cache *remote_log_cache(const struct remote_log *remote);
struct tier_key remote_log_key(const struct remote_log *remote, const struct tier_object *object);

/* Finds an object with this offset. Errors:
 * - PST_AGAIN: the partition must be listed first, which this call has asked for
 * - PST_IO: the same, but the last listing has failed
 * - PST_CORRUPT: the store has no such object; it is listed again from time to time */
MUST_CHECK enum pst_status remote_log_find(struct remote_log *remote, int64_t offset,
                                           struct tier_object *ret);
/* Finds the first object with offsets in [from_offset, end_offset) whose largest timestamp is at least
 * timestamp_ms. Returns PST_NOT_FOUND if there is none, or the errors above for a part of the range. */
MUST_CHECK enum pst_status remote_log_find_time(struct remote_log *remote, int64_t from_offset,
                                                int64_t end_offset, int64_t timestamp_ms,
                                                struct tier_object *ret);
/* Likewise finds the first of the objects that have the largest timestamp. */
MUST_CHECK enum pst_status remote_log_find_max_time(struct remote_log *remote, int64_t from_offset,
                                                    int64_t end_offset, struct tier_object *ret);
/* Reports that the store may lack an object that a lookup has returned. The partition is listed again. */
void remote_log_note_missing(struct remote_log *remote);

/* ---- only for the tier service ----
 * One thread at a time is a catalog's writer: it calls these functions, and may read `objects` without the
 * lock. */

enum entry_state {
    ENTRY_UNDECIDED, /* beyond the high watermark, or below the log start */
    ENTRY_COUNTS,
    ENTRY_STRAY,   /* belongs to another history of the log */
    ENTRY_MISSING, /* it would count, but the store lacks it */
};

struct catalog_entry {
    struct tier_object object;
    int64_t arrived_ms; /* wall clock; its records had arrived by then; 0: unknown. Only the writer uses it */
    uint8_t state;      /* enum entry_state; written under the lock once the entry is in a catalog */
    bool is_published;  /* a manifest of this run has it; likewise */
    bool is_withdrawn;  /* only among the news */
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
    struct catalog_entries news; /* unsorted; what other threads have for remote_log_take_news */
    bool is_listed;              /* if false, lookups ignore `objects` */
    bool is_listing_wanted;
    bool has_listing_failed;
    int64_t next_listing_us; /* lookups ask for no listing before this monotonic time */
};

/* `remote` is zeroed. This and the next two return false if out of memory, and can then be repeated. */
MUST_CHECK bool remote_log_init(struct remote_log *remote, const char *prefix);
/* Removes the withdrawn objects among the news, marks the known ones as published if they say so, and adds
 * the others as undecided. */
MUST_CHECK bool remote_log_take_news(struct remote_log *remote);
/* Of the entries that exist already, it changes only the missing ones. */
MUST_CHECK bool remote_log_add(struct remote_log *remote, const struct tier_object *uploaded,
                               enum entry_state state);
/* Keeps the earliest time that is known for the object, if the catalog has it. */
void remote_log_note_arrival(struct remote_log *remote, const struct tier_object *object, int64_t time_ms);
void remote_log_remove(struct remote_log *remote, size_t index, size_t count);
void remote_log_set_state(struct remote_log *remote, size_t index, enum entry_state state);

bool remote_log_is_listed(struct remote_log *remote);
bool remote_log_wants_listing(struct remote_log *remote);
/* Records the outcome of a whole listing. */
void remote_log_end_listing(struct remote_log *remote, bool has_succeeded);
/* Lets lookups see the entries without a listing. One that is wanted meanwhile stays so. */
void remote_log_show(struct remote_log *remote);
/* Hides the entries until the writer has judged them again, because the log's history changes. Any thread. */
void remote_log_invalidate(struct remote_log *remote);

bool catalog_same_object(const struct tier_object *a, const struct tier_object *b);
/* Returns the index of the first entry that ends above the offset, or the count. */
size_t catalog_first_above(const struct catalog_entries *entries, int64_t offset);
struct catalog_entry *catalog_find_object(const struct catalog_entries *entries,
                                          const struct tier_object *object); /* or NULL */
/* Follows the objects that count from `offset` to the first gap, and returns the last of them or NULL. */
const struct tier_object *catalog_last_adjoining(const struct catalog_entries *entries, int64_t offset);
/* Returns where that gap begins. */
int64_t catalog_covered_end(const struct catalog_entries *entries, int64_t offset);
/* Likewise, but the first follows only the published objects, and the second also the missing ones. */
int64_t catalog_published_end(const struct catalog_entries *entries, int64_t offset);
int64_t catalog_named_end(const struct catalog_entries *entries, int64_t offset);

#endif
