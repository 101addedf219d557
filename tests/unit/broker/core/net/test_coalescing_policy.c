/* Which clients have their reads coalesced, and which are never delayed. */
#include "broker/core/net/coalescing_policy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define JAVA_BYTES 15600u /* a request with one full batch of Java's producer */

struct client {
    struct coalescing_policy policy;
    int64_t now_us;
};

/* Returns how many of the reads make the connection wait. */
static unsigned reads(struct client *client, unsigned count, int64_t gap_us, unsigned frames, size_t bytes)
{
    unsigned waits = 0;

    for (unsigned i = 0; i < count; i++) {
        size_t awaited;

        client->now_us += gap_us;
        awaited = coalescing_policy_on_read(&client->policy, client->now_us, frames, frames * bytes, 0);
        assert_true(awaited <= 3 * bytes);
        waits += awaited > 0;
    }
    return waits;
}

static struct client saturated(void)
{
    struct client client = {0};

    assert_int_equal(reads(&client, 1, 50, 3, JAVA_BYTES), 0);
    assert_int_equal(reads(&client, 28, 50, 1, JAVA_BYTES), 0);
    assert_int_equal(reads(&client, 100, 150, 3, JAVA_BYTES), 100);
    return client;
}

static void other_clients_are_never_delayed(void **state)
{
    (void)state;
    assert_int_equal(reads(&(struct client){0}, 1000, 30, 1, JAVA_BYTES), 0);   /* waits for each response */
    assert_int_equal(reads(&(struct client){0}, 1000, 30, 2, JAVA_BYTES), 0);   /* two in flight */
    assert_int_equal(reads(&(struct client){0}, 1000, 5000, 5, JAVA_BYTES), 0); /* short bursts */
    assert_int_equal(reads(&(struct client){0}, 1000, 30, 5, 1100), 0);         /* single records */
    assert_int_equal(reads(&(struct client){0}, 1000, 30, 3, 80000), 0);
}

static void a_pause_or_a_small_request_ends_it(void **state)
{
    struct client client = saturated();

    (void)state;
    assert_int_equal(reads(&client, 1, 25000, 3, JAVA_BYTES), 0);
    assert_int_equal(reads(&client, 100, 50, 1, JAVA_BYTES), 0);
    client = saturated();
    assert_int_equal(reads(&client, 1, 50, 1, 200), 0);
    assert_int_equal(reads(&client, 100, 50, 1, JAVA_BYTES), 0);
}

static void a_client_that_slows_down_is_delayed_three_times_at_most(void **state)
{
    struct client client = saturated();
    unsigned waits = 0;

    (void)state;
    for (unsigned i = 0, waiting = 1; i < 100; i++) {
        if (waiting)
            coalescing_policy_on_timeout(&client.policy);
        waiting = reads(&client, 1, 1000, 1, JAVA_BYTES);
        waits += waiting;
    }
    assert_int_equal(waits, 2);
    assert_int_equal(reads(&client, 1000, 30, 1, JAVA_BYTES), 0); /* now it waits for each response */
}

/* Java's producer sends five requests, and the next ones only after the sync. */
static void a_read_waits_only_for_requests_that_can_still_come(void **state)
{
    struct coalescing_policy policy = {0};
    int64_t now_us = 0;

    (void)state;
    for (unsigned sync = 0; sync < 100; sync++, now_us += 2500) {
        for (unsigned unanswered = 1; unanswered <= 5; unanswered++, now_us += 30) {
            size_t awaited = coalescing_policy_on_read(&policy, now_us, 1, JAVA_BYTES, unanswered);

            if (sync >= 10)
                assert_int_equal(awaited > 0, unanswered <= 2);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_clients_are_never_delayed),
        cmocka_unit_test(a_pause_or_a_small_request_ends_it),
        cmocka_unit_test(a_client_that_slows_down_is_delayed_three_times_at_most),
        cmocka_unit_test(a_read_waits_only_for_requests_that_can_still_come),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
