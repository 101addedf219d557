/* Which segments the disk limit deletes, and which it spares. */
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/manager/log_visits.h"
#include "broker/core/log/truncation.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "protocol/txn_marker.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define HOUR_MS INT64_C(3600000)
#define MIB     (INT64_C(1) << 20)

static struct file_ops files_without_syncs;
static struct log_fixture fixture;
static struct log_manager *manager;
static int64_t segment_bytes;
/* Each begins with four segments of one record. Those of `older` are 20 to 17 hours old, and the others 10
 * to 7. */
static struct log *older, *newer;
static struct log_config config; /* of `older` */

static int skip_sync(int fd)
{
    (void)fd;
    return 0;
}

static struct log *open_log(const char *topic)
{
    struct log_wanted wanted = {0};

    log_manager_open(manager, str_of(topic), &(struct uuid){{1}}, &fixture.config, &wanted, 1);
    assert_int_equal(wanted.status, PST_OK);
    return log_manager_find(manager, str_of(topic), 0);
}

static void append_aged(struct log *log, int64_t hours, size_t value_bytes)
{
    fixture.log = log;
    log_fixture_append(&fixture, &(struct batch_spec){.count = 1,
                                                      .value_bytes = value_bytes,
                                                      .timestamp_ms = FIXTURE_NOW_MS - hours * HOUR_MS});
    fixture.log = NULL;
    workers_drain(fixture.workers);
}

static void pass_seconds(unsigned count)
{
    while (count-- > 0) {
        manual_clock_advance_ms(&fixture.clock, 1000);
        log_manager_tick(manager);
        log_manager_settle(manager);
        workers_drain(fixture.workers);
    }
}

/* The indexes and snapshots of all segments take less than the added half. */
static int64_t room_for(int64_t segment_count)
{
    return segment_count * segment_bytes + segment_bytes / 2;
}

static int64_t side_bytes(struct log *log)
{
    return log_side_bytes_above(log, -1);
}

static void limit_to(int64_t segment_count)
{
    log_set_config(older, &config);
    log_manager_set_limit(manager, (struct disk_limit){.bytes = room_for(segment_count)});
    pass_seconds(5);
}

/* A limit that has just been reached first waits for the floors to rise. */
static void limit_beyond_floor_wait(int64_t segment_count)
{
    limit_to(segment_count);
    pass_seconds(4);
}

#define EXPECT_STARTS(of_older, of_newer)                                                                    \
    do {                                                                                                     \
        assert_int_equal(log_offsets(older).start, of_older);                                                \
        assert_int_equal(log_offsets(newer).start, of_newer);                                                \
    } while (0)

static struct log_dir_limit *limit_state(void)
{
    return log_dir_limit(log_manager_dir(manager, 0));
}

static void expect_obstacle(const char *part)
{
    char text[LIMIT_TEXT_BYTES];

    assert_int_equal(log_manager_limit_is_exceeded(manager, 0, text), part != NULL);
    if (part != NULL && strstr(text, part) == NULL)
        fail_msg("%s", text);
}

static int start(void **state)
{
    uint32_t size;

    (void)state;
    free(batch_make(&(struct batch_spec){.count = 1, .value_bytes = 1000}, &size));
    log_fixture_init(&fixture);
    fixture.env.files = &files_without_syncs;
    fixture.config.segment_bytes = segment_bytes = size;
    fixture.config.retention_ms = 100 * HOUR_MS;
    fixture.config.local_retention_ms = fixture.config.local_retention_bytes = -1;
    fixture.config.timestamp_after_max_ms = INT64_MAX;
    fixture.config.file_delete_delay_ms = HOUR_MS;
    fixture.config.has_disk_limit = true;
    config = fixture.config;
    manager = quiet_manager_new(&fixture, (const char *const *)&fixture.root, 1, NULL);
    older = open_log("older");
    newer = open_log("newer");
    for (int i = 0; i < 4; i++) {
        append_aged(older, 20 - i, 1000);
        append_aged(newer, 10 - i, 1000);
    }
    return 0;
}

static int tear_down(void **state)
{
    size_t cursor = 0;
    void *entry;

    (void)state;
    log_manager_settle(manager);
    while (
        hashmap_next(manager->logs, &cursor, NULL, &entry)) /* a held log can be neither moved nor deleted */
        assert_int_equal(((struct manager_log *)entry)->users, 0);
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
    return 0;
}

/* ---- the order ---- */

static void the_oldest_segments_go_and_no_more(void **state)
{
    char pattern[PATH_BYTES];
    glob_t found;

    (void)state;
    limit_to(8);
    EXPECT_STARTS(0, 0);
    assert_int_equal(limit_state()->history_from_ms, FIXTURE_NOW_MS - 20 * HOUR_MS);
    limit_to(6);
    EXPECT_STARTS(2, 0);
    for (int i = 0; i < 3; i++)
        append_aged(newer, 0, 1000);
    pass_seconds(5);
    EXPECT_STARTS(4, 1);
    assert_int_equal(limit_state()->used_bytes, 6 * segment_bytes + side_bytes(older) + side_bytes(newer));
    assert_int_equal(limit_state()->history_from_ms, FIXTURE_NOW_MS - 9 * HOUR_MS);
    assert_int_equal(log_dir_deleted_bytes(log_dir_of(older), LOG_DELETED_BY_DISK_LIMIT), 5 * segment_bytes);
    snprintf(pattern, sizeof pattern, "%s/*/*.deleted", fixture.root);
    assert_int_equal(glob(pattern, 0, NULL, &found), GLOB_NOMATCH);
    expect_obstacle(NULL);
}

