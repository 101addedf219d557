#include "protocol/ops/queue/parts.h"

#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/text/properties.h"
#include "protocol/acl.h"
#include "protocol/api.h"

#include "msg/find_coordinator.h"
#include "msg/list_groups.h"
#include "msg/metadata.h"
#include "protocol/ops/part_list.h"

#include <stdarg.h>
#include <stdio.h>

#define FIRST_PAUSE_US   10000
#define LONGEST_PAUSE_US 500000

enum { SOURCE_TOPIC = 1, SOURCE_GROUP = 8 }; /* Kafka's ConfigSource */

/* Neither the broker's defaults nor a producer's clock may remove a job early. */
const struct queue_setting queue_topic_settings[] = {{"cleanup.policy", "delete"},
                                                     {"message.timestamp.type", "LogAppendTime"},
                                                     {"retention.bytes", "-1"},
                                                     {"segment.ms", "86400000"},
                                                     {NULL, NULL}};

const struct queue_wide_rule queue_wide_rules[] = {{QUEUE_MAX_ATTEMPTS, "penstock.share.max.attempts", 2, 10},
                                                   {QUEUE_MAX_RUNNING, "penstock.share.max.locks", 100, 4000},
                                                   {0}};

/* ---- requests ---- */

bool queue_fail(struct queue_client *client, enum kafka_error error, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(client->problem, sizeof client->problem, format, arguments);
    va_end(arguments);
    client->error = error;
    return false;
}

bool queue_lacks_memory(struct queue_client *client)
{
    return queue_fail(client, KAFKA_UNKNOWN_SERVER_ERROR, "out of memory");
}

bool queue_is_missing(struct queue_client *client, struct str name)
{
    return queue_fail(client, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "there is no queue %.*s", STR_FORMAT(name));
}

bool queue_send(struct queue_client *client, int32_t broker, int16_t api_key, int16_t version, void *request,
                void *ret_response)
{
    const struct outgoing_request outgoing = {.broker = broker,
                                              .api_key = api_key,
                                              .version = version,
                                              .request = request,
                                              .response = ret_response,
                                              .arena = client->arena};
    enum kafka_error error = client->sender->send(client->sender, &outgoing);

    return error == KAFKA_NONE ||
           queue_fail(client, error, "%s",
                      client->sender->problem != NULL ? client->sender->problem : kafka_error_text(error));
}

bool queue_succeeded(struct queue_client *client, const struct queue_part *part, enum kafka_error error,
                     struct str message)
{
    if (error == KAFKA_NONE)
        return true;
    if (error == KAFKA_UNSUPPORTED_VERSION)
        message = STR_LITERAL("a queue needs the feature share.version=1; see penstock cluster upgrade");
    if (message.length == 0)
        message = str_of(kafka_error_text(error));
    /* This broker has not heard of a new topic yet; the original code would mean that there is no queue. */
    if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        error = KAFKA_LEADER_NOT_AVAILABLE;
    return queue_fail(client, error, "%s %.*s: %.*s",
                      part->resource_type == QUEUE_RESOURCE_GROUP ? "group" : "topic", STR_FORMAT(part->name),
                      STR_FORMAT(message));
}

bool queue_has_results(struct queue_client *client, int32_t count, int32_t wanted)
{
    return count == wanted ||
           queue_fail(client, KAFKA_UNKNOWN_SERVER_ERROR, "the broker's response lacks a result");
}

bool queue_wait_for_retry(struct queue_client *client, struct queue_retries *retries)
{
    int64_t pause_us = min_i64(FIRST_PAUSE_US + retries->paused_us / 2, LONGEST_PAUSE_US);
    int64_t now_us = clock_monotonic_us(&real_clock), attempts_us;

    if (retries->paused_us == 0)
        retries->began_us = now_us;
    attempts_us = now_us - retries->began_us - retries->paused_us;
    retries->paused_us += pause_us;
    return max_i64(retries->paused_us, attempts_us) / 1000 <= client->timeout_ms &&
           client->sender->wait(client->sender, pause_us);
}

/* ---- reading ---- */

bool queue_part_read_settings(struct queue_client *client, struct queue_part *part)
{
    struct describe_configs_request_resource resource = {
        .resource_type = part->resource_type, .resource_name = part->name, .configuration_keys_count = -1};
    struct describe_configs_request request = {.resources = &resource, .resources_count = 1};
    struct describe_configs_response response;

    if (!queue_send(client, TO_CONTROLLER, API_DESCRIBE_CONFIGS, 3, &request, &response) ||
        !queue_has_results(client, response.results_count, 1))
        return false;
    part->settings = response.results;
    return queue_succeeded(client, part, response.results->error_code, response.results->error_message);
}

