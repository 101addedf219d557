#include "client/cli/core/retention_warning.h"

#include "client/cli/core/limit_warning.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/record_counts.h"
#include "client/cli/core/topic_settings.h"
#include "common/text/disk_limit.h"
#include "protocol/error_codes.h"
#include "protocol/health_report.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#define SETTING_VALUE_BYTES 128
/* An operator may be shortening the retention to free a full disk, so the counting must not hold that up. */
#define COUNTING_US         5000000

/* What one of a resource's changes removes. */
struct setting_loss {
    const struct cli *cli;
    const struct pst_resource_changes *resource;
    const char *key; /* as the user has named the setting */
    struct removing_setting setting;
    bool is_set;                      /* the change gives the setting a value */
    int level;                        /* the enum pst_config_source that the resource stands for */
    const struct pst_log_dirs *sizes; /* NULL until they are needed */
    void (*count_topic)(struct setting_loss *loss, const struct pst_resource_configs *topic);

    int64_t record_count;
    size_t topic_count;
    char first_topic[256];
    bool is_incomplete; /* some topics could not be counted */
    bool is_upper_bound;
    bool had_own_value;
    char old[SETTING_VALUE_BYTES], value[SETTING_VALUE_BYTES];
};

/* A broker's file may give the retention in minutes or hours, and a topic's synonyms need not list those.
 * Leaves `ret` alone if the broker does not tell. */
static void read_file_retention(const struct cli *cli, char ret[SETTING_VALUE_BYTES])
{
    const struct pst_config_value *minutes, *given;
    const struct pst_configs *configs = broker_settings_fetch(cli, "");
    int64_t number;

    if (configs == NULL)
        return;
    minutes = topic_settings_find(configs->resources, "log.retention.minutes");
    given = minutes != NULL && minutes->source != PST_SOURCE_DEFAULT
                ? minutes
                : topic_settings_find(configs->resources, "log.retention.hours");
    if (given != NULL && str_parse_i64(str_of(given->value), &number) && number <= INT32_MAX)
        snprintf(ret, SETTING_VALUE_BYTES, "%" PRId64,
                 number < 0 ? -1 : number * (given == minutes ? 60000 : 3600000));
    pst_result_free(configs);
}

/* Finds the value that applies once the present one is deleted. */
static void find_inherited_value(const struct cli *cli, const struct pst_config_value *now,
                                 const char *initial, char ret[SETTING_VALUE_BYTES])
{
    for (size_t i = 0; i < now->synonym_count; i++) {
        const struct pst_config_synonym *next = &now->synonyms[i];

        if (next->source > now->source && next->source != PST_SOURCE_DEFAULT && next->value != NULL &&
            !text_ends_with(next->name, ".hours") && !text_ends_with(next->name, ".minutes")) {
            snprintf(ret, SETTING_VALUE_BYTES, "%s", next->value);
            return;
        }
    }
    snprintf(ret, SETTING_VALUE_BYTES, "%s", initial);
    if (strcmp(now->name, "retention.ms") == 0)
        read_file_retention(cli, ret);
}

/* Returns the value that a topic's setting has after all of the resource's changes.  It is stored
 * in `ret`. */
static struct str value_after_changes(const struct setting_loss *loss,
                                      const struct pst_resource_configs *topic, const char *name,
                                      char ret[SETTING_VALUE_BYTES])
{
    const struct pst_config_value *now = topic_settings_find(topic, name);
    const char *old = now != NULL && now->value != NULL ? now->value : "";

    snprintf(ret, SETTING_VALUE_BYTES, "%s", old);
    if (now != NULL && now->source < loss->level) /* a more specific value overrides the change */
        return str_of(ret);
    for (size_t i = 0; i < loss->resource->change_count; i++) {
        const struct pst_config_change *change = &loss->resource->changes[i];
        struct removing_setting setting;

        if (!removing_setting_find(change->name, &setting) || strcmp(setting.name, name) != 0)
            continue;
        if (change->op == PST_CONFIG_SET)
            snprintf(ret, SETTING_VALUE_BYTES, "%s", change->value);
        else if (change->op == PST_CONFIG_APPEND)
            snprintf(ret, SETTING_VALUE_BYTES, "%s,%s", old, change->value);
        else if (change->op == PST_CONFIG_DELETE && now != NULL && now->source == loss->level)
            find_inherited_value(loss->cli, now, setting.initial, ret);
    }
    return str_of(ret);
}

static int64_t limit_after_changes(const struct setting_loss *loss, const struct pst_resource_configs *topic,
                                   const char *name)
{
    char text[SETTING_VALUE_BYTES];
    int64_t limit;

    return str_parse_i64(value_after_changes(loss, topic, name, text), &limit) ? limit : -1;
}

