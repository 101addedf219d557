#include "broker/core/log/producer_checkpoints.h"

#include "broker/core/log/log_internal.h"
#include "common/minmax.h"

#define CHECKPOINT_INTERVAL_BYTES   (INT64_C(8) << 20) /* appended between two checkpoints */
#define CHECKPOINTS_PER_SEGMENT_MIN 4

static void drop_producer_checkpoint(struct producer_checkpoint *checkpoint)
{
    buf_free(&checkpoint->snapshot);
    *checkpoint = (struct producer_checkpoint){0};
}

static bool producer_checkpoint_is_due(const struct log *log)
{
    const struct producer_checkpoints *checkpoints = &log->checkpoints;
    int64_t most = log->config.segment_bytes / CHECKPOINTS_PER_SEGMENT_MIN;

    return checkpoints->bytes >= min_i64(most, CHECKPOINT_INTERVAL_BYTES) &&
           checkpoints->newer.offset <= log_offsets(log).high_watermark;
}

void producer_checkpoints_note(struct log *log, int64_t size_bytes)
{
    struct producer_checkpoints *checkpoints = &log->checkpoints;
    struct producer_checkpoint checkpoint = {.offset = log->end_offset};

    checkpoints->bytes += size_bytes;
    if (!producer_checkpoint_is_due(log))
        return;
    checkpoints->bytes = 0;
    buf_init(&checkpoint.snapshot, CHECKPOINTED_PRODUCERS_MAX * PRODUCER_SNAPSHOT_BYTES_EACH_MAX);
    if (producer_snapshot_encode(log->producers, &checkpoint.snapshot) != PST_OK) {
        buf_free(&checkpoint.snapshot);
        return;
    }
    if (checkpoints->newer.offset > 0) {
        drop_producer_checkpoint(&checkpoints->older);
        checkpoints->older = checkpoints->newer;
    }
    checkpoints->newer = checkpoint;
}

const struct producer_checkpoint *producer_checkpoints_find(const struct producer_checkpoints *checkpoints,
                                                            int64_t offset)
{
    if (checkpoints->newer.offset > 0 && checkpoints->newer.offset <= offset)
        return &checkpoints->newer;
    return checkpoints->older.offset > 0 && checkpoints->older.offset <= offset ? &checkpoints->older : NULL;
}

void producer_checkpoints_truncate(struct producer_checkpoints *checkpoints, int64_t offset)
{
    if (checkpoints->newer.offset > offset)
        drop_producer_checkpoint(&checkpoints->newer);
    if (checkpoints->older.offset > offset)
        drop_producer_checkpoint(&checkpoints->older);
}
