/* Repairs damaged batches of the local replicas from other replicas, one at a time.
 *
 * Code that finds damage calls log_report_damage (broker/core/log/damage.h). A timer on the peers' thread
 * notices the report. A worker then checks the segment, fetches the damaged offsets, trying the leader first,
 * and replaces the file. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_REPAIRS_H
#define PENSTOCK_BROKER_CORE_REPLICATION_REPAIRS_H

#include "broker/core/replication/fetcher.h"

/* Kafka's "debugging consumer". Any replica serves it up to the high watermark, and a leader does not
 * treat its offset as a follower's position. */
#define REPAIR_REPLICA_ID (-2)

struct repairs;

/* `fetching` must outlive the result. Any thread. Returns NULL if out of memory. */
struct repairs *repairs_start(struct fetcher_env *fetching);
/* Call it after peers_stop, when no worker is running. Accepts NULL. */
void repairs_free(struct repairs *repairs);

#endif
