/* Reads a partition's directory once, and lists its segments with their sizes. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_LISTING_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_LISTING_H

#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>

#define REMOTE_CHECKPOINT_FILE "remote-log-checkpoint"
#define CLEANED_OFFSET_FILE    "cleaned-offset" /* see cleaned_offset.h */
#define DELETED_FILE_SUFFIX    ".deleted"
#define KEY_INDEX_SUFFIX       ".keyindex"
#define SUMMARY_FILE           ".summaries.deleted"
#define UNKNOWN_END_FILE       ".unknown-end.deleted" /* see lost_end.h */

struct listed_segment {
    int64_t base_offset;
    int64_t size_bytes;
    bool has_txns;    /* the segment has a .txnindex */
    bool lacks_index; /* it has no .index */
};

struct segment_listing {
    struct listed_segment *segments; /* sorted by base offset; the caller frees the array */
    unsigned count;
    bool left_over;       /* a deletion, compaction or write was interrupted */
    bool has_unknown_end; /* the folder has UNKNOWN_END_FILE */
    bool has_remote_checkpoint;
    bool has_cleaned_offset;
    bool has_snapshots;           /* there are producer snapshots */
    int64_t last_snapshot_offset; /* 0 if there are none */
};

/* Blocks. After PST_NOT_FOUND, PST_IO or PST_NOMEM there is nothing to free. */
MUST_CHECK enum pst_status listing_read(const char *dir_path, struct segment_listing *ret);

/* Whether the directory can be read, and shows no sign that its log ever had a record. Blocks. */
bool listing_is_blank(const char *dir_path);

/* Returns the suffix that marks a file as left over from an interrupted deletion, compaction or write
 * (".deleted", ".cleaned", ".swap" or ".tmp"), or "". */
const char *listing_unfinished_ending(const char *name);

/* Returns the total size of the segment that holds `offset` and all later segments. */
int64_t listing_bytes_from(const struct segment_listing *listing, int64_t offset);

#endif
