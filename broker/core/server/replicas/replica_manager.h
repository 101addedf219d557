/* Manages this node's partitions and their logs: opens them at startup, then creates, configures and
 * deletes them as the metadata changes.
 *
 * Thread: control, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_SERVER_REPLICAS_REPLICA_MANAGER_H
#define PENSTOCK_BROKER_CORE_SERVER_REPLICAS_REPLICA_MANAGER_H

#include "broker/core/request/env.h"
#include "broker/core/server/replicas/replica_dirs.h"
#include "common/status.h"

#include <stdatomic.h>
#include <stdbool.h>

struct fetchers;
struct hashmap;
struct metadata_image;
struct partition_env;

struct replica_manager {
    const struct api_env *env;
    const struct partition_env *partitions; /* NULL if standalone; set before replica_manager_load */
    struct fetchers *fetchers;    /* told of partitions added outside a metadata change; NULL if standalone */
    _Atomic bool logs_missing;    /* some logs could not be created for lack of space */
    _Atomic int64_t reopen_at_us; /* when to retry logs that failed for other reasons; monotonic */
    bool has_lost_records;        /* loading found that records are missing despite a clean shutdown */
    bool serving;                 /* the existing logs have been opened */
    struct list pending;          /* partitions of large topics that have yet to be created, in order */
    struct worker_job making;     /* queued while that list is not empty */
    struct list dropped;          /* partitions whose logs are deleted once they are unpinned */
    _Atomic bool has_postponed_drops; /* some of those wait for a hanging disk */
    struct hashmap *delay_targets;    /* see delay_targets_list; NULL until the logs are loaded */
    struct topic_creation_progress progress;
    struct replica_dirs dirs;
};

void replica_manager_init(struct replica_manager *replicas, const struct api_env *env);
/* Call it once the metadata no longer changes. */
void replica_manager_free(struct replica_manager *replicas);
/* Opens the logs in the log directories and subscribes to the metadata. Call it once, after the broker has
 * registered. */
MUST_CHECK enum pst_status replica_manager_load(struct replica_manager *replicas);
/* Applies changed broker options to the topics that do not override them. */
void replica_manager_reconfigure(struct replica_manager *replicas, const struct metadata_image *image);
/* Retries failed attempts to open or delete logs and to report their directories. Call it about once a
 * second, from any thread. */
void replica_manager_tick(struct replica_manager *replicas);

#endif
