/* What the disk limit frees before it deletes records, and what it counts besides them. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/manager/cleaner.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define HOUR_MS      INT64_C(3600000)
#define RECORD_BYTES 100000
#define DISK_RECORDS 100

static struct file_ops files_without_syncs;
static struct log_fixture fixture;
static struct log_manager *manager;
static char paths[2][PATH_BYTES];
static int64_t free_bytes;
/* It begins with ten segments of one record, which are older than all others. */
static struct log *orders;
static struct log_config config; /* for the next log */

/* This replaces the C library's function. */
int statvfs(const char *path, struct statvfs *ret)
{
    (void)path;
    *ret = (struct statvfs){.f_bsize = 1000,
                            .f_frsize = 1000,
                            .f_blocks = DISK_RECORDS * RECORD_BYTES / 1000,
                            .f_bfree = (fsblkcnt_t)free_bytes / 1000,
                            .f_bavail = (fsblkcnt_t)free_bytes / 1000};
    return 0;
}

static int skip_sync(int fd)
{
    (void)fd;
    return 0;
}

static struct log *open_log(const char *topic)
{
    struct log_wanted wanted = {0};

    log_manager_open(manager, str_of(topic), &(struct uuid){{1}}, &config, &wanted, 1);
    assert_int_equal(wanted.status, PST_OK);
    return log_manager_find(manager, str_of(topic), 0);
}

static void append_batch(struct log *log, struct batch_spec spec)
{
    spec.count = 1;
    if (spec.timestamp_ms == 0)
        spec.timestamp_ms = FIXTURE_NOW_MS;
    fixture.log = log;
    log_fixture_append(&fixture, &spec);
    fixture.log = NULL;
    workers_drain(fixture.workers);
}

/* All records have one key. */
static void append_records(struct log *log, int count)
{
    while (count-- > 0)
        append_batch(log, (struct batch_spec){.value_bytes = RECORD_BYTES});
}

static void pass_seconds(unsigned count)
{
    while (count-- > 0) {
        manual_clock_advance_ms(&fixture.clock, 1000);
        log_manager_tick(manager);
        log_manager_settle(manager);
        cleaner_settle(manager->cleaner);
        workers_drain(fixture.workers);
    }
}

/* The added half is for the headers and the indexes. */
static void limit_to(int64_t records)
{
    log_manager_set_limit(manager, (struct disk_limit){.bytes = records * RECORD_BYTES + RECORD_BYTES / 2});
    pass_seconds(5);
}

static int64_t lost_orders(void)
{
    return log_offsets(orders).start;
}

static void expect_obstacle(const char *part)
{
    char text[LIMIT_TEXT_BYTES];

    assert_true(log_manager_limit_is_exceeded(manager, 0, text));
    if (strstr(text, part) == NULL)
        fail_msg("%s", text);
}

/* The cleaner never begins a round by itself. */
static void start_manager(unsigned dir_count)
{
    const struct cleaner_settings cleaner = {.threads = 1,
                                             .key_map_bytes = 1 << 20,
                                             .key_map_load = 0.9,
                                             .io_buffer_bytes = 1 << 20,
                                             .io_bytes_per_second = 1e18,
                                             .backoff_ms = HOUR_MS};

    manager = quiet_manager_new(&fixture, (const char *const[]){paths[0], paths[1]}, dir_count, &cleaner);
    orders = open_log("orders");
}

static void start_with_dirs(unsigned dir_count)
{
    log_fixture_init(&fixture);
    fixture.env.files = &files_without_syncs;
    free_bytes = DISK_RECORDS * RECORD_BYTES;
    for (int i = 0; i < 2; i++)
        path_printf(paths[i], "%s/%d", fixture.root, i);
    config = fixture.config;
    config.segment_bytes = RECORD_BYTES + 1000;
    config.retention_ms = 100 * HOUR_MS;
    config.local_retention_ms = config.local_retention_bytes = -1;
    config.max_compaction_lag_ms = INT64_MAX;
    config.min_cleanable_ratio = 1;
    config.file_delete_delay_ms = HOUR_MS;
    config.has_disk_limit = true;
    start_manager(dir_count);
    for (int hours = 20; hours > 10; hours--)
        append_batch(orders, (struct batch_spec){.value_bytes = RECORD_BYTES,
                                                 .timestamp_ms = FIXTURE_NOW_MS - hours * HOUR_MS});
}

