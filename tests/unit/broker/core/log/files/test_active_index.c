/* The indexes of active segments stay within their share of the memory, and still find every record. */
#include "broker/core/log/files/active_index.h"

#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "common/minmax.h"
#include "common/os/memory_budget.h"
#include "tests/harness/c/log_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define LOG_COUNT   3
#define BATCH_COUNT 2000 /* their dense indexes take about 30 KB */
#define LIMIT_BYTES 3000

static struct log_fixture fixtures[LOG_COUNT];
static struct file_ops files_without_syncs;

static int skip_sync(int fd)
{
    (void)fd;
    return 0;
}

/* The timestamps rise on the whole, but often fall, and some lie far ahead. */
static int64_t time_of(int64_t offset)
{
    return FIXTURE_NOW_MS + offset + offset * 7919 % 13 + (offset % 331 == 17 ? 200 : 0);
}

static void open_empty(struct log_fixture *fixture)
{
    log_fixture_init(fixture);
    fixture->env.files = &files_without_syncs;
    fixture->config.index_interval_bytes = 1;
    log_fixture_open(fixture, true, 0);
}

static void fill(struct log_fixture *fixture)
{
    for (int64_t i = log_offsets(fixture->log).end; i < BATCH_COUNT; i++)
        log_fixture_append(fixture,
                           &(struct batch_spec){.count = 1, .value_bytes = 500, .timestamp_ms = time_of(i)});
}

static int free_logs(void **state)
{
    (void)state;
    for (unsigned i = 0; i < LOG_COUNT && fixtures[i].root != NULL; i++)
        log_fixture_free(&fixtures[i]);
    memset(fixtures, 0, sizeof fixtures);
    memory_budget_set(MEMORY_BUDGET_BYTES_MAX);
    assert_int_equal(active_index_bytes(), 0);
    return 0;
}

/* Adds up the arrays themselves. */
static size_t heap_bytes(void)
{
    size_t bytes = 0;

    for (unsigned i = 0; i < LOG_COUNT && fixtures[i].log != NULL; i++)
        bytes += segment_index_bytes(log_active(fixtures[i].log));
    return bytes;
}

static void expect_every_record(struct log *log)
{
    int64_t batch_bytes = log_size_bytes(log) / BATCH_COUNT;
    int64_t first = 0;

    for (int64_t offset = 0; offset + 3 <= BATCH_COUNT; offset += 23) {
        int64_t found, found_ms;
        struct log_slice slice;
        int32_t epoch;

        assert_int_equal(log_fixture_read(log, offset, BATCH_COUNT, 3 * (uint32_t)batch_bytes, &slice),
                         PST_OK);
        assert_int_equal(slice.position_bytes, offset * batch_bytes);
        /* A slice ends at an index entry, or is filled if it has none. */
        assert_true(slice.length_bytes == 3 * batch_bytes ||
                    segment_find_boundary(slice.segment, 0, slice.position_bytes + slice.length_bytes) ==
                        slice.position_bytes + slice.length_bytes);
        segment_unref(slice.segment);
        while (time_of(first) < FIXTURE_NOW_MS + offset)
            first++;
        assert_int_equal(log_find_time(log, FIXTURE_NOW_MS + offset, BATCH_COUNT, &found, &found_ms, &epoch),
                         PST_OK);
        assert_int_equal(found, first);
    }
}

static void growing_indexes_share_one_limit(void **state)
{
    (void)state;
    memory_budget_set(8 * LIMIT_BYTES);
    for (unsigned i = 0; i < LOG_COUNT; i++) {
        open_empty(&fixtures[i]);
        fill(&fixtures[i]);
        assert_in_range(heap_bytes(), 1, 2 * LIMIT_BYTES);
    }
    for (unsigned i = 0; i < LOG_COUNT; i++)
        log_expire_indexes(fixtures[i].log); /* the first logs have had larger shares */
    assert_in_range(heap_bytes(), 1, LIMIT_BYTES);
    assert_int_equal(heap_bytes(), active_index_bytes());
    expect_every_record(fixtures[0].log);
    assert_int_equal(log_roll_below(fixtures[0].log, INT64_MAX), PST_OK);
    log_fixture_close(&fixtures[0]);
    log_fixture_open(&fixtures[0], true, 0);
    expect_every_record(fixtures[0].log);
    assert_true(fixtures[0].log->segments[0]->offset_count <
                BATCH_COUNT / 10); /* the files were not rebuilt */
}

static void a_start_with_less_memory_keeps_fewer_entries(void **state)
{
    struct log_fixture *fixture = &fixtures[0];

    (void)state;
    open_empty(fixture);
    fill(fixture);
    assert_int_equal(log_active(fixture->log)->offset_count, BATCH_COUNT - 1);
    memory_budget_set(8 * LIMIT_BYTES);
    for (int is_clean = 1; is_clean >= 0; is_clean--) {
        log_fixture_close(fixture);
        log_fixture_open(fixture, is_clean, 0);
        assert_in_range(heap_bytes(), 1, LIMIT_BYTES);
        expect_every_record(fixture->log);
    }
}

static void a_truncation_keeps_the_newest_timestamp(void **state)
{
    struct log_fixture *fixture = &fixtures[0];

    (void)state;
    memory_budget_set(8 * LIMIT_BYTES);
    open_empty(fixture);
    fill(fixture);
    for (int64_t end = BATCH_COUNT - 1; end > 0; end -= 41) {
        int64_t newest_ms = 0;

        for (int64_t i = 0; i < end; i++)
            newest_ms = max_i64(newest_ms, time_of(i));
        assert_int_equal(log_truncate(fixture->log, end), PST_OK);
        assert_int_equal(log_newest_time(fixture->log), newest_ms);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(growing_indexes_share_one_limit, free_logs),
        cmocka_unit_test_teardown(a_start_with_less_memory_keeps_fewer_entries, free_logs),
        cmocka_unit_test_teardown(a_truncation_keeps_the_newest_timestamp, free_logs),
    };

    files_without_syncs = posix_files;
    files_without_syncs.fsync = files_without_syncs.fdatasync = skip_sync;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
