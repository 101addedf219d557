/* penstock undelete: brings a topic back from the backup into a running broker. */
#include "broker/core/metadata/metadata.h"
#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/coordinator_state.h"
#include "broker/tools/undelete/imported_settings.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/print.h"
#include "common/arena.h"
#include "protocol/decode/internal_records.h"

#include <inttypes.h>
#include <stdlib.h>

static const char usage[] =
    "usage: penstock undelete [OPTION]... URL TOPIC\n"
    "\n"
    "Creates a deleted topic again in a running broker or cluster, from the last round of the backup that\n"
    "has it.  URL is the brokers' penstock.tier.url.  With --at and --as, it copies an earlier state of\n"
    "any topic.  Stop the topic's clients first.  If the command is interrupted, run it again.\n"
    "\n"
    "The committed records keep their partitions, order and timestamps.  Their offsets begin at 0 and have\n"
    "no gaps, so they may change.  Each consumer group continues at the record at which it was; a share\n"
    "group begins anew.  The topic gets its old settings, except for those that the command prints.\n"
    "\n" STORE_KEYS_HELP;

static const char examples[] = "  penstock undelete file:///mnt/backup orders\n"
                               "  penstock undelete --at -2h --as orders-earlier file:///mnt/backup orders\n";

struct undelete {
    struct cli cli;
    struct store_flags flags;
    bool dry_run;
    bool accepts_loss;
    struct bucket_contents bucket;
    const struct bucket_topic *topic;
    struct bucket_histories histories;
    struct decided_txns decided;
    struct topic_import import;
};

static const struct cli_flag undelete_flags[] = {
    {'n', "dry-run", NULL, CLI_SWITCH(struct undelete, dry_run), NULL,
     "show what the backup has, and change nothing"},
    {0, "as", "TOPIC", CLI_TEXT(struct undelete, import.name), NULL, "give the topic another name"},
    {0, "accept-loss", NULL, CLI_SWITCH(struct undelete, accepts_loss), NULL,
     "leave out the records of missing and damaged objects"},
    STORE_FLAGS(struct undelete, flags, NULL, NULL),
};

struct existing_topic {
    struct uuid id;
    int32_t partition_count; /* 0: there is no such topic */
};

static bool connect_for_import(struct cli *cli)
{
    static const struct pst_setting defaults[] = {
        {"max.request.size", "104857600"}, {"buffer.memory", "134217728"}, {"compression.type", "lz4"}};

    for (size_t i = 0; i < sizeof defaults / sizeof defaults[0]; i++)
        if (!cli_has_setting(cli, defaults[i].name) && !cli_set(cli, defaults[i].name, defaults[i].value))
            return false;
    return cli_override(cli, "acks", "all", "here") &&
           cli_override(cli, "enable.idempotence", "true", "here") &&
           cli_set(cli, "enable.partition.eof", "true") &&
           cli_set(cli, "isolation.level", "read_uncommitted") && cli_connect(cli);
}

