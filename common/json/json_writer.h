/* Appends JSON to a buffer, field by field. Any thread.
 *
 * `name` is the field name and is not escaped. Pass NULL for an array element or the top-level value.
 * Commas are inserted automatically, based on the last byte in the buffer. */
#ifndef PENSTOCK_COMMON_JSON_JSON_WRITER_H
#define PENSTOCK_COMMON_JSON_JSON_WRITER_H

#include "common/buf.h"

#include <stdbool.h>
#include <stdint.h>

/* `bracket` is '{' or '[' to open, and '}' or ']' to close. */
void json_open(struct buf *to, const char *name, char bracket);
void json_close(struct buf *to, char bracket);

/* Writes only a field name, escaped. The caller then writes a value with the name NULL, or appends
 * finished JSON. */
void json_put_name(struct buf *to, struct str name);
/* Like json_open, but escapes the name. */
void json_open_named(struct buf *to, struct str name, char bracket);

void json_put_text(struct buf *to, const char *name, struct str value); /* a null view writes null */
void json_put_number(struct buf *to, const char *name, int64_t value);
void json_put_real(struct buf *to, const char *name, double value); /* NaN and infinity write null */
void json_put_bool(struct buf *to, const char *name, bool value);
void json_put_null(struct buf *to, const char *name);
/* Writes an array of numbers. */
void json_put_ids(struct buf *to, const char *name, const int32_t *ids, size_t count);
/* Writes null for -1, which means "unknown" in Kafka. */
void json_put_known(struct buf *to, const char *name, int64_t value);

#endif
