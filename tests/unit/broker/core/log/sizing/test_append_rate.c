/* The windows of journaled logs. test_window.c has the other plans. */
#include "broker/core/log/sizing/append_rate.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define BATCH_BYTES (INT64_C(16) << 10)
#define FILE_BYTES  (INT64_C(32) << 20)

/* Returns the plan of a log that has got 16 MB a second, like each of the others in its journal. */
static struct window_plan plan_among(uint64_t logs, bool has_checkpoints, enum window_kind current)
{
    struct window_terms terms = {.may_map = true,
                                 .mapped_batch_max = 100000,
                                 .flush_messages = INT64_MAX,
                                 .flush_ms = INT64_MAX,
                                 .has_checkpoints = has_checkpoints,
                                 .allowed_bytes = WINDOW_BYTES_MAX,
                                 .current = current};
    struct append_rate rate = {0};

    for (int64_t ms = 1; ms <= 20000; ms++) {
        append_rate_advance(&rate, ms * 1000);
        append_rate_note(&rate, ms * 1000, BATCH_BYTES, 1, 16);
        append_rate_note_journal(&rate, (uint64_t)(ms * BATCH_BYTES) * logs, FILE_BYTES);
    }
    return append_rate_plan(&rate, &terms);
}

static void only_a_large_share_of_the_journal_gets_huge_pages(void **state)
{
    (void)state;
    assert_int_equal(plan_among(4, true, WINDOW_SMALL_PAGES).kind, WINDOW_HUGE_PAGES);
    assert_int_equal(plan_among(5, true, WINDOW_SMALL_PAGES).kind, WINDOW_SMALL_PAGES);
    assert_int_equal(plan_among(5, true, WINDOW_HUGE_PAGES).kind, WINDOW_HUGE_PAGES);
    assert_int_equal(plan_among(6, true, WINDOW_HUGE_PAGES).kind, WINDOW_SMALL_PAGES);
    assert_int_equal(plan_among(6, false, WINDOW_SMALL_PAGES).kind, WINDOW_HUGE_PAGES);
}

static void a_window_holds_little_of_what_lies_between_two_checkpoints(void **state)
{
    (void)state;
    assert_true(plan_among(1, false, WINDOW_HUGE_PAGES).ahead_bytes > 4 * HUGE_PAGE_BYTES);
    assert_int_equal(plan_among(1, true, WINDOW_HUGE_PAGES).ahead_bytes, 2 * HUGE_PAGE_BYTES);
    assert_int_equal(plan_among(8, true, WINDOW_SMALL_PAGES).ahead_bytes, FILE_BYTES / 8 / 8);
    assert_int_equal(plan_among(1000, true, WINDOW_SMALL_PAGES).ahead_bytes, 128 << 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_large_share_of_the_journal_gets_huge_pages),
        cmocka_unit_test(a_window_holds_little_of_what_lies_between_two_checkpoints),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
