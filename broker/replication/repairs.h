/* Repairs damaged batches of this broker's replicas from the other replicas, one at a time.
 *
 * Whatever meets damage calls log_suspect (broker/log/repair.h).  A timer on the peers' thread notices that;
 * a worker checks the segment, fetches the damaged offsets, the leader first, and replaces the file. */
#ifndef PENSTOCK_BROKER_REPLICATION_REPAIRS_H
#define PENSTOCK_BROKER_REPLICATION_REPAIRS_H

#include "broker/replication/fetcher.h"

/* Kafka's "debugging consumer": any replica serves it up to the high watermark, and a leader does not take
 * its offset for a follower's position. */
#define REPAIR_REPLICA_ID (-2)

struct repairs;

/* Borrows `fetching` for life.  Any thread.  NULL: out of memory. */
struct repairs *repairs_start(struct fetching *fetching);
/* After peers_stop, and when no worker runs any more.  NULL is fine. */
void repairs_free(struct repairs *repairs);

#endif
