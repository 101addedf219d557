/* Works out how the fields and types of a Protobuf file behave, from its edition and its options. */
#include "protocol/decode/protobuf/proto_internal.h"

static const struct {
    const char *name;
    enum proto_form form;
} special_forms[] = {
    {"google.protobuf.Timestamp", PROTO_AS_TIMESTAMP},
    {"google.protobuf.Duration", PROTO_AS_DURATION},
    {"google.protobuf.DoubleValue", PROTO_AS_ITS_FIELD},
    {"google.protobuf.FloatValue", PROTO_AS_ITS_FIELD},
    {"google.protobuf.Int64Value", PROTO_AS_ITS_FIELD},
    {"google.protobuf.UInt64Value", PROTO_AS_ITS_FIELD},
    {"google.protobuf.Int32Value", PROTO_AS_ITS_FIELD},
    {"google.protobuf.UInt32Value", PROTO_AS_ITS_FIELD},
    {"google.protobuf.BoolValue", PROTO_AS_ITS_FIELD},
    {"google.protobuf.StringValue", PROTO_AS_ITS_FIELD},
    {"google.protobuf.BytesValue", PROTO_AS_ITS_FIELD},
    {"google.protobuf.Struct", PROTO_AS_ITS_FIELD},
    {"google.protobuf.ListValue", PROTO_AS_ITS_FIELD},
    {"google.protobuf.Value", PROTO_AS_ITS_FIELD},
    {"google.protobuf.NullValue", PROTO_AS_NULL},
    {"confluent.type.Decimal", PROTO_AS_DECIMAL},
    {"google.protobuf.Any", PROTO_AS_ANY},
    {"google.protobuf.FieldMask", PROTO_AS_FIELD_MASK},
};

static uint64_t default_of_feature(enum proto_edition edition, enum proto_feature feature)
{
    switch (feature) {
    case PROTO_FEATURE_PRESENCE:
        return edition == EDITION_PROTO3 ? PRESENCE_IMPLICIT : PRESENCE_EXPLICIT;
    case PROTO_FEATURE_ENUM_TYPE:
        return edition == EDITION_PROTO2 ? ENUM_TYPE_CLOSED : ENUM_TYPE_OPEN;
    case PROTO_FEATURE_REPEATED:
        return edition == EDITION_PROTO2 ? REPEATED_EXPANDED : REPEATED_PACKED;
    case PROTO_FEATURE_JSON:
        return edition == EDITION_PROTO2 ? JSON_FORMAT_BEST_EFFORT : JSON_FORMAT_ALLOW;
    case PROTO_FEATURE_MESSAGES:
        return MESSAGES_WITH_LENGTH;
    default:
        return 0;
    }
}

uint64_t proto_feature(const struct proto_node *node, enum proto_feature feature)
{
    for (;; node = node->parent) {
        const struct proto_option *set = proto_find_option(proto_own_features(node), (int32_t)feature);

        if (set != NULL)
            return set->value;
        if (node->role == PROTO_IS_FILE)
            return default_of_feature(node->edition, feature);
    }
}

static bool is_entry_field(const struct proto_node *field, int32_t number, const char *name)
{
    return field->number == number && str_equal_text(field->name, name) &&
           field->modifier <= PROTO_OPTIONAL && field->default_value == NULL && !field->is_delimited;
}

static bool is_valid_map_entry(const struct proto_node *type)
{
    const struct proto_node *key = type->field_count == 2 && type->last->order == 1 ? type->fields[0] : NULL;

    return key != NULL && is_entry_field(key, 1, "key") && is_entry_field(type->fields[1], 2, "value") &&
           key->of == NULL && key->kind > PROTO_FLOAT && key->kind != PROTO_BYTES;
}

/* Karapace prints the descriptor of "map<K, V> my_map" as "repeated .MESSAGE.MyMapEntry my_map", and drops
 * the option that marks the entry. Such a field is a map only in JSON. */
static void recognize_proto_map(struct proto_builder *builder, const struct proto_node *field)
{
    struct proto_node *entry = field->of;

    if (entry->parent != field->parent || !is_valid_map_entry(entry) ||
        !str_equal(entry->name, proto_camel_case(builder, field->name, true)))
        return;
    if (proto_option_value(entry, MESSAGE_OPTION_MAP_ENTRY) != 0)
        entry->owner = field;
    else if (field->line > 0 && str_starts_with(field->type_name, "."))
        entry->form = PROTO_AS_MAP_ENTRY;
}

