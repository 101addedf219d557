/* Runs the steps of a struct share_change: on the group's shard, at the share coordinators, and on the shard
 * again. Also decides whether share groups are served. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_API_GROUP_SHARE_CHANGE_RUN_H
#define PENSTOCK_BROKER_CORE_API_GROUP_SHARE_CHANGE_RUN_H

#include "broker/core/group/idle_groups.h"
#include "broker/core/group/share/share_change.h"
#include "broker/core/request/call.h"
#include "protocol/error_codes.h"

struct share_change_run {
    struct share_change change;
    const struct api_env *env;
    struct arena *arena; /* the run may use it until `done` */
    /* Runs on any thread, and must not block. With KAFKA_NONE, the items have their results. */
    void (*done)(struct share_change_run *run, enum kafka_error error);

    /* private */
    struct shard_request request;
    struct share_state_call state;
    enum kafka_error error;
};

/* Returns an error, and never calls `done`, if the group coordinator does not take the request. */
MUST_CHECK enum kafka_error share_change_start(struct share_change_run *run);
/* Initializes the group's new partitions in the background. After a failure, a later heartbeat asks again. */
void share_change_initialize(const struct api_env *env, struct str group_id);
/* The evict_share_groups of struct idle_groups_env. It blocks. */
void share_change_evict(const struct api_env *env, struct group_eviction *evictions, size_t count);

#endif