static int start(void **state)
{
    (void)state;
    start_with_dirs(1);
    return 0;
}

static int start_two_dirs(void **state)
{
    (void)state;
    start_with_dirs(2);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
    return 0;
}

/* ---- what loses nothing goes first ---- */

static struct log *open_table(void)
{
    config.compact = true;
    config.segment_bytes = 1 << 30;
    return open_log("table");
}

static void old_values_in_an_active_segment_go_first(void **state)
{
    struct log *table = open_table();

    (void)state;
    append_records(table, 8);
    limit_to(12);
    assert_int_equal(lost_orders(), 0);
    assert_true(log_size_bytes(table) < 2 * RECORD_BYTES);
}

static void records_go_once_a_compaction_has_freed_too_little(void **state)
{
    struct log *table = open_table();

    (void)state;
    for (int i = 0; i < 8; i++)
        append_batch(table, (struct batch_spec){.value_bytes = RECORD_BYTES, .first_key = 1 + i % 5});
    limit_to(12);
    assert_int_equal(lost_orders(), 3);
}

static void the_limit_does_not_wait_for_a_compaction_lag(void **state)
{
    (void)state;
    config.min_compaction_lag_ms = HOUR_MS;
    append_records(open_table(), 8);
    limit_to(12);
    assert_int_equal(lost_orders(), 6);
}

static void a_large_table_is_not_rewritten_for_a_few_values(void **state)
{
    struct log *table = open_table();

    (void)state;
    for (int i = 0; i < 20; i++)
        append_batch(table, (struct batch_spec){.value_bytes = RECORD_BYTES, .first_key = 1 + i});
    limit_to(33);
    assert_int_equal(log_first_dirty(table), 20);
    append_records(table, 2);
    pass_seconds(5);
    assert_int_equal(log_first_dirty(table), 20);
    append_records(table, 1);
    pass_seconds(5);
    assert_int_equal(log_first_dirty(table), 23);
}

static void a_table_rolls_at_the_limits_size(void **state)
{
    struct log *table = open_table();

    (void)state;
    limit_to(40);
    append_records(table, 11);
    assert_int_equal(table->segment_count, 2);
}

static void jobs_that_were_just_finished_go_before_older_records(void **state)
{
    struct log *jobs;

    (void)state;
    config.floor = LOG_FLOOR_WAITS;
    jobs = open_log("jobs");
    append_records(jobs, 8);
    log_keep_from(jobs, 1);
    limit_to(12);
    assert_int_equal(lost_orders(), 0);
    log_keep_from(jobs, 4);
    pass_seconds(2);
    assert_int_equal(log_offsets(jobs).start, 4);
    assert_int_equal(lost_orders(), 0);
    pass_seconds(3);
    assert_int_equal(lost_orders(), 2);
}

static void the_relay_learns_what_a_delayed_record_keeps(void **state)
{
    struct log *delayed;
    int64_t end_offset;

    (void)state;
    config.floor = LOG_FLOOR_MOVES;
    delayed = open_log("delayed");
    append_records(delayed, 8);
    limit_to(18);
    assert_int_equal(log_kept_bytes(delayed, &end_offset), 0);
    limit_to(12);
    assert_int_equal(log_kept_bytes(delayed, &end_offset) / RECORD_BYTES, 7);
    log_keep_from(delayed, end_offset);
    pass_seconds(10);
    assert_int_equal(log_offsets(delayed).start, 6);
    assert_int_equal(lost_orders(), 0);
}

