#include "tests/sim/broker/admin.h"

#include "common/bug.h"
#include "common/minmax.h"
#include "common/text/disk_limit.h"
#include "tests/sim/broker/disk.h"
#include "tests/sim/broker/ledger.h"
#include "tests/sim/broker/life.h"
#include "tests/sim/broker/readers.h"
#include "tests/sim/broker/scheduler.h"

#include "msg/alter_replica_log_dirs.h"
#include "msg/create_topics.h"
#include "msg/delete_records.h"
#include "msg/describe_configs.h"
#include "msg/describe_log_dirs.h"
#include "msg/incremental_alter_configs.h"

#include <inttypes.h>

enum { RESOURCE_TOPIC = 2, RESOURCE_BROKER = 4 };

static const char *const policy_names[] = {NULL, "delete", "compact", "compact,delete"};

static const struct {
    const char *key;
    int64_t values[4];
} choices[SETTINGS] = {
    [SETTING_POLICY] = {"cleanup.policy",
                        {POLICY_DELETE, POLICY_DELETE, POLICY_COMPACT, POLICY_DELETE | POLICY_COMPACT}},
    [SETTING_RETENTION_MS] = {"retention.ms", {-1, 86400000, 2000, 20000}},
    [SETTING_RETENTION_BYTES] = {"retention.bytes", {-1, -1, 2000, 10000}},
    [SETTING_TOMBSTONE_MS] = {"delete.retention.ms", {0, 0, 1000, 10000}},
    [SETTING_LAG_MS] = {"min.compaction.lag.ms", {0, 0, 0, 5000}},
    [SETTING_SEGMENT_MS] = {"segment.ms", {20, 500, 3000, 86400000}},
    [SETTING_PAUSED] = {"penstock.log.cleanup.paused", {false, false, true, true}},
    [SETTING_DISK_LIMIT] = {DISK_LIMIT_KEY},
};

static int *default_policy;
LASTING(default_policy)

const char *edit_default_policy(struct dice *dice)
{
    if (dice_hit(dice, 2))
        *default_policy = (int)dice_roll(dice, COUNT_OF(policy_names));
    trace("log.cleanup.policy is %s", *default_policy == 0 ? "not set" : policy_names[*default_policy]);
    setting_requested(TOPIC_DEFAULTS, SETTING_POLICY, *default_policy == 0 ? POLICY_DELETE : *default_policy);
    setting_confirmed(TOPIC_DEFAULTS, SETTING_POLICY);
    return policy_names[*default_policy];
}

/* Tells the model of the value, and returns its text. */
static struct str request_value(struct client *client, enum setting setting, int64_t value)
{
    const char *text = setting == SETTING_POLICY   ? policy_names[value]
                       : setting == SETTING_PAUSED ? (value ? "true" : "false")
                                                   : arena_printf(client->arena, "%" PRId64, value);

    trace("set %s=%s on %s", choices[setting].key, text,
          setting >= SETTING_PAUSED ? "the broker" : topic_names[client->topic]);
    setting_requested(client->topic, setting, value);
    return str_of(text);
}

static void add_config(struct create_topics_request_creatable_topic *topic, const char *key, struct str value)
{
    topic->configs[topic->configs_count++] =
        (struct create_topics_request_creatable_topic_config){.name = str_of(key), .value = value};
}

/* Every attempt asks for the same settings, so it does not matter which one creates the topic. */
static void add_first_configs(struct client *client, struct create_topics_request_creatable_topic *topic)
{
    struct dice dice = dice_of(run->seed * TOPICS + client->topic);

    if (client->topic != TOPIC_DEFAULTS)
        add_config(topic, choices[SETTING_POLICY].key,
                   request_value(client, SETTING_POLICY,
                                 client->topic == TOPIC_COMPACTED ? POLICY_COMPACT : POLICY_DELETE));
    for (enum setting setting = SETTING_POLICY + 1; setting < SETTING_PAUSED; setting++)
        add_config(topic, choices[setting].key,
                   request_value(client, setting, PICK(&dice, choices[setting].values)));
    if (client->topic == TOPIC_SYNCED)
        add_config(topic, "flush.messages", STR_LITERAL("1"));
}

