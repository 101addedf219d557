/* Checks a new Protobuf file by protoc's rules, apart from its grammar, names and options. The rules that
 * matter only to code generators do not apply, because connectors build schemas from column names. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/hashmap.h"

#define FIRST_INTERNAL_NUMBER 19000
#define LAST_INTERNAL_NUMBER  19999
#define SIBLING_WORK          4u

/* ---- fields: each function returns the mistake, or NULL ---- */

static const char *mistake_in_label(const struct proto_node *field)
{
    enum proto_edition edition = field->file->edition;

    if (field->oneof != NULL)
        return field->modifier == PROTO_PLAIN ? NULL : "a field of a oneof cannot have a label or be a map";
    if (edition == EDITION_PROTO2 && field->modifier == PROTO_PLAIN)
        return "proto2 needs optional, required or repeated; or begin the file with syntax = \"proto3\";";
    if (edition == EDITION_PROTO3 && field->modifier == PROTO_REQUIRED)
        return "proto3 has no required fields";
    if (edition >= EDITION_2023 && field->modifier != PROTO_PLAIN && !field->is_repeated)
        return "editions use features.field_presence instead of optional and required";
    return NULL;
}

static const char *mistake_in_field_type(const struct proto_node *field)
{
    const struct proto_node *type = field->of;

    if (field->kind == PROTO_MESSAGE && proto_option_value(type, MESSAGE_OPTION_MAP_ENTRY) != 0 &&
        type->owner != field)
        return "a map is written map<KEY, VALUE>, with an integer, bool or string as its key, and is no "
               "extension";
    if (type != NULL && type->modifier == PROTO_LOCAL && type->file != field->file)
        return "its type is local to another file";
    if (field->kind != PROTO_ENUM)
        return NULL;
    if (proto_feature(type, PROTO_FEATURE_ENUM_TYPE) == ENUM_TYPE_CLOSED &&
        (field->file->edition == EDITION_PROTO3 || !field->has_presence))
        return "proto3 and fields with implicit presence cannot use a closed enum, such as one of proto2";
    if (field->parent->form == PROTO_AS_MAP_ENTRY) {
        const struct proto_node *zero = proto_field_numbered(type, 0);

        if (zero != proto_next_with(type->first, PROTO_IS_VALUE))
            return "an enum in a map must have 0 as its first value";
    }
    return NULL;
}

static const char *mistake_in_field_options(const struct proto_node *field)
{
    if (field->default_value != NULL &&
        (field->file->edition == EDITION_PROTO3 || field->is_repeated || !field->has_presence))
        return "proto3, repeated fields and fields with implicit presence have no defaults";
    if (field->file->edition >= EDITION_2023 &&
        proto_find_option(field->options, FIELD_OPTION_PACKED) != NULL)
        return "editions use features.repeated_field_encoding instead of packed";
    if (proto_option_value(field, FIELD_OPTION_PACKED) != 0 && !proto_is_packable(field))
        return "only repeated numbers can be packed";
    return NULL;
}

static bool holds_proto_strings(const struct proto_node *field)
{
    if (proto_is_map(field))
        return field->of->fields[0]->kind == PROTO_STRING || field->of->fields[1]->kind == PROTO_STRING;
    return field->kind == PROTO_STRING;
}

/* protoc copies the features of a map to its key and value, where they may not fit. */
static const char *mistake_in_field_features(const struct proto_node *field)
{
    const struct proto_option *own =
        field->parent->form == PROTO_AS_MAP_ENTRY ? NULL : proto_own_features(field);
    const struct proto_option *presence = proto_find_option(own, PROTO_FEATURE_PRESENCE);
    const struct proto_option *repeated = proto_find_option(own, PROTO_FEATURE_REPEATED);

    if (presence != NULL && (field->is_repeated || field->oneof != NULL || field->role == PROTO_IS_EXTENSION))
        return "repeated fields, extensions and fields of a oneof cannot set field_presence";
    if (presence != NULL && presence->value == PRESENCE_IMPLICIT && field->kind == PROTO_MESSAGE)
        return "a message cannot have implicit presence";
    if (repeated != NULL &&
        !(repeated->value == REPEATED_PACKED ? proto_is_packable(field) : field->is_repeated))
        return "only repeated fields can set repeated_field_encoding, and only numbers can be packed";
    if (proto_find_option(own, PROTO_FEATURE_UTF8) != NULL && !holds_proto_strings(field))
        return "only strings can set utf8_validation";
    if (proto_find_option(own, PROTO_FEATURE_MESSAGES) != NULL &&
        (field->kind != PROTO_MESSAGE || proto_is_map(field)))
        return "only messages can set message_encoding";
    return NULL;
}

