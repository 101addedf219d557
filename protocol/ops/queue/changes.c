/* Each attempt reads what exists and does what is missing, so it can follow an attempt that ended anywhere.
 *
 * The states of a queue follow from its topics, and from QUEUE_GROUP_SETTING of its group:
 *
 *   absent      queue_put sets "incomplete" before it creates any topic.
 *   incomplete  queue_put creates what is missing, and then sets "ready".
 *   complete    The setting is "ready", and all topics are set up. The loss of one leads to incomplete.
 *
 * queue_delete removes the topics, the groups and last the group's settings, which leads to absent. */
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "protocol/api.h"
#include "protocol/ops/growth/growth.h"
#include "protocol/ops/queue/parts.h"
#include "protocol/ops/queue/queue.h"
#include "protocol/ops/queue/subscription.h"

#include "msg/alter_share_group_offsets.h"
#include "msg/create_partitions.h"
#include "msg/create_topics.h"
#include "msg/delete_groups.h"
#include "msg/delete_topics.h"
#include "msg/incremental_alter_configs.h"
#include "protocol/ops/part_list.h"

#include <inttypes.h>
#include <stdio.h>

#define DEFAULT_BACKOFF_MS       "1000,10000,60000,600000"
#define DEFAULT_RETENTION_MS     "1209600000" /* 14 days */
#define DEFAULT_FINISHED_MS      "86400000"
#define DELAYED_RETENTION_MS     "86400000" /* retention never removes a job that is still delayed */
#define DEAD_LETTER_HEADER_BYTES 16384
#define USUAL_DEAD_LETTER_BYTES  "1064972" /* those and Kafka's default message.max.bytes */
#define SETTINGS_MAX             48

#define CHANGE_NOT_SHOWN         "the broker does not show the change yet, or another one has replaced it; try again"

#define SUCCEEDED(client, part, results)                                                                     \
    (queue_has_results(client, results##_count, 1) &&                                                        \
     queue_succeeded(client, part, (results)->error_code, (results)->error_message))

struct queue_attempt {
    struct queue_client *client;
    struct str name;
    const struct queue_rules *rules;
    struct queue_parts parts;
    struct subscription_change subscription;
    int32_t first_new_partition; /* of all attempts */
    bool has_begun;              /* an attempt has begun to create or to delete the queue */
    bool takes_over;             /* the queue is blocked, and will move its jobs for this user instead */
    bool has_later_rules;        /* the broker knows the finished retention and queue_wide_rules */
};

/* ---- settings ---- */

struct part_change {
    const struct queue_part *part;
    bool is_check; /* the broker only validates it */
    struct incremental_alter_configs_request_alterable_config settings[SETTINGS_MAX];
    int32_t count;
    char number[24];
};

/* A null value deletes the setting. */
static void add_part_setting(struct part_change *change, struct str key, struct str value)
{
    ASSERT(change->count < SETTINGS_MAX);
    change->settings[change->count++] = (struct incremental_alter_configs_request_alterable_config){
        .name = key, .config_operation = str_is_null(value) ? 1 : 0, .value = value};
}

/* Writes nothing that is set already, because the broker moves records for the user who set it last. */
static void require_part_setting(struct part_change *change, const char *key, struct str value)
{
    if (!str_equal(queue_part_own_value(change->part, key), value))
        add_part_setting(change, str_of(key), value);
}

static void require_moving_setting(const struct queue_attempt *attempt, struct part_change *change,
                                   const char *key, struct str value)
{
    if (attempt->takes_over)
        add_part_setting(change, str_of(key), value);
    else
        require_part_setting(change, key, value);
}

/* Without a `given` value, a part that has none of its own gets `otherwise`, which may be NULL. */
static void offer_part_setting(struct part_change *change, const char *key, struct str given,
                               const char *otherwise)
{
    if (!str_is_null(given))
        add_part_setting(change, str_of(key), given);
    else if (otherwise != NULL && str_is_null(queue_part_own_value(change->part, key)))
        add_part_setting(change, str_of(key), str_of(otherwise));
}

static bool send_part_change(struct queue_client *client, struct part_change *change)
{
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = change->part->resource_type,
        .resource_name = change->part->name,
        .configs = change->settings,
        .configs_count = change->count};
    struct incremental_alter_configs_request request = {
        .resources = &resource, .resources_count = 1, .validate_only = change->is_check};
    struct incremental_alter_configs_response response;

    return change->count == 0 ||
           (queue_send(client, TO_CONTROLLER, API_INCREMENTAL_ALTER_CONFIGS, 1, &request, &response) &&
            SUCCEEDED(client, change->part, response.responses));
}

