/* Base64 as in RFC 4648, with padding.  Any thread. */
#ifndef PENSTOCK_COMMON_BASE64_H
#define PENSTOCK_COMMON_BASE64_H

#include "common/buf.h"

/* Writes 4 characters for every 3 bytes or part of them, and no NUL. Returns the number of characters. */
size_t base64_encode(struct str bytes, char *to);
/* Appends the encoded bytes. */
void base64_append(struct buf *to, struct str bytes);
/* Appends base64url without padding, as JSON Web Tokens have it. */
void base64_append_url(struct buf *to, struct str bytes);
/* Decodes in place, since the output is shorter than the input. Returns false if `text` is not base64;
 * part of it may have been overwritten by then. */
bool base64_decode(char *text, size_t length, size_t *ret_bytes);
/* Appends the decoded bytes. `to` needs room for all of `text`. Returns false if `text` is not base64, or if
 * the buffer has an error. */
bool base64_append_decoded(struct buf *to, struct str text);

#endif
