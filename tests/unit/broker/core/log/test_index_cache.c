/* The memory of indexes, and the work of a search by time, do not grow with the number of segments. */
#include "broker/core/log/files/index_cache.h"

#include "broker/core/log/files/summary_file.h"
#include "broker/core/log/log_fetch.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "common/os/memory_budget.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define LOG_COUNT     3
#define MANY_SEGMENTS 300
#define MANY_BATCHES  4500 /* a sample has every third entry */

static struct log_fixture fixtures[LOG_COUNT];
static struct file_ops files_without_syncs;

static int skip_sync(int fd)
{
    (void)fd;
    return 0;
}

/* Each batch has one record, whose timestamp rises with its offset, and an entry in both indexes. */
static void fill(struct log_fixture *fixture, unsigned segment_count, unsigned batch_count)
{
    log_fixture_init(fixture);
    fixture->env.files = &files_without_syncs;
    fixture->config.index_interval_bytes = 1;
    log_fixture_open(fixture, true, 0);
    for (unsigned i = 0; i < segment_count * batch_count; i++) {
        log_fixture_append(fixture, &(struct batch_spec){.count = 1, .timestamp_ms = FIXTURE_NOW_MS + i});
        if ((i + 1) % batch_count == 0)
            assert_int_equal(log_roll_below(fixture->log, INT64_MAX), PST_OK);
    }
    log_fixture_close(fixture);
    log_fixture_open(fixture, true, 0);
}

static int free_logs(void **state)
{
    (void)state;
    for (unsigned i = 0; i < LOG_COUNT && fixtures[i].root != NULL; i++)
        log_fixture_free(&fixtures[i]);
    memset(fixtures, 0, sizeof fixtures);
    memory_budget_set(MEMORY_BUDGET_BYTES_MAX);
    assert_int_equal(index_cache_bytes(), 0);
    return 0;
}

static unsigned count_loaded(const struct log *log)
{
    unsigned count = 0;

    for (unsigned i = 0; i + 1 < log->segment_count; i++)
        count += log->segments[i]->indexes_loaded || log->segments[i]->has_sample;
    return count;
}

/* Adds up the arrays themselves, and not what the cache believes. */
static size_t heap_bytes(void)
{
    size_t bytes = 0;

    for (unsigned k = 0; k < LOG_COUNT && fixtures[k].log != NULL; k++) {
        for (unsigned i = 0; i + 1 < fixtures[k].log->segment_count; i++) {
            const struct segment *segment = fixtures[k].log->segments[i];

            bytes += segment->offset_capacity * sizeof *segment->offsets +
                     segment->time_capacity * sizeof *segment->times;
        }
    }
    return bytes;
}

static void a_search_by_time_loads_only_the_segment_with_its_result(void **state)
{
    struct log_fixture *fixture = &fixtures[0];
    int64_t offset, timestamp_ms;
    int32_t epoch;

    (void)state;
    fill(fixture, MANY_SEGMENTS, 2);
    for (int has_summaries = 1; has_summaries >= 0; has_summaries--) {
        struct log *log = fixture->log;
        int64_t end = log_offsets(log).end;

        assert_int_equal(log_find_time(log, FIXTURE_NOW_MS + end, end, &offset, &timestamp_ms, &epoch),
                         PST_NOT_FOUND);
        assert_int_equal(count_loaded(log), 0);
        assert_int_equal(log_find_time(log, FIXTURE_NOW_MS + 557, end, &offset, &timestamp_ms, &epoch),
                         PST_OK);
        assert_true(offset == 557 && count_loaded(log) == 1);
        assert_int_equal(log_find_max_time(log, &offset, &timestamp_ms, &epoch), PST_OK);
        assert_true(offset == end - 1 && count_loaded(log) == 2);
        log_fixture_close(fixture);
        unlink(path_in(fixture->path, SUMMARY_FILE));
        log_fixture_open(fixture, true, 0);
    }
}

static void a_time_to_live_loads_only_the_segment_where_it_ends(void **state)
{
    struct log_fixture *fixture = &fixtures[0];

    (void)state;
    fill(fixture, MANY_SEGMENTS, 2);
    fixture->config.ttl_ms = 1000;
    log_set_config(fixture->log, &fixture->config);
    manual_clock_advance_ms(&fixture->clock, 1000 + 401);
    assert_int_equal(log_warm_expiry(fixture->log, 0, 2 * MANY_SEGMENTS), 401);
    assert_int_equal(count_loaded(fixture->log), 1);
}

static void all_logs_share_one_limit(void **state)
{
    const size_t segment_bytes = 50 * (sizeof(struct offset_index_entry) + sizeof(struct time_index_entry));
    const size_t limit = 4 * segment_bytes;

    (void)state;
    memory_budget_set(8 * limit);
    for (unsigned i = 0; i < LOG_COUNT; i++)
        fill(&fixtures[i], 10, 50);
    for (unsigned i = 0; i < LOG_COUNT; i++) {
        assert_int_equal(log_fixture_read_all(&fixtures[i]), 500);
        assert_int_equal(heap_bytes(), index_cache_bytes());
        assert_true(heap_bytes() > 0 && heap_bytes() <= limit + segment_bytes);
    }
    assert_int_equal(count_loaded(fixtures[0].log), 0);
}

