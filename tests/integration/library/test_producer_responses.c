/* How the producer matches a broker's response to its records. */
#include "msg/produce.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/support/stage.h"

#include <string.h>

#define VALUE_BYTES 100

static struct pst_client *client;
static struct pst_producer *producer;
static struct outcomes outcomes;
static struct pst_error error;

static int open_stage(void **state)
{
    return stage_open(state, (const char *const[]){NULL});
}

static void start(struct pst_client *opened)
{
    client = opened;
    memset(&outcomes, 0, sizeof outcomes);
    MUST(pst_producer_new(client, note_delivery, &outcomes, &producer, &error));
}

static int stop(void **state)
{
    pst_producer_free(producer);
    pst_client_free(client);
    producer = NULL;
    client = NULL;
    return stage_reset(state);
}

static void flush(void)
{
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
}

/* ---- the order of a response ---- */

static void swap_two_topics(void *message, struct arena *arena, void *swaps)
{
    struct produce_response *response = message;
    struct produce_response_topic_produce_response first = response->responses[0];

    (void)arena;
    if (response->responses_count != 2)
        return;
    response->responses[0] = response->responses[1];
    response->responses[1] = first;
    ++*(_Atomic unsigned *)swaps;
}

static enum proxy_verdict reorder_topics(struct proxy_frame *frame, void *swaps)
{
    struct produce_response response;

    if (frame->is_response && frame->api_key == API_PRODUCE)
        rewrite_frame(frame, &produce_response_schema, &response, swap_two_topics, swaps);
    return PROXY_PASS;
}

/* Both records go to partition 0, so only the topic tells their results apart. */
static void results_follow_their_topics_in_any_order(void **state)
{
    static _Atomic unsigned swaps;
    struct stage *stage = *state;
    const char *strict, *lenient;

    stage_needs_own(stage);
    start(client_open(stage, "linger.ms=60000", NULL));
    strict = topic_make(client, 1, "max.message.bytes=500", NULL);
    lenient = topic_make(client, 1, NULL);
    put_values(producer, strict, 0, 0, 1, VALUE_BYTES);
    put_values(producer, lenient, 0, 0, 3, VALUE_BYTES);
    flush();
    proxy_set_hook(stage->proxy, reorder_topics, &swaps);
    put_values(producer, strict, 0, 10, 1, 1000);
    put_values(producer, lenient, 0, 20, 1, 1000);
    flush();
    assert_int_equal(swaps, 1);
    assert_int_equal(outcomes.failed, 1);
    assert_int_equal(outcomes.last_error, KAFKA_MESSAGE_TOO_LARGE);
    assert_int_equal(outcomes.last_tag[0], 21);
    assert_int_equal(outcomes.last_offset[0], 3);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stop)
    const struct CMUnitTest tests[] = {
        TEST(results_follow_their_topics_in_any_order),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
