/* Shows the replicas of partitions without a leader, and what a forced election would do.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_LEADERLESS_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_LEADERLESS_H

#include "client/cli/cluster/layout.h"

struct leaderless_counts {
    size_t all;
    size_t incomparable;      /* one replica has described its log, and the broker of another cannot */
    size_t without_candidate; /* no replica is online; these rows are no longer selected */
};

/* Asks the brokers about the selected partitions that have no leader, and prints each. A broker that does not
 * respond is shown as such. */
struct leaderless_counts leaderless_print(struct layout *layout);

#endif
