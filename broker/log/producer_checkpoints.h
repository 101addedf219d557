/* Producers as they were a little below the high watermark, kept in memory: a truncation, which cuts above it
 * as a rule, then reads some megabytes of headers, and not a segment.
 *
 * Only logs that lead or follow have them, and no more than PRODUCERS_MARKED_MAX producers.  Thread: under
 * the log's append_lock, or while nothing is appended. */
#ifndef PENSTOCK_BROKER_LOG_PRODUCER_CHECKPOINTS_H
#define PENSTOCK_BROKER_LOG_PRODUCER_CHECKPOINTS_H

#include "common/buf.h"

#include <stdint.h>

struct log;

#define PRODUCERS_MARKED_MAX 4096u /* encoding them takes a tenth of a millisecond */

struct producer_mark {
    int64_t offset; /* the snapshot is of everything below; 0: there is none */
    struct buf snapshot;
};

/* The older one is not above the high watermark. */
struct producer_marks {
    struct producer_mark older;
    struct producer_mark newer;
    int64_t bytes; /* appended since the newer one */
};

/* So many bytes were appended. */
void producer_marks_note(struct log *log, int64_t size_bytes);
/* The newest one that is not above `offset`; NULL: none. */
const struct producer_mark *producer_marks_find(const struct producer_marks *marks, int64_t offset);
/* Drops those above `offset`. */
void producer_marks_cut(struct producer_marks *marks, int64_t offset);

#endif
