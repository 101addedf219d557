/* The verbs of `penstock queues` that work with jobs. */
#include "client/cli/consume/consume.h"
#include "client/cli/core/interrupt.h"
#include "client/cli/core/lines.h"
#include "client/cli/ops/keyed_sender.h"
#include "client/cli/ops/queues.h"
#include "client/producer/producer.h"
#include "common/os/when.h"
#include "protocol/ops/queue/job_fields.h"
#include "protocol/ops/redrive/redrive.h"
#include "protocol/ops/scheduled/headers.h"

#include <inttypes.h>
#include <stdatomic.h>

/* ---- sending ---- */

struct job_sender {
    const struct queues_command *command;
    struct pst_producer *producer;
    struct keyed_sender *keyed; /* NULL without an idempotency key */
    int32_t partition_count;
    uint32_t turn;
    const char *time_header; /* NULL: the jobs are not delayed */
    char time_ms[24];
    _Atomic uint64_t stored; /* jobs */
    _Atomic int64_t last_offset;
    atomic_bool has_failed;
};

bool queues_take_header(void *arg, const char *pair)
{
    struct queues_command *command = arg;

    if (!is_queues_own_header(str_of_bytes(pair, strcspn(pair, "="))))
        return header_flag_add(&command->cli, pair, command->headers, &command->header_count);
    cli_error(&command->cli, "-H %s: the queue sets this header itself; use --id, --delay or --deliver-at",
              pair);
    return false;
}

static int read_time_flags(struct job_sender *sender)
{
    const struct queues_command *command = sender->command;
    int64_t ms = command->delay_ms;

    if (command->deliver_at != NULL && ms > 0)
        return cli_usage(&command->cli, "give only one of --delay and --deliver-at");
    if (command->deliver_at != NULL && (!when_parse(command->deliver_at, &ms) || ms < 0))
        return cli_usage(&command->cli, "--deliver-at %s: expected " WHEN_FORMS, command->deliver_at);
    if (command->deliver_at != NULL || ms > 0)
        sender->time_header = command->deliver_at != NULL ? HEADER_DELIVER_AT : HEADER_DELAY_MS;
    snprintf(sender->time_ms, sizeof sender->time_ms, "%" PRId64, ms);
    return CLI_OK;
}

/* Runs on the client's thread. */
static void note_job_delivery(const struct pst_delivery *delivery, void *arg)
{
    struct job_sender *sender = arg;

    sender->last_offset = delivery->offset;
    if (delivery->code == 0)
        sender->stored++;
    else if (!atomic_exchange(&sender->has_failed, true))
        cli_report_code(&sender->command->cli, delivery->code, delivery->text, "%s", delivery->topic);
}

static struct pst_header text_header(const char *name, const char *value)
{
    return (struct pst_header){name, strlen(name), value, strlen(value)};
}

/* Leaves *ret empty without an idempotency key. */
static bool find_key_identity(const struct job_sender *sender, uint64_t number, struct key_identity *ret)
{
    *ret = (struct key_identity){0};
    if (sender->keyed == NULL || key_identity_of(str_of(sender->command->idempotency_key), number, ret))
        return true;
    cli_error(&sender->command->cli, "out of memory");
    return false;
}

static bool produce_to_queue(struct job_sender *sender, enum queue_topic which, struct pst_record record,
                             struct key_identity identity)
{
    char topic[QUEUE_TOPIC_BYTES];
    struct pst_error error;
    int64_t offset;

    if (identity.producer_id != 0) {
        if (!keyed_sender_send(sender->keyed, which, &record, identity, &offset))
            return false;
        sender->last_offset = offset;
        sender->stored++;
        return true;
    }
    record.topic = queue_topic_name(str_of(sender->command->cli.argv[1]), which, topic).at;
    if (pst_produce(sender->producer, &record, NULL, &error) == 0)
        return !sender->has_failed;
    cli_report_error(&sender->command->cli, "job refused", &error);
    return false;
}

