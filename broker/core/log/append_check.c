/* The checks of Kafka's LogValidator, in the same order. */
#include "broker/core/log/append.h"

#include "broker/core/log/log_internal.h"
#include "common/codec/gzip_block.h"
#include "common/minmax.h"
#include "protocol/idempotency_key.h"
#include "protocol/record_stream.h"

#include <stdlib.h>

void append_refuse(struct log_append *append, enum append_outcome outcome, const char *text)
{
    append->outcome = outcome;
    append->text = text;
    append->base_offset = -1;
    append->end_offset = -1;
    append->append_time_ms = -1;
}

static bool needs_recompression(const struct log_config *config, const struct append_batch *batch)
{
    return batch->append->origin == APPEND_FROM_CLIENT &&
           config->compression_codec != LOG_COMPRESSION_PRODUCER &&
           (int)append_batch_codec(batch) != config->compression_codec;
}

/* ---- the budget ---- */

#define CHECK_BATCH_NS     100
#define CHECK_RECORD_NS    5
#define CHECK_CODEC_NS     2000 /* to set it up */
#define CHECK_BYTES_PER_NS 16   /* of the CRC */
#define WRITE_BYTES_PER_NS 3

static struct str append_batch_body(const struct append_batch *batch)
{
    return str_of_bytes(batch->bytes + RECORD_BATCH_HEADER_BYTES,
                        batch->info.size_bytes - RECORD_BATCH_HEADER_BYTES);
}

static int64_t inflation_ns_per_byte(const struct append_batch *batch)
{
    switch (append_batch_codec(batch)) {
    case COMPRESS_NONE:
        return 0;
    case COMPRESS_GZIP:
        return gzip_is_one_block(append_batch_body(batch)) ? 2 : 4;
    case COMPRESS_ZSTD:
        return 2;
    default:
        return 1;
    }
}

static int64_t check_budget_left_ns(const struct check_budget *budget)
{
    return budget->shared_ns == NULL ? budget->left_ns : min_i64(budget->left_ns, *budget->shared_ns);
}

static void spend_check_budget(struct check_budget *budget, int64_t ns)
{
    budget->left_ns -= ns;
    if (budget->shared_ns != NULL)
        *budget->shared_ns -= ns;
}

static void refuse_for_budget(struct log_append *append)
{
    append->budget->is_exceeded = true;
    append_refuse(append, APPEND_BLOCKS, NULL);
}

static size_t inflated_bytes_allowed(const struct append_batch *batch)
{
    const struct check_budget *budget = batch->append->budget;

    if (budget == NULL || append_batch_codec(batch) == COMPRESS_NONE)
        return BATCH_INFLATED_BYTES_MAX;
    return (size_t)clamp_i64(check_budget_left_ns(budget) / inflation_ns_per_byte(batch), 0,
                             BATCH_INFLATED_BYTES_MAX);
}

/* Spends what the header tells, and returns whether the rest is likely to fit. If the guess is too low,
 * decompression stops at inflated_bytes_allowed. */
static bool begin_within_budget(const struct log_config *config, const struct append_batch *batch)
{
    const struct record_batch_info *info = &batch->info;
    struct str body = append_batch_body(batch);
    struct check_budget *budget = batch->append->budget;
    enum compress_codec codec = append_batch_codec(batch);
    size_t allowed_bytes;

    spend_check_budget(budget, CHECK_BATCH_NS + info->size_bytes / CHECK_BYTES_PER_NS);
    spend_check_budget(budget, max_i64(info->record_count, 0) * CHECK_RECORD_NS);
    if (budget->counts_writes)
        spend_check_budget(budget, info->size_bytes / WRITE_BYTES_PER_NS);
    if (check_budget_left_ns(budget) < 0 || needs_recompression(config, batch))
        return false;
    if (codec == COMPRESS_NONE)
        return true;
    spend_check_budget(budget, CHECK_CODEC_NS);
    allowed_bytes = inflated_bytes_allowed(batch);
    return body.length <= allowed_bytes && decompress_guess_size(codec, body) <= allowed_bytes;
}

/* ---- the checks ---- */

#define BAD_RECORDS_MAX 1000 /* limits the record errors in one response */

