/* Shows on standard error what a disk limit would delete on one broker.  Main thread; cli must
 * be connected. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_LIMIT_WARNING_H
#define PENSTOCK_CLIENT_CLI_CORE_LIMIT_WARNING_H

#include "client/cli/core/cli.h"

/* Returns whether disk_limit_needs_plan holds for a directory, or may hold.  Otherwise it prints
 * nothing, unless the change also resumes a paused cleanup. */
bool warn_of_disk_limit(const struct cli *cli, int32_t broker, const char *value, bool resumes_cleanup);

#endif
