/* Prints the source's ACLs and SCRAM users that this cluster lacks. Main thread; cli must be connected. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_MISSING_ACCESS_H
#define PENSTOCK_CLIENT_CLI_MIRROR_MISSING_ACCESS_H

#include "client/cli/core/cli.h"
#include "protocol/ops/mirror/status.h"

/* `broker` must have a source. If a list cannot be read on either side, the output says so, and why. */
void missing_access_print(const struct cli *cli, struct mirror_status *status, int32_t broker);

#endif
