/* JSON as a tree, for code that visits values more than once. Numbers keep their text. Thread: any. */
#ifndef PENSTOCK_COMMON_JSON_JSON_TREE_H
#define PENSTOCK_COMMON_JSON_JSON_TREE_H

#include "common/json/json_scan.h"

#define JSON_ALL_LEVELS (JSON_PATH_DEPTH_MAX + 1)

struct json_node {
    struct str name;         /* in an object */
    struct str text;         /* the content of a string, or the JSON of any other value */
    struct json_node *first; /* item or member */
    struct json_node *next;
    union {
        struct json_node **sorted;    /* an object's members, by name */
        const struct json_node *link; /* of a string; for the tree's owner */
    };
    uint32_t count; /* of items or members */
    char kind;      /* the first character, but '0' for every number */
    uint8_t flags;  /* for the tree's owner */
};

/* Borrows `json`, which comes from json_checked. Containers below `levels` have only their text. A repeated
 * name has its first position and its last value. Returns NULL if the arena is full, or a number is longer
 * than JSON_NUMBER_BYTES_MAX. */
struct json_node *json_tree_parse(struct str json, unsigned levels, struct arena *arena);

/* The next four functions accept NULL, and any kind of node. */
struct json_node *json_tree_find(const struct json_node *object, struct str name);

static inline struct json_node *json_tree_get(const struct json_node *object, const char *name)
{
    return json_tree_find(object, str_of(name));
}

static inline bool json_tree_is(const struct json_node *node, char kind)
{
    return node != NULL && node->kind == kind;
}

static inline struct json_node *json_tree_first(const struct json_node *node)
{
    return node == NULL ? NULL : node->first;
}

/* Orders all values, as strcmp does. 1.0 equals 1, and the order of an object's members does not count. */
int json_tree_compare(const struct json_node *a, const struct json_node *b);

struct json_style {
    bool sorts_names;
    bool has_java_numbers; /* a number with a fraction or an exponent is written as Java writes a double */
};

/* Both write what Java's Jackson writes: no spaces, and only the necessary escapes. */
void json_tree_print(const struct json_node *node, struct json_style style, struct buf *to);
void json_tree_print_text(struct str text, struct buf *to);

#endif
