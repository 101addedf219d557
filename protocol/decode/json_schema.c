/* Parses a JSON Schema: checks the values of its keywords, and links each $ref to its target. */
#include "protocol/decode/json_schema_internal.h"

#include "common/hashmap.h"
#include "common/json/json_value.h"
#include "common/url.h"

enum keyword_form {
    FORM_ANY,
    FORM_TEXT,
    FORM_FLAG,
    FORM_NUMBER,
    FORM_NUMBER_OR_FLAG,
    FORM_POSITIVE,
    FORM_COUNT,
    FORM_LIST,
    FORM_NAMES,
    FORM_TYPES,
    FORM_REFERENCE,
    /* the forms below contain schemas */
    FORM_SCHEMA,
    FORM_SCHEMA_OR_LIST,
    FORM_SCHEMA_LIST,
    FORM_SCHEMA_MAP,
    FORM_DEFINITIONS,
    FORM_DEPENDENCIES,
};

static const struct {
    const char *keywords;
    const char *kinds;      /* of the value */
    const char *item_kinds; /* of what the value contains; NULL: any */
    const char *description;
} keyword_forms[] = {
    [FORM_ANY] = {"const", "{[\"0tfn", NULL, "a value"},
    [FORM_TEXT] = {"pattern", "\"", NULL, "a string"},
    [FORM_FLAG] = {"uniqueItems", "tf", NULL, "true or false"},
    [FORM_NUMBER] = {"minimum,maximum", "0", NULL, "a number"},
    [FORM_NUMBER_OR_FLAG] = {"exclusiveMinimum,exclusiveMaximum", "0tf", NULL, "a number"},
    [FORM_POSITIVE] = {"multipleOf", "0", NULL, "a number above 0"},
    [FORM_COUNT] =
        {"minLength,maxLength,minItems,maxItems,minProperties,maxProperties,minContains,maxContains", "0",
         NULL, "an integer that is not negative"},
    [FORM_LIST] = {"enum", "[", NULL, "an array"},
    [FORM_NAMES] = {"required", "[", "\"", "an array of names"},
    [FORM_TYPES] = {"type", "\"[", "\"",
                    "null, boolean, string, array, object, integer or number, or an array of those"},
    [FORM_REFERENCE] = {"$ref,$dynamicRef,$recursiveRef", "\"", NULL, "a string"},
    [FORM_SCHEMA] = {"additionalProperties,additionalItems,unevaluatedProperties,unevaluatedItems,"
                     "propertyNames,contains,not,if,then,else",
                     "{tf", NULL, "a schema"},
    [FORM_SCHEMA_OR_LIST] = {"items", "{[tf", NULL, "a schema"},
    [FORM_SCHEMA_LIST] = {"allOf,anyOf,oneOf,prefixItems", "[", NULL, "an array of schemas"},
    [FORM_SCHEMA_MAP] = {"properties,patternProperties,dependentSchemas", "{", NULL, "an object of schemas"},
    [FORM_DEFINITIONS] = {"definitions,$defs", "{", NULL, "an object of schemas"},
    [FORM_DEPENDENCIES] = {"dependencies,dependentRequired", "{", "{[tf", "an object of arrays of names"},
};

static const struct {
    const char *name;
    unsigned types;
} json_types[] = {{"null", JSON_TYPE_NULL},    {"boolean", JSON_TYPE_BOOLEAN}, {"string", JSON_TYPE_STRING},
                  {"array", JSON_TYPE_ARRAY},  {"object", JSON_TYPE_OBJECT},   {"integer", JSON_TYPE_INTEGER},
                  {"number", JSON_TYPE_NUMBER}};

/* A document, or a schema with an $id or an anchor, and the rules that hold inside it. */
struct json_scope {
    struct json_node *root;
    struct str uri;
    bool is_modern; /* since draft 2019-09, the keywords beside a $ref apply too */
    bool is_strict;
};

struct pending_reference {
    struct json_node *keyword;
    const struct json_scope *scope;
    struct pending_reference *next;
};

struct json_schema_parser {
    struct schema_walk walk;
    struct hashmap *scopes; /* by URI; an anchor's has its fragment */
    struct pending_reference *pending;
};

static unsigned json_types_named(struct str name)
{
    for (size_t i = 0; i < sizeof json_types / sizeof json_types[0]; i++) {
        if (str_equal_text(name, json_types[i].name))
            return json_types[i].types;
    }
    return 0;
}

