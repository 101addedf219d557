/* penstock queues: creates, shows and deletes queues. queues_jobs.c has the verbs for their jobs. */
#include "client/cli/ops/queues.h"

#include "client/cli/consume/exec_pool.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/core/watch.h"
#include "client/cli/ops/queue_losses.h"
#include "client/cli/ops/queue_source.h"
#include "common/array_length.h"
#include "protocol/ops/queue/status.h"
#include "protocol/ops/redrive/redrive_types.h"
#include "protocol/ops/scheduled/headers.h"

#include <inttypes.h>

#define QUEUES_ARENA_BYTES (256u << 20)

static const char usage[] =
    "usage: penstock queues create QUEUE [OPTION]...\n"
    "       penstock queues set QUEUE OPTION...\n"
    "       penstock queues list\n"
    "       penstock queues describe QUEUE\n"
    "       penstock queues delete QUEUE\n"
    "       penstock queues send QUEUE [BODY]...\n"
    "       penstock queues receive QUEUE\n"
    "       penstock queues show QUEUE [ID]\n"
    "       penstock queues peek QUEUE\n"
    "       penstock queues cancel QUEUE ID...\n"
    "       penstock queues pause QUEUE\n"
    "       penstock queues resume QUEUE\n"
    "       penstock queues purge QUEUE\n"
    "       penstock queues dead-letters QUEUE\n"
    "       penstock queues redrive QUEUE [POSITION]...\n"
    "       penstock queues discard QUEUE (POSITION... | --where CONDITION | --reason TEXT | --all)\n"
    "\n"
    "A queue gives each job to one worker, and retries it if it fails.  A job that keeps failing becomes a\n"
    "dead letter, which redrive sends back.  create is safe to repeat.  Without a BODY, send takes each\n"
    "line of standard input as a job.  cancel removes jobs that are still delayed.\n"
    "\n"
    "show finds a job by its ID, and prints its state and the reason why it has failed.  If several jobs\n"
    "had the ID, the newest comes first.  Without a job, show is describe.  peek lists the jobs that wait\n"
    "for a worker or a retry.  Neither takes a job.\n"
    "\n"
    "A paused queue takes jobs, but gives its workers none.  purge permanently removes all jobs that are\n"
    "not running.  dead-letters shows the POSITION of each dead letter, such as 0:17.\n"
    "HELD jobs are in or behind an open transaction, which describe names.\n";

static const char examples[] =
    "  penstock queues create mail --max-attempts 3 --backoff 5s,1m\n"
    "  penstock queues send mail 'welcome ann'\n"
    "  penstock queues send mail 'bill ann' --idempotency-key order-17\n"
    "  penstock queues send mail 'remind ann' --id remind-ann --delay 1d\n"
    "  penstock queues show mail remind-ann\n"
    "  penstock queues peek mail\n"
    "  penstock queues cancel mail remind-ann\n"
    "  penstock queues receive mail -c 1\n"
    "  penstock queues receive mail -e -j 4 -D '\\n' --exec 'cat >> sent.txt'\n"
    "  penstock queues redrive mail --reason timeout --where \"key = 'ann'\"\n"
    "  penstock queues discard mail --all\n"
    "  penstock topics create signups\n"
    "  penstock queues create greet --from signups --where \"header.region = 'eu'\"\n"
    "  penstock queues describe mail\n";

static const char *const rule_labels[QUEUE_RULE_COUNT] = {"max-attempts", "backoff",   "lock",
                                                          "ordered",      "retention", "dead-retention",
                                                          "partitions",   "replicas",  "finished-retention",
                                                          "max-running"};

static bool take_job_deserializer(void *arg, const char *value)
{
    struct queues_command *command = arg;

    return deserializers_choose(&command->deserializers, &command->cli, value);
}

#define RULE_FLAG(rule) CLI_TEXT(struct queues_command, rules[rule]), "create,set"

