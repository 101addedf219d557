/* The advice of `penstock cluster status` for a log directory that lacks space. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_LARGEST_TOPICS_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_LARGEST_TOPICS_H

#include "client/cli/cluster/broker_health.h"

/* Asks the broker for the directory's largest topics, and prints them with the command that frees space.
 * Prints nothing if the broker does not tell. Blocks. */
void print_largest_topics(const struct cli *cli, const struct judged_broker *broker, struct str path);

#endif
