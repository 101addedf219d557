#include "broker/partition/topic_config.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define TOPIC_CONFIG(name, type, min, max, option, initial, text)                                            \
    {name, TOPIC_CONFIG_##type, min, max, option, initial, text},
static const struct topic_config_row rows[] = {
#include "broker/partition/topic_config.def"
};
#undef TOPIC_CONFIG

#define ROW_COUNT              (sizeof rows / sizeof rows[0])
#define INTERNAL_SEGMENT_BYTES "internal.segment.bytes"

const struct topic_config_row *topic_config_rows(unsigned *ret_count)
{
    *ret_count = ROW_COUNT;
    return rows;
}

const struct topic_config_row *topic_config_find(struct str name)
{
    size_t low = 0;
    size_t high = ROW_COUNT;

    while (low < high) { /* binary search: thousands of partitions look up two dozen configs each */
        size_t middle = low + (high - low) / 2;
        int order = str_compare(name, str_of(rows[middle].name));

        if (order == 0)
            return &rows[middle];
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

static bool next_item(struct str *list, struct str *ret)
{
    if (!str_next_item(list, ret))
        return false;
    *ret = option_trim(*ret);
    return true;
}

static bool is_flag(struct str value, const char *word)
{
    return value.length == strlen(word) && strncasecmp(value.at, word, value.length) == 0;
}

/* ---- validation, with the messages of Kafka's ConfigDef ---- */

static bool refuse_topic_value(const struct topic_config_row *row, struct str value, struct buf *reason)
{
    buf_printf(reason, "Invalid value %.*s for configuration %s: ", STR_FORMAT(value), row->name);
    return false;
}

static bool word_fits(const struct topic_config_row *row, struct str value, struct buf *reason)
{
    const struct option_row *option = options_find(row->option);
    struct str word;

    if (option_find_word(option, value, &word))
        return true;
    refuse_topic_value(row, value, reason);
    buf_printf(reason, "String must be one of: %s", option->words);
    return false;
}

/* 0 is not a valid gzip level, although it lies between the default (-1) and the lowest level. */
static bool is_gzip_level(const struct topic_config_row *row)
{
    return strcmp(row->name, "compression.gzip.level") == 0;
}

static bool topic_number_fits(const struct topic_config_row *row, struct str value, struct buf *reason)
{
    bool is_int = row->max <= INT32_MAX;
    int64_t number;

    if (!str_parse_i64(option_trim(value), &number) ||
        (is_int && (number > INT32_MAX || number < INT32_MIN))) {
        refuse_topic_value(row, value, reason);
        buf_printf(reason, "Not a number of type %s", is_int ? "INT" : "LONG");
        return false;
    }
    if (number >= row->min && number <= row->max && (number != 0 || !is_gzip_level(row)))
        return true;
    buf_printf(reason, "Invalid value %" PRId64 " for configuration %s: ", number, row->name);
    if (is_gzip_level(row))
        buf_printf(reason, "Value must be between 1 and %" PRId64 " or equal to %" PRId64, row->max,
                   row->min);
    else if (number < row->min)
        buf_printf(reason, "Value must be at least %" PRId64, row->min);
    else
        buf_printf(reason, "Value must be no more than %" PRId64, row->max);
    return false;
}

static bool double_fits(const struct topic_config_row *row, struct str value, struct buf *reason)
{
    double number;

    if (!str_parse_double(option_trim(value), &number)) {
        refuse_topic_value(row, value, reason);
        buf_append_text(reason, "Not a number of type DOUBLE");
        return false;
    }
    if (number >= (double)row->min && number <= (double)row->max)
        return true;
    buf_append_text(reason, "Invalid value ");
    buf_append_double(reason, number);
    buf_printf(reason, " for configuration %s: Value must be %s %" PRId64, row->name,
               number < (double)row->min ? "at least" : "no more than",
               number < (double)row->min ? row->min : row->max);
    return false;
}

static bool flag_fits(const struct topic_config_row *row, struct str value, struct buf *reason)
{
    if (!is_flag(option_trim(value), "true") && !is_flag(option_trim(value), "false")) {
        refuse_topic_value(row, value, reason);
        buf_append_text(reason, "Expected value to be either true or false");
        return false;
    }
    if (row->max == 0 && is_flag(option_trim(value), "true")) { /* remote.storage.enable */
        buf_append_text(reason, "Tiered Storage functionality is disabled in the broker. Topic cannot be "
                                "configured with remote log storage.");
        return false;
    }
    return true;
}

/* The list may be empty, and may repeat a policy. */
static bool policies_fit(const struct topic_config_row *row, struct str value, struct buf *reason)
{
    struct str item;

    for (struct str rest = str_items(value); next_item(&rest, &item);) {
        if (item.length == 0) {
            buf_printf(reason, "Configuration '%s' values must not be empty.", row->name);
            return false;
        }
        if (!word_fits(row, item, reason))
            return false;
    }
    return true;
}

/* "PARTITION:BROKER" */
static bool is_throttled_replica(struct str item)
{
    const char *colon = memchr(item.at, ':', item.length);
    size_t digits = 0;

    for (size_t i = 0; i < item.length; i++)
        digits += item.at[i] >= '0' && item.at[i] <= '9';
    return colon != NULL && colon > item.at && colon < item.at + item.length - 1 && digits + 1 == item.length;
}

static bool replicas_fit(const struct topic_config_row *row, struct str value, struct buf *reason)
{
    bool fit = true;
    struct str item;

    if (str_equal_text(value, "*"))
        return true;
    for (struct str rest = str_items(value); fit && next_item(&rest, &item);)
        fit = is_throttled_replica(item);
    if (fit)
        return true;
    buf_append_text(reason, "Invalid value [");
    for (struct str rest = str_items(value); next_item(&rest, &item);)
        buf_printf(reason, "%s%.*s", item.at == option_trim(value).at ? "" : ", ", STR_FORMAT(item));
    buf_printf(reason,
               "] for configuration %s: %s must be the literal '*' or a list of replicas in the following "
               "format: [partitionId]:[brokerId],[partitionId]:[brokerId],...",
               row->name, row->name);
    return false;
}

static bool topic_value_fits(const struct topic_config_row *row, struct str value, struct buf *reason)
{
    switch (row->type) {
    case TOPIC_CONFIG_BOOL:
        return flag_fits(row, value, reason);
    case TOPIC_CONFIG_INT:
        return topic_number_fits(row, value, reason);
    case TOPIC_CONFIG_DOUBLE:
        return double_fits(row, value, reason);
    case TOPIC_CONFIG_POLICY:
        return policies_fit(row, option_trim(value), reason);
    case TOPIC_CONFIG_TIMESTAMP_TYPE:
    case TOPIC_CONFIG_CODEC:
        return word_fits(row, option_trim(value), reason);
    case TOPIC_CONFIG_REPLICAS:
        return replicas_fit(row, option_trim(value), reason);
    }
    return false;
}

enum pst_status topic_config_check(struct str name, struct str value, struct buf *reason)
{
    const struct topic_config_row *row = topic_config_find(name);

    if (row == NULL) {
        buf_printf(reason, "Unknown topic config name: %.*s", STR_FORMAT(name));
        return PST_INVALID;
    }
    return !str_is_null(value) && topic_value_fits(row, value, reason) ? PST_OK : PST_INVALID;
}

/* An option that is the default of a topic config has that config's type, and so follows its rules. */
static enum topic_config_type type_of_option(const struct option_row *option)
{
    for (size_t i = 0; i < ROW_COUNT; i++) {
        if (rows[i].option != NULL && strcmp(rows[i].option, option->key) == 0)
            return rows[i].type;
    }
    return option->type == OPTION_TYPE_BOOL     ? TOPIC_CONFIG_BOOL
           : option->type == OPTION_TYPE_DOUBLE ? TOPIC_CONFIG_DOUBLE
                                                : TOPIC_CONFIG_INT;
}

enum pst_status topic_config_check_option(const struct option_row *option, struct str value,
                                          struct buf *reason)
{
    struct topic_config_row row = {.name = option->key,
                                   .type = type_of_option(option),
                                   .min = option->min,
                                   .max = option->max,
                                   .option = option->key};
    int64_t number;

    if (!topic_value_fits(&row, value, reason))
        return PST_INVALID;
    if ((option->flags & NOT_ZERO) == 0 || !str_parse_i64(option_trim(value), &number) || number != 0)
        return PST_OK;
    buf_printf(reason, "%s must be unlimited (-1) or, greater than or equal to 1", option->key);
    return PST_INVALID;
}

/* ---- effective values ---- */

/* Appends the value in normalized form: without spaces, "+5" as 5, TRUE as true. */
static void put_value(const struct topic_config_row *row, struct str value, struct buf *out)
{
    struct str text = option_trim(value);
    struct str item;
    int64_t number;
    double real;

    if (row->type == TOPIC_CONFIG_BOOL && is_flag(text, "true")) {
        buf_append_text(out, "true");
    } else if (row->type == TOPIC_CONFIG_BOOL && is_flag(text, "false")) {
        buf_append_text(out, "false");
    } else if (row->type == TOPIC_CONFIG_INT && str_parse_i64(text, &number)) {
        buf_printf(out, "%" PRId64, number);
    } else if (row->type == TOPIC_CONFIG_DOUBLE && str_parse_double(text, &real)) {
        buf_append_double(out, real);
    } else if (row->type == TOPIC_CONFIG_POLICY || row->type == TOPIC_CONFIG_REPLICAS) {
        for (struct str rest = str_items(text); next_item(&rest, &item);)
            buf_printf(out, "%s%.*s", item.at == text.at ? "" : ",", STR_FORMAT(item));
    } else {
        buf_append_str(out, text);
    }
}

/* An option may mean "never" with any negative number, but a topic config only with its minimum. */
static void put_option(const struct topic_config_row *row, const struct broker_options *options,
                       struct buf *out)
{
    size_t start = out->length;
    int64_t number;

    options_format(options, options_find(row->option), out);
    if (row->type != TOPIC_CONFIG_INT || out->status != PST_OK ||
        !str_parse_i64(str_of_bytes(out->at + start, out->length - start), &number) || number >= row->min)
        return;
    out->length = start;
    buf_printf(out, "%" PRId64, row->min);
}

bool topic_config_value(const struct topic_config_row *row, topic_override_fn get, const void *overrides,
                        const struct broker_options *options, struct buf *out)
{
    struct str own = get == NULL ? str_null() : get(overrides, str_of(row->name));

    if (!str_is_null(own)) {
        put_value(row, own, out);
        return true;
    }
    if (row->option != NULL)
        put_option(row, options, out);
    else
        buf_append_text(out, row->initial);
    return false;
}

bool topic_config_is_listed(const struct topic_config_row *row, topic_override_fn get, const void *overrides)
{
    return strcmp(row->name, INTERNAL_SEGMENT_BYTES) != 0 || !str_is_null(get(overrides, str_of(row->name)));
}

#define SCRATCH_BYTES_MAX 65536
#define LZ4_LEVEL_FAST    9

struct resolving {
    topic_override_fn get;
    const void *overrides;
    const struct broker_options *options;
};

static struct str text_of(const struct resolving *r, const char *name, struct buf *scratch)
{
    buf_reset(scratch);
    topic_config_value(topic_config_find(str_of(name)), r->get, r->overrides, r->options, scratch);
    return option_trim(buf_view(scratch));
}

/* Values are validated when they are set. One that still does not parse, as in a data directory written by
 * another program, falls back to the default. */
static int64_t resolved_number(const struct resolving *r, const char *name, struct buf *scratch)
{
    int64_t number = 0;

    if (!str_parse_i64(text_of(r, name, scratch), &number))
        str_parse_i64(str_of(topic_config_find(str_of(name))->initial), &number);
    return number;
}

static double double_of(const struct resolving *r, const char *name, struct buf *scratch)
{
    double number = 0;

    if (!str_parse_double(text_of(r, name, scratch), &number))
        str_parse_double(str_of(topic_config_find(str_of(name))->initial), &number);
    return number;
}

enum pst_status topic_config_check_lags(topic_override_fn get, const void *overrides,
                                        const struct broker_options *options, struct buf *reason)
{
    struct resolving r = {get, overrides, options};
    struct buf scratch;
    int64_t min, max;

    buf_init(&scratch, SCRATCH_BYTES_MAX);
    min = resolved_number(&r, "min.compaction.lag.ms", &scratch);
    max = resolved_number(&r, "max.compaction.lag.ms", &scratch);
    buf_free(&scratch);
    if (min <= max)
        return PST_OK;
    buf_printf(reason,
               "conflict topic config setting min.compaction.lag.ms (%" PRId64
               ") > max.compaction.lag.ms (%" PRId64 ")",
               min, max);
    return PST_INVALID;
}

/* In Kafka the default lz4 level selects the fast compressor, and all other levels the high-compression
 * one. */
static int lz4_level(int64_t level)
{
    return level == LZ4_LEVEL_FAST ? COMPRESS_LEVEL_DEFAULT : (int)level;
}

static void resolve_compression(const struct resolving *r, struct buf *scratch, struct log_config *ret)
{
    struct str text = text_of(r, "compression.type", scratch);
    enum compress_codec codec;

    ret->compression_level = COMPRESS_LEVEL_DEFAULT;
    if (str_equal_text(text, "uncompressed")) {
        ret->compression_codec = COMPRESS_NONE;
    } else if (compress_parse(text, &codec)) {
        ret->compression_codec = (int)codec;
        if (codec == COMPRESS_GZIP)
            ret->compression_level = (int)resolved_number(r, "compression.gzip.level", scratch);
        else if (codec == COMPRESS_LZ4)
            ret->compression_level = lz4_level(resolved_number(r, "compression.lz4.level", scratch));
        else if (codec == COMPRESS_ZSTD)
            ret->compression_level = (int)resolved_number(r, "compression.zstd.level", scratch);
    } else {
        ret->compression_codec = LOG_COMPRESSION_PRODUCER;
    }
}

void topic_config_resolve(topic_override_fn get, const void *overrides, const struct broker_options *options,
                          struct log_config *ret, int32_t *ret_min_in_sync)
{
    struct resolving r = {get, overrides, options};
    struct buf scratch;
    struct str policy;

    *ret = (struct log_config){0};
    buf_init(&scratch, SCRATCH_BYTES_MAX);
    ret->segment_bytes = resolved_number(&r, INTERNAL_SEGMENT_BYTES, &scratch);
    if (ret->segment_bytes <= 0)
        ret->segment_bytes = resolved_number(&r, "segment.bytes", &scratch);
    ret->segment_ms = resolved_number(&r, "segment.ms", &scratch);
    ret->segment_jitter_ms = resolved_number(&r, "segment.jitter.ms", &scratch);
    ret->segment_index_bytes = resolved_number(&r, "segment.index.bytes", &scratch);
    ret->index_interval_bytes = resolved_number(&r, "index.interval.bytes", &scratch);
    ret->max_message_bytes = resolved_number(&r, "max.message.bytes", &scratch);
    ret->retention_ms = resolved_number(&r, "retention.ms", &scratch);
    ret->retention_bytes = resolved_number(&r, "retention.bytes", &scratch);
    ret->flush_messages = resolved_number(&r, "flush.messages", &scratch);
    ret->flush_ms = resolved_number(&r, "flush.ms", &scratch);
    ret->file_delete_delay_ms = resolved_number(&r, "file.delete.delay.ms", &scratch);
    ret->timestamp_before_max_ms = resolved_number(&r, "message.timestamp.before.max.ms", &scratch);
    ret->timestamp_after_max_ms = resolved_number(&r, "message.timestamp.after.max.ms", &scratch);
    ret->delete_retention_ms = resolved_number(&r, "delete.retention.ms", &scratch);
    ret->min_compaction_lag_ms = resolved_number(&r, "min.compaction.lag.ms", &scratch);
    ret->max_compaction_lag_ms = resolved_number(&r, "max.compaction.lag.ms", &scratch);
    ret->min_cleanable_ratio = double_of(&r, "min.cleanable.dirty.ratio", &scratch);
    ret->log_append_time = str_equal_text(text_of(&r, "message.timestamp.type", &scratch), "LogAppendTime");
    ret->producer_id_expiration_ms = OPTION_NOW(options, producer_id_expiration_ms);
    policy = text_of(&r, "cleanup.policy", &scratch);
    ret->compact = str_list_has(policy, STR_LITERAL("compact"));
    ret->delete_expired = str_list_has(policy, STR_LITERAL("delete"));
    ret->cleanup_paused = OPTION_NOW(options, log_cleanup_paused);
    resolve_compression(&r, &scratch, ret);
    *ret_min_in_sync = (int32_t)resolved_number(&r, "min.insync.replicas", &scratch);
    buf_free(&scratch);
}
