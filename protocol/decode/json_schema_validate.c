/* Validates a document against a JSON Schema. */
#include "protocol/decode/json_schema_internal.h"

#include "common/json/json_value.h"
#include "common/text/regex.h"
#include "common/utf8.h"

#include <float.h>
#include <stdlib.h>

#define PATTERN_COST (128u << 10) /* of compiling one, as bytes of a step */

/* One value, and the schemas that apply to it. */
struct json_check {
    struct schema_walk *walk;
    const struct field_path *at;
    const struct json_node *value;
    bool *evaluated; /* for each item or member; NULL unless a keyword such as unevaluatedItems needs it */
};

#define REFUSE(it, ...) schema_walk_fail((it)->walk, NULL, (it)->at, __VA_ARGS__)

unsigned json_type_of(const struct json_node *value)
{
    static const unsigned char types[128] = {
        ['n'] = JSON_TYPE_NULL,   ['t'] = JSON_TYPE_BOOLEAN, ['f'] = JSON_TYPE_BOOLEAN,
        ['"'] = JSON_TYPE_STRING, ['['] = JSON_TYPE_ARRAY,   ['{'] = JSON_TYPE_OBJECT};
    struct decimal_value decimal;
    double real;

    if (value->kind != '0')
        return types[(int)value->kind];
    if (!json_value_real(value->text, false, &real) || real > 1e30 || real < -1e30)
        return JSON_TYPE_INTEGER;
    return json_value_decimal(value->text, 0, &decimal) ? JSON_TYPE_INTEGER : JSON_TYPE_FRACTION;
}

const struct json_node *json_schema_positions(const struct json_node *schema,
                                              const struct json_node **ret_rest)
{
    const struct json_node *items = keyword_of(schema, "items");

    *ret_rest = json_tree_is(items, '[') ? keyword_of(schema, "additionalItems") : items;
    return json_tree_first(json_tree_is(items, '[') ? items : keyword_of(schema, "prefixItems"));
}

bool json_bound_contains(struct json_bound outer, struct json_bound inner, int sign)
{
    int order;

    if (outer.value == NULL || inner.value == NULL)
        return outer.value == NULL;
    order = sign * json_tree_compare(outer.value, inner.value);
    return order > 0 || (order == 0 && (inner.is_exclusive || !outer.is_exclusive));
}

/* In draft 4, exclusiveMaximum is a flag. */
struct json_bound json_schema_bound(const struct json_node *schema, int sign)
{
    struct json_bound open = {keyword_of(schema, sign > 0 ? "exclusiveMaximum" : "exclusiveMinimum"), true};
    struct json_bound plain = {keyword_of(schema, sign > 0 ? "maximum" : "minimum"),
                               json_tree_is(open.value, 't')};

    return json_tree_is(open.value, '0') && json_bound_contains(plain, open, sign) ? open : plain;
}

int64_t json_schema_count(const struct json_node *schema, const char *name, int64_t otherwise)
{
    const struct json_node *keyword = keyword_of(schema, name);
    int64_t count;

    return keyword != NULL && json_value_integer(keyword->text, &count) ? count : otherwise;
}

/* Integers are exact. Other numbers get the tolerance that makes 0.07 a multiple of 0.01. */
bool json_is_multiple(const struct json_node *value, const struct json_node *of)
{
    double dividend, divisor, quotient;
    int64_t whole, step;

    if (str_parse_i64(value->text, &whole) && str_parse_i64(of->text, &step))
        return whole % step == 0;
    if (!json_value_real(value->text, false, &dividend) || !json_value_real(of->text, false, &divisor))
        return false;
    quotient = __builtin_fabs(dividend / divisor);
    return quotient >= 0x1p52 ||
           __builtin_fabs(quotient - (double)(int64_t)(quotient + 0.5)) <= quotient * 2 * DBL_EPSILON;
}

static void free_json_pattern(void *slot)
{
    if (*(struct regex **)slot != NULL)
        regex_free(*(struct regex **)slot);
}

struct pattern_check {
    struct time_check check;
    struct schema_walk *walk;
};

static bool pattern_may_go_on(struct time_check *check)
{
    return schema_walk_step(((struct pattern_check *)check)->walk, TIME_CHECK_BYTES);
}

bool json_pattern_finds(struct schema_walk *walk, const struct field_path *at, struct str pattern,
                        struct str text)
{
    struct regex **regex = schema_walk_slot(walk, pattern.at, NULL, 0, sizeof *regex);
    struct pattern_check limit = {{pattern_may_go_on}, walk};
    char error[REGEX_ERROR_BYTES];
    enum pst_status status;

