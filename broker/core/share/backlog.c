#include "broker/core/share/backlog.h"

#include "broker/core/partition/batch_reader.h"
#include "broker/core/partition/partition_gaps.h"
#include "broker/core/share/persister.h"
#include "broker/core/share/share_turn.h"
#include "common/minmax.h"

#define SCANNED_BATCHES_MAX 256
#define SCANNED_SLICES_MAX  4
#define SCANNED_SLICE_BYTES (1u << 20)

/* ---- the in-flight records ---- */

/* The next fetch gives up the available records that retention has removed. */
static void leave_out_removed(struct share_backlog *backlog, struct in_flight *flight, int64_t log_start)
{
    for (const struct span *span = in_flight_next(flight, flight->start, SPAN_AVAILABLE);
         span != NULL && span->first < log_start;
         span = in_flight_next(flight, span->last + 1, SPAN_AVAILABLE))
        *(span->due_ms == 0 ? &backlog->ready : &backlog->delayed) -=
            min_i64(span->last + 1, log_start) - span->first;
}

static void list_waiting_offsets(struct share_backlog *backlog, struct in_flight *flight, int64_t from)
{
    const struct span *span;

    while (backlog->waiting_count < WAITING_OFFSETS_MAX &&
           (span = in_flight_next(flight, from, SPAN_AVAILABLE)) != NULL) {
        from = max_i64(from, span->first);
        backlog->waiting_offsets[backlog->waiting_count++] = from++;
    }
}

static void count_in_flight(struct share_backlog *backlog, struct in_flight *flight)
{
    struct log_offsets offsets;
    const struct span *oldest;

    if (!partition_offsets(backlog->source, &offsets)) {
        backlog->error = KAFKA_KAFKA_STORAGE_ERROR;
        return;
    }
    backlog->ready = flight->by_state[RECORD_AVAILABLE] - flight->delayed;
    backlog->acquired = flight->by_state[RECORD_ACQUIRED];
    backlog->delayed = flight->delayed;
    backlog->archiving = flight->by_state[RECORD_ARCHIVING];
    leave_out_removed(backlog, flight, offsets.start);
    oldest = in_flight_next(flight, offsets.start, SPAN_AVAILABLE | SPAN_ACQUIRED);
    backlog->oldest = oldest == NULL ? flight->end : oldest->first;
    backlog->unseen = flight->end;
    list_waiting_offsets(backlog, flight, max_i64(backlog->oldest, offsets.start));
}

static void close_backlog_item(struct backlog_call *call)
{
    if (--call->open_count == 0)
        call->done(call);
}

static void end_backlog_item(struct share_wait *wait)
{
    struct share_backlog *backlog = CONTAINER_OF(wait, struct share_backlog, wait);
    struct share_partition *share = backlog->share;

    /* For a share partition that has not loaded, this error means that there is no state. */
    if (share->phase != SHARE_READY &&
        (backlog->has_state || share->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION))
        backlog->error = share->error;
    share_partition_unref(share);
    close_backlog_item(backlog->call);
}

/* Members keep the records that they hold. The records in and behind an open transaction go too. Returns true
 * if it waits for a write. */
static bool purge_waiting_records(struct share_backlog *backlog, struct share_partition *share)
{
    struct log_offsets offsets;

    if (partition_leader_offsets(backlog->source, &offsets) != PST_OK) {
        backlog->error = KAFKA_OFFSET_NOT_AVAILABLE;
        return false;
    }
    backlog->purged = in_flight_drop(&share->flight, share->flight.start, offsets.high_watermark - 1);
    share_partition_wake(share);
    backlog->wait.wake = end_backlog_item;
    list_init(&backlog->wait.link);
    return persister_await(share, &backlog->wait);
}

static void count_loaded_share(struct share_wait *wait)
{
    struct share_backlog *backlog = CONTAINER_OF(wait, struct share_backlog, wait);
    struct share_partition *share = backlog->share;

    backlog->has_state = share->phase == SHARE_READY;
    if (backlog->has_state) {
        backlog->stored_start = max_i64(share->stored_start, 0);
        count_in_flight(backlog, &share->flight);
    }
    if (backlog->has_state && backlog->inspect != NULL)
        backlog->inspect(backlog, share);
    if (backlog->has_state && backlog->overdue_end > 0) {
        share->overdue_end = backlog->overdue_end;
        share_partition_touch(share);
    }
    if (!backlog->has_state || !backlog->purges || !purge_waiting_records(backlog, share))
        end_backlog_item(wait);
}

