/* Reads a FileDescriptorProto into the tree that its text would give. */
#include "protocol/decode/protobuf/proto_internal.h"

#define DESCRIPTOR_MALFORMED "its descriptor is malformed"

/* The oneofs of a message. Each is added with its first member, because those that protoc makes up for the
 * optional fields of proto3 are not declarations. */
struct described_oneofs {
    struct described_oneof {
        struct str bytes;
        struct proto_node *node;
    } * items;
    size_t count;
};

/* Takes items up to the next one with this number. */
static bool next_described(const struct proto_builder *builder, struct str *rest, uint32_t number,
                           struct str *ret)
{
    struct proto_item item;

    while (!builder->failed && proto_take_item(rest, &item)) {
        *ret = item.bytes;
        if (item.number == number)
            return true;
    }
    return false;
}

static void keep_encoded_options(struct proto_builder *builder, struct proto_node *node, struct str bytes,
                                 uint32_t number)
{
    struct str encoded;

    if (proto_spend(builder, bytes.length) && !proto_is_well_formed(bytes))
        proto_refuse(builder, NULL, DESCRIPTOR_MALFORMED);
    while (next_described(builder, &bytes, number, &encoded)) {
        struct proto_option *option = proto_add_option(builder, &node->options);

        option->literal = PROTO_ENCODED;
        option->text = proto_keep(builder, encoded);
    }
}

static struct proto_node *add_described(struct proto_builder *builder, struct proto_node *parent,
                                        enum proto_role role, struct str bytes, uint32_t options_number)
{
    struct proto_node *node =
        proto_add_node(builder, parent, role, proto_last_item(bytes, OF_ANY_NAME).bytes);

    keep_encoded_options(builder, node, bytes, options_number);
    if (!proto_is_name(node->name))
        proto_refuse(builder, node, "a name consists of letters, digits and underscores");
    if (role == PROTO_IS_VALUE && str_list_has(STR_LITERAL("option,reserved"), node->name))
        PROTO_REFUSE_NEW(builder, node, "this keyword cannot name a value");
    return node;
}

static bool is_dotted_proto_name(struct str name)
{
    do {
        size_t length = proto_package_part_length(name);

        if (length == 0)
            return false;
        name = str_of_bytes(name.at + length, name.length - length);
    } while (str_take_prefix(&name, "."));
    return name.length == 0;
}

static struct str described_type_name(struct proto_builder *builder, const struct proto_node *node,
                                      struct str bytes, uint32_t number)
{
    struct str name = proto_last_item(bytes, number).bytes, relative = name;

    str_take_prefix(&relative, ".");
    if (relative.length > PROTO_NAME_BYTES_MAX || !is_dotted_proto_name(relative))
        proto_refuse(builder, node, "the name of a type is missing or invalid");
    return proto_keep(builder, name);
}

static void read_described_default(struct proto_builder *builder, struct proto_node *field, struct str text)
{
    struct proto_option *value = proto_add_option(builder, &field->default_value);

    buf_reset(&builder->scratch);
    if (field->kind != PROTO_BYTES)
        buf_append_str(&builder->scratch, text);
    else if (!proto_unescape(text, &builder->scratch))
        PROTO_REFUSE_NEW(builder, field, "its default has an invalid escape");
    value->literal = field->kind == PROTO_STRING || field->kind == PROTO_BYTES ? PROTO_QUOTED : PROTO_WORD;
    value->text = proto_keep_scratch(builder);
}

static struct proto_node *described_oneof_at(struct proto_builder *builder, struct proto_node *message,
                                             const struct described_oneofs *oneofs, uint64_t index)
{
    if (oneofs == NULL || index >= oneofs->count) {
        proto_refuse(builder, message, "a field belongs to a oneof that is not declared");
        return NULL;
    }
    if (oneofs->items[index].node == NULL)
        oneofs->items[index].node =
            add_described(builder, message, PROTO_IS_ONEOF, oneofs->items[index].bytes, OF_ONEOF_OPTIONS);
    return oneofs->items[index].node;
}

static void read_described_label(struct proto_builder *builder, struct proto_node *field, struct str bytes,
                                 const struct described_oneofs *oneofs)
{
    struct proto_item oneof = proto_last_item(bytes, OF_FIELD_ONEOF);
    uint64_t label = proto_last_item(bytes, OF_FIELD_LABEL).value;
    bool is_optional = proto_last_item(bytes, OF_FIELD_PROTO3_OPTIONAL).value != 0;

    if (oneof.number != 0 && !is_optional)
        field->oneof = described_oneof_at(builder, field->parent, oneofs, oneof.value);
    if (label == PROTO_REQUIRED || label == PROTO_REPEATED)
        field->modifier = (enum proto_modifier)label;
    else if (is_optional || (field->file->edition == EDITION_PROTO2 && field->oneof == NULL))
        field->modifier = PROTO_OPTIONAL;
}

