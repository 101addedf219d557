/* Loads a partition of a coordinator's topic into its shard. */
#ifndef PENSTOCK_BROKER_CORE_COORDINATOR_LOADER_H
#define PENSTOCK_BROKER_CORE_COORDINATOR_LOADER_H

#include "broker/core/coordinator/shard.h"

#include <stdatomic.h>

struct partition;

/* Replays the whole log, then calls shard_loaded. Blocks on the disk; call it on a worker. Fails with
 * PST_CLOSED if *stop is set meanwhile, PST_CORRUPT for an invalid batch, PST_NOMEM, PST_IO or
 * PST_OFFLINE. */
MUST_CHECK enum pst_status shard_load(struct shard *shard, struct partition *partition,
                                      const _Atomic bool *stop);

#endif
