/* A follower's log under replicated batches, truncations, restarts at a new offset, consumers and power
 * losses.
 *
 * All batches ever appended form a tree, in which each batch's parent is the batch that it was appended
 * after. At any time, and after every crash, the log must be a path in this tree. Its producers,
 * transactions and epochs must equal those of a fresh log with the same batches. Bytes that a consumer
 * holds must never change. A batch that a truncation sets aside must be in the log or in its folder.
 *
 * A durable log has a journal. It also leads at times, so that a truncation meets batches that wait for a
 * round. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/damage.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/truncation.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"
#include "tests/sim/inline_workers.h"
#include "tests/sim/sim_journal.h"
#include "tests/sim/sim_window.h"

#include <glob.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define CRASHES_DEFAULT 1500
#define DURABLE_CRASHES 1000
#define NODES_MAX       8192
#define NOTHING         (-1) /* the parent of a first batch */
#define PRODUCERS       4u
#define HELD_MAX        24u
#define TOGETHER_MAX    12u
#define LIVES_MAX       5

struct node {
    int parent;
    int same_offset; /* an older node with the same base offset, or NOTHING */
    int64_t base_offset;
    int64_t end_offset;
    int32_t epoch;
    uint32_t size_bytes;
    uint8_t *bytes;
};

/* A slice that a consumer holds and may read from its descriptor at any time. */
struct held {
    struct log_slice slice;
    uint8_t *bytes;
};

/* The batches after `kept` and up to `last`, which the latest truncation has set aside or is
 * setting aside. */
struct saved_batches {
    int kept;
    int last;
    bool is_complete; /* the truncation has returned, so the log no longer counts as a copy */
};

struct follower {
    struct dice dice;
    struct log_fixture fixture;
    struct log_dir *dir; /* NULL unless the log is durable and open */
    char image[300];
    char reference[300];
    struct node nodes[NODES_MAX];
    int by_offset[NODES_MAX]; /* the newest node with this base offset modulo NODES_MAX, or NOTHING */
    int node_count;
    int tip;       /* the last batch in the log */
    int durable;   /* the last flushed batch, which must survive a power loss */
    int64_t begin; /* the start of the empty log, while tip is NOTHING */
    struct saved_batches saved;
    int32_t epoch;
    int32_t sequences[PRODUCERS];
    struct held held[HELD_MAX];
    unsigned held_count;
    int64_t recovery_point; /* of the checkpoints */
    int64_t start;
    int64_t cleaned;
    int64_t high_watermark;
    bool clean;
    uint64_t turn;   /* for sim_window_configure */
    unsigned one_in; /* a step crashes with a probability of 1 / one_in; 0: never */
    unsigned crashes;
};

/* ---- the expected log ---- */

static int64_t end_of(const struct follower *run, int node)
{
    return node == NOTHING ? run->begin : run->nodes[node].end_offset;
}

static int find_node(const struct follower *run, const uint8_t *bytes, size_t left)
{
    int node = run->by_offset[load_be64(bytes) % NODES_MAX];

    while (node != NOTHING && (run->nodes[node].size_bytes > left ||
                               memcmp(bytes, run->nodes[node].bytes, run->nodes[node].size_bytes) != 0))
        node = run->nodes[node].same_offset;
    return node;
}

/* Checks that each batch is a child of the one before it. Returns the last batch. */
static int check_path(const struct follower *run, struct log *log)
{
    struct log_offsets offsets = log_offsets(log);
    int64_t at = offsets.start;
    int last = NOTHING;

    while (at < offsets.end) {
        struct log_slice slice;
        enum pst_status status = log_read(log, at, offsets.end, 1u << 20, true, &slice);
        uint8_t *bytes;

        if (status == PST_AGAIN) {
            log_read_warm(log, at, offsets.end);
            continue;
        }
        assert_int_equal(status, PST_OK);
        assert_true(slice.length_bytes > 0);
        bytes = malloc(slice.length_bytes);
        assert_non_null(bytes);
        assert_int_equal(pread(slice.fd, bytes, slice.length_bytes, slice.position_bytes),
                         slice.length_bytes);
        for (uint32_t done = 0; done < slice.length_bytes;) {
            int node = find_node(run, bytes + done, slice.length_bytes - done);

            assert_int_not_equal(node, NOTHING);
            if (last != NOTHING || offsets.start == run->nodes[node].base_offset)
                assert_true(last == NOTHING || run->nodes[node].parent == last);
            last = node;
            done += run->nodes[node].size_bytes;
            at = run->nodes[node].end_offset;
        }
        free(bytes);
        segment_unref(slice.segment);
    }
    return last;
}

