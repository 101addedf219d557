/* Which records somebody looks for.  Thread: the search's. */
#ifndef PENSTOCK_BROKER_ADMIN_SEARCH_RECORD_FILTER_H
#define PENSTOCK_BROKER_ADMIN_SEARCH_RECORD_FILTER_H

#include "broker/http/http_path.h"
#include "common/text/json_path.h"
#include "common/text/regex.h"
#include "protocol/record_batch.h"

struct record_filter {
    struct str key; /* null: any */
    struct str value;
    struct str header_name;
    struct str header_value;
    struct regex *key_regex; /* in the place of the texts */
    struct regex *value_regex;
    struct str path;        /* "$.a.b": this part of a JSON value ... */
    struct str equals;      /* ... is this string or number */
    struct json_path steps; /* of `path` */
    int64_t undecided;      /* records that may match, but could not be tested */
    struct buf scratch;     /* a copy of a value that is read as JSON */
};

#define FILTER_REASON_BYTES 256

/* From the parameters key, value, header, match, path and equals; the texts are borrowed.  PST_INVALID:
 * `reason` says why. PST_NOMEM.  record_filter_free in any case. */
MUST_CHECK enum pst_status record_filter_read(const struct http_query *query, struct record_filter *ret,
                                              char reason[FILTER_REASON_BYTES]);
void record_filter_free(struct record_filter *filter);
bool record_filter_is_empty(const struct record_filter *filter);
/* Key and value are searched as they are stored and, if that finds nothing, with JSON's escapes decoded.
 * False also where the test cannot be made, which counts in `undecided`: a path for a value that is not JSON,
 * or a limit of size or time. */
bool record_filter_fits(struct record_filter *filter, const struct record *record);

#endif
