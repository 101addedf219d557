#include "protocol/decode/schema_example.h"

#include "common/json/json_writer.h"
#include "protocol/decode/avro_internal.h"
#include "protocol/decode/json_schema_internal.h"
#include "protocol/decode/protobuf/proto_internal.h"

#define EXAMPLE_DEPTH_MAX  32
#define EXAMPLE_VALUES_MAX 5000
#define EXAMPLE_TEXT_MAX   1024
#define OPTIONAL_VALUES    500 /* after so many values, only required ones follow */

#define SOME_DATE          "2024-05-01"
#define SOME_TIME          SOME_DATE "T13:00:00"
#define SOME_UUID          "00000000-0000-4000-8000-000000000000"

struct example {
    struct buf *to;
    unsigned values;
    unsigned depth;
    const void *open[EXAMPLE_DEPTH_MAX]; /* the types around the current value */
};

/* Returns false at a bound. Otherwise the caller lowers the depth afterwards. */
static bool enter_example_type(struct example *it, const void *type)
{
    if (it->depth == EXAMPLE_DEPTH_MAX || it->values >= EXAMPLE_VALUES_MAX)
        return false;
    it->values++;
    it->open[it->depth++] = type;
    return true;
}

/* An optional value is left out inside its own type, which ends a recursion. */
static bool shows_optional(const struct example *it, const void *type)
{
    for (unsigned i = 0; i < it->depth; i++) {
        if (it->open[i] == type)
            return false;
    }
    return it->values < OPTIONAL_VALUES && it->depth < EXAMPLE_DEPTH_MAX / 2;
}

static void put_repeated_letter(struct buf *to, char letter, size_t count, const char *end)
{
    buf_put_u8(to, '"');
    for (size_t i = 0; i < count && i < EXAMPLE_TEXT_MAX; i++)
        buf_put_u8(to, (uint8_t)letter);
    buf_printf(to, "%s\"", end);
}

/* ---- Avro ---- */

static const char *const avro_logical_examples[] = {[AVRO_DECIMAL] = "0",
                                                    [AVRO_BIG_DECIMAL] = "0",
                                                    [AVRO_VARIABLE_DECIMAL] = "0",
                                                    [AVRO_UUID] = "\"" SOME_UUID "\"",
                                                    [AVRO_DURATION] =
                                                        "{\"months\":0,\"days\":0,\"milliseconds\":0}",
                                                    [AVRO_DATE] = "\"" SOME_DATE "\"",
                                                    [AVRO_TIME] = "\"13:00:00\"",
                                                    [AVRO_TIMESTAMP] = "\"" SOME_TIME "Z\"",
                                                    [AVRO_LOCAL_TIMESTAMP] = "\"" SOME_TIME "\""};

static const char *const avro_primitive_examples[] = {
    [AVRO_NULL] = "null", [AVRO_BOOLEAN] = "false", [AVRO_INT] = "0",      [AVRO_LONG] = "0",
    [AVRO_FLOAT] = "0.0", [AVRO_DOUBLE] = "0.0",    [AVRO_BYTES] = "\"\"", [AVRO_STRING] = "\"text\""};

static void put_avro_example(struct example *it, const struct avro_type *type, bool is_named);

static void put_avro_record_example(struct example *it, const struct avro_type *type, bool is_named)
{
    buf_put_u8(it->to, '{');
    if (is_named)
        json_put_text(it->to, AVRO_TYPE_MEMBER, type->name);
    for (size_t i = 0; i < type->count; i++) {
        json_put_name(it->to, type->members[i].name);
        put_avro_example(it, type->members[i].type, false);
    }
    buf_put_u8(it->to, '}');
}

