/* Raises the start of the logs that this broker leads, past oldest segments that no replica has any more
 * (log/repair/lost_start.h). The followers then take over the new start. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_LOST_STARTS_H
#define PENSTOCK_BROKER_CORE_REPLICATION_LOST_STARTS_H

#include "broker/core/replication/fetcher.h"
#include "broker/core/replication/replica_query.h"

/* Set `fetching` and `then`, and leave the rest zero. One thread owns it at a time. */
struct lost_starts {
    const struct fetcher_env *fetching;
    struct worker_job
        *then; /* goes to the workers when the replicas have responded, unless the broker stops */
    struct replica_query query;
};

/* Asks the replicas where their records begin. The caller gives up the struct until `then` runs. */
void lost_starts_query(struct lost_starts *starts);
/* Acts on the responses, if there are any. Blocks. */
void lost_starts_apply(struct lost_starts *starts);
/* Drops the responses, if there are any. */
void lost_starts_end(struct lost_starts *starts);

#endif
