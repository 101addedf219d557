/* Compares the brokers' settings through a command's client.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_CLI_COMPARISON_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_CLI_COMPARISON_H

#include "client/cli/core/cli.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/ops/broker_comparison.h"

/* The caller sets the last two fields. */
struct cli_comparison {
    struct compared_cluster base;
    struct cli_sender sender;
    const struct cli *cli;
    int64_t timeout_ms; /* for each request */
};

/* The result borrows all arguments, and is valid until cli_comparison_end.  Exits with status 1 if memory
 * runs out. */
struct broker_comparison *cli_comparison_begin(struct cli_comparison *asking,
                                               const struct pst_cluster *cluster,
                                               const struct pst_topics *topics);
void cli_comparison_end(struct cli_comparison *asking);

#endif