static void a_former_leaders_tail_counts_up_to_half_of_the_limit(void **state)
{
    (void)state;
    limit_to(8);
    for (int i = 1; i <= 3; i++) {
        log_dir_set_aside(log_dir_of(older))->bytes[SET_ASIDE_UNCERTAIN] += 2 * segment_bytes;
        log_manager_check_limit(manager);
        log_manager_settle(manager);
        EXPECT_STARTS(i == 1 ? 2 : 4, 0);
    }
}

static void a_former_leaders_tail_leaves_less_room_for_segments_and_moves(void **state)
{
    int64_t before;

    (void)state;
    config.retention_ms = -1;
    limit_to(8);
    before = limit_state()->segment_bytes;
    assert_true(log_manager_limit_has_room(manager, 0, newer));
    log_dir_set_aside(log_dir_of(older))->bytes[SET_ASIDE_UNCERTAIN] = 2 * segment_bytes;
    log_manager_set_limit(manager, (struct disk_limit){.bytes = room_for(8)});
    assert_in_range(limit_state()->segment_bytes, before / 2, before * 6 / 10);
    assert_false(log_manager_limit_has_room(manager, 0, newer));
}

static void what_has_expired_goes_first(void **state)
{
    (void)state;
    fixture.config.retention_bytes = 3 * segment_bytes;
    log_set_config(newer, &fixture.config);
    limit_to(7);
    EXPECT_STARTS(0, 1);
    fixture.config.retention_ms = 9 * HOUR_MS;
    log_set_config(newer, &fixture.config);
    limit_to(6);
    EXPECT_STARTS(0, 2);
}

static void a_timestamp_in_the_future_shields_nothing(void **state)
{
    const struct timespec written = {.tv_sec = (FIXTURE_NOW_MS - 30 * HOUR_MS) / 1000};
    struct log *future = open_log("future");

    (void)state;
    append_aged(future, -1000, 1000);
    append_aged(future, 0, 1000);
    assert_int_equal(utimensat(AT_FDCWD, future->segments[0]->path, (struct timespec[]){written, written}, 0),
                     0);
    limit_to(9);
    EXPECT_STARTS(0, 0);
    assert_int_equal(log_offsets(future).start, 1);
}

static void segments_from_before_the_clock_was_set_back_go_before_later_ones(void **state)
{
    const struct timespec written = {.tv_sec = (FIXTURE_NOW_MS + HOUR_MS) / 1000};
    struct log *earlier = open_log("earlier");

    (void)state;
    append_aged(earlier, -1, 1000);
    append_aged(earlier, 30, 1000);
    assert_int_equal(
        utimensat(AT_FDCWD, earlier->segments[0]->path, (struct timespec[]){written, written}, 0), 0);
    limit_to(9);
    EXPECT_STARTS(0, 0);
    assert_int_equal(log_offsets(earlier).start, 1);
}

static void a_wrong_time_index_deletes_nothing_early(void **state)
{
    (void)state;
    newer->segments[0]->max_timestamp_ms = FIXTURE_NOW_MS - 50 * HOUR_MS;
    newer->segments[0]->timestamp_source = TIMESTAMP_CLAIMED;
    limit_to(7);
    EXPECT_STARTS(1, 0);
}

/* ---- what is spared ---- */

/* The other log pays for as long as that meets the limit. */
static void expect_older_spared(const char *reason)
{
    limit_to(6);
    EXPECT_STARTS(0, 2);
    expect_obstacle(NULL);
    limit_to(3);
    EXPECT_STARTS(0, 2);
    expect_obstacle("of the topic older");
    expect_obstacle(reason);
}

static void a_compacted_log_is_spared(void **state)
{
    (void)state;
    config.compact = true;
    expect_older_spared("is compacted");
}

static void dead_letters_are_spared(void **state)
{
    (void)state;
    config.limit_exemption = LIMIT_EXEMPTS_DEAD_LETTERS;
    expect_older_spared("dead letters");
}

static void a_log_without_retention_is_spared(void **state)
{
    (void)state;
    config.retention_ms = -1;
    expect_older_spared("has no retention");
    config.retention_bytes = MIB;
    limit_to(3);
    EXPECT_STARTS(3, 2);
    expect_obstacle(NULL);
}

static void an_empty_policy_spares_all_but_deleted_records(void **state)
{
    int64_t start_offset;

    (void)state;
    config.delete_expired = false;
    expect_older_spared("has no retention");
    assert_int_equal(log_raise_start(older, 4, &start_offset), PST_OK);
    limit_to(2);
    EXPECT_STARTS(4, 2);
    assert_int_equal(log_size_bytes(older), 0);
}

static void a_paused_log_is_spared(void **state)
{
    (void)state;
    config.cleanup_paused = true;
    expect_older_spared("paused");
}

