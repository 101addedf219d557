/* Encodes JSON as Protobuf. It reads what proto_read.c writes, and Protobuf's own JSON mapping. Fields are
 * written in the order of their numbers, so that equal keys have equal bytes. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/json/json_tree.h"
#include "common/json/json_value.h"
#include "protocol/decode/base/schema_walk.h"

#include <ctype.h>
#include <stdlib.h>

#define REFUSE_JSON(writer, at, ...) schema_walk_fail(&(writer)->walk, NULL, at, __VA_ARGS__)

struct proto_writer {
    struct schema_walk walk;
    const struct proto_schema *schema;
    struct buf *to;
};

/* A member of a JSON object. */
struct given_field {
    const struct proto_node *field; /* NULL if it is given by its number */
    const struct json_node *json;
    int32_t number;
};

static bool encode_proto_message(struct proto_writer *writer, const struct proto_node *type,
                                 const struct json_node *json, const struct field_path *at);

/* ---- values ---- */

static bool integer_from_json(enum proto_kind kind, struct str text, uint64_t *ret)
{
    uint64_t magnitude;
    int64_t value;

    if (json_value_integer(text, &value))
        return proto_fit_integer(kind, value < 0, value < 0 ? -(uint64_t)value : (uint64_t)value, ret);
    return !str_starts_with(text, "0") && proto_parse_unsigned(text, &magnitude) &&
           proto_fit_integer(kind, false, magnitude, ret);
}

static bool enum_from_json(const struct proto_node *type, const struct json_node *json, uint64_t *ret)
{
    const struct proto_node *value = json->kind == '"' ? proto_field_named(type, json->text) : NULL;

    *ret = value == NULL ? 0 : (uint64_t)value->number;
    return value != NULL || (json->kind == 'n' && type->form == PROTO_AS_NULL) ||
           integer_from_json(PROTO_INT32, json->text, ret);
}

/* Numbers and booleans may be quoted, as they are in the keys of a map. */
static bool number_from_json(struct proto_writer *writer, const struct proto_node *field,
                             const struct json_node *json, const struct field_path *at, uint64_t *ret)
{
    double real;

    switch (field->kind) {
    case PROTO_BOOL:
        *ret = str_equal_text(json->text, "true");
        return *ret != 0 || str_equal_text(json->text, "false") ||
               REFUSE_JSON(writer, at, "expected true or false");
    case PROTO_ENUM:
        return enum_from_json(field->of, json, ret) ||
               REFUSE_JSON(writer, at, "expected a value of %s, such as %s", proto_type_text(field),
                           field->of->field_count == 0 ? "0" : field->of->fields[0]->label.at);
    case PROTO_DOUBLE:
    case PROTO_FLOAT:
        if (!json_value_real(json->text, field->kind == PROTO_FLOAT, &real))
            return REFUSE_JSON(writer, at, "expected a number that fits a %s", proto_type_text(field));
        *ret = proto_bits_of_real(field->kind, real);
        return true;
    default:
        return integer_from_json(field->kind, json->text, ret) ||
               REFUSE_JSON(writer, at, "expected an integer in the range of %s", proto_type_text(field));
    }
}

static bool encode_proto_base64(struct proto_writer *writer, int32_t number, const struct json_node *json,
                                const struct field_path *at)
{
    struct proto_opened opened = proto_open_field(writer->to, number, false);

    if (json->kind != '"' || !json_value_base64(json->text, writer->to))
        return REFUSE_JSON(writer, at, "expected bytes in base64");
    proto_close_field(writer->to, opened);
    return true;
}

static bool encode_nested_message(struct proto_writer *writer, const struct proto_node *field,
                                  const struct json_node *json, const struct field_path *at)
{
    struct proto_opened opened = proto_open_field(writer->to, field->number, field->is_delimited);

    if (!schema_walk_enter(&writer->walk, 0) ||
        !schema_walk_leave(&writer->walk, encode_proto_message(writer, field->of, json, at)))
        return false;
    proto_close_field(writer->to, opened);
    return true;
}