/* `oneofs` is NULL for an extension. */
static void read_field_descriptor(struct proto_builder *builder, struct proto_node *parent, struct str bytes,
                                  const struct described_oneofs *oneofs)
{
    struct proto_node *field = add_described(
        builder, parent, oneofs == NULL ? PROTO_IS_EXTENSION : PROTO_IS_FIELD, bytes, OF_FIELD_OPTIONS);
    struct proto_item json_name = proto_last_item(bytes, OF_FIELD_JSON_NAME);
    struct proto_item default_value = proto_last_item(bytes, OF_FIELD_DEFAULT);
    uint64_t kind = proto_last_item(bytes, OF_FIELD_TYPE).value;

    if (kind > PROTO_SINT64) {
        proto_refuse(builder, field, DESCRIPTOR_MALFORMED);
        return;
    }
    field->kind = (enum proto_kind)kind;
    field->number = (int32_t)proto_last_item(bytes, OF_FIELD_NUMBER).value;
    if (proto_kind_names[kind] == NULL)
        field->type_name = described_type_name(builder, field, bytes, OF_FIELD_TYPE_NAME);
    if (oneofs == NULL)
        field->target_name = described_type_name(builder, field, bytes, OF_FIELD_EXTENDEE);
    if (json_name.number != 0)
        field->json_name = proto_keep(builder, json_name.bytes);
    if (default_value.number != 0)
        read_described_default(builder, field, default_value.bytes);
    read_described_label(builder, field, bytes, oneofs);
}

/* Only an enum's ranges include their end. */
static void read_range_descriptor(struct proto_builder *builder, struct proto_node *type,
                                  enum proto_role role, struct str bytes)
{
    struct proto_node *range = proto_add_node(builder, type, role, str_null());

    range->number = (int32_t)proto_last_item(bytes, OF_RANGE_START).value;
    range->last_number =
        (int32_t)(proto_last_item(bytes, OF_RANGE_END).value - (type->role != PROTO_IS_ENUM));
    if (role == PROTO_IS_EXTENSION_RANGE)
        keep_encoded_options(builder, range, bytes, OF_RANGE_OPTIONS);
}

static enum proto_modifier described_visibility(uint64_t value)
{
    if (value == VISIBILITY_LOCAL)
        return PROTO_LOCAL;
    return value == VISIBILITY_EXPORT ? PROTO_EXPORT : PROTO_PLAIN;
}

static void read_enum_descriptor(struct proto_builder *builder, struct proto_node *parent, struct str bytes)
{
    struct proto_node *type = add_described(builder, parent, PROTO_IS_ENUM, bytes, OF_ENUM_OPTIONS);
    struct proto_item item;

    while (!builder->failed && proto_take_item(&bytes, &item)) {
        if (item.number == OF_ENUM_VALUE)
            add_described(builder, type, PROTO_IS_VALUE, item.bytes, OF_VALUE_OPTIONS)->number =
                (int32_t)proto_last_item(item.bytes, OF_VALUE_NUMBER).value;
        else if (item.number == OF_ENUM_RESERVED_RANGE)
            read_range_descriptor(builder, type, PROTO_IS_RESERVED_RANGE, item.bytes);
        else if (item.number == OF_ENUM_RESERVED_NAME)
            proto_add_node(builder, type, PROTO_IS_RESERVED_NAME, item.bytes);
        else if (item.number == OF_ENUM_VISIBILITY)
            type->modifier = described_visibility(item.value);
    }
}

static struct described_oneofs list_described_oneofs(struct proto_builder *builder, struct str bytes)
{
    struct described_oneofs oneofs = {0};
    struct str rest = bytes, oneof;

    while (next_described(builder, &rest, OF_MESSAGE_ONEOF, &oneof))
        oneofs.count++;
    oneofs.items = proto_alloc(builder, oneofs.count, sizeof *oneofs.items);
    for (size_t i = 0; next_described(builder, &bytes, OF_MESSAGE_ONEOF, &oneof); i++)
        oneofs.items[i].bytes = oneof;
    return oneofs;
}

static void read_message_descriptor(struct proto_builder *builder, struct proto_node *parent,
                                    struct str bytes, unsigned depth)
{
    struct proto_node *type = add_described(builder, parent, PROTO_IS_MESSAGE, bytes, OF_MESSAGE_OPTIONS);
    const struct described_oneofs oneofs = list_described_oneofs(builder, bytes);
    struct proto_item item;

