#include "broker/tools/backup/restored_log.h"

#include "broker/core/log/log_fetch.h"
#include "broker/services/schemas/schema_records.h"
#include "broker/services/schemas/schema_replay.h"
#include "common/arena.h"
#include "common/minmax.h"
#include "protocol/aborted_filter.h"
#include "protocol/txn_marker.h"

#include <stdlib.h>

#define SLICE_BYTES          (1u << 20)
#define SCHEMA_SCRATCH_BYTES (256u << 20)

/* ---- reading ---- */

struct restored_reading {
    restored_record_reader read; /* one of the two is NULL */
    restored_batch_reader read_control;
    void *arg;
    struct record_batch_info *batch; /* gets each header; may be NULL */
    int64_t offset;                  /* of the next record */
    struct aborted_filter aborted;
};

static enum pst_status read_restored_batch(const struct restored_reading *reading, const uint8_t *batch,
                                           size_t size_bytes)
{
    struct record_walker *walker;
    struct record record;
    enum pst_status status = record_walker_open(batch, size_bytes, BATCH_INFLATED_BYTES_MAX, &walker);

    if (status != PST_OK)
        return status;
    while (status == PST_OK) {
        status = record_walker_next(walker, &record);
        if (status == PST_OK && record.offset >= reading->offset)
            status = reading->read(reading->arg, &record);
    }
    record_walker_close(walker);
    return status == PST_EOF ? PST_OK : status;
}

/* The last batch may be incomplete, but not the first. */
static enum pst_status read_restored_batches(struct restored_reading *reading, const uint8_t *at, size_t left)
{
    int64_t first = reading->offset;
    enum pst_status status = PST_OK;
    struct record_batch_info info;

    while (status == PST_OK && record_batch_read_header(at, left, &info) == PST_OK &&
           info.size_bytes <= left) {
        bool is_aborted = aborted_filter_hides(&reading->aborted, &info);
        bool is_control = (info.attributes & RECORD_BATCH_CONTROL) != 0;

        if (reading->batch != NULL)
            *reading->batch = info;
        if (is_control && reading->read_control != NULL)
            status = reading->read_control(reading->arg, at, &info);
        else if (!is_control && !is_aborted && reading->read != NULL)
            status = read_restored_batch(reading, at, info.size_bytes);
        reading->offset = info.last_offset + 1;
        at += info.size_bytes;
        left -= info.size_bytes;
    }
    return status == PST_OK && reading->offset <= first ? PST_CORRUPT : status;
}

static enum pst_status read_restored_slice(struct restored_reading *reading, const struct log_fetch *fetch)
{
    const struct log_slice *slice = &fetch->slice;
    uint8_t *bytes = malloc(slice->length_bytes);
    enum pst_status status = PST_NOMEM;

    if (bytes != NULL && aborted_filter_reset(&reading->aborted, fetch->aborted_count))
        status = file_read_exactly(slice->fd, bytes, slice->length_bytes, slice->position_bytes);
    for (unsigned i = 0; i < fetch->aborted_count && status == PST_OK; i++)
        aborted_filter_add(&reading->aborted, fetch->aborted[i].producer_id, fetch->aborted[i].first_offset);
    if (status == PST_OK)
        status = read_restored_batches(reading, bytes, slice->length_bytes);
    free(bytes);
    return status;
}

static enum pst_status fetch_restored_slice(struct log *log, struct restored_reading *reading, int64_t end)
{
    struct log_fetch fetch = {.offset = reading->offset,
                              .end_offset = end,
                              .length_max = SLICE_BYTES,
                              .first_whole = true,
                              .names_aborted = true};
    enum pst_status status = log_fetch(log, &fetch);

    if (status == PST_AGAIN) {
        log_read_warm(log, reading->offset, end);
        return PST_OK;
    }
    if (status != PST_OK)
        return status;
    if (fetch.slice.length_bytes == 0) /* compaction has removed the rest */
        reading->offset = end;
    else
        status = read_restored_slice(reading, &fetch);
    if (fetch.slice.segment != NULL)
        segment_unref(fetch.slice.segment);
    free(fetch.aborted);
    return status;
}

static enum pst_status read_whole_restored_log(const struct restored_log *log,
                                               struct restored_reading reading)
{
    struct log_offsets offsets = log_offsets(log->log);
    enum pst_status status = PST_OK;

    reading.offset = offsets.local_start;
    while (status == PST_OK && reading.offset < offsets.end)
        status = fetch_restored_slice(log->log, &reading, offsets.end);
    aborted_filter_free(&reading.aborted);
    return status;
}

enum pst_status restored_log_read(const struct restored_log *log, restored_record_reader read, void *arg)
{
    return read_whole_restored_log(log, (struct restored_reading){.read = read, .arg = arg});
}

