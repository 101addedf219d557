/* Chooses the command that frees a topic's space on a full disk. Main thread; cli must be connected. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_SPACE_ADVICE_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_SPACE_ADVICE_H

#include "client/cli/core/cli.h"
#include "protocol/ops/health/cluster_health.h"

/* Prints the command, and what it gives up. `health` is that of the broker with the full disk. Returns false,
 * and prints nothing, for a topic that the brokers or the schema registry need. Blocks. */
bool print_space_advice(const struct cli *cli, const struct describe_log_dirs_response *health,
                        const char *topic);

#endif
