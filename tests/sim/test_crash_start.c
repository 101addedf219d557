/* The start after a crash, in which many logs share their syncs. The power is cut again during and after it.
 * The start waits for its workers, so this simulation has a real one, which never runs beside the test. */
#include "broker/core/log/damage.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/open_files.h"
#include "broker/core/log/files/sync_batch.h"
#include "broker/core/log/journal.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/lost_end.h"
#include "common/os/folder.h"
#include "common/os/logger.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define TOPIC            STR_LITERAL("topic")
#define PARTITIONS       ((int32_t)SINGLE_SYNCS_MAX + 1)
#define ACKNOWLEDGED_END 2 /* the next record has a new leader epoch, and is not synced */
#define OLD_EPOCH        3
#define NEW_EPOCH        4

static const struct uuid topic_id = {{7}};
static struct log_fixture fixture;
static struct file_ops files;
static struct dice dice;
static char *image;
static int64_t shown_ends[PARTITIONS];
static unsigned single_syncs, shared_syncs, failing_shared_sync;
static bool is_watching;

static enum log_resolution resolve(void *arg, const struct log_identity *identity, struct log_known *ret)
{
    (void)arg, (void)identity;
    *ret = (struct log_known){.topic_id = topic_id, .leader_epoch = NEW_EPOCH, .config = fixture.config};
    return LOG_RESOLVED;
}

static void load(struct log_manager *manager)
{
    assert_int_equal(log_manager_load(manager, &(struct log_resolver){.resolve = resolve}), PST_OK);
    assert_int_equal(log_manager_count(manager), PARTITIONS);
}

/* An offline directory stays as it is. */
static void kill_manager(struct log_manager *manager)
{
    log_dir_fail(log_manager_dir(manager, 0), "killed");
    (void)!log_manager_shut_down(manager);
    log_manager_free(manager);
}

/* Returns the latest epoch in the image's file, which must not be torn. */
static int32_t saved_epoch(int32_t partition)
{
    struct epoch_cache *saved = epoch_cache_new();
    char path[PATH_BYTES];
    const char *reason;
    int32_t epoch;

    assert_int_equal(epoch_cache_load(saved, path_printf(path, "%s/topic-%d", image, partition), &reason),
                     PST_OK);
    epoch = epoch_cache_latest(saved);
    epoch_cache_free(saved);
    assert_true(epoch >= OLD_EPOCH || access(path_in(path, EPOCH_CACHE_FILE), F_OK) != 0);
    return epoch;
}

static void cut_power(enum crash_kind kind)
{
    struct log_fixture after = fixture;
    struct log_manager *manager;

    crash_disk_image(image, kind, &dice);
    for (int32_t i = 0; i < PARTITIONS; i++)
        saved_epoch(i);
    after.env.files = &unsynced_files;
    assert_int_equal(workers_new("", 1, &after.workers), PST_OK);
    after.env.workers = after.env.syncers = after.workers;
    manager = quiet_manager_new(&after, &(const char *){image}, 1, NULL);
    load(manager);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct log *log = after.log = log_manager_find(manager, TOPIC, i);
        int64_t end = log_offsets(log).end;

        assert_false(log_is_short(log) || log_has_damage(log));
        assert_in_range(end, shown_ends[i], ACKNOWLEDGED_END + 1);
        assert_int_equal(log_fixture_read_all(&after), end);
        assert_int_equal(epoch_cache_latest(log->epochs), end > ACKNOWLEDGED_END ? NEW_EPOCH : OLD_EPOCH);
    }
    kill_manager(manager);
    workers_free(after.workers);
}

static void cut_power_in_each_way(void)
{
    cut_power(CRASH_KEEPS_NOTHING);
    cut_power(CRASH_KEEPS_NAMES);
    cut_power(CRASH_POWER);
}

static void before_step(void *arg)
{
    (void)arg;
    if (is_watching && dice_hit(&dice, 100))
        cut_power(CRASH_POWER);
}

static int sync_file(int fd)
{
    single_syncs++;
    return crash_files.fsync(fd);
}

static int sync_disk(int fd)
{
    if (is_watching)
        cut_power_in_each_way();
    if (++shared_syncs != failing_shared_sync)
        return crash_disk_sync_all(fd);
    errno = EIO;
    return -1;
}

static struct log_manager *new_manager(void)
{
    struct log_manager_settings settings = {.env = &fixture.env,
                                            .dirs = &(const char *){fixture.root},
                                            .dir_count = 1,
                                            .node_id = 1,
                                            .sync_all = sync_disk};
    struct log_manager *manager;
    char *text;

    assert_int_equal(log_manager_new(&settings, &manager, &text), PST_OK);
    return manager;
}

static void expect_success(struct log_flush_waiter *waiter, enum pst_status status)
{
    (void)waiter;
    assert_int_equal(status, PST_OK);
}

static void write_record(struct log *log, int32_t epoch)
{
    struct log_flush_waiter waiter = {.end_offset = log_offsets(log).end + 1, .done = expect_success};
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = epoch};
    uint8_t *bytes =
        batch_make(&(struct batch_spec){.count = 1, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS},
                   &append.size_bytes);

    append.bytes = bytes;
    if (log_append_blocks(log))
        log_append_prepare(log);
    log_append(log, &append, 1);
    assert_int_equal(append.outcome, APPEND_OK);
    if (waiter.end_offset <= ACKNOWLEDGED_END)
        log_flush_wait(log, &waiter);
    workers_drain(fixture.workers);
    free(bytes);
}

