#include "broker/log/recovery_tail.h"

#include "broker/log/truncation_save.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/txn_marker.h"

#include <string.h>

#define TAIL_BLOCK_BYTES 16384
#define ZERO_RUN_BYTES   16 /* more than a batch header usually has in a row */

/* Returns the number of bytes read, or 0 after an error. */
static size_t read_tail_block(const struct segment *segment, int64_t from, int64_t end,
                              uint8_t to[TAIL_BLOCK_BYTES])
{
    size_t length = (size_t)min_i64(end - from, TAIL_BLOCK_BYTES);

    return file_read_exactly(segment->fd, to, length, from) == PST_OK ? length : 0;
}

/* A power loss leaves zeros where a write did not arrive, and so does a copy of a running broker's file. */
static bool may_be_unfinished(const struct segment *segment, int64_t from, int64_t end)
{
    static const uint8_t zeros[ZERO_RUN_BYTES];
    uint8_t block[TAIL_BLOCK_BYTES];

    for (; from < end; from += TAIL_BLOCK_BYTES - ZERO_RUN_BYTES) {
        size_t length = read_tail_block(segment, from, end, block);

        if (length == 0 || memmem(block, length, zeros, sizeof zeros) != NULL)
            return true;
    }
    return false;
}

/* The changed byte may be the one with the attributes. */
static bool may_be_marker(const struct record_batch_info *batch)
{
    return (batch->attributes & RECORD_BATCH_CONTROL) != 0 ||
           (batch->size_bytes == TXN_MARKER_BYTES && batch->producer_id >= 0 && batch->base_sequence < 0);
}

bool recovery_can_keep_batch(const struct segment *segment, int64_t position,
                             const struct record_batch_info *batch, int64_t recovery_point)
{
    int64_t end = position + batch->size_bytes;
    struct record_batch_info next;

    /* Without its marker, an aborted transaction could pass for a committed one. */
    if (batch->last_offset >= recovery_point || may_be_marker(batch) ||
        may_be_unfinished(segment, position, end))
        return false;
    if (segment_read_header(segment, end, segment->size_bytes, true, &next) == PST_OK)
        return next.base_offset == batch->last_offset + 1;
    return batch->last_offset + 1 == recovery_point && segment_ends_in_zeros(segment, end);
}

/* Looks for the header of a batch above `offset`, because the bad batch's length may be wrong. A match inside
 * a record only saves more bytes. Returns its position, or -1. */
static int64_t find_later_batch(const struct segment *segment, int64_t from, int64_t offset,
                                struct record_batch_info *ret)
{
    int64_t end = segment->size_bytes;
    uint8_t block[TAIL_BLOCK_BYTES];

    for (; from < end; from += TAIL_BLOCK_BYTES - RECORD_BATCH_HEADER_BYTES) {
        size_t length = read_tail_block(segment, from, end, block);

        for (size_t i = 0; i + RECORD_BATCH_HEADER_BYTES <= length; i++) {
            int64_t position = from + (int64_t)i;

            if (record_batch_read_header(block + i, length - i, ret) != PST_OK)
                continue;
            if (ret->base_offset > offset && ret->base_offset - offset <= INT32_MAX &&
                ret->size_bytes <= end - position && ret->record_count == (int64_t)ret->last_offset_delta + 1)
                return position;
        }
    }
    return -1;
}

/* Follows the headers of the last segment as far as they go. */
static int64_t end_of_saved_tail(const struct truncation_save *save)
{
    const struct segment *last = log_active(save->log);
    int64_t position = save->first_index + 1 == save->end_index ? save->position : 0;
    int64_t end_offset = last->base_offset;
    struct record_batch_info batch;

    while (segment_read_header(last, position, last->size_bytes, true, &batch) == PST_OK &&
           batch.last_offset < INT64_MAX) {
        position += batch.size_bytes;
        end_offset = batch.last_offset + 1;
    }
    return end_offset;
}

void recovery_save_tail(struct log *log, unsigned index, int64_t position, int64_t end_offset)
{
    const struct segment *segment = log->segments[index];
    struct truncation_save save = {
        .log = log, .kind = SET_ASIDE_UNCERTAIN, .first_index = index, .end_index = log->segment_count};
    struct record_batch_info first;
    enum pst_status status;

    if (segment_ends_in_zeros(segment, position))
        return;
    save.position = find_later_batch(segment, position + 1, end_offset, &first);
    if (save.position >= 0) {
        save.from_offset = first.base_offset;
        if (!log->env.replicated && !may_be_unfinished(segment, position, save.position))
            save.kind = SET_ASIDE_COMMITTED;
    } else if (index + 1 < log->segment_count) {
        save.position = segment->size_bytes;
        save.from_offset = log->segments[index + 1]->base_offset;
    } else {
        return;
    }
    save.end_offset = end_of_saved_tail(&save);
    status = truncation_save_write(&save);
    if (status != PST_OK)
        LOG_WARN("log.recovery.unsaved", "file=%s reason=\"%s\"", segment->path, pst_status_text(status));
    truncation_save_finish(&save);
}
