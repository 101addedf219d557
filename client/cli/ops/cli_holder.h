/* Prints the transaction that holds records back. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_OPS_CLI_HOLDER_H
#define PENSTOCK_CLIENT_CLI_OPS_CLI_HOLDER_H

#include "client/cli/core/cli.h"
#include "protocol/ops/transactions/holder.h"

/* Prints one line: `format`, which ends like "3 jobs are held by ", the transaction, and what ends it. Prints
 * nothing unless the holder exists. */
void cli_print_holder(const struct cli *cli, FILE *out, const struct txn_holder *holder, const char *format,
                      ...) PRINTF_LIKE(4, 5);

#endif
