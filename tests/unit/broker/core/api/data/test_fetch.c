/* Fetch responses, version by version, and fetches that wait for records. */
#include "broker/core/api/data/fetch_session.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/listeners.h"
#include "broker/core/partition/partition_table.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/api_stage.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/fetch.h"

#include <poll.h>
#include <stdlib.h>

#define TIMEOUT_MS 60000
#define HOUR_MS    3600000
#define NODE_ID    9

enum { WHOLE, OFFLINE }; /* the partitions */

static const struct listener_addresses listeners = {
    .at = {{.name = "OUTSIDE", .host = "a.example", .port = 9092}}, .count = 1};
static struct uuid topic_id; /* as assigned by the metadata */
static const struct batch_spec three = {.count = 3, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS};

static struct log_fixture fixture;
static struct api_stage stage;
static struct partition *whole;
static char *root;           /* of the metadata */
static uint32_t batch_bytes; /* of `three` */

/* The metadata supplies the leader for leader hints. */
static struct metadata *open_metadata(const char *dir)
{
    struct metadata_endpoint endpoint = {
        .name = STR_LITERAL("OUTSIDE"), .host = STR_LITERAL("a.example"), .port = 9092};
    struct metadata_registration registration = {.endpoints = &endpoint, .endpoint_count = 1};
    struct metadata_new_topic topic = {
        .name = STR_LITERAL("t"), .partition_count = 2, .replication_factor = 1};
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .dir = dir,
                                         .cluster_id = "abcdefghijklmnopqrstuv",
                                         .node_id = NODE_ID,
                                         .default_partitions = 1,
                                         .default_replication_factor = 1};
    struct arena *arena = arena_new(1u << 20);
    struct metadata *metadata;
    char *text;

    assert_int_equal(metadata_open(&settings, &metadata, &text), PST_OK);
    metadata_register(metadata, &registration, metadata_op_new());
    metadata_create_topics(metadata, &topic, 1, false, arena, metadata_op_new());
    assert_int_equal(topic.error, KAFKA_NONE);
    topic_id = topic.id;
    arena_free(arena);
    return metadata;
}

static int set_up(void **state)
{
    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    root = temp_dir_make();
    stage = (struct api_stage){.env = {.workers = fixture.workers,
                                       .node_id = NODE_ID,
                                       .advertised = &listeners,
                                       .metadata = open_metadata(root)}};
    assert_int_equal(partition_table_new(&stage.env.partition_table), PST_OK);
    assert_int_equal(fetch_sessions_new(&real_clock, 10, &stage.env.fetch_sessions), PST_OK);
    for (int i = WHOLE; i <= OFFLINE; i++)
        assert_int_equal(
            partition_table_add(stage.env.partition_table, partition_new(NULL, STR_LITERAL("t"), &topic_id, i,
                                                                         i == WHOLE ? fixture.log : NULL)),
            PST_OK);
    assert_int_equal(partition_table_find(stage.env.partition_table, STR_LITERAL("t"), WHOLE, &whole),
                     PST_OK);
    api_stage_open(&stage);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    api_stage_close(&stage);
    partition_unref(whole);
    fetch_sessions_free(stage.env.fetch_sessions);
    partition_table_free(stage.env.partition_table);
    metadata_close(stage.env.metadata);
    temp_dir_remove(root);
    log_fixture_free(&fixture);
    return 0;
}

static void append(int32_t leader_epoch)
{
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = PARTITION_ANY_EPOCH};
    const struct metadata_partition assigned = {
        .leader_epoch = leader_epoch, .replica_count = 1, .isr_count = 1};
    uint8_t *bytes = batch_make(&three, &append.size_bytes);

    batch_bytes = append.size_bytes;
    append.bytes = bytes;
    partition_assign(whole, &assigned, 1);
    partition_append_blocking(whole, &append);
    assert_int_equal(append.outcome, APPEND_OK);
    free(bytes);
}

/* A request for one partition, which a test may modify. */
struct request {
    struct fetch_request fetch;
    struct fetch_request_topic topic;
    struct fetch_request_partition partition;
};

static void prepare(struct request *request, int16_t version, int32_t index)
{
    message_init(&fetch_request_schema, &request->fetch);
    message_init(&fetch_request_topic_schema, &request->topic);
    message_init(&fetch_request_partition_schema, &request->partition);
    request->fetch.topics = &request->topic;
    request->fetch.topics_count = 1;
    request->fetch.min_bytes = 1;
    if (version < 13)
        request->topic.topic = STR_LITERAL("t");
    else
        request->topic.topic_id = topic_id;
    request->topic.partitions = &request->partition;
    request->topic.partitions_count = 1;
    request->partition.partition = index;
    request->partition.partition_max_bytes = 1 << 20;
}

