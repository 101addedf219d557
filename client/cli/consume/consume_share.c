/* penstock consume as a member of a share group.  It acknowledges a record once that is written, and in a
 * file also synced. */
#include "client/cli/consume/consume.h"
#include "client/cli/core/interrupt.h"
#include "client/cli/core/print.h"
#include "client/cli/core/topic_settings.h"
#include "client/share/share_worker.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <signal.h>
#include <string.h>

#define UNKNOWN_LAG_US  2000000 /* a new group gets this time to take its position in each partition */
#define STOP_CHECK_MS   1000
/* It takes more records at a time while the reader needs less than this for them, and otherwise fewer. So a
 * slow reader does not hold records that other members could work on. */
#define QUICK_READER_US 100000

struct share_reader {
    struct consume *consume;
    struct pst_share_consumer *consumer;
    enum pst_acknowledgement ack;
    bool has_failed; /* to acknowledge a record */
    bool may_renew;
    struct pst_share_message messages[OUTPUT_TRACKER_RECORDS];
    size_t count;
    size_t acknowledged;
};

static int configure_share_reader(struct share_reader *reader)
{
    struct consume *consume = reader->consume;
    const char *ack = consume->ack == NULL ? "accept" : consume->ack;
    char quoted[CLI_SHELL_WORD_BYTES];

    if (consume->share == NULL)
        return cli_usage(&consume->cli, "--ack needs --share GROUP");
    if (consume->group != NULL || consume->range_count > 0)
        return cli_usage(&consume->cli, "-G and -p cannot be used with --share");
    if (consume->commits_unread)
        return cli_usage(&consume->cli, "--commit-unread cannot be used with --share; give --ack accept");
    if (consume->start != NULL || consume->until != UNTIL_STOPPED)
        return cli_usage(
            &consume->cli,
            "-o cannot be used with --share; set the group's position first, as in: penstock groups "
            "reset-offsets %s --share -t TOPIC --to-earliest --execute",
            cli_shell_word(consume->share, "GROUP", quoted));
    if (strcmp(pst_config_get(consume->cli.config, "isolation.level"), "read_committed") != 0)
        return cli_usage(&consume->cli,
                         "with --share, the group's setting share.isolation.level replaces --uncommitted");
    if (strcmp(ack, "accept") != 0 && strcmp(ack, "release") != 0 && strcmp(ack, "reject") != 0)
        return cli_usage(&consume->cli, "--ack is accept, release or reject, not %s", ack);
    reader->ack = ack[0] == 'a'                 ? PST_ACK_ACCEPT
                  : strcmp(ack, "release") == 0 ? PST_ACK_RELEASE
                                                : PST_ACK_REJECT;
    cli_warn_of_unused_settings(
        &consume->cli, CLI_COMMIT_SETTINGS "," CLI_MEMBER_SETTINGS ",auto.offset.reset", "with --share");
    for (size_t i = 0; i < consume->name_count; i++)
        if (consume->texts[i][0] == '^')
            return cli_usage(&consume->cli, "%s: a share group cannot subscribe to a pattern",
                             consume->texts[i]);
    return consume_check_output(consume) == CLI_OK &&
                   cli_override(&consume->cli, "group.id", consume->share, "with --share") &&
                   cli_override(&consume->cli, "allow.auto.create.topics", "false", "with --share")
               ? CLI_OK
               : CLI_USAGE;
}

static bool starts_at_earliest(const struct consume *consume)
{
    const struct pst_resource group = {PST_RESOURCE_GROUP, consume->share};
    char reset[QUIET_SETTING_BYTES];

    return strcmp(setting_fetch_quietly(&consume->cli, group, "share.auto.offset.reset", reset),
                  "earliest") == 0;
}

/* Apache Kafka knows neither a start nor a lag in a partition from which the group has never had a record.
 * Empty fetches then mean that the group is done, unless it is known to start before the partition's end. */
