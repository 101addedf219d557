#include "broker/tools/undelete/topic_import.h"
#include "client/admin/admin_configs.h"
#include "client/cli/ops/cli_sender.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/ops/queue/queue_types.h"

#include "msg/delete_topics.h"

#include <inttypes.h>

#define MARK_SETTING "penstock.undelete"
#define MARK_BYTES   ((IMPORT_SOURCES_MAX + 2) * (UUID_TEXT_LENGTH + 2))

static const char *const state_words[] = {NULL, "checking", "filling", "done"};

struct import_mark import_mark_parse(struct str value)
{
    struct import_mark mark = {0};
    struct str item;

    for (enum import_state state = IMPORT_CHECKING; state <= IMPORT_DONE; state++)
        if (str_starts_with(value, state_words[state]))
            mark.state = state;
    while (str_next_item(&value, &item))
        if (!str_parse_i64(item, &mark.at_ms) && mark.count < IMPORT_SOURCES_MAX)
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
    if (mark->at_ms != 0)
        snprintf(end, UUID_TEXT_LENGTH, ",%" PRId64, mark->at_ms);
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

static bool copy_fact_text(const struct topic_import *import, struct str value, const char **ret)
{
    *ret = arena_str_dup(import->arena, value);
    if (*ret == NULL && !str_is_null(value))
        cli_error(import->cli, "%s", pst_status_text(PST_NOMEM));
    return *ret != NULL || str_is_null(value);
}

/* The broker lists the mark only if the request names it. For a missing topic, both arrays stay as
 * they are. */
static bool describe_live_settings(const struct topic_import *import, const char *name, const char **own,
                                   const char **defaults)
{
    struct str keys[CONFIG_COUNT];
    struct config_query query = {&(struct pst_resource){PST_RESOURCE_TOPIC, name}, 1, -1, keys,
                                 .with_synonyms = true};
    const struct pst_configs *found = NULL;
    struct pst_outcome outcome = {0};
    struct pst_error error;
    pst_err_t code;
    bool is_read;

    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++)
        if (row->resource == METADATA_RESOURCE_TOPIC)
            keys[query.key_count++] = str_of(row->name);
    code = admin_query_configs(import->cli->client, &query, CLI_TIMEOUT_MS, &found, &error);
    if (code == 0 && found->resources->code != PST_KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        outcome_set(&outcome, found->resources->code, str_of(found->resources->text));
    is_read = check_live_call(import->cli, name, code, &error, &outcome);
    for (size_t i = 0; is_read && i < found->resources->value_count; i++) {
        const struct pst_config_value *setting = &found->resources->values[i];
        const struct config_row *row = config_row_find(METADATA_RESOURCE_TOPIC, str_of(setting->name));
        bool is_own = setting->source == PST_SOURCE_TOPIC;
        const char *inherited = setting->synonym_count > 1 ? setting->synonyms[1].value : NULL;

        is_read = row == NULL ||
                  (copy_fact_text(import, str_of(is_own ? setting->value : NULL), &own[row - config_rows]) &&
                   copy_fact_text(import, str_of(is_own ? inherited : setting->value),
                                  &defaults[row - config_rows]));
    }
    pst_result_free(found);
    return is_read;
}

bool live_topic_read_settings(struct topic_import *import)
{
    return import->live.partition_count == 0 ||
           describe_live_settings(import, import->name, import->live.own, import->facts.defaults);
}

bool live_topic_describe(const struct cli *cli, const char *name, struct live_topic *live)
{
    const struct pst_topics *found;
    struct pst_outcome outcome = {0};
    struct pst_error error;
    pst_err_t code = pst_describe_topics(cli->client, &name, 1, CLI_TIMEOUT_MS, &found, &error);

    if (code == 0 && found->count > 0 && found->topics->code != PST_KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        outcome_set(&outcome, found->topics->code, str_null());
        memcpy(&live->id, found->topics->topic_id, sizeof live->id);
        live->partition_count = (int32_t)found->topics->partition_count;
        live->replica_count =
            live->partition_count > 0 ? (int32_t)found->topics->partitions->replica_count : 0;
        live->leader_epoch = INT32_MAX;
        live->in_sync_count = 0;
        for (int32_t i = 0; i < live->partition_count; i++) {
            live->in_sync_count += found->topics->partitions[i].in_sync_count;
            live->leader_epoch =
                (int32_t)min_i64(live->leader_epoch, found->topics->partitions[i].leader_epoch);
            live->highest_epoch =
                (int32_t)max_i64(live->highest_epoch, found->topics->partitions[i].leader_epoch);
        }
    }
    if (code == 0)
        pst_result_free(found);
    return check_live_call(cli, name, code, &error, &outcome);
}

/* A user may lack the permission to ask. The topic then shows the defaults once it is created. */
static void find_broker_defaults(struct topic_import *import)
{
    const struct pst_cluster *cluster = import->sources->running;
    const struct pst_configs *found;
    struct pst_error error;
    char id[16];

    snprintf(id, sizeof id, "%d", cluster->broker_count > 0 ? cluster->brokers->id : -1);
    if (pst_describe_configs(import->cli->client, &(struct pst_resource){PST_RESOURCE_BROKER, id}, 1, false,
                             false, CLI_TIMEOUT_MS, &found, &error) != 0)
        return;
    for (size_t i = 0; i < found->resources->value_count; i++)
        for (size_t k = 0; k < CONFIG_COUNT; k++)
            if (str_equal_text(str_of(config_rows[k].option), found->resources->values[i].name))
                import->facts.defaults[k] =
                    arena_str_dup(import->arena, str_of(found->resources->values[i].value));
    pst_result_free(found);
}

struct filtered_search {
    struct topic_import *import;
    const struct metadata_image *image;
    bool is_read;
};

static bool check_filtered_topic(void *arg, const struct metadata_topic *topic)
{
    struct filtered_search *search = arg;
    struct topic_import *import = search->import;
    const char *own[CONFIG_COUNT] = {0}, *defaults[CONFIG_COUNT];

    if (str_equal_text(extra_config_stored(search->image, EXTRA_TOPIC_COPY_OF, metadata_topic_name(topic)),
                       import->name))
        search->is_read = describe_live_settings(import, topic->name, own, defaults);
    if (str_equal_text(str_of(own[TOPIC_COPY_OF]), import->name))
        search->is_read &= copy_fact_text(import, metadata_topic_name(topic), &import->facts.filtered_topic);
    return search->is_read;
}

/* The metadata that comes with a deleted topic's last records lacks the other topics, so this reads that of
 * the following round. */
static bool find_filtered_topic(struct topic_import *import)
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
    return search.is_read;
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

static int16_t old_replica_count(const struct deleted_topic *old)
{
    return (int16_t)metadata_topic_find_by_id(old->bucket.metadata.image, &old->topic->id)
        ->partitions[0]
        ->replica_count;
}

/* A user may lack the permission to ask. A queue leaves out its finished jobs, so its objects do not tell its
 * size. An empty topic keeps its own number of replicas. */
static bool find_free_space(struct topic_import *import)
{
    const struct deleted_topic *old = import->sources;
    struct plan_facts *facts = &import->facts;
    const struct pst_log_dirs *dirs;
    struct pst_error error;

    for (int32_t i = 0; i < old->topic->partition_count; i++)
        if (!facts->is_of_queue)
            facts->needed_bytes += old->partitions[i].object_bytes + old->partitions[i].copy_bytes;
        else if (!topic_import_measure(import, i, &facts->needed_bytes))
            return false;
    facts->needed_bytes *= import->live.partition_count > 0 && !import->live.has_records
                               ? import->live.replica_count
                               : min_i64(old_replica_count(old), (int64_t)old->running->broker_count);
    if (pst_describe_log_dirs(import->cli->client, -1, CLI_TIMEOUT_MS, &dirs, &error) != 0)
        return true;
    for (size_t i = 0; i < dirs->count; i++)
        if (dirs->dirs[i].usable_bytes >= 0)
            facts->free_bytes = max_i64(facts->free_bytes, 0) + dirs->dirs[i].usable_bytes;
    facts->needed_bytes += facts->is_of_queue ? 0 : live_bytes_only_in_bucket(dirs, import->name);
    pst_result_free(dirs);
    return true;
}

/* If an earlier attempt has closed the topic, the next step finds its records, and can open it again. */
bool live_topic_gather(struct topic_import *import)
{
    struct live_topic *live = &import->live;
    bool is_closed =
        live->mark.state == IMPORT_FILLING || (live->mark.state == IMPORT_CHECKING && !import->cli->dry_run);
    struct pst_error error;
    int64_t start, end;

    for (int32_t i = 0; i < live->partition_count && !live->has_records && !is_closed; i++) {
        pst_err_t code =
            pst_watermarks(import->cli->client, import->name, i, CLI_TIMEOUT_MS, &start, &end, &error);

        if (!check_live_call(import->cli, import->name, code, &error, &(struct pst_outcome){0}))
            return false;
        live->has_records = end > 0;
    }
    for (enum config_id id = 0; id < CONFIG_COUNT; id++)
        if (!copy_fact_text(import, deleted_topic_setting(import->sources, id), &import->facts.old[id]))
            return false;
    import->facts.free_bytes = -1;
    import->facts.is_of_queue = import_is_of_queue(import);
    import->facts.old_partition_count = import->sources->topic->partition_count;
    if (live->partition_count == 0)
        find_broker_defaults(import);
    /* An earlier attempt with the same source has passed these two checks. */
    return uuid_equal(live->mark.ids, import->mark.ids) ||
           (find_free_space(import) && find_filtered_topic(import));
}

/* ---- changing ---- */

/* A request, and its result. */
struct settings_change {
    struct pst_setting at[CONFIG_COUNT]; /* a NULL value deletes the setting */
    size_t count;
    bool only_validates;
    pst_err_t code;
    struct pst_error error;
    struct pst_outcome outcome;
};

static void change_setting(struct settings_change *change, const char *name, const char *value)
{
    change->at[change->count++] = (struct pst_setting){.name = name, .value = value};
}

static void alter_live_resource(const struct topic_import *import, int type, struct settings_change *change)
{
    struct pst_config_change changes[CONFIG_COUNT];
    struct pst_resource_changes resource = {type, import->name, changes, change->count};

    for (const struct pst_setting *one = change->at; one < change->at + change->count; one++)
        changes[one - change->at] = (struct pst_config_change){
            one->name, one->value != NULL ? PST_CONFIG_SET : PST_CONFIG_DELETE, one->value};
    change->code = pst_alter_configs(import->cli->client, &resource, 1, change->only_validates,
                                     CLI_TIMEOUT_MS, &change->error);
    change->outcome = resource.outcome;
}

static void create_live_topic(const struct topic_import *import, const char *name,
                              struct settings_change *change)
{
    const struct deleted_topic *old = import->sources;
    int16_t replica_count = (int16_t)min_i64(old_replica_count(old), (int64_t)old->running->broker_count);
    struct pst_new_topic topic = {name, old->topic->partition_count, replica_count, change->at,
                                  change->count};

