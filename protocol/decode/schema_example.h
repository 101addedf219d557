/* Makes up a value for a schema, for a person to edit. Thread: any but an event loop. */
#ifndef PENSTOCK_PROTOCOL_DECODE_SCHEMA_EXAMPLE_H
#define PENSTOCK_PROTOCOL_DECODE_SCHEMA_EXAMPLE_H

#include "protocol/decode/base/schema.h"

/* Appends JSON in the form that schema_encode takes; for Protobuf, of the first message. Its depth and its
 * number of values are bounded. So a huge schema may refuse it, as may a JSON Schema with rules such as
 * `pattern`. The caller checks to->status. */
void schema_example(const struct parsed_schema *schema, struct buf *to);

#endif
