/* Leader hints (KIP-951): a response that rejects a partition names its current leader, which saves the
 * client a Metadata request.
 *
 * Allocates in the call's arena, and costs nothing until the first leader is looked up. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_LEADER_HINTS_H
#define PENSTOCK_BROKER_CORE_REQUEST_LEADER_HINTS_H

#include "broker/core/request/lookup.h"

struct leader_node {
    int32_t id;
    const struct metadata_endpoint *endpoint; /* on the client's listener */
    struct str rack;
};

/* Initialize as { .call = call }. */
struct leader_hints {
    struct call *call;
    const struct metadata_image *image;
    struct leader_node *nodes; /* each leader found, once: the response's NodeEndpoints */
    uint32_t count;
};

/* Finds the CurrentLeader of a partition that is rejected with NOT_LEADER_OR_FOLLOWER or
 * FENCED_LEADER_EPOCH. Both results are -1 if the partition is unknown; the id is -1 if it has no leader. */
void leader_hints_find(struct leader_hints *hints, struct str topic, int32_t partition, int32_t *ret_id,
                       int32_t *ret_epoch);
void leader_hints_find_by_id(struct leader_hints *hints, const struct uuid *topic_id, int32_t partition,
                             int32_t *ret_id, int32_t *ret_epoch);

#endif
