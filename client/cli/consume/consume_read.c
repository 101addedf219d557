/* penstock consume: polls records and prints them, as fast as the reader of standard output takes them. */
#include "client/cli/consume/consume.h"
#include "client/cli/core/interrupt.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <string.h>

#define WRITE_BYTES  (64u << 10) /* it collects this much output only while more records are ready */
#define LAST_WAIT_MS 1000        /* then the command says that it waits for its reader */
#define MARK_INTERVAL_MS                                                                                     \
    1000 /* or auto.commit.interval.ms if that is less; each mark costs a file a sync                        \
          * \ */

/* An open transaction holds back all later records, so the partition may look shorter than it is.  Only a
 * command that commits gets those records in its next run, so only there does -q hide the message. */
static void report_open_transaction(const struct consume *consume, const struct consumed_partition *part)
{
    int64_t high, stable;

    if ((consume->cli.quiet && consume->commits) || !consume->exit_at_end || part->ended ||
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

bool consume_print(struct consume *consume, const struct pst_message *record)
{
    size_t before = consume->tracker.out.length;

    printer_write(&consume->printer, record, &consume->tracker.out);
    if (consume->deserializers.problem == NULL)
        return true;
    consume->tracker.out.length = before;
    consume->has_failed = true;
    cli_error(&consume->cli, "%s %d offset %lld: stopping, so that the next run gets this record: %s",
              record->topic, record->partition, (long long)record->offset, consume->deserializers.problem);
    return false;
}

/* A search shares the terminal with its matches, so the progress gives way to them.  It ends if a match
 * leaves its line open. */
static bool write_consumed(struct consume *consume, int timeout_ms)
{
    const struct buf *out = &consume->tracker.out;
    bool is_written;

    if (consume->progress.shown && consume->printer.escapes && out->length > 0) {
        cli_progress_end(&consume->progress);
        consume->progress.shown = out->at[out->length - 1] == '\n';
    }
    is_written = output_tracker_write(&consume->tracker, timeout_ms);
    consume_note_written(consume);
    return is_written;
}

static void print_consumed(struct consume *consume, struct consumed_partition *part,
                           const struct pst_message *messages, size_t count)
{
    /* The start of a range may have been beyond the partition's end. */
    int64_t start = consume->until == UNTIL_OFFSET && consume->from == FROM_OFFSET ? consume->from_value : 0;

    for (size_t i = 0; i < count && messages[i].offset < part->stop; i++) {
        enum consume_verdict verdict;

        if (messages[i].offset < start)
            continue;
        verdict = consume_where_test(consume, &messages[i]);
        if (verdict == CONSUME_STOPS || (verdict == CONSUME_TAKES && !consume_print(consume, &messages[i])))
            return;
        if (consume->commits)
            consume_track(consume, part, &messages[i], verdict == CONSUME_PASSES);
        else if (consume->tracker.out.length >= WRITE_BYTES)
            write_consumed(consume, 0);
        if (verdict == CONSUME_PASSES)
            continue;
        consume->printed_bytes += messages[i].key_bytes + messages[i].value_bytes;
        if (++consume->printed == consume->count && !consume->commits)
            return;
    }
    if (messages[count - 1].offset >= part->stop - 1)
        stop_part(consume, part);
}

bool consume_poll(struct consume *consume, int64_t timeout_ms, size_t room)
{
    struct pst_message messages[OUTPUT_TRACKER_RECORDS];
    struct consumed_partition *part;
    struct pst_error error;
    size_t count = 0, skipped;
    pst_err_t code;

    /* A commit covers all that was polled.  Without one, print_consumed drops what exceeds -c. */
    if (consume->commits && consume->count > consume->printed &&
        consume->count - consume->printed < (int64_t)room)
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
    consume->silent_since_us = 0;
    part = consume_part(consume, messages[0].topic, messages[0].partition);
    if (part == NULL)
        return false;
    skipped = consume_skip_printed(consume, part, messages, count);
    if (skipped < count && consume->pool != NULL)
        consume_exec_record(consume, part, &messages[0]);
    else if (skipped < count)
        print_consumed(consume, part, messages + skipped, count - skipped);
    else if (!consume->is_skipping)
        reach_partition_end(consume, part, &messages[0]);
    return true;
}

static bool has_read_to_end(struct consume *consume)
{
    if (consume->count > 0 && consume->printed >= consume->count)
        return true;
    if (consume->assigned_count == 0)
        return consume->exit_at_end && interrupt_signal() == 0 && consume_is_spare(consume);
    return consume->ended_count == consume->assigned_count;
}

bool consume_is_done(struct consume *consume)
{
    consume->has_reached_end = has_read_to_end(consume);
    return consume->has_reached_end || interrupt_signal() != 0;
}

/* The command waits for a full output for as long as its reader lives. */
static bool read_all(struct consume *consume)
{
    struct output_tracker *tracker = &consume->tracker;
    int64_t mark_ms = min_i64(cli_setting_number(&consume->cli, "auto.commit.interval.ms"), MARK_INTERVAL_MS);
    int64_t active_us = cli_now_us(), marked_us = active_us;
    bool is_full = false;

    while (!consume->has_reached_end && (is_full || !consume_is_done(consume)) &&
           !consume_must_stop(consume)) {
        int64_t before = consume->printed, now_us;
        bool was_writing = tracker->out.length > 0;

        consume->is_skipping = false;
        consume_pause(consume, is_full);
        if ((!is_full || consume->is_paused) &&
            !consume_poll(consume, was_writing ? 0 : CONSUME_POLL_MS, OUTPUT_TRACKER_RECORDS))
            return false;
        if (consume->is_skipping)
            continue;
        if (consume->printed == before || consume->commits || is_full || tracker->out.length >= WRITE_BYTES)
            is_full = !write_consumed(consume, CONSUME_POLL_MS);
        now_us = cli_now_us();
        if (consume->commits && now_us - marked_us >= mark_ms * 1000) {
            consume_mark_delivered(consume);
            marked_us = cli_now_us();
        }
        if (tracker->failed || (now_us >= consume->topic_check_us && !consume_check_topics(consume)))
            return false;
        if (consume->filter != NULL)
            consume_where_show_progress(consume);
        else
            cli_progress_show(&consume->progress, (uint64_t)consume->printed, consume->printed_bytes,
                              (uint64_t)consume->printed, (uint64_t)consume->count);
        if (consume->printed > before || was_writing)
            active_us = now_us;
        else if (consume->idle_ms > 0 && now_us - active_us >= consume->idle_ms * 1000)
            consume->has_reached_end = true;
    }
    if (is_full && !consume->commits &&
        interrupt_signal() != 0) /* such a command still writes all it has read */
        consume->has_reached_end = has_read_to_end(consume);
    return !consume->has_failed;
}

int consume_read(struct consume *consume)
{
    struct output_tracker *tracker = &consume->tracker;
    bool ok;

    if (consume->commits && (!consume_is_endless(consume) || consume->timeout_ms > 0))
        output_tracker_grow_pipe(tracker);
    ok = read_all(consume);
    if (consume->commits) {
        consume_drop_unwritten(consume);
        if (!write_consumed(consume, LAST_WAIT_MS) && !tracker->failed)
            cli_error(&consume->cli, "the output is full; waiting to write the rest of the last record");
    }
    while (!write_consumed(consume, CONSUME_POLL_MS) && !tracker->failed)
        continue;
    return ok && !tracker->failed ? CLI_OK : CLI_FAILED;
}
