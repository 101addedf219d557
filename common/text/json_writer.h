/* Writes JSON, member by member, to the end of a buffer.  Any thread.
 *
 * `name` is that of a member, written as it is; NULL: an item of a list, or the outermost value.  Commas come
 * by themselves: from what the buffer ends with. */
#ifndef PENSTOCK_COMMON_TEXT_JSON_WRITER_H
#define PENSTOCK_COMMON_TEXT_JSON_WRITER_H

#include "common/buf.h"

#include <stdbool.h>
#include <stdint.h>

/* '{' or '[', and what ends it. */
void json_open(struct buf *to, const char *name, char bracket);
void json_close(struct buf *to, char bracket);

/* Writes only a member's name, which may be any text.  The caller then writes a value with the name NULL, or
 * appends finished JSON. */
void json_put_name(struct buf *to, struct str name);
/* For a member whose name may be any text. */
void json_open_named(struct buf *to, struct str name, char bracket);

void json_put_text(struct buf *to, const char *name, struct str value); /* null where that is null */
void json_put_number(struct buf *to, const char *name, int64_t value);
void json_put_real(struct buf *to, const char *name, double value); /* null where JSON has no such number */
void json_put_bool(struct buf *to, const char *name, bool value);
void json_put_null(struct buf *to, const char *name);
/* Null for -1, Kafka's word for "not known". */
void json_put_known(struct buf *to, const char *name, int64_t value);

#endif
