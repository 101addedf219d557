#include "broker/core/partition/partition_reader.h"

#include "broker/core/partition/chunk_wait.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_verify.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/page_cache.h"

#include <stdlib.h>

#define WARMINGS_MAX 10

/* ---- reading ---- */

enum outcome {
    ENOUGH, /* the parts hold the records */
    TOO_LITTLE,
    COLD,
};

/* The result of one pass over the parts. */
struct read_totals {
    int64_t bytes;
    int64_t readable_bytes;
    bool failed; /* a partition cannot be read */
    bool cold;
    bool awaits_download;
    bool has_store_failed;
};

static void drop_part_records(struct reader_part *part)
{
    segment_unref(part->read.fetch.slice.segment);
    free(part->read.fetch.aborted);
    part->read.fetch = (struct log_fetch){.slice.fd = -1};
}

static void drop_read_records(struct partition_reader *reader)
{
    for (struct reader_part *part = reader->first; part != NULL; part = part->next)
        drop_part_records(part);
}

/* Shortens the part's slice to what may be sent. Returns PST_AGAIN if a worker has to verify it first. */
static enum pst_status keep_verified(struct reader_part *part)
{
    struct log_slice *slice = &part->read.fetch.slice;
    const struct log_slice *verified = &part->verified;
    bool is_verified =
        slice->segment == verified->segment && slice->position_bytes == verified->position_bytes;

    if (!log_fetch_needs_verifying(&part->read.fetch))
        return PST_OK;
    if (is_verified && verified->length_bytes > 0) {
        if (slice->length_bytes > verified->length_bytes)
            slice->length_bytes = verified->length_bytes;
        return PST_OK;
    }
    drop_part_records(part);
    return PST_AGAIN;
}

/* A read from a stalled disk would keep a worker until the disk responds. */
static bool needs_stalled_disk(const struct reader_part *part)
{
    const struct log_slice *slice = &part->read.fetch.slice;
    bool is_unverified = part->status == PST_OK && log_fetch_needs_verifying(&part->read.fetch);

    if ((part->status != PST_AGAIN && !is_unverified) || !partition_is_stalled(part->partition))
        return false;
    return !is_unverified || !page_cache_holds(slice->fd, slice->position_bytes, slice->length_bytes);
}

static uint32_t part_length_max(const struct reader_part *part, int64_t room)
{
    return (uint32_t)clamp_i64(min_i64(part->bytes_max, room), 0, UINT32_MAX);
}

/* Returns false if the partition cannot be read. A reader waits for a repair or the store as it waits for
 * records, so that its client does not retry in a tight loop. */
static bool check_and_read(struct reader_part *part, int64_t room, bool first_whole)
{
    uint32_t length_max = part_length_max(part, room);

    part->cold = false; /* warming ends if the log start offset has passed the part's offset */
    part->status = PST_OK;
    part->awaits_repair = false;
    if (part->partition == NULL || (part->reader->may_read != NULL && !part->reader->may_read(part)))
        return false;
    if (part->held)
        length_max = 0;
    part->read.view = part->reader->view;
    part->read.fetch = (struct log_fetch){
        .offset = part->offset, .length_max = length_max, .first_whole = first_whole && !part->held};
    part->status = partition_read(part->partition, &part->read);
    if (part->read.fetch.is_remote)
        return part->read.view != VIEW_END;
    if (needs_stalled_disk(part)) { /* the reader waits, as if there were no records yet */
        drop_part_records(part);
        part->status = PST_AGAIN;
        return true;
    }
    if (part->status == PST_OK)
        part->status = keep_verified(part);
    if (part->status == PST_AGAIN && part->is_damaged)
        part->status = PST_CORRUPT;
    part->awaits_repair =
        part->status == PST_CORRUPT && partition_awaits_repair(part->partition, part->offset);
    part->cold = part->status == PST_AGAIN && (length_max > 0 || part->read.fetch.first_whole);
    return part->status == PST_OK || part->status == PST_AGAIN || part->awaits_repair;
}