static bool may_retain_newer(void *arg, struct str topic, int32_t partition)
{
    (void)arg;
    (void)partition;
    return str_equal_text(topic, "newer");
}

static void an_unconfirmed_retention_is_spared(void **state)
{
    (void)state;
    manager->settings.may_retain = may_retain_newer;
    expect_older_spared("confirmed");
}

static void a_short_log_is_spared(void **state)
{
    (void)state;
    older->end.awaits_backup = true;
    log_enter(older, LOG_SHORT);
    expect_older_spared("repaired");
    log_leave(older, LOG_SHORT);
}

static void a_moving_log_is_spared(void **state)
{
    (void)state;
    assert_int_equal(log_pause(older), PST_OK);
    expect_older_spared("moved");
    log_resume(older);
}

static void a_stalled_directory_is_left_alone(void **state)
{
    (void)state;
    log_dir_set_stalled(log_dir_of(older), true);
    limit_to(6);
    log_dir_set_stalled(log_dir_of(older), false);
    EXPECT_STARTS(0, 0);
    pass_seconds(1);
    EXPECT_STARTS(2, 0);
}

static void a_mirrors_copy_is_spared(void **state)
{
    (void)state;
    config.writer = LOG_WRITER_SOURCE;
    expect_older_spared("is a copy");
}

static void only_records_below_the_floor_go(void **state)
{
    (void)state;
    config.floor = LOG_FLOOR_WAITS;
    limit_to(6);
    EXPECT_STARTS(0, 0); /* the floor may not be known yet */
    expect_older_spared("unfinished jobs");
    log_keep_from(older, 1);
    limit_beyond_floor_wait(4);
    EXPECT_STARTS(1, 3);
    config.floor = LOG_FLOOR_MOVES;
    log_keep_from(older, 2);
    limit_beyond_floor_wait(2);
    EXPECT_STARTS(2, 4);
}

static void a_follower_deletes_below_its_leaders_floor(void **state)
{
    (void)state;
    config.floor = LOG_FLOOR_MOVES;
    log_follow_floor(older, 1, 4);
    log_follow_floor(older, 3, 5); /* the follower lacks a committed record */
    limit_beyond_floor_wait(6);
    EXPECT_STARTS(1, 1);
    log_follow_floor(older, 3, 4);
    log_follow_floor(older, 2, 5);
    limit_beyond_floor_wait(4);
    EXPECT_STARTS(2, 2);
    log_follow_floor(older, 4, 4);
    log_become_follower(older);
    assert_int_equal(log_limit_floor(older), 0);
}

static void jobs_in_a_cluster_go_only_after_a_recent_confirmation(void **state)
{
    int64_t asked_us;

    (void)state;
    older->env.replicated = true;
    config.floor = LOG_FLOOR_WAITS;
    log_keep_from(older, 4);
    limit_to(6);
    log_apply_limit(older, 2);
    EXPECT_STARTS(0, 0);
    limit_state()->floors_due_us = 0;
    asked_us = clock_monotonic_us(fixture.env.clock);
    log_confirm_floor(older, 1, asked_us);
    log_confirm_floor(older, 4, asked_us - 1); /* an earlier request's response */
    pass_seconds(1);
    EXPECT_STARTS(1, 1);
    log_confirm_floor(older, 4, asked_us + 1000000);
    pass_seconds(2);
    limit_to(5); /* its first pass is three seconds after the request */
    EXPECT_STARTS(1, 1);
    log_confirm_floor(older, 4, asked_us + 2000000); /* a late response does not prolong the wait */
    limit_state()->floors_due_us = 0;
    pass_seconds(5);
    EXPECT_STARTS(1, 2);
    log_confirm_floor(older, 4, clock_monotonic_us(fixture.env.clock));
    limit_to(4);
    EXPECT_STARTS(2, 2);
}

static void an_open_transaction_is_spared(void **state)
{
    (void)state;
    fixture.log = older;
    log_fixture_append_in_txn(&fixture, 0);
    for (int i = 0; i < 3; i++)
        append_aged(older, 0, 1000);
    limit_to(2);
    EXPECT_STARTS(0, 0);
    expect_obstacle("open transaction");
    fixture.log = older;
    assert_int_equal(log_fixture_end_txn(&fixture, true).outcome, APPEND_OK);
    fixture.log = NULL;
    pass_seconds(3);
    EXPECT_STARTS(8, 4);
}

static void a_change_after_the_plan_still_spares(void **state)
{
    (void)state;
    config.retention_ms = -1;
    log_set_config(older, &config);
    log_apply_limit(older, 2);
    EXPECT_STARTS(0, 0);
    fixture.config.segment_bytes = MIB;
    log_set_config(newer, &fixture.config);
    append_aged(newer, 0, 1000);
    log_apply_limit(newer, 4);
    EXPECT_STARTS(0, 3);
}

/* ---- the object store ---- */

