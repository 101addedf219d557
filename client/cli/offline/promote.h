/* penstock cluster promote: prepares a standalone broker, with all its metadata, to join KRaft
 * controllers. */
#ifndef PENSTOCK_CLIENT_CLI_OFFLINE_PROMOTE_H
#define PENSTOCK_CLIENT_CLI_OFFLINE_PROMOTE_H

#include "client/cli/core/cli.h"

/* `controllers` is the address list for the printed steps, or NULL. Returns the exit status. */
int promote_directory(const struct cli *cli, const char *directory, const char *controllers, bool dry_run);

#endif
