#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/undelete/topic_import.h"
#include "client/admin/admin_configs.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/ops/cli_sender.h"
#include "client/core/call.h"
#include "common/minmax.h"
#include "common/os/output.h"
#include "protocol/api.h"
#include "protocol/ops/queue/queue_types.h"

#include "msg/delete_topics.h"
#include "msg/describe_configs.h"

#define MARK_SETTING "penstock.undelete"
/* They would copy, deliver or run records a second time, so only the parts of a queue get them back. */
#define REPEATING_SETTINGS                                                                                   \
    FILTERED_TOPIC_SETTING ",penstock.copy.filter,penstock.deliver.to," QUEUE_TOPIC_SETTING

static const char *const state_words[] = {NULL, "checking", "filling", "done"};

struct import_mark import_mark_parse(struct str value)
{
    struct import_mark mark = {0};
    struct str item;

    for (enum import_state state = IMPORT_CHECKING; state <= IMPORT_DONE; state++)
        if (str_starts_with(value, state_words[state]))
            mark.state = state;
    while (mark.count < IMPORT_SOURCES_MAX && str_next_item(&value, &item))
        mark.count += uuid_parse(item, &mark.ids[mark.count]);
    return mark.count > 0 ? mark : (struct import_mark){0};
}

/* Returns NULL for IMPORT_NONE. */
static const char *format_import_mark(const struct import_mark *mark, char *room)
{
    char *end;

    if (mark->state == IMPORT_NONE)
        return NULL;
    end = stpcpy(room, state_words[mark->state]);
    for (size_t i = 0; i < mark->count; i++, end += UUID_TEXT_LENGTH) {
        *end++ = ',';
        uuid_format(&mark->ids[i], end);
    }
    return room;
}

static bool check_live_call(const struct cli *cli, const char *name, pst_err_t code,
                            const struct pst_error *error, const struct pst_outcome *outcome)
{
    if (code != 0)
        cli_report_error(cli, name, error);
    else if (outcome->code == PST_KAFKA_INVALID_CONFIG && strstr(outcome->text, MARK_SETTING) != NULL)
        cli_error(cli, "%s: %s; upgrade the brokers, or run the penstock of their release", name,
                  outcome->text);
    else if (outcome->code != 0)
        cli_report_code(cli, outcome->code, outcome->text, "%s", name);
    return code == 0 && outcome->code == 0;
}

/* ---- reading ---- */

/* The broker lists the mark only if the request names it. A missing topic has no settings. The caller frees
 * *ret after a failure too. */
static bool describe_live_settings(const struct cli *cli, const char *name, struct reply *ret)
{
    struct str keys[CONFIG_COUNT];
    struct describe_configs_request_resource resource = {
        .resource_type = PST_RESOURCE_TOPIC, .resource_name = str_of(name), .configuration_keys = keys};
    struct describe_configs_request request = {
        .resources = &resource, .resources_count = 1, .include_synonyms = true};
    struct client_call call = describe_configs_call(&request, call_deadline_us(cli->client, CLI_TIMEOUT_MS));
    const struct describe_configs_response *response;
    struct pst_outcome outcome = {0};
    struct pst_error error;
    pst_err_t code;

    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++)
        if (row->resource == METADATA_RESOURCE_TOPIC)
            keys[resource.configuration_keys_count++] = str_of(row->name);
    code = call_send(cli->client, &call, ret, &error);
    response = code == 0 ? ret->message : NULL;
    if (response != NULL && response->results_count > 0 &&
        response->results->error_code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        outcome_set(&outcome, response->results->error_code, response->results->error_message);
    return check_live_call(cli, name, code, &error, &outcome);
}

static struct str live_setting(const struct reply *settings, const char *name)
{
    const struct describe_configs_response *response = settings->message;

    for (int32_t i = 0; response->results_count > 0 && i < response->results->configs_count; i++)
        if (str_equal_text(response->results->configs[i].name, name))
            return response->results->configs[i].value;
    return str_null();
}

static bool is_repeating_setting(const struct config_row *row)
{
    return str_list_has(STR_LITERAL(REPEATING_SETTINGS), str_of(row->name));
}

