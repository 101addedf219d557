/* Keeps disk space for the controller, which dies at a failed write. README.md has the rules.
 *
 * `dir` is the controller's directory. Thread: one at a time. All functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_SPACE_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_SPACE_H

#include "common/os/file_ops.h"

/* Releases reserved space until a small file can be written. Fails with PST_NOSPACE if that is not enough, or
 * with another error of the write. */
MUST_CHECK enum pst_status controller_space_make_room(const struct file_ops *files, const char *dir);
/* Releases reserved space if the disk is full, and takes it back if there is plenty. Also allocates the
 * blocks that the next appends to `segment` need, unless that path is "". Call it several times a second. */
void controller_space_maintain(const struct file_ops *files, const char *dir, const char *segment);

#endif