static bool encode_proto_value(struct proto_writer *writer, const struct proto_node *field,
                               const struct json_node *json, const struct field_path *at)
{
    bool keeps_zero = field->has_presence || field->parent->form == PROTO_AS_MAP_ENTRY;
    enum proto_wire wire = proto_wire_of(field->kind);
    uint64_t value = 0;

    if (field->kind == PROTO_UNRESOLVED)
        return REFUSE_JSON(writer, at, "%s", field->problem);
    if (field->kind == PROTO_MESSAGE)
        return encode_nested_message(writer, field, json, at);
    if (wire == WIRE_SIZED && json->text.length == 0 && !keeps_zero)
        return true;
    if (field->kind == PROTO_BYTES)
        return encode_proto_base64(writer, field->number, json, at);
    if (field->kind == PROTO_STRING) {
        proto_put_bytes(writer->to, field->number, json->text);
        return json->kind == '"' || REFUSE_JSON(writer, at, "expected a string");
    }
    if (!number_from_json(writer, field, json, at, &value))
        return false;
    if (value == 0 && !keeps_zero)
        return true;
    if (!field->is_packed)
        proto_put_tag(writer->to, field->number, wire);
    proto_put_number(writer->to, wire, value);
    return true;
}

/* ---- fields ---- */

static bool encode_proto_map(struct proto_writer *writer, const struct proto_node *field,
                             const struct json_node *json, const struct field_path *at)
{
    if (json->kind != '{')
        return REFUSE_JSON(writer, at, "expected an object");
    for (const struct json_node *member = json->first; member != NULL; member = member->next) {
        const struct json_node key = {.kind = '"', .text = member->name};
        const struct field_path *inner = PATH_NAMED(at, member->name);
        struct proto_opened opened = proto_open_field(writer->to, field->number, false);

        if (!encode_proto_value(writer, field->of->fields[0], &key, inner) ||
            !encode_proto_value(writer, field->of->fields[1], member, inner))
            return false;
        proto_close_field(writer->to, opened);
    }
    return true;
}

static bool encode_proto_field(struct proto_writer *writer, const struct proto_node *field,
                               const struct json_node *json, const struct field_path *at)
{
    bool is_packed = field->is_packed && json->first != NULL;
    struct proto_opened opened = {0};
    int64_t index = 0;

    if (!field->is_repeated)
        return encode_proto_value(writer, field, json, at);
    if (proto_is_map(field))
        return encode_proto_map(writer, field, json, at);
    if (json->kind != '[')
        return REFUSE_JSON(writer, at, "expected an array");
    if (is_packed)
        opened = proto_open_field(writer->to, field->number, false);
    for (const struct json_node *item = json->first; item != NULL; item = item->next, index++) {
        if (!encode_proto_value(writer, field, item, PATH_ITEM(at, index)))
            return false;
    }
    if (is_packed)
        proto_close_field(writer->to, opened);
    return true;
}

/* JSON does not say whether an unknown number had a fixed size, so it becomes a varint. The decoder also
 * shows a declared field by its number, but only if it has the wrong wire type. */
static bool encode_unknown_field(struct proto_writer *writer, const struct proto_node *type, int32_t number,
                                 const struct json_node *json, const struct field_path *at)
{
    const struct proto_node *field = proto_field_numbered(type, number);
    uint64_t value;

    if (field != NULL && json->kind != '[' &&
        proto_reads_wire(field, json->kind == '"' ? WIRE_SIZED : WIRE_VARINT))
        return REFUSE_JSON(writer, at, "this number is the field %s; use that name", field->name.at);
    if (json->kind == '"')
        return encode_proto_base64(writer, number, json, at);
    if (json->kind == '0' && integer_from_json(PROTO_UINT64, json->text, &value)) {
        proto_put_varint(writer->to, number, (int64_t)value);
        return true;
    }
    if (json->kind != '[')
        return REFUSE_JSON(writer, at, "a field without a name takes unsigned integers, or bytes in base64");
    for (const struct json_node *item = json->first; item != NULL; item = item->next) {
        if (!encode_unknown_field(writer, type, number, item, at))
            return false;
    }
    return true;
}

