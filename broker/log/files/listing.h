/* What a partition's directory holds, from reading it once: the names, and the sizes of its segments. */
#ifndef PENSTOCK_BROKER_LOG_FILES_LISTING_H
#define PENSTOCK_BROKER_LOG_FILES_LISTING_H

#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>

struct listed_segment {
    int64_t base_offset;
    int64_t size_bytes;
    bool has_txns; /* there is a .txnindex */
};

struct listing {
    struct listed_segment *segments; /* ascending; free them */
    unsigned count;
    bool left_over;     /* a deletion or compaction was interrupted */
    bool has_snapshots; /* of producers */
};

/* Blocks.  PST_NOT_FOUND, PST_IO, PST_NOMEM: nothing to free. */
MUST_CHECK enum pst_status listing_read(const char *dir_path, struct listing *ret);

/* The ending of a file's name that says that a deletion, a compaction or a write was interrupted (".deleted",
 * ".cleaned", ".swap", ".tmp"), or "". */
const char *listing_unfinished_ending(const char *name);

/* How much there is from the segment on that holds `offset`. */
int64_t listing_bytes_from(const struct listing *listing, int64_t offset);

#endif
