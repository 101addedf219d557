/* penstock redrive sends the dead letters of share groups back to the topic that they came from. */
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define LETTER_PREFIX      "__dlq.errors."
#define LETTERS_PER_COMMIT 1000
#define READ_ON_RECORDS    10000 /* up to this distance, reading on is cheaper than a seek */

static const char redrive_usage[] =
    "usage: penstock redrive DEAD_LETTER_TOPIC TOPIC [-g GROUP] [--skip-missing]\n"
    "\n"
    "Appends the dead letters that came from TOPIC to their partitions of TOPIC again, without the "
    "__dlq.errors.\n"
    "headers. Every group that reads TOPIC gets them. A dead letter without a key and a value stands for "
    "its\n"
    "original, which is read from TOPIC.\n"
    "\n"
    "The command stops at the end that the dead letter topic had when it began. It commits its progress in "
    "a\n"
    "consumer group, so the next run continues there; an interrupted run may repeat some records.\n";

static const char redrive_examples[] =
    "  penstock topics create dlq.orders && penstock redrive dlq.orders orders\n";

struct redrive {
    struct cli cli;
    const char *group;
    bool skips_missing;
    const char *source; /* the dead letter topic */
    const char *topic;
    struct pst_consumer *letters;
    struct pst_consumer *originals;
    int32_t original_partition; /* where `originals` reads; -1: nowhere */
    int64_t original_offset;
    struct pst_producer *producer;
    _Atomic bool has_failed; /* a record was not delivered */
    uint64_t sent;
    uint64_t skipped;
};

static const struct cli_flag redrive_flags[] = {
    {'g', "group", "GROUP", CLI_TEXT(struct redrive, group), NULL,
     "the consumer group that keeps the progress (default: penstock-redrive:DEAD_LETTER_TOPIC:TOPIC)"},
    {0, "skip-missing", NULL, CLI_SWITCH(struct redrive, skips_missing), NULL,
     "pass over dead letters whose original is no longer in TOPIC, instead of stopping there"},
};

/* Returns the last header of this name, or a null string. */
static struct str letter_header(const struct pst_message *letter, const char *name)
{
    struct str value = str_null();
    struct pst_header header;

    for (size_t i = 0; pst_message_header(letter, i, &header); i++) {
        if (str_equal_text(str_of_bytes(header.key, header.key_bytes), name))
            value = str_of_bytes(header.value, header.value_bytes);
    }
    return value;
}

static void on_redriven(const struct pst_delivery *delivery, void *arg)
{
    struct redrive *redrive = arg;

    if (delivery->code != 0 && !atomic_exchange(&redrive->has_failed, true))
        cli_report_code(&redrive->cli, delivery->code, delivery->text, "%s %d", delivery->topic,
                        delivery->partition);
}

static pst_err_t send_record_back(struct redrive *redrive, const struct pst_message *message,
                                  int32_t partition, struct pst_error *error)
{
    struct pst_header *headers = calloc(message->header_count + 1, sizeof *headers);
    struct pst_record record = {redrive->topic,
                                partition,
                                PST_TIMESTAMP_NOW,
                                message->key,
                                message->key_bytes,
                                message->value,
                                message->value_bytes,
                                headers,
                                0};
    pst_err_t code;

    if (headers == NULL) {
        *error = (struct pst_error){.code = PST_ERR_NO_MEMORY, .text = "out of memory"};
        return error->code;
    }
    for (size_t i = 0; pst_message_header(message, i, &headers[record.header_count]); i++) {
        const struct pst_header *header = &headers[record.header_count];

        record.header_count += header->key_bytes < strlen(LETTER_PREFIX) ||
                               memcmp(header->key, LETTER_PREFIX, strlen(LETTER_PREFIX)) != 0;
    }
    code = pst_produce(redrive->producer, &record, NULL, error);
    redrive->sent += code == 0;
    free(headers);
    return code;
}

