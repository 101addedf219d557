/* Lets a quorum start after the addresses of its voters have changed together. README.md has
 * the reasoning. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_ADDRESSES_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_ADDRESSES_H

#include "broker/services/controller/storage.h"

/* If the log has another address for this node than the options, writes the options' addresses of the other
 * voters into the log. Call it after controller_storage_check, before a controller starts. After a failure or
 * a crash the log is the old or the new one. Blocks for the disk and the network. Any thread. */
MUST_CHECK enum pst_status voter_addresses_update(const struct controller_storage *storage,
                                                  const struct broker_options *options);
/* Sets *ret to the directory id that the voters at `place` have for the node, and leaves it if they have
 * none. Fails if the batch cannot be read. Blocks. */
MUST_CHECK enum pst_status stored_voter_directory(const struct raft_batch_place *place, int32_t node_id,
                                                  struct uuid *ret);

#endif
