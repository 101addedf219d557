/* penstock scheduled: lists, finds, cancels and reschedules the records of a delay topic. */
#include "client/cli/core/cli.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/ops/cli_sender.h"
#include "client/cli/ops/queues.h"
#include "client/core/leaders.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/output.h"
#include "common/os/when.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/ops/scheduled/headers.h"
#include "protocol/ops/scheduled/walk.h"

#include <time.h>

#define ANSWER_BYTES_MAX (4u << 20)
#define FLUSH_US         200000

struct scheduled_command {
    struct cli cli;
    int64_t partition; /* -1: all */
    int64_t count;
    int64_t delay_ms; /* -1: not given */
    const char *deliver_at;
    bool lists_names; /* list -q */
    bool is_silent;   /* a changed record is not shown */

    struct scheduled_walk walk;
    int64_t waiting_count; /* the records that a dry run has found */
    struct request_sender sender;
    struct list_offsets_request *request;
    struct list_offsets_response *response;
    struct pst_producer *producer;
    struct pst_outcome sent; /* this and the next: the client's thread sets them before a flush ends */
    int64_t sent_offset;
    struct pst_outcome failure; /* the first one */
};

static const char usage[] =
    "usage: penstock scheduled list TOPIC [OPTION]...\n"
    "       penstock scheduled describe TOPIC ID\n"
    "       penstock scheduled cancel TOPIC ID\n"
    "       penstock scheduled reschedule TOPIC ID --delay DURATION | --deliver-at TIME\n"
    "\n"
    "Shows and changes the records of a delay topic, which has the setting penstock.deliver.to.  ID is a\n"
    "record's header penstock-id; -p and -o name a record without one.  describe says whether the record\n"
    "waits, was delivered or was cancelled.  cancel and reschedule fail if it no longer waits.\n";

static const char examples[] =
    "  penstock topics create reminders\n"
    "  penstock topics create reminders.later -c penstock.deliver.to=reminders\n"
    "  echo pay | penstock produce -t reminders.later --delay 1d -H penstock-id=order-17\n"
    "  penstock scheduled list reminders.later\n"
    "  penstock scheduled reschedule reminders.later order-17 --delay 2h\n"
    "  penstock scheduled cancel reminders.later order-17\n"
    "  penstock scheduled describe reminders.later -p 0 -o 0\n";

static const struct cli_flag flags[] = {
    {'p', "partition", "N", CLI_NUMBER(struct scheduled_command, partition, 0, INT32_MAX), NULL,
     "look only in this partition (default: all)"},
    {'o', "offset", "N", CLI_NUMBER(struct scheduled_command, walk.offset, 0, SCHEDULE_NUMBER_MAX),
     "describe,cancel,reschedule", "with -p, instead of ID: the offset that the record's producer got"},
    {'c', "count", "N", CLI_NUMBER(struct scheduled_command, count, 1, INT64_MAX), "list",
     "exit after N records"},
    {0, "delay", "DURATION", CLI_DURATION(struct scheduled_command, delay_ms, 0, SCHEDULE_NUMBER_MAX),
     "reschedule", "deliver the record this long from now"},
    {0, "deliver-at", "TIME", CLI_TEXT(struct scheduled_command, deliver_at), "reschedule",
     "deliver the record at this time, such as 2030-05-01T13:00+02:00, or now"},
};

/* ---- reaching the leaders ---- */

static enum kafka_error note_scheduled_failure(struct scheduled_command *command, pst_err_t code,
                                               const char *text)
{
    if (code != 0 && command->failure.code == 0)
        outcome_set(&command->failure, code, str_of(text));
    return code == 0 ? KAFKA_NONE : KAFKA_UNKNOWN_SERVER_ERROR;
}

static void *build_scheduled_query(struct arena *arena, const struct leader_item *items, const size_t *chosen,
                                   size_t count, void *arg)
{
    const struct scheduled_command *command = arg;

    (void)arena, (void)chosen, (void)count; /* there is one item */
    command->request->topics->partitions->current_leader_epoch = items->leader_epoch;
    return command->request;
}