/* Refuses the batch and lists its records that have no key, or those whose timestamp is out of range. */
static void refuse_records(struct log_append *append, enum append_outcome outcome, int64_t earliest_ms,
                           int64_t latest_ms, const char *text)
{
    struct log_bad_records *bad = malloc(sizeof *bad + BAD_RECORDS_MAX * sizeof bad->at[0]);
    struct record_stream records;
    struct record record;

    append_refuse(append, outcome, text);
    if (bad == NULL) /* the batch is refused without the list */
        return;
    record_stream_open_keys(&records, append->bytes, append->size_bytes);
    *bad = (struct log_bad_records){.earliest_ms = earliest_ms, .latest_ms = latest_ms};
    for (int32_t i = 0; record_stream_next(&records, &record) == PST_OK && bad->count < BAD_RECORDS_MAX;
         i++) {
        if (outcome == APPEND_INVALID_RECORD
                ? !str_is_null(record.key)
                : record.timestamp_ms >= earliest_ms && record.timestamp_ms <= latest_ms)
            continue;
        bad->at[bad->count].index = i;
        bad->at[bad->count++].timestamp_ms = record.timestamp_ms;
    }
    record_stream_close(&records);
    append->bad = bad;
}

static bool check_header(const struct log_config *config, struct append_batch *batch)
{
    struct log_append *append = batch->append;
    struct record_batch_info *info = &batch->info;
    enum pst_status status = record_batch_read_header(append->bytes, append->size_bytes, info);

    if (status == PST_UNSUPPORTED) {
        append_refuse(append, APPEND_INVALID_RECORD, "only batches of magic 2 are accepted");
    } else if (status != PST_OK || info->size_bytes != append->size_bytes) {
        append_refuse(append, APPEND_CORRUPT, "the length in the batch header does not match its size");
    } else if (append->origin == APPEND_FROM_CLIENT && info->base_offset != 0) {
        append_refuse(append, APPEND_INVALID_RECORD, "the base offset of a produced batch must be 0");
    } else if (append->origin == APPEND_FROM_CLIENT &&
               (int64_t)info->size_bytes > config->max_message_bytes) {
        append_refuse(append, APPEND_TOO_LARGE, "the batch is larger than max.message.bytes");
    } else if (append->budget != NULL && !begin_within_budget(config, batch)) {
        refuse_for_budget(append);
    } else if (!record_batch_crc_matches(append->bytes, append->size_bytes)) {
        append_refuse(append, APPEND_CORRUPT, "the CRC of the batch does not match");
    } else {
        return true;
    }
    return false;
}

/* Corresponds to Kafka's LogValidator.validateBatch. */
static bool check_batch(struct log_append *append, const struct record_batch_info *info)
{
    if (info->record_count <= 0 || info->last_offset_delta < 0 ||
        info->record_count - 1 != info->last_offset_delta)
        append_refuse(append, APPEND_INVALID_RECORD, "the record count does not match the last offset delta");
    else if (append->origin == APPEND_FROM_CLIENT && (info->attributes & RECORD_BATCH_CONTROL) != 0)
        append_refuse(append, APPEND_INVALID_RECORD, "clients may not write control batches");
    else if (append->origin == APPEND_FROM_CLIENT && info->producer_id >= 0 && info->base_sequence < 0)
        append_refuse(append, APPEND_INVALID_RECORD, "a batch with a producer id needs a sequence number");
    else if ((info->attributes & RECORD_BATCH_CODEC_MASK) >= COMPRESS_CODEC_COUNT)
        append_refuse(append, APPEND_INVALID_RECORD, "unknown compression codec");
    else
        return true;
    return false;
}

static int64_t time_bound(int64_t now_ms, int64_t span_ms, bool after)
{
    int64_t bound;

    if (after)
        return __builtin_add_overflow(now_ms, span_ms, &bound) ? INT64_MAX : bound;
    return __builtin_sub_overflow(now_ms, span_ms, &bound) ? INT64_MIN : bound;
}

/* The timestamps say how long a key is remembered. */
static bool has_key_with_wrong_time(const struct record_batch_info *info, int64_t timestamp_ms,
                                    int64_t now_ms)
{
    return producer_id_is_key(info->producer_id) &&
           (timestamp_ms < now_ms - IDEMPOTENCY_SKEW_MS || timestamp_ms > now_ms + IDEMPOTENCY_SKEW_MS);
}

