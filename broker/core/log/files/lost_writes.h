/* Repeats the writes that a disk has failed. Linux keeps such pages in its cache, but marks them as clean. A
 * later process then reads bytes that the disk lacks, and no sync writes them. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_LOST_WRITES_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_LOST_WRITES_H

#include "common/os/file_ops.h"

#include <stdint.h>

/* Compares the cached file from byte `position` on with the disk, and writes and syncs the blocks that
 * differ. If the file system has no direct reads, all blocks count as different. Call it before you read
 * those bytes, and while nobody writes them. Does nothing on tmpfs, for a missing file, or if `files` has no
 * set_direct.
 *
 * Fails with PST_IO, PST_NOSPACE, PST_NOMEM or PST_DENIED. Any thread; blocks. */
MUST_CHECK enum pst_status lost_writes_repeat(const struct file_ops *files, const char *path,
                                              int64_t position);

#endif
