/* What `penstock users` learns from a broker's settings about access without a login or an ACL. */
#ifndef PENSTOCK_CLIENT_CLI_ACCESS_OPEN_LISTENERS_H
#define PENSTOCK_CLIENT_CLI_ACCESS_OPEN_LISTENERS_H

#include "client/cli/core/cli.h"

/* Reads the settings of one broker, and prints a warning on standard error if a listener for clients asks for
 * no login. If the settings cannot be read, it judges only the listener that cli->client is connected to. */
void warn_of_open_listeners(const struct cli *cli);
/* Returns false only if a broker has shown that allow.everyone.if.no.acl.found is off. */
bool broker_may_allow_everyone(const struct cli *cli);

#endif
