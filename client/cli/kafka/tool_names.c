/* Runs the Kafka tool under whose name the program was started. */
#include "client/cli/core/print.h"
#include "client/cli/kafka/tools.h"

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
    const char *path = argc > 0 ? argv[0] : "", *slash = strrchr(path, '/');
    struct str name = str_of(slash != NULL ? slash + 1 : path);

    if (!str_starts_with(name, "kafka-") && !str_equal_text(name, "cub"))
        return false;
    if (str_ends_with(name, ".sh"))
        name.length -= strlen(".sh");
    *ret_code = run_named_tool(name, argc, argv);
    if (*ret_code == CLI_USAGE)
        *ret_code = CLI_FAILED;
    return true;
}
