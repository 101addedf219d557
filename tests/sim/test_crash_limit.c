/* The disk limit works on a directory with one log of each kind, and the power fails at any step. No spared
 * record may be missing, and each log may lose only a prefix. */
#include "broker/core/log/log_tier.h"
#include "broker/core/log/manager/limit_watch.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"
#include "tests/sim/inline_workers.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define CRASHES_DEFAULT 100
#define STEPS           300
#define TXN_RECORDS     3 /* of log_fixture_append_in_txn */
#define SEGMENT_BYTES   5000
#define DAY_MS          86400000

/* The kind is also the log's partition. The kinds from COMPACTED on are spared whole. */
enum kind {
    BY_TIME,
    BY_SIZE,
    QUEUE,
    DELAYED,
    IN_TXN,
    BACKED_UP,
    TIERED,
    COMPACTED,
    FOR_EVER,
    PAUSED,
    UNCONFIRMED,
    DEAD_LETTERS,
    MIRRORED,
    KINDS
};

static const char *const kind_names[KINDS] = {"retention.ms",
                                              "retention.bytes",
                                              "jobs",
                                              "delayed records",
                                              "transactions",
                                              "a backup",
                                              "tiering",
                                              "compaction",
                                              "no retention",
                                              "a pause",
                                              "an unconfirmed retention",
                                              "dead letters",
                                              "a mirror's copy"};

struct directory {
    struct log_fixture fixture;
    struct log_manager *manager;
    struct log *logs[KINDS];
};

struct run {
    uint64_t seed;
    struct dice dice;
    struct directory live;
    const char *image;
    int64_t end[KINDS], durable_end[KINDS];
    int64_t spared_from[KINDS];
    int64_t copies_end[STEPS + 1]; /* for each start of DELAYED, the end of the records that were moved from
                                      below it */
    int32_t sequence;
    bool is_limiting;
    unsigned crashes;
};

static bool was_shortened[KINDS];

static void require(const struct run *run, bool condition, enum kind kind, const char *otherwise)
{
    if (condition)
        return;
    printf("PENSTOCK_SEED=%" PRIu64 ": the log with %s %s\n", run->seed, kind_names[kind], otherwise);
    fail();
}

/* ---- a directory ---- */

static struct log_config config_of_kind(struct log_config config, enum kind kind)
{
    config.segment_bytes = SEGMENT_BYTES;
    config.has_disk_limit = true;
    config.retention_ms = kind == FOR_EVER || kind == BY_SIZE ? -1 : DAY_MS;
    config.retention_bytes = kind == BY_SIZE ? INT32_MAX : -1;
    config.local_retention_ms = config.local_retention_bytes = -1;
    config.floor = kind == QUEUE ? LOG_FLOOR_WAITS : kind == DELAYED ? LOG_FLOOR_MOVES : LOG_FLOOR_NONE;
    config.uploads = kind == BACKED_UP || kind == TIERED;
    config.is_tiered = config.may_have_remote_part = kind == TIERED;
    config.compact = kind == COMPACTED;
    config.cleanup_paused = kind == PAUSED;
    config.is_exempt_from_limit = kind == DEAD_LETTERS;
    config.writer = kind == MIRRORED ? LOG_WRITER_SOURCE : LOG_WRITER_CLIENTS;
    return config;
}

static bool is_confirmed(void *arg, struct str topic, int32_t partition)
{
    (void)arg;
    (void)topic;
    return partition != UNCONFIRMED;
}

static void open_directory(struct directory *dir, const char *path)
{
    struct log_manager_settings settings = {.env = &dir->fixture.env,
                                            .dirs = &path,
                                            .dir_count = 1,
                                            .node_id = 1,
                                            .retention_check_interval_ms = INT32_MAX,
                                            .recovery_point_interval_ms = 7000,
                                            .start_offset_interval_ms = 5000,
                                            .high_watermark_interval_ms = INT32_MAX,
                                            .may_retain = is_confirmed};
    char *text;

    assert_int_equal(log_manager_new(&settings, &dir->manager, &text), PST_OK);
    for (enum kind kind = 0; kind < KINDS; kind++) {
        struct log_config config = config_of_kind(dir->fixture.config, kind);
        struct log_wanted wanted = {.partition = (int32_t)kind};

        log_manager_open(dir->manager, STR_LITERAL("topic"), &(struct uuid){{7}}, &config, &wanted, 1);
        assert_int_equal(wanted.status, PST_OK);
        dir->logs[kind] = log_manager_find(dir->manager, STR_LITERAL("topic"), wanted.partition);
    }
}

