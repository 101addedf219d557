/* penstock bucket: shows, verifies and removes what brokers have put into a bucket. */
#include "broker/services/backup/bucket_edits.h"
#include "broker/tools/backup/bucket_erase.h"
#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/bucket_rounds.h"
#include "broker/tools/backup/coordinator_state.h"
#include "broker/tools/backup/legacy_backup.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/print.h"
#include "common/os/clock.h"
#include "protocol/decode/internal_records.h"

#include <inttypes.h>
#include <stdlib.h>

static const char usage[] =
    "usage: penstock bucket describe [OPTION]... URL [TOPIC]...\n"
    "       penstock bucket verify [OPTION]... URL [TOPIC]...\n"
    "       penstock bucket forget [OPTION]... URL HEAD [--execute]\n"
    "       penstock bucket erase [OPTION]... URL TOPIC [--execute]\n"
    "\n"
    "Works on a bucket without a broker.  URL is the brokers' penstock.tier.url: s3://BUCKET/PREFIX or\n"
    "file:///PATH.\n"
    "\n"
    "describe prints each broker's last round, which is called its head, and each partition's offsets,\n"
    "size, and up to when it is complete.  It notices missing objects.  verify also downloads all records,\n"
    "and compares their checksums.  Both only read.  They exit with 1 if anything is missing or damaged,\n"
    "and with -q they print only that.\n"
    "\n"
    "forget gives up the head of a discarded clone or disk, whose objects then expire.  Separate several\n"
    "heads with commas.\n"
    "\n"
    "erase destroys the records of all deleted topics and queues of that name at once, in\n"
    "every round.  The bucket learns of a deletion only with the next round, for which erase waits up to\n"
    "15 seconds.  With --wait, it waits as long as that takes.\n"
    "\n" STORE_FILE_HELP;

static const char examples[] = "  penstock bucket describe file:///mnt/backup\n"
                               "  penstock bucket describe -c /etc/penstock/penstock.properties\n"
                               "  penstock bucket describe --rounds --at -2h file:///mnt/backup\n"
                               "  penstock bucket verify -q file:///mnt/backup orders\n"
                               "  penstock bucket forget file:///mnt/backup 5f0c2a9e41d7b863-12 --execute\n"
                               "  penstock bucket erase file:///mnt/backup orders --wait --execute\n";

#define FIRST_TOPIC_ARGUMENT 2

struct bucket_command {
    struct cli cli;
    struct store_flags flags;
    bool lists_rounds;
    bool waits;
    bool lacks_first_backup; /* only verify looks for these two */
    bool has_backup_ended;
    struct bucket_contents bucket;
    struct bucket_histories histories;
    struct decided_txns decided;
};

static const struct cli_flag bucket_flags[] = {
    {0, "rounds", NULL, CLI_SWITCH(struct bucket_command, lists_rounds), "describe",
     "also list every round that can be restored"},
    {0, "wait", NULL, CLI_SWITCH(struct bucket_command, waits), "erase",
     "first wait for the next round, which knows of all deletions so far"},
    STORE_FLAGS(struct bucket_command, flags, "describe,verify", "describe,verify,erase"),
};

static bool is_examined_topic(const void *arg, const struct bucket_topic *topic)
{
    const struct bucket_contents *bucket = arg;
    const struct cli *cli = bucket->cli;
    bool is_named = cli->argc == FIRST_TOPIC_ARGUMENT && (topic->is_in_metadata || bucket->round_count == 0);

    for (int i = FIRST_TOPIC_ARGUMENT; i < cli->argc; i++)
        is_named |= strcmp(cli->argv[i], topic->name) == 0;
    return is_named && !topic->is_deleted &&
           internal_topic_named(str_of(topic->name)) != INTERNAL_TRANSACTIONS;
}

static void print_bucket_summary(const struct bucket_command *command, enum history_depth depth)
{
    const struct bucket_histories *histories = &command->histories;
    size_t problem_count = histories->damaged_count + histories->unfinished_count;
    char size[UNITS_TEXT_BYTES];

    if (command->cli.json) {
        bucket_report_summary(&command->bucket, histories);
        json_line_end(stdout);
    } else if (!command->cli.quiet) {
        printf("%s %zu partition%s with %s", depth == HISTORY_ALL ? "verified" : "listed", histories->count,
               cli_plural(histories->count),
               units_format_size(histories->object_bytes + histories->copy_bytes, size));
        if (problem_count > 0 || !(command->lacks_first_backup || command->has_backup_ended))
            printf("; %zu have problems", problem_count);
        puts(command->lacks_first_backup ? "; the first backup is unfinished"
             : command->has_backup_ended ? "; the backup is off, and no topic is tiered"
                                         : "");
    }
}

/* ---- show and verify ---- */

