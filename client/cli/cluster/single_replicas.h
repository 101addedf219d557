/* Finds the partitions that have one replica in a cluster that should have more.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_SINGLE_REPLICAS_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_SINGLE_REPLICAS_H

#include "client/cli/core/cli.h"

/* Returns their number, or 0 if it cannot be found out.  Replicas that are being added do not count
 * yet.  A topic with its own min.insync.replicas=1 is meant to have one replica, unless it is internal.
 * `moving` may be NULL. */
size_t single_replicas_count(const struct cli *cli, const struct pst_cluster *cluster,
                             const struct pst_topics *topics, const struct pst_reassignments *moving);

#endif
