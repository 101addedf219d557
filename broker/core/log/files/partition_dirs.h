/* Creates the folders of new partitions, each with its partition.metadata, so that their syncs run at the
 * same time or are shared. This is only a shortcut: log_open creates and syncs whatever is still missing, and
 * reports the errors. Blocks on the disk, so it must not run on an event loop. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_PARTITION_DIRS_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_PARTITION_DIRS_H

#include "broker/core/log/files/sync_batch.h"
#include "common/uuid.h"

#include <stdbool.h>

struct workers;

struct partition_dir {
    char *path; /* directly below the root; owned by the caller */
    struct uuid topic_id;
    bool created; /* result: the folder did not exist before */
};

struct partition_dirs {
    const struct file_ops *files;
    struct workers *syncers;
    sync_all_fn *sync; /* NULL: each file is synced by itself */
    const char *root;
    /* Makes the name of each partition.metadata durable. Otherwise the log's first sync does that. */
    bool syncs_folders;
    struct partition_dir *dirs;
    unsigned count;
};

/* Whether a sync of the file system pays for `count` partitions now. It also waits for all other dirty pages,
 * so it does not pay on a machine that is busy writing. */
bool partition_dirs_worth_batching(unsigned count);

/* Existing folders are not touched. Afterwards each created one has a partition.metadata whose bytes are
 * durable, or none. Returns the result of syncing the root, which makes the names of the folders durable. */
MUST_CHECK enum pst_status partition_dirs_create(const struct partition_dirs *wanted);

#endif
