/* penstock redrive sends the dead letters of share groups back to the topic that they came from. */
#include "protocol/ops/redrive/redrive.h"

#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/ops/cli_sender.h"
#include "client/cli/ops/queues.h"
#include "client/core/client.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"
#include "protocol/ops/queue/job_fields.h"
#include "protocol/ops/redrive/letter_filter.h"

#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>

#define SHOWN_BODY_BYTES 200
#define ATTEMPT_MS       10000 /* after this time the leader or coordinator is looked up again */

static const char redrive_usage[] =
    "usage: penstock redrive DEAD_LETTER_TOPIC TOPIC [--dry-run] [--share GROUP] [OPTION]...\n"
    "\n"
    "Appends the dead letters that came from TOPIC to their partitions of TOPIC again, without the\n"
    "__dlq.errors. headers. Every group that reads TOPIC gets them. If a dead letter is not a copy, its\n"
    "original is read from TOPIC.\n"
    "\n"
    "The command stops at the end that the dead letter topic had when it began. It stores its progress\n"
    "in a consumer group, and the next run continues there without repeating a record, also after an\n"
    "interruption. A new run takes over from one that is still running.\n";

static const char redrive_examples[] =
    "  penstock topics create dlq.orders && penstock redrive dlq.orders orders --dry-run\n"
    "  penstock redrive dlq.orders orders --reason timeout --where 'total > 100'\n"
    "  penstock redrive dlq.orders orders --share workers -c 100 --rate 20\n";

struct redrive_command {
    struct cli cli;
    struct redrive_options options;
    const char *share_group;
    const char *progress_group;
    const char *doubt;
    const char *where, *reason;
    struct deserializers deserializers;
    struct cli_sender sender;
};

static bool take_letter_format(void *arg, const char *value)
{
    struct redrive_command *command = arg;

    return deserializers_choose(&command->deserializers, &command->cli, value);
}

static const struct cli_flag redrive_flags[] = {
    {0, "share", "GROUP", CLI_TEXT(struct redrive_command, share_group), NULL,
     "send only the dead letters of this share group; the others stay for a later run"},
    {0, "where", "CONDITION", CLI_TEXT(struct redrive_command, where), NULL,
     "send only the dead letters whose record matches, as in consume --where; the others stay"},
    {0, "reason", "TEXT", CLI_TEXT(struct redrive_command, reason), NULL,
     "send only the dead letters whose failure contains this text"},
    {'s', "decode", "FORMAT", CLI_EACH(take_letter_format), NULL, "as for consume, with --where"},
    {0, "registry", "URL", CLI_TEXT(struct redrive_command, deserializers.registry), NULL,
     "as for consume, with --where"},
    {'c', "count", "N", CLI_NUMBER(struct redrive_command, options.count_max, 1, INT64_MAX), NULL,
     "stop after N records"},
    {0, "rate", "N", CLI_NUMBER(struct redrive_command, options.rate, 1, REDRIVE_RATE_MAX), NULL,
     "send at most N records per second"},
    {0, "skip-missing", NULL, CLI_SWITCH(struct redrive_command, options.skips_missing), NULL,
     "pass over dead letters whose original is no longer in TOPIC, instead of stopping there"},
    {0, "in-doubt", "ACTION", CLI_TEXT(struct redrive_command, doubt), NULL,
     "stop (default), send or skip, if TOPIC no longer shows whether an interrupted batch has arrived"},
    {'G', "group", "GROUP", CLI_TEXT(struct redrive_command, progress_group), NULL,
     "the consumer group that keeps the progress (default: penstock-redrive:DEAD_LETTER_TOPIC:TOPIC)"},
};

static atomic_bool is_redrive_interrupted;

static void on_redrive_interrupt(int number)
{
    (void)number;
    atomic_store(&is_redrive_interrupted, true);
}

static bool wait_unless_interrupted(struct request_sender *sender, int64_t wait_us)
{
    return cli_sender_wait(sender, wait_us) && !atomic_load(&is_redrive_interrupted);
}

