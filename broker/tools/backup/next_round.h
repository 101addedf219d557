/* Waits until a bucket knows of all that has happened on its brokers so far. Main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_NEXT_ROUND_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_NEXT_ROUND_H

#include "broker/tools/backup/bucket_contents.h"

/* Blocks until bucket->index has a round that began after the call, unless all brokers have stopped cleanly.
 * If no broker publishes any more, it prints a warning and sets *ret_is_current to false. Call it before
 * bucket_contents_read. Returns false after printing an error. */
bool bucket_await_next_round(struct bucket_contents *bucket, bool *ret_is_current);

#endif