/* may_read checks the role without a lock.  If the leader epoch has changed by the end of the read, records
 * and high watermark may be another leader's, so both steps are done again. */
static bool read_reader_part(struct reader_part *part, int64_t room, bool first_whole)
{
    for (;;) {
        int32_t epoch = part->partition == NULL ? -1 : partition_leader_epoch(part->partition);
        bool is_readable = check_and_read(part, room, first_whole);

        if (part->partition == NULL || partition_leader_epoch(part->partition) == epoch)
            return is_readable;
        drop_part_records(part);
    }
}

/* All available bytes count toward bytes_min, up to the part's maximum, even if they do not fit in the
 * response. A reader that has not reached the last segment never waits. */
static int64_t count_readable(const struct reader_part *part)
{
    int64_t readable = part->read.fetch.readable_bytes;

    if (part->held)
        return 0;
    if (readable == INT64_MAX)
        return part->reader->bytes_min;
    if (readable > part->bytes_max)
        readable = part->bytes_max;
    return max_i64(readable, part->read.fetch.slice.length_bytes);
}

/* A reader that already has records warms once, so that busy partitions do not keep the others cold
 * forever. A reader without records tries several times, because other readers may evict its data. After
 * that, memory or file descriptors must be short, and it waits. */
static bool may_warm(const struct partition_reader *reader, const struct read_totals *totals)
{
    return totals->cold && reader->warmings < (totals->bytes > 0 ? 1 : WARMINGS_MAX);
}

static bool is_enough(const struct partition_reader *reader, const struct read_totals *totals)
{
    return reader->timed_out || totals->failed || totals->readable_bytes >= reader->bytes_min ||
           (totals->cold && totals->bytes > 0) || (reader->first == NULL && reader->changes == NULL);
}

/* Replaces is_enough while a part lacks its chunk. Such a part never delays the records of the others. */
static bool has_waited_for_store(struct partition_reader *reader, const struct read_totals *totals)
{
    int64_t now_us = clock_monotonic_us(&real_clock);
    bool is_late;

    if (reader->store_since_us == 0)
        reader->store_since_us = now_us;
    is_late = now_us - reader->store_since_us >= reader->download_wait_ms * 1000;
    if (totals->failed || totals->bytes > 0)
        return true;
    return totals->awaits_download ? is_late && reader->timed_out : is_late || reader->timed_out;
}

static enum outcome outcome_of_parts(struct partition_reader *reader, const struct read_totals *totals)
{
    if (may_warm(reader, totals))
        return COLD;
    if (!totals->awaits_download && !totals->has_store_failed)
        return is_enough(reader, totals) ? ENOUGH : TOO_LITTLE;
    if (has_waited_for_store(reader, totals))
        return ENOUGH;
    loop_timer_start(reader->loop, &reader->store_timer, REMOTE_RETRY_MS);
    return TOO_LITTLE;
}

/* Keeps the records only if the outcome is ENOUGH. */
static enum outcome read_parts(struct partition_reader *reader)
{
    struct read_totals totals = {0};
    enum outcome outcome;

    for (struct reader_part *part = reader->first; part != NULL; part = part->next) {
        totals.failed |= !read_reader_part(part, reader->bytes_max - totals.bytes, totals.bytes == 0);
        totals.bytes += part->read.fetch.slice.length_bytes;
        totals.readable_bytes += count_readable(part);
        totals.cold |= part->cold;
        if (part->read.fetch.is_remote) {
            totals.awaits_download |= part->status == PST_AGAIN;
            totals.has_store_failed |= part->status == PST_IO;
        }
    }
    outcome = outcome_of_parts(reader, &totals);
    if (outcome != ENOUGH)
        drop_read_records(reader);
    return outcome;
}

/* ---- finishing ---- */