static void print_failure_reason(const struct dead_letter *letter, FILE *out)
{
    cli_print_escaped(out, letter->message, "");
    if (letter->reason.length == 0)
        return;
    fputs(" Reason: ", out);
    cli_print_escaped(out, letter->reason, "");
}

static void add_dead_job_row(struct redrive_command *command, const struct redrive_item *item)
{
    const struct cli *cli = &command->cli;
    struct str body = item->record == NULL
                          ? STR_LITERAL("(the job is no longer stored)")
                          : deserializers_show(&command->deserializers, command->options.topic.at,
                                               item->partition, item->record, RECORD_VALUE);
    bool is_cut = body.length > SHOWN_BODY_BYTES && cli_terminal_width(stdout) > 0;
    char position[LETTER_POSITION_BYTES];

    if (cli->json)
        dead_job_put(item, SIZE_MAX, table_json());
    if (cli->json && item->record != NULL && body.at != item->record->value.at)
        json_put_text(table_json(), "decoded_body", body);
    table_str(letter_position_format(item, position));
    table_time(item->time_ms);
    table_number(item->origin.delivery_count);
    table_str(is_cut ? str_of_bytes(body.at, SHOWN_BODY_BYTES) : body);
    table_append("%s", is_cut ? "..." : "");
    table_text(NULL);
    print_failure_reason(&item->origin, table_last_cell());
    table_end_row();
}

static bool print_redrive_item(void *arg, const struct redrive_item *item)
{
    struct redrive_command *command = arg;

    if (command->options.only_lists) {
        if (item->state != REDRIVE_DUPLICATE)
            add_dead_job_row(command, item);
        return true;
    }
    if (command->cli.json) {
        redrive_item_put(item, json_line_begin());
        json_line_end(stdout);
        return true;
    }
    cli_printf(stdout, "%-9s  %.*s %d offset %" PRId64 "  ", redrive_state_name(item->state),
               STR_FORMAT(command->options.topic), item->origin.partition, item->origin.offset);
    cli_print_escaped(stdout, item->origin.group, "");
    fputs(": ", stdout);
    print_failure_reason(&item->origin, stdout);
    putchar('\n');
    return true;
}

static void end_outcome_line(const struct redrive_result *result)
{
    if (result->unmatched > 0)
        printf("; %" PRId64 " %s", result->unmatched,
               result->unmatched == 1 ? "does not match, and stays" : "do not match, and stay");
    puts(result->has_more ? "; more are left" : "");
}

static void print_redriven(const struct redrive_command *command, const struct redrive_result *result)
{
    const struct redrive_options *options = &command->options;
    struct buf *json;

    if (!command->cli.json) {
        cli_printf(stdout, "%s %" PRId64 " back to %.*s, %s %" PRId64,
                   options->is_dry_run ? "would send" : "sent", result->sent, STR_FORMAT(options->topic),
                   options->is_dry_run ? "and skip" : "skipped", result->skipped);
        end_outcome_line(result);
        if (options->is_dry_run && result->missing > 0 && !options->skips_missing)
            cli_printf(stdout, "without --skip-missing, a run stops at the first missing original\n");
        return;
    }
    json = json_line_begin();
    json_put_text(json, "topic", options->topic);
    json_put_number(json, "sent", result->sent);
    json_put_number(json, "skipped", result->skipped);
    redrive_put_left_out(options, result, json);
    if (options->is_dry_run)
        json_put_bool(json, "dry_run", true);
    if (result->has_more)
        json_put_bool(json, "more", true);
    json_line_end(stdout);
}

static void print_discarded(const struct redrive_command *command, const struct redrive_result *result)
{
    struct buf *json;

    if (result->sent > 0 && !command->cli.json)
        printf("%s %" PRId64 " back, which an interrupted redrive had begun to send\n",
               command->options.is_dry_run ? "would send" : "sent", result->sent);
    if (command->options.is_dry_run) {
        cli_print_preview(&command->cli, "discard from", "queue", command->options.topic.at,
                          result->discarded, "jobs");
        return;
    }
    if (!command->cli.json) {
        printf("discarded %" PRId64, result->discarded);
        end_outcome_line(result);
        return;
    }
    json = json_line_begin();
    json_put_number(json, "discarded", result->discarded);
    if (result->sent > 0)
        json_put_number(json, "sent", result->sent);
    redrive_put_left_out(&command->options, result, json);
    json_put_bool(json, "more", result->has_more);
    json_line_end(stdout);
}

