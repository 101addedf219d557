#include "broker/core/partition/topic_config.h"

#include "broker/core/metadata/configs/tier_configs.h"
#include "common/text/properties.h"
#include "protocol/ops/scheduled/check.h"

#define SCRATCH_BYTES_MAX           65536
#define LZ4_LEVEL_FAST              9
#define COPY_LAG_AS_LOCAL_RETENTION (-1)

static struct str topic_text(enum config_id which, const struct metadata_configs *own,
                             const struct broker_options *options, struct buf *scratch)
{
    buf_reset(scratch);
    config_format(&config_rows[which], config_own_value(which, own), options, scratch);
    return properties_trim(buf_view(scratch));
}

/* In Kafka the default lz4 level selects the fast compressor, and all other levels the high-compression
 * one. */
static int lz4_level(int64_t level)
{
    return level == LZ4_LEVEL_FAST ? COMPRESS_LEVEL_DEFAULT : (int)level;
}

static void resolve_compression(const struct metadata_configs *own, const struct broker_options *options,
                                struct buf *scratch, struct log_config *ret)
{
    struct str text = topic_text(TOPIC_COMPRESSION_TYPE, own, options, scratch);
    enum compress_codec codec;

    ret->compression_level = COMPRESS_LEVEL_DEFAULT;
    if (str_equal_text(text, "uncompressed")) {
        ret->compression_codec = COMPRESS_NONE;
    } else if (compress_parse(text, &codec)) {
        ret->compression_codec = (int)codec;
        if (codec == COMPRESS_GZIP)
            ret->compression_level = (int)config_number(TOPIC_COMPRESSION_GZIP_LEVEL, own, options);
        else if (codec == COMPRESS_LZ4)
            ret->compression_level = lz4_level(config_number(TOPIC_COMPRESSION_LZ4_LEVEL, own, options));
        else if (codec == COMPRESS_ZSTD)
            ret->compression_level = (int)config_number(TOPIC_COMPRESSION_ZSTD_LEVEL, own, options);
    } else {
        ret->compression_codec = LOG_COMPRESSION_PRODUCER;
    }
}

static void resolve_tiering(const struct metadata_configs *own, const struct broker_options *options,
                            struct log_config *ret)
{
    bool is_enabled = tier_config_is_on(TOPIC_REMOTE_STORAGE_ENABLE, own);
    bool can_upload = options->tier_url[0] != '\0' && !ret->compact;

    ret->is_tiered = can_upload && is_enabled;
    ret->uploads = can_upload && (is_enabled || options->tier_backup);
    /* The broker's default policy may change to compaction after a topic has been tiered. */
    ret->may_have_remote_part = options->tier_url[0] != '\0' && is_enabled;
    ret->copy_disabled = is_enabled && tier_config_is_on(TOPIC_REMOTE_LOG_COPY_DISABLE, own);
    ret->deletes_on_disable = !is_enabled && tier_config_is_on(TOPIC_REMOTE_LOG_DELETE_ON_DISABLE, own);
    ret->local_retention_ms = config_number(TOPIC_LOCAL_RETENTION_MS, own, options);
    if (ret->local_retention_ms == LOCAL_RETENTION_AS_TOTAL)
        ret->local_retention_ms = ret->retention_ms;
    ret->local_retention_bytes = config_number(TOPIC_LOCAL_RETENTION_BYTES, own, options);
    if (ret->local_retention_bytes == LOCAL_RETENTION_AS_TOTAL)
        ret->local_retention_bytes = ret->retention_bytes < 0 ? -1 : ret->retention_bytes;
    if (!ret->is_tiered || options->tier_backup) /* a backup relies on prompt uploads */
        return;
    ret->copy_lag_ms = config_number(TOPIC_REMOTE_COPY_LAG_MS, own, options);
    if (ret->copy_lag_ms == COPY_LAG_AS_LOCAL_RETENTION)
        ret->copy_lag_ms = ret->local_retention_ms;
    ret->copy_lag_bytes = config_number(TOPIC_REMOTE_COPY_LAG_BYTES, own, options);
    if (ret->copy_lag_bytes == COPY_LAG_AS_LOCAL_RETENTION)
        ret->copy_lag_bytes = ret->local_retention_bytes;
}

