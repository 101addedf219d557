/* Users in a data directory that no daemon uses. */
#ifndef PENSTOCK_CLIENT_CLI_OFFLINE_OFFLINE_USER_H
#define PENSTOCK_CLIENT_CLI_OFFLINE_OFFLINE_USER_H

#include "client/cli/core/cli.h"

struct offline_user {
    const char *data; /* the directory, which may be new */
    int32_t node;     /* node.id of the broker it belongs to, if it is new */
    const char *name;
    int mechanism;        /* enum pst_scram_mechanism; 0: all of them */
    const char *password; /* NULL: the user is deleted */
    int32_t iterations;
};

/* False: complained. */
bool offline_user_alter(const struct cli *cli, const struct offline_user *user);

#endif
