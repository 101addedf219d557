/* Records how far the local metadata log is synced, so that a start can tell damage from a torn append.
 *
 * The file is overwritten in place after each sync of the log, and is not synced itself: an older, torn or
 * missing file only notices less. Its name sorts first, so that rsync and tar copy it before the segments.
 *
 * Thread: control. Both functions block. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_SYNCED_END_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_SYNCED_END_H

#include "common/os/file_ops.h"

#include <stdint.h>

#define SYNCED_END_FILE ".synced-end"

struct synced_end {
    int64_t segment_base; /* -1: unknown */
    int64_t segment_bytes;
    int32_t epoch;
};

void synced_end_save(const struct file_ops *files, const char *dir_path, struct synced_end end);
struct synced_end synced_end_load(const char *dir_path);

#endif
