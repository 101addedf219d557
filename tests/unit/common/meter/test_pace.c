#include "common/meter/pace.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void work_causes_a_proportional_wait(void **state)
{
    struct pace pace = {0};

    (void)state;
    assert_int_equal(pace_wait_us(&pace, 1000000, 500, 1000), 500000);
    assert_int_equal(pace_wait_us(&pace, 1200000, 100, 1000), 400000);
    assert_int_equal(pace_wait_us(&pace, 1600000, 0, 1000), 0);
}

static void idle_time_is_not_saved_up(void **state)
{
    struct pace pace = {0};

    (void)state;
    assert_int_equal(pace_wait_us(&pace, 1000000, 0, 1000), 0);
    assert_int_equal(pace_wait_us(&pace, 9000000, 1000, 1000), 1000000);
}

static void a_new_rate_applies_at_once(void **state)
{
    struct pace pace = {0};

    (void)state;
    assert_int_equal(pace_wait_us(&pace, 0, 1000, 1), 1000000000);
    assert_int_equal(pace_wait_us(&pace, 0, 0, 1000), 1000000);
    assert_int_equal(pace_wait_us(&pace, 0, UINT64_MAX, 1e-300), PACE_WAIT_US_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(work_causes_a_proportional_wait),
        cmocka_unit_test(idle_time_is_not_saved_up),
        cmocka_unit_test(a_new_rate_applies_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
