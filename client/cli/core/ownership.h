/* Keeps a data directory usable for the broker's user when a command runs as root. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_OWNERSHIP_H
#define PENSTOCK_CLIENT_CLI_CORE_OWNERSHIP_H

#include "client/cli/core/cli.h"

#include <sys/stat.h>

/* The status of `path`, or of its nearest ancestor if it does not exist yet. */
bool ownership_find(const char *path, struct stat *ret);

/* Gives the files that offline commands create in a data directory to the directory's owner, and a directory
 * that root has just created to `owner`, which is from ownership_find before the command.  Does nothing
 * unless the process is root.  Follows no link inside the directory.  False: the error was printed. */
bool ownership_restore(const struct cli *cli, const char *directory, const struct stat *owner);

#endif
