/* penstock: the command line client, with subcommands like git's. */
#include "client/cli/core/cli.h"
#include "client/cli/core/offline.h"
#include "common/os/output.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

const struct cli_command cli_commands[] = {
    {"produce", "send lines or files as records", cli_produce},
    {"consume", "print records, optionally in a consumer group", cli_consume},
    {"find", "print the records with a given key or header", cli_find},
    {"queues", "create and watch job queues; send, receive and cancel jobs", cli_queues},
    {"scheduled", "list, cancel and reschedule records that wait for delivery", cli_scheduled},
    {"topics", "list, describe, create, delete topics; add partitions", cli_topics},
    {"groups", "list, describe, reset and delete consumer and share groups", cli_groups},
    {"transactions", "list, describe and abort transactions", cli_transactions},
    {"configs", "describe and change settings of topics, groups and brokers", cli_configs},
    {"offsets", "show start and end offsets, or find offsets by time", cli_offsets},
    {"records", "delete the oldest records of a partition", cli_records},
    {"redrive", "send the dead letters of share groups back to their topic", cli_redrive},
    {"schemas", "list, compare, check, register and import schemas", cli_schemas},
    {"perf", "measure throughput and latency", cli_perf},
    {"dump", "show segment, index, checkpoint and metadata files", cli_dump},
    {"du", "show the disk usage of topics", cli_du},
    {"recover", "examine and repair the data of a stopped broker", cli_recover},
    {"restore", "make a data directory from the backup in a bucket", cli_restore},
    {"undelete", "bring a deleted topic back from the backup in a bucket", cli_undelete},
    {"bucket", "show and verify a bucket, without a broker", cli_bucket},
    {"cluster", "show health and the quorum; add, drain and remove nodes", cli_cluster},
    {"partitions", "rebalance, replicate and move partitions; elect leaders", cli_partitions},
    {"mirror", "watch, verify and promote the copies of another cluster's topics", cli_mirror},
    {"users", "add, list and delete SCRAM users", cli_users},
    {"acls", "add, list, delete and check ACLs", cli_acls},
    {"quotas", "set, list and delete client quotas", cli_quotas},
    {"apply", "create and change the topics, ACLs and quotas that a file lists", cli_apply},
    {"export", "print the topics, ACLs and quotas as such a file", cli_export},
    {"profiles", "save the connection settings of a cluster under a name", cli_profiles},
    {"doctor", "find out why a client cannot connect", cli_doctor},
    {"certs", "create TLS certificates and the settings for a secured broker", cli_certs},
    {NULL, NULL, NULL},
};

static void print_help(FILE *out)
{
    fputs("usage: penstock COMMAND [OPTION]... [ARGUMENT]...\n\nThe command line of the Penstock log broker; "
          "works with "
          "Apache Kafka as well.\n\nCommands:\n",
          out);
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++)
        fprintf(out, "  %-12s %s\n", command->name, command->summary);
    fputs("\nOptions of every command:\n", out);
    cli_print_common_flags(out);
    fputs("\nExit status: 0 on success, 1 on failure, 2 for a wrong command line.\n"
          "\nExamples:\n"
          "  penstock topics create orders -p 3\n"
          "  echo hello | penstock produce -t orders\n"
          "  penstock consume orders -o beginning -e\n",
          out);
}

/* Reports an unknown command, with a suggestion for a typo or one of kcat's modes. */
static int report_unknown_command(const char *word)
{
    static const char *const modes[][2] = {{"-P", "produce"},
                                           {"-C", "consume"},
                                           {"-G", "consume -G"},
                                           {"-L", "topics describe"},
                                           {"-Q", "offsets"}};

    const char *names[sizeof cli_commands / sizeof cli_commands[0]];
    const char *guess;
    size_t count = 0;

    fprintf(stderr, "penstock: unknown command '%s'", word);
    for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++)
        if (strncmp(word, modes[i][0], 2) == 0)
            fprintf(stderr, ": that is penstock %s here", modes[i][1]);
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++)
        names[count++] = command->name;
    guess = cli_guess(word, names, count);
    if (guess != NULL)
        fprintf(stderr, ": did you mean %s?", guess);
    else if (text_starts_with(word, "--"))
        fputs(": the command comes first, as in penstock topics list --bootstrap-server HOST:PORT", stderr);
    fputs("\nSee penstock --help.\n", stderr);
    return CLI_USAGE;
}

/* Returns NULL if no command has this name. */
static const struct cli_command *find_command(const char *name)
{
    const struct cli_command *command = cli_commands;

    while (command->name != NULL && strcmp(name, command->name) != 0)
        command++;
    return command->name == NULL ? NULL : command;
}

static int run_command(int argc, char **argv)
{
    const struct cli_command *command;
    bool wants_help;

    if (argc < 2) {
        print_help(stderr);
        return CLI_USAGE;
    }
    if (strcmp(argv[1], "--version") == 0) {
        printf("penstock %s\n", pst_version());
        return CLI_OK;
    }
    wants_help = strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0 || strcmp(argv[1], "help") == 0;
    if (wants_help && argc == 2) {
        print_help(stdout);
        return CLI_OK;
    }
    command = find_command(argv[wants_help ? 2 : 1]);
    if (command == NULL)
        return report_unknown_command(argv[wants_help ? 2 : 1]);
    if (wants_help)
        return command->run(2, (char *[]){argv[2], (char[]){"--help"}, NULL});
    return command->run(argc - 1, argv + 1);
}

/* Otherwise one of the client's own descriptors would get the number, and records would be written to it. The
 * placeholder can be neither read nor written. */
static void reserve_closed_streams(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0 && open("/", O_PATH | O_CLOEXEC) < 0)
            return;
}

int main(int argc, char **argv)
{
    int code;

    reserve_closed_streams();
    output_open();
    signal(SIGPIPE, SIG_DFL);
    if (!cli_run_kafka_tool(argc, argv, &code) && !cli_run_kafka_tool(argc - 1, argv + 1, &code))
        code = run_command(argc, argv);
    if (code == CLI_HELP)
        code = CLI_OK;
    return output_close("penstock") || code != CLI_OK ? code : CLI_FAILED;
}
