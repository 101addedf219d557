/* Chooses the schema registry of a command, and its login. Main thread only. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_REGISTRY_CHOICE_H
#define PENSTOCK_CLIENT_CLI_CORE_REGISTRY_CHOICE_H

#include "client/cli/core/cli.h"

/* Completes cli_registry_settings. Without a URL, `has_default` chooses the built-in registry if that has the
 * broker's cluster id, which blocks. A client with a password asks the broker for the address. That password
 * also serves for /registry on the first broker's host, over TLS or loopback, unless the registry has its own
 * login. Returns false if out of memory. */
bool cli_choose_registry(const struct cli *cli, bool has_default);
/* Returns whether the registry at the usual port did not prove to be the broker's, so that none was chosen.
 */
bool cli_has_refused_registry(void);
/* For a command that cannot work without a registry: says why it has none, and returns the exit status. */
int cli_report_missing_registry(const struct cli *cli);

#endif
