#include "broker/core/metadata/configs/config_home.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define STEPS_MAX 3

static const char *const values[] = {NULL, "a", "b"};

/* Applies the step that the copier has chosen from `seen`, which may be an older state. */
static void apply_step(struct config_places *places, struct config_places seen)
{
    switch (config_places_next_step(&seen)) {
    case HOME_WRITE_HOME:
        places->home = config_places_due_home(&seen);
        break;
    case HOME_WRITE_NOTE:
        places->copied = config_places_due_home(&seen);
        break;
    case HOME_DROP_EXTRA:
        places->extra = places->copied = str_null();
        break;
    case HOME_SETTLED:
        break;
    }
}

static void take_steps(struct config_places *places, int count)
{
    for (int i = 0; i < count; i++)
        apply_step(places, *places);
}

static void request(struct config_places *places, const char *value)
{
    places->copied = config_places_change_note(places);
    places->extra = str_of(value);
}

/* The broker may be killed after any step, so the value must count after each. */
static void assert_settles_on(struct config_places places, const char *value)
{
    for (int i = 0; i < STEPS_MAX; i++) {
        assert_true(str_equal(config_places_value(&places), str_of(value)));
        take_steps(&places, 1);
    }
    assert_int_equal(config_places_next_step(&places), HOME_SETTLED);
    assert_true(str_equal(places.home, str_of(value)));
}

/* `choice` selects two values, and how many steps follow the second request. */
static struct config_places after_two_requests(int choice)
{
    struct config_places places = {.has_homes = true};

    request(&places, values[choice % 3]);
    take_steps(&places, STEPS_MAX);
    request(&places, values[choice / 3 % 3]);
    take_steps(&places, choice / 9);
    return places;
}

static void a_request_that_overtakes_a_step_wins(void **state)
{
    (void)state;
    for (int choice = 0; choice < 9 * STEPS_MAX; choice++) {
        for (int last = 0; last < 3; last++) {
            struct config_places seen = after_two_requests(choice), places = seen;

            request(&places, values[last]);
            apply_step(&places, seen);
            assert_settles_on(places, values[last]);
        }
    }
}

static void a_replacement_that_the_copier_overtakes_keeps_the_value(void **state)
{
    (void)state;
    for (int choice = 0; choice < 9 * STEPS_MAX; choice++) {
        for (int steps = 0; steps < STEPS_MAX; steps++) {
            struct config_places seen = after_two_requests(choice), places = seen;

            take_steps(&places, steps);
            places.home = config_places_due_home(&seen);
            assert_settles_on(places, values[choice / 3 % 3]);
        }
    }
}

static void no_home_is_due_below_its_level(void **state)
{
    struct config_places places = {0};

    (void)state;
    request(&places, "a");
    assert_true(str_is_null(config_places_due_home(&places)));
    assert_int_equal(config_places_next_step(&places), HOME_SETTLED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_that_overtakes_a_step_wins),
        cmocka_unit_test(a_replacement_that_the_copier_overtakes_keeps_the_value),
        cmocka_unit_test(no_home_is_due_below_its_level),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
