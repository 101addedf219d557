/* Keeps a log from giving out an offset twice (invariant 19).
 *
 * Whatever has an offset of the log on record passes it to log_note_reached before the first append. If the
 * log ends below such an offset, it is short: it refuses appends, and its partition is not served. The backup
 * may then add the missing records. Finally log_settle_end reports those that are still missing, and
 * continues the log after a gap. FILES.md describes the gap.
 *
 * A log that loses its folder or its last file without a clean stop may have gone beyond all offsets on
 * record. Its end is unknown, so it gets a gap whatever the backup adds. Until then,
 * UNKNOWN_END_FILE in its folder keeps it short.
 *
 * A log that has other replicas is never short, because it gets its end from its leader. A source's copy
 * gets no gap, because it gets its end from the source.
 *
 * Threads: recovery, then the control thread until the broker serves. After that a short log belongs to the
 * backup's repair if it awaits the backup, and to the log manager's housekeeping otherwise. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOST_END_H
#define PENSTOCK_BROKER_CORE_LOG_LOST_END_H

#include "broker/core/log/log.h"

struct record_batch_info;

#define LOG_GAP_MIN_OFFSETS INT64_C(1000000)

/* Notes that the log once had the records below `offset`. Never blocks. */
void log_note_reached(struct log *log, int64_t offset);
/* Recovery calls this once the log has its end, with the highest offset that the folder's files name. */
void log_check_end(struct log *log, const struct log_opening *opening, int64_t named_offset);
/* Declares that a missing folder has probably never existed. The log then reports a loss only if a group or
 * the backup shows one. Call it before the log is shared. */
void log_presume_new(struct log *log);

/* These four run on any thread, and never block. */
bool log_is_short(const struct log *log);
/* Returns the offset that a short log had reached, or the end of any other log. */
int64_t log_reached_offset(const struct log *log);
/* Whether the log is short, and may lack records that were synced. Only those can be in a backup. */
bool log_may_lack_synced(const struct log *log);
bool log_awaits_backup(const struct log *log);

/* Leaves the call of log_settle_end to the backup. */
void log_await_backup(struct log *log);
/* Durably ends the state of a short log, and does nothing for any other. Blocks. The log stays short after
 * PST_NOSPACE, PST_NOMEM, PST_OFFLINE, or PST_AGAIN, which means that a segment is being sealed. */
MUST_CHECK enum pst_status log_settle_end(struct log *log);

/* ---- for the backup and penstock recover ---- */

/* Whether this is the batch that log_settle_end has put at the end of a gap. */
bool log_is_gap_marker(const struct record_batch_info *batch);
/* Whether the active segment has no other batch than that. The log must not be shared. Blocks. */
bool log_ends_with_gap(const struct log *log);
/* Makes the log short, so that log_settle_end continues it at the end of an earlier gap and reports nothing.
 */
void log_repeat_gap(struct log *log, int64_t next_offset);
/* Durably creates UNKNOWN_END_FILE in the folder of a log that is not open. With is_reported, the caller has
 * told the operator, so the log lists a loss only if it also ends below an offset on record. Blocks. */
MUST_CHECK enum pst_status log_mark_end_unknown(const struct file_ops *files, const char *path,
                                                bool is_reported);
/* Whether the log was short when it was opened, because a last file with synced records is gone or empty. */
bool log_lost_last_file(const struct log *log);

/* ---- the manifest ---- */

/* Recovery calls this if the manifest names a segment at last_offset, beyond the last file. */
void log_note_lost_segments(struct log *log, struct log_opening *opening, int64_t last_offset);
/* Whether that was so when the log was opened. Any thread. */
bool log_lost_last_segments(const struct log *log);

#endif
