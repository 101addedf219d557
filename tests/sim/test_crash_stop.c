/* A clean shutdown of many partitions, interrupted by a power loss. Records flushed earlier must survive,
 * and all records must if the clean-shutdown file exists. Durable logs have a journal, whose checkpoints sync
 * the whole file system. */
#include "broker/core/log/files/open_files.h"
#include "broker/core/log/journal.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/manager/log_manager.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"
#include "tests/sim/inline_workers.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define CRASHES_DEFAULT 60
#define PARTITIONS      70 /* enough to be synced together */
#define JOURNAL_BYTES   (128 << 10)
#define DURABLE_PASSES  7 /* enough to reuse a file of the journal */
#define FILES_MAX       30
#define TOPIC           STR_LITERAL("topic")

static const struct uuid topic_id = {{7}};

struct run {
    struct dice dice;
    struct log_fixture fixture;
    const char *image;
    int64_t end[PARTITIONS];
    int64_t durable_end[PARTITIONS];
    unsigned crashes;
    bool stopped;
};

static struct log *open_log(const struct log_fixture *fixture, struct log_manager *manager, int32_t partition)
{
    struct log_wanted wanted = {.partition = partition};

    log_manager_open(manager, TOPIC, &topic_id, &fixture->config, &wanted, 1);
    assert_int_equal(wanted.status, PST_OK);
    return log_manager_find(manager, TOPIC, partition);
}

static void recover(const struct run *run, enum crash_kind kind)
{
    struct log_fixture after = run->fixture;
    struct log_manager *manager;
    bool all;

    after.env.files = &unsynced_files;
    assert_int_equal(workers_new("", 1, &after.workers), PST_OK);
    after.env.workers = after.env.syncers = after.workers;
    manager = quiet_manager_new(&after, &run->image, 1, NULL);
    all = kind == CRASH_KILL || log_manager_was_closed(manager);
    assert_true(!run->stopped || log_manager_was_closed(manager));
    for (int32_t i = 0; i < PARTITIONS; i++) {
        after.log = open_log(&after, manager, i);
        assert_true(log_offsets(after.log).end >= (all ? run->end[i] : run->durable_end[i]));
        assert_false(after.config.is_durable && log_is_short(after.log));
        assert_int_equal(log_fixture_read_all(&after), log_offsets(after.log).end);
    }
    assert_int_equal(log_manager_close(manager), PST_OK);
    workers_free(after.workers);
}

static void crash(struct run *run)
{
    enum crash_kind kind = dice_hit(&run->dice, 4) ? CRASH_KILL : CRASH_POWER;

    run->crashes++;
    crash_disk_image(run->image, kind, &run->dice);
    recover(run, kind);
}

static void before_step(void *arg)
{
    struct run *run = arg;

    if (dice_hit(&run->dice, 300))
        crash(run);
}

static int sync_one(const char *path, const struct stat *info, int type, struct FTW *place)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    (void)info;
    (void)type;
    (void)place;
    assert_true(fd >= 0);
    assert_int_equal(crash_files.fsync(fd), 0);
    close(fd);
    return 0;
}

static char synced_root[300];