static void take_scheduled_answer(const void *message, int16_t version, struct leader_item *items,
                                  const size_t *chosen, size_t count, void *arg)
{
    const struct list_offsets_response *response = message;
    struct scheduled_command *command = arg;
    enum kafka_error error = KAFKA_UNKNOWN_SERVER_ERROR;

    (void)chosen, (void)count;
    arena_clear(command->walk.arena);
    if (response->topics_count == 1 && response->topics->partitions_count == 1 &&
        message_copy(&list_offsets_response_schema, version, response, command->walk.arena,
                     command->response) == PST_OK)
        error = response->topics->partitions->error_code;
    outcome_set(items->outcome, error, str_of(scheduled_error_text(error)));
}

/* Unlike a cli_sender, this follows the leader when a response says that it has changed. */
static enum kafka_error ask_scheduled_leader(struct request_sender *sender,
                                             const struct outgoing_request *outgoing)
{
    struct scheduled_command *command = CONTAINER_OF(sender, struct scheduled_command, sender);
    const struct scheduled_walk *walk = &command->walk;
    struct pst_outcome outcome = {0};
    struct leader_item item = {walk->topic.at, walk->partition, &outcome, true, -1};
    struct leader_work work = {.call = {.api_key = API_LIST_OFFSETS,
                                        .version_min = SCHEDULED_VERSION,
                                        .version_max = SCHEDULED_VERSION},
                               .build = build_scheduled_query,
                               .take = take_scheduled_answer,
                               .arg = command};
    int64_t timeout_ms = command->failure.code == 0 ? CLI_TIMEOUT_MS : CLI_CONNECT_MS;
    struct pst_error error;

    command->request = outgoing->request;
    command->response = outgoing->response;
    if (leaders_do(command->cli.client, &work, &item, 1, timeout_ms, &error) != 0)
        return note_scheduled_failure(command, error.code, error.text);
    return note_scheduled_failure(command, outcome.code, outcome.text);
}

static void note_sent_change(const struct pst_delivery *delivery, void *arg)
{
    struct scheduled_command *command = arg;

    if (command->sent.code == 0)
        outcome_set(&command->sent, delivery->code, str_of(delivery->text));
    command->sent_offset = max_i64(command->sent_offset, delivery->offset);
}

static pst_err_t queue_scheduled_change(struct scheduled_command *command,
                                        const struct scheduled_change *change, struct pst_error *error)
{
    const struct record_header *headers = change->headers;
    struct pst_record record = PST_RECORD_INIT;
    struct pst_header copies[2];

    for (int32_t i = 0; i < change->header_count; i++)
        copies[i] = (struct pst_header){headers[i].key.at, headers[i].key.length, headers[i].value.at,
                                        headers[i].value.length};
    record.topic = command->walk.topic.at;
    record.partition = command->walk.partition;
    record.key = change->key.at;
    record.key_bytes = change->key.length;
    record.headers = copies;
    record.header_count = (size_t)change->header_count;
    return pst_produce(command->producer, &record, NULL, error);
}

static enum kafka_error send_scheduled_change(struct scheduled_walk *walk, struct scheduled_change *changes,
                                              size_t count, int64_t *ret_last_offset)
{
    struct scheduled_command *command = CONTAINER_OF(walk, struct scheduled_command, walk);
    struct pst_error error;
    size_t queued = 0;

    if (command->producer == NULL &&
        pst_producer_new(command->cli.client, note_sent_change, command, &command->producer, &error) != 0)
        return note_scheduled_failure(command, error.code, error.text);
    command->sent.code = 0;
    command->sent_offset = -1;
    while (queued < count && queue_scheduled_change(command, &changes[queued], &error) == 0)
        queued++;
    if (queued < count || pst_producer_flush(command->producer, CLI_TIMEOUT_MS, &error) != 0) {
        pst_producer_purge(command->producer, PST_PURGE_ALL, NULL);
        return note_scheduled_failure(command, error.code, error.text);
    }
    *ret_last_offset = command->sent_offset;
    return note_scheduled_failure(command, command->sent.code, command->sent.text);
}

