/* The verbs of `penstock queues` that show jobs without taking them. */
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/ops/queues.h"
#include "common/os/when.h"
#include "common/utf8.h"
#include "protocol/ops/queue/job_fields.h"
#include "protocol/ops/queue/jobs.h"
#include "protocol/ops/redrive/redrive.h"
#include "protocol/ops/scheduled/headers.h"

#include <inttypes.h>

#define PEEKED_BODY_BYTES 200
#define JOB_LABEL_WIDTH   9
#define LEADER_MS         10000 /* after this time the leader is looked up again */

struct job_printing {
    struct queues_command *command;
    int64_t count;
    struct letter_position last;
};

static struct str decoded_job_part(struct queues_command *command, const struct shown_job *job,
                                   enum record_part part)
{
    return deserializers_show(&command->deserializers, command->cli.argv[1], job->at.partition, job->record,
                              part);
}

/* Prints nothing for a null value. */
static void print_job_fact(const char *label, struct str value)
{
    if (str_is_null(value))
        return;
    printf("%-*s ", JOB_LABEL_WIDTH, label);
    cli_print_escaped(stdout, value, "");
    putchar('\n');
}

static void print_job_time(const char *label, int64_t time_ms)
{
    char text[WHEN_TEXT_BYTES];

    if (time_ms >= 0)
        print_job_fact(label, str_of(when_format(time_ms, "", text)));
}

static void print_job_record(struct queues_command *command, const struct shown_job *job)
{
    struct str rest = job->record->raw_headers;
    struct record_header header;

    print_job_fact("key", decoded_job_part(command, job, RECORD_KEY));
    while (record_header_next(&rest, &header) && !is_dead_letter_header(header.key)) {
        if (str_equal_text(header.key, HEADER_ID)) {
            print_job_fact("id", header.value);
        } else if (!is_queues_own_header(header.key)) {
            printf("%-*s ", JOB_LABEL_WIDTH, "header");
            cli_print_escaped(stdout, header.key, "");
            putchar('=');
            cli_print_escaped(stdout, header.value, "");
            putchar('\n');
        }
    }
    print_job_fact("body", decoded_job_part(command, job, RECORD_VALUE));
}

static bool print_found_job(void *arg, const struct shown_job *job)
{
    static const char *const times[] = {
        [QUEUE_JOBS] = "queued", [QUEUE_DELAYED] = "sent", [QUEUE_DEAD] = "given up"};
    struct job_printing *printing = arg;
    const struct cli *cli = &printing->command->cli;
    char text[LETTER_POSITION_BYTES + 2];

    printing->count++;
    if (cli->json) {
        shown_job_put(str_of(cli->argv[1]), job, SIZE_MAX, json_line_begin());
        json_line_end(stdout);
        return true;
    }
    if (printing->count > 1)
        putchar('\n');
    print_job_fact("state", str_of(job_state_name(job->state)));
    snprintf(text, sizeof text, "%d", job->attempts);
    print_job_fact("attempts", str_of(job->attempts < 0 ? "unknown" : text));
    print_job_fact("reason", job->worker_reason);
    print_job_fact("failure", job->reason);
    print_job_time(times[job->topic], job->time_ms);
    print_job_time(job->state == JOB_RUNNING ? "lock ends" : "next", job->next_ms);
    snprintf(text, sizeof text, "%d:%" PRId64, job->at.partition, job->at.offset);
    if (job->topic != QUEUE_DELAYED)
        print_job_fact(job->topic == QUEUE_DEAD ? "position" : "offset", str_of(text));
    print_job_fact("note", str_of(job_note(job)));
    if (job->record != NULL)
        print_job_record(printing->command, job);
    return true;
}

static bool add_waiting_job_row(void *arg, const struct shown_job *job)
{
    struct job_printing *printing = arg;
    struct queues_command *command = printing->command;
    struct record_schedule schedule;
    struct str body;
    size_t length;

    if (printing->count == (command->count > 0 ? command->count : JOBS_PEEKED))
        return false;
    printing->count++;
    printing->last = job->at;
    if (command->cli.json)
        shown_job_put(str_of(command->cli.argv[1]), job, SIZE_MAX, table_json());
    (void)schedule_read(job->record->raw_headers, &schedule);
    body = decoded_job_part(command, job, RECORD_VALUE);
    length = cli_terminal_width(stdout) > 0 ? utf8_cut_length(body, PEEKED_BODY_BYTES) : body.length;
    table_text(arena_printf(command->client.arena, "%d:%" PRId64, job->at.partition, job->at.offset));
    arena_clear(command->client.arena);
    table_str(schedule.id);
    table_text(job_state_name(job->state));
    table_number(job->attempts);
    table_time(job->next_ms);
    table_str(str_of_bytes(body.at, length));
    table_append("%s", length < body.length ? "..." : "");
    table_end_row();
    return true;
}

