/* The value of the setting that limits the records in each log directory. Pure functions; any thread. */
#ifndef PENSTOCK_COMMON_TEXT_DISK_LIMIT_H
#define PENSTOCK_COMMON_TEXT_DISK_LIMIT_H

#include "common/str.h"

#define DISK_LIMIT_KEY "penstock.log.dir.retention.bytes"
/* For error messages: "expected " DISK_LIMIT_FORMS. */
#define DISK_LIMIT_FORMS                                                                                     \
    "a size of at least 10MB such as 80GB, a share of the disk from 1% to 99% such as 80%, or -1 for no "    \
    "limit"

/* At most one field is above 0. A zeroed struct is no limit. */
struct disk_limit {
    int64_t bytes;
    int64_t percent;
};

/* An empty text is no limit. Returns false, and sets *ret to no limit, if the text is invalid. */
bool disk_limit_parse(struct str text, struct disk_limit *ret);
bool disk_limit_is_set(struct disk_limit limit);
/* Returns the limit on a disk of this size. Returns 0 for no limit, and for a share of an unknown size. */
int64_t disk_limit_bytes(struct disk_limit limit, int64_t disk_bytes);
/* Whether a topic's retention.ms and retention.bytes keep its records for ever, so that the limit spares it.
 */
bool disk_limit_spares(int64_t retention_ms, int64_t retention_bytes);
/* Whether a user must see the plan before the limit changes; old_bytes is 0 without a limit. A broker deletes
 * nothing for a limit that it cannot meet, so a higher limit can also delete records at once. */
bool disk_limit_needs_plan(int64_t old_bytes, int64_t new_bytes, bool deletes_now);

#endif
