/* Apache Avro: parses schemas, and converts the binary encoding to JSON.
 *
 * Thread: any. A parsed schema is immutable. */
#ifndef PENSTOCK_BROKER_DECODE_AVRO_H
#define PENSTOCK_BROKER_DECODE_AVRO_H

#include "common/arena.h"
#include "common/buf.h"

struct avro_schema;

/* Parses the last of `count` texts. The others define the types that it refers to, each after those that it
 * needs. The schema lives in the arena. Returns NULL, and appends to `reason`, on failure. */
const struct avro_schema *avro_parse(const struct str *texts, size_t count, struct arena *arena,
                                     struct buf *reason);
/* Returns the full name of the outermost type, or a null string if it has none. */
struct str avro_name(const struct avro_schema *schema);

/* Appends the value as JSON. If `fields` is not NULL and the value is a record, only the fields in that list
 * are written; a null string ends the list. Returns NULL, or a static message that says what is wrong. */
const char *avro_to_json(const struct avro_schema *schema, struct str bytes, const struct str *fields,
                         struct buf *to);

/* Returns true if the text can occur in the JSON of the schema's values only within strings. The binary
 * encoding holds those unchanged, so a search for the text need not decode anything. */
bool avro_is_only_in_strings(const struct avro_schema *schema, struct str text);

#endif