enum pst_status restored_log_read_control(const struct restored_log *log, restored_batch_reader read,
                                          void *arg)
{
    return read_whole_restored_log(log, (struct restored_reading){.read_control = read, .arg = arg});
}

enum pst_status restored_log_read_in_batches(const struct restored_log *log, restored_record_reader read,
                                             void *arg, struct record_batch_info *ret_batch)
{
    return read_whole_restored_log(log,
                                   (struct restored_reading){.read = read, .arg = arg, .batch = ret_batch});
}

/* ---- appending ---- */

static enum pst_status append_restored_batch(const struct restored_log *log, uint8_t *bytes, size_t length)
{
    struct log_append append = {.bytes = bytes,
                                .size_bytes = (uint32_t)length,
                                .origin = APPEND_FROM_COORDINATOR,
                                .leader_epoch = log->leader_epoch};

    do {
        log_append_prepare(log->log);
        log_append(log->log, &append, 1);
    } while (append.outcome == APPEND_BLOCKS);
    free(append.bad);
    switch (append.outcome) {
    case APPEND_OK:
        return PST_OK;
    case APPEND_NO_SPACE:
        return PST_NOSPACE;
    case APPEND_NOMEM:
        return PST_NOMEM;
    case APPEND_OFFLINE:
        return PST_IO;
    default:
        return PST_INVALID;
    }
}

static enum pst_status append_restored_records(const struct restored_log *log,
                                               struct record_batch_builder *builder)
{
    struct str batch;
    enum pst_status status = record_batch_builder_finish(builder, &batch);

    return status == PST_OK ? append_restored_batch(log, (uint8_t *)(uintptr_t)batch.at, batch.length)
                            : status;
}

enum pst_status restored_log_append_copy(const struct restored_log *log, const struct record *record,
                                         const struct header_changes *changes)
{
    static const struct record_batch_settings settings = {.codec = COMPRESS_NONE,
                                                          .producer_id = NO_PRODUCER_ID,
                                                          .producer_epoch = -1,
                                                          .base_sequence = NO_SEQUENCE,
                                                          .size_max = SLICE_BYTES};
    struct record_batch_builder *builder = record_batch_builder_new();
    enum pst_status status;

    if (builder == NULL)
        return PST_NOMEM;
    record_batch_builder_reset(builder, &settings);
    status = record_batch_builder_copy(builder, record, changes);
    if (status == PST_OK)
        status = append_restored_records(log, builder);
    record_batch_builder_free(builder);
    return status;
}

enum pst_status restored_log_append(const struct restored_log *log, struct str key, struct str value)
{
    struct record record = {
        .timestamp_ms = log->now_ms, .key = key, .value = value, .raw_headers = STR_LITERAL("")};

    return restored_log_append_copy(log, &record, &(struct header_changes){0});
}

enum pst_status restored_log_end_txn(const struct restored_log *log, const struct log_producer *producer,
                                     bool commit)
{
    struct txn_marker marker = {.producer_id = producer->producer_id,
                                .producer_epoch = producer->producer_epoch,
                                .coordinator_epoch = log->leader_epoch,
                                .commit = commit};
    uint8_t batch[TXN_MARKER_BYTES];

    if (marker.producer_epoch < INT16_MAX) /* fences the producer, which may still be running */
        marker.producer_epoch++;
    txn_marker_encode(&marker, log->now_ms, batch);
    return append_restored_batch(log, batch, sizeof batch);
}

/* ---- schema ids ---- */

struct restored_schemas {
    struct schema_state *state;
    struct arena *scratch;
};

static enum pst_status replay_restored_schema(void *arg, const struct record *record)
{
    const struct restored_schemas *schemas = arg;
    const char *problem;
    enum pst_status status = schema_replay(schemas->state, record, schemas->scratch, &problem);

    arena_clear(schemas->scratch);
    return status == PST_INVALID ? PST_OK : status; /* the registry skips such a record too */
}

enum pst_status restored_log_skip_schema_ids(const struct restored_log *log, int64_t count,
                                             int64_t *ret_next_id)
{
    struct restored_schemas schemas = {schema_state_new(NULL), arena_new(SCHEMA_SCRATCH_BYTES)};
    struct schema_records records;
    enum pst_status status = PST_NOMEM;

    schema_records_init(&records, log->now_ms);
    if (schemas.state != NULL && schemas.scratch != NULL)
        status = restored_log_read(log, replay_restored_schema, &schemas);
    if (status == PST_OK) {
        int64_t last_id = schemas.state->last_id;

        last_id += min_i64(count, (INT32_MAX - last_id) / 2);
        *ret_next_id = last_id + 1;
        schema_records_put_last_id(&records, (int32_t)last_id);
        status = records.status;
    }
    if (status == PST_OK)
        status = append_restored_records(log, records.builder);
    schema_records_free(&records);
    schema_state_release(schemas.state);
    arena_free(schemas.scratch);
    return status;
}
