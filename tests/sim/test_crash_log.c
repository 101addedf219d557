/* A partition's log on a disk that loses power: after every crash, all records acknowledged as durable
 * exist, and the log goes on above every offset that a checkpoint has. A durable log, which has a journal,
 * also keeps all that was readable, and never leaves a gap.
 *
 * One thread runs everything, including the workers' jobs, and a seed drives all decisions. The printed
 * seed repeats a run. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/damage.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/lost_end.h"
#include "common/minmax.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"
#include "tests/sim/inline_workers.h"
#include "tests/sim/sim_journal.h"
#include "tests/sim/sim_window.h"

#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define DURABLE_CRASHES 1200
#define BATCHES_MAX     8192u
#define PRODUCER_ID     77
#define TXN_PRODUCER_ID 78 /* the first of TXN_PRODUCERS ids */
#define TXN_PRODUCERS   3u
#define TXNS_MAX        256u
#define STARTS_MAX      5

struct sent {
    int64_t offset;
    int32_t count;
    int32_t epoch;         /* leader epoch */
    int32_t next_sequence; /* of PRODUCER_ID; -1 for other producers' batches */
    uint32_t size_bytes;
    uint8_t *bytes; /* as they must be in the log */
};

/* A transaction of one record and a marker. */
struct txn {
    int64_t producer_id;
    int64_t first;
    int64_t marker; /* INT64_MAX: open */
    bool committed;
};

struct waiter {
    struct log_flush_waiter waiter;
    struct run *run;
};

struct run {
    struct dice dice;
    struct log_fixture fixture;
    struct log_dir *dir; /* NULL unless the log is durable and open */
    char image[300];
    struct sent sent[BATCHES_MAX];
    unsigned sent_count; /* the last one may not be acknowledged */
    int64_t published_end;
    int64_t durable_end; /* records below were acknowledged as durable */
    int64_t checkpointed_recovery_point;
    int64_t checkpointed_end;
    int64_t highest_end; /* of all batches that were ever sent, and of the gaps */
    int64_t checkpointed_start;
    int64_t checkpointed_cleaned;
    int64_t start;         /* no recovered log start may exceed this */
    int64_t deleted_below; /* by the last acknowledged deletion */
    int32_t epoch;         /* one for each start */
    int32_t sequence;
    int32_t txn_sequence;
    struct txn txns[TXNS_MAX]; /* by their first offset */
    unsigned txn_count;
    uint64_t turn;   /* for sim_window_configure */
    unsigned one_in; /* a step crashes with a probability of 1 / one_in; 0: never */
    unsigned crashes;
    bool clean;
    bool is_recovering; /* a start has not yet settled what a power loss has left */
};

/* ---- after the crash ---- */