/* Returns PST_ERR_PARTITION_EOF if the topic has no record at this offset. */
static pst_err_t read_original(struct redrive *redrive, int32_t partition, int64_t offset,
                               struct pst_message *ret, struct pst_error *error)
{
    struct pst_assignment place = {redrive->topic, partition, offset};
    pst_err_t code = 0;

    if (partition != redrive->original_partition || offset < redrive->original_offset ||
        offset - redrive->original_offset > READ_ON_RECORDS)
        code = pst_consumer_assign(redrive->originals, &place, 1, error);
    redrive->original_partition = -1;
    while (code == 0 && (code = pst_consumer_poll(redrive->originals, CLI_TIMEOUT_MS, ret, error)) == 0) {
        if (ret->offset > offset)
            return PST_ERR_PARTITION_EOF;
        if (ret->offset == offset) {
            redrive->original_partition = partition;
            redrive->original_offset = offset + 1;
            break;
        }
    }
    return code;
}

/* Returns false after printing an error. */
static bool redrive_letter(struct redrive *redrive, const struct pst_message *letter)
{
    struct pst_message message = *letter;
    struct pst_error error;
    int64_t partition;
    int64_t offset;
    pst_err_t code = 0;

    if (!str_equal_text(letter_header(letter, LETTER_PREFIX "topic"), redrive->topic) ||
        !str_parse_i64(letter_header(letter, LETTER_PREFIX "partition"), &partition) || partition < 0 ||
        partition > INT32_MAX || !str_parse_i64(letter_header(letter, LETTER_PREFIX "offset"), &offset) ||
        offset < 0) {
        redrive->skipped++;
        return true;
    }
    if (letter->key == NULL && letter->value == NULL)
        code = read_original(redrive, (int32_t)partition, offset, &message, &error);
    if (code == PST_ERR_PARTITION_EOF) {
        redrive->skipped++;
        if (!redrive->skips_missing)
            cli_error(&redrive->cli,
                      "%s %" PRId64 " no longer has offset %" PRId64 ", and its dead letter is not a copy: "
                      "pass over it with --skip-missing",
                      redrive->topic, partition, offset);
        return redrive->skips_missing;
    }
    if (code == 0)
        code = send_record_back(redrive, &message, (int32_t)partition, &error);
    if (code != 0)
        cli_report_error(&redrive->cli, redrive->topic, &error);
    return code == 0;
}

/* Commits only after the topic has the records. Returns false after printing an error. */
static bool commit_redriven(struct redrive *redrive, int32_t partition, int64_t offset)
{
    struct pst_commit commit = {
        .topic = redrive->source, .partition = partition, .offset = offset, .leader_epoch = -1};
    struct pst_error error;

    if (pst_producer_flush(redrive->producer, CLI_TIMEOUT_MS, &error) != 0 ||
        (!atomic_load(&redrive->has_failed) &&
         pst_consumer_commit(redrive->letters, &commit, 1, CLI_TIMEOUT_MS, &error) != 0)) {
        cli_report_error(&redrive->cli, redrive->source, &error);
        return false;
    }
    return !atomic_load(&redrive->has_failed);
}

static bool redrive_partition(struct redrive *redrive, int32_t partition, int64_t end)
{
    struct pst_assignment place = {redrive->source, partition, PST_OFFSET_STORED};
    struct pst_message letter;
    struct pst_error error;
    pst_err_t code = pst_consumer_assign(redrive->letters, &place, 1, &error);
    unsigned uncommitted = 0;
    int64_t next = -1;
    bool is_ok = true;

    while (code == 0 && (code = pst_consumer_poll(redrive->letters, CLI_TIMEOUT_MS, &letter, &error)) == 0 &&
           letter.offset < end && (is_ok = redrive_letter(redrive, &letter))) {
        next = letter.offset + 1;
        if (++uncommitted % LETTERS_PER_COMMIT == 0 && !commit_redriven(redrive, partition, next))
            return false;
    }
    if (code != 0 && code != PST_ERR_PARTITION_EOF) {
        cli_report_error(&redrive->cli, redrive->source, &error);
        is_ok = false;
    }
    return (next == -1 || commit_redriven(redrive, partition, next)) && is_ok;
}

