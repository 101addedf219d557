/* Protocol Buffers: parses schemas, as .proto text or as descriptors, and converts messages to JSON.
 *
 * Thread: any. A parsed schema is immutable. */
#ifndef PENSTOCK_BROKER_DECODE_PROTO_H
#define PENSTOCK_BROKER_DECODE_PROTO_H

#include "common/arena.h"
#include "common/buf.h"

struct proto_schema;
struct proto_type;

/* Parses the last of `count` files; the others are its imports. Each is .proto text or a FileDescriptorProto
 * in base64. Google's and Confluent's well-known types are built in. The schema lives in the arena. Returns
 * NULL, and appends to `reason`, on failure. */
const struct proto_schema *proto_parse(const struct str *files, size_t count, struct arena *arena,
                                       struct buf *reason);

/* Takes Confluent's message indexes from the start of `bytes`, and returns the message type that they name.
 * Returns NULL if they are malformed or the file has no such message. */
const struct proto_type *proto_take_indexes(const struct proto_schema *schema, struct str *bytes);
struct str proto_name(const struct proto_type *message);

/* Appends the message as JSON. `scratch` holds the fields meanwhile, and its maximum length limits them.
 * Returns NULL, or a static message that says what is wrong. */
const char *proto_to_json(const struct proto_type *message, struct str bytes, struct buf *scratch,
                          struct buf *to);

#endif