static const char *mistake_in_extension(struct proto_builder *builder, const struct proto_node *field)
{
    struct str target = field->target->full_name;

    if (field->is_required || field->has_own_json_name)
        return "an extension cannot be required or have a json_name";
    if (field->file->edition == EDITION_PROTO3 &&
        !(str_starts_with(target, "google.protobuf.") && str_ends_with(target, "Options")))
        return "proto3 can only extend options";
    for (const struct proto_node *range = field->target->first;
         range != NULL && proto_spend(builder, SIBLING_WORK); range = range->next) {
        if (range->role == PROTO_IS_EXTENSION_RANGE && range->number <= field->number &&
            field->number <= range->last_number)
            return NULL;
    }
    return "its number is in no extension range of the message that it extends";
}

static void check_proto_field(struct proto_builder *builder, const struct proto_node *field)
{
    const char *const mistakes[] = {mistake_in_label(field), mistake_in_field_type(field),
                                    mistake_in_field_options(field), mistake_in_field_features(field),
                                    field->role == PROTO_IS_EXTENSION ? mistake_in_extension(builder, field)
                                                                      : NULL};

    for (size_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++) {
        if (mistakes[i] != NULL)
            proto_refuse(builder, field, "%s", mistakes[i]);
    }
    if (field->number >= FIRST_INTERNAL_NUMBER && field->number <= LAST_INTERNAL_NUMBER)
        proto_refuse(builder, field, "Protobuf reserves the numbers %d to %d", FIRST_INTERNAL_NUMBER,
                     LAST_INTERNAL_NUMBER);
}

/* ---- messages and enums ---- */

static void check_proto_numbers(struct proto_builder *builder, const struct proto_node *type)
{
    bool allows_alias = type->role == PROTO_IS_ENUM && proto_option_value(type, ENUM_OPTION_ALLOW_ALIAS) != 0;

    for (size_t i = 1; i < type->field_count; i++) {
        if (type->fields[i]->number != type->fields[i - 1]->number)
            continue;
        if (!allows_alias)
            proto_refuse(builder, type->fields[i], "%.*s already has the number %d",
                         STR_FORMAT(type->fields[i - 1]->name), type->fields[i]->number);
        return;
    }
    if (type->role == PROTO_IS_ENUM && proto_find_option(type->options, ENUM_OPTION_ALLOW_ALIAS) != NULL)
        proto_refuse(builder, type, "no two values have the same number, so remove allow_alias");
}

static void check_oneofs_are_whole(struct proto_builder *builder, const struct proto_node *type)
{
    const struct proto_node *current = NULL;
    uint32_t runs = 0;

    PROTO_FOR_EACH (field, type, PROTO_IS_FIELD) {
        runs += field->oneof != NULL && field->oneof != current;
        current = field->oneof;
    }
    if (runs != type->oneof_count)
        proto_refuse(builder, type, "a oneof needs at least one field, and its fields must be adjacent");
}

static void check_proto_message(struct proto_builder *builder, const struct proto_node *type)
{
    check_proto_numbers(builder, type);
    check_oneofs_are_whole(builder, type);
    if (proto_option_value(type, MESSAGE_OPTION_SET_FORMAT) != 0 &&
        (type->field_count > 0 || type->file->edition == EDITION_PROTO3))
        proto_refuse(builder, type, "a message set can only have extensions");
}

static void check_proto_enum(struct proto_builder *builder, const struct proto_node *type)
{
    const struct proto_node *first = proto_next_with(type->first, PROTO_IS_VALUE);

    if (first == NULL)
        proto_refuse(builder, type, "an enum needs at least one value");
    else if (first->number != 0 && proto_feature(type, PROTO_FEATURE_ENUM_TYPE) == ENUM_TYPE_OPEN)
        proto_refuse(builder, first, "the first value of an open enum must be 0");
    check_proto_numbers(builder, type);
}

/* ---- other declarations ---- */

static bool is_proto_range(const struct proto_node *node)
{
    return node->role == PROTO_IS_RESERVED_RANGE || node->role == PROTO_IS_EXTENSION_RANGE;
}

