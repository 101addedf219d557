/* Parses a JSONPath, which json_select in common/json/json_scan.h evaluates.
 *
 * Supported steps: .name  ['name']  ["name"]  [3]  .*  [*]  and .. before any of them.  Any thread. */
#ifndef PENSTOCK_COMMON_JSON_JSON_PATH_H
#define PENSTOCK_COMMON_JSON_JSON_PATH_H

#include "common/status.h"
#include "common/str.h"

#define JSON_PATH_STEPS_MAX 32
#define JSON_PATH_DEPTH_MAX 200 /* nesting of objects and arrays that a path can descend into */

struct json_path_step {
    struct str name; /* null: an index or a wildcard */
    int64_t index;   /* -1: a name or a wildcard */
    bool at_any_depth;
};

struct json_path {
    struct json_path_step steps[JSON_PATH_STEPS_MAX];
    unsigned count;
};

/* The names are borrowed from `text`. Returns NULL on success, or a static error message. */
const char *json_path_parse(struct str text, struct json_path *ret);
/* The same for what follows the $. */
const char *json_path_add_steps(struct str text, struct json_path *path);

/* For code that walks a document itself. A set of states has bit N set if the first N steps lead to a value,
 * so the document has the states 1. Returns the states of a field (given a name and the index -1) or of an
 * array element (given a null name). */
uint64_t json_path_child_states(const struct json_path *path, uint64_t states, struct str name,
                                int64_t index);

/* Compares two decimal numbers exactly: *ret_order is below, at or above 0, as with strcmp. Returns false if
 * either is not a number. */
bool json_numbers_compare(struct str left, struct str right, int *ret_order);

#endif
