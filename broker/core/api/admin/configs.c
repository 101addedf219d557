/* DescribeConfigs.  Thread: control. */
#include "broker/core/api/admin/broker_loggers.h"
#include "broker/core/api/admin/config_entries.h"
#include "broker/core/api/admin/config_resource.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/replication/copy_notes.h"
#include "broker/core/replication/mirrored_position.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/request/sliced.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"
#include "protocol/link_entry.h"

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

/* A setting that Kafka lacks and that is not set is listed only if the request names it, because tools copy
 * the whole list to other clusters. So are the states of penstock undelete and of the mirror, which are true
 * of this one topic only. */
static bool is_row_listed(const describe_resource *resource, const struct config_row *row, struct str stored)
{
    if (!str_is_null(stored))
        return (row != &config_rows[TOPIC_UNDELETE] && row != &config_rows[TOPIC_MIRROR]) ||
               resource->configuration_keys_count > 0;
    return !row->is_hidden &&
           (row->storage == STORAGE_KAFKA || row->is_in_kafka || resource->configuration_keys_count > 0);
}

/* Describes a topic, a group or a subscription. Leaves room for `spare` more entries. */
static bool describe_rows(const struct config_sources *sources, const struct metadata_image *image,
                          const describe_resource *resource, size_t spare, describe_result *result)
{
    const struct describe_configs_request *request = sources->call->request;
    enum metadata_resource type = (enum metadata_resource)resource->resource_type;
    const struct metadata_configs *own = metadata_configs_find(image, type, resource->resource_name);
    unsigned own_count = own == NULL ? 0 : own->count;
    size_t room = own_count + (request->only_own ? EXTRA_CONFIG_COUNT : config_row_count(type));

    if (resource->configuration_keys_count > 0)
        room = min_size(room, (size_t)resource->configuration_keys_count);
    result->configs = arena_array(sources->call->arena, room + spare, sizeof *result->configs);
    if (result->configs == NULL)
        return false;
    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        struct str stored;

        if (row->resource != type || !is_config_wanted(resource, str_of(row->name)))
            continue;
        stored =
            row->storage == STORAGE_EXTRA ? config_stored(image, row, resource->resource_name) : str_null();
        /* Another program may also have stored an extra setting's name among the resource's own. */
        if (str_is_null(stored) && !row->is_in_kafka)
            stored = metadata_config_get(own, str_of(row->name));
        if (str_is_null(stored) && request->only_own)
            continue;
        if (is_row_listed(resource, row, stored) &&
            !config_entry_of_row(sources, row, stored, &result->configs[result->configs_count++]))
            return false;
    }
    for (unsigned i = 0; i < own_count; i++) {
        const struct metadata_config *config = &own->configs[i];

        if (config_row_find(type, config->name) == NULL && is_config_wanted(resource, config->name) &&
            !config_entry_of_unknown(sources, type, config, &result->configs[result->configs_count++]))
            return false;
    }
    return true;
}

static config_entry entry_about_links(const char *name, struct str value)
{
    return (config_entry){.name = str_of(name),
                          .value = value,
                          .read_only = true,
                          .config_source = SOURCE_DEFAULT,
                          .config_type = TYPE_STRING};
}