static void close_directory(struct directory *dir)
{
    workers_drain(dir->fixture.workers);
    assert_int_equal(log_manager_close(dir->manager), PST_OK);
    dir->fixture.log = NULL;
}

static int64_t used_bytes(const struct directory *dir)
{
    int64_t bytes = 0;

    for (enum kind kind = 0; kind < KINDS; kind++)
        bytes += log_size_bytes(dir->logs[kind]);
    return bytes;
}

static int64_t deleted_records(const struct directory *dir)
{
    int64_t count = 0;

    for (enum kind kind = 0; kind < KINDS; kind++)
        count += log_offsets(dir->logs[kind]).start;
    return count;
}

/* The pass runs in any order with the seals that are still waiting. */
static void apply_limit(struct run *run, struct directory *dir)
{
    int64_t limit_bytes = 1 + used_bytes(dir) * (60 + dice_roll(&run->dice, 45)) / 100;
    int64_t deleted_before = deleted_records(dir);

    log_manager_set_limit(dir->manager, (struct disk_limit){.bytes = limit_bytes});
    manual_clock_advance_ms(&dir->fixture.clock, 1000);
    log_manager_tick(dir->manager);
    while (inline_workers_run(dir->fixture.workers, &run->dice))
        continue;
    if (dir != &run->live || deleted_records(dir) == deleted_before)
        return;
    require(run, used_bytes(dir) > limit_bytes - SEGMENT_BYTES, BY_TIME,
            "or another has lost more than the limit needs");
    require(run, log_offsets(dir->logs[TIERED]).local_start == run->spared_from[TIERED], TIERED,
            "keeps uploaded segments while another loses records");
}

/* ---- checks ---- */

static void check_batches(const struct run *run, struct log *log, enum kind kind)
{
    for (int64_t offset = log_offsets(log).local_start; offset < log_offsets(log).end;) {
        uint8_t bytes[SEGMENT_BYTES];
        struct record_batch_info batch = {0};
        struct log_slice slice;

        assert_int_equal(log_fixture_read(log, offset, log_offsets(log).end, 1, &slice), PST_OK);
        require(run,
                pread(slice.fd, bytes, sizeof bytes, slice.position_bytes) >= (ssize_t)slice.length_bytes &&
                    record_batch_read_header(bytes, slice.length_bytes, &batch) == PST_OK &&
                    record_batch_crc_matches(bytes, batch.size_bytes) && batch.base_offset == offset &&
                    batch.record_count > 0,
                kind, "has lost more than a prefix");
        segment_unref(slice.segment);
        offset = batch.last_offset + 1;
    }
}

static void check_logs(const struct run *run, const struct directory *dir, const int64_t *least_ends)
{
    for (enum kind kind = 0; kind < KINDS; kind++) {
        struct log_offsets offsets = log_offsets(dir->logs[kind]);

        require(run, offsets.local_start <= run->spared_from[kind], kind, "has lost a spared record");
        require(run, offsets.end >= least_ends[kind], kind, "has lost its end");
        require(run, kind != TIERED || offsets.start == 0, kind, "has lost its remote part");
        require(run, kind != DELAYED || offsets.end >= run->copies_end[offsets.start], kind,
                "has lost both copies of a moved record");
        check_batches(run, dir->logs[kind], kind);
        was_shortened[kind] |= offsets.local_start > 0;
    }
}

/* After a start, the limit runs before the logs have learned what is finished or uploaded. */
static void crash(struct run *run)
{
    enum crash_kind kind = dice_hit(&run->dice, 4) ? CRASH_KILL : CRASH_POWER;
    const int64_t *least_ends = kind == CRASH_KILL ? run->end : run->durable_end;
    struct directory after = {.fixture = run->live.fixture};

    run->crashes++;
    crash_disk_image(run->image, kind, &run->dice);
    assert_int_equal(workers_new("", 1, &after.fixture.workers), PST_OK);
    after.fixture.env.workers = after.fixture.env.syncers = after.fixture.workers;
    after.fixture.env.files = &unsynced_files;
    after.fixture.env.clock = &after.fixture.clock.clock;
    open_directory(&after, run->image);
    check_logs(run, &after, least_ends);
    apply_limit(run, &after);
    check_logs(run, &after, least_ends);
    close_directory(&after);
    workers_free(after.fixture.workers);
}

