/* Periodic work, deletions and compaction visit a number of logs that does not depend on the idle ones. */
#include "broker/core/log/manager/log_visits.h"

#include "broker/core/log/log_fetch.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/manager/cleaner.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manager_close.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define LOG_COUNT     140
#define IDLE_PER_TURN 1

static const struct batch_spec one = {.count = 1, .value_bytes = 20, .timestamp_ms = FIXTURE_NOW_MS};
static struct file_ops files_without_syncs;
static struct log_fixture fixture;
static struct log_manager *manager;

static int skip_sync(int fd)
{
    (void)fd;
    return 0;
}

static void open_topic(const char *topic, int32_t count)
{
    struct log_wanted wanted[LOG_COUNT];

    for (int32_t i = 0; i < count; i++)
        wanted[i] = (struct log_wanted){.partition = i};
    log_manager_open(manager, str_of(topic), &(struct uuid){{1}}, &fixture.config, wanted, (unsigned)count);
    for (int32_t i = 0; i < count; i++)
        assert_int_equal(wanted[i].status, PST_OK);
}

static struct log *log_at(int32_t partition)
{
    return log_manager_find(manager, STR_LITERAL("t"), partition);
}

static void append_to(struct log *log, unsigned count)
{
    fixture.log = log;
    while (count-- > 0)
        log_fixture_append(&fixture, &one);
    fixture.log = NULL;
}

/* Returns the number of visits. */
static uint64_t pass_seconds(unsigned count)
{
    uint64_t before = manager->visit_count;

    while (count-- > 0) {
        manual_clock_advance_ms(&fixture.clock, 1000);
        log_manager_tick(manager);
        log_manager_settle(manager);
        cleaner_settle(manager->cleaner);
        workers_drain(fixture.env.workers);
        workers_drain(fixture.env.syncers);
    }
    return manager->visit_count - before;
}

static int start(void **state)
{
    const struct cleaner_settings cleaner = {.threads = 1,
                                             .key_map_bytes = 1 << 16,
                                             .key_map_load = 0.9,
                                             .io_buffer_bytes = 65536,
                                             .io_bytes_per_second = 1e300,
                                             .backoff_ms = 15000};
    struct log_manager_settings settings = {.env = &fixture.env,
                                            .dirs = (const char *const *)&fixture.root,
                                            .dir_count = 1,
                                            .node_id = 1,
                                            .retention_check_interval_ms = INT32_MAX,
                                            .recovery_point_interval_ms = 5000,
                                            .start_offset_interval_ms = 5000,
                                            .high_watermark_interval_ms = 5000,
                                            .cleaner = &cleaner};
    char *text;

    (void)state;
    log_fixture_init(&fixture);
    fixture.env.files = &files_without_syncs;
    fixture.config.flush_ms = 2000;
    fixture.config.max_compaction_lag_ms = INT64_MAX;
    assert_int_equal(log_manager_new(&settings, &manager, &text), PST_OK);
    manager->idle_per_turn = IDLE_PER_TURN;
    open_topic("t", LOG_COUNT);
    pass_seconds(IDLE_AFTER_TICKS + 10);
    assert_int_equal(manager->busy_logs.count, 0);
    return 0;
}

static int stop_fixture(void **state)
{
    (void)state;
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
    return 0;
}

static int64_t checkpointed(const char *file, const char *topic, int32_t partition)
{
    struct offset_checkpoint *checkpoint;
    const char *reason;
    int64_t offset;

    assert_int_equal(offset_checkpoint_load(fixture.root, file, &checkpoint, &reason), PST_OK);
    offset = offset_checkpoint_find(checkpoint, str_of(topic), partition);
    offset_checkpoint_free(checkpoint);
    return offset;
}

static void add_growth(void *sum, struct str topic, int64_t offset_count)
{
    (void)topic;
    *(int64_t *)sum += offset_count;
}

static void idle_logs_are_visited_only_in_turns(void **state)
{
    (void)state;
    assert_in_range(pass_seconds(60), 60, 110);
    assert_int_equal(checkpointed(CHECKPOINT_HIGH_WATERMARK_FILE, "t", LOG_COUNT - 1), 0);
}

static void a_written_log_is_flushed_and_checkpointed_on_time(void **state)
{
    int64_t growth = 0;
    int64_t start_offset;

    (void)state;
    for (int32_t i = 0; i < 5; i++)
        append_to(log_at(i), 3);
    pass_seconds(2);
    for (int32_t i = 0; i < 5; i++)
        assert_int_equal(log_offsets(log_at(i)).recovery_point, 3);
    pass_seconds(8);
    log_manager_take_growth(manager, add_growth, &growth);
    log_manager_take_growth(manager, add_growth, &growth);
    assert_int_equal(growth, 15);
    for (int32_t i = 0; i < 6; i++) {
        assert_int_equal(checkpointed(CHECKPOINT_HIGH_WATERMARK_FILE, "t", i), i < 5 ? 3 : 0);
        assert_int_equal(checkpointed(CHECKPOINT_RECOVERY_POINT_FILE, "t", i), i < 5 ? 3 : 0);
    }
    pass_seconds(IDLE_AFTER_TICKS);
    assert_true(manager->busy_logs.count == 0 && log_at(0)->tail == NULL);
    for (int32_t i = 0; i < 5; i++)
        assert_int_equal(log_raise_start(log_at(i), 2, &start_offset), PST_OK);
    assert_in_range(pass_seconds(5), 1, LOG_COUNT / 2);
    for (int32_t i = 0; i < 6; i++)
        assert_int_equal(checkpointed(CHECKPOINT_LOG_START_FILE, "t", i), i < 5 ? 2 : -1);
}

