/* Removes the cordon that `penstock cluster drain` has left on this node id.
 *
 * A drain prepares one stop. The metadata keeps a broker's settings even after the broker is removed, so
 * the cordon would otherwise also apply after a repair, and to a later broker with the same id.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_SERVER_DRAIN_END_H
#define PENSTOCK_BROKER_CORE_SERVER_DRAIN_END_H

#include "broker/core/peers/peers.h"
#include "broker/core/request/env.h"
#include "common/os/workers.h"

#include "msg/incremental_alter_configs.h"

struct drain_end { /* all fields are private */
    const struct api_env *api;
    struct worker_job *next;
    struct peer_request request;
    struct incremental_alter_configs_request body;
    struct incremental_alter_configs_request_alter_configs_resource resource;
    struct incremental_alter_configs_request_alterable_config changes[2];
    char node_name[16];
};

/* Call it in a cluster, with current metadata, before the broker is unfenced. Runs `next` on the control
 * thread afterwards, also after a failure, which is logged. `end` must live until then. */
void drain_end_start(struct drain_end *end, const struct api_env *api, struct worker_job *next);

#endif
