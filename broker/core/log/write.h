/* Puts batches into the segment file: copies them into the window if it is ready, and uses pwritev
 * otherwise. */
#ifndef PENSTOCK_BROKER_CORE_LOG_WRITE_H
#define PENSTOCK_BROKER_CORE_LOG_WRITE_H

#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct log;

#define WRITE_PARTS_MAX          16u
/* A large write may end with zeros up to a multiple of this. */
#define WRITE_PADDING_STEP_BYTES (INT64_C(128) << 10)

/* One batch that gets this offset and leader epoch (invariant 2), or batches that have theirs. */
struct write_part {
    uint8_t *bytes; /* pwritev patches them here; the mapping leaves them unchanged */
    size_t size_bytes;
    int64_t base_offset;
    int32_t leader_epoch;
    bool needs_patch;
};

/* Stores the parts consecutively at the end of the active segment, where the next append overwrites them
 * unless they are published. A fault in the mapping returns PST_IO, or PST_NOSPACE on a full disk.
 * `count` is at most WRITE_PARTS_MAX. The caller holds append_lock. */
MUST_CHECK enum pst_status write_to_active(struct log *log, const struct write_part *parts, unsigned count,
                                           int64_t size_bytes);

enum write_method { WRITE_MMAP, WRITE_PWRITEV, WRITE_METHOD_COUNT };
/* Returns the bytes that all logs of the process have appended by this method. Any thread. */
uint64_t write_total_bytes(enum write_method method);

#endif
