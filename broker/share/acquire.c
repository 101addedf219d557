#include "broker/share/acquire.h"

#include "broker/log/damage.h"
#include "broker/options/options.h"
#include "broker/partition/partition_verify.h"
#include "broker/share/batch_scan.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>

#define SLICE_BYTES_MIN    (64u << 10)
#define SLICE_BYTES_MAX    (8u << 20)
#define UNWANTED_BYTES_MAX (64 << 10) /* of other batches between two acquired ones in a response */
/* The work of one acquisition before other mail is served. A header counts as much as this many bytes. */
#define WORK_BYTES_MAX     (4 << 20)
#define HEADER_WORK_BYTES  256
#define BUFFER_BYTES_KEPT  (1u << 20)
#define NO_OFFSET          (-1)

/* A worker verifies this much at once. Later the kernel may have read the records from the disk again. */
#define VERIFIED_BYTES     (1u << 20)
#define VERIFIED_MS        5000

struct acquiring {
    struct share_partition *share;
    const struct acquisition_limits *limits;
    struct acquired *acquired;
    struct batch_scan scan;
    bool uses_notes;
    int64_t now_ms;
    int64_t wall_ms;
    int64_t offset;     /* where the scan is */
    int64_t work_bytes; /* see WORK_BYTES_MAX */
    int64_t hard_max;   /* records, even in the middle of a batch */
    bool is_isolating;  /* the response has records that have failed often */
    bool is_done;
    int32_t range_capacity;
};

