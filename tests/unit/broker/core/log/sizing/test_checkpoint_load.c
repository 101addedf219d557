#include "broker/core/log/sizing/checkpoint_load.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SECOND_US INT64_C(1000000)

/* Returns whether the disk counts as saturated after a checkpoint that began at this second. */
static bool run_checkpoint(struct checkpoint_load *load, int64_t second, int64_t takes_ms)
{
    int64_t end_us = second * SECOND_US + takes_ms * 1000;

    checkpoint_load_note_begin(load, second * SECOND_US);
    checkpoint_load_note_end(load, end_us);
    return checkpoint_load_is_saturated(load, end_us);
}

static void a_disk_with_room_or_with_hiccups_keeps_the_journal(void **state)
{
    struct checkpoint_load load = {0};

    (void)state;
    for (int64_t second = 1; second < 100; second++)
        assert_false(run_checkpoint(&load, second, second % 3 == 0 ? 450 : 900));
}

static void three_slow_checkpoints_in_a_row_count_for_a_minute(void **state)
{
    struct checkpoint_load load = {0};

    (void)state;
    assert_false(run_checkpoint(&load, 1, 550));
    assert_false(run_checkpoint(&load, 2, 550));
    assert_true(run_checkpoint(&load, 3, 550));
    assert_true(run_checkpoint(&load, 33, 10));
    assert_false(run_checkpoint(&load, 64, 550));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_with_room_or_with_hiccups_keeps_the_journal),
        cmocka_unit_test(three_slow_checkpoints_in_a_row_count_for_a_minute),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
