#include "broker/core/api/admin/broker_loggers.h"

#include "broker/core/api/admin/config_entries.h"
#include "broker/core/metadata/metadata.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

/* Kafka's level names. FATAL suppresses all messages, and TRACE logs the same as DEBUG. */
static const struct {
    const char *name;
    int level;
} levels[] = {{"FATAL", LOGGER_ERROR - 1}, {"ERROR", LOGGER_ERROR}, {"WARN", LOGGER_WARN},
              {"INFO", LOGGER_INFO},       {"DEBUG", LOGGER_DEBUG}, {"TRACE", LOGGER_DEBUG + 1}};
#define LEVEL_COUNT (sizeof levels / sizeof levels[0])

static bool is_logger_wanted(const struct describe_configs_request_resource *resource, const char *name)
{
    for (int32_t i = 0; i < resource->configuration_keys_count; i++) {
        if (str_equal_text(resource->configuration_keys[i], name))
            return true;
    }
    return resource->configuration_keys_count <= 0;
}

bool broker_loggers_describe(struct call *call, const struct describe_configs_request_resource *resource,
                             struct describe_configs_response_result *result)
{
    result->configs = arena_array(call->arena, logger_count(), sizeof *result->configs);
    if (result->configs == NULL)
        return false;
    for (unsigned i = 0; i < logger_count(); i++) {
        config_entry *entry = &result->configs[result->configs_count];

        if (!is_logger_wanted(resource, logger_name(i)))
            continue;
        message_init(&describe_configs_response_resource_result_schema, entry);
        entry->name = str_of(logger_name(i));
        for (size_t k = 0; k < LEVEL_COUNT; k++) {
            if (levels[k].level == logger_level_of(i))
                entry->value = str_of(levels[k].name);
        }
        entry->config_source = SOURCE_DYNAMIC_BROKER_LOGGER;
        entry->config_type = TYPE_UNKNOWN;
        entry->documentation = STR_LITERAL("");
        result->configs_count++;
    }
    return true;
}

static unsigned find_logger(struct str name)
{
    unsigned logger = 0;

    while (logger < logger_count() && !str_equal_text(name, logger_name(logger)))
        logger++;
    return logger;
}

/* Computes the logger's new level, or returns an error with its message in *ret_text. */
static enum kafka_error check_change(struct arena *arena,
                                     const struct incremental_alter_configs_request_alterable_config *change,
                                     int *ret_level, const char **ret_text)
{
    unsigned logger = find_logger(change->name);

    if (change->config_operation > METADATA_CONFIG_DELETE) {
        *ret_text = arena_printf(arena, "%s operation is not allowed for the BROKER_LOGGER resource",
                                 change->config_operation == METADATA_CONFIG_APPEND ? "APPEND" : "SUBTRACT");
        return KAFKA_INVALID_REQUEST;
    }
    if (logger == logger_count()) {
        *ret_text = arena_printf(arena, "Logger %.*s does not exist!", STR_FORMAT(change->name));
        return KAFKA_INVALID_CONFIG;
    }
    *ret_level = LOGGER_UNSET;
    if (change->config_operation == METADATA_CONFIG_DELETE) {
        *ret_text = "Removing the log level of the root logger is not allowed";
        return logger == 0 ? KAFKA_INVALID_REQUEST : KAFKA_NONE;
    }
    for (size_t i = 0; i < LEVEL_COUNT; i++) {
        if (str_equal_text(change->value, levels[i].name))
            *ret_level = levels[i].level;
    }
    if (*ret_level != LOGGER_UNSET)
        return KAFKA_NONE;
    *ret_text =
        arena_printf(arena,
                     "Cannot set the log level of %.*s to %.*s as it is not a supported log level. Valid "
                     "log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN",
                     STR_FORMAT(change->name), STR_FORMAT(change->value));
    return KAFKA_INVALID_CONFIG;
}

enum kafka_error
broker_loggers_alter(struct call *call,
                     const struct incremental_alter_configs_request_alter_configs_resource *resource,
                     bool validate_only, const char **ret_text)
{
    enum kafka_error error = KAFKA_NONE;
    int level;

    for (int32_t i = 0; i < resource->configs_count && error == KAFKA_NONE; i++)
        error = check_change(call->arena, &resource->configs[i], &level, ret_text);
    for (int32_t i = 0; i < resource->configs_count && error == KAFKA_NONE && !validate_only; i++) {
        error = check_change(call->arena, &resource->configs[i], &level, ret_text);
        logger_set_level_of(find_logger(resource->configs[i].name), level);
    }
    return error;
}
