/* Requests to other brokers: WriteTxnMarkers and AddPartitionsToTxn. Functions of the test play the
 * brokers. */
#include "broker/core/metadata/metadata_internal.h"
#include "broker/core/peers/peers.h"
#include "broker/core/txn/add_partitions.h"
#include "broker/core/txn/marker_sender.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/add_partitions_to_txn.h"
#include "msg/write_txn_markers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#define SENT_MAX 8

/* The requests in flight, recorded in place of broker/core/peers. */
static struct {
    int32_t broker;
    struct peer_request *request;
} sent[SENT_MAX];
static _Atomic unsigned sent_count;
static struct arena *arena;

void peers_send(struct peers *peers, int32_t broker_id, struct peer_request *request)
{
    (void)peers;
    assert_true(sent_count < SENT_MAX);
    sent[sent_count].broker = broker_id;
    sent[sent_count].request = request;
    sent_count++;
}

static struct reactor reactor = {.clock = &real_clock, .thread_name = "peers", .epoll_fd = -1};

struct reactor *peers_reactor(struct peers *peers)
{
    (void)peers;
    return &reactor;
}

/* A stub, because the real quorum provider would link in broker/core/peers. */
enum pst_status quorum_open(const struct metadata_settings *settings, struct metadata **ret, char **ret_text)
{
    (void)settings;
    (void)ret;
    (void)ret_text;
    return PST_UNSUPPORTED;
}

static int setup(void **state)
{
    (void)state;
    sent_count = 0;
    arena = arena_new(1u << 20);
    return arena == NULL;
}

static int teardown(void **state)
{
    (void)state;
    arena_free(arena);
    return 0;
}

/* ---- markers ---- */

struct tracked {
    struct remote_marker remote;
    int results;
    enum kafka_error error;
};

static void note_marker(struct remote_marker *remote, enum kafka_error error)
{
    struct tracked *tracked = CONTAINER_OF(remote, struct tracked, remote);

    tracked->results++;
    tracked->error = error;
}

static void post(struct marker_sender *to, int32_t broker, struct tracked *tracked, int64_t producer,
                 const char *topic, int32_t index)
{
    *tracked = (struct tracked){.remote = {.topic = str_of(topic),
                                           .index = index,
                                           .marker = {.producer_id = producer,
                                                      .producer_epoch = 3,
                                                      .coordinator_epoch = 7,
                                                      .version = 2,
                                                      .commit = producer % 2 == 0},
                                           .done = note_marker}};
    marker_sender_add(to, broker, &tracked->remote);
}

/* Builds a response in which each partition's error code is its index. */
static struct write_txn_markers_response respond_to_markers(const struct write_txn_markers_request *body)
{
    struct write_txn_markers_response response = {.markers_count = body->markers_count};

    response.markers = arena_array(arena, (size_t)body->markers_count, sizeof *response.markers);
    for (int32_t i = 0; i < body->markers_count; i++) {
        int32_t from = body->markers_count - 1 - i; /* not in the order of the request */
        int32_t topics = body->markers[from].topics_count;

        response.markers[i].producer_id = body->markers[from].producer_id;
        response.markers[i].topics = arena_array(arena, (size_t)topics, sizeof *response.markers[i].topics);
        response.markers[i].topics_count = topics;
        for (int32_t t = 0; t < topics; t++) {
            int32_t count = body->markers[from].topics[t].partition_indexes_count;

            response.markers[i].topics[t].name = body->markers[from].topics[t].name;
            response.markers[i].topics[t].partitions =
                arena_array(arena, (size_t)count, sizeof *response.markers[i].topics[t].partitions);
            response.markers[i].topics[t].partitions_count = count;
            for (int32_t p = 0; p < count; p++) {
                int32_t index = body->markers[from].topics[t].partition_indexes[p];

                response.markers[i].topics[t].partitions[p].partition_index = index;
                response.markers[i].topics[t].partitions[p].error_code = (int16_t)index;
            }
        }
    }
    return response;
}

static void a_broker_gets_all_markers_of_a_turn_at_once(void **state)
{
    struct marker_sender to;
    const struct write_txn_markers_request *body;
    struct write_txn_markers_response response;
    struct tracked tracked[5];

    (void)state;
    marker_sender_init(&to, NULL);
    post(&to, 2, &tracked[0], 10, "t", 6);
    post(&to, 2, &tracked[1], 10, "t", 0);
    post(&to, 3, &tracked[2], 10, "u", 0);
    post(&to, 2, &tracked[3], 10, "u", 3);
    post(&to, 2, &tracked[4], 11, "t", 0);
    assert_int_equal(sent_count, 0);
    marker_sender_send(&to);
    marker_sender_send(&to); /* nothing new to send */
    assert_int_equal(sent_count, 2);
    assert_int_equal(sent[0].broker, 2);
    assert_int_equal(sent[0].request->api_key, API_WRITE_TXN_MARKERS);
    body = sent[0].request->body;
    assert_int_equal(body->markers_count, 2);
    assert_int_equal(body->markers[0].topics_count, 2);
    assert_int_equal(body->markers[0].topics[0].partition_indexes_count, 2);
    assert_int_equal(body->markers[0].coordinator_epoch, 7);
    assert_int_equal(body->markers[0].transaction_version, 2);
    assert_true(body->markers[0].transaction_result);
    assert_false(body->markers[1].transaction_result);
    response = respond_to_markers(body);
    sent[0].request->on_response(sent[0].request, 0, NULL, &response);
    assert_int_equal(tracked[0].error, 6);
    assert_int_equal(tracked[1].error, 0);
    assert_int_equal(tracked[3].error, 3);
    assert_int_equal(tracked[4].results, 1);
    assert_int_equal(tracked[2].results, 0);
    sent[1].request->on_response(sent[1].request, LINK_ERR_TRANSPORT, "gone", NULL);
    assert_int_equal(tracked[2].error, KAFKA_NETWORK_EXCEPTION);
}

