/* The file "incarnation" beside the copy of the metadata.  It exists in every directory that has belonged to
 * a cluster with controllers, and a standalone broker refuses such a directory.
 *
 * Every start registers with a new incarnation id, which is never stored: only then do the controllers check
 * for an unclean shutdown and hand out a new broker epoch.
 *
 * While a process is registered, the file holds its broker epoch and identifies the lock that it holds: the
 * boot of the machine, and the device and inode of the locked file.  A later process that holds the very same
 * lock knows that the earlier one is dead.  A copy of the directory, another machine, or a lock file that was
 * replaced proves nothing: the earlier process may still run.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_METADATA_INCARNATION_H
#define PENSTOCK_BROKER_METADATA_INCARNATION_H

#include "common/os/file_ops.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

/* The broker epoch of the process that held `lock` before the caller; -1: unknown, or not provably dead. */
int64_t incarnation_dead_epoch(const char *dir, const struct stat *lock);
/* Records that the holder of `lock` has registered.  A failure is logged. */
void incarnation_save(const struct file_ops *files, const char *dir, const struct stat *lock, int64_t epoch);
/* Creates the file in `dir`, or empties it.  A failure is logged. */
void incarnation_forget(const struct file_ops *files, const char *dir);
/* Whether a broker with controllers has ever used `dir`. */
bool incarnation_was_here(const char *dir);

#endif
