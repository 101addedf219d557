/* Checks the objects that the histories name, and reduces each history to what can be restored. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_HISTORY_DAMAGE_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_HISTORY_DAMAGE_H

#include "broker/tools/backup/partition_history.h"

/* Each history comes with the offsets that it should have. Main thread only. Blocks, and returns false after
 * printing an error. */
bool histories_find_damage(const struct bucket_contents *bucket, enum history_depth depth,
                           struct bucket_histories *histories);

#endif
