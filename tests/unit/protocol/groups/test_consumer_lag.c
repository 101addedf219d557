#include "protocol/groups/consumer_lag.h"
#include "protocol/groups/offset_reset.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void lag_counts_the_records_that_still_exist(void **state)
{
    (void)state;
    assert_int_equal(consumer_lag((struct consumer_offsets){4, 0, 10}), 6);
    assert_int_equal(consumer_lag((struct consumer_offsets){10, 90, 100}), 10);
    assert_int_equal(consumer_lag((struct consumer_offsets){200, 0, 100}), 0);
    assert_int_equal(consumer_lag((struct consumer_offsets){-1, 0, 100}), -1);
    assert_int_equal(consumer_lag((struct consumer_offsets){5, -1, 100}), -1);
    assert_int_equal(consumer_lag((struct consumer_offsets){5, 0, -1}), -1);
}

static void a_group_keeps_up_only_on_evidence(void **state)
{
    static const struct {
        const char *verdict;
        bool has_members;
        int64_t oldest_ms, waiting_s;
        size_t count;
        struct consumer_offsets partitions[2];
    } cases[] = {
        {"empty", false, -1, 0, 0, {{0}}},
        {"unknown", true, -1, 0, 0, {{0}}},
        {"keeping up", true, 0, 0, 2, {{10, 0, 10}, {-1, 7, 7}}},
        {"keeping up", true, 2000, 0, 1, {{5, 0, 10}}},
        {"behind", true, LAG_HEALTHY_MS, 0, 1, {{5, 0, 10}}},
        {"behind", true, -1, 0, 1, {{5, 0, 10}}},
        {"stalled", true, 0, LAG_STALLED_S, 1, {{5, 0, 10}}},
        {"stopped", false, 0, 0, 1, {{5, 0, 10}}},
        {"no commits", true, 0, 0, 2, {{10, 0, 10}, {-1, 0, 1}}},
        {"unknown", true, 0, 0, 2, {{10, 0, 10}, {3, -1, -1}}},
        {"unknown", true, 10, 0, 2, {{9, 0, 10}, {3, -1, -1}}},
        {"unknown", false, -1, 0, 1, {{3, -1, -1}}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct lag_evidence evidence = {LAG_TOTAL_INIT, cases[i].has_members, cases[i].oldest_ms,
                                        cases[i].waiting_s};

        for (size_t k = 0; k < cases[i].count; k++)
            lag_total_add(&evidence.total, cases[i].partitions[k]);
        assert_string_equal(lag_verdict(&evidence), cases[i].verdict);
    }
}

/* Returns -1 if the reset is rejected. */
static int64_t reset_to(enum offset_reset reset, int64_t value, int64_t committed, int64_t end)
{
    int64_t target;

    return offset_reset_target(reset, value, (struct consumer_offsets){committed, 10, end}, &target) == NULL
               ? target
               : -1;
}

static void a_reset_stays_within_the_partition(void **state)
{
    (void)state;
    assert_int_equal(reset_to(RESET_EARLIEST, 0, 50, 100), 10);
    assert_int_equal(reset_to(RESET_LATEST, 0, 50, 100), 100);
    assert_int_equal(reset_to(RESET_CURRENT, 0, 5, 100), 5);
    assert_int_equal(reset_to(RESET_CURRENT, 0, -1, 100), 100);
    assert_int_equal(reset_to(RESET_OFFSET, 3, 50, 100), 10);
    assert_int_equal(reset_to(RESET_OFFSET, 101, 50, 100), 100);
    assert_int_equal(reset_to(RESET_TIME, 20, 50, 100), 20);
    assert_int_equal(reset_to(RESET_TIME, -1, 50, 100), 100);
    assert_int_equal(reset_to(RESET_SHIFT, -7, 50, 100), 43);
    assert_int_equal(reset_to(RESET_SHIFT, INT64_MAX, 50, 100), 100);
    assert_int_equal(reset_to(RESET_SHIFT, INT64_MIN, 50, 100), 10);
    assert_int_equal(reset_to(RESET_SHIFT, 1, -1, 100), -1);
    assert_int_equal(reset_to(RESET_EARLIEST, 0, 50, -1), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lag_counts_the_records_that_still_exist),
        cmocka_unit_test(a_group_keeps_up_only_on_evidence),
        cmocka_unit_test(a_reset_stays_within_the_partition),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
