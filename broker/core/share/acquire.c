#include "broker/core/share/acquire.h"

#include "broker/core/log/damage.h"
#include "broker/core/partition/chunk_wait.h"
#include "broker/core/partition/partition_verify.h"
#include "broker/core/share/batch_cache.h"
#include "broker/core/share/losses.h"
#include "broker/core/share/note_taking.h"
#include "broker/core/share/suspects.h"
#include "common/minmax.h"
#include "common/os/thread.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>

#define SLICE_BYTES_MIN    (64u << 10)
#define SLICE_BYTES_MAX    (8u << 20)
#define UNWANTED_BYTES_MAX (64 << 10) /* of other batches between two acquired ones in a response */
#define COPIED_BYTES_MAX   (1 << 20)  /* in one response */
#define SMALL_BATCH_BYTES  16384      /* Java's default batch.size; such a batch is always sent whole */
#define HEADERS_MAX        32768      /* of batches, in one acquisition */
#define MEMORY_RETRY_MS    1000       /* nothing reports that other share partitions have given memory back */
#define NO_OFFSET          (-1)

/* A worker verifies this much at once. Later the kernel may have read the records from the disk again. */
#define VERIFIED_BYTES     (1u << 20)
#define VERIFIED_MS        5000

struct acquiring {
    struct share_partition *share;
    const struct acquisition_limits *limits;
    struct acquired *acquired;
    struct partition *source;
    struct batch_reader *scan; /* reads headers */
    struct buf *copies;
    struct work_step *step; /* the user's, in this turn */
    bool uses_notes;
    bool takes_records; /* false: it only gives up those that have expired */
    int64_t now_ms;
    int64_t wall_ms;
    int64_t offset; /* where the scan is */
    int32_t header_count;
    int64_t hard_max;  /* records, even in the middle of a batch */
    bool is_isolating; /* the response has records that have failed often */
    bool is_done;
    bool is_interrupted; /* by the end of the step, so the next turn continues */
    int32_t range_capacity;
};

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
    const struct span *span = in_flight_next(flight, offset, SPAN_READY);

    if (acquiring->uses_notes)
        last = min_i64(last, share->notes.end - 1);
    if (span != NULL && max_i64(span->first, offset) <= last)
        return (struct wanted_run){
            .first = max_i64(span->first, offset), .last = min_i64(span->last, last), .span = span};
    if (acquiring->uses_notes || offset > flight->end || flight->end > last || in_flight_room(flight) <= 0)
        return (struct wanted_run){.first = NO_OFFSET};
    return (struct wanted_run){.first = flight->end, .last = last, .span = NULL};
}

/* Records that have failed in half of their deliveries go out in ever smaller numbers, and alone at last, so
 * that one bad record does not take others with it. A queue has suspects.h for that, and only keeps a last
 * delivery out of a response that its worker may fail as a whole. Returns false if the run must wait for
 * another response. */
static bool isolate_failing_records(struct acquiring *acquiring, const struct span *span)
{
    int32_t limit = acquiring->share->flight.rules->delivery_count_limit;
    int32_t failing_from = limit < 4 ? 2 : (limit + 1) / 2;
    int32_t deliveries = span == NULL ? 0 : span->delivery_count;
    bool is_last_delivery = limit > 2 && deliveries >= limit - 1;
    bool is_first_failing =
        deliveries >= failing_from && !acquiring->is_isolating && !acquiring->share->group->is_queue;
    int64_t together = 1;

    if (deliveries == 0) /* new records do not join failing ones */
        return !acquiring->is_isolating;
    if (!is_last_delivery && !is_first_failing)
        return true;
    if (acquiring->acquired->record_count > 0 || (is_last_delivery && !acquiring->limits->is_first))
        return false;
    acquiring->acquired->is_last_delivery = is_last_delivery;
    if (!is_last_delivery) /* each further failure halves the number */
        together = max_i64(span->origin_size >> (deliveries - failing_from + 1), 1);
    acquiring->is_isolating = true;
    acquiring->hard_max = min_i64(acquiring->hard_max, together);
    return true;
}

