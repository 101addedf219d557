#include "common/os/turn.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void count_call(void *count)
{
    ++*(unsigned *)count;
}

static void a_call_runs_once_at_the_end_of_the_turn(void **state)
{
    unsigned count = 0;

    (void)state;
    turn_defer(count_call, &count);
    assert_int_equal(count, 1);
    turn_begin();
    turn_defer(count_call, &count);
    turn_defer(count_call, &count);
    assert_int_equal(count, 1);
    turn_finish();
    assert_int_equal(count, 2);
    turn_begin();
    turn_finish();
    assert_int_equal(count, 2);
}

static void calls_beyond_the_limit_run_at_once(void **state)
{
    unsigned counts[TURN_CALLS_MAX + 1] = {0};

    (void)state;
    turn_begin();
    for (unsigned i = 0; i <= TURN_CALLS_MAX; i++) {
        turn_defer(count_call, &counts[i]);
        assert_int_equal(counts[i], i == TURN_CALLS_MAX);
    }
    turn_finish();
    for (unsigned i = 0; i <= TURN_CALLS_MAX; i++)
        assert_int_equal(counts[i], 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_call_runs_once_at_the_end_of_the_turn),
        cmocka_unit_test(calls_beyond_the_limit_run_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