/* The last user of the reader calls done(): the loop, a wake-up in flight, or a worker. */
static void finish_reader(struct partition_reader *reader)
{
    if (!reader->warming && !atomic_load(&reader->is_woken))
        reader->done(reader);
}

static void end_reader(struct partition_reader *reader)
{
    reader->ended = true;
    if (reader->parked) {
        if (reader->changes != NULL)
            change_set_wait_end(reader->changes, &reader->set_waiter);
        for (struct reader_part *part = reader->first; part != NULL; part = part->next)
            if (part->partition != NULL) /* a partition that the change set has lost is NULL */
                partition_wait_end(part->partition, &part->waiter);
        loop_timer_stop(reader->loop, &reader->timer);
        loop_timer_stop(reader->loop, &reader->store_timer);
    }
    if (!list_is_empty(&reader->woken_link)) {
        list_remove(&reader->woken_link);
        atomic_store(&reader->is_woken, false);
    }
    finish_reader(reader);
}

void partition_reader_cancel(struct partition_reader *reader)
{
    reader->cancelled = true;
    if (!reader->ended)
        end_reader(reader);
}

void partition_reader_release(struct partition_reader *reader)
{
    drop_read_records(reader);
    for (struct reader_part *part = reader->first; part != NULL; part = part->next) {
        segment_unref(part->verified.segment);
        part->verified.segment = NULL;
        partition_unref(part->partition);
    }
    reader->first = reader->last = NULL;
    change_set_unref(reader->changes);
    reader->changes = NULL;
}

/* ---- waking ---- */

/* Any thread. */
static void wake_reader(struct partition_reader *reader)
{
    if (atomic_exchange(&reader->is_woken, true))
        return;
    if (loop_is_current(reader->loop))
        list_push_back(reader->woken, &reader->woken_link);
    else
        loop_post(reader->loop, &reader->wake);
}

static void wake_came(struct mail *mail)
{
    struct partition_reader *reader = CONTAINER_OF(mail, struct partition_reader, wake);

    if (!reader->ended) {
        list_push_back(reader->woken, &reader->woken_link);
        return;
    }
    atomic_store(&reader->is_woken, false);
    finish_reader(reader);
}

static void partition_changed(struct partition_waiter *waiter)
{
    wake_reader(CONTAINER_OF(waiter, struct reader_part, waiter)->reader);
}

static void change_set_woke_reader(struct change_set_waiter *waiter)
{
    wake_reader(CONTAINER_OF(waiter, struct partition_reader, set_waiter));
}

static void reader_timed_out(struct loop_timer *timer)
{
    struct partition_reader *reader = CONTAINER_OF(timer, struct partition_reader, timer);

    reader->timed_out = true;
    wake_reader(reader);
}

static void retry_remote_parts(struct loop_timer *timer)
{
    wake_reader(CONTAINER_OF(timer, struct partition_reader, store_timer));
}

/* The parts need their own waiters, because a change set covers a partition only after its first response. */
static void park(struct partition_reader *reader)
{
    reader->parked = true;
    loop_timer_start(reader->loop, &reader->timer, max_i64(reader->wait_ms, 0));
    if (reader->changes != NULL)
        change_set_wait(reader->changes, &reader->set_waiter);
    for (struct reader_part *part = reader->first; part != NULL; part = part->next) {
        part->waiter.view = reader->view;
        partition_wait(part->partition, &part->waiter);
    }
}

/* ---- warming ---- */

/* Loads and verifies what the part's next read will return, but little more than `room` bytes. */
static void warm_part(struct reader_part *part, int64_t room)
{
    struct partition_read read = {
        .view = part->reader->view,
        .fetch = {.offset = part->offset, .length_max = part_length_max(part, room)}};
    enum pst_status status = partition_verify(part->partition, &read);

    segment_unref(part->verified.segment);
    part->verified = read.fetch.slice;
    part->is_damaged = status == PST_CORRUPT;
}

