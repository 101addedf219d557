/* Many small files made durable by two syncs of their file system, instead of two or three syncs each.
 *
 * What is done with a batch's file_ops is not synced, and no file gets or loses its name, until
 * sync_batch_finish has made the bytes of all of them durable.  So a crash leaves each file as it was, or new
 * and whole, as after file_replace; and until then a path still shows what was there before. */
#ifndef PENSTOCK_BROKER_LOG_FILES_SYNC_BATCH_H
#define PENSTOCK_BROKER_LOG_FILES_SYNC_BATCH_H

#include "common/os/file_ops.h"
#include "common/status.h"

struct sync_batch;

/* Makes a whole file system durable.  0; -1 with errno, EOPNOTSUPP: this cannot be trusted to do so here. */
typedef int sync_all_fn(int fd);
/* syncfs, on kernels and file systems where it says when something could not be written since `fd` was
 * opened. */
sync_all_fn sync_all;

/* `files` does the work; borrowed.  NULL: out of memory. */
struct sync_batch *sync_batch_new(const struct file_ops *files);
void sync_batch_free(struct sync_batch *batch); /* NULL is fine */

/* For use by this thread until sync_batch_leave.  Several threads may fill a batch at a time. */
const struct file_ops *sync_batch_enter(struct sync_batch *batch);
void sync_batch_leave(void);
/* After all have left.  A failure leaves what a crash might: some files are new, the others old. */
MUST_CHECK enum pst_status sync_batch_finish(struct sync_batch *batch, sync_all_fn *sync, int fd);

#endif