    if (depth > PROTO_NESTING_MAX)
        proto_refuse(builder, NULL, "its messages are nested too deeply");
    while (!builder->failed && proto_take_item(&bytes, &item)) {
        if (item.number == OF_MESSAGE_FIELD)
            read_field_descriptor(builder, type, item.bytes, &oneofs);
        else if (item.number == OF_MESSAGE_EXTENSION)
            read_field_descriptor(builder, type, item.bytes, NULL);
        else if (item.number == OF_MESSAGE_NESTED)
            read_message_descriptor(builder, type, item.bytes, depth + 1);
        else if (item.number == OF_MESSAGE_ENUM)
            read_enum_descriptor(builder, type, item.bytes);
        else if (item.number == OF_MESSAGE_EXTENSION_RANGE)
            read_range_descriptor(builder, type, PROTO_IS_EXTENSION_RANGE, item.bytes);
        else if (item.number == OF_MESSAGE_RESERVED_RANGE)
            read_range_descriptor(builder, type, PROTO_IS_RESERVED_RANGE, item.bytes);
        else if (item.number == OF_MESSAGE_RESERVED_NAME)
            proto_add_node(builder, type, PROTO_IS_RESERVED_NAME, item.bytes);
        else if (item.number == OF_MESSAGE_VISIBILITY)
            type->modifier = described_visibility(item.value);
    }
}

static void read_service_descriptor(struct proto_builder *builder, struct str rest)
{
    struct proto_node *service =
        add_described(builder, builder->file, PROTO_IS_SERVICE, rest, OF_SERVICE_OPTIONS);
    struct str bytes;

    while (next_described(builder, &rest, OF_SERVICE_METHOD, &bytes)) {
        struct proto_node *method =
            add_described(builder, service, PROTO_IS_METHOD, bytes, OF_METHOD_OPTIONS);

        method->target_name = described_type_name(builder, method, bytes, OF_METHOD_REQUEST);
        method->type_name = described_type_name(builder, method, bytes, OF_METHOD_RESPONSE);
        method->streams_requests = proto_last_item(bytes, OF_METHOD_STREAMS_REQUESTS).value != 0;
        method->streams_responses = proto_last_item(bytes, OF_METHOD_STREAMS_RESPONSES).value != 0;
    }
}

static void mark_described_import(struct proto_builder *builder, const struct proto_item *item)
{
    struct proto_node *import = builder->file->first;

    while (import != NULL && import->order != item->value && proto_spend(builder, 4))
        import = import->next;
    if (import == NULL)
        proto_refuse(builder, NULL, DESCRIPTOR_MALFORMED);
    else
        import->modifier = item->number == OF_FILE_PUBLIC ? PROTO_PUBLIC : PROTO_WEAK;
}

static void read_described_imports(struct proto_builder *builder, struct str bytes)
{
    struct str rest = bytes, path;
    struct proto_item item;

    while (next_described(builder, &rest, OF_FILE_IMPORT, &path))
        proto_add_node(builder, builder->file, PROTO_IS_IMPORT, path);
    while (!builder->failed && proto_take_item(&bytes, &item)) {
        if (item.number != OF_FILE_PUBLIC && item.number != OF_FILE_WEAK)
            continue;
        if (item.wire == WIRE_VARINT)
            mark_described_import(builder, &item);
        while (proto_take_number(&item.bytes, WIRE_VARINT, &item.value))
            mark_described_import(builder, &item);
    }
}

static enum proto_edition described_edition(struct proto_builder *builder, struct str bytes)
{
    struct str syntax = proto_last_item(bytes, OF_FILE_SYNTAX).bytes;
    uint64_t edition = proto_last_item(bytes, OF_FILE_EDITION).value;

    if (syntax.length == 0 || str_equal_text(syntax, "proto2"))
        return EDITION_PROTO2;
    if (str_equal_text(syntax, "proto3"))
        return EDITION_PROTO3;
    if (!str_equal_text(syntax, "editions") || (edition != EDITION_2023 && edition != EDITION_2024))
        PROTO_REFUSE_NEW(builder, NULL, "expected proto2, proto3, or the edition 2023 or 2024");
    return edition == EDITION_2023 ? EDITION_2023 : EDITION_2024;
}

void proto_read_descriptor(struct proto_builder *builder, struct str bytes)
{
    struct proto_node *file = builder->file;
    struct proto_item item;

    keep_encoded_options(builder, file, bytes, OF_FILE_OPTIONS);
    file->edition = described_edition(builder, bytes);
    file->full_name = proto_keep(builder, proto_last_item(bytes, OF_FILE_PACKAGE).bytes);
    if (file->full_name.length > PROTO_NAME_BYTES_MAX ||
        (file->full_name.length > 0 && !is_dotted_proto_name(file->full_name)))
        proto_refuse(builder, NULL, "the name of its package is invalid");
    read_described_imports(builder, bytes);
    while (!builder->failed && proto_take_item(&bytes, &item)) {
        if (item.number == OF_FILE_MESSAGE)
            read_message_descriptor(builder, file, item.bytes, 1);
        else if (item.number == OF_FILE_ENUM)
            read_enum_descriptor(builder, file, item.bytes);
        else if (item.number == OF_FILE_SERVICE)
            read_service_descriptor(builder, item.bytes);
        else if (item.number == OF_FILE_EXTENSION)
            read_field_descriptor(builder, file, item.bytes, NULL);
        else if (item.number == OF_FILE_OPTION_IMPORT)
            proto_add_node(builder, file, PROTO_IS_IMPORT, item.bytes)->modifier = PROTO_FOR_OPTIONS;
    }
}