static void put_avro_union_example(struct example *it, const struct avro_type *type)
{
    const struct avro_member *chosen = type->members;

    for (const struct avro_member *branch = chosen; branch < type->members + type->count; branch++) {
        bool is_shown = branch->type->kind != AVRO_NULL && shows_optional(it, branch->type);

        if (is_shown || branch->type->kind != AVRO_RECORD)
            chosen = branch;
        if (is_shown)
            break;
    }
    put_avro_example(it, chosen->type, !str_is_null(chosen->label));
}

static void put_avro_items_example(struct example *it, const struct avro_type *type)
{
    buf_put_u8(it->to, type->kind == AVRO_MAP ? '{' : '[');
    if (shows_optional(it, type->items)) {
        if (type->kind == AVRO_MAP)
            json_put_name(it->to, STR_LITERAL("key"));
        put_avro_example(it, type->items, false);
    }
    buf_put_u8(it->to, type->kind == AVRO_MAP ? '}' : ']');
}

static void put_avro_example(struct example *it, const struct avro_type *type, bool is_named)
{
    static const char *const base64_ends[] = {"", "AA==", "AAA="};
    bool has_no_value = (type->kind == AVRO_UNION || type->kind == AVRO_ENUM) && type->count == 0;

    if (has_no_value || !enter_example_type(it, type)) {
        buf_append_text(it->to, "null");
        return;
    }
    if (type->logical != AVRO_PLAIN)
        buf_append_text(it->to, avro_logical_examples[type->logical]);
    else if (type->kind <= AVRO_STRING)
        buf_append_text(it->to, avro_primitive_examples[type->kind]);
    else if (type->kind == AVRO_RECORD)
        put_avro_record_example(it, type, is_named);
    else if (type->kind == AVRO_ENUM)
        buf_append_str(it->to, type->members->label);
    else if (type->kind == AVRO_FIXED)
        put_repeated_letter(it->to, 'A', type->count / 3 * 4, base64_ends[type->count % 3]);
    else if (type->kind == AVRO_UNION)
        put_avro_union_example(it, type);
    else
        put_avro_items_example(it, type);
    it->depth--;
}

/* ---- Protobuf ---- */

static const char *const proto_form_examples[PROTO_AS_FIELD_MASK + 1] = {[PROTO_AS_TIMESTAMP] =
                                                                             "\"" SOME_TIME "Z\"",
                                                                         [PROTO_AS_DURATION] = "\"1s\"",
                                                                         [PROTO_AS_DECIMAL] = "0",
                                                                         [PROTO_AS_NULL] = "null",
                                                                         [PROTO_AS_ANY] = "{}",
                                                                         [PROTO_AS_FIELD_MASK] = "\"\""};

static void put_proto_type_example(struct example *it, const struct proto_node *type);

static void put_proto_value_example(struct example *it, const struct proto_node *field)
{
    it->values++;
    if (field->of != NULL)
        put_proto_type_example(it, field->of);
    else if (field->kind == PROTO_STRING || field->kind == PROTO_BYTES)
        buf_append_text(it->to, field->kind == PROTO_STRING ? "\"text\"" : "\"\"");
    else
        buf_append_text(it->to, field->kind == PROTO_BOOL ? "false" : "0");
}

static void put_proto_field_example(struct example *it, const struct proto_node *field)
{
    if (proto_is_map(field)) {
        buf_append_text(it->to, "{}");
        return;
    }
    buf_append_text(it->to, field->is_repeated ? "[" : "");
    put_proto_value_example(it, field);
    buf_append_text(it->to, field->is_repeated ? "]" : "");
}

static void put_proto_message_example(struct example *it, const struct proto_node *type)
{
    buf_put_u8(it->to, '{');
    for (uint32_t i = 0; i < type->field_count; i++) {
        const struct proto_node *field = type->fields[i];

        if (field->role != PROTO_IS_FIELD || field->kind == PROTO_UNRESOLVED ||
            (field->oneof != NULL && field->oneof->member_count > 1 &&
             field->oneof->number != field->number) ||
            !(field->is_required || shows_optional(it, field->of)))
            continue;
        json_put_name(it->to, field->name);
        put_proto_field_example(it, field);
    }
    buf_put_u8(it->to, '}');
}

