/* Changes and saves the start of a log. No other module writes start_offset, remote.start or stored_start of
 * a log that is open or being recovered. log.h declares log_raise_start, and README.md explains the two
 * starts of a tiered log. Threads: the functions that use files block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOG_START_H
#define PENSTOCK_BROKER_CORE_LOG_LOG_START_H

#include "broker/core/log/log_internal.h"

struct manifest;

/* Raises the log start, and the local start if it is lower. The caller holds files_lock and append_lock, and
 * saves the manifest afterwards. */
void log_advance_start(struct log *log, int64_t offset);
/* Likewise, but for records that stay in the store. The log must have its separate start. */
void log_advance_local_start(struct log *log, int64_t offset);
/* Succeeds once no crash can bring back the records below `offset`, which is at most the log start. Fails
 * like log_raise_start. Also raises the reported start (reported_start.h). The caller holds files_lock. */
MUST_CHECK enum pst_status log_store_start(struct log *log, int64_t offset);

/* A truncation calls the first for its new end, and also the second if it has emptied the log. It holds
 * files_lock, append_lock and state_lock. */
void log_lower_start(struct log *log, int64_t end_offset);
void log_reset_start(struct log *log, int64_t offset, bool keeps_remote_part);
/* Takes the start that log_prefix_write has stored. The caller holds files_lock. */
void log_adopt_remote_start(struct log *log, int64_t offset);

/* Durably gives a tiered log its separate start, and takes it from a log that no longer needs one. Returns
 * whether the log has one now. The caller holds files_lock, but not append_lock. */
bool log_settle_remote_start(struct log *log, bool is_tiered);
/* Saves the remote checkpoint if the log needs one and it has changed. The caller holds files_lock. */
MUST_CHECK enum pst_status log_save_remote_start(struct log *log);

/* Recovery calls this after it has loaded the epochs. If those lack the remote part's, they are replaced with
 * the checkpoint's, and *epochs_lost is set. */
MUST_CHECK enum pst_status log_load_remote_start(struct log *log, bool *epochs_lost);
/* Recovery calls this for a log without a valid manifest. If the checkpoint is gone too, the local start must
 * not become the log start, because the tier would delete all objects below it. */
void log_assume_remote_start(struct log *log, int64_t checkpoint_offset, int64_t cleaned_offset);
/* Recovery calls this for a log with a valid manifest. */
void log_load_manifest_start(struct log *log, const struct manifest *manifest);
/* Recovery calls this last. Fits both starts into the records that it has found, and returns the
 * local one. */
int64_t log_open_start(struct log *log, int64_t stored_local_start, int64_t end_offset);
/* A short log may have ended below its stored start. Once the backup or a gap has extended the log, this
 * raises the start again. The caller holds no lock. */
void log_regain_start(struct log *log);

#endif
