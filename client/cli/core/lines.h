/* Records in a file or a pipe, one after the other. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_LINES_H
#define PENSTOCK_CLIENT_CLI_CORE_LINES_H

#include "client/cli/core/cli.h"
#include "common/str.h"

struct lines {
    const struct cli *cli; /* complains */
    FILE *file;
    const char *name; /* of the file, for people */
    struct str
        delimiter;   /* null: lines of text, which may come from Windows: CR LF ends a line as LF does, a byte
                      * order mark is skipped, UTF-16 is refused.  Else bytes are taken as they are. */
    uint64_t number; /* of the last line, from 1 */
    uint64_t bytes;  /* read so far */
    char *line;
    size_t capacity;
    char *piece; /* of a line whose delimiter has several bytes */
    size_t piece_capacity;
};

enum lines_result { LINES_END, LINES_MORE, LINES_FAILED /* complained */ };

/* The next one without its end, valid until the next call, which may change it.  A signal that interrupts
 * reading is LINES_END. */
enum lines_result lines_next(struct lines *lines, char **ret_line, size_t *ret_length);
void lines_free(struct lines *lines);

#endif
