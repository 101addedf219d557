/* libpenstock against an independent implementation: librdkafka's mock cluster.  Its three brokers move
 * partitions, return errors and go down on command. */
#if defined(__SANITIZE_THREAD__)
#define NO_MOCK                                                                                              \
    "librdkafka starts threads with thrd_create, which ThreadSanitizer does not know: it would crash"
#elif defined(__has_include)
#if !__has_include(<librdkafka/rdkafka_mock.h>)
#define NO_MOCK "no librdkafka/rdkafka_mock.h (Debian: librdkafka-dev)"
#endif
#endif

#ifdef NO_MOCK
#include <stdio.h>

int main(void)
{
    puts(NO_MOCK);
    return 77;
}
#else

#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/stage.h"

#include <librdkafka/rdkafka.h>
#include <librdkafka/rdkafka_mock.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BROKERS     3
#define VALUE_BYTES 100

struct mock {
    struct stage stage; /* must be first: the helpers of stage.h take it */
    rd_kafka_t *handle;
    rd_kafka_mock_cluster_t *cluster;
};

static int open_mock(void **state)
{
    rd_kafka_conf_t *config = rd_kafka_conf_new();
    struct mock *mock = calloc(1, sizeof *mock);
    char text[256];

    assert_non_null(mock);
    rd_kafka_conf_set(config, "log_level", "2", text, sizeof text);
    mock->handle = rd_kafka_new(RD_KAFKA_PRODUCER, config, text, sizeof text);
    assert_non_null(mock->handle);
    mock->cluster = rd_kafka_mock_cluster_new(mock->handle, BROKERS);
    assert_non_null(mock->cluster);
    /* from version 4 on, the mock encodes leader epochs with 8 bytes */
    assert_int_equal(rd_kafka_mock_set_apiversion(mock->cluster, API_LIST_OFFSETS, 0, 3), 0);
    snprintf(mock->stage.bootstrap, sizeof mock->stage.bootstrap, "%s",
             rd_kafka_mock_cluster_bootstraps(mock->cluster));
    *state = mock;
    return 0;
}

static int close_mock(void **state)
{
    struct mock *mock = *state;

    rd_kafka_mock_cluster_destroy(mock->cluster);
    rd_kafka_destroy(mock->handle);
    free(mock);
    return 0;
}

/* The mock ignores sequence numbers, so only one request may be in flight to keep the order. */
static struct pst_client *quick_client(struct mock *mock)
{
    return client_open(&mock->stage, "max.in.flight.requests.per.connection=1", "retry.backoff.ms=5",
                       "retry.backoff.max.ms=50", "reconnect.backoff.ms=5", "reconnect.backoff.max.ms=50",
                       "batch.size=1000", NULL);
}

static const char *mock_topic(struct mock *mock, int partitions)
{
    const char *name = topic_name();

    assert_int_equal(rd_kafka_mock_topic_create(mock->cluster, name, partitions, BROKERS), 0);
    return name;
}

static void records_pass_through_every_partition(void **state)
{
    struct pst_client *client = quick_client(*state);
    const char *topic = mock_topic(*state, 6);

    for (int32_t p = 0; p < 6; p++)
        put_all(client, topic, p, 0, 200, VALUE_BYTES);
    for (int32_t p = 0; p < 6; p++)
        expect_partition(client, topic, p, 200, VALUE_BYTES);
    pst_client_free(client);
}

/* The topics are auto-created, because each call that controls the mock can take a second. */
static void one_request_holds_batches_for_many_topics(void **state)
{
    enum { TOPICS = 1600 };
    rd_kafka_mock_cluster_t *single = rd_kafka_mock_cluster_new(((struct mock *)*state)->handle, 1);
    struct outcomes outcomes = {0};
    struct pst_producer *producer;
    struct pst_client *client;
    struct stage stage = {0};
    struct pst_error error;
    const char *topic = NULL;

    snprintf(stage.bootstrap, sizeof stage.bootstrap, "%s", rd_kafka_mock_cluster_bootstraps(single));
    client = client_open(&stage, "linger.ms=600000", "delivery.timeout.ms=900000", NULL);
    MUST(pst_producer_new(client, note_delivery, &outcomes, &producer, &error));
    for (int i = 0; i < TOPICS; i++) {
        topic = topic_name();
        put_values(producer, topic, 0, 0, 1, VALUE_BYTES);
    }
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    pst_producer_free(producer);
    assert_int_equal(outcomes.delivered, TOPICS);
    expect_partition(client, topic, 0, 1, VALUE_BYTES);
    pst_client_free(client);
    rd_kafka_mock_cluster_destroy(single);
}

