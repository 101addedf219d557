/* Paths and queries of HTTP requests.  Any thread. */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_PATH_H
#define PENSTOCK_BROKER_HTTP_HTTP_PATH_H

#include "common/arena.h"
#include "common/str.h"

#define HTTP_VALUES_MAX     4u
#define HTTP_PARAMETERS_MAX 32u

/* "%41" is "A"; in a query "+" is a blank.  Null: out of memory, or not well formed; "%00" and bytes that are
 * no UTF-8 are, too, what their user typed. */
struct str http_decode(struct str text, bool in_query, struct arena *arena);

/* Whether the raw path fits a pattern such as "/api/v1/topics/{}/records"; the segments in the place of "{}"
 * are decoded one by one, so that a name may hold a slash. */
bool http_path_fits(struct str path, const char *pattern, struct arena *arena, struct str *ret_values);

struct http_parameter {
    struct str name;
    struct str value;
};

struct http_query {
    struct http_parameter at[HTTP_PARAMETERS_MAX];
    unsigned count;
};

/* False: not well formed, or more than HTTP_PARAMETERS_MAX. */
bool http_query_parse(struct str text, struct arena *arena, struct http_query *ret);
/* The value of the first parameter of the name; null: it is not there. */
struct str http_query_find(const struct http_query *query, const char *name);
/* Whether the parameter is 1 or true. */
bool http_query_flag(const struct http_query *query, const char *name);

#endif
