/* The size and the free space of a file system. Any thread; blocks. */
#ifndef PENSTOCK_COMMON_OS_DISK_SPACE_H
#define PENSTOCK_COMMON_OS_DISK_SPACE_H

#include "common/status.h"

#include <stdint.h>

/* No size is larger, so sums and percentages cannot overflow. A file system that reports no size, as tmpfs
 * without a limit does, has this size and is empty. */
#define DISK_SPACE_AMPLE_BYTES (INT64_C(1) << 53)

struct disk_space {
    int64_t total_bytes;
    int64_t free_bytes;   /* without the blocks that are reserved for root */
    int64_t block_bytes;  /* at least 1 */
    int64_t total_inodes; /* this and the next: INT64_MAX if the file system has no limit */
    int64_t free_inodes;
};

/* Fails with the status of statvfs. */
MUST_CHECK enum pst_status disk_space_measure(const char *path, struct disk_space *ret);

#endif