static bool read_topic_part(struct queue_client *client, struct queue_part *part)
{
    struct metadata_request_topic wanted = {.name = part->name};
    struct metadata_request request = {
        .topics = &wanted, .topics_count = 1, .include_topic_authorized_operations = true};
    struct metadata_response response;

    if (!queue_send(client, TO_CONTROLLER, API_METADATA, 12, &request, &response) ||
        !queue_has_results(client, response.topics_count, 1))
        return false;
    if (response.topics->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return true;
    part->may_delete = ((uint32_t)response.topics->topic_authorized_operations & ACL_BIT(ACL_DELETE)) != 0;
    part->id = response.topics->topic_id;
    part->partitions = response.topics->partitions_count;
    for (int32_t i = 0; i < part->partitions; i++) /* a partition that moves has more replicas */
        if (i == 0 || response.topics->partitions[i].replica_nodes_count < part->replicas)
            part->replicas = response.topics->partitions[i].replica_nodes_count;
    return queue_succeeded(client, part, response.topics->error_code, str_null()) &&
           queue_part_read_settings(client, part);
}

/* The group comes last: its state is written before the topics, which another attempt may be creating. */
bool queue_parts_read(struct queue_client *client, struct str name, struct queue_parts *ret)
{
    *ret = (struct queue_parts){.name = name, .at[QUEUE_GROUP] = {name, QUEUE_RESOURCE_GROUP}};
    if (queue_name_fault(name) != NULL)
        return queue_fail(client, KAFKA_INVALID_TOPIC_EXCEPTION, "%s", queue_name_fault(name));
    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++) {
        char *room = arena_alloc(client->arena, QUEUE_TOPIC_BYTES);

        if (room == NULL)
            return queue_lacks_memory(client);
        ret->at[which] = (struct queue_part){queue_topic_name(name, which, room), QUEUE_RESOURCE_TOPIC};
        if (!read_topic_part(client, &ret->at[which]))
            return false;
    }
    return queue_part_read_settings(client, &ret->at[QUEUE_GROUP]);
}

bool queue_find_coordinator(struct queue_client *client, const struct queue_part *group, int32_t *ret)
{
    struct find_coordinator_request request = {.key = group->name};
    struct find_coordinator_response response;

    if (!queue_send(client, TO_ANY_BROKER, API_FIND_COORDINATOR, 3, &request, &response))
        return false;
    *ret = response.node_id;
    return queue_succeeded(client, group, response.error_code, response.error_message);
}

static bool read_queue_group_type(struct queue_client *client, struct queue_parts *parts)
{
    struct list_groups_request request = {0};
    struct list_groups_response response;

    if (!queue_send(client, parts->coordinator, API_LIST_GROUPS, 5, &request, &response))
        return false;
    for (int32_t i = 0; i < response.groups_count; i++)
        if (str_equal(response.groups[i].group_id, parts->name))
            parts->is_consumer_group = !str_equal_text(response.groups[i].group_type, "share");
    return queue_succeeded(client, &parts->at[QUEUE_GROUP], response.error_code, str_null());
}

static bool read_queue_offsets(struct queue_client *client, struct queue_parts *parts)
{
    struct describe_share_group_offsets_request_group group = {.group_id = parts->name, .topics_count = -1};
    struct describe_share_group_offsets_request request = {.groups = &group, .groups_count = 1};
    struct describe_share_group_offsets_response response;

    if (!queue_send(client, parts->coordinator, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &request, &response) ||
        !queue_has_results(client, response.groups_count, 1))
        return false;
    for (int32_t i = 0; i < response.groups->topics_count; i++) {
        if (str_equal(response.groups->topics[i].topic_name, parts->name))
            parts->offsets = &response.groups->topics[i];
        else
            parts->other_topic = response.groups->topics[i].topic_name;
    }
    return response.groups->error_code == KAFKA_GROUP_ID_NOT_FOUND ||
           queue_succeeded(client, &parts->at[QUEUE_GROUP], response.groups->error_code,
                           response.groups->error_message);
}

bool queue_group_read(struct queue_client *client, struct queue_parts *parts)
{
    return queue_find_coordinator(client, &parts->at[QUEUE_GROUP], &parts->coordinator) &&
           read_queue_group_type(client, parts) &&
           (parts->is_consumer_group || read_queue_offsets(client, parts));
}

/* ---- what the settings mean ---- */

bool queue_setting_is_own(const struct describe_configs_response_resource_result *config)
{
    return config->config_source == SOURCE_TOPIC || config->config_source == SOURCE_GROUP;
}

static struct str find_part_value(const struct queue_part *part, const char *key, bool must_be_own)
{
    for (int32_t i = 0; part->settings != NULL && i < part->settings->configs_count; i++) {
        const struct describe_configs_response_resource_result *config = &part->settings->configs[i];

        if (str_equal_text(config->name, key) && (queue_setting_is_own(config) || !must_be_own))
            return config->value;
    }
    return str_null();
}