static void report_redrive_failure(const struct redrive_command *command, const struct redrive_result *result)
{
    static const char *const remedies[] = {
        [REMEDY_NONE] = "",
        [REMEDY_SKIP_MISSING] = ": pass over it with --skip-missing",
        [REMEDY_DOUBT] = ": choose --in-doubt send or --in-doubt skip",
        [REMEDY_SHARE_GROUP] = ": to choose the dead letters of a share group, use --share instead of -g",
        [REMEDY_NEW_PLAN] = "",
        [REMEDY_COUNT] = "",
    };
    char done[REDRIVE_DONE_BYTES];
    const struct cli *cli = &command->cli;

    if (result->error == KAFKA_NONE)
        cli_error(cli, "%s%s", result->problem, remedies[result->remedy]);
    else
        cli_error(cli, "%s (%s)", result->problem, kafka_error_name(result->error));
    if (command->sender.error.code != 0 &&
        (result->error == KAFKA_NETWORK_EXCEPTION || result->error == KAFKA_UNKNOWN_SERVER_ERROR))
        cli_report_error(cli, "the cause", &command->sender.error);
    if (redrive_describe_done(&command->options, result, done) != NULL)
        cli_error(cli, "it %s; the next run continues from there", done);
}

/* Returns whether the condition has decided on every dead letter. */
static bool report_letter_filter(const struct redrive_command *command, const struct redrive_result *result)
{
    const struct record_where *where = command->options.filter->where;
    struct str absent = record_where_absent_field(where), unlike = record_where_unlike_field(where);
    const struct cli *cli = &command->cli;
    bool explains = result->sent + result->discarded == 0 && !cli->quiet;

    if (result->untested > 0)
        cli_error(cli,
                  "--where cannot test %" PRId64 " of the dead letters, such as %d:%" PRId64
                  ", and has left them out; they are not JSON, or cannot be decoded",
                  result->untested, result->first_untested.partition, result->first_untested.offset);
    if (explains && !str_is_null(absent))
        cli_error(cli, "no dead letter that was tested has the field %.*s", STR_FORMAT(absent));
    else if (explains && !str_is_null(unlike))
        cli_error(cli,
                  "%.*s could not be compared in any dead letter, because its values are of another kind",
                  STR_FORMAT(unlike));
    if (explains && command->where != NULL && strstr(command->where, "reason") != NULL)
        cli_error(cli, "--where looks at the record; to choose by its failure, use --reason TEXT");
    return result->untested == 0;
}

static int run_connected_redrive(struct redrive_command *command)
{
    struct cli *cli = &command->cli;
    struct redrive_options *options = &command->options;
    const struct redrive_host host = {&real_clock, &command->sender.base, NULL,
                                      cli->quiet && !options->only_lists ? NULL : print_redrive_item,
                                      command};
    const struct sigaction action = {.sa_handler = on_redrive_interrupt,
                                     .sa_flags = (int)SA_RESETHAND | SA_RESTART};
    struct redrive_result result;
    bool is_done;

    options->has_codec = cli->client->config->given[OPTION_COMPRESSION];
    options->codec = (enum compress_codec)client_option(cli->client, OPTION_COMPRESSION);
    options->compress_level = config_compress_level(cli->client->config);
    command->sender = cli_sender_of(cli, ATTEMPT_MS);
    command->sender.base.wait = wait_unless_interrupted;
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    if (options->only_lists)
        table_begin(cli, "*POSITION,TIME,>ATTEMPT,+JOB,FAILURE");
    is_done = redrive_run(&host, options, &result);
    table_end();
    if (!is_done) {
        report_redrive_failure(command, &result);
        return CLI_FAILED;
    }
    if (!options->only_lists && (!cli->quiet || options->is_dry_run))
        (options->discards ? print_discarded : print_redriven)(command, &result);
    if (options->filter != NULL && !report_letter_filter(command, &result))
        return CLI_FAILED;
    return atomic_load(&is_redrive_interrupted) || command->deserializers.failures > 0 ? CLI_FAILED : CLI_OK;
}

