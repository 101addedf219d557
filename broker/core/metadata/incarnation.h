/* The file "incarnation", next to the local copy of the metadata. It exists in every directory that has
 * belonged to a cluster with controllers, and a standalone broker refuses such a directory.
 *
 * Every start registers with a new incarnation id, which is never stored. Only for a new id do the
 * controllers check for an unclean shutdown and assign a new broker epoch.
 *
 * While a process is registered, the file contains its broker epoch and identifies the lock that it holds:
 * the device and inode of the locked file. A later process that holds the very
 * same lock in the same boot (metadata/files/last_boot.h) knows that the earlier process is dead. A copy of
 * the directory, another machine or a replaced lock file proves nothing: the earlier process may still be
 * running.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_INCARNATION_H
#define PENSTOCK_BROKER_CORE_METADATA_INCARNATION_H

#include "common/os/file_ops.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

/* Returns the broker epoch of the process that held `lock` before the caller, or -1 if that process is
 * unknown or not provably dead. home_path is the directory with "boot-id", which this start must not have
 * replaced yet. */
int64_t incarnation_dead_epoch(const char *home_path, const char *dir, const struct stat *lock);
/* Records that the holder of `lock` has registered. Logs a failure. */
void incarnation_save(const struct file_ops *files, const char *dir, const struct stat *lock, int64_t epoch);
/* Creates the file in `dir`, or empties it. Logs a failure. */
void incarnation_forget(const struct file_ops *files, const char *dir);
/* Returns true if a broker with controllers has ever used `dir`. */
bool incarnation_was_here(const char *dir);

#endif
