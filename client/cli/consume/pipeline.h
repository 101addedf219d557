/* Tells whether the command is a stage of a pipeline.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_PIPELINE_H
#define PENSTOCK_CLIENT_CLI_CONSUME_PIPELINE_H

#include <stdbool.h>

/* Returns true if standard output is a pipe that the caller of the command has given to another program, as a
 * shell does.  Such a reader does not wait for the command's exit.  Returns false if the caller reads the
 * pipe itself, or if /proc does not tell.  It looks only at the ancestors of the process. */
bool pipeline_has_next_stage(void);

#endif