static void a_partition_whose_leader_moves_loses_and_repeats_nothing(void **state)
{
    struct mock *mock = *state;
    struct pst_client *client = quick_client(mock);
    const char *topic = mock_topic(mock, 1);
    struct pst_assignment assignment = {topic, 0, 0};
    struct outcomes outcomes = {0};
    struct pst_consumer *consumer;
    struct pst_producer *producer;
    struct pst_error error;

    MUST(pst_producer_new(client, note_delivery, &outcomes, &producer, &error));
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &assignment, 1, &error));
    for (unsigned round = 0; round < 9; round++) {
        assert_int_equal(
            rd_kafka_mock_partition_set_leader(mock->cluster, topic, 0, (int32_t)(round % BROKERS) + 1), 0);
        put_values(producer, topic, 0, round * 50, 50, VALUE_BYTES);
        expect_values(consumer, round * 50, 50, VALUE_BYTES, round * 50);
    }
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    assert_int_equal(outcomes.delivered, 450);
    assert_int_equal(outcomes.out_of_order, 0);
    pst_consumer_free(consumer);
    pst_producer_free(producer);
    pst_client_free(client);
}

static void retriable_errors_are_retried_in_order(void **state)
{
    struct mock *mock = *state;
    struct pst_client *client = quick_client(mock);
    const char *topic = mock_topic(mock, 1);
    struct outcomes outcomes = {0};
    struct pst_producer *producer;
    struct pst_error error;

    put_all(client, topic, 0, 0, 1, VALUE_BYTES);
    MUST(pst_producer_new(client, note_delivery, &outcomes, &producer, &error));
    rd_kafka_mock_push_request_errors(
        mock->cluster, API_PRODUCE, 5, RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION,
        RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS,
        RD_KAFKA_RESP_ERR__TRANSPORT, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND);
    put_values(producer, topic, 0, 1, 100, VALUE_BYTES);
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    assert_int_equal(outcomes.delivered, 100);
    assert_int_equal(outcomes.out_of_order, 0);
    pst_producer_free(producer);
    expect_partition(client, topic, 0, 101, VALUE_BYTES);
    pst_client_free(client);
}

static void a_fatal_error_is_reported_with_kafkas_code(void **state)
{
    struct mock *mock = *state;
    struct pst_client *client = quick_client(mock);
    struct pst_record record = PST_RECORD_INIT;
    struct pst_producer *producer;
    struct pst_error error;

    record.topic = mock_topic(mock, 1);
    MUST(pst_producer_new(client, NULL, NULL, &producer, &error));
    MUST(pst_produce_wait(producer, &record, NULL, NULL, &error));
    rd_kafka_mock_push_request_errors(mock->cluster, API_PRODUCE, 1,
                                      RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED);
    MUST_FAIL(KAFKA_TOPIC_AUTHORIZATION_FAILED, pst_produce_wait(producer, &record, NULL, NULL, &error));
    MUST(pst_produce_wait(producer, &record, NULL, NULL, &error));
    pst_producer_free(producer);
    pst_client_free(client);
}

static void a_broker_that_goes_down_is_waited_for(void **state)
{
    struct mock *mock = *state;
    struct pst_client *client = quick_client(mock);
    const char *topic = mock_topic(mock, 1);
    struct outcomes outcomes = {0};
    struct pst_producer *producer;
    struct pst_error error;

    rd_kafka_mock_partition_set_leader(mock->cluster, topic, 0, 2);
    put_all(client, topic, 0, 0, 10, VALUE_BYTES);
    rd_kafka_mock_broker_set_down(mock->cluster, 2);
    MUST(pst_producer_new(client, note_delivery, &outcomes, &producer, &error));
    put_values(producer, topic, 0, 10, 10, VALUE_BYTES);
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_producer_flush(producer, 100, &error));
    assert_int_equal(outcomes.delivered, 0);
    rd_kafka_mock_broker_set_up(mock->cluster, 2);
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    assert_int_equal(outcomes.delivered, 10);
    pst_producer_free(producer);
    expect_partition(client, topic, 0, 20, VALUE_BYTES);
    pst_client_free(client);
}

