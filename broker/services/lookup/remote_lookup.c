#include "broker/services/lookup/remote_lookup.h"

#include "broker/core/partition/batch_reader.h"
#include "common/minmax.h"

#define LOOKUP_SLICE_BYTES (256u << 10)

static enum pst_status look_up_in_remote_batch(struct batch_reader *reader, struct log_lookup *lookup)
{
    enum pst_status status = PST_OK;

    if (reader->is_hidden)
        reader->offset = reader->batch.last_offset + 1;
    while (lookup->count < lookup->limit && (status = batch_reader_record(reader)) == PST_OK) {
        if (log_lookup_matches(lookup, &reader->record))
            lookup->found[lookup->count++] = reader->record.offset;
        reader->offset = reader->record.offset + 1;
    }
    lookup->scanned_bytes += reader->batch.size_bytes;
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status remote_lookup(struct partition *partition, const struct clock *clock, int64_t local_start,
                              struct log_lookup *lookup)
{
    struct batch_reader reader = BATCH_READER(.partition = partition, .view = VIEW_WITH_EXPIRED,
                                              .may_block = true, .offset = lookup->offset);
    enum pst_status status = PST_OK;

    reader.end_offset = min_i64(local_start, lookup->end_offset);
    reader.value_max = STREAM_SMALL_VALUE_BYTES;
    lookup->count = 0;
    lookup->scanned_bytes = 0;
    while (status == PST_OK && lookup->count < lookup->limit && reader.offset < reader.end_offset) {
        if (!batch_reader_has_more(&reader))
            status = batch_reader_open(&reader, LOOKUP_SLICE_BYTES);
        if (status == PST_OK)
            status = batch_reader_next(&reader);
        if (status == PST_OK)
            status = look_up_in_remote_batch(&reader, lookup);
        if (clock_monotonic_us(clock) >= lookup->deadline_us)
            break;
    }
    lookup->offset = status == PST_EOF ? reader.end_offset : reader.offset;
    batch_reader_free(&reader);
    if (status == PST_BUSY || status == PST_OUT_OF_RANGE) /* the next lookup begins at the new log start */
        return PST_AGAIN;
    return status == PST_EOF ? PST_OK : status;
}
