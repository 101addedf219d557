/* DescribeConfigs.  Thread: control. */
#include "broker/api/admin/broker_loggers.h"
#include "broker/api/admin/config_entries.h"
#include "broker/api/admin/config_resource.h"
#include "broker/partition/topic_config.h"
#include "broker/request/handlers.h"
#include "broker/request/lookup.h"
#include "protocol/error_codes.h"

#include "msg/describe_configs.h"

typedef struct describe_configs_response_result describe_result;
typedef struct describe_configs_request_resource describe_resource;

static bool is_config_wanted(const describe_resource *resource, struct str name)
{
    for (int32_t i = 0; i < resource->configuration_keys_count; i++) {
        if (str_equal(resource->configuration_keys[i], name))
            return true;
    }
    return resource->configuration_keys_count <= 0;
}

static struct str get_topic_override(const void *configs, struct str name)
{
    return metadata_config_get(configs, name);
}

static bool describe_topic_configs(const struct config_sources *sources, const struct metadata_image *image,
                                   const describe_resource *resource, describe_result *result)
{
    struct arena *arena = sources->call->arena;
    const struct metadata_configs *own =
        metadata_configs_find(image, METADATA_RESOURCE_TOPIC, resource->resource_name);
    const struct topic_config_row *rows;
    unsigned count;

    if (metadata_topic_find(image, resource->resource_name) == NULL) {
        const char *fault = metadata_topic_name_fault(resource->resource_name, arena);

        result->error_code = fault == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_INVALID_TOPIC_EXCEPTION;
        result->error_message = fault == NULL ? STR_LITERAL("") : str_of(fault);
        return true;
    }
    rows = topic_config_rows(&count);
    result->configs = arena_array(arena, count, sizeof *result->configs);
    if (result->configs == NULL)
        return false;
    for (unsigned i = 0; i < count; i++) {
        if (is_config_wanted(resource, str_of(rows[i].name)) &&
            topic_config_is_listed(&rows[i], get_topic_override, own) &&
            !config_entry_of_topic(sources, &rows[i], get_topic_override, own,
                                   &result->configs[result->configs_count++]))
            return false;
    }
    return true;
}

/* Returns true if add_options lists this key. */
static bool is_in_force(const struct config_sources *sources, const char *key)
{
    return options_find(key) != NULL ||
           options_find_listener_setting(sources->call->env->options, str_of(key)) != NULL;
}

/* Adds the dynamic settings: all of them, or with `unknown_only` the ones that add_options does not list. */
static bool add_altered(const struct config_sources *sources, const struct metadata_configs *configs,
                        bool unknown_only, const describe_resource *resource, describe_result *result)
{
    for (unsigned i = 0; configs != NULL && i < configs->count; i++) {
        const struct metadata_config *config = &configs->configs[i];
        char *key = arena_str_dup(sources->call->arena, config->name);
        bool shown = configs == sources->all_brokers && unknown_only &&
                     !str_is_null(metadata_config_get(sources->this_broker, config->name));

        if (key == NULL)
            return false;
        if (is_config_wanted(resource, config->name) && !shown && !extra_key_is_reserved(config->name) &&
            (!unknown_only || !is_in_force(sources, key)) &&
            !config_entry_of_altered(sources, config, !unknown_only,
                                     &result->configs[result->configs_count++]))
            return false;
    }
    return true;
}

/* Kafka lists some options only if they are set. */
static bool is_setting(const struct config_sources *sources, const struct option_row *row)
{
    return ((row->flags & ALTERED) != ALTERED && (row->flags & PLUGIN) == 0) ||
           options_is_set(sources->call->env->file_options, row) ||
           !str_is_null(metadata_config_get(sources->this_broker, str_of(row->key))) ||
           !str_is_null(metadata_config_get(sources->all_brokers, str_of(row->key)));
}

static bool add_options(const struct config_sources *sources, const describe_resource *resource,
                        describe_result *result)
{
    const struct broker_options *options = sources->call->env->options;
    unsigned count;
    const struct option_row *rows = options_rows(&count);

    for (unsigned i = 0; i < count; i++) {
        if (is_config_wanted(resource, str_of(rows[i].key)) && is_setting(sources, &rows[i]) &&
            !config_entry_of_option(sources, &rows[i], &result->configs[result->configs_count++]))
            return false;
    }
    for (unsigned i = 0; i < options->listener_setting_count; i++) {
        const struct listener_setting *setting = &options->listener_settings[i];

        if (is_config_wanted(resource, str_of(setting->key)) &&
            !config_entry_of_listener(sources, setting, &result->configs[result->configs_count++]))
            return false;
    }
    return true;
}