bool live_topic_describe(const struct cli *cli, const char *name, bool with_settings, struct live_topic *ret)
{
    struct reply configs = {0};
    const struct pst_topics *found;
    struct pst_outcome outcome = {0};
    struct pst_error error;
    pst_err_t code = pst_describe_topics(cli->client, &name, 1, CLI_TIMEOUT_MS, &found, &error);
    bool is_read;

    *ret = (struct live_topic){0};
    if (code == 0 && found->count > 0 && found->topics->code != PST_KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        outcome_set(&outcome, found->topics->code, str_null());
        memcpy(&ret->id, found->topics->topic_id, sizeof ret->id);
        ret->partition_count = (int32_t)found->topics->partition_count;
    }
    if (code == 0)
        pst_result_free(found);
    is_read = check_live_call(cli, name, code, &error, &outcome);
    if (!is_read || !with_settings || ret->partition_count == 0)
        return is_read;
    is_read = describe_live_settings(cli, name, &configs);
    for (const struct config_row *row = config_rows; is_read && row < config_rows + CONFIG_COUNT; row++)
        if (is_repeating_setting(row) && live_setting(&configs, row->name).length > 0)
            ret->repeating = row->name;
    if (is_read) {
        ret->mark = import_mark_parse(live_setting(&configs, MARK_SETTING));
        ret->is_compacted = str_list_has(config_without_brackets(live_setting(&configs, "cleanup.policy")),
                                         STR_LITERAL("compact"));
        ret->is_of_queue = live_setting(&configs, QUEUE_TOPIC_SETTING).length > 0;
    }
    reply_free(&configs);
    return is_read;
}

struct filtered_search {
    const struct topic_import *import;
    const struct metadata_image *image;
    bool fits;
};

static bool check_filtered_topic(void *arg, const struct metadata_topic *topic)
{
    struct filtered_search *search = arg;
    const struct topic_import *import = search->import;
    struct reply found = {0};

    if (!str_equal_text(extra_config_stored(search->image, EXTRA_TOPIC_COPY_OF, metadata_topic_name(topic)),
                        import->name))
        return true;
    search->fits = describe_live_settings(import->cli, topic->name, &found);
    if (search->fits && str_equal_text(live_setting(&found, FILTERED_TOPIC_SETTING), import->name)) {
        cli_error(import->cli,
                  "the filtered topic %s would get all records a second time; delete that topic or its "
                  "penstock.copy.of, or choose another name with --as",
                  topic->name);
        search->fits = false;
    }
    reply_free(&found);
    return search->fits;
}

/* The metadata that comes with a deleted topic's last records lacks the other topics, so this reads that of
 * the following round. */
bool live_topic_check_filtered(const struct topic_import *import)
{
    const struct bucket_contents *bucket = &import->sources->bucket;
    struct filtered_search search = {import, bucket->metadata.image, true};
    struct store_error error;

    if (bucket->round_count > 0 &&
        bucket_load_image(buf_view(&bucket->rounds[bucket->round_count - 1].metadata), &search.image,
                          &error) != PST_OK)
        return bucket_fail(bucket, &error);
    metadata_topic_each(search.image, check_filtered_topic, &search);
    if (bucket->round_count > 0)
        metadata_release(search.image);
    return search.fits;
}

/* A merge frees the space of the new topic before it writes that topic's records again. So they need more
 * room only if some are in the bucket alone, as after a restore or with tiering. */
static int64_t live_bytes_only_in_bucket(const struct pst_log_dirs *dirs, const char *name)
{
    int64_t bytes = 0;

    for (size_t i = 0; i < dirs->remote_size_count; i++)
        if (strcmp(dirs->remote_sizes[i].topic, name) == 0)
            bytes += dirs->remote_sizes[i].remote_bytes + dirs->remote_sizes[i].backlog_bytes;
    for (size_t i = 0; i < dirs->count; i++)
        for (size_t k = 0; k < dirs->dirs[i].replica_count; k++)
            if (strcmp(dirs->dirs[i].replicas[k].topic, name) == 0)
                bytes -= dirs->dirs[i].replicas[k].size_bytes;
    return max_i64(bytes, 0);
}