const char *json_type_name(unsigned types)
{
    for (size_t i = 0; i < sizeof json_types / sizeof json_types[0]; i++) {
        if ((types & json_types[i].types) != 0 && (types & JSON_TYPE_FRACTION) == 0)
            return json_types[i].name;
    }
    return "number";
}

/* Returns 0 if the value of `type` is invalid. */
static unsigned json_types_listed(const struct json_node *value)
{
    unsigned types = json_types_named(value->text);

    if (value->count > 2 * sizeof json_types / sizeof json_types[0])
        return 0;
    FOR_EACH_JSON (item, value) {
        if (json_types_named(item->text) == 0)
            return 0;
        types |= json_types_named(item->text);
    }
    return types;
}

unsigned json_schema_types(const struct json_node *schema)
{
    const struct json_node *type = keyword_of(schema, "type");

    if (json_tree_is(schema, 'f'))
        return 0;
    return type == NULL ? JSON_TYPE_ANY : json_types_listed(type);
}

/* A dynamic reference is read as a plain one. */
const struct json_node *json_schema_reference(const struct json_node *schema)
{
    const struct json_node *keyword = keyword_of(schema, "$ref");

    if (keyword == NULL)
        keyword = keyword_of(schema, "$dynamicRef");
    return keyword != NULL ? keyword : keyword_of(schema, "$recursiveRef");
}

/* ---- URIs ---- */

/* Returns the text before the first `separator`, and leaves the rest, which begins with it. */
static struct str take_before(struct str *text, char separator)
{
    const char *end = memchr(text->at, separator, text->length);
    struct str before = str_of_bytes(text->at, end == NULL ? text->length : (size_t)(end - text->at));

    *text = str_of_bytes(text->at + before.length, text->length - before.length);
    return before;
}

static struct str join_uri(struct json_schema_parser *it, struct str start, const char *middle,
                           struct str end)
{
    const char *uri = NULL;

    if (schema_walk_step(&it->walk, 8 * (start.length + end.length)))
        uri = arena_printf(it->walk.arena, "%.*s%s%.*s", STR_FORMAT(start), middle, STR_FORMAT(end));
    if (uri == NULL)
        schema_walk_exhaust(&it->walk);
    return str_of(uri == NULL ? "" : uri);
}

static struct str folder_of_uri(struct str uri)
{
    while (uri.length > 0 && uri.at[uri.length - 1] != '/')
        uri.length--;
    return uri;
}

static struct str resolve_uri(struct json_schema_parser *it, struct str base, struct str uri)
{
    struct str path = base;

    if (memchr(uri.at, ':', uri.length) != NULL || it->walk.is_stopped)
        return uri;
    schema_walk_step(&it->walk, base.length);
    if (str_starts_with(uri, "/")) {
        take_before(&path, '/');
        if (str_take_prefix(&path, "//"))
            take_before(&path, '/');
        return join_uri(it, str_of_bytes(base.at, base.length - path.length), "", uri);
    }
    base = folder_of_uri(base);
    str_take_prefix(&uri, "./");
    while (base.length > 0 && str_take_prefix(&uri, "../"))
        base = folder_of_uri(str_of_bytes(base.at, base.length - 1));
    return join_uri(it, base, "", uri);
}

/* Returns NULL after stopping the walk. */
static const struct json_scope *add_json_scope(struct json_schema_parser *it, struct str key,
                                               struct json_scope scope)
{
    struct json_scope *copy = arena_alloc(it->walk.arena, sizeof *copy);

    if (copy == NULL || hashmap_put(it->scopes, key, copy) != PST_OK) {
        schema_walk_exhaust(&it->walk);
        return NULL;
    }
    *copy = scope;
    return copy;
}

/* Registers the schema's $id and anchors, and returns the scope inside it, or NULL. */
static const struct json_scope *enter_json_scope(struct json_schema_parser *it,
                                                 const struct json_scope *scope, struct json_node *schema)
{
    static const char *const names[] = {"id", "$id", "$anchor", "$dynamicAnchor"};

    for (size_t i = 0; scope != NULL && i < sizeof names / sizeof names[0]; i++) {
        const struct json_node *name = json_tree_get(schema, names[i]);
        struct json_scope inner = *scope;
        struct str text;

        if (!json_tree_is(name, '"'))
            continue;
        text = name->text;
        inner.root = schema;
        if (i >= 2 || str_take_prefix(&text, "#")) {
            add_json_scope(it, join_uri(it, scope->uri, "#", text), inner);
        } else if (text.length > 0) {
            inner.uri = resolve_uri(it, scope->uri, take_before(&text, '#'));
            scope = add_json_scope(it, inner.uri, inner);
        }
    }
    return scope;
}

