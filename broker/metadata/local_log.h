/* The files of the metadata log: one active segment, snapshots, quorum-state, leader-epoch-checkpoint.
 *
 * Thread: control.  Only md_local writes through this.  Formats and crash states: README.md. */
#ifndef PENSTOCK_BROKER_METADATA_LOCAL_LOG_H
#define PENSTOCK_BROKER_METADATA_LOCAL_LOG_H

#include "broker/metadata/image/batch.h"
#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

struct md_log;

/* Opens dir_path (made when missing), gives everything to the reader (first the newest snapshot, whose
 * offsets begin at 0, then the log), cuts a torn tail durably.  PST_CORRUPT: a damaged batch is followed by
 * others; nothing that was once synced is cut.  `reason` explains every failure. */
MUST_CHECK enum pst_status md_log_open(const struct file_ops *files, const char *dir_path,
                                       md_batch_reader reader, void *arg, struct md_log **ret, char *reason);
void md_log_close(struct md_log *log); /* NULL is fine */

/* The node that its quorum-state names as leader.  -1: none. */
int64_t md_log_last_leader(const char *dir_path);

int64_t md_log_end(const struct md_log *log);   /* offset of the next record */
int32_t md_log_epoch(const struct md_log *log); /* latest in log, snapshot and quorum-state; 0: none */
int64_t md_log_grown(const struct md_log *log); /* bytes appended since the last snapshot */
bool md_log_is_offline(const struct md_log *log);

/* Writes the epoch that begins now into quorum-state and leader-epoch-checkpoint, durably. */
MUST_CHECK enum pst_status md_log_begin_epoch(struct md_log *log, int32_t epoch, int32_t node_id,
                                              int16_t kraft_version);

/* Appends one batch (or several, contiguous) and syncs.  PST_NOSPACE: nothing appended, may work later;
 * PST_IO, PST_OFFLINE: offline from now on. */
MUST_CHECK enum pst_status md_log_append(struct md_log *log, struct str batches, int64_t end_offset);

/* Stores `content` as the snapshot of everything up to the log's end, begins a new segment there and drops
 * the older ones.  A failure leaves the log as it was. */
MUST_CHECK enum pst_status md_log_put_snapshot(struct md_log *log, int32_t epoch, struct str content);

#endif
