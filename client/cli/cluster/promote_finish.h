/* The steps of a promotion that need the running cluster.  Each of them can be repeated.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_PROMOTE_FINISH_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_PROMOTE_FINISH_H

#include "client/cli/core/node_list.h"

/* Prints a line of progress at once, or {"step":STEP,"text":LINE} with -J.  Prints nothing with -q. */
void promote_report(const struct cli *cli, const char *step, const char *format, ...) PRINTF_LIKE(3, 4);

/* Returns false after printing an error unless the client's settings reach this cluster and may change its
 * settings. */
bool promote_check_login(struct cli *cli, const char *cluster_id);

/* Waits for all nodes, without a time limit.  Then raises the features, gives every partition three replicas,
 * spreads the leaders, and requires two replicas in sync.  `throttle_bytes` is per second, or 0.  Returns
 * false after printing an error. */
bool promote_finish(struct cli *cli, const struct node_list *nodes, const char *cluster_id,
                    int64_t throttle_bytes);

/* The topics that a broker creates with a min.insync.replicas of their own, which is 1 on a single node. */
#define PROMOTE_OWN_MINIMUM_COUNT 3u
extern const char *const promote_own_minimum_topics[PROMOTE_OWN_MINIMUM_COUNT];

#endif
