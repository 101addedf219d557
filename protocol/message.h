/* Decodes and encodes every protocol message, using the tables that msgc generates.
 *
 * From protocol/schema/<api>.msg, msgc generates "msg/<api>.h". For each message X it declares:
 *    struct x          the fields of all versions, in snake_case
 *    struct x_<type>   each nested type, without a leading message or API name
 *                      (FetchTopic in FetchRequest is struct fetch_request_topic)
 *    extern const struct message_schema x_schema;
 *
 * Schema types map to C types as follows:
 *    int8..int64, uint16, uint32   intN_t, uintN_t
 *    float64, bool, uuid           double, bool, struct uuid
 *    string, bytes                 struct str (null: at == NULL)
 *    records                       struct wire_records
 *    array of T                    T *name; int32_t name_count; (null: count -1)
 *    struct                        a pointer if nullable, otherwise a value
 * Tagged fields are ordinary members, and hold their default when absent.
 *
 * Decoding is strict. Bounds checks cannot overflow, null is accepted only where the schema allows it,
 * array counts are checked against the remaining bytes before allocating, tags must ascend, and tag sizes
 * must be exact. Decoded strings, bytes and records point into the input.
 *
 * Thread: any; the tables are constant. */
#ifndef PENSTOCK_PROTOCOL_MESSAGE_H
#define PENSTOCK_PROTOCOL_MESSAGE_H

#include "common/arena.h"
#include "common/buf.h"
#include "common/status.h"
#include "common/str.h"
#include "common/uuid.h"
#include "protocol/wire.h"

struct message_schema; /* defined in message_schema.h, for generated code and the codec only */

/* A records field. It holds either batches in memory or, if `external` is set, `length` bytes that the
 * caller sends itself. In that case only the length prefix is encoded, and the encoder's hook receives the
 * position where the bytes belong. */
struct wire_records {
    const uint8_t *at; /* the field is null if this and `external` are NULL */
    size_t length;
    void *external;
};

/* Sets every field to its schema default. */
void message_init(const struct message_schema *schema, void *message);

/* Decodes one message into *message, a struct of the schema, allocating from `arena`. Trailing bytes stay
 * in the reader for the caller to judge. Errors:
 * - PST_UNSUPPORTED: the schema does not have this version.
 * - PST_TRUNCATED: the input is too short.
 * - PST_INVALID: the input is malformed.
 * - PST_FULL: an arena allocation failed. */
MUST_CHECK enum pst_status message_decode(const struct message_schema *schema, int16_t version,
                                          struct wire_reader *reader, struct arena *arena, void *message);

/* Called for each external records field. Its bytes belong at `position`. It must not use the buffer. */
typedef void (*message_external_fn)(void *arg, size_t position, const struct wire_records *records);

/* Appends the message to `out`. On failure, out->length is unspecified. Errors:
 * - PST_UNSUPPORTED: the schema does not have this version, or the version lacks a field that has a
 *   non-default value. Ignorable fields are dropped silently instead.
 * - PST_INVALID: a non-nullable field is null, or a string is too long.
 * - PST_FULL, PST_NOMEM: the buffer could not grow. */
MUST_CHECK enum pst_status message_encode(const struct message_schema *schema, int16_t version,
                                          const void *message, struct buf *out);
MUST_CHECK enum pst_status message_encode_external(const struct message_schema *schema, int16_t version,
                                                   const void *message, struct buf *out,
                                                   message_external_fn hook, void *hook_arg);

/* Like message_decode, but decodes a copy of `bytes` in `arena`, so that the message outlives them. */
MUST_CHECK enum pst_status message_decode_copy(const struct message_schema *schema, int16_t version,
                                               struct str bytes, struct arena *arena, void *message);
/* Copies the fields that `version` has into *ret, and all that they point to into `arena`. Fails like
 * message_encode and message_decode. */
MUST_CHECK enum pst_status message_copy(const struct message_schema *schema, int16_t version,
                                        const void *message, struct arena *arena, void *ret);

/* Formats the message as one line of JSON with Kafka's field names, for debugging and `penstock dump`. */
void message_format_json(const struct message_schema *schema, int16_t version, const void *message,
                         struct buf *out);

/* Returns the size of the C struct, for callers that decode arbitrary messages. */
size_t message_struct_size(const struct message_schema *schema);
const char *message_name(const struct message_schema *schema);
int16_t message_version_min(const struct message_schema *schema);
int16_t message_version_max(const struct message_schema *schema);
/* Returns true from the schema's first flexible version on. */
bool message_is_flexible(const struct message_schema *schema, int16_t version);

#endif