static bool comes_after(const struct follower *run, int node, int ancestor)
{
    while (node != ancestor && node != NOTHING)
        node = run->nodes[node].parent;
    return node == ancestor;
}

/* Builds a fresh log with all batches up to `tip`. */
static struct log *make_reference(struct follower *run, int64_t start, int tip)
{
    struct log_env env = run->fixture.env;
    struct log_opening opening = {
        .path = run->reference, .clean = true, .log_start_checkpoint = -1, .cleaner_checkpoint = -1};
    struct log *log;
    char *text = NULL;
    int *way = malloc(NODES_MAX * sizeof *way);
    int count = 0;

    assert_non_null(way);
    for (int node = tip; node != NOTHING; node = run->nodes[node].parent)
        way[count++] = node;
    env.files = &unsynced_files;
    env.map_appends = false;
    env.checkpoint = NULL;
    opening.log_start_checkpoint = start;
    assert_int_equal(workers_new("", 1, &env.workers), PST_OK);
    env.syncers = env.workers;
    assert_int_equal(log_open(&env, NULL, &opening, &run->fixture.config, &log, &text), PST_OK);
    while (count > 0) {
        const struct node *node = &run->nodes[way[--count]];
        struct log_replicated append = {
            .bytes = node->bytes, .size_bytes = node->size_bytes, .leader_epoch = INT32_MAX};

        log_append_replicated(log, &append);
        assert_int_equal(append.outcome, APPEND_OK);
        assert_int_equal(append.end_offset, node->end_offset);
    }
    free(way);
    return log;
}

static void drop_reference(struct follower *run, struct log *log)
{
    struct workers *workers = log->env.workers;
    char command[400];

    workers_drain(workers);
    assert_int_equal(log_close(log), PST_OK);
    workers_free(workers);
    snprintf(command, sizeof command, "%s", run->reference);
    temp_dir_remove(strdup(command));
}

static int by_id(const void *a, const void *b)
{
    const struct log_producer *left = a;
    const struct log_producer *right = b;

    return (left->producer_id > right->producer_id) - (left->producer_id < right->producer_id);
}

static void expect_same_producers(struct log *log, struct log *reference)
{
    struct log_producer *producers, *expected;
    unsigned count, expected_count;

    assert_int_equal(log_producers(log, &producers, &count), PST_OK);
    assert_int_equal(log_producers(reference, &expected, &expected_count), PST_OK);
    assert_int_equal(count, expected_count);
    if (count > 0) {
        qsort(producers, count, sizeof *producers, by_id);
        qsort(expected, count, sizeof *expected, by_id);
    }
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(producers[i].producer_id, expected[i].producer_id);
        assert_int_equal(producers[i].producer_epoch, expected[i].producer_epoch);
        assert_int_equal(producers[i].last_sequence, expected[i].last_sequence);
        assert_int_equal(producers[i].last_offset, expected[i].last_offset);
        assert_int_equal(producers[i].last_timestamp_ms, expected[i].last_timestamp_ms);
        assert_int_equal(producers[i].coordinator_epoch, expected[i].coordinator_epoch);
        assert_int_equal(producers[i].txn_first_offset, expected[i].txn_first_offset);
    }
    free(producers);
    free(expected);
}

static void expect_same_aborted(struct log *log, struct log *reference)
{
    struct log_offsets offsets = log_offsets(log);
    struct log_aborted_txn *txns, *expected;
    unsigned count, expected_count;

    assert_int_equal(log_aborted_txns(log, offsets.start, offsets.end, &txns, &count), PST_OK);
    assert_int_equal(log_aborted_txns(reference, offsets.start, offsets.end, &expected, &expected_count),
                     PST_OK);
    assert_int_equal(count, expected_count);
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(txns[i].producer_id, expected[i].producer_id);
        assert_int_equal(txns[i].first_offset, expected[i].first_offset);
    }
    free(txns);
    free(expected);
}

