/* The lines of the file "last-boot" that name the boot of the machine and the mounts of the log directories.
 * server/power_loss.h explains the file. Any thread; the functions block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_LAST_BOOT_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_LAST_BOOT_H

#include "common/buf.h"

#define LAST_BOOT_FILE      "last-boot"
#define LAST_BOOT_BYTES_MAX (4 << 20)

/* Each appends the line for the present state. A directory that cannot be found has none. */
void last_boot_append_boot(struct buf *out);
void last_boot_append_dir(struct buf *out, const char *path);

/* Whether the file in home_path has both lines, so that the directory has all that the broker has written. */
bool last_boot_is_current(const char *home_path, const char *dir_path);

#endif