static void before_file_operation(void *arg)
{
    struct run *run = arg;

    if (run->is_limiting && dice_hit(&run->dice, 100))
        crash(run);
}

/* ---- steps ---- */

/* A mirror's copy refuses clients, so it is a plain log for the moment of the append. */
static void append(struct run *run, enum kind kind)
{
    struct log_fixture *fixture = &run->live.fixture;
    struct log_config plain = config_of_kind(fixture->config, BY_TIME),
                      own = config_of_kind(fixture->config, kind);
    struct batch_spec spec = {.count = 1, .timestamp_ms = clock_wall_ms(fixture->env.clock)};

    spec.value_bytes = dice_roll(&run->dice, kind < COMPACTED ? 4000 : 300);
    if (kind == MIRRORED)
        log_set_config(fixture->log, &plain);
    if (kind == IN_TXN)
        log_fixture_append_in_txn(fixture, TXN_RECORDS * run->sequence++);
    else
        log_fixture_append(fixture, &spec);
    if (kind == MIRRORED)
        log_set_config(fixture->log, &own);
    run->end[kind] = log_offsets(fixture->log).end;
    if (kind == BY_TIME || kind == BY_SIZE)
        run->spared_from[kind] = run->end[kind];
}

static void flush(struct run *run, enum kind kind)
{
    assert_int_equal(log_flush(run->live.logs[kind]), PST_OK);
    run->durable_end[kind] = run->end[kind];
}

/* Finishes jobs, moves delayed records, ends the transaction, or uploads the closed segments. */
static void release_records(struct run *run, enum kind kind)
{
    struct log *log = run->live.logs[kind];
    int64_t *from = &run->spared_from[kind];

    if (kind == QUEUE || kind == DELAYED) {
        while (*from < run->end[kind] && !dice_hit(&run->dice, 6)) {
            ++*from;
            if (kind == DELAYED)
                run->copies_end[*from] = run->end[kind];
        }
        log_keep_from(log, *from);
    } else if (kind == IN_TXN && *from < run->end[kind]) {
        assert_int_equal(log_fixture_end_txn(&run->live.fixture, dice_hit(&run->dice, 2)).outcome, APPEND_OK);
        *from = ++run->end[kind];
    } else if (kind == BACKED_UP || kind == TIERED) {
        workers_drain(run->live.fixture.workers);
        flush(run, kind);
        *from = log_backlog(log, 0).active_offset;
        log_set_tiered_end(log, *from);
        log_set_deletable_end(log, kind == TIERED ? *from : 0);
    }
}

static void take_step(struct run *run)
{
    enum kind kind = dice_roll(&run->dice, dice_hit(&run->dice, 2) ? KINDS : COMPACTED);
    unsigned choice = dice_roll(&run->dice, 20);
    struct log *log = run->live.fixture.log = run->live.logs[kind];

    manual_clock_advance_ms(&run->live.fixture.clock, 10);
    if (log_append_blocks(log))
        log_append_prepare(log);
    if (choice < 13) {
        append(run, kind);
    } else if (choice < 18) {
        release_records(run, kind);
    } else if (choice < 19) {
        flush(run, kind);
    } else {
        run->is_limiting = true;
        apply_limit(run, &run->live);
        run->is_limiting = false;
        check_logs(run, &run->live, run->end);
    }
}

static unsigned simulate(uint64_t seed, const char *image)
{
    struct run run = {.seed = seed, .dice = dice_of(seed), .image = image};

    log_fixture_init(&run.live.fixture);
    run.live.fixture.env.files = &crash_files;
    crash_disk_begin(run.live.fixture.root, before_file_operation, &run);
    open_directory(&run.live, run.live.fixture.root);
    for (unsigned i = 0; i < STEPS; i++)
        take_step(&run);
    crash(&run);
    close_directory(&run.live);
    crash_disk_end();
    log_fixture_free(&run.live.fixture);
    return run.crashes;
}

static void the_limit_takes_only_a_prefix_that_is_not_spared(void **state)
{
    (void)state;
    crash_disk_repeat(simulate, CRASHES_DEFAULT);
    for (enum kind kind = 0; kind < COMPACTED; kind++) {
        if (!was_shortened[kind])
            fail_msg("the limit has never shortened the log with %s", kind_names[kind]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_limit_takes_only_a_prefix_that_is_not_spared),
    };
    char *memory = crash_disk_in_memory();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    temp_dir_remove(memory);
    return failed;
}