static void expect_same_epochs(const struct follower *run, struct log *log, struct log *reference)
{
    assert_int_equal(log_latest_epoch(log), log_latest_epoch(reference));
    for (int32_t epoch = 0; epoch <= run->epoch; epoch++) {
        int32_t found, expected;
        int64_t end, expected_end;

        log_epoch_end(log, epoch, run->epoch + 1, &found, &end);
        log_epoch_end(reference, epoch, run->epoch + 1, &expected, &expected_end);
        assert_int_equal(found, expected);
        assert_int_equal(end, expected_end);
    }
}

static void expect_like_fresh(struct follower *run, struct log *log, int tip)
{
    struct log *reference = make_reference(run, log_offsets(log).start, tip);

    assert_int_equal(log_offsets(log).end, log_offsets(reference).end);
    assert_int_equal(log_offsets(log).start, log_offsets(reference).start);
    expect_same_producers(log, reference);
    expect_same_aborted(log, reference);
    expect_same_epochs(run, log, reference);
    log_set_high_watermark(log, -1);
    assert_int_equal(log_offsets(log).last_stable, log_offsets(reference).last_stable);
    drop_reference(run, reference);
}

/* ---- records set aside ---- */

static unsigned crashes_while_saving;

static glob_t find_saved(const char *root, const char *ending)
{
    char pattern[400];
    glob_t found = {0};

    snprintf(pattern, sizeof pattern, "%s/topic-0.aside-*-stray%s", root, ending);
    glob(pattern, 0, NULL, &found);
    return found;
}

/* A folder with its final name has a path of whole batches, and perhaps the zeros of a window. */
static void mark_saved_batches(const struct follower *run, const char *path, bool *is_saved, int *previous)
{
    size_t length;
    size_t at = 0;
    char *bytes;

    assert_int_equal(file_read_all(path, INT32_MAX, &bytes, &length), PST_OK);
    while (length - at >= RECORD_BATCH_HEADER_BYTES && load_be32(bytes + at + 8) != 0) {
        int node = find_node(run, (const uint8_t *)bytes + at, length - at);

        assert_int_not_equal(node, NOTHING);
        assert_true(*previous == NOTHING || run->nodes[node].parent == *previous);
        *previous = node;
        is_saved[node] = true;
        at += run->nodes[node].size_bytes;
    }
    for (; at < length; at++)
        assert_int_equal(bytes[at], 0);
    free(bytes);
}

/* `last` is the last batch of the log in the crash image. Frees `files`. */
static void expect_saved(const struct follower *run, glob_t files, int last)
{
    const struct saved_batches *saved = &run->saved;
    bool is_saved[NODES_MAX] = {false};
    int previous = NOTHING;

    for (size_t i = 0; i < files.gl_pathc; i++) {
        const char *path = files.gl_pathv[i];
        size_t folder_length = (size_t)(strrchr(path, '/') - path);

        if (i > 0 && strncmp(path, files.gl_pathv[i - 1], folder_length) != 0)
            previous = NOTHING;
        mark_saved_batches(run, path, is_saved, &previous);
    }
    globfree(&files);
    for (int node = saved->last; node != saved->kept && node != NOTHING; node = run->nodes[node].parent)
        assert_true(is_saved[node] || (!saved->is_complete && comes_after(run, last, node)));
    crashes_while_saving += !saved->is_complete && saved->last != saved->kept;
}

/* Removes the folders as an operator would, so that the crash images stay small. */
static void remove_saved(struct follower *run)
{
    glob_t files = find_saved(run->fixture.root, "/*");
    glob_t folders = find_saved(run->fixture.root, "");
    unsigned one_in = run->one_in;

    run->one_in = 0;
    run->saved = (struct saved_batches){NOTHING, NOTHING, true};
    for (size_t i = 0; i < files.gl_pathc; i++)
        assert_int_equal(crash_files.unlink(files.gl_pathv[i]), 0);
    for (size_t i = 0; i < folders.gl_pathc; i++) {
        assert_int_equal(file_sync_dir(&crash_files, folders.gl_pathv[i]), PST_OK);
        assert_int_equal(crash_files.rmdir(folders.gl_pathv[i]), 0);
    }
    globfree(&files);
    globfree(&folders);
    run->one_in = one_in;
}

