#include "broker/services/admin/search/search_turns.h"

#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>

#include <cmocka.h>

#define QUEUED 8u

static _Atomic unsigned served;

static void *search_once(void *user)
{
    struct search_turn turn = {.user = str_of(user)};

    search_turn_begin(&turn);
    served++;
    search_turn_end(&turn);
    return NULL;
}

/* Alice never ends her turns, and has more searches waiting. */
static void a_user_delays_only_their_own_searches(void **state)
{
    static char alice[] = "alice", bob[] = "bob";
    struct search_turn held[SEARCH_TURNS];
    pthread_t threads[QUEUED];

    (void)state;
    for (unsigned i = 0; i < SEARCH_TURNS; i++) {
        held[i].user = str_of(alice);
        search_turn_begin(&held[i]);
    }
    for (unsigned i = 0; i < QUEUED; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, search_once, alice), 0);
    while (search_turns_waiting() + served < QUEUED)
        sched_yield();
    search_once(bob);
    assert_int_equal(served, 1);
    for (unsigned i = 0; i < SEARCH_TURNS; i++)
        search_turn_end(&held[i]);
    for (unsigned i = 0; i < QUEUED; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(served, 1 + QUEUED);
}

static void a_further_search_waits_until_a_turn_is_overdue(void **state)
{
    struct search_turn turns[] = {
        {.user = STR_LITERAL("a")}, {.user = STR_LITERAL("b")}, {.user = STR_LITERAL("c")}};

    (void)state;
    for (unsigned i = 0; i <= SEARCH_TURNS; i++)
        search_turn_begin(&turns[i]);
    assert_true(turns[SEARCH_TURNS].began_us >= turns[0].began_us + SEARCH_TURN_US);
    for (unsigned i = 0; i <= SEARCH_TURNS; i++)
        search_turn_end(&turns[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_user_delays_only_their_own_searches),
                                       cmocka_unit_test(a_further_search_waits_until_a_turn_is_overdue)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
