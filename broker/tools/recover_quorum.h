/* penstock cluster recover-quorum: prepares the directories of a stopped node to found a new quorum. */
#ifndef PENSTOCK_BROKER_TOOLS_RECOVER_QUORUM_H
#define PENSTOCK_BROKER_TOOLS_RECOVER_QUORUM_H

#include "client/cli/core/cli.h"

/* The directories are the arguments after the verb. Returns the exit status. */
int recover_quorum(const struct cli *cli, bool is_alone, bool dry_run);

#endif