/* Until the truncation returns, only the batches that were flushed have to survive. */
static void begin_saving(struct follower *run, int kept)
{
    remove_saved(run);
    if (comes_after(run, run->durable, kept))
        run->saved = (struct saved_batches){.kept = kept, .last = run->durable};
}

static void end_saving(struct follower *run, int kept)
{
    run->saved = (struct saved_batches){.kept = kept, .last = run->tip, .is_complete = true};
}

/* ---- crashes ---- */

static struct log_opening opening_of(const struct follower *run, const char *path)
{
    return (struct log_opening){.path = path,
                                .clean = run->clean,
                                .recovery_point = run->recovery_point,
                                .log_start_checkpoint = run->start,
                                .cleaner_checkpoint = run->cleaned,
                                .high_watermark_checkpoint = run->high_watermark};
}

static enum crash_kind leave_image(struct follower *run)
{
    enum crash_kind kind = dice_hit(&run->dice, 4) ? CRASH_KILL : CRASH_POWER;

    crash_disk_image(run->image, kind, &run->dice);
    if (run->fixture.config.is_durable) {
        assert_int_equal(sim_journal_count_differences(run->fixture.root), 0);
        sim_journal_replay(run->image);
    }
    return kind;
}

/* Recovers the crash image and returns its last batch. */
static int recover(struct follower *run, const char *path)
{
    struct log_opening opening = opening_of(run, path);
    struct log_env env = run->fixture.env;
    struct log *log;
    char *text = NULL;
    int last;

    env.replicated = true; /* a standalone broker never truncates below its recovery point */
    env.files = &unsynced_files;
    env.map_appends = false;
    assert_int_equal(workers_new("", 1, &env.workers), PST_OK);
    env.syncers = env.workers;
    assert_int_equal(log_open(&env, NULL, &opening, &run->fixture.config, &log, &text), PST_OK);
    assert_true(log_last_high_watermark(log) <= log_offsets(log).end);
    assert_false(log_has_damage(log) || log->end.found.lacks_last_segment);
    log_set_high_watermark(log, -1);
    last = check_path(run, log);
    if (last != NOTHING)
        expect_like_fresh(run, log, last);
    workers_drain(env.workers);
    assert_int_equal(log_close(log), PST_OK);
    workers_free(env.workers);
    return last;
}

static void crash(struct follower *run)
{
    char path[320];
    glob_t saved;
    int last;

    run->crashes++;
    sim_window_note_crash(run->fixture.log);
    leave_image(run);
    snprintf(path, sizeof path, "%s/topic-0", run->image);
    saved = find_saved(run->image, "/*.log"); /* before recovery sets a torn tail aside */
    last = recover(run, path);
    assert_true(comes_after(run, last, run->durable));
    expect_saved(run, saved, last);
}

static void before_step(void *arg)
{
    struct follower *run = arg;

    if (run->one_in > 0 && dice_hit(&run->dice, sim_window_is_closing(run->fixture.log) ? 2 : run->one_in))
        crash(run);
}

/* ---- one incarnation ---- */

static void checkpoint(struct follower *run)
{
    struct log_offsets offsets = log_offsets(run->fixture.log);

    run->recovery_point = offsets.recovery_point;
    run->start = offsets.start;
    run->cleaned = log_first_dirty(run->fixture.log);
    run->high_watermark = offsets.high_watermark;
}

static void checkpoint_now(void *arg)
{
    checkpoint(arg);
}