struct str queue_part_value(const struct queue_part *part, const char *key)
{
    return find_part_value(part, key, false);
}

struct str queue_part_own_value(const struct queue_part *part, const char *key)
{
    return find_part_value(part, key, true);
}

bool queue_state_is(const struct queue_parts *parts, const char *state)
{
    return str_equal_text(queue_part_value(&parts->at[QUEUE_GROUP], QUEUE_GROUP_SETTING), state);
}

bool queue_group_is_paused(const struct queue_part *group)
{
    return str_is_word(queue_part_value(group, QUEUE_PAUSED_SETTING), "true");
}

/* A broker stores a topic with Kafka's settings at once, but may stop before it has stored
 * QUEUE_TOPIC_SETTING. */
bool queue_owns_topic(const struct queue_parts *parts, enum queue_topic which)
{
    struct str owner = queue_part_value(&parts->at[which], QUEUE_TOPIC_SETTING);

    if (owner.length > 0)
        return str_equal(owner, parts->name);
    for (const struct queue_setting *setting = queue_topic_settings; setting->key != NULL; setting++)
        if (!str_equal_text(queue_part_own_value(&parts->at[which], setting->key), setting->value))
            return false;
    return queue_state_is(parts, "incomplete");
}

bool queue_has_parts(const struct queue_parts *parts)
{
    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++)
        if (queue_owns_topic(parts, which))
            return true;
    return queue_state_is(parts, "incomplete") || queue_state_is(parts, "ready");
}

bool queue_is_complete(const struct queue_parts *parts)
{
    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++)
        if (!queue_owns_topic(parts, which))
            return false;
    return queue_state_is(parts, "ready") &&
           str_equal(queue_part_value(&parts->at[QUEUE_DELAYED], DELAY_TOPIC_SETTING), parts->name);
}

/* A setting may have a value that its rule would not take. */
static void show_rule(struct queue_rules *rules, enum queue_rule rule, const struct queue_part *part,
                      const char *key)
{
    struct str value = queue_part_value(part, key);

    if (queue_rule_set(rules, rule, value) != NULL && value.length > 0)
        snprintf(rules->values[rule], QUEUE_RULE_BYTES, "%.*s", STR_FORMAT(value));
}

struct str queue_condition_of(struct str filter)
{
    (void)str_take_prefix(&filter, ":");
    return str_items(properties_trim(filter));
}

void queue_parts_rules(const struct queue_parts *parts, struct queue_rules *rules)
{
    const struct queue_part *group = &parts->at[QUEUE_GROUP], *jobs = &parts->at[QUEUE_JOBS];

    *rules = (struct queue_rules){0};
    for (const struct queue_wide_rule *wide = queue_wide_rules; wide->key != NULL; wide++) {
        show_rule(rules, wide->rule, group, wide->key);
        if (queue_rule_number(rules, wide->rule) <= 0)
            show_rule(rules, wide->rule, group, queue_rule_group_keys[wide->rule]);
    }
    show_rule(rules, QUEUE_FINISHED_RETENTION_MS, group, queue_rule_group_keys[QUEUE_FINISHED_RETENTION_MS]);
    show_rule(rules, QUEUE_BACKOFF_MS, group, queue_rule_group_keys[QUEUE_BACKOFF_MS]);
    show_rule(rules, QUEUE_LOCK_MS, group, queue_rule_group_keys[QUEUE_LOCK_MS]);
    if (queue_rule_number(rules, QUEUE_LOCK_MS) <= 0)
        show_rule(rules, QUEUE_LOCK_MS, group, "share.record.lock.duration.ms");
    show_rule(rules, QUEUE_RETENTION_MS, jobs, "retention.ms");
    show_rule(rules, QUEUE_DEAD_RETENTION_MS, &parts->at[QUEUE_DEAD], "retention.ms");
    queue_rule_set(
        rules, QUEUE_ORDERED,
        str_of(str_equal_text(queue_part_value(group, "penstock.share.order"), "key") ? "true" : "false"));
    rules->from = str_items(queue_part_value(jobs, QUEUE_SOURCE_SETTING));
    if (!str_is_null(rules->from))
        rules->where = queue_condition_of(queue_part_value(jobs, QUEUE_CONDITION_SETTING));
    if (jobs->settings != NULL) {
        snprintf(rules->values[QUEUE_PARTITIONS], QUEUE_RULE_BYTES, "%d", jobs->partitions);
        snprintf(rules->values[QUEUE_REPLICAS], QUEUE_RULE_BYTES, "%d", jobs->replicas);
    }
}
