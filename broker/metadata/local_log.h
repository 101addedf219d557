/* The files of the metadata log: one active segment, snapshots, quorum-state and leader-epoch-checkpoint.
 * README.md describes their formats and their state after a crash.
 *
 * Thread: control. Only the local provider writes through this module. */
#ifndef PENSTOCK_BROKER_METADATA_LOCAL_LOG_H
#define PENSTOCK_BROKER_METADATA_LOCAL_LOG_H

#include "broker/metadata/image/batch.h"
#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

struct local_log;

/* Opens dir_path, and creates it if it is missing. Passes the newest snapshot (whose offsets begin at 0)
 * and then the log to the reader. Truncates a torn tail durably.
 *
 * Fails with PST_CORRUPT if a batch that is known to be synced is damaged, or if the segment is lost.
 * `reason` explains every failure. */
MUST_CHECK enum pst_status local_log_open(const struct file_ops *files, const char *dir_path,
                                          metadata_batch_reader reader, void *arg, struct local_log **ret,
                                          char *reason);
void local_log_close(struct local_log *log); /* accepts NULL */

/* Whether the directory exists, but has neither records nor a snapshot of any. */
bool local_log_is_empty(const char *dir_path);
/* Returns the leader that the directory's quorum-state file names, or -1. */
int64_t local_log_last_leader(const char *dir_path);

int64_t local_log_end(const struct local_log *log); /* offset of the next record */
int32_t
local_log_epoch(const struct local_log *log); /* the latest in log, snapshot or quorum-state; 0: none */
int64_t local_log_grown(const struct local_log *log); /* bytes appended since the last snapshot */
bool local_log_is_offline(const struct local_log *log);

/* Durably records the new epoch in quorum-state and leader-epoch-checkpoint. */
MUST_CHECK enum pst_status local_log_begin_epoch(struct local_log *log, int32_t epoch, int32_t node_id,
                                                 int16_t kraft_version);

/* Appends one or more contiguous batches and syncs them. After PST_NOSPACE nothing was appended, and a
 * later attempt may succeed. After PST_IO or PST_OFFLINE the log stays offline. */
MUST_CHECK enum pst_status local_log_append(struct local_log *log, struct str batches, int64_t end_offset);

/* Stores `content` as the snapshot up to the log end offset, begins a new segment there and deletes the
 * older segments. A failure leaves the log unchanged. */
MUST_CHECK enum pst_status local_log_put_snapshot(struct local_log *log, int32_t epoch, struct str content);

#endif
