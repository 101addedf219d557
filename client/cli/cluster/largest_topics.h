/* The advice of `penstock cluster status` for a log directory that lacks space. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_LARGEST_TOPICS_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_LARGEST_TOPICS_H

#include "client/cli/core/cli.h"

/* Asks the broker for the directory's largest topics, and prints them with the commands that free space.
 * Prints nothing if the broker does not tell. Blocks. */
void print_largest_topics(const struct cli *cli, int32_t broker, const char *path);

#endif