static void an_open_transaction_keeps_its_log_busy(void **state)
{
    (void)state;
    fixture.log = log_at(0);
    log_fixture_append_in_txn(&fixture, 0);
    pass_seconds(2 * IDLE_AFTER_TICKS);
    assert_true(log_is_busy(fixture.log));
    assert_int_equal(log_fixture_end_txn(&fixture, true).outcome, APPEND_OK);
    pass_seconds(2 * IDLE_AFTER_TICKS);
    assert_false(log_is_busy(fixture.log));
    fixture.log = NULL;
}

static void the_turns_reach_every_idle_log(void **state)
{
    (void)state;
    for (int32_t i = 0; i < LOG_COUNT; i++)
        log_at(i)->manifest.is_stale = true; /* without log_mark_busy */
    pass_seconds(LOG_COUNT + 5);
    for (int32_t i = 0; i < LOG_COUNT; i++)
        assert_false(log_at(i)->manifest.is_stale);
}

static void only_a_topic_of_the_same_name_waits_for_the_checkpoints(void **state)
{
    uint64_t before;

    (void)state;
    open_topic("gone", 1);
    append_to(log_manager_find(manager, STR_LITERAL("gone"), 0), 3);
    pass_seconds(5);
    before = manager->visit_count;
    assert_int_equal(log_manager_delete(manager, log_manager_find(manager, STR_LITERAL("gone"), 0)), PST_OK);
    log_manager_prepare_topic(manager, STR_LITERAL("other"));
    open_topic("other", 1);
    assert_int_equal(manager->visit_count, before);
    assert_int_equal(checkpointed(CHECKPOINT_HIGH_WATERMARK_FILE, "gone", 0), 3);
    open_topic("gone", 1);
    assert_int_equal(checkpointed(CHECKPOINT_HIGH_WATERMARK_FILE, "gone", 0), -1);
    assert_int_equal(log_manager_delete(manager, log_at(0)), PST_OK);
    pass_seconds(3);
    assert_int_equal(checkpointed(CHECKPOINT_HIGH_WATERMARK_FILE, "t", 0), -1);
}

static void one_check_of_the_cleaner_serves_many_rounds(void **state)
{
    const int32_t dirty_count = 20;
    struct log_config config = fixture.config;
    uint64_t before;

    (void)state;
    config.compact = true;
    config.segment_bytes = 150;
    config.min_cleanable_ratio = 0.5;
    for (int32_t i = 0; i < dirty_count; i++) {
        log_set_config(log_at(i), &config);
        append_to(log_at(i), 3);
    }
    workers_drain(fixture.env.workers);
    workers_drain(fixture.env.syncers);
    before = manager->visit_count;
    manual_clock_advance_ms(&fixture.clock, 15000);
    cleaner_tick(manager->cleaner);
    cleaner_settle(manager->cleaner);
    /* The first write of the cleaner's checkpoint visits all logs. */
    assert_in_range(manager->visit_count - before, dirty_count, LOG_COUNT + 3 * dirty_count);
    for (int32_t i = 0; i < dirty_count; i++)
        assert_int_equal(checkpointed(CHECKPOINT_CLEANER_FILE, "t", i), 2);
}

static void a_changed_setting_reaches_idle_logs_at_once(void **state)
{
    struct log_config config = fixture.config;

    (void)state;
    config.segment_bytes = 150;
    for (int32_t i = 0; i < 10; i++) {
        log_set_config(log_at(i), &config);
        append_to(log_at(i), 3);
    }
    pass_seconds(3 * IDLE_AFTER_TICKS);
    assert_int_equal(manager->busy_logs.count, 0);
    config.compact = true;
    config.min_cleanable_ratio = 0.5;
    for (int32_t i = 0; i < 10; i++)
        log_set_config(log_at(i), &config);
    pass_seconds(15);
    for (int32_t i = 0; i < 10; i++)
        assert_int_equal(checkpointed(CHECKPOINT_CLEANER_FILE, "t", i), 2);
}

static unsigned count_producers(struct log *log)
{
    struct log_producer *producers;
    unsigned count;

    assert_int_equal(log_producers(log, &producers, &count), PST_OK);
    free(producers);
    return count;
}

