/* Standard output of a program that must not lose any of it.  Thread: the main one. */
#ifndef PENSTOCK_COMMON_OS_OUTPUT_H
#define PENSTOCK_COMMON_OS_OUTPUT_H

#include <stdbool.h>

/* Writes what is buffered.  False: that or an earlier write has failed; output_close will say why. */
bool output_flush(void);
/* Writes what is buffered and closes standard output, the last thing a program does.  False: output was
 * lost.  The reason (full disk, network file system) is printed on stderr after "PROGRAM: ", unless the
 * reader closed the pipe. */
bool output_close(const char *program);

#endif
