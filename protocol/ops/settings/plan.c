#include "protocol/ops/settings/plan.h"

#include "common/buf.h"
#include "common/text/disk_limit.h"
#include "protocol/api.h"
#include "protocol/error_texts.h"
#include "protocol/health_report.h"
#include "protocol/ops/settings/plan_internal.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define SURVEYED_PER_REQUEST 500
#define PLAN_TEXT_BYTES      4096

const struct keep_rule_name keep_rule_names[RULE_COUNT] = {
    [RULE_AGE] = {"retention.ms", "log.retention.ms"},
    [RULE_SIZE] = {"retention.bytes", "log.retention.bytes"},
    [RULE_POLICY] = {"cleanup.policy", "log.cleanup.policy"},
    [RULE_TOMBSTONES] = {"delete.retention.ms", "log.cleaner.delete.retention.ms"},
    [RULE_LAG] = {"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms"},
    [RULE_TTL] = {"penstock.ttl.ms", ""},
    [RULE_TIERING] = {"remote.storage.enable", ""},
    [RULE_DEAD_LETTERS] = {"errors.deadletterqueue.group.enable", ""},
};

/* ---- values ---- */

const described_setting *described_setting_find(const struct describe_configs_response_result *settings,
                                                struct str name)
{
    for (int32_t i = 0; settings != NULL && i < settings->configs_count; i++)
        if (str_equal(settings->configs[i].name, name))
            return &settings->configs[i];
    return NULL;
}

struct setting_value setting_value_below(struct arena *arena, const described_setting *setting, int8_t source)
{
    for (int32_t i = 0; setting != NULL && i < setting->synonyms_count; i++) {
        const struct describe_configs_response_synonym *next = &setting->synonyms[i];
        int64_t factor = str_ends_with(next->name, ".hours")     ? 3600000
                         : str_ends_with(next->name, ".minutes") ? 60000
                                                                 : 1,
                number;

        if (next->source <= source)
            continue;
        if (i == 0 && !str_is_null(setting->value)) /* it has its normal form */
            return (struct setting_value){setting->value, next->source};
        if (factor > 1 && str_ends_with(setting->name, ".ms") && str_parse_i64(next->value, &number) &&
            number >= 0 && number <= INT32_MAX)
            return (struct setting_value){str_of(arena_printf(arena, "%" PRId64, number * factor)),
                                          next->source};
        return (struct setting_value){next->value, next->source};
    }
    return setting != NULL && setting->config_source > source
               ? (struct setting_value){setting->value, setting->config_source}
               : (struct setting_value){str_null(), FROM_DEFAULT};
}

const setting_change *survey_change_of(const struct settings_plan *plan, struct str name)
{
    for (int32_t i = 0; i < plan->change_count; i++)
        if (str_equal(plan->changes[i].name, name))
            return &plan->changes[i];
    return NULL;
}

static struct str list_after_change(struct arena *arena, struct str list, const setting_change *change)
{
    bool appends = change->config_operation == SETTING_APPEND;
    struct str item, rest = str_items(list), added = appends ? str_items(change->value) : str_null();
    struct buf text;

    buf_init(&text, PLAN_TEXT_BYTES);
    while (str_next_item(&rest, &item))
        if (appends || !str_list_has(change->value, item))
            buf_printf(&text, "%s%.*s", text.length > 0 ? "," : "", STR_FORMAT(item));
    while (str_next_item(&added, &item))
        if (!str_list_has(list, item))
            buf_printf(&text, "%s%.*s", text.length > 0 ? "," : "", STR_FORMAT(item));
    list = text.status == PST_OK ? str_of(arena_str_dup(arena, buf_view(&text))) : str_null();
    buf_free(&text);
    return list;
}

/* `below` applies without the value that the plan changes. `change` may be NULL. */
static struct setting_value value_after_change(const struct survey *survey, const setting_change *change,
                                               struct setting_value now, struct setting_value below)
{
    if (change == NULL || now.source < survey->level)
        return now;
    if (change->config_operation == SETTING_DELETE)
        return below;
    return (struct setting_value){change->config_operation == SETTING_SET
                                      ? change->value
                                      : list_after_change(survey->plan->client.arena, now.text, change),
                                  survey->level};
}

/* A broker on which an option is not set keeps the value of another broker that deletes less. Its built-in
 * default then follows as a second synonym. Returns that one, or a null text. */
