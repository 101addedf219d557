#include "broker/services/admin/search/search_turns.h"

#include "common/os/clock.h"
#include "common/os/memory.h"

#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <unistd.h>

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

static bool has_slept;

/* Takes the place of the C library's function. */
int noted_usleep(useconds_t duration_us) __asm__("usleep");

int noted_usleep(useconds_t duration_us)
{
    (void)duration_us;
    has_slept = true;
    return 0;
}

static bool is_throttled(bool is_cached)
{
    const uint64_t bytes = 100 * SEARCH_BYTES_PER_SECOND;

    has_slept = false;
    search_turn_pace(clock_monotonic_us(&real_clock), bytes, is_cached ? 0 : bytes);
    return has_slept;
}

static void cached_records_are_throttled_once_searches_could_take_every_cpu(void **state)
{
    struct search_turn turns[SEARCH_TURNS] = {{.user = STR_LITERAL("a")}, {.user = STR_LITERAL("a")}};

    (void)state;
    for (unsigned i = 0; i < SEARCH_TURNS; i++) {
        search_turn_begin(&turns[i]);
        assert_true(is_throttled(false));
        assert_int_equal(is_throttled(true), i + 1 >= cpu_count_allowed());
    }
    for (unsigned i = 0; i < SEARCH_TURNS; i++)
        search_turn_end(&turns[i]);
}

static int use_at_most_two_cpus(void **state)
{
    cpu_set_t cpus;

    (void)state;
    if (sched_getaffinity(0, sizeof cpus, &cpus) != 0)
        return -1;
    for (size_t cpu = 0; CPU_COUNT(&cpus) > 2; cpu++)
        CPU_CLR(cpu, &cpus);
    return sched_setaffinity(0, sizeof cpus, &cpus);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_user_delays_only_their_own_searches),
        cmocka_unit_test(a_further_search_waits_until_a_turn_is_overdue),
        cmocka_unit_test(cached_records_are_throttled_once_searches_could_take_every_cpu)};

    return cmocka_run_group_tests(tests, use_at_most_two_cpus, NULL);
}
