/* Parses Avro schemas. Defaults, aliases and docs are ignored, because data is read with its writer's
 * schema. */
#include "broker/decode/avro_internal.h"

#include "broker/decode/emit.h"
#include "broker/decode/json_scan.h"
#include "common/hashmap.h"

#define AVRO_NAME_BYTES_MAX 512u

enum {
    OF_TYPE,
    OF_NAME,
    OF_NAMESPACE,
    OF_FIELDS,
    OF_SYMBOLS,
    OF_ITEMS,
    OF_VALUES,
    OF_SIZE,
    OF_LOGICAL,
    OF_PRECISION,
    OF_SCALE,
    OF_COUNT
};

static const char *const attribute_names[OF_COUNT] = {"type",        "name",      "namespace", "fields",
                                                      "symbols",     "items",     "values",    "size",
                                                      "logicalType", "precision", "scale"};
static const char *const kind_names[] = {"null",   "boolean", "int",  "long",  "float", "double", "bytes",
                                         "string", "record",  "enum", "fixed", "array", "map"};

static const struct {
    const char *name;
    enum avro_kind kind;
    size_t size; /* of a fixed; 0: any */
    enum avro_logical logical;
    unsigned decimals;
} logical_types[] = {
    {"decimal", AVRO_BYTES, 0, AVRO_DECIMAL, 0},
    {"decimal", AVRO_FIXED, 0, AVRO_DECIMAL, 0},
    {"big-decimal", AVRO_BYTES, 0, AVRO_BIG_DECIMAL, 0},
    {"uuid", AVRO_FIXED, 16, AVRO_UUID, 0},
    {"duration", AVRO_FIXED, 12, AVRO_DURATION, 0},
    {"date", AVRO_INT, 0, AVRO_DATE, 0},
    {"time-millis", AVRO_INT, 0, AVRO_TIME, 3},
    {"time-micros", AVRO_LONG, 0, AVRO_TIME, 6},
    {"timestamp-millis", AVRO_LONG, 0, AVRO_TIMESTAMP, 3},
    {"timestamp-micros", AVRO_LONG, 0, AVRO_TIMESTAMP, 6},
    {"timestamp-nanos", AVRO_LONG, 0, AVRO_TIMESTAMP, 9},
    {"local-timestamp-millis", AVRO_LONG, 0, AVRO_LOCAL_TIMESTAMP, 3},
    {"local-timestamp-micros", AVRO_LONG, 0, AVRO_LOCAL_TIMESTAMP, 6},
    {"local-timestamp-nanos", AVRO_LONG, 0, AVRO_LOCAL_TIMESTAMP, 9},
};

struct avro_parser {
    struct arena *arena;
    struct hashmap *named; /* struct avro_type by full name */
    struct buf words;
    bool has_base64;
    struct buf *reason;
};

/* The functions that return a pointer or a bool return NULL or false after appending the reason. */

static void *refuse_avro(struct avro_parser *parser, const char *problem, struct str name)
{
    buf_append_text(parser->reason, problem);
    if (name.length > 0 && name.length <= AVRO_NAME_BYTES_MAX)
        buf_printf(parser->reason, ": %.*s", STR_FORMAT(name));
    return NULL;
}

static void *avro_alloc(struct avro_parser *parser, size_t count, size_t element_bytes)
{
    void *memory = arena_array(parser->arena, count, element_bytes);

    return memory != NULL ? memory : refuse_avro(parser, "it is too large", str_null());
}

static bool read_avro_name(struct avro_parser *parser, struct str json, struct str *ret)
{
    *ret = json_unquote(json, parser->arena);
    if (ret->length > 0 && ret->length <= AVRO_NAME_BYTES_MAX)
        return true;
    refuse_avro(parser, "a name or a type is missing or too long", str_null());
    return false;
}

/* Returns a copy in the arena, or a null string. */
static struct str full_avro_name(struct avro_parser *parser, struct str space, struct str name)
{
    size_t before = space.length == 0 || memchr(name.at, '.', name.length) != NULL ? 0 : space.length + 1;
    char *text = avro_alloc(parser, before + name.length, 1);

    if (text == NULL)
        return str_null();
    if (before > 0) {
        memcpy(text, space.at, space.length);
        text[space.length] = '.';
    }
    memcpy(text + before, name.at, name.length);
    return str_of_bytes(text, before + name.length);
}

static struct str namespace_of(struct str full_name)
{
    const char *dot = memrchr(full_name.at, '.', full_name.length);

    return str_of_bytes(full_name.at, dot == NULL ? 0 : (size_t)(dot - full_name.at));
}

static const struct avro_type *find_named_avro(struct avro_parser *parser, struct str space, struct str name)
{
    struct str full = full_avro_name(parser, space, name);
    const struct avro_type *type;

    if (str_is_null(full))
        return NULL;
    type = hashmap_get(parser->named, full);
    if (type == NULL)
        type = hashmap_get(parser->named, name);
    return type != NULL ? type : refuse_avro(parser, "a type is not defined", name);
}