static struct create_topics_request_creatable_topic describe_topic(struct client *client, const char *name)
{
    struct create_topics_request_creatable_topic topic = {
        .name = str_of(name), .num_partitions = 1, .replication_factor = 1};

    topic.configs = arena_array(client->arena, SETTINGS, sizeof *topic.configs);
    return topic;
}

static bool request_topic(struct client *client, struct create_topics_request_creatable_topic *topic)
{
    struct create_topics_request request = {
        .topics = topic, .topics_count = 1, .timeout_ms = REQUEST_TIMEOUT_MS};
    struct create_topics_response response;

    return ask(client, API_CREATE_TOPICS, 7, &request, &response) &&
           (response.topics->error_code == KAFKA_TOPIC_ALREADY_EXISTS ||
            succeeded("CreateTopics", response.topics->error_code));
}

bool create_topic(struct client *client)
{
    struct create_topics_request_creatable_topic topic = describe_topic(client, topic_names[client->topic]);
    bool *exists = &ledger->topics[client->topic].exists;

    if (*exists)
        return true;
    add_first_configs(client, &topic);
    if (request_topic(client, &topic))
        *exists = true;
    return *exists;
}

bool create_fixed_topic(struct client *client, const char *name, const struct fixed_config *configs)
{
    struct create_topics_request_creatable_topic topic = describe_topic(client, name);

    for (; configs->key != NULL; configs++) {
        BUG_ON(topic.configs_count == SETTINGS);
        add_config(&topic, configs->key, str_of(configs->value));
    }
    return request_topic(client, &topic);
}

static bool request_config(struct client *client, int8_t type, const char *name, const char *key,
                           struct str value)
{
    struct incremental_alter_configs_request_alterable_config config = {.name = str_of(key), .value = value};
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = type, .resource_name = str_of(name), .configs = &config, .configs_count = 1};
    struct incremental_alter_configs_request request = {.resources = &resource, .resources_count = 1};
    struct incremental_alter_configs_response response;

    return ask(client, API_INCREMENTAL_ALTER_CONFIGS, 1, &request, &response) &&
           succeeded("IncrementalAlterConfigs", response.responses->error_code);
}

bool read_fixed_config(struct client *client, const char *topic, const char *key, struct str *ret_value)
{
    struct str wanted = str_of(key);
    struct describe_configs_request_resource resource = {.resource_type = RESOURCE_TOPIC,
                                                         .resource_name = str_of(topic),
                                                         .configuration_keys = &wanted,
                                                         .configuration_keys_count = 1};
    struct describe_configs_request request = {.resources = &resource, .resources_count = 1};
    struct describe_configs_response response;

    if (!ask(client, API_DESCRIBE_CONFIGS, 4, &request, &response) ||
        !succeeded("DescribeConfigs", response.results->error_code))
        return false;
    *ret_value = response.results->configs_count > 0 ? response.results->configs->value : str_null();
    return true;
}

bool set_fixed_config(struct client *client, const char *topic, struct fixed_config config)
{
    trace("set %s=%s on %s", config.key, config.value, topic);
    return request_config(client, RESOURCE_TOPIC, topic, config.key, str_of(config.value));
}

static bool alter(struct client *client, int8_t type, const char *name, enum setting setting, int64_t value)
{
    if (!request_config(client, type, name, choices[setting].key, request_value(client, setting, value)))
        return false;
    setting_confirmed(client->topic, setting);
    return true;
}

bool change_setting(struct client *client)
{
    enum setting setting = dice_roll(&client->dice, SETTING_PAUSED);

    if (setting == SETTING_POLICY && client->topic == TOPIC_DEFAULTS)
        setting = SETTING_RETENTION_MS;
    return create_topic(client) && alter(client, RESOURCE_TOPIC, topic_names[client->topic], setting,
                                         PICK(&client->dice, choices[setting].values));
}

