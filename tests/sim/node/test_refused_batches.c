/* A new producer's batches keep their order, even if the log has no memory to note the one that it has
 * refused. */
#include "broker/core/log/files/producer_state.h"
#include "protocol/record_batch.h"
#include "tests/sim/node/faults.h"

static struct producer_state *producers;
static int32_t first_sequence;

static int set_up(void **state)
{
    (void)state;
    producers = producer_state_new(INT32_MAX);
    return producers == NULL;
}

static int tear_down(void **state)
{
    (void)state;
    producer_state_free(producers);
    return 0;
}

static struct record_batch_info batch_of(int64_t producer_id, int32_t number)
{
    return (struct record_batch_info){
        .producer_id = producer_id, .base_sequence = first_sequence + number, .record_count = 1};
}

static bool is_appended(int64_t producer_id, int32_t number)
{
    const struct record_batch_info batch = batch_of(producer_id, number);
    struct producer_duplicate duplicate;

    return producer_state_check(producers, &batch, APPEND_FROM_CLIENT, false, 0, &duplicate) == PRODUCER_OK &&
           producer_state_update(producers, &batch) == PST_OK;
}

static void refuse_and_retry(void)
{
    faults_allow(true);
    for (int64_t id = 5; id <= 6; id++) {
        const struct record_batch_info refused = batch_of(id, 0);

        producer_state_await(producers, &refused);
    }
    faults_allow(false);
    assert_true(is_appended(7, 1));
    for (int64_t id = 5; id <= 6; id++) {
        assert_false(is_appended(id, 1));
        assert_true(is_appended(id, 0));
        assert_true(is_appended(id, 1));
    }
}

static void no_batch_overtakes_a_refused_one(void **state)
{
    (void)state;
    for (first_sequence = 0; first_sequence <= 9; first_sequence += 9) /* a log forgets an idle producer */
        faults_sweep(ENOMEM, refuse_and_retry, set_up, tear_down);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_batch_overtakes_a_refused_one, set_up, tear_down)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
