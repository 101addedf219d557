/* Which logs the cleaner compacts when, and how it handles a log whose compaction fails. */
#include "broker/core/log/manager/cleaner.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/manual_clock.h"

#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "common/minmax.h"
#include "common/os/memory_budget.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct batch_spec one = {.count = 1, .value_bytes = 20, .timestamp_ms = FIXTURE_NOW_MS};

/* A manager on the fixture's directory. */
static struct log_manager *start(struct log_fixture *fixture, double bytes_per_second)
{
    const char *const dirs[] = {fixture->root};
    const struct cleaner_settings cleaner = {.threads = 2,
                                             .key_map_bytes = 1 << 20,
                                             .key_map_load = 0.9,
                                             .io_buffer_bytes = 65536,
                                             .io_bytes_per_second = bytes_per_second,
                                             .backoff_ms = 1000};

    fixture->config.compact = true;
    fixture->config.delete_expired = false;
    fixture->config.max_compaction_lag_ms = INT64_MAX;
    fixture->config.min_cleanable_ratio = 0.5;
    return quiet_manager_new(fixture, dirs, 1, &cleaner);
}

static struct log *open_log(struct log_fixture *fixture, struct log_manager *manager, const char *topic)
{
    const struct uuid id = {{1}};
    struct log_wanted wanted = {.partition = 0};

    log_manager_open(manager, str_of(topic), &id, &fixture->config, &wanted, 1);
    assert_int_equal(wanted.status, PST_OK);
    return log_manager_find(manager, str_of(topic), 0);
}

/* Each batch in a segment of its own. */
static void fill(struct log_fixture *fixture, struct log *log, int batches)
{
    struct log_config small = fixture->config;

    small.segment_bytes = 150;
    log_set_config(log, &small);
    fixture->log = log;
    while (batches-- > 0)
        log_fixture_append(fixture, &one);
    fixture->log = NULL;
    log_set_config(log, &fixture->config);
}

static void clean(struct log_fixture *fixture, struct log_manager *manager)
{
    manual_clock_advance_ms(&fixture->clock, 1000);
    log_manager_tick(manager);
    cleaner_settle(manager->cleaner);
}

static void compacted_offsets_are_remembered(void **state)
{
    struct log_fixture fixture;
    struct log_manager *manager;
    struct log *log;
    struct log *other;
    int64_t size;

    (void)state;
    log_fixture_init(&fixture);
    manager = start(&fixture, 1e300);
    log = open_log(&fixture, manager, "a");
    other = open_log(&fixture, manager, "b");
    fill(&fixture, log, 10);
    fill(&fixture, other, 5);
    size = log_size_bytes(log);
    clean(&fixture, manager);
    assert_int_equal(log_first_dirty(log), 9); /* all but the active segment */
    assert_int_equal(log_first_dirty(other), 4);
    assert_int_equal(log_size_bytes(log), size / 5);
    assert_int_equal(log_manager_close(manager), PST_OK);
    manager = start(&fixture, 1e300);
    log = open_log(&fixture, manager, "a");
    assert_int_equal(log_first_dirty(log), 9);
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
}

static void a_log_that_cannot_be_compacted_does_not_stop_the_others(void **state)
{
    struct log_fixture fixture;
    struct log_manager *manager;
    struct log *log;
    struct log *bad;
    const struct manager_log *entry;
    struct cleaner_counts counts;
    const char *path;
    size_t length;
    char *bytes;

    (void)state;
    log_fixture_init(&fixture);
    manager = start(&fixture, 1e300);
    log = open_log(&fixture, manager, "a");
    bad = open_log(&fixture, manager, "bad");
    fill(&fixture, log, 5);
    fill(&fixture, bad, 5);
    path = path_in(log_path(bad), "00000000000000000002.log");
    bytes = file_get(path, &length);
    bytes[length - 5] ^= 1;
    file_put(path, bytes, length);
    free(bytes);
    for (int i = 0; i < 3; i++)
        clean(&fixture, manager);
    entry = hashmap_get(manager->logs, STR_LITERAL("bad-0"));
    assert_true(entry->uncleanable);
    assert_false(log_is_offline(bad));
    assert_int_equal(log_first_dirty(log), 4);
    assert_true(cleaner_count(manager, &counts));
    assert_int_equal(counts.failed, 1);
    assert_int_equal(counts.waiting, 0);
    assert_int_equal(counts.oldest_ms, 2000); /* the bad log has been waiting since the first check */
    assert_int_equal(counts.written_bytes,
                     log_size_bytes(log) / 2); /* the other half is the active segment */
    assert_true(counts.read_bytes >= 4 * counts.written_bytes);
    fill(&fixture, bad, 1);
    assert_int_equal(log_offsets(bad).end, 6);
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
}

