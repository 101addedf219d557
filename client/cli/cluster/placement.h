/* Decides which brokers hold the replicas of each partition, and which of them is the preferred leader.
 *
 * The planner does no I/O, and the same input gives the same plan.  Its goals, most important first:
 *
 * 1. Each partition has the wanted number of replicas, none of them on a broker that is leaving.
 * 2. The replicas of a partition are spread evenly over the racks.
 * 3. The brokers have the same number of replicas, and of preferred leaders.
 * 4. Few replicas are copied.
 * 5. Each topic is spread evenly over the brokers.
 *
 * Any thread. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_PLACEMENT_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_PLACEMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PLACEMENT_BROKERS_MAX 2048u

enum placement_role {
    PLACEMENT_OPEN,
    PLACEMENT_CORDONED, /* keeps its replicas, and gets no new ones */
    PLACEMENT_LEAVING,  /* loses its replicas */
};

struct placement_broker {
    uint32_t rack; /* below the number of brokers */
    enum placement_role role;
};

/* Replicas are indexes into the array of brokers, with the preferred leader first. */
struct placement_partition {
    uint32_t topic; /* below topic_count */
    bool is_fixed;  /* counts as load, but does not change */
    const uint32_t *before;
    uint32_t before_count;
    uint32_t
        lagging; /* bit N is set if before[N] is not in the ISR; such a replica is the first to be dropped */
    uint32_t *after;      /* the result; has room for before_count and for after_count replicas */
    uint32_t after_count; /* the wanted replication factor; before_count if the partition is fixed */
};

struct placement {
    const struct placement_broker *brokers;
    uint32_t broker_count; /* at most PLACEMENT_BROKERS_MAX */
    struct placement_partition *partitions;
    size_t partition_count;
    uint32_t topic_count;
    /* If false, only goal 1 moves an existing replica or changes a preferred leader. */
    bool rebalances;
};

enum placement_result { PLACEMENT_DONE, PLACEMENT_TOO_FEW_BROKERS, PLACEMENT_NO_MEMORY };

/* Fills in `after` of every partition.  With PLACEMENT_TOO_FEW_BROKERS, *ret_partition is the index of a
 * partition that cannot get its replicas. */
enum placement_result placement_plan(const struct placement *placement, size_t *ret_partition);

static inline bool placement_has(const uint32_t *replicas, uint32_t count, uint32_t broker)
{
    for (uint32_t i = 0; i < count; i++)
        if (replicas[i] == broker)
            return true;
    return false;
}

#endif
