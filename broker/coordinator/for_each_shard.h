/* A look at all shards, for whoever watches over the broker; nobody's permission is asked for.
 *
 * Thread: one that may block, and no shard's. */
#ifndef PENSTOCK_BROKER_COORDINATOR_FOR_EACH_SHARD_H
#define PENSTOCK_BROKER_COORDINATOR_FOR_EACH_SHARD_H

struct coordinator;
struct shard;

/* fn sees one shard after the other, each on its own thread: it must be quick, and must not call the
 * coordinator.  Shards that are being loaded are left out. */
void coordinator_visit(struct coordinator *coordinator, void (*fn)(void *arg, struct shard *shard),
                       void *arg);

#endif