static struct log *open_tiered(void)
{
    config.uploads = config.is_tiered = true;
    return open_log("archive");
}

static void a_small_tiered_segment_is_not_cut_ahead_of_its_turn(void **state)
{
    struct log *archive = open_tiered();

    (void)state;
    append_batch(archive, (struct batch_spec){.value_bytes = 50});
    limit_to(8);
    assert_int_equal(lost_orders(), 2);
    assert_int_equal(archive->segment_count, 1);
}

/* ---- what counts ---- */

static void a_slow_store_gets_a_quarter_of_the_room_above_the_limit(void **state)
{
    struct log *archive = open_tiered();

    (void)state;
    limit_to(80);
    append_records(archive, 75);
    pass_seconds(2);
    assert_int_equal(lost_orders(), 0);
    append_records(archive, 3);
    pass_seconds(2);
    assert_int_equal(lost_orders(), 3);
    assert_true(log_manager_limit_awaits_store(manager));
    append_records(archive, 8);
    pass_seconds(5);
    expect_obstacle("archive, which waits for the object store");
    assert_int_equal(lost_orders(), 3);
}

static void the_excess_of_a_new_limit_waits_for_the_store(void **state)
{
    (void)state;
    append_records(open_tiered(), 60);
    limit_to(20);
    assert_int_equal(lost_orders(), 0);
}

static void snapshots_count(void **state)
{
    struct log *events;

    (void)state;
    config.segment_bytes = 1 << 30;
    events = open_log("events");
    for (int i = 1; i <= 1200; i++)
        append_batch(events, (struct batch_spec){.value_bytes = 1, .producer_id = i});
    limit_to(11);
    assert_int_equal(lost_orders(), 0);
    config.segment_bytes = 100;
    log_set_config(events, &config);
    for (int i = 0; i < 4; i++) /* each snapshot has 55 kB */
        append_batch(events, (struct batch_spec){.value_bytes = 1});
    pass_seconds(5);
    assert_int_equal(lost_orders(), 2);
}

static void the_journal_counts_up_to_a_fiftieth_of_the_limit(void **state)
{
    char path[PATH_BYTES];
    int fd = open(path_printf(path, "%s/.journal.0", paths[0]), O_CREAT | O_WRONLY, 0600);
    const struct log_dir_limit *limit = log_dir_limit(log_dir_of(orders));
    int64_t before;

    (void)state;
    limit_to(80);
    before = limit->used_bytes;
    assert_int_equal(ftruncate(fd, 5000), 0);
    limit_to(81);
    assert_int_equal(limit->used_bytes - before, 5000);
    assert_int_equal(ftruncate(fd, 5000000), 0);
    limit_to(80);
    assert_int_equal(limit->used_bytes - before, limit->bytes / 50);
    close(fd);
    unlink(path);
}

static struct log_slice read_first(struct log *log)
{
    struct log_slice slice;

    assert_int_equal(log_fixture_read(log, 0, 1, 1, &slice), PST_OK);
    return slice;
}

static void a_deleted_segment_counts_until_its_reader_ends(void **state)
{
    struct log_slice slice = read_first(orders);

    (void)state;
    limit_to(9);
    assert_int_equal(lost_orders(), 1);
    pass_seconds(2);
    assert_int_equal(lost_orders(), 2);
    segment_unref(slice.segment);
    append_records(orders, 1);
    pass_seconds(5);
    assert_int_equal(lost_orders(), 2);
    assert_int_equal(fcntl(slice.fd, F_GETFD), -1);
}

static void a_deleted_topic_goes_at_once_but_counts_while_it_is_read(void **state)
{
    struct log *old = open_log("old");
    char pattern[PATH_BYTES];
    struct log_slice slice;
    glob_t found;

    (void)state;
    append_records(old, 3);
    slice = read_first(old);
    limit_to(13);
    assert_int_equal(log_manager_delete(manager, old), PST_OK);
    pass_seconds(2);
    assert_int_equal(glob(path_printf(pattern, "%s/old*", paths[0]), 0, NULL, &found), GLOB_NOMATCH);
    append_records(orders, 3);
    pass_seconds(5);
    assert_int_equal(lost_orders(), 1);
    segment_unref(slice.segment);
}

