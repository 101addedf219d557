/* Tells a member of a cluster from a single node. Any thread. */
#ifndef PENSTOCK_BROKER_CORE_PEERS_IN_CLUSTER_H
#define PENSTOCK_BROKER_CORE_PEERS_IN_CLUSTER_H

#include <stdbool.h>
#include <stddef.h>

struct peers;

/* Only a member of a cluster has peers. The result does not change while the broker runs. */
static inline bool in_cluster(const struct peers *peers)
{
    return peers != NULL;
}

#endif