/* Runs on a worker. Loads at most bytes_max, so that of a thousand cold partitions the rest come later. */
void partition_reader_warm(struct partition_reader *reader)
{
    int64_t room = reader->bytes_max;

    for (struct reader_part *part = reader->first; part != NULL; part = part->next) {
        if (!part->cold)
            continue;
        warm_part(part, room);
        room -= part->verified.length_bytes;
        if (room <= 0)
            break;
    }
    loop_post(reader->loop, &reader->warmed);
}

static void warmed(struct mail *mail)
{
    struct partition_reader *reader = CONTAINER_OF(mail, struct partition_reader, warmed);

    reader->warming = false;
    if (reader->ended)
        finish_reader(reader);
    else
        wake_reader(reader);
}

static void warm(struct worker_job *job)
{
    partition_reader_warm(CONTAINER_OF(job, struct partition_reader, job));
}

static bool part_warming_searches(const struct partition_reader *reader)
{
    for (const struct reader_part *part = reader->first; part != NULL; part = part->next)
        if (part->cold && partition_warming_searches(part->partition, reader->view))
            return true;
    return false;
}

static void start_part_warming(struct partition_reader *reader)
{
    reader->warmings++;
    reader->warming = true;
    if (reader->warm_for_user != NULL && part_warming_searches(reader)) {
        reader->warm_for_user(reader);
        return;
    }
    reader->job = (struct worker_job){.run = warm};
    workers_submit(reader->workers, &reader->job);
}

/* ---- the reader ---- */

static enum outcome refresh_and_read_parts(struct partition_reader *reader)
{
    if (reader->changes != NULL)
        reader->add_changed(reader);
    return read_parts(reader);
}

static void read_or_park(struct partition_reader *reader)
{
    enum outcome outcome = refresh_and_read_parts(reader);

    if (outcome == TOO_LITTLE && !reader->parked) {
        park(reader);
        outcome = refresh_and_read_parts(reader); /* an append may have happened in between */
    }
    if (outcome == ENOUGH)
        end_reader(reader);
    else if (outcome == COLD)
        start_part_warming(reader);
}

void partition_readers_turn_end(struct list *woken)
{
    while (!list_is_empty(woken)) {
        struct partition_reader *reader = CONTAINER_OF(woken->next, struct partition_reader, woken_link);

        list_remove(&reader->woken_link);
        /* Release order, because another thread posts `wake` next. The fence pairs with the one in
         * partition_wake: either this reader sees the append, or the append wakes it again. */
        atomic_store_explicit(&reader->is_woken, false, memory_order_release);
        atomic_thread_fence(memory_order_seq_cst);
        if (!reader->warming) /* otherwise it reads when warming is done */
            read_or_park(reader);
    }
}

void partition_reader_add(struct partition_reader *reader, struct reader_part *part)
{
    part->reader = reader;
    part->waiter.wake = partition_changed;
    list_init(&part->waiter.link);
    part->read.fetch.slice.fd = -1;
    if (reader->last == NULL)
        reader->first = part;
    else
        reader->last->next = part;
    reader->last = part;
}

/* A reader must read after it has parked. So one that will probably wait saves a pass by parking first. */
static bool will_probably_wait(const struct partition_reader *reader)
{
    if (reader->timed_out || reader->bytes_min <= 0 || reader->changes != NULL)
        return false;
    for (const struct reader_part *part = reader->first; part != NULL; part = part->next)
        if (part->partition == NULL || !partition_ends_at(part->partition, reader->view, part->offset))
            return false;
    return reader->first != NULL;
}

void partition_reader_start(struct partition_reader *reader)
{
    reader->wake.deliver = wake_came;
    reader->warmed.deliver = warmed;
    reader->set_waiter.wake = change_set_woke_reader;
    list_init(&reader->woken_link);
    loop_timer_init(&reader->timer, reader_timed_out);
    loop_timer_init(&reader->store_timer, retry_remote_parts);
    reader->timed_out = reader->wait_ms <= 0;
    if (will_probably_wait(reader))
        park(reader);
    read_or_park(reader);
}
