/* Chooses dead letters by a condition on their records, and by their reasons. Thread: one at a time. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_LETTER_FILTER_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_LETTER_FILTER_H

#include "protocol/decode/record_where.h"
#include "protocol/ops/redrive/redrive_types.h"

/* The caller owns the fields. */
struct letter_filter {
    struct record_where *where; /* may be NULL */
    struct str reason;          /* a part of the broker's message or the worker's reason; null: any */
    struct decoder *decoder;    /* with the topic that the dead letters came from; only for `where` */
    struct time_check *check;   /* may be NULL; total_bytes starts at 0 for each record */
    const char *problem;        /* of LETTER_FAILS; valid until the next test */
};

enum letter_verdict {
    LETTER_MATCHES,
    LETTER_DIFFERS,
    LETTER_IS_UNTESTABLE, /* as with a field of a value that is not JSON; each test has this outcome */
    LETTER_FAILS,         /* a later test may have another outcome */
};

/* The condition sees the key, the value and the headers of the failed record, together with the position,
 * the time and the headers of `letter`. It may wait for the registry. */
enum letter_verdict letter_filter_test(struct letter_filter *filter, const struct redrive_item *item,
                                       const struct record *letter);

#endif