/* Only the records themselves show what compaction removes, and no offset shows how large a tiered log is. */
static int64_t count_all_as_bound(struct setting_loss *loss, const char *topic)
{
    loss->is_upper_bound = true;
    return records_count(loss->cli, topic, NULL, NULL);
}

static int64_t count_lost_records(struct setting_loss *loss, const struct pst_resource_configs *topic,
                                  struct str old)
{
    char text[SETTING_VALUE_BYTES];
    const char *name = loss->setting.name;
    struct str policy = value_after_changes(loss, topic, "cleanup.policy", text);
    bool deletes = str_list_has(policy, STR_LITERAL("delete")),
         compacts = str_list_has(policy, STR_LITERAL("compact"));
    bool is_policy = strcmp(name, "cleanup.policy") == 0;
    struct record_limits limits = {.age_ms = -1, .bytes = -1};

    if (strcmp(name, "remote.storage.enable") == 0 ||
        (is_policy && compacts && !str_list_has(old, STR_LITERAL("compact"))))
        return count_all_as_bound(loss, topic->name);
    if (strcmp(name, "penstock.ttl.ms") == 0) {
        limits.age_ms = limit_after_changes(loss, topic, name);
    } else if (!is_policy && !text_starts_with(name, "retention.")) { /* a time limit of compaction */
        limits.age_ms = compacts ? limit_after_changes(loss, topic, name) : -1;
        loss->is_upper_bound = true;
    } else if (deletes) {
        limits.age_ms =
            strcmp(name, "retention.bytes") == 0 ? -1 : limit_after_changes(loss, topic, "retention.ms");
        limits.bytes =
            strcmp(name, "retention.ms") == 0 ? -1 : limit_after_changes(loss, topic, "retention.bytes");
    }
    if (limits.bytes >= 0 &&
        str_equal_text(value_after_changes(loss, topic, "remote.storage.enable", text), "true"))
        return count_all_as_bound(loss, topic->name);
    if (limits.bytes >= 0 && loss->sizes == NULL &&
        pst_describe_log_dirs(loss->cli->client, -1, CLI_CONNECT_MS, &loss->sizes, NULL) != 0)
        return RECORDS_UNKNOWN;
    limits.sizes = loss->sizes;
    return limits.age_ms < 0 && limits.bytes < 0 ? 0 : records_count(loss->cli, topic->name, &limits, NULL);
}

/* Even a longer retention deletes the records with old timestamps that the built-in one keeps. */
static bool ends_built_in_retention(const struct setting_loss *loss, const struct pst_resource_configs *topic)
{
    return loss->is_set && strcmp(loss->setting.name, "retention.ms") == 0 &&
           limit_after_changes(loss, topic, "retention.ms") >= 0 &&
           retention_counts_from_arrival(loss->cli, topic);
}

static void compare_topic_setting(struct setting_loss *loss, const struct pst_resource_configs *topic)
{
    const struct pst_config_value *now = topic_settings_find(topic, loss->setting.name);
    const char *old = now != NULL && now->value != NULL ? now->value : loss->setting.initial;
    char value[SETTING_VALUE_BYTES];
    int64_t count;

    if (!loss->setting.keeps_fewer_records(str_of(loss->setting.name), str_of(old),
                                           value_after_changes(loss, topic, loss->setting.name, value)) &&
        !ends_built_in_retention(loss, topic))
        return;
    loss->had_own_value = now != NULL && now->source == loss->level;
    snprintf(loss->old, sizeof loss->old, "%s", old);
    snprintf(loss->value, sizeof loss->value, "%s", value);
    count = count_lost_records(loss, topic, str_of(old));
    if (count != 0 && loss->topic_count++ == 0)
        snprintf(loss->first_topic, sizeof loss->first_topic, "%s", topic->name);
    loss->is_incomplete |= count < 0;
    loss->record_count += count < 0 ? 0 : count;
}

static void measure_topic_loss(struct setting_loss *loss, const char *topic)
{
    const struct pst_resource resource = {PST_RESOURCE_TOPIC, topic};
    const struct pst_configs *configs = NULL;

    if (pst_describe_configs(loss->cli->client, &resource, 1, true, false, CLI_CONNECT_MS, &configs, NULL) ==
            0 &&
        configs->resources->code == 0)
        loss->count_topic(loss, configs->resources);
    else
        loss->is_incomplete = true;
    pst_result_free(configs);
}

static void measure_cluster_loss(struct setting_loss *loss)
{
    int64_t deadline_us = cli_now_us() + COUNTING_US;
    const struct pst_topics *topics;
    size_t i = 0;

    if (pst_describe_topics(loss->cli->client, NULL, 0, CLI_CONNECT_MS, &topics, NULL) != 0) {
        loss->is_incomplete = true;
        return;
    }
    for (; i < topics->count && (loss->cli->dry_run || cli_now_us() < deadline_us); i++)
        if (!topics->topics[i].internal && topics->topics[i].name != NULL)
            measure_topic_loss(loss, topics->topics[i].name);
    loss->is_incomplete |= i < topics->count;
    pst_result_free(topics);
}

