#include "broker/services/mirror/partition_rows.h"

#include "broker/services/mirror/progress.h"
#include "protocol/message_array.h"
#include "protocol/mirror_state.h"

#include "msg/describe_log_dirs.h"

#include <stdlib.h>

static enum mirror_partition_state reported_state_of(enum mirror_task_state state)
{
    switch (state) {
    case MIRROR_TASK_CHECKING:
        return MIRROR_PARTITION_STARTING;
    case MIRROR_TASK_COPYING:
        return MIRROR_PARTITION_COPYING;
    case MIRROR_TASK_WAITING:
        return MIRROR_PARTITION_WAITING;
    case MIRROR_TASK_PROMOTING:
        return MIRROR_PARTITION_PROMOTING;
    case MIRROR_TASK_PROMOTED:
        return MIRROR_PARTITION_READY;
    case MIRROR_TASK_STOPPED:
        break;
    }
    return MIRROR_PARTITION_STOPPED;
}

static bool fill_partition_row(struct arena *arena, const struct mirror_progress *progress,
                               struct describe_log_dirs_response_mirror_partition *ret)
{
    *ret = (struct describe_log_dirs_response_mirror_partition){
        .topic = str_of(arena_str_dup(arena, str_of(progress->topic))),
        .partition_index = progress->partition,
        .state = (int8_t)reported_state_of(progress->state),
        .high_watermark = progress->high_watermark,
        .end_offset = progress->end_offset,
        .source_high_watermark = progress->source_high_watermark,
        .source_age_ms = progress->contact_age_ms,
        .lag_ms = progress->lag_ms,
        .is_unchecked = progress->is_unchecked,
        .problem = str_of(arena_str_dup(arena, str_of(progress->reason))),
        .stop_cause = str_of(mirror_stop_name(progress->stop)),
        .is_at_risk = progress->is_at_risk,
        .lacks_tiering = progress->lacks_tiering,
        .source_partition_count = -1,
        .skipped_first_offset = progress->skipped_first_offset,
        .skipped_end_offset = progress->skipped_end_offset,
        .cut_offset = progress->cut_offset,
        .aborted_count = progress->aborted_count};
    return !str_is_null(ret->topic) && !str_is_null(ret->problem);
}

bool mirror_list_partition_rows(struct mirror *mirror, struct arena *arena,
                                struct describe_log_dirs_response *response)
{
    struct mirror_progress *all;
    size_t count;
    bool fits;

    if (mirror_progress_list(mirror, &all, &count) != PST_OK)
        return false;
    fits = MESSAGE_ARRAY(arena, response->mirror_partitions, count);
    for (size_t i = 0; i < count && fits; i++)
        fits = fill_partition_row(arena, &all[i], &response->mirror_partitions[i]);
    free(all);
    return fits;
}
