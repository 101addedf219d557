/* Detects write errors on standard output, so that no output is lost silently. Thread: the main thread. */
#ifndef PENSTOCK_COMMON_OS_OUTPUT_H
#define PENSTOCK_COMMON_OS_OUTPUT_H

#include <stdbool.h>

/* Call this before the first output. */
void output_open(void);
/* From now on, a reader that closes the pipe neither ends the program nor makes output_close fail. */
void output_ignore_closed_pipe(void);
/* Flushes standard output. Returns false if this or an earlier write failed; output_close reports the
 * reason. */
bool output_flush(void);
/* Flushes and closes standard output; call it just before exiting. Returns false if output was lost. The
 * reason (a full disk, a network file system) is printed on stderr after "PROGRAM: ", unless the reader
 * closed the pipe. */
bool output_close(const char *program);

#endif
