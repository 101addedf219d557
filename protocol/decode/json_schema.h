/* JSON Schema, from draft 4 to 2020-12. These functions implement those of schema.h. A $ref is never fetched
 * from the network, and `format` is not checked.
 *
 * Thread: any. A parsed schema is immutable. */
#ifndef PENSTOCK_PROTOCOL_DECODE_JSON_SCHEMA_H
#define PENSTOCK_PROTOCOL_DECODE_JSON_SCHEMA_H

#include "common/json/json_tree.h"
#include "protocol/decode/base/schema.h"

struct json_schema {
    const struct json_node *root;
};

/* Returns NULL on failure. */
const struct json_schema *json_schema_parse(const struct schema_source *source, struct arena *arena,
                                            struct buf *reason);
bool json_schema_reads(const struct json_schema *reader, const struct json_schema *writer,
                       struct schema_reasons *reasons);
/* `json` comes from json_checked. */
bool json_schema_encode(const struct json_schema *schema, struct str json, struct buf *to,
                        struct buf *reason);

#endif
