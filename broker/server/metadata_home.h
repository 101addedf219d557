/* Finds the directory that holds the metadata log: metadata.log.dir, or one of log.dirs.
 *
 * Threads: the one that starts the broker.  All functions read files. */
#ifndef PENSTOCK_BROKER_SERVER_METADATA_HOME_H
#define PENSTOCK_BROKER_SERVER_METADATA_HOME_H

#include "broker/log/files/log_dir.h"
#include "broker/log/manager/log_manager.h"
#include "broker/options/options.h"

struct metadata_home {
    const struct log_dir *dir;
    struct log_dir *separate; /* `dir`, if that is not one of log.dirs; owned */
    char cluster_id[CLUSTER_ID_LENGTH_MAX + 1];
};

/* The id for the log directories `dirs` if none of them has one yet: that of metadata.log.dir, or else
 * penstock.cluster.id.  It is valid as long as `home`.  NULL: the log manager finds or makes one. */
const char *metadata_home_cluster_id(struct metadata_home *home, const struct broker_options *options,
                                     const char *const *dirs, unsigned count);
/* Sets home->dir.  A standalone broker is refused (PST_INVALID) if it has partitions but no metadata log.
 * PST_OFFLINE: the log may be in a directory that has failed.  Other results as log_dir_open and
 * log_dir_adopt. `messages` explains every failure. */
MUST_CHECK enum pst_status metadata_home_open(struct metadata_home *home,
                                              const struct broker_options *options,
                                              const struct log_manager *logs, bool is_standalone,
                                              struct buf *messages);
/* After the metadata is closed.  A zeroed struct is fine. */
void metadata_home_close(struct metadata_home *home);

#endif
