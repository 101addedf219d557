/* Removes the cordon that `penstock cluster drain` has left on a node id, once that node is unregistered.
 *
 * The cordon would otherwise apply to a later broker with the same id. A client cannot remove it, because
 * only a running broker takes requests for its own settings. Every broker makes the same change, which does
 * no harm. After a failure, it tries again when the registrations next change.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_SERVER_CLUSTER_DRAIN_END_H
#define PENSTOCK_BROKER_CORE_SERVER_CLUSTER_DRAIN_END_H

#include "broker/core/metadata/metadata.h"
#include "common/os/workers.h"

/* The owner sets the first two fields, zeroes the others, and keeps it until the metadata is closed. */
struct drain_end {
    struct metadata *metadata;
    struct workers *control;
    struct worker_job job;
    struct metadata_op op;
    struct arena *arena; /* not NULL while a cordon is being removed */
    struct metadata_config removals[2];
    char node_name[16];
};

/* A metadata subscriber; `arg` is the struct drain_end. */
void drain_end_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);
/* Calls `done` at once. */
void drain_end_start(struct drain_end *end, struct metadata *md, int32_t node_id, void (*done)(void *arg),
                     void *arg);

#endif