static void a_deleted_topic_counts_until_the_backup_has_it(void **state)
{
    struct log *old = open_log("old");
    char path[PATH_BYTES];

    (void)state;
    append_records(old, 3);
    close(open(path_printf(path, "%s/" TRASH_UNSAVED_FILE, log_path(old)), O_CREAT | O_WRONLY, 0600));
    assert_int_equal(log_manager_delete(manager, old), PST_OK);
    limit_to(11);
    assert_int_equal(lost_orders(), 2);
    limit_to(2);
    expect_obstacle("in deleted files");
}

static void directories_share_a_disk_that_their_limits_would_fill(void **state)
{
    struct log *other = open_log("other");

    (void)state;
    assert_ptr_not_equal(log_dir_of(other), log_dir_of(orders));
    append_records(orders, 50);
    append_records(other, 15);
    limit_to(80);
    assert_int_equal(lost_orders(), 0);
    append_records(other, 35);
    pass_seconds(5);
    assert_int_equal(lost_orders(), 20);
    assert_int_equal(log_offsets(other).start, 10);
}

static void directories_keep_limits_that_leave_room_on_their_disk(void **state)
{
    struct log *other = open_log("other");

    (void)state;
    append_records(orders, 35);
    append_records(other, 45);
    limit_to(45);
    assert_int_equal(lost_orders() + log_offsets(other).start, 0);
}

static void a_directory_makes_room_for_what_another_must_keep(void **state)
{
    struct limit_plan preview = {
        .manager = manager, .limit_bytes = 805 * RECORD_BYTES / 10, .is_preview = true};

    (void)state;
    config.retention_ms = -1;
    append_records(open_log("contracts"), 60);
    append_records(orders, 25);
    assert_int_equal(limit_plan_make(&preview), PST_OK);
    assert_int_equal(preview.choices[0].end_offset, 15);
    limit_plan_free(&preview);
    limit_to(80);
    assert_int_equal(lost_orders(), 15);
}

static void a_directory_does_not_pay_for_another_on_a_disk_with_room(void **state)
{
    (void)state;
    config.retention_ms = -1;
    append_records(open_log("contracts"), 15);
    limit_to(10);
    assert_int_equal(lost_orders(), 0);
}

static void old_values_in_another_directory_go_first(void **state)
{
    (void)state;
    append_records(open_table(), 60);
    append_records(orders, 25);
    limit_to(80);
    assert_int_equal(lost_orders(), 0);
}

static void finished_jobs_in_another_directory_go_first(void **state)
{
    struct log *jobs;

    (void)state;
    config.floor = LOG_FLOOR_WAITS;
    jobs = open_log("jobs");
    append_records(jobs, 60);
    append_records(orders, 25);
    log_keep_from(jobs, 1);
    limit_to(80);
    log_keep_from(jobs, 60);
    pass_seconds(10);
    assert_int_equal(log_offsets(jobs).start, 15);
    assert_int_equal(lost_orders(), 0);
}

/* The disk frees as much as the appends take, and no limit is set. */
static void freed_space_is_seen_before_the_next_second(void **state)
{
    (void)state;
    free_bytes = 10 * RECORD_BYTES;
    log_dir_watch_space(log_dir_of(orders), RECORD_BYTES, 1);
    append_records(orders, 15); /* which fails the test if one is refused */
}

/* ---- what the operator learns ---- */

static void the_obstacle_names_dead_letters_beside_a_larger_topic(void **state)
{
    (void)state;
    config.retention_ms = -1;
    append_records(open_log("contracts"), 3);
    config.limit_exemption = LIMIT_EXEMPTS_DEAD_LETTERS;
    append_records(open_log("a.dead"), 2);
    append_records(open_log("b.dead"), 2);
    limit_to(6);
    expect_obstacle("contracts, which has no retention. Other topics hold 400.3 kB of dead letters");
}