/* ---- the group ---- */

/* A broker describes a setting that is not set only if it knows it, and if the request names it. */
static bool ask_for_later_rules(struct queue_attempt *attempt)
{
    struct str key = str_of(queue_rule_group_keys[QUEUE_FINISHED_RETENTION_MS]);
    struct describe_configs_request_resource resource = {.resource_type = QUEUE_RESOURCE_GROUP,
                                                         .resource_name = attempt->name,
                                                         .configuration_keys = &key,
                                                         .configuration_keys_count = 1};
    struct describe_configs_request request = {.resources = &resource, .resources_count = 1};
    struct describe_configs_response response;

    if (!queue_send(attempt->client, TO_CONTROLLER, API_DESCRIBE_CONFIGS, 3, &request, &response) ||
        !queue_has_results(attempt->client, response.results_count, 1))
        return false;
    attempt->has_later_rules = response.results->configs_count > 0;
    return true;
}

/* A topic that exists already keeps its finished jobs for as long as before. */
static bool mark_queue_incomplete(struct queue_attempt *attempt)
{
    const char *finished_key = queue_rule_group_keys[QUEUE_FINISHED_RETENTION_MS];
    struct part_change change = {&attempt->parts.at[QUEUE_GROUP]};

    attempt->has_begun = true;
    if (!queue_has_parts(&attempt->parts) && attempt->has_later_rules) {
        require_part_setting(&change, finished_key, STR_LITERAL(DEFAULT_FINISHED_MS));
        require_part_setting(&change, QUEUE_PAUSED_SETTING, str_null());
    }
    require_part_setting(&change, QUEUE_GROUP_SETTING, STR_LITERAL("incomplete"));
    return send_part_change(attempt->client, &change);
}

static void set_wide_rule(const struct queue_attempt *attempt, struct part_change *change,
                          const struct queue_wide_rule *wide)
{
    struct str given = queue_rule_text(attempt->rules, wide->rule);
    int64_t number = queue_rule_number(attempt->rules, wide->rule);
    bool is_known = attempt->has_later_rules;
    bool fits_kafka = !is_known || (number >= wide->kafka_min && number <= wide->kafka_max);

    if (str_is_null(given))
        return;
    if (fits_kafka)
        add_part_setting(change, str_of(queue_rule_group_keys[wide->rule]), given);
    if (is_known)
        require_part_setting(change, wide->key, fits_kafka ? str_null() : given);
}

static bool set_group_rules(struct queue_attempt *attempt, bool is_check)
{
    const struct queue_rules *rules = attempt->rules;
    struct part_change change = {&attempt->parts.at[QUEUE_GROUP], is_check};
    int64_t ordered = queue_rule_number(rules, QUEUE_ORDERED);

    require_part_setting(&change, "share.auto.offset.reset", STR_LITERAL("earliest"));
    offer_part_setting(&change, "share.isolation.level", str_null(), "read_committed");
    for (const struct queue_wide_rule *wide = queue_wide_rules; wide->key != NULL; wide++)
        set_wide_rule(attempt, &change, wide);
    offer_part_setting(&change, queue_rule_group_keys[QUEUE_FINISHED_RETENTION_MS],
                       queue_rule_text(rules, QUEUE_FINISHED_RETENTION_MS), NULL);
    offer_part_setting(&change, queue_rule_group_keys[QUEUE_LOCK_MS], queue_rule_text(rules, QUEUE_LOCK_MS),
                       NULL);
    offer_part_setting(&change, queue_rule_group_keys[QUEUE_BACKOFF_MS],
                       queue_rule_text(rules, QUEUE_BACKOFF_MS), DEFAULT_BACKOFF_MS);
    if (ordered >= 0)
        add_part_setting(&change, STR_LITERAL("penstock.share.order"), str_of(ordered == 1 ? "key" : NULL));
    return send_part_change(attempt->client, &change);
}

bool queue_sets_group_setting(struct str key, struct str value)
{
    if (str_equal_text(key, "share.isolation.level"))
        return str_equal_text(value, "read_committed");
    return str_starts_with(key, "errors.deadletterqueue.") || str_starts_with(key, "penstock.queue.") ||
           str_starts_with(key, "penstock.share.max.") ||
           str_list_has(
               STR_LITERAL(
                   "share.auto.offset.reset,share.delivery.count.limit,share.partition.max.record.locks,"
                   "penstock.share.lock.ms,penstock.share.retry.backoff.ms,penstock.share.order"),
               key);
}

