/* penstock: the command line client, with subcommands like git's. */
#include "client/cli/core/cli.h"
#include "client/cli/core/offline.h"
#include "common/os/output.h"
#include "common/os/secret_arguments.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

static const struct cli_command cli_commands[] = {
    {"produce", "send lines or files as records", cli_produce, "Send and read"},
    {"consume", "print records, optionally in a consumer group", cli_consume},
    {"find", "print the records with a given key or header", cli_find},
    {"schemas", "list, compare, check, register and import schemas", cli_schemas},
    {"queues", "create and watch job queues; send, receive and cancel jobs", cli_queues, "Run jobs"},
    {"scheduled", "list, cancel and reschedule records that wait for delivery", cli_scheduled},
    {"redrive", "send the dead letters of share groups back to their topic", cli_redrive},
    {"topics", "list, describe, create, delete topics; add partitions", cli_topics, "Manage topics"},
    {"groups", "list, describe, reset and delete consumer and share groups", cli_groups},
    {"transactions", "list, describe and abort transactions", cli_transactions},
    {"configs", "describe and change settings of topics, groups and brokers", cli_configs},
    {"offsets", "show start and end offsets, or find offsets by time", cli_offsets},
    {"records", "delete the oldest records of a partition", cli_records},
    {"apply", "create and change the topics, ACLs and quotas that a file lists", cli_apply,
     "Configure from YAML"},
    {"export", "print the topics, ACLs and quotas as such a file", cli_export},
    {"users", "create, list and delete SCRAM users", cli_users, "Control access"},
    {"acls", "add, list, delete and check ACLs", cli_acls},
    {"quotas", "set, list and delete client quotas", cli_quotas},
    {"certs", "create TLS certificates and the settings for a secured broker", cli_certs},
    {"cluster", "show health and the quorum; add, drain and remove nodes", cli_cluster, "Run a cluster"},
    {"partitions", "rebalance, replicate and move partitions; elect leaders", cli_partitions},
    {"mirror", "watch, verify and promote the copies of another cluster's topics", cli_mirror},
    {"du", "show the disk usage of topics", cli_du},
    {"perf", "measure throughput and latency", cli_perf},
    {"bucket", "describe and verify a bucket, without a broker", cli_bucket, "Back up and repair"},
    {"restore", "make a data directory from the backup in a bucket", cli_restore},
    {"undelete", "bring a deleted topic back from the backup", cli_undelete},
    {"recover", "examine and repair the data of a stopped broker", cli_recover},
    {"dump", "show segment, index, checkpoint and metadata files", cli_dump},
    {"profiles", "save the connection settings of a cluster under a name", cli_profiles, "Connect"},
    {"doctor", "find out why a client cannot connect", cli_doctor},
    {NULL, NULL, NULL},
};

#define MAIN_USAGE   "usage: penstock [OPTION]... COMMAND [ACTION] [ARGUMENT]...\n"
#define MANUAL_PLACE "Manual: /usr[/local]/share/doc/penstock, or broker/docs in the source tree\n"

static const char main_examples[] = "\nExamples:\n"
                                    "  penstock topics create orders -p 3\n"
                                    "  echo hello | penstock produce -t orders\n"
                                    "  penstock consume orders -o beginning -e\n";

/* The text fits a terminal of 80 by 24 characters. */
static void print_help(FILE *out)
{
    fputs(MAIN_USAGE, out);
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++) {
        if (command->task != NULL)
            fprintf(out, "\n%-21s%s", command->task, command->name);
        else
            fprintf(out, ", %s", command->name);
    }
    fputs("\n\n"
          "  -b HOST:PORT, --profile NAME   the broker (default: 127.0.0.1:9092)\n"
          "  -F FILE, -X KEY=VALUE          client settings, such as a login\n"
          "  -J, -q, -v                     print JSON, print less, print more\n"
          "  --dry-run                      show what would change, and change nothing\n"
          "\n"
          "More help: penstock COMMAND [ACTION] --help, or penstock help all\n" MANUAL_PLACE,
          out);
    fputs(main_examples, out);
}