/* A queue leaves out its finished jobs, so its size is unknown. A user may lack the permission to ask. */
bool live_topic_check_space(const struct topic_import *import)
{
    const struct deleted_topic *old = import->sources;
    char needed[UNITS_TEXT_BYTES], usable[UNITS_TEXT_BYTES];
    int64_t needed_bytes, usable_bytes = 0;
    const struct pst_log_dirs *dirs;
    struct pst_error error;

    if (import_is_of_queue(import) || bucket_topic_is_tiered(&old->bucket, old->topic) ||
        pst_describe_log_dirs(import->cli->client, -1, CLI_TIMEOUT_MS, &dirs, &error) != 0)
        return true;
    for (size_t i = 0; i < dirs->count; i++)
        usable_bytes += dirs->dirs[i].usable_bytes;
    needed_bytes = live_bytes_only_in_bucket(dirs, import->name);
    pst_result_free(dirs);
    for (int32_t i = 0; i < old->topic->partition_count; i++)
        needed_bytes += old->partitions[i].object_bytes + old->partitions[i].copy_bytes;
    if (usable_bytes <= 0 || needed_bytes <= usable_bytes)
        return true;
    cli_error(import->cli,
              "%s needs %s, and the disks have %s of free space; make room, or wait until the deleted "
              "topic's files are gone",
              import->name, units_format_size(needed_bytes, needed), units_format_size(usable_bytes, usable));
    return false;
}

/* ---- changing ---- */

struct settings_change {
    struct pst_config_change at[CONFIG_COUNT + 1];
    size_t count;
    bool lacks_memory;
};

/* A NULL value deletes the setting. */
static void change_setting(struct settings_change *change, const char *name, const char *value)
{
    change->at[change->count++] =
        (struct pst_config_change){name, value != NULL ? PST_CONFIG_SET : PST_CONFIG_DELETE, value};
}

static void restore_setting(const struct topic_import *import, struct settings_change *change,
                            const struct config_row *row)
{
    struct str old = deleted_topic_setting(import->sources, row);
    const char *value = arena_str_dup(import->arena, old);

    change->lacks_memory |= value == NULL && !str_is_null(old);
    if (value != NULL)
        change_setting(change, row->name, value);
}

static bool is_restorable_setting(const struct config_row *row)
{
    return row->resource == METADATA_RESOURCE_TOPIC && row != &config_rows[TOPIC_UNDELETE] &&
           row != &config_rows[TOPIC_MIRROR];
}

/* Whether the topic gets -1 instead of its old limit. The records of a merge may exceed the old size. */
static bool is_lifted_limit(const struct topic_import *import, const struct config_row *row)
{
    return row == &config_rows[TOPIC_RETENTION_MS] ||
           (row == &config_rows[TOPIC_RETENTION_BYTES] && import->mark.count > 1 &&
            (import->has_default_size_limit || !str_is_null(deleted_topic_setting(import->sources, row))));
}

/* An earlier attempt may have lifted the limit, so this looks past the topic's own setting. */
static bool inherits_size_limit(const struct describe_configs_response *response)
{
    for (int32_t i = 0; response->results_count > 0 && i < response->results->configs_count; i++) {
        const struct describe_configs_response_resource_result *setting = &response->results->configs[i];
        int32_t inherited = setting->config_source == PST_SOURCE_TOPIC ? 1 : 0;

        if (str_equal_text(setting->name, config_rows[TOPIC_RETENTION_BYTES].name) &&
            inherited < setting->synonyms_count)
            return !str_equal_text(setting->synonyms[inherited].value, "-1");
    }
    return false;
}

/* Warns of the settings that a new topic of the same name is about to lose. Those that could remove old
 * records are deleted with `change`. That is NULL if the whole topic is deleted. Sets
 * import->has_default_size_limit. */
