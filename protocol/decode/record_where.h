/* The condition of a search, a share group or a filtered topic: comparisons of fields, joined by and, or and
 * not. Thread: one at a time. */
#ifndef PENSTOCK_PROTOCOL_DECODE_RECORD_WHERE_H
#define PENSTOCK_PROTOCOL_DECODE_RECORD_WHERE_H

#include "common/time_check.h"
#include "protocol/decode/record_field.h"

#define WHERE_TERMS_MAX     64u /* comparisons, operators and pairs of parentheses */
#define WHERE_LITERALS_MAX  256u
#define FILTER_REASON_BYTES 256

struct record_where;

/* Copies the text. *ret is NULL if it is empty. Returns PST_INVALID with a `reason`, or PST_NOMEM. */
MUST_CHECK enum pst_status record_where_parse(struct str text, struct record_where **ret,
                                              char reason[FILTER_REASON_BYTES]);
/* The same for a thread that all users share. It refuses an empty text, patterns, and all fields but the
 * headers and the key, so that a test costs no more than the bytes that it reports to its time check.
 * Such a condition is stored, and so must keep its meaning: it takes neither times nor escapes for more than
 * their bytes. */
MUST_CHECK enum pst_status record_where_parse_properties(struct str text, struct record_where **ret,
                                                         char reason[FILTER_REASON_BYTES]);
void record_where_free(struct record_where *where); /* accepts NULL */
/* See buf_set_account. */
void record_where_set_account(struct record_where *where, struct buf_account *account);

/* Returns PST_OK for a match, PST_NOT_FOUND for none, and PST_INVALID if the result depends on a comparison
 * that cannot be made, or for which `check` (may be NULL) leaves no time. The decoder must be ready for the
 * record. */
enum pst_status record_where_test(struct record_where *where, struct decoder *decoder, int32_t partition,
                                  const struct record *record, struct time_check *check);
bool record_where_reads_only_key(const struct record_where *where);
/* Returns whether it uses in, between, is or <>. */
bool record_where_has_sql_operator(const struct record_where *where);
bool record_where_reads_header(const struct record_where *where, struct str name);
/* Returns the first field that was missing wherever it was looked for, or a null string. Accepts NULL. */
struct str record_where_absent_field(const struct record_where *where);
/* The same for a field whose values were never of the kind that they were compared with. */
struct str record_where_unlike_field(const struct record_where *where);

#endif