static void put_proto_type_example(struct example *it, const struct proto_node *type)
{
    if (type == NULL || !enter_example_type(it, type)) {
        buf_append_text(it->to, "null");
        return;
    }
    if (proto_form_examples[type->form] != NULL)
        buf_append_text(it->to, proto_form_examples[type->form]);
    else if (type->role == PROTO_IS_ENUM && type->field_count > 0)
        buf_append_str(it->to, type->fields[0]->label);
    else if (type->form == PROTO_AS_ITS_FIELD && type->field_count > 0)
        put_proto_field_example(it, type->fields[0]);
    else
        put_proto_message_example(it, type);
    it->depth--;
}

/* ---- JSON Schema ---- */

static void put_json_example(struct example *it, const struct json_node *schema);

static void put_property_example(struct example *it, struct str name, const struct json_node *schema)
{
    json_put_name(it->to, name);
    put_json_example(it, schema);
}

static bool is_property_required(const struct json_node *schema, struct str name)
{
    FOR_EACH_JSON (required, keyword_of(schema, "required")) {
        if (str_equal(required->text, name))
            return true;
    }
    return false;
}

static void put_property_examples(struct example *it, const struct json_node *schema)
{
    FOR_EACH_JSON (part, keyword_of(schema, "allOf")) {
        if (!enter_example_type(it, referenced_or_own(part)))
            return;
        put_property_examples(it, referenced_or_own(part));
        it->depth--;
    }
    FOR_EACH_JSON (property, keyword_of(schema, "properties")) {
        if (it->values >= EXAMPLE_VALUES_MAX)
            return;
        if ((property->kind != 'f' && shows_optional(it, property) &&
             shows_optional(it, referenced_or_own(property))) ||
            is_property_required(schema, property->name))
            put_property_example(it, property->name, property);
        else
            it->values++;
    }
}

static void put_json_array_example(struct example *it, const struct json_node *schema)
{
    const struct json_node *rest;
    const struct json_node *position = json_schema_positions(schema, &rest);
    bool shows_one = rest != NULL && rest->kind != 'f' && json_schema_count(schema, "maxItems", 1) > 0 &&
                     shows_optional(it, rest) && shows_optional(it, referenced_or_own(rest));
    int64_t count = json_schema_count(schema, "minItems", shows_one);

    buf_put_u8(it->to, '[');
    for (int64_t i = 0; (i < count || position != NULL) && it->values++ < EXAMPLE_VALUES_MAX; i++) {
        buf_append_text(it->to, i == 0 ? "" : ",");
        put_json_example(it, position != NULL ? position : rest);
        position = position == NULL ? NULL : position->next;
    }
    buf_put_u8(it->to, ']');
}

static void put_json_string_example(struct buf *to, const struct json_node *schema)
{
    static const char *const formats[][2] = {{"date-time", SOME_TIME "Z"},
                                             {"date", SOME_DATE},
                                             {"uuid", SOME_UUID},
                                             {"email", "name@example.com"},
                                             {"uri", "https://example.com/"}};
    const struct json_node *format = json_tree_get(schema, "format");
    int64_t shortest = json_schema_count(schema, "minLength", 0);
    const char *text = "text";

    for (size_t i = 0; format != NULL && i < sizeof formats / sizeof formats[0]; i++) {
        if (str_equal_text(format->text, formats[i][0]))
            text = formats[i][1];
    }
    if ((int64_t)strlen(text) < shortest ||
        (int64_t)strlen(text) > json_schema_count(schema, "maxLength", INT64_MAX))
        put_repeated_letter(to, 'x', (size_t)shortest, "");
    else
        buf_printf(to, "\"%s\"", text);
}

