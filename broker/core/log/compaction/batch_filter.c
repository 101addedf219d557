#include "broker/core/log/compaction/batch_filter.h"
#include "protocol/record_batch_builder.h"
#include "protocol/record_stream.h"

#include <stdlib.h>

struct batch_filter {
    struct batch_filter_settings settings;
    struct record_batch_builder *builder;
    struct buf kept; /* a bit for each record of the current batch */
    unsigned kept_count;
    struct record_stream records;
    size_t built_bytes; /* in the claim of `records` */
};

/* The decision for the batch as a whole. */
struct verdict {
    bool discard_records;
    bool idle_marker; /* its transaction has no data left, so its delete horizon starts */
    bool keep_empty;
    bool renews_horizon; /* the batch has a delete horizon, which does not count and begins again */
};

static int by_producer_id(const void *a, const void *b)
{
    int64_t left = ((const struct log_producer *)a)->producer_id;
    int64_t right = ((const struct log_producer *)b)->producer_id;

    return (left > right) - (left < right);
}

struct batch_filter *batch_filter_new(const struct batch_filter_settings *settings)
{
    struct batch_filter *filter = calloc(1, sizeof *filter);

    if (filter == NULL)
        return NULL;
    filter->settings = *settings;
    buf_init(&filter->kept, INT32_MAX);
    if (settings->producer_count > 0)
        qsort(settings->producers, settings->producer_count, sizeof *settings->producers, by_producer_id);
    filter->builder = record_batch_builder_new();
    if (filter->builder == NULL) {
        free(filter);
        return NULL;
    }
    return filter;
}

void batch_filter_free(struct batch_filter *filter)
{
    if (filter == NULL)
        return;
    record_batch_builder_free(filter->builder);
    buf_free(&filter->kept);
    free(filter);
}

static bool is_control(const struct record_batch_info *info)
{
    return (info->attributes & RECORD_BATCH_CONTROL) != 0;
}

static bool has_horizon(const struct record_batch_info *info)
{
    return (info->attributes & RECORD_BATCH_DELETE_HORIZON) != 0;
}

static bool is_first_round(const struct batch_filter *filter, const struct record_batch_info *info)
{
    return info->last_offset >= filter->settings.first_dirty;
}

static bool horizon_passed(const struct batch_filter *filter, const struct record_batch_info *info)
{
    if (filter->settings.renews_horizons && is_first_round(filter, info))
        return false;
    return has_horizon(info) &&
           info->base_timestamp_ms <= filter->settings.now_ms - filter->settings.extra_retention_ms;
}

/* An active producer's newest batch is kept for its last sequence or, if it is a marker, for its epoch. */
static bool is_last_of_producer(const struct batch_filter *filter, const struct record_batch_info *info)
{
    struct log_producer key = {.producer_id = info->producer_id};
    const struct log_producer *producer = NULL;

    if (info->producer_id >= 0 && filter->settings.producer_count > 0)
        producer = bsearch(&key, filter->settings.producers, filter->settings.producer_count, sizeof key,
                           by_producer_id);
    if (producer == NULL)
        return false;
    if (producer->last_offset >= 0)
        return info->last_offset == producer->last_offset;
    return is_control(info) && info->producer_epoch == producer->producer_epoch;
}

static enum pst_status judge_batch(const struct batch_filter *filter, const uint8_t *bytes,
                                   const struct record_batch_info *info, struct txn_index *index,
                                   struct verdict *ret)
{
    enum pst_status status;
    bool discard = false;

    if (is_control(info)) {
        status = cleaned_txns_marker(filter->settings.txns, bytes, info, index, &discard);
        ret->idle_marker = discard;
        ret->discard_records = discard && horizon_passed(filter, info);
    } else {
        status = cleaned_txns_data(filter->settings.txns, info, &discard);
        ret->idle_marker = false;
        ret->discard_records = discard;
    }
    ret->renews_horizon = filter->settings.renews_horizons && has_horizon(info) &&
                          (is_first_round(filter, info) || (is_control(info) && !ret->idle_marker));
    ret->keep_empty =
        is_last_of_producer(filter, info) || info->last_offset + 1 == filter->settings.round_end;
    return status;
}

static bool stays(const struct batch_filter *filter, const struct record_batch_info *info,
                  const struct record *record)
{
    if (is_control(info) || record->offset >= filter->settings.keys_end)
        return true;
    if (str_is_null(record->key) || record->offset < key_map_get(filter->settings.keys, record->key))
        return false;
    return !str_is_null(record->value) || !horizon_passed(filter, info);
}

/* Reads the batch a second time, with the values. */
static enum pst_status add_kept_records(struct batch_filter *filter)
{
    struct record_stream *records = &filter->records;
    enum pst_status status = PST_OK;
    struct record record;