static bool mark_queue_ready(struct queue_attempt *attempt)
{
    struct part_change change = {&attempt->parts.at[QUEUE_GROUP]};

    require_moving_setting(attempt, &change, "errors.deadletterqueue.topic.name",
                           attempt->parts.at[QUEUE_DEAD].name);
    require_moving_setting(attempt, &change, "errors.deadletterqueue.copy.record.enable",
                           STR_LITERAL("true"));
    if (attempt->has_begun)
        add_part_setting(&change, STR_LITERAL(QUEUE_GROUP_SETTING), STR_LITERAL("ready"));
    if (send_part_change(attempt->client, &change))
        return true;
    if (attempt->client->error == KAFKA_INVALID_CONFIG) /* this broker has not heard of the topic yet */
        attempt->client->error = KAFKA_LEADER_NOT_AVAILABLE;
    return false;
}

/* Leaves the new partitions in which the group has no start offset. */
static bool list_unstarted_partitions(struct queue_attempt *attempt,
                                      struct alter_share_group_offsets_request_topic *ret)
{
    const struct describe_share_group_offsets_response_topic *offsets = attempt->parts.offsets;
    int32_t count = attempt->parts.at[QUEUE_JOBS].partitions;
    bool *has_start = arena_array(attempt->client->arena, (size_t)count, sizeof *has_start);

    ret->partitions = arena_array(attempt->client->arena, (size_t)count, sizeof *ret->partitions);
    if (has_start == NULL || ret->partitions == NULL)
        return queue_lacks_memory(attempt->client);
    for (int32_t i = 0; offsets != NULL && i < offsets->partitions_count; i++) {
        const struct describe_share_group_offsets_response_partition *found = &offsets->partitions[i];

        if (!queue_succeeded(attempt->client, &attempt->parts.at[QUEUE_GROUP], found->error_code,
                             found->error_message))
            return false;
        if (found->partition_index >= 0 && found->partition_index < count)
            has_start[found->partition_index] = found->start_offset >= 0;
    }
    for (int32_t i = attempt->first_new_partition; i < count; i++)
        if (!has_start[i])
            ret->partitions[ret->partitions_count++].partition_index = i;
    return true;
}

/* With a start offset of 0, the broker counts the jobs that retention removes before the first
 * worker comes. */
static bool pin_group_start(struct queue_attempt *attempt)
{
    struct queue_client *client = attempt->client;
    const struct queue_part *group = &attempt->parts.at[QUEUE_GROUP];
    struct alter_share_group_offsets_request_topic topic = {.topic_name = attempt->name};
    struct alter_share_group_offsets_request request = {
        .group_id = attempt->name, .topics = &topic, .topics_count = 1};
    struct alter_share_group_offsets_response response;

    if (!queue_group_read(client, &attempt->parts) || !list_unstarted_partitions(attempt, &topic))
        return false;
    if (topic.partitions_count == 0)
        return true;
    if (!queue_send(client, attempt->parts.coordinator, API_ALTER_SHARE_GROUP_OFFSETS, 0, &request,
                    &response))
        return false;
    for (int32_t i = 0; response.responses_count > 0 && i < response.responses->partitions_count; i++)
        if (!queue_succeeded(client, group, response.responses->partitions[i].error_code, str_null()))
            return false;
    /* A member may have started the partition meanwhile, at its first record. */
    return response.error_code == KAFKA_NON_EMPTY_GROUP ||
           queue_succeeded(client, group, response.error_code, response.error_message);
}

bool queue_start_new_partitions(struct queue_client *client, struct str name)
{
    struct queue_attempt attempt = {client, name};

    return queue_parts_read(client, name, &attempt.parts) && pin_group_start(&attempt);
}

/* ---- the topics ---- */

/* The largest job must still fit once it has a dead letter's headers. */
static void make_room_for_copies(const struct queue_part *jobs, struct part_change *change)
{
    int64_t job_bytes, own_bytes = 0;

    if (!str_parse_i64(queue_part_value(jobs, "max.message.bytes"), &job_bytes))
        return;
    job_bytes = min_i64(job_bytes, INT32_MAX - DEAD_LETTER_HEADER_BYTES) + DEAD_LETTER_HEADER_BYTES;
    if (str_parse_i64(queue_part_value(change->part, "max.message.bytes"), &own_bytes) &&
        own_bytes >= job_bytes)
        return;
    snprintf(change->number, sizeof change->number, "%" PRId64, job_bytes);
    add_part_setting(change, STR_LITERAL("max.message.bytes"), str_of(change->number));
}

