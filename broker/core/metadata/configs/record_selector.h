/* The value of penstock.share.filter and penstock.copy.filter: either tags, as in "tag:a|b", or a condition
 * on the headers and the key in the search's language (record_where.h).
 *
 * Earlier releases know only tags, and take almost any text with a colon for them. They would drop every
 * record for such a condition. A condition that contains a colon therefore begins with one, which makes it
 * invalid for them like any other condition.
 *
 * Thread: any; a selector belongs to its owner. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_RECORD_SELECTOR_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_RECORD_SELECTOR_H

#include "common/buf.h"
#include "common/os/work_step.h"
#include "common/status.h"

/* What the comparisons of a condition may read of one record together. The limit is in bytes and not in time,
 * so that the result does not depend on the load. */
#define SELECTOR_BYTES_MAX (256u << 10)

#define SELECTOR_UNDECIDED_TEXT                                                                              \
    "the filter cannot be evaluated for a record, whose key is not JSON or needs a schema, or whose key or " \
    "headers are too large"

struct metadata_image;
struct record;
struct record_where;

struct record_selector {
    /* private */
    struct str tags;
    struct record_where *where; /* NULL: `tags` applies */
};

/* Returns false after appending the mistake and its remedy to `reason`. */
bool record_selector_is_valid(struct str text, struct buf *reason);
/* For a new value that is valid, but probably not what its author means: returns a static text that continues
 * the setting's name, or NULL. */
const char *record_selector_advice(struct str text);
/* Returns a registered broker whose release lacks an operator of this valid text, or -1. */
int32_t record_selector_outdated_broker(struct str text, const struct metadata_image *image);
/* Returns true if the text selects either all records of a key or none, and false if that is unknown. */
bool record_selector_reads_only_key(struct str text);

/* Borrows the text; an empty one selects all records. Only a condition allocates memory. Parsing takes
 * microseconds, so callers keep no selector between their steps. Adds that work to `step`, which may be NULL.
 * Returns PST_INVALID or PST_NOMEM. The caller may close the selector in any case. */
MUST_CHECK enum pst_status record_selector_open(struct str text, struct record_selector *ret,
                                                struct work_step *step);
void record_selector_close(struct record_selector *selector);

/* Returns PST_OK if the record is selected, PST_NOT_FOUND if it is not, and PST_INVALID if that cannot be
 * decided, in which case the caller must not drop it. Adds the work to `step`, which may be NULL. */
MUST_CHECK enum pst_status record_selector_test(const struct record_selector *selector,
                                                const struct record *record, struct work_step *step);
/* Returns true if the selector tests headers, and the record has none of them. */
bool record_selector_lacks_headers(const struct record_selector *selector, const struct record *record);

#endif