static _Atomic bool is_bad_refused;
static _Atomic unsigned refused_rounds;
static _Atomic size_t claimed_while_writing;

static int open_unless_refused(const char *path, int flags, mode_t mode)
{
    if (text_ends_with(path, ".log.cleaned"))
        claimed_while_writing = max_size(claimed_while_writing, memory_budget_used());
    if (!is_bad_refused || strstr(path, "/bad-0/") == NULL || !text_ends_with(path, ".log.cleaned"))
        return posix_files.open(path, flags, mode);
    refused_rounds++;
    errno = EDQUOT;
    return -1;
}

static struct log_manager *start_watched(struct log_fixture *fixture)
{
    static struct file_ops files;

    log_fixture_init(fixture);
    files = posix_files;
    files.open = open_unless_refused;
    fixture->env.files = &files;
    return start(fixture, 1e300);
}

static unsigned count_failed(struct log_manager *manager)
{
    struct cleaner_counts counts;

    assert_true(cleaner_count(manager, &counts));
    return counts.failed;
}

static void a_failing_log_backs_off_while_the_others_are_compacted(void **state)
{
    struct log_fixture fixture;
    struct log_manager *manager = start_watched(&fixture);
    struct log *log = open_log(&fixture, manager, "a");
    struct log *bad = open_log(&fixture, manager, "bad");

    (void)state;
    fill(&fixture, log, 5);
    clean(&fixture, manager);
    fill(&fixture, log, 5); /* less dirty than the bad log */
    fill(&fixture, bad, 5);
    is_bad_refused = true;
    clean(&fixture, manager);
    assert_int_equal(log_first_dirty(log), 9);
    assert_int_equal(count_failed(manager), 1);
    for (int second = 1; second < 15; second++)
        clean(&fixture, manager);
    assert_int_equal(refused_rounds, 4); /* after 0, 1, 3 and 7 seconds */
    is_bad_refused = false;
    clean(&fixture, manager);
    assert_int_equal(log_first_dirty(bad), 4);
    assert_int_equal(count_failed(manager), 0);

    fill(&fixture, bad, 5);
    is_bad_refused = true;
    clean(&fixture, manager);
    assert_int_equal(count_failed(manager), 1);
    fixture.config.compact = false;
    log_set_config(bad, &fixture.config);
    clean(&fixture, manager);
    assert_int_equal(count_failed(manager), 0);
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
}

/* The keys would need 80,000 bytes, and each of the two threads may take 15,000. */
static void the_keys_stay_within_the_memory_budget(void **state)
{
    size_t usual_budget = memory_claim_limit() / 3 * 4;
    struct log_fixture fixture;
    struct log_manager *manager = start_watched(&fixture);
    struct log *log;

    (void)state;
    fixture.config.segment_bytes = 3000;
    log = fixture.log = open_log(&fixture, manager, "a");
    for (int64_t key = 1; key < 3000; key += 100)
        log_fixture_append(
            &fixture, &(struct batch_spec){.count = 100, .first_key = key, .timestamp_ms = FIXTURE_NOW_MS});
    fixture.log = NULL;
    memory_budget_set(80000);
    claimed_while_writing = 0;
    clean(&fixture, manager);
    assert_in_range(claimed_while_writing, 1, 15100);
    assert_true(log_first_dirty(log) >= 2800); /* although the dirty ratio fell below its minimum */
    assert_int_equal(memory_budget_used(), 0);
    memory_budget_set(usual_budget);
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
}

static void deleting_or_stopping_does_not_wait_for_a_slow_compaction(void **state)
{
    struct log_fixture fixture;
    struct log_manager *manager;
    struct log *log;

    (void)state;
    log_fixture_init(&fixture);
    manager = start(&fixture, 1); /* one byte per second, on a stopped clock */
    log = open_log(&fixture, manager, "a");
    fill(&fixture, log, 5);
    fill(&fixture, open_log(&fixture, manager, "b"), 5);
    manual_clock_advance_ms(&fixture.clock, 1000);
    log_manager_tick(manager);
    assert_int_equal(log_manager_delete(manager, log), PST_OK);
    assert_int_equal(log_manager_close(manager), PST_OK);
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(compacted_offsets_are_remembered),
        cmocka_unit_test(a_log_that_cannot_be_compacted_does_not_stop_the_others),
        cmocka_unit_test(a_failing_log_backs_off_while_the_others_are_compacted),
        cmocka_unit_test(the_keys_stay_within_the_memory_budget),
        cmocka_unit_test(deleting_or_stopping_does_not_wait_for_a_slow_compaction),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
