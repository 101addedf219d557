/* The partitions of this node, with their logs: opened at the start, then created, configured and deleted as
 * the metadata changes.
 *
 * Thread: control, unless said otherwise. */
#ifndef PENSTOCK_BROKER_SERVER_REPLICA_MANAGER_H
#define PENSTOCK_BROKER_SERVER_REPLICA_MANAGER_H

#include "broker/request/env.h"
#include "broker/server/replica_dirs.h"
#include "common/status.h"

#include <stdatomic.h>
#include <stdbool.h>

struct fetchers;
struct metadata_image;
struct partition_env;

struct replicas {
    const struct api_env *env;
    const struct partition_env *partitions; /* NULL: this broker is alone; set before replicas_load */
    struct fetchers *fetchers;    /* they look for a partition when the metadata changes; NULL: alone */
    _Atomic bool logs_missing;    /* some could not be created for lack of space */
    _Atomic int64_t reopen_at_us; /* when those that failed for other reasons are tried again; monotonic */
    bool has_lost_records;        /* loading has disproved a clean shutdown */
    bool serving;                 /* the logs in the directories are open */
    struct list unmade;           /* partitions of large topics, in the order they are made */
    struct worker_job making;     /* queued unless that is empty */
    struct making_progress progress;
    struct replica_dirs dirs;
};

void replicas_init(struct replicas *replicas, const struct api_env *env);
/* Opens the logs in the log directories and follows the metadata from then on.  Once, after the broker was
 * registered. */
MUST_CHECK enum pst_status replicas_load(struct replicas *replicas);
/* Applies changed options of the broker to the topics that do not override them. */
void replicas_reconfigure(struct replicas *replicas, const struct metadata_image *image);
/* Tries again what has failed: opening logs, and reporting their directories.  About once a second; any
 * thread. */
void replicas_tick(struct replicas *replicas);

#endif