static bool define_named_avro(struct avro_parser *parser, struct avro_type *type, struct str space,
                              const struct str *attributes)
{
    struct str name;

    if (json_kind(attributes[OF_NAMESPACE]) == '"')
        space = json_unquote(attributes[OF_NAMESPACE], parser->arena);
    if (!read_avro_name(parser, attributes[OF_NAME], &name))
        return false;
    type->name = full_avro_name(parser, space, name);
    if (str_is_null(type->name))
        return false;
    if (type->name.length <= AVRO_NAME_BYTES_MAX && hashmap_put(parser->named, type->name, type) == PST_OK)
        return true;
    refuse_avro(parser, "a name is too long", name);
    return false;
}

static bool label_avro_member(struct avro_parser *parser, struct avro_member *member, struct str json,
                              bool is_field)
{
    size_t from = parser->words.length;
    struct str name;
    char *copy;

    if (!read_avro_name(parser, json, &name))
        return false;
    emit_text(&parser->words, name);
    if (is_field)
        emit_char(&parser->words, ':');
    member->label.length = parser->words.length - from;
    copy = avro_alloc(parser, member->label.length + name.length, 1);
    if (copy == NULL)
        return false;
    member->label.at = memcpy(copy, parser->words.at + from, member->label.length);
    member->name = str_of_bytes(memcpy(copy + member->label.length, name.at, name.length), name.length);
    return true;
}

static const struct avro_type *parse_avro_type(struct avro_parser *parser, struct str json, struct str space);

static bool parse_avro_members(struct avro_parser *parser, struct avro_type *type, struct str list,
                               struct str space)
{
    struct str item, field[OF_NAME + 1] = {{0}};
    struct avro_member *member;

    if (json_kind(list) != '[') {
        refuse_avro(parser, "the fields or symbols of a type are missing", type->name);
        return false;
    }
    for (struct str rest = list; json_next_item(&rest, NULL, &item);)
        type->count++;
    member = type->members = avro_alloc(parser, type->count, sizeof *member);
    if (member == NULL)
        return false;
    for (; json_next_item(&list, NULL, &item); member++) {
        if (type->kind == AVRO_RECORD) {
            json_find_members(item, attribute_names, OF_NAME + 1, field);
            item = field[OF_TYPE];
        }
        if (type->kind != AVRO_UNION &&
            !label_avro_member(parser, member, type->kind == AVRO_RECORD ? field[OF_NAME] : item,
                               type->kind == AVRO_RECORD))
            return false;
        if (type->kind != AVRO_ENUM && (member->type = parse_avro_type(parser, item, space)) == NULL)
            return false;
    }
    return true;
}

/* As the specification demands, an unknown or invalid logical type is ignored. */
static void read_logical_type(struct avro_parser *parser, struct avro_type *type,
                              const struct str *attributes)
{
    struct str name = json_unquote(attributes[OF_LOGICAL], parser->arena);
    int64_t precision = 0, scale = 0;

    for (size_t i = 0; i < sizeof logical_types / sizeof logical_types[0]; i++) {
        if (logical_types[i].kind == type->kind && str_equal_text(name, logical_types[i].name) &&
            (logical_types[i].size == 0 || logical_types[i].size == type->count)) {
            type->logical = logical_types[i].logical;
            type->decimals = logical_types[i].decimals;
        }
    }
    if (type->logical != AVRO_DECIMAL)
        return;
    if (!str_is_null(attributes[OF_PRECISION]))
        str_parse_i64(attributes[OF_PRECISION], &precision);
    if (!str_is_null(attributes[OF_SCALE]))
        str_parse_i64(attributes[OF_SCALE], &scale);
    if (precision > 0 && scale >= 0 && scale <= precision && scale <= DECIMAL_SCALE_MAX)
        type->decimals = (unsigned)scale;
    else
        type->logical = AVRO_PLAIN;
}

static bool parse_avro_attributes(struct avro_parser *parser, struct avro_type *type, struct str space,
                                  const struct str *attributes)
{
    int64_t size;

    if (type->kind == AVRO_ARRAY || type->kind == AVRO_MAP) {
        type->items =
            parse_avro_type(parser, attributes[type->kind == AVRO_MAP ? OF_VALUES : OF_ITEMS], space);
        return type->items != NULL;
    }
    if (type->kind >= AVRO_RECORD && !define_named_avro(parser, type, space, attributes))
        return false;
    if (type->kind == AVRO_RECORD || type->kind == AVRO_ENUM)
        return parse_avro_members(parser, type, attributes[type->kind == AVRO_ENUM ? OF_SYMBOLS : OF_FIELDS],
                                  namespace_of(type->name));
    if (type->kind == AVRO_FIXED) {
        if (str_is_null(attributes[OF_SIZE]) || !str_parse_i64(attributes[OF_SIZE], &size) || size < 0 ||
            size > INT32_MAX) {
            refuse_avro(parser, "a fixed has no valid size", type->name);
            return false;
        }
        type->count = (size_t)size;
    }
    read_logical_type(parser, type, attributes);
    if ((type->kind == AVRO_BYTES || type->kind == AVRO_FIXED) && type->logical == AVRO_PLAIN)
        parser->has_base64 = true;
    return true;
}

