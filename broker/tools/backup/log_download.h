/* Fills the partitions' folders with their logs, as a crash would have left them. Main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_LOG_DOWNLOAD_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_LOG_DOWNLOAD_H

#include "broker/tools/backup/bucket_history.h"

/* Returns the size of the records that come to the disk. */
int64_t logs_download_bytes(const struct bucket_histories *histories, bool downloads_all);
/* For a dry run: warns if those records are larger than the free space. The directory need not exist yet. */
void logs_warn_of_space(const struct bucket_contents *bucket, const struct bucket_histories *histories,
                        const char *path, bool downloads_all);

/* Keeps the intact bytes of an earlier attempt, and removes its other partitions and files. The caller syncs
 * the files. Blocks, and returns false after printing an error. */
bool logs_download(const struct bucket_contents *bucket, const struct bucket_histories *histories,
                   const char *path, bool downloads_all);

#endif
