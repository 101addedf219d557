/* The disk limit works on a directory with one log of each kind, and the power fails at any step. No spared
 * record may be missing, and each log may lose only a prefix. The limit deletes no record while a cleanup
 * that loses nothing could meet it, and the files that really occupy the disk end up within it. */
#include "broker/core/log/files/segment.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/manager/cleaner.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "common/minmax.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"
#include "tests/sim/inline_workers.h"

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define CRASHES_DEFAULT   100
#define STEPS             300
#define TXN_RECORDS       3 /* of log_fixture_append_in_txn */
#define SEGMENT_BYTES     5000
#define TABLE_VALUE_BYTES 35000 /* one is enough for the limit to ask for a compaction */
#define DISK_BYTES        400000
#define SETTLE_SECONDS    20  /* the limit may wait for a floor, then for a reader, and then to report */
#define UNMEASURED_BYTES  300 /* the aborts in an active segment count once it is sealed */
#define DAY_MS            86400000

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
    TABLE, /* compacted, and large enough for the cleaner; all records have one key */
    FOR_EVER,
    PAUSED,
    UNCONFIRMED,
    DEAD_LETTERS,
    MIRRORED,
    KINDS
};

static const char *const kind_names[KINDS] = {
    "retention.ms", "retention.bytes", "jobs",    "delayed records",
    "transactions", "a backup",        "tiering", "compaction",
    "old values",   "no retention",    "a pause", "an unconfirmed retention",
    "dead letters", "a mirror's copy"};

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
    unsigned step;
    unsigned clock_step;               /* the clock was set back in this step; 0: never */
    unsigned written_in[KINDS][STEPS]; /* the step of each record of BY_TIME, BY_SIZE and TIERED */
    int64_t limit_bytes;
    int64_t found_bytes;      /* in use when that limit was set */
    struct log_slice stopped; /* of BY_TIME, in a response that its consumer does not read */
    int32_t sequence;
    bool is_limiting;
    unsigned crashes;
};

static bool was_shortened[KINDS];
static unsigned lossless_count; /* of limits that only a cleanup has met */