    record_stream_restart(records);
    for (size_t i = 0, added = 0; added < filter->kept_count && status == PST_OK; i++) {
        bool is_kept = (filter->kept.at[i / 8] >> i % 8 & 1) != 0;
        size_t bytes;

        records->value_max = is_kept ? SIZE_MAX : STREAM_SMALL_VALUE_BYTES;
        status = record_stream_next(records, &record);
        if (status != PST_OK || !is_kept)
            continue;
        bytes = record_batch_builder_size(filter->builder) + record_stream_content_bytes(records, &record);
        if (bytes > filter->built_bytes && records->inflated_bytes > 0)
            status = memory_claim_set(records->claim, &filter->built_bytes, bytes + STREAM_SMALL_VALUE_BYTES);
        if (status == PST_OK)
            status = record_batch_builder_keep(filter->builder, &record);
        added++;
    }
    return status;
}

/* Rebuilds the batch from the kept records, with the same offsets, producer and sequences. */
static enum pst_status rebuild(struct batch_filter *filter, const struct record_batch_info *info,
                               bool begin_horizon, struct buf *out)
{
    struct record_batch_settings settings = {
        .codec = (enum compress_codec)(info->attributes & RECORD_BATCH_CODEC_MASK),
        .compress_level = COMPRESS_LEVEL_DEFAULT,
        .attributes = (uint16_t)(info->attributes & ~RECORD_BATCH_CODEC_MASK),
        .delete_horizon_ms = info->base_timestamp_ms,
        .base_offset = info->base_offset,
        .leader_epoch = info->leader_epoch,
        .producer_id = info->producer_id,
        .producer_epoch = info->producer_epoch,
        .base_sequence = info->base_sequence,
        .size_max = SIZE_MAX,
    };
    enum pst_status status = PST_OK;
    struct str batch;

    if (begin_horizon) {
        settings.attributes |= RECORD_BATCH_DELETE_HORIZON;
        if (__builtin_add_overflow(filter->settings.now_ms, filter->settings.delete_retention_ms,
                                   &settings.delete_horizon_ms))
            settings.delete_horizon_ms = INT64_MAX;
    }
    record_batch_builder_reset(filter->builder, &settings);
    status = add_kept_records(filter);
    if (status != PST_OK)
        return status;
    record_batch_builder_set_last_offset(filter->builder, info->last_offset);
    status = record_batch_builder_finish(filter->builder, &batch);
    if (status == PST_OK)
        buf_append_str(out, batch);
    return status == PST_OK ? out->status : status;
}

/* Marks the records to keep, and reports whether a tombstone is among them. */
static enum pst_status select_records(struct batch_filter *filter, const struct record_batch_info *info,
                                      bool *ret_tombstone)
{
    struct record record;
    enum pst_status status;

    buf_reset(&filter->kept);
    *ret_tombstone = false;
    for (size_t i = 0; (status = record_stream_next(&filter->records, &record)) == PST_OK; i++) {
        if (i % 8 == 0)
            buf_put_u8(&filter->kept, 0);
        if (filter->kept.status != PST_OK)
            return PST_NOMEM;
        if (!stays(filter, info, &record))
            continue;
        *ret_tombstone |= str_is_null(record.value);
        filter->kept.at[i / 8] |= (uint8_t)(1u << i % 8);
        filter->kept_count++;
    }
    return status == PST_EOF ? PST_OK : status;
}

static void put_empty(const struct record_batch_info *info, struct buf *out)
{
    uint8_t *at = buf_reserve(out, RECORD_BATCH_HEADER_BYTES);

    if (at == NULL)
        return;
    record_batch_write_empty(info, at);
    out->length += RECORD_BATCH_HEADER_BYTES;
}

enum pst_status batch_filter_apply(struct batch_filter *filter, const uint8_t *bytes,
                                   const struct record_batch_info *info, bool keep_empty,
                                   struct txn_index *index, struct buf *out)
{
    struct verdict verdict;
    enum pst_status status = judge_batch(filter, bytes, info, index, &verdict);
    bool begin_horizon;
    bool tombstone = false;

    if (status != PST_OK)
        return status;
    filter->kept_count = 0;
    record_stream_open_keys(&filter->records, bytes, info->size_bytes);
    filter->records.own_claim.granted_bytes =
        memory_claim_limit(); /* the cleaner does not give way to readers */
    if (!verdict.discard_records)
        status = select_records(filter, info, &tombstone);
    begin_horizon = verdict.renews_horizon || ((tombstone || verdict.idle_marker) && !has_horizon(info));
    if (status != PST_OK)
        goto done;
    if (filter->kept_count == 0) {
        if (verdict.keep_empty || keep_empty)
            put_empty(info, out);
    } else if (filter->kept_count == (unsigned)info->record_count && !begin_horizon) {
        buf_append(out, bytes, info->size_bytes);
    } else {
        status = rebuild(filter, info, begin_horizon, out);
    }
    if (status == PST_OK)
        status = out->status;

done:
    memory_claim_drop(filter->records.claim, &filter->built_bytes);
    record_stream_close(&filter->records);
    return status;
}
