/* Interprets options as the fields of descriptor.proto and its extensions. Text and descriptors then have the
 * same sorted values, however they were written. */
#include "protocol/decode/protobuf/proto_internal.h"

#define OPTION_WORK 16u

/* For each kind of declaration: the message of its options, the number of `features` in it, and its
 * OptionTargetType. */
static const struct {
    const char *message;
    int32_t features;
    unsigned target;
} option_holders[] = {
    [PROTO_IS_FILE] = {"google.protobuf.FileOptions", 50, 1},
    [PROTO_IS_EXTENSION_RANGE] = {"google.protobuf.ExtensionRangeOptions", 50, 2},
    [PROTO_IS_MESSAGE] = {"google.protobuf.MessageOptions", 12, 3},
    [PROTO_IS_FIELD] = {"google.protobuf.FieldOptions", 21, 4},
    [PROTO_IS_EXTENSION] = {"google.protobuf.FieldOptions", 21, 4},
    [PROTO_IS_ONEOF] = {"google.protobuf.OneofOptions", 1, 5},
    [PROTO_IS_ENUM] = {"google.protobuf.EnumOptions", 7, 6},
    [PROTO_IS_VALUE] = {"google.protobuf.EnumValueOptions", 2, 7},
    [PROTO_IS_SERVICE] = {"google.protobuf.ServiceOptions", 34, 8},
    [PROTO_IS_METHOD] = {"google.protobuf.MethodOptions", 35, 9},
};

/* The message that a list of options belongs to. */
struct option_scope {
    struct proto_builder *builder;
    const struct proto_node *node; /* the declaration */
    const struct proto_node *type; /* NULL inside an option that is not understood */
    unsigned depth;
};

static struct option_scope inner_option_scope(const struct option_scope *scope, const struct proto_node *type)
{
    return (struct option_scope){
        .builder = scope->builder, .node = scope->node, .type = type, .depth = scope->depth + 1};
}

const struct proto_option *proto_find_option(const struct proto_option *list, int32_t number)
{
    for (; list != NULL && list->field != NULL && list->field->number <= number; list = list->next) {
        if (list->field->number == number)
            return list;
    }
    return NULL;
}

uint64_t proto_option_value(const struct proto_node *node, int32_t number)
{
    const struct proto_option *option = proto_find_option(node->options, number);

    return option == NULL ? 0 : option->value;
}

const struct proto_option *proto_own_features(const struct proto_node *node)
{
    const struct proto_option *features =
        proto_find_option(node->options, option_holders[node->role].features);

    return features == NULL ? NULL : features->members;
}

/* ---- sorting ---- */

/* The type's own options may not be interpreted yet. */
static bool is_marked_as_entry(const struct proto_node *type)
{
    const struct proto_option *mark = type->options;

    if (mark != NULL && mark->literal == PROTO_ENCODED)
        return mark->text.length == 2 && mark->text.at[0] == 0x38 &&
               mark->text.at[1] != 0; /* map_entry = true */
    if (mark != NULL && mark->field == NULL)
        return str_equal_text(mark->name, "map_entry") && str_equal_text(mark->text, "true");
    return proto_option_value(type, MESSAGE_OPTION_MAP_ENTRY) != 0;
}

/* The entries of a map are sorted by key. Options that are not understood come last. */
static bool is_option_after(const struct proto_option *a, const struct proto_option *b)
{
    if (a->field == NULL || b->field == NULL)
        return b->field != NULL;
    if (a->field != b->field)
        return a->field->number > b->field->number;
    if (a->literal != PROTO_BRACES || !is_marked_as_entry(a->field->of))
        return false;
    a = proto_find_option(a->members, 1);
    b = proto_find_option(b->members, 1);
    if (a == NULL || b == NULL)
        return a != NULL;
    return a->literal == PROTO_QUOTED ? str_compare(a->text, b->text) > 0 : a->value > b->value;
}

/* Equal options of `early` come first. */
static struct proto_option *merge_option_lists(struct proto_builder *builder, struct proto_option *early,
                                               struct proto_option *late)
{
    struct proto_option *merged = NULL, **end = &merged;

    while (early != NULL && late != NULL && proto_spend(builder, OPTION_WORK)) {
        struct proto_option **from = is_option_after(early, late) ? &late : &early;

        *end = *from;
        end = &(*from)->next;
        *from = *end;
    }
    *end = early != NULL ? early : late;
    return merged;
}