static bool examine_partitions(struct bucket_command *command, enum history_depth depth)
{
    const struct bucket_contents *bucket = &command->bucket;
    struct bucket_histories *histories = &command->histories;

    for (int i = FIRST_TOPIC_ARGUMENT; i < command->cli.argc; i++)
        if (bucket_require_topic(bucket, command->cli.argv[i]) == NULL)
            return false;
    if (!bucket_histories_read(bucket, depth, is_examined_topic, bucket, histories))
        return false;
    bucket_report_partitions(bucket, histories);
    bucket_report_problems(&command->decided.states);
    histories->damaged_count += command->decided.states.damaged_count;
    print_bucket_summary(command, depth);
    return histories->damaged_count == 0;
}

static int show_bucket(void *arg)
{
    struct bucket_command *command = arg;
    struct bucket_contents *bucket = &command->bucket;
    int code = bucket_open(&command->cli, &command->flags, command->cli.argv[1], bucket);
    bool is_read;

    if (code != CLI_OK)
        return code;
    command->flags.takes_any_head = true;
    if (!command->cli.quiet && !bucket_report_heads(bucket))
        return CLI_FAILED;
    is_read = bucket_contents_read(bucket); /* if that round is damaged, the user needs the others */
    if ((command->lists_rounds && !bucket_report_rounds(bucket)) || !is_read)
        return CLI_FAILED;
    return examine_partitions(command, HISTORY_NAMES) ? CLI_OK : CLI_FAILED;
}

static bool awaits_first_backup(const struct bucket_contents *bucket, const struct manifest_series *opening)
{
    if (!opening->header.is_empty || !opening->header.has_backup ||
        opening->replaced_ms != MANIFEST_NOT_REPLACED)
        return false;
    for (size_t i = 0; i < bucket->round_count; i++) {
        const struct bucket_manifest *round = &bucket->rounds[i];

        if (round->header.node_id == opening->header.node_id)
            return !round->header.has_backup && round->name.time_ms <= opening->first->name.time_ms;
    }
    return !bucket->metadata.has_backup;
}

/* Until then, a broker's head is from the time when it only tiered, and lacks nothing by that measure. */
static bool require_first_backups(const struct bucket_contents *bucket)
{
    for (size_t i = 0; i < bucket->index.series_count; i++) {
        if (!awaits_first_backup(bucket, &bucket->index.series[i]))
            continue;
        cli_error(bucket->cli,
                  "broker %d has not finished its first backup; keep its data directory, and let it run",
                  bucket->index.series[i].header.node_id);
        return false;
    }
    return true;
}

static bool serves_tiering(const struct bucket_contents *bucket)
{
    for (size_t i = 0; i < bucket->topic_count; i++)
        if (bucket->topics[i]->is_in_metadata && bucket_topic_is_tiered(bucket, bucket->topics[i]))
            return true;
    return false;
}

static int verify_bucket(void *arg)
{
    struct bucket_command *command = arg;
    struct bucket_contents *bucket = &command->bucket;
    int code = bucket_open(&command->cli, &command->flags, command->cli.argv[1], bucket);

    if (code != CLI_OK)
        return code;
    if (!bucket_contents_read(bucket) || (command->cli.argc == FIRST_TOPIC_ARGUMENT &&
                                          (!decided_txns_read(bucket, &command->decided) ||
                                           !bucket_report_ended_backups(bucket, &command->has_backup_ended))))
        return CLI_FAILED;
    /* An operator who has kept only tiering gets the warning, and the result for the tiered topics. */
    command->has_backup_ended = command->has_backup_ended && !serves_tiering(bucket);
    command->lacks_first_backup = !require_first_backups(bucket);
    return examine_partitions(command, HISTORY_ALL) && command->histories.unfinished_count == 0 &&
                   !command->lacks_first_backup && !command->has_backup_ended
               ? CLI_OK
               : CLI_FAILED;
}

/* ---- forget and erase ---- */

static int open_bucket_for_change(struct bucket_command *command)
{
    command->flags.settings.is_read_only = !command->cli.execute;
    return bucket_open(&command->cli, &command->flags, command->cli.argv[1], &command->bucket);
}

static bool can_read_head(const struct manifest_index *index, const struct manifest_series *series)
{
    struct bucket_manifest manifest;
    struct store_error error;
    bool is_read = manifest_index_get(index, series->last->name.id, &manifest, &error) == PST_OK;

    bucket_manifest_free(&manifest);
    return is_read;
}

/* An earlier release's backup counts only if it has gone on beside the head. */
static bool is_only_head(const struct bucket_contents *bucket, const struct manifest_series *series)
{
    const struct manifest_index *index = &bucket->index;

    for (size_t i = 0; i < index->series_count; i++)
        if (&index->series[i] != series && manifest_series_is_head(&index->series[i]) &&
            can_read_head(index, &index->series[i]))
            return false;
    return manifest_series_is_head(series) && bucket_legacy_rival(bucket, series) == NULL;
}