static bool describe_broker(const struct config_sources *sources, const describe_resource *resource,
                            describe_result *result)
{
    struct call *call = sources->call;
    size_t altered = (sources->all_brokers == NULL ? 0 : sources->all_brokers->count) +
                     (sources->this_broker == NULL ? 0 : sources->this_broker->count);
    unsigned count;

    options_rows(&count);
    result->configs = arena_array(call->arena, count + call->env->options->listener_setting_count + altered,
                                  sizeof *result->configs);
    if (result->configs == NULL)
        return false;
    if (resource->resource_name.length == 0)
        return add_altered(sources, sources->all_brokers, false, resource, result);
    if (!config_resource_is_here(call, resource->resource_name)) {
        int64_t id;

        result->error_code = KAFKA_INVALID_REQUEST;
        result->error_message =
            str_of(str_parse_i64(resource->resource_name, &id)
                       ? arena_printf(call->arena,
                                      "Unexpected broker id, expected %d or empty string, but received %.*s",
                                      call->env->node_id, STR_FORMAT(resource->resource_name))
                       : arena_printf(call->arena, "Broker id must be an integer, but it is: %.*s",
                                      STR_FORMAT(resource->resource_name)));
        return true;
    }
    return add_options(sources, resource, result) &&
           add_altered(sources, sources->this_broker, true, resource, result) &&
           add_altered(sources, sources->all_brokers, true, resource, result);
}

static bool describe_loggers(struct call *call, const describe_resource *resource, describe_result *result)
{
    int64_t id;

    if (config_resource_is_here(call, resource->resource_name))
        return broker_loggers_describe(call, resource, result);
    result->error_code = KAFKA_INVALID_REQUEST;
    if (resource->resource_name.length == 0)
        result->error_message = STR_LITERAL("Broker id must not be empty");
    else if (str_parse_i64(resource->resource_name, &id))
        result->error_message =
            str_of(arena_printf(call->arena, "Unexpected broker id, expected %d but received %.*s",
                                call->env->node_id, STR_FORMAT(resource->resource_name)));
    else
        result->error_message =
            str_of(arena_printf(call->arena, "Broker id must be an integer, but it is: %.*s",
                                STR_FORMAT(resource->resource_name)));
    return true;
}

static bool describe_group_configs(const struct config_sources *sources, const struct metadata_image *image,
                                   const describe_resource *resource, describe_result *result)
{
    const struct metadata_configs *own =
        metadata_configs_find(image, METADATA_RESOURCE_GROUP, resource->resource_name);

    if (resource->resource_name.length == 0) {
        result->error_code = KAFKA_INVALID_REQUEST;
        result->error_message = STR_LITERAL("Group name must not be empty");
        return true;
    }
    result->configs = arena_array(sources->call->arena, GROUP_CONFIG_COUNT + (own == NULL ? 0 : own->count),
                                  sizeof *result->configs);
    if (result->configs == NULL)
        return false;
    for (int i = 0; i < GROUP_CONFIG_COUNT; i++) {
        if (is_config_wanted(resource, str_of(group_config_rows[i].name)) &&
            !config_entry_of_group(sources, &group_config_rows[i], own,
                                   &result->configs[result->configs_count++]))
            return false;
    }
    for (unsigned i = 0; own != NULL && i < own->count; i++) {
        const struct kept_config *row = kept_config_find(own->configs[i].name);

        if (row != NULL && is_config_wanted(resource, own->configs[i].name) &&
            !config_entry_of_kept(sources, row, own->configs[i].value,
                                  &result->configs[result->configs_count++]))
            return false;
    }
    return true;
}

static bool describe_client_metrics(const struct config_sources *sources, const struct metadata_image *image,
                                    const describe_resource *resource, describe_result *result)
{
    const struct metadata_configs *own =
        metadata_configs_find(image, METADATA_RESOURCE_CLIENT_METRICS, resource->resource_name);

    if (resource->resource_name.length == 0) {
        result->error_code = KAFKA_INVALID_REQUEST;
        result->error_message = STR_LITERAL("Client metrics subscription name must not be empty");
        return true;
    }
    result->configs = arena_array(sources->call->arena, CLIENT_METRICS_CONFIG_COUNT, sizeof *result->configs);
    if (result->configs == NULL)
        return false;
    for (int i = 0; i < CLIENT_METRICS_CONFIG_COUNT; i++) {
        if (is_config_wanted(resource, str_of(client_metrics_rows[i].name)) &&
            !config_entry_of_client_metrics(sources, &client_metrics_rows[i], own,
                                            &result->configs[result->configs_count++]))
            return false;
    }
    return true;
}

