/* What the commands read from a bucket besides batches, and how they send several requests at a time.
 *
 * Any thread. The functions block, and fill the error when they fail. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_READS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_READS_H

#include "broker/services/backup/entry_reader.h"
#include "broker/tools/backup/bucket_contents.h"

/* Checks by the listing that the object has this size, and can be downloaded. */
MUST_CHECK enum pst_status bucket_check_listed(const struct bucket_contents *bucket, const char *key,
                                               int64_t size_bytes, struct store_error *error);
/* Decodes a KRaft snapshot. Sets *ret only on success, and the caller releases it. */
MUST_CHECK enum pst_status bucket_load_image(struct str snapshot, const struct metadata_image **ret,
                                             struct store_error *error);

/* Calls `run` with each index below `count`, on several threads, and shows the progress in `unit`. Main
 * thread only. Returns false after printing the first error; the store is then cancelled. */
bool bucket_run_parallel(const struct bucket_contents *bucket, const char *unit, size_t count,
                         enum pst_status (*run)(void *arg, size_t index, struct store_error *error),
                         void *arg);
/* The same for calls that limit their memory themselves. Many of those get more threads by default. */
bool bucket_run_widely(const struct bucket_contents *bucket, const char *unit, size_t count,
                       enum pst_status (*run)(void *arg, size_t index, struct store_error *error), void *arg);

#endif
