#include "common/os/conditions.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SECOND_US INT64_C(1000000)

static void add_kind(void *sum, int kind, const char *text)
{
    assert_string_equal(text, "limit 7");
    *(int *)sum += kind;
}

static int sum_of_kinds_at(int64_t second)
{
    int sum = 0;

    conditions_each(second * SECOND_US, add_kind, &sum);
    return sum;
}

static void a_raised_condition_holds_until_it_is_cleared(void **state)
{
    struct condition one = {0}, other = {0};

    (void)state;
    condition_clear(&one);
    condition_raise(&one, 1, "an older text");
    condition_raise(&other, 10, "limit %d", 7);
    condition_raise(&one, 1, "limit %d", 7);
    assert_int_equal(sum_of_kinds_at(100000), 11);
    condition_clear(&one);
    assert_int_equal(sum_of_kinds_at(0), 10);
    condition_clear(&other);
    assert_int_equal(sum_of_kinds_at(0), 0);
}

static void a_recurring_condition_needs_a_minute_without_a_pause(void **state)
{
    struct condition limit = {0};

    (void)state;
    for (int64_t second = 100; second <= 160; second += 20) {
        assert_int_equal(sum_of_kinds_at(second), 0);
        condition_recur(&limit, second * SECOND_US, 1, "limit 7");
    }
    assert_int_equal(sum_of_kinds_at(190), 1);
    assert_int_equal(sum_of_kinds_at(191), 0);
    condition_recur(&limit, 191 * SECOND_US, 1, "limit 7");
    assert_int_equal(sum_of_kinds_at(191), 0);
    condition_clear(&limit);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_raised_condition_holds_until_it_is_cleared),
        cmocka_unit_test(a_recurring_condition_needs_a_minute_without_a_pause),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
