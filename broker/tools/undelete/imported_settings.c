#include "broker/tools/undelete/imported_settings.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/tools/backup/bucket_report.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "common/arena.h"
#include "common/minmax.h"
#include "protocol/ops/queue/queue_types.h"

static const struct pst_setting during_import[] = {
    {"retention.ms", "-1"},
    {"retention.bytes", "-1"},
    {"cleanup.policy", "delete"},
    {"max.message.bytes", "2147483647"},
    {"segment.bytes", "1073741824"}, /* it also limits a batch */
    {"message.timestamp.type", "CreateTime"},
    {"message.timestamp.before.max.ms", "9223372036854775807"},
    {"message.timestamp.after.max.ms", "9223372036854775807"},
};

#define REPEATING_SETTINGS "penstock.copy.of,penstock.copy.filter,penstock.deliver.to," QUEUE_TOPIC_SETTING

/* The first two would delete old records at once, as the import may compress worse than the producers did.
 * The others would copy, deliver or run records a second time. */
static const char withheld[] = "retention.ms,retention.bytes," REPEATING_SETTINGS;

/* Returns NULL if the setting is not needed for the import. */
static const char *value_during_import(const struct config_row *row)
{
    for (size_t i = 0; i < sizeof during_import / sizeof during_import[0]; i++)
        if (strcmp(row->name, during_import[i].name) == 0)
            return during_import[i].value;
    return NULL;
}

static struct str value_in_backup(const struct topic_import *import, const struct config_row *row)
{
    const struct partition_history *history = import->partitions[0].history;

    return config_stored(history->bucket->metadata.image, row, str_of(history->topic->name));
}

static bool is_withheld_setting(const struct topic_import *import, const struct config_row *row)
{
    if (strcmp(row->name, "retention.bytes") == 0 && str_is_null(value_in_backup(import, row)))
        return import->inherits_size_limit;
    return str_list_has(str_of(withheld), str_of(row->name));
}

/* `changes` has room for all settings. */
static bool list_imported_settings(const struct topic_import *import, bool is_final,
                                   struct pst_config_change *changes, size_t *ret_count)
{
    *ret_count = 0;
    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        const char *temporary = value_during_import(row), *value;

        if (row->resource != METADATA_RESOURCE_TOPIC ||
            (is_final ? is_withheld_setting(import, row) : row->storage == STORAGE_EXTRA))
            continue;
        value = arena_str_dup(import->arena, value_in_backup(import, row));
        if (value == NULL && !str_is_null(value_in_backup(import, row)))
            return bucket_lacks_memory(import->partitions[0].history->bucket);
        if (!is_final && temporary != NULL)
            value = temporary;
        if (value != NULL || temporary != NULL)
            changes[(*ret_count)++] = (struct pst_config_change){
                row->name, value != NULL ? PST_CONFIG_SET : PST_CONFIG_DELETE, value};
    }
    return true;
}

static bool check_import_call(const struct topic_import *import, pst_err_t code,
                              const struct pst_error *error, const struct pst_outcome *outcome)
{
    if (code != 0)
        cli_report_error(import->cli, import->name, error);
    else if (outcome->code != 0)
        cli_report_code(import->cli, outcome->code, outcome->text, "%s", import->name);
    return code == 0 && outcome->code == 0;
}

static bool alter_imported_topic(const struct topic_import *import, bool is_final)
{
    struct pst_config_change changes[CONFIG_COUNT];
    struct pst_resource_changes topic = {
        .type = PST_RESOURCE_TOPIC, .name = import->name, .changes = changes};
    struct pst_error error;

    return list_imported_settings(import, is_final, changes, &topic.change_count) &&
           check_import_call(import,
                             pst_alter_configs(import->cli->client, &topic, 1, false, CLI_TIMEOUT_MS, &error),
                             &error, &topic.outcome);
}