/* A marker that the response omits counts as not written. */
static void a_marker_missing_from_the_response_is_not_written(void **state)
{
    struct write_txn_markers_response response = {0};
    struct marker_sender to;
    struct tracked tracked;

    (void)state;
    marker_sender_init(&to, NULL);
    post(&to, 2, &tracked, 10, "t", 0);
    marker_sender_send(&to);
    sent[0].request->on_response(sent[0].request, 0, NULL, &response);
    assert_int_equal(tracked.results, 1);
    assert_int_equal(tracked.error, KAFKA_UNKNOWN_SERVER_ERROR);
}

/* ---- AddPartitionsToTxn ---- */

/* The metadata of node 1, which leads every partition. The add-partitions manager belongs to node 2. */
struct node {
    char *root;
    struct metadata *metadata;
    struct add_partitions_manager *manager;
    struct broker_options options;
};

static void open_node(struct node *node)
{
    struct metadata_registration registration = {0};
    struct metadata_new_topic topic = {
        .name = STR_LITERAL(TXN_TOPIC), .partition_count = 4, .replication_factor = 1};
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .cluster_id = "abcdefghijklmnopqrstuv",
                                         .node_id = 1,
                                         .default_partitions = 1,
                                         .default_replication_factor = 1};
    struct add_partitions_settings manager = {
        .peers = (struct peers *)node, .options = &node->options, .node_id = 2};
    char *text;

    assert_int_equal(options_init(&node->options), PST_OK);
    node->root = temp_dir_make();
    settings.dir = node->root;
    assert_int_equal(metadata_open(&settings, &node->metadata, &text), PST_OK);
    metadata_register(node->metadata, &registration, metadata_op_new());
    metadata_create_topics(node->metadata, &topic, 1, false, arena, metadata_op_new());
    assert_int_equal(topic.error, KAFKA_NONE);
    manager.metadata = node->metadata;
    node->manager = add_partitions_new(&manager);
    assert_non_null(node->manager);
}

static void close_node(struct node *node)
{
    options_free(&node->options);
    add_partitions_free(node->manager);
    metadata_close(node->metadata);
    temp_dir_remove(node->root);
}

struct caller {
    struct add_partitions_call call;
    struct txn_named_partition partitions[3];
    int results;
    enum kafka_error error;
};

static void note_result(struct add_partitions_call *call, enum kafka_error error)
{
    struct caller *caller = CONTAINER_OF(call, struct caller, call);

    assert_true(call->is_remote);
    caller->results++;
    caller->error = error;
}

/* Makes a call for t-1, u-0 and t-0. */
static void start_call(const struct node *node, struct caller *caller, const char *txn_id, int64_t producer)
{
    *caller =
        (struct caller){.partitions = {{.topic = STR_LITERAL("t"), .index = 1},
                                       {.topic = STR_LITERAL("u")},
                                       {.topic = STR_LITERAL("t")}},
                        .call = {.on_response = note_result,
                                 .wanted = {.txn_id = str_of(txn_id), .producer_id = producer, .count = 3}}};
    caller->call.wanted.partitions = caller->partitions;
    add_partitions_submit(node->manager, &caller->call);
}

/* The coordinator responds with `error` for t-1 and success for the others. */
static void respond_with(struct peer_request *request, enum kafka_error error)
{
    const struct add_partitions_to_txn_request *body = request->body;
    struct add_partitions_to_txn_response response = {.results_by_transaction_count =
                                                          body->transactions_count};

    response.results_by_transaction =
        arena_array(arena, (size_t)body->transactions_count, sizeof *response.results_by_transaction);
    for (int32_t i = 0; i < body->transactions_count; i++) {
        const struct add_partitions_to_txn_request_transaction *txn = &body->transactions[i];
        struct add_partitions_to_txn_response_topic_result *topics =
            arena_array(arena, (size_t)txn->topics_count, sizeof *topics);

        response.results_by_transaction[i] =
            (struct add_partitions_to_txn_response_result){txn->transactional_id, topics, txn->topics_count};
        for (int32_t t = 0; t < txn->topics_count; t++) {
            int32_t count = txn->topics[t].partitions_count;

            topics[t].name = txn->topics[t].name;
            topics[t].results_by_partition =
                arena_array(arena, (size_t)count, sizeof *topics[t].results_by_partition);
            topics[t].results_by_partition_count = count;
            for (int32_t k = 0; k < count; k++) {
                int32_t index = txn->topics[t].partitions[k];

                topics[t].results_by_partition[k].partition_index = index;
                topics[t].results_by_partition[k].partition_error_code = index == 1 ? error : KAFKA_NONE;
            }
        }
    }
    request->on_response(request, 0, NULL, &response);
}

