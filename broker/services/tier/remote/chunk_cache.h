/* Keeps downloaded chunks and tails, and downloads each once however many readers want it.
 *
 * The bytes of the chunks, their descriptors and the memory of all tables are bounded. A download waits for
 * room, and a part stays for a moment until its reader has come, so a cache that is too small is only slow.
 * While the cache's disk is full or fails, a few chunks are kept in memory instead.
 *
 * Threads: any. Only chunk_cache_new and chunk_cache_free block. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_REMOTE_CHUNK_CACHE_H
#define PENSTOCK_BROKER_SERVICES_TIER_REMOTE_CHUNK_CACHE_H

#include "broker/core/log/upload/remote_source.h"
#include "broker/services/tier/remote/catalog.h"
#include "broker/services/tier/remote/object_part.h"

struct broker_options;

/* ---- lifecycle ---- */

/* Borrows all but the path, which is the default of penstock.tier.cache.dir. */
MUST_CHECK enum pst_status chunk_cache_new(const struct broker_options *options, const struct file_ops *files,
                                           struct store *store, const char *default_dir,
                                           struct chunk_cache **ret);
/* Runs under the cache's lock when a download for this partition has ended, but not
 * after chunk_cache_stop. */
typedef void (*chunk_waker)(void *context, const struct uuid *topic_id, int32_t partition);
void chunk_cache_set_waker(struct chunk_cache *cache, chunk_waker wake, void *context);
/* Lets old parts go, such as those of deleted topics. Call it from time to time. */
void chunk_cache_tick(struct chunk_cache *cache);
/* Makes all later reads fail. */
void chunk_cache_stop(struct chunk_cache *cache);
/* Ends the threads. Call it after chunk_cache_stop, once the store's calls are cancelled. Accepts NULL. */
void chunk_cache_close(struct chunk_cache *cache);
/* Call store_cancel first. Slices may outlive the cache. This and chunk_cache_stop accept NULL. */
void chunk_cache_free(struct chunk_cache *cache);

struct broker_options;
struct chunk_cache_status {
    int64_t used_bytes;
    int64_t limit_bytes;
    uint64_t downloads; /* of chunks and tails, including the failures */
    uint64_t failures;
    int64_t failing_ms;       /* how long the downloads of a wanted part have failed; 0: none does */
    int64_t silent_ms;        /* how long downloads have run without receiving a byte */
    struct store_error error; /* the last one */
};

void chunk_cache_status(struct chunk_cache *cache, struct chunk_cache_status *ret);

/* ---- reading ---- */

enum part_need {
    PART_NOW,
    PART_AHEAD, /* download it only if that takes no room from a reader */
};

/* Gets a chunk, or the tail if `chunk` is NULL, which the caller releases soon. Returns PST_AGAIN while it is
 * being downloaded, and PST_IO in the pause after a failed download. */
MUST_CHECK enum pst_status chunk_cache_get(const struct remote_range *range, const struct tier_object *object,
                                           const struct tier_chunk *chunk, enum part_need need,
                                           struct object_part **ret);
/* `is_finished` says that this reader does not expect to come back. */
void chunk_cache_release(struct object_part *part, bool is_finished);

/* A tail remembers the largest timestamp from one offset to the end of that offset's chunk. So no search by
 * time needs two chunks at once. */
void chunk_cache_note_time(struct object_part *tail, int64_t offset, int64_t max_timestamp_ms);
bool chunk_cache_recall_time(struct object_part *tail, int64_t offset, int64_t *ret_ms);

#endif
