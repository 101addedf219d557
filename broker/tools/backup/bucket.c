/* penstock bucket: shows and verifies what brokers have put into a bucket. */
#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/store_flags.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/offline.h"
#include "protocol/decode/internal_records.h"

static const char usage[] =
    "usage: penstock bucket show [OPTION]... URL [TOPIC]...\n"
    "       penstock bucket verify [OPTION]... URL [TOPIC]...\n"
    "\n"
    "Reads a bucket without a broker, and changes nothing.  URL is the brokers' penstock.tier.url:\n"
    "s3://BUCKET/PREFIX or file:///PATH.\n"
    "\n"
    "show prints each partition's offsets and size, and up to when it is complete.  It notices missing\n"
    "objects.  verify also downloads all records, and compares their checksums.  Both exit with 1 if\n"
    "anything is missing or damaged, and with -q they print only that.\n"
    "\n" STORE_KEYS_HELP;

static const char examples[] = "  penstock bucket show file:///mnt/backup\n"
                               "  penstock bucket verify -q file:///mnt/backup orders\n";

#define FIRST_TOPIC_ARGUMENT 2

struct bucket_command {
    struct cli cli;
    struct store_settings store_settings;
    const char *cluster_id;
    struct store *store;
    struct bucket_contents bucket;
    struct bucket_histories histories;
};

static const struct cli_flag bucket_flags[] = {
    {0, "cluster", "ID", CLI_TEXT(struct bucket_command, cluster_id), NULL,
     "choose one of several clusters in the bucket"},
    STORE_FLAGS(struct bucket_command, store_settings),
};

static bool is_examined_topic(const void *arg, const struct bucket_topic *topic)
{
    const struct cli *cli = arg;
    bool is_named = cli->argc == FIRST_TOPIC_ARGUMENT;

    for (int i = FIRST_TOPIC_ARGUMENT; i < cli->argc; i++)
        is_named |= strcmp(cli->argv[i], topic->name) == 0;
    return is_named && !topic->is_deleted &&
           internal_topic_named(str_of(topic->name)) != INTERNAL_TRANSACTIONS;
}

static bool require_bucket_topic(const struct bucket_contents *bucket, const char *name)
{
    for (size_t i = 0; i < bucket->topic_count; i++)
        if (!bucket->topics[i]->is_deleted && strcmp(bucket->topics[i]->name, name) == 0)
            return true;
    cli_error(bucket->cli, "the bucket has no topic %s; leave out the name to see all topics", name);
    return false;
}

static void print_bucket_summary(const struct bucket_command *command, enum history_depth depth)
{
    const struct bucket_histories *histories = &command->histories;
    char size[UNITS_TEXT_BYTES];

    if (command->cli.json) {
        bucket_report_summary(&command->bucket, histories);
        json_line_end(stdout);
    } else if (!command->cli.quiet) {
        printf("%s %zu partitions with %s; %zu have problems\n", depth == HISTORY_ALL ? "verified" : "listed",
               histories->count, units_format_size(histories->object_bytes + histories->copy_bytes, size),
               histories->damaged_count + histories->unfinished_count);
    }
}

static int examine_bucket(struct bucket_command *command, enum history_depth depth)
{
    const struct cli *cli = &command->cli;
    int code = store_flags_open(cli, &command->store_settings, cli->argv[1], &command->store);

    if (code != CLI_OK)
        return code;
    if (!bucket_contents_read(cli, command->store, command->cluster_id, BACKUP_LAST_TIMELINE,
                              &command->bucket))
        return CLI_FAILED;
    for (int i = FIRST_TOPIC_ARGUMENT; i < cli->argc; i++)
        if (!require_bucket_topic(&command->bucket, cli->argv[i]))
            return CLI_FAILED;
    if (!bucket_histories_read(&command->bucket, depth, is_examined_topic, cli, &command->histories))
        return CLI_FAILED;
    bucket_report_partitions(&command->bucket, &command->histories);
    print_bucket_summary(command, depth);
    if (depth == HISTORY_ALL && command->histories.unfinished_count > 0)
        return CLI_FAILED;
    return command->histories.damaged_count == 0 ? CLI_OK : CLI_FAILED;
}

static int show_bucket(void *arg)
{
    return examine_bucket(arg, HISTORY_NAMES);
}

static int verify_bucket(void *arg)
{
    return examine_bucket(arg, HISTORY_ALL);
}

static const struct cli_verb verbs[] = {
    {"show", "URL [TOPIC]...", show_bucket}, {"verify", "URL [TOPIC]...", verify_bucket}, {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {.command = "bucket",
                                         .usage = usage,
                                         .examples = examples,
                                         CLI_FLAGS(bucket_flags),
                                         .without = "bFXtP",
                                         .verbs = verbs};

int cli_bucket(int argc, char **argv)
{
    struct bucket_command command = {0};
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = cli_run_verb(&command.cli, &command);
    bucket_histories_free(&command.histories);
    bucket_contents_free(&command.bucket);
    store_close(command.store);
    cli_end(&command.cli);
    return code;
}
