/* The work of `penstock bucket erase`. Main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_ERASE_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_ERASE_H

#include "broker/tools/backup/bucket_contents.h"

/* Erases every deleted topic or queue of this name with all its parts, and prints what it leaves. The bucket
 * must be open, and its contents not yet read. With `waits`, a new round must come first. Blocks, and returns
 * false after printing an error. */
bool bucket_erase_by_name(struct bucket_contents *bucket, const char *name, bool executes, bool waits);

#endif
