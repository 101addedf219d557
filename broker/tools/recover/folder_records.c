#include "broker/tools/recover/folder_records.h"

#include "broker/core/log/files/segment.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/lost_end.h"
#include "protocol/groups/offset_gaps.h"

/* A gap begins a segment, whose first batch is the gap's marker. */
int64_t count_folder_records(struct log *log)
{
    struct offset_gaps gaps = {0};

    for (unsigned i = log->segment_count; i-- > 0;) {
        struct segment *segment = log->segments[i];
        struct record_batch_info batch;

        if (log_end_of_segment(log, i) - segment->base_offset < LOG_GAP_MIN_OFFSETS)
            continue;
        if (segment_find_batch(segment, segment->base_offset, &batch) >= 0 && log_is_gap_marker(&batch))
            offset_gaps_add(&gaps,
                            (struct offset_gap){.first = segment->base_offset, .end = batch.last_offset + 1});
        if (segment->sealed)
            segment_close_files(segment);
    }
    return offset_gaps_count_records(&gaps, log_offsets(log).local_start, log_offsets(log).end);
}
