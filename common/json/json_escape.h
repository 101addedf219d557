/* Escapes strings for JSON. Any thread. */
#ifndef PENSTOCK_COMMON_JSON_JSON_ESCAPE_H
#define PENSTOCK_COMMON_JSON_JSON_ESCAPE_H

#include "common/buf.h"
#include "common/str.h"

#define JSON_CHARACTER_BYTES_MAX 6u

/* Returns the length of the UTF-8 sequence at `at`, or 0 if it is invalid. `left` (> 0) bytes are
 * readable. */
size_t utf8_length(const unsigned char *at, size_t left);

/* Returns the length of the longest start that has whole UTF-8 characters and at most bytes_max bytes. */
size_t utf8_cut_length(struct str text, size_t bytes_max);

/* Returns whether a character of `length` bytes, as utf8_length gives them, can be shown on a terminal.
 * Invalid UTF-8, control characters, line separators and changes of direction cannot. */
bool utf8_is_printable(const unsigned char *at, size_t length);

/* Escapes the first character of `text`, which must not be empty. Returns the number of bytes written to
 * `to`, and sets *ret_used to the number consumed. Each byte of invalid UTF-8 becomes \ufffd, and all that is
 * not printable becomes an escape. */
size_t json_character(struct str text, char to[JSON_CHARACTER_BYTES_MAX], size_t *ret_used);

/* Appends `text` as a quoted JSON string. */
void json_append_text(struct buf *out, struct str text);

#endif
