/* Refuses the new Avro schemas that Apache Avro's Java library would refuse. */
#include "protocol/decode/avro_internal.h"

#include "common/hashmap.h"
#include "common/json/json_tree.h"
#include "common/json/json_value.h"
#include "protocol/decode/base/schema_walk.h"

#include <ctype.h>

struct avro_validator {
    struct schema_walk walk;
    unsigned next_named;
    struct hashmap *defined; /* by this schema itself, which may define a type of its references again */
    const struct schema_source *source;
};

static bool reject_avro(struct avro_validator *it, const struct field_path *at, const char *problem,
                        struct str text)
{
    return schema_walk_fail(&it->walk, NULL, at, "%s: %.*s", problem, STR_BRIEF(text));
}

/* Java accepts the letters of every script. Before 1.12 it accepted any namespace, and Debezium makes
 * namespaces from topic names. */
static bool check_avro_name(struct avro_validator *it, const struct field_path *at, struct str name,
                            bool has_dots)
{
    size_t namespace_length = has_dots ? avro_namespace(name).length : 0;
    bool is_first = true, is_valid = true;

    for (size_t i = 0; i < name.length; i++) {
        unsigned char c = (unsigned char)name.at[i];
        bool may_follow = isdigit(c) || (has_dots && c == '.');
        bool is_in_namespace = i < namespace_length && c != '.';

        is_valid &= is_in_namespace || isalpha(c) || c == '_' || c >= 0x80 || (may_follow && !is_first);
        is_first = c == '.';
    }
    if ((is_valid && !is_first) || it->source->allows_any_name)
        return true;
    return reject_avro(it, at, "a name must consist of letters, digits and _, and not begin with a digit",
                       name);
}

static bool check_avro_aliases(struct avro_validator *it, const struct field_path *at, struct str list)
{
    bool is_valid = str_is_null(list) || json_kind(list) == '[';

    for (struct str rest = list, item; is_valid && json_next_item(&rest, NULL, &item);)
        is_valid = json_kind(item) == '"';
    return is_valid || reject_avro(it, at, "aliases must be an array of strings", list);
}

static bool fits_as_default(struct schema_walk *walk, const struct avro_type *type,
                            const struct json_node *value);

static bool has_fitting_default(struct schema_walk *walk, const struct avro_member *field)
{
    const struct json_node *value;
    double real;

    if (str_is_null(field->default_json) || !schema_walk_step(walk, field->default_json.length))
        return false;
    value = json_tree_parse(field->default_json, JSON_ALL_LEVELS, walk->arena);
    if (value == NULL)
        return schema_walk_exhaust(walk);
    if (value->kind == '"' && (field->type->kind == AVRO_FLOAT || field->type->kind == AVRO_DOUBLE))
        return json_value_real(value->text, false, &real);
    return fits_as_default(walk, field->type, value);
}

static bool fits_as_complex_default(struct schema_walk *walk, const struct avro_type *type,
                                    const struct json_node *value)
{
    bool fits = type->kind != AVRO_UNION && value->kind == (type->kind == AVRO_ARRAY ? '[' : '{');

    if (type->kind == AVRO_UNION) {
        for (size_t i = 0; !fits && !walk->is_stopped && i < type->count; i++)
            fits = fits_as_default(walk, type->members[i].type, value);
    } else if (type->kind == AVRO_RECORD) {
        for (size_t i = 0; fits && i < type->count; i++) {
            const struct avro_member *field = &type->members[i];
            const struct json_node *member = json_tree_find(value, field->name);

            fits = member != NULL ? fits_as_default(walk, field->type, member)
                                  : has_fitting_default(walk, field);
        }
    } else {
        for (const struct json_node *item = value->first; fits && item != NULL; item = item->next)
            fits = fits_as_default(walk, type->items, item);
    }
    return fits;
}

static bool fits_as_default(struct schema_walk *walk, const struct avro_type *type,
                            const struct json_node *value)
{
    int64_t number;

    if (!schema_walk_step(walk, 0))
        return false;
    switch (type->kind) {
    case AVRO_NULL:
        return value->kind == 'n';
    case AVRO_BOOLEAN:
        return value->kind == 't' || value->kind == 'f';
    case AVRO_INT:
    case AVRO_LONG:
        return value->kind == '0' && str_parse_i64(value->text, &number) &&
               (type->kind == AVRO_LONG || number == (int32_t)number);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return value->kind == '0';
    case AVRO_BYTES:
    case AVRO_STRING:
    case AVRO_ENUM:
    case AVRO_FIXED:
        return value->kind == '"';
    default:
        return schema_walk_enter(walk, 0) &&
               schema_walk_leave(walk, fits_as_complex_default(walk, type, value));
    }
}