static struct setting_value default_below_kept(struct arena *arena, const described_setting *option)
{
    if (option == NULL || option->synonyms_count != 2 || option->synonyms->source != FROM_DEFAULT)
        return (struct setting_value){str_null(), FROM_DEFAULT};
    return setting_value_below(
        arena,
        &(described_setting){
            .name = option->name, .value = str_null(), .synonyms = option->synonyms + 1, .synonyms_count = 1},
        0);
}

/* Returns what another broker has after a change of the named one. A third broker may make it keep more. */
static struct setting_value follower_value(const struct survey *survey, const described_setting *option,
                                           struct str name)
{
    struct arena *arena = survey->plan->client.arena;
    struct setting_value now = setting_value_below(arena, option, 0),
                         built_in = default_below_kept(arena, option);
    struct str before = survey_option(survey, &survey->named, name, false).text,
               after = survey_option(survey, &survey->named, name, true).text;
    int64_t limit, usual;

    if (str_is_null(built_in.text) || str_equal(before, after))
        return now;
    if (!str_parse_i64(built_in.text, &usual)) /* the policy */
        return str_list_has(after, STR_LITERAL("delete")) && !str_list_has(before, STR_LITERAL("delete"))
                   ? built_in
                   : now;
    if (!str_equal(before, now.text) || !str_parse_i64(after, &limit))
        return now;
    return limit < 0 || limit > usual ? (struct setting_value){after, FROM_DEFAULT} : built_in;
}

struct setting_value survey_option(const struct survey *survey, const struct surveyed_broker *broker,
                                   struct str name, bool is_after)
{
    const described_setting *option = described_setting_find(broker->settings, name);
    struct arena *arena = survey->plan->client.arena;

    if (is_after && survey->level == FROM_BROKER && broker->id != survey->named.id)
        return follower_value(survey, option, name);
    return value_after_change(
        survey, is_after && survey->level != FROM_TOPIC ? survey_change_of(survey->plan, name) : NULL,
        setting_value_below(arena, option, 0), setting_value_below(arena, option, survey->level));
}

/* If the user may not describe the brokers, the defaults of the broker that has described the topic count. */
struct setting_value survey_setting(const struct survey *survey, const struct surveyed_broker *broker,
                                    const struct surveyed_topic *topic, struct keep_rule_name name,
                                    bool is_after)
{
    const described_setting *own = described_setting_find(topic->settings, str_of(name.setting));
    struct setting_value inherited = survey_option(survey, broker, str_of(name.option), is_after);

    if (str_is_null(inherited.text) &&
        str_is_null(survey_option(survey, broker, str_of(name.option), false).text))
        inherited = setting_value_below(survey->plan->client.arena, own, FROM_TOPIC);
    return value_after_change(
        survey,
        is_after && survey->level == FROM_TOPIC ? survey_change_of(survey->plan, str_of(name.setting)) : NULL,
        own != NULL && own->config_source == FROM_TOPIC ? (struct setting_value){own->value, FROM_TOPIC}
                                                        : inherited,
        inherited);
}

struct plan_warning *survey_warn(struct survey *survey, struct str subject, int64_t amount,
                                 const char *format, ...)
{
    struct plan_warning *warning = arena_alloc_zero(survey->plan->client.arena, sizeof *warning);
    char text[PLAN_TEXT_BYTES];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    survey->digest = plan_digest_add(plan_digest_add(survey->digest, str_of(format), 0), subject, amount);
    if (warning == NULL ||
        (warning->text = arena_str_dup(survey->plan->client.arena, str_of(text))) == NULL) {
        survey->plan->error = KAFKA_UNKNOWN_SERVER_ERROR;
        return &survey->spare;
    }
    *survey->last_warning = warning;
    survey->last_warning = &warning->next;
    return warning;
}

/* ---- asking the cluster ---- */

/* Asks for the settings that the plan changes, and for those that decide which records stay. Returns the
 * `count` results, or NULL. */
static const struct describe_configs_response_result *
describe_surveyed(const struct survey *survey, int32_t broker,
                  struct describe_configs_request_resource *resources, int32_t count)
{
    const struct settings_plan *plan = survey->plan;
    struct str *keys =
        arena_array(plan->client.arena, (size_t)plan->change_count + RULE_COUNT + 2, sizeof *keys);
    struct describe_configs_request request = {.resources = resources,
                                               .resources_count = count,
                                               .include_synonyms = broker >= 0 || survey->level == FROM_TOPIC,
                                               .wants_fallbacks = true};
    struct describe_configs_response response = {0};
    int32_t key_count = 0;

