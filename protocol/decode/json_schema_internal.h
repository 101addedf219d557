/* What the parser, the validator and the comparison of JSON Schema share.
 *
 * A schema is its JSON tree, in which the parser has flagged each keyword that applies and has a valid value.
 * A missing schema is NULL, and accepts everything. */
#ifndef PENSTOCK_PROTOCOL_DECODE_JSON_SCHEMA_INTERNAL_H
#define PENSTOCK_PROTOCOL_DECODE_JSON_SCHEMA_INTERNAL_H

#include "protocol/decode/base/schema_walk.h"
#include "protocol/decode/json_schema.h"

#define SCHEMA_VISIT_COST 256u /* as bytes of a step: a visit looks up many keywords */

enum {
    NODE_IS_PARSED = 1,
    NODE_IS_KEYWORD = 2,
    NODE_HAS_RULES = 4,     /* a schema with a keyword that can refuse a value */
    NODE_HAS_OWN_RULES = 8, /* the same, with a keyword other than $ref */
};

enum {
    JSON_TYPE_NULL = 1,
    JSON_TYPE_BOOLEAN = 2,
    JSON_TYPE_STRING = 4,
    JSON_TYPE_ARRAY = 8,
    JSON_TYPE_OBJECT = 16,
    JSON_TYPE_INTEGER = 32,
    JSON_TYPE_FRACTION = 64,
    JSON_TYPE_NUMBER = JSON_TYPE_INTEGER | JSON_TYPE_FRACTION,
    JSON_TYPE_ANY = 127,
};

static inline const struct json_node *keyword_of(const struct json_node *schema, const char *name)
{
    const struct json_node *value = json_tree_get(schema, name);

    return value != NULL && (value->flags & NODE_IS_KEYWORD) != 0 ? value : NULL;
}

/* Declares `item`, and runs over the items or members of a node, which may be NULL. */
#define FOR_EACH_JSON(item, node)                                                                            \
    for (const struct json_node *item = json_tree_first(node); item != NULL; item = item->next)

static inline bool accepts_everything(const struct json_node *schema)
{
    return schema == NULL || (schema->kind != 'f' && (schema->flags & NODE_HAS_RULES) == 0);
}

/* Returns the keyword whose `link` is the schema that this one refers to, or NULL. */
const struct json_node *json_schema_reference(const struct json_node *schema);

static inline const struct json_node *referenced_or_own(const struct json_node *schema)
{
    const struct json_node *reference = json_schema_reference(schema);

    return reference == NULL ? schema : reference->link;
}

unsigned json_schema_types(const struct json_node *schema);
unsigned json_type_of(const struct json_node *value);
/* Names one of the types. */
const char *json_type_name(unsigned types);
/* Returns the schema of an array's first position, or NULL, and gives that of the items after
 * the positions. */
const struct json_node *json_schema_positions(const struct json_node *schema,
                                              const struct json_node **ret_rest);

struct json_bound {
    const struct json_node *value; /* NULL: none */
    bool is_exclusive;
};

/* `sign` is 1 for the upper bound of a number, and -1 for the lower one. */
struct json_bound json_schema_bound(const struct json_node *schema, int sign);
bool json_bound_contains(struct json_bound outer, struct json_bound inner, int sign);
/* Returns the value of a keyword such as maxLength. */
int64_t json_schema_count(const struct json_node *schema, const char *name, int64_t otherwise);
bool json_is_multiple(const struct json_node *value, const struct json_node *of);

/* `pattern` lies in a schema. Stops the walk if the pattern cannot be run. */
bool json_pattern_finds(struct schema_walk *walk, const struct field_path *at, struct str pattern,
                        struct str text);
/* `list` is an array in a schema, or NULL. */
bool json_list_has(struct schema_walk *walk, const struct json_node *list, const struct json_node *value);
bool json_schema_accepts(struct schema_walk *walk, const struct json_node *schema,
                         const struct json_node *value);

#endif
