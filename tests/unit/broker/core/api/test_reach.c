/* Brokers that advertise no endpoint on the client's listener. */
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/listeners.h"
#include "broker/core/request/forward.h"
#include "broker/core/request/handlers.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/describe_cluster.h"
#include "msg/describe_topic_partitions.h"
#include "msg/metadata.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

/* ---- stubs that capture the response ---- */

static union {
    struct metadata_response metadata;
    struct describe_cluster_response cluster;
    struct describe_topic_partitions_response page;
} captured; /* its lists are in the call's arena */
static size_t captured_bytes;

void call_respond(struct call *call, const void *response)
{
    (void)call;
    assert_true(captured_bytes > 0);
    memcpy(&captured, response, captured_bytes);
    captured_bytes = 0;
}

void call_fail(struct call *call, const char *why)
{
    (void)call;
    fail_msg("%s", why);
}

void call_on_control(struct call *call, api_handler handler)
{
    handler(call);
}

/* A standalone broker forwards nothing. */
void forward_request(struct forwarding *forwarding)
{
    (void)forwarding;
    fail();
}

/* ---- the fixture ---- */

#define OUTSIDE 0 /* indexes of the listeners */
#define INSIDE  1

static const struct listener_addresses listeners = {
    .at = {{.name = "OUTSIDE", .host = "a.example", .port = 9092}, {.name = "INSIDE"}}, .count = 2};

static const struct api_row plain_row;

struct fixture {
    char *root;
    struct api_env env;
    struct call call;
};

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    struct metadata_endpoint endpoint = {
        .name = STR_LITERAL("OUTSIDE"), .host = STR_LITERAL("a.example"), .port = 9092};
    struct metadata_registration registration = {.endpoints = &endpoint, .endpoint_count = 1};
    struct metadata_new_topic topic = {
        .name = STR_LITERAL("t"), .partition_count = 1, .replication_factor = 1};
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .cluster_id = "abcdefghijklmnopqrstuv",
                                         .node_id = 1,
                                         .default_partitions = 1,
                                         .default_replication_factor = 1};
    char *text;

    assert_non_null(f);
    f->root = temp_dir_make();
    settings.dir = f->root;
    f->env = (struct api_env){.clock = &real_clock, .advertised = &listeners, .node_id = 1};
    f->call = (struct call){
        .env = &f->env, .row = &plain_row, .arena = arena_new(1u << 20), .principal = &principal_anonymous};
    assert_int_equal(metadata_open(&settings, &f->env.metadata, &text), PST_OK);
    metadata_register(f->env.metadata, &registration, metadata_op_new());
    metadata_create_topics(f->env.metadata, &topic, 1, false, f->call.arena, metadata_op_new());
    assert_int_equal(topic.error, KAFKA_NONE);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    arena_free(f->call.arena); /* releases the images */
    metadata_close(f->env.metadata);
    temp_dir_remove(f->root);
    free(f);
    return 0;
}

static void run_handler(struct fixture *f, uint16_t listener, int16_t version, api_handler handler,
                        void *request, size_t response_bytes)
{
    f->call.listener = listener;
    f->call.version = version;
    f->call.request = request;
    captured_bytes = response_bytes;
    handler(&f->call);
    assert_int_equal(captured_bytes, 0);
}

/* ---- the tests ---- */

static const struct metadata_response_partition *request_metadata(struct fixture *f, uint16_t listener,
                                                                  int16_t version)
{
    struct metadata_request_topic topic = {.name = STR_LITERAL("t")};
    struct metadata_request request = {.topics = &topic, .topics_count = 1};

    f->env.node_id = 2; /* the request goes to another broker, which has no logs to check */
    run_handler(f, listener, version, api_handle_metadata, &request, sizeof captured.metadata);
    assert_int_equal(captured.metadata.topics_count, 1);
    assert_int_equal(captured.metadata.topics[0].partitions_count, 1);
    return &captured.metadata.topics[0].partitions[0];
}

static void metadata_omits_unreachable_brokers_and_leaders(void **state)
{
    static const struct {
        int16_t version;
        enum kafka_error error;
    } rows[] = {{1, KAFKA_LEADER_NOT_AVAILABLE},
                {5, KAFKA_LEADER_NOT_AVAILABLE},
                {6, KAFKA_LISTENER_NOT_FOUND},
                {13, KAFKA_LISTENER_NOT_FOUND}};
    const struct metadata_response_partition *partition;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        partition = request_metadata(*state, OUTSIDE, rows[i].version);
        assert_int_equal(captured.metadata.brokers_count, 1);
        assert_int_equal(partition->leader_id, 1);
        assert_int_equal(partition->error_code, KAFKA_NONE);
        assert_int_equal(partition->offline_replicas_count, 0);
        partition = request_metadata(*state, INSIDE, rows[i].version);
        assert_int_equal(captured.metadata.brokers_count, 0);
        assert_int_equal(partition->leader_id, -1);
        assert_int_equal(partition->error_code, rows[i].error);
        assert_int_equal(partition->offline_replicas_count, 1);
        assert_int_equal(partition->offline_replicas[0], 1);
    }
}

static void describe_topic_partitions_omits_unreachable_leaders(void **state)
{
    struct describe_cluster_request cluster = {.endpoint_type = 1};
    struct describe_topic_partitions_request_topic_request topic = {STR_LITERAL("t")};
    struct describe_topic_partitions_request page = {
        .topics = &topic, .topics_count = 1, .response_partition_limit = 10};

    for (uint16_t listener = OUTSIDE; listener <= INSIDE; listener++) {
        int id = listener == OUTSIDE ? 1 : -1;

        run_handler(*state, listener, 2, api_handle_describe_cluster, &cluster, sizeof captured.cluster);
        assert_int_equal(captured.cluster.brokers_count, listener == OUTSIDE);
        assert_int_equal(captured.cluster.controller_id, id);
        run_handler(*state, listener, 0, api_handle_describe_topic_partitions, &page, sizeof captured.page);
        assert_int_equal(captured.page.topics[0].partitions[0].leader_id, id);
        assert_int_equal(captured.page.topics[0].partitions[0].offline_replicas_count, listener == INSIDE);
    }
}

int main(void)
{
#define ROW(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        ROW(metadata_omits_unreachable_brokers_and_leaders),
        ROW(describe_topic_partitions_omits_unreachable_leaders),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
