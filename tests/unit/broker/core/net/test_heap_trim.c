/* Tests when freed memory is returned to the system. */
#include "broker/core/net/heap_trim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MB     ((size_t)1 << 20)
#define MINUTE INT64_C(60000)

static void used_memory_is_returned_once_it_stays_free(void **state)
{
    struct heap_trim trim = {0};

    (void)state;
    assert_false(heap_trim_is_due(&trim, 2 * MB, 0));
    assert_false(heap_trim_is_due(&trim, 50 * MB, 2000));
    assert_false(heap_trim_is_due(&trim, 3 * MB, 4000)); /* it was needed again */
    assert_false(heap_trim_is_due(&trim, 50 * MB, 6000));
    assert_true(heap_trim_is_due(&trim, 50 * MB, 8000));
    assert_false(heap_trim_is_due(&trim, 50 * MB, 10000));
    assert_false(heap_trim_is_due(&trim, 50 * MB, 12000));
}

static void pages_held_by_a_few_bytes_are_returned_later(void **state)
{
    struct heap_trim trim = {0};
    int64_t last = 0;
    int trims = 0;

    (void)state;
    for (int64_t now = 0; now < 24 * 60 * MINUTE; now += 2000) {
        if (!heap_trim_is_due(&trim, now == 0 ? 0 : 50 * MB, now))
            continue;
        if (trims++ > 0)
            assert_true(now - last >= 2 * MINUTE);
        if (trims == 2)
            assert_true(now < 3 * MINUTE);
        last = now;
    }
    assert_in_range(trims, 3, 10);
}

static void a_small_heap_is_left_alone(void **state)
{
    struct heap_trim trim = {0};

    (void)state;
    for (int64_t now = 0; now < 60 * MINUTE; now += 2000)
        assert_int_equal(heap_trim_is_due(&trim,
                                          now == 0     ? 0
                                          : now < 8000 ? 20 * MB
                                                       : 10 * MB,
                                          now),
                         now == 4000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(used_memory_is_returned_once_it_stays_free),
        cmocka_unit_test(pages_held_by_a_few_bytes_are_returned_later),
        cmocka_unit_test(a_small_heap_is_left_alone),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
