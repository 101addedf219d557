#include "client/cli/cluster/cordon.h"

#include "client/cli/core/json_line.h"
#include "client/cli/core/topic_settings.h"
#include "client/cli/ops/cli_sender.h"
#include "common/array_length.h"
#include "protocol/api.h"
#include "protocol/drain_settings.h"

#include "msg/incremental_alter_configs.h"

#include <unistd.h>

#define CORDON_METADATA_VERSION 30 /* 4.3-IV0 */
#define CORDON_ARENA_BYTES      (1u << 20)
#define CORDON_POLL_US          50000
#define CORDON_WAIT_US          10000000

bool is_cordoned_broker(const struct pst_log_dirs *dirs, int32_t id)
{
    bool has_dirs = false;

    for (size_t i = 0; dirs != NULL && i < dirs->count; i++) {
        if (dirs->dirs[i].broker != id)
            continue;
        if (dirs->dirs[i].code == 0 && !dirs->cordoned[i])
            return false;
        has_dirs = true;
    }
    return has_dirs;
}

/* The dynamic settings of one broker. */
struct cordon_settings {
    bool has_cordon;
    bool is_drained;
};

static bool is_set_for_broker(const struct pst_resource_configs *settings, const char *key)
{
    const struct pst_config_value *value = topic_settings_find(settings, key);

    return value != NULL && value->source == PST_SOURCE_DYNAMIC_BROKER;
}

/* This and the next function return false after printing an error. */
static bool read_cordon(const struct cli *cli, int32_t id, struct cordon_settings *ret)
{
    char name[16];
    const struct pst_resource resource = {PST_RESOURCE_BROKER, name};
    const struct pst_configs *configs;
    struct pst_error error;
    bool is_read;

    snprintf(name, sizeof name, "%d", id);
    if (pst_describe_configs(cli->client, &resource, 1, false, false, CLI_TIMEOUT_MS, &configs, &error) !=
        0) {
        cli_report_error(cli, CORDON_KEY, &error);
        return false;
    }
    is_read = configs->resources->code == 0;
    if (!is_read)
        cli_report_code(cli, configs->resources->code, configs->resources->text, CORDON_KEY " of broker %d",
                        id);
    *ret = (struct cordon_settings){.has_cordon = is_set_for_broker(configs->resources, CORDON_KEY),
                                    .is_drained = is_set_for_broker(configs->resources, DRAINED_KEY)};
    pst_result_free(configs);
    return is_read;
}