/* Syncs the files first, then the directories. */
static int sync_everything(int fd)
{
    (void)fd;
    return nftw(synced_root, sync_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void fill(struct run *run, struct log_manager *manager)
{
    struct batch_spec spec = {.count = 1, .timestamp_ms = FIXTURE_NOW_MS, .producer_id = 5};

    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct log *log = open_log(&run->fixture, manager, i);
        unsigned batches = dice_roll(&run->dice, 6);

        run->fixture.log = log;
        spec.sequence = 0;
        for (unsigned k = 0; k < batches; k++, spec.sequence++) {
            spec.value_bytes = dice_roll(&run->dice, 3000);
            if (log_append_blocks(log))
                log_append_prepare(log);
            log_fixture_append(&run->fixture, &spec);
            run->end[i] = log_offsets(log).end;
            if (!dice_hit(&run->dice, 4))
                continue;
            assert_int_equal(log_flush(log), PST_OK);
            run->durable_end[i] = log_offsets(log).end;
        }
        run->fixture.log = NULL;
    }
}

static void expect_success(struct log_flush_waiter *waiter, enum pst_status status)
{
    (void)waiter;
    assert_int_equal(status, PST_OK);
}

/* Each pass gives most logs a record, and is one round after the first. */
static void fill_journal(struct run *run, struct log_manager *manager)
{
    struct batch_spec spec = {.count = 1, .timestamp_ms = FIXTURE_NOW_MS};
    struct log_flush_waiter waiters[PARTITIONS];

    for (int32_t i = 0; i < PARTITIONS; i++)
        open_log(&run->fixture, manager, i);
    for (int32_t pass = 0; pass < DURABLE_PASSES; pass++) {
        for (int32_t i = pass; i < PARTITIONS; i++) {
            struct log *log = run->fixture.log = log_manager_find(manager, TOPIC, i);

            spec.value_bytes = 400 + dice_roll(&run->dice, 400);
            if (log_append_blocks(log))
                log_append_prepare(log);
            log_fixture_append(&run->fixture, &spec);
            run->end[i] = log_offsets(log).end;
            waiters[i] = (struct log_flush_waiter){.end_offset = run->end[i], .done = expect_success};
            log_flush_wait(log, &waiters[i]);
        }
        workers_drain(run->fixture.workers);
        memcpy(run->durable_end, run->end, sizeof run->end);
    }
    run->fixture.log = NULL;
    assert_true(journal_count(log_dir_journal(log_manager_dir(manager, 0)), JOURNAL_CHECKPOINTS) >= 2);
    crash(run);
}

static bool is_durable;

static unsigned simulate(uint64_t seed, const char *image)
{
    struct run *run = calloc(1, sizeof *run);
    struct log_manager_settings settings;
    struct log_manager *manager;
    const char *root;
    unsigned crashes;
    char *text;

    assert_non_null(run);
    run->dice = dice_of(seed);
    run->image = image;
    log_fixture_init(&run->fixture);
    run->fixture.env.files = &crash_files;
    run->fixture.config.segment_bytes = is_durable ? 10000 : 5000;
    run->fixture.config.is_durable = is_durable;
    root = run->fixture.root;
    snprintf(synced_root, sizeof synced_root, "%s", root);
    open_files_set_max(is_durable ? 2 * PARTITIONS : FILES_MAX); /* a log is synced before its files close */
    crash_disk_begin(root, before_step, run);
    settings = (struct log_manager_settings){
        .env = &run->fixture.env, .dirs = &root, .dir_count = 1, .node_id = 1, .sync_all = sync_everything};
    assert_int_equal(log_manager_new(&settings, &manager, &text), PST_OK);
    (is_durable ? fill_journal : fill)(run, manager);
    assert_int_equal(log_manager_close(manager), PST_OK);
    run->stopped = true;
    crash(run);
    crashes = run->crashes;
    crash_disk_end();
    log_fixture_free(&run->fixture);
    free(run);
    return crashes;
}

static void a_stop_that_is_interrupted_loses_nothing(void **state)
{
    (void)state;
    crash_disk_repeat(simulate, CRASHES_DEFAULT);
}

static void nor_does_one_with_a_journal(void **state)
{
    (void)state;
    is_durable = true;
    journal_force_file_bytes(JOURNAL_BYTES);
    crash_disk_repeat(simulate, CRASHES_DEFAULT / 2);
}

/* Leaves a closed log with one batch, and returns the size of its segment, whose path is `segment`. */
static off_t store_one_batch(struct log_fixture *fixture, char segment[PATH_MAX])
{
    struct stat info;

    log_fixture_init(fixture);
    log_fixture_open(fixture, false, 0);
    log_fixture_append(fixture, &(struct batch_spec){.count = 1, .timestamp_ms = FIXTURE_NOW_MS});
    log_fixture_close(fixture);
    snprintf(segment, PATH_MAX, "%s/%020d.log", fixture->path, 0);
    assert_int_equal(stat(segment, &info), 0);
    return info.st_size;
}

/* Returns the size that the segment has after a power cut. */
static off_t synced_size(const struct log_fixture *fixture, const char *segment)
{
    struct dice dice = dice_of(1);
    char image[300], copy[PATH_MAX];
    struct stat info;

    snprintf(image, sizeof image, "%s.image", fixture->root);
    snprintf(copy, sizeof copy, "%s%s", image, segment + strlen(fixture->root));
    crash_disk_image(image, CRASH_KEEPS_NAMES, &dice);
    assert_int_equal(stat(copy, &info), 0);
    return info.st_size;
}

static void ignore_step(void *arg)
{
    (void)arg;
}

/* After a clean stop, a start reports zeros after the last batch as damage. */
static void zeros_that_a_recovery_has_removed_stay_away_after_a_stop(void **state)
{
    (void)state;
    for (int was_killed = 0; was_killed <= 1; was_killed++) {
        struct log_fixture fixture;
        char segment[PATH_MAX];
        off_t size_bytes = store_one_batch(&fixture, segment);

        assert_int_equal(truncate(segment, 65536), 0);
        fixture.env.files = &crash_files;
        crash_disk_begin(fixture.root, ignore_step, NULL);
        if (was_killed) { /* after an earlier recovery had truncated the file */
            int fd = crash_files.open(segment, O_RDWR, 0);

            assert_int_equal(crash_files.ftruncate(fd, size_bytes), 0);
            crash_files.close(fd);
        }
        log_fixture_open(&fixture, false, 1);
        log_fixture_close(&fixture);
        assert_int_equal(synced_size(&fixture, segment), size_bytes);
        crash_disk_end();
        log_fixture_free(&fixture);
    }
}

static void a_stop_removes_what_a_failed_append_has_written(void **state)
{
    struct log_fixture fixture;
    char segment[PATH_MAX];
    off_t size_bytes = store_one_batch(&fixture, segment);
    struct batch_spec spec = {.count = 1, .value_bytes = 9000, .timestamp_ms = FIXTURE_NOW_MS};
    uint32_t batch_bytes;
    uint8_t *batch = batch_make(&spec, &batch_bytes);
    struct stat info;

    (void)state;
    fixture.env.files = &failing_files;
    log_fixture_open(&fixture, true, 1);
    failing.pwritev_partial_bytes = 4000;
    failing.pwritev_errno = ENOSPC;
    (void)log_fixture_append_bytes(&fixture, batch, batch_bytes);
    failing.pwritev_errno = 0;
    assert_int_equal(log_offsets(fixture.log).end, 1);
    log_fixture_close(&fixture);
    assert_int_equal(stat(segment, &info), 0);
    assert_int_equal(info.st_size, size_bytes);
    free(batch);
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stop_that_is_interrupted_loses_nothing),
        cmocka_unit_test(nor_does_one_with_a_journal),
        cmocka_unit_test(zeros_that_a_recovery_has_removed_stay_away_after_a_stop),
        cmocka_unit_test(a_stop_removes_what_a_failed_append_has_written),
    };

    char *memory = crash_disk_in_memory();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    temp_dir_remove(memory);
    return failed;
}
