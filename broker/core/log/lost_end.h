/* Keeps a log from giving out an offset twice (invariant 19).
 *
 * A log that may have lost its end (end_decision.h) is short: it refuses appends, and its partition is not
 * served. The backup may then add the missing records. Finally log_settle_end reports those that are still
 * missing, and continues the log after a gap. FILES.md describes the gap.
 *
 * Threads: recovery, then the control thread until the broker serves. After that a short log belongs to the
 * backup's repair if it awaits the backup, and to the log manager's housekeeping otherwise. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOST_END_H
#define PENSTOCK_BROKER_CORE_LOG_LOST_END_H

#include "broker/core/log/log.h"

struct record_batch_info;

#define LOG_GAP_MIN_OFFSETS INT64_C(1000000)

/* Returns the offset in UNKNOWN_END_FILE: -1 or END_PLAN_UNLISTED unless the loss was reported, and 0 for a
 * file without a valid offset, as 0.6.0 wrote it. Blocks. */
int64_t log_read_planned_offset(const struct log *log);
/* Recovery calls this once the log has its end. Blocks. */
void log_check_end(struct log *log, const struct end_evidence *found);
/* Notes that a reader has had the records below `offset`. Call it before the first append. Never blocks. */
void log_note_reached(struct log *log, int64_t offset);

/* These six run on any thread, and never block. The verdict holds until the log's end is settled. */
const struct end_evidence *log_end_evidence(const struct log *log);
struct end_verdict log_end_verdict(const struct log *log);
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

/* A group that has committed inside a gap has missed nothing, but would be out of range once the log starts
 * after the gap. So a segment with nothing but a gap's marker expires only together with the next one. */
bool log_is_bare_gap(int64_t base_offset, int64_t end_offset, int64_t size_bytes);
/* Returns how many of the first `count` segments may expire under that rule. The caller holds append_lock. */
unsigned log_spare_gaps(const struct log *log, unsigned count);
/* Rewrites the markers of release 0.6.0 that Apache Kafka cannot load, and logs a lack of space. Only
 * recovery calls it. Fails with PST_IO. */
MUST_CHECK enum pst_status log_upgrade_gap_markers(struct log *log);

/* ---- for the backup and penstock recover ---- */

/* Whether this is the batch that log_settle_end has put at the end of a gap. */
bool log_is_gap_marker(const struct record_batch_info *batch);
/* Whether the folder of a log that is not open has nothing but the gap that an empty log has left. Blocks. */
bool log_folder_has_only_first_gap(const char *path);
/* Whether the active segment has no other batch than that. The log must not be shared. Blocks. */
bool log_ends_with_gap(const struct log *log);
/* Makes the log short, so that log_settle_end continues it at the end of an earlier gap and
 * reports nothing. */
void log_repeat_gap(struct log *log, int64_t next_offset);
/* Returns a round number, so that an operator can tell a gap from a backlog. */
int64_t log_offset_after_gap(int64_t reached);
/* Durably creates UNKNOWN_END_FILE in a log's folder. If next_offset is positive, the operator has been told:
 * the log continues there, and lists a loss only if it also ends below an offset on record. Blocks. */
MUST_CHECK enum pst_status log_mark_end_unknown(const struct file_ops *files, const char *path,
                                                int64_t next_offset);

#endif
