/* Lets a log go on after its oldest segment files were removed by hand, as Apache Kafka does. That applies
 * only where retention could have removed the same records: not to a compacted log, one with waiting records
 * or objects in a store, or while cleanup is paused. */
#ifndef PENSTOCK_BROKER_CORE_LOG_REPAIR_LOST_START_H
#define PENSTOCK_BROKER_CORE_LOG_REPAIR_LOST_START_H

#include "broker/core/log/log.h"

/* Returns the offset after the first segments if their files are missing, or else -1. Any thread. */
int64_t log_lost_start_end(struct log *log);
/* Raises the log start to that offset, but not above `limit` or the high watermark, and logs a warning. No
 * replica may have a record below `limit`. Returns whether the start has risen. Blocks. */
bool log_skip_lost_start(struct log *log, int64_t limit);

#endif
