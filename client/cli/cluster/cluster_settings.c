#include "client/cli/cluster/cluster_settings.h"

#include "client/cli/core/json_line.h"
#include "client/cli/core/name_list.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/print.h"
#include "client/cli/core/topic_settings.h"
#include "client/cli/ops/cli_plans.h"
#include "common/os/secret_arguments.h"
#include "common/text/units.h"
#include "protocol/error_codes.h"
#include "protocol/error_texts.h"

#include <stdlib.h>

#define DEFAULTS_MAX 64
#define KRAFT_VERSION                                                                                        \
    "kraft.version" /* raising it needs other settings on the controllers, so it is left alone */
#define METADATA_VERSION "metadata.version"

/* ---- defaults ---- */

/* `change` is NULL when the defaults are only listed.  No value of a sensitive setting is printed. */
static void print_cluster_default(const struct cli *cli, const char *name, const struct pst_config_value *old,
                                  const struct pst_config_change *change)
{
    const char *value = old == NULL ? NULL : old->value != NULL ? old->value : "(hidden)";
    const char *new_value = change == NULL || change->value == NULL ? NULL
                            : is_secret_key(str_of(name))           ? "(hidden)"
                                                                    : change->value;

    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "name", str_of(name));
        json_put_text(json, "value", str_of(value));
        if (change != NULL)
            json_put_text(json, "new_value", str_of(new_value));
        json_line_end(stdout);
    } else if (change == NULL) {
        cli_printf(stdout, "%s=%s\n", name, value);
    } else {
        cli_printf(stdout, "%s  %s -> %s\n", name, value != NULL ? value : "each broker's own",
                   new_value != NULL ? new_value : "each broker's own");
    }
}

struct override_search {
    const struct pst_topics *topics;
    const char *settings[DEFAULTS_MAX];
    struct name_list found[DEFAULTS_MAX];
    size_t count;
};

static void find_overrides(void *arg, size_t topic_index, const struct pst_resource_configs *settings)
{
    struct override_search *search = arg;

    for (size_t i = 0; i < search->count && !search->topics->topics[topic_index].internal; i++) {
        const struct pst_config_value *value = topic_settings_find(settings, search->settings[i]);

        if (value != NULL && value->source == PST_SOURCE_TOPIC)
            name_list_add(&search->found[i], str_of(settings->name));
    }
}

static void warn_of_overriding_topics(const struct cli *cli, const struct pst_resource_changes *resource)
{
    struct override_search search = {0};

    for (size_t i = 0; i < resource->change_count; i++) {
        search.settings[search.count] = topic_setting_of_option(resource->changes[i].name);
        search.count += search.settings[search.count] != NULL;
    }
    if (search.count == 0)
        return;
    if (pst_describe_topics(cli->client, NULL, 0, CLI_CONNECT_MS, &search.topics, NULL) != 0 ||
        !topic_settings_each(cli, search.topics, find_overrides, &search))
        cli_error(cli, "warning: it is not known which topics override these defaults");
    for (size_t i = 0; i < search.count; i++) {
        if (search.found[i].count > 0)
            cli_error(cli,
                      "warning: the default does not apply to these topics, which have their own %s: %.*s; "
                      "to let one follow the default, run penstock configs delete -t TOPIC %s",
                      search.settings[i], STR_FORMAT(buf_view(&search.found[i].text)), search.settings[i]);
        buf_free(&search.found[i].text);
    }
    pst_result_free(search.topics);
}

static int change_cluster_defaults(const struct cli *cli, const struct pst_resource_configs *old,
                                   struct pst_resource_changes *resource, bool execute)
{
    if (!cli_change_settings(cli, resource, execute ? SETTINGS_CHANGE : SETTINGS_VALIDATE, "defaults"))
        return CLI_FAILED;
    for (size_t i = 0; i < resource->change_count; i++)
        print_cluster_default(cli, resource->changes[i].name,
                              topic_settings_find(old, resource->changes[i].name), &resource->changes[i]);
    warn_of_overriding_topics(cli, resource);
    if (cli_executes(cli, execute))
        cli_print_done(cli, "changed", "cluster", "defaults");
    return CLI_OK;
}

int cluster_defaults(struct cli *cli, bool execute)
{
    const struct pst_resource cluster = {PST_RESOURCE_BROKER, ""};
    struct pst_config_change changes[DEFAULTS_MAX];
    struct pst_resource_changes resource = {.type = cluster.type, .name = cluster.name, .changes = changes};
    char numbers[DEFAULTS_MAX][UNITS_TEXT_BYTES];
    const struct pst_configs *old;
    struct pst_error error;
    int code = CLI_OK;

    if (cli->argc - 1 > DEFAULTS_MAX)
        return cli_usage(cli, "at most %d settings at once", DEFAULTS_MAX);
    for (int i = 1; i < cli->argc; i++) {
        char *equals = strchr(cli->argv[i], '=');
        const char *value;

        if (equals == NULL)
            return cli_usage(cli, "%s: expected KEY=VALUE, or KEY= to remove a default", cli->argv[i]);
        *equals = '\0';
        value = cli_setting_value(cli, cli->argv[i], equals + 1, numbers[i - 1]);
        if (value == NULL)
            return CLI_USAGE;
        changes[resource.change_count++] =
            value[0] == '\0' ? (struct pst_config_change){cli->argv[i], PST_CONFIG_DELETE, NULL}
                             : (struct pst_config_change){cli->argv[i], PST_CONFIG_SET, value};
    }
    if (!cli_connect(cli))
        return CLI_FAILED;
    if (pst_describe_configs(cli->client, &cluster, 1, false, false, CLI_TIMEOUT_MS, &old, &error) != 0) {
        cli_report_error(cli, "defaults", &error);
        return CLI_FAILED;
    }
    if (old->resources->code != 0) {
        cli_report_code(cli, old->resources->code, old->resources->text, "defaults");
        code = CLI_FAILED;
    } else if (resource.change_count > 0) {
        code = change_cluster_defaults(cli, old->resources, &resource, execute);
    } else {
        for (size_t i = 0; i < old->resources->value_count; i++)
            print_cluster_default(cli, old->resources->values[i].name, &old->resources->values[i], NULL);
    }
    pst_result_free(old);
    return code;
}