    if (regex == NULL || !schema_walk_step(walk, (*regex == NULL ? PATTERN_COST : 256) + 8 * text.length))
        return false;
    if (*regex == NULL && (arena_on_clear(walk->arena, free_json_pattern, regex) != PST_OK ||
                           regex_new_ecmascript(pattern, regex, error) != PST_OK))
        return schema_walk_stop(walk, at, "the schema has a pattern that is invalid or too large: ", pattern);
    status = regex_search(*regex, text, &limit.check);
    return status == PST_OK || (status != PST_NOT_FOUND && schema_walk_exhaust(walk));
}

static int compare_json_items(const void *a, const void *b)
{
    return json_tree_compare(*(const struct json_node *const *)a, *(const struct json_node *const *)b);
}

/* Sorts an array that is not empty, once in a walk. Returns NULL after stopping the walk. */
static const struct json_node **sorted_json_items(struct schema_walk *walk, const struct json_node *list)
{
    const struct json_node **items = schema_walk_slot(walk, list, NULL, 0, list->count * sizeof *items);
    size_t count = 0;

    if (items == NULL || items[0] != NULL)
        return items;
    if (!schema_walk_step(walk, 16 * list->text.length))
        return NULL;
    FOR_EACH_JSON (item, list)
        items[count++] = item;
    qsort(items, count, sizeof *items, compare_json_items);
    return items;
}

bool json_list_has(struct schema_walk *walk, const struct json_node *list, const struct json_node *value)
{
    const struct json_node **items = json_tree_first(list) == NULL ? NULL : sorted_json_items(walk, list);

    return items != NULL &&
           schema_walk_step(walk, 16 * (value->text.length + list->text.length / list->count)) &&
           bsearch(&value, items, list->count, sizeof *items, compare_json_items) != NULL;
}

static bool check_json(const struct json_check *it, const struct json_node *schema);

/* Checks the item or member at `index`, if there is a schema for it. */
static bool check_json_child(const struct json_check *it, const struct json_node *schema,
                             const struct json_node *child, size_t index)
{
    const struct field_path path = {it->at, it->value->kind == '{' ? child->name : str_null(),
                                    (int64_t)index};

    if (!check_json(&(struct json_check){it->walk, &path, child}, schema))
        return false;
    if (schema != NULL && it->evaluated != NULL)
        it->evaluated[index] = true;
    return true;
}

static bool check_json_count(const struct json_check *it, const struct json_node *schema,
                             const char *min_name, const char *max_name, int64_t count)
{
    int64_t min = json_schema_count(schema, min_name, 0),
            max = json_schema_count(schema, max_name, INT64_MAX);

    return (count >= min && count <= max) ||
           REFUSE(it, "%s is %lld, but the value has %lld", count < min ? min_name : max_name,
                  (long long)(count < min ? min : max), (long long)count);
}

static bool check_json_number(const struct json_check *it, const struct json_node *schema)
{
    static const char *const relations[2][2] = {{"at least", "more than"}, {"at most", "less than"}};
    const struct json_node *step = keyword_of(schema, "multipleOf");

    for (int sign = -1; sign <= 1; sign += 2) {
        struct json_bound bound = json_schema_bound(schema, sign);

        if (!json_bound_contains(bound, (struct json_bound){it->value}, sign))
            return REFUSE(it, "expected %s %.*s, but found %.*s", relations[sign > 0][bound.is_exclusive],
                          STR_BRIEF(bound.value->text), STR_BRIEF(it->value->text));
    }
    return step == NULL || json_is_multiple(it->value, step) ||
           REFUSE(it, "expected a multiple of %.*s", STR_BRIEF(step->text));
}

static bool check_json_string(const struct json_check *it, const struct json_node *schema)
{
    const struct json_node *pattern = keyword_of(schema, "pattern");
    struct str text = it->value->text;
    int64_t characters = 0;

    for (size_t i = 0; i < text.length; i++)
        characters += !utf8_is_continuation(text.at[i]);
    if (pattern != NULL && !json_pattern_finds(it->walk, it->at, pattern->text, text))
        return REFUSE(it, "the string does not match the pattern %.*s", STR_BRIEF(pattern->text));
    return check_json_count(it, schema, "minLength", "maxLength", characters);
}

static bool check_unique_items(const struct json_check *it)
{
    const struct json_node **items = sorted_json_items(it->walk, it->value);

    if (items == NULL || !schema_walk_step(it->walk, 8 * it->value->text.length))
        return false;
    for (size_t i = 1; i < it->value->count; i++) {
        if (json_tree_compare(items[i - 1], items[i]) == 0)
            return REFUSE(it, "the items must be unique, but %.*s occurs twice", STR_BRIEF(items[i]->text));
    }
    return true;
}