static void print_setting_loss(const struct setting_loss *loss)
{
    const char *name = loss->resource->name;
    char amount[48] = "an unknown number of", others[48] = "";

    if (loss->record_count > 0)
        snprintf(amount, sizeof amount, "%s %" PRId64, loss->is_upper_bound ? "up to" : "about",
                 loss->record_count);
    if (loss->topic_count > 1)
        snprintf(others, sizeof others, " and %zu more topic%s", loss->topic_count - 1,
                 loss->topic_count > 2 ? "s" : "");
    if (loss->topic_count > 0)
        cli_error(loss->cli, "warning: %s=%s %s %s record%s of %s%s", loss->key, loss->value,
                  strcmp(loss->key, "penstock.ttl.ms") == 0 ? "makes consumers skip"
                                                            : "lets the next cleanup delete",
                  amount, loss->record_count == 1 ? "" : "s", loss->first_topic, others);
    if (loss->is_incomplete)
        cli_error(loss->cli, "warning: changing %s may delete records that could not be counted", loss->key);
    if (loss->value[0] != '\0')
        cli_error(
            loss->cli,
            "to take the change back before the records are gone, run: penstock configs %s -%c %s %s%s%s",
            loss->had_own_value ? "set" : "delete", loss->level == PST_SOURCE_TOPIC ? 't' : 'n',
            name[0] == '\0' ? "default" : name, loss->key, loss->had_own_value ? "=" : "",
            loss->had_own_value ? loss->old : "");
}

