/* What the two views of `penstock du` share: topics in du.c, log directories in du_dirs.c. */
#ifndef PENSTOCK_CLIENT_CLI_DU_H
#define PENSTOCK_CLIENT_CLI_DU_H

#include "client/cli/core/cli.h"

/* In a column: "1.2 GB", or all digits. */
void du_print_size(bool whole_bytes, uint64_t bytes);
/* Returns the exit code. */
int du_show_dirs(struct cli *cli, bool whole_bytes);

#endif
