/* How the producer matches a broker's response to its records. */
#include "msg/produce.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/stage.h"

#include <stdlib.h>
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

static int stop_fixture(void **state)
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

/* ---- invalid records ---- */

enum { KEYED_RECORDS = 3000 };

static bool lacks_key(unsigned number)
{
    return number % 700 == 3 || number == 4 || number == KEYED_RECORDS - 1;
}

static struct pst_record keyed_record(const char *topic, unsigned number)
{
    const char *value = value_of(number, VALUE_BYTES);

    return (struct pst_record){.topic = topic,
                               .key = lacks_key(number) ? NULL : value,
                               .key_bytes = lacks_key(number) ? 0 : VALUE_BYTES,
                               .value = value,
                               .value_bytes = VALUE_BYTES};
}

static void put_keyed(const char *topic, unsigned first, unsigned count)
{
    for (unsigned number = first; number < first + count; number++) {
        struct pst_record record = keyed_record(topic, number);

        MUST(pst_produce(producer, &record, tag_of(number + 1), &error));
    }
}

static void expect_keyed_records(const char *topic, bool in_order)
{
    bool is_seen[KEYED_RECORDS] = {false};
    struct pst_consumer *consumer;
    struct pst_message message;
    unsigned long last = 0;

    assert_int_equal(end_of(client, topic, 0), outcomes.delivered);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &(struct pst_assignment){topic, 0, 0}, 1, &error));
    for (unsigned i = 0; i < outcomes.delivered; i++) {
        unsigned long number;

        MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
        number = strtoul(message.value, NULL, 10);
        assert_in_range(number, in_order ? last : 0, KEYED_RECORDS - 1);
        assert_false(is_seen[number]);
        is_seen[number] = true;
        last = number;
    }
    pst_consumer_free(consumer);
}

static void an_invalid_record_fails_only_itself(void **state)
{
    static const char *const modes[] = {"compression.type=none", "compression.type=lz4",
                                        "enable.idempotence=false"};

    for (int i = 0; i < 3; i++) {
        const char *topic;

        start(client_open(*state, modes[i], "batch.size=20000", "retry.backoff.ms=5", NULL));
        topic = topic_make(client, 1, "cleanup.policy=compact", NULL);
        put_keyed(topic, 0, KEYED_RECORDS);
        flush();
        assert_int_equal(outcomes.failed, 7);
        assert_int_equal(outcomes.last_error, KAFKA_INVALID_RECORD);
        expect_keyed_records(topic, i < 2);
        assert_true(i == 2 || outcomes.out_of_order == 0);
        stop_fixture(state);
    }
}

static void a_waiting_caller_gets_the_result_of_its_own_record(void **state)
{
    struct pst_record record;
    const char *topic;
    int64_t offset;

    start(client_open(*state, "linger.ms=60000", NULL));
    topic = topic_make(client, 1, "cleanup.policy=compact", NULL);
    put_keyed(topic, 0, 3);
    record = keyed_record(topic, 3);
    MUST_FAIL(KAFKA_INVALID_RECORD, pst_produce_wait(producer, &record, NULL, NULL, &error));
    flush();
    put_keyed(topic, 4, 2);
    record = keyed_record(topic, 6);
    MUST(pst_produce_wait(producer, &record, NULL, &offset, &error));
    assert_int_equal(offset, 4);
    assert_int_equal(outcomes.delivered, 4);
    assert_int_equal(outcomes.failed, 1);
}

static void blame_first_record(void *message, struct arena *arena, void *arg)
{
    struct produce_response_partition_produce_response *part =
        ((struct produce_response *)message)->responses[0].partition_responses;

    (void)arg;
    part->error_code = KAFKA_INVALID_TIMESTAMP;
    part->record_errors = arena_alloc_zero(arena, sizeof *part->record_errors);
    part->record_errors_count = 1;
}

static enum proxy_verdict lose_response_then_blame(struct proxy_frame *frame, void *arg)
{
    unsigned *responses = arg;
    struct produce_response response;

    if (!frame->is_response || frame->api_key != API_PRODUCE)
        return PROXY_PASS;
    if (++*responses == 2)
        rewrite_frame(frame, &produce_response_schema, &response, blame_first_record, NULL);
    return *responses == 1 ? PROXY_BREAK : PROXY_PASS;
}

/* A broker checks timestamps before it looks for duplicates, so it can refuse a batch that it has written. */
static void records_that_may_be_written_are_not_sent_with_new_numbers(void **state)
{
    static unsigned responses;
    struct stage *stage = *state;
    const char *topic;

    stage_needs_own(stage);
    start(client_open(stage, "linger.ms=60000", "retry.backoff.ms=5", NULL));
    topic = topic_make(client, 1, NULL);
    proxy_set_hook(stage->proxy, lose_response_then_blame, &responses);
    put_values(producer, topic, 0, 0, 5, VALUE_BYTES);
    flush();
    expect_partition(client, topic, 0, 5, VALUE_BYTES);
}

/* ---- offsets ---- */

static void lower_offset(void *message, struct arena *arena, void *arg)
{
    (void)arena, (void)arg;
    ((struct produce_response *)message)->responses[0].partition_responses[0].base_offset -= 2;
}

static enum proxy_verdict forget_two_records(struct proxy_frame *frame, void *arg)
{
    struct produce_response response;

    if (frame->is_response && frame->api_key == API_PRODUCE)
        rewrite_frame(frame, &produce_response_schema, &response, lower_offset, arg);
    return PROXY_PASS;
}

static void put_and_flush(const char *topic, unsigned count)
{
    put_values(producer, topic, 0, 0, count, VALUE_BYTES);
    flush();
}

static void an_offset_that_is_given_out_twice_causes_an_event(void **state)
{
    struct stage *stage = *state;
    struct pst_topic_removal removal;

    stage_needs_own(stage);
    start(client_open(stage, "retry.backoff.ms=5", NULL));
    removal.name = topic_make(client, 1, NULL);
    put_and_flush(removal.name, 9);
    MUST(pst_delete_topics(client, &removal, 1, STAGE_WAIT_MS, &error));
    put_and_flush(removal.name, 5); /* a new topic starts at 0 again, which is no loss */
    proxy_set_hook(stage->proxy, forget_two_records, NULL);
    put_and_flush(removal.name, 1);
    put_and_flush(removal.name, 1);
    assert_int_equal(outcomes.delivered, 16);
    pst_producer_free(producer);
    producer = NULL;
    WAIT_FOR(stage_events[PST_EVENT_TRUNCATED].new_offset == 3);
    WAIT_FOR(stage_events[PST_EVENT_TRUNCATED].count > 0);
    assert_int_equal(stage_events[PST_EVENT_TRUNCATED].count, 1);
    assert_int_equal(stage_events[PST_EVENT_TRUNCATED].offset, 5);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stop_fixture)
    const struct CMUnitTest tests[] = {
        TEST(results_follow_their_topics_in_any_order),
        TEST(an_invalid_record_fails_only_itself),
        TEST(a_waiting_caller_gets_the_result_of_its_own_record),
        TEST(records_that_may_be_written_are_not_sent_with_new_numbers),
        TEST(an_offset_that_is_given_out_twice_causes_an_event),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
