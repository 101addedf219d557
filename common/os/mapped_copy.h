/* Access to a mapped file that returns an error on a fault instead of crashing.
 *
 * The kernel sends SIGBUS to a thread that touches a page which lies beyond the end of its file, cannot be
 * read from the device or cannot be given a block. The functions below turn that signal into a result,
 * with no system call unless the fault happens. A SIGBUS at any other address or moment goes to the
 * previous handler, and so ends the process by default.
 * Thread: any. A thread's first access unblocks SIGBUS for it, which takes one system call. */
#ifndef PENSTOCK_COMMON_OS_MAPPED_COPY_H
#define PENSTOCK_COMMON_OS_MAPPED_COPY_H

#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/mman.h>

#ifndef MADV_POPULATE_READ /* musl lacks these */
#define MADV_POPULATE_READ  22
#define MADV_POPULATE_WRITE 23
#endif

/* Installs the SIGBUS handler if it is not installed yet. posix_files.map calls this, so a process that
 * maps no file keeps its signal handlers unchanged. */
void mapped_guard_install(void);

/* Copies into mapped memory; large copies bypass the CPU's caches.  A release store that follows publishes
 * the bytes.  Returns false after a fault in `destination`, of which any part may have been stored. */
MUST_CHECK bool mapped_copy(void *destination, const void *source, size_t bytes);

/* Returns whether the file still reaches `end`, the address after the last byte stored.  A store beyond the
 * end of a file does not fault in the file's last page, and is lost; so this reads the first page that starts
 * at or after `end`, which the caller must have mapped and allocated too. */
MUST_CHECK bool mapped_file_reaches(const void *end);

/* Calls `access`, which may read and write the `bytes` at `mapped`.  Returns false when a fault there
 * abandoned the call: `access` must take no lock and allocate nothing.  Calls may nest. */
MUST_CHECK bool mapped_access(const void *mapped, size_t bytes, void (*access)(void *context), void *context);

/* Copies like mapped_copy, but without a guard of its own. Call it only inside such an `access`. */
void mapped_store(void *destination, const void *source, size_t bytes);

#endif