static bool check_json_contains(const struct json_check *it, const struct json_node *schema)
{
    const struct json_node *wanted = keyword_of(schema, "contains");
    int64_t matches = 0;
    size_t index = 0;

    if (wanted == NULL)
        return true;
    it->walk->trials++;
    FOR_EACH_JSON (item, it->value)
        matches += check_json_child(it, wanted, item, index++);
    it->walk->trials--;
    if (matches == 0 && keyword_of(schema, "minContains") == NULL)
        return REFUSE(it, "no item matches the schema in \"contains\"");
    return check_json_count(it, schema, "minContains", "maxContains", matches);
}

static bool check_json_array(const struct json_check *it, const struct json_node *schema)
{
    const struct json_node *rest, *position = json_schema_positions(schema, &rest);
    size_t index = 0;

    FOR_EACH_JSON (item, it->value) {
        if (!check_json_child(it, position != NULL ? position : rest, item, index++))
            return false;
        if (position != NULL)
            position = position->next;
    }
    if (it->value->count > 1 && json_tree_is(keyword_of(schema, "uniqueItems"), 't') &&
        !check_unique_items(it))
        return false;
    return check_json_contains(it, schema) &&
           check_json_count(it, schema, "minItems", "maxItems", it->value->count);
}

static bool check_required_names(const struct json_check *it, const struct json_node *names)
{
    FOR_EACH_JSON (name, names) {
        if (!schema_walk_step(it->walk, name->text.length) || json_tree_find(it->value, name->text) == NULL)
            return schema_walk_fail(it->walk, NULL, PATH_NAMED(it->at, name->text), "the field is required");
    }
    return true;
}

static bool check_json_member(const struct json_check *it, const struct json_node *schema,
                              const struct json_node *member, size_t index)
{
    const struct json_node *own = json_tree_find(keyword_of(schema, "properties"), member->name);
    const struct json_node name = {.kind = '"', .text = member->name};
    const struct json_check of_name = {it->walk, PATH_NAMED(it->at, member->name), &name};
    bool is_covered = own != NULL;

    if (!check_json(&of_name, keyword_of(schema, "propertyNames")) ||
        !check_json_child(it, own, member, index))
        return false;
    FOR_EACH_JSON (pattern, keyword_of(schema, "patternProperties")) {
        if (!json_pattern_finds(it->walk, it->at, pattern->name, member->name))
            continue;
        is_covered = true;
        if (!check_json_child(it, pattern, member, index))
            return false;
    }
    return is_covered || check_json_child(it, keyword_of(schema, "additionalProperties"), member, index);
}

static bool check_json_dependencies(const struct json_check *it, const struct json_node *rules)
{
    FOR_EACH_JSON (rule, rules) {
        if (!schema_walk_step(it->walk, rule->name.length))
            return false;
        if (json_tree_find(it->value, rule->name) == NULL)
            continue;
        if (rule->kind == '[' ? !check_required_names(it, rule) : !check_json(it, rule))
            return false;
    }
    return true;
}

static bool check_json_object(const struct json_check *it, const struct json_node *schema)
{
    size_t index = 0;

    FOR_EACH_JSON (member, it->value) {
        if (!check_json_member(it, schema, member, index++))
            return false;
    }
    return check_required_names(it, keyword_of(schema, "required")) &&
           check_json_dependencies(it, keyword_of(schema, "dependencies")) &&
           check_json_dependencies(it, keyword_of(schema, "dependentRequired")) &&
           check_json_dependencies(it, keyword_of(schema, "dependentSchemas")) &&
           check_json_count(it, schema, "minProperties", "maxProperties", it->value->count);
}

static bool check_own_keywords(const struct json_check *it, const struct json_node *schema)
{
    const struct json_node *values = keyword_of(schema, "enum"), *constant = keyword_of(schema, "const");
    const struct json_node *value = it->value;

    if ((json_schema_types(schema) & json_type_of(value)) == 0)
        return REFUSE(it, "expected the type %.*s, but found %s", STR_BRIEF(keyword_of(schema, "type")->text),
                      json_type_name(json_type_of(value)));
    if (values != NULL && !json_list_has(it->walk, values, value))
        return REFUSE(it, "expected one of %.*s, but found %.*s", STR_BRIEF(values->text),
                      STR_BRIEF(value->text));
    if (constant != NULL &&
        (!schema_walk_step(it->walk, 8 * constant->text.length) || json_tree_compare(constant, value) != 0))
        return REFUSE(it, "expected %.*s, but found %.*s", STR_BRIEF(constant->text), STR_BRIEF(value->text));
    switch (value->kind) {
    case '0':
        return check_json_number(it, schema);
    case '"':
        return check_json_string(it, schema);
    case '[':
        return check_json_array(it, schema);
    case '{':
        return check_json_object(it, schema);
    default:
        return true;
    }
}

