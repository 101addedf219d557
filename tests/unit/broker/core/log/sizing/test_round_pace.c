#include "broker/core/log/sizing/round_pace.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void note_round(struct round_pace *pace, unsigned at_first, unsigned taken, unsigned late)
{
    round_pace_note(pace, &(struct round_outcome){at_first, taken, late, .sync_us = pace->sync_us});
}

static void a_lone_writer_never_waits_whatever_its_requests_hold(void **state)
{
    struct round_pace pace = {.sync_us = 2000};

    (void)state;
    for (unsigned i = 0; i < 100; i++) {
        unsigned batches = i % 3 == 0 ? 30 : 1;

        assert_int_equal(round_pace_wait_us(&pace, batches), 0);
        note_round(&pace, batches, batches, 0);
    }
}

static void five_requests_in_flight_come_to_share_a_round(void **state)
{
    struct round_pace pace = {.sync_us = 600};

    (void)state;
    note_round(&pace, 1, 1, 4);
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(round_pace_wait_us(&pace, 4), 300);
        assert_int_equal(round_pace_wait_us(&pace, 5), 0);
        note_round(&pace, i % 4 == 0 ? 1 : 5, 5, 0);
    }
}

static void the_last_of_several_writers_waits_once(void **state)
{
    struct round_pace pace = {.sync_us = 600};

    (void)state;
    note_round(&pace, 1, 32, 0);
    assert_true(round_pace_wait_us(&pace, 1) > 0);
    note_round(&pace, 1, 1, 0);
    assert_int_equal(round_pace_wait_us(&pace, 1), 0);
}

static void the_wait_follows_the_disk_up_to_a_millisecond(void **state)
{
    struct round_pace pace = {0};

    (void)state;
    for (unsigned i = 0; i < 100; i++)
        round_pace_note(&pace, &(struct round_outcome){1, 1, 1, .sync_us = 50000});
    assert_int_equal(round_pace_wait_us(&pace, 1), 1000);
    for (unsigned i = 0; i < 100; i++)
        round_pace_note(&pace, &(struct round_outcome){1, 1, 1, .sync_us = 100});
    assert_in_range(round_pace_wait_us(&pace, 1), 50, 55);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lone_writer_never_waits_whatever_its_requests_hold),
        cmocka_unit_test(five_requests_in_flight_come_to_share_a_round),
        cmocka_unit_test(the_last_of_several_writers_waits_once),
        cmocka_unit_test(the_wait_follows_the_disk_up_to_a_millisecond),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