/* This replaces the C library's function. */
int statvfs(const char *path, struct statvfs *ret)
{
    (void)path;
    *ret = (struct statvfs){
        .f_bsize = 1, .f_frsize = 1, .f_blocks = DISK_BYTES, .f_bfree = DISK_BYTES, .f_bavail = DISK_BYTES};
    return 0;
}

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
    config.segment_bytes = kind == TABLE ? INT32_MAX : SEGMENT_BYTES;
    config.has_disk_limit = true;
    config.retention_ms = kind == FOR_EVER || kind == BY_SIZE ? -1 : DAY_MS;
    config.retention_bytes = kind == BY_SIZE ? INT32_MAX : -1;
    config.local_retention_ms = config.local_retention_bytes = -1;
    config.floor = kind == QUEUE ? LOG_FLOOR_WAITS : kind == DELAYED ? LOG_FLOOR_MOVES : LOG_FLOOR_NONE;
    config.uploads = kind == BACKED_UP || kind == TIERED;
    config.is_tiered = config.may_have_remote_part = kind == TIERED;
    config.compact = kind == COMPACTED || kind == TABLE;
    config.max_compaction_lag_ms = INT64_MAX;
    config.min_cleanable_ratio = 1;
    config.cleanup_paused = kind == PAUSED;
    config.limit_exemption = kind == DEAD_LETTERS ? LIMIT_EXEMPTS_DEAD_LETTERS : LIMIT_EXEMPTS_NOTHING;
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
    const struct cleaner_settings cleaner = {.threads = 1,
                                             .key_map_bytes = 4096,
                                             .key_map_load = 0.9,
                                             .io_buffer_bytes = 1 << 17,
                                             .io_bytes_per_second = 1e18,
                                             .backoff_ms = DAY_MS};
    struct log_manager_settings settings = {.cleaner = &cleaner,
                                            .env = &dir->fixture.env,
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

static void pass_second(struct run *run, struct directory *dir)
{
    manual_clock_advance_ms(&dir->fixture.clock, 1000);
    log_manager_tick(dir->manager);
    /* The pass runs in any order with the seals that are still waiting. */
    while (inline_workers_run(dir->fixture.workers, &run->dice))
        continue;
    cleaner_settle(dir->manager->cleaner);
}

static int64_t set_limit(struct run *run, struct directory *dir)
{
    int64_t limit_bytes = 1 + used_bytes(dir) * (60 + dice_roll(&run->dice, 45)) / 100;

    log_manager_set_limit(dir->manager, (struct disk_limit){.bytes = limit_bytes});
    return limit_bytes;
}

/* ---- checks ---- */

static void check_batches(const struct run *run, struct log *log, enum kind kind)
{
    int64_t from = kind == TABLE ? max_i64(log_offsets(log).end - 1, 0) : log_offsets(log).local_start;

    for (int64_t offset = from; offset < log_offsets(log).end;) {
        uint8_t bytes[TABLE_VALUE_BYTES + SEGMENT_BYTES];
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
    set_limit(run, &after);
    pass_second(run, &after);
    pass_second(run, &after);
    check_logs(run, &after, least_ends);
    close_directory(&after);
    workers_free(after.fixture.workers);
}

static void before_file_operation(void *arg)
{
    struct run *run = arg;

    if (run->is_limiting && dice_hit(&run->dice, 200))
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

    spec.value_bytes =
        kind == TABLE ? TABLE_VALUE_BYTES : dice_roll(&run->dice, kind < COMPACTED ? 4000 : 300);
    if (kind == BY_SIZE) /* each producer writes once, and makes the later snapshots larger */
        spec.producer_id = 1000 + run->step;
    if (kind == BY_TIME || kind == BY_SIZE || kind == TIERED)
        run->written_in[kind][run->end[kind]] = run->step;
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
        if (kind == DELAYED)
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

static void stop_or_resume_consumer(struct run *run)
{
    struct log *log = run->live.logs[BY_TIME];
    struct log_offsets offsets = log_offsets(log);

    segment_unref(run->stopped.segment);
    run->stopped = (struct log_slice){0};
    if (offsets.start < offsets.end && !dice_hit(&run->dice, 3))
        assert_int_equal(log_fixture_read(log, offsets.start, offsets.end, 1, &run->stopped), PST_OK);
}

/* ---- the limit ---- */

/* Plays the queue's keeper and the relay, which act once the limit is reached. All delayed records but the
 * first count as delivered, and the last record stands for that one's copy. */
static void raise_floors(struct run *run)
{
    struct log *delayed = run->live.logs[DELAYED];
    int64_t *from = &run->spared_from[DELAYED], kept_end;

    if (log_dir_limit(log_dir_of(delayed))->is_reached)
        log_keep_from(run->live.logs[QUEUE], run->spared_from[QUEUE]);
    log_kept_bytes(delayed, &kept_end);
    while (*from < kept_end)
        run->copies_end[++*from] = run->end[DELAYED];
    log_keep_from(delayed, *from);
}

/* Returns the size of the files that belong to segments, and of a deleted one that is still open. */
static int64_t occupied_bytes(const struct run *run)
{
    char pattern[PATH_BYTES];
    struct stat info;
    int64_t bytes = 0;
    glob_t found;

    assert_int_equal(glob(path_printf(pattern, "%s/topic-*/0*", run->live.fixture.root), 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (strstr(found.gl_pathv[i], ".log") == NULL && stat(found.gl_pathv[i], &info) == 0)
            bytes += info.st_size;
    globfree(&found);
    if (run->stopped.segment != NULL &&
        run->stopped.segment_base_offset < log_offsets(run->live.logs[BY_TIME]).start)
        bytes += run->stopped.segment->size_bytes;
    return bytes + used_bytes(&run->live);
}

static int64_t closed_bytes_below(struct log *log, int64_t offset)
{
    return log_size_bytes(log) -
           log_bytes_above(log, min_i64(offset, log_backlog(log, INT64_MAX).active_offset));
}

/* Uploaded segments, finished jobs, delivered records and old values. */
static int64_t lossless_bytes(const struct run *run)
{
    struct log *const *logs = run->live.logs;

    return closed_bytes_below(logs[TIERED], run->spared_from[TIERED]) +
           closed_bytes_below(logs[QUEUE], run->spared_from[QUEUE]) +
           closed_bytes_below(logs[DELAYED], INT64_MAX) +
           max_i64(log_size_bytes(logs[TABLE]) / TABLE_VALUE_BYTES - 1, 0) * TABLE_VALUE_BYTES;
}

static int64_t lost_records(const struct directory *dir)
{
    return log_offsets(dir->logs[BY_TIME]).start + log_offsets(dir->logs[BY_SIZE]).start +
           log_offsets(dir->logs[IN_TXN]).start + log_offsets(dir->logs[BACKED_UP]).start;
}

static int64_t bytes_for_the_store(const struct run *run)
{
    int64_t bytes = 0;

    for (enum kind kind = BACKED_UP; kind <= TIERED; kind++)
        bytes += log_bytes_above(run->live.logs[kind], run->spared_from[kind]) +
                 log_side_bytes_above(run->live.logs[kind], run->spared_from[kind]);
    return bytes;
}

static void check_space(struct run *run)
{
    int64_t room_bytes = (DISK_BYTES - run->limit_bytes) / 4;
    struct limit_plan plan = {
        .manager = run->live.manager, .limit_bytes = run->limit_bytes, .is_preview = true};
    char obstacle[LIMIT_TEXT_BYTES];

    manual_clock_advance_ms(&run->live.fixture.clock, LIMIT_OPEN_MS); /* for a deletion in the last pass */
    assert_int_equal(limit_plan_make(&plan), PST_OK);
    limit_plan_free(&plan);
    require(run, plan.used_bytes + UNMEASURED_BYTES >= occupied_bytes(run), BY_SIZE,
            "or another has files that the limit does not count");
    if (log_manager_limit_is_exceeded(run->live.manager, 0, obstacle))
        return;
    require(run, occupied_bytes(run) - bytes_for_the_store(run) <= run->limit_bytes + UNMEASURED_BYTES,
            BY_TIME, "or another stays above the limit");
    require(run,
            occupied_bytes(run) <=
                max_i64(run->limit_bytes, run->found_bytes) + max_i64(room_bytes, 0) + UNMEASURED_BYTES,
            TIERED, "or a backup fills the disk while it waits for the store");
}

/* Returns the step in which the log's first segment got its last record. A segment from before the clock was
 * set back is as old as the first one from after that. */
static unsigned step_of_first_segment(const struct run *run, enum kind kind)
{
    struct log *log = run->live.logs[kind];
    struct limit_segment segment;

    for (int64_t offset = log_offsets(log).start; log_limit_segment(log, offset, NULL, &segment);
         offset = segment.end_offset)
        if (run->written_in[kind][offset] >= run->clock_step)
            return run->written_in[kind][segment.end_offset - 1];
    return STEPS;
}

/* The limit has just deleted, or rolled for the store, the segment of `kind` that ends at this offset. */
static void check_turn(const struct run *run, enum kind kind, int64_t end_offset)
{
    for (enum kind other = BY_TIME; other <= BY_SIZE; other++)
        require(run, run->written_in[kind][end_offset - 1] <= step_of_first_segment(run, other), kind,
                "has given up a segment while another keeps an older one");
}

/* Sets a new limit, or lets the last one meet what has been appended since. */
static void apply_limit(struct run *run)
{
    struct directory *dir = &run->live;
    bool is_new = run->limit_bytes == 0 || dice_hit(&run->dice, 2);
    int64_t lost_before = lost_records(dir), occupied_before, kept_bytes;
    int64_t starts[] = {log_offsets(dir->logs[BY_TIME]).start, log_offsets(dir->logs[BY_SIZE]).start};
    int64_t tiered_active = log_backlog(dir->logs[TIERED], INT64_MAX).active_offset;

    if (is_new) {
        log_manager_set_limit(dir->manager, (struct disk_limit){0});
        pass_second(run, dir); /* which ends the waiting seals */
        run->limit_bytes = set_limit(run, dir);
        run->found_bytes = occupied_bytes(run);
    }
    occupied_before = occupied_bytes(run);
    kept_bytes = occupied_before - lossless_bytes(run);
    for (int i = 0; i < SETTLE_SECONDS; i++) {
        pass_second(run, dir);
        raise_floors(run);
    }
    check_space(run);
    for (enum kind kind = BY_TIME; kind <= BY_SIZE; kind++)
        if (log_offsets(dir->logs[kind]).start > starts[kind])
            check_turn(run, kind, log_offsets(dir->logs[kind]).start);
    if (log_backlog(dir->logs[TIERED], INT64_MAX).active_offset >
        tiered_active) /* which makes a tiny object */
        check_turn(run, TIERED, run->end[TIERED]);
    /* The rolls of the cleanup write a few indexes and snapshots. */
    if (is_new && kept_bytes + 500 <= run->limit_bytes) {
        require(run, lost_records(dir) == lost_before, BY_TIME,
                "or another has lost records, although a cleanup could meet the limit");
        lossless_count += occupied_before > run->limit_bytes;
    }
    if (lost_records(dir) == lost_before)
        return;
    require(run, log_offsets(dir->logs[TIERED]).local_start == run->spared_from[TIERED], TIERED,
            "keeps uploaded segments while another loses records");
    require(run, !is_new || occupied_bytes(run) > run->limit_bytes - 2 * SEGMENT_BYTES, BY_TIME,
            "or another has lost more than the limit needs");
}

static void take_step(struct run *run)
{
    enum kind kind = dice_roll(&run->dice, dice_hit(&run->dice, 2) ? KINDS : COMPACTED);
    unsigned choice = dice_roll(&run->dice, 20);
    struct log *log = run->live.fixture.log = run->live.logs[kind];

    manual_clock_advance_ms(&run->live.fixture.clock, 10);
    if (run->clock_step == 0 && dice_hit(&run->dice, STEPS)) {
        run->clock_step = run->step;
        run->live.fixture.clock.wall_base_ms -= DAY_MS / 48; /* more than a run lasts */
    }
    if (log_append_blocks(log))
        log_append_prepare(log);
    if (choice < 13) {
        append(run, kind);
    } else if (choice < 18) {
        release_records(run, kind);
    } else if (choice < 19) {
        flush(run, kind);
        stop_or_resume_consumer(run);
    } else {
        run->is_limiting = true;
        apply_limit(run);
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
    for (run.step = 1; run.step < STEPS; run.step++)
        take_step(&run);
    crash(&run);
    segment_unref(run.stopped.segment);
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
    assert_true(lossless_count > 0);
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
