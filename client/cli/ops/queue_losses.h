/* What a change of a queue removes, for `penstock queues` and `penstock apply`.  Main thread; cli must be
 * connected. */
#ifndef PENSTOCK_CLIENT_CLI_OPS_QUEUE_LOSSES_H
#define PENSTOCK_CLIENT_CLI_OPS_QUEUE_LOSSES_H

#include "client/cli/core/cli.h"
#include "protocol/ops/queue/rules.h"
#include "protocol/ops/queue/status.h"

/* Prints the transaction that holds the queue's jobs, if there is one, except with -J. */
void queue_print_holder(const struct cli *cli, FILE *out, struct str queue,
                        const struct queue_status *status);
/* Counts the ready, held and delayed jobs, and with `counts_all` also the running and dead ones.  Returns -1
 * if unknown.  Names on standard error the transaction that holds some. */
int64_t queue_count_jobs(const struct cli *cli, struct str queue, bool counts_all);
/* Warns on standard error if the rules shorten one of an existing queue's retentions.  Call it before
 * the change. */
void warn_of_deleting_rules(const struct cli *cli, struct str queue, const struct queue_rules *rules);

#endif
