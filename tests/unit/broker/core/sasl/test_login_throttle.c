#include "broker/core/sasl/login_throttle.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SECOND_US INT64_C(1000000)

static enum login_turn guess(void **state, const char *host, const char *user, uint64_t password,
                             int64_t now_us)
{
    struct login_key key = login_key_of(str_of(host), str_of(user));
    enum login_turn turn = login_throttle_ask(*state, key, password, now_us);

    if (turn == LOGIN_CHECK)
        login_throttle_note(*state, key, password, false, now_us);
    return turn;
}

static void ten_guesses_are_free_and_then_one_each_second(void **state)
{
    unsigned checked = 0;

    for (int64_t now_us = 0; now_us <= 60 * SECOND_US; now_us += 1000)
        checked += guess(state, "a", "ann", 0, now_us) == LOGIN_CHECK;
    assert_int_equal(checked, 70);
    assert_int_equal(guess(state, "a", "bob", 0, 60 * SECOND_US), LOGIN_CHECK);
    assert_int_equal(guess(state, "a", "bob", 0, 60 * SECOND_US), LOGIN_WAIT);
    assert_int_equal(guess(state, "b", "ann", 0, 60 * SECOND_US), LOGIN_CHECK);
}

static void changing_the_name_gives_no_more_guesses(void **state)
{
    for (char name[] = "a"; name[0] <= 'z'; name[0]++)
        assert_int_equal(guess(state, "a", name, 0, 0), name[0] < 'a' + 10 ? LOGIN_CHECK : LOGIN_WAIT);
}

static void a_repeated_password_leaves_turns_for_another(void **state)
{
    for (int i = 0; i < 100; i++)
        assert_int_equal(guess(state, "a", "ann", 7, 0), i <= 5 ? LOGIN_CHECK : LOGIN_FAILED_BEFORE);
    assert_int_equal(guess(state, "a", "ann", 8, 0), LOGIN_CHECK);
}

static void a_login_exempts_only_its_user_at_its_address(void **state)
{
    struct login_key key = login_key_of(str_of("a"), str_of("ann"));

    for (int i = 0; i < 10; i++)
        guess(state, "a", "bob", 0, 0);
    login_throttle_note(*state, key, 0, true, 0);
    assert_true(login_throttle_knows(*state, key));
    assert_false(login_throttle_knows(*state, login_key_of(str_of("b"), str_of("ann"))));
    assert_false(login_throttle_knows(*state, login_key_of(str_of("a"), str_of("bob"))));
    assert_int_equal(guess(state, "a", "bob", 0, 0), LOGIN_WAIT);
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
        cmocka_unit_test_setup_teardown(ten_guesses_are_free_and_then_one_each_second, set_up, tear_down),
        cmocka_unit_test_setup_teardown(changing_the_name_gives_no_more_guesses, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_repeated_password_leaves_turns_for_another, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_login_exempts_only_its_user_at_its_address, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
