/* Connects the fields of a Protobuf file to their types, and builds the tables of each type. */
#include "protocol/decode/protobuf/proto_internal.h"

#include <ctype.h>
#include <stdlib.h>

#define STANDARD_OPTION_MAX 99 /* the highest number that options are looked up by is below this */

static struct proto_node *resolve_message_name(struct proto_builder *builder, const struct proto_node *user,
                                               struct str name)
{
    struct proto_node *found = proto_resolve(builder, user, name, true);

    if (found == NULL || found->role == PROTO_IS_MESSAGE)
        return found;
    PROTO_REFUSE_NEW(builder, user, "%.*s is not a message", STR_FORMAT(name));
    return NULL;
}

static bool is_named_like_group(const struct proto_node *field)
{
    struct str name = field->of->name;

    if (field->of->parent != field->parent || name.length != field->name.length ||
        !isupper((unsigned char)name.at[0]))
        return false;
    for (size_t i = 0; i < name.length; i++) {
        if (field->name.at[i] != tolower((unsigned char)name.at[i]))
            return false;
    }
    return true;
}

static void link_field_type(struct proto_builder *builder, struct proto_node *field)
{
    bool is_group = field->kind == PROTO_GROUP;

    if (field->of == NULL)
        field->of = proto_resolve(builder, field, field->type_name, true);
    if (field->of == NULL) {
        field->kind = PROTO_UNRESOLVED;
        buf_reset(&builder->scratch);
        buf_printf(&builder->scratch, "the field %.*s has the type %.*s, which no imported file defines",
                   STR_FORMAT(field->name), STR_FORMAT(field->type_name));
        field->problem = proto_keep_scratch(builder).at;
        return;
    }
    field->kind = field->of->role == PROTO_IS_ENUM ? PROTO_ENUM : PROTO_MESSAGE;
    field->is_delimited = is_group && field->kind == PROTO_MESSAGE;
    if (field->is_delimited && field->file->edition == EDITION_PROTO2 && is_named_like_group(field))
        field->of->owner = field;
    else if (is_group)
        PROTO_REFUSE_NEW(builder, field,
                         "a group needs proto2, and a name that starts with a capital letter");
}

/* Such an extension would pass for a standard option, or lengthen each search for one. */
static bool is_among_standard_options(const struct proto_node *extension)
{
    struct str target = extension->target->full_name;

    return extension->number <= STANDARD_OPTION_MAX && str_take_prefix(&target, "google.protobuf.") &&
           (str_ends_with(target, "Options") || str_equal_text(target, "FeatureSet"));
}

static void link_proto_field(struct proto_builder *builder, struct proto_node *field)
{
    struct str usual = proto_camel_case(builder, field->name, false);

    field->has_own_json_name = !str_is_null(field->json_name) && !str_equal(field->json_name, usual);
    if (str_is_null(field->json_name))
        field->json_name = str_equal(usual, field->name) ? field->name : proto_keep_scratch(builder);
    field->is_repeated = field->modifier == PROTO_REPEATED;
    if (field->number < 1 || (field->number > PROTO_NUMBER_MAX && field->role == PROTO_IS_FIELD))
        proto_refuse(builder, field, "its number must be from 1 to %d", PROTO_NUMBER_MAX);
    if (field->oneof != NULL && (field->oneof->member_count++ == 0 || field->number < field->oneof->number))
        field->oneof->number = field->number;
    if (field->type_name.length > 0)
        link_field_type(builder, field);
    if (field->role == PROTO_IS_EXTENSION)
        field->target = resolve_message_name(builder, field, field->target_name);
    if (field->target != NULL && is_among_standard_options(field)) {
        PROTO_REFUSE_NEW(builder, field, "a custom option needs a number of at least 1000");
        field->target = NULL;
    }
    if (field->target != NULL)
        proto_declare_extension(builder, field);
}

static int compare_proto_fields(const void *left, const void *right)
{
    const struct proto_node *a = *(const struct proto_node *const *)left,
                            *b = *(const struct proto_node *const *)right;

    if (a->number != b->number)
        return a->number < b->number ? -1 : 1;
    return a->order < b->order ? -1 : a->order > b->order;
}

static void index_proto_fields(struct proto_builder *builder, struct proto_node *type, enum proto_role role)
{
    size_t count = 0;

    PROTO_FOR_EACH (field, type, role)
        count++;
    type->fields = proto_alloc(builder, count, sizeof *type->fields);
    type->names = proto_alloc(builder, role == PROTO_IS_FIELD ? 2 * count : count, sizeof *type->names);
    if (builder->failed)
        return;
    PROTO_FOR_EACH (field, type, role) {
        size_t i = type->field_count++;

        type->fields[i] = field;
        type->names[i] = (struct proto_named){field->name, field};
        if (role == PROTO_IS_FIELD)
            type->names[count + i] = (struct proto_named){field->json_name, field};
    }
    qsort(type->fields, count, sizeof *type->fields, compare_proto_fields);
    qsort(type->names, count, sizeof *type->names, str_compare_elements);
    if (role == PROTO_IS_FIELD)
        qsort(type->names + count, count, sizeof *type->names, str_compare_elements);
}

static void index_nested_messages(struct proto_builder *builder, struct proto_node *type)
{
    size_t counted = 0, all = 0;

    PROTO_FOR_EACH (message, type, PROTO_IS_MESSAGE) {
        type->message_count++;
        type->counted_messages += !message->is_implied;
    }
    type->messages =
        proto_alloc(builder, type->counted_messages + type->message_count, sizeof *type->messages);
    if (type->messages == NULL)
        return;
    PROTO_FOR_EACH (message, type, PROTO_IS_MESSAGE) {
        if (!message->is_implied)
            type->messages[counted++] = message;
        type->messages[type->counted_messages + all++] = message;
    }
}

static void link_proto_node(struct proto_builder *builder, struct proto_node *node)
{
    for (struct proto_node *child = node->first; child != NULL && !builder->failed; child = child->next)
        link_proto_node(builder, child);
    if (proto_is_field(node)) {
        link_proto_field(builder, node);
    } else if (node->role == PROTO_IS_ONEOF) {
        node->oneof_index = node->parent->oneof_count++;
    } else if (node->role == PROTO_IS_METHOD) {
        node->target = resolve_message_name(builder, node, node->target_name);
        node->of = resolve_message_name(builder, node, node->type_name);
    } else if (node->role == PROTO_IS_ENUM) {
        index_proto_fields(builder, node, PROTO_IS_VALUE);
    } else if (node->role == PROTO_IS_MESSAGE) {
        index_proto_fields(builder, node, PROTO_IS_FIELD);
        index_nested_messages(builder, node);
        builder->schema->message_count++;
    }
}

void proto_link_file(struct proto_builder *builder)
{
    link_proto_node(builder, builder->file);
    index_nested_messages(builder, builder->file);
}