static void a_backed_up_log_loses_only_uploaded_segments(void **state)
{
    (void)state;
    config.uploads = true;
    log_set_tiered_end(older, 1);
    limit_to(5);
    EXPECT_STARTS(1, 0);
    assert_true(log_manager_limit_awaits_store(manager));
    pass_seconds(60);
    EXPECT_STARTS(1, 2);
    limit_to(2);
    EXPECT_STARTS(1, 2);
    expect_obstacle("waits for the object store");
    assert_int_equal(log_backlog(older, 0).active_offset, 4); /* all its records can be uploaded */
    log_set_tiered_end(older, 4);
    pass_seconds(2);
    EXPECT_STARTS(4, 2);
    expect_obstacle(NULL);
}

static void tiered_segments_go_first_and_lose_nothing(void **state)
{
    (void)state;
    fixture.config.uploads = fixture.config.is_tiered = true;
    fixture.config.retention_ms = fixture.config.copy_lag_ms = fixture.config.copy_lag_bytes = -1;
    log_set_config(newer, &fixture.config);
    assert_true(log_upload_lags(newer, 0));
    limit_to(6);
    assert_false(log_upload_lags(newer, 0));
    assert_int_equal(log_local_excess_end(newer), 2);
    assert_int_equal(log_offsets(newer).local_start, 0);
    log_set_deletable_end(newer, 3);
    pass_seconds(2);
    assert_int_equal(log_offsets(newer).local_start, 2);
    EXPECT_STARTS(0, 0);
    log_set_config(newer, &config); /* as on a broker that has lost the store's address */
    limit_to(1);
    expect_obstacle("in the bucket");
}

static void a_restart_after_an_object_saves_only_what_lies_beyond_it(void **state)
{
    char pattern[PATH_BYTES];
    glob_t found;

    (void)state;
    limit_to(8);
    snprintf(pattern, sizeof pattern, "%s/*obsolete*", fixture.root);
    assert_int_equal(log_restart_after(older, &(struct log_prefix){.start_offset = 4, .end_offset = 4}),
                     PST_OK);
    assert_int_equal(glob(pattern, 0, NULL, &found), GLOB_NOMATCH);
    assert_int_equal(log_restart_after(newer, &(struct log_prefix){.start_offset = 3, .end_offset = 3}),
                     PST_OK);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    globfree(&found);
}

/* ---- plans ---- */

/* Compares the chosen ends of both logs, the hours of the newest record that only the limit deletes, and the
 * log with the oldest such record. */
static void expect_plan(int64_t segment_count, bool is_preview, const char *expected)
{
    struct limit_plan plan = {
        .manager = manager, .limit_bytes = room_for(segment_count), .is_preview = is_preview};
    int64_t ends[2] = {0}, newest_ms = 0;
    char text[LIMIT_TEXT_BYTES];

    log_set_config(older, &config);
    log_set_config(newer, &fixture.config);
    assert_int_equal(limit_plan_make(&plan), PST_OK);
    assert_int_equal(plan.count, 2);
    for (const struct limit_choice *choice = plan.choices; choice < plan.choices + 2; choice++) {
        ends[choice->log == newer] = choice->end_offset;
        newest_ms = max_i64(newest_ms, choice->newest_ms);
        assert_int_equal(choice->chosen_bytes, choice->end_offset * segment_bytes);
    }
    snprintf(text, sizeof text, "%d %d, %d h, %s%s", (int)ends[0], (int)ends[1],
             newest_ms == 0 ? 0 : (int)((FIXTURE_NOW_MS - newest_ms) / HOUR_MS),
             plan.oldest == NULL         ? "none"
             : plan.oldest->log == older ? "older"
                                         : "newer",
             plan.first_waiting == NULL         ? ""
             : plan.first_waiting->log == older ? ", older waits"
                                                : ", newer waits");
    limit_plan_free(&plan);
    assert_string_equal(text, expected);
}

static void a_plan_counts_no_loss_for_what_retention_would_delete(void **state)
{
    (void)state;
    open_log("empty");
    expect_plan(8, false, "0 0, 0 h, older");
    expect_plan(3, false, "4 1, 10 h, older");
    config.retention_ms = 20 * HOUR_MS;
    expect_plan(7, false, "1 0, 20 h, older");
    config.retention_ms = 0;
    expect_plan(7, false, "1 0, 0 h, newer");
    config.counts_from_arrival = true; /* the files have the real time, which is later */
    expect_plan(7, false, "1 0, 20 h, older");
    config.retention_ms = -1;
    config.retention_bytes = 3 * segment_bytes;
    expect_plan(6, false, "2 0, 19 h, newer");
    config.retention_bytes = 0;
    fixture.config.retention_ms = -1;
    expect_plan(3, false, "4 0, 0 h, none");
}

static void a_preview_shows_what_goes_after_each_wait(void **state)
{
    (void)state;
    config.cleanup_paused = true;
    manager->settings.may_retain = may_retain_newer;
    expect_plan(7, true, "1 0, 20 h, older");
    manager->settings.may_retain = NULL;
    config.cleanup_paused = false;
    config.floor = LOG_FLOOR_WAITS;
    expect_plan(7, true, "0 1, 10 h, newer");
    expect_plan(7, false, "0 0, 0 h, newer");
    older->env.replicated = true;
    log_keep_from(older, 4);
    expect_plan(7, true, "1 0, 0 h, newer");
    expect_plan(7, false, "0 0, 0 h, newer");
    config.floor = LOG_FLOOR_NONE;
    newer->segments[0]->max_timestamp_ms = FIXTURE_NOW_MS - 50 * HOUR_MS;
    newer->segments[0]->timestamp_source = TIMESTAMP_CLAIMED;
    expect_plan(7, true, "0 1, 50 h, newer");
}

