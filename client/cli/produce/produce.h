/* `penstock produce` for a command with its own format of lines.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_PRODUCE_H
#define PENSTOCK_CLIENT_CLI_PRODUCE_H

#include "client/cli/core/cli.h"
#include "client/cli/core/lines.h"

struct line_format {
    struct pst_record record; /* the caller sets its topic */
    /* Fills `record`, which may point into the line.  Returns false after printing an error. */
    bool (*parse)(struct line_format *format, const struct lines *lines, struct str line);
};

/* Sends each line of standard input.  `cli` must not be connected.  Returns the exit status. */
int produce_formatted_lines(const struct cli *cli, struct line_format *format);

#endif