static bool create_imported_topic(const struct topic_import *import)
{
    const struct partition_history *history = import->partitions[0].history;
    const struct metadata_topic *old =
        metadata_topic_find_by_id(history->bucket->metadata.image, &history->topic->id);
    struct pst_config_change changes[CONFIG_COUNT];
    struct pst_setting settings[CONFIG_COUNT];
    struct pst_new_topic topic = {
        .name = import->name, .partitions = import->partition_count, .settings = settings};
    const struct pst_cluster *cluster;
    struct pst_error error;

    if (!list_imported_settings(import, false, changes, &topic.setting_count) ||
        !check_import_call(import,
                           pst_describe_cluster(import->cli->client, CLI_TIMEOUT_MS, &cluster, &error),
                           &error, &topic.outcome))
        return false;
    topic.replication_factor =
        (int16_t)min_i64(old->partitions[0]->replica_count, (int64_t)cluster->broker_count);
    pst_result_free(cluster);
    if (topic.replication_factor < (int64_t)old->partitions[0]->replica_count)
        cli_error(import->cli,
                  "%s gets fewer replicas than it had, because the number of running brokers is %d",
                  import->name, topic.replication_factor);
    for (size_t i = 0; i < topic.setting_count; i++)
        settings[i] = (struct pst_setting){changes[i].name, changes[i].value};
    return check_import_call(import,
                             pst_create_topics(import->cli->client, &topic, 1, false, CLI_TIMEOUT_MS, &error),
                             &error, &topic.outcome);
}

/* A missing topic has no settings. The caller frees *ret after a failure too. */
static bool describe_live_settings(const struct topic_import *import, struct pst_resource resource,
                                   const struct pst_configs **ret)
{
    const char *name = resource.name;
    struct pst_error error;
    pst_err_t code =
        pst_describe_configs(import->cli->client, &resource, 1, true, false, CLI_TIMEOUT_MS, ret, &error);

    if (code != 0)
        cli_report_error(import->cli, name, &error);
    else if ((*ret)->resources[0].code != PST_KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
             (code = (*ret)->resources[0].code) != 0)
        cli_report_code(import->cli, code, (*ret)->resources[0].text, "%s", name);
    return code == 0;
}

/* The topic may have been created again with its old settings. */
static bool refuse_repeating_settings(const struct topic_import *import)
{
    const struct pst_configs *found = NULL;
    bool fits =
        describe_live_settings(import, (struct pst_resource){PST_RESOURCE_TOPIC, import->name}, &found);

    for (size_t i = 0; fits && i < found->resources[0].value_count; i++) {
        const struct pst_config_value *setting = &found->resources[0].values[i];

        fits = str_of(setting->value).length == 0 ||
               !str_list_has(STR_LITERAL(REPEATING_SETTINGS), str_of(setting->name));
        if (!fits)
            cli_error(import->cli,
                      "the topic %s exists with %s, which would repeat records; delete that setting, or "
                      "choose another name with --as",
                      import->name, setting->name);
    }
    pst_result_free(found);
    return fits;
}

/* A queue's group outlives its topic, and would read the new one from its first record. */
static bool refuse_topic_of_live_queue(const struct topic_import *import)
{
    const struct pst_configs *found = NULL;
    bool fits;

    if (!str_equal_text(value_in_backup(import, extra_config_rows[EXTRA_TOPIC_QUEUE]), import->name))
        return true;
    fits = describe_live_settings(import, (struct pst_resource){PST_RESOURCE_GROUP, import->name}, &found);
    for (size_t i = 0; fits && i < found->resources[0].value_count; i++) {
        const struct pst_config_value *setting = &found->resources[0].values[i];

        fits =
            strcmp(setting->name, QUEUE_GROUP_SETTING) != 0 || str_equal_text(str_of(setting->value), "none");
        if (!fits)
            cli_error(import->cli,
                      "the queue %s would run its finished jobs again; choose another name with --as",
                      import->name);
    }
    pst_result_free(found);
    return fits;
}

struct derived_search {
    const struct topic_import *import;
    bool fits;
};