static void a_plan_names_the_first_log_that_waits_for_the_store(void **state)
{
    (void)state;
    config.uploads = fixture.config.uploads = true;
    log_set_tiered_end(older, 1);
    expect_plan(7, false, "1 0, 20 h, older");
    expect_plan(3, false, "4 1, 10 h, older, older waits");
}

static void an_obstacle_is_the_largest_topic_and_is_reported_after_three_seconds(void **state)
{
    struct log_wanted second = {.partition = 1};

    (void)state;
    config.retention_ms = fixture.config.retention_ms = -1;
    limit_to(4);
    expect_obstacle(NULL);
    log_set_config(newer, &fixture.config);
    fixture.config.compact = true;
    log_manager_open(manager, STR_LITERAL("newer"), &(struct uuid){{1}}, &fixture.config, &second, 1);
    for (int i = 0; i < 5; i++)
        append_aged(i < 2 ? newer : log_manager_find(manager, STR_LITERAL("newer"), 1), 0, 1000);
    for (int seconds = 0; seconds <= 3; seconds++) {
        log_manager_start_limit_pass(manager, 0);
        workers_drain(fixture.workers);
        expect_obstacle(seconds < 3 ? NULL : "of the topic newer, which is compacted");
        manual_clock_advance_ms(&fixture.clock, 1000);
    }
}

static void a_pass_that_outlives_its_limit_or_its_disk_deletes_nothing(void **state)
{
    struct limit_plan plan = {.manager = manager, .limit_bytes = 1};

    (void)state;
    log_manager_start_limit_pass(manager, 0);
    workers_drain(fixture.workers);
    EXPECT_STARTS(0, 0);
    log_dir_set_stalled(log_dir_of(older), true);
    assert_int_equal(limit_plan_make(&plan), PST_OFFLINE);
    log_dir_set_stalled(log_dir_of(older), false);
}

static void run_pass(int64_t segment_count)
{
    limit_state()->bytes = room_for(segment_count);
    log_manager_start_limit_pass(manager, 0);
    workers_drain(fixture.workers);
}

static void a_pass_ends_when_the_broker_stops(void **state)
{
    (void)state;
    manager->stopping = true;
    run_pass(2);
    manager->stopping = false;
    EXPECT_STARTS(0, 0);
    run_pass(2);
    EXPECT_STARTS(4, 2);
}

static int rename_and_lift_limit(const char *from, const char *to)
{
    limit_state()->bytes = 0;
    return rename(from, to);
}

static void a_pass_ends_when_its_limit_is_taken_back(void **state)
{
    (void)state;
    files_without_syncs.rename = rename_and_lift_limit;
    run_pass(2);
    files_without_syncs.rename = posix_files.rename;
    assert_int_equal((log_offsets(older).start > 0) + (log_offsets(newer).start > 0), 1);
}

static void a_failed_directory_gets_no_plan(void **state)
{
    struct limit_plan plan = {.manager = manager, .limit_bytes = 1};

    (void)state;
    log_dir_fail(log_dir_of(older), "a test");
    assert_int_equal(limit_plan_make(&plan), PST_OFFLINE);
    limit_plan_free(&plan);
    (void)!log_manager_close(manager);
    manager = quiet_manager_new(&fixture, (const char *const *)&fixture.root, 1, NULL);
}

static void deleted_records_of_a_queue_need_no_confirmation(void **state)
{
    int64_t start_offset;

    (void)state;
    assert_int_equal(log_raise_start(older, 4, &start_offset), PST_OK); /* the active segment stays */
    older->env.replicated = true;
    config.floor = LOG_FLOOR_WAITS;
    log_set_config(older, &config);
    log_keep_from(older, 4);
    run_pass(4);
    assert_int_equal(log_size_bytes(older), 0);
    EXPECT_STARTS(4, 0);
}

static void the_history_begins_with_the_first_batch_that_has_a_time(void **state)
{
    struct log *timeless = open_log("timeless");
    const struct timespec written = {.tv_sec = (FIXTURE_NOW_MS - 40 * HOUR_MS) / 1000};

    (void)state;
    fixture.config.segment_bytes = MIB;
    log_set_config(timeless, &fixture.config);
    fixture.log = timeless;
    log_fixture_append(&fixture, &(struct batch_spec){.count = 1, .timestamp_ms = -1});
    fixture.log = NULL;
    assert_int_equal(
        utimensat(AT_FDCWD, timeless->segments[0]->path, (struct timespec[]){written, written}, 0), 0);
    run_pass(100);
    assert_int_equal(limit_state()->history_from_ms, FIXTURE_NOW_MS - 40 * HOUR_MS);
    assert_int_equal(log_restart(timeless, 0), PST_OK);
    append_aged(timeless, 30, 1);
    append_aged(timeless, 25, 1);
    run_pass(100);
    assert_int_equal(limit_state()->history_from_ms, FIXTURE_NOW_MS - 30 * HOUR_MS);
}

