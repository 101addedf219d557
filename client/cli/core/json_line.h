/* The output of -J: one JSON object per line.  Main thread only, and one line at a time.
 *
 *     struct buf *json = json_line_begin();
 *     json_put_text(json, "topic", str_of(name));
 *     json_line_end(stdout); */
#ifndef PENSTOCK_CLIENT_CLI_CORE_JSON_LINE_H
#define PENSTOCK_CLIENT_CLI_CORE_JSON_LINE_H

#include "common/json/json_writer.h"

#include <stdio.h>

/* Opens the object.  The buffer is reused for every line. */
struct buf *json_line_begin(void);
/* Begins each later object with the field "time_ms". */
void json_lines_stamp(int64_t unix_ms);
/* Closes the object and writes the line.  Exits with status 1 if memory ran out. */
void json_line_end(FILE *out);
/* The same, but returns the line, which is valid until the next one begins. */
struct str json_line_finish(void);

/* Writes a number with a fixed count of decimals. */
void json_put_fixed(struct buf *to, const char *name, double value, int decimals);
/* Writes a base64 string, or null. */
void json_put_base64(struct buf *to, const char *name, struct str bytes);
/* Writes the bytes as a string. If they are not UTF-8, a second field NAME_base64 follows with the exact
 * bytes. */
void json_put_lossless(struct buf *to, const char *name, struct str bytes);

#endif
