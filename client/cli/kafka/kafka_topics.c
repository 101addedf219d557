/* kafka-topics. */
#include "client/cli/cluster/layout.h"
#include "client/cli/core/print.h"
#include "client/cli/core/topic_settings.h"
#include "client/cli/kafka/tools.h"
#include "common/text/regex.h"
#include "common/uuid.h"
#include "protocol/error_codes.h"

#define FAILURE "Error while executing topic command : " /* Kafka prints it on standard output */

static const char usage[] = "usage: kafka-topics --bootstrap-server HOST:PORT "
                            "--list|--describe|--create|--alter|--delete [OPTION]...\n";
static const char examples[] = "  kafka-topics --bootstrap-server localhost:9092 --create --if-not-exists "
                               "--topic orders --partitions 3\n";

struct topic_tool {
    struct cli cli;
    bool list, describe, create, alter, remove;
    const char *topic;
    int64_t partitions, replicas; /* -1: not given */
    struct pst_setting settings[TOOL_SETTINGS_MAX];
    size_t setting_count;
    bool if_exists, if_not_exists, exclude_internal;
    bool under_replicated, unavailable, under_min_isr, at_min_isr, with_overrides;
    struct layout layout;
    struct pst_topics selected;
    int code; /* of --describe */
};

static bool take_topic_config(void *arg, const char *pair)
{
    struct topic_tool *tool = arg;
    char *value = (char *)(uintptr_t)pair; /* part of argv */
    const char *name = tool_cut(&value, '=');

    if (value == NULL || tool->setting_count == TOOL_SETTINGS_MAX) {
        cli_error(&tool->cli, "--config %s: expected KEY=VALUE, at most %d", name, TOOL_SETTINGS_MAX);
        return false;
    }
    tool->settings[tool->setting_count++] =
        (struct pst_setting){.name = name, .value = tool_cut(&value, '\0')};
    return true;
}

#define SWITCH(field) NULL, CLI_SWITCH(struct topic_tool, field)
static const struct cli_flag flags[] = {
    {0, "list", SWITCH(list), NULL, "print the names of the topics"},
    {0, "describe", SWITCH(describe), NULL, "print their settings and partitions"},
    {0, "create", SWITCH(create), NULL, "create a topic"},
    {0, "alter", SWITCH(alter), NULL, "add partitions"},
    {0, "delete", SWITCH(remove), NULL, "delete topics"},
    {0, "topic", "TOPIC", CLI_TEXT(struct topic_tool, topic), NULL,
     "a name; except with --create, a regular expression"},
    {0, "partitions", "N", CLI_NUMBER(struct topic_tool, partitions, 1, INT32_MAX), "create,alter",
     "number of partitions"},
    {0, "replication-factor", "N", CLI_NUMBER(struct topic_tool, replicas, 1, INT16_MAX), "create",
     "number of replicas"},
    {0, "config", "KEY=VALUE", CLI_EACH(take_topic_config), "create", "a topic setting; may be repeated"},
    {0, "if-not-exists", SWITCH(if_not_exists), "create", "succeed if the topic already exists"},
    {0, "if-exists", SWITCH(if_exists), "describe,alter,delete", "succeed if no topic matches"},
    {0, "exclude-internal", SWITCH(exclude_internal), "list,describe", "omit internal topics"},
    {0, "under-replicated-partitions", SWITCH(under_replicated), "describe",
     "only partitions with a replica outside the ISR"},
    {0, "unavailable-partitions", SWITCH(unavailable), "describe", "only partitions without a leader"},
    {0, "under-min-isr-partitions", SWITCH(under_min_isr), "describe",
     "only partitions below min.insync.replicas"},
    {0, "at-min-isr-partitions", SWITCH(at_min_isr), "describe", "only partitions at min.insync.replicas"},
    {0, "topics-with-overrides", SWITCH(with_overrides), "describe", "only topics with settings"},
};

/* `error` has the code 0 if the broker has responded with `outcome`.  Returns the exit status. */
static int report_topic_change(const struct topic_tool *tool, const struct pst_error *error,
                               const struct pst_outcome *outcome)
{
    pst_err_t code = error->code != 0 ? error->code : outcome->code;
    const char *text = error->code != 0 ? error->text : outcome->text;

    if (code == 0)
        return CLI_OK;
    cli_printf(stdout, FAILURE "%s\n", text);
    cli_report_code(&tool->cli, code, text, "%s", tool->topic);
    return CLI_FAILED;
}