/* The manual pages and the completion scripts read this text. */
static void print_long_help(void)
{
    puts(MAIN_USAGE
         "\nThe command line of the Penstock log broker; works with Apache Kafka as well.\n\nCommands:");
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++) {
        if (command->task != NULL)
            printf(" %s\n", command->task);
        printf("  %-12s %s\n", command->name, command->summary);
    }
    puts("\npenstock status is short for penstock cluster status, and penstock version for --version.\n"
         "\nOptions of every command:");
    cli_print_common_flags(stdout);
    puts("\nExit status: 0 on success, 1 on failure, 2 for a wrong command line, and 3 if mirror finds a "
         "copy\n"
         "that is only behind.");
    fputs("\n" MANUAL_PLACE, stdout);
    fputs(main_examples, stdout);
}

/* Reports an unknown command, with a suggestion for a typo or one of kcat's modes. */
static int report_unknown_command(const char *word)
{
    static const char *const modes[][2] = {
        {"-P", "produce"}, {"-C", "consume"},  {"-G", "consume -G"},        {"-L", "topics describe"},
        {"-Q", "offsets"}, {"search", "find"}, {"status", "cluster status"}};

    const char *names[sizeof cli_commands / sizeof cli_commands[0]];
    const char *guess;
    size_t count = 0;

    fprintf(stderr, "penstock: unknown command '%s'", word);
    for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++)
        if (text_starts_with(word, modes[i][0]))
            fprintf(stderr, ": that is penstock %s here", modes[i][1]);
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++)
        names[count++] = command->name;
    guess = word[0] == '-' ? NULL : cli_guess(word, names, count);
    if (text_starts_with(word, "backup"))
        fputs(
            ": a broker backs itself up with the settings penstock.tier.url and penstock.tier.backup=true.\n"
            "penstock bucket checks the backup, and penstock restore brings it back.\n"
            "For one deleted topic, there is penstock undelete.",
            stderr);
    else if (guess != NULL)
        fprintf(stderr, ": did you mean %s?", guess);
    else if (text_starts_with(word, "--"))
        fputs(": the command comes first; only common options such as -b may precede it", stderr);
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

/* `words` are those after "help": nothing, "all", or a command with an optional verb. */
static int run_help_command(int count, char **words)
{
    const struct cli_command *command = count == 0 ? NULL : find_command(words[0]);
    char flag[] = "--help";

    if (command != NULL)
        return command->run(
            3, (char *[]){words[0], count > 1 && words[1][0] != '-' ? words[1] : flag, flag, NULL});
    if (count > 0 && strcmp(words[0], "all") == 0)
        print_long_help();
    else if (count > 0 && words[0][0] != '-')
        return report_unknown_command(words[0]);
    else
        print_help(stdout);
    return CLI_OK;
}

/* The word "status" becomes the verb of `cluster`, so it goes back behind the flags that preceded it. */
static int run_status_command(int argc, char **argv, int leading_count)
{
    char *verb = argv[1];

    memmove(argv + 1, argv + 2, (size_t)leading_count * sizeof *argv);
    argv[1 + leading_count] = verb;
    return cli_cluster(argc, argv);
}

static int run_command(int argc, char **argv)
{
    int leading_count = cli_move_command_first(argc, argv);
    const struct cli_command *command;

    if (argc < 2) {
        print_help(stderr);
        return CLI_USAGE;
    }
    if (str_list_has(STR_LITERAL("--version,version"), str_of(argv[1]))) {
        printf("penstock %s\n", pst_version());
        return CLI_OK;
    }
    if (str_list_has(STR_LITERAL("--help,-h,help"), str_of(argv[1])))
        return run_help_command(argc - 2 - leading_count, argv + 2 + leading_count);
    if (strcmp(argv[1], "status") == 0)
        return run_status_command(argc, argv, leading_count);
    command = find_command(argv[1]);
    return command == NULL ? report_unknown_command(argv[1]) : command->run(argc - 1, argv + 1);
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

    if (!hide_secret_arguments(argc, argv))
        return CLI_FAILED;
    reserve_closed_streams();
    output_open();
    signal(SIGPIPE, SIG_DFL);
    if (!cli_run_kafka_tool(argc, argv, &code) && !cli_run_kafka_tool(argc - 1, argv + 1, &code))
        code = run_command(argc, argv);
    if (code == CLI_HELP)
        code = CLI_OK;
    return output_close("penstock") || code != CLI_OK ? code : CLI_FAILED;
}
