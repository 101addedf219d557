#include "broker/core/share/losses.h"

#include "broker/core/partition/partition_verify.h"
#include "common/minmax.h"

#include <inttypes.h>

#define REPORT_INTERVAL_MS 10000

static void count_share_loss(struct share_partition *share, enum share_loss_cause cause, int64_t count)
{
    struct share_counts *counts = share->flight.counts;

    share->unreported_losses[cause] += count;
    if (cause == LOSS_RETENTION)
        counts->removed += (uint64_t)count;
    else
        counts->expired += (uint64_t)count;
}

void losses_add_dropped(struct share_partition *share, enum share_loss_cause cause, int64_t count)
{
    share->unreported_losses[cause] += count;
    share->flight.dropped[CAUSE_UNKNOWN] += count;
}

void losses_collect_dropped(struct share_partition *share)
{
    int64_t *dropped = share->flight.dropped;

    /* The other causes are reported with or without a dead letter. */
    share->unreported_losses[LOSS_REJECTED] += dropped[CAUSE_REJECTED];
    share->unreported_losses[LOSS_EXHAUSTED] += dropped[CAUSE_EXHAUSTED];
    for (unsigned cause = 0; cause < ARCHIVE_CAUSES; cause++) {
        if (dropped[cause] > 0)
            served_group_count_dropped(share->group, dropped[cause]);
        dropped[cause] = 0;
    }
}

static void skip_lost_offsets(struct share_partition *share, enum share_loss_cause cause, int64_t first,
                              int64_t last)
{
    int64_t count = in_flight_drop(&share->flight, first, last);

    count_share_loss(share, cause, count);
    share->flight.dropped[CAUSE_UNKNOWN] += count;
}

void losses_give_up_removed(struct share_partition *share, int64_t log_start)
{
    struct in_flight *flight = &share->flight;
    int64_t letters_max = REMOVED_LETTERS_MAX - flight->by_state[RECORD_ARCHIVING];

    unaccepted_limit(&flight->unaccepted, log_start, INT64_MAX);
    if (log_start <= flight->start)
        return;
    /* Nobody can tell any more which of the new offsets would have passed a filter. */
    if (share->group->records.filter_length == 0) {
        int64_t room = min_i64(letters_max, in_flight_room_in_batch(flight));

        in_flight_extend(flight, min_i64(log_start, flight->end + room) - 1);
    }
    count_share_loss(share, LOSS_RETENTION,
                     in_flight_give_up(flight, flight->start, log_start - 1, CAUSE_REMOVED));
    skip_lost_offsets(share, LOSS_RETENTION, flight->end, log_start - 1);
}

/* A batch expires as a whole, so the expired offsets end where the batch of the first young record begins. */
static enum pst_status find_start_of_batch(struct batch_reader *reader, int64_t *offset)
{
    enum pst_status status;

    reader->offset = *offset;
    status = batch_reader_open(reader, 0);
    if (status == PST_OK)
        status = batch_reader_next(reader);
    if (status == PST_OK)
        *offset = min_i64(*offset, reader->batch.base_offset);
    batch_reader_close(reader);
    return status == PST_EOF ? PST_OK : status;
}

static int64_t first_waiting_offset(struct share_partition *share)
{
    const struct span *available = in_flight_next(&share->flight, 0, SPAN_AVAILABLE);

    return available == NULL ? share->flight.end : available->first;
}

bool losses_has_overdue(struct share_partition *share)
{
    return share->overdue_end > share->flight.start && share->overdue_end > first_waiting_offset(share) &&
           share->group->delivery.has_dead_letters;
}

enum pst_status losses_find_expired(struct share_partition *share, struct batch_reader *reader)
{
    int64_t first = first_waiting_offset(share);
    int64_t young = first;
    enum pst_status status = partition_skip_expired(reader->partition, share->seen_end, &young);

    reader->offset = first;
    share->expired_end = losses_has_overdue(share) ? share->overdue_end : 0;
    if (status != PST_OK || young == first)
        return status;
    status = find_start_of_batch(reader, &young);
    if (status == PST_OK && young > first)
        share->expired_end = max_i64(share->expired_end, young);
    return status;
}

void losses_skip_expired(struct share_partition *share)
{
    if (!share->group->delivery.has_dead_letters)
        skip_lost_offsets(share, LOSS_TOPIC_TTL, share->flight.start, share->expired_end - 1);
}

bool losses_give_up_expired(struct share_partition *share, int64_t wall_ms)
{
    struct in_flight *flight = &share->flight;
    int64_t end = min_i64(share->expired_end, share->notes.end);
    int64_t by_record = record_notes_expire(&share->notes, flight, wall_ms);
    int64_t by_queue =
        in_flight_give_up(flight, flight->start, min_i64(end, share->overdue_end) - 1, CAUSE_EXPIRED);
    int64_t by_topic = in_flight_give_up(flight, flight->start, end - 1, CAUSE_EXPIRED);

    count_share_loss(share, LOSS_TOPIC_TTL, by_topic);
    count_share_loss(share, LOSS_RECORD_TTL, by_record);
    count_share_loss(share, LOSS_OVERDUE, by_queue);
    return by_topic + by_record + by_queue > 0;
}

int64_t losses_report_due_ms(const struct share_partition *share)
{
    for (unsigned cause = 0; cause < LOSS_CAUSES; cause++)
        if (share->unreported_losses[cause] > 0)
            return share->next_loss_report_ms;
    return INT64_MAX;
}

void losses_report(struct share_partition *share)
{
    static const char *const reasons[LOSS_CAUSES] = {
        [LOSS_RETENTION] = "retention or DeleteRecords has removed unfinished records; add workers, or raise "
                           "retention.ms and retention.bytes",
        [LOSS_TOPIC_TTL] =
            "unfinished records are older than the topic's penstock.ttl.ms; add workers, or raise it",
        [LOSS_RECORD_TTL] =
            "unfinished records are older than their header " TTL_HEADER "; add workers, or raise it",
        [LOSS_OVERDUE] = "jobs have waited longer than the queue's retention, and become dead letters; add "
                         "workers, or raise it",
        [LOSS_REJECTED] = "workers have rejected records, which are dropped; to keep such records, set "
                          "errors.deadletterqueue.topic.name",
        [LOSS_EXHAUSTED] = "records have reached the delivery count limit, and are dropped; to keep such "
                           "records, set errors.deadletterqueue.topic.name",
        [LOSS_NO_LETTER] = "records got no dead letter, because compaction has removed them or the group has "
                           "no dead letter topic any more",
    };

    for (unsigned cause = 0; cause < LOSS_CAUSES; cause++) {
        if (share->unreported_losses[cause] > 0)
            LOG_SHARE(LOGGER_WARN, "coordinator.share.lost", share, "count=%" PRId64 " reason=\"%s\"",
                      share->unreported_losses[cause], reasons[cause]);
        share->unreported_losses[cause] = 0;
    }
    share->next_loss_report_ms = shares_time_ms(shares_of(share)) + REPORT_INTERVAL_MS;
}
