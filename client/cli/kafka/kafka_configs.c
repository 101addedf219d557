/* kafka-configs: the flags, and the settings of topics, brokers and groups. */
#include "client/cli/kafka/kafka_configs.h"

#include "client/cli/cluster/layout.h"
#include "client/cli/core/print.h"
#include "protocol/error_codes.h"

static const char usage[] =
    "usage: kafka-configs --bootstrap-server HOST:PORT --describe|--alter --entity-type TYPE [OPTION]...\n";
static const char examples[] = "  kafka-configs --bootstrap-server localhost:9092 --alter --topic orders "
                               "--add-config retention.ms=60000\n";

#define TYPE_NAMES "topics, brokers, groups, users, clients or ips"
static const struct entity_type entity_types[] = {
    {"topics", "topic", PST_RESOURCE_TOPIC},
    {"brokers", "broker", PST_RESOURCE_BROKER},
    {"groups", "group", PST_RESOURCE_GROUP},
    {"users", "user", 0},
    {"clients", "client", 0},
    {"ips", "ip", 0},
};

static bool take_entity_type(void *arg, const char *plural)
{
    struct config_tool *tool = arg;

    for (size_t i = 0; i < sizeof entity_types / sizeof entity_types[0]; i++) {
        if (tool->type_count < ENTITIES_MAX && strcmp(plural, entity_types[i].plural) == 0) {
            tool->types[tool->type_count++] = &entity_types[i];
            return true;
        }
    }
    cli_error(&tool->cli, "--entity-type %s: expected one of " TYPE_NAMES, plural);
    return false;
}

/* `name` is NULL for --entity-default. */
static bool take_entity_name(void *arg, const char *name)
{
    struct config_tool *tool = arg;

    if (tool->name_count == ENTITIES_MAX || (name != NULL && name[0] == '\0')) {
        cli_error(&tool->cli, "each entity type takes --entity-default or one name that is not empty");
        return false;
    }
    tool->names[tool->name_count++] = name != NULL ? name : "";
    return true;
}

static bool take_topic_entity(void *tool, const char *name)
{
    return take_entity_type(tool, "topics") && take_entity_name(tool, name);
}

static bool take_broker_entity(void *tool, const char *name)
{
    return take_entity_type(tool, "brokers") && take_entity_name(tool, name);
}

static bool take_group_entity(void *tool, const char *name)
{
    return take_entity_type(tool, "groups") && take_entity_name(tool, name);
}

static bool take_user_entity(void *tool, const char *name)
{
    return take_entity_type(tool, "users") && take_entity_name(tool, name);
}

static bool take_client_entity(void *tool, const char *name)
{
    return take_entity_type(tool, "clients") && take_entity_name(tool, name);
}

static char *without_brackets(char *value)
{
    if (value[0] != '[' || !text_ends_with(value, "]"))
        return value;
    value[strlen(value) - 1] = '\0';
    return value + 1;
}

static bool take_config_changes(struct config_tool *tool, const char *list, int op)
{
    for (char *rest = (char *)(uintptr_t)list; rest != NULL;) {
        char *value = tool_cut(&rest, ',');
        const char *name = tool_cut(&value, '=');

        if ((value == NULL) != (op == PST_CONFIG_DELETE) || tool->change_count == TOOL_SETTINGS_MAX) {
            cli_error(
                &tool->cli,
                "expected --add-config KEY=VALUE,KEY=[A,B] or --delete-config KEY,KEY with at most %d keys",
                TOOL_SETTINGS_MAX);
            return false;
        }
        if (value != NULL)
            value = without_brackets(tool_cut(&value, '\0'));
        tool->changes[tool->change_count++] = (struct pst_config_change){name, op, value};
    }
    return true;
}

static bool take_added_configs(void *tool, const char *list)
{
    return take_config_changes(tool, list, PST_CONFIG_SET);
}

static bool take_deleted_configs(void *tool, const char *list)
{
    return take_config_changes(tool, list, PST_CONFIG_DELETE);
}

