/* Finds out from /proc which processes can read standard output.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_PIPE_READERS_H
#define PENSTOCK_CLIENT_CLI_CONSUME_PIPE_READERS_H

#include <stdbool.h>

/* Returns true if standard output is a pipe that an ancestor of this process has open for reading, and no
 * other process has.  It does not see the processes of other users or outside its container.  It reads the
 * descriptors of all processes, so it is slow. */
bool pipe_readers_are_ancestors(void);

#endif
