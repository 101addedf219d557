/* Builds a Protobuf schema from its files, and resolves the names of its types. */
#include "broker/decode/proto_internal.h"

#include "broker/decode/emit.h"
#include "common/base64.h"
#include "common/hashmap.h"
#include "common/varint.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define PROTO_NAME_BYTES_MAX 512u
#define SCOPES_MAX           (PROTO_NESTING_MAX + 16) /* nested messages, and the parts of a package's name */

/* Registries do not store these imports. */
static const char google_protobuf_file[] =
    "syntax='proto3'; package google.protobuf;"
    "message Timestamp {int64 seconds=1; int32 nanos=2;} message Duration {int64 seconds=1; int32 nanos=2;}"
    "message Any {string type_url=1; bytes value=2;} message Empty {}"
    "message FieldMask {repeated string paths=1;}"
    "message DoubleValue {double value=1;} message FloatValue {float value=1;}"
    "message Int64Value {int64 value=1;} message UInt64Value {uint64 value=1;}"
    "message Int32Value {int32 value=1;} message UInt32Value {uint32 value=1;}"
    "message BoolValue {bool value=1;} message StringValue {string value=1;}"
    "message BytesValue {bytes value=1;}"
    "message Struct {map<string,Value> fields=1;} message ListValue {repeated Value values=1;}"
    "enum NullValue {NULL_VALUE=0;}"
    "message Value {oneof kind {NullValue null_value=1; double number_value=2; string string_value=3;"
    "bool bool_value=4; Struct struct_value=5; ListValue list_value=6;}}";
static const char google_type_file[] =
    "syntax='proto3'; package google.type;"
    "message Date {int32 year=1; int32 month=2; int32 day=3;}"
    "message TimeOfDay {int32 hours=1; int32 minutes=2; int32 seconds=3; int32 nanos=4;}"
    "message Money {string currency_code=1; int64 units=2; int32 nanos=3;}"
    "message LatLng {double latitude=1; double longitude=2;} message Decimal {string value=1;}"
    "message Interval {google.protobuf.Timestamp start_time=1; google.protobuf.Timestamp end_time=2;}";
static const char confluent_type_file[] =
    "syntax='proto3'; package confluent.type;"
    "message Decimal {bytes value=1; uint32 precision=2; int32 scale=3;}";
static const char *const built_in_files[] = {google_protobuf_file, google_type_file, confluent_type_file};

static const struct {
    const char *name;
    enum proto_form form;
} special_forms[] = {
    {"google.protobuf.Timestamp", PROTO_AS_TIMESTAMP},   {"google.protobuf.Duration", PROTO_AS_DURATION},
    {"google.protobuf.DoubleValue", PROTO_AS_ITS_FIELD}, {"google.protobuf.FloatValue", PROTO_AS_ITS_FIELD},
    {"google.protobuf.Int64Value", PROTO_AS_ITS_FIELD},  {"google.protobuf.UInt64Value", PROTO_AS_ITS_FIELD},
    {"google.protobuf.Int32Value", PROTO_AS_ITS_FIELD},  {"google.protobuf.UInt32Value", PROTO_AS_ITS_FIELD},
    {"google.protobuf.BoolValue", PROTO_AS_ITS_FIELD},   {"google.protobuf.StringValue", PROTO_AS_ITS_FIELD},
    {"google.protobuf.BytesValue", PROTO_AS_ITS_FIELD},  {"google.protobuf.Struct", PROTO_AS_ITS_FIELD},
    {"google.protobuf.ListValue", PROTO_AS_ITS_FIELD},   {"google.protobuf.Value", PROTO_AS_ITS_FIELD},
    {"google.protobuf.NullValue", PROTO_AS_NULL},        {"confluent.type.Decimal", PROTO_AS_DECIMAL},
};

/* ---- building ---- */

bool proto_refuse(struct proto_builder *builder, const char *format, ...)
{
    char text[160];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (!builder->failed)
        buf_append_text(builder->reason, text);
    builder->failed = true;
    return false;
}

static void *proto_alloc(struct proto_builder *builder, size_t count, size_t element_bytes)
{
    void *memory = arena_array(builder->arena, count, element_bytes);

    if (memory == NULL)
        proto_refuse(builder, "it is too large");
    return memory;
}

static bool keep_proto_text(struct proto_builder *builder, struct str text, struct str *ret)
{
    char *copy;

    if (text.length > PROTO_NAME_BYTES_MAX || builder->scratch.status != PST_OK)
        return proto_refuse(builder, "a name is too long");
    copy = proto_alloc(builder, text.length, 1);
    if (copy != NULL && text.length > 0)
        memcpy(copy, text.at, text.length);
    *ret = str_of_bytes(copy, text.length);
    return copy != NULL;
}

