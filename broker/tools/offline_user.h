/* Changes SCRAM credentials in a data directory that no broker is using. */
#ifndef PENSTOCK_BROKER_TOOLS_OFFLINE_USER_H
#define PENSTOCK_BROKER_TOOLS_OFFLINE_USER_H

#include "client/cli/core/cli.h"

struct offline_user {
    const char *data; /* the directory, which may be new */
    int32_t node;     /* the node.id to record in a new directory */
    const char *name;
    int mechanism;        /* enum pst_scram_mechanism; 0: all of them */
    const char *password; /* NULL deletes the user */
    int32_t iterations;
};

/* Returns false after printing an error. */
bool offline_user_alter(const struct cli *cli, const struct offline_user *user);

#endif
