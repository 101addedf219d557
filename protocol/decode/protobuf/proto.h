/* Protocol Buffers: parses, prints and compares schemas, and converts messages to and from JSON.
 *
 * Thread: any. A parsed schema is immutable. */
#ifndef PENSTOCK_PROTOCOL_DECODE_PROTOBUF_PROTO_H
#define PENSTOCK_PROTOCOL_DECODE_PROTOBUF_PROTO_H

#include "common/os/input_file.h"
#include "protocol/decode/base/schema.h"

struct proto_schema;
struct proto_node; /* a declaration; here always a message, which lives as long as its schema */

/* These four have the contracts of schema_parse, schema_print, schema_reads and schema_encode. Google's and
 * Confluent's well-known files are built in. proto_parse returns NULL on failure. */
const struct proto_schema *proto_parse(const struct schema_source *source, struct arena *arena,
                                       struct buf *reason);
void proto_print(const struct proto_schema *schema, enum schema_form form, struct buf *to);
bool proto_reads(const struct proto_schema *reader, const struct proto_schema *writer,
                 struct schema_reasons *reasons);
MUST_CHECK bool proto_from_json(const struct proto_schema *schema, struct str message, struct str json,
                                struct buf *to, struct buf *reason);

/* Appends the canonical or the normal form as releases up to 0.8.0 have stored it, with 1e+06 for 1e06. */
void proto_print_with_plus_signs(const struct proto_schema *schema, enum schema_form form, struct buf *to);

enum proto_positions {
    PROTO_POSITIONS_EQUAL,
    PROTO_POSITIONS_SHIFTED,  /* a message's index means no message in the reader, or the entry of a map */
    PROTO_POSITIONS_CONFLICT, /* it means another message */
};

/* Compares the message indexes of two schemas with the same normal form. They can differ because the entry of
 * a map counts only where it is declared as a message. With `skips_entries`, the writer never counts it. */
enum proto_positions proto_compare_positions(const struct proto_schema *reader,
                                             const struct proto_schema *writer, bool skips_entries);

/* Reads a comma-separated list of .proto files, directories with such files, and descriptor sets. `read_file`
 * reads the sets. Blocks. The schema lives in the arena. Returns NULL, and appends to `reason`,
 * on failure. */
const struct proto_schema *proto_load_files(struct str paths, file_read_fn *read_file, struct arena *arena,
                                            struct buf *reason);

/* Finds a message by its full name, or by an end of it that only one message has. Returns NULL, and appends
 * to `reason`, on failure. */
const struct proto_node *proto_choose_message(const struct proto_schema *schema, struct str name,
                                              struct buf *reason);
/* Takes Confluent's message indexes from the start of `bytes`, and returns the message that they name.
 * Returns NULL if they are malformed or the file has no such message. */
const struct proto_node *proto_take_indexes(const struct proto_schema *schema, struct str *bytes);
/* Returns NULL if the file has no message. */
const struct proto_node *proto_first_message(const struct proto_schema *schema);
struct str proto_name(const struct proto_node *message);

/* Appends the message as JSON. If `message` is NULL, the fields are named by their numbers, and their types
 * are guessed. `scratch` holds the fields meanwhile, and its maximum length limits them. Returns NULL, or
 * what is wrong, in a text that lives as long as the schema. */
const char *proto_to_json(const struct proto_node *message, struct str bytes, struct buf *scratch,
                          struct buf *to);

#endif
