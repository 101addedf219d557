/* Reads the settings of groups. */
#include "protocol/api.h"
#include "protocol/ops/apply/target.h"
#include "protocol/ops/queue/queue.h"

#include "msg/describe_configs.h"
#include "msg/list_config_resources.h"
#include "msg/list_groups.h"
#include "msg/metadata.h"

#define GROUPS_PER_REQUEST 100
#define SOURCE_IS_GROUP    8 /* Kafka's ConfigSource */

static bool add_group_name(struct apply_target *target, struct str name, struct apply_items *names)
{
    return name.length == 0 ||
           apply_items_add(names, (struct apply_item){APPLY_GROUP, .topic = name}, &target->problem);
}

static bool list_groups_of_broker(struct apply_target *target, int32_t broker, struct apply_items *names)
{
    struct list_groups_request request = {0};
    struct list_groups_response response = {0};
    enum kafka_error error =
        target->sender->send(target->sender, &(struct outgoing_request){.broker = broker,
                                                                        .api_key = API_LIST_GROUPS,
                                                                        .version = 3,
                                                                        .request = &request,
                                                                        .response = &response,
                                                                        .arena = target->arena});

    for (int32_t i = 0; i < response.groups_count; i++)
        if (!add_group_name(target, response.groups[i].group_id, names))
            return false;
    if (error == KAFKA_NONE)
        error = response.error_code;
    return apply_target_note_error(target, error, STR_LITERAL("a broker cannot list its groups")) ==
           KAFKA_NONE;
}

static bool list_existing_groups(struct apply_target *target, struct apply_items *names)
{
    struct metadata_request request = {0};
    struct metadata_response response;

    if (!apply_target_send(target, API_METADATA, 9, &request, &response))
        return false;
    for (int32_t i = 0; i < response.brokers_count; i++)
        if (!list_groups_of_broker(target, response.brokers[i].node_id, names))
            return false;
    return true;
}

/* Only an administrator may ask which groups have settings, and older brokers of Kafka cannot tell. */
static bool list_configured_groups(struct apply_target *target, struct apply_items *names)
{
    int8_t type = APPLY_GROUP_RESOURCE;
    struct list_config_resources_request request = {.resource_types = &type, .resource_types_count = 1};
    struct list_config_resources_response response;

    if (!apply_target_send(target, API_LIST_CONFIG_RESOURCES, 1, &request, &response) ||
        response.error_code != KAFKA_NONE) {
        buf_reset(&target->problem);
        return list_existing_groups(target, names);
    }
    for (int32_t i = 0; i < response.config_resources_count; i++)
        if (!add_group_name(target, response.config_resources[i].resource_name, names))
            return false;
    return true;
}

static bool add_group_settings(struct apply_target *target,
                               const struct describe_configs_response_result *result,
                               struct apply_items *items)
{
    size_t first = items->count;
    bool is_of_queue = false;

    for (int32_t i = 0; i < result->configs_count; i++) {
        const struct describe_configs_response_resource_result *config = &result->configs[i];
        const struct apply_item item = {APPLY_GROUP, .topic = result->resource_name, .key = config->name,
                                        .value = config->value};

        if (config->config_source != SOURCE_IS_GROUP || str_is_null(item.value))
            continue;
        if (!apply_items_add(items, item, &target->problem))
            return false;
        is_of_queue |= str_equal_text(item.key, QUEUE_GROUP_SETTING);
    }
    for (size_t i = first; i < items->count && is_of_queue; i++)
        items->at[i].is_hidden = queue_sets_group_setting(items->at[i].key, items->at[i].value);
    /* Older brokers of Kafka have no settings of groups. */
    return result->error_code == KAFKA_INVALID_REQUEST ||
           apply_target_omits(target, APPLY_GROUP, result->error_code) ||
           apply_target_note_error(target, result->error_code, result->error_message) == KAFKA_NONE;
}

/* `names` is sorted. */
static bool read_named_groups(struct apply_target *target, const struct apply_items *names,
                              struct apply_items *items)
{
    struct str last = str_null();

    for (size_t next = 0; next < names->count;) {
        struct describe_configs_request_resource resources[GROUPS_PER_REQUEST];
        struct describe_configs_request request = {.resources = resources};
        struct describe_configs_response response = {0};

        for (; next < names->count && request.resources_count < GROUPS_PER_REQUEST; next++) {
            if (names->at[next].kind != APPLY_GROUP || str_equal(names->at[next].topic, last))
                continue;
            last = names->at[next].topic;
            resources[request.resources_count++] = (struct describe_configs_request_resource){
                .resource_type = APPLY_GROUP_RESOURCE, .resource_name = last, .configuration_keys_count = -1};
        }
        arena_clear(target->arena);
        if (request.resources_count > 0 &&
            !apply_target_send(target, API_DESCRIBE_CONFIGS, 3, &request, &response))
            return false;
        for (int32_t i = 0; i < response.results_count; i++)
            if (!add_group_settings(target, &response.results[i], items))
                return false;
    }
    return true;
}

bool apply_groups_read(struct apply_target *target, const struct apply_items *wanted,
                       struct apply_items *items)
{
    struct apply_items names = {0};
    bool is_read = wanted != NULL || list_configured_groups(target, &names);

    apply_items_sort(&names);
    is_read = is_read && read_named_groups(target, wanted != NULL ? wanted : &names, items);
    apply_items_free(&names);
    return is_read;
}