/* The recursion is as deep as the JSON, which json_checked has limited. */
static const struct avro_type *parse_avro_type(struct avro_parser *parser, struct str json, struct str space)
{
    struct str attributes[OF_COUNT] = {[OF_TYPE] = json}, name;
    size_t kinds = json_kind(json) == '{' ? AVRO_MAP + 1 : AVRO_STRING + 1;
    enum avro_kind kind = AVRO_UNION;
    struct avro_type *type;

    if (json_kind(json) == '{') {
        json_find_members(json, attribute_names, OF_COUNT, attributes);
        if (json_kind(attributes[OF_TYPE]) != '"')
            return parse_avro_type(parser, attributes[OF_TYPE], space);
    }
    if (json_kind(json) != '[') {
        if (!read_avro_name(parser, attributes[OF_TYPE], &name))
            return NULL;
        if (json_kind(json) == '{' && str_equal_text(name, "error"))
            name = STR_LITERAL("record");
        for (kind = AVRO_NULL; kind < kinds && !str_equal_text(name, kind_names[kind]);)
            kind++;
        if (kind == kinds)
            return find_named_avro(parser, space, name);
    }
    type = avro_alloc(parser, 1, sizeof *type);
    if (type == NULL)
        return NULL;
    type->kind = kind;
    if (kind == AVRO_UNION)
        return parse_avro_members(parser, type, json, space) ? type : NULL;
    return parse_avro_attributes(parser, type, space, attributes) ? type : NULL;
}

static const struct avro_schema *parse_avro_texts(struct avro_parser *parser, const struct str *texts,
                                                  size_t count)
{
    struct avro_schema *schema = avro_alloc(parser, 1, sizeof *schema);

    if (schema == NULL)
        return NULL;
    buf_append_text(&parser->words, "true\"false\"null\"NaN\"-Infinity\"months\"days\"milliseconds\"");
    for (size_t i = 0; i < count && parser->words.status == PST_OK; i++) {
        struct str json = json_checked(texts[i]);

        if (str_is_null(json))
            return refuse_avro(parser, "it is not JSON, or is nested too deeply", str_null());
        schema->root = parse_avro_type(parser, json, STR_LITERAL(""));
        if (schema->root == NULL)
            return NULL;
    }
    schema->has_base64 = parser->has_base64;
    schema->words =
        str_of_bytes(arena_str_dup(parser->arena, buf_view(&parser->words)), parser->words.length);
    if (parser->words.status != PST_OK || str_is_null(schema->words))
        return refuse_avro(parser, "it is too large", str_null());
    return schema;
}

const struct avro_schema *avro_parse(const struct str *texts, size_t count, struct arena *arena,
                                     struct buf *reason)
{
    struct avro_parser parser = {.arena = arena, .named = hashmap_new(), .reason = reason};
    const struct avro_schema *schema;

    if (parser.named == NULL)
        return refuse_avro(&parser, "out of memory", str_null());
    buf_init(&parser.words, DECODE_BYTES_MAX);
    schema = parse_avro_texts(&parser, texts, count);
    buf_free(&parser.words);
    hashmap_free(parser.named);
    return schema;
}

struct str avro_name(const struct avro_schema *schema)
{
    return schema->root->name;
}

static bool consists_of(struct str text, const char *characters)
{
    for (size_t i = 0; i < text.length; i++) {
        if (memchr(characters, text.at[i], strlen(characters)) == NULL)
            return false;
    }
    return true;
}

static bool has_any_of(struct str text, const char *characters)
{
    while (*characters != '\0' && memchr(text.at, *characters, text.length) == NULL)
        characters++;
    return *characters != '\0';
}

/* Text without quotes lies either inside one JSON string or between two strings. */
bool avro_is_only_in_strings(const struct avro_schema *schema, struct str text)
{
    /* the bytes are those of U+FFFD, which stands for invalid UTF-8 */
    if (has_any_of(text, "\"\\\xef") || consists_of(str_of_bytes(text.at, text.length > 0), "\xbf\xbd") ||
        memmem(schema->words.at, schema->words.length, text.at, text.length) != NULL ||
        (has_any_of(text, "{}[],:") && consists_of(text, "0123456789+-.{}[],:aeflnrstu")))
        return false;
    if (consists_of(text, "0123456789+-.:TZabcdef"))
        return false;
    return !schema->has_base64 ||
           !consists_of(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=");
}