bool pause_or_resume_cleanup(struct client *client)
{
    return alter(client, RESOURCE_BROKER, "", SETTING_PAUSED,
                 PICK(&client->dice, choices[SETTING_PAUSED].values));
}

/* Returns 0 if the broker does not respond. */
static int64_t read_used_bytes(struct client *client)
{
    struct describe_log_dirs_request request = {.topics_count = -1};
    struct describe_log_dirs_response response;
    int64_t bytes = 0;

    if (!ask(client, API_DESCRIBE_LOG_DIRS, 4, &request, &response) || response.results_count == 0)
        return 0;
    for (int32_t i = 0; i < response.results->topics_count; i++)
        bytes += response.results->topics[i].partitions->partition_size;
    return bytes;
}

static bool lower_disk_limit(struct client *client)
{
    int64_t percent = 88 + dice_roll(&client->dice, 12);
    int64_t bytes = max_i64(read_used_bytes(client) * percent / 100, 10000);

    if (!alter(client, RESOURCE_BROKER, "", SETTING_DISK_LIMIT, bytes * DISK_LIMIT_SCALE))
        return false;
    scheduler_sleep(1100 * MS);
    return read_used_bytes(client) <= bytes;
}

/* A limit below the spared bytes deletes nothing, so this approaches them in small steps. */
bool change_disk_limit(struct client *client)
{
    for (unsigned left = dice_roll(&client->dice, 5); lower_disk_limit(client) && left > 0; left--)
        continue;
    for (client->topic = 0; client->topic < TOPICS; client->topic++)
        read_newest(client);
    return dice_hit(&client->dice, 2) || alter(client, RESOURCE_BROKER, "", SETTING_DISK_LIMIT, -1);
}

bool move_log(struct client *client)
{
    const char *const names[] = {topic_names[client->topic], topic_names[client->topic], "__consumer_offsets",
                                 "__transaction_state"};
    struct alter_replica_log_dirs_request_alter_replica_log_dir_topic topic = {
        .name = str_of(PICK(&client->dice, names)), .partitions = &(int32_t){0}, .partitions_count = 1};
    unsigned index = dice_roll(&client->dice, 2);
    struct alter_replica_log_dirs_request_alter_replica_log_dir dir = {
        .path = str_of(arena_printf(client->arena, "%s/%u", run->root, index)),
        .topics = &topic,
        .topics_count = 1};
    struct alter_replica_log_dirs_request request = {.dirs = &dir, .dirs_count = 1};
    struct alter_replica_log_dirs_response response;

    if (run->dir_count == 1)
        return false;
    trace("move %s to directory %u", topic.name.at, index);
    if (dice_hit(&client->dice, 4))
        life_cut_power_before(1 + dice_roll(&client->dice, 150), &client->dice);
    return ask(client, API_ALTER_REPLICA_LOG_DIRS, 2, &request, &response) &&
           succeeded("AlterReplicaLogDirs", response.results->partitions->error_code);
}

bool delete_records(struct client *client)
{
    struct topic_state *state = &ledger->topics[client->topic];
    struct delete_records_request_partition partition = {.offset = state->end - dice_roll(&client->dice, 8)};
    struct delete_records_request_topic topic = {
        .name = str_of(topic_names[client->topic]), .partitions = &partition, .partitions_count = 1};
    struct delete_records_request request = {
        .topics = &topic, .topics_count = 1, .timeout_ms = REQUEST_TIMEOUT_MS};
    struct delete_records_response response;
    int64_t before = state->may_delete_below;

    if (partition.offset <= state->deleted_below)
        return false;
    trace("delete %s below %" PRId64, topic.name.at, partition.offset);
    state->may_delete_below = max_i64(before, partition.offset);
    if (!ask(client, API_DELETE_RECORDS, 2, &request, &response))
        return false;
    if (response.topics->partitions->error_code == KAFKA_POLICY_VIOLATION)
        state->may_delete_below = before;
    if (!succeeded("DeleteRecords", response.topics->partitions->error_code))
        return false;
    state->deleted_below = partition.offset;
    state->deleted_us = now_us();
    return true;
}