    if (keys == NULL)
        return NULL;
    keys[key_count++] = STR_LITERAL(DISK_LIMIT_KEY);
    keys[key_count++] = STR_LITERAL(CLEANUP_PAUSED_KEY);
    for (int i = 0; i < RULE_COUNT; i++)
        keys[key_count++] = str_of(broker >= 0 ? keep_rule_names[i].option : keep_rule_names[i].setting);
    for (int32_t i = 0; i < plan->change_count; i++)
        keys[key_count++] = plan->changes[i].name;
    for (int32_t i = 0; i < count; i++) {
        resources[i].resource_type = broker >= 0 ? SETTINGS_OF_BROKER : SETTINGS_OF_TOPIC;
        resources[i].configuration_keys = keys;
        resources[i].configuration_keys_count = key_count;
    }
    return plan->client.sender->send(plan->client.sender,
                                     &(struct outgoing_request){broker, API_DESCRIBE_CONFIGS, 4, &request,
                                                                &response, plan->client.arena, 1}) ==
                       KAFKA_NONE &&
                   response.results_count == count
               ? response.results
               : NULL;
}

static void describe_surveyed_topics(struct survey *survey)
{
    for (size_t first = 0, count; first < survey->topic_count; first += count) {
        struct describe_configs_request_resource resources[SURVEYED_PER_REQUEST];
        struct surveyed_topic *topics = survey->topics + first;
        const struct describe_configs_response_result *results;

        for (count = 0; count < SURVEYED_PER_REQUEST && first + count < survey->topic_count; count++)
            resources[count] =
                (struct describe_configs_request_resource){.resource_name = topics[count].layout->name};
        results = describe_surveyed(survey, TO_ANY_BROKER, resources, (int32_t)count);
        for (size_t i = 0; results != NULL && i < count; i++)
            if (results[i].error_code == KAFKA_NONE &&
                str_equal(results[i].resource_name, topics[i].layout->name))
                topics[i].settings = &results[i];
    }
}

/* Keeps the brokers sorted by their ids. Only a running broker can show that it follows the named one. */
static bool add_surveyed_broker(struct survey *survey, int32_t id, bool is_stopped)
{
    struct surveyed_broker *all;
    size_t at = 0;

    while (at < survey->broker_count && survey->brokers[at].id < id)
        at++;
    if ((at < survey->broker_count && survey->brokers[at].id == id) ||
        (survey->level == FROM_BROKER && id != survey->named.id &&
         (is_stopped || !settings_may_delete(survey->plan))))
        return true;
    all = arena_array(survey->plan->client.arena, survey->broker_count + 1, sizeof *all);
    for (size_t i = 0; all != NULL && i < survey->broker_count; i++)
        all[i + (i >= at)] = survey->brokers[i];
    if (all == NULL)
        return false;
    all[at] = (struct surveyed_broker){.id = id, .is_stopped = is_stopped};
    survey->brokers = all;
    survey->broker_count++;
    return true;
}

/* Metadata lists only the brokers that run. The others show among the replicas. */
static bool add_surveyed_topic(struct survey *survey, const struct metadata_response_topic *topic,
                               bool is_promoted)
{
    int64_t *bytes = arena_array(survey->plan->client.arena, (size_t)topic->partitions_count, sizeof *bytes);
    bool fits = bytes != NULL;

    survey->topics[survey->topic_count++] = (struct surveyed_topic){topic, NULL, bytes, is_promoted};
    for (int32_t i = 0; i < topic->partitions_count; i++)
        for (int32_t k = 0; k < topic->partitions[i].replica_nodes_count; k++)
            fits = fits && add_surveyed_broker(survey, topic->partitions[i].replica_nodes[k], true);
    return fits;
}