/* ---- printing ---- */

static void print_scheduled_record(struct scheduled_walk *walk, const scheduled_record *record)
{
    const struct scheduled_command *command = CONTAINER_OF(walk, struct scheduled_command, walk);

    if (command->is_silent)
        return;
    table_number(walk->partition);
    table_number(record->offset);
    json_put_number(table_json(), "stored_offset", record->stored_offset);
    json_put_lossless(table_json(), "id", record->id);
    json_put_lossless(table_json(), "key", record->key);
    table_text(scheduled_state_name(record->state));
    table_time(record->due_ms >= 0 ? record->due_ms : record->delivered_ms);
    json_put_known(table_json(), "due_ms", record->due_ms);
    json_put_known(table_json(), "delivered_ms", record->delivered_ms);
    table_str(record->id);
    if (command->lists_names && str_is_null(record->id))
        table_append("-p %d -o %lld", (int)walk->partition, (long long)record->offset);
    table_str(record->key);
    table_end_row();
}

static int report_scheduled_failure(struct scheduled_command *command, enum kafka_error error)
{
    note_scheduled_failure(command, error, scheduled_error_text(error));
    cli_report_code(&command->cli, command->failure.code, command->failure.text, "%s %d",
                    command->walk.topic.at, (int)command->walk.partition);
    return CLI_FAILED;
}

/* ---- the verbs ---- */

static int name_scheduled_record(struct scheduled_command *command)
{
    struct scheduled_walk *walk = &command->walk;
    const struct cli *cli = &command->cli;

    walk->id = cli->argc > 2 ? str_of(cli->argv[2]) : str_null();
    if (str_is_null(walk->id) ? walk->offset < 0 || command->partition < 0 : walk->offset >= 0)
        return cli_usage(cli, "name the record by its id, or by -p and -o");
    if (!str_is_null(walk->id) && (walk->id.length == 0 || walk->id.length > SCHEDULE_ID_BYTES_MAX))
        return cli_usage(cli, "an id has 1 to %d bytes", SCHEDULE_ID_BYTES_MAX);
    return CLI_OK;
}

/* This and the next return false after printing an error. */
static bool equip_scheduled_walk(struct scheduled_command *command, const char *topic)
{
    struct scheduled_walk *walk = &command->walk;

    command->sender = (struct request_sender){.send = ask_scheduled_leader, .wait = cli_sender_wait};
    walk->sender = &command->sender;
    walk->produce = send_scheduled_change;
    walk->show = print_scheduled_record;
    walk->topic = str_of(topic);
    command->walk.arena = arena_new(ANSWER_BYTES_MAX);
    if (command->walk.arena == NULL)
        cli_error(&command->cli, "out of memory");
    return command->walk.arena != NULL;
}

static bool begin_scheduled_walk(struct scheduled_command *command)
{
    struct scheduled_walk *walk = &command->walk;
    struct cli *cli = &command->cli;

    if (!cli_set(cli, "acks", "all") || !cli_connect(cli) ||
        !cli_partition_count(cli, cli->argv[1], &walk->end_partition))
        return false;
    if (command->partition >= walk->end_partition) {
        cli_error(cli, "%s has only the partitions 0 to %d", cli->argv[1], (int)walk->end_partition - 1);
        return false;
    }
    if (command->partition >= 0) {
        walk->first_partition = (int32_t)command->partition;
        walk->end_partition = walk->first_partition + 1;
    }
    table_begin(cli, command->lists_names ? "PARTITION,OFFSET,STATE,TIME,*ID,KEY"
                                          : ">PARTITION:partition,>OFFSET:offset,STATE:state,TIME,+ID,KEY");
    return equip_scheduled_walk(command, cli->argv[1]);
}