static const struct cli_flag flags[] = {
    {0, "max-attempts", "N", RULE_FLAG(QUEUE_MAX_ATTEMPTS),
     "how often a job is tried (default: the broker's, 5)"},
    {0, "backoff", "DURATION,...", RULE_FLAG(QUEUE_BACKOFF_MS),
     "the waits before the retries; the last one repeats (default: 1s,10s,1m,10m)"},
    {0, "lock", "DURATION", RULE_FLAG(QUEUE_LOCK_MS),
     "how long a worker may hold a job (default: the broker's, 30s)"},
    {0, "ordered", NULL, CLI_SWITCH(struct queues_command, is_ordered), "create,set",
     "run jobs with the same key one after another"},
    {0, "unordered", NULL, CLI_SWITCH(struct queues_command, is_unordered), "create,set",
     "turn that off (default)"},
    {0, "retention", "DURATION", RULE_FLAG(QUEUE_RETENTION_MS),
     "how long a job may wait until it becomes a dead letter; -1 is no limit (default: 14d)"},
    {0, "finished-retention", "DURATION", RULE_FLAG(QUEUE_FINISHED_RETENTION_MS),
     "the age at which a finished job is deleted; -1 is the retention (default: 1d)"},
    {0, "max-running", "N", RULE_FLAG(QUEUE_MAX_RUNNING),
     "how many jobs of a partition may run at once (default: the broker's, 2000)"},
    {0, "dead-retention", "DURATION", RULE_FLAG(QUEUE_DEAD_RETENTION_MS),
     "how long a dead letter is kept (default: -1, no limit)"},
    {'p', "partitions", "N", RULE_FLAG(QUEUE_PARTITIONS),
     "spreads the queue over brokers (default: the broker's)"},
    {'r', "replication-factor", "N", CLI_TEXT(struct queues_command, rules[QUEUE_REPLICAS]), "create",
     "how many brokers store each job (default: the broker's)"},
    {0, "from", "TOPIC", CLI_TEXT(struct queues_command, source), "create,set",
     "subscribe to this topic: each of its records becomes a job, from the oldest one on"},
    {0, "where", "CONDITION", CLI_TEXT(struct queues_command, where),
     "create,set,dead-letters,redrive,discard",
     "take only what matches, as in consume --where: those dead letters, or those records of the topic of "
     "--from. "
     "A subscription can test only the headers and the key, and '' removes its condition"},
    {0, "unsubscribe", NULL, CLI_SWITCH(struct queues_command, unsubscribes), "set",
     "take no more records from that topic; the queue keeps its jobs"},
    {0, "id", "ID", CLI_TEXT(struct queues_command, id), "send",
     "names the job for show and cancel; it replaces a delayed job of that name"},
    {0, "offset", "PARTITION:OFFSET", CLI_TEXT(struct queues_command, offset), "show",
     "names a job without an id, by what peek shows or its Kafka producer got"},
    {0, "idempotency-key", "TEXT", CLI_TEXT(struct queues_command, idempotency_key), "send",
     "makes the command safe to repeat for five minutes: with the same TEXT and input, it stores only the "
     "missing jobs"},
    {'k', "key", "KEY", CLI_TEXT(struct queues_command, key), "send", "the key of the jobs"},
    {0, "delay", "DURATION", CLI_DURATION(struct queues_command, delay_ms, 0, SCHEDULE_NUMBER_MAX), "send",
     "run the jobs this much later"},
    {0, "deliver-at", "TIME", CLI_TEXT(struct queues_command, deliver_at), "send",
     "run the jobs at this time, such as 2030-01-02T09:00Z"},
    {'H', "header", "NAME=VALUE", CLI_EACH(queues_take_header), "send",
     "a header for every job; may be repeated"},
    {0, "ack", "HOW", CLI_TEXT(struct queues_command, ack), "receive",
     "accept (default), release or reject each job once it is printed. If the output is a pipe or a socket, "
     "whose reader may never handle a job, receive needs this flag, -c or --exec"},
    {0, "exec", "COMMAND", CLI_TEXT(struct queues_command, exec), "receive",
     "Run this shell command for each job. Its standard input has the body, in the form that you must "
     "choose: -D '\\n' for a line, -D '' for the exact bytes, -J or -f. The rest is in $PENSTOCK_RECORD_KEY, "
     "_ATTEMPT and so on. The lock is extended while it runs. Any exit status but 0 causes a retry, and the "
     "last output becomes the dead letter's reason"},
    {'j', "jobs", "N", CLI_NUMBER(struct queues_command, jobs, 1, EXEC_JOBS_MAX), "receive",
     "with --exec: run up to N commands at a time (default: 1)"},
    {'f', "format", "FORMAT", CLI_TEXT(struct queues_command, printer.format), "receive",
     "print each job in a format of consume -f, such as '%k %s\\n'"},
    {'K', "key-delimiter", "S", CLI_TEXT(struct queues_command, printer.key_delimiter), "receive",
     "print the key and S before the body"},
    {'D', "delimiter", "S", CLI_TEXT(struct queues_command, printer.delimiter), "receive",
     "print S after each job (default: newline); --exec has no default"},
    {'s', "decode", "FORMAT", CLI_EACH(take_job_deserializer),
     "receive,show,peek,dead-letters,redrive,discard",
     "decode keys and bodies as consume -s does, such as value=avro"},
    {0, "registry", "URL", CLI_TEXT(struct queues_command, deserializers.registry),
     "receive,show,peek,dead-letters,redrive,discard",
     "the schema registry (default: the setting schema.registry.url)"},
    {0, "timeout", "DURATION", CLI_DURATION(struct queues_command, timeout_ms, 1, INT64_MAX / 2000),
     "receive", "stop after this time; the exit status is 1 if -e or -c was not reached by then"},
    {'e', "exit", NULL, CLI_SWITCH(struct queues_command, exits_at_end), "receive",
     "exit when no job is left, except those that were sent with a delay and are not due; this waits through "
     "back-offs, for the jobs of other workers, and while a paused queue has jobs"},
    {'c', "count", "N", CLI_NUMBER(struct queues_command, count, 1, INT64_MAX),
     "receive,peek,dead-letters,redrive", "stop after N jobs (default: 20 for peek)"},
    {0, "reason", "TEXT", CLI_TEXT(struct queues_command, reason), "dead-letters,redrive,discard",
     "only the dead letters whose failure contains this text"},
    {0, "after", "POSITION", CLI_TEXT(struct queues_command, after), "peek,dead-letters",
     "begin after this job or dead letter"},
    {0, "watch", NULL, CLI_SWITCH(struct queues_command, watches), "list,describe", WATCH_HELP},
    {0, "all", NULL, CLI_SWITCH(struct queues_command, takes_all), "discard", "discard all dead letters"},
    {0, "rate", "N", CLI_NUMBER(struct queues_command, rate, 1, REDRIVE_RATE_MAX), "redrive",
     "send at most N jobs per second"},
    {0, "skip-missing", NULL, CLI_SWITCH(struct queues_command, skips_missing), "redrive",
     "pass over the dead letters of jobs that retention has removed"},
    {0, "in-doubt", "ACTION", CLI_TEXT(struct queues_command, doubt), "redrive",
     "stop (default), send or skip the jobs that an interrupted redrive may have sent"},
};

