/* Prints an Avro schema as Java's Schema.toString does. The normal form has full names, and its properties
 * and aliases are sorted. Every attribute is written with a comma after it, for emit_close. */
#include "protocol/decode/avro_internal.h"

#include "common/hashmap.h"
#include "common/json/json_tree.h"
#include "common/json/json_value.h"
#include "protocol/decode/base/schema_walk.h"

#include <math.h>

/* Attributes with other names are properties. Among the types, only an enum has a default. */
static const char *const enum_attributes[] = {"default", "type",   "name", "namespace", "doc",     "fields",
                                              "items",   "values", "size", "symbols",   "aliases", NULL};
static const char *const field_attributes[] = {"name", "type", "default", "doc", "order", "aliases", NULL};

struct avro_printer {
    struct buf *to;
    struct arena *arena;
    bool is_normal;
    unsigned next_named;
    struct hashmap *defined; /* the printed names, in a resolved form; otherwise NULL */
    unsigned depth;
};

/* If memory runs out, it fails the output and returns a value without members. */
static const struct json_node *tree_to_print(struct avro_printer *it, struct str json, unsigned levels)
{
    static const struct json_node nothing = {.kind = 'n', .text = {"", 0}};
    const struct json_node *node = json_tree_parse(json, levels, it->arena);

    if (node != NULL)
        return node;
    it->to->status = PST_NOMEM;
    return &nothing;
}

static void print_avro_attribute(struct avro_printer *it, const char *name, struct str text)
{
    json_tree_print_text(str_of(name), it->to);
    emit_char(it->to, ':');
    json_tree_print_text(text, it->to);
    emit_char(it->to, ',');
}

static void copy_avro_text(struct avro_printer *it, const struct json_node *object, const char *name)
{
    const struct json_node *member = json_tree_get(object, name);

    if (json_tree_is(member, '"'))
        print_avro_attribute(it, name, member->text);
}

static void print_avro_property(struct avro_printer *it, const struct json_node *member)
{
    json_tree_print_text(member->name, it->to);
    emit_char(it->to, ':');
    if (member->kind == '{' || member->kind == '[')
        member = tree_to_print(it, member->text, JSON_ALL_LEVELS);
    json_tree_print(member, (struct json_style){.sorts_names = it->is_normal, .has_java_numbers = true},
                    it->to);
    emit_char(it->to, ',');
}

/* Returns whether there were any. */
static bool print_avro_properties(struct avro_printer *it, const struct json_node *object,
                                  const char *const *attributes)
{
    size_t from = it->to->length, i = 0;

    for (const struct json_node *next = object->first; next != NULL; next = next->next, i++) {
        const struct json_node *member = it->is_normal ? object->sorted[i] : next;
        const char *const *name = attributes;

        while (*name != NULL && !str_equal_text(member->name, *name))
            name++;
        if (*name == NULL)
            print_avro_property(it, member);
    }
    return it->to->length > from;
}

static struct str relative_avro_name(const struct avro_printer *it, struct str name, struct str space)
{
    struct str simple = avro_short_name(name);

    if (it->is_normal || !str_equal(avro_namespace(name), space))
        return name;
    for (enum avro_kind kind = AVRO_NULL; kind <= AVRO_UNION; kind++) {
        if (str_equal_text(simple, avro_kind_names[kind]))
            return name;
    }
    return simple;
}

/* Java drops the dot of an alias without a namespace, which would move the alias into `space`. */
static void print_avro_alias(struct avro_printer *it, struct str name, struct str space)
{
    if (space.length > 0 && avro_namespace(name).length == 0)
        name = str_of(arena_printf(it->arena, ".%.*s", STR_FORMAT(name)));
    else
        name = relative_avro_name(it, name, space);
    if (str_is_null(name))
        it->to->status = PST_NOMEM;
    json_tree_print_text(name, it->to);
    emit_char(it->to, ',');
}

static void print_avro_aliases(struct avro_printer *it, const struct avro_aliases *aliases, struct str space)
{
    bool *is_printed;

    if (aliases == NULL || aliases->count == 0)
        return;
    is_printed = arena_array(it->arena, aliases->count, sizeof *is_printed);
    if (is_printed == NULL) {
        it->to->status = PST_NOMEM;
        return;
    }
    buf_append_text(it->to, "\"aliases\":[");
    for (size_t i = 0; i < aliases->count; i++) {
        struct str name = it->is_normal ? aliases->sorted[i] : aliases->names[i];
        ptrdiff_t index = avro_find_alias(aliases, name) - aliases->sorted;

        if (!is_printed[index])
            print_avro_alias(it, name, space);
        is_printed[index] = true;
    }
    emit_close(it->to, ']');
    emit_char(it->to, ',');
}

/* Java reads the default of a float or a double also from a string. In the normal form, 1 equals 1.0. */
static void print_avro_default(struct avro_printer *it, enum avro_kind kind, const struct json_node *value)
{
    bool is_converted = (kind == AVRO_FLOAT || kind == AVRO_DOUBLE) && (value->kind == '"' || it->is_normal);
    double real;

    if (is_converted && json_value_real(value->text, false, &real) && isfinite(real)) {
        buf_append_text(it->to, "\"default\":");
        buf_append_double(it->to, str_equal_text(value->text, "-0") ? 0 : real);
        emit_char(it->to, ',');
    } else {
        print_avro_property(it, value);
    }
}

