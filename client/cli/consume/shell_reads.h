/* Finds out whether a shell command tests the status of `read`, as `while read` does.  `read` fails on a line
 * without a newline, so such a command would skip that line and still succeed.  Any thread. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_SHELL_READS_H
#define PENSTOCK_CLIENT_CLI_CONSUME_SHELL_READS_H

#include <stdbool.h>

enum shell_reads {
    SHELL_READS_NO_LINES,
    SHELL_READS_SOME_LINES,  /* from a pipe or a file */
    SHELL_READS_INPUT_LINES, /* from the command's standard input */
};

/* With `opens_scripts`, it also looks into the shell scripts that the command runs. */
enum shell_reads shell_find_reads(const char *command, bool opens_scripts);
/* Returns whether the command itself names a program that is missing or not executable.  A function or a rare
 * builtin counts as missing. */
bool shell_lacks_program(const char *command);

#endif