static int print_scheduled_records(struct scheduled_command *command)
{
    struct scheduled_walk *walk = &command->walk;

    if (!begin_scheduled_walk(command))
        return CLI_FAILED;
    do {
        enum kafka_error error = scheduled_walk_read(walk, command->count, FLUSH_US);

        table_flush();
        if (error != KAFKA_NONE)
            return report_scheduled_failure(command, error);
    } while (output_flush() && walk->partition < walk->end_partition && walk->count < command->count);
    if (walk->is_incomplete)
        cli_error(&command->cli,
                  "the newest records are left out: a transaction is open, or a leader is behind");
    return CLI_OK;
}

static int scheduled_list(void *arg)
{
    struct scheduled_command *command = arg;
    int code;

    command->lists_names = cli_lists_names(&command->cli);
    code = print_scheduled_records(command);
    if (code == CLI_OK && command->walk.count == 0)
        cli_hint(&command->cli, "no record waits");
    return code;
}

static int scheduled_describe(void *arg)
{
    struct scheduled_command *command = arg;
    int code = name_scheduled_record(command);

    if (code == CLI_OK)
        code = print_scheduled_records(command);
    if (code != CLI_OK || command->walk.count > 0)
        return code;
    cli_error(&command->cli, "%s has no such record; retention deletes delivered and cancelled ones",
              command->walk.topic.at);
    return CLI_FAILED;
}

static void count_waiting_record(struct scheduled_walk *walk, const scheduled_record *record)
{
    CONTAINER_OF(walk, struct scheduled_command, walk)->waiting_count += record->state == SCHEDULED_WAITING;
}

static int preview_scheduled_change(struct scheduled_command *command, const char *verb)
{
    struct scheduled_walk *walk = &command->walk;
    bool has_id = !str_is_null(walk->id);
    char offset[24];

    walk->show = count_waiting_record;
    do {
        enum kafka_error error = scheduled_walk_read(walk, INT32_MAX, FLUSH_US);

        if (error != KAFKA_NONE)
            return report_scheduled_failure(command, error);
    } while (walk->partition < walk->end_partition);
    snprintf(offset, sizeof offset, "%lld", (long long)walk->offset);
    if (command->waiting_count == 0) {
        cli_error(&command->cli, "%s: no such record waits in %s", has_id ? walk->id.at : offset,
                  walk->topic.at);
        return CLI_FAILED;
    }
    cli_print_preview(&command->cli, verb, has_id ? "id" : "record", has_id ? walk->id.at : offset,
                      command->waiting_count, "records");
    return CLI_OK;
}

static int change_named_record(struct scheduled_command *command, int64_t due_ms)
{
    const struct scheduled_walk *walk = &command->walk;
    int code = name_scheduled_record(command);
    enum kafka_error error;

    if (code != CLI_OK)
        return code;
    if (!begin_scheduled_walk(command))
        return CLI_FAILED;
    if (command->cli.dry_run)
        return preview_scheduled_change(command, due_ms == SCHEDULED_CANCEL ? "cancel" : "reschedule");
    command->is_silent = command->cli.quiet;
    error = scheduled_walk_change(&command->walk, due_ms);
    table_end();
    if (error != KAFKA_NONE)
        return report_scheduled_failure(command, error);
    if (walk->is_too_late)
        cli_error(&command->cli, "it is too late: the record no longer waits");
    else if (walk->is_incomplete)
        cli_error(&command->cli,
                  "the change is stored, but a partition has not applied it yet, perhaps because a "
                  "transaction is open; check it later with: penstock scheduled describe");
    else if (walk->count == 0)
        cli_error(&command->cli,
                  "no such record waits; penstock scheduled describe says what has become of it");
    return walk->is_too_late || walk->count == 0 ? CLI_FAILED : CLI_OK;
}

