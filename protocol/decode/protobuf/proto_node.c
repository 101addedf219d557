/* Makes and finds the declarations of a Protobuf schema. */
#include "protocol/decode/protobuf/proto_internal.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

const char *const proto_kind_names[] = {
    [PROTO_DOUBLE] = "double",   [PROTO_FLOAT] = "float",       [PROTO_INT64] = "int64",
    [PROTO_UINT64] = "uint64",   [PROTO_INT32] = "int32",       [PROTO_FIXED64] = "fixed64",
    [PROTO_FIXED32] = "fixed32", [PROTO_BOOL] = "bool",         [PROTO_STRING] = "string",
    [PROTO_BYTES] = "bytes",     [PROTO_UINT32] = "uint32",     [PROTO_SFIXED32] = "sfixed32",
    [PROTO_SINT32] = "sint32",   [PROTO_SFIXED64] = "sfixed64", [PROTO_SINT64] = "sint64"};

const char *const proto_modifier_names[] = {"",       "optional", "required", "repeated", "local",
                                            "export", "public",   "weak",     "option"};

static void append_proto_place(const struct proto_node *node, struct buf *to)
{
    if (node->line > 0)
        buf_printf(to, "line %u: ", node->line);
    if (node->role == PROTO_IS_FILE || node->parent == NULL)
        return;
    if (node->name.length == 0 && node->parent->role != PROTO_IS_FILE)
        node = node->parent;
    if (node->parent->role != PROTO_IS_FILE)
        buf_printf(to, "%.*s.", STR_FORMAT(node->parent->name));
    proto_escape(node->name, true, to);
    buf_append_text(to, ": ");
}

bool proto_refuse(struct proto_builder *builder, const struct proto_node *node, const char *format, ...)
{
    char text[400];
    va_list arguments;

    if (builder->failed)
        return false;
    builder->failed = true;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (builder->file != NULL && builder->file->name.length > 0) {
        proto_escape(builder->file->name, true, builder->reason);
        buf_append_text(builder->reason, ": ");
    }
    if (node != NULL)
        append_proto_place(node, builder->reason);
    buf_append_text(builder->reason, text);
    return false;
}

bool proto_spend(struct proto_builder *builder, size_t work)
{
    builder->work_left -= (int64_t)work;
    if (builder->work_left < 0)
        proto_refuse(builder, NULL, "it is too complex");
    return !builder->failed;
}

void *proto_alloc(struct proto_builder *builder, size_t count, size_t element_bytes)
{
    void *memory = builder->failed ? NULL : arena_array(builder->arena, count, element_bytes);

    if (memory == NULL)
        proto_refuse(builder, NULL, "it is too large");
    return memory;
}

struct str proto_keep(struct proto_builder *builder, struct str text)
{
    char *copy = text.length == 0 ? NULL : proto_alloc(builder, text.length + 1, 1);

    if (copy == NULL)
        return STR_LITERAL("");
    memcpy(copy, text.at, text.length);
    return str_of_bytes(copy, text.length);
}

struct str proto_keep_scratch(struct proto_builder *builder)
{
    if (builder->scratch.status != PST_OK)
        proto_refuse(builder, NULL, "it is too large");
    return proto_keep(builder, buf_view(&builder->scratch));
}

struct proto_node *proto_add_node(struct proto_builder *builder, struct proto_node *parent,
                                  enum proto_role role, struct str name)
{
    struct proto_node *node;

    if (name.length > PROTO_NAME_BYTES_MAX)
        proto_refuse(builder, NULL, "a name is too long");
    node = proto_alloc(builder, 1, sizeof *node);
    if (node == NULL) {
        builder->spare_node =
            (struct proto_node){.name = STR_LITERAL(""), .parent = parent, .file = builder->file};
        return &builder->spare_node;
    }
    node->role = role;
    node->name = proto_keep(builder, name);
    node->full_name = STR_LITERAL("");
    node->parent = parent;
    node->file = role == PROTO_IS_FILE ? node : parent->file;
    if (parent->last == NULL) {
        parent->first = node;
    } else {
        node->order = parent->last->order + 1;
        parent->last->next = node;
    }
    parent->last = node;
    return node;
}

struct proto_option *proto_add_option(struct proto_builder *builder, struct proto_option **list)
{
    struct proto_option *option = proto_alloc(builder, 1, sizeof *option);

    if (option == NULL)
        return &builder->spare_option;
    option->name = option->text = STR_LITERAL("");
    option->next = *list;
    *list = option;
    return option;
}

struct str proto_camel_case(struct proto_builder *builder, struct str name, bool is_entry)
{
    bool starts_word = is_entry;

    buf_reset(&builder->scratch);
    for (size_t i = 0; i < name.length; i++) {
        uint8_t c = (uint8_t)name.at[i];

        if (c != '_')
            buf_put_u8(&builder->scratch, starts_word ? (uint8_t)toupper(c) : c);
        starts_word = c == '_';
    }
    if (is_entry)
        buf_append_text(&builder->scratch, "Entry");
    return buf_view(&builder->scratch);
}

size_t proto_package_part_length(struct str text)
{
    size_t length = 0;

    while (length < text.length &&
           (isalnum((unsigned char)text.at[length]) || text.at[length] == '_' || text.at[length] == '-'))
        length++;
    return length;
}

bool proto_is_name(struct str name)
{
    return name.length > 0 && !isdigit((unsigned char)name.at[0]) &&
           proto_package_part_length(name) == name.length && memchr(name.at, '-', name.length) == NULL;
}

struct proto_node *proto_walk(const struct proto_node *node)
{
    if (node->first != NULL)
        return node->first;
    while (node->role != PROTO_IS_FILE && node->next == NULL)
        node = node->parent;
    return node->role == PROTO_IS_FILE ? NULL : node->next;
}

const struct proto_node *proto_field_numbered(const struct proto_node *type, int64_t number)
{
    size_t index = proto_index_from(type, number);

    return index < type->field_count && type->fields[index]->number == number ? type->fields[index] : NULL;
}

const struct proto_node *proto_find_named(const struct proto_named *sorted, size_t count, struct str name)
{
    const struct proto_named *found = bsearch(&name, sorted, count, sizeof *sorted, str_compare_elements);

    return found == NULL ? NULL : found->node;
}

const struct proto_node *proto_field_named(const struct proto_node *type, struct str name)
{
    return proto_find_named(type->names, type->field_count, name);
}

const struct proto_node *proto_find_message(const struct proto_schema *schema, struct str name)
{
    const char *slash = name.length == 0 ? NULL : memrchr(name.at, '/', name.length);
    const struct proto_node *found = NULL;

    if (slash != NULL)
        name = str_of_bytes(slash + 1, (size_t)(name.at + name.length - slash - 1));
    for (; schema != NULL && found == NULL; schema = schema->built_in)
        found = proto_find_named(schema->messages, schema->message_count, name);
    return found;
}

struct str proto_name(const struct proto_node *message)
{
    return message->full_name;
}