/* A reviewer who may not make the change still gets the warning. */
static bool is_invalid_change(const struct cli *cli, struct pst_resource_changes resource)
{
    return pst_alter_configs(cli->client, &resource, 1, true, CLI_CONNECT_MS, NULL) == 0 &&
           resource.outcome.code != 0 && resource.outcome.code != KAFKA_TOPIC_AUTHORIZATION_FAILED &&
           resource.outcome.code != KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

/* ---- resuming the cleanup ---- */

/* The broker's file may pause the cleanup too.  If the broker does not tell, the cleanup counts as paused. */
static bool resumes_cleanup(const struct setting_loss *loss, const struct pst_config_change *change)
{
    const struct pst_configs *configs;
    const struct pst_config_value *now;
    char next[SETTING_VALUE_BYTES] = "false";
    bool is_paused;

    if (loss->level == PST_SOURCE_TOPIC || strcmp(change->name, CLEANUP_PAUSED_KEY) != 0 ||
        (change->op == PST_CONFIG_SET && strcasecmp(change->value, "true") == 0))
        return false;
    configs = broker_settings_fetch(loss->cli, loss->resource->name);
    now = configs != NULL ? topic_settings_find(configs->resources, CLEANUP_PAUSED_KEY) : NULL;
    is_paused = now == NULL || now->value == NULL || strcasecmp(now->value, "true") == 0;
    if (now != NULL && change->op == PST_CONFIG_DELETE && now->source == loss->level)
        find_inherited_value(loss->cli, now, "false", next);
    else if (now != NULL && change->op == PST_CONFIG_DELETE && now->source > loss->level)
        strcpy(next, "true");
    pst_result_free(configs);
    return is_paused && strcasecmp(next, "true") != 0;
}

/* The operator may have to raise each topic's retention, so each gets a line.  No offset shows what
 * compaction removes, so this counts as if the topic had only gained the policy "delete". */
static void print_overdue_records(struct setting_loss *loss, const struct pst_resource_configs *topic)
{
    int64_t count;

    loss->is_upper_bound = false;
    count = count_lost_records(loss, topic, STR_LITERAL("compact"));
    loss->is_incomplete |= count < 0;
    if (count <= 0)
        return;
    loss->topic_count++;
    loss->is_upper_bound |= retention_counts_from_arrival(loss->cli, topic);
    cli_error(loss->cli,
              "warning: resuming the cleanup deletes %s %" PRId64
              " record%s of %s, which has retention.ms=%" PRId64 " and retention.bytes=%" PRId64,
              loss->is_upper_bound ? "up to" : "about", count, count == 1 ? "" : "s", topic->name,
              limit_after_changes(loss, topic, "retention.ms"),
              limit_after_changes(loss, topic, "retention.bytes"));
}

static void warn_of_resumed_cleanup(struct setting_loss *loss)
{
    const char *broker = loss->resource->name;

    loss->setting.name = "cleanup.policy";
    loss->count_topic = print_overdue_records;
    measure_cluster_loss(loss);
    if (loss->is_incomplete)
        cli_error(loss->cli, "warning: resuming the cleanup may delete records that could not be counted");
    if (loss->is_incomplete || loss->topic_count > 0)
        cli_error(loss->cli,
                  "to keep the records, raise the retention first; to pause the cleanup again, run: "
                  "penstock configs set -n %s " CLEANUP_PAUSED_KEY "=true",
                  broker[0] == '\0' ? "default" : broker);
    else if (loss->cli->dry_run)
        cli_error(loss->cli, "no record is beyond its topic's retention");
    pst_result_free(loss->sizes);
}

/* ---- the disk limit ---- */

/* `change` is NULL if the limit stays as it is. */
static void find_next_disk_limit(const struct cli *cli, const char *broker, int level,
                                 const struct pst_config_change *change, char ret[SETTING_VALUE_BYTES])
{
    const struct pst_configs *configs = broker_settings_fetch(cli, broker);
    const struct pst_config_value *now =
        configs != NULL ? topic_settings_find(configs->resources, DISK_LIMIT_KEY) : NULL;

    if (change != NULL && change->op != PST_CONFIG_DELETE && (now == NULL || now->source >= level))
        snprintf(ret, SETTING_VALUE_BYTES, "%s", change->value);
    else if (change != NULL && now != NULL && now->source == level)
        find_inherited_value(cli, now, "", ret);
    else
        snprintf(ret, SETTING_VALUE_BYTES, "%s", now != NULL && now->value != NULL ? now->value : "");
    pst_result_free(configs);
}

/* Returns whether the new limit of a broker needs --execute. */
static bool warn_of_disk_limits(const struct cli *cli, const struct pst_resource_changes *resource,
                                bool resumes)
{
    bool is_for_all = resource->name[0] == '\0', needs_execute = false, is_found = false;
    int level = is_for_all ? PST_SOURCE_DYNAMIC_DEFAULT_BROKER : PST_SOURCE_DYNAMIC_BROKER;
    const struct pst_config_change *change = NULL;
    const struct pst_cluster *cluster = NULL;

    for (size_t i = 0; i < resource->change_count; i++)
        if (strcmp(resource->changes[i].name, DISK_LIMIT_KEY) == 0)
            change = &resource->changes[i];
    if ((change == NULL && !resumes) || is_invalid_change(cli, *resource))
        return false;
    if (pst_describe_cluster(cli->client, CLI_CONNECT_MS, &cluster, NULL) != 0)
        cli_error(cli, "warning: it is not known what a disk limit deletes");
    for (size_t i = 0; cluster != NULL && i < cluster->broker_count; i++) {
        char name[16], value[SETTING_VALUE_BYTES];

        snprintf(name, sizeof name, "%" PRId32, cluster->brokers[i].id);
        if (!is_for_all && strcmp(name, resource->name) != 0)
            continue;
        is_found = true;
        find_next_disk_limit(cli, name, level, change, value);
        needs_execute |= warn_of_disk_limit(cli, cluster->brokers[i].id, value, resumes);
    }
    pst_result_free(cluster);
    return change != NULL && (needs_execute || !is_found);
}

/* ---- all changes ---- */

bool warn_of_deleting_settings(const struct cli *cli, const struct pst_resource_changes *resource)
{
    bool resumes = false;

    for (size_t i = 0; resource->type != PST_RESOURCE_GROUP && i < resource->change_count; i++) {
        struct setting_loss loss = {.cli = cli,
                                    .resource = resource,
                                    .key = resource->changes[i].name,
                                    .is_set = resource->changes[i].op == PST_CONFIG_SET,
                                    .count_topic = compare_topic_setting};

        loss.level = resource->type == PST_RESOURCE_TOPIC ? PST_SOURCE_TOPIC
                     : resource->name[0] == '\0'          ? PST_SOURCE_DYNAMIC_DEFAULT_BROKER
                                                          : PST_SOURCE_DYNAMIC_BROKER;
        if (resumes_cleanup(&loss, &resource->changes[i]) && !is_invalid_change(cli, *resource)) {
            warn_of_resumed_cleanup(&loss);
            resumes = true;
        }
        if (!removing_setting_find(loss.key, &loss.setting))
            continue;
        if (resource->type == PST_RESOURCE_TOPIC)
            measure_topic_loss(&loss, resource->name);
        else
            measure_cluster_loss(&loss);
        if ((loss.topic_count > 0 || loss.is_incomplete) && !is_invalid_change(cli, *resource))
            print_setting_loss(&loss);
        pst_result_free(loss.sizes);
    }
    return resource->type == PST_RESOURCE_BROKER && warn_of_disk_limits(cli, resource, resumes);
}
