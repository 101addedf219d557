/* Writes a file as a FileDescriptorProto. As in generated code, a field has a json_name only if it
 * sets one. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/hashmap.h"

typedef void (*describe_fn)(const struct proto_node *node, struct buf *to);

/* Returns the next option that is not written yet. */
static const struct proto_option *write_one_option(const struct proto_option *option, struct buf *to)
{
    const struct proto_node *field = option->field;
    enum proto_wire wire = proto_wire_of(field->kind);
    struct proto_opened opened;

    if (field->is_packed) {
        opened = proto_open_field(to, field->number, false);
        for (; option != NULL && option->field == field; option = option->next)
            proto_put_number(to, wire, option->value);
        proto_close_field(to, opened);
        return option;
    }
    if (field->kind == PROTO_MESSAGE) {
        opened = proto_open_field(to, field->number, field->is_delimited);
        proto_write_options(option->members, to);
        proto_close_field(to, opened);
    } else if (wire == WIRE_SIZED) {
        proto_put_bytes(to, field->number, option->text);
    } else {
        proto_put_tag(to, field->number, wire);
        proto_put_number(to, wire, option->value);
    }
    return option->next;
}

void proto_write_options(const struct proto_option *list, struct buf *to)
{
    while (list != NULL && list->field != NULL)
        list = write_one_option(list, to);
}

/* The key and the value of a map get the map's features. */
static void describe_proto_options(const struct proto_node *node, int32_t number, struct buf *to)
{
    const struct proto_node *map =
        node->role == PROTO_IS_FIELD && node->parent->is_implied ? node->parent->owner : NULL;
    const struct proto_option *copied =
        map == NULL ? NULL : proto_find_option(map->options, FIELD_OPTION_FEATURES);
    struct proto_opened opened;

    if (node->options == NULL && copied == NULL)
        return;
    opened = proto_open_field(to, number, false);
    proto_write_options(node->options, to);
    if (copied != NULL)
        write_one_option(copied, to);
    proto_close_field(to, opened);
}

static void describe_children(const struct proto_node *node, enum proto_role role, int32_t number,
                              describe_fn describe, struct buf *to)
{
    PROTO_FOR_EACH (child, node, role) {
        struct proto_opened opened = proto_open_field(to, number, false);

        describe(child, to);
        proto_close_field(to, opened);
    }
}

static void describe_type_name(int32_t number, const struct proto_node *type, struct str written,
                               struct buf *to)
{
    struct proto_opened opened = proto_open_field(to, number, false);

    if (type != NULL)
        buf_put_u8(to, '.');
    buf_append_str(to, type != NULL ? type->full_name : written);
    proto_close_field(to, opened);
}

static void describe_field_default(const struct proto_node *field, struct buf *to)
{
    struct proto_opened opened = proto_open_field(to, OF_FIELD_DEFAULT, false);

    if (field->kind == PROTO_STRING)
        buf_append_str(to, field->default_value->text);
    else if (field->kind == PROTO_BYTES)
        proto_escape(field->default_value->text, false, to);
    else
        proto_print_literal(field->default_value, true, to);
    proto_close_field(to, opened);
}

static bool is_proto3_optional(const struct proto_node *field)
{
    return field->modifier == PROTO_OPTIONAL && field->file->edition == EDITION_PROTO3 &&
           field->oneof == NULL;
}

static void describe_proto_field(const struct proto_node *field, struct buf *to)
{
    proto_put_bytes(to, OF_ANY_NAME, field->name);
    if (field->role == PROTO_IS_EXTENSION)
        describe_type_name(OF_FIELD_EXTENDEE, field->target, field->target_name, to);
    proto_put_varint(to, OF_FIELD_NUMBER, field->number);
    proto_put_varint(to, OF_FIELD_LABEL, field->modifier == PROTO_PLAIN ? PROTO_OPTIONAL : field->modifier);
    if (field->kind != PROTO_UNRESOLVED)
        proto_put_varint(to, OF_FIELD_TYPE, proto_is_group(field) ? PROTO_GROUP : field->kind);
    if (field->type_name.length > 0)
        describe_type_name(OF_FIELD_TYPE_NAME, field->of, field->type_name, to);
    if (field->default_value != NULL)
        describe_field_default(field, to);
    describe_proto_options(field, OF_FIELD_OPTIONS, to);
    if (field->oneof != NULL)
        proto_put_varint(to, OF_FIELD_ONEOF, field->oneof->oneof_index);
    if (field->has_own_json_name)
        proto_put_bytes(to, OF_FIELD_JSON_NAME, field->json_name);
    if (is_proto3_optional(field))
        proto_put_varint(to, OF_FIELD_PROTO3_OPTIONAL, true);
}

