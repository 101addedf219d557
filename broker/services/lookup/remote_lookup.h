/* Finds records by key or header below the local start. Objects have no key index, so this reads
 * all records. */
#ifndef PENSTOCK_BROKER_SERVICES_LOOKUP_REMOTE_LOOKUP_H
#define PENSTOCK_BROKER_SERVICES_LOOKUP_REMOTE_LOOKUP_H

#include "broker/core/log/lookup/lookup.h"
#include "broker/core/partition/partition.h"

/* Works as log_lookup does, up to `local_start`. Returns PST_AGAIN, with valid results, if it has ended at a
 * chunk that is being downloaded. Thread: any that may wait for a disk. */
MUST_CHECK enum pst_status remote_lookup(struct partition *partition, const struct clock *clock,
                                         int64_t local_start, struct log_lookup *lookup);

#endif
