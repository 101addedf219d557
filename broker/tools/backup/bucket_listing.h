/* Fills the contents of a bucket. Main thread only. The functions block, and print their errors. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_LISTING_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_LISTING_H

#include "broker/tools/backup/bucket_contents.h"

/* Opens the store, chooses the cluster, and lists its heads. Returns an exit status. Close *ret after a
 * failure too. */
int bucket_open(const struct cli *cli, struct store_flags *flags, const char *url,
                struct bucket_contents *ret);
/* Chooses the round, and reads the rest. */
bool bucket_contents_read(struct bucket_contents *bucket);
void bucket_close(struct bucket_contents *bucket); /* accepts a zeroed one */

#endif
