#include "broker/services/relay/copied_batch.h"

#include "broker/core/metadata/configs/record_selector.h"
#include "protocol/error_codes.h"
#include "protocol/ops/scheduled/headers.h"

#define GZIP_BATCH_BYTES  (256u << 10) /* gzip is slow, so it gets less in a step */
#define CODEC_FRAME_BYTES 64u          /* with an eighth, the most by which a codec lengthens its input */

/* A delay topic has such a record for the second time. */
static bool is_moved_in_source(const struct copied_batch *batch, const struct record *record)
{
    struct record_schedule schedule;

    if (record->header_count < 2 || batch->task->reader.batch.producer_id != NO_PRODUCER_ID)
        return false;
    schedule_read(record->raw_headers, &schedule);
    return schedule_is_moved(&schedule, &batch->source.topic_id);
}

/* Returns what record_selector_test does. A tombstone without the filter's headers is undecided in a
 * compacted topic: its key may have been copied, or be one that the readers must not see. */
static enum pst_status select_read_record(struct copied_batch *batch, const struct log_config *config,
                                          const struct record_selector *selector)
{
    const struct batch_reader *reader = &batch->task->reader;
    const struct record *record = &reader->record;
    enum pst_status status;

    if (record->timestamp_ms < batch->oldest_ms || (config->compact && str_is_null(record->key)))
        return PST_NOT_FOUND;
    status = record_selector_test(selector, record, reader->step);
    batch->is_at_tombstone = status == PST_NOT_FOUND && config->compact && str_is_null(record->value) &&
                             record_selector_lacks_headers(selector, record);
    if (batch->is_at_tombstone)
        return PST_INVALID;
    return status == PST_NOT_FOUND || is_moved_in_source(batch, record) ? PST_NOT_FOUND : status;
}

static size_t size_of_read_record(const struct batch_reader *reader)
{
    return record_stream_content_bytes(&reader->records, &reader->record);
}

/* The batch gets the topic's codec, or that of its first record. */
static struct record_batch_settings settings_of_copies(const struct log_config *config,
                                                       const struct batch_reader *reader)
{
    struct record_batch_settings settings = {.compress_level = COMPRESS_LEVEL_DEFAULT,
                                             .size_max = OUTGOING_BYTES};
    size_t limit = (size_t)config->max_message_bytes;

    if (config->compression_codec == LOG_COMPRESSION_PRODUCER) {
        settings.codec = (enum compress_codec)(reader->batch.attributes & RECORD_BATCH_CODEC_MASK);
    } else {
        settings.codec = (enum compress_codec)config->compression_codec;
        /* A high level would need hundreds of megabytes for a large record. */
        if (size_of_read_record(reader) <= OUTGOING_BYTES)
            settings.compress_level = config->compression_level;
    }
    if (settings.codec == COMPRESS_GZIP)
        settings.size_max = GZIP_BATCH_BYTES;
    if (settings.codec != COMPRESS_NONE)
        limit = limit < 2 * CODEC_FRAME_BYTES ? 0 : limit - limit / 8 - CODEC_FRAME_BYTES;
    if (limit < settings.size_max)
        settings.size_max = limit;
    return settings;
}

/* The topic's settings can choose a level that is a hundred times slower than the default. */
static bool is_slow_to_compress(const struct record_batch_settings *settings)
{
    switch (settings->codec) {
    case COMPRESS_GZIP:
        return settings->compress_level > 6;
    case COMPRESS_LZ4:
    case COMPRESS_ZSTD:
        return settings->compress_level > 3;
    default:
        return false;
    }
}

/* Gives the batch a builder of its own, for `bytes` and their compressed form. */
static enum pst_status prepare_for_packer(struct copied_batch *batch, size_t bytes)
{
    struct relay_context *context = batch->task->context;
    struct batch_reader *reader = &batch->task->reader;
    size_t packed_bytes =
        bytes < 2 * (size_t)reader->batch.size_bytes ? bytes : 2 * (size_t)reader->batch.size_bytes;
    enum pst_status status = memory_claim_set(&reader->claim, &batch->claimed_bytes, bytes + packed_bytes);

    if (status != PST_OK)
        return status;
    if (!memory_claim_may_stay(&reader->claim)) /* the batch may wait long for the packer */
        return PST_BUSY;
    if (context->packer == NULL && workers_new("packer", 1, &context->packer) != PST_OK)
        return PST_NOMEM;
    batch->needs_packer = true;
    batch->builder = record_batch_builder_new();
    return batch->builder == NULL ? PST_NOMEM : PST_OK;
}

static enum pst_status begin_copied_batch(struct copied_batch *batch,
                                          const struct record_batch_settings *settings)
{
    size_t record_bytes = size_of_read_record(&batch->task->reader);
    size_t step_bytes = settings->codec == COMPRESS_GZIP ? GZIP_BATCH_BYTES : OUTGOING_BYTES;
    enum pst_status status = PST_OK;

    batch->has_large_record = record_bytes > step_bytes;
    if (batch->has_large_record)
        status = prepare_for_packer(batch, record_bytes);
    else if (is_slow_to_compress(settings))
        status = prepare_for_packer(batch, step_bytes);
    else
        batch->builder = batch->task->context->builder;
    if (status == PST_OK)
        record_batch_builder_reset(batch->builder, settings);
    return status;
}

