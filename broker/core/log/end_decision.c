#include "broker/core/log/end_decision.h"

#include "common/minmax.h"

/* No log gets anywhere near 2^62, so such an offset comes from a damaged file. */
static int64_t plausible_offset(int64_t offset)
{
    return offset > INT64_MAX / 2 ? -1 : offset;
}

/* A replica may lose records above its high watermark in a crash, because they were never committed. */
bool end_lacks_committed(const struct end_evidence *found)
{
    return found->folder != LOG_FOLDER_FOUND || found->lacks_last_segment ||
           found->high_watermark > found->end_offset ||
           (found->was_stopped_cleanly &&
            (found->truncated_bytes > 0 || found->recovery_point > found->end_offset));
}

static enum end_action action_of_short_log(const struct end_evidence *found, struct end_progress now,
                                           const struct end_verdict *verdict)
{
    bool lacks_offsets = verdict->reached_offset > now.end_offset;
    bool is_unfinished = now.end_offset == 0 &&
                         (found->folder == LOG_FOLDER_UNLISTED || found->planned_offset == END_PLAN_UNLISTED);

    if (now.gap_end > 0)
        return now.end_offset < now.gap_end ? END_LEAVE_GAP : END_GO_ON;
    if (found->planned_offset > 0 && !lacks_offsets)
        return found->planned_offset == now.end_offset ? END_GO_ON : END_LEAVE_GAP;
    if (!now.has_source && (lacks_offsets || (verdict->is_unknown && !is_unfinished)))
        return END_LEAVE_GAP;
    return found->folder == LOG_FOLDER_LOST && now.end_offset == 0 ? END_REPORT_FOLDER : END_GO_ON;
}

struct end_verdict end_decide(const struct end_evidence *found, struct end_progress now)
{
    int64_t recorded =
        max_i64(plausible_offset(found->named_offset),
                max_i64(plausible_offset(found->recovery_point), plausible_offset(found->high_watermark)));
    bool lacks_folder = found->folder != LOG_FOLDER_FOUND;
    bool lacks_synced = found->recovery_point > found->end_offset;
    struct end_verdict verdict = {.action = END_WHOLE, .reached_offset = now.end_offset};

    if (found->supplier == SUPPLIER_LEADER) {
        verdict.action = end_lacks_committed(found) ? END_COPY_AGAIN : END_WHOLE;
        return verdict;
    }
    verdict.has_lost_file = lacks_synced && (found->last_file_bytes == 0 ||
                                             (found->was_stopped_cleanly && found->lacks_last_segment));
    if (max_i64(recorded, plausible_offset(now.read_offset)) <= found->end_offset && !lacks_folder &&
        !found->is_marked_unknown)
        return verdict;
    verdict.reached_offset = max_i64(now.end_offset, max_i64(recorded, plausible_offset(now.read_offset)));
    verdict.may_lack_synced =
        lacks_synced || found->recovery_point < 0 || lacks_folder || found->lacks_last_segment;

    /* Only a clean stop leaves the exact end in the checkpoints. Otherwise the last file alone shows it. */
    if (found->was_stopped_cleanly)
        verdict.is_unknown = lacks_folder && found->high_watermark < 0;
    else
        verdict.is_unknown = lacks_folder || (recorded > found->end_offset &&
                                              (verdict.has_lost_file || found->lacks_last_segment));
    verdict.is_unknown |= found->is_marked_unknown;
    verdict.action = action_of_short_log(found, now, &verdict);
    return verdict;
}
