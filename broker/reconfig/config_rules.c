#include "broker/reconfig/config_rules.h"

#include "broker/group/core/group_config.h"
#include "broker/partition/topic_config.h"
#include "broker/reconfig/client_metrics.h"
#include "protocol/error_codes.h"

#define REASON_BYTES_MAX 4096

struct settings {
    const struct metadata_config *at;
    unsigned count;
};

static struct str find_value(const void *arg, struct str name)
{
    const struct settings *settings = arg;

    for (unsigned i = 0; i < settings->count; i++) {
        if (str_equal(settings->at[i].name, name))
            return settings->at[i].value;
    }
    return str_null();
}

static int16_t check_topic(const struct metadata_config *configs, unsigned count,
                           const struct broker_options *options, struct buf *reason)
{
    const struct settings settings = {configs, count};

    for (unsigned i = 0; i < count; i++) {
        if (topic_config_check(configs[i].name, configs[i].value, reason) != PST_OK)
            return KAFKA_INVALID_CONFIG;
    }
    return topic_config_check_lags(find_value, &settings, options, reason) == PST_OK ? KAFKA_NONE
                                                                                     : KAFKA_INVALID_CONFIG;
}

static int16_t check_client_metrics(const struct metadata_config *configs, unsigned count, struct buf *reason)
{
    int16_t error = KAFKA_NONE;

    for (unsigned i = 0; i < count && error == KAFKA_NONE; i++)
        error = client_metrics_check(configs[i].name, configs[i].value, reason);
    return error;
}

static int16_t check_topic_setting(void *arg, enum metadata_resource type, struct str name,
                                   const struct metadata_config *configs, unsigned count, struct arena *arena,
                                   const char **ret_text)
{
    const struct broker_config_context *context = arg;
    struct buf reason;
    int16_t error = KAFKA_NONE;

    buf_init(&reason, REASON_BYTES_MAX);
    if (type == METADATA_RESOURCE_TOPIC)
        error = check_topic(configs, count, context->options, &reason);
    else if (type == METADATA_RESOURCE_BROKER)
        error = broker_config_check(context, name.length == 0, configs, count, &reason);
    else if (type == METADATA_RESOURCE_GROUP)
        error = group_config_check(configs, count, context->options, &reason) == PST_OK
                    ? KAFKA_NONE
                    : KAFKA_INVALID_CONFIG;
    else if (type == METADATA_RESOURCE_CLIENT_METRICS)
        error = check_client_metrics(configs, count, &reason);
    if (error != KAFKA_NONE)
        *ret_text = arena_str_dup(arena, buf_view(&reason));
    buf_free(&reason);
    return error;
}

static bool is_list(void *arg, enum metadata_resource type, struct str name, struct arena *arena,
                    struct str *ret_default)
{
    const struct broker_options *options = ((const struct broker_config_context *)arg)->options;
    const struct topic_config_row *row = type == METADATA_RESOURCE_TOPIC ? topic_config_find(name) : NULL;
    char *key = type == METADATA_RESOURCE_BROKER ? arena_str_dup(arena, name) : NULL;
    const struct option_row *option = key == NULL ? NULL : options_find(key);
    struct buf value;
    const char *copy;

    buf_init(&value, REASON_BYTES_MAX);
    if (row != NULL && (row->type == TOPIC_CONFIG_POLICY || row->type == TOPIC_CONFIG_REPLICAS))
        topic_config_value(row, NULL, NULL, options, &value);
    else if (option != NULL && (option->flags & LIST) != 0)
        options_format_default(option, &value);
    else
        return false;
    copy = arena_str_dup(arena, buf_view(&value));
    *ret_default = copy == NULL ? STR_LITERAL("") : str_of(copy);
    buf_free(&value);
    return true;
}

void config_rules_fill(struct metadata_config_rules *rules, struct broker_config_context *context)
{
    *rules = (struct metadata_config_rules){.arg = context, .check = check_topic_setting, .is_list = is_list};
}
