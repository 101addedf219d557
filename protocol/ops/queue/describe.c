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
    ret->is_paused = queue_group_is_paused(&parts.at[QUEUE_GROUP]);
    ret->filter = queue_part_value(&parts.at[QUEUE_GROUP], "penstock.share.filter");
    if (ret->filter.length == 0)
        ret->filter = str_null();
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

static int compare_listed_topics(const void *a, const void *b)
{
    return str_compare(((const struct metadata_response_topic *)a)->name,
                       ((const struct metadata_response_topic *)b)->name);
}

/* The topics of `all` are sorted. */
static bool lists_all_queue_topics(const struct metadata_response *all, struct str name)
{
    char room[QUEUE_TOPIC_BYTES];

    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++) {
        const struct metadata_response_topic wanted = {.name = queue_topic_name(name, which, room)};

        if (bsearch(&wanted, all->topics, (size_t)all->topics_count, sizeof wanted, compare_listed_topics) ==
            NULL)
            return false;
    }
    return true;
}

/* Appends at names[*count] the queue of each of at most NAMES_PER_REQUEST topics that has one. */
static bool add_queue_names(struct queue_client *client, const struct metadata_response *all, int32_t first,
                            bool takes_likely, struct str *names, size_t *count)
{
    const struct metadata_response_topic *topics = all->topics + first;
    int32_t topic_count = all->topics_count - first;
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
        struct str name = queue_name_of_topic(part.name);

        if (str_equal(queue_part_value(&part, QUEUE_TOPIC_SETTING), name) ||
            (takes_likely && part.settings->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED &&
             lists_all_queue_topics(all, name)))
            names[(*count)++] = name;
    }
    return true;
}

static bool list_queue_names(struct queue_client *client, bool takes_likely, struct str **ret_names,
                             size_t *ret_count)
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
    if (response.topics_count > 1)
        qsort(response.topics, (size_t)response.topics_count, sizeof *response.topics, compare_listed_topics);
    for (int32_t i = 0; i < response.topics_count; i += NAMES_PER_REQUEST)
        if (!add_queue_names(client, &response, i, takes_likely, *ret_names, &count))
            return false;
    qsort(*ret_names, count, sizeof **ret_names, str_compare_elements);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || !str_equal((*ret_names)[i], (*ret_names)[i - 1]))
            (*ret_names)[(*ret_count)++] = (*ret_names)[i];
    return true;
}

bool queue_list(struct queue_client *client, struct str **ret_names, size_t *ret_count)
{
    return list_queue_names(client, false, ret_names, ret_count);
}

bool queue_list_visible(struct queue_client *client, struct str **ret_names, size_t *ret_count)
{
    return list_queue_names(client, true, ret_names, ret_count);
}