static bool alter_cordon(const struct cli *cli, int32_t id, const struct pst_config_change *changes,
                         size_t count)
{
    char name[16];
    struct pst_resource_changes resource = {
        .type = PST_RESOURCE_BROKER, .name = name, .changes = changes, .change_count = count};
    struct pst_error error;

    snprintf(name, sizeof name, "%d", id);
    if (pst_alter_configs(cli->client, &resource, 1, false, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(cli, CORDON_KEY, &error);
        return false;
    }
    if (resource.outcome.code != 0)
        cli_report_code(cli, resource.outcome.code, resource.outcome.text, CORDON_KEY " of broker %d", id);
    return resource.outcome.code == 0;
}

/* A broker tells the controllers when it applies the setting.  Returns false if it has not done so
 * in time. */
static bool await_cordon(const struct cli *cli, int32_t id, bool is_wanted)
{
    int64_t deadline_us = cli_now_us() + CORDON_WAIT_US;

    for (; cli_now_us() < deadline_us; usleep(CORDON_POLL_US)) {
        const struct pst_log_dirs *dirs;
        bool is_cordoned;

        if (pst_describe_log_dirs(cli->client, id, CLI_TIMEOUT_MS, &dirs, NULL) != 0)
            return true; /* the user may not look, and the controllers have accepted the setting */
        is_cordoned = is_cordoned_broker(dirs, id);
        pst_result_free(dirs);
        if (is_cordoned == is_wanted)
            return true;
    }
    return false;
}

static void print_cordon_json(int32_t id, const char *field, const char *value)
{
    struct buf *json = json_line_begin();

    json_put_number(json, "node", id);
    json_put_text(json, field, str_of(value));
    json_line_end(stdout);
}

/* Also true if the level is unknown. */
static bool can_cluster_cordon(const struct cli *cli)
{
    const struct pst_features *features;
    bool can = true;

    if (pst_describe_features(cli->client, -1, CLI_TIMEOUT_MS, &features, NULL) != 0)
        return true;
    for (size_t i = 0; i < features->count; i++)
        if (strcmp(features->features[i].name, "metadata.version") == 0)
            can = features->features[i].level >= CORDON_METADATA_VERSION;
    pst_result_free(features);
    return can;
}

/* If the operator has cordoned some directories, the cordon stays the operator's, so that a cancelled
 * drain does not open those directories.  Returns whether the cordon is the drain's own. */
static bool cordon_broker(const struct cli *cli, int32_t id)
{
    static const struct pst_config_change changes[] = {{CORDON_KEY, PST_CONFIG_SET, CORDON_ALL},
                                                       {DRAINED_KEY, PST_CONFIG_SET, "true"}};
    struct cordon_settings old;

    if (!read_cordon(cli, id, &old) || !alter_cordon(cli, id, changes, old.has_cordon ? 1 : 2) ||
        !await_cordon(cli, id, true)) {
        cli_error(cli, "warning: broker %d may still get new partitions; if it does, drain it again", id);
        return false;
    }
    if (cli->json)
        print_cordon_json(id, "outcome", "cordoned");
    else
        printf("broker %d gets no new partitions; to use it again, run penstock cluster drain %d --undo "
               "--execute\n",
               id, id);
    return !old.has_cordon;
}

struct broker_ids cordon_brokers(const struct layout *layout, struct broker_ids ids)
{
    int32_t *cordoned = layout_array(layout, ids.count, sizeof *cordoned);
    struct broker_ids ret = {cordoned, 0};
    bool has_other = false;

    for (size_t i = 0; i < layout->cluster->broker_count; i++)
        has_other |= !broker_ids_has(ids, layout->cluster->brokers[i].id);
    for (size_t i = 0; has_other && i < ids.count;
         i++) { /* without another broker, no topic could be created */
        if (layout_broker(layout, ids.at[i]) == NULL || is_cordoned_broker(layout->dirs, ids.at[i]))
            continue;
        if (!can_cluster_cordon(layout->cli))
            cli_error(
                layout->cli,
                "warning: broker %d may still get new partitions, because metadata.version is older than "
                "Kafka 4.3's; if it does, drain it again",
                ids.at[i]);
        else if (cordon_broker(layout->cli, ids.at[i]))
            cordoned[ret.count++] = ids.at[i];
    }
    return ret;
}

static bool uncordon_broker(const struct layout *layout, int32_t id, bool execute)
{
    const struct cli *cli = layout->cli;
    struct pst_config_change changes[2];
    struct cordon_settings old;
    size_t count = 0;

    if (layout_broker(layout, id) == NULL) {
        cli_error(cli, "broker %d is not online; start it first", id);
        return false;
    }
    if (!read_cordon(cli, id, &old))
        return false;
    if (old.has_cordon)
        changes[count++] = (struct pst_config_change){CORDON_KEY, PST_CONFIG_DELETE, NULL};
    if (old.is_drained)
        changes[count++] = (struct pst_config_change){DRAINED_KEY, PST_CONFIG_DELETE, NULL};
    if (execute && count > 0 && !alter_cordon(cli, id, changes, count))
        return false;
    if (execute && !await_cordon(cli, id, false)) {
        cli_error(cli,
                  "broker %d still has no directory for new partitions; remove " CORDON_KEY
                  " from its file, or repair its disks, and restart it",
                  id);
        return false;
    }
    if (cli->json)
        print_cordon_json(id, execute ? "outcome" : "plan", execute ? "uncordoned" : "uncordon");
    else if (execute)
        printf("broker %d gets new partitions again; penstock partitions rebalance gives it existing ones\n",
               id);
    else
        printf("remove the dynamic " CORDON_KEY " of broker %d, so that it gets new partitions\n", id);
    return true;
}

bool uncordon_brokers(const struct layout *layout, struct broker_ids ids, bool execute)
{
    bool is_done = true;

    for (size_t i = 0; i < ids.count; i++)
        is_done &= uncordon_broker(layout, ids.at[i], execute);
    return is_done;
}

/* The library would send the request to that broker itself. */
void uncordon_leaving_broker(const struct cli *cli, int32_t id)
{
    struct incremental_alter_configs_request_alterable_config changes[] = {
        {STR_LITERAL(CORDON_KEY), PST_CONFIG_DELETE, str_null()},
        {STR_LITERAL(DRAINED_KEY), PST_CONFIG_DELETE, str_null()}};
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = PST_RESOURCE_BROKER, .configs = changes, .configs_count = ARRAY_LENGTH(changes)};
    struct incremental_alter_configs_request request = {.resources = &resource, .resources_count = 1};
    struct incremental_alter_configs_response response = {0};
    const struct outgoing_request outgoing = {.broker = TO_ANY_BROKER,
                                              .api_key = API_INCREMENTAL_ALTER_CONFIGS,
                                              .version = 1,
                                              .request = &request,
                                              .response = &response,
                                              .arena = arena_new(CORDON_ARENA_BYTES)};
    struct cli_sender sender = cli_sender_of(cli, CLI_TIMEOUT_MS);
    enum kafka_error error;
    char name[16];

    snprintf(name, sizeof name, "%d", id);
    resource.resource_name = str_of(name);
    error = outgoing.arena == NULL ? KAFKA_UNKNOWN_SERVER_ERROR : sender.base.send(&sender.base, &outgoing);
    if (error == KAFKA_NONE && response.responses_count == 1)
        error = response.responses->error_code;
    if (error != KAFKA_NONE && error != KAFKA_BROKER_ID_NOT_REGISTERED)
        cli_error(cli,
                  "warning: the id %d may still be cordoned (%s); if a new broker takes it, run penstock "
                  "cluster drain %d --undo --execute",
                  id, kafka_error_name(error), id);
    arena_free(outgoing.arena);
}
