/* Finds gaps in the offsets between segments, and signs that compaction made them. The functions read a few
 * batch headers at the start and after the last index entry of a segment, never all of a large one.
 * Also examines the gap that a bad batch makes inside a segment.
 *
 * Threads: for recovery, while no other thread uses the segments. The functions block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_SEGMENT_GAP_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_SEGMENT_GAP_H

#include "broker/core/log/files/segment.h"
#include "protocol/record_batch.h"

/* An accepted loss keeps the damaged file under this suffix. */
#define DAMAGED_FILE_SUFFIX ".log.damaged"

/* Returns a malloc'ed, unused path with that suffix for the segment's file, or NULL. */
char *segment_kept_path(const char *dir_path, int64_t base_offset);
/* Whether the segment has such a file. */
bool segment_has_kept_file(const char *dir_path, const struct segment *segment);
/* Removes a segment's files with the first `count` of segment_suffixes. A missing file is no error. */
MUST_CHECK enum pst_status segment_unlink_files(const char *dir_path, const struct segment *segment,
                                                unsigned count);

/* Returns the position of the zeros after the segment's last batch, or -1 if it does not end in an intact
 * batch and zeros. Reads all headers. */
int64_t segment_find_padding(struct segment *segment);
/* Whether the batch at `position` is whole and has its CRC. */
bool segment_has_intact_batch(struct segment *segment, int64_t position);

/* Reads the header of a sealed segment's last batch, whose position goes to *ret_position unless that is
 * NULL. It opens the file anew, so other threads may use the segment. */
struct segment_end segment_read_end(const char *dir_path, const struct segment *segment,
                                    int64_t *ret_position);

/* What the headers that were read show. */
struct segment_signs {
    bool was_compacted;
    bool has_txns;
};

/* Returns the first offset that is missing between the closed `segment` and `next`. Returns -1 if there is no
 * gap, if the end of the segment is unreadable, or if a follower's roll or an accepted loss explains it. */
int64_t segment_gap_start(const char *dir_path, struct segment *segment, struct segment *next);
/* Returns whether the closed segment has no byte, although its time index shows that it had records. */
bool segment_was_emptied(const char *dir_path, struct segment *segment);
/* Adds the segment's signs to *to. For a segment beside a gap, it reads more headers. */
void segment_add_signs(const char *dir_path, struct segment *segment, bool is_beside_gap,
                       struct segment_signs *to);

/* ---- bad batches inside a segment; its file is open, and these may read all the rest of it ---- */

/* Whether the bytes [from, end) have a run of zeros, or cannot be read. */
bool segment_may_be_unfinished(const struct segment *segment, int64_t from, int64_t end);

/* Whether the batch at `position`, whose CRC does not match, has changed after its sync and has a header that
 * recovery can go on with. */
bool segment_can_keep_batch(const struct segment *segment, int64_t position,
                            const struct record_batch_info *batch, int64_t recovery_point);

/* Searches from byte `from` on for the header of a batch above `offset`. Returns its position, or -1. The
 * match may lie inside a record, so it must not be served. */
int64_t segment_find_later_batch(const struct segment *segment, int64_t from, int64_t offset,
                                 struct record_batch_info *ret);

#endif
