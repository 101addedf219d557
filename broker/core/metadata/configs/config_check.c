#include "broker/core/metadata/configs/config_check.h"

#include "broker/core/metadata/configs/record_selector.h"
#include "broker/core/metadata/configs/tier_configs.h"
#include "broker/core/options/options.h"
#include "common/text/properties.h"
#include "common/text/regex.h"
#include "protocol/access/topic_name.h"
#include "protocol/error_codes.h"
#include "protocol/error_texts.h"

#include <inttypes.h>

#define MATCH_NAMES                                                                                          \
    "client_id,client_instance_id,client_software_name,client_software_version,client_source_address,"       \
    "client_source_port"

/* ---- one value, with the messages of Kafka's ConfigDef ---- */

/* Always returns false. */
static bool refuse_config_value(const struct config_row *row, struct str value, const char *why,
                                struct buf *reason)
{
    buf_printf(reason, "Invalid value %.*s for configuration %s: %s", STR_FORMAT(value), row->name, why);
    return false;
}

/* Kafka ignores spaces around a value. Earlier releases, which read the same extra settings, do not. */
static struct str bare_value(const struct config_row *row, struct str value)
{
    return row->storage == STORAGE_KAFKA ? properties_trim(value) : value;
}

static bool word_fits(const struct config_row *row, struct str value, struct buf *reason)
{
    const struct option_row own = {.words = row->words};
    const struct option_row *choice = row->words != NULL ? &own : options_find(row->option);
    struct str word;

    if (option_find_word(choice, value, &word))
        return true;
    refuse_config_value(row, value, "String must be one of: ", reason);
    buf_append_text(reason, choice->words);
    return false;
}

static bool parse_config_number(const struct config_row *row, struct str value, int64_t *ret)
{
    return str_parse_i64(bare_value(row, value), ret) &&
           (row->type != CONFIG_INT || (*ret >= INT32_MIN && *ret <= INT32_MAX));
}

static void put_violated_limit(const struct config_row *row, bool is_low, struct buf *reason)
{
    if (is_low)
        buf_printf(reason, "Value must be at least %" PRId64, row->min);
    else
        buf_printf(reason, "Value must be no more than %" PRId64, row->max);
}

static bool whole_number_fits(const struct config_row *row, struct str value, struct buf *reason)
{
    /* 0 is not a gzip level, although it lies between the default (-1) and the lowest level. */
    bool is_gzip_level = strcmp(row->name, config_rows[TOPIC_COMPRESSION_GZIP_LEVEL].name) == 0;
    int64_t number;

    if (!parse_config_number(row, value, &number))
        return refuse_config_value(
            row, value, row->type == CONFIG_INT ? NOT_AN_INT_TEXT : "Not a number of type LONG", reason);
    if (number >= row->min && number <= row->max && (number != 0 || !is_gzip_level))
        return true;
    if (row == &config_rows[SUBSCRIPTION_INTERVAL_MS]) {
        buf_printf(reason,
                   "Invalid value %.*s for %s, interval must be between %" PRId64 " and %" PRId64 " (1 hour)",
                   STR_FORMAT(value), row->name, row->min, row->max);
        return false;
    }
    buf_printf(reason, "Invalid value %" PRId64 " for configuration %s: ", number, row->name);
    if (is_gzip_level)
        buf_printf(reason, "Value must be between 1 and %" PRId64 " or equal to %" PRId64, row->max,
                   row->min);
    else
        put_violated_limit(row, number < row->min, reason);
    return false;
}

static bool double_fits(const struct config_row *row, struct str value, struct buf *reason)
{
    double number;

    if (!str_parse_double(bare_value(row, value), &number))
        return refuse_config_value(row, value, "Not a number of type DOUBLE", reason);
    if (number >= (double)row->min && number <= (double)row->max)
        return true;
    buf_append_text(reason, "Invalid value ");
    buf_append_double(reason, number);
    buf_printf(reason, " for configuration %s: ", row->name);
    put_violated_limit(row, number < (double)row->min, reason);
    return false;
}