static void the_history_begins_after_the_newest_record_that_was_lost(void **state)
{
    (void)state;
    run_pass(3);
    EXPECT_STARTS(4, 1);
    assert_int_equal(limit_state()->history_from_ms, FIXTURE_NOW_MS - 10 * HOUR_MS);
}

static void records_that_wait_for_the_store_are_still_history(void **state)
{
    int64_t start_offset;

    (void)state;
    config.uploads = true;
    log_set_config(older, &config);
    assert_int_equal(log_raise_start(older, 1, &start_offset), PST_OK);
    run_pass(5);
    EXPECT_STARTS(1, 0);
    assert_int_equal(limit_state()->history_from_ms, FIXTURE_NOW_MS - 19 * HOUR_MS);
}

static void a_pass_is_stuck_only_if_it_leaves_an_excess_as_it_was(void **state)
{
    (void)state;
    config.uploads = true;
    log_set_config(older, &config);
    run_pass(8);
    assert_int_equal(manager->dirs[0].limit_watch.state, LIMIT_IDLE);
    run_pass(7);
    assert_int_equal(manager->dirs[0].limit_watch.state, LIMIT_WAITING);
    config.uploads = false;
    log_set_config(older, &config);
    manager->stopping = true;
    run_pass(7);
    manager->stopping = false;
    assert_int_equal(manager->dirs[0].limit_watch.state, LIMIT_STUCK);
}

static void each_log_gives_the_store_its_own_minute(void **state)
{
    (void)state;
    config.uploads = true;
    log_set_config(older, &config);
    log_set_config(newer, &config);
    run_pass(3);
    manual_clock_advance_ms(&fixture.clock, 60000);
    config.retention_ms = -1;
    log_set_config(older, &config);
    run_pass(7);
    assert_true(limit_state()->awaits_store);
}

static void deleted_records_go_before_older_ones(void **state)
{
    int64_t start_offset;

    (void)state;
    assert_int_equal(log_raise_start(newer, 4, &start_offset), PST_OK); /* the active segment stays */
    run_pass(4);
    EXPECT_STARTS(0, 4);
    assert_int_equal(log_size_bytes(newer), 0);
}

static void the_marker_of_a_gap_frees_nothing_and_is_no_loss(void **state)
{
    struct log_replicated append = {.leader_epoch = 1};
    uint32_t size_bytes;
    uint8_t *marker = marker_make(7, 0, true, &size_bytes);
    struct limit_plan plan = {.manager = manager, .limit_bytes = 4 * segment_bytes + TXN_MARKER_BYTES - 1};

    (void)state;
    assert_int_equal(log_restart(older, 0), PST_OK);
    record_batch_set_offsets(marker, LOG_GAP_MIN_OFFSETS - 1, 0);
    record_batch_set_max_timestamp(marker, size_bytes, FIXTURE_NOW_MS - 30 * HOUR_MS);
    append.bytes = marker;
    append.size_bytes = size_bytes;
    log_append_replicated(older, &append);
    free(marker);
    assert_int_equal(append.outcome, APPEND_OK);
    assert_int_equal(limit_plan_make(&plan), PST_OK);
    for (const struct limit_choice *choice = plan.choices; choice < plan.choices + 2; choice++) {
        assert_int_equal(choice->end_offset, choice->log == older ? LOG_GAP_MIN_OFFSETS : 1);
        assert_int_equal(choice->newest_ms, choice->log == older ? 0 : FIXTURE_NOW_MS - 10 * HOUR_MS);
    }
    limit_plan_free(&plan);
}

static void the_largest_partition_of_a_topic_gives_the_reason(void **state)
{
    struct limit_choice choices[2] = {{.topic = STR_LITERAL("t")}, {.topic = STR_LITERAL("t")}};
    struct limit_plan plan = {.manager = manager, .choices = choices, .count = 2, .spared_bytes = 3};
    char text[LIMIT_TEXT_BYTES];

    (void)state;
    for (int largest = 0; largest < 2; largest++) {
        for (int i = 0; i < 2; i++) {
            choices[i].spared_bytes = i == largest ? 2 : 1;
            choices[i].bound.reason = i == largest ? "is large" : "is small";
        }
        limit_plan_explain(&plan, text);
        assert_non_null(strstr(text, "which is large"));
    }
}

static void each_upload_gives_the_store_another_minute(void **state)
{
    (void)state;
    config.uploads = true;
    limit_to(5);
    log_set_tiered_end(older, 1);
    for (int pass = 0; pass < 3; pass++) {
        manual_clock_advance_ms(&fixture.clock, pass < 2 ? 59999 : 1);
        log_manager_start_limit_pass(manager, 0);
        workers_drain(fixture.workers);
        EXPECT_STARTS(1, pass < 2 ? 0 : 2);
        assert_int_equal(limit_state()->awaits_store, pass < 2);
        assert_int_equal(manager->dirs[0].limit_watch.state, pass < 2 ? LIMIT_WAITING : LIMIT_IDLE);
    }
}

/* ---- segment sizes and cost ---- */