static bool describe_existing_topic(const struct cli *cli, const char *name, struct existing_topic *ret)
{
    const struct pst_topics *found;
    struct pst_error error;
    pst_err_t code;

    if (pst_describe_topics(cli->client, &name, 1, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(cli, name, &error);
        return false;
    }
    *ret = (struct existing_topic){0};
    code = found->count == 0 ? PST_KAFKA_UNKNOWN_TOPIC_OR_PARTITION : found->topics[0].code;
    if (code == 0) {
        memcpy(&ret->id, found->topics[0].topic_id, sizeof ret->id);
        ret->partition_count = (int32_t)found->topics[0].partition_count;
    }
    pst_result_free(found);
    if (code == 0 || code == PST_KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return true;
    cli_report_code(cli, code, NULL, "%s", name);
    return false;
}

/* ---- the backup ---- */

static bool is_read_for_import(const void *arg, const struct bucket_topic *topic)
{
    return topic == arg ||
           (topic->is_in_metadata && internal_topic_named(str_of(topic->name)) == INTERNAL_GROUPS);
}

static bool find_deleted_topic(struct undelete *command, const char *name)
{
    struct bucket_contents *bucket = &command->bucket;
    struct existing_topic existing;

    if (!describe_existing_topic(&command->cli, name, &existing))
        return false;
    command->flags.existing_id = existing.id;
    command->flags.deleted_topic = command->flags.at == NULL ? name : NULL;
    if (!bucket_contents_read(bucket))
        return false;
    for (size_t i = 0; i < bucket->topic_count; i++)
        if (bucket->topics[i]->is_in_metadata && strcmp(bucket->topics[i]->name, name) == 0 &&
            bucket_wants_image(bucket, bucket->metadata.image))
            command->topic = bucket->topics[i];
    if (command->topic == NULL && command->flags.at != NULL)
        cli_error(&command->cli,
                  "the round of that time has no topic %s; leave out --at to search all rounds", name);
    else if (command->topic == NULL)
        cli_error(
            &command->cli,
            "no round has a deleted topic %s; for an earlier state of an existing topic, add --at and --as",
            name);
    else if (command->topic->is_erased)
        cli_error(&command->cli, "the topic %s was erased from the bucket", name);
    return command->topic != NULL && !command->topic->is_erased;
}

static bool read_deleted_topic(struct undelete *command)
{
    const struct bucket_contents *bucket = &command->bucket;
    bool is_whole;

    if (!bucket_histories_read(bucket, command->accepts_loss ? HISTORY_ALL : HISTORY_NAMES,
                               is_read_for_import, command->topic, &command->histories) ||
        !decided_txns_read(bucket, &command->decided))
        return false;
    is_whole = command->histories.damaged_count + command->histories.unfinished_count +
                   command->decided.states.damaged_count ==
               0;
    if (command->dry_run)
        bucket_report_partitions(bucket, &command->histories);
    else
        bucket_report_problems(&command->histories);
    bucket_report_problems(&command->decided.states);
    if ((is_whole && bucket->metadata.has_backup) || command->accepts_loss)
        return topic_import_plan(&command->import, command->topic, &command->histories);
    cli_error(&command->cli, "%s; add --accept-loss to bring back the rest",
              is_whole ? "the backup was off, so the bucket has only the tiered records"
                       : "records are missing or damaged");
    return false;
}

/* ---- the cluster ---- */

static bool check_existing_topic(struct undelete *command, const struct existing_topic *existing)
{
    if (existing->partition_count == command->topic->partition_count &&
        !uuid_equal(&existing->id, &command->topic->id))
        return topic_import_resume(&command->import);
    cli_error(&command->cli, "the topic %s exists; choose another name with --as", command->import.name);
    return false;
}

static void print_imported_partition(const struct topic_import *import,
                                     const struct imported_partition *partition)
{
    const struct partition_history *history = partition->history;
    bool keeps_offsets = !partition->has_new_offsets && !import->has_other_writers;

    if (import->cli->json) {
        struct buf *json = bucket_report_line("undeleted");

        json_put_text(json, "topic", str_of(import->name));
        json_put_number(json, "partition", history->index);
        json_put_number(json, "records", partition->record_count);
        json_put_number(json, "oldStartOffset", history->start);
        json_put_number(json, "oldEndOffset", history->end);
        json_put_bool(json, "keepsOffsets", keeps_offsets);
        json_line_end(stdout);
    } else if (keeps_offsets) {
        cli_printf(stdout, "%s-%d: %" PRId64 " records, at their old offsets\n", import->name, history->index,
                   partition->record_count);
    } else {
        cli_printf(stdout,
                   "%s-%d: %" PRId64 " records, at new offsets from 0 on; the old ones were %" PRId64
                   " to %" PRId64 "\n",
                   import->name, history->index, partition->record_count, history->start, history->end - 1);
    }
}

static void print_imported_position(const struct topic_import *import,
                                    const struct imported_position *position)
{
    if (import->cli->json) {
        struct buf *json = bucket_report_position(str_of(position->group), str_of(import->name),
                                                  position->partition, position->offset);

        json_put_number(json, "oldOffset", position->old_offset);
        json_line_end(stdout);
    } else if (!import->cli->quiet) {
        cli_printf(stdout, "%s-%d: group %s continues at offset %" PRId64 ", and was at %" PRId64 "\n",
                   import->name, position->partition, position->group, position->offset,
                   position->old_offset);
    }
}

/* A group that has committed since keeps its position. */
static bool commit_imported_position(const struct topic_import *import, struct imported_position *position)
{
    struct pst_commit commit = {.topic = import->name,
                                .partition = position->partition,
                                .offset = position->offset,
                                .leader_epoch = -1,
                                .metadata = position->metadata};
    const struct pst_group_offsets *found = NULL;
    struct pst_error error;
    pst_err_t code = pst_group_offsets(import->cli->client, position->group,
                                       &(struct pst_partition_name){import->name, position->partition}, 1,
                                       CLI_TIMEOUT_MS, &found, &error);

    if (code == 0 && found->count > 0 && found->offsets[0].offset >= 0)
        position->offset = found->offsets[0].offset;
    else if (code == 0)
        code =
            pst_alter_group_offsets(import->cli->client, position->group, &commit, 1, CLI_TIMEOUT_MS, &error);
    pst_result_free(found);
    if (code == 0)
        code = commit.outcome.code;
    if (code == 0)
        print_imported_position(import, position);
    else
        cli_report_code(import->cli, code,
                        code == PST_KAFKA_UNKNOWN_MEMBER_ID ? "stop its members, and run the command again"
                                                            : NULL,
                        "%s-%d: group %s is not set to offset %" PRId64, import->name, position->partition,
                        position->group, position->offset);
    return code == 0;
}

static bool import_deleted_topic(struct undelete *command, bool topic_exists)
{
    struct topic_import *import = &command->import;
    char when[ROUND_TIME_BYTES];
    bool is_whole = true;

    if (!imported_settings_begin(import, topic_exists) || !topic_import_send(import))
        return false;
    if (!command->cli.json && !command->cli.quiet)
        cli_printf(stdout, "%s is back as of %s\n", import->name,
                   bucket_round_time(command->bucket.metadata.time_ms, when));
    for (int32_t i = 0; i < import->partition_count && !command->cli.quiet; i++)
        print_imported_partition(import, &import->partitions[i]);
    for (size_t i = 0; i < import->position_count; i++)
        is_whole &= commit_imported_position(import, &import->positions[i]);
    if (import->has_other_writers)
        cli_error(&command->cli,
                  "another producer has written to %s meanwhile, so its records lie between the old ones, "
                  "and the groups' positions are not exact",
                  import->name);
    return imported_settings_finish(import) && is_whole && !import->has_other_writers;
}

static int run_undelete(struct undelete *command)
{
    struct cli *cli = &command->cli;
    struct existing_topic existing;
    int code;

    if (cli->argc != 2)
        return cli_usage(cli, "expected the bucket's URL and a topic");
    if (command->import.name == NULL)
        command->import.name = cli->argv[1];
    if (metadata_name_is_internal(str_of(cli->argv[1])) ||
        metadata_name_is_internal(str_of(command->import.name)))
        return cli_usage(cli, "only penstock restore can bring back an internal topic");
    code = bucket_open(cli, &command->flags, cli->argv[0], &command->bucket);
    if (code != CLI_OK)
        return code;
    command->import.arena = arena_new(INT32_MAX);
    if ((command->import.arena == NULL && !bucket_lacks_memory(&command->bucket)) ||
        !connect_for_import(cli) || !find_deleted_topic(command, cli->argv[1]) ||
        !read_deleted_topic(command) || !describe_existing_topic(cli, command->import.name, &existing))
        return CLI_FAILED;
    if ((existing.partition_count > 0 && !check_existing_topic(command, &existing)) ||
        !imported_settings_check(&command->import, existing.partition_count > 0))
        return CLI_FAILED;
    return command->dry_run || import_deleted_topic(command, existing.partition_count > 0) ? CLI_OK
                                                                                           : CLI_FAILED;
}

static const struct cli_syntax syntax = {
    .command = "undelete", .usage = usage, .examples = examples, CLI_FLAGS(undelete_flags), .without = "t"};

int cli_undelete(int argc, char **argv)
{
    struct undelete command = {.flags = STORE_FLAGS_INIT,
                               .import = {.cli = &command.cli, .decided = &command.decided}};
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = run_undelete(&command);
    free(command.import.positions);
    arena_free(command.import.arena);
    decided_txns_free(&command.decided);
    bucket_histories_free(&command.histories);
    bucket_close(&command.bucket);
    cli_end(&command.cli);
    return code;
}
