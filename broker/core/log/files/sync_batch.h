/* Makes many small files durable with two syncs of their file system, instead of two or three syncs each.
 *
 * A batch's file_ops skip every sync, and defer renames and unlinks until sync_batch_finish has made the
 * contents of all files durable. Until then each path keeps its old file. As with file_replace, a crash
 * leaves each file either old, or new and complete. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_SYNC_BATCH_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_SYNC_BATCH_H

#include "common/os/file_ops.h"
#include "common/status.h"

struct sync_batch;

/* Up to this many logs of a directory are synced one by one, because a sync of the file system also waits
 * for other programs' writes. */
#define SINGLE_SYNCS_MAX 64u

/* Syncs a whole file system. Returns 0, or -1 with errno; EOPNOTSUPP means that it cannot be trusted here. */
typedef int sync_all_fn(int fd);
/* Calls syncfs, but only on kernels and file systems where it reports write errors since `fd` was opened. */
sync_all_fn sync_all;

/* `files` does the real work and must outlive the batch. Returns NULL if out of memory. */
struct sync_batch *sync_batch_new(const struct file_ops *files);
void sync_batch_free(struct sync_batch *batch); /* accepts NULL */

/* Returns file_ops that this thread may use until sync_batch_leave. Several threads may fill a batch at
 * once. */
const struct file_ops *sync_batch_enter(struct sync_batch *batch);
void sync_batch_leave(void);
/* Call this after all threads have left. A failure leaves some files new and the others old, as a crash
 * might. A failed sync gives PST_IO, and after any other failure all contents are durable. */
MUST_CHECK enum pst_status sync_batch_finish(struct sync_batch *batch, sync_all_fn *sync, int fd);

#endif
