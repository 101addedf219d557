/* Chooses the schema registry of a command, and its login. Main thread only. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_REGISTRY_CHOICE_H
#define PENSTOCK_CLIENT_CLI_CORE_REGISTRY_CHOICE_H

#include "client/cli/core/cli.h"

/* Completes cli_registry_settings. Without a URL, `has_default` chooses the built-in registry, and a client
 * with a password asks the broker for its address, which blocks. That password also serves for /registry on
 * the first broker's host, over TLS or loopback, unless the registry has its own login. Returns false if out
 * of memory. */
bool cli_choose_registry(const struct cli *cli, bool has_default);

#endif
