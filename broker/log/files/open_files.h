/* The files of segments: opened when they are needed, closed when the process has too many of them.
 *
 * A descriptor may be closed only while nobody but its log's list refers to the segment (log_close_files);
 * whoever holds a reference may open it, and it stays open for as long.  Threads: any. */
#ifndef PENSTOCK_BROKER_LOG_FILES_OPEN_FILES_H
#define PENSTOCK_BROKER_LOG_FILES_OPEN_FILES_H

#include "common/os/file_ops.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define FILE_CLOSED (-1)

/* The descriptor in *fd, opened for reading and writing when it is closed: blocks then.  Several may do so at
 * a time.  `flags`: O_CREAT or 0.  -1 with errno. */
int open_files_get(const struct file_ops *files, const char *path, int flags, _Atomic int *fd);
/* Closes it; harmless when it is closed. */
void open_files_close(const struct file_ops *files, _Atomic int *fd);
/* Closing in two steps: take never blocks, finish may.  FILE_CLOSED, or what finish has to be given. */
int open_files_take(_Atomic int *fd);
void open_files_finish(const struct file_ops *files, int fd);

/* Of the whole process. */
unsigned open_files_count(void);
/* How many there should be at most; UINT_MAX at first. */
void open_files_set_max(unsigned max);
unsigned open_files_max(void);
/* Whether a roll must not open another without closing some first: it may do so a little above the bound, so
 * that appends to open files do not wait for those that have to open theirs. */
static inline bool open_files_full(void)
{
    return open_files_count() > open_files_max() / 8 * 9;
}
/* How many were opened so far: the clock by which the least recently used is found. */
uint64_t open_files_clock(void);

#endif
