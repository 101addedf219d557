/* penstock consume: decides which printed records to commit.
 *
 * A record counts as delivered once it is written, and in a file also synced.  Nothing shows whether the
 * reader of a pipe has handled a record, so there the user has to ask for this rule; see
 * consume_check_output.
 *
 * The output has the unwritten records of at most one poll, which are from one partition, because the command
 * pauses its partitions until they are written. */
#include "client/cli/consume/consume.h"
#include "common/minmax.h"

void consume_forget_printed(struct consumed_partition *part)
{
    part->earlier_next = max_i64(part->earlier_next, part->next);
    part->first = part->next = -1;
    part->resumes = part->needs_mark = false;
}

/* The log was truncated, or the topic was created again, so the printed offsets mean nothing any more. */
static void forget_changed_log(struct consumed_partition *part)
{
    consume_forget_printed(part);
    part->earlier_next = -1;
}

void consume_track(struct consume *consume, struct consumed_partition *part,
                   const struct pst_message *message, bool is_passed)
{
    if (message->offset < part->next)
        forget_changed_log(part);
    if (part->first < 0)
        part->first = message->offset;
    consume->batch_part = part;
    consume->batch[consume->tracker.noted_count] = (struct printed_record){
        .offset = message->offset, .stamp = (uint32_t)message->timestamp_ms, .is_passed = is_passed};
    output_tracker_note(&consume->tracker);
}

/* Counts this many records of the batch as delivered. */
static void deliver_batch(struct consume *consume, size_t count)
{
    if (count == 0 || consume->batch_part == NULL)
        return;
    consume->batch_part->next = consume->batch[count - 1].offset + 1;
    consume->batch_part->last_stamp = consume->batch[count - 1].stamp;
    consume->batch_part->needs_mark = true;
}

void consume_note_written(struct consume *consume)
{
    deliver_batch(consume, consume->tracker.written_count);
    if (consume->tracker.out.length == 0)
        output_tracker_restart(&consume->tracker);
}

void consume_drop_unwritten(struct consume *consume)
{
    size_t count = consume->tracker.noted_count;

    output_tracker_discard(&consume->tracker);
    for (size_t i = consume->tracker.noted_count; i < count; i++)
        consume->printed -= !consume->batch[i].is_passed;
}

void consume_end_batch(struct consume *consume)
{
    consume_drop_unwritten(consume);
    if (!consume->tracker.failed)
        deliver_batch(consume, consume->tracker.noted_count);
    consume->batch_part = NULL;
}

void consume_mark_delivered(struct consume *consume)
{
    struct consumed_partition *part;

    if (!output_tracker_sync(&consume->tracker))
        return;
    for (size_t cursor = 0; (part = consume_next_part(consume, &cursor)) != NULL;) {
        const struct pst_message last = {
            .topic = part->topic, .partition = part->partition, .leader_epoch = -1, .offset = part->next - 1};

        if (part->needs_mark && !part->resumes)
            pst_consumer_mark_through(consume->consumer, &last, NULL);
        part->needs_mark = false;
    }
}

/* Nothing is marked until the last printed record is found again.  If it is not, the log has changed, and the
 * reading starts over. */
size_t consume_skip_printed(struct consume *consume, struct consumed_partition *part,
                            const struct pst_message *messages, size_t count)
{
    size_t at = 0;

    if (!part->resumes)
        return 0;
    if (part->resumed_at < 0 &&
        (count == 0 || messages[0].offset < part->first || messages[0].offset >= part->next)) {
        consume_forget_printed(part);
        return 0;
    }
    if (part->resumed_at < 0)
        part->resumed_at = messages[0].offset;
    while (at < count && messages[at].offset < part->next - 1)
        at++;
    if (at < count && messages[at].offset == part->next - 1 &&
        (uint32_t)messages[at].timestamp_ms == part->last_stamp) {
        part->resumes = false;
        part->needs_mark = true;
        consume->is_skipping = at + 1 == count;
        return at + 1;
    }
    if (at < count || count == 0)
        pst_consumer_seek(consume->consumer, part->topic, part->partition, part->resumed_at, NULL);
    if (at < count)
        forget_changed_log(part);
    else if (count == 0) /* an early end proves nothing, because a new leader may hide its last records */
        consume_forget_printed(part);
    consume->is_skipping = true;
    return count;
}