static uint8_t *next_bytes(struct follower *run, uint32_t *ret_size)
{
    uint32_t which = dice_roll(&run->dice, PRODUCERS + 1);
    struct batch_spec spec = {.count = 1 + (int)dice_roll(&run->dice, 4),
                              .value_bytes = dice_roll(&run->dice, dice_hit(&run->dice, 8) ? 2200 : 300),
                              .timestamp_ms = FIXTURE_NOW_MS + 10 * run->node_count,
                              .first_key = run->node_count * 10 + 1};
    uint8_t *bytes;

    if (which < PRODUCERS) {
        spec.producer_id = 100 + which;
        spec.sequence = run->sequences[which];
        run->sequences[which] += spec.count;
    }
    if (run->fixture.config.compact) /* every key is unique, so compaction removes nothing */
        return batch_make(&spec, ret_size);
    if (which == 0 && dice_hit(&run->dice, 2)) { /* ends the transaction, if there is one */
        bytes = marker_make(spec.producer_id, 0, dice_hit(&run->dice, 3), ret_size);
        record_batch_set_max_timestamp(bytes, *ret_size, spec.timestamp_ms);
        return bytes;
    }
    bytes = batch_make(&spec, ret_size);
    if (which < 2)
        bytes[RECORD_BATCH_ATTRIBUTES_AT + 1] |= RECORD_BATCH_TRANSACTIONAL;
    /* also updates the CRC */
    record_batch_set_max_timestamp(bytes, *ret_size, spec.timestamp_ms + spec.count);
    return bytes;
}

static void number_node(struct follower *run, struct node *node)
{
    node->epoch = run->epoch;
    record_batch_set_offsets(node->bytes, node->base_offset, node->epoch);
    node->same_offset = run->by_offset[node->base_offset % NODES_MAX];
    run->by_offset[node->base_offset % NODES_MAX] = run->node_count++;
}

/* Adds the next batch of the leader's log. Compaction may have left a gap before it. */
static const struct node *add_node(struct follower *run, int parent)
{
    struct node *node = &run->nodes[run->node_count];
    struct record_batch_info info;

    assert_true(run->node_count < NODES_MAX);
    node->bytes = next_bytes(run, &node->size_bytes);
    assert_int_equal(record_batch_read_header(node->bytes, node->size_bytes, &info), PST_OK);
    node->parent = parent;
    node->base_offset = end_of(run, parent) + (dice_hit(&run->dice, 10) ? dice_roll(&run->dice, 5) : 0);
    node->end_offset = node->base_offset + info.last_offset_delta + 1;
    if (parent == NOTHING && dice_hit(&run->dice, 2)) { /* the leader's log may begin inside a batch */
        node->base_offset = run->begin - dice_roll(&run->dice, (uint32_t)info.last_offset_delta + 1);
        if (node->base_offset < 0)
            node->base_offset = 0;
        node->end_offset = node->base_offset + info.last_offset_delta + 1;
    }
    number_node(run, node);
    return node;
}

struct waiter {
    struct log_flush_waiter waiter;
    struct follower *run;
    int node;
};

/* The batch may have been truncated since, and the waiter then stands for nothing. */
static void note_durable(struct log_flush_waiter *waiter, enum pst_status status)
{
    struct waiter *own = CONTAINER_OF(waiter, struct waiter, waiter);
    struct follower *run = own->run;

    assert_true(status == PST_OK || status == PST_OUT_OF_RANGE);
    if (status == PST_OK && comes_after(run, run->tip, own->node) &&
        comes_after(run, own->node, run->durable))
        run->durable = own->node;
    free(own);
}

static void wait_for_tip(struct follower *run)
{
    struct waiter *waiter = malloc(sizeof *waiter);

    assert_non_null(waiter);
    *waiter = (struct waiter){{.end_offset = end_of(run, run->tip), .done = note_durable}, run, run->tip};
    log_flush_wait(run->fixture.log, &waiter->waiter);
}

static void append_as_leader(struct follower *run)
{
    struct node *node = &run->nodes[run->node_count];
    struct batch_spec spec = {.count = 1,
                              .value_bytes = dice_roll(&run->dice, dice_hit(&run->dice, 4) ? 3000 : 300),
                              .timestamp_ms = FIXTURE_NOW_MS + 10 * run->node_count,
                              .first_key = run->node_count * 10 + 1};
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = run->epoch};

    append.bytes = batch_make(&spec, &append.size_bytes);
    *node = (struct node){.parent = run->tip,
                          .base_offset = end_of(run, run->tip),
                          .end_offset = end_of(run, run->tip) + 1,
                          .size_bytes = append.size_bytes};
    node->bytes = batch_make(&spec, &node->size_bytes);
    number_node(run, node);
    log_append_prepare(run->fixture.log);
    log_append(run->fixture.log, &append, 1);
    assert_int_equal(append.outcome, APPEND_OK);
    free(append.bytes);
    run->tip = run->node_count - 1;
    wait_for_tip(run);
}

