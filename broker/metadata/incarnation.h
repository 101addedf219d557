/* The file "incarnation" beside the copy of the metadata.  It exists in every directory that has belonged to
 * a cluster with controllers, and a standalone broker refuses such a directory.
 *
 * Every start registers with a new incarnation id, which is never stored: only then do the controllers check
 * for an unclean shutdown and hand out a new broker epoch.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_METADATA_INCARNATION_H
#define PENSTOCK_BROKER_METADATA_INCARNATION_H

#include "common/file_ops.h"

#include <stdbool.h>
#include <stdint.h>

/* Creates the file in `dir`, or empties it.  A failure is logged. */
void incarnation_forget(const struct file_ops *files, const char *dir);
/* Whether a broker with controllers has ever used `dir`. */
bool incarnation_was_here(const char *dir);

#endif
