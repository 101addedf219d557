/* Describes and lists queues. */
#include "protocol/api.h"
#include "protocol/link_entry.h"
#include "protocol/ops/queue/parts.h"
#include "protocol/ops/queue/queue.h"

#include "msg/metadata.h"

#include <stdlib.h>

#define NAMES_PER_REQUEST 200

bool queue_describe(struct queue_client *client, struct str name, struct queue_description *ret)
{
    struct queue_parts parts;

    if (!queue_parts_read(client, name, &parts))
        return false;
    ret->is_complete = queue_is_complete(&parts);
    queue_parts_rules(&parts, &ret->rules);
    return queue_has_parts(&parts) || queue_is_missing(client, name);
}

static struct describe_configs_request_resource topic_key_resource(struct str topic, struct str *key)
{
    return (struct describe_configs_request_resource){.resource_type = QUEUE_RESOURCE_TOPIC,
                                                      .resource_name = topic,
                                                      .configuration_keys = key,
                                                      .configuration_keys_count = 1};
}

static bool has_stopped_link(const struct describe_configs_response_result *topic, struct str queue)
{
    struct str fields[LINK_ENTRY_FIELDS];

    for (int32_t i = 0; i < topic->configs_count; i++)
        if (link_entry_split(topic->configs[i].name, topic->configs[i].value, fields) &&
            !str_is_null(fields[LINK_ENTRY_PROBLEM]) && str_equal(fields[LINK_ENTRY_OTHER], queue))
            return true;
    return false;
}

bool queue_find_blocked(struct queue_client *client, struct str name, bool *ret_is_blocked)
{
    struct str key = STR_LITERAL(LINK_ENTRY_NAME);
    struct describe_configs_request_resource resources[QUEUE_TOPIC_COUNT];
    struct describe_configs_request request = {.resources = resources};
    struct describe_configs_response response;
    char rooms[QUEUE_TOPIC_COUNT][QUEUE_TOPIC_BYTES];

    for (enum queue_topic which = QUEUE_DELAYED; which < QUEUE_TOPIC_COUNT; which++)
        resources[request.resources_count++] =
            topic_key_resource(queue_topic_name(name, which, rooms[which]), &key);
    *ret_is_blocked = false;
    if (!queue_send(client, TO_CONTROLLER, API_DESCRIBE_CONFIGS, 3, &request, &response))
        return false;
    for (int32_t i = 0; i < response.results_count; i++)
        *ret_is_blocked |= has_stopped_link(&response.results[i], name);
    return true;
}

/* Appends at names[*count] the queue of each of at most NAMES_PER_REQUEST topics that has one. */
static bool add_queue_names(struct queue_client *client, const struct metadata_response_topic *topics,
                            int32_t topic_count, struct str *names, size_t *count)
{
    struct str key = STR_LITERAL(QUEUE_TOPIC_SETTING);
    struct describe_configs_request_resource resources[NAMES_PER_REQUEST];
    struct describe_configs_request request = {.resources = resources};
    struct describe_configs_response response;

    for (int32_t i = 0; i < topic_count && i < NAMES_PER_REQUEST; i++)
        if (queue_name_fault(queue_name_of_topic(topics[i].name)) == NULL)
            resources[request.resources_count++] = topic_key_resource(topics[i].name, &key);
    if (!queue_send(client, TO_CONTROLLER, API_DESCRIBE_CONFIGS, 3, &request, &response) ||
        !queue_has_results(client, response.results_count, request.resources_count))
        return false;
    for (int32_t i = 0; i < response.results_count; i++) {
        const struct queue_part part = {response.results[i].resource_name, .settings = &response.results[i]};

        if (str_equal(queue_part_value(&part, QUEUE_TOPIC_SETTING), queue_name_of_topic(part.name)))
            names[(*count)++] = queue_name_of_topic(part.name);
    }
    return true;
}

bool queue_list(struct queue_client *client, struct str **ret_names, size_t *ret_count)
{
    struct metadata_request request = {.topics_count = -1};
    struct metadata_response response;
    size_t count = 0;

    *ret_count = 0;
    if (!queue_send(client, TO_CONTROLLER, API_METADATA, 9, &request, &response))
        return false;
    *ret_names = arena_array(client->arena, (size_t)response.topics_count, sizeof **ret_names);
    if (*ret_names == NULL)
        return queue_lacks_memory(client);
    for (int32_t i = 0; i < response.topics_count; i += NAMES_PER_REQUEST)
        if (!add_queue_names(client, response.topics + i, response.topics_count - i, *ret_names, &count))
            return false;
    qsort(*ret_names, count, sizeof **ret_names, str_compare_elements);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || !str_equal((*ret_names)[i], (*ret_names)[i - 1]))
            (*ret_names)[(*ret_count)++] = (*ret_names)[i];
    return true;
}
