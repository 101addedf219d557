/* The warning of `penstock users create` that clients can still connect without a login. */
#ifndef PENSTOCK_CLIENT_CLI_ACCESS_OPEN_LISTENERS_H
#define PENSTOCK_CLIENT_CLI_ACCESS_OPEN_LISTENERS_H

#include "client/cli/core/cli.h"

/* Reads the settings of one broker, and prints a warning on standard error if a listener for clients asks for
 * no login. If the settings cannot be read, it judges only the listener that cli->client is connected to. */
void warn_of_open_listeners(const struct cli *cli);

#endif