/* Each optional field of proto3 gets a oneof of its own, after the declared ones. Returns whether any did. */
static bool describe_message_fields(const struct proto_node *message, struct buf *to)
{
    uint32_t next_oneof = message->oneof_count;

    PROTO_FOR_EACH (field, message, PROTO_IS_FIELD) {
        struct proto_opened opened = proto_open_field(to, OF_MESSAGE_FIELD, false);

        describe_proto_field(field, to);
        if (is_proto3_optional(field))
            proto_put_varint(to, OF_FIELD_ONEOF, next_oneof++);
        proto_close_field(to, opened);
    }
    return next_oneof > message->oneof_count;
}

/* The oneof of the field "a" is "_a", after as many X as make it unique. */
static bool describe_synthetic_oneof(struct proto_node *field, struct hashmap *taken, struct buf *to)
{
    struct proto_opened opened = proto_open_field(to, OF_MESSAGE_ONEOF, false);
    char text[PROTO_NAME_BYTES_MAX + 16];
    size_t first = sizeof text - field->name.length;
    struct str name;

    memcpy(text + first, field->name.at, field->name.length);
    if (field->name.at[0] != '_')
        text[--first] = '_';
    while (first > 0 && hashmap_get(taken, str_of_bytes(text + first, sizeof text - first)) != NULL)
        text[--first] = 'X';
    name = str_of_bytes(text + first, sizeof text - first);
    proto_put_bytes(to, OF_ANY_NAME, name);
    proto_close_field(to, opened);
    return hashmap_put(taken, name, field) == PST_OK;
}

static void describe_synthetic_oneofs(const struct proto_node *message, struct buf *to)
{
    struct hashmap *taken = hashmap_new();
    bool has_memory = taken != NULL;

    for (struct proto_node *child = message->first; has_memory && child != NULL; child = child->next) {
        if (child->role != PROTO_IS_RESERVED_NAME)
            has_memory = hashmap_put(taken, child->name, child) == PST_OK;
    }
    PROTO_FOR_EACH (field, message, PROTO_IS_FIELD) {
        if (has_memory && is_proto3_optional(field))
            has_memory = describe_synthetic_oneof(field, taken, to);
    }
    if (!has_memory)
        to->status = PST_NOMEM;
    hashmap_free(taken);
}

static void describe_proto_oneof(const struct proto_node *oneof, struct buf *to)
{
    proto_put_bytes(to, OF_ANY_NAME, oneof->name);
    describe_proto_options(oneof, OF_ONEOF_OPTIONS, to);
}

static void describe_proto_range(const struct proto_node *range, struct buf *to)
{
    proto_put_varint(to, OF_RANGE_START, range->number);
    proto_put_varint(to, OF_RANGE_END, (int64_t)range->last_number + (range->parent->role != PROTO_IS_ENUM));
    describe_proto_options(range, OF_RANGE_OPTIONS, to);
}

static void describe_reserved_name(const struct proto_node *reserved, struct buf *to)
{
    buf_append_str(to, reserved->name);
}

static void describe_visibility(const struct proto_node *type, int32_t number, struct buf *to)
{
    if (type->modifier != PROTO_PLAIN)
        proto_put_varint(to, number, type->modifier == PROTO_LOCAL ? VISIBILITY_LOCAL : VISIBILITY_EXPORT);
}

static void describe_enum_value(const struct proto_node *value, struct buf *to)
{
    proto_put_bytes(to, OF_ANY_NAME, value->name);
    proto_put_varint(to, OF_VALUE_NUMBER, value->number);
    describe_proto_options(value, OF_VALUE_OPTIONS, to);
}

static void describe_proto_enum(const struct proto_node *type, struct buf *to)
{
    proto_put_bytes(to, OF_ANY_NAME, type->name);
    describe_children(type, PROTO_IS_VALUE, OF_ENUM_VALUE, describe_enum_value, to);
    describe_proto_options(type, OF_ENUM_OPTIONS, to);
    describe_children(type, PROTO_IS_RESERVED_RANGE, OF_ENUM_RESERVED_RANGE, describe_proto_range, to);
    describe_children(type, PROTO_IS_RESERVED_NAME, OF_ENUM_RESERVED_NAME, describe_reserved_name, to);
    describe_visibility(type, OF_ENUM_VISIBILITY, to);
}