static bool redrive_partitions(struct redrive *redrive, int32_t count)
{
    struct pst_offset_query *ends = calloc((size_t)count, sizeof *ends);
    struct pst_error error = {.code = PST_ERR_NO_MEMORY, .text = "out of memory"};
    struct pst_client *client = redrive->cli.client;
    bool is_ok;

    for (int32_t i = 0; ends != NULL && i < count; i++)
        ends[i] = (struct pst_offset_query){
            .topic = redrive->source, .partition = i, .timestamp_ms = PST_TIME_LATEST};
    is_ok = ends != NULL && pst_list_offsets(client, ends, (size_t)count, CLI_TIMEOUT_MS, &error) == 0 &&
            pst_consumer_new(client, &redrive->letters, &error) == 0 &&
            pst_consumer_new(client, &redrive->originals, &error) == 0 &&
            pst_producer_new(client, on_redriven, redrive, &redrive->producer, &error) == 0;
    if (!is_ok)
        cli_report_error(&redrive->cli, redrive->source, &error);
    for (int32_t i = 0; is_ok && i < count; i++) {
        if (ends[i].outcome.code != 0)
            cli_report_code(&redrive->cli, ends[i].outcome.code, ends[i].outcome.text, "%s %d",
                            redrive->source, i);
        is_ok = ends[i].outcome.code == 0 && redrive_partition(redrive, i, ends[i].offset);
    }
    pst_producer_free(redrive->producer);
    pst_consumer_free(redrive->originals);
    pst_consumer_free(redrive->letters);
    free(ends);
    return is_ok;
}

static void print_redriven(const struct redrive *redrive)
{
    if (redrive->cli.json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "topic", str_of(redrive->topic));
        json_put_number(json, "sent", (int64_t)redrive->sent);
        json_put_number(json, "skipped", (int64_t)redrive->skipped);
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "sent %" PRIu64 " back to %s, skipped %" PRIu64 "\n", redrive->sent,
                   redrive->topic, redrive->skipped);
    }
}

static int run_redrive(struct redrive *redrive)
{
    struct cli *cli = &redrive->cli;
    char group[600];
    int32_t count;

    if (cli->argc != 2 || strcmp(cli->argv[0], cli->argv[1]) == 0)
        return cli_usage(cli, "name the dead letter topic, and then the topic that its records came from");
    redrive->source = cli->argv[0];
    redrive->topic = cli->argv[1];
    snprintf(group, sizeof group, "penstock-redrive:%s:%s", redrive->source, redrive->topic);
    if (!cli_set(cli, "group.id", redrive->group != NULL ? redrive->group : group) ||
        !cli_set(cli, "enable.auto.commit", "false") || !cli_set(cli, "auto.offset.reset", "earliest") ||
        !cli_set(cli, "enable.partition.eof", "true") || !cli_set(cli, "fetch.max.wait.ms", "10") ||
        !cli_connect(cli) || !cli_partition_count(cli, redrive->topic, &count) ||
        !cli_partition_count(cli, redrive->source, &count) || !redrive_partitions(redrive, count))
        return CLI_FAILED;
    if (!cli->quiet)
        print_redriven(redrive);
    return CLI_OK;
}

int cli_redrive(int argc, char **argv)
{
    static const struct cli_syntax syntax = {.command = "redrive",
                                             .usage = redrive_usage,
                                             .examples = redrive_examples,
                                             CLI_FLAGS(redrive_flags),
                                             .without = "t"};
    struct redrive redrive = {.original_partition = -1};
    int code = cli_read(&redrive.cli, &syntax, argc, argv, &redrive);

    if (code == CLI_OK)
        code = run_redrive(&redrive);
    cli_end(&redrive.cli);
    return code;
}