    change->code = pst_create_topics(import->cli->client, &topic, 1, change->only_validates, CLI_TIMEOUT_MS,
                                     &change->error);
    change->outcome = topic.outcome;
    if (change->code == 0 && topic.outcome.code == 0 && !change->only_validates &&
        replica_count < old_replica_count(old))
        cli_error(import->cli,
                  "%s gets fewer replicas than it had, because the number of running brokers is %d", name,
                  replica_count);
}

static bool check_settings_change(const struct topic_import *import, const struct settings_change *change)
{
    return check_live_call(import->cli, import->name, change->code, &change->error, &change->outcome);
}

/* A broker does not check the settings of a new topic whose name is taken, so this asks with a longer name.
 * If the user may not create that one, the settings are checked as a change of the live topic. */
bool live_topic_validate(const struct topic_import *import)
{
    const struct planned_setting *settings = import->plan.settings;
    struct settings_change change = {.only_validates = true};
    bool alters = import->plan.step == STEP_FILL;
    char unused[PART_NAME_BYTES];

    for (enum config_id id = 0; id < CONFIG_COUNT; id++)
        if (settings[id].value != NULL)
            change_setting(&change, config_rows[id].name, settings[id].value);
    if (!alters)
        create_live_topic(import, import->name, &change);
    if (change.outcome.code == PST_KAFKA_TOPIC_ALREADY_EXISTS) {
        snprintf(unused, sizeof unused, "%.200s-undelete-check", import->name);
        create_live_topic(import, unused, &change);
        alters = change.outcome.code != 0 && change.outcome.code != PST_KAFKA_INVALID_CONFIG;
    }
    for (enum config_id id = 0; id < CONFIG_COUNT; id++)
        if (settings[id].value == NULL && settings[id].is_lost && !settings[id].is_deferred)
            change_setting(&change, config_rows[id].name, NULL);
    if (alters)
        alter_live_resource(import, PST_RESOURCE_TOPIC, &change);
    return (import->cli->dry_run && change.outcome.code == PST_KAFKA_TOPIC_AUTHORIZATION_FAILED) ||
           check_settings_change(import, &change);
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
    if (topic.partitions <= import->live.partition_count)
        return true;
    import->live.partition_count = topic.partitions;
    return check_live_call(
        import->cli, import->name,
        pst_create_partitions(import->cli->client, &topic, 1, false, CLI_TIMEOUT_MS, &error), &error,
        &topic.outcome);
}

bool live_topic_mark(struct topic_import *import, enum import_state state)
{
    struct settings_change change = {0};
    char room[MARK_BYTES];

    import->mark.state = state;
    change_setting(&change, MARK_SETTING, format_import_mark(&import->mark, room));
    if (state == IMPORT_FILLING && !grow_live_topic(import))
        return false;
    for (enum config_id id = 0; id < CONFIG_COUNT; id++)
        if (state == IMPORT_FILLING && import->plan.settings[id].is_changed)
            change_setting(&change, config_rows[id].name, import->plan.settings[id].value);
        else if (state == IMPORT_DONE && import->plan.settings[id].is_deferred)
            change_setting(&change, config_rows[id].name, import->facts.old[id]);
    if (import->live.partition_count == 0) /* a client may be faster */
        create_live_topic(import, import->name, &change);
    if (import->live.partition_count > 0 || change.outcome.code == PST_KAFKA_TOPIC_ALREADY_EXISTS)
        alter_live_resource(import, PST_RESOURCE_TOPIC, &change);
    if (!check_settings_change(import, &change))
        return false;
    /* In a cluster, a broker hears of a new topic a moment after the controller has confirmed it. */
    for (int pauses = 0; import->live.partition_count == 0;
         cli_sender_wait(NULL, pauses++ > 0 ? 100000 : 0)) {
        if (pauses == CLI_TIMEOUT_MS / 100)
            cli_error(import->cli, "the topic %s has disappeared; run the command again", import->name);
        if (pauses == CLI_TIMEOUT_MS / 100 || !live_topic_describe(import->cli, import->name, &import->live))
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
    struct delete_topics_response response = {0};
    struct pst_outcome outcome = {0};
    enum kafka_error error;

    /* In a cluster, a broker guards a queue's topics until it has heard that the queue is suspended. */
    for (int pauses = 0;; cli_sender_wait(NULL, 100000)) {
        error = sender.base.send(&sender.base, &(struct outgoing_request){.broker = TO_CONTROLLER,
                                                                          .api_key = API_DELETE_TOPICS,
                                                                          .version = 6,
                                                                          .request = &request,
                                                                          .response = &response,
                                                                          .arena = import->arena});
        if (error != KAFKA_NONE || response.responses_count != 1 || !import_is_of_queue(import) ||
            response.responses->error_code != KAFKA_POLICY_VIOLATION || ++pauses == CLI_TIMEOUT_MS / 100)
            break;
    }
    if (error == KAFKA_NONE && response.responses_count == 1)
        outcome_set(&outcome, response.responses->error_code, response.responses->error_message);
    return check_live_call(import->cli, import->name, error, &sender.error, &outcome);
}

bool live_queue_configure(const struct topic_import *jobs, bool is_ready)
{
    struct settings_change change = {0};

    for (enum config_id id = 0; is_ready && id < CONFIG_COUNT; id++)
        if (config_rows[id].resource == METADATA_RESOURCE_GROUP && jobs->facts.old[id] != NULL)
            change_setting(&change, config_rows[id].name, jobs->facts.old[id]);
    if (!is_ready) {
        change_setting(&change, QUEUE_GROUP_SETTING, "incomplete");
        change_setting(&change, "share.auto.offset.reset", "earliest");
    }
    if (change.count > 0)
        alter_live_resource(jobs, PST_RESOURCE_GROUP, &change);
    return check_settings_change(jobs, &change);
}
