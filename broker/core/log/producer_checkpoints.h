/* In-memory checkpoints of the producer state, taken a little below the high watermark. A truncation is
 * usually above the high watermark, so it then replays a few megabytes of batches instead of a whole
 * segment.
 *
 * Only leaders and followers keep checkpoints, and only as large as CHECKPOINTED_PRODUCERS_MAX busy producers
 * need. Threads: the caller holds the log's append_lock, or knows that nothing is being appended. */
#ifndef PENSTOCK_BROKER_CORE_LOG_PRODUCER_CHECKPOINTS_H
#define PENSTOCK_BROKER_CORE_LOG_PRODUCER_CHECKPOINTS_H

#include "common/buf.h"

#include <stdint.h>

struct log;

#define CHECKPOINTED_PRODUCERS_MAX 4096u /* bounds the time for which encoding holds up appends */

struct producer_checkpoint {
    int64_t offset; /* the snapshot covers everything below */
    struct buf snapshot;
};

/* The older checkpoint is not above the high watermark. */
struct producer_checkpoints {
    struct producer_checkpoint *older; /* each may be NULL */
    struct producer_checkpoint *newer;
    int64_t bytes; /* appended since the newer checkpoint */
};

/* Counts appended bytes, and takes a checkpoint if one is due. */
void producer_checkpoints_note(struct log *log, int64_t size_bytes);
/* Returns the newest checkpoint that is not above `offset`, or NULL. */
const struct producer_checkpoint *producer_checkpoints_find(const struct producer_checkpoints *checkpoints,
                                                            int64_t offset);
/* Drops the checkpoints above `offset`. */
void producer_checkpoints_truncate(struct producer_checkpoints *checkpoints, int64_t offset);

#endif
