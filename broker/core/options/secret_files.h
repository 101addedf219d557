/* Warns of files that hold a password or a key, and that every local user can read.
 *
 * The functions read the file system, keep no state, and may run on any thread.  They append at most one
 * line for each file to `messages`, and ignore a file that they cannot examine. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_SECRET_FILES_H
#define PENSTOCK_BROKER_CORE_OPTIONS_SECRET_FILES_H

#include "broker/core/options/config_providers.h"

/* Checks the files that a setting names, and if `is_secret`, those that it refers to.  `value` is the text as
 * it was written. */
void secret_files_check_named(const struct config_providers *providers, const char *key, const char *value,
                              bool is_secret, struct buf *messages);
/* Checks the file `path`, which has a secret setting's value itself and no reference to it. */
void secret_files_check_literal(const char *path, const char *key, const char *value, struct buf *messages);

#endif
