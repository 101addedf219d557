/* penstock records delete: deletes the oldest records of one partition, or of all partitions of a topic. */
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/queue_warnings.h"
#include "client/cli/core/record_counts.h"
#include "client/cli/core/when.h"
#include "protocol/error_codes.h"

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
    const char *topic;
    int32_t first, count;  /* the partitions */
    int64_t before_offset; /* -1: the high watermark */
    int64_t before_ms;     /* replaces before_offset; -1: none */
    bool has_failed;       /* in some partition; the command still does the others */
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
        return when_parse(time + 1, &command->before_ms);
    return strcmp(text, "all") == 0 ||
           (str_parse_i64(str_of(text), &command->before_offset) && command->before_offset >= 0);
}

static void fail_record_deletion(struct records_command *command, int32_t partition, pst_err_t code,
                                 const char *text)
{
    cli_report_code(&command->cli, code, text, "%s %d", command->topic, partition);
    command->has_failed = true;
}

static void preview_record_deletion(struct records_command *command, const struct record_range *ranges)
{
    bool has_any = false;
    int64_t total = 0;

    for (int32_t i = 0; i < command->count; i++) {
        const struct record_range *range = &ranges[i];
        int64_t end = command->before_offset >= 0 ? command->before_offset : range->at_time;

        if (range->code != 0 || end > range->end) {
            fail_record_deletion(command, command->first + i,
                                 range->code != 0 ? range->code : KAFKA_OFFSET_OUT_OF_RANGE, NULL);
        } else {
            total += offset_gaps_count_records(&range->gaps, range->start, end);
            has_any = true;
        }
    }
    if (has_any) {
        warn_of_queue_record_deletion(&command->cli, command->topic);
        cli_print_preview(&command->cli, "delete from", "topic", command->topic, total, "records");
    }
}

static void print_record_deletion(const struct cli *cli, const struct pst_record_deletion *deletion)
{
    if (cli->quiet)
        return;
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "topic", str_of(deletion->topic));
        json_put_number(json, "partition", deletion->partition);
        json_put_number(json, "start", deletion->low_watermark);
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "%s %d now starts at %" PRId64 "\n", deletion->topic, deletion->partition,
                   deletion->low_watermark);
    }
}

static bool has_replica_on_broker(const struct pst_topic_info *topic, int32_t broker)
{
    for (size_t i = 0; i < topic->partition_count; i++)
        for (size_t k = 0; k < topic->partitions[i].replica_count; k++)
            if (topic->partitions[i].replicas[k] == broker)
                return true;
    return false;
}