static bool is_share_partition_done(const struct consume *consume, const struct pst_share_offset *found)
{
    int64_t low, high;

    if (found->lag >= 0)
        return found->lag == 0;
    if (consume->fetching_since_us == 0 || cli_now_us() - consume->fetching_since_us < UNKNOWN_LAG_US ||
        pst_watermarks(consume->cli.client, found->topic, found->partition, CLI_CONNECT_MS, &low, &high,
                       NULL) != 0)
        return false;
    return max_i64(low, found->start_offset) >= high ||
           (found->code == 0 && found->start_offset < 0 && !starts_at_earliest(consume));
}

bool consume_is_share_group_done(struct consume *consume, const struct pst_share_consumer *consumer)
{
    const struct pst_share_offsets *found;
    bool has_any = false, is_empty = true;
    struct pst_error error;
    pst_err_t code =
        pst_share_group_offsets(consume->cli.client, consume->share, CLI_CONNECT_MS, &found, &error);

    if (consume->fetching_since_us == 0 && share_worker_has_fetched(consumer))
        consume->fetching_since_us = cli_now_us();
    consume_note_response(consume, code, &error);
    if (code != 0)
        return false;
    for (size_t i = 0; i < found->count; i++) {
        for (size_t k = 0; k < consume->name_count; k++) {
            if (strcmp(found->offsets[i].topic, consume->texts[k]) != 0)
                continue;
            has_any = true;
            is_empty = is_empty && is_share_partition_done(consume, &found->offsets[i]);
        }
    }
    pst_result_free(found);
    consume->has_reached_end = has_any && is_empty;
    return consume->has_reached_end;
}

bool consume_outlasts_share_error(const struct consume *consume, const struct pst_error *error)
{
    cli_report_error(&consume->cli, "consume", error);
    return consume->printed > 0 && consume_is_endless(consume) && !pst_err_is_fatal(error->code);
}

static void acknowledge_written_records(struct share_reader *reader)
{
    struct output_tracker *tracker = &reader->consume->tracker;

    if (!output_tracker_sync(tracker))
        return;
    while (reader->acknowledged < tracker->written_count)
        pst_share_acknowledge(reader->consumer, &reader->messages[reader->acknowledged++], reader->ack, NULL);
}

static pst_err_t commit_share_records(struct share_reader *reader)
{
    struct pst_error error;

    if (pst_share_commit(reader->consumer, CLI_TIMEOUT_MS, &error) == 0)
        return 0;
    cli_report_error(&reader->consume->cli, "acknowledge", &error);
    reader->has_failed = true;
    return error.code;
}

/* A group may forbid renewals. Then they fail, and so would all acknowledgements that are sent with them. */
static void renew_share_records(struct share_reader *reader)
{
    commit_share_records(reader);
    for (size_t i = reader->acknowledged; i < reader->count && reader->may_renew; i++)
        pst_share_acknowledge(reader->consumer, &reader->messages[i], PST_ACK_RENEW, NULL);
    reader->may_renew = pst_share_commit(reader->consumer, CLI_TIMEOUT_MS, NULL) == 0 && reader->may_renew;
}

/* Gives back the records from `first` on, without using up their attempts.  Each takes a request, so the
 * function gives up and returns false when the broker does not respond. */
static bool undo_share_records(struct share_reader *reader, size_t first)
{
    size_t end = reader->count;
    pst_err_t code = first < end ? commit_share_records(reader) : 0;

    for (size_t i = first; i < end && code != PST_ERR_TIMED_OUT; i++)
        code = share_worker_undo(reader->consumer, &reader->messages[i], CLI_CONNECT_MS);
    reader->count = min_size(first, end);
    return code != PST_ERR_TIMED_OUT;
}

/* Closing would count the deliveries that were not written, and those that no poll has returned. */
static void undo_unwritten_records(struct share_reader *reader)
{
    size_t first = reader->acknowledged;

    while (undo_share_records(reader, first) &&
           share_worker_poll(reader->consumer, 0, 0, reader->messages, OUTPUT_TRACKER_RECORDS, &reader->count,
                             NULL) == 0)
        first = 0;
}

