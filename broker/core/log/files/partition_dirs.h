/* Creates the directories of many new partitions, each with its partition.metadata, with two syncs of the
 * file system instead of two syncs per partition. This is only a shortcut: log_open creates and syncs
 * whatever is still missing, and reports the errors. Blocks on the disk, so it must not run on an event
 * loop. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_PARTITION_DIRS_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_PARTITION_DIRS_H

#include "broker/core/log/files/sync_batch.h"
#include "common/uuid.h"

#include <stdbool.h>

struct partition_dir {
    char *path;   /* owned by the caller */
    bool created; /* result: the directory did not exist before */
};

/* Whether the shortcut pays for `count` partitions now.  A sync of the file system also waits for all other
 * dirty pages, so it does not pay on a machine that is busy writing. */
bool partition_dirs_worth_batching(unsigned count);

/* All paths are directly below `root`. Existing directories are not touched. Afterwards each created
 * directory has a durable partition.metadata or none. */
void partition_dirs_create(const struct file_ops *files, sync_all_fn *sync, const char *root,
                           const struct uuid *topic_id, struct partition_dir *dirs, unsigned count);

#endif
