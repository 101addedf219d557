/* A value in a filter expression, and how a field compares with it. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_DECODE_WHERE_LITERAL_H
#define PENSTOCK_PROTOCOL_DECODE_WHERE_LITERAL_H

#include "common/json/json_value.h"
#include "protocol/decode/record_field.h"

/* A comparison is the set of the outcomes that satisfy it. */
enum { IS_LESS = 1, IS_EQUAL = 2, IS_GREATER = 4, IS_UNLIKE = 8 };

enum literal_kind { LITERAL_TEXT, LITERAL_NUMBER, LITERAL_WORD /* true, false or null */ };

struct where_literal {
    enum literal_kind kind;
    unsigned outcomes;
    struct str text;   /* borrowed */
    bool orders_times; /* it asks for an order, and knows times from other text */
    bool is_time;
    struct time_value time;
};

/* Lets a literal that spells a time be compared as an instant. A relative time counts from this call. */
void where_literal_read_time(struct where_literal *literal);
/* Returns a static text if a field of this source can never be compared with the literal, or else NULL. */
const char *where_literal_flaw(const struct where_literal *literal, enum field_source source);
/* Returns a number below, at or above 0. */
int where_times_compare(const struct time_value *a, const struct time_value *b);
/* Returns how a field's value compares with the literal. `kind` is that of a JSON value, whose string must be
 * without its quotes, or 0 for plain bytes. */
unsigned where_literal_compare(const struct where_literal *literal, enum field_source source, struct str text,
                               char kind);

#endif