static int scheduled_cancel(void *arg)
{
    return change_named_record(arg, SCHEDULED_CANCEL);
}

static int print_cancel_outcome(const struct cli *cli, const char *id, const char *outcome)
{
    if (strcmp(outcome, "cancelled") == 0) {
        cli_print_done(cli, outcome, "id", id);
        return CLI_OK;
    }
    cli_error(cli, "%s: %s", id,
              strcmp(outcome, "pending") == 0
                  ? "the cancellation is stored but not confirmed, perhaps because a transaction is open"
                  : "no delayed job has this id; a job that is due cannot be cancelled");
    return CLI_FAILED;
}

/* A dry run takes one id. */
static int cancel_some_ids(const struct cli *cli, const char *topic, char *const *names, size_t count)
{
    struct scheduled_command command = {*cli,
                                        .walk = {.end_partition = 1, .id = str_of(names[0]), .offset = -1}};
    const char *outcomes[SCHEDULED_IDS_MAX];
    struct str ids[SCHEDULED_IDS_MAX];
    enum kafka_error error;
    int code = CLI_OK;

    command.is_silent = true;
    if (!equip_scheduled_walk(&command, topic))
        return CLI_FAILED;
    if (cli->dry_run) {
        code = preview_scheduled_change(&command, "cancel");
        arena_free(command.walk.arena);
        return code;
    }
    for (size_t i = 0; i < count; i++)
        ids[i] = str_of(names[i]);
    error = scheduled_walk_cancel(&command.walk, ids, count, outcomes);
    pst_producer_free(command.producer);
    arena_free(command.walk.arena);
    if (error != KAFKA_NONE)
        code = report_scheduled_failure(&command, error);
    for (size_t i = 0; i < count; i++) {
        if (error != KAFKA_NONE)
            cli_error(cli, "%s: the job may still be delayed; cancel it again", names[i]);
        else if (print_cancel_outcome(cli, names[i], outcomes[i]) != CLI_OK)
            code = CLI_FAILED;
    }
    return code;
}

int scheduled_cancel_ids(const struct cli *cli, const char *topic, char *const *ids, size_t count)
{
    size_t step = cli->dry_run ? 1 : SCHEDULED_IDS_MAX;
    int code = CLI_OK;

    for (size_t i = 0; i < count; i += step)
        if (cancel_some_ids(cli, topic, ids + i, min_size(step, count - i)) != CLI_OK)
            code = CLI_FAILED;
    return code;
}

static int scheduled_reschedule(void *arg)
{
    struct scheduled_command *command = arg;
    int64_t due_ms = clock_wall_ms(&real_clock) + command->delay_ms;

    if ((command->delay_ms < 0) == (command->deliver_at == NULL))
        return cli_usage(&command->cli, "give either --delay or --deliver-at");
    if (command->deliver_at != NULL && (!when_parse(command->deliver_at, &due_ms) || due_ms < 0))
        return cli_usage(&command->cli, "--deliver-at %s: expected " WHEN_FORMS, command->deliver_at);
    return change_named_record(command, due_ms);
}

static const struct cli_verb verbs[] = {{"list", "TOPIC", scheduled_list},
                                        {"describe", "TOPIC [ID]", scheduled_describe},
                                        {"cancel", "TOPIC [ID]", scheduled_cancel},
                                        {"reschedule", "TOPIC [ID]", scheduled_reschedule},
                                        {NULL, NULL, NULL}};

int cli_scheduled(int argc, char **argv)
{
    static const struct cli_syntax syntax = {
        .command = "scheduled", .usage = usage, .examples = examples, CLI_FLAGS(flags), .verbs = verbs};
    struct scheduled_command command = {
        .partition = -1, .count = INT64_MAX, .delay_ms = -1, .walk.offset = -1};
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = cli_run_verb(&command.cli, &command);
    pst_producer_free(command.producer);
    if (command.walk.arena != NULL)
        arena_free(command.walk.arena);
    cli_end(&command.cli);
    return code;
}
