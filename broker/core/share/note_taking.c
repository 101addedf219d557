#include "broker/core/share/note_taking.h"

#include "broker/core/metadata/configs/record_selector.h"
#include "broker/core/partition/chunk_wait.h"
#include "common/minmax.h"

#include <inttypes.h>
#include <stdlib.h>

#define NOTED_SLICE_BYTES (4u << 20)
#define READER_IDLE_MS    5000 /* a suspended reader is freed if no fetch continues with it */

/* Looking far past the backlog of a key takes memory, so that is done only for a member that would get
 * nothing. */
static bool wants_notes(const struct share_partition *share, bool is_member_idle)
{
    const struct in_flight *flight = &share->flight;

    if (share->notes.end >= share->seen_end)
        return false;
    if (share->notes.end < flight->end)
        return true;
    return in_flight_room(flight) > 0 && (is_member_idle || flight->ready == 0 ||
                                          in_flight_behind_keys(flight) < flight->rules->max_record_locks);
}

static void note_unread_batch(struct share_partition *share, const struct record_batch_info *batch)
{
    record_notes_pass(&share->notes, &share->flight, batch->base_offset - 1);
    record_notes_add_unread(&share->notes, &share->flight, batch->last_offset);
}

static enum pst_status note_records_of_batch(struct share_partition *share, struct batch_reader *reader)
{
    enum pst_status status = record_notes_add(&share->notes, &share->flight, &share->group->records, reader);

    if (status != PST_FULL)
        return status;
    LOG_SHARE(LOGGER_WARN, "coordinator.share.unread", share,
              "offset=%" PRId64 " reason=\"%s\" effect=\"%s\"",
              max_i64(share->notes.end, reader->batch.base_offset),
              "a key, the headers or the batch are too large for this broker's memory",
              "the rest of the batch is delivered without filter, expiry and order");
    note_unread_batch(share, &reader->batch);
    batch_reader_close(reader);
    return PST_OK;
}

/* Goes on with the current batch, or with the next. Returns PST_EOF if the view has no more. */
static enum pst_status note_next_batch(struct share_partition *share, struct batch_reader *reader)
{
    bool opens = !batch_reader_has_more(reader) || share->notes.end < reader->offset ||
                 share->notes.end > reader->batch.last_offset + 1;
    enum pst_status status = PST_OK;

    reader->offset = share->notes.end;
    if (opens)
        status = batch_reader_open(reader, NOTED_SLICE_BYTES);
    if (status == PST_IO && partition_read_lacks_chunk(&reader->read))
        return PST_BUSY;
    if (status == PST_OK && !batch_reader_is_in_batch(reader))
        status = batch_reader_next(reader);
    if (status != PST_OK)
        return status == PST_EOF && !opens ? PST_OK : status;
    if (reader->is_hidden)
        record_notes_pass(&share->notes, &share->flight, reader->batch.last_offset);
    else if (served_group_opens_records(share->group))
        return note_records_of_batch(share, reader);
    else
        note_unread_batch(share, &reader->batch);
    reader->offset = reader->batch.last_offset + 1;
    return PST_OK;
}

static enum pst_status take_notes_in_step(struct share_partition *share, const struct batch_reader *like)
{
    struct batch_reader *reader = share->note_reader;
    const struct clock *clock = shares_of(share)->settings.clock;
    int64_t began_us = clock_monotonic_us(clock);
    bool is_member_idle = share->flight.ready == 0 && in_flight_behind_keys(&share->flight) > 0;
    enum pst_status status = PST_OK;
    int64_t now_us;

    reader->partition = like->partition;
    reader->view = like->view;
    reader->is_warmed = like->is_warmed;
    reader->step = like->step;
    while (status == PST_OK && !share->flight.is_broken && wants_notes(share, is_member_idle)) {
        status = work_step_is_over(reader->step) ? PST_TIMEOUT : note_next_batch(share, reader);
        record_notes_skip_done(&share->notes, &share->flight);
    }
    share->has_used_step = true;
    now_us = clock_monotonic_us(clock);
    work_account_charge(share->account, now_us, now_us - began_us);
    if ((status != PST_OK && status != PST_TIMEOUT) || !batch_reader_is_in_batch(reader) ||
        in_flight_lacks_memory(&share->flight))
        share_partition_drop_reader(share);
    else if (batch_reader_suspend(reader, share->account))
        share->reader_expiry_ms = max_i64(now_us, share->account->paused_until_us) / 1000 + READER_IDLE_MS;
    return status;
}

static enum pst_status take_notes_if_allowed(struct share_partition *share, const struct batch_reader *like)
{
    if (share->note_reader == NULL) {
        share->note_reader = malloc(sizeof *share->note_reader);
        if (share->note_reader == NULL)
            return PST_NOMEM;
        *share->note_reader = BATCH_READER(.reads_headers = true, .shows_expired = true);
        share->note_reader->value_max = STREAM_SMALL_VALUE_BYTES;
    }
    if (share->account->paused_until_us / 1000 > shares_time_ms(shares_of(share)) ||
        batch_reader_must_wait(share->note_reader, share->account))
        return PST_BUSY;
    return work_step_is_over(like->step) ? PST_TIMEOUT : take_notes_in_step(share, like);
}

enum pst_status share_take_notes(struct share_partition *share, const struct batch_reader *like)
{
    struct record_notes *notes = &share->notes;
    enum pst_status status;

    record_notes_skip_done(notes, &share->flight);
    status = wants_notes(share, false) ? take_notes_if_allowed(share, like) : PST_OK;
    if (notes->bad_ttl_offset != 0)
        LOG_SHARE(LOGGER_WARN, "coordinator.share.ttl", share, "offset=%" PRId64 " reason=\"%s\"",
                  notes->bad_ttl_offset - 1,
                  "the header " TTL_HEADER " must be a number of milliseconds; this record does not expire");
    if (notes->undecided_offset != 0)
        LOG_SHARE(LOGGER_WARN, "coordinator.share.undecided", share,
                  "offset=%" PRId64 " reason=\"%s\" effect=\"%s\"", notes->undecided_offset - 1,
                  SELECTOR_UNDECIDED_TEXT, "the record is delivered");
    notes->bad_ttl_offset = notes->undecided_offset = 0;
    if (status == PST_BUSY)
        share->notes_retry_ms = max_i64(shares_time_ms(shares_of(share)) + READER_BUSY_MS,
                                        share->account->paused_until_us / 1000);
    return status == PST_BUSY || status == PST_EOF ? PST_OK : status;
}