/* A deletion waits for the in-sync replicas of its partition, so their brokers have just responded. */
static bool has_confirmed_deletion(const struct pst_topic_info *topic, int32_t broker,
                                   const struct pst_record_deletion *deletions, size_t count)
{
    for (size_t i = 0; i < topic->partition_count; i++) {
        const struct pst_partition_info *partition = &topic->partitions[i];
        bool is_in_sync = false;

        for (size_t k = 0; k < partition->in_sync_count; k++)
            is_in_sync |= partition->in_sync[k] == broker;
        for (size_t k = 0; is_in_sync && k < count; k++)
            if (deletions[k].partition == partition->partition && deletions[k].outcome.code == 0)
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
            if (strcmp(found->dirs[i].replicas[k].topic, command->topic) == 0)
                *bytes += (uint64_t)found->deleted_bytes[i][k];
    pst_result_free(found);
    return true;
}

/* A hung broker would delay the command, so only the brokers that have confirmed a deletion are asked.  Sets
 * *is_partial if others have replicas of the topic too.  Returns 0 if the sum is unknown. */
static uint64_t count_held_bytes(const struct records_command *command,
                                 const struct pst_record_deletion *deletions, size_t count, bool *is_partial)
{
    struct pst_client *client = command->cli.client;
    const struct pst_cluster *cluster = NULL;
    const struct pst_topics *topics = NULL;
    uint64_t bytes = 0;
    bool is_known = pst_describe_topics(client, &command->topic, 1, HELD_BYTES_MS, &topics, NULL) == 0 &&
                    topics->count == 1 && pst_describe_cluster(client, HELD_BYTES_MS, &cluster, NULL) == 0;

    for (size_t i = 0; is_known && i < cluster->broker_count; i++) {
        int32_t broker = cluster->brokers[i].id;

        if (has_confirmed_deletion(topics->topics, broker, deletions, count))
            is_known = add_held_bytes(command, broker, &bytes);
        else
            *is_partial |= has_replica_on_broker(topics->topics, broker);
    }
    pst_result_free(cluster);
    pst_result_free(topics);
    return is_known ? bytes : 0;
}

/* The deletion has succeeded, so it is no error if the brokers do not tell this user their sizes. */
static void note_held_bytes(const struct records_command *command,
                            const struct pst_record_deletion *deletions, size_t count)
{
    bool is_partial = false;
    uint64_t bytes = count_held_bytes(command, deletions, count, &is_partial);

    if (bytes >= HELD_BYTES_MIN)
        cli_printf(stderr,
                   "Deleted records of %s still hold %.1f MB%s.  A broker frees a segment when all its "
                   "records are deleted, but keeps a partition's newest segment until it expires or the "
                   "disk is full.\n",
                   command->topic, (double)bytes / 1e6, is_partial ? " or more" : "");
}

/* `ranges` is NULL unless the user has given a time. */
static void send_record_deletions(struct records_command *command, const struct record_range *ranges)
{
    struct pst_record_deletion *deletions = calloc((size_t)command->count + 1, sizeof *deletions);
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    bool has_any = false;
    size_t count = 0;

    for (int32_t i = 0; deletions != NULL && i < command->count; i++) {
        if (ranges != NULL && ranges[i].code != 0)
            fail_record_deletion(command, command->first + i, ranges[i].code, NULL);
        else
            deletions[count++] =
                (struct pst_record_deletion){command->topic, command->first + i,
                                             ranges != NULL ? ranges[i].at_time : command->before_offset};
    }
    if (deletions == NULL ||
        pst_delete_records(command->cli.client, deletions, count, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(&command->cli, "delete", &error);
        command->has_failed = true;
        count = 0;
    }
    for (size_t i = 0; i < count; i++) {
        const struct pst_record_deletion *it = &deletions[i];

        has_any |= it->outcome.code == 0;
        if (it->outcome.code == 0)
            print_record_deletion(&command->cli, it);
        else
            fail_record_deletion(command, it->partition, it->outcome.code, it->outcome.text);
    }
    if (has_any)
        warn_of_queue_record_deletion(&command->cli, command->topic);
    if (has_any && !command->cli.quiet && !command->cli.json)
        note_held_bytes(command, deletions, count);
    free(deletions);
}

static int delete_records(void *arg)
{
    struct records_command *command = arg;
    struct cli *cli = &command->cli;
    struct record_range *ranges = NULL;
    struct pst_error error;
    int64_t first = 0;
    bool takes_all;

    if (command->partition == NULL || command->offset == NULL)
        return cli_usage(cli, "delete needs -p PARTITION and -o OFFSET; each can be all");
    takes_all = strcmp(command->partition, "all") == 0;
    if (!takes_all && !cli_number(cli, "--partition", command->partition, 0, INT32_MAX, &first))
        return CLI_USAGE;
    if (!read_deletion_end(command))
        return cli_usage(cli, "--offset %s: expected an offset, all or s@WHEN; WHEN is " WHEN_FORMS,
                         command->offset);
    command->topic = cli->argv[1];
    command->first = (int32_t)first;
    if (!cli_connect(cli) || (takes_all && !cli_partition_count(cli, command->topic, &command->count)))
        return CLI_FAILED;
    if (cli->dry_run || command->before_ms >= 0) {
        ranges = record_ranges_list(cli, command->topic, command->first, (size_t)command->count,
                                    command->before_ms, CLI_TIMEOUT_MS, &error);
        if (ranges == NULL) {
            cli_report_error(cli, command->topic, &error);
            return CLI_FAILED;
        }
    }
    if (cli->dry_run)
        preview_record_deletion(command, ranges);
    else
        send_record_deletions(command, ranges);
    free(ranges);
    return command->has_failed ? CLI_FAILED : CLI_OK;
}

int cli_records(int argc, char **argv)
{
    static const struct cli_verb verbs[] = {{"delete", "TOPIC", delete_records}, {NULL, NULL, NULL}};
    static const struct cli_syntax syntax = {.command = "records",
                                             .usage = records_usage,
                                             .examples = records_examples,
                                             CLI_FLAGS(records_flags),
                                             .verbs = verbs};
    struct records_command command = {.count = 1, .before_offset = -1, .before_ms = -1};

    return cli_run_command(&command.cli, &syntax, argc, argv, &command);
}