/* Returns a view of the scratch buffer. */
static struct str scoped_name(struct proto_builder *builder, struct str scope, struct str name)
{
    buf_reset(&builder->scratch);
    buf_append_str(&builder->scratch, scope);
    if (scope.length > 0)
        buf_put_u8(&builder->scratch, '.');
    buf_append_str(&builder->scratch, name);
    return buf_view(&builder->scratch);
}

struct proto_type *proto_add_file(struct proto_builder *builder, struct str package)
{
    struct proto_type *file = proto_alloc(builder, 1, sizeof *file);

    return file != NULL && keep_proto_text(builder, package, &file->name) ? file : NULL;
}

/* The array doubles whenever its length is a power of two. */
static bool count_nested_message(struct proto_builder *builder, struct proto_type *parent,
                                 struct proto_type *message)
{
    size_t count = parent->message_count;

    if ((count & (count - 1)) == 0) {
        struct proto_type **larger = proto_alloc(builder, count == 0 ? 1 : 2 * count, sizeof *larger);

        if (larger == NULL)
            return false;
        for (size_t i = 0; i < count; i++)
            larger[i] = parent->messages[i];
        parent->messages = larger;
    }
    parent->messages[parent->message_count++] = message;
    return true;
}

struct proto_type *proto_add_type(struct proto_builder *builder, struct proto_type *parent, struct str name,
                                  bool is_counted)
{
    struct proto_type *type = proto_alloc(builder, 1, sizeof *type);

    if (type == NULL || !keep_proto_text(builder, scoped_name(builder, parent->name, name), &type->name) ||
        (is_counted && !count_nested_message(builder, parent, type)))
        return NULL;
    if (hashmap_put(builder->types, type->name, type) != PST_OK) {
        proto_refuse(builder, "out of memory");
        return NULL;
    }
    type->next = builder->all;
    builder->all = type;
    return type;
}

struct proto_field *proto_add_field(struct proto_builder *builder, struct proto_type *type, struct str name,
                                    const struct proto_field *field)
{
    struct proto_field *added = proto_alloc(builder, 1, sizeof *added);

    if (added == NULL)
        return NULL;
    *added = *field;
    buf_reset(&builder->scratch);
    emit_text(&builder->scratch, name);
    if (!keep_proto_text(builder, buf_view(&builder->scratch), &added->label) ||
        !keep_proto_text(builder, field->type_name, &added->type_name))
        return NULL;
    if (!type->is_enum && (field->number < 1 || field->number > PROTO_NUMBER_MAX)) {
        proto_refuse(builder, "the field %.*s has an invalid number", STR_FORMAT(added->label));
        return NULL;
    }
    if (field->oneof > type->oneof_count)
        type->oneof_count = field->oneof;
    added->order = type->field_count++;
    added->next = type->fields;
    type->fields = added;
    return added;
}

/* ---- linking ---- */

/* Looks in the innermost scope first. Returns NULL if an import is missing. */
static const struct proto_type *resolve_proto_name(struct proto_builder *builder, struct str scope,
                                                   struct str name)
{
    const struct proto_type *found = NULL;

    if (name.at[0] == '.')
        return hashmap_get(builder->types, str_of_bytes(name.at + 1, name.length - 1));
    for (unsigned i = 0; found == NULL && scope.length > 0 && i < SCOPES_MAX; i++) {
        const char *dot = memrchr(scope.at, '.', scope.length);

        found = hashmap_get(builder->types, scoped_name(builder, scope, name));
        scope.length = dot == NULL ? 0 : (size_t)(dot - scope.at);
    }
    return found != NULL ? found : hashmap_get(builder->types, name);
}

static void link_proto_field(struct proto_builder *builder, const struct proto_type *type,
                             struct proto_field *field)
{
    if (field->type_name.length > 0)
        field->of = resolve_proto_name(builder, type->name, field->type_name);
    if (field->of != NULL)
        field->kind = field->of->is_enum ? PROTO_ENUM : PROTO_MESSAGE;
    else if (field->kind == PROTO_MESSAGE || field->kind == PROTO_GROUP)
        field->kind = PROTO_UNRESOLVED;
    if (field->kind == PROTO_MESSAGE || field->kind == PROTO_UNRESOLVED || field->oneof != 0)
        field->has_presence = true;
}

static int compare_proto_fields(const void *left, const void *right)
{
    const struct proto_field *a = left, *b = right;

    if (a->number != b->number)
        return a->number < b->number ? -1 : 1;
    return a->order < b->order ? -1 : a->order > b->order;
}

