/* penstock cluster defaults and upgrade: the settings and feature levels of a whole cluster.
 *
 * The functions connect, take their arguments from cli->argv after the verb, and return the exit status. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_CLUSTER_SETTINGS_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_CLUSTER_SETTINGS_H

#include "client/cli/core/cli.h"

int cluster_defaults(struct cli *cli, bool execute);
int cluster_upgrade(struct cli *cli, bool execute);

#endif