/* Adds the extra configs that are set, or that the request names. The others are left out, because tools copy
 * the whole list to other clusters. */
static bool add_extra_configs(const struct config_sources *sources, const struct metadata_image *image,
                              const describe_resource *resource, describe_result *result)
{
    size_t count = (size_t)result->configs_count;
    config_entry *grown = NULL;

    for (int i = 0; i < EXTRA_CONFIG_COUNT && result->error_code == KAFKA_NONE; i++) {
        const struct extra_config_row *row = &extra_config_rows[i];
        struct str stored;

        if ((int8_t)row->resource != resource->resource_type ||
            !is_config_wanted(resource, str_of(row->name)))
            continue;
        stored = extra_config_stored(image, (enum extra_config)i, resource->resource_name);
        if (str_is_null(stored) && resource->configuration_keys_count <= 0)
            continue;
        if (grown == NULL) {
            grown = arena_array(sources->call->arena, count + EXTRA_CONFIG_COUNT, sizeof *grown);
            if (grown == NULL)
                return false;
            result->configs = memcpy(grown, result->configs, count * sizeof *grown);
        }
        if (!config_entry_of_extra(sources, row, stored, &grown[result->configs_count++]))
            return false;
    }
    return true;
}

static bool describe_resource_configs(const struct config_sources *sources,
                                      const struct metadata_image *image, const describe_resource *resource,
                                      describe_result *result)
{
    const char *text;

    message_init(&describe_configs_response_result_schema, result);
    result->resource_type = resource->resource_type;
    result->resource_name = resource->resource_name;
    result->error_code =
        config_resource_authorize(sources->call, resource->resource_type, resource->resource_name, &text);
    if (result->error_code != KAFKA_NONE) {
        result->error_message = str_of(text);
        return true;
    }
    switch (resource->resource_type) {
    case METADATA_RESOURCE_TOPIC:
        return describe_topic_configs(sources, image, resource, result) &&
               add_extra_configs(sources, image, resource, result);
    case METADATA_RESOURCE_BROKER:
        return describe_broker(sources, resource, result);
    case METADATA_RESOURCE_BROKER_LOGGER:
        return describe_loggers(sources->call, resource, result);
    case METADATA_RESOURCE_GROUP:
        return describe_group_configs(sources, image, resource, result) &&
               add_extra_configs(sources, image, resource, result);
    case METADATA_RESOURCE_CLIENT_METRICS:
        return describe_client_metrics(sources, image, resource, result);
    default:
        result->error_code = KAFKA_INVALID_REQUEST;
        result->error_message = str_of(
            arena_printf(sources->call->arena, "Unsupported resource type %d", resource->resource_type));
        return true;
    }
}

/* Sets the error of a resource that no longer fits: the response has reached its size limit with the
 * earlier resources. */
static void leave_out(const describe_resource *resource, describe_result *result)
{
    message_init(&describe_configs_response_result_schema, result);
    result->resource_type = resource->resource_type;
    result->resource_name = resource->resource_name;
    result->error_code = KAFKA_UNKNOWN_SERVER_ERROR;
    result->error_message =
        STR_LITERAL("The response needs too much memory: describe fewer resources per request");
}

/* Version 0 has an is_default flag instead of a source. Its clients treat every topic setting without the
 * flag as an override, and write it back. */
static void mark_defaults(describe_result *result)
{
    for (int32_t i = 0; i < result->configs_count; i++) {
        config_entry *entry = &result->configs[i];

        entry->is_default = result->resource_type == METADATA_RESOURCE_TOPIC
                                ? entry->config_source != SOURCE_TOPIC
                                : entry->config_source == SOURCE_DEFAULT;
    }
}

void api_handle_describe_configs(struct call *call)
{
    const struct describe_configs_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct config_sources sources;

    CALL_RESPONSE(describe_configs_response, response);
    response.results = arena_array(call->arena, (size_t)request->resources_count, sizeof *response.results);
    if (image == NULL || response.results == NULL)
        goto fail;
    config_sources_init(&sources, call, image);
    sources.synonyms = request->include_synonyms;
    sources.documentation = request->include_documentation;
    response.results_count = request->resources_count;
    for (int32_t i = 0; i < request->resources_count; i++) {
        if (!describe_resource_configs(&sources, image, &request->resources[i], &response.results[i]))
            leave_out(&request->resources[i], &response.results[i]);
        if (call->version == 0)
            mark_defaults(&response.results[i]);
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}
