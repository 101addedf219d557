/* penstock recover --accept-loss: gives up the missing and damaged records of stopped partitions. */
#ifndef PENSTOCK_CLIENT_CLI_OFFLINE_ACCEPT_LOSS_H
#define PENSTOCK_CLIENT_CLI_OFFLINE_ACCEPT_LOSS_H

#include "broker/log/log.h"
#include "client/cli/core/cli.h"

/* The arguments are the partitions' directories, which are opened with `config`. Returns the exit code. */
int accept_losses(struct cli *cli, const struct log_config *config);

#endif
