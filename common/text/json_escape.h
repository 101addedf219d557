/* Text in JSON strings.  Any thread. */
#ifndef PENSTOCK_COMMON_TEXT_JSON_ESCAPE_H
#define PENSTOCK_COMMON_TEXT_JSON_ESCAPE_H

#include "common/buf.h"
#include "common/str.h"

#define JSON_CHARACTER_BYTES_MAX 6u

/* Length of the valid UTF-8 sequence at `at`, where `left` > 0 bytes remain; 0: there is none. */
size_t utf8_length(const unsigned char *at, size_t left);

/* The first character of `text` (not empty) as it stands between quotes; returns how many bytes of `to` it
 * takes and how many of the text it was.  Bytes that are not UTF-8 become \ufffd, one by one. */
size_t json_character(struct str text, char to[JSON_CHARACTER_BYTES_MAX], size_t *ret_used);

/* The text with its quotes. */
void json_append_text(struct buf *out, struct str text);

#endif
