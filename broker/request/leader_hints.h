/* Where to go instead: answers that refuse a partition name its leader, so that clients need not ask for it
 * (KIP-951).
 *
 * In the arena of the call.  Costs nothing until a leader is asked for. */
#ifndef PENSTOCK_BROKER_REQUEST_LEADER_HINTS_H
#define PENSTOCK_BROKER_REQUEST_LEADER_HINTS_H

#include "broker/request/lookup.h"

struct leader_node {
    int32_t id;
    const struct metadata_endpoint *endpoint; /* on the caller's listener */
    struct str rack;
};

/* Begins as { .call = call }. */
struct leader_hints {
    struct call *call;
    const struct metadata_image *image;
    struct leader_node *nodes; /* each leader that was asked for, once: the answer's NodeEndpoints */
    uint32_t count;
};

/* For a partition that is refused with NOT_LEADER_OR_FOLLOWER or FENCED_LEADER_EPOCH: its CurrentLeader, -1
 * and -1 where there is none. */
void leader_hints_find(struct leader_hints *hints, struct str topic, int32_t partition, int32_t *ret_id,
                       int32_t *ret_epoch);

#endif