static const struct fetch_response_partition_data *only_partition(const struct fetch_response *response)
{
    assert_int_equal(response->error_code, KAFKA_NONE);
    assert_int_equal(response->responses_count, 1);
    assert_int_equal(response->responses->partitions_count, 1);
    return response->responses->partitions;
}

static const struct fetch_response_partition_data *fetch(const struct request *request, int16_t version)
{
    return only_partition(api_round_trip(&stage, API_FETCH, version, &request->fetch));
}

static void an_offline_partition_gets_a_retriable_error(void **state)
{
    struct request request;

    (void)state;
    prepare(&request, 5, OFFLINE);
    assert_int_equal(fetch(&request, 5)->error_code, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(fetch(&request, 6)->error_code, KAFKA_KAFKA_STORAGE_ERROR);
}

static void a_wrong_leader_epoch_gets_the_current_leader(void **state)
{
    const struct metadata_leader_epoch raised = {topic_id, WHOLE, 5};
    const struct fetch_response_partition_data *data;
    struct request request;

    (void)state;
    append(5);
    metadata_raise_leader_epochs(stage.env.metadata, &raised, 1, metadata_op_new());
    prepare(&request, 16, WHOLE);
    request.partition.current_leader_epoch = 5;
    assert_int_equal(fetch(&request, 16)->error_code, KAFKA_NONE);
    request.partition.current_leader_epoch = 6;
    assert_int_equal(fetch(&request, 16)->error_code, KAFKA_UNKNOWN_LEADER_EPOCH);
    request.partition.current_leader_epoch = 4;
    data = fetch(&request, 16);
    assert_int_equal(data->error_code, KAFKA_FENCED_LEADER_EPOCH);
    assert_int_equal(data->current_leader.leader_id, NODE_ID);
    assert_int_equal(data->current_leader.leader_epoch, 5);
    data = fetch(&request, 15);
    assert_int_equal(data->error_code, KAFKA_FENCED_LEADER_EPOCH);
    assert_int_equal(data->current_leader.leader_id, -1);
}

static void a_diverged_client_gets_the_diverging_epoch(void **state)
{
    const struct fetch_response_partition_data *data;
    struct request request;

    (void)state;
    append(5);
    append(7);
    prepare(&request, 12, WHOLE);
    request.partition.fetch_offset = 3;
    request.partition.last_fetched_epoch = 5;
    data = fetch(&request, 12);
    assert_int_equal(data->diverging_epoch.epoch, -1);
    assert_int_equal(data->records.length, batch_bytes);
    request.partition.fetch_offset = 4;
    data = fetch(&request, 12);
    assert_int_equal(data->error_code, KAFKA_NONE);
    assert_int_equal(data->diverging_epoch.epoch, 5);
    assert_int_equal(data->diverging_epoch.end_offset, 3);
    assert_int_equal(data->records.length, 0);
    assert_int_equal(data->high_watermark, 6);
}

/* Waits until this many requests are parked at the partition. */
static void wait_for_waiters(unsigned count)
{
    for (int ms = 0; atomic_load(&whole->waiter_count) != count; ms++) {
        assert_true(ms < TIMEOUT_MS);
        poll(NULL, 0, 1);
    }
}

static void an_append_completes_a_waiting_fetch(void **state)
{
    const struct fetch_response_partition_data *data;
    struct request request;

    (void)state;
    prepare(&request, 12, WHOLE);
    request.fetch.max_wait_ms = HOUR_MS;
    for (int committed = 0; committed < 2; committed++) {
        int fd;

        request.fetch.isolation_level = (int8_t)committed;
        request.partition.fetch_offset = committed * 3;
        fd = api_send(&stage, API_FETCH, 12, &request.fetch);
        wait_for_waiters(1);
        append(0);
        data = only_partition(api_receive(&stage, fd, API_FETCH, 12));
        assert_int_equal(data->records.length, batch_bytes);
        assert_int_equal(data->aborted_transactions_count, committed ? 0 : -1);
    }
}

static void a_disconnect_cancels_a_waiting_fetch(void **state)
{
    struct request request;

    (void)state;
    prepare(&request, 12, WHOLE);
    request.fetch.max_wait_ms = HOUR_MS;
    for (int i = 0; i < 20; i++) {
        int fd = api_send(&stage, API_FETCH, 12, &request.fetch);

        wait_for_waiters(1);
        close(fd);
        append(0); /* at about the same time */
        wait_for_waiters(0);
        request.partition.fetch_offset += 3;
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_offline_partition_gets_a_retriable_error), TEST(a_wrong_leader_epoch_gets_the_current_leader),
        TEST(a_diverged_client_gets_the_diverging_epoch),  TEST(an_append_completes_a_waiting_fetch),
        TEST(a_disconnect_cancels_a_waiting_fetch),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
