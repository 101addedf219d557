/* Finds out whether a shell command tests the status of `read`, as `while read` does.  `read` fails on a line
 * without a newline, so such a command would skip that line and still succeed.  Any thread. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_SHELL_READS_H
#define PENSTOCK_CLIENT_CLI_CONSUME_SHELL_READS_H

#include <stdbool.h>

enum shell_reads {
    SHELL_READS_NO_LINES,
    SHELL_READS_SOME_LINES,  /* from a pipe or a file, or in a function */
    SHELL_READS_INPUT_LINES, /* from the command's standard input */
};

/* With `opens_scripts`, it also looks into the shell scripts that the command names by their paths. */
enum shell_reads shell_find_reads(const char *command, bool opens_scripts);

#endif
