/* What the rest of the broker may know about a partition's log, without pinning it. Threads: any. */
#ifndef PENSTOCK_BROKER_PARTITION_PARTITION_LOG_H
#define PENSTOCK_BROKER_PARTITION_PARTITION_LOG_H

#include "broker/partition/partition.h"

/* Returns false if the log is unusable; partition_status gives the reason. Never blocks. */
MUST_CHECK bool partition_offsets(struct partition *partition, struct log_offsets *ret);
/* Like log_report_damage. Returns false if no check follows. */
bool partition_report_damage(struct partition *partition, int64_t offset, bool is_certain);

#endif