static bool is_avro_order(struct str json)
{
    return str_is_word(json, "\"ascending\"") || str_is_word(json, "\"descending\"") ||
           str_is_word(json, "\"ignore\"");
}

static bool check_avro_type(struct avro_validator *it, const struct field_path *at,
                            const struct avro_type *type);

static bool check_avro_field(struct avro_validator *it, const struct field_path *at,
                             const struct avro_member *field)
{
    static const char *const names[] = {"aliases", "order"};
    struct str attributes[2];

    json_find_members(field->json, names, 2, attributes);
    if (!check_avro_name(it, at->parent, field->name, false) || !check_avro_aliases(it, at, attributes[0]) ||
        !check_avro_type(it, at, field->type))
        return false;
    if (!str_is_null(attributes[1]) && !is_avro_order(attributes[1]))
        return reject_avro(it, at, "the order must be ascending, descending or ignore", attributes[1]);
    if (it->source->allows_any_default || str_is_null(field->default_json) ||
        has_fitting_default(&it->walk, field))
        return true;
    return schema_walk_fail(&it->walk, NULL, at, "the default %.*s does not fit the type %.*s",
                            STR_BRIEF(field->default_json), STR_BRIEF(avro_title(field->type)));
}

static bool check_avro_member(struct avro_validator *it, const struct field_path *at, enum avro_kind of,
                              const struct avro_member *member)
{
    if (of == AVRO_RECORD)
        return check_avro_field(it, PATH_NAMED(at, member->name), member);
    if (of == AVRO_ENUM)
        return check_avro_name(it, at, member->name, false);
    if (member->type->kind == AVRO_UNION)
        return reject_avro(it, at, "a union cannot contain a union", member->json);
    return check_avro_type(it, at, member->type);
}

static bool check_avro_definition(struct avro_validator *it, const struct field_path *at,
                                  const struct avro_type *type)
{
    static const char *const names[] = {"aliases", "default"};
    struct str attributes[2];

    if (hashmap_get(it->defined, type->name) != NULL)
        return reject_avro(it, at, "a type is defined twice; refer to it by its name", type->name);
    if (hashmap_put(it->defined, type->name, it) != PST_OK)
        return schema_walk_exhaust(&it->walk);
    for (enum avro_kind kind = AVRO_NULL; kind <= AVRO_STRING; kind++) {
        if (str_equal_text(type->name, avro_kind_names[kind]))
            return reject_avro(it, at, "a type has the name of a primitive type", type->name);
    }
    json_find_members(type->json, names, 2, attributes);
    if (type->has_default && avro_find_member(type, json_unquote(attributes[1], it->walk.arena)) == NULL)
        return reject_avro(it, at, "the default of an enum is not one of its symbols", attributes[1]);
    for (size_t i = 0; type->aliases != NULL && i < type->aliases->count; i++) {
        if (!check_avro_name(it, at, type->aliases->names[i], true))
            return false;
    }
    return check_avro_name(it, at, type->name, true) && check_avro_aliases(it, at, attributes[0]);
}

/* Visits each named type only where it is defined, so the recursion is as deep as the parser's. */
static bool check_avro_type(struct avro_validator *it, const struct field_path *at,
                            const struct avro_type *type)
{
    if (type->items != NULL)
        return check_avro_type(it, PATH_ITEM(at, -1), type->items);
    if (!str_is_null(type->name)) {
        if (type->number < it->next_named)
            return true;
        it->next_named++;
        if (!check_avro_definition(it, at, type))
            return false;
    }
    for (size_t i = 0; type->members != NULL && i < type->count; i++) {
        if (i > 0 && str_equal(type->sorted[i - 1]->name, type->sorted[i]->name))
            return schema_walk_fail(&it->walk, NULL, at, "the %s has %.*s twice", avro_kind_names[type->kind],
                                    STR_BRIEF(type->sorted[i]->name));
        if (!check_avro_member(it, at, type->kind, &type->members[i]))
            return false;
    }
    return true;
}

bool avro_validate(const struct avro_schema *schema, const struct schema_source *source, struct buf *reason)
{
    struct avro_validator it = {{.reason = reason}, schema->first_own, hashmap_new(), source};
    bool is_valid;

    if (it.defined == NULL)
        return schema_walk_exhaust(&it.walk);
    is_valid = schema_walk_begin(&it.walk) && check_avro_type(&it, NULL, schema->root);
    hashmap_free(it.defined);
    return schema_walk_end(&it.walk, is_valid);
}
