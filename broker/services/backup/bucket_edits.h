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

struct erased_topic {
    const char *name;
    struct uuid id;
};

/* Destroys deleted topics' records at once: deletes their objects, and overwrites their bytes in the packs
 * with zeros. All rounds stay restorable without them. Returns PST_BUSY if a head still has one of the
 * topics, or if the erasure of another topic is running or was interrupted. `name` is what the user must
 * erase to repeat this one. Without `workers`, the calling thread sends all requests. */
MUST_CHECK enum pst_status bucket_erase_topics(const struct manifest_index *index, const char *name,
                                               const struct erased_topic *topics, size_t count,
                                               const struct erasure_workers *workers,
                                               struct store_error *error);

#endif