static bool flush_sent_jobs(struct job_sender *sender)
{
    while (pst_producer_flush(sender->producer, CLI_TIMEOUT_MS, NULL) != 0)
        continue; /* delivery.timeout.ms limits the wait */
    return !sender->has_failed;
}

static bool cancel_job_below(struct job_sender *sender, int64_t offset, struct key_identity identity)
{
    struct pst_header headers[2] = {text_header(HEADER_CANCEL_ID, sender->command->id)};
    struct pst_record record = PST_RECORD_INIT;
    char below[24];

    snprintf(below, sizeof below, "%" PRId64, offset);
    headers[1] = text_header(HEADER_CANCEL_BELOW, below);
    record.partition = 0;
    record.headers = headers;
    record.header_count = 2;
    if (!produce_to_queue(sender, QUEUE_DELAYED, record, identity) || !flush_sent_jobs(sender))
        return false;
    sender->stored--; /* that record is no job */
    return true;
}

/* struct job_route explains the three writes. */
static bool replace_delayed_job(struct job_sender *sender, struct pst_record record,
                                struct key_identity identity)
{
    struct key_identity mark_identity;
    int64_t mark;

    if (!find_key_identity(sender, KEY_NUMBER_OF_MARK, &mark_identity) ||
        !cancel_job_below(sender, 0, mark_identity))
        return false;
    mark = sender->last_offset;
    if (!produce_to_queue(sender, QUEUE_JOBS, record, identity) || !flush_sent_jobs(sender))
        return false;
    if (cancel_job_below(sender, mark, (struct key_identity){0}))
        return true;
    cli_error(&sender->command->cli, QUEUE_NOT_REPLACED);
    return false;
}

static bool preview_one_job(struct job_sender *sender, struct pst_record record)
{
    const struct cli *cli = &sender->command->cli;
    struct pst_error error;

    record.topic = cli->argv[1];
    if (producer_check_record(cli->client, &record, &error) != 0) {
        cli_report_error(cli, "job refused", &error);
        return false;
    }
    sender->stored++;
    return true;
}

static bool send_one_job(struct job_sender *sender, struct str body)
{
    const struct queues_command *command = sender->command;
    struct key_identity identity;
    struct job_route route;
    struct pst_record record = PST_RECORD_INIT;
    struct pst_header headers[HEADER_FLAGS_MAX + 2];

    if (!find_key_identity(sender, sender->stored, &identity)) /* those jobs are sent one by one */
        return false;
    route = queue_route_job(str_of(command->id), str_of(command->key), sender->time_header != NULL,
                            sender->partition_count,
                            sender->keyed != NULL ? (uint32_t)identity.sequence : sender->turn++);
    record.header_count = command->header_count;
    memcpy(headers, command->headers, command->header_count * sizeof *headers);
    if (command->id != NULL)
        headers[record.header_count++] = text_header(HEADER_ID, command->id);
    if (route.topic == QUEUE_DELAYED)
        headers[record.header_count++] = text_header(sender->time_header, sender->time_ms);
    record.headers = headers;
    record.partition = route.partition;
    record.key = command->key;
    record.key_bytes = str_of(command->key).length;
    record.value = body.at;
    record.value_bytes = body.length;
    if (command->cli.dry_run)
        return preview_one_job(sender, record);
    if (route.cancels_id)
        return replace_delayed_job(sender, record, identity);
    return produce_to_queue(sender, route.topic, record, identity);
}

static bool send_input_jobs(struct job_sender *sender)
{
    struct lines lines = {.cli = &sender->command->cli, .file = stdin, .name = "standard input"};
    enum lines_result result;
    size_t length;
    char *line;

    if (!cli_has_input(lines.cli))
        return false;
    /* With an idempotency key, the jobs bypass the producer, and only the broker limits their size. */
    lines.record_bytes_max =
        sender->keyed != NULL ? LINES_RECORD_BYTES_MAX : cli_setting_number(lines.cli, "max.request.size");
    interrupt_catch();
    do
        result = lines_next(&lines, &line, &length);
    while (result == LINES_MORE && (length == 0 || send_one_job(sender, str_of_bytes(line, length))));
    lines_free(&lines);
    return result == LINES_END;
}