static bool give_up_new_settings(struct topic_import *import, struct settings_change *change)
{
    struct reply settings = {0};
    bool is_read = describe_live_settings(import->cli, import->name, &settings);
    const struct describe_configs_response *response = settings.message;

    import->has_default_size_limit = is_read && inherits_size_limit(response);
    for (int32_t i = 0; is_read && response->results_count > 0 && i < response->results->configs_count; i++) {
        struct str name = response->results->configs[i].name, value = response->results->configs[i].value,
                   old;
        const struct config_row *row = config_row_find(METADATA_RESOURCE_TOPIC, name);

        if (row == NULL || !is_restorable_setting(row) ||
            response->results->configs[i].config_source != PST_SOURCE_TOPIC)
            continue;
        old = deleted_topic_setting(import->sources, row);
        if (str_equal(old, value) || (is_lifted_limit(import, row) && str_equal_text(value, "-1")))
            continue;
        if (change != NULL && str_is_null(old) && !is_lifted_limit(import, row)) {
            if (!config_keeps_fewer_records(name, str_of(row->initial), value))
                continue;
            change_setting(change, row->name, NULL);
        }
        cli_error(import->cli,
                  "warning: the new topic %s loses its setting %s=%.*s, which the deleted one did not have; "
                  "if you need it, run penstock configs set afterwards",
                  import->name, row->name, STR_FORMAT(value));
    }
    reply_free(&settings);
    return is_read;
}

static bool send_settings_change(const struct topic_import *import, int type,
                                 const struct settings_change *change)
{
    struct pst_resource_changes resource = {type, import->name, change->at, change->count};
    struct pst_error error;

    if (change->lacks_memory)
        return bucket_lacks_memory(&import->sources->bucket);
    return change->count == 0 || check_live_call(import->cli, import->name,
                                                 pst_alter_configs(import->cli->client, &resource, 1, false,
                                                                   CLI_TIMEOUT_MS, &error),
                                                 &error, &resource.outcome);
}

/* A client may create the topic first, and then *ret_is_created is false. */
static bool create_live_topic(struct topic_import *import, const char *mark, bool *ret_is_created)
{
    const struct deleted_topic *old = import->sources;
    int64_t replica_count =
        metadata_topic_find_by_id(old->bucket.metadata.image, &old->topic->id)->partitions[0]->replica_count;
    struct pst_new_topic topic = {.name = import->name,
                                  .partitions = old->topic->partition_count,
                                  .replication_factor =
                                      (int16_t)min_i64(replica_count, (int64_t)old->running->broker_count),
                                  .settings = &(struct pst_setting){MARK_SETTING, mark},
                                  .setting_count = 1};
    struct pst_error error;
    pst_err_t code = pst_create_topics(import->cli->client, &topic, 1, false, CLI_TIMEOUT_MS, &error);

    *ret_is_created = code == 0 && topic.outcome.code == 0;
    if (*ret_is_created && topic.replication_factor < replica_count)
        cli_error(import->cli,
                  "%s gets fewer replicas than it had, because the number of running brokers is %d",
                  import->name, topic.replication_factor);
    return (code == 0 && topic.outcome.code == PST_KAFKA_TOPIC_ALREADY_EXISTS) ||
           check_live_call(import->cli, import->name, code, &error, &topic.outcome);
}

static bool grow_live_topic(struct topic_import *import)
{
    struct pst_more_partitions topic = {import->name, 0};
    int64_t fewest = INT32_MAX;
    struct pst_error error;

    for (size_t i = 0; i < import->mark.count; i++) {
        topic.partitions = (int32_t)max_i64(topic.partitions, import->sources[i].topic->partition_count);
        fewest = min_i64(fewest, import->sources[i].topic->partition_count);
    }
    if (max_i64(topic.partitions, import->live.partition_count) > fewest)
        cli_error(
            import->cli,
            "%s has had different numbers of partitions, so the records of some keys may be in more than one",
            import->name);
    return topic.partitions <= import->live.partition_count ||
           check_live_call(
               import->cli, import->name,
               pst_create_partitions(import->cli->client, &topic, 1, false, CLI_TIMEOUT_MS, &error), &error,
               &topic.outcome);
}

static void print_withheld_setting(const struct topic_import *import, const struct config_row *row)
{
    struct str value = deleted_topic_setting(import->sources, row);
    bool is_retention = is_lifted_limit(import, row);

    if (is_retention ? str_equal_text(value, "-1")
                     : !is_repeating_setting(row) || import_is_of_queue(import) || str_is_null(value))
        return;
    if (import->cli->json) {
        struct buf *json = bucket_report_line("withheld");

        json_put_text(json, "name", str_of(row->name));
        json_put_text(json, "value", value);
        if (import_is_of_queue(import))
            json_put_text(json, "topic", str_of(import->name));
        json_line_end(stdout);
        return;
    }
    printf("%s is %s. To put it back:\n", row->name,
           is_retention ? "-1, so that no old record expires yet"
                        : "left out, because it would repeat records");
    if (str_is_null(value))
        cli_printf(stdout, "  penstock configs delete -t %s %s\n", import->name, row->name);
    else
        cli_printf(stdout, "  penstock configs set -t %s '%s=%.*s'\n", import->name, row->name,
                   STR_FORMAT(value));
}