static void lead(struct follower *run)
{
    log_become_leader(run->fixture.log, ++run->epoch);
    for (unsigned left = 1 + dice_roll(&run->dice, TOGETHER_MAX); left > 0; left--) {
        append_as_leader(run);
        while (dice_hit(&run->dice, 2) && inline_workers_run(run->fixture.workers, &run->dice))
            before_step(run);
    }
    log_become_follower(run->fixture.log);
    run->epoch++;
}

static void replicate(struct follower *run)
{
    unsigned count = 1 + dice_roll(&run->dice, TOGETHER_MAX);
    struct log_replicated append = {.leader_epoch = run->epoch};
    uint8_t *bytes = NULL;
    int tip = run->tip;

    for (unsigned i = 0; i < count; i++) {
        const struct node *node = add_node(run, tip);

        bytes = realloc(bytes, append.size_bytes + node->size_bytes);
        assert_non_null(bytes);
        memcpy(bytes + append.size_bytes, node->bytes, node->size_bytes);
        append.size_bytes += node->size_bytes;
        tip = run->node_count - 1;
    }
    append.bytes = bytes;
    log_append_replicated(run->fixture.log, &append);
    assert_int_equal(append.outcome, APPEND_OK);
    assert_int_equal(append.end_offset, end_of(run, tip));
    run->tip = tip;
    free(bytes);
    if (run->fixture.config.is_durable)
        wait_for_tip(run);
}

static void compact(struct follower *run)
{
    static const struct compaction_settings settings = {
        .key_map_bytes = 1 << 20, .key_map_load = 0.9, .io_buffer_bytes = 1 << 16};
    struct compaction_result result;
    struct log_dirty_range dirt;

    log_measure_dirty_range(run->fixture.log, &dirt);
    if (dirt.dirty_bytes > 0)
        assert_int_equal(log_compact(run->fixture.log, &dirt, &settings, &result), PST_OK);
}

/* Returns the last batch that ends at or before the offset. */
static int last_before(const struct follower *run, int node, int64_t offset)
{
    while (node != NOTHING && run->nodes[node].end_offset > offset)
        node = run->nodes[node].parent;
    return node;
}

static void truncate_log(struct follower *run)
{
    struct log_offsets offsets = log_offsets(run->fixture.log);
    uint32_t span = (uint32_t)(offsets.end - offsets.start + 1);
    int64_t offset;
    int tip, durable = run->durable;
    bool asks_to_save = dice_hit(&run->dice, 3);
    bool saves;

    if (!dice_hit(&run->dice, 4) && span > 40)
        span = 40;
    offset = offsets.end - dice_roll(&run->dice, span);
    tip = last_before(run, run->tip, offset);
    saves = asks_to_save || offset < offsets.high_watermark;
    if (saves)
        begin_saving(run, tip);
    if (!comes_after(run, tip, durable)) /* later batches no longer have to survive */
        run->durable = tip;
    assert_int_equal(
        log_truncate_saving(run->fixture.log, offset, asks_to_save ? SET_ASIDE_UNCERTAIN : SET_ASIDE_NOTHING),
        PST_OK);
    if (saves)
        end_saving(run, tip);
    run->tip = tip;
    run->epoch++;
    if (tip == NOTHING)
        run->begin = log_offsets(run->fixture.log).end;
    assert_int_equal(log_offsets(run->fixture.log).end, end_of(run, tip));
    if (dice_hit(&run->dice, 3)) {
        unsigned one_in = run->one_in;
        int64_t high_watermark = run->fixture.log->high_watermark;

        run->one_in = 0;
        if (run->fixture.config.is_durable) /* a truncation at the end leaves waiting batches hidden */
            workers_drain(run->fixture.workers);
        assert_int_equal(check_path(run, run->fixture.log), tip);
        expect_like_fresh(run, run->fixture.log, tip);
        log_set_high_watermark(run->fixture.log, high_watermark);
        run->one_in = one_in;
    }
}

