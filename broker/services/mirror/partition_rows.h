/* The progress of this broker's partitions, in the form in which other brokers and the commands get it. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_PARTITION_ROWS_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_PARTITION_ROWS_H

#include "broker/services/mirror/mirror.h"
#include "common/arena.h"

struct describe_log_dirs_response;

/* Fills in MirrorPartitions, without the transactions and the source's partition count. Returns false if
 * memory runs out. Thread: any. */
MUST_CHECK bool mirror_list_partition_rows(struct mirror *mirror, struct arena *arena,
                                           struct describe_log_dirs_response *response);

#endif
