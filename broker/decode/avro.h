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

/* What a scalar needs to contain a text. */
struct avro_needs {
    uint8_t digits; /* in a row */
    bool may_be_number;
};
struct avro_needs avro_needs_of(struct str text);

/* Like avro_to_json, but fills the empty buffer only with the numbers, times and bytes, separated by commas.
 * May leave out those that cannot contain the text. */
const char *avro_to_scalars(const struct avro_schema *schema, struct str bytes, struct avro_needs needs,
                            struct buf *to);

/* Where a text can occur in the JSON of a schema's values. */
enum avro_place {
    AVRO_IN_STRINGS, /* which the binary encoding holds unchanged, so a search need not decode anything */
    AVRO_IN_SCALARS, /* or in what avro_to_scalars writes */
    AVRO_ANYWHERE,
};
enum avro_place avro_place_of(const struct avro_schema *schema, struct str text);

#endif
