/* penstock configs: describe and alter the settings of topics, groups and brokers. */
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/old_copies.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/ops/cli_plans.h"

#include <stdlib.h>
#include <string.h>

#define CHANGES_MAX 64

static const char usage[] =
    "usage: penstock configs describe (-t TOPIC | -G GROUP | -n BROKER) [--all] [--docs] [NAME]...\n"
    "       penstock configs set (-t TOPIC | -G GROUP | -n BROKER) KEY=VALUE...\n"
    "       penstock configs delete (-t TOPIC | -G GROUP | -n BROKER) KEY...      (restores the default)\n"
    "       penstock configs append (-t TOPIC | -G GROUP | -n BROKER) KEY=VALUE...     (for list settings)\n"
    "       penstock configs subtract (-t TOPIC | -G GROUP | -n BROKER) KEY=VALUE...   (for list settings)\n";

static const char examples[] = "  penstock configs describe -t orders --all --docs\n"
                               "  penstock configs set -t orders retention.ms=30d retention.bytes=10GB\n"
                               "  penstock configs set -G workers share.auto.offset.reset=earliest\n"
                               "  penstock configs set -n default min.insync.replicas=1\n"
                               "  penstock configs delete -t orders retention.ms\n";

struct configs {
    struct cli cli;
    const char *topic;
    const char *group;
    const char *node;
    bool all;
    bool docs;
};

static const struct cli_flag flags[] = {
    {'t', "topic", "TOPIC", CLI_TEXT(struct configs, topic), NULL, "the settings of this topic"},
    {'G', "group", "GROUP", CLI_TEXT(struct configs, group), NULL,
     "the settings of this group, which need not exist yet"},
    {'n', "node", "ID", CLI_TEXT(struct configs, node), NULL,
     "the settings of this broker; -n default selects the cluster-wide settings, which override the brokers' "
     "files"},
    {'a', "all", NULL, CLI_SWITCH(struct configs, all), "describe",
     "include settings that have their default value"},
    {'d', "docs", NULL, CLI_SWITCH(struct configs, docs), "describe", "include each setting's documentation"},
};

static void print_value(const struct configs *configs, const struct pst_config_value *value)
{
    const char *source = pst_config_source_name(value->source), *note = value->read_only ? ", read-only" : "";

    if (configs->docs && !configs->cli.json && !configs->cli.quiet) {
        cli_printf(stdout, "%s=%s  (%s%s)\n", value->name, value->value != NULL ? value->value : "", source,
                   note);
        if (value->doc != NULL)
            cli_printf(stdout, "    %s\n", value->doc);
        return;
    }
    table_text(value->name);
    table_text(source);
    table_append("%s", note);
    table_text(value->value);
    json_put_bool(table_json(), "read_only", value->read_only);
    json_put_bool(table_json(), "sensitive", value->sensitive);
    table_end_row();
}

static bool is_named(const struct configs *configs, const char *name)
{
    for (int i = 1; i < configs->cli.argc; i++) {
        if (strcmp(configs->cli.argv[i], name) == 0)
            return true;
    }
    return configs->cli.argc == 1;
}

static bool is_cluster_default(const struct configs *configs)
{
    return configs->node != NULL && strcmp(configs->node, "default") == 0;
}

/* Returns the resource's name for messages. */
static const char *resource_label(const struct configs *configs)
{
    return configs->topic != NULL ? configs->topic : configs->group != NULL ? configs->group : configs->node;
}

/* Checks that the broker exists, because a request to a missing broker would wait for it. Returns false
 * after printing an error. */
static bool knows_node(const struct configs *configs)
{
    const struct pst_cluster *cluster;
    struct pst_error error;
    bool found = false;
    int64_t node;

    if (!cli_number(&configs->cli, "-n", configs->node, 0, INT32_MAX, &node))
        return false;
    if (pst_describe_cluster(configs->cli.client, CLI_TIMEOUT_MS, &cluster, &error) != 0) {
        cli_report_error(&configs->cli, "describe", &error);
        return false;
    }
    for (size_t i = 0; i < cluster->broker_count; i++)
        found |= cluster->brokers[i].id == node;
    pst_result_free(cluster);
    if (!found)
        cli_error(&configs->cli, "there is no broker %s; penstock cluster describe lists the brokers",
                  configs->node);
    return found;
}

static struct pst_resource resource_of(const struct configs *configs)
{
    if (configs->group != NULL)
        return (struct pst_resource){PST_RESOURCE_GROUP, configs->group};
    return configs->topic != NULL
               ? (struct pst_resource){PST_RESOURCE_TOPIC, configs->topic}
               : (struct pst_resource){PST_RESOURCE_BROKER, is_cluster_default(configs) ? "" : configs->node};
}

/* Connects, and checks -t, -G and -n. Returns CLI_OK, CLI_USAGE or CLI_FAILED. */
static int find_resource(struct configs *configs)
{
    if ((configs->topic != NULL) + (configs->group != NULL) + (configs->node != NULL) != 1)
        return cli_usage(&configs->cli, "give one of -t TOPIC, -G GROUP and -n BROKER");
    return cli_connect(&configs->cli) &&
                   (configs->node == NULL || is_cluster_default(configs) || knows_node(configs))
               ? CLI_OK
               : CLI_FAILED;
}

