/* penstock consume: polls records and prints them, as fast as the reader of standard output takes them. */
#include "client/cli/consume/consume.h"
#include "client/cli/consume/pipe_readers.h"
#include "client/cli/core/interrupt.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <string.h>

#define POLL_RECORDS   512
#define WRITE_BYTES    (64u << 10) /* it collects this much output only while more records are ready */
#define LAST_WAIT_MS   1000        /* for the reader, after a signal or an error */
#define FIRST_READ_US  30000000
#define PARENT_READ_US 2000000

/* An open transaction holds back all later records, so the partition may look shorter than it is. */
static void report_open_transaction(const struct consume *consume, const struct consumed_partition *part)
{
    int64_t high, stable;

    if (consume->cli.quiet || !consume->exit_at_end || part->ended ||
        strcmp(pst_config_get(consume->cli.config, "isolation.level"), "read_committed") != 0 ||
        pst_consumer_bounds(consume->consumer, part->topic, part->partition, NULL, &high, &stable, NULL) !=
            0 ||
        stable < 0 || stable >= high || stable >= part->stop)
        return;
    cli_error(&consume->cli,
              "%s %d: offsets %lld to %lld are not shown, because the transaction at offset %lld is still "
              "open; --uncommitted shows them",
              part->topic, part->partition, (long long)stable, (long long)high - 1, (long long)stable);
}

static void report_poll_error(const struct consume *consume, const struct pst_message *about,
                              const struct pst_error *error)
{
    cli_report_error(&consume->cli, "consume", error);
    if ((error->code == KAFKA_CORRUPT_MESSAGE || error->code == PST_ERR_CORRUPT) && about->topic != NULL)
        cli_error(&consume->cli,
                  "%s %d is damaged at offset %lld; on the stopped broker, penstock recover DIRECTORY shows "
                  "the remedies",
                  about->topic, about->partition, (long long)about->offset);
}

/* A command that follows its topics outlasts an error from which the library recovers.  One with an end
 * fails, because a script waits for it.  So does one that has never worked, unless its group may yet get the
 * topic. */
static bool outlasts_poll_error(const struct consume *consume, pst_err_t code)
{
    if (pst_err_is_fatal(code) || code == KAFKA_CORRUPT_MESSAGE || code == PST_ERR_CORRUPT ||
        code == KAFKA_OFFSET_OUT_OF_RANGE || code == PST_ERR_NO_OFFSET || code == PST_ERR_LOG_TRUNCATED)
        return false;
    return consume_is_endless(consume) &&
           (consume->has_read || (consume->group != NULL && code == KAFKA_TOPIC_AUTHORIZATION_FAILED));
}

static void stop_part(struct consume *consume, struct consumed_partition *part)
{
    consume_set_part(consume, part, true, true);
    pst_consumer_pause(consume->consumer, part->topic, part->partition, NULL);
}

static void reach_partition_end(struct consume *consume, struct consumed_partition *part,
                                const struct pst_message *end)
{
    report_open_transaction(consume, part);
    if (end->offset >= part->stop)
        stop_part(consume, part);
    else if (consume->exit_at_end)
        consume_set_part(consume, part, true, true);
}

static void print_consumed(struct consume *consume, struct consumed_partition *part,
                           const struct pst_message *messages, size_t count)
{
    /* The start of a range may have been beyond the partition's end. */
    int64_t start = consume->until == UNTIL_OFFSET && consume->from == FROM_OFFSET ? consume->from_value : 0;

    for (size_t i = 0; i < count && messages[i].offset < part->stop; i++) {
        if (messages[i].offset < start)
            continue;
        printer_write(&consume->printer, &messages[i], &consume->tracker.out);
        if (consume->commits)
            consume_track(consume, part, &messages[i]);
        else if (consume->tracker.out.length >= WRITE_BYTES)
            output_tracker_write(&consume->tracker, 0);
        consume->printed++;
        consume->printed_bytes += messages[i].key_bytes + messages[i].value_bytes;
    }
    if (messages[count - 1].offset >= part->stop - 1)
        stop_part(consume, part);
}

/* Polls once, for up to `room` records.  Returns false after printing an error. */
static bool poll_and_print(struct consume *consume, int64_t timeout_ms, size_t room)
{
    struct pst_message messages[POLL_RECORDS];
    struct consumed_partition *part;
    struct pst_error error;
    size_t count = 0, skipped;
    pst_err_t code;

    if (consume->count > 0 && consume->count - consume->printed < (int64_t)room)
        room = (size_t)(consume->count - consume->printed);
    code = pst_consumer_poll_batch(consume->consumer, timeout_ms, messages, room, &count, &error);
    if (code == PST_ERR_TIMED_OUT)
        return true;
    if (code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && (consume->group != NULL || !consume->exit_at_end)) {
        consume->topic_check_us =
            min_i64(consume->topic_check_us, cli_now_us() + CONSUME_POLL_MS * 1000); /* which reports it */
        return true;
    }
    if (code != 0 && code != PST_ERR_PARTITION_EOF) {
        report_poll_error(consume, &messages[0], &error);
        return outlasts_poll_error(consume, code);
    }
    consume->has_read = true;
    part = consume_part(consume, messages[0].topic, messages[0].partition);
    if (part == NULL)
        return false;
    skipped = consume_skip_printed(consume, part, messages, count);
    if (skipped < count)
        print_consumed(consume, part, messages + skipped, count - skipped);
    else if (!consume->is_skipping)
        reach_partition_end(consume, part, &messages[0]);
    return true;
}

