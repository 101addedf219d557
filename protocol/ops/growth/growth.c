/* A function that returns a bool returns false if it has found keyed state, or has failed. */
#include "protocol/ops/growth/growth.h"

#include "common/array.h"
#include "common/list.h"
#include "common/os/clock.h"
#include "protocol/api.h"
#include "protocol/link_entry.h"
#include "protocol/ops/part_list.h"
#include "protocol/ops/records/ranges.h"
#include "protocol/ops/scheduled/walk.h"

#include "msg/create_partitions.h"
#include "msg/describe_configs.h"
#include "msg/describe_share_group_offsets.h"
#include "msg/list_groups.h"
#include "msg/metadata.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define ARENA_BYTES    (64u << 20)
#define PATIENCE_US    5000000 /* for new leaders and loading coordinators, and for the search for an id */
#define PAUSE_US       200000
#define VALIDATION_MS  10000
#define POLICY_SETTING "cleanup.policy"
#define ORDER_SETTING  "penstock.share.order"

enum { GROWTH_RESOURCE_TOPIC = 2, GROWTH_RESOURCE_GROUP = 32 }; /* Kafka's resource types */

typedef struct describe_configs_response_result described_resource;

struct growth_check {
    struct request_sender *sender;
    struct arena *arena;
    struct growth_groups *groups;
    enum kafka_error error; /* KAFKA_NONE with a finding that is certain */
    char finding[GROWTH_PROBLEM_BYTES / 2];
};

struct growth_topic {
    struct str name;
    struct metadata_response cluster;
    int32_t count; /* of partitions; 0: the topic does not exist */
    const described_resource *settings;

    /* from read_growth_logs */
    struct record_range *ranges; /* by partition */
    bool has_records;
    bool has_idempotency_keys;
};

/* ---- requests ---- */

PRINTF_LIKE(2, 3) static bool note_keyed_state(struct growth_check *check, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(check->finding, sizeof check->finding, format, arguments);
    va_end(arguments);
    return false;
}

static bool growth_succeeded(struct growth_check *check, enum kafka_error error, const char *what,
                             struct str name)
{
    check->error = error;
    return error == KAFKA_NONE ||
           note_keyed_state(check, "%s %.*s cannot be read (%s), so moving the keys may be unsafe", what,
                            STR_FORMAT(name), kafka_error_text(error));
}

/* The lower version is for Apache Kafka's older releases. */
static enum kafka_error send_for_growth(struct growth_check *check, int32_t broker, int16_t api_key,
                                        int16_t version_min, int16_t version, void *request, void *response)
{
    const struct outgoing_request outgoing = {broker,   api_key,      version,    request,
                                              response, check->arena, version_min};

    return check->sender->send(check->sender, &outgoing);
}

static struct str described_setting(const described_resource *resource, const char *key)
{
    for (int32_t i = 0; i < resource->configs_count; i++) {
        if (str_equal_text(resource->configs[i].name, key))
            return resource->configs[i].value;
    }
    return str_null();
}

/* ---- a topic ---- */

static enum kafka_error read_growth_leaders(struct growth_check *check, struct growth_topic *topic)
{
    struct metadata_request_topic wanted = {.name = topic->name};
    struct metadata_request request = {.topics = &wanted, .topics_count = 1};
    enum kafka_error error =
        send_for_growth(check, TO_CONTROLLER, API_METADATA, 4, 12, &request, &topic->cluster);
    const struct metadata_response_topic *found = topic->cluster.topics;

    if (error != KAFKA_NONE || topic->cluster.topics_count != 1)
        return error != KAFKA_NONE ? error : KAFKA_UNKNOWN_SERVER_ERROR;
    if (found->error_code != KAFKA_NONE)
        return found->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ? KAFKA_NONE : found->error_code;
    topic->count = found->partitions_count;
    return KAFKA_NONE;
}

