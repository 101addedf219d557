#include "protocol/ops/queue/subscription.h"

#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/link_entry.h"
#include "protocol/ops/queue/parts.h"

#include "msg/metadata.h"
#include "protocol/ops/part_list.h"

/* ---- conditions ---- */

/* The setting takes a text with a colon for the short form tag:a|b, unless it also begins with a colon. */
static bool needs_leading_colon(struct str condition)
{
    struct str first;

    if (!str_take_until(&condition, ':', &first))
        return false;
    for (size_t i = 0; i < first.length; i++)
        if (strchr(" '\"=<>.", first.at[i]) != NULL)
            return true;
    return false;
}

bool subscription_is_shown(const struct queue_rules *given, const struct queue_rules *shown)
{
    return (str_is_null(given->from) || str_equal(str_items(given->from), shown->from)) &&
           (str_is_null(given->where) || str_equal(queue_condition_of(given->where), shown->where));
}

/* ---- the link ---- */

struct source_link {
    struct str problem;
    struct str target;   /* null unless it is a delay topic */
    bool is_unconfirmed; /* a partition may still use the former condition */
};

/* Finds nothing if the user may not read the settings. */
static bool read_source_link(struct queue_client *client, struct str topic, struct source_link *ret)
{
    struct str keys[] = {STR_LITERAL(LINK_ENTRY_NAME), STR_LITERAL(LINK_PROBLEMS_KEY),
                         STR_LITERAL(LINK_UNCONFIRMED_KEY), STR_LITERAL(DELAY_TOPIC_SETTING)};
    struct describe_configs_request_resource resource = {.resource_type = QUEUE_RESOURCE_TOPIC,
                                                         .resource_name = topic,
                                                         .configuration_keys = keys,
                                                         .configuration_keys_count = 4};
    struct describe_configs_request request = {.resources = &resource, .resources_count = 1};
    struct describe_configs_response response;
    struct str fields[LINK_ENTRY_FIELDS];

    *ret = (struct source_link){0};
    if (!queue_send(client, TO_CONTROLLER, API_DESCRIBE_CONFIGS, 3, &request, &response) ||
        !queue_has_results(client, response.results_count, 1))
        return false;
    for (int32_t i = 0; i < response.results->configs_count; i++) {
        const struct describe_configs_response_resource_result *entry = &response.results->configs[i];

        ret->is_unconfirmed |= str_equal_text(entry->name, LINK_UNCONFIRMED_KEY);
        if (str_equal_text(entry->name, DELAY_TOPIC_SETTING))
            ret->target = str_items(entry->value);
        if (link_entry_split(entry->name, entry->value, fields) &&
            str_equal_text(fields[LINK_ENTRY_DIRECTION], "in") &&
            str_equal_text(fields[LINK_ENTRY_SETTING], QUEUE_SOURCE_SETTING))
            ret->problem = fields[LINK_ENTRY_PROBLEM];
    }
    return true;
}

struct str subscription_problem(struct queue_client *client, struct str queue,
                                const struct queue_rules *rules)
{
    struct source_link link;

    return rules->from.length > 0 && read_source_link(client, queue, &link) ? link.problem : str_null();
}

void subscription_put_problem(struct queue_client *client, struct str queue, const struct queue_rules *rules,
                              struct buf *to)
{
    struct str problem = subscription_problem(client, queue, rules);

    if (!str_is_null(problem))
        json_put_text(to, "subscription_problem", problem);
}

/* ---- changing ---- */

/* A broker in a cluster accepts a link to a topic that does not exist. */
static bool count_source_partitions(struct queue_client *client, struct subscription_change *change)
{
    const struct queue_part source = {change->source, QUEUE_RESOURCE_TOPIC};
    struct metadata_request_topic wanted = {.name = source.name};
    struct metadata_request request = {.topics = &wanted, .topics_count = 1};
    struct metadata_response response;

    if (!queue_send(client, TO_CONTROLLER, API_METADATA, 12, &request, &response) ||
        !queue_has_results(client, response.topics_count, 1))
        return false;
    if (response.topics->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return queue_fail(client, KAFKA_INVALID_CONFIG,
                          "there is no topic %.*s to subscribe to; create it first", STR_FORMAT(source.name));
    if (response.topics->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        return queue_fail(client, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                          "subscribing needs the permission to read topic %.*s", STR_FORMAT(source.name));
    change->source_partitions = response.topics->partitions_count;
    return queue_succeeded(client, &source, response.topics->error_code, str_null());
}

bool subscription_plan(struct queue_client *client, const struct queue_parts *parts,
                       const struct queue_rules *given, struct subscription_change *ret)
{
    struct str condition = queue_condition_of(given->where);
    struct source_link link = {0};
    struct queue_rules now;

    *ret = (struct subscription_change){0};
    if (str_is_null(given->from) && str_is_null(given->where))
        return true;
    queue_parts_rules(parts, &now);
    ret->source = str_is_null(given->from) ? now.from : str_items(given->from);
    if (str_is_null(ret->source)) {
        ret->is_needed = !str_is_null(now.from);
        return str_is_null(condition) || queue_fail(client, KAFKA_INVALID_CONFIG,
                                                    "the condition chooses among the records of a topic, so "
                                                    "also name the topic to take them from");
    }
    if (!str_is_null(now.from) && !str_equal(now.from, ret->source))
        return queue_fail(client, KAFKA_TOPIC_ALREADY_EXISTS,
                          "the queue subscribes to %.*s, and can have only one such topic; create another "
                          "queue, or first run: penstock queues set %.*s --unsubscribe",
                          STR_FORMAT(now.from), STR_FORMAT(parts->name));
    if (!str_is_null(now.from) && !read_source_link(client, parts->name, &link))
        return false;
    /* The broker copies for the user who has set the link last, so a link that works is left alone. */
    ret->is_needed = !subscription_is_shown(given, &now) || !str_is_null(link.problem) || link.is_unconfirmed;
    if (str_is_null(given->where)) {
        ret->filter = str_items(queue_part_value(&parts->at[QUEUE_JOBS], QUEUE_CONDITION_SETTING));
    } else if (!needs_leading_colon(condition)) {
        ret->filter = condition;
    } else {
        ret->filter = str_of(arena_printf(client->arena, ":%.*s", STR_FORMAT(condition)));
        if (str_is_null(ret->filter))
            return queue_lacks_memory(client);
    }
    if (str_is_null(now.from) && !read_source_link(client, ret->source, &link))
        return false;
    if (str_is_null(now.from) && !str_is_null(link.target))
        return queue_fail(
            client, KAFKA_INVALID_CONFIG,
            "%.*s is a delay topic, so its records would run before they are due; subscribe to %.*s instead",
            STR_FORMAT(ret->source), STR_FORMAT(link.target));
    return !ret->is_needed || count_source_partitions(client, ret);
}
