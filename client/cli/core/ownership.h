/* Lets a command that runs as root work in a directory as the directory's owner.  New files then belong to
 * the broker's user, and a symbolic link in the directory gives that user no access that it did not have. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_OWNERSHIP_H
#define PENSTOCK_CLIENT_CLI_CORE_OWNERSHIP_H

#include "client/cli/core/cli.h"

#include <sys/stat.h>

/* Root's identity while the process acts as another user.  All zero means that it does not. */
struct ownership {
    bool switched;
    uid_t owner;
    gid_t root_gid;
    gid_t *root_groups;
    int root_group_count;
};

/* Opens `path` with O_PATH, or its nearest ancestor if it does not exist yet; *ret_exists says which.  As
 * root, refuses a path on which one user's symbolic link leads to another user's file.  Returns -1 after
 * printing an error. */
int ownership_open(const struct cli *cli, const char *path, struct stat *ret, bool *ret_exists);

/* The same, if the caller needs only the status.  Returns false after printing an error. */
bool ownership_find(const struct cli *cli, const char *path, struct stat *ret);

/* If the process is root and another user owns `path` (see ownership_open), makes all threads act as that
 * user until ownership_end.  Returns false after printing an error; the process is then unchanged. */
bool ownership_begin(const struct cli *cli, const char *path, struct ownership *ret);
void ownership_end(struct ownership *ownership);

/* Moves the entry `name` of a directory to `new_name` in the directory's parent, where often only root may
 * write.  Acts as root for this one call, which follows no link.  Returns false and sets errno on failure. */
bool ownership_move_to_parent(const struct ownership *ownership, const char *directory, const char *name,
                              const char *new_name);

#endif