static int configs_describe(void *arg)
{
    struct configs *configs = arg;
    struct pst_resource resource = resource_of(configs);
    const struct pst_configs *found;
    struct pst_error error;
    int code = find_resource(configs), shown = 0;

    if (code != CLI_OK)
        return code;
    if (pst_describe_configs(configs->cli.client, &resource, 1, false, configs->docs, CLI_TIMEOUT_MS, &found,
                             &error) != 0) {
        cli_report_error(&configs->cli, "describe", &error);
        return CLI_FAILED;
    }
    if (found->count == 0 || found->resources[0].code != 0) {
        cli_error(&configs->cli, "%s: %s", resource_label(configs),
                  found->count == 0 ? "no response" : found->resources[0].text);
        code = CLI_FAILED;
    }
    table_begin(&configs->cli, "*SETTING:name,SOURCE:source,VALUE:value");
    for (size_t i = 0; code == CLI_OK && i < found->resources[0].value_count; i++) {
        const struct pst_config_value *value = &found->resources[0].values[i];

        if (is_named(configs, value->name) &&
            (configs->all || configs->cli.argc > 1 || value->source != PST_SOURCE_DEFAULT)) {
            print_value(configs, value);
            shown++;
        }
    }
    table_end();
    if (code == CLI_OK && shown == 0)
        cli_hint(&configs->cli, configs->cli.argc > 1 ? "there is no such setting; -a shows all"
                                                      : "all settings have their defaults; -a shows them");
    pst_result_free(found);
    return code;
}

/* Turns KEY=VALUE words (KEY alone for DELETE) into changes; the '=' in argv becomes a NUL. */
static int read_config_changes(struct configs *configs, int op, struct pst_config_change *changes,
                               char numbers[][UNITS_TEXT_BYTES])
{
    if (configs->cli.argc - 1 > CHANGES_MAX)
        return cli_usage(&configs->cli, "at most %d settings at once", CHANGES_MAX);
    for (int i = 1; i < configs->cli.argc; i++) {
        char *equals = strchr(configs->cli.argv[i], '=');
        const char *value = NULL;

        if ((equals == NULL) != (op == PST_CONFIG_DELETE))
            return cli_usage(&configs->cli, "%s: expected %s", configs->cli.argv[i],
                             op == PST_CONFIG_DELETE ? "KEY" : "KEY=VALUE");
        if (equals != NULL) {
            *equals = '\0';
            value = cli_setting_value(&configs->cli, configs->cli.argv[i], equals + 1, numbers[i - 1]);
            if (value == NULL)
                return CLI_USAGE;
        }
        changes[i - 1] = (struct pst_config_change){configs->cli.argv[i], op, value};
    }
    return CLI_OK;
}

static int alter(struct configs *configs, int op)
{
    struct pst_resource resource = resource_of(configs);
    struct pst_config_change changes[CHANGES_MAX];
    struct pst_resource_changes all = {.type = resource.type, .name = resource.name, .changes = changes};
    char numbers[CHANGES_MAX][UNITS_TEXT_BYTES];
    const char *kind = configs->topic != NULL ? "topic" : configs->group != NULL ? "group" : "broker";
    int code = read_config_changes(configs, op, changes, numbers);

    if (code == CLI_OK)
        code = find_resource(configs);
    if (code != CLI_OK)
        return code;
    all.change_count = (size_t)configs->cli.argc - 1;
    if (!cli_change_settings(&configs->cli, &all, configs->cli.dry_run ? SETTINGS_VALIDATE : SETTINGS_CHANGE,
                             resource_label(configs)))
        return CLI_FAILED;
    if (configs->cli.validate_only)
        cli_print_done(&configs->cli, "valid for", kind, resource_label(configs));
    else
        cli_print_change(&configs->cli, "change", "changed", kind, resource_label(configs));
    for (size_t i = 0; i < all.change_count && configs->topic != NULL && !configs->cli.dry_run; i++)
        old_copies_warn(&configs->cli, str_of(all.name), str_of(changes[i].name), str_of(changes[i].value));
    return CLI_OK;
}

static int configs_set(void *arg)
{
    return alter(arg, PST_CONFIG_SET);
}

static int delete_settings(void *arg)
{
    return alter(arg, PST_CONFIG_DELETE);
}

static int configs_append(void *arg)
{
    return alter(arg, PST_CONFIG_APPEND);
}

static int subtract(void *arg)
{
    return alter(arg, PST_CONFIG_SUBTRACT);
}

static const struct cli_verb verbs[] = {
    {"describe", "[NAME]...", configs_describe}, {"set", "KEY=VALUE...", configs_set},
    {"delete", "KEY...", delete_settings},       {"append", "KEY=VALUE...", configs_append},
    {"subtract", "KEY=VALUE...", subtract},      {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {
    .command = "configs", .usage = usage, .examples = examples, CLI_FLAGS(flags), .verbs = verbs};

int cli_configs(int argc, char **argv)
{
    struct configs configs = {.topic = NULL};

    return cli_run_command(&configs.cli, &syntax, argc, argv, &configs);
}