static void check_proto_range(struct proto_builder *builder, const struct proto_node *range)
{
    const struct proto_node *type = range->parent;
    size_t index = proto_index_from(type, range->number);
    bool is_reserved = range->role == PROTO_IS_RESERVED_RANGE;

    if (range->number > range->last_number || (type->role == PROTO_IS_MESSAGE && range->number < 1) ||
        (!is_reserved && range->last_number > proto_highest_number(type)))
        proto_refuse(builder, range, "%d to %d is not a valid range", range->number, range->last_number);
    if (!is_reserved && range->file->edition == EDITION_PROTO3)
        proto_refuse(builder, range, "proto3 has no extension ranges");
    if (index < type->field_count && type->fields[index]->number <= range->last_number)
        proto_refuse(builder, type->fields[index], "its number is reserved%s",
                     is_reserved ? "" : " for extensions");
    for (const struct proto_node *other = range->next; other != NULL && proto_spend(builder, SIBLING_WORK);
         other = other->next) {
        if (is_proto_range(other) && other->number <= range->last_number &&
            range->number <= other->last_number)
            proto_refuse(builder, other, "the ranges from %d and from %d overlap", range->number,
                         other->number);
    }
}

static void check_listed_once(struct proto_builder *builder, const struct proto_node *node)
{
    for (const struct proto_node *other = node->next; other != NULL && proto_spend(builder, SIBLING_WORK);
         other = other->next) {
        if (other->role == node->role && str_equal(other->name, node->name))
            proto_refuse(builder, other, "it is listed twice");
    }
}

static void check_reserved_name(struct proto_builder *builder, const struct proto_node *reserved)
{
    const struct proto_node *field = proto_field_named(reserved->parent, reserved->name);

    if (field != NULL)
        proto_refuse(builder, field, "its name is reserved");
    if (reserved->file->edition >= EDITION_2023 && !proto_is_name(reserved->name))
        proto_refuse(builder, reserved, "only a valid name can be reserved");
    check_listed_once(builder, reserved);
}

static void check_use_of_edition(struct proto_builder *builder, const struct proto_node *node)
{
    enum proto_edition edition = node->file->edition;
    bool is_of_2024 = node->modifier == PROTO_LOCAL || node->modifier == PROTO_EXPORT ||
                      node->modifier == PROTO_FOR_OPTIONS;

    if (edition < EDITION_2024 ? is_of_2024 : node->modifier == PROTO_WEAK)
        proto_refuse(builder, node, "this edition has no \"%s\"", proto_modifier_names[node->modifier]);
    if (node->role == PROTO_IS_FILE && proto_feature(node, PROTO_FEATURE_PRESENCE) == PRESENCE_REQUIRED)
        proto_refuse(builder, node, "only single fields can be LEGACY_REQUIRED");
    for (const struct proto_option *feature = proto_own_features(node); feature != NULL;
         feature = feature->next) {
        bool is_later = !feature->is_extension && feature->field->number > PROTO_FEATURE_JSON;

        if (edition < (is_later ? EDITION_2024 : EDITION_2023))
            proto_refuse(builder, node, "the feature %.*s needs the edition %d or later",
                         STR_FORMAT(feature->field->name), is_later ? 2024 : 2023);
        if (feature->field->kind == PROTO_ENUM &&
            (feature->value == 0 ||
             proto_field_numbered(feature->field->of, (int64_t)feature->value) == NULL))
            proto_refuse(builder, node, "the feature %.*s needs a known value",
                         STR_FORMAT(feature->field->name));
    }
}

void proto_check_file(struct proto_builder *builder)
{
    for (const struct proto_node *node = builder->file; node != NULL && !builder->failed;
         node = proto_walk(node)) {
        check_use_of_edition(builder, node);
        if (node->parent == builder->file && hashmap_get(builder->visible, node->full_name) != NULL)
            proto_refuse(builder, node, "an imported package has the same name");
        if (proto_is_field(node))
            check_proto_field(builder, node);
        else if (node->role == PROTO_IS_MESSAGE)
            check_proto_message(builder, node);
        else if (node->role == PROTO_IS_ENUM)
            check_proto_enum(builder, node);
        else if (is_proto_range(node))
            check_proto_range(builder, node);
        else if (node->role == PROTO_IS_RESERVED_NAME)
            check_reserved_name(builder, node);
        else if (node->role == PROTO_IS_IMPORT)
            check_listed_once(builder, node);
    }
}