static bool flag_fits(const struct config_row *row, struct str value, struct buf *reason)
{
    bool flag;

    if (!config_parse_bool(bare_value(row, value), &flag))
        return refuse_config_value(row, value, "Expected value to be either true or false", reason);
    return true;
}

static bool is_offset_reset(struct str value)
{
    int64_t duration_ms;

    return str_equal_text(value, "earliest") || str_equal_text(value, "latest") ||
           config_parse_duration(value, &duration_ms);
}

static bool is_usable_topic_name(struct str name)
{
    return name.length == 0 || (topic_name_is_valid(name) && !str_starts_with(name, "__"));
}

static bool filter_fits(const struct config_row *row, struct str value, struct buf *reason)
{
    struct buf why;
    bool is_valid;

    buf_init(&why, reason->length_max);
    is_valid = record_selector_is_valid(value, &why);
    if (!is_valid) {
        refuse_config_value(row, value, "", reason);
        buf_append(reason, why.at, why.length);
    }
    buf_free(&why);
    return is_valid;
}

/* "PARTITION:BROKER" */
static bool is_throttled_replica(struct str item)
{
    const char *colon = memchr(item.at, ':', item.length);
    size_t digits = 0;

    for (size_t i = 0; i < item.length; i++) {
        if (item.at[i] >= '0' && item.at[i] <= '9')
            digits++;
    }
    return colon != NULL && colon > item.at && colon < item.at + item.length - 1 && digits + 1 == item.length;
}

static bool replicas_fit(const struct config_row *row, struct str value, struct buf *reason)
{
    bool fit = true;
    struct str item;

    if (str_equal_text(value, "*"))
        return true;
    for (struct str rest = str_items(value); fit && str_next_item(&rest, &item);)
        fit = is_throttled_replica(properties_trim(item));
    if (fit)
        return true;
    buf_append_text(reason, "Invalid value [");
    for (struct str rest = str_items(value); str_next_item(&rest, &item);)
        buf_printf(reason, "%s%.*s", item.at == value.at ? "" : ", ", STR_FORMAT(item));
    buf_printf(reason,
               "] for configuration %s: %s must be the literal '*' or a list of replicas in the following "
               "format: [partitionId]:[brokerId],[partitionId]:[brokerId],...",
               row->name, row->name);
    return false;
}

/* "client_id=a.*" */
static bool is_client_match(struct str item)
{
    char error[REGEX_ERROR_BYTES];
    struct regex *regex = NULL;
    struct str name;

    if (!str_next_part(&item, '=', &name) || !str_list_has(STR_LITERAL(MATCH_NAMES), name) ||
        item.length == 0 || memchr(item.at, '=', item.length) != NULL ||
        regex_new(item, &regex, error) != PST_OK)
        return false;
    regex_free(regex);
    return true;
}

static bool list_item_fits(const struct config_row *row, struct str item, struct buf *reason)
{
    struct str header = item;

    if (item.length == 0) {
        buf_printf(reason, "Configuration '%s' values must not be empty.", row->name);
        return false;
    }
    switch (row->type) {
    case CONFIG_WORD_LIST:
        return word_fits(row, item, reason);
    case CONFIG_LONG_LIST:
        return whole_number_fits(row, item, reason);
    case CONFIG_INDEX_LIST:
        return str_equal_text(item, "key") || (str_take_prefix(&header, "header:") && header.length > 0) ||
               refuse_config_value(row, item, "Expected key or header:NAME", reason);
    case CONFIG_MATCH_LIST:
        if (is_client_match(item))
            return true;
        buf_printf(reason, "Illegal client matching pattern: %.*s", STR_FORMAT(item));
        return false;
    default:
        return true;
    }
}

