/* penstock cluster promote: a broker that was a cluster of its own joins controllers, with all it has. */
#ifndef PENSTOCK_CLIENT_CLI_OFFLINE_PROMOTE_H
#define PENSTOCK_CLIENT_CLI_OFFLINE_PROMOTE_H

#include "client/cli/core/cli.h"

/* `controllers`: where they will be, for the commands it explains; NULL: not said.  Returns the exit code. */
int promote_directory(const struct cli *cli, const char *directory, const char *controllers, bool dry_run);

#endif