/* Prints the records, and keeps their locks until they are written, the output fails or the command stops. */
static void write_share_records(struct share_reader *reader)
{
    struct consume *consume = reader->consume;
    struct output_tracker *tracker = &consume->tracker;
    int wait_ms = (int)min_i64(share_worker_renewal_ms(reader->consumer), STOP_CHECK_MS);

    reader->acknowledged = 0;
    reader->may_renew = true;
    output_tracker_restart(tracker);
    for (size_t i = 0; i < reader->count; i++) {
        if (!consume_print(consume, &reader->messages[i].record)) {
            undo_share_records(reader, i);
            break;
        }
        output_tracker_note(tracker);
    }
    while (!output_tracker_write(tracker, wait_ms) && !tracker->failed) {
        acknowledge_written_records(reader);
        renew_share_records(reader);
        if (consume_must_stop(consume))
            output_tracker_discard(tracker);
    }
    consume->printed += (int64_t)tracker->noted_count;
}

static int read_share_records(struct share_reader *reader)
{
    struct consume *consume = reader->consume;
    size_t room = 1;

    while ((consume->count == 0 || consume->printed < consume->count) && !consume_must_stop(consume)) {
        struct pst_error error;
        int64_t began_us;
        pst_err_t code;

        if (consume->count > 0 && consume->count - consume->printed < (int64_t)room)
            room = (size_t)(consume->count - consume->printed);
        code =
            pst_share_poll(reader->consumer, CONSUME_POLL_MS, reader->messages, room, &reader->count, &error);
        if (code == PST_ERR_TIMED_OUT && consume->exit_at_end &&
            consume_is_share_group_done(consume, reader->consumer))
            break;
        if (code == PST_ERR_TIMED_OUT)
            continue;
        if (code != 0 && consume_outlasts_share_error(consume, &error))
            continue;
        if (code != 0)
            return CLI_FAILED;
        began_us = cli_now_us();
        consume->silent_since_us = 0;
        write_share_records(reader);
        if (cli_now_us() - began_us >= QUICK_READER_US)
            room = (reader->count + 1) / 2;
        else if (reader->count == room)
            room = min_size(room * 2, OUTPUT_TRACKER_RECORDS);
        acknowledge_written_records(reader); /* a slow sync is no reason to take fewer records */
        if (consume->tracker.failed)
            return CLI_FAILED;
    }
    return CLI_OK;
}

int consume_share(struct consume *consume)
{
    struct share_reader reader = {.consume = consume};
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    int code = configure_share_reader(&reader);

    if (code != CLI_OK)
        return code;
    if (consume->pool == NULL)
        consume->deserializers.refuses = REFUSES_REGISTRY_PROBLEMS;
    if (!cli_connect(&consume->cli))
        return CLI_FAILED;
    if (!consume_check_topics(consume))
        return CLI_FAILED;
    if (consume->cli.dry_run)
        return consume_preview(consume);
    if (pst_share_consumer_new(consume->cli.client, &reader.consumer, &error) != 0 ||
        pst_share_subscribe(reader.consumer, consume->texts, consume->name_count, &error) != 0) {
        cli_report_error(&consume->cli, "subscribe", &error);
        pst_share_consumer_free(reader.consumer);
        return CLI_FAILED;
    }
    interrupt_catch();
    signal(SIGPIPE, SIG_IGN); /* the member must leave its group even if the reader has exited */
    code = consume->pool != NULL ? consume_exec_share(consume, reader.consumer) : read_share_records(&reader);
    consume->has_reached_end |= consume->count > 0 && consume->printed >= consume->count;
    if (consume->pool == NULL)
        undo_unwritten_records(&reader);
    if (consume->printed > 0 && pst_share_consumer_close(reader.consumer, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(&consume->cli, "acknowledge", &error);
        code = CLI_FAILED;
    }
    pst_share_consumer_free(reader.consumer);
    return reader.has_failed || consume->has_failed ? CLI_FAILED : code;
}
