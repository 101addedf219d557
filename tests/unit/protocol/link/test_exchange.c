#include "protocol/link/exchange.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define COUNT 3

/* Requests that wait for a connection. */
static struct list waiting;

static struct test_request {
    struct exchange exchange;
    unsigned done;
    unsigned released;
} requests[COUNT];

/* The callback of a failed request submits another, and the connection fails at once, which also fails the
 * other requests. */
static void submit_and_fail(struct exchange *exchange, const struct exchange_result *result)
{
    assert_int_equal(result->code, LINK_ERR_TIMED_OUT);
    CONTAINER_OF(exchange, struct test_request, exchange)->done++;
    exchanges_fail(&waiting, LINK_ERR_TIMED_OUT, "connection refused");
}

static void release(struct exchange *exchange)
{
    CONTAINER_OF(exchange, struct test_request, exchange)->released++;
}

static int setup(void **state)
{
    (void)state;
    list_init(&waiting);
    for (unsigned i = 0; i < COUNT; i++) {
        requests[i] = (struct test_request){
            .exchange = {.deadline_us = 10 * i, .done = submit_and_fail, .release = release}};
        buf_init(&requests[i].exchange.head, 100);
        list_push_back(&waiting, &requests[i].exchange.link);
    }
    return 0;
}

static void assert_ended_once(void)
{
    assert_true(list_is_empty(&waiting));
    for (unsigned i = 0; i < COUNT; i++) {
        assert_int_equal(requests[i].done, 1);
        assert_int_equal(requests[i].released, 1);
    }
}

static void a_late_request_ends_once_whatever_its_owner_does(void **state)
{
    (void)state;
    assert_false(exchanges_expire(&waiting, 15, false, "late"));
    assert_ended_once();
}

static void a_failed_request_ends_once_whatever_its_owner_does(void **state)
{
    (void)state;
    exchange_fail(&requests[1].exchange, LINK_ERR_TIMED_OUT, "");
    assert_ended_once();
}

/* A caller that resends from release() must not overtake requests whose failure it has not seen yet. */
static void assert_all_done(struct exchange *exchange)
{
    for (unsigned i = 0; i < COUNT; i++)
        assert_int_equal(requests[i].done, 1);
    release(exchange);
}

static void all_requests_of_a_connection_fail_before_any_is_released(void **state)
{
    (void)state;
    for (unsigned i = 0; i < COUNT; i++)
        requests[i].exchange.release = assert_all_done;
    exchanges_fail(&waiting, LINK_ERR_TIMED_OUT, "");
    assert_ended_once();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_late_request_ends_once_whatever_its_owner_does, setup),
        cmocka_unit_test_setup(a_failed_request_ends_once_whatever_its_owner_does, setup),
        cmocka_unit_test_setup(all_requests_of_a_connection_fail_before_any_is_released, setup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