static bool try_json(const struct json_check *it, const struct json_node *schema)
{
    bool fits;

    it->walk->trials++;
    fits = check_json(it, schema);
    it->walk->trials--;
    return fits;
}

static bool check_json_branches(const struct json_check *it, const struct json_node *branches, bool wants_one)
{
    const struct json_node *closest = NULL;
    unsigned type = branches == NULL ? 0 : json_type_of(it->value);
    size_t matches = 0, of_that_type = 0;

    FOR_EACH_JSON (branch, branches) {
        matches += try_json(it, branch);
        if (it->walk->is_stopped || (matches > 0 && !wants_one && it->evaluated == NULL))
            break;
        if ((json_schema_types(branch) & type) != 0) {
            closest = branch;
            of_that_type++;
        }
    }
    if (branches == NULL || matches == 1 || (matches > 1 && !wants_one))
        return true;
    if (of_that_type == 1 && it->walk->trials == 0)
        return check_json(it, closest); /* names the field inside the branch */
    return REFUSE(it, "the value matches %s of the schemas in \"%.*s\"",
                  matches == 0 ? "none" : "more than one", STR_FORMAT(branches->name));
}

static bool check_combined_schemas(const struct json_check *it, const struct json_node *schema)
{
    const struct json_node *reference = json_schema_reference(schema);
    const struct json_node *condition = keyword_of(schema, "if"), *excluded = keyword_of(schema, "not");

    if (reference != NULL && reference->link == NULL)
        return schema_walk_stop(it->walk, it->at, "the schema lacks the target of a $ref: ", reference->text);
    if (reference != NULL && !check_json(it, reference->link))
        return false;
    FOR_EACH_JSON (part, keyword_of(schema, "allOf")) {
        if (!check_json(it, part))
            return false;
    }
    if (excluded != NULL && try_json(it, excluded))
        return REFUSE(it, "the value matches the schema in \"not\"");
    if (condition != NULL && !check_json(it, keyword_of(schema, try_json(it, condition) ? "then" : "else")))
        return false;
    return check_json_branches(it, keyword_of(schema, "anyOf"), false) &&
           check_json_branches(it, keyword_of(schema, "oneOf"), true);
}

/* What a schema has evaluated counts for the schema around it only if it has accepted the value. */
static bool check_json_keywords(const struct json_check *outer, const struct json_node *schema)
{
    const struct json_node *rest =
        keyword_of(schema, outer->value->kind == '[' ? "unevaluatedItems" : "unevaluatedProperties");
    struct json_check it = *outer;
    size_t index = 0;

    if (rest != NULL || outer->evaluated != NULL) {
        it.evaluated = arena_array(it.walk->arena, it.value->count, sizeof *it.evaluated);
        if (it.evaluated == NULL)
            return schema_walk_exhaust(it.walk);
    }
    if (!check_own_keywords(&it, schema) || !check_combined_schemas(&it, schema))
        return false;
    for (const struct json_node *child = it.value->first; rest != NULL && child != NULL;
         child = child->next) {
        if (!it.evaluated[index] && !check_json_child(&it, rest, child, index))
            return false;
        index++;
    }
    for (size_t i = 0; outer->evaluated != NULL && i < it.value->count; i++)
        outer->evaluated[i] |= it.evaluated[i];
    return true;
}

static bool check_json(const struct json_check *it, const struct json_node *schema)
{
    if (!schema_walk_step(it->walk, it->value->first == NULL ? it->value->text.length : 0))
        return false;
    if (accepts_everything(schema))
        return true;
    if (schema->kind == 'f')
        return REFUSE(it, "the schema does not allow it");
    return schema_walk_enter(it->walk, SCHEMA_VISIT_COST) &&
           schema_walk_leave(it->walk, check_json_keywords(it, schema));
}

bool json_schema_accepts(struct schema_walk *walk, const struct json_node *schema,
                         const struct json_node *value)
{
    return try_json(&(struct json_check){walk, NULL, value}, schema);
}

/* The output is printed from the tree, so a repeated name cannot carry a value past the validation. */
bool json_schema_encode(const struct json_schema *schema, struct str json, struct buf *to, struct buf *reason)
{
    struct schema_walk walk = {.reason = reason};
    struct json_check it = {&walk};
    bool is_valid;

    if (schema_walk_begin(&walk))
        it.value = json_tree_parse(json, JSON_ALL_LEVELS, walk.arena);
    is_valid = it.value != NULL ? check_json(&it, schema->root) : schema_walk_exhaust(&walk);
    if (is_valid)
        json_tree_print(it.value, (struct json_style){0}, to);
    return schema_walk_end(&walk, is_valid);
}