/* Returns the first batch from `offset` on, or NULL. */
static const struct sent *next_sent(const struct run *run, int64_t offset)
{
    unsigned low = 0;
    unsigned high = run->sent_count;

    while (low < high) {
        unsigned middle = low + (high - low) / 2;

        if (run->sent[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < run->sent_count ? &run->sent[low] : NULL;
}

/* Checks that the batches are those sent for their offsets, and that a gap hides none. *ret_last is the
 * newest. */
static void check_slice(const struct run *run, const struct log_slice *slice, int64_t *offset,
                        const struct sent **ret_last)
{
    uint8_t *bytes = malloc(slice->length_bytes);
    uint32_t at = 0;

    assert_non_null(bytes);
    assert_int_equal(pread(slice->fd, bytes, slice->length_bytes, slice->position_bytes),
                     slice->length_bytes);
    while (at < slice->length_bytes) {
        const struct sent *sent = next_sent(run, *offset);
        struct record_batch_info batch;

        assert_int_equal(record_batch_read_header(bytes + at, slice->length_bytes - at, &batch), PST_OK);
        assert_true(sent == NULL || sent->offset >= batch.base_offset);
        at += batch.size_bytes;
        *offset = batch.last_offset + 1;
        if (batch.producer_id < 0 && (batch.attributes & RECORD_BATCH_CONTROL) != 0)
            continue; /* the end of a gap */
        sent = next_sent(run, batch.base_offset);
        assert_non_null(sent);
        assert_int_equal(sent->size_bytes, batch.size_bytes);
        assert_memory_equal(bytes + at - batch.size_bytes, sent->bytes, sent->size_bytes);
        *ret_last = sent;
    }
    free(bytes);
}

static const struct sent *check_records(const struct run *run, struct log *log)
{
    struct log_offsets offsets = log_offsets(log);
    const struct sent *last = NULL;
    int64_t at = offsets.start;

    while (at < offsets.end) {
        struct log_slice slice;
        enum pst_status status = log_read(log, at, offsets.end, 1u << 20, true, &slice);

        if (status == PST_AGAIN) {
            log_read_warm(log, at, offsets.end);
            continue;
        }
        assert_int_equal(status, PST_OK);
        assert_true(slice.length_bytes > 0);
        check_slice(run, &slice, &at, &last);
        segment_unref(slice.segment);
    }
    return last;
}

/* A producer that resends its last batch gets the original offset. */
static void check_retry(const struct sent *last, struct log *log)
{
    struct record_batch_info info;
    struct log_append append = {
        .origin = APPEND_FROM_CLIENT, .size_bytes = last->size_bytes, .leader_epoch = log_latest_epoch(log)};

    assert_int_equal(record_batch_read_header(last->bytes, last->size_bytes, &info), PST_OK);
    if (info.producer_id != PRODUCER_ID)
        return;
    append.bytes = malloc(last->size_bytes);
    assert_non_null(append.bytes);
    memcpy(append.bytes, last->bytes, last->size_bytes);
    record_batch_set_offsets(append.bytes, 0, -1);
    log_append(log, &append, 1);
    assert_int_equal(append.outcome, APPEND_DUPLICATE);
    assert_int_equal(append.base_offset, last->offset);
    free(append.bytes);
}

static const struct txn *find_txn(const struct run *run, int64_t producer_id, int64_t first)
{
    for (unsigned i = 0; i < run->txn_count; i++)
        if (run->txns[i].producer_id == producer_id && run->txns[i].first == first)
            return &run->txns[i];
    return NULL;
}

/* A read_committed consumer learns of every aborted transaction, and of no other. */
static void check_transactions(const struct run *run, struct log *log)
{
    struct log_offsets offsets = log_offsets(log);

    for (unsigned i = 0; i < run->txn_count; i++) {
        const struct txn *txn = &run->txns[i];
        struct log_aborted_txn *listed;
        bool found = false;
        unsigned count;

        if (txn->first < offsets.start || txn->marker >= offsets.end)
            continue;
        assert_int_equal(log_aborted_txns(log, txn->first, txn->marker + 1, &listed, &count), PST_OK);
        for (unsigned k = 0; k < count; k++) {
            const struct txn *aborted = find_txn(run, listed[k].producer_id, listed[k].first_offset);

            assert_non_null(aborted);
            assert_true(!aborted->committed && aborted->marker < offsets.end);
            found |= aborted == txn;
        }
        assert_int_equal(found, !txn->committed);
        free(listed);
    }
}

/* No ended transaction holds back the last stable offset. One whose record was deleted may do so until it
 * ends. */
static void check_last_stable(const struct run *run, struct log *log)
{
    struct log_offsets offsets = log_offsets(log);
    int64_t expected = offsets.end;
    bool began_earlier = false;

    for (unsigned i = run->txn_count; i > 0; i--) {
        const struct txn *txn = &run->txns[i - 1];

        if (txn->first >= offsets.end || txn->marker < offsets.end)
            continue;
        if (txn->first >= offsets.start)
            expected = txn->first;
        else
            began_earlier = true;
    }
    if (!began_earlier || offsets.last_stable != offsets.start)
        assert_int_equal(offsets.last_stable, expected);
}

/* A consumer that has seen an earlier leader epoch learns where that epoch ends. */
static void check_epochs(const struct run *run, struct log *log)
{
    struct log_offsets offsets = log_offsets(log);

    for (unsigned i = 0; i + 1 < run->sent_count; i++) {
        const struct sent *next = &run->sent[i + 1];
        int32_t epoch;
        int64_t end;

        if (next->epoch == run->sent[i].epoch || run->sent[i].offset < offsets.start ||
            next->offset >= offsets.end)
            continue;
        log_epoch_end(log, run->sent[i].epoch, run->epoch + 1, &epoch, &end);
        assert_int_equal(epoch, run->sent[i].epoch);
        if (next->offset == run->sent[i].offset + run->sent[i].count)
            assert_int_equal(end, next->offset);
        else /* the marker at the end of a gap has the new epoch */
            assert_in_range(end, run->sent[i].offset + run->sent[i].count, next->offset);
    }
}

/* No crash leaves a summary that the batches or the index files contradict. */
static void check_summaries(const struct log *log)
{
    assert_false(log->manifest.has_wrong_epochs);
    for (unsigned i = 0; i + 1 < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        struct record_batch_info batch;
        int64_t newest_ms = NO_TIMESTAMP;

        if (!segment_has_summary(segment))
            continue;
        for (int64_t at = 0; segment_read_header(segment, at, segment->size_bytes, true, &batch) == PST_OK;
             at += batch.size_bytes)
            newest_ms = max_i64(newest_ms, batch.max_timestamp_ms);
        assert_int_equal(segment->summary.max_timestamp_ms, newest_ms);
        /* A compaction that keeps all batches may index other ones, and the indexes are then rebuilt. */
        assert_true(log->config.compact || !segment_has_index(segment) ||
                    segment_load_indexes(segment) == PST_OK);
    }
}

static struct log_opening opening_of(const struct run *run, const char *path)
{
    return (struct log_opening){.path = path,
                                .clean = run->clean,
                                .recovery_point = run->checkpointed_recovery_point,
                                .high_watermark_checkpoint = run->checkpointed_end,
                                .log_start_checkpoint = run->checkpointed_start,
                                .cleaner_checkpoint = run->checkpointed_cleaned,
                                .leader_epoch = run->epoch};
}

static unsigned gap_count;

/* A log leaves a gap only if it has lost something, and then goes on above all that it has ever had. */
static void settle_end(struct run *run, struct log *log)
{
    if (log_is_short(log)) {
        assert_false(run->fixture.config.is_durable);
        gap_count++;
        assert_true(log_reached_offset(log) <= run->highest_end);
        assert_int_equal(log_settle_end(log), PST_OK);
        assert_true(log_offsets(log).end >= run->highest_end);
    }
    assert_true(log_offsets(log).end >= run->checkpointed_end);
    assert_true(log_offsets(log).start >= run->deleted_below);
}

static void recover(struct run *run, enum crash_kind kind)
{
    int64_t promised = kind == CRASH_KILL || run->clean ? run->published_end : run->durable_end;
    struct log_opening opening;
    struct log_env env = run->fixture.env;
    const struct sent *last;
    struct log *log;
    char path[320];
    char *text = NULL;

    snprintf(path, sizeof path, "%s/topic-0", run->image);
    opening = opening_of(run, path);
    opening.has_all_writes = kind == CRASH_KILL && !run->is_recovering;
    env.files = &unsynced_files;
    env.map_appends = false;
    assert_int_equal(workers_new("", 1, &env.workers), PST_OK);
    env.syncers = env.workers;
    assert_int_equal(log_open(&env, NULL, &opening, &run->fixture.config, &log, &text), PST_OK);
    assert_true(log_offsets(log).end >= promised);
    assert_false(log_has_damage(log) || log->end.found.lacks_last_segment);
    /* A short log may end below its stored start. It is not served until it has that start again. */
    assert_true(
        log_offsets(log).start <=
        (run->fixture.log != NULL && !run->is_recovering ? log_offsets(run->fixture.log).start : run->start));
    check_summaries(log);
    last = check_records(run, log);
    check_transactions(run, log);
    check_last_stable(run, log);
    check_epochs(run, log);
    assert_false(opening.has_all_writes && log_is_short(log));
    if (last != NULL && !log_is_short(log))
        check_retry(last, log);
    settle_end(run, log);
    workers_drain(env.workers);
    assert_int_equal(log_close(log), PST_OK);
    workers_free(env.workers);
}

static enum crash_kind leave_image(struct run *run)
{
    enum crash_kind kind = dice_hit(&run->dice, 4) ? CRASH_KILL : CRASH_POWER;

    crash_disk_image(run->image, kind, &run->dice);
    if (run->fixture.config.is_durable) {
        assert_int_equal(sim_journal_count_differences(run->fixture.root), 0);
        sim_journal_replay(run->image);
    }
    return kind;
}

static void crash(struct run *run)
{
    run->crashes++;
    sim_window_note_crash(run->fixture.log);
    recover(run, leave_image(run));
}

static void before_step(void *arg)
{
    struct run *run = arg;

    if (run->one_in > 0 && dice_hit(&run->dice, run->one_in))
        crash(run);
}

/* ---- before the crash ---- */

static void flushed(struct log_flush_waiter *waiter, enum pst_status status)
{
    struct waiter *mine = CONTAINER_OF(waiter, struct waiter, waiter);

    assert_int_equal(status, PST_OK);
    if (waiter->end_offset > mine->run->durable_end)
        mine->run->durable_end = waiter->end_offset;
    free(mine);
}

static void wait_for_disk(struct run *run)
{
    struct waiter *waiter = calloc(1, sizeof *waiter);

    assert_non_null(waiter);
    *waiter = (struct waiter){{.end_offset = run->published_end, .done = flushed}, run};
    log_flush_wait(run->fixture.log, &waiter->waiter);
}

/* Returns the offset of the next batch, counting the batches in flight. */
static int64_t next_offset(const struct run *run)
{
    const struct sent *last = run->sent_count > 0 ? &run->sent[run->sent_count - 1] : NULL;

    return last != NULL && last->offset >= run->published_end ? last->offset + last->count
                                                              : run->published_end;
}

/* Records the expected bytes of the next batch before it is appended. */
static void note_sent(struct run *run, const uint8_t *batch, uint32_t size_bytes, int32_t count)
{
    struct sent *sent = &run->sent[run->sent_count];

    assert_true(run->sent_count < BATCHES_MAX);
    *sent = (struct sent){next_offset(run), count, run->epoch, -1, size_bytes, malloc(size_bytes)};
    assert_non_null(sent->bytes);
    memcpy(sent->bytes, batch, size_bytes);
    record_batch_set_offsets(sent->bytes, sent->offset, run->epoch);
    run->sent_count++;
    run->highest_end = max_i64(run->highest_end, sent->offset + count);
}

static uint8_t *next_batch(struct run *run, uint32_t *ret_size)
{
    struct batch_spec spec = {.count = 1 + (int)dice_roll(&run->dice, 4),
                              .value_bytes = dice_hit(&run->dice, 8) ? dice_roll(&run->dice, 2200)
                                                                     : dice_roll(&run->dice, 400),
                              .timestamp_ms = FIXTURE_NOW_MS + run->sent_count,
                              .first_key = next_offset(run) + 1};
    uint8_t *batch;

    if (dice_hit(&run->dice, 2)) {
        spec.producer_id = PRODUCER_ID;
        spec.sequence = run->sequence;
        run->sequence += spec.count;
    }
    batch = batch_make(&spec, ret_size);
    note_sent(run, batch, *ret_size, spec.count);
    if (spec.producer_id == PRODUCER_ID)
        run->sent[run->sent_count - 1].next_sequence = run->sequence;
    return batch;
}

static void appended(struct run *run, const struct log_append *append)
{
    assert_int_equal(append->outcome, APPEND_OK);
    assert_int_equal(append->base_offset, run->published_end);
    run->published_end = append->end_offset;
    if (run->fixture.config.is_durable)
        wait_for_disk(run);
}

static void append_batch(struct run *run)
{
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = run->epoch};

    append.bytes = next_batch(run, &append.size_bytes);
    log_append(run->fixture.log, &append, 1);
    appended(run, &append);
    free(append.bytes);
}

static void append_several(struct run *run)
{
    struct log_append appends[6];
    unsigned count = 2 + dice_roll(&run->dice, 5);

    for (unsigned i = 0; i < count; i++) {
        appends[i] = (struct log_append){.origin = APPEND_FROM_CLIENT, .leader_epoch = run->epoch};
        appends[i].bytes = next_batch(run, &appends[i].size_bytes);
    }
    log_append(run->fixture.log, appends, count);
    for (unsigned i = 0; i < count; i++) {
        appended(run, &appends[i]);
        free(appends[i].bytes);
    }
}

static void append_from_coordinator(struct run *run, uint8_t *batch, uint32_t size_bytes)
{
    struct log_append append = {.origin = APPEND_FROM_COORDINATOR,
                                .bytes = batch,
                                .size_bytes = size_bytes,
                                .leader_epoch = run->epoch,
                                .txn_verified = true};

    note_sent(run, batch, size_bytes, 1);
    log_append(run->fixture.log, &append, 1);
    appended(run, &append);
    free(batch);
}

static void begin_transaction(struct run *run, int64_t producer_id)
{
    struct batch_spec spec = {.count = 1,
                              .value_bytes = 10,
                              .timestamp_ms = FIXTURE_NOW_MS + run->sent_count,
                              .producer_id = producer_id,
                              .sequence = run->txn_sequence++};
    uint32_t size;
    uint8_t *batch = batch_make(&spec, &size);

    batch[RECORD_BATCH_ATTRIBUTES_AT + 1] |= RECORD_BATCH_TRANSACTIONAL;
    record_batch_set_max_timestamp(batch, size, spec.timestamp_ms + 1); /* also updates the CRC */
    assert_true(run->txn_count < TXNS_MAX);
    run->txns[run->txn_count++] = (struct txn){producer_id, run->published_end, INT64_MAX, false};
    append_from_coordinator(run, batch, size);
}

static void end_transaction(struct run *run, struct txn *txn)
{
    uint32_t size;
    uint8_t *marker;

    txn->committed = dice_hit(&run->dice, 3);
    txn->marker = run->published_end;
    marker = marker_make(txn->producer_id, 0, txn->committed, &size);
    append_from_coordinator(run, marker, size);
}

static void go_on_with_transactions(struct run *run)
{
    int64_t producer_id = TXN_PRODUCER_ID + dice_roll(&run->dice, TXN_PRODUCERS);

    for (unsigned i = 0; i < run->txn_count; i++) {
        if (run->txns[i].producer_id != producer_id || run->txns[i].marker != INT64_MAX)
            continue;
        end_transaction(run, &run->txns[i]);
        return;
    }
    begin_transaction(run, producer_id);
}

/* Simulates a crash during a write or copy, which leaves part of the batch beyond the end. */
static void append_in_parts(struct run *run)
{
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = run->epoch};
    const struct segment *active = log_active(run->fixture.log);

    append.bytes = next_batch(run, &append.size_bytes);
    if (active->fd >= 0) {
        const uint8_t *bytes = run->sent[run->sent_count - 1].bytes;
        uint32_t part = dice_roll(&run->dice, append.size_bytes);

        assert_int_equal(pwrite(active->fd, bytes, part, active->size_bytes), part);
        before_step(run);
    }
    log_append(run->fixture.log, &append, 1);
    appended(run, &append);
    free(append.bytes);
}

static void checkpoint(struct run *run)
{
    run->checkpointed_recovery_point = log_offsets(run->fixture.log).recovery_point;
    run->checkpointed_end = log_offsets(run->fixture.log).readable_end;
    run->checkpointed_start = log_offsets(run->fixture.log).start;
    run->checkpointed_cleaned = log_first_dirty(run->fixture.log);
}

static void raise_start(struct run *run)
{
    struct log_offsets offsets = log_offsets(run->fixture.log);
    int64_t start;

    assert_int_equal(
        log_raise_start(run->fixture.log, offsets.start + (offsets.readable_end - offsets.start) / 2, &start),
        PST_OK);
    run->deleted_below = start;
}

/* Every key is unique, so compaction rewrites all segments with the same records. */
static void compact(struct run *run)
{
    static const struct compaction_settings settings = {
        .key_map_bytes = 1 << 20, .key_map_load = 0.9, .io_buffer_bytes = 1 << 16};
    struct compaction_result result;
    struct log_dirty_range dirt;

    log_measure_dirty_range(run->fixture.log, &dirt);
    if (dirt.dirty_bytes > 0)
        assert_int_equal(log_compact(run->fixture.log, &dirt, &settings, &result), PST_OK);
}

static void take_step(struct run *run)
{
    uint32_t roll = dice_roll(&run->dice, 120);

    journal_tick(log_dir_journal(run->dir));
    sim_window_run_jobs(&run->fixture, &run->dice);
    if (run->fixture.config.is_durable)
        run->durable_end = max_i64(run->durable_end, log_offsets(run->fixture.log).readable_end);
    before_step(run);
    if (roll < 20)
        append_batch(run);
    else if (roll < 37)
        append_several(run);
    else if (roll < 44 && run->fixture.config.compact)
        compact(run);
    else if (roll < 44)
        go_on_with_transactions(run);
    else if (roll < 46)
        log_close_files(run->fixture.log);
    else if (roll < 60)
        append_in_parts(run);
    else if (roll < 70)
        wait_for_disk(run);
    else if (roll < 80)
        checkpoint(run);
    else if (roll < 82)
        raise_start(run);
    else if (roll < 88)
        sim_window_step(&run->fixture, &run->dice);
    else
        inline_workers_run(run->fixture.workers, &run->dice);
}

/* Treats the batches that the log has lost as never sent. */
static void forget_lost(struct run *run, int64_t end)
{
    while (run->sent_count > 0 && run->sent[run->sent_count - 1].offset >= end)
        free(run->sent[--run->sent_count].bytes);
    run->sequence = 0;
    for (unsigned i = run->sent_count; i > 0 && run->sequence == 0; i--)
        if (run->sent[i - 1].next_sequence > 0)
            run->sequence = run->sent[i - 1].next_sequence;
    while (run->txn_count > 0 && run->txns[run->txn_count - 1].first >= end)
        run->txn_count--;
    for (unsigned i = 0; i < run->txn_count; i++)
        if (run->txns[i].marker >= end)
            run->txns[i].marker = INT64_MAX;
    run->published_end = end;
    run->durable_end = min_i64(run->durable_end, end);
}

static void open_log(struct run *run)
{
    struct log_opening opening = opening_of(run, run->fixture.path);
    char *text = NULL;

    run->clean = false; /* the clean-shutdown file is removed before any log is opened */
    sim_window_configure(&run->fixture, &run->dice, run->turn++, 10000 + dice_roll(&run->dice, 20000));
    run->epoch++;
    opening.leader_epoch++;
    run->is_recovering = true;
    run->dir = sim_journal_open(&run->fixture, &run->dice);
    assert_int_equal(
        log_open(&run->fixture.env, run->dir, &opening, &run->fixture.config, &run->fixture.log, &text),
        PST_OK);
    forget_lost(run, log_offsets(run->fixture.log).end);
    settle_end(run, run->fixture.log);
    run->published_end = log_offsets(run->fixture.log).end;
    run->durable_end = run->published_end;
    run->highest_end = max_i64(run->highest_end, run->published_end);
    run->is_recovering = false;
}

static void close_log(struct run *run)
{
    log_fixture_close(&run->fixture);
    sim_journal_close(run->dir);
    run->dir = NULL;
}

static void close_cleanly(struct run *run)
{
    workers_drain(run->fixture.workers);
    assert_int_equal(log_flush(run->fixture.log), PST_OK);
    checkpoint(run);
    run->start = log_offsets(run->fixture.log).start;
    close_log(run);
    run->durable_end = run->published_end;
    run->clean = true;
}

/* The machine loses power and restarts with what the disk holds. */
static void lose_power(struct run *run)
{
    char left[320];
    char old[320];

    run->one_in = 0;
    leave_image(run);
    run->start = log_offsets(run->fixture.log).start;
    run->published_end = run->durable_end;
    workers_drain(run->fixture.workers); /* these writes are not part of the image */
    close_log(run);
    run->durable_end = run->published_end;
    crash_disk_end();
    snprintf(left, sizeof left, "%s/topic-0", run->image);
    snprintf(old, sizeof old, "%s/old", run->image);
    assert_int_equal(rename(run->fixture.path, old), 0);
    assert_int_equal(rename(left, run->fixture.path), 0);
    crash_disk_begin(run->fixture.root, before_step, run);
    run->one_in = 6;
}

static void live(struct run *run)
{
    run->one_in = 6;
    for (int i = 0; i < 150; i++)
        take_step(run);
}

/* Runs several incarnations of one log, so that each meets the small files that the earlier ones left. */
static void live_on(struct run *run)
{
    live(run);
    while (run->epoch < STARTS_MAX && !dice_hit(&run->dice, 3)) {
        if (dice_hit(&run->dice, 2))
            close_cleanly(run);
        else
            lose_power(run);
        open_log(run);
        live(run);
    }
    close_cleanly(run);
}

static bool is_durable;

static unsigned simulate(uint64_t seed, const char *image)
{
    struct run *run = calloc(1, sizeof *run);
    unsigned crashes;

    assert_non_null(run);
    run->dice = dice_of(seed);
    run->checkpointed_start = -1;
    run->checkpointed_cleaned = -1;
    run->clean = true;
    snprintf(run->image, sizeof run->image, "%s", image);
    log_fixture_init(&run->fixture);
    run->fixture.env.files = &crash_files;
    run->turn = seed;
    run->fixture.config.is_durable = is_durable;
    run->fixture.config.compact = dice_hit(&run->dice, 3);
    run->fixture.config.delete_retention_ms = 1000;
    run->fixture.config.index_interval_bytes = dice_roll(&run->dice, 3000);
    crash_disk_begin(run->fixture.root, before_step, run);
    open_log(run);
    live_on(run);
    for (int i = 0; i < 4; i++)
        crash(run);
    crashes = run->crashes;
    crash_disk_end();
    log_fixture_free(&run->fixture);
    while (run->sent_count > 0)
        free(run->sent[--run->sent_count].bytes);
    free(run);
    return crashes;
}

static void acknowledged_records_survive_every_crash(void **state)
{
    (void)state;
    crash_disk_repeat(simulate, CRASHES_USUAL);
    sim_window_expect_coverage();
    assert_true(gap_count > 0);
}

static void a_durable_log_loses_nothing_and_leaves_no_gap(void **state)
{
    (void)state;
    is_durable = true;
    crash_disk_repeat(simulate, DURABLE_CRASHES);
    sim_window_expect_coverage();
    sim_journal_expect_coverage();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(acknowledged_records_survive_every_crash),
        cmocka_unit_test(a_durable_log_loses_nothing_and_leaves_no_gap),
    };

    char *memory = crash_disk_in_memory();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    temp_dir_remove(memory);
    return failed;
}
