/* A program's exit waits for the calls into MIT's libraries, and admits no new ones. */
#include "common/auth/libgssapi.h"
#include "common/os/clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static int64_t earliest_teardown_us; /* 0 in the parent */

/* Stands in for the destructors of the libraries. The priority makes it run last. */
__attribute__((destructor(101))) static void check_teardown(void)
{
    if (earliest_teardown_us != 0)
        _exit(libgssapi_enter() || clock_monotonic_us(&real_clock) < earliest_teardown_us);
}

static void check_exit(bool has_hanging_call)
{
    int status;
    pid_t child;

    fflush(NULL);
    child = fork();
    if (child == 0) {
        earliest_teardown_us = clock_monotonic_us(&real_clock) + (has_hanging_call ? 500000 : 0);
        if (!libgssapi_enter())
            _exit(2);
        if (!has_hanging_call)
            libgssapi_leave();
        exit(3);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void no_call_begins_after_the_exit(void **state)
{
    (void)state;
    check_exit(false);
}

static void the_exit_waits_a_while_for_a_hanging_call(void **state)
{
    (void)state;
    check_exit(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_call_begins_after_the_exit),
        cmocka_unit_test(the_exit_waits_a_while_for_a_hanging_call),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
