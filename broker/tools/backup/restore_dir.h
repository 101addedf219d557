/* The data directory that a restore fills. No broker starts on it between restore_dir_begin and
 * restore_dir_finish, whatever happens to the process or the machine.
 *
 * Main thread only. The functions block, and return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_RESTORE_DIR_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_RESTORE_DIR_H

#include "broker/core/log/files/meta_properties.h"
#include "client/cli/core/cli.h"

struct restore_dir {
    const struct cli *cli;
    const char *path;
    int lock_fd; /* -1 at first */
};

/* Checks that the directory is missing, is empty, or holds an unfinished restore. Changes nothing. */
bool restore_dir_check(const struct restore_dir *dir);
/* Creates, locks and marks the directory, and removes what an unfinished restore has left, except for its
 * logs. */
bool restore_dir_begin(struct restore_dir *dir);
/* Syncs all files, and then replaces the mark. */
bool restore_dir_finish(const struct restore_dir *dir, const struct meta_properties *properties);
void restore_dir_close(struct restore_dir *dir);

#endif
