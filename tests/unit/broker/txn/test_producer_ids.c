/* Blocks of producer ids, from metadata that answers when the test says so. */
#include "broker/txn/producer_ids.h"

#include "broker/metadata/metadata.h"
#include "common/os/workers.h"
#include "protocol/error_codes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* ---- the metadata ---- */

static struct metadata_intent *asked; /* NULL: no intent is on its way */
static int64_t *asked_first;
static int64_t next_block;

void metadata_allocate_producer_ids(struct metadata *md, int64_t *ret_first, struct metadata_intent *intent)
{
    (void)md;
    assert_null(asked);
    asked = intent;
    asked_first = ret_first;
}

static void answer(int16_t error)
{
    struct metadata_intent *intent = asked;

    assert_non_null(intent);
    asked = NULL;
    if (error == KAFKA_NONE) {
        *asked_first = next_block;
        next_block += METADATA_PRODUCER_ID_BLOCK;
    }
    intent->error = error;
    intent->done(intent);
}

/* The control thread.  The test plays its part only while it is idle. */
static struct workers *control;

/* ---- those who ask ---- */

#define NO_ANSWER INT16_MIN

struct asker {
    struct producer_ids_refill refill;
    struct producer_ids *ids;
    int16_t error;
    bool is_stubborn; /* asks again after an error */
};

static void refilled(struct producer_ids_refill *refill, int16_t error)
{
    struct asker *asker = CONTAINER_OF(refill, struct asker, refill);

    assert_int_equal(asker->error, NO_ANSWER);
    if (error != KAFKA_NONE && asker->is_stubborn)
        producer_ids_refill(asker->ids, refill);
    else
        asker->error = error;
}

static void ask(struct asker *asker, struct producer_ids *ids, bool is_stubborn)
{
    *asker = (struct asker){
        .refill = {.done = refilled}, .ids = ids, .error = NO_ANSWER, .is_stubborn = is_stubborn};
    producer_ids_refill(ids, &asker->refill);
}

static int set_up(void **state)
{
    asked = NULL;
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

static void all_who_ask_meanwhile_share_one_block(void **state)
{
    struct producer_ids *ids = *state;
    struct asker first, second, late;
    int64_t id;

    ask(&first, ids, false);
    ask(&second, ids, false); /* fails in metadata_allocate_producer_ids if it sends another intent */
    assert_int_equal(first.error, NO_ANSWER);
    assert_int_equal(second.error, NO_ANSWER);
    answer(KAFKA_NONE);
    assert_int_equal(first.error, KAFKA_NONE);
    assert_int_equal(second.error, KAFKA_NONE);
    ask(&late, ids, false);
    assert_int_equal(late.error, KAFKA_NONE);
    assert_null(asked);
    for (int64_t i = 0; i < METADATA_PRODUCER_ID_BLOCK; i++) {
        assert_true(producer_ids_take(ids, &id));
        assert_int_equal(id, i);
    }
    assert_false(producer_ids_are_left(ids));
}

static void asking_again_after_an_error_waits_for_the_next_answer(void **state)
{
    struct producer_ids *ids = *state;
    struct asker stubborn, modest;

    ask(&stubborn, ids, true);
    ask(&modest, ids, false);
    answer(KAFKA_KAFKA_STORAGE_ERROR);
    assert_int_equal(modest.error, KAFKA_KAFKA_STORAGE_ERROR);
    assert_int_equal(stubborn.error, NO_ANSWER);
    answer(KAFKA_NONE);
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
    answer(KAFKA_NONE);
    take(ids, 0, 899);
    assert_null(asked);
    take(ids, 899, 900);
    answer(KAFKA_REQUEST_TIMED_OUT);
    take(ids, 900, 950); /* the first of them asks again */
    next_block = 5000;
    answer(KAFKA_NONE);
    take(ids, 950, 1000);
    take(ids, 5000, 5899);
    assert_null(asked);
}

int main(void)
{
#define ROW(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        ROW(the_next_block_is_fetched_ahead),
        ROW(all_who_ask_meanwhile_share_one_block),
        ROW(asking_again_after_an_error_waits_for_the_next_answer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
