/* Decides which objects of a bucket make up each partition, and finds what is missing or damaged.
 *
 * The main thread reads the histories, and then any thread may use them. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_HISTORY_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_HISTORY_H

#include "broker/tools/backup/bucket_listing.h"
#include "broker/tools/backup/partition_history.h"

/* Reads the partitions of the topics that `is_wanted` accepts. Blocks, and returns false after printing an
 * error. Damage is no failure. Free *ret after a failure too, and before the bucket's contents. */
bool bucket_histories_read(const struct bucket_contents *bucket, enum history_depth depth,
                           bool (*is_wanted)(const void *arg, const struct bucket_topic *topic),
                           const void *arg, struct bucket_histories *ret);
void bucket_histories_free(struct bucket_histories *histories);

#endif
