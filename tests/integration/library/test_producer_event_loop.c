/* A producer that must not block: its descriptor, records that wait for metadata, dead letters, a custom
 * partitioner and purging. */
#include "protocol/api.h"
#include "tests/harness/c/stage.h"

#include <poll.h>
#include <pthread.h>
#include <string.h>

#define VALUE_BYTES 100

static struct pst_client *client;
static struct pst_producer *producer;
static struct outcomes outcomes;
static struct pst_error error;

static int open_stage(void **state)
{
    return stage_open(state, (const char *const[]){"auto.create.topics.enable=false", NULL});
}

static void start(struct pst_client *opened, pst_delivery_fn on_delivery)
{
    client = opened;
    memset(&outcomes, 0, sizeof outcomes);
    MUST(pst_producer_new(client, on_delivery, &outcomes, &producer, &error));
}

static int stop_fixture(void **state)
{
    pst_producer_free(producer);
    pst_client_free(client);
    producer = NULL;
    client = NULL;
    return stage_reset(state);
}

static void create(const char *name, int32_t partitions)
{
    struct pst_new_topic topic = {.name = name, .partitions = partitions, .replication_factor = -1};

    MUST(pst_create_topics(client, &topic, 1, false, STAGE_WAIT_MS, &error));
}

static bool is_readable(int fd, int timeout_ms)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms) == 1;
}

static pthread_t loop_thread;

static void note_on_loop_thread(const struct pst_delivery *delivery, void *arg)
{
    assert_true(pthread_equal(pthread_self(), loop_thread));
    note_delivery(delivery, arg);
}

static void the_descriptor_signals_reports_and_room(void **state)
{
    enum { RECORDS = 2000 };
    struct pst_record record = {.value_bytes = VALUE_BYTES};
    unsigned sent = 0;
    int fd;

    loop_thread = pthread_self();
    start(client_open(*state, "buffer.memory=20000", NULL), note_on_loop_thread);
    record.topic = topic_make(client, 1, NULL);
    MUST(pst_producer_fd(producer, &fd, &error));
    while (outcomes.delivered < RECORDS) {
        record.value = value_of(sent, VALUE_BYTES);
        if (sent < RECORDS && pst_produce(producer, &record, tag_of(sent + 1), &error) == PST_ERR_NONE) {
            sent++;
            continue;
        }
        assert_int_equal(error.code, PST_ERR_QUEUE_FULL);
        assert_true(is_readable(fd, STAGE_WAIT_MS));
        MUST(pst_producer_poll(producer, &error));
    }
    WAIT_FOR(pst_producer_poll(producer, &error) == PST_ERR_NONE && !is_readable(fd, 0));
    put_values(producer, record.topic, 0, RECORDS, 1, VALUE_BYTES);
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    assert_int_equal(outcomes.delivered, RECORDS + 1);
    assert_int_equal(outcomes.out_of_order, 0);
    expect_partition(client, record.topic, 0, RECORDS + 1, VALUE_BYTES);
    put_values(producer, topic_name(), 0, 0, 3, VALUE_BYTES);
    MUST(pst_producer_purge(producer, PST_PURGE_ALL, &error));
    put_values(producer, record.topic, 0, RECORDS + 1, 2, VALUE_BYTES);
    stop_fixture(state);
    assert_int_equal(outcomes.delivered, RECORDS + 3);
    assert_int_equal(outcomes.failed, 3);
    assert_int_equal(outcomes.last_error, PST_ERR_PURGED);
}

static int32_t choose_from_the_end(const struct pst_record *record, int32_t partition_count, void *distance)
{
    return record->value == NULL ? PST_PARTITION_ANY : partition_count - *(int32_t *)distance;
}

static void records_wait_for_metadata_and_are_then_partitioned_in_order(void **state)
{
    struct pst_record record = {.topic = topic_name(), .partition = PST_PARTITION_ANY};
    struct pst_producer_stats stats;
    int32_t distance = 1;

    start(client_open(*state, "max.block.ms=0", "linger.ms=60000", "compression.type=lz4", NULL),
          note_delivery);
    pst_producer_set_partitioner(producer, choose_from_the_end, &distance);
    put_values(producer, record.topic, PST_PARTITION_ANY, 0, 3000, VALUE_BYTES);
    put_values(producer, record.topic, 1, 0, 10, VALUE_BYTES);
    put_values(producer, record.topic, 5, 0, 1, VALUE_BYTES);
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_producer_flush(producer, 0, &error));
    create(record.topic, 5);
    WAIT_FOR(outcomes.failed == 1);
    put_values(producer, record.topic, PST_PARTITION_ANY, 3000, 10, VALUE_BYTES);
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    assert_int_equal(outcomes.last_error, PST_ERR_UNKNOWN_PARTITION);
    assert_int_equal(outcomes.out_of_order, 0);
    expect_partition(client, record.topic, 4, 3010, VALUE_BYTES);
    expect_partition(client, record.topic, 1, 10, VALUE_BYTES);
    pst_producer_stats(producer, &stats);
    assert_in_range(stats.batches_sent, 3, 20);
    assert_int_equal(stats.bytes_buffered, 0);
    distance = 0;
    MUST(pst_produce_wait(producer, &record, NULL, NULL, &error));
    record.value = "";
    MUST_FAIL(PST_ERR_UNKNOWN_PARTITION, pst_produce(producer, &record, NULL, &error));
}

