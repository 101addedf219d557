/* Escapes strings for JSON. Any thread. */
#ifndef PENSTOCK_COMMON_JSON_JSON_ESCAPE_H
#define PENSTOCK_COMMON_JSON_JSON_ESCAPE_H

#include "common/buf.h"
#include "common/str.h"

#define JSON_CHARACTER_BYTES_MAX 6u

/* Escapes the first character of `text`, which must not be empty. Returns the number of bytes written to
 * `to`, and sets *ret_used to the number consumed. Each byte of invalid UTF-8 becomes \ufffd, and all that is
 * not printable becomes an escape. */
size_t json_character(struct str text, char to[JSON_CHARACTER_BYTES_MAX], size_t *ret_used);

/* Appends `text` as a quoted JSON string. */
void json_append_text(struct buf *out, struct str text);

#endif
