#include "client/cli/kafka/tools.h"

#include "client/cli/core/print.h"
#include "common/array.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

static const struct cli_command tools[] = {
    {.name = "kafka-topics", .run = kafka_topics},
    {.name = "kafka-configs", .run = kafka_configs},
    {.name = "kafka-broker-api-versions", .run = kafka_broker_api_versions},
    {.name = "kafka-console-producer", .run = kafka_console_producer},
    {.name = "kafka-console-consumer", .run = kafka_console_consumer},
    {.name = "kafka-consumer-groups", .run = kafka_consumer_groups},
    {.name = "kafka-acls", .run = kafka_acls},
    {.name = "kafka-get-offsets", .run = kafka_get_offsets},
    {.name = "kafka-cluster", .run = kafka_cluster},
    {.name = "kafka-metadata-quorum", .run = kafka_metadata_quorum},
    {.name = "cub", .run = confluent_cub},
};
#define TOOL_COUNT (sizeof tools / sizeof tools[0])

/* Kafka's other tools, each with the command that does its work. */
static const char *const replacements[][2] = {
    {"kafka-delete-records", "records"},         {"kafka-dump-log", "dump"},
    {"kafka-leader-election", "partitions"},     {"kafka-log-dirs", "du"},
    {"kafka-reassign-partitions", "partitions"}, {"kafka-share-groups", "groups"},
    {"kafka-transactions", "transactions"},      {"kafka-producer-perf-test", "perf"},
    {"kafka-consumer-perf-test", "perf"},
};

static int run_named_tool(struct str name, int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        printf("%s (Penstock)\n", pst_version());
        return CLI_OK;
    }
    for (size_t i = 0; i < TOOL_COUNT; i++)
        if (str_equal_text(name, tools[i].name))
            return tools[i].run(argc, argv);
    for (size_t i = 0; i < sizeof replacements / sizeof replacements[0]; i++)
        if (str_equal_text(name, replacements[i][0])) {
            fprintf(stderr, "penstock: there is no %s; see penstock %s --help\n", replacements[i][0],
                    replacements[i][1]);
            return CLI_FAILED;
        }
    cli_printf(stderr, "penstock: there is no %.*s; see penstock --help, or use one of:\n", STR_FORMAT(name));
    for (size_t i = 0; i < TOOL_COUNT; i++)
        fprintf(stderr, "  %s\n", tools[i].name);
    return CLI_FAILED;
}

bool cli_run_kafka_tool(int argc, char **argv, int *ret_code)
{
    struct str name = str_of(argc > 0 ? basename(argv[0]) : "");

    if (!str_starts_with(name, "kafka-") && !str_equal_text(name, "cub"))
        return false;
    if (str_ends_with(name, ".sh"))
        name.length -= strlen(".sh");
    *ret_code = run_named_tool(name, argc, argv);
    if (*ret_code == CLI_USAGE)
        *ret_code = CLI_FAILED;
    return true;
}

int tool_read_with_words(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg)
{
    int code = cli_read(cli, syntax, argc, argv, arg);

    if (code != CLI_OK)
        return code;
    if (!cli->broker_named)
        return cli_usage(cli, "give --bootstrap-server HOST:PORT");
    /* Start scripts rely on the tools to wait a minute for the broker. */
    return cli_has_setting(cli, "max.block.ms") || cli_set_pair(cli, "max.block.ms=60000") ? CLI_OK
                                                                                           : CLI_FAILED;
}

int tool_read(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg)
{
    int code = tool_read_with_words(cli, syntax, argc, argv, arg);

    return code == CLI_OK && cli->argc > 0 ? cli_usage(cli, "unexpected argument '%s'", cli->argv[0]) : code;
}

int tool_run_action(struct cli *cli, void *arg)
{
    const struct cli_verb *verbs = cli->syntax->verbs;
    char names[128] = "";

    for (size_t i = 0; verbs[i].name != NULL; i++) {
        size_t length = strlen(names);

        snprintf(names + length, sizeof names - length, "%s--%s", i == 0 ? "" : ", ", verbs[i].name);
        if ((cli->given >> i & 1) != 0) /* argv has room, because the flag came from it */
            cli->argv[cli->argc++] = (char *)(uintptr_t)verbs[i].name;
    }
    return cli->argc == 1 ? cli_run_verb(cli, arg) : cli_usage(cli, "give exactly one of %s", names);
}

bool tool_add_word(const struct cli *cli, struct tool_words *words, const char *word)
{
    if (!ARRAY_RESERVE(words->at, words->capacity, words->count + 1)) {
        cli_error(cli, "out of memory");
        return false;
    }
    words->at[words->count++] = word;
    return true;
}

const struct pst_cluster *tool_describe_cluster(struct cli *cli)
{
    const struct pst_cluster *cluster;
    struct pst_error error;

    if (!cli_connect(cli))
        return NULL;
    if (pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &cluster, &error) == 0)
        return cluster;
    cli_report_error(cli, "describe", &error);
    return NULL;
}

bool tool_compile_topics(const struct cli *cli, const char *topic, struct regex **ret)
{
    char reason[REGEX_ERROR_BYTES] = "out of memory", *pattern;
    size_t length = 0;
    bool is_valid;

    *ret = NULL;
    if (topic == NULL)
        return true;
    pattern = calloc(strlen(topic) + 1, 1);
    for (const char *at = topic; pattern != NULL && *at != '\0'; at++)
        if (strchr(" '\"", *at) == NULL)
            pattern[length++] = *at == ',' ? '|' : *at;
    is_valid = pattern != NULL && regex_new(str_of(pattern), ret, reason) == PST_OK;
    if (!is_valid)
        cli_error(cli, "--topic %s is an invalid regular expression: %s", topic, reason);
    free(pattern);
    return is_valid;
}

int tool_widen(int width, const char *cell)
{
    return (int)strlen(cell) > width ? (int)strlen(cell) : width;
}

bool tool_set_default(const struct cli *cli, const char *key, const char *value)
{
    return cli_has_setting(cli, key) || cli_set(cli, key, value);
}

bool tool_set_property(const struct cli *cli, const struct cli_flag *rows, size_t count, const char *pair,
                       void *arg)
{
    struct str key = str_of_bytes(pair, strcspn(pair, "="));
    const char *value = pair[key.length] == '=' ? pair + key.length + 1 : "";

    for (size_t i = 0; i < count; i++) {
        if (!str_equal_text(key, rows[i].name))
            continue;
        if (rows[i].target.type != CLI_TO_SWITCH)
            return cli_flag_apply(cli, &rows[i], value, arg);
        *(bool *)((char *)arg + rows[i].target.offset) = strcasecmp(value, "true") == 0;
        return true;
    }
    cli_usage(cli, "Penstock's version of this tool does not support the property %.*s", STR_FORMAT(key));
    return false;
}

char *tool_cut(char **rest, char separator)
{
    char *start = *rest, *end = start;
    bool in_brackets = false;

    for (; *end != '\0' && (in_brackets || *end != separator); end++)
        if (*end == '[' || *end == ']')
            in_brackets = *end == '[';
    *rest = *end == '\0' ? NULL : end + 1;
    while (start < end && isspace((unsigned char)*start))
        start++;
    while (end > start && isspace((unsigned char)end[-1]))
        end--;
    *end = '\0';
    return start;
}
