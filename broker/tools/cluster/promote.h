/* The part of a promotion that changes the data directory, for promote_node.c.  `directory` is a resolved
 * path.  The functions return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_CLUSTER_PROMOTE_H
#define PENSTOCK_BROKER_TOOLS_CLUSTER_PROMOTE_H

#include "client/cli/core/cli.h"

/* Checks as much of promote_or_resume as is possible, and changes nothing. */
bool promote_check(const struct cli *cli, const char *directory, bool is_running);
/* Promotes the directory of a stopped node, or completes what an interrupted run has begun. */
bool promote_or_resume(const struct cli *cli, const char *directory);

#endif
