/* Which logs that sync every batch get their blocks in advance. */
#include "broker/core/log/sizing/append_rate.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static enum window_kind kind_for(int64_t batches_per_second, int64_t batch_bytes, int64_t allowed_bytes)
{
    struct window_terms terms = {
        .may_map = true, .flush_messages = 1, .flush_ms = INT64_MAX, .allowed_bytes = allowed_bytes};
    struct append_rate rate = {0};

    for (int64_t now_us = 0; now_us < 3000000; now_us += 1000000 / batches_per_second) {
        append_rate_advance(&rate, now_us);
        append_rate_note(&rate, now_us, batch_bytes, 1, 1);
    }
    return append_rate_plan(&rate, &terms).kind;
}

static void only_many_small_batches_get_blocks_in_advance(void **state)
{
    (void)state;
    assert_int_equal(kind_for(100, 200, WINDOW_BYTES_MAX), WINDOW_ALLOCATED);
    assert_int_equal(kind_for(50, 200, WINDOW_BYTES_MAX), WINDOW_NONE);
    assert_int_equal(kind_for(100, 16000, WINDOW_BYTES_MAX), WINDOW_NONE);
    assert_int_equal(kind_for(100, 200, HUGE_PAGE_BYTES), WINDOW_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_many_small_batches_get_blocks_in_advance)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