/* A topic that exists keeps a longer retention that it has from the broker. */
static void offer_retention(struct part_change *change, struct str given, const char *usual)
{
    int64_t now_ms, usual_ms;
    bool is_longer = str_parse_i64(queue_part_value(change->part, "retention.ms"), &now_ms) &&
                     str_parse_i64(str_of(usual), &usual_ms) && (now_ms < 0 || now_ms > usual_ms);

    offer_part_setting(change, "retention.ms", given, is_longer ? NULL : usual);
}

static void list_topic_settings(const struct queue_attempt *attempt, enum queue_topic which,
                                struct part_change *change)
{
    for (const struct queue_setting *setting = queue_topic_settings; setting->key != NULL; setting++)
        offer_part_setting(change, setting->key, str_null(), setting->value);
    require_part_setting(change, QUEUE_TOPIC_SETTING, attempt->name);
    if (which == QUEUE_JOBS) {
        offer_retention(change, queue_rule_text(attempt->rules, QUEUE_RETENTION_MS), DEFAULT_RETENTION_MS);
        if (attempt->subscription.is_needed) {
            add_part_setting(change, STR_LITERAL(QUEUE_SOURCE_SETTING), attempt->subscription.source);
            if (change->part->settings != NULL || !str_is_null(attempt->subscription.filter))
                add_part_setting(change, STR_LITERAL(QUEUE_CONDITION_SETTING), attempt->subscription.filter);
        }
    } else if (which == QUEUE_DELAYED) {
        offer_part_setting(change, "retention.ms", str_null(), DELAYED_RETENTION_MS);
        if (!change->is_check) /* the target may not exist yet */
            require_moving_setting(attempt, change, DELAY_TOPIC_SETTING, attempt->name);
    } else {
        offer_part_setting(change, "retention.ms", queue_rule_text(attempt->rules, QUEUE_DEAD_RETENTION_MS),
                           "-1");
        require_part_setting(change, "errors.deadletterqueue.group.enable", STR_LITERAL("true"));
        make_room_for_copies(&attempt->parts.at[QUEUE_JOBS], change);
    }
}

bool queue_sets_topic_setting(struct str topic, struct str key, struct str value)
{
    for (const struct queue_setting *setting = queue_topic_settings; setting->key != NULL; setting++)
        if (str_equal_text(key, setting->key))
            return str_equal_text(value, setting->value);
    if (!str_is_null(part_owner_name(PART_QUEUE_DEAD, topic)) && str_equal_text(key, "max.message.bytes"))
        return str_equal_text(value, USUAL_DEAD_LETTER_BYTES);
    if (!str_is_null(part_owner_name(PART_QUEUE_DELAYED, topic)) && str_equal_text(key, "retention.ms"))
        return str_equal_text(value, DELAYED_RETENTION_MS);
    return str_list_has(STR_LITERAL(QUEUE_TOPIC_SETTING
                                    ",retention.ms,penstock.deliver.to,errors.deadletterqueue.group.enable"),
                        key);
}

static bool create_queue_topic(struct queue_client *client, const struct part_change *change,
                               int32_t partitions, int16_t replicas)
{
    struct create_topics_request_creatable_topic_config settings[SETTINGS_MAX] = {0};
    struct create_topics_request_creatable_topic topic = {.name = change->part->name,
                                                          .num_partitions = partitions,
                                                          .replication_factor = replicas,
                                                          .configs = settings,
                                                          .configs_count = change->count};
    struct create_topics_request request = {.topics = &topic,
                                            .topics_count = 1,
                                            .timeout_ms = client->timeout_ms,
                                            .validate_only = change->is_check};
    struct create_topics_response response;

    for (int32_t i = 0; i < change->count; i++) {
        settings[i].name = change->settings[i].name;
        settings[i].value = change->settings[i].value;
    }
    if (queue_send(client, TO_CONTROLLER, API_CREATE_TOPICS, 5, &request, &response) &&
        SUCCEEDED(client, change->part, response.topics))
        return true;
    if (client->error == KAFKA_TOPIC_ALREADY_EXISTS) /* the next attempt sees whose it is */
        client->error = KAFKA_LEADER_NOT_AVAILABLE;
    return false;
}