static enum kafka_error find_surveyed(struct survey *survey, bool has_topics, const struct str *copies,
                                      size_t copy_count)
{
    const struct settings_plan *plan = survey->plan;
    struct metadata_response found = {0};
    enum kafka_error error =
        topics_look_up(&plan->client, survey->level == FROM_TOPIC ? plan->name : str_null(), &found);
    bool fits;

    if (error != KAFKA_NONE && error != KAFKA_TOPIC_AUTHORIZATION_FAILED) /* a change needs no DESCRIBE */
        return error;
    survey->topics = arena_array(plan->client.arena, (size_t)found.topics_count, sizeof *survey->topics);
    fits = survey->topics != NULL;
    for (int32_t i = 0; i < found.brokers_count; i++)
        fits = fits && add_surveyed_broker(survey, found.brokers[i].node_id, false);
    for (int32_t i = 0; fits && has_topics && i < found.topics_count; i++) {
        bool is_promoted = false;

        for (size_t k = 0; k < copy_count; k++)
            is_promoted |= str_equal(copies[k], found.topics[i].name);
        if (copies != NULL ? is_promoted : survey->level == FROM_TOPIC || !found.topics[i].is_internal)
            fits = add_surveyed_topic(survey, &found.topics[i], is_promoted);
    }
    if (survey->level == FROM_TOPIC && found.topics_count != 1)
        return error;
    if (survey->level == FROM_TOPIC)
        survey->digest = plan_digest_add(0, str_of_bytes(&found.topics->topic_id, sizeof(struct uuid)), 0);
    return fits ? KAFKA_NONE : KAFKA_UNKNOWN_SERVER_ERROR;
}

static void describe_surveyed_broker(struct survey *survey, struct surveyed_broker *broker)
{
    char name[16];

    snprintf(name, sizeof name, "%" PRId32, broker->id);
    broker->settings = describe_surveyed(
        survey, broker->id, &(struct describe_configs_request_resource){.resource_name = str_of(name)}, 1);
    if (broker->settings != NULL && broker->settings->error_code != KAFKA_NONE)
        broker->settings = NULL;
}

/* Leaves out the brokers that a change of the named one does not affect. */
static void keep_affected_brokers(struct survey *survey)
{
    size_t count = 0;

    for (size_t i = 0; i < survey->broker_count; i++)
        if (survey->brokers[i].id == survey->named.id)
            survey->named = survey->brokers[i];
    for (size_t i = 0; i < survey->broker_count; i++) {
        const struct surveyed_broker *broker = &survey->brokers[i];
        bool is_affected = broker->id == survey->named.id;

        for (int32_t k = 0; k < survey->plan->change_count; k++)
            is_affected |=
                !str_equal(survey_option(survey, broker, survey->plan->changes[k].name, false).text,
                           survey_option(survey, broker, survey->plan->changes[k].name, true).text);
        if (is_affected)
            survey->brokers[count++] = *broker;
    }
    survey->broker_count = count;
}

/* ---- the plan ---- */

static struct setting_value surveyed_value(const struct survey *survey, const struct surveyed_broker *broker,
                                           const setting_change *change, bool is_after)
{
    struct keep_rule_name name = {arena_str_dup(survey->plan->client.arena, change->name), ""};

    if (survey->level != FROM_TOPIC)
        return survey_option(survey, broker, change->name, is_after);
    for (int i = 0; i < RULE_COUNT; i++)
        if (str_equal_text(change->name, keep_rule_names[i].setting))
            name = keep_rule_names[i];
    return survey_setting(survey, broker, survey->topics, name, is_after);
}

/* Adds the values of one change in front of the others. */
static void plan_values_of(struct survey *survey, const setting_change *change)
{
    struct settings_plan *plan = survey->plan;
    bool changes_nothing = change->config_operation == SETTING_DELETE, is_known = false;

    for (size_t i = survey->broker_count; i > 0; i--) {
        const struct surveyed_broker *broker = &survey->brokers[i - 1];
        const described_setting *found = described_setting_find(
            survey->level == FROM_TOPIC ? survey->topics->settings : broker->settings, change->name);
        struct planned_value *value = arena_alloc(plan->client.arena, sizeof *value);

        if (value == NULL || broker->is_stopped ||
            (found == NULL && survey->level != FROM_TOPIC && broker->settings == NULL))
            continue;
        *value = (struct planned_value){change, broker->id, surveyed_value(survey, broker, change, false),
                                        surveyed_value(survey, broker, change, true), plan->values};
        if (found == NULL || found->is_sensitive) /* an unknown setting may be a secret too */
            value->after.text = str_null();
        plan->values = value;
        survey->digest = plan_digest_add(survey->digest, value->before.text, 1 << value->before.source);
        survey->digest = plan_digest_add(survey->digest, value->after.text, 1 << value->after.source);
        is_known |= found != NULL;
        changes_nothing &= value->before.source > survey->level;
        if (value->before.source < survey->level)
            survey_warn(survey, change->name, 0,
                        "broker %" PRId32
                        " keeps its own value of %.*s; to let it follow, run: penstock configs "
                        "delete -n %" PRId32 " %.*s",
                        broker->id, STR_FORMAT(change->name), broker->id, STR_FORMAT(change->name));
    }
    if (is_known && changes_nothing)
        survey_warn(survey, change->name, 0, "%.*s is not set for %s, so it stays as it is",
                    STR_FORMAT(change->name),
                    survey->level == FROM_TOPIC    ? "this topic"
                    : survey->level == FROM_BROKER ? "this broker"
                                                   : "the whole cluster");
}

