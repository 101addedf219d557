#include "protocol/ops/redrive/fetch_cursor.h"

#include "common/minmax.h"
#include "protocol/error_codes.h"
#include "protocol/ops/redrive/progress_group.h"

#include <inttypes.h>

#define BUSY_US 20000

static void close_cursor_batch(struct fetch_cursor *cursor)
{
    record_stream_close(&cursor->stream);
    cursor->has_batch = cursor->has_record = false;
}

static void drop_cursor_response(struct fetch_cursor *cursor)
{
    close_cursor_batch(cursor);
    cursor->rest = str_null();
}

void fetch_cursor_seek(struct fetch_cursor *cursor, int32_t partition, int64_t offset, int64_t end)
{
    if (partition != cursor->partition || offset < cursor->offset)
        drop_cursor_response(cursor);
    cursor->partition = partition;
    cursor->offset = offset;
    cursor->end = end;
    cursor->log_start = 0;
}

void fetch_cursor_free(struct fetch_cursor *cursor)
{
    drop_cursor_response(cursor);
    aborted_filter_free(&cursor->aborted);
    arena_free(cursor->arena);
}

static bool fail_cursor(struct fetch_cursor *cursor, enum kafka_error error)
{
    return redrive_fail(cursor->client, error, "cannot read offset %" PRId64 " of %.*s %d", cursor->offset,
                        STR_FORMAT(cursor->topic->name), cursor->partition);
}

static bool move_cursor_to_start(struct fetch_cursor *cursor)
{
    int64_t start;

    if (!redrive_find_bound(cursor->client, cursor->topic, cursor->partition, BOUND_START, &start))
        return false;
    if (start <= cursor->offset)
        return fail_cursor(cursor, KAFKA_OFFSET_OUT_OF_RANGE);
    cursor->log_start = start;
    cursor->offset = min_i64(start, cursor->end);
    return true;
}

static bool has_whole_batch(struct str bytes, struct record_batch_info *ret)
{
    return record_batch_read_header(bytes.at, bytes.length, ret) == PST_OK && ret->size_bytes <= bytes.length;
}

static bool refill_cursor(struct fetch_cursor *cursor)
{
    struct blocking_fetch fetch = {.offset = cursor->offset,
                                   .bytes_max = cursor->fetch_bytes,
                                   .reads_committed = cursor->reads_committed};
    enum kafka_error error;

    drop_cursor_response(cursor);
    if (cursor->arena == NULL && (cursor->arena = arena_new(BLOCKING_ARENA_BYTES)) == NULL)
        return redrive_out_of_memory(cursor->client);
    fetch.arena = cursor->arena;
    error = blocking_fetch(&cursor->client->base, cursor->topic, cursor->partition, &fetch);
    if (error != KAFKA_NONE)
        return error == KAFKA_OFFSET_OUT_OF_RANGE ? move_cursor_to_start(cursor) : fail_cursor(cursor, error);
    if (fetch.data != NULL && !aborted_filter_read(&cursor->aborted, fetch.data))
        return redrive_out_of_memory(cursor->client);
    cursor->rest = fetch.batches;
    if (cursor->rest.length > 0 && !has_whole_batch(cursor->rest, &cursor->batch))
        return fail_cursor(cursor, KAFKA_CORRUPT_MESSAGE);
    return progress_group_wait(cursor->client, max_i64(fetch.throttle_ms, 0) * 1000);
}

/* Opens the next batch of the response, or fetches more. */
static bool step_cursor(struct fetch_cursor *cursor)
{
    struct record_batch_info *batch = &cursor->batch;

    close_cursor_batch(cursor);
    if (!has_whole_batch(cursor->rest, batch))
        return refill_cursor(cursor);
    if (!record_batch_crc_matches(cursor->rest.at, batch->size_bytes))
        return fail_cursor(cursor, KAFKA_CORRUPT_MESSAGE);
    cursor->is_hidden = aborted_filter_hides(&cursor->aborted, batch) ||
                        (batch->attributes & RECORD_BATCH_CONTROL) != 0 || batch->record_count == 0;
    cursor->has_batch = true;
    record_stream_open(&cursor->stream, batch, cursor->rest.at);
    cursor->rest = str_of_bytes(cursor->rest.at + batch->size_bytes, cursor->rest.length - batch->size_bytes);
    return true;
}

enum pst_status fetch_cursor_batch(struct fetch_cursor *cursor)
{
    while (cursor->offset < cursor->end) {
        if (cursor->has_batch && cursor->batch.last_offset >= cursor->offset)
            return PST_OK;
        if (!step_cursor(cursor))
            return PST_CLOSED;
    }
    return PST_EOF;
}

static bool read_cursor_record(struct fetch_cursor *cursor)
{
    enum pst_status status;

    cursor->stream.first_offset = cursor->offset;
    status = cursor->is_hidden ? PST_EOF : record_stream_next(&cursor->stream, &cursor->record);
    cursor->has_record = status == PST_OK;
    switch (status) {
    case PST_OK:
        return true;
    case PST_EOF:
        cursor->offset = min_i64(cursor->batch.last_offset, cursor->end - 1) + 1;
        return true;
    case PST_BUSY:
        drop_cursor_response(cursor);
        return progress_group_wait(cursor->client, BUSY_US);
    case PST_CORRUPT:
        return fail_cursor(cursor, KAFKA_CORRUPT_MESSAGE);
    default:
        return redrive_out_of_memory(cursor->client);
    }
}

enum pst_status fetch_cursor_record(struct fetch_cursor *cursor)
{
    enum pst_status status;

    while ((status = fetch_cursor_batch(cursor)) == PST_OK) {
        if (cursor->has_record && cursor->record.offset >= cursor->offset) {
            cursor->offset = min_i64(cursor->record.offset, cursor->end);
            return cursor->offset < cursor->end ? PST_OK : PST_EOF;
        }
        if (!read_cursor_record(cursor))
            return PST_CLOSED;
    }
    return status;
}
