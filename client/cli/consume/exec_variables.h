/* The environment in which the command of --exec gets a record's place, key and headers.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_EXEC_VARIABLES_H
#define PENSTOCK_CLIENT_CLI_CONSUME_EXEC_VARIABLES_H

#include "client/include/penstock/penstock.h"
#include "common/buf.h"

/* Appends NAME=VALUE and a NUL for each variable to the empty `to`, whose status reports a lack of memory.
 * The kernel limits the size of an environment, and no record may keep its command from starting.  So it
 * returns false if it has left out a variable that is too large. */
bool exec_variables_write(const struct pst_share_message *message, struct buf *to);
/* Returns this process's environment with these variables, and without those of any other record.  The caller
 * frees the array, which points into `variables`.  Returns NULL if memory runs out. */
char **exec_variables_join(const struct buf *variables);

#endif