static void settle_proto_field(struct proto_builder *builder, struct proto_node *field)
{
    const struct proto_option *packed = proto_find_option(field->options, FIELD_OPTION_PACKED);
    uint64_t presence = proto_feature(field, PROTO_FEATURE_PRESENCE);
    bool is_message = field->kind == PROTO_MESSAGE;

    if (is_message && field->is_repeated && !field->is_delimited && field->role == PROTO_IS_FIELD)
        recognize_proto_map(builder, field);
    field->has_presence = presence != PRESENCE_IMPLICIT || field->modifier != PROTO_PLAIN || is_message ||
                          field->kind == PROTO_UNRESOLVED || field->oneof != NULL ||
                          field->role == PROTO_IS_EXTENSION;
    field->is_required = field->modifier == PROTO_REQUIRED || presence == PRESENCE_REQUIRED;
    field->parent->required_count += field->is_required && field->role == PROTO_IS_FIELD;
    if (proto_is_packable(field))
        field->is_packed = packed != NULL ? packed->value != 0
                                          : proto_feature(field, PROTO_FEATURE_REPEATED) == REPEATED_PACKED;
    if (is_message && field->of->owner != field && field->parent->form != PROTO_AS_MAP_ENTRY &&
        proto_feature(field, PROTO_FEATURE_MESSAGES) == MESSAGES_DELIMITED)
        field->is_delimited = true;
    /* Confluent's Java serializer sends the default of a bytes field without quotes. */
    if (field->default_value != NULL && field->kind == PROTO_BYTES)
        field->default_value->literal = PROTO_QUOTED;
    if (field->default_value != NULL && !proto_read_literal(field->default_value, field))
        PROTO_REFUSE_NEW(builder, field, "its default is not a value of the type %s", proto_type_text(field));
}

/* A schema may bring its own copy of a well-known type, or something else under that name. */
static bool is_like_built_in(const struct proto_builder *builder, const struct proto_node *type)
{
    const struct proto_node *known =
        builder->built_in == NULL ? type : proto_find_symbol(builder->built_in, type->full_name);

    if (known->role != type->role || known->field_count != type->field_count)
        return false;
    for (size_t i = 0; i < type->field_count; i++) {
        const struct proto_node *a = known->fields[i], *b = type->fields[i];

        if (a->number != b->number || a->kind != b->kind || a->modifier != b->modifier ||
            !str_equal(a->name, b->name))
            return false;
    }
    return true;
}

static void choose_proto_form(const struct proto_builder *builder, struct proto_node *type)
{
    if (type->role == PROTO_IS_MESSAGE && proto_option_value(type, MESSAGE_OPTION_MAP_ENTRY) != 0 &&
        is_valid_map_entry(type))
        type->form = PROTO_AS_MAP_ENTRY;
    for (size_t i = 0; i < sizeof special_forms / sizeof special_forms[0]; i++) {
        if (str_equal_text(type->full_name, special_forms[i].name) && is_like_built_in(builder, type))
            type->form = special_forms[i].form;
    }
}

int32_t proto_highest_number(const struct proto_node *type)
{
    if (type->role == PROTO_IS_ENUM)
        return INT32_MAX;
    return proto_option_value(type, MESSAGE_OPTION_SET_FORMAT) != 0 ? INT32_MAX - 1 : PROTO_NUMBER_MAX;
}

void proto_interpret_file(struct proto_builder *builder)
{
    for (struct proto_node *node = builder->file; node != NULL && !builder->failed; node = proto_walk(node))
        proto_interpret_options(builder, node);
    for (struct proto_node *node = builder->file; node != NULL && !builder->failed; node = proto_walk(node)) {
        if (proto_is_field(node))
            settle_proto_field(builder, node);
        else if (node->role == PROTO_IS_MESSAGE || node->role == PROTO_IS_ENUM)
            choose_proto_form(builder, node);
        else if (node->last_number == INT32_MAX)
            node->last_number = proto_highest_number(node->parent);
    }
}
