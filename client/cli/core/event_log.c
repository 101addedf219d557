#include "client/cli/core/event_log.h"

#include "common/hashmap.h"

#include <stdlib.h>

#define OUTAGE_DELAY_US 1000000 /* a restarting broker is back within this time */
#define REPEAT_US       60000000

struct broker_outage {
    int64_t since_us;
    bool reported;
};

struct event_log {
    const struct cli *cli;
    bool traces, resets_to_start;
    int64_t started_us;
    struct hashmap *outages; /* by address */
    pst_err_t commit_code;   /* of the last failed commit that was printed */
    int64_t commit_us;
};

struct event_log *event_log_new(const struct cli *cli)
{
    struct event_log *log = malloc(sizeof *log);

    if (log == NULL)
        return NULL;
    *log = (struct event_log){.cli = cli,
                              .traces = cli->verbosity > 0 || cli_has_setting(cli, "debug"),
                              .resets_to_start =
                                  strcmp(pst_config_get(cli->config, "auto.offset.reset"), "earliest") == 0,
                              .started_us = cli_now_us(),
                              .outages = hashmap_new()};
    if (log->outages != NULL)
        return log;
    free(log);
    return NULL;
}

void event_log_free(struct event_log *log)
{
    if (log == NULL)
        return;
    hashmap_free_with_values(log->outages);
    free(log);
}

static void note_broker_failure(struct event_log *log, const struct pst_event *event)
{
    struct broker_outage *outage = hashmap_get(log->outages, str_of(event->address));

    if (outage == NULL) {
        outage = calloc(1, sizeof *outage);
        if (outage != NULL && hashmap_put(log->outages, str_of(event->address), outage) == PST_OK)
            outage->since_us = cli_now_us();
        else
            free(outage);
    } else if (!outage->reported && cli_now_us() - outage->since_us >= OUTAGE_DELAY_US) {
        cli_error(log->cli, "%s; retrying", event->text);
        outage->reported = true;
    }
}

static void note_broker_return(struct event_log *log, const struct pst_event *event)
{
    struct broker_outage *outage = hashmap_remove(log->outages, str_of(event->address));

    if (outage != NULL && outage->reported)
        cli_error(log->cli, "%s: the broker is back", event->address);
    free(outage);
}

static void print_failed_commit(struct event_log *log, const struct pst_event *event)
{
    if (event->code == log->commit_code && cli_now_us() - log->commit_us < REPEAT_US)
        return;
    log->commit_code = event->code;
    log->commit_us = cli_now_us();
    cli_error(log->cli, "%s (%s)", event->text, pst_err_name(event->code));
}

/* The library reports a record that has stayed unmarked for max.poll.interval.ms as a failed commit. */
static bool is_about_slow_record(const struct pst_event *event)
{
    return event->type == PST_EVENT_COMMIT_FAILED && event->topic != NULL && event->new_offset < 0;
}

/* Prints the events that -q hides. */
static void print_notable_event(struct event_log *log, const struct pst_event *event)
{
    bool is_login = event->code == PST_ERR_TLS || event->code == PST_ERR_AUTHENTICATION;

    if (event->type == PST_EVENT_CONNECTED)
        note_broker_return(log, event);
    else if (event->address != NULL && (event->type == PST_EVENT_DISCONNECTED || is_login))
        note_broker_failure(log, event);
    else if (is_about_slow_record(event))
        cli_error(log->cli, "%s %d: still waiting for the reader or the command to take offset %lld",
                  event->topic, event->partition, (long long)event->offset);
}

static void print_offset_jump(const struct event_log *log, const struct pst_event *event)
{
    if (event->type == PST_EVENT_OFFSET_RESET && log->resets_to_start && event->new_offset > event->offset)
        cli_error(log->cli, "%s %d: offsets %lld to %lld were skipped, because the log now starts at %lld",
                  event->topic, event->partition, (long long)event->offset, (long long)event->new_offset - 1,
                  (long long)event->new_offset);
    else
        cli_error(log->cli, "%s", event->text);
}

void event_log_write(const struct pst_event *event, void *arg)
{
    struct event_log *log = arg;

    if (log->traces)
        cli_error(log->cli, "%.3f %s: %s", (double)(cli_now_us() - log->started_us) / 1e6,
                  pst_event_name(event->type), event->text);
    else if (event->type == PST_EVENT_COMMIT_FAILED && !is_about_slow_record(event))
        print_failed_commit(log, event);
    else if ((event->type == PST_EVENT_OFFSET_RESET && event->offset >= 0) ||
             event->type == PST_EVENT_TRUNCATED)
        print_offset_jump(log, event);
    else if (!log->cli->quiet)
        print_notable_event(log, event);
}
