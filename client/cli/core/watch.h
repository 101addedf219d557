/* --watch: repeats a verb that shows something. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_WATCH_H
#define PENSTOCK_CLIENT_CLI_CORE_WATCH_H

#include "client/cli/core/cli.h"

#define WATCH_HELP                                                                                           \
    "repeat every two seconds until Ctrl-C, also while a broker restarts. A terminal is redrawn, a pipe "    \
    "gets each round after a line with the time, and -J adds time_ms to each object"

/* Runs the verb as cli_run_verb does, again and again. The verb must connect only if cli->client is NULL, and
 * free what its last run has left. Returns only if the first run fails, or the output cannot be written. */
int cli_watch_verb(struct cli *cli, void *arg);

#endif
