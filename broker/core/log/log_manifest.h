/* Keeps a log's manifest (files/manifest.h) true, and compares the directory with it.
 *
 * The manifest may list less than the directory has, but never more. So it is saved before a segment is
 * deleted, shortened or replaced, and after a segment is sealed. On a full disk it is overwritten in place.
 * If that fails too, it is removed, and log_refresh_manifest writes it later. Each save includes the
 * remote checkpoint (log_start.h) and the new summaries (summary.h).
 *
 * Threads: all functions block. Saving returns PST_OK, or PST_OFFLINE after it has taken the log offline. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOG_MANIFEST_H
#define PENSTOCK_BROKER_CORE_LOG_LOG_MANIFEST_H

#include "broker/core/log/log.h"

/* The size of a lost segment that the manifest did not list as sealed. No file with a batch has it. */
#define UNKNOWN_SEGMENT_BYTES 1

/* Saves the segments that the log has in memory. The caller holds files_lock, but not append_lock. */
MUST_CHECK enum pst_status log_save_manifest(struct log *log);
/* Likewise, but leaves the old manifest and returns false if there is no room. */
bool log_try_save_manifest(struct log *log);
/* Saves a manifest that is true before and after `replacement` takes the place of `count` segments, from the
 * one with its base offset on. The caller holds files_lock, but not append_lock. */
MUST_CHECK enum pst_status log_save_manifest_for(struct log *log, const struct segment *replacement,
                                                 unsigned count);
/* Removes the manifest, before all segments are deleted. The caller holds files_lock. */
MUST_CHECK enum pst_status log_remove_manifest(struct log *log);
/* Saves the manifest if it lacks something. Cheap otherwise. The caller holds no lock. */
void log_refresh_manifest(struct log *log);

/* Notes that the log start has risen to `offset` only because files are missing. If they come back, they may
 * be the only copy, so log_apply_manifest sets them aside before retention deletes them. */
void log_note_skipped_start(struct log *log, int64_t offset);

/* The offsets within which recovery works. They begin as those of the checkpoints. */
struct recovery_bounds {
    int64_t start_offset;
    int64_t recovery_point;
    int64_t sealed_end;  /* recovery must truncate nothing below; -1: none */
    int64_t lost_offset; /* the base offset of a listed segment beyond the last file; -1: none */
};

/* Recovery calls this once the listed segments, if any, are in the log. Segments that are missing or too
 * short get their expected size and are marked as damaged. Raises the bounds to those of the manifest. Fails
 * with PST_NOMEM, PST_NOSPACE or PST_IO. */
MUST_CHECK enum pst_status log_apply_manifest(struct log *log, const struct log_opening *opening,
                                              struct recovery_bounds *bounds);
/* Recovery calls this next, for the segments that were sealed after the manifest was saved. One that has
 * become empty is marked as damaged, and the recovery point is raised to its end. */
void log_find_emptied(struct log *log, bool is_clean, struct recovery_bounds *bounds);
/* Recovery calls this once it knows the log's offsets. From `sealed_end` on, or everywhere if that is -1, a
 * gap between two segments becomes a missing segment, unless compaction may have made it. Fails like
 * log_apply_manifest. */
MUST_CHECK enum pst_status log_find_gaps(struct log *log, const struct log_opening *opening,
                                         int64_t sealed_end);
/* Finds the first segment from *offset on whose file is missing or too short, and sets its offsets. Any
 * thread. */
bool log_find_incomplete(struct log *log, int64_t *offset, int64_t *ret_end_offset);

/* Marks the segments as damaged whose files another process has removed or shortened. The caller holds no
 * lock. */
void log_check_files(struct log *log);

#endif