bool live_topic_mark(struct topic_import *import, enum import_state state)
{
    char room[(IMPORT_SOURCES_MAX + 1) * (UUID_TEXT_LENGTH + 1)];
    struct settings_change change = {0};
    bool is_created = false;

    import->mark.state = state;
    change_setting(&change, MARK_SETTING, format_import_mark(&import->mark, room));
    if (state == IMPORT_FILLING && !(grow_live_topic(import) && give_up_new_settings(import, &change)))
        return false;
    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        if (!is_restorable_setting(row))
            continue;
        if (state == IMPORT_FILLING && is_lifted_limit(import, row))
            change_setting(&change, row->name, "-1");
        else if (state == IMPORT_FILLING && is_repeating_setting(row) && import_is_of_queue(import))
            change_setting(&change, row->name, NULL); /* of a queue that was created again */
        else if (is_repeating_setting(row) ? state == IMPORT_DONE && import_is_of_queue(import)
                                           : state == IMPORT_FILLING)
            restore_setting(import, &change, row);
    }
    /* A repeated command skips a topic that is done, so the advice must be out before that mark. */
    for (const struct config_row *row = config_rows; state == IMPORT_DONE && row < config_rows + CONFIG_COUNT;
         row++)
        print_withheld_setting(import, row);
    output_flush();
    if ((import->live.partition_count == 0 && !create_live_topic(import, change.at->value, &is_created)) ||
        (!is_created && !send_settings_change(import, PST_RESOURCE_TOPIC, &change)))
        return false;
    /* In a cluster, a broker hears of a new topic a moment after the controller has confirmed it. */
    for (int pauses = 0; import->live.partition_count == 0;
         cli_sender_wait(NULL, pauses++ > 0 ? 100000 : 0)) {
        if (pauses == CLI_TIMEOUT_MS / 100)
            cli_error(import->cli, "the topic %s has disappeared; run the command again", import->name);
        if (pauses == CLI_TIMEOUT_MS / 100 ||
            !live_topic_describe(import->cli, import->name, false, &import->live))
            return false;
    }
    import->live.mark = import->mark;
    return true;
}

/* pst_delete_topics would wait for the brokers, and the topic's clients would create it again meanwhile. */
bool live_topic_delete(struct topic_import *import)
{
    struct cli_sender sender = cli_sender_of(import->cli, CLI_TIMEOUT_MS);
    struct delete_topics_request_delete_topic_state topic = {.topic_id = import->live.id};
    struct delete_topics_request request = {
        .topics = &topic, .topics_count = 1, .timeout_ms = CLI_TIMEOUT_MS / 2};
    struct delete_topics_response response;
    struct pst_outcome outcome = {0};
    enum kafka_error error;

    if (!give_up_new_settings(import, NULL))
        return false;
    error = sender.base.send(&sender.base, &(struct outgoing_request){TO_CONTROLLER, API_DELETE_TOPICS, 6,
                                                                      &request, &response, import->arena});
    if (error == KAFKA_NONE && response.responses_count == 1)
        outcome_set(&outcome, response.responses->error_code, response.responses->error_message);
    return check_live_call(import->cli, import->name, error, &sender.error, &outcome);
}

bool live_queue_configure(const struct topic_import *jobs, bool is_ready)
{
    struct settings_change change = {0};

    for (const struct config_row *row = config_rows; is_ready && row < config_rows + CONFIG_COUNT; row++)
        if (row->resource == METADATA_RESOURCE_GROUP)
            restore_setting(jobs, &change, row);
    if (!is_ready) {
        change_setting(&change, QUEUE_GROUP_SETTING, "incomplete");
        change_setting(&change, "share.auto.offset.reset", "earliest");
    }
    return send_settings_change(jobs, PST_RESOURCE_GROUP, &change);
}