static int64_t lower_of(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* Applies the topic's penstock.ttl.ms. */
static bool is_batch_too_old(const struct acquiring *acquiring)
{
    int64_t timestamp_ms = acquiring->scan.batch.max_timestamp_ms;
    int64_t ttl_ms = acquiring->share->topic_ttl_ms;

    return ttl_ms > 0 && timestamp_ms >= 0 && timestamp_ms < acquiring->wall_ms - ttl_ms &&
           !OPTION_NOW(shares_of(acquiring->share)->settings.options, log_cleanup_paused);
}

/* ---- taking notes ---- */

static bool wants_notes(const struct acquiring *acquiring)
{
    const struct share_partition *share = acquiring->share;

    return (share->notes.end < share->flight.end || in_flight_room(&share->flight) > 0) &&
           share->notes.end < share->seen_end && acquiring->work_bytes < WORK_BYTES_MAX;
}

static enum pst_status note_scanned_batch(struct acquiring *acquiring)
{
    struct share_partition *share = acquiring->share;
    const struct record_batch_info *batch = &acquiring->scan.batch;
    struct record_walker *records;
    enum pst_status status;

    acquiring->work_bytes += HEADER_WORK_BYTES;
    if (acquiring->scan.is_hidden || is_batch_too_old(acquiring)) {
        record_notes_pass(&share->notes, &share->flight, batch->last_offset);
        return PST_OK;
    }
    acquiring->work_bytes += batch->size_bytes;
    status = batch_scan_records(&acquiring->scan, &records);
    if (status != PST_OK)
        return status;
    status =
        record_notes_add(&share->notes, &share->flight, &share->group->records, records, batch->last_offset);
    record_walker_close(records);
    return status;
}

static enum pst_status take_record_notes(struct acquiring *acquiring)
{
    struct share_partition *share = acquiring->share;
    struct record_notes *notes = &share->notes;
    enum pst_status status = PST_OK;

    while (status == PST_OK && wants_notes(acquiring)) {
        int64_t before = acquiring->offset = notes->end;

        status = batch_scan_open(&acquiring->scan, notes->end, WORK_BYTES_MAX);
        while (status == PST_OK && wants_notes(acquiring) &&
               (status = batch_scan_next(&acquiring->scan)) == PST_OK) {
            status = note_scanned_batch(acquiring);
            acquiring->offset = notes->end;
        }
        batch_scan_close(&acquiring->scan);
        if (status == PST_EOF && notes->end > before)
            status = PST_OK;
    }
    if (notes->bad_ttl_offset != 0)
        LOG_SHARE(LOGGER_WARN, "coordinator.share.ttl", share, "offset=%" PRId64 " reason=\"%s\"",
                  notes->bad_ttl_offset - 1,
                  "the header " TTL_HEADER " must be a number of milliseconds; this record does not expire");
    notes->bad_ttl_offset = 0;
    return status == PST_EOF ? PST_OK : status;
}

/* ---- choosing offsets ---- */

/* A run of offsets that may be acquired. */
struct wanted_run {
    int64_t first; /* NO_OFFSET: there is none */
    int64_t last;
    const struct span *span; /* NULL: the offsets are new */
};

/* Finds the first run from `offset` on that begins at or below `last`. */
static struct wanted_run next_wanted_run(struct acquiring *acquiring, int64_t offset, int64_t last)
{
    struct share_partition *share = acquiring->share;
    struct in_flight *flight = &share->flight;
    const struct span *span;

    for (int64_t at = offset; (span = in_flight_next_available(flight, at)) != NULL && span->first <= last;
         at = span->last + 1) {
        struct wanted_run run = {span->first > at ? span->first : at, lower_of(span->last, last), span};

        if (!acquiring->uses_notes || record_notes_first_run(&share->notes, &run.first, &run.last))
            return run;
    }
    if (acquiring->uses_notes || offset > flight->end || flight->end > last || in_flight_room(flight) <= 0)
        return (struct wanted_run){.first = NO_OFFSET};
    return (struct wanted_run){flight->end, last, NULL};
}

/* Returns how many offsets of the run the response may take. Records that have failed in half of their
 * deliveries go out in ever smaller numbers, and alone at last, so that one bad record does not take others
 * with it. */
static int64_t count_allowed(struct acquiring *acquiring, const struct wanted_run *run)
{
    const struct in_flight *flight = &acquiring->share->flight;
    int32_t limit = flight->rules->delivery_count_limit;
    int32_t suspect_from = limit < 4 ? 2 : (limit + 1) / 2;
    int32_t count = run->span == NULL ? 0 : run->span->delivery_count;
    bool is_last_delivery = limit > 2 && count >= limit - 1;
    int64_t allowed;

    if (acquiring->is_isolating && count == 0)
        return 0;
    if (is_last_delivery || (count >= suspect_from && !acquiring->is_isolating)) {
        int64_t share = count >= limit - 1 ? 1 : run->span->origin_size >> (count - suspect_from + 1);

        if (acquiring->acquired->record_count > 0)
            return 0;
        acquiring->is_isolating = true;
        acquiring->hard_max = lower_of(acquiring->hard_max, share > 1 ? share : 1);
    }
    allowed = lower_of(run->last - run->first + 1, acquiring->hard_max - acquiring->acquired->record_count);
    if (run->span != NULL)
        return lower_of(allowed, flight->rules->max_record_locks + BATCH_OVERSHOOT_MAX);
    return lower_of(allowed,
                    in_flight_room(flight) + (acquiring->limits->is_strict ? 0 : BATCH_OVERSHOOT_MAX));
}

static bool reserve_acquired_range(struct acquiring *acquiring)
{
    struct acquired *acquired = acquiring->acquired;
    struct share_fetch_response_acquired_records *ranges;

    if (acquired->range_count < acquiring->range_capacity)
        return true;
    ranges = arena_array(acquiring->limits->arena, (size_t)acquired->range_count * 2 + 4, sizeof *ranges);
    if (ranges == NULL)
        return false;
    if (acquired->range_count > 0)
        memcpy(ranges, acquired->ranges, (size_t)acquired->range_count * sizeof *ranges);
    acquired->ranges = ranges;
    acquiring->range_capacity = acquired->range_count * 2 + 4;
    return true;
}

static void acquire_range(struct acquiring *acquiring, int64_t first, int64_t last)
{
    struct acquired *acquired = acquiring->acquired;
    struct share_fetch_response_acquired_records *next = &acquired->ranges[acquired->range_count];
    int16_t count = in_flight_acquire(&acquiring->share->flight, first, last, acquiring->limits->owner,
                                      acquiring->now_ms);

    acquired->record_count += last - first + 1;
    if (acquired->range_count > 0 && next[-1].last_offset + 1 == first && next[-1].delivery_count == count) {
        next[-1].last_offset = last;
        return;
    }
    *next = (struct share_fetch_response_acquired_records){
        .first_offset = first, .last_offset = last, .delivery_count = count};
    acquired->range_count++;
}

/* Acquires what it may of the scanned batch, and extends the slice over it. */
static void acquire_from_batch(struct acquiring *acquiring)
{
    const struct batch_scan *scan = &acquiring->scan;
    struct acquired *acquired = acquiring->acquired;
    int64_t before = acquired->record_count;
    int64_t from = before == 0 ? scan->position : acquired->slice.position_bytes;
    int64_t length = scan->position + scan->batch.size_bytes - from;

    acquiring->is_done =
        length > acquiring->limits->bytes_max && (before > 0 || !acquiring->limits->first_whole);
    for (int64_t at = acquiring->offset; !acquiring->is_done && at <= scan->batch.last_offset;) {
        struct wanted_run run = next_wanted_run(acquiring, at, scan->batch.last_offset);
        int64_t count;

        if (run.first == NO_OFFSET)
            break;
        count = reserve_acquired_range(acquiring) ? count_allowed(acquiring, &run) : 0;
        if (count > 0)
            acquire_range(acquiring, run.first, run.first + count - 1);
        at = run.last + 1;
        acquiring->is_done = run.first + count < at || acquiring->share->flight.is_broken;
    }
    if (acquired->record_count == before)
        return;
    if (before == 0) {
        acquired->slice = scan->read.fetch.slice;
        acquired->slice.position_bytes = from;
        segment_ref(acquired->slice.segment);
    }
    acquired->slice.length_bytes = (uint32_t)length;
    acquiring->is_done |=
        acquired->record_count >= lower_of(acquiring->limits->records_max, acquiring->hard_max);
}

/* Returns PST_AGAIN if a worker has to verify the scanned batch before it is sent. */
static enum pst_status check_verified(struct acquiring *acquiring)
{
    struct verified_range *verified = &acquiring->share->verified;

    if (acquiring->scan.read.fetch.is_recent)
        return PST_OK;
    if (acquiring->offset < verified->from || acquiring->offset >= verified->end ||
        acquiring->now_ms > verified->until_ms)
        return PST_AGAIN;
    if (!verified->awaits_repair)
        return PST_OK;
    verified->end = 0; /* the next fetch looks again */
    return PST_CORRUPT;
}

/* Walks over one slice from `wanted`, the first offset that may be acquired. Returns the next such offset. */
static int64_t acquire_from_slice(struct acquiring *acquiring, int64_t wanted, enum pst_status *ret_status)
{
    struct in_flight *flight = &acquiring->share->flight;
    struct batch_scan *scan = &acquiring->scan;
    const struct log_slice *taken = &acquiring->acquired->slice;

    while ((*ret_status = batch_scan_next(scan)) == PST_OK) {
        int64_t last = scan->batch.last_offset;

        acquiring->work_bytes += HEADER_WORK_BYTES;
        if (scan->batch.base_offset > acquiring->offset) { /* compaction has removed the offsets before it */
            in_flight_skip(flight, acquiring->offset, scan->batch.base_offset - 1);
            acquiring->offset = scan->batch.base_offset;
        }
        if (scan->is_hidden)
            in_flight_skip(flight, acquiring->offset, last);
        else if (is_batch_too_old(acquiring))
            flight->counts->expired += (uint64_t)in_flight_skip(flight, acquiring->offset, last);
        else if (wanted <= last && (*ret_status = check_verified(acquiring)) == PST_OK)
            acquire_from_batch(acquiring);
        if (*ret_status != PST_OK)
            break;
        acquiring->offset = last + 1;
        if (acquiring->is_done || flight->is_broken)
            return NO_OFFSET;
        if (wanted <= last)
            wanted = next_wanted_run(acquiring, last + 1, INT64_MAX).first;
        if (wanted == NO_OFFSET || acquiring->work_bytes >= 2 * WORK_BYTES_MAX)
            return NO_OFFSET;
        if (taken->length_bytes == 0
                ? wanted > last + 1
                : scan->position + scan->batch.size_bytes - taken->position_bytes - taken->length_bytes >
                      UNWANTED_BYTES_MAX)
            break;
    }
    return wanted;
}

static enum pst_status acquire_records(struct acquiring *acquiring)
{
    struct share_partition *share = acquiring->share;
    int64_t length_max = lower_of(acquiring->limits->bytes_max, SLICE_BYTES_MAX);
    int64_t wanted = next_wanted_run(acquiring, share->flight.start, INT64_MAX).first;
    enum pst_status status = PST_OK;

    /* A response has one slice for each partition. */
    while (status == PST_OK && wanted != NO_OFFSET && wanted < share->seen_end &&
           acquiring->acquired->record_count == 0) {
        int64_t before = acquiring->offset = wanted;

        status = batch_scan_open(&acquiring->scan, wanted,
                                 length_max > SLICE_BYTES_MIN ? (uint32_t)length_max : SLICE_BYTES_MIN);
        if (status == PST_OK)
            wanted = acquire_from_slice(acquiring, wanted, &status);
        batch_scan_close(&acquiring->scan);
        if (status == PST_EOF && acquiring->offset > before)
            status = PST_OK;
    }
    return status == PST_EOF ? PST_OK : status;
}

/* ---- cold data ---- */

struct share_warming {
    struct worker_job job;
    struct mail mail;
    struct share_partition *share;
    enum partition_view view;
    int64_t offset;
    struct verified_range verified; /* out */
};

/* A damaged batch that no replica can supply is delivered, so that the queue goes on when consumers have
 * rejected it. */
static void verify_share_records(struct partition *source, struct share_warming *warming)
{
    struct partition_read read = {.view = warming->view,
                                  .fetch = {.offset = warming->offset, .length_max = VERIFIED_BYTES}};
    enum pst_status status = partition_verify(source, &read);

    warming->verified.from = warming->offset;
    warming->verified.end = read.fetch.verified_end;
    if (status == PST_CORRUPT) {
        warming->verified.end = warming->offset + 1;
        warming->verified.awaits_repair = partition_awaits_repair(source, warming->offset);
    }
    segment_unref(read.fetch.slice.segment);
}

static void warm_share_partition(struct worker_job *job)
{
    struct share_warming *warming = CONTAINER_OF(job, struct share_warming, job);
    struct partition *source = share_partition_source(warming->share);

    if (source != NULL)
        verify_share_records(source, warming);
    partition_unref(source);
    shares_post_result(shares_of(warming->share), &warming->mail);
}

static void share_partition_warmed(struct mail *mail)
{
    struct share_warming *warming = CONTAINER_OF(mail, struct share_warming, mail);

    warming->share->is_warming = false;
    warming->share->is_warmed = true;
    warming->share->verified = warming->verified;
    warming->share->verified.until_ms = shares_time_ms(shares_of(warming->share)) + VERIFIED_MS;
    share_partition_wake(warming->share);
    share_partition_unref(warming->share);
    free(warming);
}

static void start_share_warming(struct share_partition *share, int64_t offset)
{
    struct share_warming *warming = share->is_warming ? NULL : malloc(sizeof *warming);

    if (warming == NULL)
        return;
    *warming = (struct share_warming){.job.run = warm_share_partition,
                                      .mail.deliver = share_partition_warmed,
                                      .share = share,
                                      .view = share_partition_view(share),
                                      .offset = offset};
    share->references++;
    share->is_warming = true;
    workers_submit(shares_of(share)->settings.workers, &warming->job);
}

/* ---- acquisition ---- */

static int16_t report_share_damage(struct acquiring *acquiring)
{
    struct partition *source = acquiring->scan.partition;
    unsigned pin;
    struct log *log = partition_pin_log(source, &pin);

    LOG_SHARE(LOGGER_ERROR, "log.damaged", acquiring->share, "reading_offset=%" PRId64, acquiring->offset);
    if (log != NULL) {
        log_report_damage(log, acquiring->offset, true);
        partition_unpin_log(source, pin);
    }
    return partition_awaits_repair(source, acquiring->offset) ? KAFKA_KAFKA_STORAGE_ERROR
                                                              : KAFKA_CORRUPT_MESSAGE;
}

static int16_t error_of_acquisition(struct acquiring *acquiring, enum pst_status status)
{
    switch (status) {
    case PST_AGAIN:
        start_share_warming(acquiring->share, acquiring->offset);
        return KAFKA_NONE;
    case PST_OK:
    case PST_NOMEM:
        return KAFKA_NONE;
    case PST_OUT_OF_RANGE: /* the log start offset has just moved */
        acquiring->share->may_have_records = true;
        return KAFKA_NONE;
    case PST_NOT_FOUND:
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    case PST_CORRUPT:
        return report_share_damage(acquiring);
    default:
        return KAFKA_KAFKA_STORAGE_ERROR;
    }
}

static void note_seen_end(struct share_partition *share, const struct log_offsets *offsets)
{
    share->seen_end = share->group->config.read_committed ? offsets->last_stable : offsets->high_watermark;
}

/* Catches up with the log's offsets and the group's rules. */
static void prepare_acquisition(struct share_partition *share, const struct log_offsets *offsets)
{
    struct record_notes *notes = &share->notes;

    note_seen_end(share, offsets);
    in_flight_skip(&share->flight, share->flight.start, offsets->start - 1);
    if (share->rules_version != share->group->rules_version) {
        share->rules_version = share->group->rules_version;
        notes->count = 0;
        notes->end = 0;
    }
    if (notes->end < share->flight.start)
        notes->end = share->flight.start;
    if (notes->end < offsets->start)
        notes->end = offsets->start;
}

static enum pst_status acquire_by_rules(struct acquiring *acquiring)
{
    struct share_partition *share = acquiring->share;
    enum pst_status noted = take_record_notes(acquiring);
    int64_t noted_offset = acquiring->offset;
    int64_t room = in_flight_room(&share->flight);
    enum pst_status status = record_notes_review(&share->notes, &share->flight, acquiring->wall_ms);

    share->may_have_records = room <= 0 && in_flight_room(&share->flight) > 0; /* records have expired */
    if (status == PST_OK)
        status = acquire_records(acquiring);
    if (status != PST_OK)
        return status;
    acquiring->offset = noted_offset;
    return noted;
}

int16_t share_acquire(struct share_partition *share, const struct acquisition_limits *limits,
                      struct acquired *ret)
{
    struct shares *shares = shares_of(share);
    struct acquiring acquiring = {.share = share,
                                  .limits = limits,
                                  .acquired = ret,
                                  .scan = {.partition = share_partition_source(share),
                                           .view = share_partition_view(share),
                                           .bytes = &shares->bytes,
                                           .may_block = share->is_warmed}, /* so that it makes progress */
                                  .uses_notes = served_group_opens_records(share->group),
                                  .now_ms = shares_time_ms(shares),
                                  .wall_ms = clock_wall_ms(shares->settings.clock),
                                  .hard_max = limits->is_strict ? limits->records_max : INT64_MAX};
    int64_t start = share->flight.start;
    struct log_offsets offsets;
    enum pst_status status = PST_OFFLINE;
    int16_t error;

    share->may_have_records = share->is_warmed = false;
    if (acquiring.scan.partition == NULL) {
        share_partition_discard(share, KAFKA_NOT_LEADER_OR_FOLLOWER);
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    if (share_source_offsets(acquiring.scan.partition, &offsets)) {
        prepare_acquisition(share, &offsets);
        status = share->flight.is_broken ? PST_NOMEM
                 : acquiring.uses_notes  ? acquire_by_rules(&acquiring)
                                         : acquire_records(&acquiring);
    }
    error = error_of_acquisition(&acquiring, status);
    partition_unref(acquiring.scan.partition);
    buf_reset_to(&shares->bytes, BUFFER_BYTES_KEPT);
    in_flight_settle(&share->flight);
    share->may_have_records |=
        ret->record_count > 0 || acquiring.work_bytes >= WORK_BYTES_MAX || share->flight.start != start;
    share->may_have_records |= acquiring.is_done && !limits->first_whole; /* the response was full */
    share->has_more_work = share->may_have_records;
    share_partition_touch(share);
    return ret->record_count > 0 ? KAFKA_NONE : error;
}

void share_pass_over(struct share_partition *share)
{
    struct partition *source = share_partition_source(share);
    struct log_offsets offsets;

    if (source != NULL && share_source_offsets(source, &offsets))
        note_seen_end(share, &offsets);
    partition_unref(source);
}

int64_t share_readable_bytes(struct share_partition *share)
{
    const struct span *span = in_flight_next_available(&share->flight, share->flight.start);
    struct partition_read read = {.view = share_partition_view(share), .fetch.offset = share->flight.end};
    struct partition *source = share_partition_source(share);
    enum pst_status status = source == NULL ? PST_NOT_FOUND : partition_read(source, &read);

    partition_unref(source);
    if (status != PST_OK || span != NULL)
        return INT64_MAX;
    share->seen_end = read.fetch.end_offset;
    return in_flight_room(&share->flight) > 0 ? read.fetch.readable_bytes : 0;
}