static enum kafka_error read_growth_settings(struct growth_check *check, struct growth_topic *topic)
{
    struct str keys[] = {STR_LITERAL(POLICY_SETTING), STR_LITERAL(DELAY_TOPIC_SETTING),
                         STR_LITERAL(QUEUE_TOPIC_SETTING), STR_LITERAL(LINK_ENTRY_NAME)};
    struct describe_configs_request_resource resource = {GROWTH_RESOURCE_TOPIC, topic->name, keys,
                                                         sizeof keys / sizeof keys[0]};
    struct describe_configs_request request = {.resources = &resource, .resources_count = 1};
    struct describe_configs_response response;
    enum kafka_error error =
        send_for_growth(check, TO_CONTROLLER, API_DESCRIBE_CONFIGS, 1, 3, &request, &response);

    if (error != KAFKA_NONE || response.results_count != 1)
        return error != KAFKA_NONE ? error : KAFKA_UNKNOWN_SERVER_ERROR;
    topic->settings = response.results;
    return KAFKA_NONE;
}

/* Only a topic that may have keyed state needs its leaders. */
static bool read_growth_logs(struct growth_check *check, struct growth_topic *topic)
{
    const struct records_client client = {check->sender, check->arena};
    enum kafka_error error = KAFKA_NONE;

    if (topic->ranges != NULL)
        return true;
    topic->ranges = ranges_of_topic(&client, topic->cluster.topics, -1);
    if (topic->ranges == NULL)
        return growth_succeeded(check, KAFKA_UNKNOWN_SERVER_ERROR, "the offsets of", topic->name);
    ranges_ask(&client, STEP_START, topic->ranges, (size_t)topic->count);
    ranges_ask(&client, STEP_KEYS, topic->ranges, (size_t)topic->count);
    for (int32_t i = 0; i < topic->count && (error = topic->ranges[i].error) == KAFKA_NONE; i++) {
        topic->has_records |= topic->ranges[i].end != topic->ranges[i].start;
        topic->has_idempotency_keys |= topic->ranges[i].listed->has_keys;
    }
    return growth_succeeded(check, error, "the offsets of", topic->name);
}

/* The settings of a topic without records do not matter, so they may be missing. */
static bool read_growth_topic(struct growth_check *check, struct growth_topic *topic)
{
    return growth_succeeded(check, read_growth_settings(check, topic), "the settings of", topic->name) &&
           (topic->settings->error_code == KAFKA_NONE ||
            (read_growth_logs(check, topic) &&
             (!topic->has_records ||
              growth_succeeded(check, topic->settings->error_code, "the settings of", topic->name))));
}

/* ---- compaction ---- */

static bool check_compaction(struct growth_check *check, struct growth_topic *topic)
{
    if (!str_list_has(described_setting(topic->settings, POLICY_SETTING), STR_LITERAL("compact")))
        return true;
    return read_growth_logs(check, topic) &&
           (!topic->has_records ||
            note_keyed_state(check,
                             "the compacted topic %.*s would keep the old values of the keys that move, even "
                             "of deleted ones; copy its records into a new topic instead",
                             STR_FORMAT(topic->name)));
}

/* A link keeps a record's partition, so the keys move in the other topic too. */
static bool check_linked_topics(struct growth_check *check, const struct growth_topic *topic)
{
    for (int32_t i = 0; i < topic->settings->configs_count; i++) {
        struct str fields[LINK_ENTRY_FIELDS];
        struct growth_topic other = {0};

        if (!link_entry_split(topic->settings->configs[i].name, topic->settings->configs[i].value, fields) ||
            !str_equal_text(fields[LINK_ENTRY_DIRECTION], "out") || str_is_null(fields[LINK_ENTRY_OTHER]) ||
            !str_starts_with(fields[LINK_ENTRY_SETTING], "penstock."))
            continue;
        other.name = fields[LINK_ENTRY_OTHER];
        if (!growth_succeeded(check, read_growth_leaders(check, &other), "the partitions of", other.name) ||
            (other.count > 1 && !(read_growth_topic(check, &other) && check_compaction(check, &other))))
            return false;
    }
    return true;
}

/* ---- idempotency keys ---- */