static const struct cli_flag flags[] = {
    {0, "describe", NULL, CLI_SWITCH(struct config_tool, describe), NULL, "print the entity's own settings"},
    {0, "all", NULL, CLI_SWITCH(struct config_tool, all), NULL, "print the other settings too"},
    {0, "alter", NULL, CLI_SWITCH(struct config_tool, alter), NULL, "change settings, quotas or passwords"},
    {0, "add-config", "LIST", CLI_EACH(take_added_configs), NULL,
     "KEY=VALUE,KEY=[A,B], or for a user SCRAM-SHA-512=[password=TEXT]"},
    {0, "delete-config", "KEY,...", CLI_EACH(take_deleted_configs), NULL, "the settings to remove"},
    {0, "entity-type", "TYPE", CLI_EACH(take_entity_type), NULL, TYPE_NAMES},
    {0, "entity-name", "NAME", CLI_EACH(take_entity_name), NULL, "the entity of that type"},
    {0, "entity-default", NULL, CLI_CALL(take_entity_name), NULL, "the default for all of that type"},
    {0, "topic", "NAME", CLI_CALL(take_topic_entity), NULL, "short for a type and a name"},
    {0, "broker", "ID", CLI_CALL(take_broker_entity), NULL, "the same for a broker"},
    {0, "group", "NAME", CLI_CALL(take_group_entity), NULL, "the same for a group"},
    {0, "user", "NAME", CLI_CALL(take_user_entity), NULL, "the same for a user"},
    {0, "client", "NAME", CLI_CALL(take_client_entity), NULL, "the same for a client id"},
    {0, "broker-defaults", NULL, CLI_CALL(take_broker_entity), NULL, "the default for all brokers"},
    {0, "user-defaults", NULL, CLI_CALL(take_user_entity), NULL, "the default for all users"},
    {0, "client-defaults", NULL, CLI_CALL(take_client_entity), NULL, "the default for all client ids"},
};

static const char *kafka_source_name(int source)
{
    static const char *const names[] = {"UNKNOWN",
                                        "DYNAMIC_TOPIC_CONFIG",
                                        "DYNAMIC_BROKER_CONFIG",
                                        "DYNAMIC_DEFAULT_BROKER_CONFIG",
                                        "STATIC_BROKER_CONFIG",
                                        "DEFAULT_CONFIG",
                                        "DYNAMIC_BROKER_LOGGER_CONFIG",
                                        "DYNAMIC_CLIENT_METRICS_CONFIG",
                                        "DYNAMIC_GROUP_CONFIG"};

    return names[(size_t)source < sizeof names / sizeof names[0] ? source : 0];
}

static void print_config_entry(const struct pst_config_value *entry)
{
    cli_printf(stdout, "  %s=%s sensitive=%s synonyms={", entry->name,
               entry->value != NULL ? entry->value : "null", entry->sensitive ? "true" : "false");
    for (size_t i = 0; i < entry->synonym_count; i++) {
        const struct pst_config_synonym *synonym = &entry->synonyms[i];

        cli_printf(stdout, "%s%s:%s=%s", i > 0 ? ", " : "", kafka_source_name(synonym->source), synonym->name,
                   synonym->value != NULL ? synonym->value : "null");
    }
    puts("}");
}

static int own_source_of(const struct pst_resource *resource)
{
    if (resource->type == PST_RESOURCE_BROKER)
        return resource->name[0] == '\0' ? PST_SOURCE_DYNAMIC_DEFAULT_BROKER : PST_SOURCE_DYNAMIC_BROKER;
    return resource->type == PST_RESOURCE_TOPIC ? PST_SOURCE_TOPIC : PST_SOURCE_GROUP;
}

static int print_entity_configs(const struct config_tool *tool, const struct pst_resource *resource,
                                const struct pst_resource_configs *configs)
{
    if (configs->code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && !tool->all) {
        cli_printf(stdout, "The topic '%s' doesn't exist and doesn't have dynamic config.\n", resource->name);
        return CLI_OK;
    }
    if (configs->code != 0) {
        cli_report_code(&tool->cli, configs->code, configs->text, "%s", resource->name);
        return CLI_FAILED;
    }
    if (resource->name[0] == '\0')
        printf("Default configs for %s in the cluster are:\n", tool->types[0]->plural);
    else
        cli_printf(stdout, "%s configs for %s %s are:\n", tool->all ? "All" : "Dynamic",
                   tool->types[0]->singular, resource->name);
    for (size_t i = 0; i < configs->value_count; i++)
        if (tool->all || configs->values[i].source == own_source_of(resource))
            print_config_entry(&configs->values[i]);
    return CLI_OK;
}

