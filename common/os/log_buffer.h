/* Keeps the threads that log from waiting for the log's reader.
 *
 * Lines wait in a bounded buffer, from which one thread writes them in order. While the buffer is full,
 * ordinary lines are dropped and counted. Audit lines are kept, so their callers must refuse new changes.
 * A regular file has no reader to wait for: a line goes straight to it, unless earlier writes have failed.
 *
 * Any thread. */
#ifndef PENSTOCK_COMMON_OS_LOG_BUFFER_H
#define PENSTOCK_COMMON_OS_LOG_BUFFER_H

#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

#define LOG_BUFFER_FULL_BYTES (4u << 20)
#define LOG_BUFFER_BYTES_MAX  (64u << 20) /* has room for the audit lines of changes that have begun */

enum log_line_kind { LOG_LINE_ORDINARY, LOG_LINE_AUDIT };

void logger_set_fd(int fd); /* initially stderr; only tests change it */

/* Starts the thread, which is never joined. Until then, the caller of log_buffer_add writes its line. Call
 * it once, before other threads start. Returns false if the thread could not be created. */
MUST_CHECK bool log_buffer_start(void);
/* Copies `line`, which ends with a newline. */
void log_buffer_add(struct str line, enum log_line_kind kind);
bool log_buffer_is_full(void);
/* Returns the number of lines that were dropped since the last call, or 0 while the buffer is full. */
uint64_t log_buffer_take_dropped(void);
/* Waits until all lines are written. It gives up after a second without progress, unless audit lines only
 * wait for their reader. Returns false if audit lines are left, which means that writing fails. */
bool log_buffer_flush(void);

#endif
