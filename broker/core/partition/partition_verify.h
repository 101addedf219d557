/* Verifies records before a client gets them from the disk; see broker/core/log/verify.h. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_VERIFY_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_VERIFY_H

#include "broker/core/partition/partition.h"

/* Loads and verifies what partition_read returns for this view, offset and length_max, but at least a batch.
 * The slice holds the intact batches; it is empty after an error, which is PST_CORRUPT if the first batch is
 * damaged. The caller releases the slice's segment in any case. Runs on a worker; blocks. */
MUST_CHECK enum pst_status partition_verify(struct partition *partition, struct partition_read *read);
/* Whether a read from `offset` that has returned PST_CORRUPT may succeed after a repair. Any thread. */
bool partition_awaits_repair(struct partition *partition, int64_t offset);

/* Raises *offset past the records that penstock.ttl.ms hides, but not beyond end_offset. Never blocks. After
 * PST_AGAIN, call partition_warm_expiry on a worker and retry. Also fails with PST_OFFLINE, and with PST_BUSY
 * until the object store has supplied a chunk. */
MUST_CHECK enum pst_status partition_skip_expired(struct partition *partition, int64_t end_offset,
                                                  int64_t *offset);
void partition_warm_expiry(struct partition *partition); /* blocks */

#endif
