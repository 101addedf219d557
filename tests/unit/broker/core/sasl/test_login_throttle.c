#include "broker/core/sasl/login_throttle.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SECOND_US INT64_C(1000000)

static bool waits(void **state, const char *host, const char *user, bool is_right, int64_t now_us)
{
    return login_throttle_note(*state, str_of(host), str_of(user), is_right, now_us);
}

static void fail_often(void **state, const char *host, const char *user)
{
    for (int i = 0; i < 1000; i++)
        assert_int_equal(waits(state, host, user, false, 0), i >= 10);
}

static void only_the_failing_user_and_address_wait(void **state)
{
    fail_often(state, "a", "ann");
    assert_true(waits(state, "a", "ann", true, 0));
    assert_false(waits(state, "a", "bob", true, 0));
    assert_false(waits(state, "b", "ann", true, 0));
}

static void changing_the_name_gives_no_more_guesses(void **state)
{
    for (char name[] = "a"; name[0] <= 'z'; name[0]++)
        assert_int_equal(waits(state, "a", name, false, 0), name[0] >= 'a' + 10);
}

static void the_waits_end_soon_after_the_failures(void **state)
{
    fail_often(state, "a", "ann");
    assert_true(waits(state, "a", "ann", true, 11 * SECOND_US - 1));
    assert_false(waits(state, "a", "ann", false, 11 * SECOND_US));
}

static void only_a_login_without_a_wait_exempts_its_password(void **state)
{
    assert_false(waits(state, "a", "ann", true, 0));
    fail_often(state, "a", "ann");
    assert_false(waits(state, "a", "bob", false, 0));
    assert_true(waits(state, "a", "bob", true, 0));
    assert_false(waits(state, "a", "ann", true, SECOND_US));
    assert_true(waits(state, "a", "ann", false, SECOND_US));
    assert_true(waits(state, "a", "bob", true, SECOND_US));
}

static int set_up(void **state)
{
    *state = login_throttle_new();
    return 0;
}

static int tear_down(void **state)
{
    login_throttle_free(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_failing_user_and_address_wait, set_up, tear_down),
        cmocka_unit_test_setup_teardown(changing_the_name_gives_no_more_guesses, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_waits_end_soon_after_the_failures, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_a_login_without_a_wait_exempts_its_password, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