/* ---- objects ---- */

static bool is_dynamic_value(const struct proto_node *type)
{
    return type->form == PROTO_AS_ITS_FIELD && type->field_count > 1;
}

static bool takes_json_null(const struct proto_node *field)
{
    return field != NULL && field->of != NULL && !field->is_repeated &&
           (field->of->form == PROTO_AS_NULL || is_dynamic_value(field->of));
}

static bool find_given_field(const struct proto_node *type, const struct json_node *member,
                             struct given_field *ret)
{
    const struct proto_node *field = proto_field_named(type, member->name);
    int64_t number = 0;

    if (field == NULL)
        field = proto_find_named(type->names + type->field_count, type->field_count, member->name);
    if (field == NULL && (!str_parse_i64(member->name, &number) || number < 1 || number > PROTO_NUMBER_MAX))
        return false;
    *ret = (struct given_field){field, member, field != NULL ? field->number : (int32_t)number};
    return true;
}

/* Unknown fields come last. */
static int compare_given_fields(const void *left, const void *right)
{
    const struct given_field *a = left, *b = right;

    if ((a->field == NULL) != (b->field == NULL))
        return a->field == NULL ? 1 : -1;
    return a->number < b->number ? -1 : a->number > b->number;
}

static bool check_required_fields(struct proto_writer *writer, const struct proto_node *type,
                                  const struct given_field *given, size_t count, const struct field_path *at)
{
    for (size_t i = 0; i < type->field_count; i++) {
        const struct given_field wanted = {.field = type->fields[i], .number = type->fields[i]->number};

        if (!schema_walk_step(&writer->walk, 0))
            return false;
        if (wanted.field->is_required &&
            bsearch(&wanted, given, count, sizeof *given, compare_given_fields) == NULL)
            return REFUSE_JSON(writer, PATH_NAMED(at, wanted.field->name), "this required field is missing");
    }
    return true;
}

/* `given` is sorted. */
static bool check_given_fields(struct proto_writer *writer, const struct proto_node *type,
                               const struct given_field *given, size_t count, const struct field_path *at)
{
    const char **chosen = arena_array(writer->walk.arena, type->oneof_count, sizeof *chosen);
    size_t required = 0;

    if (chosen == NULL)
        return schema_walk_exhaust(&writer->walk);
    for (size_t i = 0; i < count && given[i].field != NULL; i++) {
        const struct proto_node *field = given[i].field, *oneof = field->oneof;

        if (i > 0 && field == given[i - 1].field)
            return REFUSE_JSON(writer, PATH_NAMED(at, field->name), "it is given under both of its names");
        if (oneof != NULL && chosen[oneof->oneof_index] != NULL)
            return REFUSE_JSON(writer, PATH_NAMED(at, field->name),
                               "%s is set too, and the oneof %s takes only one field",
                               chosen[oneof->oneof_index], oneof->name.at);
        if (oneof != NULL)
            chosen[oneof->oneof_index] = field->name.at;
        required += field->is_required;
    }
    return required == type->required_count || check_required_fields(writer, type, given, count, at);
}