static void describe_proto_message(const struct proto_node *type, struct buf *to)
{
    bool has_synthetic_oneofs;

    proto_put_bytes(to, OF_ANY_NAME, type->name);
    has_synthetic_oneofs = describe_message_fields(type, to);
    describe_children(type, PROTO_IS_MESSAGE, OF_MESSAGE_NESTED, describe_proto_message, to);
    describe_children(type, PROTO_IS_ENUM, OF_MESSAGE_ENUM, describe_proto_enum, to);
    describe_children(type, PROTO_IS_EXTENSION_RANGE, OF_MESSAGE_EXTENSION_RANGE, describe_proto_range, to);
    describe_children(type, PROTO_IS_EXTENSION, OF_MESSAGE_EXTENSION, describe_proto_field, to);
    describe_proto_options(type, OF_MESSAGE_OPTIONS, to);
    describe_children(type, PROTO_IS_ONEOF, OF_MESSAGE_ONEOF, describe_proto_oneof, to);
    if (has_synthetic_oneofs)
        describe_synthetic_oneofs(type, to);
    describe_children(type, PROTO_IS_RESERVED_RANGE, OF_MESSAGE_RESERVED_RANGE, describe_proto_range, to);
    describe_children(type, PROTO_IS_RESERVED_NAME, OF_MESSAGE_RESERVED_NAME, describe_reserved_name, to);
    describe_visibility(type, OF_MESSAGE_VISIBILITY, to);
}

static void describe_proto_method(const struct proto_node *method, struct buf *to)
{
    proto_put_bytes(to, OF_ANY_NAME, method->name);
    describe_type_name(OF_METHOD_REQUEST, method->target, method->target_name, to);
    describe_type_name(OF_METHOD_RESPONSE, method->of, method->type_name, to);
    describe_proto_options(method, OF_METHOD_OPTIONS, to);
    if (method->streams_requests)
        proto_put_varint(to, OF_METHOD_STREAMS_REQUESTS, true);
    if (method->streams_responses)
        proto_put_varint(to, OF_METHOD_STREAMS_RESPONSES, true);
}

static void describe_proto_service(const struct proto_node *service, struct buf *to)
{
    proto_put_bytes(to, OF_ANY_NAME, service->name);
    describe_children(service, PROTO_IS_METHOD, OF_SERVICE_METHOD, describe_proto_method, to);
    describe_proto_options(service, OF_SERVICE_OPTIONS, to);
}

static void describe_proto_imports(const struct proto_node *file, struct buf *to)
{
    int64_t index = 0;

    PROTO_FOR_EACH (import, file, PROTO_IS_IMPORT) {
        if (import->is_missing) /* a client could not load the descriptor */
            continue;
        if (import->modifier == PROTO_FOR_OPTIONS) {
            proto_put_bytes(to, OF_FILE_OPTION_IMPORT, import->name);
            continue;
        }
        proto_put_bytes(to, OF_FILE_IMPORT, import->name);
        if (import->modifier != PROTO_PLAIN)
            proto_put_varint(to, import->modifier == PROTO_PUBLIC ? OF_FILE_PUBLIC : OF_FILE_WEAK, index);
        index++;
    }
}

void proto_write_descriptor(const struct proto_node *file, struct buf *to)
{
    proto_put_bytes(to, OF_ANY_NAME, file->name.length > 0 ? file->name : STR_LITERAL("default"));
    if (file->full_name.length > 0)
        proto_put_bytes(to, OF_FILE_PACKAGE, file->full_name);
    describe_proto_imports(file, to);
    describe_children(file, PROTO_IS_MESSAGE, OF_FILE_MESSAGE, describe_proto_message, to);
    describe_children(file, PROTO_IS_ENUM, OF_FILE_ENUM, describe_proto_enum, to);
    describe_children(file, PROTO_IS_SERVICE, OF_FILE_SERVICE, describe_proto_service, to);
    describe_children(file, PROTO_IS_EXTENSION, OF_FILE_EXTENSION, describe_proto_field, to);
    describe_proto_options(file, OF_FILE_OPTIONS, to);
    if (file->edition != EDITION_PROTO2)
        proto_put_bytes(to, OF_FILE_SYNTAX, str_of(file->edition == EDITION_PROTO3 ? "proto3" : "editions"));
    if (file->edition >= EDITION_2023)
        proto_put_varint(to, OF_FILE_EDITION, file->edition);
}