static bool grow_queue_topic(struct queue_client *client, const struct part_change *change,
                             int32_t partitions)
{
    struct create_partitions_request_topic topic = {
        .name = change->part->name, .count = partitions, .assignments_count = -1};
    struct create_partitions_request request = {.topics = &topic,
                                                .topics_count = 1,
                                                .timeout_ms = client->timeout_ms,
                                                .validate_only = change->is_check};
    struct create_partitions_response response;

    return queue_send(client, TO_CONTROLLER, API_CREATE_PARTITIONS, 2, &request, &response) &&
           SUCCEEDED(client, change->part, response.results);
}

static bool put_queue_topic(struct queue_attempt *attempt, enum queue_topic which, bool is_check)
{
    const struct queue_part *jobs = &attempt->parts.at[QUEUE_JOBS], *part = &attempt->parts.at[which];
    struct part_change change = {part, is_check};
    int32_t partitions = (int32_t)queue_rule_number(attempt->rules, QUEUE_PARTITIONS);
    int64_t replicas =
        jobs->settings != NULL ? jobs->replicas : queue_rule_number(attempt->rules, QUEUE_REPLICAS);

    if (which == QUEUE_DELAYED)
        partitions = 1; /* an id names a record only within its partition */
    else if (partitions < 0 && jobs->settings != NULL)
        partitions = jobs->partitions;
    else if (partitions < 0 && attempt->subscription.source_partitions > 0)
        partitions = attempt->subscription.source_partitions; /* with fewer, it could never grow */
    list_topic_settings(attempt, which, &change);
    if (part->settings == NULL)
        return create_queue_topic(attempt->client, &change, partitions, (int16_t)replicas);
    return (partitions <= part->partitions || grow_queue_topic(attempt->client, &change, partitions)) &&
           send_part_change(attempt->client, &change);
}

/* ---- creating and changing ---- */

/* Returns NULL, or why an existing topic cannot be this part of a queue. */
static const char *unfit_topic_fault(const struct queue_part *part, enum queue_topic which)
{
    if (which == QUEUE_DELAYED && part->partitions > 1)
        return "has more than one partition, so an id would not name one job";
    if (str_list_has(queue_part_own_value(part, "cleanup.policy"), STR_LITERAL("compact")))
        return "is compacted, which would remove jobs";
    return NULL;
}

/* A client that starts before the queue exists, or outlives it, creates its topic. Only the user can tell
 * that from an unrelated topic. */
static bool check_topics_are_free(struct queue_attempt *attempt)
{
    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++) {
        const struct queue_part *part = &attempt->parts.at[which];
        const char *fault = unfit_topic_fault(part, which);

        if (fault != NULL)
            return queue_fail(attempt->client, KAFKA_TOPIC_ALREADY_EXISTS,
                              "topic %.*s %s; change or delete it, or choose another name for the queue",
                              STR_FORMAT(part->name), fault);
        if (part->settings != NULL && !queue_owns_topic(&attempt->parts, which))
            return queue_fail(
                attempt->client, KAFKA_TOPIC_ALREADY_EXISTS,
                "topic %.*s is in use and is not part of this queue; a client may have created it. "
                "Choose another name, or, if all its records %s, first give it to the queue with: "
                "penstock configs set -t %.*s " QUEUE_TOPIC_SETTING "=%.*s",
                STR_FORMAT(part->name), which == QUEUE_DEAD ? "are dead letters" : "should run as jobs",
                STR_FORMAT(part->name), STR_FORMAT(attempt->name));
    }
    return true;
}

/* A queue that a release of 0.x has deleted can have left its settings behind. */
static bool has_settings_of_plain_group(const struct queue_part *group)
{
    for (int32_t i = 0; i < group->settings->configs_count; i++) {
        const struct describe_configs_response_resource_result *config = &group->settings->configs[i];

        if (queue_setting_is_own(config) && !str_starts_with(config->name, "penstock.queue."))
            return true;
    }
    return false;
}

static bool check_group_is_free(struct queue_attempt *attempt)
{
    struct queue_parts *parts = &attempt->parts;

    if (!queue_group_read(attempt->client, parts))
        return false;
    if (parts->is_consumer_group ||
        (!str_is_null(parts->other_topic) && !queue_owns_topic(parts, QUEUE_JOBS)) ||
        (!queue_has_parts(parts) && has_settings_of_plain_group(&parts->at[QUEUE_GROUP])))
        return queue_fail(
            attempt->client, KAFKA_TOPIC_ALREADY_EXISTS,
            "group %.*s is in use and is not part of this queue; choose another name for the queue",
            STR_FORMAT(attempt->name));
    return true;
}

