/* The service that moves segments to the object store, and deletes them there. README.md has the design.
 *
 * A broker without a store has no struct tier. Threads: any, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_TIER_H
#define PENSTOCK_BROKER_SERVICES_TIER_TIER_H

#include "broker/core/log/files/tier_object.h"
#include "broker/core/log/upload/remote_source.h"
#include "broker/services/tier/tier_status.h"
#include "common/buf.h"
#include "common/os/workers.h"

struct broker_options;
struct chunk_cache;
struct clock;
struct file_ops;
struct metadata;
struct metadata_topic;
struct partition_table;
struct store;
struct store_error;

/* ---- lifecycle ---- */

/* Everything is borrowed, and outlives tier_stop. */
struct tier_settings {
    const struct broker_options *options;
    const struct clock *clock;
    const struct file_ops *files;
    struct store *store;
    struct chunk_cache *cache;
    struct partition_table *partition_table;
    struct metadata *metadata; /* must be current */
    struct workers *control;
    const char *cluster_id;
    const char *dir; /* holds the list of deleted topics */
};

/* Starts the threads, but sends no request to the store. Control thread. */
MUST_CHECK enum pst_status tier_new(const struct tier_settings *settings, struct tier **ret);
/* Gives a new partition its struct remote_log, before it is shared. Returns false if out of memory. */
MUST_CHECK bool tier_attach(struct tier *tier, struct partition *partition);
/* Lets a new leader list its objects before the next tick, because new replicas wait for that. */
void tier_note_election(struct partition *partition);
/* Starts the work that is due, and returns the monotonic time of the next call. One thread calls it, once
 * the leader epochs are settled. May wait for a disk. */
int64_t tier_tick(struct tier *tier);
/* The first notes that a topic's objects must be deleted, and the second makes all such notes durable. Both
 * may wait for the disk. */
void tier_delete_topic(struct tier *tier, const struct metadata_topic *topic);
void tier_save_deleted_topics(struct tier *tier);
/* Cancels the store's calls, and lets the jobs finish. Later requests fail at once. */
void tier_stop(struct tier *tier);
void tier_free(struct tier *tier); /* both accept NULL */

struct store *tier_store(const struct tier *tier);
struct chunk_cache *tier_cache(const struct tier *tier);
const char *tier_cluster_id(const struct tier *tier);
int64_t tier_generation(const struct tier *tier);

/* ---- for backups ---- */

/* Call it before writing or deleting. Returns PST_BUSY if a restored broker owns the bucket, or the store's
 * error, and then fills `error`. May wait for the store. */
MUST_CHECK enum pst_status tier_check_owner(struct tier *tier, struct store_error *error);
/* Rolls the logs that this broker leads and uploads, and waits until the store has what they held at the
 * call. Returns false if the monotonic deadline has passed first, or an open transaction is in the way. */
bool tier_upload_all(struct tier *tier, int64_t deadline_us);
/* Lets the calling thread yield the CPU to those that serve clients, for the rest of its life. */
void tier_lower_priority(void);

/* ---- for followers ---- */

/* Finds the object and downloads its tail. The partition must have a struct remote_log. Never blocks. */
void tier_fetch_tail(struct tail_request *request);

#endif
