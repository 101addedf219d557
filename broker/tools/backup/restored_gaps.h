/* Decides which restored logs continue after a gap, so that no offset is given out twice (invariant 19). Main
 * thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_RESTORED_GAPS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_RESTORED_GAPS_H

#include "broker/tools/backup/partition_history.h"

/* Sets each history's offset_after_gap. Blocks, and returns false after printing
 * an error. */
bool restored_gaps_plan(const struct bucket_contents *bucket, struct bucket_histories *histories);

#endif