static bool check_idempotency_keys(struct growth_check *check, struct growth_topic *topic)
{
    if (!str_equal(described_setting(topic->settings, QUEUE_TOPIC_SETTING), topic->name))
        return true;
    return read_growth_logs(check, topic) &&
           (!topic->has_idempotency_keys ||
            note_keyed_state(check, "the queue would store a repeated job twice, because its idempotency key "
                                    "would move; send no job with such a key for five minutes"));
}

/* ---- the ids of waiting records ---- */

struct id_search {
    struct scheduled_walk walk;
    struct request_sender sender;
    struct growth_check *check;
    const struct growth_topic *topic;
    bool has_id;
};

static enum kafka_error send_for_id_search(struct request_sender *sender,
                                           const struct outgoing_request *outgoing)
{
    struct id_search *search = CONTAINER_OF(sender, struct id_search, sender);
    struct outgoing_request to_leader = *outgoing;

    to_leader.broker = range_of_partition(search->topic->cluster.topics, search->walk.partition, -1).leader;
    if (to_leader.broker < 0)
        return KAFKA_LEADER_NOT_AVAILABLE;
    arena_clear(outgoing->arena);
    return search->check->sender->send(search->check->sender, &to_leader);
}

static bool pause_id_search(struct request_sender *sender, int64_t wait_us)
{
    struct request_sender *own = CONTAINER_OF(sender, struct id_search, sender)->check->sender;

    return own->wait(own, wait_us);
}

static void note_waiting_id(struct scheduled_walk *walk, const scheduled_record *record)
{
    CONTAINER_OF(walk, struct id_search, walk)->has_id |= !str_is_null(record->id);
}

static bool check_waiting_ids(struct growth_check *check, const struct growth_topic *topic)
{
    struct id_search search = {
        .sender = {send_for_id_search, pause_id_search}, .check = check, .topic = topic};
    struct scheduled_walk *walk = &search.walk;
    int64_t began_us = clock_monotonic_us(&real_clock);
    enum kafka_error error;

    if (described_setting(topic->settings, DELAY_TOPIC_SETTING).length == 0)
        return true;
    *walk = (struct scheduled_walk){.sender = &search.sender,
                                    .arena = arena_new(ARENA_BYTES),
                                    .show = note_waiting_id,
                                    .topic = topic->name,
                                    .end_partition = topic->count,
                                    .offset = -1};
    error = walk->arena == NULL ? KAFKA_UNKNOWN_SERVER_ERROR : KAFKA_NONE;
    while (error == KAFKA_NONE && !search.has_id && walk->partition < walk->end_partition)
        error = clock_monotonic_us(&real_clock) - began_us > PATIENCE_US
                    ? KAFKA_REQUEST_TIMED_OUT
                    : scheduled_walk_read(walk, walk->count + SCHEDULED_RECORDS_MAX, PATIENCE_US);
    arena_free(walk->arena);
    if (search.has_id)
        return note_keyed_state(check,
                                "records with ids wait, and their cancellations and replacements would "
                                "miss them; wait until they are delivered");
    if (error == KAFKA_NONE && walk->is_incomplete)
        error = KAFKA_OFFSET_NOT_AVAILABLE;
    return growth_succeeded(check, error, "the waiting records of", topic->name);
}

/* ---- the order in share groups ---- */

struct unfinished_partition {
    struct str topic;
    int32_t index;
    const described_resource *group;
};

