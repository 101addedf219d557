/* Counts the records in a partition's folder, for a dry run. */
#ifndef PENSTOCK_BROKER_TOOLS_RECOVER_FOLDER_RECORDS_H
#define PENSTOCK_BROKER_TOOLS_RECOVER_FOLDER_RECORDS_H

#include "broker/core/log/log.h"

/* Returns the number of local offsets outside gaps.  A gap whose marker cannot be read counts as records.
 * No other thread may use the log.  Blocks. */
int64_t count_folder_records(struct log *log);

#endif
