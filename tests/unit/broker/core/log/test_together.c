/* Batches that are appended in one call. */
#include "broker/core/log/log_internal.h"
#include "tests/harness/c/log_fixture.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define CALL_MAX 40

/* Generates the batches of a producer that alternates between idempotent and plain. */
struct source {
    int made;
    int32_t sequence;
};

static struct log_append next_append(struct source *source)
{
    bool idempotent = source->made / 50 % 2 == 0;
    struct batch_spec spec = {.count = 1 + source->made % 3,
                              .value_bytes = (size_t)(source->made * 7919 % 3000),
                              .timestamp_ms = FIXTURE_NOW_MS + source->made,
                              .producer_id = idempotent ? 77 : 0,
                              .sequence = source->sequence};
    struct log_append append = {.origin = APPEND_FROM_CLIENT};

    append.bytes = batch_make(&spec, &append.size_bytes);
    source->made++;
    source->sequence += idempotent ? spec.count : 0;
    return append;
}

static void the_files_are_those_of_batches_appended_one_by_one(void **state)
{
    struct log_fixture together;
    struct log_fixture single;
    struct source sources[2] = {{0}};
    int calls_single;

    (void)state;
    log_fixture_init(&together);
    log_fixture_init(&single);
    together.config.segment_bytes = single.config.segment_bytes = 200000;
    together.config.index_interval_bytes = single.config.index_interval_bytes = 1000;
    log_fixture_open(&together, true, 0);
    log_fixture_open(&single, true, 0);
    for (int i = 0; i < 600; i++) {
        struct log_append append = next_append(&sources[0]);

        log_append(single.log, &append, 1);
        assert_int_equal(append.outcome, APPEND_OK);
        free(append.bytes);
    }
    calls_single = failing.pwritev_calls;
    for (int i = 0, count = 1; i < 600; i += count, count = 1 + i * 31 % CALL_MAX) {
        struct log_append appends[CALL_MAX];
        int64_t end = log_offsets(together.log).end;

        count = count < 600 - i ? count : 600 - i;
        for (int k = 0; k < count; k++)
            appends[k] = next_append(&sources[1]);
        log_append(together.log, appends, (unsigned)count);
        for (int k = 0; k < count; k++) {
            assert_int_equal(appends[k].outcome, APPEND_OK);
            assert_int_equal(appends[k].base_offset, end);
            end = appends[k].end_offset;
            free(appends[k].bytes);
        }
        assert_int_equal(log_offsets(together.log).end, end);
    }
    assert_true(failing.pwritev_calls - calls_single < calls_single / 3);
    assert_int_equal(log_fixture_read_all(&together), log_offsets(single.log).end);
    log_fixture_close(&together);
    log_fixture_close(&single);
    log_fixture_expect_same_files(&together, &single);
    log_fixture_free(&together);
    log_fixture_free(&single);
}

static void a_refused_batch_does_not_stop_the_others(void **state)
{
    static const struct {
        int32_t sequence;
        bool damaged;
        enum append_outcome outcome;
        int64_t base_offset;
    } rows[] = {
        {0, false, APPEND_OK, 2},        {2, false, APPEND_OK, 4},
        {2, false, APPEND_DUPLICATE, 4}, {4, true, APPEND_CORRUPT, -1},
        {4, false, APPEND_OK, 6},        {8, false, APPEND_OUT_OF_ORDER_SEQUENCE, -1},
        {6, false, APPEND_OK, 8},        {0, false, APPEND_DUPLICATE, 2},
    };
    enum { COUNT = sizeof rows / sizeof rows[0] };
    struct log_append appends[COUNT] = {{0}};
    struct batch_spec spec = {.count = 2, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS};
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &spec); /* the first batch of a segment is written alone */
    spec.producer_id = 5;
    for (int i = 0; i < COUNT; i++) {
        spec.sequence = rows[i].sequence;
        appends[i].bytes = batch_make(&spec, &appends[i].size_bytes);
        appends[i].bytes[appends[i].size_bytes - 1] ^= rows[i].damaged;
    }
    log_append(fixture.log, appends, COUNT);
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(appends[i].outcome, rows[i].outcome);
        assert_int_equal(appends[i].base_offset, rows[i].base_offset);
        free(appends[i].bytes);
    }
    assert_int_equal(log_fixture_read_all(&fixture), 10);
    log_fixture_free(&fixture);
}

/* The producer resends all batches in order once there is space. */
static void a_full_disk_refuses_them_all_and_a_retry_works(void **state)
{
    struct log_append appends[3] = {{0}};
    struct batch_spec spec = {.count = 2, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS};
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &spec);
    spec.producer_id = 5;
    for (int turn = 0; turn < 2; turn++) {
        failing.pwritev_errno = turn == 0 ? ENOSPC : 0;
        failing.pwritev_partial_bytes = turn == 0 ? 70 : 0;
        for (int i = 0; i < 3; i++) {
            spec.sequence = 2 * i;
            appends[i].bytes = batch_make(&spec, &appends[i].size_bytes);
        }
        log_append(fixture.log, appends, 3);
        for (int i = 0; i < 3; i++) {
            assert_int_equal(appends[i].outcome == APPEND_OK, turn == 1);
            free(appends[i].bytes);
        }
        assert_int_equal(log_fixture_read_all(&fixture), turn == 0 ? 2 : 8);
    }
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_files_are_those_of_batches_appended_one_by_one),
        cmocka_unit_test(a_refused_batch_does_not_stop_the_others),
        cmocka_unit_test(a_full_disk_refuses_them_all_and_a_retry_works),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
