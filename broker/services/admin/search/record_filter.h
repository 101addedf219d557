/* The filter of a record search. Thread: the search's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_RECORD_FILTER_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_RECORD_FILTER_H

#include "broker/services/http/http_path.h"
#include "common/json/json_path.h"
#include "common/text/regex.h"
#include "protocol/decode/record_where.h"
#include "protocol/record_batch.h"

struct record_filter {
    struct str key; /* a null string matches any record */
    struct str value;
    struct str header_name;
    struct str header_value;
    struct regex *key_regex; /* if set, used instead of the substring */
    struct regex *value_regex;
    struct str path;            /* a JSONPath into the value, such as "$.a.b" */
    struct str equals;          /* the string or number expected at `path` */
    struct json_path steps;     /* `path`, parsed */
    struct record_where *where; /* may be NULL */
    struct decoder *decoder;    /* borrowed; the caller sets it, and keeps it ready for each record */
    struct time_check *check;   /* borrowed; may be NULL */
    int32_t partition;          /* the caller sets it to the record's */
    int64_t undecided;          /* counts records that may match but could not be tested */
    struct buf scratch;         /* text whose JSON escapes are decoded */
};

/* Parses the parameters key, value, header, match, path, equals and where, and borrows their strings. Returns
 * PST_INVALID with a message in `reason`, or PST_NOMEM. The caller calls record_filter_free in any case. */
MUST_CHECK enum pst_status record_filter_read(const struct http_query *query, struct record_filter *ret,
                                              char reason[FILTER_REASON_BYTES]);
void record_filter_free(struct record_filter *filter);
/* See buf_set_account. */
void record_filter_set_account(struct record_filter *filter, struct buf_account *account);
bool record_filter_is_empty(const struct record_filter *filter);
/* Returns whether the record matches. Key and value are searched as stored and, if that finds nothing,
 * with JSON escapes decoded, as the decoder's JSON, and with the console's spaces. Also returns false, and
 * increments `undecided`, if the test is impossible: a record cannot be decoded, a path is applied to a value
 * that is not JSON, or a size or time limit is exceeded. */
bool record_filter_matches(struct record_filter *filter, const struct record *record);

#endif
