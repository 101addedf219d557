/* The flag -H of the commands that send records. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_HEADER_FLAG_H
#define PENSTOCK_CLIENT_CLI_CORE_HEADER_FLAG_H

#include "client/cli/core/cli.h"

#define HEADER_FLAGS_MAX 64

/* Appends NAME=VALUE, or NAME with a null value, and borrows `pair`. Returns false after printing an error.
 */
bool header_flag_add(const struct cli *cli, const char *pair, struct pst_header headers[HEADER_FLAGS_MAX],
                     size_t *count);

#endif
