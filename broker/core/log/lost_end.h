/* Handles a log that has lost its last segments.
 *
 * Threads: recovery calls these functions before the log is shared, unless a comment says otherwise. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOST_END_H
#define PENSTOCK_BROKER_CORE_LOG_LOST_END_H

#include "broker/core/log/log.h"

/* The manifest names a segment at last_offset, beyond the last file. */
MUST_CHECK enum pst_status log_settle_lost_end(struct log *log, const struct log_opening *opening,
                                               int64_t last_offset);
/* Recovery calls this next. On a standalone broker, the only segment that is missing, or the last one that
 * has been emptied, is marked as damaged if other files prove that it had records. A new segment then begins
 * after the last offset that is known. snapshot_offset is that of the newest producer snapshot, or 0. Fails
 * like log_apply_manifest. */
MUST_CHECK enum pst_status log_find_lost_active(struct log *log, struct log_opening *opening,
                                                int64_t snapshot_offset, int64_t *sealed_end);
/* Whether the manifest named segments beyond the last file when the log was opened. Any thread. */
bool log_lost_last_segments(const struct log *log);

#endif