/* ---- feature levels ---- */

/* Lowers each level_max to what every broker supports.  Returns false after printing an error. */
static bool limit_to_all_brokers(const struct cli *cli, struct pst_feature *features, size_t count)
{
    const struct pst_cluster *cluster = NULL;
    struct pst_error error;
    pst_err_t code = pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &cluster, &error);

    for (size_t i = 0; code == 0 && i < cluster->broker_count; i++) {
        const struct pst_features *own = NULL;

        code = pst_describe_features(cli->client, cluster->brokers[i].id, CLI_TIMEOUT_MS, &own, &error);
        for (size_t k = 0; code == 0 && k < count; k++) {
            int16_t supported = 0;

            for (size_t m = 0; m < own->count; m++)
                if (strcmp(own->features[m].name, features[k].name) == 0)
                    supported = own->features[m].level_max;
            if (supported < features[k].level_max)
                features[k].level_max = supported;
        }
        pst_result_free(own);
    }
    if (code != 0)
        cli_report_error(cli, "features", &error);
    pst_result_free(cluster);
    return code == 0;
}

/* The controllers' own limits show only in their refusals, so this tries the levels from the highest down.
 * Returns the level reached, or -1 after printing an error. */
static int raise_feature(const struct cli *cli, const struct pst_feature *feature, bool execute,
                         struct pst_error *refusal)
{
    for (int16_t level = feature->level_max; level > feature->level; level--) {
        pst_err_t code =
            pst_upgrade_feature(cli->client, feature->name, level, !execute, CLI_TIMEOUT_MS, refusal);

        if (code == 0)
            return level;
        if (code != KAFKA_INVALID_UPDATE_VERSION && code != KAFKA_INVALID_REQUEST &&
            code != KAFKA_FEATURE_UPDATE_FAILED) {
            cli_report_error(cli, feature->name, refusal);
            return -1;
        }
    }
    return feature->level;
}

/* Returns NULL unless something holds the feature back.  A level that the active controller does not know is
 * no obstacle: the feature then has the highest level that this cluster can have. */
static const char *feature_obstacle(const struct pst_error *refusal)
{
    return refusal->code == 0 || strstr(refusal->text, LOCAL_CONTROLLER_TEXT) != NULL ? NULL : refusal->text;
}

/* `reason` is NULL unless the controllers refuse every higher level. */
static void print_feature_level(const struct cli *cli, const struct pst_feature *feature, int level,
                                const char *reason)
{
    if (reason != NULL && text_starts_with(reason, FEATURE_REFUSED_TEXT))
        reason += strlen(FEATURE_REFUSED_TEXT);
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "feature", str_of(feature->name));
        json_put_number(json, "level", feature->level);
        json_put_number(json, "new_level", level);
        json_put_text(json, "refused", str_of(reason));
        json_line_end(stdout);
    } else if (level > feature->level) {
        cli_printf(stdout, "%-34s %d -> %d\n", feature->name, feature->level, level);
    } else {
        cli_printf(stdout, "%-34s %d%s%s\n", feature->name, level,
                   reason != NULL ? "  the controllers refuse a higher level: " : "",
                   reason != NULL ? reason : "");
    }
}

static int upgrade_features(const struct cli *cli, const struct pst_feature *features, size_t count,
                            bool execute)
{
    bool is_raised = false;

    for (int pass = 0; pass < 2; pass++) { /* the other features depend on metadata.version */
        for (size_t i = 0; i < count; i++) {
            struct pst_error refusal = {0};
            int level;

            if ((strcmp(features[i].name, METADATA_VERSION) == 0) != (pass == 0) ||
                strcmp(features[i].name, KRAFT_VERSION) == 0)
                continue;
            level = raise_feature(cli, &features[i], execute, &refusal);
            if (level < 0)
                return CLI_FAILED;
            print_feature_level(cli, &features[i], level,
                                level == features[i].level ? feature_obstacle(&refusal) : NULL);
            is_raised |= level > features[i].level;
        }
    }
    if (is_raised && cli_executes(cli, execute))
        cli_print_done(cli, "upgraded", "cluster", "features");
    return CLI_OK;
}

int cluster_upgrade(struct cli *cli, bool execute)
{
    const struct pst_features *found;
    struct pst_feature *features;
    struct pst_error error;
    int code = CLI_FAILED;

    if (!cli_connect(cli))
        return CLI_FAILED;
    if (pst_describe_features(cli->client, -1, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(cli, "features", &error);
        return CLI_FAILED;
    }
    features = calloc(found->count + 1, sizeof *features);
    if (features == NULL) {
        cli_error(cli, "out of memory");
    } else {
        memcpy(features, found->features, found->count * sizeof *features);
        if (limit_to_all_brokers(cli, features, found->count))
            code = upgrade_features(cli, features, found->count, execute);
    }
    free(features);
    pst_result_free(found);
    return code;
}