static int write_and_kill(void **state)
{
    struct log_manager *manager;

    (void)state;
    dice = dice_of(1);
    files = crash_files;
    files.fsync = files.fdatasync = sync_file;
    failing_shared_sync = 0;
    image = temp_dir_make();
    open_files_set_max(8 * PARTITIONS);
    log_fixture_init(&fixture);
    workers_free(fixture.workers);
    assert_int_equal(workers_new("", 1, &fixture.workers), PST_OK);
    fixture.env.workers = fixture.env.syncers = fixture.workers;
    fixture.env.files = &files;
    fixture.env.map_appends = false;
    fixture.config.is_durable = true;
    crash_disk_begin(fixture.root, before_step, NULL);
    manager = new_manager();
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct log_wanted wanted = {.partition = i, .leader_epoch = OLD_EPOCH};

        log_manager_open(manager, TOPIC, &topic_id, &fixture.config, &wanted, 1);
        for (int32_t offset = 0; offset <= ACKNOWLEDGED_END; offset++)
            write_record(log_manager_find(manager, TOPIC, i),
                         offset < ACKNOWLEDGED_END ? OLD_EPOCH : NEW_EPOCH);
        shown_ends[i] = ACKNOWLEDGED_END;
    }
    kill_manager(manager);
    return 0;
}

static int remove_all(void **state)
{
    (void)state;
    crash_disk_end();
    log_fixture_free(&fixture);
    temp_dir_remove(image);
    return 0;
}

/* Counts the syncs after the journal's replay. */
static struct log_manager *start_again(bool cuts_power)
{
    struct log_manager *manager = new_manager();

    single_syncs = shared_syncs = 0;
    is_watching = cuts_power;
    load(manager);
    is_watching = false;
    return manager;
}

/* Readers may now see every record, and a checkpoint may have the recovery points. */
static void expect_all_durable(struct log_manager *manager)
{
    crash_disk_image(image, CRASH_KEEPS_NOTHING, &dice);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct log *log = log_manager_find(manager, TOPIC, i);

        assert_false(log_is_offline(log));
        shown_ends[i] = log_offsets(log).readable_end;
        assert_int_equal(log_offsets(log).recovery_point, shown_ends[i]);
        assert_int_equal(saved_epoch(i), epoch_cache_latest(log->epochs));
    }
    cut_power_in_each_way();
    assert_int_equal(log_manager_checkpoint(manager), PST_OK);
    cut_power_in_each_way();
    kill_manager(manager);
}

static void expect_three_syncs(struct log_manager *manager, int64_t end)
{
    unsigned singles = single_syncs;

    expect_all_durable(manager);
    assert_int_equal(singles, 0);
    assert_int_equal(shared_syncs, 3);
    for (int32_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(shown_ends[i], end);
}

static void what_a_kill_has_left_is_durable_after_three_syncs(void **state)
{
    (void)state;
    open_files_set_max(PARTITIONS / 2); /* most files are closed before the last two syncs */
    expect_three_syncs(start_again(true), ACKNOWLEDGED_END + 1);
}

static void the_logs_sync_themselves_if_the_first_sync_fails(void **state)
{
    struct log_manager *manager;

    (void)state;
    failing_shared_sync = 1;
    manager = start_again(false);
    assert_int_equal(shared_syncs, 1);
    expect_all_durable(manager);
}

static void a_later_failure_takes_the_directory_offline_until_the_next_start(void **state)
{
    (void)state;
    for (failing_shared_sync = 2; failing_shared_sync <= 3; failing_shared_sync++) {
        struct log_manager *manager = start_again(false);

        for (int32_t i = 0; i < PARTITIONS; i++)
            assert_true(log_is_offline(log_manager_find(manager, TOPIC, i)));
        assert_int_equal(log_manager_checkpoint(manager), PST_OK);
        kill_manager(manager);
        cut_power_in_each_way();
    }
    failing_shared_sync = 0;
    expect_all_durable(start_again(false));
}

static void what_a_journal_has_restored_is_durable_after_three_syncs(void **state)
{
    char *killed;

    journal_force_file_bytes(1 << 20);
    write_and_kill(state);
    crash_disk_image(image, CRASH_KEEPS_NOTHING, &dice);
    assert_int_equal(access(path_in(image, ".journal.0"), F_OK), 0);
    crash_disk_end();
    killed = fixture.root;
    fixture.root = image;
    image = killed;
    crash_disk_begin(fixture.root, before_step, NULL);
    expect_three_syncs(start_again(true), ACKNOWLEDGED_END);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_a_kill_has_left_is_durable_after_three_syncs, write_and_kill,
                                        remove_all),
        cmocka_unit_test_setup_teardown(the_logs_sync_themselves_if_the_first_sync_fails, write_and_kill,
                                        remove_all),
        cmocka_unit_test_setup_teardown(a_later_failure_takes_the_directory_offline_until_the_next_start,
                                        write_and_kill, remove_all),
        cmocka_unit_test_teardown(what_a_journal_has_restored_is_durable_after_three_syncs, remove_all),
    };
    char *memory = crash_disk_in_memory();
    int failed;

    setenv("CMOCKA_TEST_ABORT", "1", 1); /* an assertion may fail on the worker */
    logger_set_level(LOGGER_ERROR);      /* truncated tails are expected here */
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    temp_dir_remove(memory);
    return failed;
}
