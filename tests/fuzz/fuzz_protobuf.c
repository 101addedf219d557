/* Protobuf schemas and messages. A message gives JSON or a reason, and that JSON encodes again. Every form of
 * a valid schema is valid too, is compatible with it, and has the same normal form.
 *
 * Input: a part with the message indexes and the message, with JSON, or with another schema; an even byte and
 * .proto text, or an odd byte and a descriptor. */
#include "common/bug.h"
#include "common/json/emit.h"
#include "protocol/decode/decoder.h"
#include "protocol/decode/protobuf/proto_internal.h"
#include "protocol/decode/schema_example.h"
#include "tests/fuzz/fuzz.h"

enum { BASE64, REASON, SCRATCH, JSON, BYTES, NORMAL, PRINTED, BUFFERS };

static struct buf buffers[BUFFERS];
static struct arena *arena;

static struct buf *emptied(int which)
{
    buf_reset(&buffers[which]);
    return &buffers[which];
}

static const struct proto_schema *parse(struct str text, bool is_strict)
{
    const struct schema_source source = {SCHEMA_PROTOBUF, &(struct schema_text){.text = text}, 1, is_strict};
    const struct proto_schema *schema = proto_parse(&source, arena, emptied(REASON));

    BUG_ON((schema == NULL) != (buffers[REASON].length > 0));
    return schema;
}

static struct str print(const struct proto_schema *schema, enum schema_form form, int which)
{
    proto_print(schema, form, emptied(which));
    return buf_view(&buffers[which]);
}

static bool reads(const struct proto_schema *reader, const struct proto_schema *writer)
{
    return proto_reads(reader, writer, &(struct schema_reasons){emptied(REASON), "new", "old"});
}

/* A descriptor leaves out the missing imports, and the options that are not understood. */
static bool has_unknown_parts(const struct proto_schema *schema)
{
    for (const struct proto_node *node = schema->file; node != NULL; node = proto_walk(node)) {
        if (node->role == PROTO_IS_IMPORT && node->is_missing)
            return true;
        for (const struct proto_option *option = node->options; option != NULL; option = option->next)
            if (option->field == NULL)
                return true;
    }
    return false;
}

static void check_forms(const struct proto_schema *stored, const struct proto_schema *valid)
{
    struct str normal = print(stored, SCHEMA_NORMAL, NORMAL);

    for (enum schema_form form = SCHEMA_CANONICAL; form <= SCHEMA_SERIALIZED; form++) {
        const struct proto_schema *again =
            parse(print(valid != NULL ? valid : stored, form, PRINTED), valid != NULL);
        bool loses_parts = form == SCHEMA_SERIALIZED && has_unknown_parts(stored);
        bool is_same = again != NULL && reads(again, stored) &&
                       (loses_parts || str_equal(print(again, SCHEMA_NORMAL, PRINTED), normal));

        BUG_ON(valid != NULL && !is_same);
        if (again != NULL)
            proto_compare_positions(stored, again, form == SCHEMA_NORMAL);
    }
}

static bool decode(const struct proto_node *message, struct str bytes)
{
    struct buf *json = emptied(JSON);

    if (proto_to_json(message, bytes, &buffers[SCRATCH], json) != NULL)
        return false;
    BUG_ON(json_checked(buf_view(json)).length != json->length || !decode_is_text(buf_view(json)));
    return true;
}

static bool encode(const struct proto_schema *schema, struct str name, struct str json)
{
    bool is_encoded = proto_from_json(schema, name, json, emptied(BYTES), emptied(REASON));

    BUG_ON(is_encoded != (buffers[REASON].length == 0));
    return is_encoded;
}

static void check_message(const struct proto_schema *schema, bool is_valid, struct str value)
{
    const struct proto_node *message;

    if (!str_is_null(json_checked(value)) && encode(schema, str_null(), json_checked(value)))
        value = buf_view(&buffers[BYTES]);
    message = proto_take_indexes(schema, &value);
    if (message != NULL && decode(message, value) &&
        !encode(schema, proto_name(message), buf_view(&buffers[JSON])))
        BUG_ON(is_valid && !str_ends_with(buf_view(&buffers[REASON]), "required field is missing") &&
               !str_ends_with(buf_view(&buffers[REASON]), "use that name"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    const struct proto_schema *stored, *valid, *other;
    struct str value, file;

    if (!fuzz_next_part(&reader, &value) || wire_left(&reader) == 0 ||
        (arena = arena_new(8 * SCHEMA_BYTES_MAX)) == NULL)
        return 0;
    file = str_of_bytes(data + size - wire_left(&reader) + 1, wire_left(&reader) - 1);
    for (int i = 0; i < BUFFERS; i++)
        buf_init(&buffers[i], i == JSON ? 1u << 20 : SCHEMA_BYTES_MAX);
    if ((file.at[-1] & 1) != 0) {
        emit_base64(&buffers[BASE64], file);
        file = str_of_bytes(buffers[BASE64].at + 1, buffers[BASE64].length - 2);
    }
    decode(NULL, value);
    stored = parse(file, false);
    valid = parse(file, true);
    BUG_ON(valid != NULL && stored == NULL);
    if (stored != NULL) {
        check_forms(stored, valid);
        check_message(stored, valid != NULL, value);
        schema_example(&(struct parsed_schema){.kind = SCHEMA_PROTOBUF, .proto = stored}, emptied(JSON));
        other = parse(value, false);
        BUG_ON(other != NULL && reads(stored, other) != (buffers[REASON].length == 0));
    }
    for (int i = 0; i < BUFFERS; i++)
        buf_free(&buffers[i]);
    arena_free(arena);
    return 0;
}
