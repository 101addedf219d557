/* Segment files are opened on demand, and closed when the process has too many open.
 *
 * A descriptor may be closed only while the log's list holds the only reference to the segment
 * (log_close_files). Any other holder of a reference may open the file, which then stays open as long as
 * that reference. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_OPEN_FILES_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_OPEN_FILES_H

#include "common/os/file_ops.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define FILE_CLOSED (-1)

/* Returns the descriptor in *fd, or -1 with errno set. If the file is closed, opens it for reading and
 * writing, which blocks. Several threads may call this at once. `flags` are added to O_RDWR. */
int open_files_get(const struct file_ops *files, const char *path, int flags, _Atomic int *fd);
/* Closes the file if it is open. */
void open_files_close(const struct file_ops *files, _Atomic int *fd);
/* Closes in two steps: open_files_take never blocks, open_files_finish may. The first returns the
 * descriptor, or FILE_CLOSED, to pass to the second. */
int open_files_take(_Atomic int *fd);
void open_files_finish(const struct file_ops *files, int fd);

/* Counts the open segment files of the whole process. */
unsigned open_files_count(void);
/* The limit on that count; initially UINT_MAX. */
void open_files_set_max(unsigned max);
unsigned open_files_max(void);
/* Whether a roll has to close files before it opens another. A roll may exceed the limit a little, so that
 * appends to open files do not wait behind appends that have to open theirs. */
static inline bool open_files_full(void)
{
    return open_files_count() > open_files_max() / 8 * 9;
}
/* Counts all opens so far. It serves as the clock for finding the least recently used file. */
uint64_t open_files_clock(void);

#endif
