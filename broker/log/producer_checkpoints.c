#include "broker/log/producer_checkpoints.h"

#include "broker/log/log_internal.h"

#define MARK_BYTES           (INT64_C(8) << 20) /* appended between two checkpoints */
#define MARKS_IN_SEGMENT_MIN 4

static void drop_mark(struct producer_mark *mark)
{
    buf_free(&mark->snapshot);
    *mark = (struct producer_mark){0};
}

static bool mark_is_due(const struct log *log)
{
    const struct producer_marks *marks = &log->marks;
    int64_t most = log->config.segment_bytes / MARKS_IN_SEGMENT_MIN;

    return marks->bytes >= (most < MARK_BYTES ? most : MARK_BYTES) &&
           marks->newer.offset <= log_offsets(log).high_watermark;
}

void producer_marks_note(struct log *log, int64_t size_bytes)
{
    struct producer_marks *marks = &log->marks;
    struct producer_mark mark = {.offset = log->end_offset};

    marks->bytes += size_bytes;
    if (!mark_is_due(log))
        return;
    marks->bytes = 0;
    buf_init(&mark.snapshot, PRODUCERS_MARKED_MAX * 46u);
    if (producer_snapshot_encode(log->producers, &mark.snapshot) != PST_OK) {
        buf_free(&mark.snapshot);
        return;
    }
    if (marks->newer.offset > 0) {
        drop_mark(&marks->older);
        marks->older = marks->newer;
    }
    marks->newer = mark;
}

const struct producer_mark *producer_marks_find(const struct producer_marks *marks, int64_t offset)
{
    if (marks->newer.offset > 0 && marks->newer.offset <= offset)
        return &marks->newer;
    return marks->older.offset > 0 && marks->older.offset <= offset ? &marks->older : NULL;
}

void producer_marks_cut(struct producer_marks *marks, int64_t offset)
{
    if (marks->newer.offset > offset)
        drop_mark(&marks->newer);
    if (marks->older.offset > offset)
        drop_mark(&marks->older);
}