/* ---- keywords ---- */

static bool has_keyword_form(const struct json_node *value, enum keyword_form form)
{
    const char *item_kinds = keyword_forms[form].item_kinds;
    int64_t count;
    double real;

    if (strchr(keyword_forms[form].kinds, value->kind) == NULL)
        return false;
    FOR_EACH_JSON (item, value) {
        if (item_kinds != NULL && strchr(item_kinds, item->kind) == NULL)
            return false;
    }
    if (value->kind == '0' && value->text.length > 400) /* every visit reads it */
        return false;
    if (form == FORM_COUNT)
        return json_value_integer(value->text, &count) && count >= 0;
    if (form == FORM_POSITIVE)
        return json_value_real(value->text, false, &real) && real > 0;
    return form != FORM_TYPES || json_types_listed(value) != 0;
}

static bool parse_json_subschema(struct json_schema_parser *it, const struct field_path *at,
                                 const struct json_scope *scope, struct json_node *schema);

static bool parse_keyword_content(struct json_schema_parser *it, const struct field_path *at,
                                  const struct json_scope *scope, struct json_node *value,
                                  enum keyword_form form)
{
    struct field_path path = {at};

    if (form == FORM_REFERENCE) {
        struct pending_reference *reference = arena_alloc(it->walk.arena, sizeof *reference);

        if (reference == NULL)
            return schema_walk_exhaust(&it->walk);
        *reference = (struct pending_reference){value, scope, it->pending};
        it->pending = reference;
    }
    if (form == FORM_SCHEMA || (form == FORM_SCHEMA_OR_LIST && value->kind != '['))
        return parse_json_subschema(it, at, scope, value);
    for (struct json_node *item = value->first; form > FORM_SCHEMA && item != NULL; item = item->next) {
        path.name = value->kind == '{' ? item->name : str_null();
        if ((form < FORM_DEFINITIONS || item->kind == '{') && !parse_json_subschema(it, &path, scope, item))
            return false;
        path.index++;
    }
    return true;
}

static bool parse_json_keyword(struct json_schema_parser *it, const struct field_path *at,
                               const struct json_scope *scope, struct json_node *schema,
                               struct json_node *value)
{
    bool is_hidden = !scope->is_modern && json_tree_is(json_tree_get(schema, "$ref"), '"');
    enum keyword_form form = FORM_ANY;

    for (; !str_list_has(str_of(keyword_forms[form].keywords), value->name); form++) {
        if (form == FORM_DEPENDENCIES)
            return true;
    }
    if (!has_keyword_form(value, form))
        return !scope->is_strict || schema_walk_fail(&it->walk, NULL, at, "expected %s, but found %.*s",
                                                     keyword_forms[form].description, STR_BRIEF(value->text));
    if (form == FORM_REFERENCE || (form != FORM_DEFINITIONS && !is_hidden)) {
        value->flags |= NODE_IS_KEYWORD;
        schema->flags |= form == FORM_REFERENCE ? NODE_HAS_RULES : NODE_HAS_RULES | NODE_HAS_OWN_RULES;
    }
    return parse_keyword_content(it, at, scope, value, form);
}

/* The recursion is as deep as the JSON, which json_checked has limited. */
static bool parse_json_subschema(struct json_schema_parser *it, const struct field_path *at,
                                 const struct json_scope *scope, struct json_node *schema)
{
    if (schema->kind == 't' || schema->kind == 'f' || (schema->flags & NODE_IS_PARSED) != 0)
        return true;
    if (schema->kind != '{')
        return !scope->is_strict ||
               schema_walk_fail(&it->walk, NULL, at, "a schema must be an object, true or false");
    schema->flags |= NODE_IS_PARSED;
    scope = enter_json_scope(it, scope, schema);
    for (struct json_node *value = schema->first; scope != NULL && value != NULL; value = value->next) {
        if (!parse_json_keyword(it, PATH_NAMED(at, value->name), scope, schema, value))
            return false;
    }
    return !it->walk.is_stopped;
}

/* ---- references ---- */

static struct str unescape_pointer_token(struct json_schema_parser *it, struct str token)
{
    char *name = arena_str_dup(it->walk.arena, token);
    size_t length = 0;

    for (; name != NULL && token.length > 0; length++) {
        if (str_take_prefix(&token, "~0"))
            name[length] = '~';
        else if (str_take_prefix(&token, "~1"))
            name[length] = '/';
        else
            url_take_byte(&token, &name[length]);
    }
    return str_of_bytes(name, length);
}