/* A list may be empty, and may repeat an item. */
static bool list_fits(const struct config_row *row, struct str value, struct buf *reason)
{
    bool is_extra = row->storage == STORAGE_EXTRA;
    struct str rest = str_items(is_extra ? config_without_brackets(value) : value);
    struct str item;

    for (unsigned count = 1; str_next_item(&rest, &item); count++) {
        if (!list_item_fits(row, bare_value(row, item), reason))
            return false;
        if (is_extra && count > EXTRA_LIST_ITEMS_MAX)
            return refuse_config_value(row, value, "Expected a list of at most 32 items", reason);
    }
    return true;
}

bool config_value_is_valid(const struct config_row *row, struct str value, struct buf *reason)
{
    struct str bare = bare_value(row, value);

    if (row->storage == STORAGE_EXTRA && (str_is_null(value) || value.length > EXTRA_VALUE_BYTES_MAX)) {
        buf_printf(reason, "Configuration %s needs a value of at most %d bytes", row->name,
                   EXTRA_VALUE_BYTES_MAX);
        return false;
    }
    if (str_is_null(value))
        return false;
    switch (row->type) {
    case CONFIG_BOOL:
        return flag_fits(row, value, reason);
    case CONFIG_INT:
    case CONFIG_LONG:
        return whole_number_fits(row, value, reason);
    case CONFIG_DOUBLE:
        return double_fits(row, value, reason);
    case CONFIG_WORD:
        return word_fits(row, bare, reason);
    case CONFIG_OFFSET_RESET:
        return is_offset_reset(bare) ||
               refuse_config_value(row, value, "Expected earliest, latest or by_duration:PnDTnHnMn.nS",
                                   reason);
    case CONFIG_TOPIC_NAME:
        return is_usable_topic_name(bare) ||
               refuse_config_value(row, value, "Expected the name of a topic that does not begin with __",
                                   reason);
    case CONFIG_FILTER:
        return filter_fits(row, bare, reason);
    case CONFIG_REPLICA_LIST:
        return replicas_fit(row, bare, reason);
    default:
        return list_fits(row, bare, reason);
    }
}

/* ---- broker options ---- */

/* An option that is the default of a topic's setting follows that setting's rules. */
static enum config_value_type type_of_option(const struct option_row *option)
{
    enum config_value_type type = option->max > INT32_MAX ? CONFIG_LONG : CONFIG_INT;

    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        bool is_number = row->type == CONFIG_INT || row->type == CONFIG_LONG;

        if (!is_number && row->option != NULL && strcmp(row->option, option->key) == 0)
            return row->type;
    }
    if (option->type == OPTION_TYPE_BOOL)
        return CONFIG_BOOL;
    return option->type == OPTION_TYPE_DOUBLE ? CONFIG_DOUBLE : type;
}

bool config_option_is_valid(const struct option_row *option, struct str value, struct buf *reason)
{
    struct config_row row = {.name = option->key,
                             .type = type_of_option(option),
                             .min = option->min,
                             .max = option->max,
                             .option = option->key};
    int64_t number;

    if (!config_value_is_valid(&row, value, reason))
        return false;
    if ((option->flags & NOT_ZERO) == 0 || !parse_config_number(&row, value, &number) || number != 0)
        return true;
    buf_printf(reason, "%s must be unlimited (-1) or, greater than or equal to 1", option->key);
    return false;
}

/* ---- a whole resource ---- */

static enum kafka_error refuse_config_name(enum metadata_resource resource, struct str name,
                                           struct buf *reason)
{
    if (resource == METADATA_RESOURCE_CLIENT_METRICS) {
        buf_printf(reason, "Unknown client metrics configuration: %.*s", STR_FORMAT(name));
        return KAFKA_INVALID_REQUEST;
    }
    buf_printf(reason, "Unknown %s config name: %.*s",
               resource == METADATA_RESOURCE_TOPIC ? "topic" : "group", STR_FORMAT(name));
    return KAFKA_INVALID_CONFIG;
}

