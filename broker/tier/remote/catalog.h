/* What a broker knows of one partition's objects, for those who read them.
 *
 * On a broker with a store, every partition has a struct remote_log, which lives as long as the partition.
 * The lookups see only the objects that count, which are those that fit the log's history. Two of them may
 * overlap. Threads: any that holds a reference to the partition. No function waits for the store or a disk. */
#ifndef PENSTOCK_BROKER_TIER_REMOTE_CATALOG_H
#define PENSTOCK_BROKER_TIER_REMOTE_CATALOG_H

#include "broker/log/files/tier_object.h"
#include "broker/tier/remote/keys.h"
#include "common/list.h"

struct chunk_cache;
struct remote_log;

void remote_log_free(struct remote_log *remote); /* accepts NULL */
struct chunk_cache *remote_log_cache(const struct remote_log *remote);
struct tier_key remote_log_key(const struct remote_log *remote, const struct tier_object *object);

/* Finds an object with this offset. Errors:
 * - PST_AGAIN: the partition must be listed first, which this call has asked for
 * - PST_IO: the same, but the last listing has failed
 * - PST_CORRUPT: the store has no such object; it is listed again from time to time */
MUST_CHECK enum pst_status remote_log_find(struct remote_log *remote, int64_t offset, struct tier_object *ret);
/* Finds the first object with offsets in [from_offset, end_offset) whose largest timestamp is at least
 * timestamp_ms. Returns PST_NOT_FOUND if there is none, or the errors above for a part of the range. */
MUST_CHECK enum pst_status remote_log_find_time(struct remote_log *remote, int64_t from_offset,
                                                int64_t end_offset, int64_t timestamp_ms,
                                                struct tier_object *ret);
/* Likewise finds the first of the objects that have the largest timestamp. */
MUST_CHECK enum pst_status remote_log_find_max_time(struct remote_log *remote, int64_t from_offset,
                                                    int64_t end_offset, struct tier_object *ret);
/* Reports that the store lacks an object that a lookup has returned. The partition is listed again. */
void remote_log_note_missing(struct remote_log *remote);

/* The owner embeds it. */
struct listing_waiter {
    /* Runs on a thread of the tier without locks. It must not block, and may free the waiter. */
    void (*done)(struct listing_waiter *waiter);
    struct list link; /* private */
};

/* After PST_AGAIN: calls done() once the listing has succeeded or failed, at the latest in tier_stop. Returns
 * false, and calls nothing, if no listing is pending any more: look up again. */
MUST_CHECK bool remote_log_await(struct remote_log *remote, struct listing_waiter *waiter);
/* Ends the wait. Returns false if it is too late, because done() has run or is about to. */
bool remote_log_cancel(struct remote_log *remote, struct listing_waiter *waiter);

#endif
