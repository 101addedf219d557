/* The file systems under the log directories.  Thread: any that may block for a moment. */
#ifndef PENSTOCK_BROKER_ADMIN_STATS_DISKS_H
#define PENSTOCK_BROKER_ADMIN_STATS_DISKS_H

#include <stdint.h>

struct log_manager;

struct disks {
    int64_t total_bytes;
    int64_t free_bytes;
};

/* Of directories that are online; several on one file system count once. */
struct disks disks_of(const struct log_manager *logs);

#endif