static bool check_queue_size(struct queue_attempt *attempt)
{
    const struct queue_part *jobs = &attempt->parts.at[QUEUE_JOBS];
    int64_t partitions = queue_rule_number(attempt->rules, QUEUE_PARTITIONS);
    int64_t replicas = queue_rule_number(attempt->rules, QUEUE_REPLICAS);

    if (partitions > 0 && partitions < jobs->partitions)
        return queue_fail(attempt->client, KAFKA_INVALID_PARTITIONS,
                          "the queue has %d partitions, and cannot get fewer", jobs->partitions);
    if (replicas > 0 && jobs->settings != NULL && replicas != jobs->replicas)
        return queue_fail(attempt->client, KAFKA_INVALID_REPLICATION_FACTOR,
                          "the queue has %d replicas; to change that, see penstock partitions --help",
                          jobs->replicas);
    return true;
}

static bool check_queue_growth(struct queue_attempt *attempt)
{
    int32_t partitions = (int32_t)queue_rule_number(attempt->rules, QUEUE_PARTITIONS);
    const struct queue_part *jobs = &attempt->parts.at[QUEUE_JOBS];
    char problem[GROWTH_PROBLEM_BYTES];
    enum kafka_error error =
        jobs->settings == NULL || partitions <= jobs->partitions
            ? KAFKA_NONE
            : topic_growth_check(attempt->client->sender, NULL, jobs->name, partitions, problem);

    return error == KAFKA_NONE || queue_succeeded(attempt->client, jobs, error, str_of(problem));
}

static bool attempt_queue_check(struct queue_attempt *attempt)
{
    if (!queue_parts_read(attempt->client, attempt->name, &attempt->parts) ||
        !check_topics_are_free(attempt) || !check_queue_size(attempt) ||
        !subscription_plan(attempt->client, &attempt->parts, attempt->rules, &attempt->subscription) ||
        !ask_for_later_rules(attempt) || !set_group_rules(attempt, true))
        return false;
    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++)
        if (!put_queue_topic(attempt, which, true))
            return false;
    return (queue_is_complete(&attempt->parts) || check_group_is_free(attempt)) &&
           check_queue_growth(attempt);
}

static bool shows_jobs_topic(const struct queue_attempt *attempt)
{
    return queue_owns_topic(&attempt->parts, QUEUE_JOBS) &&
           attempt->parts.at[QUEUE_JOBS].partitions >= queue_rule_number(attempt->rules, QUEUE_PARTITIONS);
}

static bool shows_whole_queue(const struct queue_attempt *attempt)
{
    struct queue_rules shown;

    queue_parts_rules(&attempt->parts, &shown);
    for (enum queue_rule rule = QUEUE_MAX_ATTEMPTS; rule < QUEUE_RULE_COUNT; rule++)
        if (attempt->rules->values[rule][0] != '\0' &&
            strcmp(attempt->rules->values[rule], shown.values[rule]) != 0)
            return false;
    return queue_is_complete(&attempt->parts) && subscription_is_shown(attempt->rules, &shown);
}

static bool shows_no_queue(const struct queue_attempt *attempt)
{
    return !queue_has_parts(&attempt->parts);
}

/* In a cluster, a broker hears of a change a moment after the controller has confirmed it. */
static bool await_queue_parts(struct queue_attempt *attempt,
                              bool (*is_shown)(const struct queue_attempt *attempt))
{
    for (struct queue_retries retries = {0};
         queue_parts_read(attempt->client, attempt->name, &attempt->parts);) {
        if (is_shown(attempt))
            return true;
        if (!queue_wait_for_retry(attempt->client, &retries))
            return queue_fail(attempt->client, KAFKA_REQUEST_TIMED_OUT, CHANGE_NOT_SHOWN);
    }
    return false;
}

