/* penstock cluster status: reports the health of a cluster. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_CLUSTER_STATUS_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_CLUSTER_STATUS_H

#include "client/cli/core/cli.h"

/* Returns CLI_FAILED if the cluster is degraded or unreachable, and CLI_OK otherwise. */
int cluster_status(struct cli *cli);

#endif