/* Connects, and fills tool->selected.  Returns false after printing an error. */
static bool select_matching_topics(struct topic_tool *tool)
{
    struct pst_topic_info *matches;
    struct regex *pattern;

    if (!cli_connect(&tool->cli) || !layout_load(&tool->layout, &tool->cli, NULL, 0, 0) ||
        !tool_compile_topics(&tool->cli, tool->topic, &pattern))
        return false;
    matches = layout_array(&tool->layout, tool->layout.topics->count, sizeof *matches);
    tool->selected.topics = matches;
    for (size_t i = 0; i < tool->layout.topics->count; i++) {
        const struct pst_topic_info *topic = &tool->layout.topics->topics[i];

        if (topic->internal && tool->exclude_internal)
            continue;
        if (pattern == NULL || regex_match(pattern, str_of(topic->name)) == PST_OK)
            matches[tool->selected.count++] = *topic;
    }
    regex_free(pattern);
    if (tool->selected.count > 0 || tool->topic == NULL || tool->list || tool->if_exists)
        return true;
    cli_printf(stdout, FAILURE "Topic '%s' does not exist as expected\n", tool->topic);
    cli_error(&tool->cli, "no topic matches %s", tool->topic);
    return false;
}

static int list_matching_topics(void *arg)
{
    struct topic_tool *tool = arg;

    if (!select_matching_topics(tool))
        return CLI_FAILED;
    for (size_t i = 0; i < tool->selected.count; i++)
        cli_printf(stdout, "%s\n", tool->selected.topics[i].name);
    if (tool->selected.count == 0)
        putchar('\n');
    return CLI_OK;
}

static bool has_overrides(const struct pst_resource_configs *settings)
{
    for (size_t i = 0; i < settings->value_count; i++)
        if (settings->values[i].source != PST_SOURCE_DEFAULT)
            return true;
    return false;
}

static void print_topic_summary(const struct pst_topic_info *topic,
                                const struct pst_resource_configs *settings)
{
    char id_text[UUID_TEXT_LENGTH + 1];
    const char *separator = "";
    struct uuid id;

    memcpy(id.bytes, topic->topic_id, sizeof id.bytes);
    uuid_format(&id, id_text);
    cli_printf(stdout, "Topic: %s", topic->name);
    printf("\tTopicId: %s\tPartitionCount: %zu\tReplicationFactor: %zu\tConfigs: ", id_text,
           topic->partition_count, topic->partition_count > 0 ? topic->partitions[0].replica_count : 0);
    for (size_t i = 0; i < settings->value_count; i++) {
        const struct pst_config_value *value = &settings->values[i];

        if (value->source == PST_SOURCE_DEFAULT)
            continue;
        cli_printf(stdout, "%s%s=%s", separator, value->name, value->value != NULL ? value->value : "null");
        separator = ",";
    }
    putchar('\n');
}

static void print_partition_line(const char *topic, const struct pst_partition_info *partition)
{
    putchar('\t');
    cli_printf(stdout, "Topic: %s", topic);
    printf("\tPartition: %d\tLeader: ", partition->partition);
    if (partition->leader < 0)
        printf("none");
    else
        printf("%d", partition->leader);
    printf("\tReplicas: ");
    broker_ids_print((struct broker_ids){partition->replicas, partition->replica_count});
    printf("\tIsr: ");
    if (partition->in_sync_count > 0)
        broker_ids_print((struct broker_ids){partition->in_sync, partition->in_sync_count});
    puts("\tElr: N/A\tLastKnownElr: N/A");
}

static bool has_wanted_problem(const struct topic_tool *tool, const struct pst_partition_info *partition,
                               const struct pst_resource_configs *settings)
{
    const struct pst_config_value *setting = topic_settings_find(settings, "min.insync.replicas");
    int64_t in_sync = (int64_t)partition->in_sync_count, minimum = 1;

    if (setting != NULL)
        (void)str_parse_i64(str_of(setting->value), &minimum);
    return (tool->under_replicated && partition->in_sync_count < partition->replica_count) ||
           (tool->unavailable && layout_broker(&tool->layout, partition->leader) == NULL) ||
           (tool->under_min_isr && (partition->leader < 0 || in_sync < minimum)) ||
           (tool->at_min_isr && in_sync == minimum);
}

