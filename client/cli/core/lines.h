/* Reads delimited records from a file or a pipe. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_LINES_H
#define PENSTOCK_CLIENT_CLI_CORE_LINES_H

#include "client/cli/core/cli.h"
#include "common/str.h"

struct lines {
    const struct cli *cli; /* for error messages */
    FILE *file;
    const char *name; /* the file's name in error messages */
    /* If null, the input is text that may come from Windows: CR LF ends a line as LF does, a byte
     * order mark is skipped, and UTF-16 is rejected. Otherwise the bytes are not changed. */
    struct str delimiter;
    uint64_t number; /* of the last line, from 1 */
    uint64_t bytes;  /* read so far */
    char *line;
    size_t capacity;
    char *piece; /* part of a line whose delimiter has several bytes */
    size_t piece_capacity;
};

enum lines_result { LINES_END, LINES_MORE, LINES_FAILED /* an error was printed */ };

/* Reads the next line, without its delimiter. The line is valid until the next call, and the caller may
 * modify it. Returns LINES_END if a signal interrupts the read. */
enum lines_result lines_next(struct lines *lines, char **ret_line, size_t *ret_length);
void lines_free(struct lines *lines);

#endif