static void a_log_with_little_room_keeps_its_newest_records(void **state)
{
    struct log *busy, *kept;

    (void)state;
    fixture.config.segment_bytes = 1 << 30;
    busy = open_log("busy");
    fixture.config.retention_ms = -1;
    kept = open_log("kept");
    for (int i = 0; i < 14; i++)
        append_aged(kept, 0, 1000000);
    log_manager_set_limit(manager, (struct disk_limit){.bytes = 16 * MIB});
    for (int i = 0; i < 8; i++) {
        append_aged(busy, 0, 1000000);
        pass_seconds(2);
        assert_true(log_offsets(busy).start <= i);
    }
    assert_int_equal(log_offsets(busy).start, 6);
}

static void growing_logs_share_a_quarter_of_the_limit(void **state)
{
    struct log *busy, *kept;

    (void)state;
    fixture.config.segment_bytes = 1 << 30;
    busy = open_log("busy");
    fixture.config.retention_ms = -1;
    kept = open_log("kept");
    log_manager_set_limit(manager, (struct disk_limit){.bytes = 16 * MIB});
    for (int i = 0; i < 7; i++) {
        append_aged(busy, 0, 1000000);
        append_aged(kept, 0, 1000000);
        pass_seconds(1);
    }
    assert_int_equal(busy->segment_count, 4);
    assert_int_equal(kept->segment_count, 1);
    /* At 80 %, a quarter of the limit would be all the room that the disk has left. */
    log_manager_set_limit(manager, (struct disk_limit){.bytes = 1600 * MIB});
    assert_int_equal(limit_state()->segment_bytes, 50 * MIB);
}

static void an_idle_directory_gets_no_pass(void **state)
{
    int64_t pass_ms;

    (void)state;
    limit_to(6);
    pass_seconds(3); /* the last pass measures what the deletion has left */
    pass_ms = manager->dirs[0].limit_watch.pass_ms;
    pass_seconds(70);
    assert_int_equal(manager->dirs[0].limit_watch.pass_ms, pass_ms);
    assert_false(log_manager_limit_is_urgent(manager));
    assert_int_equal(log_manager_delete(manager, newer), PST_OK);
    pass_seconds(2);
    assert_int_equal(limit_state()->used_bytes, 2 * segment_bytes + side_bytes(older));
}

static void an_idle_check_needs_no_tick_of_its_own(void **state)
{
    (void)state;
    limit_to(8);
    pass_seconds(70);
    manager->work[PERIODIC_LIMIT].next_ms -= 300; /* as the checks of a busy minute can leave it */
    log_manager_tick(manager);
    assert_int_equal(manager->work[PERIODIC_LIMIT].next_ms, manager->work[PERIODIC_TICK].next_ms);
}

/* ---- writers that are faster than the passes ---- */

static bool do_writers_pause(void)
{
    return log_dir_pause_us(log_dir_of(newer), DISK_PRODUCER, MIB) > 0;
}

static void append_megabytes(unsigned count)
{
    fixture.config.segment_bytes = 1 << 30;
    log_set_config(newer, &fixture.config);
    while (count-- > 0)
        append_aged(newer, 0, 1000000);
}

/* Returns whether writers pause after they have appended this much during one pass. */
static bool outrun_pass(unsigned megabytes)
{
    enum limit_state before = manager->dirs[0].limit_watch.state;

    manager->dirs[0].limit_watch.state = before == LIMIT_IDLE ? LIMIT_DELETING : LIMIT_RETRYING;
    append_megabytes(megabytes);
    log_manager_check_limit(manager);
    disk_backlog_set_late_removals(log_dir_backlog(log_dir_of(newer)), false); /* as each tick does */
    manager->dirs[0].limit_watch.state = before;
    return do_writers_pause();
}

static void writers_pause_until_the_pass_has_caught_up(void **state)
{
    (void)state;
    limit_to(8);
    assert_false(outrun_pass(5));
    assert_true(outrun_pass(10));
    pass_seconds(2);
    assert_false(do_writers_pause());
    assert_true(outrun_pass(15));
    log_manager_set_limit(manager, (struct disk_limit){0});
    assert_false(do_writers_pause());
}

static void writers_do_not_pause_for_a_lowered_limit(void **state)
{
    (void)state;
    append_megabytes(15);
    log_manager_set_limit(manager, (struct disk_limit){.bytes = MIB});
    assert_false(outrun_pass(1));
}

static void writers_do_not_pause_for_a_limit_that_cannot_be_met(void **state)
{
    (void)state;
    config.retention_ms = -1;
    limit_to(3);
    assert_false(outrun_pass(15));
}

