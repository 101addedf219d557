/* The subscription of the queue that a verb of `penstock queues` names first. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_OPS_QUEUE_SOURCE_H
#define PENSTOCK_CLIENT_CLI_OPS_QUEUE_SOURCE_H

#include "client/cli/core/cli.h"
#include "protocol/ops/queue/queue.h"

/* Says how many old records may become jobs, if the rules begin a subscription. rules->from ends with a NUL.
 */
void queue_source_warn_of_history(const struct cli *cli, struct queue_client *client,
                                  const struct queue_rules *rules);
void queue_source_print(const struct queue_rules *rules, int label_width);
/* Reports a subscription that has stopped, and returns an exit status. */
int queue_source_check(const struct cli *cli, struct queue_client *client, const struct queue_rules *rules);

#endif
