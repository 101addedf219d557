/* Infers a partition's history from the names of its objects, for a bucket without manifests. Any thread. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_LEGACY_HISTORY_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_LEGACY_HISTORY_H

#include "broker/tools/backup/partition_history.h"

/* Fills the history with what a manifest would have said. Blocks. */
MUST_CHECK enum pst_status legacy_describe(struct partition_history *history, struct store_error *error);
/* Returns the offset from which the records were written after a restore that has ended this generation, or
 * INT64_MAX. What that generation says about higher offsets refers to other records. */
int64_t legacy_end_of_generation(const struct partition_history *history, int64_t generation);

#endif