static void the_history_survives_a_restart(void **state)
{
    const int64_t newest_lost_ms = FIXTURE_NOW_MS - 11 * HOUR_MS;
    struct log *quiet;

    (void)state;
    config.segment_bytes = 1 << 30;
    quiet = open_log("quiet");
    append_batch(quiet, (struct batch_spec){.timestamp_ms = FIXTURE_NOW_MS - 30 * HOUR_MS});
    append_batch(quiet, (struct batch_spec){0});
    limit_to(0);
    assert_int_equal(log_dir_limit(log_dir_of(orders))->history_from_ms, newest_lost_ms);
    assert_int_equal(log_manager_close(manager), PST_OK);
    start_manager(1);
    open_log("quiet");
    limit_to(10);
    assert_int_equal(log_dir_limit(log_dir_of(orders))->history_from_ms, newest_lost_ms);
}

static int history_error;

static int open_unless_history(const char *path, int flags, mode_t mode)
{
    if (strstr(path, "limit-history") == NULL)
        return posix_files.open(path, flags, mode);
    errno = history_error;
    return -1;
}

static void a_history_that_cannot_be_saved_stops_no_deletion(void **state)
{
    char path[PATH_BYTES];

    (void)state;
    files_without_syncs.open = open_unless_history;
    history_error = ENOSPC;
    limit_to(8);
    history_error = EIO;
    limit_to(6);
    files_without_syncs.open = posix_files.open;
    assert_int_equal(lost_orders(), 4);
    assert_int_equal(access(path_printf(path, "%s/penstock-limit-history", paths[0]), F_OK), -1);
    limit_to(7);
    assert_int_equal(access(path, F_OK), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(old_values_in_an_active_segment_go_first),
        TEST(records_go_once_a_compaction_has_freed_too_little),
        TEST(the_limit_does_not_wait_for_a_compaction_lag),
        TEST(a_large_table_is_not_rewritten_for_a_few_values),
        TEST(a_table_rolls_at_the_limits_size),
        TEST(jobs_that_were_just_finished_go_before_older_records),
        TEST(the_relay_learns_what_a_delayed_record_keeps),
        TEST(a_small_tiered_segment_is_not_cut_ahead_of_its_turn),
        TEST(a_slow_store_gets_a_quarter_of_the_room_above_the_limit),
        TEST(the_excess_of_a_new_limit_waits_for_the_store),
        TEST(snapshots_count),
        TEST(the_journal_counts_up_to_a_fiftieth_of_the_limit),
        TEST(a_deleted_segment_counts_until_its_reader_ends),
        TEST(a_deleted_topic_goes_at_once_but_counts_while_it_is_read),
        TEST(a_deleted_topic_counts_until_the_backup_has_it),
        cmocka_unit_test_setup_teardown(directories_share_a_disk_that_their_limits_would_fill, start_two_dirs,
                                        tear_down),
        cmocka_unit_test_setup_teardown(directories_keep_limits_that_leave_room_on_their_disk, start_two_dirs,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_directory_makes_room_for_what_another_must_keep, start_two_dirs,
                                        tear_down),
        cmocka_unit_test_setup_teardown(old_values_in_another_directory_go_first, start_two_dirs, tear_down),
        cmocka_unit_test_setup_teardown(finished_jobs_in_another_directory_go_first, start_two_dirs,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_directory_does_not_pay_for_another_on_a_disk_with_room,
                                        start_two_dirs, tear_down),
        TEST(freed_space_is_seen_before_the_next_second),
        TEST(the_obstacle_names_dead_letters_beside_a_larger_topic),
        TEST(the_history_survives_a_restart),
        TEST(a_history_that_cannot_be_saved_stops_no_deletion),
    };

    files_without_syncs = posix_files;
    files_without_syncs.fsync = files_without_syncs.fdatasync = skip_sync;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