static void begin_backlog_item(struct backlog_call *call, struct share_backlog *backlog)
{
    struct served_group *group =
        call->shares->is_stopped ? NULL : served_group_get(call->shares, backlog->group);

    if (group != NULL) {
        backlog->share = share_partition_get(group, backlog->source, true);
        served_group_unref(group);
    }
    if (backlog->share == NULL) {
        backlog->error = KAFKA_COORDINATOR_NOT_AVAILABLE;
        return;
    }
    call->open_count++;
    backlog->call = call;
    backlog->wait.wake = count_loaded_share;
    if (backlog->share->phase == SHARE_READY || backlog->share->phase == SHARE_DISCARDED)
        count_loaded_share(&backlog->wait);
    else
        persister_await_load(backlog->share, &backlog->wait);
}

static void begin_backlog_call(struct mail *mail)
{
    struct backlog_call *call = CONTAINER_OF(mail, struct backlog_call, mail);

    call->open_count = 1;
    for (size_t i = 0; i < call->count; i++)
        begin_backlog_item(call, &call->items[i]);
    close_backlog_item(call);
}

void share_backlog_submit(struct shares *shares, struct backlog_call *call)
{
    const struct metadata_image *image = metadata_acquire(shares->settings.metadata);
    bool has_states = metadata_topic_find(image, STR_LITERAL(SHARE_STATE_TOPIC)) != NULL;

    metadata_release(image);
    call->shares = shares;
    call->mail.deliver = begin_backlog_call;
    if (has_states && shares_post(shares, &call->mail))
        return;
    for (size_t i = 0; has_states && i < call->count; i++)
        call->items[i].error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    call->done(call);
}

/* ---- the log ---- */

static struct header_scan scan_backlog(struct partition *source, enum partition_view view, int64_t from,
                                       int64_t end, bool stops_at_first)
{
    struct batch_reader reader = BATCH_READER(.partition = source, .view = view, .shows_expired = true,
                                              .may_block = true, .reads_headers = true, .offset = from);
    struct header_scan scan = {.records = 0, .timestamp_ms = -1};
    unsigned slices = 0;

    reader.end_offset = end;
    for (unsigned i = 0; i < SCANNED_BATCHES_MAX && from < end && !(stops_at_first && scan.records > 0);
         i++) {
        reader.offset = from;
        if (!batch_reader_has_more(&reader) &&
            (slices++ == SCANNED_SLICES_MAX || batch_reader_open(&reader, SCANNED_SLICE_BYTES) != PST_OK))
            break;
        if (batch_reader_next(&reader) != PST_OK)
            break;
        if (!reader.is_hidden && scan.records == 0) {
            scan.timestamp_ms = reader.batch.max_timestamp_ms;
            scan.producer_id = reader.batch.producer_id;
        }
        scan.has_other_producer |= !reader.is_hidden && reader.batch.producer_id != scan.producer_id;
        scan.has_plain_batch |=
            !reader.is_hidden && (reader.batch.attributes & RECORD_BATCH_TRANSACTIONAL) == 0;
        if (!reader.is_hidden)
            scan.records += reader.batch.last_offset + 1 - max_i64(from, reader.batch.base_offset);
        from = reader.batch.last_offset + 1;
    }
    batch_reader_free(&reader);
    if (from < end)
        scan.records += end - from - partition_gap_offsets(source, from, end);
    return scan;
}

struct header_scan scan_held_records(struct partition *source, int64_t from)
{
    struct log_offsets offsets;

    if (!partition_offsets(source, &offsets))
        return (struct header_scan){.timestamp_ms = -1};
    return scan_backlog(source, VIEW_HIGH_WATERMARK, max_i64(from, offsets.last_stable),
                        offsets.high_watermark, false);
}

void share_backlog_add_log(struct share_backlog *backlog, int64_t now_ms)
{
    struct log_offsets offsets;
    struct header_scan scan, held;

    if (backlog->error != KAFKA_NONE)
        return;
    if (partition_leader_offsets(backlog->source, &offsets) != PST_OK) {
        backlog->error = KAFKA_OFFSET_NOT_AVAILABLE;
        return;
    }
    scan = scan_backlog(backlog->source, VIEW_LAST_STABLE, max_i64(backlog->unseen, offsets.start),
                        offsets.last_stable, false);
    backlog->ready += scan.records;
    if (backlog->oldest < backlog->unseen)
        scan = scan_backlog(backlog->source, VIEW_LAST_STABLE, max_i64(backlog->oldest, offsets.start),
                            offsets.last_stable, true);
    held = scan_backlog(backlog->source, VIEW_HIGH_WATERMARK, max_i64(backlog->unseen, offsets.last_stable),
                        offsets.high_watermark, false);
    backlog->held = held.records;
    if (backlog->ready + backlog->acquired + backlog->delayed == 0)
        scan = held;
    if (backlog->ready + backlog->acquired + backlog->delayed + backlog->held > 0)
        backlog->oldest_age_ms = scan.timestamp_ms < 0 ? -1 : max_i64(now_ms - scan.timestamp_ms, 0);
}
