/* In-memory checkpoints of the producer state, taken a little below the high watermark. A truncation is
 * usually above the high watermark, so it then replays a few megabytes of batches instead of a whole
 * segment.
 *
 * Only leaders and followers keep checkpoints, and only with at most PRODUCERS_MARKED_MAX producers.
 * Threads: the caller holds the log's append_lock, or knows that nothing is being appended. */
#ifndef PENSTOCK_BROKER_LOG_PRODUCER_CHECKPOINTS_H
#define PENSTOCK_BROKER_LOG_PRODUCER_CHECKPOINTS_H

#include "common/buf.h"

#include <stdint.h>

struct log;

#define PRODUCERS_MARKED_MAX 4096u /* encoding this many takes a tenth of a millisecond */

struct producer_mark {
    int64_t offset; /* the snapshot covers everything below; 0: there is none */
    struct buf snapshot;
};

/* The older checkpoint is not above the high watermark. */
struct producer_marks {
    struct producer_mark older;
    struct producer_mark newer;
    int64_t bytes; /* appended since the newer checkpoint */
};

/* Counts appended bytes, and takes a checkpoint if one is due. */
void producer_marks_note(struct log *log, int64_t size_bytes);
/* Returns the newest checkpoint that is not above `offset`, or NULL. */
const struct producer_mark *producer_marks_find(const struct producer_marks *marks, int64_t offset);
/* Drops the checkpoints above `offset`. */
void producer_marks_cut(struct producer_marks *marks, int64_t offset);

#endif
