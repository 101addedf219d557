/* penstock cluster status: reports the health of a cluster. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_CLUSTER_STATUS_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_CLUSTER_STATUS_H

#include "client/cli/core/cli.h"
#include "protocol/health_report.h"

/* Returns CLI_FAILED if the cluster is degraded or unreachable, and CLI_OK otherwise. */
int cluster_status(struct cli *cli);

typedef void (*disk_problem_fn)(void *arg, const struct pst_log_dir *dir, enum health_check check);

/* Adds the log directories of all brokers to the report, and calls fn for each that has a problem. Returns
 * false if a broker did not respond or refused, so that the report is incomplete. Prints nothing. */
bool cluster_check_disks(struct cli *cli, const struct pst_cluster *cluster, struct health_report *report,
                         disk_problem_fn fn, void *arg);

#endif
