/* Runs a function on every shard, for monitoring and cleanup. It does no authorization.
 *
 * Threads: any thread that may block, except a shard's. */
#ifndef PENSTOCK_BROKER_CORE_COORDINATOR_FOR_EACH_SHARD_H
#define PENSTOCK_BROKER_CORE_COORDINATOR_FOR_EACH_SHARD_H

struct coordinator;
struct shard;

/* Calls fn for one shard after another, each on the shard's own thread. fn must be quick and must not call
 * the coordinator. Shards that are being loaded are skipped. */
void coordinator_for_each_shard(struct coordinator *coordinator, void (*fn)(void *arg, struct shard *shard),
                                void *arg);

#endif