static int describe_entity_configs(const struct config_tool *tool, const char *name)
{
    const struct pst_resource resource = {tool->types[0]->resource, name};
    const struct pst_configs *found;
    struct pst_error error;
    int code;

    if (pst_describe_configs(tool->cli.client, &resource, 1, true, false, CLI_TIMEOUT_MS, &found, &error) !=
        0) {
        cli_report_error(&tool->cli, name, &error);
        return CLI_FAILED;
    }
    code = found->count == 1 ? print_entity_configs(tool, &resource, found->resources) : CLI_FAILED;
    pst_result_free(found);
    return code;
}

static int describe_every_entity(const struct config_tool *tool, const struct layout *layout)
{
    int code = CLI_OK;

    if (tool->types[0]->resource == PST_RESOURCE_TOPIC) {
        for (size_t i = 0; i < layout->topics->count && code == CLI_OK; i++)
            code = describe_entity_configs(tool, layout->topics->topics[i].name);
        return code;
    }
    for (size_t i = 0; i < layout->cluster->broker_count; i++) {
        char id[16];

        snprintf(id, sizeof id, "%d", layout->cluster->brokers[i].id);
        code |= describe_entity_configs(tool, id);
    }
    return code | describe_entity_configs(tool, "");
}

static int describe_entities(struct config_tool *tool)
{
    struct layout layout = {0};
    int code = CLI_FAILED;

    if (tool->types[0]->resource == 0)
        return kafka_configs_describe_clients(tool);
    if (tool->names[0] != NULL)
        return describe_entity_configs(tool, tool->names[0]);
    if (layout_load(&layout, &tool->cli, NULL, 0, 0))
        code = describe_every_entity(tool, &layout);
    layout_free(&layout);
    return code;
}

int kafka_configs_report(const struct config_tool *tool, const struct pst_error *error,
                         const struct pst_outcome *outcome)
{
    if (error->code != 0)
        cli_report_error(&tool->cli, "alter", error);
    else if (outcome->code != 0)
        cli_report_code(&tool->cli, outcome->code, outcome->text, "%s %s", tool->types[0]->singular,
                        tool->names[0]);
    else
        return CLI_OK;
    return CLI_FAILED;
}

static int alter_entity_configs(const struct config_tool *tool)
{
    struct pst_resource_changes changes = {tool->types[0]->resource, tool->names[0], tool->changes,
                                           tool->change_count};
    struct pst_error error;

    error.code = pst_alter_configs(tool->cli.client, &changes, 1, false, CLI_TIMEOUT_MS, &error);
    return kafka_configs_report(tool, &error, &changes.outcome);
}

static int alter_entity(const struct config_tool *tool)
{
    const struct entity_type *type = tool->types[0];
    int code = type->resource == 0 ? kafka_configs_alter_clients(tool) : alter_entity_configs(tool);

    if (code == CLI_OK && tool->names[0][0] == '\0')
        printf("Completed updating default config for %s in the cluster.\n", type->plural);
    else if (code == CLI_OK)
        cli_printf(stdout, "Completed updating config for %s %s.\n", type->singular, tool->names[0]);
    return code;
}

static int run_config_action(struct config_tool *tool)
{
    const struct entity_type *first = tool->types[0], *second = tool->types[1];

    if (tool->describe == tool->alter)
        return cli_usage(&tool->cli, "give exactly one of --describe and --alter");
    if (first == NULL || tool->name_count > tool->type_count)
        return cli_usage(&tool->cli, "give --entity-type with " TYPE_NAMES);
    if (second != NULL && (first == second || first->resource != 0 || second->resource != 0))
        return cli_usage(&tool->cli, "only the entity types users and clients can be combined");
    if (tool->name_count < tool->type_count && (tool->alter || first->resource == PST_RESOURCE_GROUP))
        return cli_usage(&tool->cli, "give --entity-name NAME");
    if (tool->alter != (tool->change_count > 0))
        return cli_usage(&tool->cli, "give --alter together with --add-config or --delete-config");
    if (!cli_connect(&tool->cli))
        return CLI_FAILED;
    return tool->alter ? alter_entity(tool) : describe_entities(tool);
}

int kafka_configs(int argc, char **argv)
{
    static const struct cli_syntax syntax = {KAFKA_TOOL("kafka-configs"), CLI_FLAGS(flags)};
    struct config_tool tool = {0};
    int code = tool_read(&tool.cli, &syntax, argc, argv, &tool);

    if (code == CLI_OK)
        code = run_config_action(&tool);
    cli_end(&tool.cli);
    return code;
}