static bool check_derived_topic(void *arg, const struct metadata_topic *topic)
{
    struct derived_search *search = arg;
    const struct topic_import *import = search->import;
    const struct bucket_contents *bucket = import->partitions[0].history->bucket;
    const char *name = bucket_find_topic(bucket, &topic->id)->name;
    const struct pst_configs *found = NULL;

    if (!str_equal_text(extra_config_text(bucket->metadata.image, EXTRA_TOPIC_COPY_OF, str_of(name)),
                        import->name))
        return true;
    search->fits = describe_live_settings(import, (struct pst_resource){PST_RESOURCE_TOPIC, name}, &found);
    for (size_t i = 0; search->fits && i < found->resources[0].value_count; i++) {
        const struct pst_config_value *setting = &found->resources[0].values[i];

        search->fits = strcmp(setting->name, "penstock.copy.of") != 0 ||
                       !str_equal_text(str_of(setting->value), import->name);
        if (!search->fits)
            cli_error(import->cli,
                      "the filtered topic %s would get all records a second time; delete that topic or its "
                      "penstock.copy.of, or choose another name with --as",
                      name);
    }
    pst_result_free(found);
    return search->fits;
}

/* A user who gives up an import deletes its topic, which is then the last deleted one of that name. */
static bool refuse_unfinished_import(const struct topic_import *import)
{
    const struct partition_history *history = import->partitions[0].history;
    char when[ROUND_TIME_BYTES];

    if (history->bucket->flags->at != NULL)
        return true;
    for (size_t i = 0; i < sizeof during_import / sizeof during_import[0]; i++)
        if (!str_equal_text(value_in_backup(import, config_row_find(METADATA_RESOURCE_TOPIC,
                                                                    str_of(during_import[i].name))),
                            during_import[i].value))
            return true;
    cli_error(import->cli, "the topic %s of %s is from an unfinished undelete; choose a round with --at",
              history->topic->name, bucket_round_time(history->bucket->metadata.time_ms, when));
    return false;
}

bool imported_settings_check(const struct topic_import *import, bool topic_exists)
{
    struct derived_search search = {import, true};

    metadata_topic_each(import->partitions[0].history->bucket->metadata.image, check_derived_topic, &search);
    return search.fits && refuse_unfinished_import(import) && refuse_topic_of_live_queue(import) &&
           (!topic_exists || refuse_repeating_settings(import));
}

/* The first synonym is the import's own value, and the second one applies without it. */
static bool find_inherited_size_limit(struct topic_import *import)
{
    const struct pst_configs *found = NULL;
    bool is_read =
        describe_live_settings(import, (struct pst_resource){PST_RESOURCE_TOPIC, import->name}, &found);

    for (size_t i = 0; is_read && i < found->resources[0].value_count; i++) {
        const struct pst_config_value *setting = &found->resources[0].values[i];

        if (strcmp(setting->name, "retention.bytes") == 0 && setting->synonym_count > 1)
            import->inherits_size_limit = !str_equal_text(str_of(setting->synonyms[1].value), "-1");
    }
    pst_result_free(found);
    return is_read;
}

bool imported_settings_begin(const struct topic_import *import, bool topic_exists)
{
    return topic_exists ? alter_imported_topic(import, false) : create_imported_topic(import);
}

static void print_withheld_setting(const struct topic_import *import, const struct config_row *row)
{
    struct str value = value_in_backup(import, row);
    const char *temporary = value_during_import(row);

    if (!is_withheld_setting(import, row) ||
        (temporary != NULL ? str_equal_text(value, temporary) : str_is_null(value)))
        return;
    if (import->cli->json) {
        struct buf *json = bucket_report_line("withheld");

        json_put_text(json, "name", str_of(row->name));
        json_put_text(json, "value", value);
        json_line_end(stdout);
        return;
    }
    printf("%s is %s. To put it back:\n", row->name,
           temporary != NULL ? "-1, so that no old record expires yet"
                             : "left out, because it would repeat records");
    if (str_is_null(value))
        cli_printf(stdout, "  penstock configs delete -t %s %s\n", import->name, row->name);
    else
        cli_printf(stdout, "  penstock configs set -t %s '%s=%.*s'\n", import->name, row->name,
                   STR_FORMAT(value));
}

bool imported_settings_finish(struct topic_import *import)
{
    struct str rest = str_of(withheld), name;

    if (!find_inherited_size_limit(import) || !alter_imported_topic(import, true))
        return false;
    while (str_next_item(&rest, &name))
        print_withheld_setting(import, config_row_find(METADATA_RESOURCE_TOPIC, name));
    return true;
}
