/* Temporary files without a name. Such a file cannot be closed and opened again, so their number is limited,
 * which leaves descriptors for connections. Thread: any; the functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_SCRATCH_FILE_H
#define PENSTOCK_BROKER_SERVICES_RELAY_SCRATCH_FILE_H

#include "common/os/file_ops.h"

/* Returns the descriptor of an empty file, or -1 after an error or at the limit. */
int scratch_file_open(const struct file_ops *files, const char *path);
void scratch_file_close(const struct file_ops *files, int fd); /* accepts -1 */

#endif