static void send_dead_letter(const struct pst_delivery *delivery, void *arg)
{
    struct pst_record record;

    if (delivery->code != PST_ERR_NONE && pst_delivery_record(delivery, &record, NULL) == PST_ERR_NONE) {
        record.topic = "dead";
        pst_produce(producer, &record, delivery->tag, NULL);
    }
    note_delivery(delivery, arg);
}

static void a_callback_sends_failed_records_to_another_topic(void **state)
{
    struct pst_header header = {"trace", 5, "abc", 3};
    struct pst_record record = {topic_name(), 0, PST_TIMESTAMP_EPOCH, "k", 1, NULL, 0, &header, 1};
    struct pst_consumer *consumer;
    struct pst_message message;

    start(client_open(*state, "compression.type=zstd", "buffer.memory=8000", "max.block.ms=0",
                      "max.in.flight.requests.per.connection=1", NULL),
          send_dead_letter);
    create("dead", 1);
    put_values(producer, topic_make(client, 1, "cleanup.policy=compact", NULL), 0, 0, 50,
               VALUE_BYTES); /* no keys */
    WAIT_FOR(outcomes.delivered == 50);
    MUST(pst_produce(producer, &record, NULL, &error));
    MUST(pst_producer_purge(producer, PST_PURGE_UNSENT, &error));
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &(struct pst_assignment){"dead", 0, 0}, 1, &error));
    expect_values(consumer, 0, 50, VALUE_BYTES, 0);
    MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    assert_int_equal(message.timestamp_ms, 0);
    assert_memory_equal(message.key, "k", 1);
    assert_null(message.value);
    assert_true(pst_message_header(&message, 0, &header));
    assert_memory_equal(header.value, "abc", 3);
    pst_consumer_free(consumer);
}

static enum proxy_verdict lose_records(struct proxy_frame *frame, void *count)
{
    *(_Atomic unsigned *)count += frame->api_key == API_PRODUCE;
    return frame->api_key == API_PRODUCE ? PROXY_LOSE : PROXY_PASS;
}

static void purging_fails_the_chosen_records_and_the_producer_goes_on(void **state)
{
    const struct stage *stage = *state;

    stage_needs_own(stage);
    for (int polled = 0; polled < 2; polled++) {
        _Atomic unsigned lost = 0;
        const char *topic;
        int fd;

        start(client_open(stage, NULL), note_delivery);
        if (polled)
            MUST(pst_producer_fd(producer, &fd, &error));
        topic = topic_make(client, 1, NULL);
        proxy_set_hook(stage->proxy, lose_records, &lost);
        put_values(producer, topic, 0, 100, 1, VALUE_BYTES);
        WAIT_FOR(lost > 0);
        put_values(producer, topic, 0, 101, 9, VALUE_BYTES); /* they wait for the first batch of the epoch */
        MUST(pst_producer_purge(producer, PST_PURGE_UNSENT, &error));
        MUST(pst_producer_poll(producer, &error));
        assert_int_equal(outcomes.failed, 9);
        MUST(pst_producer_purge(producer, PST_PURGE_ALL, &error));
        proxy_set_hook(stage->proxy, NULL, NULL);
        proxy_break_all(stage->proxy);
        put_values(producer, topic, 0, 0, 5, VALUE_BYTES);
        MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
        assert_int_equal(outcomes.failed, 10);
        assert_int_equal(outcomes.last_error, PST_ERR_PURGED);
        expect_partition(client, topic, 0, 5, VALUE_BYTES);
        stop_fixture(state);
    }
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stop_fixture)
    const struct CMUnitTest tests[] = {
        TEST(the_descriptor_signals_reports_and_room),
        TEST(records_wait_for_metadata_and_are_then_partitioned_in_order),
        TEST(a_callback_sends_failed_records_to_another_topic),
        TEST(purging_fails_the_chosen_records_and_the_producer_goes_on),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
