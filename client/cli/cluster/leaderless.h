/* Shows the replicas of partitions without a leader, and what a forced election would do.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_LEADERLESS_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_LEADERLESS_H

#include "client/cli/cluster/layout.h"

/* Asks the brokers about the selected partitions that have no leader, prints each, and returns their number.
 * A broker that does not respond is shown as such. */
size_t leaderless_print(const struct layout *layout);

#endif