/* The leader's log begins at another offset. */
static void restart(struct follower *run)
{
    struct log_offsets offsets = log_offsets(run->fixture.log);

    begin_saving(run, NOTHING);
    run->durable = NOTHING;
    run->begin = dice_hit(&run->dice, 2) ? offsets.end + dice_roll(&run->dice, 50)
                                         : dice_roll(&run->dice, (uint32_t)offsets.end + 1);
    assert_int_equal(log_restart_saving(run->fixture.log, run->begin, SET_ASIDE_OBSOLETE), PST_OK);
    end_saving(run, NOTHING);
    run->tip = NOTHING;
    run->epoch++;
    offsets = log_offsets(run->fixture.log);
    assert_int_equal(offsets.start, run->begin);
    assert_int_equal(offsets.end, run->begin);
    assert_int_equal(log_latest_epoch(run->fixture.log), -1);
}

static void flush(struct follower *run)
{
    int tip = run->tip;

    assert_int_equal(log_flush(run->fixture.log), PST_OK);
    run->durable = tip;
}

static void expect_unchanged(const struct held *held)
{
    uint8_t *bytes = malloc(held->slice.length_bytes);

    assert_non_null(bytes);
    assert_int_equal(pread(held->slice.fd, bytes, held->slice.length_bytes, held->slice.position_bytes),
                     held->slice.length_bytes);
    assert_memory_equal(bytes, held->bytes, held->slice.length_bytes);
    free(bytes);
}

static void consume(struct follower *run)
{
    struct log_offsets offsets = log_offsets(run->fixture.log);
    struct held held;
    int64_t at = offsets.start;

    if (offsets.high_watermark == offsets.start || run->held_count == HELD_MAX)
        return;
    at += dice_roll(&run->dice, (uint32_t)(offsets.high_watermark - offsets.start));
    log_read_warm(run->fixture.log, at, offsets.high_watermark);
    assert_int_equal(log_read(run->fixture.log, at, offsets.high_watermark, 1u << 20, true, &held.slice),
                     PST_OK);
    if (held.slice.length_bytes == 0)
        return;
    held.bytes = malloc(held.slice.length_bytes);
    assert_non_null(held.bytes);
    assert_int_equal(pread(held.slice.fd, held.bytes, held.slice.length_bytes, held.slice.position_bytes),
                     held.slice.length_bytes);
    run->held[run->held_count++] = held;
}

static void stop_consuming(struct follower *run)
{
    while (run->held_count > 0) {
        struct held *held = &run->held[--run->held_count];

        expect_unchanged(held);
        segment_unref(held->slice.segment);
        free(held->bytes);
    }
}

static void raise_high_watermark(struct follower *run)
{
    struct log_offsets offsets = log_offsets(run->fixture.log);

    log_set_high_watermark(run->fixture.log,
                           offsets.high_watermark +
                               dice_roll(&run->dice, (uint32_t)(offsets.end - offsets.high_watermark + 1)));
}

static void take_step(struct follower *run)
{
    uint32_t roll = dice_roll(&run->dice, 108);

    journal_tick(log_dir_journal(run->dir));
    sim_window_run_jobs(&run->fixture, &run->dice);
    before_step(run);
    if (roll < 25 && run->fixture.config.is_durable)
        lead(run);
    else if (roll < 40)
        replicate(run);
    else if (roll < 52)
        truncate_log(run);
    else if (roll < 72)
        inline_workers_run(run->fixture.workers, &run->dice);
    else if (roll < 78)
        flush(run);
    else if (roll < 81 && run->fixture.config.compact)
        compact(run);
    else if (roll < 84)
        checkpoint(run);
    else if (roll < 90)
        raise_high_watermark(run);
    else if (roll < 96)
        consume(run);
    else if (roll < 97)
        restart(run);
    else if (roll < 98)
        log_close_files(run->fixture.log);
    else if (roll < 100)
        stop_consuming(run);
    else
        sim_window_step(&run->fixture, &run->dice);
}

static void open_log(struct follower *run)
{
    struct log_opening opening = opening_of(run, run->fixture.path);
    struct log_env env = run->fixture.env;
    char *text = NULL;

    run->clean = false;
    sim_window_configure(&run->fixture, &run->dice, run->turn++, 5000 + dice_roll(&run->dice, 20000));
    run->epoch++;
    env.replicated = true; /* otherwise recovery sets torn tails aside */
    run->dir = sim_journal_open(&run->fixture, &run->dice);
    assert_int_equal(log_open(&env, run->dir, &opening, &run->fixture.config, &run->fixture.log, &text),
                     PST_OK);
    log_become_follower(run->fixture.log);
    log_set_high_watermark(run->fixture.log, log_last_high_watermark(run->fixture.log));
    run->tip = run->durable = check_path(run, run->fixture.log);
    if (run->tip == NOTHING)
        run->begin = log_offsets(run->fixture.log).end;
}

