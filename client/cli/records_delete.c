/* penstock records delete: deletes the oldest records of one partition, or of all partitions of a topic. */
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/queue_warnings.h"
#include "client/cli/ops/cli_plans.h"
#include "common/os/when.h"
#include "protocol/ops/deletion/deletion.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define HELD_BYTES_MS  5000
#define HELD_BYTES_MIN 50000u /* less would be printed as 0.0 MB */

static const char records_usage[] =
    "usage: penstock records delete TOPIC -p PARTITION -o OFFSET\n"
    "\n"
    "Deletes the records before an offset or a time.  The broker frees only whole segments, so the command\n"
    "says how much space the deleted records still hold.\n";

static const char records_examples[] =
    "  penstock records delete orders -p 0 -o 1000\n"
    "  penstock records delete orders -p all -o s@-1h   # keep the last hour\n"
    "  penstock records delete orders -p all -o all\n";

struct records_command {
    struct cli cli;
    const char *partition, *offset; /* as the user has typed them */
    struct deletion_end end;        /* of each partition */
    struct cli_planner planner;
    const struct metadata_response_topic *topic;
    struct record_range *ranges;
    size_t count;
};

static const struct cli_flag records_flags[] = {
    {'p', "partition", "N", CLI_TEXT(struct records_command, partition), NULL, "the partition, or all"},
    {'o', "offset", "WHERE", CLI_TEXT(struct records_command, offset), NULL,
     "the first record to keep: an offset, or s@WHEN for the first one at or after a time. WHEN is "
     "2024-05-01T13:00, -1h or milliseconds since 1970. all deletes everything below the high watermark"},
};

/* In `consume -o`, s@WHEN, @WHEN and e@WHEN all name the same offset. */
static bool read_deletion_end(struct records_command *command)
{
    const char *text = command->offset, *time = text + (text[0] == 's' || text[0] == 'e');

    if (time[0] == '@')
        return when_parse(time + 1, &command->end.time_ms);
    return strcmp(text, "all") == 0 ||
           (str_parse_i64(str_of(text), &command->end.offset) && command->end.offset >= 0);
}

static void print_record_deletion(const struct cli *cli, const struct record_range *range)
{
    if (cli->quiet || cli->dry_run)
        return;
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "topic", range->topic);
        json_put_number(json, "partition", range->partition);
        json_put_number(json, "start", range->start);
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "%.*s %d now starts at %" PRId64 "\n", STR_FORMAT(range->topic), range->partition,
                   range->start);
    }
}

/* A deletion waits for the in-sync replicas of its partition, so their brokers have just responded. */
static bool has_confirmed_deletion(const struct records_command *command, int32_t broker)
{
    for (int32_t i = 0; i < command->topic->partitions_count; i++) {
        const struct metadata_response_partition *partition = &command->topic->partitions[i];
        bool is_in_sync = false;

        for (int32_t k = 0; k < partition->isr_nodes_count; k++)
            is_in_sync |= partition->isr_nodes[k] == broker;
        for (size_t k = 0; is_in_sync && k < command->count; k++)
            if (command->ranges[k].partition == partition->partition_index &&
                command->ranges[k].error == KAFKA_NONE)
                return true;
    }
    return false;
}

/* Returns false if the broker does not tell its sizes. */
static bool add_held_bytes(const struct records_command *command, int32_t broker, uint64_t *bytes)
{
    const struct pst_log_dirs *found;

    if (pst_describe_log_dirs(command->cli.client, broker, HELD_BYTES_MS, &found, NULL) != 0)
        return false;
    for (size_t i = 0; i < found->count; i++)
        for (size_t k = 0; k < found->dirs[i].replica_count; k++)
            if (str_equal_text(command->topic->name, found->dirs[i].replicas[k].topic))
                *bytes += (uint64_t)found->deleted_bytes[i][k];
    pst_result_free(found);
    return true;
}

/* A hung broker would delay the command, so only the brokers that have confirmed a deletion are asked. The
 * deletion has succeeded, so it is no error if they do not tell this user their sizes. */
