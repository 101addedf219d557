/* The two changes that an operator makes to a bucket. Brokers may be running. Any thread; the functions
 * block, need an index that was just read, and can be repeated after a failure. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BUCKET_EDITS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BUCKET_EDITS_H

#include "broker/services/backup/manifest_index.h"

/* Replaces a head or a kept manifest with an empty one, so that it expires after its period. A broker that
 * still runs merely publishes a new head. */
MUST_CHECK enum pst_status bucket_forget(const struct manifest_index *index, struct run_id id, int64_t now_ms,
                                         struct store_error *error);

typedef enum pst_status erasure_task_fn(void *arg, size_t number, struct store_error *error);

struct erasure_workers {
    /* Calls `task` with each number below `count`, on any threads, and returns a failure if one call fails.
     * `unit` names what the numbers count. The tasks limit their memory themselves. */
    enum pst_status (*run)(const void *context, const char *unit, size_t count, erasure_task_fn *task,
                           void *arg, struct store_error *error);
    const void *context;
};

/* Destroys a deleted topic's records at once: deletes its objects, and overwrites its bytes in the packs with
 * zeros. All rounds stay restorable without it. Returns PST_BUSY if a head still has the topic, or if
 * another erasure has begun meanwhile. Without `workers`, the calling thread sends all requests. */
MUST_CHECK enum pst_status bucket_erase_topic(const struct manifest_index *index, struct str topic,
                                              const struct uuid *topic_id,
                                              const struct erasure_workers *workers,
                                              struct store_error *error);

#endif
