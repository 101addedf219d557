/* penstock cluster losses, and the part of `cluster status` that shows the same. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_CLUSTER_LOSSES_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_CLUSTER_LOSSES_H

#include "client/cli/cluster/broker_health.h"

/* Connects, and lists the losses. With a digest, it dismisses them instead. Returns the exit status. */
int cluster_run_losses(struct cli *cli, const char *digest);
/* Prints the losses of the brokers that fail the check records_lost, and the command that dismisses them. */
void cluster_print_losses(struct cli *cli, const struct cluster_health *brokers);

#endif