static bool attempt_queue_put(struct queue_attempt *attempt)
{
    const struct queue_part *jobs = &attempt->parts.at[QUEUE_JOBS];

    if (!attempt_queue_check(attempt) ||
        !queue_find_blocked(attempt->client, attempt->name, &attempt->takes_over))
        return false;
    if (!queue_is_complete(&attempt->parts))
        attempt->first_new_partition = 0;
    else if (jobs->partitions < attempt->first_new_partition)
        attempt->first_new_partition = jobs->partitions;
    if (!queue_is_complete(&attempt->parts) && !mark_queue_incomplete(attempt))
        return false;
    /* The topic grows before the rules change, because an ordered queue cannot grow. */
    return put_queue_topic(attempt, QUEUE_JOBS, false) && set_group_rules(attempt, false) &&
           await_queue_parts(attempt, shows_jobs_topic) && check_topics_are_free(attempt) &&
           put_queue_topic(attempt, QUEUE_DEAD, false) && put_queue_topic(attempt, QUEUE_DELAYED, false) &&
           (attempt->first_new_partition >= jobs->partitions || pin_group_start(attempt)) &&
           mark_queue_ready(attempt) && await_queue_parts(attempt, shows_whole_queue);
}

/* A request without a response has used up its own timeout already, and a disk does not recover so soon. */
static bool repeat_queue_attempt(struct queue_attempt *attempt, bool (*run)(struct queue_attempt *attempt))
{
    for (struct queue_retries retries = {0}; !run(attempt);) {
        enum kafka_error error = attempt->client->error;

        if (!kafka_error_is_retriable(error) || error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
            error == KAFKA_KAFKA_STORAGE_ERROR || error == KAFKA_NETWORK_EXCEPTION ||
            error == KAFKA_REQUEST_TIMED_OUT || !queue_wait_for_retry(attempt->client, &retries))
            return false;
    }
    return true;
}

bool queue_check(struct queue_client *client, struct str name, const struct queue_rules *rules)
{
    return repeat_queue_attempt(&(struct queue_attempt){client, name, rules}, attempt_queue_check);
}

bool queue_put(struct queue_client *client, struct str name, const struct queue_rules *rules,
               bool *ret_is_new)
{
    struct queue_attempt attempt = {client, name, rules, .first_new_partition = INT32_MAX};
    bool is_done = repeat_queue_attempt(&attempt, attempt_queue_put);

    *ret_is_new = attempt.has_begun;
    return is_done;
}

/* ---- pausing ---- */

bool queue_set_paused(struct queue_client *client, struct str name, bool is_paused)
{
    struct queue_part group = {name, QUEUE_RESOURCE_GROUP};
    struct part_change change = {&group};

    add_part_setting(&change, STR_LITERAL(QUEUE_PAUSED_SETTING), str_of(is_paused ? "true" : NULL));
    if (!queue_part_read_settings(client, &group) || !send_part_change(client, &change))
        return false;
    for (struct queue_retries retries = {0}; queue_part_read_settings(client, &group);) {
        if (queue_group_is_paused(&group) == is_paused)
            return true;
        if (!queue_wait_for_retry(client, &retries))
            return queue_fail(client, KAFKA_REQUEST_TIMED_OUT, CHANGE_NOT_SHOWN);
    }
    return false;
}

/* ---- deleting ---- */

/* By their ids, so that no newer topic of such a name is hit. The broker deletes the other topics of a queue
 * only together with that of the jobs. */
static bool delete_queue_topics(struct queue_client *client, const struct queue_parts *parts)
{
    struct delete_topics_request_delete_topic_state topics[QUEUE_TOPIC_COUNT];
    struct delete_topics_request request = {.topics = topics, .timeout_ms = client->timeout_ms};
    struct delete_topics_response response;

    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++)
        if (queue_owns_topic(parts, which))
            topics[request.topics_count++] =
                (struct delete_topics_request_delete_topic_state){.topic_id = parts->at[which].id};
    if (request.topics_count == 0)
        return true;
    if (!queue_send(client, TO_CONTROLLER, API_DELETE_TOPICS, 6, &request, &response) ||
        !queue_has_results(client, response.responses_count, request.topics_count))
        return false;
    for (int32_t i = 0; i < response.responses_count; i++) { /* in any order */
        const struct delete_topics_response_deletable_topic_result *result = &response.responses[i];
        const struct queue_part topic = {str_is_null(result->name) ? parts->name : result->name,
                                         QUEUE_RESOURCE_TOPIC};

        if (!queue_succeeded(client, &topic, result->error_code, result->error_message))
            return false;
    }
    return true;
}

