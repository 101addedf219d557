/* The dry run of a command that reads as a group.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_CONSUME_PREVIEW_H
#define PENSTOCK_CLIENT_CLI_CONSUME_CONSUME_PREVIEW_H

#include "client/cli/consume/consume.h"

/* Prints how many records wait for the group, without joining it.  The client must be connected.  Returns the
 * exit status. */
int consume_preview(const struct consume *consume);

#endif