static void close_log(struct follower *run)
{
    log_fixture_close(&run->fixture);
    sim_journal_close(run->dir);
    run->dir = NULL;
}

static void close_cleanly(struct follower *run)
{
    stop_consuming(run);
    workers_drain(run->fixture.workers);
    flush(run);
    checkpoint(run);
    close_log(run);
    run->clean = true;
}

static void lose_power(struct follower *run)
{
    char left[320];
    char old[320];

    run->one_in = 0;
    leave_image(run);
    stop_consuming(run);
    workers_drain(run->fixture.workers);
    close_log(run);
    crash_disk_end();
    snprintf(left, sizeof left, "%s/topic-0", run->image);
    snprintf(old, sizeof old, "%s/old", run->image);
    assert_int_equal(rename(run->fixture.path, old), 0);
    assert_int_equal(rename(left, run->fixture.path), 0);
    crash_disk_begin(run->fixture.root, before_step, run);
}

static void live(struct follower *run)
{
    run->one_in = 3 + dice_roll(&run->dice, 40);
    for (int i = 0; i < 120 && run->node_count + (int)TOGETHER_MAX < NODES_MAX; i++)
        take_step(run);
    run->one_in = 0;
}

static bool is_durable;

static unsigned simulate(uint64_t seed, const char *image)
{
    struct follower *run = calloc(1, sizeof *run);
    unsigned crashes;

    assert_non_null(run);
    run->dice = dice_of(seed);
    run->clean = true;
    run->start = run->cleaned = run->high_watermark = -1;
    run->tip = run->durable = NOTHING;
    run->saved = (struct saved_batches){NOTHING, NOTHING, true};
    for (int i = 0; i < NODES_MAX; i++)
        run->by_offset[i] = NOTHING;
    snprintf(run->image, sizeof run->image, "%s", image);
    log_fixture_init(&run->fixture);
    snprintf(run->reference, sizeof run->reference, "%s-reference", image);
    run->fixture.env.files = &crash_files;
    run->fixture.env.checkpoint = checkpoint_now;
    run->fixture.env.arg = run;
    run->turn = seed;
    run->fixture.config.is_durable = is_durable;
    run->fixture.config.compact = dice_hit(&run->dice, 3);
    run->fixture.config.delete_retention_ms = 1000;
    run->fixture.config.index_interval_bytes = dice_roll(&run->dice, 3000);
    crash_disk_begin(run->fixture.root, before_step, run);
    open_log(run);
    live(run);
    for (int lives = 1; lives < LIVES_MAX && !dice_hit(&run->dice, 3); lives++) {
        if (dice_hit(&run->dice, 2))
            close_cleanly(run);
        else
            lose_power(run);
        open_log(run);
        live(run);
    }
    close_cleanly(run);
    for (int i = 0; i < 4; i++)
        crash(run);
    crashes = run->crashes;
    crash_disk_end();
    log_fixture_free(&run->fixture);
    while (run->node_count > 0)
        free(run->nodes[--run->node_count].bytes);
    free(run);
    return crashes;
}

static void every_crash_leaves_a_path_of_appended_batches(void **state)
{
    (void)state;
    crash_disk_repeat(simulate, CRASHES_DEFAULT);
    sim_window_expect_coverage();
    print_message("%u crashes met flushed batches being set aside\n", crashes_while_saving);
    assert_true(crashes_while_saving > 0);
}

static void the_journal_brings_back_no_truncated_batch(void **state)
{
    (void)state;
    is_durable = true;
    crash_disk_repeat(simulate, DURABLE_CRASHES);
    sim_journal_expect_coverage();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_crash_leaves_a_path_of_appended_batches),
        cmocka_unit_test(the_journal_brings_back_no_truncated_batch),
    };

    char *memory = crash_disk_in_memory();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    temp_dir_remove(memory);
    return failed;
}
