/* Gets the facts for cluster_health.h with requests, for `cluster status` and `doctor`.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_BROKER_HEALTH_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_BROKER_HEALTH_H

#include "client/cli/core/cli.h"
#include "protocol/ops/health/cluster_health.h"

/* Asks and adds all brokers, and prints nothing.  The responses are in `arena`. */
void health_ask_brokers(struct cluster_health *health, const struct cli *cli,
                        const struct pst_cluster *cluster, struct arena *arena);

/* What a topic's settings ask of its partitions. */
struct topic_needs {
    int32_t min_in_sync;
    bool needs_replicas;
};

/* Returns an entry for each topic, in `arena`, or NULL after printing an error.  It is zero if no partition
 * of the topic can fall short, or if the user may not read the settings.  Call it after health_ask_brokers.
 */
struct topic_needs *health_ask_needs(const struct cluster_health *health, const struct cli *cli,
                                     const struct pst_topics *topics, struct arena *arena);

/* `moving` and `needs` may be NULL. */
void health_add_topics(struct cluster_health *health, const struct pst_topics *topics,
                       const struct pst_reassignments *moving, const struct topic_needs *needs);

#endif
