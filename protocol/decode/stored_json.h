/* Finds the JSON in a record's key, value or header, and the text that its escapes stand for, as a search
 * needs it. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_DECODE_STORED_JSON_H
#define PENSTOCK_PROTOCOL_DECODE_STORED_JSON_H

#include "common/buf.h"

#include <stdbool.h>

/* Strips a schema registry's prefix (0 and an id, or 1 and a GUID) and a byte order mark. */
struct str json_document_of(struct str bytes);
/* Binary data often has a backslash, but an escape also needs a quote before it. */
bool may_have_escapes(struct str bytes);
/* Decodes all strings in place and keeps their quotes. An invalid string ends the result. A NUL must follow
 * the document. */
struct str decode_json_strings(char *document, size_t length);
/* The same for a copy of the document in `scratch`, which `bytes` must not point into. Returns a null string
 * if the copy does not fit. */
struct str copy_without_escapes(struct str bytes, struct buf *scratch);

#endif
