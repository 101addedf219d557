/* The help of a command, and of each of its actions.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_HELP_H
#define PENSTOCK_CLIENT_CLI_CORE_HELP_H

#include "client/cli/core/cli.h"

/* Prints the help of the verb that `word` names, or else that of the whole command.  `word` may be NULL.
 *
 * A verb's help takes its own lines from the first paragraph of syntax->usage, and any later paragraph that
 * begins with the verb. */
void cli_print_help(const struct cli_syntax *syntax, const char *word);

#endif
