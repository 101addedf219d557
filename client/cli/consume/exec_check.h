/* Checks the command of --exec before the worker joins its group, so that a typing error costs no record an
 * attempt.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_EXEC_CHECK_H
#define PENSTOCK_CLIENT_CLI_CONSUME_EXEC_CHECK_H

#include "client/cli/core/cli.h"

/* Returns false after printing an error if there is no shell, the syntax is wrong, or the first program is
 * missing or not executable.  A command with || may work without that program, and gets only a warning.
 * The check runs no part of the command.  SIGCHLD must not be ignored. */
bool exec_check_command(const struct cli *cli, const char *command);
/* Returns the first word after any assignments, as a view of `command`.  Returns a null string if only the
 * shell could tell the program, as with quotes, variables or a function's definition.  Any thread. */
struct str exec_first_program(const char *command);

#endif
