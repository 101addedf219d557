#include "broker/core/reconfig/config_rules.h"

#include "broker/core/metadata/configs/config_check.h"
#include "protocol/error_codes.h"

#define REASON_BYTES_MAX 4096

static enum kafka_error check_altered_settings(void *arg, enum metadata_resource type, struct str name,
                                               const struct metadata_config *configs, unsigned count,
                                               struct arena *arena, const char **ret_text)
{
    const struct broker_config_context *context = arg;
    struct buf reason;
    const struct metadata_configs own = {
        .type = type, .count = count, .configs = (struct metadata_config *)(uintptr_t)configs};
    enum kafka_error error;

    buf_init(&reason, REASON_BYTES_MAX);
    if (type == METADATA_RESOURCE_BROKER)
        error = broker_config_check(context, name.length == 0, configs, count, &reason);
    else
        error = config_check(&own, context->options, &reason);
    if (error != KAFKA_NONE)
        *ret_text = arena_str_dup(arena, buf_view(&reason));
    buf_free(&reason);
    return error;
}

static bool accepts_setting(void *arg, enum metadata_resource type, struct str name,
                            const struct metadata_config *config)
{
    const struct broker_options *options = ((const struct broker_config_context *)arg)->options;
    enum kafka_error error;
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    if (type == METADATA_RESOURCE_BROKER)
        error = broker_config_check_values(options, name.length == 0, config, 1, &reason);
    else
        error = config_check_one(type, config, options, &reason);
    buf_free(&reason);
    return error == KAFKA_NONE || error == KAFKA_UNKNOWN_SERVER_ERROR;
}

static bool is_list(void *arg, enum metadata_resource type, struct str name, struct arena *arena,
                    struct str *ret_default)
{
    const struct broker_options *options = ((const struct broker_config_context *)arg)->options;
    const struct config_row *row = type == METADATA_RESOURCE_TOPIC ? config_row_find(type, name) : NULL;
    char *key = type == METADATA_RESOURCE_BROKER ? arena_str_dup(arena, name) : NULL;
    const struct option_row *option = key == NULL ? NULL : options_find(key);
    struct buf value;
    const char *copy;

    buf_init(&value, REASON_BYTES_MAX);
    if (row != NULL && config_is_list(row))
        config_format(row, str_null(), options, &value);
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
    *rules = (struct metadata_config_rules){
        .arg = context, .check = check_altered_settings, .accepts = accepts_setting, .is_list = is_list};
}