static bool connect_queue_client(struct queues_command *command)
{
    command->sender = cli_sender_of(&command->cli, CLI_TIMEOUT_MS);
    if (command->watches && command->client.arena != NULL) { /* for the next round */
        arena_clear(command->client.arena);
        return true;
    }
    command->client =
        (struct queue_client){&command->sender.base, arena_new(QUEUES_ARENA_BYTES), CLI_TIMEOUT_MS};
    if (command->client.arena == NULL)
        cli_error(&command->cli, "out of memory");
    return command->client.arena != NULL && cli_connect(&command->cli);
}

static bool is_queue_access_denied(const struct queue_client *client)
{
    return client->error == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
           client->error == KAFKA_GROUP_AUTHORIZATION_FAILED;
}

static int report_queue_failure(const struct queues_command *command)
{
    const struct cli *cli = &command->cli;

    cli_error(cli, "%s", command->client.problem);
    if (command->client.error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        fputs("penstock queues list shows the queues, and penstock queues create makes one.\n", stderr);
    else if (is_queue_access_denied(&command->client) && cli->argc > 1)
        cli_printf(stderr, "A super user grants it with: penstock acls allow USER all queue %s\n",
                   cli->argv[1]);
    return CLI_FAILED;
}

static int report_incomplete_queue(const struct cli *cli)
{
    cli_error(cli, "the queue is incomplete; finish it with: penstock queues create %s", cli->argv[1]);
    return CLI_FAILED;
}

static int report_blocked_queue(const struct cli *cli)
{
    cli_error(cli,
              "delayed jobs or dead letters wait, because the queue's creator has lost a permission; "
              "grant it again, or take the queue over with: penstock queues create %s",
              cli->argv[1]);
    return CLI_FAILED;
}

int queues_open(struct queues_command *command)
{
    struct str name = str_of(command->cli.argv[1]);
    struct queue_description found;
    char room[QUEUE_TOPIC_BYTES];
    int32_t count;

    if (!connect_queue_client(command))
        return CLI_FAILED;
    if (queue_describe(&command->client, name, &found))
        return found.is_complete ? CLI_OK : report_incomplete_queue(&command->cli);
    if (!is_queue_access_denied(&command->client))
        return report_queue_failure(command);
    /* Senders and workers need no permission to see the settings. The delay topic is created last. */
    return cli_partition_count(&command->cli, queue_topic_name(name, QUEUE_DELAYED, room).at, &count)
               ? CLI_OK
               : CLI_FAILED;
}

/* ---- changing ---- */

/* Other queues count in seconds, so a user may mean a thousand times as much. */
static void warn_of_missing_units(const struct cli *cli, enum queue_rule rule, const char *given)
{
    struct str list = str_of(given), item;
    char text[UNITS_TEXT_BYTES];
    int64_t ms;

    while (text_ends_with(queue_rule_names[rule], "_ms") && str_next_item(&list, &item))
        if (str_parse_i64(item, &ms) && ms > 0)
            cli_error(cli,
                      "warning: --%s %" PRId64
                      " has no unit, so it counts milliseconds and means %s; for seconds, write %" PRId64 "s",
                      rule_labels[rule], ms, units_format_duration(ms, text), ms);
}

static int read_rule_flags(struct queues_command *command, struct queue_rules *ret)
{
    if (command->is_ordered && command->is_unordered)
        return cli_usage(&command->cli, "give only one of --ordered and --unordered");
    if (command->is_ordered || command->is_unordered)
        command->rules[QUEUE_ORDERED] = command->is_ordered ? "true" : "false";
    for (enum queue_rule rule = QUEUE_MAX_ATTEMPTS; rule < QUEUE_RULE_COUNT; rule++) {
        const char *fault =
            command->rules[rule] == NULL ? NULL : queue_rule_set(ret, rule, str_of(command->rules[rule]));

        if (fault != NULL)
            return cli_usage(&command->cli, "%s: %s", command->rules[rule], fault);
        warn_of_missing_units(&command->cli, rule, command->rules[rule]);
    }
    if (queue_rule_number(ret, QUEUE_MAX_ATTEMPTS) == 1)
        cli_error(&command->cli,
                  "warning: with one attempt, a worker that crashes makes dead letters of all the jobs that "
                  "it holds; use --max-attempts 3, or let each worker hold one job at a time");
    if (command->unsubscribes && (command->source != NULL || command->where != NULL))
        return cli_usage(&command->cli, "--unsubscribe cannot be used with --from or --where");
    if (command->source != NULL && command->source[0] == '\0')
        return cli_usage(&command->cli, "--from needs a topic; --unsubscribe ends a subscription");
    ret->from = str_of(command->unsubscribes ? "" : command->source);
    ret->where = str_of(command->where);
    return CLI_OK;
}

static int preview_queue_put(struct queues_command *command, const struct queue_rules *rules)
{
    const char *name = command->cli.argv[1];
    struct queue_description found;
    bool exists = queue_describe(&command->client, str_of(name), &found) && found.is_complete;

    if (!queue_check(&command->client, str_of(name), rules))
        return report_queue_failure(command);
    cli_print_preview(&command->cli, exists ? "update" : "create", "queue", name, 0, NULL);
    return CLI_OK;
}

static int put_named_queue(struct queues_command *command, bool must_exist)
{
    const struct cli *cli = &command->cli;
    const char *outcome;
    struct queue_description found;
    struct queue_rules rules = {0};
    int code = read_rule_flags(command, &rules);
    bool is_new, was_blocked;

    if (code != CLI_OK)
        return code;
    if (!connect_queue_client(command))
        return CLI_FAILED;
    if ((must_exist && !queue_describe(&command->client, str_of(cli->argv[1]), &found)) ||
        !queue_find_blocked(&command->client, str_of(cli->argv[1]), &was_blocked))
        return report_queue_failure(command);
    warn_of_deleting_rules(cli, str_of(cli->argv[1]), &rules);
    queue_source_warn_of_history(cli, &command->client, &rules);
    if (cli->dry_run)
        return preview_queue_put(command, &rules);
    if (!queue_put(&command->client, str_of(cli->argv[1]), &rules, &is_new))
        return report_queue_failure(command);
    outcome = cli->given == 0 && !was_blocked ? "unchanged" : "updated";
    cli_print_done(cli, is_new ? "created" : outcome, "queue", cli->argv[1]);
    return CLI_OK;
}

static int queues_create(void *arg)
{
    return put_named_queue(arg, false);
}

static int queues_set(void *arg)
{
    struct queues_command *command = arg;

    if (command->cli.given == 0)
        return cli_usage(&command->cli, "give a rule to set, such as --max-attempts 3");
    return put_named_queue(command, true);
}

static int preview_job_removal(const struct cli *cli, const char *verb, bool removes_all)
{
    cli_print_preview(cli, verb, "queue", cli->argv[1],
                      queue_count_jobs(cli, str_of(cli->argv[1]), removes_all), "jobs");
    return CLI_OK;
}

static int queues_delete(void *arg)
{
    struct queues_command *command = arg;

    if (!connect_queue_client(command))
        return CLI_FAILED;
    if (command->cli.dry_run)
        return queue_check_deletion(&command->client, str_of(command->cli.argv[1]))
                   ? preview_job_removal(&command->cli, "delete", true)
                   : report_queue_failure(command);
    if (!queue_delete(&command->client, str_of(command->cli.argv[1])))
        return report_queue_failure(command);
    cli_print_done(&command->cli, "deleted", "queue", command->cli.argv[1]);
    return CLI_OK;
}

static int set_queue_paused(struct queues_command *command, bool is_paused)
{
    if (queues_open(command) != CLI_OK)
        return CLI_FAILED;
    if (!command->cli.dry_run && !queue_set_paused(&command->client, str_of(command->cli.argv[1]), is_paused))
        return report_queue_failure(command);
    cli_print_change(&command->cli, is_paused ? "pause" : "resume", is_paused ? "paused" : "resumed", "queue",
                     command->cli.argv[1]);
    return CLI_OK;
}

static int queues_pause(void *arg)
{
    return set_queue_paused(arg, true);
}

static int queues_resume(void *arg)
{
    return set_queue_paused(arg, false);
}

static int queues_purge(void *arg)
{
    struct queues_command *command = arg;

    if (queues_open(command) != CLI_OK)
        return CLI_FAILED;
    if (command->cli.dry_run)
        return preview_job_removal(&command->cli, "purge", false);
    if (!queue_purge(&command->client, str_of(command->cli.argv[1])))
        return report_queue_failure(command);
    cli_print_done(&command->cli, "purged", "queue", command->cli.argv[1]);
    return CLI_OK;
}

/* ---- showing ---- */

#define STATUS_COLUMNS   "QUEUE:name,>READY,>RUNNING,>DELAYED,>DEAD,>HELD,OLDEST"
#define RULE_LABEL_WIDTH 19

/* `found` may be NULL. */
static void add_queue_row(struct str name, const struct queue_description *found,
                          const struct queue_status *status)
{
    const int64_t counts[] = {status->ready, status->running, status->delayed, status->dead, status->held};
    int64_t age_ms = status->oldest_age_ms;
    struct buf *json = table_json();

    table_str(name);
    for (size_t i = 0; i < ARRAY_LENGTH(counts); i++) {
        table_number(counts[i]);
        table_append("%s", counts[i] == QUEUE_UNKNOWN ? "?" : "");
    }
    table_age(age_ms > 0 ? age_ms : -1);
    table_append("%s%s",
                 age_ms > 0                ? ""
                 : age_ms == QUEUE_UNKNOWN ? "?"
                                           : "-",
                 status->is_paused ? " (paused)" : "");
    if (found != NULL) {
        json_put_bool(json, "complete", found->is_complete);
        json_put_bool(json, "blocked", found->is_blocked);
        if (!str_is_null(found->filter))
            json_put_text(json, "filter", found->filter);
        queue_rules_put(&found->rules, json);
    }
    json_put_bool(json, "paused", found != NULL ? found->is_paused : status->is_paused);
    queue_status_put(status, json);
    table_end_row();
}

static void print_queue_rule(const struct queue_rules *rules, enum queue_rule rule)
{
    const char *unlimited = rule == QUEUE_FINISHED_RETENTION_MS ? "the retention" : "no limit";
    struct str list = queue_rule_text(rules, rule), item;
    char text[UNITS_TEXT_BYTES];
    int64_t ms;

    printf("%-*s ", RULE_LABEL_WIDTH, rule_labels[rule]);
    if (rule == QUEUE_FINISHED_RETENTION_MS && str_is_null(list))
        fputs(unlimited, stdout);
    while (str_next_item(&list, &item)) {
        if (text_ends_with(queue_rule_names[rule], "_ms") && str_parse_i64(item, &ms))
            item = str_of(ms < 0 ? unlimited : units_format_duration(ms, text));
        cli_printf(stdout, "%.*s%s", STR_FORMAT(item), str_is_null(list) ? "" : ",");
    }
    putchar('\n');
}

static int queues_describe(void *arg)
{
    struct queues_command *command = arg;
    struct str name = str_of(command->cli.argv[1]);
    struct queue_description found;
    struct queue_status status;
    int code;

    if (!connect_queue_client(command))
        return CLI_FAILED;
    if (!queue_describe(&command->client, name, &found) ||
        !queue_find_blocked(&command->client, name, &found.is_blocked))
        return report_queue_failure(command);
    command->sender.timeout_ms = CLI_CONNECT_MS;
    queue_status_read(&command->sender.base, &name, 1, &status);
    queue_status_name_holders(&command->sender.base, command->client.arena, &status, 1);
    table_begin(&command->cli, STATUS_COLUMNS);
    add_queue_row(name, &found, &status);
    table_end();
    queue_print_holder(&command->cli, stdout, name, &status);
    if (!command->cli.json) {
        putchar('\n');
        for (enum queue_rule rule = QUEUE_MAX_ATTEMPTS; rule < QUEUE_RULE_COUNT; rule++)
            print_queue_rule(&found.rules, rule);
        queue_source_print(&found.rules, RULE_LABEL_WIDTH);
        if (!str_is_null(found.filter))
            cli_printf(stdout, "%-*s %.*s  (all other jobs are dropped without a dead letter)\n",
                       RULE_LABEL_WIDTH, "filter", STR_FORMAT(found.filter));
    }
    if (!found.is_complete)
        code = report_incomplete_queue(&command->cli);
    else if (found.is_blocked)
        code = report_blocked_queue(&command->cli);
    else
        code = queue_source_check(&command->cli, &command->client, &found.rules);
    return command->watches ? CLI_OK : code; /* a queue that needs a repair is worth watching */
}

static int queues_show(void *arg)
{
    struct queues_command *command = arg;

    return command->cli.argc == 2 && command->offset == NULL ? queues_describe(command)
                                                             : queues_show_job(command);
}

static int queues_list(void *arg)
{
    struct queues_command *command = arg;
    struct queue_status *statuses;
    struct str *names;
    size_t count;

    if (!connect_queue_client(command))
        return CLI_FAILED;
    if (!queue_list_visible(&command->client, &names, &count))
        return report_queue_failure(command);
    if (count == 0) {
        cli_hint(&command->cli, "there are no queues; penstock queues create makes one");
        return CLI_OK;
    }
    if (cli_lists_names(&command->cli)) {
        for (size_t i = 0; i < count; i++)
            cli_printf(stdout, "%.*s\n", STR_FORMAT(names[i]));
        return CLI_OK;
    }
    statuses = arena_array(command->client.arena, count, sizeof *statuses);
    if (statuses == NULL) {
        cli_error(&command->cli, "out of memory");
        return CLI_FAILED;
    }
    command->sender.timeout_ms = CLI_CONNECT_MS;
    queue_status_read(&command->sender.base, names, count, statuses);
    queue_status_name_holders(&command->sender.base, command->client.arena, statuses, count);
    table_begin(&command->cli, STATUS_COLUMNS);
    for (size_t i = 0; i < count; i++)
        add_queue_row(names[i], NULL, &statuses[i]);
    table_end();
    for (size_t i = 0; i < count; i++)
        if (statuses[i].holder.open_ms >= TXN_LONG_MS)
            queue_print_holder(&command->cli, stderr, names[i], &statuses[i]);
    return CLI_OK;
}

static const struct cli_verb verbs[] = {{"create", "QUEUE", queues_create},
                                        {"set", "QUEUE", queues_set},
                                        {"list", "", queues_list},
                                        {"describe", "QUEUE", queues_describe},
                                        {"delete", "QUEUE", queues_delete},
                                        {"send", "QUEUE [BODY]...", queues_send},
                                        {"receive", "QUEUE", queues_receive},
                                        {"show", "QUEUE [ID]", queues_show},
                                        {"peek", "QUEUE", queues_peek},
                                        {"cancel", "QUEUE ID...", queues_cancel},
                                        {"dead-letters", "QUEUE", queues_dead_letters},
                                        {"redrive", "QUEUE [POSITION]...", queues_redrive},
                                        {"discard", "QUEUE [POSITION]...", queues_discard},
                                        {"pause", "QUEUE", queues_pause},
                                        {"resume", "QUEUE", queues_resume},
                                        {"purge", "QUEUE", queues_purge},
                                        {NULL, NULL, NULL}};

int cli_queues(int argc, char **argv)
{
    static const struct cli_syntax syntax = {.command = "queues",
                                             .usage = usage,
                                             .examples = examples,
                                             CLI_FLAGS(flags),
                                             .without = "t",
                                             .verbs = verbs};
    struct queues_command command = {0};
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = (command.watches ? cli_watch_verb : cli_run_verb)(&command.cli, &command);
    arena_free(command.client.arena);
    cli_end(&command.cli);
    return code;
}
