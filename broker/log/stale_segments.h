/* Finds segment files that are not the ones that the manifest lists. Compaction merges segments under the
 * first one's name, so an older file of that name looks intact, but has old values and lacks offsets.
 *
 * Threads: for recovery, while no other thread uses the log. Blocks. */
#ifndef PENSTOCK_BROKER_LOG_STALE_SEGMENTS_H
#define PENSTOCK_BROKER_LOG_STALE_SEGMENTS_H

#include "broker/log/files/manifest.h"
#include "broker/log/log.h"

/* Takes such files out of the log and renames them (segment_kept_path), so that their segments count as
 * missing. Fails with PST_NOMEM, PST_NOSPACE or PST_IO. */
MUST_CHECK enum pst_status log_remove_stale_segments(struct log *log, const struct manifest *manifest,
                                                     const struct log_opening *opening);

#endif