static struct json_node *follow_json_pointer(struct json_schema_parser *it, struct json_node *node,
                                             struct str pointer)
{
    while (node != NULL && str_take_prefix(&pointer, "/")) {
        struct str token = take_before(&pointer, '/');
        int64_t index;

        if (node->kind != '[' || !str_parse_i64(token, &index)) {
            node = json_tree_find(node, unescape_pointer_token(it, token));
            continue;
        }
        for (node = node->first; node != NULL && index != 0 && schema_walk_step(&it->walk, 0);
             index -= index > 0)
            node = node->next;
    }
    return node;
}

static bool link_json_reference(struct json_schema_parser *it, const struct pending_reference *reference)
{
    static const struct json_node anything = {.kind = 't'};
    struct str fragment = reference->keyword->text, uri = take_before(&fragment, '#');
    const struct json_scope *scope = reference->scope;
    struct json_node *target;

    if (uri.length > 0)
        scope = hashmap_get(it->scopes, resolve_uri(it, scope->uri, uri));
    if (scope == NULL)
        scope = hashmap_get(it->scopes, uri);
    str_take_prefix(&fragment, "#");
    if (scope != NULL && fragment.length > 0 && fragment.at[0] != '/')
        scope = hashmap_get(it->scopes, join_uri(it, scope->uri, "#", fragment));
    target = scope == NULL ? NULL : follow_json_pointer(it, scope->root, fragment);
    reference->keyword->link = target;
    if (target != NULL)
        return parse_json_subschema(it, PATH_NAMED(NULL, reference->keyword->text), scope, target);
    if (str_starts_with(uri, "http://json-schema.org/") || str_starts_with(uri, "https://json-schema.org/"))
        reference->keyword->link = &anything;
    else if (reference->scope->is_strict)
        return schema_walk_fail(&it->walk, NULL, NULL,
                                "a $ref names neither a part of the schema nor one of its references: %.*s",
                                STR_BRIEF(reference->keyword->text));
    return true;
}

static struct json_node *read_json_document(struct json_schema_parser *it, struct str text,
                                            struct arena *arena)
{
    struct str json = json_checked(json_without_mark(text));
    struct json_node *root;

    if (str_is_null(json)) {
        schema_walk_fail(&it->walk, NULL, NULL, "%s", json_find_mistake(json_without_mark(text)).text);
        return NULL;
    }
    json.at = arena_str_dup(arena, json);
    root = json.at == NULL ? NULL : json_tree_parse(json, JSON_ALL_LEVELS, arena);
    if (root == NULL)
        schema_walk_exhaust(&it->walk);
    return root;
}

static bool parse_json_document(struct json_schema_parser *it, struct json_node *root, struct str name,
                                bool is_strict)
{
    const struct json_node *draft = json_tree_get(root, "$schema");
    struct json_scope outer = {root, str_is_null(name) ? STR_LITERAL("") : name, .is_strict = is_strict};
    const struct json_scope *scope, *inner;

    outer.is_modern = draft != NULL && memmem(draft->text.at, draft->text.length, "/draft/20", 9) != NULL;
    scope = add_json_scope(it, outer.uri, outer);
    inner = enter_json_scope(it, scope, root);
    /* the name of the reference leads to the same scope as the document's $id */
    return inner != NULL && add_json_scope(it, outer.uri, *inner) != NULL &&
           parse_json_subschema(it, NULL, scope, root);
}

const struct json_schema *json_schema_parse(const struct schema_source *source, struct arena *arena,
                                            struct buf *reason)
{
    struct json_schema_parser it = {.walk = {.reason = reason}, .scopes = hashmap_new()};
    struct json_schema *schema = arena_alloc(arena, sizeof *schema);
    bool is_valid =
        schema != NULL && it.scopes != NULL ? schema_walk_begin(&it.walk) : schema_walk_exhaust(&it.walk);

    for (size_t i = 0; is_valid && i < source->count; i++) {
        struct json_node *root = read_json_document(&it, source->texts[i].text, arena);

        schema->root = root;
        is_valid = root != NULL && parse_json_document(&it, root, source->texts[i].name,
                                                       source->is_strict && i + 1 == source->count);
    }
    while (is_valid && !it.walk.is_stopped && it.pending != NULL) {
        const struct pending_reference *reference = it.pending;

        it.pending = reference->next;
        is_valid = link_json_reference(&it, reference);
    }
    hashmap_free(it.scopes);
    return schema_walk_end(&it.walk, is_valid) ? schema : NULL;
}