/* One fetch has the workers load all its partitions, and then reads them. */
static void readers_go_on_when_their_indexes_do_not_fit(void **state)
{
    struct log_slice slice;
    uint32_t batch_bytes;

    (void)state;
    free(batch_make(&(struct batch_spec){.count = 1}, &batch_bytes));
    for (unsigned i = 0; i < LOG_COUNT; i++)
        fill(&fixtures[i], 1, i == 0 ? MANY_BATCHES : 100);
    memory_budget_set(4096);
    for (unsigned i = 0; i < LOG_COUNT; i++)
        log_read_warm(fixtures[i].log, 0, 1);
    assert_true(fixtures[0].log->segments[0]->has_sample && heap_bytes() < 20000);
    for (int64_t offset = 0; offset < 90; offset++) {
        for (unsigned i = 0; i < LOG_COUNT; i++) {
            assert_int_equal(log_fixture_read(fixtures[i].log, offset, 100, 2 * batch_bytes, &slice), PST_OK);
            assert_int_equal(slice.position_bytes, offset * batch_bytes);
            /* The entries of the first log's sample are three batches apart. */
            assert_true(slice.length_bytes == 2 * batch_bytes || (i == 0 && offset % 3 == 2));
            segment_unref(slice.segment);
        }
    }
    assert_true(fixtures[0].log->segments[0]->has_sample);
    assert_int_equal(log_fixture_read_all(&fixtures[0]), MANY_BATCHES);
    assert_int_equal(log_truncate(fixtures[0].log, 4000), PST_OK);
    assert_int_equal(log_newest_time(fixtures[0].log), FIXTURE_NOW_MS + 3999);
}

static void *read_again_and_again(void *fixture)
{
    for (unsigned i = 0; i < 20; i++) {
        assert_int_equal(log_fixture_read_all(fixture), 100);
        log_expire_indexes(((struct log_fixture *)fixture)->log);
    }
    return NULL;
}

static void logs_take_room_from_each_other_at_the_same_time(void **state)
{
    pthread_t threads[LOG_COUNT];

    (void)state;
    memory_budget_set(4096);
    for (unsigned i = 0; i < LOG_COUNT; i++)
        fill(&fixtures[i], 10, 10);
    for (unsigned i = 0; i < LOG_COUNT; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, read_again_and_again, &fixtures[i]), 0);
    for (unsigned i = 0; i < LOG_COUNT; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(heap_bytes(), index_cache_bytes());
}

static void idle_indexes_are_freed(void **state)
{
    struct log_slice slice;

    (void)state;
    fill(&fixtures[0], 5, 10);
    assert_int_equal(log_fixture_read_all(&fixtures[0]), 50);
    log_expire_indexes(fixtures[0].log);
    assert_int_equal(count_loaded(fixtures[0].log), 5);
    assert_int_equal(log_fixture_read(fixtures[0].log, 25, 50, 1, &slice), PST_OK);
    log_expire_indexes(fixtures[0].log);
    assert_int_equal(count_loaded(fixtures[0].log), 1);
    log_fixture_close(&fixtures[0]);
    segment_unref(slice.segment); /* a slice outlives its log */
}

static void freed_indexes_are_rebuilt_from_open_segments_without_their_folder(void **state)
{
    (void)state;
    fill(&fixtures[0], 5, 10);
    assert_int_equal(log_fixture_read_all(&fixtures[0]), 50);
    log_expire_indexes(fixtures[0].log);
    log_expire_indexes(fixtures[0].log);
    assert_int_equal(count_loaded(fixtures[0].log), 0);
    temp_dir_remove(strdup(fixtures[0].path));
    assert_int_equal(log_fixture_read_all(&fixtures[0]), 50);
    assert_int_equal(count_loaded(fixtures[0].log), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_search_by_time_loads_only_the_segment_with_its_result, free_logs),
        cmocka_unit_test_teardown(a_time_to_live_loads_only_the_segment_where_it_ends, free_logs),
        cmocka_unit_test_teardown(all_logs_share_one_limit, free_logs),
        cmocka_unit_test_teardown(readers_go_on_when_their_indexes_do_not_fit, free_logs),
        cmocka_unit_test_teardown(logs_take_room_from_each_other_at_the_same_time, free_logs),
        cmocka_unit_test_teardown(idle_indexes_are_freed, free_logs),
        cmocka_unit_test_teardown(freed_indexes_are_rebuilt_from_open_segments_without_their_folder,
                                  free_logs),
    };

    files_without_syncs = posix_files;
    files_without_syncs.fsync = files_without_syncs.fdatasync = skip_sync;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