static void describe_matching_topic(void *arg, size_t index, const struct pst_resource_configs *settings)
{
    struct topic_tool *tool = arg;
    const struct pst_topic_info *topic = &tool->selected.topics[index];
    bool only_problems =
        tool->under_replicated || tool->unavailable || tool->under_min_isr || tool->at_min_isr;

    if (settings->code != 0) {
        cli_report_code(&tool->cli, settings->code, NULL, "%s", topic->name);
        tool->code = CLI_FAILED;
        return;
    }
    if (!only_problems && (!tool->with_overrides || has_overrides(settings)))
        print_topic_summary(topic, settings);
    for (size_t i = 0; i < topic->partition_count; i++)
        if (only_problems ? has_wanted_problem(tool, &topic->partitions[i], settings) : !tool->with_overrides)
            print_partition_line(topic->name, &topic->partitions[i]);
}

static int describe_matching_topics(void *arg)
{
    struct topic_tool *tool = arg;

    if (!select_matching_topics(tool) ||
        !topic_settings_each(&tool->cli, &tool->selected, describe_matching_topic, tool))
        return CLI_FAILED;
    return tool->code;
}

static int create_named_topic(void *arg)
{
    struct topic_tool *tool = arg;
    struct pst_new_topic topic = {tool->topic, (int32_t)tool->partitions, (int16_t)tool->replicas,
                                  tool->settings, tool->setting_count};
    struct pst_error error;

    if (!cli_connect(&tool->cli))
        return CLI_FAILED;
    error.code = pst_create_topics(tool->cli.client, &topic, 1, false, CLI_TIMEOUT_MS, &error);
    if (error.code == 0 && topic.outcome.code == KAFKA_TOPIC_ALREADY_EXISTS && tool->if_not_exists)
        return CLI_OK;
    if (report_topic_change(tool, &error, &topic.outcome) != CLI_OK)
        return CLI_FAILED;
    cli_printf(stdout, "Created topic %s.\n", tool->topic);
    return CLI_OK;
}

static int grow_matching_topics(void *arg)
{
    struct topic_tool *tool = arg;
    struct pst_error error = {0};
    int code = CLI_OK;

    if (tool->partitions < 0)
        return cli_usage(&tool->cli, "--alter needs --partitions N");
    if (!select_matching_topics(tool))
        return CLI_FAILED;
    for (size_t i = 0; i < tool->selected.count && error.code == 0; i++) {
        struct pst_more_partitions more = {tool->selected.topics[i].name, (int32_t)tool->partitions};

        error.code = pst_create_partitions(tool->cli.client, &more, 1, false, CLI_TIMEOUT_MS, &error);
        code |= report_topic_change(tool, &error, &more.outcome);
    }
    return code;
}

static int delete_matching_topics(void *arg)
{
    struct topic_tool *tool = arg;
    struct pst_error error = {0};
    int code = CLI_OK;

    if (!select_matching_topics(tool))
        return CLI_FAILED;
    for (size_t i = 0; i < tool->selected.count && error.code == 0; i++) {
        struct pst_topic_removal removal = {tool->selected.topics[i].name};

        error.code = pst_delete_topics(tool->cli.client, &removal, 1, CLI_TIMEOUT_MS, &error);
        code |= report_topic_change(tool, &error, &removal.outcome);
    }
    return code;
}

static const struct cli_verb verbs[] = {
    {"list", "", list_matching_topics},     {"describe", "", describe_matching_topics},
    {"create", "", create_named_topic},     {"alter", "", grow_matching_topics},
    {"delete", "", delete_matching_topics}, {NULL, NULL, NULL}};

static int run_topic_action(struct topic_tool *tool)
{
    if (tool->topic == NULL && !tool->list && !tool->describe &&
        (tool->create || tool->alter || tool->remove))
        return cli_usage(&tool->cli, "this action needs --topic TOPIC");
    return tool_run_action(&tool->cli, tool);
}

int kafka_topics(int argc, char **argv)
{
    static const struct cli_syntax syntax = {KAFKA_TOOL("kafka-topics"), CLI_FLAGS(flags), .verbs = verbs};
    struct topic_tool tool = {.partitions = -1, .replicas = -1};
    int code = tool_read(&tool.cli, &syntax, argc, argv, &tool);

    if (code == CLI_OK)
        code = run_topic_action(&tool);
    layout_free(&tool.layout);
    cli_end(&tool.cli);
    return code;
}