/* Returns how many offsets of the run the response may take. */
static int64_t count_allowed(struct acquiring *acquiring, const struct wanted_run *run)
{
    const struct in_flight *flight = &acquiring->share->flight;
    int64_t allowed;

    if (!isolate_failing_records(acquiring, run->span))
        return 0;
    allowed = min_i64(run->last - run->first + 1, acquiring->hard_max - acquiring->acquired->record_count);
    if (run->span != NULL) /* the records are in flight already, and need no room */
        return min_i64(allowed, flight->rules->max_record_locks + BATCH_OVERSHOOT_MAX);
    if (acquiring->limits->overshoot_max == 0)
        return min_i64(allowed, in_flight_room(flight));
    return min_i64(allowed, in_flight_room_in_batch(flight));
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

/* Acquires what it may of the scanned batch, and adds those records to `part` unless that is NULL. Returns
 * false if there are none. */
static bool acquire_runs_of_batch(struct acquiring *acquiring, struct batch_part *part)
{
    struct acquired *acquired = acquiring->acquired;
    int64_t last = acquiring->scan->batch.last_offset;
    int64_t before = acquired->record_count;

    for (int64_t at = acquiring->offset; !acquiring->is_done && at <= last;) {
        struct wanted_run run = next_wanted_run(acquiring, at, last);
        int64_t count;

        if (run.first == NO_OFFSET)
            break;
        count = reserve_acquired_range(acquiring) ? count_allowed(acquiring, &run) : 0;
        if (count > 0)
            acquire_range(acquiring, run.first, run.first + count - 1);
        if (count > 0 && part != NULL)
            batch_part_add(part, run.first, run.first + count - 1);
        at = run.last + 1;
        acquiring->is_done = run.first + count < at || acquiring->share->flight.is_broken;
    }
    acquiring->is_done |=
        acquired->record_count >= min_i64(acquiring->limits->records_max, acquiring->hard_max);
    return acquired->record_count > before;
}

/* What the response could take of the scanned batch at most. */
struct wanted_part {
    int64_t count;
    int64_t bytes; /* known only for a cached batch */
    bool has_retry;
    bool leaves_some; /* the member's limit ends it */
};

static struct wanted_part measure_wanted_part(struct acquiring *acquiring, const struct cached_batch *cached)
{
    int64_t last = acquiring->scan->batch.last_offset;
    int64_t count_max = acquiring->hard_max - acquiring->acquired->record_count;
    struct wanted_part part = {.bytes = RECORD_BATCH_HEADER_BYTES};

    for (int64_t at = acquiring->offset; at <= last && !part.leaves_some;) {
        struct wanted_run run = next_wanted_run(acquiring, at, last);
        int64_t count = min_i64(run.last - run.first + 1, count_max - part.count);

        if (run.first == NO_OFFSET)
            break;
        if (cached != NULL)
            part.bytes += (int64_t)cached_batch_bytes(cached, run.first, run.first + count - 1);
        part.count += count;
        part.has_retry |= run.span != NULL && run.span->delivery_count > 0;
        part.leaves_some = run.first + count <= run.last;
        at = run.last + 1;
    }
    return part;
}

/* ---- the batches of a response ----
 * A partition's records are usually one slice of its log, which the loop sends with sendfile. But retries,
 * and the next records of several keys, can be far apart, and can be a small part of their batches. Those are
 * copied. */

/* Ends the acquisition if the partition's records may not grow to this length. */
static void check_response_length(struct acquiring *acquiring, int64_t length)
{
    if (acquiring->acquired->record_count > 0 || !acquiring->limits->is_first)
        acquiring->is_done |= length > acquiring->limits->bytes_max;
}

static bool has_room_for_batch_copy(const struct acquiring *acquiring, int64_t bytes)
{
    return acquiring->limits->copied_bytes + (int64_t)acquiring->copies->length + bytes <= COPIED_BYTES_MAX;
}

static const struct cached_batch *get_cached_batch(struct acquiring *acquiring, bool is_worth_reading)
{
    bool may_read = is_worth_reading && !work_step_is_over(acquiring->step) &&
                    acquiring->share->account->paused_until_us / 1000 <= acquiring->now_ms;

    return batch_cache_get(acquiring->share, acquiring->scan, may_read);
}

/* Acquires the wanted records, and copies them into a smaller batch. Returns false and acquires nothing if
 * the cache cannot supply the batch, or if the copy would be no smaller or exceed COPIED_BYTES_MAX. */
static bool copy_part_of_batch(struct acquiring *acquiring, bool is_sent_again)
{
    struct buf *copies = acquiring->copies;
    const struct cached_batch *cached = get_cached_batch(acquiring, is_sent_again);
    int64_t bytes = cached == NULL ? INT64_MAX : measure_wanted_part(acquiring, cached).bytes;
    struct batch_part part;

    if (bytes >= acquiring->scan->batch.size_bytes || !has_room_for_batch_copy(acquiring, bytes))
        return false;
    check_response_length(acquiring, (int64_t)copies->length + bytes);
    part = batch_part_begin(cached, copies);
    if (acquire_runs_of_batch(acquiring, &part))
        batch_part_end(&part);
    else
        copies->length = part.position;
    return true;
}

/* Returns false and acquires nothing if the batch cannot be read, or would exceed COPIED_BYTES_MAX. */
static bool copy_whole_batch(struct acquiring *acquiring)
{
    uint32_t size = acquiring->scan->batch.size_bytes;
    const uint8_t *bytes;

    if (!has_room_for_batch_copy(acquiring, size) || batch_reader_bytes(acquiring->scan, &bytes) != PST_OK)
        return false;
    work_step_add(acquiring->step, size);
    check_response_length(acquiring, (int64_t)acquiring->copies->length + size);
    if (acquire_runs_of_batch(acquiring, NULL))
        buf_append(acquiring->copies, bytes, size);
    return true;
}

/* Returns false if the batch should begin a slice instead. */
static bool acquire_by_copying(struct acquiring *acquiring, const struct wanted_part *wanted)
{
    const struct record_batch_info *batch = &acquiring->scan->batch;
    bool is_scattered = wanted->has_retry || in_flight_behind_keys(&acquiring->share->flight) > 0;
    bool is_small = batch->size_bytes <= SMALL_BATCH_BYTES;

    if (!is_small && wanted->count * 4 <= batch->record_count &&
        copy_part_of_batch(acquiring, is_scattered || wanted->leaves_some))
        return true;
    if (acquiring->acquired->record_count == 0)
        return is_scattered && is_small && copy_whole_batch(acquiring);
    if (!copy_whole_batch(acquiring))
        acquiring->is_done = true;
    return true;
}

/* Moves the copies into the request's arena. Without the memory for that, the state is loaded again. */
static void hand_over_copies(struct acquiring *acquiring)
{
    struct buf *copies = acquiring->copies;
    void *bytes;

    if (copies->length == 0 && copies->status == PST_OK)
        return;
    bytes = copies->status == PST_OK ? arena_alloc(acquiring->limits->arena, copies->length) : NULL;
    if (bytes != NULL) {
        acquiring->acquired->copies = str_of_bytes(memcpy(bytes, copies->at, copies->length), copies->length);
    } else {
        segment_unref(acquiring->acquired->slice.segment);
        *acquiring->acquired = (struct acquired){0};
        acquiring->share->flight.is_broken = true;
    }
    buf_reset(copies);
}

static void acquire_into_slice(struct acquiring *acquiring)
{
    const struct batch_reader *scan = acquiring->scan;
    struct log_slice *slice = &acquiring->acquired->slice;
    int64_t from = slice->length_bytes == 0 ? scan->position : slice->position_bytes;
    int64_t length = scan->position + scan->batch.size_bytes - from;

    check_response_length(acquiring, length);
    if (!acquire_runs_of_batch(acquiring, NULL))
        return;
    if (slice->length_bytes == 0) {
        *slice = scan->read.fetch.slice;
        slice->position_bytes = from;
        segment_ref(slice->segment);
    }
    slice->length_bytes = (uint32_t)length;
}

/* Returns PST_AGAIN if a worker has to verify the scanned batch before it is sent. */
static enum pst_status check_verified(struct acquiring *acquiring)
{
    struct verified_range *verified = &acquiring->share->verified;
    struct log_fetch *fetch = &acquiring->scan->read.fetch;
    int64_t batch_end = acquiring->scan->position + acquiring->scan->batch.size_bytes;

    log_fetch_check_up_to(fetch, batch_end);
    if (batch_end <= fetch->slice.position_bytes + fetch->intact_bytes)
        return PST_OK;
    if (acquiring->offset < verified->from || acquiring->offset >= verified->end ||
        acquiring->now_ms > verified->until_ms)
        return PST_AGAIN;
    if (!verified->awaits_repair)
        return PST_OK;
    verified->end = 0; /* the next fetch looks again */
    return PST_CORRUPT;
}

/* Makes a part of a compacted batch begin with a record. A response without any costs a client a
 * whole poll. */
static void skip_compacted_offsets(struct acquiring *acquiring)
{
    const struct cached_batch *cached = get_cached_batch(acquiring, true);
    int64_t last = acquiring->scan->batch.last_offset;

    for (int64_t at = acquiring->offset; cached != NULL && at <= last;) {
        struct wanted_run run = next_wanted_run(acquiring, at, last);

        if (run.first == NO_OFFSET)
            return;
        at = min_i64(cached_batch_next_offset(cached, run.first), run.last + 1);
        in_flight_skip(&acquiring->share->flight, run.first, at - 1);
        if (at <= run.last)
            return;
    }
}

static enum pst_status acquire_from_batch(struct acquiring *acquiring)
{
    const struct record_batch_info *batch = &acquiring->scan->batch;
    struct wanted_part wanted = measure_wanted_part(acquiring, NULL);
    bool is_compacted = batch->record_count <= batch->last_offset_delta;
    bool is_part = wanted.count <= batch->last_offset_delta;
    enum pst_status status;

    if (is_compacted && is_part && acquiring->acquired->record_count == 0) {
        skip_compacted_offsets(acquiring);
        wanted = measure_wanted_part(acquiring, NULL);
    }
    if (wanted.leaves_some) { /* so nothing is gained by exceeding the limit */
        acquiring->hard_max = min_i64(acquiring->hard_max, acquiring->limits->records_max);
        wanted.count = acquiring->hard_max - acquiring->acquired->record_count;
    }
    if (acquiring->acquired->slice.length_bytes == 0 && acquire_by_copying(acquiring, &wanted))
        return PST_OK;
    status = check_verified(acquiring);
    if (status == PST_OK)
        acquire_into_slice(acquiring);
    return status;
}

/* ---- scanning the log ---- */

/* Compaction has removed the offsets before the scanned batch. */
static void skip_offsets_before_batch(struct acquiring *acquiring)
{
    int64_t base_offset = acquiring->scan->batch.base_offset;

    if (base_offset <= acquiring->offset)
        return;
    in_flight_skip(&acquiring->share->flight, acquiring->offset, base_offset - 1);
    acquiring->offset = base_offset;
}

/* Returns true if a new slice from `wanted` on is better than going on with this one. */
static bool is_wanted_far_away(const struct acquiring *acquiring, int64_t wanted)
{
    const struct batch_reader *scan = acquiring->scan;
    const struct log_slice *taken = &acquiring->acquired->slice;
    int64_t taken_end = taken->position_bytes + taken->length_bytes;

    if (taken->length_bytes == 0)
        return wanted > scan->batch.last_offset + 1;
    return scan->position + scan->batch.size_bytes - taken_end > UNWANTED_BYTES_MAX;
}

/* Walks over one slice from `wanted`, the first offset that may be acquired. Returns the next such offset. */
static int64_t acquire_from_slice(struct acquiring *acquiring, int64_t wanted, enum pst_status *ret_status)
{
    struct in_flight *flight = &acquiring->share->flight;
    struct batch_reader *scan = acquiring->scan;

    while ((*ret_status = batch_reader_next(scan)) == PST_OK) {
        int64_t last = scan->batch.last_offset;

        skip_offsets_before_batch(acquiring);
        if (scan->is_hidden)
            in_flight_skip(flight, acquiring->offset, last);
        else if (wanted <= last)
            *ret_status = acquire_from_batch(acquiring);
        if (*ret_status != PST_OK)
            break;
        scan->offset = acquiring->offset = last + 1;
        if (acquiring->is_done || flight->is_broken)
            return NO_OFFSET;
        if (wanted <= last)
            wanted = next_wanted_run(acquiring, last + 1, INT64_MAX).first;
        if (wanted == NO_OFFSET)
            return NO_OFFSET;
        /* The end of the step does not shorten a slice, which costs little. */
        if (++acquiring->header_count == HEADERS_MAX ||
            (acquiring->acquired->slice.length_bytes == 0 && work_step_is_over(acquiring->step))) {
            acquiring->is_interrupted = true;
            return NO_OFFSET;
        }
        if (is_wanted_far_away(acquiring, wanted))
            break;
    }
    return wanted;
}

static enum pst_status acquire_records(struct acquiring *acquiring)
{
    struct share_partition *share = acquiring->share;
    int64_t length_max = min_i64(acquiring->limits->bytes_max, SLICE_BYTES_MAX);
    int64_t wanted = next_wanted_run(acquiring, share->flight.start, INT64_MAX).first;
    enum pst_status status = PST_OK;

    /* A response has at most one slice for each partition. */
    while (acquiring->takes_records && status == PST_OK && wanted != NO_OFFSET && wanted < share->seen_end &&
           acquiring->acquired->slice.length_bytes == 0) {
        int64_t before = wanted;

        acquiring->scan->offset = acquiring->offset = wanted;
        status = batch_reader_open(acquiring->scan, (uint32_t)max_i64(length_max, SLICE_BYTES_MIN));
        if (status == PST_OK)
            wanted = acquire_from_slice(acquiring, wanted, &status);
        if (status == PST_IO && partition_read_lacks_chunk(&acquiring->scan->read))
            status = PST_BUSY; /* after an error, the client would fetch again at once */
        batch_reader_close(acquiring->scan);
        if (status == PST_EOF && acquiring->offset > before)
            status = PST_OK;
    }
    hand_over_copies(acquiring);
    return status == PST_EOF ? PST_OK : status;
}

/* ---- cold data ---- */

struct share_warming {
    struct batch_warming wait;
    struct mail mail;
    struct share_partition *share;
    struct work_account *account;   /* a reference; it pays for the search */
    struct verified_range verified; /* out */
};

static void search_unexpired_records(struct batch_warming *wait)
{
    int64_t began_us;

    if (!partition_warming_searches(wait->partition, VIEW_HIGH_WATERMARK))
        return;
    began_us = thread_cpu_us();
    partition_warm_expiry(wait->partition);
    wait->search_us += thread_cpu_us() - began_us;
}

/* A damaged batch that no replica can supply is delivered, so that the queue goes on when consumers have
 * rejected it. */
static void verify_share_records(struct batch_warming *wait)
{
    struct share_warming *warming = CONTAINER_OF(wait, struct share_warming, wait);
    struct partition *source = wait->partition;
    struct partition_read read = {.view = VIEW_WITH_EXPIRED,
                                  .fetch = {.offset = wait->offset, .length_max = VERIFIED_BYTES}};
    enum pst_status status = partition_verify(source, &read);

    warming->verified.from = wait->offset;
    warming->verified.end = read.fetch.verified_end;
    if (status == PST_CORRUPT) {
        warming->verified.end = wait->offset + 1;
        warming->verified.awaits_repair = partition_awaits_repair(source, wait->offset);
    }
    segment_unref(read.fetch.slice.segment);
    search_unexpired_records(wait);
    shares_post_result(shares_of(warming->share), &warming->mail);
}

static void share_partition_warmed(struct mail *mail)
{
    struct share_warming *warming = CONTAINER_OF(mail, struct share_warming, mail);
    const struct clock *clock = shares_of(warming->share)->settings.clock;

    if (warming->wait.search_us > 0)
        work_account_charge(warming->account, clock_monotonic_us(clock), warming->wait.search_us);
    work_account_unref(warming->account);
    warming->share->is_warming = false;
    warming->share->is_warmed = true;
    warming->share->verified = warming->verified;
    warming->share->verified.until_ms = shares_time_ms(shares_of(warming->share)) + VERIFIED_MS;
    share_partition_wake(warming->share);
    share_partition_unref(warming->share);
    free(warming);
}

static void start_share_warming(struct acquiring *acquiring)
{
    struct share_partition *share = acquiring->share;
    struct share_warming *warming = share->is_warming ? NULL : malloc(sizeof *warming);

    if (warming == NULL)
        return;
    *warming = (struct share_warming){
        .wait.done = verify_share_records, .mail.deliver = share_partition_warmed, .share = share};
    share->references++;
    share->is_warming = true;
    acquiring->scan->offset = acquiring->offset;
    warming->account = work_account_get(shares_of(share)->accounts, work_account_name(share->account));
    warming->wait.user = share->account;
    batch_reader_warm(acquiring->scan, shares_of(share)->settings.workers, &warming->wait);
}

/* Returns true if a worker would have to search, and the user is over the quota. */
static bool pause_share_search(const struct acquiring *acquiring)
{
    struct share_partition *share = acquiring->share;
    int64_t until_ms = share->account->paused_until_us / 1000;

    if (until_ms <= acquiring->now_ms || !partition_warming_searches(acquiring->source, VIEW_HIGH_WATERMARK))
        return false;
    share->is_search_paused = true;
    share->notes_retry_ms = until_ms;
    return true;
}

/* ---- acquisition ---- */

static enum kafka_error report_share_damage(struct acquiring *acquiring)
{
    LOG_SHARE(LOGGER_ERROR, "log.damaged", acquiring->share, "reading_offset=%" PRId64 LOG_DAMAGE_HELP,
              acquiring->offset);
    partition_report_damage(acquiring->source, acquiring->offset, true);
    return partition_awaits_repair(acquiring->source, acquiring->offset) ? KAFKA_KAFKA_STORAGE_ERROR
                                                                         : KAFKA_CORRUPT_MESSAGE;
}

static enum kafka_error error_of_acquisition(struct acquiring *acquiring, enum pst_status status)
{
    switch (status) {
    case PST_AGAIN:
        if (!pause_share_search(acquiring))
            start_share_warming(acquiring);
        return KAFKA_NONE;
    case PST_BUSY:
        acquiring->share->notes_retry_ms = acquiring->now_ms + REMOTE_RETRY_MS;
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
    if (share->rules_version != share->group->rules_version) {
        share->rules_version = share->group->rules_version;
        record_notes_clear(notes, &share->flight);
        share_partition_drop_reader(share);
    }
    share_partition_limit(share);
    losses_give_up_removed(share, offsets->start);
    notes->end = max_i64(notes->end, offsets->start);
}

/* Records that have waited are in flight without a lock, and many can become ready at once. */
static int64_t count_acquirable(const struct share_partition *share, const struct acquisition_limits *limits)
{
    const struct in_flight *flight = &share->flight;
    int64_t count = limits->records_max + limits->overshoot_max;

    if (flight->ready == 0 || (flight->rules->backoff_count == 0 && !share->group->records.is_ordered))
        return count;
    return clamp_i64(flight->rules->max_record_locks - flight->by_state[RECORD_ACQUIRED], 0, count);
}

static enum pst_status acquire_by_rules(struct acquiring *acquiring)
{
    struct share_partition *share = acquiring->share;
    enum pst_status noted = share_take_notes(share, acquiring->scan);
    enum pst_status status;

    acquiring->is_interrupted = noted == PST_TIMEOUT;
    share->may_have_records = losses_give_up_expired(share, acquiring->wall_ms);
    status = share->flight.is_broken ? PST_NOMEM : acquire_records(acquiring);
    if (status != PST_OK)
        return status;
    acquiring->offset = share->notes.end;
    return noted == PST_TIMEOUT ? PST_OK : noted;
}

/* Gives the share partition to the user's account, and returns the user's step in this turn. Returns NULL if
 * out of memory. */
static struct work_step *enter_user_step(struct share_partition *share,
                                         const struct acquisition_limits *limits)
{
    struct shares *shares = shares_of(share);
    struct work_account *account;

    if (str_is_null(limits->user)
            ? share->account == NULL && !share_partition_set_user(share, STR_LITERAL(""), NULL)
            : !share_partition_set_user(share, limits->user, limits->quota))
        return NULL;
    account = share->account;
    if (account->turn != shares->turn)
        account->step = work_step_begin(shares->settings.clock);
    account->turn = shares->turn;
    return &account->step;
}

static enum pst_status acquire_from_source(struct acquiring *acquiring)
{
    struct share_partition *share = acquiring->share;
    struct log_offsets offsets;
    enum pst_status status;

    if (!partition_offsets(acquiring->source, &offsets))
        return PST_OFFLINE;
    prepare_acquisition(share, &offsets);
    acquiring->step = enter_user_step(share, acquiring->limits);
    if (acquiring->step == NULL || share->flight.is_broken)
        return PST_NOMEM;
    acquiring->scan->partition = acquiring->source;
    acquiring->scan->view = share_partition_view(share);
    acquiring->scan->step = acquiring->step;
    status = losses_find_expired(share, acquiring->scan);
    acquiring->offset = acquiring->scan->offset;
    if (status != PST_OK)
        return status;
    losses_skip_expired(share);
    /* Expired batches enter through the notes, so that only the group's own records get dead letters. */
    acquiring->uses_notes = served_group_opens_records(share->group) ||
                            (share->expired_end > 0 && share->group->delivery.has_dead_letters);
    return acquiring->uses_notes ? acquire_by_rules(acquiring) : acquire_records(acquiring);
}

enum kafka_error share_acquire(struct share_partition *share, const struct acquisition_limits *limits,
                               struct acquired *ret)
{
    struct shares *shares = shares_of(share);
    struct acquiring acquiring = {.share = share,
                                  .limits = limits,
                                  .acquired = ret,
                                  .source = share_partition_source(share),
                                  .scan = &shares->reader,
                                  .copies = &shares->copies,
                                  .takes_records = limits->records_max > 0 && !share->group->is_paused,
                                  .now_ms = shares_time_ms(shares),
                                  .wall_ms = clock_wall_ms(shares->settings.clock)};
    int64_t start = share->flight.start;
    bool is_response_full;
    enum kafka_error error;

    if (acquiring.takes_records)
        suspects_admit(share, acquiring.now_ms);
    acquiring.hard_max = count_acquirable(share, limits);
    acquiring.scan->is_warmed = share->is_warmed; /* so that it makes progress */
    share->may_have_records = share->is_warmed = false;
    if (acquiring.source == NULL) {
        share_partition_discard(share, KAFKA_NOT_LEADER_OR_FOLLOWER);
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    error = error_of_acquisition(&acquiring, acquire_from_source(&acquiring));
    partition_unref(acquiring.source);
    in_flight_settle(&share->flight);
    share_partition_charge(share);
    if (in_flight_lacks_memory(&share->flight) && share->notes_retry_ms == 0)
        share->notes_retry_ms = acquiring.now_ms + MEMORY_RETRY_MS;
    is_response_full = acquiring.is_done && !limits->is_first;
    if (ret->record_count > 0 || acquiring.is_interrupted || share->flight.start != start || is_response_full)
        share->may_have_records = true;
    share->has_more_work = share->may_have_records;
    share_partition_touch(share);
    return ret->record_count > 0 ? KAFKA_NONE : error;
}

void share_give_up_overdue(struct share_partition *share)
{
    const struct acquisition_limits no_records = {.user = str_null()};
    struct acquired nothing = {0};

    if (share_acquire(share, &no_records, &nothing) != KAFKA_NONE)
        share->overdue_end = 0; /* the keeper's next round tries again */
    if (share->has_more_work && share->notes_retry_ms == 0)
        share->notes_retry_ms = shares_time_ms(shares_of(share)) + 1;
    share->may_have_records = true;
}

void share_pass_over(struct share_partition *share)
{
    struct partition *source = share_partition_source(share);
    struct log_offsets offsets;

    if (source != NULL && partition_offsets(source, &offsets))
        note_seen_end(share, &offsets);
    partition_unref(source);
}

int64_t share_readable_bytes(struct share_partition *share)
{
    const struct span *span = in_flight_next(&share->flight, share->flight.start, SPAN_READY);
    struct partition_read read = {.view = share_partition_view(share), .fetch.offset = share->flight.end};
    struct partition *source = share_partition_source(share);
    enum pst_status status = source == NULL ? PST_NOT_FOUND : partition_read(source, &read);

    partition_unref(source);
    if (status != PST_OK || span != NULL)
        return INT64_MAX;
    share->seen_end = read.fetch.end_offset;
    return in_flight_room(&share->flight) > 0 ? read.fetch.readable_bytes : 0;
}
