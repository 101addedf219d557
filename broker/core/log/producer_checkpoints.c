#include "broker/core/log/producer_checkpoints.h"

#include "broker/core/log/log_internal.h"
#include "common/minmax.h"

#include <stdlib.h>

#define CHECKPOINT_INTERVAL_BYTES   (INT64_C(8) << 20) /* appended between two checkpoints */
#define CHECKPOINTS_PER_SEGMENT_MIN 4

static void drop_producer_checkpoint(struct producer_checkpoint **checkpoint)
{
    if (*checkpoint != NULL)
        buf_free(&(*checkpoint)->snapshot);
    free(*checkpoint);
    *checkpoint = NULL;
}

static bool is_checkpoint_above(const struct producer_checkpoint *checkpoint, int64_t offset)
{
    return checkpoint != NULL && checkpoint->offset > offset;
}

static bool producer_checkpoint_is_due(const struct log *log)
{
    const struct producer_checkpoints *checkpoints = &log->checkpoints;
    int64_t most = log->config.segment_bytes / CHECKPOINTS_PER_SEGMENT_MIN;

    return checkpoints->bytes >= min_i64(most, CHECKPOINT_INTERVAL_BYTES) &&
           !is_checkpoint_above(checkpoints->newer, log_offsets(log).high_watermark);
}

void producer_checkpoints_note(struct log *log, int64_t size_bytes)
{
    struct producer_checkpoints *checkpoints = &log->checkpoints;
    struct producer_checkpoint *checkpoint;

    checkpoints->bytes += size_bytes;
    if (!producer_checkpoint_is_due(log))
        return;
    checkpoints->bytes = 0;
    checkpoint = malloc(sizeof *checkpoint);
    if (checkpoint == NULL)
        return;
    checkpoint->offset = log->end_offset;
    buf_init(&checkpoint->snapshot, CHECKPOINTED_PRODUCERS_MAX * PRODUCER_SNAPSHOT_BYTES_EACH_MAX);
    if (producer_snapshot_encode(log->producers, &checkpoint->snapshot) != PST_OK) {
        drop_producer_checkpoint(&checkpoint);
        return;
    }
    if (checkpoints->newer != NULL) {
        drop_producer_checkpoint(&checkpoints->older);
        checkpoints->older = checkpoints->newer;
    }
    checkpoints->newer = checkpoint;
}

const struct producer_checkpoint *producer_checkpoints_find(const struct producer_checkpoints *checkpoints,
                                                            int64_t offset)
{
    if (checkpoints->newer != NULL && checkpoints->newer->offset <= offset)
        return checkpoints->newer;
    return is_checkpoint_above(checkpoints->older, offset) ? NULL : checkpoints->older;
}

void producer_checkpoints_truncate(struct producer_checkpoints *checkpoints, int64_t offset)
{
    if (is_checkpoint_above(checkpoints->newer, offset))
        drop_producer_checkpoint(&checkpoints->newer);
    if (is_checkpoint_above(checkpoints->older, offset))
        drop_producer_checkpoint(&checkpoints->older);
}