/* Copies the reader's record, or prepares that. Sets *ret_is_full if the batch takes no more. */
static enum pst_status copy_read_record(struct copied_batch *batch, const struct log_config *config,
                                        bool *ret_is_full)
{
    struct batch_reader *reader = &batch->task->reader;
    struct copy_position position = {reader->batch.leader_epoch, reader->record.offset};
    enum pst_status status = PST_OK;

    if (batch->count > 0) {
        *ret_is_full =
            reader->records.omitted_bytes > 0 || !copy_positions_share_batch(batch->last, position);
    } else {
        struct record_batch_settings settings = settings_of_copies(config, reader);

        batch->is_for_queue = config->floor == LOG_FLOOR_WAITS;
        batch->is_too_large =
            settings.codec == COMPRESS_NONE && size_of_read_record(reader) > batch->bytes_max;
        *ret_is_full = batch->is_too_large;
        if (!batch->is_too_large && reader->records.omitted_bytes > 0) {
            reader->value_max = SIZE_MAX; /* only now is it known that the value is needed */
            batch_reader_rewind(reader);
            return PST_OK;
        }
        if (!batch->is_too_large)
            status = begin_copied_batch(batch, &settings);
    }
    if (status != PST_OK || *ret_is_full)
        return status;
    if (!batch->has_large_record)
        status = relay_add_record(batch->builder, &batch->origin, &reader->record, batch->is_for_queue);
    *ret_is_full = status == PST_FULL || batch->has_large_record;
    if (status != PST_OK)
        return status == PST_FULL ? PST_OK : status;
    if (batch->count == 0 || reader->record.timestamp_ms < batch->earliest_ms)
        batch->earliest_ms = reader->record.timestamp_ms;
    batch->count++;
    batch->last = position;
    reader->offset = position.offset + 1;
    return PST_OK;
}

static void finish_copied_batch(struct copied_batch *batch)
{
    if (batch->has_large_record)
        batch->status = relay_add_record(batch->builder, &batch->origin, &batch->task->reader.record,
                                         batch->is_for_queue);
    if (batch->status != PST_OK)
        return;
    copy_position_write(batch->builder, &batch->source, batch->last);
    batch->status = record_batch_builder_finish(batch->builder, &batch->bytes);
    batch->is_too_large = batch->status == PST_OK && batch->bytes.length > batch->bytes_max;
}

/* Runs on the packer. */
static void pack_copied_batch(struct worker_job *job)
{
    struct copied_batch *batch = CONTAINER_OF(job, struct copied_batch, job);
    const struct clock *clock = batch->task->context->env.clock;
    int64_t began_us = clock_monotonic_us(clock);

    finish_copied_batch(batch);
    batch->packing_us = clock_monotonic_us(clock) - began_us;
    relay_task_complete(batch->task, KAFKA_NONE);
}

static void send_to_packer(struct copied_batch *batch)
{
    struct relay_task *task = batch->task;

    task->lends_reader = batch->has_large_record;
    batch->is_on_packer = true;
    batch->job.run = pack_copied_batch;
    relay_task_begin_job(task);
    workers_submit(task->context->packer, &batch->job);
}

enum pst_status copied_batch_fill(struct copied_batch *batch, const struct log_config *config,
                                  struct str filter)
{
    struct batch_reader *reader = &batch->task->reader;
    struct record_selector selector;
    enum pst_status status = record_selector_open(filter, &selector, reader->step);
    bool is_full = false;

    /* A record that fits its source must not fail for the header that the copy adds. */
    batch->bytes_max = (size_t)config->max_message_bytes + relay_added_bytes(&batch->origin);
    while (status == PST_OK && !is_full && (status = batch_reader_committed_record(reader)) == PST_OK) {
        enum pst_status selection = select_read_record(batch, config, &selector);
        bool is_past_skipping = batch->skips_until > 0 && reader->record.offset >= batch->skips_until;

        if (!batch->has_selected && (selection != PST_NOT_FOUND || is_past_skipping)) {
            batch->has_selected = true;
            batch->selected_offset = reader->record.offset;
        }
        if (batch->has_selected && batch->skips_until > 0)
            break;
        /* A copy of an undecided record might reveal it, and skipping it might lose it. */
        batch->is_undecided = selection == PST_INVALID;
        if (selection == PST_NOT_FOUND)
            reader->offset = reader->record.offset + 1;
        else
            status = batch->is_undecided ? selection : copy_read_record(batch, config, &is_full);
    }
    if (batch->is_undecided)
        batch->undecided_offset = reader->record.offset;
    record_selector_close(&selector);
    if (batch->count == 0)
        return status;
    if (!batch->needs_packer) {
        finish_copied_batch(batch);
        return status;
    }
    if (status != PST_OK && status != PST_TIMEOUT) /* a later step meets the error again */
        batch_reader_free(reader);
    send_to_packer(batch);
    return status;
}

void copied_batch_end(struct copied_batch *batch)
{
    struct relay_task *task = batch->task;

    if (task == NULL)
        return;
    if (batch->needs_packer)
        record_batch_builder_free(batch->builder);
    memory_claim_drop(&task->reader.claim, &batch->claimed_bytes);
    if (batch->is_on_packer)
        work_account_charge(task->account, clock_monotonic_us(task->context->env.clock), batch->packing_us);
    batch->needs_packer = batch->is_on_packer = false;
}