static bool is_valid_map_entry(const struct proto_type *type)
{
    const struct proto_field *key = type->fields;

    return type->field_count == 2 && !key[0].is_repeated && !key[1].is_repeated && key->of == NULL &&
           key->kind > PROTO_FLOAT && key->kind != PROTO_BYTES;
}

static bool link_proto_type(struct proto_builder *builder, struct proto_type *type)
{
    struct proto_field *sorted = proto_alloc(builder, type->field_count, sizeof *sorted);

    if (sorted == NULL)
        return false;
    for (const struct proto_field *field = type->fields; field != NULL; field = field->next) {
        sorted[field->order] = *field;
        if (!type->is_enum)
            link_proto_field(builder, type, &sorted[field->order]);
    }
    qsort(sorted, type->field_count, sizeof *sorted, compare_proto_fields);
    type->fields = sorted;
    if (type->form == PROTO_AS_MAP_ENTRY && !is_valid_map_entry(type))
        type->form = PROTO_AS_OBJECT;
    for (size_t i = 0; i < sizeof special_forms / sizeof special_forms[0]; i++) {
        if (str_equal_text(type->name, special_forms[i].name))
            type->form = special_forms[i].form;
    }
    return true;
}

/* Call after all types are linked. */
static void mark_map_entries(struct proto_builder *builder, const struct proto_type *type)
{
    for (const struct proto_field *field = type->fields; field < type->fields + type->field_count; field++) {
        struct proto_type *entry = field->may_be_map && field->kind == PROTO_MESSAGE
                                       ? hashmap_get(builder->types, field->of->name)
                                       : NULL;

        if (entry != NULL && is_valid_map_entry(entry) && str_equal_text(entry->fields[0].label, "\"key\"") &&
            str_equal_text(entry->fields[1].label, "\"value\""))
            entry->form = PROTO_AS_MAP_ENTRY;
    }
}

/* ---- parsing ---- */

/* Text that declares anything has spaces, so it is never base64. */
static struct proto_type *read_proto_file(struct proto_builder *builder, struct str text)
{
    char *copy = str_dup(text);
    struct proto_type *file = NULL;
    size_t length;

    if (copy == NULL)
        proto_refuse(builder, "out of memory");
    else if (base64_decode(copy, text.length, &length))
        file = proto_read_descriptor(builder, str_of_bytes(copy, length));
    else
        file = proto_read_text(builder, text);
    free(copy);
    return file;
}

const struct proto_schema *proto_parse(const struct str *files, size_t count, struct arena *arena,
                                       struct buf *reason)
{
    struct proto_builder builder = {.arena = arena, .types = hashmap_new(), .reason = reason};
    struct proto_schema *schema = proto_alloc(&builder, 1, sizeof *schema);

    if (builder.types == NULL) {
        proto_refuse(&builder, "out of memory");
        return NULL;
    }
    buf_init(&builder.scratch, 8 * PROTO_NAME_BYTES_MAX);
    for (size_t i = 0; !builder.failed && i < sizeof built_in_files / sizeof built_in_files[0]; i++)
        proto_read_text(&builder, str_of(built_in_files[i]));
    for (size_t i = 0; !builder.failed && i < count; i++)
        schema->file = read_proto_file(&builder, files[i]);
    for (struct proto_type *type = builder.all; !builder.failed && type != NULL; type = type->next)
        link_proto_type(&builder, type);
    for (const struct proto_type *type = builder.all; !builder.failed && type != NULL; type = type->next)
        mark_map_entries(&builder, type);
    buf_free(&builder.scratch);
    hashmap_free(builder.types);
    return builder.failed ? NULL : schema;
}

static bool take_message_index(struct str *bytes, int64_t *ret)
{
    const uint8_t *at = (const uint8_t *)bytes->at;
    uint64_t value = 0;
    size_t used = uvarint_load(at, at + bytes->length, VARINT32_BYTES_MAX, &value);

    *bytes = str_of_bytes(at + used, bytes->length - used);
    *ret = zigzag_decode(value);
    return used > 0 && *ret >= 0;
}

/* A count of 0 is short for the first message. */
const struct proto_type *proto_take_indexes(const struct proto_schema *schema, struct str *bytes)
{
    const struct proto_type *type = schema->file;
    int64_t count, index = 0;

    if (!take_message_index(bytes, &count))
        return NULL;
    do {
        if ((count > 0 && !take_message_index(bytes, &index)) || (uint64_t)index >= type->message_count)
            return NULL;
        type = type->messages[index];
    } while (--count > 0);
    return type;
}

struct str proto_name(const struct proto_type *message)
{
    return message->name;
}