/* Takes `count` options from a list that has the newest first. */
static struct proto_option *sort_option_list(struct proto_builder *builder, struct proto_option **list,
                                             size_t count)
{
    struct proto_option *late = *list;

    if (count == 1) {
        *list = late->next;
        late->next = NULL;
        return late;
    }
    late = sort_option_list(builder, list, count / 2);
    return merge_option_lists(builder, sort_option_list(builder, list, count - count / 2), late);
}

/* Joins the parts of each message. Of any other value that is not repeated, the last counts. */
static void join_option_parts(const struct option_scope *scope, struct proto_option *option)
{
    while (option != NULL && option->field != NULL && proto_spend(scope->builder, OPTION_WORK)) {
        struct proto_option *next = option->next;

        if (next == NULL || next->field != option->field || option->field->is_repeated) {
            join_option_parts(scope, option->members);
            option = next;
            continue;
        }
        if (option->literal != PROTO_BRACES)
            PROTO_REFUSE_NEW(scope->builder, scope->node, "the option %.*s is set twice",
                             STR_FORMAT(option->field->name));
        next->members = merge_option_lists(scope->builder, option->members, next->members);
        *option = *next;
    }
}

/* ---- from a descriptor ---- */

static void decode_option_list(const struct option_scope *scope, struct str bytes,
                               struct proto_option **list);

static void decode_one_option(const struct option_scope *scope, const struct proto_node *field,
                              const struct proto_item *item, struct proto_option **list)
{
    struct proto_option *option;

    if (scope->depth == 1 && field->kind == PROTO_ENUM &&
        proto_field_numbered(field->of, (int32_t)item->value) == NULL)
        return;
    if (scope->depth > PROTO_NESTING_MAX)
        proto_refuse(scope->builder, scope->node, "an option is nested too deeply");
    option = proto_add_option(scope->builder, list);
    option->field = field;
    option->is_extension = field->role == PROTO_IS_EXTENSION;
    option->value = item->value;
    option->text = item->bytes;
    option->literal = item->wire == WIRE_SIZED ? PROTO_QUOTED : PROTO_WORD;
    if (field->kind == PROTO_MESSAGE) {
        const struct option_scope inner = inner_option_scope(scope, field->of);

        option->literal = PROTO_BRACES;
        decode_option_list(&inner, item->bytes, &option->members);
    }
}

/* An option or a value that no file declares is dropped, because text could not name it. */
static void decode_option_list(const struct option_scope *scope, struct str bytes, struct proto_option **list)
{
    struct proto_item item;

    if (proto_spend(scope->builder, bytes.length) && !proto_is_well_formed(bytes))
        PROTO_REFUSE_NEW(scope->builder, scope->node, "its options are malformed");
    while (!scope->builder->failed && proto_take_item(&bytes, &item)) {
        const struct proto_node *field = proto_field_numbered(scope->type, item.number);

        if (field == NULL)
            field = proto_find_extension(scope->builder, scope->type, item.number);
        if (field == NULL || field->kind == PROTO_UNRESOLVED)
            continue;
        if (item.wire == proto_wire_of(field->kind) ||
            (item.wire == WIRE_GROUP && field->kind == PROTO_MESSAGE)) {
            decode_one_option(scope, field, &item, list);
        } else if (item.wire == WIRE_SIZED && proto_is_packable(field)) {
            item.wire = proto_wire_of(field->kind);
            while (proto_take_number(&item.bytes, item.wire, &item.value))
                decode_one_option(scope, field, &item, list);
        }
    }
}

/* ---- from text ---- */

static void interpret_option_list(const struct option_scope *scope, struct proto_option **list);

/* Between braces, a group goes by the name of its message. */
static const struct proto_node *find_group_named(const struct option_scope *scope, struct str name)
{
    for (size_t i = 0; i < scope->type->message_count && proto_spend(scope->builder, OPTION_WORK); i++) {
        const struct proto_node *message = scope->type->messages[scope->type->counted_messages + i];

        if (message->owner != NULL && message->owner->role == PROTO_IS_FIELD &&
            str_equal(message->name, name))
            return message->owner;
    }
    return NULL;
}

