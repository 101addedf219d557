/* The replication throttle of partitions that are being moved, in the settings that Kafka's own tool uses:
 * lists of replicas on the topics, and rates on the brokers.
 *
 * The lists are set first and removed last, so they show a later run that a throttle is left over.  A list
 * that is "*" and a cluster-wide rate belong to the operator, and are never changed. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_MOVES_THROTTLE_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_MOVES_THROTTLE_H

#include "client/cli/cluster/layout.h"

/* What shows that there is a throttle to remove. */
enum throttle_evidence {
    THROTTLE_LISTED,  /* a topic lists some replicas */
    THROTTLE_LEFT,    /* that, or both its lists are "*": the rates of a killed run are then its only trace */
    THROTTLE_WAS_SET, /* this run has set one, which the broker that responds may not show yet */
};

/* All three return false after printing an error. */

/* Throttles the rows that are adding replicas, to a rate per broker and direction. */
bool moves_throttle_set(const struct layout *layout, int64_t bytes_per_second);
bool moves_throttle_remove(const struct layout *layout, enum throttle_evidence evidence);
bool moves_throttle_count_topics(const struct layout *layout, size_t *ret_count);

#endif
