/* Protobuf schemas and messages: the result is JSON or a reason.
 *
 * Input: a part with the message indexes and the message; an even byte and .proto text, or an odd byte and a
 * descriptor. */
#include "broker/decode/decoder.h"
#include "broker/decode/emit.h"
#include "broker/decode/json_scan.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    const struct proto_schema *schema;
    const struct proto_type *message;
    struct buf encoded, reason, scratch, json;
    struct str value, file;
    struct arena *arena;

    if (!fuzz_next_part(&reader, &value) || wire_left(&reader) == 0 ||
        (arena = arena_new(SCHEMA_BYTES_MAX)) == NULL)
        return 0;
    file = str_of_bytes(data + size - wire_left(&reader) + 1, wire_left(&reader) - 1);
    buf_init(&encoded, 2 * size + 16);
    buf_init(&reason, 4096);
    buf_init(&scratch, 1u << 20);
    buf_init(&json, 1u << 20);
    if ((file.at[-1] & 1) != 0) {
        emit_base64(&encoded, file);
        file = str_of_bytes(encoded.at + 1, encoded.length - 2);
    }
    schema = proto_parse(&file, 1, arena, &reason);
    BUG_ON((schema == NULL) != (reason.length > 0));
    message = schema == NULL ? NULL : proto_take_indexes(schema, &value);
    if (message != NULL && proto_to_json(message, value, &scratch, &json) == NULL)
        BUG_ON(json_checked(buf_view(&json)).length != json.length || !decode_is_text(buf_view(&json)));
    buf_free(&encoded);
    buf_free(&reason);
    buf_free(&scratch);
    buf_free(&json);
    arena_free(arena);
    return 0;
}