static bool describe_rows_and_links(struct config_sources *sources, const struct metadata_image *image,
                                    const describe_resource *resource, describe_result *result)
{
    const struct describe_configs_request *request = sources->call->request;
    bool asks_relay =
        request->resources_count == 1 && is_config_wanted(resource, STR_LITERAL(LINK_PROBLEMS_KEY));
    struct link_ends ends = {0};

    if (resource->configuration_keys_count > 0 && is_config_wanted(resource, STR_LITERAL(LINK_ENTRY_NAME))) {
        if (sources->links.at == NULL && !link_ends_read(image, sources->call->arena, &sources->links))
            return false;
        ends = link_ends_of(&sources->links, resource->resource_name);
    }
    if (!describe_rows(sources, image, resource, ends.count + 2, result))
        return false;
    if (ends.count > 0 && is_config_wanted(resource, STR_LITERAL(FILTER_STARTS_KEY)))
        result->configs[result->configs_count++] = entry_about_links(
            FILTER_STARTS_KEY, filter_starts_list(image, resource->resource_name, sources->call->arena));
    if (resource->configuration_keys_count > 0 &&
        is_config_wanted(resource, STR_LITERAL(LINK_UNCONFIRMED_KEY)) &&
        in_cluster(sources->call->env->peers) &&
        filter_change_is_pending(image, metadata_topic_find(image, resource->resource_name)))
        result->configs[result->configs_count++] =
            entry_about_links(LINK_UNCONFIRMED_KEY, STR_LITERAL("true"));
    for (size_t i = 0; i < ends.count; i++) {
        if (!config_entry_of_link(sources, image, &ends.at[i], asks_relay,
                                  &result->configs[result->configs_count++]))
            return false;
    }
    return true;
}

static bool describe_topic_configs(struct config_sources *sources, const struct metadata_image *image,
                                   const describe_resource *resource, describe_result *result)
{
    const char *fault;

    if (metadata_topic_find(image, resource->resource_name) != NULL)
        return describe_rows_and_links(sources, image, resource, result);
    fault = metadata_topic_name_fault(resource->resource_name, sources->call->arena);
    result->error_code = fault == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_INVALID_TOPIC_EXCEPTION;
    result->error_message = fault == NULL ? STR_LITERAL("") : str_of(fault);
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

static bool describe_resource_configs(struct config_sources *sources, const struct metadata_image *image,
                                      const describe_resource *resource, describe_result *result)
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
        return describe_topic_configs(sources, image, resource, result);
    case METADATA_RESOURCE_BROKER:
        return describe_broker(sources, resource, result);
    case METADATA_RESOURCE_BROKER_LOGGER:
        return describe_loggers(sources->call, resource, result);
    case METADATA_RESOURCE_GROUP:
    case METADATA_RESOURCE_CLIENT_METRICS:
        if (resource->resource_name.length > 0)
            return describe_rows(sources, image, resource, 0, result);
        result->error_code = KAFKA_INVALID_REQUEST;
        result->error_message = str_of(resource->resource_type == METADATA_RESOURCE_GROUP
                                           ? "Group name must not be empty"
                                           : "Client metrics subscription name must not be empty");
        return true;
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

struct config_description {
    struct stepped stepped;
    const struct metadata_image *image;
    struct config_sources sources;
    struct describe_configs_response response;
};

static bool describe_next_resource(struct call *call, struct stepped *stepped, uint32_t index)
{
    struct config_description *description = CONTAINER_OF(stepped, struct config_description, stepped);
    const struct describe_configs_request *request = call->request;
    describe_result *result = &description->response.results[index];

    if (!describe_resource_configs(&description->sources, description->image, &request->resources[index],
                                   result))
        leave_out(&request->resources[index], result);
    if (call->version == 0)
        mark_defaults(result);
    return true;
}

static void end_config_description(struct call *call, struct stepped *stepped)
{
    call_respond(call, &CONTAINER_OF(stepped, struct config_description, stepped)->response);
}

void api_handle_describe_configs(struct call *call)
{
    const struct describe_configs_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct config_description *description = arena_alloc_zero(call->arena, sizeof *description);
    describe_result *results = arena_array(call->arena, (size_t)request->resources_count, sizeof *results);

    if (image == NULL || description == NULL || results == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    description->image = image;
    config_sources_init(&description->sources, call, image);
    description->sources.synonyms = request->include_synonyms;
    description->sources.fallbacks = request->wants_fallbacks;
    description->sources.documentation = request->include_documentation;
    message_init(&describe_configs_response_schema, &description->response);
    description->response.results = results;
    description->response.results_count = request->resources_count;
    description->stepped = (struct stepped){.visit = describe_next_resource,
                                            .end = end_config_description,
                                            .may_grow = true,
                                            .count = (uint32_t)request->resources_count};
    stepped_begin(call, &description->stepped);
}
