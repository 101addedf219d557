#include "protocol/link/exchange.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define COUNT 3

/* Requests that wait for a connection. */
static struct list waiting;

static struct asked {
    struct exchange exchange;
    unsigned done;
    unsigned released;
} asked[COUNT];

/* The callback of a failed request submits another, and the connection fails at once, which also fails the
 * other requests. */
static void ask_in_vain(struct exchange *exchange, const struct answer *answer)
{
    assert_int_equal(answer->code, LINK_ERR_TIMED_OUT);
    CONTAINER_OF(exchange, struct asked, exchange)->done++;
    exchanges_fail(&waiting, LINK_ERR_TIMED_OUT, "connection refused");
}

static void release(struct exchange *exchange)
{
    CONTAINER_OF(exchange, struct asked, exchange)->released++;
}

static int setup(void **state)
{
    (void)state;
    list_init(&waiting);
    for (unsigned i = 0; i < COUNT; i++) {
        asked[i] =
            (struct asked){.exchange = {.deadline_us = 10 * i, .done = ask_in_vain, .release = release}};
        buf_init(&asked[i].exchange.head, 100);
        list_push_back(&waiting, &asked[i].exchange.link);
    }
    return 0;
}

static void assert_ended_once(void)
{
    assert_true(list_is_empty(&waiting));
    for (unsigned i = 0; i < COUNT; i++) {
        assert_int_equal(asked[i].done, 1);
        assert_int_equal(asked[i].released, 1);
    }
}

static void a_late_request_ends_once_whatever_its_owner_does(void **state)
{
    (void)state;
    assert_false(exchanges_expire(&waiting, 15, false));
    assert_ended_once();
}

static void a_failed_request_ends_once_whatever_its_owner_does(void **state)
{
    (void)state;
    exchange_fail(&asked[1].exchange, LINK_ERR_TIMED_OUT, "");
    assert_ended_once();
}

/* A caller that resends from release() must not overtake requests whose failure it has not seen yet. */
static void find_all_told(struct exchange *exchange)
{
    for (unsigned i = 0; i < COUNT; i++)
        assert_int_equal(asked[i].done, 1);
    release(exchange);
}

static void all_that_was_on_a_connection_is_told_before_any_of_it_is_released(void **state)
{
    (void)state;
    for (unsigned i = 0; i < COUNT; i++)
        asked[i].exchange.release = find_all_told;
    exchanges_fail(&waiting, LINK_ERR_TIMED_OUT, "");
    assert_ended_once();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_late_request_ends_once_whatever_its_owner_does, setup),
        cmocka_unit_test_setup(a_failed_request_ends_once_whatever_its_owner_does, setup),
        cmocka_unit_test_setup(all_that_was_on_a_connection_is_told_before_any_of_it_is_released, setup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
