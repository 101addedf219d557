/* Reads delimited records from a file or a pipe.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_LINES_H
#define PENSTOCK_CLIENT_CLI_CORE_LINES_H

#include "client/cli/core/cli.h"
#include "common/str.h"

#define LINES_RECORD_BYTES_MAX (1u << 30)
/* Room for delimiters.  It also lets the producer report the exact size of a record that is a little too
 * large. */
#define LINES_SPARE_BYTES      (16u << 20)

struct lines {
    const struct cli *cli; /* for error messages */
    FILE *file;            /* read through its descriptor, so stdio must not have read from it */
    const char *name;      /* the file's name in error messages */
    /* If null, the input is text that may come from Windows: CR LF ends a line as LF does, a byte
     * order mark is skipped, and UTF-16 is rejected. Otherwise the bytes are not changed. */
    struct str delimiter;
    /* Replaces the usual advice in the warning about a text with CR but no LF; may be NULL. */
    const char *cr_advice;
    /* The most input that the producer could accept as one record, or 0 if the lines are not records. Reading
     * fails when a line exceeds this by LINES_SPARE_BYTES, or exceeds LINES_RECORD_BYTES_MAX. */
    int64_t record_bytes_max;
    /* The caller may skip any amount of a line.  The first line beyond record_bytes_max then only causes a
     * warning, and that limit is lifted. */
    bool may_skip_text;
    bool has_warned; /* an earlier pass over this input has printed the warnings */
    /* Called before each wait for input; may be NULL.  Returns true to be called again in a
     * few milliseconds. */
    bool (*before_wait)(void *arg);
    void *arg;
    uint64_t number; /* of the last line, from 1 */
    uint64_t bytes;  /* taken so far */
    char *unread;    /* the bytes that were read and not yet taken */
    size_t unread_bytes;
    char *buffer;
    size_t capacity;
    bool at_end;
};

enum lines_result {
    LINES_END,
    LINES_MORE,
    LINES_INTERRUPTED, /* see interrupt.h; an unfinished record was dropped and reported */
    LINES_FAILED,      /* an error was printed */
};

/* Reads the next line, without its delimiter. The line is valid until the next call, and the caller may
 * modify it. After a signal it still returns the complete lines that it has read. */
enum lines_result lines_next(struct lines *lines, char **ret_line, size_t *ret_length);

/* For records that are not lines: adds to the unread bytes, which may move. */
enum lines_result lines_read_more(struct lines *lines);
/* Takes one record of this size from the unread bytes. */
void lines_take(struct lines *lines, size_t bytes);
/* After LINES_END, adds a newline to unread bytes that do not end with one.  Returns whether it did. */
bool lines_end_last_line(struct lines *lines);

void lines_free(struct lines *lines);

/* Like memmem, but faster for a delimiter of one byte. */
static inline const char *lines_find(struct str text, struct str delimiter)
{
    return delimiter.length == 1 ? memchr(text.at, delimiter.at[0], text.length)
                                 : memmem(text.at, text.length, delimiter.at, delimiter.length);
}

#endif