static void note_held_bytes(struct records_command *command)
{
    struct metadata_response now;
    bool is_partial = false;
    uint64_t bytes = 0;

    if (topics_look_up(&command->planner.client, command->topic->name, &now) != KAFKA_NONE)
        return;
    command->topic = now.topics;
    for (int32_t i = 0; i < now.brokers_count; i++) {
        if (!has_confirmed_deletion(command, now.brokers[i].node_id))
            is_partial |= topic_has_replica_on(now.topics, now.brokers[i].node_id);
        else if (!add_held_bytes(command, now.brokers[i].node_id, &bytes))
            return;
    }
    if (bytes >= HELD_BYTES_MIN)
        cli_printf(stderr,
                   "Deleted records of %s still hold %.1f MB%s.  A broker frees a segment when all its "
                   "records are deleted, but keeps a partition's newest segment until it expires or the "
                   "disk is full.\n",
                   command->cli.argv[1], (double)bytes / 1e6, is_partial ? " or more" : "");
}

/* A partition with an error does not stop the others. */
static int show_or_delete_ranges(struct records_command *command)
{
    const struct cli *cli = &command->cli;
    const char *topic = cli->argv[1];
    int64_t total = 0;
    size_t done = 0;

    if (!cli->dry_run)
        ranges_delete(&command->planner.client, command->ranges, command->count);
    for (const struct record_range *range = command->ranges; range < command->ranges + command->count;
         range++) {
        char subject[300];

        snprintf(subject, sizeof subject, "%s %d", topic, range->partition);
        if (range->error != KAFKA_NONE) {
            cli_planner_report(&command->planner, range->error, range->refusal, subject);
            continue;
        }
        print_record_deletion(cli, range);
        total += range_count(range, range->cut);
        done++;
    }
    if (done > 0)
        warn_of_queue_record_deletion(cli, topic);
    if (done > 0 && cli->dry_run)
        cli_print_preview(cli, "delete from", "topic", topic, total, "records");
    else if (done > 0 && !cli->quiet && !cli->json)
        note_held_bytes(command);
    return done == command->count ? CLI_OK : CLI_FAILED;
}

/* `partition` is -1 for all. */
static enum kafka_error plan_record_deletion(struct records_command *command, int64_t partition)
{
    const struct records_client *client = &command->planner.client;
    struct metadata_response found;
    enum kafka_error error = topics_look_up(client, str_of(command->cli.argv[1]), &found);
    struct deletion_end *ends;

    if (error != KAFKA_NONE)
        return error;
    command->topic = found.topics;
    command->count = partition < 0 ? (size_t)found.topics->partitions_count : 1;
    ends = arena_array(client->arena, command->count, sizeof *ends);
    for (size_t i = 0; ends != NULL && i < command->count; i++) {
        ends[i] = command->end;
        ends[i].partition = partition < 0 ? (int32_t)i : (int32_t)partition;
    }
    command->ranges = ends == NULL ? NULL : record_deletion_plan(client, found.topics, ends, command->count);
    return command->ranges == NULL ? KAFKA_UNKNOWN_SERVER_ERROR : KAFKA_NONE;
}

static int delete_records(void *arg)
{
    struct records_command *command = arg;
    struct cli *cli = &command->cli;
    enum kafka_error error;
    int64_t partition = -1;
    int code = CLI_FAILED;

    if (command->partition == NULL || command->offset == NULL)
        return cli_usage(cli, "delete needs -p PARTITION and -o OFFSET; each can be all");
    if (strcmp(command->partition, "all") != 0 &&
        !cli_number(cli, "--partition", command->partition, 0, INT32_MAX, &partition))
        return CLI_USAGE;
    if (!read_deletion_end(command))
        return cli_usage(cli, "--offset %s: expected an offset, all or s@WHEN; WHEN is " WHEN_FORMS,
                         command->offset);
    if (!cli_connect(cli) || !cli_planner_init(&command->planner, cli, CLI_TIMEOUT_MS))
        return CLI_FAILED;
    error = plan_record_deletion(command, partition);
    if (error == KAFKA_NONE)
        code = show_or_delete_ranges(command);
    else
        cli_planner_report(&command->planner, error, str_null(), cli->argv[1]);
    arena_free(command->planner.client.arena);
    return code;
}

int cli_records(int argc, char **argv)
{
    static const struct cli_verb verbs[] = {{"delete", "TOPIC", delete_records}, {NULL, NULL, NULL}};
    static const struct cli_syntax syntax = {.command = "records",
                                             .usage = records_usage,
                                             .examples = records_examples,
                                             CLI_FLAGS(records_flags),
                                             .verbs = verbs};
    struct records_command command = {.end = {.offset = -1, .time_ms = -1}};

    return cli_run_command(&command.cli, &syntax, argc, argv, &command);
}
