/* Detecting at startup that records disappeared while the broker was down. */
#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/manager/log_manager.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define TOPIC  STR_LITERAL("t")
#define MIDDLE "t-0/00000000000000000003.log"
#define LAST   "t-0/00000000000000000006.log"

static const struct uuid topic_id = {{7}};
static struct log_fixture fixture;

static struct log_manager *new_manager(void)
{
    return quiet_manager_new(&fixture, (const char *const[]){fixture.root}, 1, NULL);
}

static enum log_resolution resolve_any(void *arg, const struct log_identity *identity, struct log_known *ret)
{
    (void)arg;
    (void)identity;
    *ret = (struct log_known){.topic_id = topic_id, .config = fixture.config};
    return LOG_RESOLVED;
}

/* Three segments of one batch each, a high watermark below the last, and a clean stop. */
static int set_up(void **state)
{
    struct log_wanted wanted = {0};
    struct log_manager *manager;

    (void)state;
    log_fixture_init(&fixture);
    fixture.env.replicated = true;
    fixture.config.segment_bytes = 500;
    manager = new_manager();
    log_manager_open(manager, TOPIC, &topic_id, &fixture.config, &wanted, 1);
    fixture.log = log_manager_find(manager, TOPIC, 0);
    for (int i = 0; i < 3; i++)
        log_fixture_append(
            &fixture, &(struct batch_spec){.count = 3, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS});
    log_set_high_watermark(fixture.log, 6);
    fixture.log = NULL;
    log_manager_set_broker_epoch(manager, 5);
    assert_int_equal(log_manager_close(manager), PST_OK);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    log_fixture_free(&fixture);
    return 0;
}

static enum log_loss loss_at_next_start(void)
{
    struct log_manager *manager = new_manager();
    enum log_loss loss;

    assert_int_equal(log_manager_load(manager, &(struct log_resolver){.resolve = resolve_any}), PST_OK);
    loss = log_manager_loss(manager, TOPIC, 0);
    assert_int_equal(log_manager_loss(manager, TOPIC, 1), LOG_LOSS_FOLDER);
    log_manager_set_broker_epoch(manager, 9);
    assert_int_equal(log_manager_close(manager), PST_OK);
    return loss;
}

static void remove_file(const char *name)
{
    assert_int_equal(unlink(path_in(fixture.root, name)), 0);
}

static void an_untouched_log_has_lost_nothing(void **state)
{
    (void)state;
    assert_int_equal(loss_at_next_start(), LOG_LOSS_NONE);
    assert_int_equal(loss_at_next_start(), LOG_LOSS_NONE);
}

static void a_truncation_after_a_clean_stop_is_a_loss_at_any_offset(void **state)
{
    static const char zeros[32];
    int fd = open(path_in(fixture.root, LAST), O_WRONLY);

    (void)state;
    assert_int_equal(write(fd, zeros, sizeof zeros), sizeof zeros);
    close(fd);
    assert_int_equal(loss_at_next_start(), LOG_LOSS_TAIL);
}

static void a_log_below_its_high_watermark_counts_after_a_crash(void **state)
{
    (void)state;
    remove_file(CLEAN_SHUTDOWN_FILE);
    remove_file(LAST);
    assert_int_equal(truncate(path_in(fixture.root, MIDDLE), 0), 0);
    assert_int_equal(loss_at_next_start(), LOG_LOSS_TAIL);
}

static void a_torn_tail_after_a_crash_is_no_loss(void **state)
{
    (void)state;
    remove_file(CLEAN_SHUTDOWN_FILE);
    assert_int_equal(truncate(path_in(fixture.root, LAST), 100), 0);
    assert_int_equal(loss_at_next_start(), LOG_LOSS_NONE);
}

static void a_missing_last_segment_counts_above_the_high_watermark_too(void **state)
{
    (void)state;
    remove_file(CLEAN_SHUTDOWN_FILE);
    remove_file(LAST);
    assert_int_equal(loss_at_next_start(), LOG_LOSS_TAIL);
}

static void whole_batches_that_are_gone_after_a_clean_stop_are_a_loss(void **state)
{
    (void)state;
    assert_int_equal(truncate(path_in(fixture.root, LAST), 0), 0);
    assert_int_equal(loss_at_next_start(), LOG_LOSS_TAIL);
}

static void a_log_without_a_checkpoint_is_not_vouched_for(void **state)
{
    (void)state;
    remove_file(CHECKPOINT_HIGH_WATERMARK_FILE);
    assert_int_equal(loss_at_next_start(), LOG_LOSS_UNKNOWN);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(an_untouched_log_has_lost_nothing),
        CASE(a_truncation_after_a_clean_stop_is_a_loss_at_any_offset),
        CASE(a_log_below_its_high_watermark_counts_after_a_crash),
        CASE(a_torn_tail_after_a_crash_is_no_loss),
        CASE(a_missing_last_segment_counts_above_the_high_watermark_too),
        CASE(whole_batches_that_are_gone_after_a_clean_stop_are_a_loss),
        CASE(a_log_without_a_checkpoint_is_not_vouched_for),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