/* `skipped` is a member that is not a field, or NULL. */
static bool encode_proto_object(struct proto_writer *writer, const struct proto_node *type,
                                const struct json_node *json, const struct json_node *skipped,
                                const struct field_path *at)
{
    struct given_field *given = arena_array(writer->walk.arena, json->count, sizeof *given);
    size_t count = 0;
    bool is_valid;

    if (json->kind != '{')
        return REFUSE_JSON(writer, at, "expected an object with the fields of %s", type->full_name.at);
    if (given == NULL)
        return schema_walk_exhaust(&writer->walk);
    for (const struct json_node *member = json->first; member != NULL; member = member->next) {
        if (member == skipped)
            continue;
        if (!find_given_field(type, member, &given[count]))
            return REFUSE_JSON(writer, PATH_NAMED(at, member->name), "%s has no such field",
                               type->full_name.at);
        count += member->kind != 'n' || takes_json_null(given[count].field);
    }
    qsort(given, count, sizeof *given, compare_given_fields);
    is_valid = check_given_fields(writer, type, given, count, at);
    for (const struct given_field *one = given; is_valid && one < given + count; one++) {
        const struct field_path *inner = PATH_NAMED(at, one->json->name);

        is_valid = one->field != NULL ? encode_proto_field(writer, one->field, one->json, inner)
                                      : encode_unknown_field(writer, type, one->number, one->json, inner);
    }
    return is_valid;
}

/* ---- well-known types ---- */

static void put_unless_zero(struct buf *to, int32_t number, int64_t value)
{
    if (value != 0)
        proto_put_varint(to, number, value);
}

static bool duration_from_json(struct str text, struct time_value *ret)
{
    int sign = str_take_prefix(&text, "-") ? -1 : 1;
    size_t at = 0;

    *ret = (struct time_value){0};
    while (at < text.length && isdigit((unsigned char)text.at[at]))
        at++;
    if (!str_ends_with(text, "s") || !str_parse_i64(str_of_bytes(text.at, at), &ret->seconds))
        return false;
    at += text.at[at] == '.';
    for (int64_t unit = 100000000; unit > 0 && isdigit((unsigned char)text.at[at]); unit /= 10)
        ret->nanoseconds += sign * unit * (text.at[at++] - '0');
    ret->seconds *= sign;
    return at + 1 == text.length;
}

static bool encode_proto_time(struct proto_writer *writer, enum proto_form form, struct str text,
                              const struct field_path *at)
{
    struct time_value time = {0};

    if (form == PROTO_AS_TIMESTAMP && !(json_value_timestamp(text, &time) && time.has_zone))
        return REFUSE_JSON(writer, at, "expected a time with its zone, such as \"2026-01-31T12:00:00Z\"");
    if (form == PROTO_AS_DURATION && !duration_from_json(text, &time))
        return REFUSE_JSON(writer, at, "expected a duration such as \"1.5s\"");
    put_unless_zero(writer->to, 1, time.seconds);
    put_unless_zero(writer->to, 2, time.nanoseconds);
    return true;
}

static bool encode_proto_decimal(struct proto_writer *writer, struct str text, const struct field_path *at)
{
    struct decimal_value decimal;

    if (!json_value_decimal(text, DECIMAL_OWN_SCALE, &decimal))
        return REFUSE_JSON(writer, at, "expected a decimal number");
    proto_put_bytes(writer->to, 1, decimal_unscaled(&decimal));
    put_unless_zero(writer->to, 2, (int64_t)decimal.digits);
    put_unless_zero(writer->to, 3, decimal.scale);
    return true;
}

/* Protobuf's JSON mapping writes the paths "a_b" and "c" as "aB,c". */
static void encode_field_mask(struct str list, struct buf *to)
{
    struct str path;

    for (list = str_items(list); str_next_item(&list, &path);) {
        struct proto_opened opened = proto_open_field(to, 1, false);

        for (size_t i = 0; i < path.length; i++) {
            if (isupper((unsigned char)path.at[i]))
                buf_put_u8(to, '_');
            buf_put_u8(to, (uint8_t)tolower((unsigned char)path.at[i]));
        }
        proto_close_field(to, opened);
    }
}