static void a_group_goes_on_when_its_coordinator_moves(void **state)
{
    struct mock *mock = *state;
    struct pst_client *client = quick_client(mock), *member;
    const char *topic = mock_topic(mock, 4);
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;
    char group[64];

    snprintf(group, sizeof group, "group.id=%s", topic);
    member = client_open(&mock->stage, group, "auto.offset.reset=earliest", "heartbeat.interval.ms=100",
                         "retry.backoff.ms=5", NULL);
    MUST(pst_consumer_new(member, &consumer, &error));
    MUST(pst_consumer_subscribe(consumer, &topic, 1, NULL, NULL, &error));
    for (unsigned round = 0; round < 3; round++) {
        assert_int_equal(rd_kafka_mock_coordinator_set(mock->cluster, "group", topic, (int32_t)round + 1), 0);
        for (int32_t p = 0; p < 4; p++)
            put_all(client, topic, p, round * 20, 20, VALUE_BYTES);
        for (int i = 0; i < 80; i++)
            MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
        MUST(pst_consumer_commit(consumer, NULL, 0, STAGE_WAIT_MS, &error));
    }
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 20, &message, &error));
    pst_consumer_free(consumer);
    pst_client_free(member);
    pst_client_free(client);
}

static void a_partition_is_read_where_the_leader_says(void **state)
{
    struct mock *mock = *state;
    struct pst_client *client = client_open(&mock->stage, "client.rack=here", "retry.backoff.ms=5", NULL);
    const char *topic = mock_topic(mock, 1);
    struct pst_assignment assignment = {topic, 0, 0};
    struct pst_consumer *consumer;
    struct pst_error error;

    assert_int_equal(rd_kafka_mock_partition_set_leader(mock->cluster, topic, 0, 1), 0);
    assert_int_equal(rd_kafka_mock_partition_set_follower(mock->cluster, topic, 0, 2), 0);
    put_all(client, topic, 0, 0, 50, VALUE_BYTES);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &assignment, 1, &error));
    expect_values(consumer, 0, 50, VALUE_BYTES, 0);
    /* without the follower, the consumer reads from the leader */
    assert_int_equal(rd_kafka_mock_partition_set_follower(mock->cluster, topic, 0, -1), 0);
    rd_kafka_mock_broker_set_down(mock->cluster, 2);
    put_all(client, topic, 0, 50, 50, VALUE_BYTES);
    expect_values(consumer, 50, 50, VALUE_BYTES, 50);
    rd_kafka_mock_broker_set_up(mock->cluster, 2);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void responses_of_old_brokers_are_understood(void **state)
{
    /* the version ranges of Apache Kafka 1.0, as far as the mock supports them */
    static const struct {
        int16_t key, low, high;
    } old[] = {{API_PRODUCE, 0, 3}, {API_FETCH, 0, 4}, {API_LIST_OFFSETS, 0, 1}, {API_METADATA, 0, 2}};
    struct mock *mock;
    struct pst_client *client;
    const char *topic;
    void *other;

    (void)state;
    open_mock(&other);
    mock = other;
    for (size_t i = 0; i < sizeof old / sizeof old[0]; i++)
        assert_int_equal(rd_kafka_mock_set_apiversion(mock->cluster, old[i].key, old[i].low, old[i].high), 0);
    client = quick_client(mock);
    topic = mock_topic(mock, 2);
    put_all(client, topic, 1, 0, 100, VALUE_BYTES);
    expect_partition(client, topic, 1, 100, VALUE_BYTES);
    pst_client_free(client);
    close_mock(&other);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_pass_through_every_partition),
        cmocka_unit_test(a_partition_whose_leader_moves_loses_and_repeats_nothing),
        cmocka_unit_test(retriable_errors_are_retried_in_order),
        cmocka_unit_test(a_fatal_error_is_reported_with_kafkas_code),
        cmocka_unit_test(a_broker_that_goes_down_is_waited_for),
        cmocka_unit_test(a_group_goes_on_when_its_coordinator_moves),
        cmocka_unit_test(a_partition_is_read_where_the_leader_says),
        cmocka_unit_test(responses_of_old_brokers_are_understood),
        cmocka_unit_test(one_request_holds_batches_for_many_topics),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_mock, close_mock);
}
#endif
