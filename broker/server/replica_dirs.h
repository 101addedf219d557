/* Keeps the metadata informed of the log directory of each replica (AssignReplicasToDirs), and of the
 * replicas that must not lead (leader_eligibility.h).
 *
 * A pass compares what the metadata says with what it should say, and sends the difference.  Passes repeat
 * until there is none, so a failed request and a refused partition are both tried again.
 *
 * Thread: control, unless said otherwise. */
#ifndef PENSTOCK_BROKER_SERVER_REPLICA_DIRS_H
#define PENSTOCK_BROKER_SERVER_REPLICA_DIRS_H

#include "broker/metadata/metadata.h"
#include "broker/request/env.h"
#include "common/os/workers.h"

#include <stdatomic.h>

#define REPLICA_DIRS_BATCH 1000u /* assignments in one request */

struct replica_dirs {
    const struct api_env *env;
    struct worker_job job;
    _Atomic bool is_queued; /* the job */
    _Atomic bool is_due;    /* any replica may be assigned wrongly */
    bool is_asking;         /* the intent is under way */
    int16_t last_error;     /* of the last request */
    struct metadata_intent intent;
    struct metadata_directory_assignment batch[REPLICA_DIRS_BATCH];
    unsigned count;
    int64_t full_until_us[DIRECTORIES_MAX]; /* by index of the log directory; monotonic */
    /* Replaces a log with an empty one.  Called after a pass, when another replica leads. */
    void (*copy_again)(struct replica_dirs *dirs, const struct uuid *topic_id, int32_t partition);
    void (*settled)(void *arg, const char *error); /* as in replica_dirs_settle; NULL: no caller waits */
    void *settled_arg;
};

void replica_dirs_init(struct replica_dirs *dirs, const struct api_env *env);
/* Replicas were added or moved: queues a pass.  Any thread, and metadata subscribers. */
void replica_dirs_changed(struct replica_dirs *dirs);
/* Calls `settled` once the metadata is right about all replicas (error NULL), or a request has failed. */
void replica_dirs_settle(struct replica_dirs *dirs, void (*settled)(void *arg, const char *error), void *arg);
/* Queues a pass if one is needed.  About once a second; any thread. */
void replica_dirs_tick(struct replica_dirs *dirs);

#endif
