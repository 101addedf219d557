/* penstock cluster promote: prepares the data directory of a stopped standalone broker to found a cluster. */
#ifndef PENSTOCK_BROKER_TOOLS_PROMOTE_H
#define PENSTOCK_BROKER_TOOLS_PROMOTE_H

#include "client/cli/core/cli.h"

/* The strings are the flags of the same names.  They only shape the printed steps, and may be NULL. */
struct promote_request {
    const char *nodes, *certs, *controllers;
    bool dry_run;
};

/* Returns the exit status. */
int promote_directory(const struct cli *cli, const char *directory, const struct promote_request *request);

#endif
