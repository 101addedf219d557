/* Copies, renames and removes files and whole folders. Any thread; the functions block. */
#ifndef PENSTOCK_BROKER_TOOLS_FILE_TREE_H
#define PENSTOCK_BROKER_TOOLS_FILE_TREE_H

#include "common/status.h"

#include <limits.h>
#include <stdbool.h>

/* Joins the two in `to`, and returns that. A path that is too long becomes "", which no call accepts. */
const char *tree_path(const char *directory, const char *name, char to[PATH_MAX]);
/* Returns the last part of the path. */
const char *tree_name(const char *path);
/* Copies all but the last part of an absolute path to `to`, and returns that. */
const char *tree_parent(const char *path, char to[PATH_MAX]);

/* Makes a synced copy with the same modes and file times. `to` must not exist. A failure leaves a part. */
MUST_CHECK enum pst_status tree_copy(const char *from, const char *to);
/* Renames durably within one directory. */
MUST_CHECK enum pst_status tree_rename(const char *from, const char *to);
/* Durably renames a file or folder to a unique name that ends in "-stray", which `ret` receives. */
MUST_CHECK enum pst_status tree_set_aside(const char *path, char ret[PATH_MAX]);
/* Follows no link. Returns false and sets errno if something stays. */
bool tree_remove(const char *path);

#endif
