/* Blocks of producer ids, from fake metadata that responds when the test tells it to. */
#include "broker/core/txn/producer_ids.h"

#include "broker/core/metadata/metadata.h"
#include "common/os/workers.h"
#include "protocol/error_codes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* ---- the metadata ---- */

static struct metadata_op *in_flight; /* NULL if no operation is in flight */
static int64_t *allocated_first;
static int64_t next_block;

void metadata_allocate_producer_ids(struct metadata *md, int64_t *ret_first, struct metadata_op *op)
{
    (void)md;
    assert_null(in_flight);
    in_flight = op;
    allocated_first = ret_first;
}

static void finish_allocation(enum kafka_error error)
{
    struct metadata_op *op = in_flight;

    assert_non_null(op);
    in_flight = NULL;
    if (error == KAFKA_NONE) {
        *allocated_first = next_block;
        next_block += METADATA_PRODUCER_ID_BLOCK;
    }
    op->error = error;
    op->done(op);
}

/* The control thread. The test acts in its place only while it is idle. */
static struct workers *control;

/* ---- the callers ---- */

#define NO_RESULT INT16_MIN

struct caller {
    struct producer_ids_refill refill;
    struct producer_ids *ids;
    enum kafka_error error;
    bool retries; /* retries after an error */
};

static void refilled(struct producer_ids_refill *refill, enum kafka_error error)
{
    struct caller *caller = CONTAINER_OF(refill, struct caller, refill);

    assert_int_equal(caller->error, NO_RESULT);
    if (error != KAFKA_NONE && caller->retries)
        producer_ids_refill(caller->ids, refill);
    else
        caller->error = error;
}

static void request_refill(struct caller *caller, struct producer_ids *ids, bool retries)
{
    *caller =
        (struct caller){.refill = {.done = refilled}, .ids = ids, .error = NO_RESULT, .retries = retries};
    producer_ids_refill(ids, &caller->refill);
}

static int set_up(void **state)
{
    in_flight = NULL;
    next_block = 0;
    assert_int_equal(workers_new("control", 1, &control), PST_OK);
    *state = producer_ids_new(control);
    return *state == NULL;
}

static int tear_down(void **state)
{
    workers_free(control);
    producer_ids_free(*state);
    return 0;
}

static void concurrent_callers_share_one_block(void **state)
{
    struct producer_ids *ids = *state;
    struct caller first, second, late;
    int64_t id;

    request_refill(&first, ids, false);
    request_refill(&second, ids,
                   false); /* metadata_allocate_producer_ids fails the test on a second operation */
    assert_int_equal(first.error, NO_RESULT);
    assert_int_equal(second.error, NO_RESULT);
    finish_allocation(KAFKA_NONE);
    assert_int_equal(first.error, KAFKA_NONE);
    assert_int_equal(second.error, KAFKA_NONE);
    request_refill(&late, ids, false);
    assert_int_equal(late.error, KAFKA_NONE);
    assert_null(in_flight);
    for (int64_t i = 0; i < METADATA_PRODUCER_ID_BLOCK; i++) {
        assert_true(producer_ids_take(ids, &id));
        assert_int_equal(id, i);
    }
    assert_false(producer_ids_are_left(ids));
}

static void a_retry_after_an_error_waits_for_the_next_result(void **state)
{
    struct producer_ids *ids = *state;
    struct caller stubborn, modest;

    request_refill(&stubborn, ids, true);
    request_refill(&modest, ids, false);
    finish_allocation(KAFKA_KAFKA_STORAGE_ERROR);
    assert_int_equal(modest.error, KAFKA_KAFKA_STORAGE_ERROR);
    assert_int_equal(stubborn.error, NO_RESULT);
    finish_allocation(KAFKA_NONE);
    assert_int_equal(stubborn.error, KAFKA_NONE);
    assert_true(producer_ids_are_left(ids));
}

static void take(struct producer_ids *ids, int64_t from, int64_t to)
{
    int64_t id;

    for (int64_t i = from; i < to; i++) {
        assert_true(producer_ids_take(ids, &id));
        assert_int_equal(id, i);
        workers_drain(control);
    }
}

static void the_next_block_is_fetched_ahead(void **state)
{
    struct producer_ids *ids = *state;

    producer_ids_prepare(ids);
    workers_drain(control);
    finish_allocation(KAFKA_NONE);
    take(ids, 0, 899);
    assert_null(in_flight);
    take(ids, 899, 900);
    finish_allocation(KAFKA_REQUEST_TIMED_OUT);
    take(ids, 900, 950); /* the first of these retries the request */
    next_block = 5000;
    finish_allocation(KAFKA_NONE);
    take(ids, 950, 1000);
    take(ids, 5000, 5899);
    assert_null(in_flight);
}

static void no_id_is_taken_from_outside_a_block(void **state)
{
    struct producer_ids *ids = *state;
    int64_t id;

    assert_false(producer_ids_take(ids, &id));
    workers_drain(control);
    finish_allocation(KAFKA_NONE);
    take(ids, 0, METADATA_PRODUCER_ID_BLOCK);
    assert_false(producer_ids_take(ids, &id));
    assert_false(producer_ids_are_left(ids));
    finish_allocation(KAFKA_NONE);
    assert_true(producer_ids_are_left(ids));
}

int main(void)
{
#define ROW(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        ROW(no_id_is_taken_from_outside_a_block),
        ROW(the_next_block_is_fetched_ahead),
        ROW(concurrent_callers_share_one_block),
        ROW(a_retry_after_an_error_waits_for_the_next_result),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