/* Returns NULL after printing an error. */
static const struct manifest_series *find_head_to_forget(const struct bucket_contents *bucket,
                                                         const char *text)
{
    struct run_id id;
    const struct manifest_series *series =
        run_id_parse(str_of(text), &id) ? manifest_index_series_of(&bucket->index, id) : NULL;

    if (text_starts_with(text, LEGACY_HEAD))
        cli_error(bucket->cli,
                  "the brokers remove an earlier release's backup by themselves, once it no longer changes");
    else if (series == NULL || (!manifest_series_is_head(series) && !series->is_kept))
        cli_error(bucket->cli, "the bucket has no head %s; run penstock bucket describe to see the heads",
                  text);
    else if (!series->is_kept && id.number < series->last->name.id.number)
        cli_error(bucket->cli, "the broker on %s has written %s since; stop it first", series->header.host,
                  run_id_text(series->last->name.id).text);
    else if (is_only_head(bucket, series))
        cli_error(bucket->cli,
                  "%s is the only head, or the others cannot be read; to give up the whole backup, delete "
                  "the folder %s",
                  text, bucket->cluster_id);
    else
        return series;
    return NULL;
}

static void warn_of_later_end(void *cli, struct str topic, int32_t partition, int64_t first, int64_t end)
{
    cli_error(cli, "%.*s-%d: no other head has the offsets %" PRId64 " to %" PRId64, STR_FORMAT(topic),
              partition, first, end - 1);
}

/* The next head is judged by the new index, so that a list of heads cannot take the last one. */
static bool forget_one_head(struct bucket_command *command, const char *id)
{
    const struct manifest_series *head = find_head_to_forget(&command->bucket, id);
    struct manifest_index *index = &command->bucket.index;
    const struct cli *cli = &command->cli;
    char when[ROUND_TIME_BYTES];
    struct store_error error;

    if (head == NULL)
        return false;
    if (!cli->json && !cli->quiet)
        cli_printf(stdout, "%s is from broker %d on %s, at %s\n", id, head->header.node_id, head->header.host,
                   bucket_round_time(head->last->name.time_ms, when));
    if (bucket_visit_later_ends(&command->bucket, head, NULL, warn_of_later_end, &command->cli, &error) !=
        PST_OK)
        cli_error(cli, "the head cannot be compared with the others: %s", error.text);
    if (!command->cli.execute)
        return true;
    if (bucket_forget(index, head->last->name.id, clock_wall_ms(&real_clock), &error) != PST_OK)
        return bucket_fail(&command->bucket, &error);
    cli_print_done(cli, "forgot", "head", id);
    return manifest_index_read(index, &error) == PST_OK || bucket_fail(&command->bucket, &error);
}

static int forget_bucket_head(void *arg)
{
    struct bucket_command *command = arg;
    int code = open_bucket_for_change(command);
    char *ids, *rest;

    if (code != CLI_OK)
        return code;
    ids = rest = strdup(command->cli.argv[2]);
    if (ids == NULL) {
        bucket_lacks_memory(&command->bucket);
        return CLI_FAILED;
    }
    while (rest != NULL) /* an interrupted command may have forgotten the first ones */
        if (!forget_one_head(command, strsep(&rest, ",")))
            code = CLI_FAILED;
    free(ids);
    if (code == CLI_OK)
        cli_executes(&command->cli, command->cli.execute);
    return code;
}

static int erase_bucket_topic(void *arg)
{
    struct bucket_command *command = arg;
    const char *name = command->cli.argv[2];
    int code = strchr(name, '/') != NULL ? cli_usage(&command->cli, "%s is not a topic's name", name)
                                         : open_bucket_for_change(command);

    if (code == CLI_OK && !bucket_erase_by_name(&command->bucket, name, command->cli.execute, command->waits))
        code = CLI_FAILED;
    return code;
}

static const struct cli_verb verbs[] = {
    {"describe", "URL [TOPIC]...", show_bucket},
    {"verify", "URL [TOPIC]...", verify_bucket},
    {"forget", "URL HEAD", forget_bucket_head},
    {"erase", "URL TOPIC", erase_bucket_topic},
    {NULL, NULL, NULL},
};

static const struct cli_syntax syntax = {.command = "bucket",
                                         .usage = usage,
                                         .examples = examples,
                                         CLI_FLAGS(bucket_flags),
                                         .without = "bFXtP",
                                         .verbs = verbs};

int cli_bucket(int argc, char **argv)
{
    struct bucket_command command = {.flags = STORE_FLAGS_INIT};
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = store_flags_read_file(&command.cli, &command.flags, 1);
    if (code == CLI_OK)
        code = cli_run_verb(&command.cli, &command);
    bucket_histories_free(&command.histories);
    decided_txns_free(&command.decided);
    bucket_close(&command.bucket);
    store_flags_free(&command.flags);
    cli_end(&command.cli);
    return code;
}