static bool is_done(struct consume *consume)
{
    if (interrupt_signal() != 0 || (consume->count > 0 && consume->printed >= consume->count))
        return true;
    if (consume->assigned_count == 0)
        return consume->exit_at_end && consume_is_spare(consume);
    return consume->ended_count == consume->assigned_count;
}

/* While the output is full, it polls one record whenever the reader has taken some.  So the member stays in
 * its group with a slow reader, and leaves it after max.poll.interval.ms with one that hangs. */
static bool read_all(struct consume *consume)
{
    struct output_tracker *tracker = &consume->tracker;
    int64_t active_us = cli_now_us();
    size_t room = POLL_RECORDS;

    while (!is_done(consume)) {
        int64_t before = consume->printed, now_us;
        bool was_writing = tracker->out.length > 0;

        consume->is_skipping = false;
        if (room > 0 && !poll_and_print(consume, was_writing ? 0 : CONSUME_POLL_MS, room))
            return false;
        if (consume->is_skipping)
            continue;
        if (consume->printed == before || consume->commits || room < POLL_RECORDS ||
            tracker->out.length >= WRITE_BYTES) {
            bool is_written = output_tracker_write(tracker, CONSUME_POLL_MS);
            size_t taken = consume_mark_taken(consume);

            room = is_written ? POLL_RECORDS : taken > 0;
        }
        now_us = cli_now_us();
        if (tracker->failed || consume->has_failed ||
            (now_us >= consume->topic_check_us && !consume_check_topics(consume)))
            return false;
        cli_progress_show(&consume->progress, (uint64_t)consume->printed, consume->printed_bytes,
                          (uint64_t)consume->printed, (uint64_t)consume->count);
        if (consume->printed > before || was_writing)
            active_us = now_us;
        else if (consume->idle_ms > 0 && now_us - active_us >= consume->idle_ms * 1000)
            break;
    }
    return true;
}

/* Takes part in rebalances.  A record that the poll returns is never marked, so the next run gets it. */
static void poll_without_printing(struct consume *consume)
{
    struct consumed_partition *part;
    struct pst_message unused;

    while (pst_consumer_poll(consume->consumer, 0, &unused, NULL) == 0 &&
           (part = consume_part(consume, unused.topic, unused.partition)) != NULL) {
        if (consume_skip_printed(consume, part, &unused, 1) == 0)
            pst_consumer_pause(consume->consumer, part->topic, part->partition, NULL);
    }
}

/* A parent that keeps the pipe to itself and does not read is taken to wait for the exit.  A slow worker in a
 * pipeline is no ancestor.  A parent that is merely slow says so with max.poll.interval.ms. */
static bool is_read_after_exit(const struct consume *consume)
{
    return !output_tracker_was_read(&consume->tracker) &&
           !cli_has_setting(&consume->cli, "max.poll.interval.ms") && pipe_readers_are_ancestors();
}

/* A reader that has never read gets less time, because it may be a waiting parent that /proc does not show.
 */
static int64_t reader_limit_us(const struct consume *consume)
{
    return output_tracker_was_read(&consume->tracker) ||
                   cli_has_setting(&consume->cli, "max.poll.interval.ms")
               ? cli_setting_number(&consume->cli, "max.poll.interval.ms") * 1000
               : FIRST_READ_US;
}

/* Waits until the reader has taken the last records, has exited, or has hung for too long. */
static void await_output_reader(struct consume *consume)
{
    struct output_tracker *tracker = &consume->tracker;
    int64_t active_us = cli_now_us();
    bool has_warned = false, knows_reader = consume->commits_unread;

    while (interrupt_signal() == 0 && !tracker->failed &&
           cli_now_us() - active_us < reader_limit_us(consume) &&
           !output_tracker_drain(tracker, consume->commits_unread ? LAST_WAIT_MS : CONSUME_POLL_MS)) {
        if (!knows_reader && cli_now_us() - active_us >= PARENT_READ_US) {
            consume->commits_unread = is_read_after_exit(consume);
            knows_reader = true;
        }
        if (consume->commits_unread && tracker->out.length == 0 && interrupt_signal() == 0)
            output_tracker_assume_taken(tracker);
        if (consume_mark_taken(consume) > 0)
            active_us = cli_now_us();
        poll_without_printing(consume);
        if (!has_warned && cli_now_us() - active_us >= CONSUME_SLOW_READER_US) {
            cli_error(&consume->cli,
                      "waiting up to %lld s for the output to be read, so that it can be committed%s",
                      (long long)(reader_limit_us(consume) / 1000000),
                      tracker->out.length > 0
                          ? ""
                          : "; if your program reads only after the exit, add --commit-unread");
            has_warned = true;
        }
    }
}

int consume_read(struct consume *consume)
{
    struct output_tracker *tracker = &consume->tracker;
    bool ok;

    if (consume->commits && !consume_is_endless(consume))
        output_tracker_grow_pipe(tracker);
    ok = read_all(consume);
    if (ok && consume->commits)
        await_output_reader(consume);
    if (consume->commits && !output_tracker_drain(tracker, LAST_WAIT_MS) && output_tracker_discard(tracker) &&
        interrupt_signal() == 0)
        ok = false;
    if (consume->commits && !output_tracker_write(tracker, LAST_WAIT_MS) && !tracker->failed)
        cli_error(&consume->cli, "the output is full; waiting to write the rest of the last record");
    while (!output_tracker_write(tracker, CONSUME_POLL_MS) && !tracker->failed)
        continue;
    return ok && !tracker->failed ? CLI_OK : CLI_FAILED;
}