static void time_limits_apply_to_idle_logs(void **state)
{
    enum { RETAINED, TIERED, WITH_TTL, WITH_PRODUCER, ROLLED, COUNT };
    const int64_t limit_ms = 3600000;
    struct batch_spec spec = one;
    struct log_config configs[COUNT];

    (void)state;
    for (int i = 0; i < COUNT; i++)
        configs[i] = fixture.config;
    configs[RETAINED].retention_ms = limit_ms;
    configs[TIERED].uploads = configs[TIERED].is_tiered = true;
    configs[TIERED].segment_bytes = 150;
    configs[TIERED].local_retention_ms = limit_ms;
    configs[TIERED].local_retention_bytes = -1;
    configs[WITH_TTL].ttl_ms = limit_ms;
    configs[WITH_PRODUCER].producer_id_expiration_ms = limit_ms;
    configs[ROLLED].segment_ms = limit_ms;
    spec.producer_id = 7;
    for (int i = 0; i < COUNT; i++) {
        fixture.log = log_at(i);
        log_set_config(fixture.log, &configs[i]);
        log_fixture_append(&fixture, &spec);
        append_to(log_at(i), 2);
    }
    pass_seconds(3 * IDLE_AFTER_TICKS);
    log_set_tiered_end(log_at(TIERED), 2);
    log_set_deletable_end(log_at(TIERED), 2);
    for (int has_passed = 0; has_passed <= 1; has_passed++) {
        assert_int_equal(manager->busy_logs.count, 0);
        manual_clock_advance_ms(&fixture.clock, has_passed * limit_ms);
        manager->work[PERIODIC_RETENTION].next_ms = 0;
        pass_seconds(1);
        assert_int_equal(log_offsets(log_at(RETAINED)).local_start, has_passed ? 3 : 0);
        assert_int_equal(log_offsets(log_at(TIERED)).local_start, has_passed ? 2 : 0);
        assert_int_equal(log_warm_expiry(log_at(WITH_TTL), 0, 3), has_passed ? 3 : 0);
        assert_int_equal(count_producers(log_at(WITH_PRODUCER)), has_passed ? 0 : 1);
    }
    assert_true(!log_is_busy(log_at(ROLLED)) && log_at(ROLLED)->segment_count == 1);
    spec = one;
    spec.timestamp_ms = clock_wall_ms(fixture.env.clock);
    fixture.log = log_at(ROLLED);
    log_fixture_append(&fixture, &spec);
    fixture.log = NULL;
    assert_int_equal(log_at(ROLLED)->segment_count, 2);
    pass_seconds(5);
    assert_int_equal(checkpointed(CHECKPOINT_LOG_START_FILE, "t", RETAINED), 3);
    assert_int_equal(checkpointed(CHECKPOINT_LOG_START_FILE, "t", TIERED), 2);
}

/* Otherwise a long back-off, or long rounds, would delay max.compaction.lag.ms many times over. */
static void a_late_check_of_the_cleaner_visits_more_idle_logs(void **state)
{
    uint64_t before = manager->visit_count;

    (void)state;
    manual_clock_advance_ms(&fixture.clock, 3600000);
    cleaner_tick(manager->cleaner);
    cleaner_settle(manager->cleaner);
    assert_int_equal(manager->visit_count - before, LOG_COUNT);
}

static void the_scrub_lists_the_logs_once_for_several_steps(void **state)
{
    struct log_config config = fixture.config;
    uint64_t before;

    (void)state;
    config.segment_bytes = 150;
    for (int32_t i = 0; i < 6; i++) {
        log_set_config(log_at(i), &config);
        append_to(log_at(i), 2);
    }
    pass_seconds(1);
    manager->settings.scrub_bytes_per_second = 64 << 10; /* one segment in each step */
    manager->settings.scrub_interval_ms = INT32_MAX;
    before = manager->visit_count;
    for (unsigned i = 0; i < 8; i++)
        log_manager_scrub(manager);
    assert_true(log_manager_scrub_counts(manager, 0).completed_ms > 0);
    assert_int_equal(log_manager_scrub_counts(manager, 0).read_bytes, 6 * log_size_bytes(log_at(0)) / 2);
    assert_in_range(manager->visit_count - before, LOG_COUNT, 4 * LOG_COUNT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop_fixture)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(idle_logs_are_visited_only_in_turns),
        TEST(a_written_log_is_flushed_and_checkpointed_on_time),
        TEST(an_open_transaction_keeps_its_log_busy),
        TEST(the_turns_reach_every_idle_log),
        TEST(only_a_topic_of_the_same_name_waits_for_the_checkpoints),
        TEST(one_check_of_the_cleaner_serves_many_rounds),
        TEST(a_changed_setting_reaches_idle_logs_at_once),
        TEST(time_limits_apply_to_idle_logs),
        TEST(a_late_check_of_the_cleaner_visits_more_idle_logs),
        TEST(the_scrub_lists_the_logs_once_for_several_steps),
    };

    files_without_syncs = posix_files;
    files_without_syncs.fsync = files_without_syncs.fdatasync = skip_sync;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