/* A group that still has workers stays, without offsets and settings. A new queue can use it. */
static bool delete_queue_group(struct queue_client *client, struct str name)
{
    const struct queue_part group = {name, QUEUE_RESOURCE_GROUP};
    struct delete_groups_request request = {.groups_names = &name, .groups_names_count = 1};
    struct delete_groups_response response;
    int32_t coordinator;

    if (!queue_find_coordinator(client, &group, &coordinator) ||
        !queue_send(client, coordinator, API_DELETE_GROUPS, 2, &request, &response) ||
        !queue_has_results(client, response.results_count, 1))
        return false;
    if (str_items(response.results->refusal).length > 0) /* the redrives' group stays without an error */
        response.results->error_code = KAFKA_POLICY_VIOLATION;
    return response.results->error_code == KAFKA_GROUP_ID_NOT_FOUND ||
           response.results->error_code == KAFKA_NON_EMPTY_GROUP ||
           queue_succeeded(client, &group, response.results->error_code, str_null());
}

/* A topic that the queue does not own stays, and so does the progress in it. */
static bool owns_queue_group(const struct queue_parts *parts, const struct part_row *group)
{
    if (group->type == PART_IS_SHARE_GROUP)
        return !parts->is_consumer_group;
    return parts->at[group->topic].settings == NULL ||
           queue_owns_topic(parts, (enum queue_topic)group->topic);
}

/* A consumer group has lost its offsets with its topic, so it expires if the user may not delete it. */
static bool delete_queue_groups(struct queue_client *client, const struct queue_parts *parts)
{
    char room[PART_NAME_BYTES];

    FOR_EACH_PART (part, OWNER_QUEUE) {
        if (part->type == PART_IS_TOPIC || !owns_queue_group(parts, part) ||
            delete_queue_group(client, part_name_in(part->id, parts->name, room, sizeof room)))
            continue;
        if (part->type == PART_IS_SHARE_GROUP || client->error != KAFKA_GROUP_AUTHORIZATION_FAILED)
            return false;
    }
    return true;
}

static bool clear_group_settings(struct queue_attempt *attempt, bool is_check)
{
    const struct queue_part *group = &attempt->parts.at[QUEUE_GROUP];
    struct part_change change = {group, is_check};

    for (int32_t i = 0; i < group->settings->configs_count && change.count < SETTINGS_MAX; i++) {
        struct str key = group->settings->configs[i].name;

        if (!str_starts_with(key, "consumer.") && !str_starts_with(key, "streams."))
            add_part_setting(&change, key, str_null());
    }
    return send_part_change(attempt->client, &change);
}

static bool attempt_deletion_check(struct queue_attempt *attempt)
{
    struct queue_client *client = attempt->client;
    struct queue_parts *parts = &attempt->parts;

    if (!queue_parts_read(client, attempt->name, parts))
        return false;
    if (!queue_has_parts(parts))
        return queue_is_missing(client, attempt->name);
    if (!queue_group_read(client, parts))
        return false;
    if (parts->offsets != NULL && parts->at[QUEUE_JOBS].settings != NULL &&
        !queue_owns_topic(parts, QUEUE_JOBS))
        parts->other_topic = parts->name;
    if (!str_is_null(parts->other_topic))
        return queue_fail(
            client, KAFKA_NON_EMPTY_GROUP,
            "the queue's group also reads topic %.*s; end that with penstock groups delete-offsets first",
            STR_FORMAT(parts->other_topic));
    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++)
        if (queue_owns_topic(parts, which) && !parts->at[which].may_delete)
            return queue_succeeded(client, &parts->at[which], KAFKA_TOPIC_AUTHORIZATION_FAILED, str_null());
    return clear_group_settings(attempt, true);
}

static bool attempt_queue_deletion(struct queue_attempt *attempt)
{
    struct queue_client *client = attempt->client;
    const struct queue_parts *parts = &attempt->parts;

    if (!attempt_deletion_check(attempt))
        return attempt->has_begun && client->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    attempt->has_begun = true;
    if (!delete_queue_topics(client, parts))
        return false;
    if (delete_queue_groups(client, parts) && clear_group_settings(attempt, false))
        return await_queue_parts(attempt, shows_no_queue);
    if (client->error == KAFKA_POLICY_VIOLATION) /* a broker has not heard yet that the topics are gone */
        client->error = KAFKA_LEADER_NOT_AVAILABLE;
    return false;
}

bool queue_delete(struct queue_client *client, struct str name)
{
    return repeat_queue_attempt(&(struct queue_attempt){client, name}, attempt_queue_deletion);
}

bool queue_check_deletion(struct queue_client *client, struct str name)
{
    return repeat_queue_attempt(&(struct queue_attempt){client, name}, attempt_deletion_check);
}