static const struct proto_node *find_option_field(const struct option_scope *scope,
                                                  const struct proto_option *option)
{
    const struct proto_node *field;

    if (!option->is_extension) {
        field = proto_field_named(scope->type, option->name);
        return field != NULL ? field : find_group_named(scope, option->name);
    }
    field = proto_resolve(scope->builder, scope->node, option->name, false);
    if (field == NULL || field->target == NULL ||
        !str_equal(field->target->full_name, scope->type->full_name))
        return NULL;
    return field;
}

/* Turns "[host/TYPE] {...}" into the two fields of an Any. */
static void pack_any_option(const struct option_scope *scope, struct proto_option *option)
{
    struct proto_builder *builder = scope->builder;
    const struct option_scope inner =
        inner_option_scope(scope, proto_find_message(builder->schema, option->name));
    struct proto_option *value;

    if (inner.type == NULL)
        return;
    interpret_option_list(&inner, &option->members);
    buf_reset(&builder->scratch);
    proto_write_options(option->members, &builder->scratch);
    value = proto_add_option(builder, &option->next);
    value->name = STR_LITERAL("value");
    value->literal = PROTO_QUOTED;
    value->text = proto_keep_scratch(builder);
    *option = (struct proto_option){
        .name = STR_LITERAL("type_url"), .literal = PROTO_QUOTED, .text = option->name, .next = option->next};
}

static void read_written_option(const struct option_scope *scope, struct proto_option *option)
{
    const struct proto_node *field;

    if (option->is_extension && str_equal_text(scope->type->full_name, "google.protobuf.Any"))
        pack_any_option(scope, option);
    field = find_option_field(scope, option);
    if (field == NULL && scope->depth == 1)
        return; /* an unknown option is allowed, but the descriptor leaves it out */
    if (field == NULL)
        PROTO_REFUSE_NEW(scope->builder, scope->node, "%.*s has no option %.*s",
                         STR_FORMAT(scope->type->name), STR_FORMAT(option->name));
    else if (!proto_read_literal(option, field))
        PROTO_REFUSE_NEW(scope->builder, scope->node, "the option %.*s needs a value of the type %s",
                         STR_FORMAT(option->name), proto_type_text(field));
}

static void check_option_target(const struct option_scope *scope, const struct proto_node *field)
{
    const struct proto_option *first =
        field->file == scope->node->file ? NULL : proto_find_option(field->options, FIELD_OPTION_TARGETS);

    for (const struct proto_option *target = first; target != NULL && target->field == first->field;
         target = target->next) {
        if (target->value == option_holders[scope->node->role].target ||
            !proto_spend(scope->builder, OPTION_WORK))
            return;
    }
    if (first != NULL)
        PROTO_REFUSE_NEW(scope->builder, scope->node, "the option %.*s does not apply to such a declaration",
                         STR_FORMAT(field->name));
}

static void interpret_option_list(const struct option_scope *scope, struct proto_option **list)
{
    struct proto_option *unsorted = *list;
    size_t count = 0;

    for (struct proto_option *option = unsorted; option != NULL && !scope->builder->failed;
         option = option->next) {
        struct option_scope inner;

        if (option->field == NULL && scope->type != NULL)
            read_written_option(scope, option);
        if (option->field != NULL)
            check_option_target(scope, option->field);
        if (option->field != NULL && option->is_extension)
            option->is_hidden = proto_is_hidden(scope->builder, scope->node, option->field);
        inner = inner_option_scope(scope, option->field == NULL ? NULL : option->field->of);
        interpret_option_list(&inner, &option->members);
        count++;
    }
    if (count > 0)
        *list = sort_option_list(scope->builder, &unsorted, count);
}

void proto_interpret_options(struct proto_builder *builder, struct proto_node *node)
{
    const struct proto_builder *standard = builder->built_in != NULL ? builder->built_in : builder;
    struct option_scope scope = {.builder = builder, .node = node, .type = NULL, .depth = 1};
    const struct proto_option *part = node->options;

    if (part == NULL)
        return;
    scope.type = proto_find_symbol(standard, str_of(option_holders[node->role].message));
    if (part->literal == PROTO_ENCODED) {
        for (node->options = NULL; part != NULL; part = part->next)
            decode_option_list(&scope, part->text, &node->options);
    }
    interpret_option_list(&scope, &node->options);
    join_option_parts(&scope, node->options);
}
