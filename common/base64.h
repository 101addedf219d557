/* Base64 as in RFC 4648, with padding.  Any thread. */
#ifndef PENSTOCK_COMMON_BASE64_H
#define PENSTOCK_COMMON_BASE64_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Encodes 1 to 3 bytes as 4 characters. */
void base64_encode(const uint8_t *from, size_t count, char to[4]);
/* Decodes in place, since the output is shorter than the input. Returns false if `text` is not base64;
 * part of it may have been overwritten by then. */
bool base64_decode(char *text, size_t length, size_t *ret_bytes);

#endif
