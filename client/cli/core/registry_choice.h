/* Chooses the schema registry of a command, and its login. Main thread only.
 *
 * Without a URL in the settings, a command uses a registry that a broker names, and that has the cluster's
 * id. Such a registry also gets the CA, the certificate and the password of the Kafka connection, and so does
 * one in the settings that proves to be the cluster's. A password leaves this machine only over HTTPS, and
 * only for a host that the user has named, or a broker over TLS. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_REGISTRY_CHOICE_H
#define PENSTOCK_CLIENT_CLI_CORE_REGISTRY_CHOICE_H

#include "client/cli/core/cli.h"
#include "protocol/decode/schema_fetch.h"

/* Completes the user's settings, or empties their URLs if no registry can be used. Blocks for up to their
 * timeout, once a broker has responded. The added strings are valid until the next call or cli_end. */
void cli_choose_registry(const struct cli *cli, struct registry_settings *settings);
/* Returns why the last choice could not use a registry that a broker or the settings had named, or NULL. */
const char *cli_registry_refusal(void);
/* For a command that cannot work without a registry: says why it has none, and returns the exit status. */
int cli_report_missing_registry(const struct cli *cli);
/* Appends the URL of each broker's registry that a user with a password could use from wherever
 * bootstrap.servers leads to the cluster, separated by commas. Blocks. */
void cli_list_registries(const struct cli *cli, struct buf *to);

#endif
