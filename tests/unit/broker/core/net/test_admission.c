/* Connection limits, counted as Kafka counts them. */
#include "broker/core/net/admission.h"
#include "tests/harness/c/manual_clock.h"

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define NO_LIMIT INT32_MAX

static struct manual_clock clock_here;
static struct admission *admission;
static struct gate gates[3]; /* the last is the inter-broker listener */

static int setup(void **state)
{
    struct rate_window window = {11, 1000};

    (void)state;
    manual_clock_init(&clock_here, 0);
    manual_clock_advance_ms(&clock_here, 100000);
    assert_int_equal(admission_new(&clock_here.clock, &window, &admission), PST_OK);
    memset(gates, 0, sizeof gates);
    for (unsigned i = 0; i < 3; i++) {
        gates[i].admission = admission;
        gates[i].connections_max = NO_LIMIT;
        gates[i].per_second_max = NO_LIMIT;
        assert_int_equal(gate_open(&gates[i]), PST_OK);
    }
    gates[2].privileged = true;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 3; i++)
        gate_close(&gates[i]);
    admission_free(admission);
    return 0;
}

static void limit(uint32_t connections_max, uint32_t per_ip_max, uint32_t per_second_max)
{
    struct admission_limits limits = {connections_max, per_ip_max, per_second_max, NULL, 0};
    const char *unknown;

    assert_int_equal(admission_set_limits(admission, &limits, &unknown), PST_OK);
}

static struct sockaddr_storage from(const char *address)
{
    struct sockaddr_storage peer = {0};
    struct sockaddr_in *in = (struct sockaddr_in *)&peer;
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)&peer;

    in->sin_family = AF_INET;
    if (inet_pton(AF_INET, address, &in->sin_addr) == 1)
        return peer;
    in6->sin6_family = AF_INET6;
    assert_int_equal(inet_pton(AF_INET6, address, &in6->sin6_addr), 1);
    return peer;
}

static bool enter(unsigned gate, const char *address)
{
    struct sockaddr_storage peer = from(address);
    int64_t pause_ms;
    bool entered = gate_enter(&gates[gate], &peer, &pause_ms);

    assert_int_equal(pause_ms, 0);
    return entered;
}

static void leave(unsigned gate, const char *address)
{
    struct sockaddr_storage peer = from(address);

    gate_leave(&gates[gate], &peer, CONN_CAUSE_CLIENT);
}

static void an_address_counts_over_all_listeners(void **state)
{
    (void)state;
    limit(NO_LIMIT, 2, NO_LIMIT);
    assert_true(enter(0, "10.0.0.1"));
    assert_true(enter(1, "::ffff:10.0.0.1"));
    assert_false(enter(0, "10.0.0.1"));
    assert_false(enter(2, "10.0.0.1"));
    assert_true(enter(0, "10.0.0.2"));
    assert_true(enter(0, "2001:db8::1"));
    leave(1, "10.0.0.1");
    assert_true(enter(2, "10.0.0.1"));
    assert_int_equal(gates[0].connections, 3);
    limit(NO_LIMIT, 0, NO_LIMIT); /* changed while connections are open */
    assert_false(enter(0, "10.0.0.3"));
    leave(2, "10.0.0.1");
    leave(0, "10.0.0.1");
    limit(NO_LIMIT, 1, NO_LIMIT);
    assert_true(enter(0, "10.0.0.1"));
}

static void some_addresses_have_a_limit_of_their_own(void **state)
{
    static const struct ip_limit overrides[] = {
        {"10.0.0.1", 0}, {"::1", 2}, {"no such host", 7}, {"10.0.0.9", NO_LIMIT}};
    struct admission_limits limits = {NO_LIMIT, 1, NO_LIMIT, overrides, 4};
    const char *unknown;

    (void)state;
    assert_int_equal(admission_set_limits(admission, &limits, &unknown), PST_NOT_FOUND);
    assert_string_equal(unknown, "no such host");
    assert_false(enter(0, "10.0.0.1"));
    assert_true(enter(0, "::1"));
    assert_true(enter(0, "::1"));
    assert_false(enter(0, "::1"));
    assert_true(enter(0, "10.0.0.2"));
    assert_false(enter(0, "10.0.0.2"));
    for (unsigned i = 0; i < 10; i++)
        assert_true(enter(0, "10.0.0.9"));
}

static void the_inter_broker_listener_may_exceed_the_broker_limit(void **state)
{
    (void)state;
    limit(2, NO_LIMIT, NO_LIMIT);
    assert_true(gate_has_room(&gates[0]));
    assert_true(enter(0, "10.0.0.1"));
    assert_true(enter(1, "10.0.0.1"));
    assert_false(gate_has_room(&gates[0]));
    assert_true(gate_has_room(&gates[2]));
    assert_false(gate_is_overrun(&gates[0]));
    assert_true(enter(2, "10.0.0.1"));
    assert_true(gate_is_overrun(&gates[0]));
    assert_false(gate_is_overrun(&gates[2]));
    leave(0, "10.0.0.1");
    assert_false(gate_is_overrun(&gates[1]));
    gates[2].connections_max = 1; /* its own limit still applies */
    assert_false(gate_has_room(&gates[2]));
    limit(1, NO_LIMIT, NO_LIMIT);
    assert_true(gate_is_overrun(&gates[1]));
}

static int64_t pause_after(unsigned gate)
{
    struct sockaddr_storage peer = from("10.0.0.1");
    int64_t pause_ms;

    assert_true(gate_enter(&gates[gate], &peer, &pause_ms));
    return pause_ms;
}

static void connections_over_the_rate_have_to_wait(void **state)
{
    (void)state;
    limit(NO_LIMIT, NO_LIMIT, 10);
    for (unsigned i = 0; i < 100; i++) /* ten seconds' worth, the length of the window */
        assert_int_equal(pause_after(i % 2), 0);
    assert_int_equal(pause_after(0), 100);
    assert_int_equal(pause_after(1), 200);
    assert_int_equal(pause_after(2), 0);
    for (unsigned i = 0; i < 10; i++)
        pause_after(0);
    assert_int_equal(pause_after(0), 1000); /* never longer than one sample */
    manual_clock_advance_ms(&clock_here, 60000);
    assert_int_equal(pause_after(0), 0);
    gates[2].per_second_max = 1;
    for (unsigned i = 0; i < 10; i++)
        assert_int_equal(pause_after(2), 0);
    assert_int_equal(pause_after(2), 1000);
}

#define ADMISSION_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ADMISSION_TEST(an_address_counts_over_all_listeners),
        ADMISSION_TEST(some_addresses_have_a_limit_of_their_own),
        ADMISSION_TEST(the_inter_broker_listener_may_exceed_the_broker_limit),
        ADMISSION_TEST(connections_over_the_rate_have_to_wait),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
