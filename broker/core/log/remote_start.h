/* Keeps the start of a tiered log, which local retention does not move, in memory and on disk. README.md
 * explains the two starts. Threads: the functions that use files block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_REMOTE_START_H
#define PENSTOCK_BROKER_CORE_LOG_REMOTE_START_H

#include "broker/core/log/log_internal.h"

/* Raises the log start, and the local start if it is lower. The caller holds files_lock and append_lock, and
 * saves the manifest afterwards. */
void log_advance_start(struct log *log, int64_t offset);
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

#endif
