#include "broker/admin/search/search_turns.h"
#include "tests/support/manual_clock.h"

#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

/* Returns 0 if the kernel has no time slices for single threads, as before Linux 6.12. */
static uint64_t own_time_slice_ns(void)
{
    uint64_t attributes[6] = {0}; /* the kernel's struct sched_attr */

    (void)syscall(SYS_sched_getattr, 0, attributes, sizeof attributes, 0);
    return attributes[3];
}

static void a_search_gets_a_long_time_slice_and_keeps_its_priority(void **state)
{
    int policy = sched_getscheduler(0), niceness = getpriority(PRIO_PROCESS, 0);
    uint64_t before_ns = own_time_slice_ns();

    (void)state;
    search_turn_end(search_turn_begin(), 0);
    assert_int_equal(own_time_slice_ns(), before_ns != 0 && policy == SCHED_OTHER ? 100000000 : before_ns);
    assert_int_equal(sched_getscheduler(0), policy);
    assert_int_equal(getpriority(PRIO_PROCESS, 0), niceness);
}

/* Otherwise a search on a busy machine would give nearly all its time away. */
static void a_yield_that_takes_long_postpones_the_next(void **state)
{
    struct manual_clock manual;
    int64_t now_us;

    (void)state;
    manual_clock_init(&manual, 0);
    manual_clock_advance_ms(&manual, 1000);
    now_us = clock_monotonic_us(&manual.clock);
    assert_int_equal(search_turn_yield(&manual.clock, now_us - 100), now_us + 40);
    assert_int_equal(search_turn_yield(&manual.clock, now_us - 3000), now_us + 30000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_search_gets_a_long_time_slice_and_keeps_its_priority),
        cmocka_unit_test(a_yield_that_takes_long_postpones_the_next)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