static void a_burst_on_a_small_disk_does_not_wait_for_the_tick(void **state)
{
    int64_t total_bytes, free_bytes;

    (void)state;
    limit_to(8);
    assert_int_equal(log_dir_space(log_dir_of(newer), &total_bytes, &free_bytes), PST_OK);
    log_dir_watch_space(log_dir_of(newer), max_i64(free_bytes - 4096 * MIB, 1), 100);
    append_megabytes(17);
    assert_int_equal(log_offsets(older).start, 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_oldest_segments_go_and_no_more, start, tear_down),
        cmocka_unit_test_setup_teardown(a_former_leaders_tail_counts_up_to_half_of_the_limit, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_former_leaders_tail_leaves_less_room_for_segments_and_moves, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(what_has_expired_goes_first, start, tear_down),
        cmocka_unit_test_setup_teardown(a_timestamp_in_the_future_shields_nothing, start, tear_down),
        cmocka_unit_test_setup_teardown(segments_from_before_the_clock_was_set_back_go_before_later_ones,
                                        start, tear_down),
        cmocka_unit_test_setup_teardown(a_wrong_time_index_deletes_nothing_early, start, tear_down),
        cmocka_unit_test_setup_teardown(a_compacted_log_is_spared, start, tear_down),
        cmocka_unit_test_setup_teardown(dead_letters_are_spared, start, tear_down),
        cmocka_unit_test_setup_teardown(a_log_without_retention_is_spared, start, tear_down),
        cmocka_unit_test_setup_teardown(an_empty_policy_spares_all_but_deleted_records, start, tear_down),
        cmocka_unit_test_setup_teardown(a_paused_log_is_spared, start, tear_down),
        cmocka_unit_test_setup_teardown(an_unconfirmed_retention_is_spared, start, tear_down),
        cmocka_unit_test_setup_teardown(a_short_log_is_spared, start, tear_down),
        cmocka_unit_test_setup_teardown(a_moving_log_is_spared, start, tear_down),
        cmocka_unit_test_setup_teardown(a_stalled_directory_is_left_alone, start, tear_down),
        cmocka_unit_test_setup_teardown(a_mirrors_copy_is_spared, start, tear_down),
        cmocka_unit_test_setup_teardown(only_records_below_the_floor_go, start, tear_down),
        cmocka_unit_test_setup_teardown(a_follower_deletes_below_its_leaders_floor, start, tear_down),
        cmocka_unit_test_setup_teardown(jobs_in_a_cluster_go_only_after_a_recent_confirmation, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_open_transaction_is_spared, start, tear_down),
        cmocka_unit_test_setup_teardown(a_change_after_the_plan_still_spares, start, tear_down),
        cmocka_unit_test_setup_teardown(a_backed_up_log_loses_only_uploaded_segments, start, tear_down),
        cmocka_unit_test_setup_teardown(tiered_segments_go_first_and_lose_nothing, start, tear_down),
        cmocka_unit_test_setup_teardown(a_restart_after_an_object_saves_only_what_lies_beyond_it, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_plan_counts_no_loss_for_what_retention_would_delete, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_preview_shows_what_goes_after_each_wait, start, tear_down),
        cmocka_unit_test_setup_teardown(a_plan_names_the_first_log_that_waits_for_the_store, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_obstacle_is_the_largest_topic_and_is_reported_after_three_seconds,
                                        start, tear_down),
        cmocka_unit_test_setup_teardown(a_pass_that_outlives_its_limit_or_its_disk_deletes_nothing, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_pass_ends_when_the_broker_stops, start, tear_down),
        cmocka_unit_test_setup_teardown(a_pass_ends_when_its_limit_is_taken_back, start, tear_down),
        cmocka_unit_test_setup_teardown(a_failed_directory_gets_no_plan, start, tear_down),
        cmocka_unit_test_setup_teardown(deleted_records_of_a_queue_need_no_confirmation, start, tear_down),
        cmocka_unit_test_setup_teardown(the_history_begins_with_the_first_batch_that_has_a_time, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(each_upload_gives_the_store_another_minute, start, tear_down),
        cmocka_unit_test_setup_teardown(a_log_with_little_room_keeps_its_newest_records, start, tear_down),
        cmocka_unit_test_setup_teardown(growing_logs_share_a_quarter_of_the_limit, start, tear_down),
        cmocka_unit_test_setup_teardown(an_idle_directory_gets_no_pass, start, tear_down),
        cmocka_unit_test_setup_teardown(an_idle_check_needs_no_tick_of_its_own, start, tear_down),
        cmocka_unit_test_setup_teardown(writers_pause_until_the_pass_has_caught_up, start, tear_down),
        cmocka_unit_test_setup_teardown(writers_do_not_pause_for_a_lowered_limit, start, tear_down),
        cmocka_unit_test_setup_teardown(writers_do_not_pause_for_a_limit_that_cannot_be_met, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_burst_on_a_small_disk_does_not_wait_for_the_tick, start, tear_down),
        cmocka_unit_test_setup_teardown(the_history_begins_after_the_newest_record_that_was_lost, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(records_that_wait_for_the_store_are_still_history, start, tear_down),
        cmocka_unit_test_setup_teardown(a_pass_is_stuck_only_if_it_leaves_an_excess_as_it_was, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(each_log_gives_the_store_its_own_minute, start, tear_down),
        cmocka_unit_test_setup_teardown(deleted_records_go_before_older_ones, start, tear_down),
        cmocka_unit_test_setup_teardown(the_marker_of_a_gap_frees_nothing_and_is_no_loss, start, tear_down),
        cmocka_unit_test_setup_teardown(the_largest_partition_of_a_topic_gives_the_reason, start, tear_down),
    };

    files_without_syncs = posix_files;
    files_without_syncs.fsync = files_without_syncs.fdatasync = skip_sync;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
