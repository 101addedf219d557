#include "broker/core/log/end_decision.h"

#include "common/minmax.h"

/* No log gets anywhere near 2^62, so such an offset comes from a damaged file. */
static int64_t plausible_offset(int64_t offset)
{
    return offset > INT64_MAX / 2 ? -1 : offset;
}

/* A replica may lose records above its high watermark in a crash, because they were never committed. */
static bool lacks_committed(const struct end_evidence *found)
{
    return found->folder != LOG_FOLDER_FOUND || found->lacks_last_segment ||
           found->high_watermark > found->end_offset ||
           (found->was_stopped_cleanly &&
            (found->truncated_bytes > 0 || found->recovery_point > found->end_offset));
}

struct end_verdict end_decide(const struct end_evidence *found, int64_t end_offset, int64_t read_offset)
{
    int64_t recorded =
        max_i64(plausible_offset(found->named_offset),
                max_i64(plausible_offset(found->recovery_point), plausible_offset(found->high_watermark)));
    bool lacks_folder = found->folder != LOG_FOLDER_FOUND;
    bool lacks_synced = found->recovery_point > found->end_offset;
    struct end_verdict verdict = {.action = END_WHOLE, .reached_offset = end_offset};

    if (found->supplier == SUPPLIER_LEADER) {
        verdict.action = lacks_committed(found) ? END_COPY_AGAIN : END_WHOLE;
        return verdict;
    }
    verdict.has_lost_file = lacks_synced && (found->last_file_bytes == 0 ||
                                             (found->was_stopped_cleanly && found->lacks_last_segment));
    if (max_i64(recorded, plausible_offset(read_offset)) <= found->end_offset && !lacks_folder &&
        !found->is_marked_unknown)
        return verdict;
    verdict.reached_offset = max_i64(end_offset, max_i64(recorded, plausible_offset(read_offset)));
    verdict.may_lack_synced =
        lacks_synced || found->recovery_point < 0 || lacks_folder || found->lacks_last_segment;

    /* Only a clean stop leaves the exact end in the checkpoints. Otherwise the last file alone shows it. */
    if (found->was_stopped_cleanly)
        verdict.is_unknown = lacks_folder && found->high_watermark < 0;
    else
        verdict.is_unknown = lacks_folder || (recorded > found->end_offset &&
                                              (verdict.has_lost_file || found->lacks_last_segment));
    verdict.is_unknown |= found->is_marked_unknown;

    if (found->supplier == SUPPLIER_NONE &&
        (verdict.reached_offset > end_offset || (verdict.is_unknown && end_offset > 0)))
        verdict.action = END_LEAVE_GAP;
    else
        verdict.action = found->folder == LOG_FOLDER_LOST && end_offset == 0 ? END_REPORT_FOLDER : END_GO_ON;
    return verdict;
}