/* Reports a failure. */
static int run_job_query(struct job_printing *printing, struct job_question query, bool *ret_has_more)
{
    struct queues_command *command = printing->command;
    struct cli *cli = &command->cli;
    struct redrive_result result;
    int code = queues_open(command);
    bool is_done;

    if (code == CLI_OK)
        code = deserializers_open_for_output(&command->deserializers, cli);
    if (code != CLI_OK)
        return code;
    command->sender.timeout_ms = LEADER_MS;
    query.sender = &command->sender.base;
    query.clock = &real_clock;
    query.queue = str_of(cli->argv[1]);
    query.arg = printing;
    is_done = queue_show_jobs(&query, &result);
    table_end();
    code = is_done && command->deserializers.failures == 0 ? CLI_OK : CLI_FAILED;
    deserializers_close(&command->deserializers);
    *ret_has_more = result.has_more;
    if (!is_done)
        cli_error(cli, "%s", result.problem);
    if (result.error == KAFKA_TOPIC_AUTHORIZATION_FAILED || result.error == KAFKA_GROUP_AUTHORIZATION_FAILED)
        cli_printf(stderr, "A super user grants it with: penstock acls allow USER all queue %s\n",
                   cli->argv[1]);
    return code;
}

static int read_job_offset(const struct cli *cli, const char *text, struct letter_position *ret)
{
    if (text != NULL && !letter_position_parse(str_of(text), ret))
        return cli_usage(cli, "%s is not a job's partition and offset, such as 0:17", text);
    return CLI_OK;
}

static void report_missing_job(const struct queues_command *command, const char *id)
{
    const struct cli *cli = &command->cli;
    struct letter_position at;

    cli_error(cli,
              "%s has no job %s %s. It was never sent, or has been deleted, as finished jobs are after the "
              "queue's finished-retention, and delayed ones by a purge.",
              cli->argv[1], id != NULL ? "with the id" : "at", id != NULL ? id : command->offset);
    if (letter_position_parse(str_of(id), &at))
        cli_printf(stderr, "If you mean the job at that offset, run: penstock queues show %s --offset %s\n",
                   cli->argv[1], id);
}

int queues_show_job(struct queues_command *command)
{
    const struct cli *cli = &command->cli;
    const char *id = cli->argc > 2 ? cli->argv[2] : NULL;
    struct job_printing printing = {command};
    struct letter_position at = {0};
    const struct job_question query = {
        .id = str_of(id), .at = id == NULL ? &at : NULL, .show = print_found_job};
    bool has_more = false;
    int code;

    if (id != NULL && command->offset != NULL)
        return cli_usage(cli, "give either a job's ID or its --offset");
    if (id != NULL && (id[0] == '\0' || strlen(id) > SCHEDULE_ID_BYTES_MAX))
        return cli_usage(cli, "an id has 1 to %d bytes", SCHEDULE_ID_BYTES_MAX);
    code = read_job_offset(cli, command->offset, &at);
    if (code == CLI_OK)
        code = run_job_query(&printing, query, &has_more);
    if (code == CLI_OK && printing.count == 0) {
        report_missing_job(command, id);
        return CLI_FAILED;
    }
    if (code == CLI_OK && has_more)
        cli_error(cli, "warning: older jobs with this id are left out");
    return code;
}

int queues_peek(void *arg)
{
    struct queues_command *command = arg;
    const struct cli *cli = &command->cli;
    struct job_printing printing = {command};
    struct letter_position after = {0};
    const struct job_question query = {.after = command->after != NULL ? &after : NULL,
                                       .show = add_waiting_job_row};
    bool has_more = false;
    int code = read_job_offset(cli, command->after, &after);

    if (code != CLI_OK)
        return code;
    table_begin(cli, "*OFFSET,~ID,STATE,>ATTEMPTS,NEXT,JOB");
    code = run_job_query(&printing, query, &has_more);
    if (code == CLI_OK && has_more && command->count == 0)
        cli_error(cli, "more jobs wait; raise -c, or go on with --after %d:%" PRId64, printing.last.partition,
                  printing.last.offset);
    else if (code == CLI_OK && printing.count == 0)
        cli_hint(cli,
                 "no job waits for a worker; penstock scheduled list QUEUE.later shows the delayed ones");
    return code;
}
