/* Tests a JSON document against a JSONPath and a value, in one pass and without building a tree.
 *
 * Supported steps: .name  ['name']  ["name"]  [3]  .*  [*]  and .. before any of them.  Any thread. */
#ifndef PENSTOCK_COMMON_TEXT_JSON_PATH_H
#define PENSTOCK_COMMON_TEXT_JSON_PATH_H

#include "common/status.h"
#include "common/str.h"

#define JSON_PATH_STEPS_MAX 32
#define JSON_PATH_DEPTH_MAX 200 /* of the objects and arrays that a path descends into */

struct json_path_step {
    struct str name; /* null: an index or a wildcard */
    int64_t index;   /* -1: a name or a wildcard */
    bool at_any_depth;
};

struct json_path {
    struct json_path_step steps[JSON_PATH_STEPS_MAX];
    unsigned count;
};

/* The names are borrowed from `text`.  Returns NULL, or what is wrong as a static text. */
const char *json_path_parse(struct str text, struct json_path *ret);

/* Whether any value that the path selects equals `wanted`: a string without its quotes, a number by its exact
 * decimal value, or true, false or null.  The document is overwritten.
 *
 * PST_OK: yes; PST_NOT_FOUND: no; PST_INVALID: not known, because the document is not JSON or too deep, or
 * because `wanted` would have to be compared with an object or an array. */
MUST_CHECK enum pst_status json_path_equals(const struct json_path *path, char *document, size_t length,
                                            struct str wanted);

#endif
