/* Keeps the metadata informed of the log directory of each replica (AssignReplicasToDirs).
 *
 * A pass compares what the metadata says with what it should say, and sends the difference.  Passes repeat
 * until there is none, so a failed request and a refused partition are both tried again.
 *
 * Thread: control, unless said otherwise. */
#ifndef PENSTOCK_BROKER_REPLICA_DIRS_H
#define PENSTOCK_BROKER_REPLICA_DIRS_H

#include "broker/api/api_env.h"
#include "broker/metadata/metadata.h"
#include "common/workers.h"

#include <stdatomic.h>

#define REPLICA_DIRS_BATCH 1000u /* assignments in one request */

struct replica_dirs {
    const struct api_env *env;
    struct worker_job job;
    _Atomic bool is_queued; /* the job */
    _Atomic bool is_due;    /* any replica may be assigned wrongly */
    bool is_asking;         /* the intent is under way */
    int16_t last_error;     /* logged already */
    struct metadata_intent intent;
    struct metadata_directory_assignment batch[REPLICA_DIRS_BATCH];
    unsigned count;
};

void replica_dirs_init(struct replica_dirs *dirs, const struct api_env *env);
/* Replicas were added or moved: queues a pass.  Any thread, and metadata subscribers. */
void replica_dirs_changed(struct replica_dirs *dirs);
/* Queues a pass if one is needed.  About once a second; any thread. */
void replica_dirs_tick(struct replica_dirs *dirs);

#endif