static bool is_retention_time_set(const struct metadata_configs *own, const struct broker_options *options)
{
    return !str_is_null(config_own_value(TOPIC_RETENTION_MS, own)) ||
           options_is_set_in_any_unit(options, config_row_option(&config_rows[TOPIC_RETENTION_MS]));
}

void topic_config_resolve(const struct metadata_configs *own, const struct broker_options *options,
                          struct log_config *ret, int32_t *ret_min_in_sync)
{
    struct buf scratch;
    struct str policy;

    *ret = (struct log_config){0};
    buf_init(&scratch, SCRATCH_BYTES_MAX);
    ret->segment_bytes = config_number(TOPIC_INTERNAL_SEGMENT_BYTES, own, options);
    if (ret->segment_bytes <= 0)
        ret->segment_bytes = config_number(TOPIC_SEGMENT_BYTES, own, options);
    ret->segment_ms = config_number(TOPIC_SEGMENT_MS, own, options);
    ret->segment_jitter_ms = config_number(TOPIC_SEGMENT_JITTER_MS, own, options);
    ret->segment_index_bytes = config_number(TOPIC_SEGMENT_INDEX_BYTES, own, options);
    ret->index_interval_bytes = config_number(TOPIC_INDEX_INTERVAL_BYTES, own, options);
    ret->max_message_bytes = config_number(TOPIC_MAX_MESSAGE_BYTES, own, options);
    ret->max_decompressed_bytes = config_number(TOPIC_MAX_DECOMPRESSED_MESSAGE_BYTES, own, options);
    ret->retention_ms = config_number(TOPIC_RETENTION_MS, own, options);
    ret->counts_from_arrival = !is_retention_time_set(own, options);
    ret->retention_bytes = config_number(TOPIC_RETENTION_BYTES, own, options);
    ret->is_durable = options->log_durable;
    ret->flush_messages = config_number(TOPIC_FLUSH_MESSAGES, own, options);
    ret->flush_ms = config_number(TOPIC_FLUSH_MS, own, options);
    ret->file_delete_delay_ms = config_number(TOPIC_FILE_DELETE_DELAY_MS, own, options);
    ret->timestamp_before_max_ms = config_number(TOPIC_MESSAGE_TIMESTAMP_BEFORE_MAX_MS, own, options);
    ret->timestamp_after_max_ms = config_number(TOPIC_MESSAGE_TIMESTAMP_AFTER_MAX_MS, own, options);
    ret->delete_retention_ms = config_number(TOPIC_DELETE_RETENTION_MS, own, options);
    ret->min_compaction_lag_ms = config_number(TOPIC_MIN_COMPACTION_LAG_MS, own, options);
    ret->max_compaction_lag_ms = config_number(TOPIC_MAX_COMPACTION_LAG_MS, own, options);
    if (!str_parse_double(config_own_value(TOPIC_MIN_CLEANABLE_DIRTY_RATIO, own), &ret->min_cleanable_ratio))
        ret->min_cleanable_ratio = options->log_cleaner_min_cleanable_ratio;
    ret->log_append_time =
        str_equal_text(topic_text(TOPIC_MESSAGE_TIMESTAMP_TYPE, own, options, &scratch), "LogAppendTime");
    ret->producer_id_expiration_ms = OPTION_NOW(options, producer_id_expiration_ms);
    policy = topic_text(TOPIC_CLEANUP_POLICY, own, options, &scratch);
    ret->compact = str_list_has(policy, STR_LITERAL("compact"));
    ret->delete_expired = str_list_has(policy, STR_LITERAL("delete"));
    ret->cleanup_paused = OPTION_NOW(options, log_cleanup_paused);
    resolve_compression(own, options, &scratch, ret);
    resolve_tiering(own, options, ret);
    *ret_min_in_sync = (int32_t)config_number(TOPIC_MIN_INSYNC_REPLICAS, own, options);
    buf_free(&scratch);
}

void topic_config_hold_jobs(struct log_config *config)
{
    config->compact = false;
    config->floor = LOG_FLOOR_WAITS;
    config->check.find_fault = due_job_fault;
}

void topic_config_take_deliveries(struct log_config *config)
{
    config->check.find_fault = due_record_fault;
}

void topic_config_hold_scheduled(struct log_config *config)
{
    config->compact = false;
    config->floor = LOG_FLOOR_MOVES;
    config->check.find_fault = scheduled_record_fault;
    config->check.rewrite = scheduled_record_keep;
}