/* Takes {"type_url": URL, "value": FIELDS or base64}, and the JSON mapping's {"@type": URL, FIELDS}. */
static bool encode_proto_any(struct proto_writer *writer, const struct proto_node *any,
                             const struct json_node *json, const struct field_path *at)
{
    const struct json_node *mapped = json_tree_get(json, "@type"), *value = json_tree_get(json, "value");
    const struct json_node *url = mapped != NULL ? mapped : json_tree_get(json, "type_url");
    const struct proto_node *type;
    struct proto_opened opened;
    size_t without_value;
    bool is_valid;

    if (!json_tree_is(url, '"') || (mapped == NULL && (!json_tree_is(value, '{') || json->count != 2)))
        return encode_proto_object(writer, any, json, NULL, at);
    type = proto_find_message(writer->schema, url->text);
    if (type == NULL)
        return REFUSE_JSON(writer, PATH_NAMED(at, url->name),
                           "the schema has no such message; give type_url, and value in base64");
    proto_put_bytes(writer->to, 1, url->text);
    without_value = writer->to->length;
    opened = proto_open_field(writer->to, 2, false);
    if (mapped == NULL)
        is_valid = encode_proto_object(writer, type, value, NULL, PATH_NAMED(at, value->name));
    else if (type->form != PROTO_AS_OBJECT && type->form != PROTO_AS_DECIMAL && value != NULL &&
             json->count == 2)
        is_valid = encode_proto_message(writer, type, value, PATH_NAMED(at, value->name));
    else
        is_valid = encode_proto_object(writer, type, json, mapped, at);
    proto_close_field(writer->to, opened);
    if (writer->to->length == opened.start)
        writer->to->length = without_value;
    return is_valid;
}

/* google.protobuf.Value has one field for each kind of JSON. */
static const struct proto_node *unwrapped_field(const struct proto_node *type, const struct json_node *json)
{
    static const char kinds[] = "n0\"t{[";

    if (!is_dynamic_value(type))
        return type->fields[0];
    return type->fields[strchr(kinds, json->kind == 'f' ? 't' : json->kind) - kinds];
}

static bool encode_proto_message(struct proto_writer *writer, const struct proto_node *type,
                                 const struct json_node *json, const struct field_path *at)
{
    if (type->form == PROTO_AS_ITS_FIELD)
        return encode_proto_field(writer, unwrapped_field(type, json), json, at);
    if (type->form == PROTO_AS_ANY)
        return encode_proto_any(writer, type, json, at);
    if (json->kind != '{' && (type->form == PROTO_AS_TIMESTAMP || type->form == PROTO_AS_DURATION))
        return encode_proto_time(writer, type->form, json->text, at);
    if (json->kind != '{' && type->form == PROTO_AS_DECIMAL)
        return encode_proto_decimal(writer, json->text, at);
    if (json->kind != '"' || type->form != PROTO_AS_FIELD_MASK)
        return encode_proto_object(writer, type, json, NULL, at);
    encode_field_mask(json->text, writer->to);
    return true;
}

/* ---- records ---- */

static bool encode_proto_document(const struct proto_node *message, struct str json, struct buf *to,
                                  struct buf *reason)
{
    struct proto_writer writer = {.walk.reason = reason, .schema = message->file->schema, .to = to};
    const struct json_node *tree;
    bool is_valid = false;

    if (schema_walk_begin(&writer.walk)) {
        tree = json_tree_parse(json, JSON_ALL_LEVELS, writer.walk.arena);
        is_valid = tree == NULL ? schema_walk_exhaust(&writer.walk)
                                : encode_proto_message(&writer, message, tree, NULL);
    }
    if (is_valid && to->status != PST_OK)
        is_valid = REFUSE_JSON(&writer, NULL, "the record is too large");
    return schema_walk_end(&writer.walk, is_valid);
}

bool proto_from_json(const struct proto_schema *schema, struct str message, struct str json, struct buf *to,
                     struct buf *reason)
{
    const struct proto_node *type =
        message.length == 0 ? proto_first_message(schema) : proto_choose_message(schema, message, reason);

    if (type == NULL) {
        if (message.length == 0)
            buf_append_text(reason, "the schema has no message");
        return false;
    }
    if (type->file != schema->indexed_file || type->is_implied) {
        buf_printf(reason, "this schema does not declare %s itself; use the schema that does",
                   type->full_name.at);
        return false;
    }
    proto_put_indexes(type, to);
    return encode_proto_document(type, json, to, reason);
}