static void print_avro_order(struct avro_printer *it, const struct json_node *order, struct str word)
{
    if (order != NULL && str_equal_any_case(order->text, word))
        print_avro_attribute(it, "order", word);
}

static void print_avro_type(struct avro_printer *it, const struct avro_type *type, struct str space);

static void print_avro_field(struct avro_printer *it, const struct avro_member *field, struct str space)
{
    const struct json_node *object = tree_to_print(it, field->json, 1);
    const struct json_node *value = json_tree_get(object, "default"), *order = json_tree_get(object, "order");

    emit_char(it->to, '{');
    print_avro_attribute(it, "name", field->name);
    buf_append_text(it->to, "\"type\":");
    print_avro_type(it, field->type, space);
    emit_char(it->to, ',');
    copy_avro_text(it, object, "doc");
    if (value != NULL)
        print_avro_default(it, field->type->kind, value);
    print_avro_order(it, order, STR_LITERAL("descending"));
    print_avro_order(it, order, STR_LITERAL("ignore"));
    print_avro_aliases(it, field->aliases, str_null());
    print_avro_properties(it, object, field_attributes);
    emit_close(it->to, '}');
}

static void print_avro_members(struct avro_printer *it, const struct avro_type *type, struct str space)
{
    emit_char(it->to, '[');
    for (const struct avro_member *member = type->members; member < type->members + type->count; member++) {
        if (type->kind == AVRO_RECORD)
            print_avro_field(it, member, space);
        else if (type->kind == AVRO_ENUM)
            json_tree_print_text(member->name, it->to);
        else
            print_avro_type(it, member->type, space);
        emit_char(it->to, ',');
    }
    emit_close(it->to, ']');
}

static void print_avro_definition(struct avro_printer *it, const struct avro_type *type, struct str outer)
{
    const struct json_node *object = tree_to_print(it, type->json, 1);
    struct str space = avro_namespace(type->name);

    it->next_named++;
    if (it->defined != NULL && hashmap_put(it->defined, type->name, it) != PST_OK)
        it->to->status = PST_NOMEM;
    emit_char(it->to, '{');
    copy_avro_text(it, object, "type");
    print_avro_attribute(it, "name", it->is_normal ? type->name : avro_short_name(type->name));
    if (!str_equal(space, outer) && (!it->is_normal || space.length == 0))
        print_avro_attribute(it, "namespace", space);
    copy_avro_text(it, object, "doc");
    if (type->kind == AVRO_FIXED) {
        buf_printf(it->to, "\"size\":%zu", type->count);
    } else {
        buf_append_text(it->to, type->kind == AVRO_ENUM ? "\"symbols\":" : "\"fields\":");
        print_avro_members(it, type, space);
    }
    emit_char(it->to, ',');
    if (type->has_default)
        copy_avro_text(it, object, "default");
    print_avro_properties(it, object, type->kind == AVRO_ENUM ? enum_attributes : enum_attributes + 1);
    print_avro_aliases(it, type->aliases, space);
    emit_close(it->to, '}');
}

/* A primitive without properties is only its name. */
static void print_unnamed_avro(struct avro_printer *it, const struct avro_type *type, struct str space)
{
    size_t from = it->to->length;

    emit_char(it->to, '{');
    print_avro_attribute(it, "type", avro_title(type));
    if (type->items != NULL) {
        buf_append_text(it->to, type->kind == AVRO_MAP ? "\"values\":" : "\"items\":");
        print_avro_type(it, type->items, space);
        emit_char(it->to, ',');
    }
    if (print_avro_properties(it, tree_to_print(it, type->json, 1), enum_attributes + 1) ||
        type->items != NULL) {
        emit_close(it->to, '}');
    } else {
        it->to->length = from;
        json_tree_print_text(avro_title(type), it->to);
    }
}

/* A resolved form defines each named type at its first use, and the other forms where it was defined. */
static bool is_avro_type_defined(const struct avro_printer *it, const struct avro_type *type)
{
    return it->defined != NULL ? hashmap_get(it->defined, type->name) != NULL : type->number < it->next_named;
}

static void print_avro_type(struct avro_printer *it, const struct avro_type *type, struct str space)
{
    if (it->depth > WALK_DEPTH_MAX)
        it->to->status = PST_FULL;
    if (it->to->status != PST_OK)
        return;
    it->depth++;
    if (str_is_null(type->json))
        json_tree_print_text(avro_title(type), it->to);
    else if (type->kind == AVRO_UNION)
        print_avro_members(it, type, space);
    else if (str_is_null(type->name))
        print_unnamed_avro(it, type, space);
    else if (is_avro_type_defined(it, type))
        json_tree_print_text(relative_avro_name(it, type->name, space), it->to);
    else
        print_avro_definition(it, type, space);
    it->depth--;
}

void avro_print(const struct avro_schema *schema, enum schema_form form, struct buf *to)
{
    bool is_resolved = form == SCHEMA_RESOLVED || form == SCHEMA_RESOLVED_NORMAL;
    struct avro_printer it = {.to = to,
                              .arena = arena_new(WALK_BYTES_MAX),
                              .is_normal = form == SCHEMA_NORMAL || form == SCHEMA_RESOLVED_NORMAL,
                              .next_named = schema->first_own,
                              .defined = is_resolved ? hashmap_new() : NULL};

    if (it.arena == NULL || (is_resolved && it.defined == NULL))
        to->status = PST_NOMEM;
    else
        print_avro_type(&it, schema->root, STR_LITERAL(""));
    hashmap_free(it.defined);
    arena_free(it.arena);
}
