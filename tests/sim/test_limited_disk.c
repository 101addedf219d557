/* One or two directories have a limit of 80 % on a disk whose free space follows from their files. Bursts
 * write more than that space between two ticks, the object store is slow, and another program takes its
 * part. While the records that must stay fit, no append may be refused, and the limit may not delete much
 * more than it needs. */
#include "broker/core/log/log_tier.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "common/os/folder.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"
#include "tests/sim/inline_workers.h"

#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

#define RUNS_DEFAULT  16
#define STEPS         600
#define DISK_BYTES    1000000
#define PERCENT_BYTES (DISK_BYTES / 100)
#define DIRS_MAX      2
#define DAY_MS        86400000

enum kind { PLAIN, FOR_EVER, TIERED, KINDS };

struct run {
    uint64_t seed;
    struct dice dice;
    struct log_fixture fixture;
    struct log_manager *manager;
    unsigned dir_count;
    struct log *logs[KINDS][DIRS_MAX];
    enum kind growing; /* the kind that the limit cannot take at once, in the first directory */
};

static const char *disk_root;
static int64_t foreign_bytes, walked_bytes;

/* Two files have a fixed size, which would be out of proportion on this tiny disk. */
static int add_file(const char *path, const struct stat *info, int type, struct FTW *position)
{
    const char *name = path + position->base;

    if (type == FTW_F && strcmp(name, ".reserve") != 0 && strcmp(name, "penstock-losses") != 0)
        walked_bytes += info->st_size;
    return 0;
}

static int64_t own_bytes(void)
{
    walked_bytes = 0;
    assert_int_equal(nftw(disk_root, add_file, 8, FTW_PHYS), 0);
    return walked_bytes;
}

/* This replaces the C library's function. */
int statvfs(const char *path, struct statvfs *ret)
{
    int64_t free_bytes = DISK_BYTES - foreign_bytes - own_bytes();

    (void)path;
    *ret = (struct statvfs){.f_bsize = 1, .f_frsize = 1, .f_blocks = DISK_BYTES};
    ret->f_bfree = ret->f_bavail = free_bytes > 0 ? (fsblkcnt_t)free_bytes : 0;
    return 0;
}

static void require(const struct run *run, bool condition, const char *otherwise)
{
    if (condition)
        return;
    printf("PENSTOCK_SEED=%" PRIu64 ": %s; %u directories use %" PRId64 " bytes, and another program %" PRId64
           "\n",
           run->seed, otherwise, run->dir_count, own_bytes(), foreign_bytes);
    fail();
}

/* A new log goes to the directory with the fewest. */
static void open_logs(struct run *run, enum kind kind)
{
    struct log_config config = run->fixture.config;

    config.segment_bytes = PERCENT_BYTES;
    config.has_disk_limit = true;
    config.retention_ms = kind == FOR_EVER ? -1 : DAY_MS;
    config.local_retention_ms = config.local_retention_bytes = -1;
    config.uploads = config.is_tiered = config.may_have_remote_part = kind == TIERED;
    for (unsigned i = 0; i < run->dir_count; i++) {
        struct log_wanted wanted = {.partition = (int32_t)(kind * DIRS_MAX + i)};

        log_manager_open(run->manager, STR_LITERAL("topic"), &(struct uuid){{7}}, &config, &wanted, 1);
        assert_int_equal(wanted.status, PST_OK);
        run->logs[kind][i] = log_manager_find(run->manager, STR_LITERAL("topic"), wanted.partition);
        assert_ptr_equal(log_dir_of(run->logs[kind][i]), log_manager_dir(run->manager, i));
    }
}

static void run_jobs(struct run *run)
{
    while (inline_workers_run(run->fixture.workers, &run->dice))
        continue;
}

static void pass_second(struct run *run)
{
    manual_clock_advance_ms(&run->fixture.clock, 1000);
    log_manager_tick(run->manager);
    run_jobs(run);
}

static void append(struct run *run, struct log *log)
{
    struct batch_spec spec = {.count = 1, .value_bytes = dice_roll(&run->dice, 4000)};

    manual_clock_advance_ms(&run->fixture.clock, 1);
    spec.timestamp_ms = clock_wall_ms(run->fixture.env.clock);
    require(run, log_dir_has_room(log_dir_of(log), LOG_CLAIM_CLIENT), "a producer is refused");
    if (log_append_blocks(log))
        log_append_prepare(log);
    run->fixture.log = log;
    log_fixture_append(&run->fixture, &spec);
    run->fixture.log = NULL;
    run_jobs(run);
}

static void upload_segment(struct log *log)
{
    struct limit_segment segment;

    if (!log_limit_segment(log, log_tiered_end(log), NULL, &segment) || segment.is_active)
        return;
    assert_int_equal(log_flush(log), PST_OK);
    log_set_tiered_end(log, segment.end_offset);
    log_set_deletable_end(log, segment.end_offset);
}

static void take_step(struct run *run)
{
    struct log *growing = run->logs[run->growing][0];

    if (dice_hit(&run->dice, 2) && log_size_bytes(growing) < 68 * PERCENT_BYTES)
        append(run, growing);
    else
        append(run, run->logs[PLAIN][dice_hit(&run->dice, 8) ? 0 : run->dir_count - 1]);
    if (dice_hit(&run->dice, 100))
        upload_segment(run->logs[TIERED][0]);
    if (dice_hit(&run->dice, 150))
        pass_second(run);
}

static unsigned simulate(uint64_t seed, const char *image)
{
    struct run run = {.seed = seed, .dice = dice_of(seed), .dir_count = 1 + seed % DIRS_MAX};
    char paths[DIRS_MAX][PATH_BYTES];
    const char *dirs[DIRS_MAX] = {paths[0], paths[1]};

    (void)image;
    run.growing = seed & 2 ? TIERED : FOR_EVER;
    foreign_bytes = seed & 4 ? 14 * PERCENT_BYTES : 0;
    log_fixture_init(&run.fixture);
    run.fixture.env.files = &unsynced_files;
    disk_root = run.fixture.root;
    for (int i = 0; i < DIRS_MAX; i++)
        path_printf(paths[i], "%s/%d", disk_root, i);
    run.manager = quiet_manager_new(&run.fixture, dirs, run.dir_count, NULL);
    run.manager->settings.reserve_bytes = PERCENT_BYTES;
    for (enum kind kind = 0; kind < KINDS; kind++)
        open_logs(&run, kind);
    pass_second(&run);
    /* Some operators set the limit only when the disk is almost full. */
    while (seed & 8 && own_bytes() + foreign_bytes < 94 * PERCENT_BYTES)
        take_step(&run);
    log_manager_set_limit(run.manager, (struct disk_limit){.percent = 80});
    pass_second(&run);
    for (unsigned i = 0; i < STEPS; i++)
        take_step(&run);
    pass_second(&run);
    require(&run, own_bytes() > 72 * PERCENT_BYTES, "the limit has deleted too much");
    for (unsigned i = 0; i < run.dir_count; i++)
        require(&run,
                log_offsets(run.logs[FOR_EVER][i]).start == 0 && log_offsets(run.logs[TIERED][i]).start == 0,
                "a spared record is missing");
    assert_int_equal(log_manager_close(run.manager), PST_OK);
    log_fixture_free(&run.fixture);
    return 1;
}

static void the_disk_does_not_fill(void **state)
{
    (void)state;
    crash_disk_repeat(simulate, RUNS_DEFAULT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_disk_does_not_fill),
    };
    char *memory = crash_disk_in_memory();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    temp_dir_remove(memory);
    return failed;
}
