/* Shared by the two views of `penstock du`: topics in du.c and log directories in du_dirs.c. */
#ifndef PENSTOCK_CLIENT_CLI_DU_H
#define PENSTOCK_CLIENT_CLI_DU_H

#include "client/cli/core/cli.h"

/* Prints a line for each directory that has a disk limit. */
void du_print_limits(const struct pst_log_dirs *found, bool whole_bytes);
/* Returns the exit status. */
int du_show_dirs(struct cli *cli, bool whole_bytes);
/* Adds a cell to the open table.  A negative size is unknown. */
void du_add_size_cell(bool whole_bytes, int64_t bytes);

#endif