static void respond_to_calls(struct peer_request *request)
{
    respond_with(request, KAFKA_TRANSACTION_ABORTABLE);
}

static void a_coordinator_has_one_request_in_flight(void **state)
{
    const struct add_partitions_to_txn_request *body;
    struct caller first, second, third, again;
    struct node node;

    (void)state;
    open_node(&node);
    start_call(&node, &first, "a", 10);
    start_call(&node, &second, "b", 11);
    start_call(&node, &third, "c", 12);
    start_call(&node, &again, "b", 11); /* an id appears only once per request */
    assert_int_equal(sent_count, 1);
    assert_int_equal(sent[0].broker, 1);
    body = sent[0].request->body;
    assert_int_equal(body->transactions_count, 1);
    assert_int_equal(body->transactions[0].topics_count, 2); /* and so does a topic */
    respond_to_calls(sent[0].request);
    assert_int_equal(first.results, 1);
    assert_int_equal(first.error, KAFKA_NONE);
    assert_int_equal(first.partitions[0].error, KAFKA_TRANSACTION_ABORTABLE);
    assert_int_equal(first.partitions[1].error, KAFKA_NONE);
    assert_int_equal(first.partitions[2].error, KAFKA_NONE);
    assert_int_equal(sent_count, 2);
    assert_int_equal(body->transactions_count, 2);
    respond_to_calls(sent[1].request);
    assert_int_equal(second.results + third.results, 2);
    assert_int_equal(sent_count, 3);
    sent[2].request->on_response(sent[2].request, LINK_ERR_TRANSPORT, "gone", NULL);
    assert_int_equal(again.error, KAFKA_NETWORK_EXCEPTION);
    assert_int_equal(sent_count, 3);
    close_node(&node);
}

static void calls_fail_when_the_broker_stops(void **state)
{
    struct caller first, second;
    struct node node;

    (void)state;
    open_node(&node);
    start_call(&node, &first, "a", 10);
    start_call(&node, &second, "b", 11);
    sent[0].request->on_response(sent[0].request, LINK_ERR_CLOSED, "stopping", NULL);
    assert_int_equal(first.error, KAFKA_NETWORK_EXCEPTION);
    assert_int_equal(second.error, KAFKA_NETWORK_EXCEPTION);
    assert_int_equal(sent_count, 1);
    close_node(&node);
}

static void a_call_is_retried_while_the_last_transaction_is_ending(void **state)
{
    struct caller caller, late;
    struct node node;

    (void)state;
    open_node(&node);
    node.options.add_partitions_to_txn_retry_backoff_max_ms = 60000;
    assert_int_equal(reactor_start(&reactor), PST_OK);
    start_call(&node, &caller, "a", 10);
    respond_with(sent[0].request, KAFKA_CONCURRENT_TRANSACTIONS);
    while (sent_count < 2)
        usleep(1000);
    assert_int_equal(caller.results, 0);
    respond_with(sent[1].request, KAFKA_NONE);
    assert_int_equal(caller.results, 1);
    assert_int_equal(caller.error, KAFKA_NONE);
    assert_int_equal(caller.partitions[0].error, KAFKA_NONE);

    node.options.add_partitions_to_txn_retry_backoff_max_ms = 0;
    start_call(&node, &caller, "a", 10);
    respond_with(sent[2].request, KAFKA_CONCURRENT_TRANSACTIONS);
    assert_int_equal(caller.results, 1);
    assert_int_equal(caller.partitions[0].error, KAFKA_CONCURRENT_TRANSACTIONS);

    node.options.add_partitions_to_txn_retry_backoff_max_ms = 60000;
    node.options.add_partitions_to_txn_retry_backoff_ms = 30000;
    start_call(&node, &caller, "a", 10);
    respond_with(sent[3].request, KAFKA_CONCURRENT_TRANSACTIONS);
    add_partitions_stop(node.manager);
    assert_int_equal(caller.results, 1);
    assert_int_equal(caller.error, KAFKA_CONCURRENT_TRANSACTIONS);
    start_call(&node, &late, "b", 11); /* still in flight at the stop */
    respond_with(sent[4].request, KAFKA_CONCURRENT_TRANSACTIONS);
    reactor_stop(&reactor);
    assert_int_equal(late.results, 1);
    reactor_close(&reactor);
    close_node(&node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_broker_gets_all_markers_of_a_turn_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(a_marker_missing_from_the_response_is_not_written, setup, teardown),
        cmocka_unit_test_setup_teardown(a_coordinator_has_one_request_in_flight, setup, teardown),
        cmocka_unit_test_setup_teardown(calls_fail_when_the_broker_stops, setup, teardown),
        cmocka_unit_test_setup_teardown(a_call_is_retried_while_the_last_transaction_is_ending, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