static int check_job_id(const struct cli *cli, const char *id)
{
    if (id[0] == '\0' || strlen(id) > SCHEDULE_ID_BYTES_MAX)
        return cli_usage(cli, "an id has 1 to %d bytes", SCHEDULE_ID_BYTES_MAX);
    return CLI_OK;
}

static int preview_sent_jobs(struct job_sender *sender)
{
    const struct cli *cli = &sender->command->cli;

    if (cli->argc == 2 && !send_input_jobs(sender))
        return CLI_FAILED;
    for (int i = 2; i < cli->argc; i++)
        if (!send_one_job(sender, str_of(cli->argv[i])))
            return CLI_FAILED;
    cli_print_preview(cli, "send to", "queue", cli->argv[1], (int64_t)sender->stored, "jobs");
    return CLI_OK;
}

int queues_send(void *arg)
{
    struct queues_command *command = arg;
    struct cli *cli = &command->cli;
    struct job_sender sender = {command, .turn = (uint32_t)cli_now_us()};
    struct pst_error error;
    bool is_sent;

    if (command->id != NULL && cli->argc != 3)
        return cli_usage(cli, "--id names one job, so give exactly one BODY");
    if ((command->id != NULL && check_job_id(cli, command->id) != CLI_OK) ||
        read_time_flags(&sender) != CLI_OK)
        return CLI_USAGE;
    if (command->idempotency_key != NULL &&
        (command->idempotency_key[0] == '\0' || strlen(command->idempotency_key) > IDEMPOTENCY_KEY_BYTES_MAX))
        return cli_usage(cli, "an idempotency key has 1 to %d bytes", IDEMPOTENCY_KEY_BYTES_MAX);
    if (command->id != NULL && !cli_set(cli, "acks", "all"))
        return CLI_FAILED;
    if (queues_open(command) != CLI_OK || !cli_partition_count(cli, cli->argv[1], &sender.partition_count))
        return CLI_FAILED;
    if (cli->dry_run)
        return preview_sent_jobs(&sender);
    if (pst_producer_new(cli->client, note_job_delivery, &sender, &sender.producer, &error) != 0) {
        cli_report_error(cli, "producer", &error);
        return CLI_FAILED;
    }
    is_sent = command->idempotency_key == NULL ||
              (sender.keyed = keyed_sender_new(&command->sender, cli->argv[1])) != NULL;
    is_sent = is_sent && (cli->argc > 2 || send_input_jobs(&sender));
    for (int i = 2; i < cli->argc && is_sent; i++)
        is_sent = send_one_job(&sender, str_of(cli->argv[i]));
    is_sent = flush_sent_jobs(&sender) && is_sent;
    pst_producer_free(sender.producer);
    keyed_sender_free(sender.keyed);
    if (!is_sent && sender.stored > 0)
        cli_error(cli, "jobs that were sent: %" PRIu64 "; sending the same input again %s",
                  atomic_load(&sender.stored),
                  command->idempotency_key == NULL ? "would repeat them"
                                                   : "skips those of the last five minutes");
    return is_sent ? CLI_OK : CLI_FAILED;
}

/* ---- the work of other commands ---- */

int queues_receive(void *arg)
{
    struct queues_command *command = arg;
    struct consume consume = {.share = command->cli.argv[1],
                              .is_queue = true,
                              .printer = command->printer,
                              .deserializers = command->deserializers,
                              .ack = command->ack,
                              .exec = command->exec,
                              .jobs = command->jobs,
                              .timeout_ms = command->timeout_ms,
                              .count = command->count,
                              .exit_at_end = command->exits_at_end};

    if (queues_open(command) != CLI_OK)
        return CLI_FAILED;
    arena_clear(command->client.arena);
    cli_disconnect(&command->cli); /* the consumer connects with settings of its own */
    /* A queue keeps its failed jobs, so a stray job with a schema's prefix need not stop all workers. */
    consume.deserializers.may_lack_registry = true;
    consume.cli = command->cli;
    consume.cli.argv++;
    consume.cli.argc--;
    cli_set(&consume.cli, "isolation.level", "read_committed");
    command->cli = (struct cli){0};
    return consume_run_and_free(&consume, CLI_OK);
}