/* The lag is unknown in a partition that the group has not begun. */
static bool read_ordered_group(struct growth_check *check, int32_t coordinator,
                               const described_resource *group)
{
    struct growth_groups *groups = check->groups;
    struct describe_share_group_offsets_request_group wanted = {.group_id = group->resource_name,
                                                                .topics_count = -1};
    struct describe_share_group_offsets_request request = {.groups = &wanted, .groups_count = 1};
    struct describe_share_group_offsets_response response;
    enum kafka_error error =
        send_for_growth(check, coordinator, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, &request, &response);

    if (error == KAFKA_NONE)
        error = response.groups_count == 1 ? response.groups->error_code : KAFKA_UNKNOWN_SERVER_ERROR;
    if (error == KAFKA_GROUP_ID_NOT_FOUND || error == KAFKA_GROUP_AUTHORIZATION_FAILED)
        return true;
    if (!growth_succeeded(check, error, "the offsets of the share group", wanted.group_id))
        return false;
    for (int32_t i = 0; i < response.groups->topics_count; i++) {
        const struct describe_share_group_offsets_response_topic *read = &response.groups->topics[i];

        for (int32_t k = 0; k < read->partitions_count; k++) {
            if (read->partitions[k].lag == 0)
                continue;
            if (!ARRAY_RESERVE(groups->at, groups->capacity, groups->count + 1))
                return growth_succeeded(check, KAFKA_UNKNOWN_SERVER_ERROR, "the offsets of the share group",
                                        wanted.group_id);
            groups->at[groups->count++] =
                (struct unfinished_partition){read->topic_name, read->partitions[k].partition_index, group};
        }
    }
    return true;
}

static bool read_groups_of_broker(struct growth_check *check, const struct growth_topic *topic,
                                  int32_t broker)
{
    struct str key = STR_LITERAL(ORDER_SETTING);
    struct list_groups_response listed;
    struct describe_configs_request request = {0};
    struct describe_configs_response response = {0};
    enum kafka_error error =
        send_for_growth(check, broker, API_LIST_GROUPS, 1, 5, &(struct list_groups_request){0}, &listed);

    if (!growth_succeeded(check, error != KAFKA_NONE ? error : listed.error_code, "the groups of",
                          topic->name))
        return false;
    if (listed.groups_count == 0)
        return true;
    request.resources = arena_array(check->arena, (size_t)listed.groups_count, sizeof *request.resources);
    for (int32_t i = 0; i < listed.groups_count && request.resources != NULL; i++) {
        if (str_equal_text(listed.groups[i].group_type, "share"))
            request.resources[request.resources_count++] = (struct describe_configs_request_resource){
                GROWTH_RESOURCE_GROUP, listed.groups[i].group_id, &key, 1};
    }
    if (request.resources == NULL)
        error = KAFKA_UNKNOWN_SERVER_ERROR;
    else if (request.resources_count > 0)
        error = send_for_growth(check, TO_CONTROLLER, API_DESCRIBE_CONFIGS, 1, 3, &request, &response);
    if (!growth_succeeded(check, error, "the groups of", topic->name))
        return false;
    for (int32_t i = 0; i < response.results_count; i++) {
        const described_resource *group = &response.results[i];

        if ((group->error_code != KAFKA_NONE ||
             str_equal_text(described_setting(group, ORDER_SETTING), "key")) &&
            !read_ordered_group(check, broker, group))
            return false;
    }
    return true;
}

static int compare_unfinished(const void *a, const void *b)
{
    const struct unfinished_partition *left = a, *right = b;

    return str_compare(left->topic, right->topic);
}

void growth_groups_free(struct growth_groups *groups)
{
    arena_free(groups->arena);
    free(groups->at);
    *groups = (struct growth_groups){0};
}

static bool read_growth_groups(struct growth_check *check, const struct growth_topic *topic)
{
    struct growth_groups *groups = check->groups;
    struct arena *own = check->arena;

    growth_groups_free(groups);
    groups->arena = arena_new(ARENA_BYTES);
    if (groups->arena == NULL)
        return growth_succeeded(check, KAFKA_UNKNOWN_SERVER_ERROR, "the groups of", topic->name);
    check->arena = groups->arena;
    groups->is_read = true;
    for (int32_t i = 0; i < topic->cluster.brokers_count && groups->is_read; i++)
        groups->is_read = read_groups_of_broker(check, topic, topic->cluster.brokers[i].node_id);
    check->arena = own;
    if (groups->count > 0)
        qsort(groups->at, groups->count, sizeof *groups->at, compare_unfinished);
    return groups->is_read;
}

