/* Finds out whether a shell command tests the status of `read`, as `while read` does.  `read` fails on a line
 * without a newline, so such a command would skip that line and still succeed.  Any thread.
 *
 * No such search can be complete.  It serves only the scripts that give --exec no -D, and must not be
 * extended. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_SHELL_READS_H
#define PENSTOCK_CLIENT_CLI_CONSUME_SHELL_READS_H

#include <stdbool.h>

/* With `opens_scripts`, it also looks into the shell scripts that the command runs. */
bool shell_reads_lines(const char *command, bool opens_scripts);

#endif
