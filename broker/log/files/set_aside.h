/* Renames the directory of a partition that is no longer served. */
#ifndef PENSTOCK_BROKER_LOG_FILES_SET_ASIDE_H
#define PENSTOCK_BROKER_LOG_FILES_SET_ASIDE_H

#include "common/os/file_ops.h"

/* Like rename(2): returns 0, or -1 with errno. overlayfs cannot rename a directory of its lower layer, so
 * there the files move one by one, which is not atomic. partition.metadata moves last, so that a start
 * after a crash still sees that the rest belongs to the old topic. Any thread; blocks. */
int set_aside_rename(const struct file_ops *files, const char *from, const char *to);

#endif