static int open_letter_condition(struct redrive_command *command, struct letter_filter *filter)
{
    struct deserializers *chosen = &command->deserializers;
    char reason[FILTER_REASON_BYTES] = "where: the expression is empty";
    enum pst_status status = record_where_parse(str_of(command->where), &filter->where, reason);

    if (status == PST_NOMEM) {
        cli_error(&command->cli, "out of memory");
        return CLI_FAILED;
    }
    if (status != PST_OK || filter->where == NULL)
        return cli_usage(&command->cli, "--%s", reason);
    filter->decoder->cache = deserializers_registry(chosen, &command->cli);
    filter->decoder->no_registry = chosen->decoder.no_registry;
    filter->decoder->has_no_miss_limit = true; /* or bad records would make a good one untestable */
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++)
        if (chosen->names[part] != NULL)
            filter->decoder->formats[part] = chosen->decoder.formats[part];
    decoder_set_topic(filter->decoder, command->options.topic);
    return CLI_OK;
}

static int run_filtered_redrive(struct redrive_command *command)
{
    struct decoder decoder; /* unlike that of the table, it does not depend on the terminal */
    struct letter_filter filter = {.reason = str_of(command->reason), .decoder = &decoder};
    int code = deserializers_open_for_output(&command->deserializers, &command->cli);

    decoder_init(&decoder, NULL, NO_REGISTRY);
    if (code == CLI_OK && command->reason != NULL && command->reason[0] == '\0')
        code = cli_usage(&command->cli, "--reason needs a text");
    if (code == CLI_OK && command->where != NULL)
        code = open_letter_condition(command, &filter);
    if (command->where != NULL || command->reason != NULL)
        command->options.filter = &filter;
    if (code == CLI_OK)
        code = run_connected_redrive(command);
    command->options.filter = NULL;
    record_where_free(filter.where);
    decoder_free(&decoder);
    deserializers_close(&command->deserializers);
    return code;
}

int redrive_queue(const struct queues_command *queue, const struct redrive_options *options)
{
    return run_filtered_redrive(&(struct redrive_command){queue->cli, *options, .where = queue->where,
                                                          .reason = queue->reason,
                                                          .deserializers = queue->deserializers});
}

static int run_redrive(struct redrive_command *command)
{
    struct cli *cli = &command->cli;
    struct redrive_options *options = &command->options;
    int32_t count;

    if (cli->argc != 2 || strcmp(cli->argv[0], cli->argv[1]) == 0)
        return cli_usage(cli, "name the dead letter topic, and then the topic that its records came from");
    if (command->doubt != NULL && !redrive_doubt_parse(str_of(command->doubt), &options->doubt))
        return cli_usage(cli, "--in-doubt takes stop, send or skip");
    options->dead_letter_topic = str_of(cli->argv[0]);
    options->is_dry_run = cli->dry_run;
    options->topic = str_of(cli->argv[1]);
    options->share_group = str_of(command->share_group);
    options->progress_group = str_of(command->progress_group);
    if (!cli_connect(cli) || !cli_partition_count(cli, cli->argv[1], &count) ||
        !cli_partition_count(cli, cli->argv[0], &count))
        return CLI_FAILED;
    return run_filtered_redrive(command);
}

int cli_redrive(int argc, char **argv)
{
    static const struct cli_syntax syntax = {.command = "redrive",
                                             .usage = redrive_usage,
                                             .examples = redrive_examples,
                                             CLI_FLAGS(redrive_flags),
                                             .without = "t"};
    struct redrive_command command = {0};
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = run_redrive(&command);
    cli_end(&command.cli);
    return code;
}
