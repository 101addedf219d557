/* Parses the paths and queries of HTTP requests. Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_PATH_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_PATH_H

#include "common/arena.h"
#include "common/str.h"

#define HTTP_VALUES_MAX     4u
#define HTTP_PARAMETERS_MAX 32u

/* Decodes percent escapes and, in a query, "+" as a space. Returns a null string if the input is malformed
 * or memory runs out. "%00" and bytes that are not UTF-8 are accepted. */
struct str http_decode(struct str text, bool in_query, struct arena *arena);

/* Returns whether the raw path matches a pattern such as "/api/v1/topics/{}/records". The segments that
 * match "{}" are decoded separately, so a name may contain a slash. */
bool http_path_matches(struct str path, const char *pattern, struct arena *arena, struct str *ret_values);

struct http_parameter {
    struct str name;
    struct str value;
};

struct http_query {
    struct http_parameter at[HTTP_PARAMETERS_MAX];
    unsigned count;
};

/* Returns false if the query is malformed or has more than HTTP_PARAMETERS_MAX parameters. */
bool http_query_parse(struct str text, struct arena *arena, struct http_query *ret);
/* Returns the value of the first parameter with this name, or a null string if there is none. */
struct str http_query_find(const struct http_query *query, const char *name);
/* Returns whether the parameter is "1" or "true". */
bool http_query_flag(const struct http_query *query, const char *name);

#endif