enum kafka_error config_check_one(enum metadata_resource resource, const struct metadata_config *config,
                                  const struct broker_options *options, struct buf *reason)
{
    const struct config_row *row = config_row_find(resource, config->name);
    int64_t number = 0;
    int64_t min, max;
    bool is_number;

    if (row == NULL || (row->storage != STORAGE_KAFKA && !row->is_in_kafka))
        return refuse_config_name(resource, config->name, reason);
    is_number = parse_config_number(row, config->value, &number);
    if (!config_value_is_valid(row, config->value, reason))
        return is_number && row == &config_rows[SUBSCRIPTION_INTERVAL_MS] ? KAFKA_INVALID_REQUEST
                                                                          : KAFKA_INVALID_CONFIG;
    min = row->min_option == NULL ? INT64_MIN : config_option_number(options, row->min_option);
    max = row->max_option == NULL ? INT64_MAX : config_option_number(options, row->max_option);
    if (number >= min && number <= max)
        return KAFKA_NONE;
    if (row->max_option == NULL)
        buf_printf(reason, "%s must be greater than or equal to %" PRId64, row->name, min);
    else if (row->min_option == NULL)
        buf_printf(reason, "%s must be less than or equal to %" PRId64, row->name, max);
    else
        buf_printf(reason, "%s must be in the range %" PRId64 " to %" PRId64 " inclusive.", row->name, min,
                   max);
    return KAFKA_INVALID_CONFIG;
}

static bool compaction_lags_fit(const struct metadata_configs *own, const struct broker_options *options,
                                struct buf *reason)
{
    int64_t min = config_number(TOPIC_MIN_COMPACTION_LAG_MS, own, options);
    int64_t max = config_number(TOPIC_MAX_COMPACTION_LAG_MS, own, options);

    if (min > max)
        buf_printf(reason,
                   "conflict topic config setting min.compaction.lag.ms (%" PRId64
                   ") > max.compaction.lag.ms (%" PRId64 ")",
                   min, max);
    return min <= max;
}

static bool heartbeat_fits(enum config_id heartbeat, enum config_id session,
                           const struct metadata_configs *own, const struct broker_options *options,
                           struct buf *reason)
{
    if (config_own_value(heartbeat, own).length == 0 && config_own_value(session, own).length == 0)
        return true;
    if (config_number(session, own, options) > config_number(heartbeat, own, options))
        return true;
    buf_printf(reason, "%s must be greater than %s", config_rows[session].name, config_rows[heartbeat].name);
    return false;
}

static bool configs_agree(const struct metadata_configs *own, const struct broker_options *options,
                          struct buf *reason)
{
    if (own->type == METADATA_RESOURCE_TOPIC)
        return compaction_lags_fit(own, options, reason) && tier_configs_agree(own, options, reason);
    return own->type != METADATA_RESOURCE_GROUP ||
           (heartbeat_fits(GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS, GROUP_CONSUMER_SESSION_TIMEOUT_MS, own,
                           options, reason) &&
            heartbeat_fits(GROUP_STREAMS_HEARTBEAT_INTERVAL_MS, GROUP_STREAMS_SESSION_TIMEOUT_MS, own,
                           options, reason) &&
            heartbeat_fits(GROUP_SHARE_HEARTBEAT_INTERVAL_MS, GROUP_SHARE_SESSION_TIMEOUT_MS, own, options,
                           reason));
}

enum kafka_error config_check(const struct metadata_configs *own, const struct broker_options *options,
                              struct buf *reason)
{
    for (unsigned i = 0; i < own->count; i++) {
        enum kafka_error error = config_check_one(own->type, &own->configs[i], options, reason);

        if (error != KAFKA_NONE)
            return error;
    }
    return configs_agree(own, options, reason) ? KAFKA_NONE : KAFKA_INVALID_CONFIG;
}