bool settings_may_delete(const struct settings_plan *plan)
{
    bool is_of_brokers = plan->resource_type == SETTINGS_OF_BROKER;

    for (int i = 0; i < RULE_COUNT && (is_of_brokers || plan->resource_type == SETTINGS_OF_TOPIC); i++)
        if (survey_change_of(
                plan, str_of(is_of_brokers ? keep_rule_names[i].option : keep_rule_names[i].setting)) != NULL)
            return true;
    return is_of_brokers && (survey_change_of(plan, STR_LITERAL(DISK_LIMIT_KEY)) != NULL ||
                             survey_change_of(plan, STR_LITERAL(CLEANUP_PAUSED_KEY)) != NULL);
}

static void survey_cluster(struct settings_plan *plan, const struct str *copies, size_t copy_count)
{
    struct survey survey = {.plan = plan,
                            .level = plan->resource_type == SETTINGS_OF_TOPIC ? FROM_TOPIC
                                     : plan->name.length > 0                  ? FROM_BROKER
                                                                              : FROM_CLUSTER,
                            .last_warning = &plan->warnings};
    bool may_delete = copies != NULL || settings_may_delete(plan);
    enum kafka_error error;
    int64_t named;

    survey.named.id = survey.level == FROM_BROKER && str_parse_i64(plan->name, &named) ? (int32_t)named : -1;
    error = find_surveyed(&survey, may_delete || survey.level == FROM_TOPIC, copies, copy_count);
    if (error != KAFKA_NONE) {
        plan->error = plan->error != KAFKA_NONE ? plan->error : error;
        return;
    }
    describe_surveyed_topics(&survey);
    for (size_t i = 0; i < survey.broker_count; i++)
        if (!survey.brokers[i].is_stopped && (may_delete || survey.level != FROM_TOPIC))
            describe_surveyed_broker(&survey, &survey.brokers[i]);
    if (survey.level == FROM_BROKER)
        keep_affected_brokers(&survey);
    for (size_t i = 0; may_delete && i < survey.broker_count; i++)
        if (!survey.brokers[i].is_stopped)
            survey_disks(&survey, &survey.brokers[i]);
    if (may_delete)
        survey_losses(&survey);
    for (int32_t i = plan->change_count; i > 0; i--)
        plan_values_of(&survey, &plan->changes[i - 1]);
    snprintf(plan->digest, sizeof plan->digest, "%08" PRIx32, survey.digest);
}

bool settings_plan_make(struct settings_plan *plan)
{
    if (settings_send(plan, true) || plan->error == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
        plan->error == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        survey_cluster(plan, NULL, 0);
    return plan->error == KAFKA_NONE;
}

void settings_plan_promotion(struct settings_plan *plan, const struct str *copies, size_t count)
{
    survey_cluster(plan, copies, count);
}

bool settings_send(struct settings_plan *plan, bool validates_only)
{
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = plan->resource_type,
        .resource_name = plan->name,
        .configs = plan->changes,
        .configs_count = plan->change_count};
    struct incremental_alter_configs_request request = {
        .resources = &resource, .resources_count = 1, .validate_only = validates_only};
    struct incremental_alter_configs_response response = {0};
    int64_t broker = TO_CONTROLLER;

    if (plan->resource_type == SETTINGS_OF_BROKER && plan->name.length > 0)
        (void)str_parse_i64(plan->name, &broker);
    plan->error = plan->change_sender->send(
        plan->change_sender, &(struct outgoing_request){(int32_t)broker, API_INCREMENTAL_ALTER_CONFIGS, 1,
                                                        &request, &response, plan->client.arena});
    if (plan->error == KAFKA_NONE)
        plan->error =
            response.responses_count == 1 ? response.responses->error_code : KAFKA_UNKNOWN_SERVER_ERROR;
    plan->refusal = response.responses_count == 1 ? str_items(response.responses->error_message) : str_null();
    if (str_ends_with(plan->refusal, NOT_AN_INT_TEXT))
        plan->refusal =
            str_of(arena_printf(plan->client.arena, "%.*s; give a whole number of no more than %" PRId32,
                                STR_FORMAT(plan->refusal), INT32_MAX));
    return plan->error == KAFKA_NONE;
}