static bool check_ordered_groups(struct growth_check *check, struct growth_topic *topic)
{
    const struct growth_groups *groups = check->groups;
    const struct unfinished_partition wanted = {.topic = topic->name}, *it;

    if (!groups->is_read && !read_growth_groups(check, topic))
        return false;
    it = groups->count == 0 ? NULL
                            : bsearch(&wanted, groups->at, groups->count, sizeof wanted, compare_unfinished);
    if (it == NULL)
        return true;
    while (it > groups->at && str_equal(it[-1].topic, topic->name))
        it--;
    for (; it < groups->at + groups->count && str_equal(it->topic, topic->name); it++) {
        if ((uint32_t)it->index >= (uint32_t)topic->count)
            continue;
        if (!read_growth_logs(check, topic))
            return false;
        if (topic->ranges[it->index].end != topic->ranges[it->index].start)
            return growth_succeeded(check, it->group->error_code, "the settings of the share group",
                                    it->group->resource_name) &&
                   note_keyed_state(
                       check,
                       "new records could overtake older ones with their key in the share group %.*s; "
                       "let it finish its records",
                       STR_FORMAT(it->group->resource_name));
    }
    return true;
}

/* ---- the whole check ---- */

static bool check_keyed_state(struct growth_check *check, struct str name, int32_t count)
{
    struct growth_topic topic = {name};

    arena_clear(check->arena);
    if (!growth_succeeded(check, read_growth_leaders(check, &topic), "the partitions of", name))
        return false;
    if (topic.count == 0 || count <= topic.count) /* the broker refuses the request */
        return true;
    return read_growth_topic(check, &topic) && check_compaction(check, &topic) &&
           check_linked_topics(check, &topic) && check_idempotency_keys(check, &topic) &&
           check_waiting_ids(check, &topic) && check_ordered_groups(check, &topic);
}

/* The advice to use --force would be wrong if the broker refuses the partitions anyway. */
static enum kafka_error word_growth_refusal(struct growth_check *check, struct str name, int32_t count,
                                            char problem[GROWTH_PROBLEM_BYTES])
{
    struct create_partitions_request_topic topic = {.name = name, .count = count, .assignments_count = -1};
    struct create_partitions_request request = {
        .topics = &topic, .topics_count = 1, .timeout_ms = VALIDATION_MS, .validate_only = true};
    struct create_partitions_response response;

    if (send_for_growth(check, TO_CONTROLLER, API_CREATE_PARTITIONS, 1, 2, &request, &response) ==
            KAFKA_NONE &&
        response.results_count == 1 && response.results->error_code != KAFKA_NONE) {
        struct str text = response.results->error_message;

        if (text.length == 0)
            text = str_of(kafka_error_text(response.results->error_code));
        snprintf(problem, GROWTH_PROBLEM_BYTES, "%.*s", STR_FORMAT(text));
        return response.results->error_code;
    }
    snprintf(problem, GROWTH_PROBLEM_BYTES,
             "%s. To add the partitions anyway, run: penstock topics partitions %.*s %d --force",
             check->finding, STR_FORMAT(name), (int)count);
    return KAFKA_POLICY_VIOLATION;
}

enum kafka_error topic_growth_check(struct request_sender *sender, struct growth_groups *groups,
                                    struct str topic, int32_t count, char problem[GROWTH_PROBLEM_BYTES])
{
    struct growth_groups own = {0};
    struct growth_check check = {sender, arena_new(ARENA_BYTES), groups != NULL ? groups : &own};
    int64_t began_us = clock_monotonic_us(&real_clock);
    enum kafka_error error = KAFKA_NONE;

    if (check.arena == NULL) {
        snprintf(problem, GROWTH_PROBLEM_BYTES, "out of memory");
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
    while (error == KAFKA_NONE && !check_keyed_state(&check, topic, count)) {
        if (!kafka_error_is_retriable(check.error) ||
            clock_monotonic_us(&real_clock) - began_us >= PATIENCE_US || !sender->wait(sender, PAUSE_US))
            error = word_growth_refusal(&check, topic, count, problem);
        else
            check.groups->is_read = false;
    }
    growth_groups_free(&own);
    arena_free(check.arena);
    return error;
}