int queues_cancel(void *arg)
{
    struct queues_command *command = arg;
    struct cli *cli = &command->cli;
    char topic[QUEUE_TOPIC_BYTES];

    for (int i = 2; i < cli->argc; i++)
        if (check_job_id(cli, cli->argv[i]) != CLI_OK)
            return CLI_USAGE;
    /* The cancellations stay together until the flush. */
    if (!cli_set(cli, "acks", "all") || !cli_set(cli, "linger.ms", "1000") || queues_open(command) != CLI_OK)
        return CLI_FAILED;
    queue_topic_name(str_of(cli->argv[1]), QUEUE_DELAYED, topic);
    return scheduled_cancel_ids(cli, topic, cli->argv + 2, (size_t)cli->argc - 2);
}

static int read_letter_position(const struct cli *cli, const char *text, struct letter_position *ret)
{
    if (!letter_position_parse(str_of(text), ret))
        return cli_usage(cli, "%s is not a position such as 0:17; penstock queues dead-letters shows them",
                         text);
    return CLI_OK;
}

static int read_chosen_letters(const struct cli *cli, struct letter_position chosen[REDRIVE_CHOSEN_MAX],
                               size_t *ret_count)
{
    if (cli->argc - 2 > REDRIVE_CHOSEN_MAX)
        return cli_usage(cli, "give at most %d positions at a time", REDRIVE_CHOSEN_MAX);
    for (int i = 2; i < cli->argc; i++)
        if (read_letter_position(cli, cli->argv[i], &chosen[(*ret_count)++]) != CLI_OK)
            return CLI_USAGE;
    letter_positions_sort(chosen, *ret_count);
    return CLI_OK;
}

static int redrive_named_queue(struct queues_command *command, bool only_lists, bool discards)
{
    struct letter_position chosen[REDRIVE_CHOSEN_MAX], after = {0};
    struct redrive_options options = {.topic = str_of(command->cli.argv[1]),
                                      .count_max = command->count,
                                      .rate = command->rate,
                                      .doubt = only_lists ? REDRIVE_DOUBT_SEND : REDRIVE_DOUBT_STOP,
                                      .skips_missing = command->skips_missing,
                                      .chosen = chosen,
                                      .after = command->after != NULL ? &after : NULL,
                                      .discards = discards,
                                      .only_lists = only_lists,
                                      .is_dry_run = only_lists || command->cli.dry_run};
    char topic[QUEUE_TOPIC_BYTES];

    if (read_chosen_letters(&command->cli, chosen, &options.chosen_count) != CLI_OK ||
        (command->after != NULL && read_letter_position(&command->cli, command->after, &after) != CLI_OK))
        return CLI_USAGE;
    if (options.chosen_count > 0 && (command->where != NULL || command->reason != NULL))
        return cli_usage(&command->cli,
                         "choose the dead letters either by position, or with --where and --reason");
    if (command->doubt != NULL && !redrive_doubt_parse(str_of(command->doubt), &options.doubt))
        return cli_usage(&command->cli, "--in-doubt takes stop, send or skip");
    if (queues_open(command) != CLI_OK)
        return CLI_FAILED;
    options.dead_letter_topic = queue_topic_name(options.topic, QUEUE_DEAD, topic);
    return redrive_queue(command, &options);
}

int queues_dead_letters(void *arg)
{
    return redrive_named_queue(arg, true, false);
}

int queues_redrive(void *arg)
{
    return redrive_named_queue(arg, false, false);
}

int queues_discard(void *arg)
{
    struct queues_command *command = arg;

    if (command->takes_all == (command->cli.argc > 2 || command->where != NULL || command->reason != NULL))
        return cli_usage(&command->cli,
                         "give either the positions of dead letters, --where, --reason, or --all");
    return redrive_named_queue(command, false, true);
}
