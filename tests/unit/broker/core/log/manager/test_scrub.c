/* The scrub keeps to its rate, rests between passes, and continues after a restart. */
#include "broker/core/log/damage.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/manager/log_manager.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>
#include <errno.h>

/* Two partitions, each with two closed segments of four batches. */
#define TOPIC          STR_LITERAL("t")
#define CLOSED_BATCHES 16
#define INTERVAL_S     3600
#define FIRST_STEP_S   10

static const struct batch_spec large = {.count = 1, .value_bytes = 100000, .timestamp_ms = FIXTURE_NOW_MS};
static const struct uuid topic_id = {{7}};
static struct log_fixture fixture;
static struct log_manager *manager;
static uint32_t batch_bytes;

static void start_manager(int64_t batches_per_second)
{
    struct log_wanted wanted[] = {{.partition = 0}, {.partition = 1}};
    struct log_manager_settings settings = {.env = &fixture.env,
                                            .dirs = (const char *const[]){fixture.root},
                                            .dir_count = 1,
                                            .node_id = 1,
                                            .retention_check_interval_ms = INT32_MAX,
                                            .recovery_point_interval_ms = INT32_MAX,
                                            .start_offset_interval_ms = INT32_MAX,
                                            .high_watermark_interval_ms = INT32_MAX,
                                            .scrub_bytes_per_second = batches_per_second * batch_bytes,
                                            .scrub_interval_ms = INTERVAL_S * 1000};
    char *text;

    assert_int_equal(log_manager_new(&settings, &manager, &text), PST_OK);
    log_manager_open(manager, TOPIC, &topic_id, &fixture.config, wanted, 2);
}

static void stop_manager(void)
{
    assert_int_equal(log_manager_close(manager), PST_OK);
}

/* Lets the time pass with one tick, and returns how many batches the scrub has read since the start. */
static uint64_t batches_after(int64_t seconds)
{
    manual_clock_advance_ms(&fixture.clock, seconds * 1000);
    log_manager_tick(manager);
    log_manager_settle(manager);
    return log_manager_scrub_counts(manager, 0).read_bytes / batch_bytes;
}

static bool is_damaged(int32_t partition)
{
    return log_has_damage(log_manager_find(manager, TOPIC, partition));
}

static int set_up(void **state)
{
    (void)state;
    free(batch_make(&large, &batch_bytes));
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 4 * batch_bytes;
    start_manager(0);
    for (int32_t partition = 0; partition < 2; partition++) {
        fixture.log = log_manager_find(manager, TOPIC, partition);
        for (int i = 0; i <= CLOSED_BATCHES / 2; i++)
            log_fixture_append(&fixture, &large);
    }
    fixture.log = NULL;
    stop_manager();
    /* the time of the checkpoint file comes from the real clock */
    manual_clock_advance_ms(&fixture.clock, (int64_t)time(NULL) * 1000 - FIXTURE_NOW_MS);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    stop_manager();
    log_fixture_free(&fixture);
    return 0;
}

static void a_pass_keeps_to_the_rate_and_then_rests(void **state)
{
    (void)state;
    start_manager(2);
    assert_int_equal(batches_after(FIRST_STEP_S), 2);
    for (unsigned second = 2; second <= CLOSED_BATCHES / 2; second++)
        assert_int_equal(batches_after(1), 2 * second);
    assert_int_equal(batches_after(1), CLOSED_BATCHES);
    assert_int_equal(batches_after(INTERVAL_S / 2), CLOSED_BATCHES);
    assert_false(is_damaged(0) || is_damaged(1));
    stop_manager();
    start_manager(2);
    assert_int_equal(batches_after(FIRST_STEP_S), 0);
    assert_int_equal(batches_after(INTERVAL_S), 2);
}

static void restarts_do_not_keep_it_from_the_last_batch(void **state)
{
    const char *path = path_in(fixture.root, "t-1/00000000000000000004.log");
    size_t length;
    char *bytes = file_get(path, &length);

    (void)state;
    bytes[length - 1] ^= 1;
    file_put(path, bytes, length);
    free(bytes);
    start_manager(3);
    for (int starts = 1; batches_after(FIRST_STEP_S) <= 3 && !is_damaged(1); starts++) {
        assert_true(starts < CLOSED_BATCHES);
        stop_manager();
        start_manager(3);
    }
    assert_true(is_damaged(1) && !is_damaged(0));
    assert_int_equal(log_manager_scrub_counts(manager, 0).damaged_segments, 1);
}

static void a_removed_file_is_noticed_without_the_scrub(void **state)
{
    (void)state;
    start_manager(0);
    assert_int_equal(unlink(path_in(fixture.root, "t-0/00000000000000000004.log")), 0);
    assert_int_equal(batches_after(60), 0);
    assert_true(is_damaged(0) && !is_damaged(1));
}

static void a_log_from_an_earlier_release_gets_its_manifest(void **state)
{
    (void)state;
    assert_int_equal(unlink(path_in(fixture.root, "t-0/" MANIFEST_FILE)), 0);
    start_manager(0);
    batches_after(5);
    assert_true(path_exists(path_in(fixture.root, "t-0/" MANIFEST_FILE)));
}

static void a_pass_without_closed_segments_writes_nothing(void **state)
{
    (void)state;
    log_fixture_free(&fixture);
    log_fixture_init(&fixture);
    start_manager(2);
    batches_after(FIRST_STEP_S);
    assert_true(log_manager_scrub_counts(manager, 0).completed_ms > 0);
    assert_false(path_exists(path_in(fixture.root, "scrub-offset-checkpoint")));
}

static int rename_all_but_the_checkpoint(const char *from, const char *to)
{
    if (strstr(to, "scrub-offset-checkpoint") == NULL)
        return failing_files.rename(from, to);
    errno = EIO;
    return -1;
}

static void an_io_error_of_the_checkpoint_takes_the_directory_offline(void **state)
{
    static struct file_ops files;

    (void)state;
    files = failing_files;
    files.rename = rename_all_but_the_checkpoint;
    fixture.env.files = &files;
    start_manager(2);
    batches_after(FIRST_STEP_S);
    assert_true(log_dir_is_offline(log_manager_dir(manager, 0)));
    assert_int_not_equal(log_manager_close(manager), PST_OK);
    start_manager(0);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_pass_keeps_to_the_rate_and_then_rests),
        CASE(restarts_do_not_keep_it_from_the_last_batch),
        CASE(a_removed_file_is_noticed_without_the_scrub),
        CASE(a_log_from_an_earlier_release_gets_its_manifest),
        CASE(a_pass_without_closed_segments_writes_nothing),
        CASE(an_io_error_of_the_checkpoint_takes_the_directory_offline),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