/* Checks the records, and sets the timestamp that the batch will have in the log. */
static bool check_batch_records(const struct log *log, const struct log_config *config,
                                struct append_batch *batch)
{
    struct log_append *append = batch->append;
    struct record_batch_info *info = &batch->info;
    int64_t now_ms = clock_wall_ms(log->env.clock);
    bool by_create_time = !config->log_append_time && append->origin == APPEND_FROM_CLIENT;
    int64_t earliest =
        by_create_time ? time_bound(now_ms, config->timestamp_before_max_ms, false) : INT64_MIN;
    int64_t latest = by_create_time ? time_bound(now_ms, config->timestamp_after_max_ms, true) : INT64_MAX;
    struct record_batch_summary summary;
    enum pst_status status = record_batch_summarize(
        append->bytes, append->size_bytes, inflated_bytes_allowed(batch), earliest, latest, &summary);

    if (status == PST_NOMEM)
        append_refuse(append, APPEND_NOMEM, NULL);
    else if (status == PST_FULL && append->budget != NULL)
        refuse_for_budget(append);
    else if (status == PST_FULL)
        append_refuse(append, APPEND_TOO_LARGE, "the decompressed batch is larger than the broker accepts");
    else if (status != PST_OK)
        append_refuse(append, APPEND_INVALID_RECORD, "the records of the batch are malformed");
    else if (summary.has_too_many_headers)
        append_refuse(append, APPEND_TOO_LARGE, "a record has more than a million headers");
    else if (config->compact && summary.first_null_key >= 0)
        refuse_records(append, APPEND_INVALID_RECORD, earliest, latest,
                       "a compacted topic does not accept records without a key");
    else if ((info->attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0 && config->log_append_time)
        append_refuse(append, APPEND_INVALID_TIMESTAMP,
                      "producers may not send batches with timestamp type LogAppendTime");
    else if (summary.first_bad_timestamp >= 0)
        refuse_records(
            append, APPEND_INVALID_TIMESTAMP, earliest, latest,
            "the timestamp is outside what message.timestamp.before.max.ms and .after.max.ms allow");
    else if (!config->log_append_time && has_key_with_wrong_time(info, summary.max_timestamp_ms, now_ms))
        append_refuse(
            append, APPEND_INVALID_TIMESTAMP,
            "an idempotency key needs the clocks of the sender and the leader to agree within a minute");
    else
        status = PST_EOF; /* all checks passed */
    if (status != PST_EOF)
        return false;
    batch->inflated_bytes = summary.inflated_bytes;
    append->append_time_ms = -1;
    if (config->log_append_time) {
        record_batch_set_append_time(append->bytes, append->size_bytes, now_ms);
        info->max_timestamp_ms = now_ms;
        info->attributes |= RECORD_BATCH_LOG_APPEND_TIME;
        append->append_time_ms = now_ms;
    } else if (summary.max_timestamp_ms != info->max_timestamp_ms ||
               (info->attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0) {
        record_batch_set_max_timestamp(append->bytes, append->size_bytes, summary.max_timestamp_ms);
        info->max_timestamp_ms = summary.max_timestamp_ms;
        info->attributes &= (uint16_t)~RECORD_BATCH_LOG_APPEND_TIME;
    }
    return true;
}

void append_refuse_for_memory(struct log_append *append, enum pst_status status)
{
    if (status == PST_FULL)
        append_refuse(append, APPEND_TOO_LARGE,
                      "the decompressed records are too large for this broker's memory");
    else
        append_refuse(append, APPEND_NOMEM, NULL);
}

/* Refuses the batch for the first record that fails the topic's check. The batch is well-formed. */
static bool run_topic_check(const struct log *log, const struct log_config *config,
                            struct append_batch *batch)
{
    struct record_check check = config->check;
    struct log_append *append = batch->append;
    struct record_stream records;
    enum pst_status status = PST_OK;
    const char *fault = NULL;
    struct record record;
    int32_t index = -1;

    check.now_ms = clock_wall_ms(log->env.clock);
    check.partition = append->partition;
    check.is_from_broker = batch->info.producer_id >= PRODUCER_IDS_LASTING;
    record_stream_open_keys(&records, append->bytes, append->size_bytes);
    records.own_claim.granted_bytes = USUAL_APPEND_BYTES;
    for (; fault == NULL && (status = record_stream_next(&records, &record)) == PST_OK; index++)
        fault = check.find_fault(&check, &record, record_stream_content_bytes(&records, &record));
    batch->needs_rewrite = check.needs_rewrite;
    record_stream_close(&records);
    if (fault == NULL && status != PST_EOF)
        append_refuse_for_memory(append, status);
    if (fault == NULL)
        return status == PST_EOF;
    append_refuse(append, check.is_too_large ? APPEND_TOO_LARGE : APPEND_INVALID_RECORD, fault);
    append->bad = calloc(1, sizeof *append->bad + sizeof append->bad->at[0]);
    if (append->bad != NULL) {
        append->bad->text = fault;
        append->bad->count = 1;
        append->bad->at[0].index = index;
    }
    return false;
}

/* Only a batch that exceeds the limit as a whole is decompressed a second time. */
static bool check_decompressed_records(const struct log_config *config, struct append_batch *batch)
{
    struct log_append *append = batch->append;
    enum pst_status status;

    if (append_batch_codec(batch) == COMPRESS_NONE || config->max_decompressed_bytes == 0 ||
        batch->inflated_bytes <= (size_t)config->max_decompressed_bytes)
        return true;
    if (append->budget != NULL)
        spend_check_budget(append->budget, (int64_t)batch->inflated_bytes * inflation_ns_per_byte(batch));
    status = record_batch_find_longer(append->bytes, append->size_bytes, config->max_decompressed_bytes);
    if (status == PST_OK)
        append_refuse(append, APPEND_INVALID_RECORD,
                      "a record is larger than max.decompressed.message.bytes");
    else if (status != PST_NOT_FOUND)
        append_refuse_for_memory(append, status);
    return status == PST_NOT_FOUND;
}

/* A refusal takes the rest of the budget, because it is unknown how far the check has come. */
static bool check_client_records(const struct log *log, const struct log_config *config,
                                 struct append_batch *batch)
{
    struct check_budget *budget = batch->append->budget;
    bool is_valid = check_batch_records(log, config, batch) && check_decompressed_records(config, batch);

    if (is_valid && config->check.find_fault != NULL)
        is_valid = run_topic_check(log, config, batch);
    if (budget != NULL && is_valid) {
        size_t bytes = max_size(batch->inflated_bytes, batch->info.size_bytes);

        spend_check_budget(budget, (int64_t)bytes * inflation_ns_per_byte(batch));
    } else if (budget != NULL) {
        spend_check_budget(budget, budget->left_ns);
    }
    return is_valid;
}

static bool rewrite_checked_batch(const struct log_config *config, struct append_batch *batch)
{
    struct log_append *append = batch->append;

    if (!batch->needs_rewrite)
        return !needs_recompression(config, batch) || append_recompress(config, batch);
    if (append->budget == NULL)
        return append_rewrite(config, batch);
    if (append->append_time_ms >= 0) /* the checks must pass a second time */
        record_batch_set_max_timestamp(append->bytes, append->size_bytes, append->append_time_ms);
    refuse_for_budget(append);
    return false;
}

bool append_check(const struct log *log, const struct log_config *config, struct log_append *append,
                  struct append_batch *batch)
{
    append->bad = NULL;
    append->text = NULL;
    append->wait_for_flush = false;
    batch->owned = NULL;
    batch->needs_rewrite = false;
    batch->bytes = append->bytes;
    if (!check_header(config, batch) || !check_batch(append, &batch->info))
        return false;
    if (append->origin == APPEND_FROM_CLIENT && !check_client_records(log, config, batch))
        return false;
    if (!rewrite_checked_batch(config, batch))
        return false;
    if ((int64_t)batch->info.size_bytes > config->segment_bytes) {
        append_refuse(append, APPEND_LIST_TOO_LARGE, "the batch is larger than segment.bytes");
        append_batch_free(batch);
        return false;
    }
    batch->is_marker = (batch->info.attributes & RECORD_BATCH_CONTROL) != 0 &&
                       txn_marker_read(batch->bytes, batch->info.size_bytes, &batch->marker);
    return true;
}