/* Takes a plain number within the bounds, or else a bound. */
static void put_json_number_example(struct buf *to, const struct json_node *schema)
{
    static const char *const plain[] = {"0", "1", "-1", "0.5"};
    struct json_bound low = json_schema_bound(schema, -1), high = json_schema_bound(schema, 1);

    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++) {
        const struct json_node number = {.kind = '0', .text = str_of(plain[i])};
        const struct json_bound exactly = {&number, false};

        if (json_bound_contains(low, exactly, -1) && json_bound_contains(high, exactly, 1)) {
            buf_append_str(to, number.text);
            return;
        }
    }
    buf_append_str(to,
                   (high.value == NULL || (low.value != NULL && !low.is_exclusive) ? low : high).value->text);
}

static void put_typed_json_example(struct example *it, const struct json_node *schema)
{
    unsigned types = json_schema_types(schema);

    if ((types & JSON_TYPE_OBJECT) != 0) {
        buf_put_u8(it->to, '{');
        put_property_examples(it, schema);
        buf_put_u8(it->to, '}');
    } else if ((types & JSON_TYPE_ARRAY) != 0) {
        put_json_array_example(it, schema);
    } else if ((types & JSON_TYPE_STRING) != 0) {
        put_json_string_example(it->to, schema);
    } else if ((types & JSON_TYPE_NUMBER) != 0) {
        put_json_number_example(it->to, schema);
    } else {
        buf_append_text(it->to, (types & JSON_TYPE_BOOLEAN) != 0 ? "false" : "null");
    }
}

/* Returns a value that the schema itself names, or NULL. */
static const struct json_node *find_given_example(const struct json_node *schema)
{
    const struct json_node *given[] = {
        keyword_of(schema, "const"), json_tree_first(json_tree_get(schema, "examples")),
        json_tree_first(keyword_of(schema, "enum")), json_tree_get(schema, "default")};

    for (size_t i = 0; i < sizeof given / sizeof given[0]; i++) {
        if (given[i] != NULL && (i == 0 || given[i]->kind != 'n'))
            return given[i];
    }
    return NULL;
}

/* Returns the schema that stands for this one: its reference, or one of its alternatives. */
static const struct json_node *choose_example_schema(struct example *it, const struct json_node *schema)
{
    const struct json_node *all = keyword_of(schema, "allOf"), *one = keyword_of(schema, "oneOf");
    const struct json_node *chosen = referenced_or_own(schema);

    if (keyword_of(schema, "properties") != NULL)
        return schema;
    if (all != NULL && all->count == 1)
        return all->first;
    FOR_EACH_JSON (branch, one != NULL ? one : keyword_of(schema, "anyOf")) {
        bool is_null = json_schema_types(branch) == JSON_TYPE_NULL;

        if (it->values++ >= EXAMPLE_VALUES_MAX || (!is_null && shows_optional(it, referenced_or_own(branch))))
            return branch;
        if (is_null || chosen == schema)
            chosen = branch;
    }
    return chosen;
}

static void put_json_example(struct example *it, const struct json_node *schema)
{
    const struct json_node *given = find_given_example(schema);
    const struct json_node *chosen;

    if (schema == NULL || it->to->status != PST_OK || !enter_example_type(it, schema)) {
        buf_append_text(it->to, "null");
        return;
    }
    chosen = choose_example_schema(it, schema);
    if (given != NULL)
        json_tree_print(given, (struct json_style){0}, it->to);
    else if (chosen != schema)
        put_json_example(it, chosen);
    else
        put_typed_json_example(it, schema);
    it->depth--;
}

void schema_example(const struct parsed_schema *schema, struct buf *to)
{
    struct example it = {.to = to};

    if (schema->kind == SCHEMA_AVRO)
        put_avro_example(&it, schema->avro->root, false);
    else if (schema->kind == SCHEMA_PROTOBUF)
        put_proto_type_example(&it, proto_first_message(schema->proto));
    else
        put_json_example(&it, schema->json->root);
}
