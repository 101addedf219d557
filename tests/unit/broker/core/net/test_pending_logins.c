#include "broker/core/net/pending_logins.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define SECOND_US INT64_C(1000000)
#define COUNT     32u

static struct pending_login *logins[COUNT]; /* only the first is not from the busy address */

static uint32_t evicted_bits(void)
{
    uint32_t bits = 0;

    for (unsigned i = 0; i < COUNT; i++)
        bits |= (uint32_t)pending_login_is_evicted(logins[i]) << i;
    return bits;
}

static void the_busiest_address_makes_room_once_it_has_stalled(void **state)
{
    int64_t now_us = LOGIN_STALL_SECONDS * SECOND_US;

    assert_false(pending_logins_make_room(*state, now_us)); /* all are in their handshakes */
    for (unsigned i = 0; i < COUNT; i++)
        pending_login_set_bytes(logins[i], 0, 0);
    assert_false(pending_logins_make_room(*state, now_us - 1));
    assert_int_equal(evicted_bits(), 0);
    for (int i = 0; i < 2; i++) {
        assert_false(pending_logins_make_room(*state, now_us));
        assert_int_equal(evicted_bits(), 0x38000); /* its older half stays */
    }
    pending_login_abandon(logins[16]);
    assert_true(pending_logins_make_room(*state, now_us));
}

static void an_address_whose_logins_succeed_loses_only_silent_connections(void **state)
{
    int64_t now_us = LOGIN_SILENCE_SECONDS * SECOND_US - 1;

    for (unsigned i = 0; i < 2; i++) {
        pending_login_succeed(logins[i], 0);
        logins[i] = pending_login_begin(*state, -1, str_of("busy"), now_us);
    }
    pending_login_set_bytes(logins[2], 1, now_us);
    assert_false(pending_logins_make_room(*state, now_us));
    assert_int_equal(evicted_bits(), 0);
    assert_false(pending_logins_make_room(*state, now_us + 1));
    assert_int_equal(evicted_bits(), 0x38);
}

static void a_begun_login_gets_more_time_while_few_are_pending(void **state)
{
    int64_t now_us = LOGIN_SECONDS_MAX * SECOND_US + 1;

    (void)state;
    pending_login_set_bytes(logins[0], 1, now_us);
    for (unsigned i = 2; i < COUNT; i++) {
        assert_true(pending_login_is_overdue(logins[0], now_us));
        pending_login_abandon(logins[i]);
    }
    assert_false(pending_login_is_overdue(logins[0], now_us));
    assert_true(pending_login_is_overdue(logins[1], now_us)); /* it has sent nothing */
    assert_true(pending_login_is_overdue(logins[0], SLOW_LOGIN_SECONDS_MAX * SECOND_US + 1));
}

static void the_largest_requests_make_room_for_small_ones(void **state)
{
    (void)state;
    pending_login_set_bytes(logins[0], 100, 0);
    pending_login_set_bytes(logins[0], 400, 0);
    pending_login_set_bytes(logins[1], 600, 0);
    assert_int_equal(evicted_bits(), 0);
    pending_login_set_bytes(logins[2], 1, 0);
    pending_login_set_bytes(logins[1], 600, 0);
    pending_login_set_bytes(logins[3], 599, 0);
    assert_int_equal(evicted_bits(), 0x2);
}

static void a_client_that_waits_for_the_broker_stays(void **state)
{
    struct pending_logins *all = pending_logins_new(1, 1000);
    int64_t now_us = LOGIN_SILENCE_SECONDS * SECOND_US;
    struct pending_login *login;
    int fds[2];
    char byte;

    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    login = pending_login_begin(all, fds[0], str_of("a"), 0);
    assert_int_equal(write(fds[1], "", 1), 1);
    assert_false(pending_logins_make_room(all, now_us));
    assert_false(pending_login_is_evicted(login));
    assert_int_equal(read(fds[0], &byte, 1), 1);
    assert_false(pending_logins_make_room(all, 2 * now_us));
    assert_int_equal(read(fds[1], &byte, 1), 0);
    pending_logins_free(all);
    close(fds[0]);
    close(fds[1]);
}

static int set_up(void **state)
{
    *state = pending_logins_new(COUNT, 1000);
    for (unsigned i = 0; i < COUNT; i++)
        logins[i] = pending_login_begin(*state, -1, str_of(i == 0 ? "quiet" : "busy"), 0);
    return 0;
}

static int tear_down(void **state)
{
    pending_logins_free(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_begun_login_gets_more_time_while_few_are_pending, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_client_that_waits_for_the_broker_stays, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_busiest_address_makes_room_once_it_has_stalled, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_address_whose_logins_succeed_loses_only_silent_connections, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_largest_requests_make_room_for_small_ones, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
