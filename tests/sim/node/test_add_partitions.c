/* A leader asks the coordinators on other brokers to add its partitions to transactions. */
#include "broker/core/txn/add_partitions.h"
#include "broker/core/txn/table.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/network.h"

#include "msg/add_partitions_to_txn.h"

#define PENDING INT16_MAX

struct addition {
    struct add_partitions_call call;
    struct txn_named_partition partitions[3];
    enum kafka_error error;
};

static struct add_partitions_manager *manager;

/* Broker 2 coordinates the ids b and d, and broker 3 the id a. */
static int set_up(void **state)
{
    (void)state;
    node_open();
    node_add_topic(TXN_TOPIC, "2 3");
    manager = add_partitions_new(&(struct add_partitions_settings){.metadata = node.env.metadata,
                                                                   .peers = node.env.peers,
                                                                   .options = &node.options,
                                                                   .node_id = NODE_ID});
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    add_partitions_stop(manager);
    node_stop();
    add_partitions_free(manager);
    node_close();
    return 0;
}

static void keep_error(struct add_partitions_call *call, enum kafka_error error)
{
    struct addition *addition = CONTAINER_OF(call, struct addition, call);

    assert_true(call->is_remote && addition->error == PENDING);
    addition->error = error;
}

static const struct addition *add(const char *txn_id, bool verify_only)
{
    struct addition *addition = arena_alloc(node.arena, sizeof *addition);

    *addition =
        (struct addition){.call = {.wanted = {.txn_id = str_of(txn_id),
                                              .producer_id = 7,
                                              .producer_epoch = 8,
                                              .verify_only = verify_only,
                                              .partitions = addition->partitions,
                                              .count = 3},
                                   .on_response = keep_error},
                          .partitions = {{STR_LITERAL("t"), 1}, {STR_LITERAL("u"), 1}, {STR_LITERAL("t"), 2}},
                          .error = PENDING};
    faults_allow(true);
    add_partitions_submit(manager, &addition->call);
    node_settle();
    return addition;
}

/* Responds only for the partition t-1 of the id b. */
static void respond(int16_t of_request, int16_t of_partition)
{
    struct add_partitions_to_txn_response_partition_result partition = {.partition_index = 1,
                                                                        .partition_error_code = of_partition};
    struct add_partitions_to_txn_response_topic_result topic = {
        .name = STR_LITERAL("t"), .results_by_partition = &partition, .results_by_partition_count = 1};
    struct add_partitions_to_txn_response_result result = {
        .transactional_id = STR_LITERAL("b"), .topic_results = &topic, .topic_results_count = 1};

    network_respond(2, API_ADD_PARTITIONS_TO_TXN,
                    &(struct add_partitions_to_txn_response){.error_code = of_request,
                                                             .results_by_transaction = &result,
                                                             .results_by_transaction_count = 1});
}

static void verify_three_partitions(void)
{
    const struct addition *addition = add("b", true);
    const struct add_partitions_to_txn_request *request;
    const struct add_partitions_to_txn_request_transaction *txn;

    if (faults_struck() != NULL) {
        assert_int_equal(addition->error, KAFKA_COORDINATOR_NOT_AVAILABLE);
        add("b", true);
    }
    request = network_request(2, API_ADD_PARTITIONS_TO_TXN);
    txn = request->transactions;
    assert_true(txn->producer_id == 7 && txn->producer_epoch == 8 && txn->verify_only);
    assert_true(txn->topics_count == 2 && txn->topics[0].partitions_count == 2 &&
                txn->topics[0].partitions[1] == 2);
}

static void a_request_is_whole_or_is_not_sent(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, verify_three_partitions, set_up, tear_down);
}

static void what_a_response_leaves_out_has_failed(void **state)
{
    const struct addition *refused = add("b", false);
    const struct addition *elsewhere = add("a", false);
    const struct addition *omitted = add("d", false);
    const struct addition *partial = add("b", false);
    const struct addition *repeated = add("b", false);

    (void)state;
    assert_int_equal(network_pending(), 2);
    respond(KAFKA_CLUSTER_AUTHORIZATION_FAILED, KAFKA_NONE);
    assert_int_equal(refused->error, KAFKA_INVALID_TXN_STATE);
    respond(KAFKA_NONE, KAFKA_NONE);
    assert_int_equal(omitted->error, KAFKA_COORDINATOR_NOT_AVAILABLE);
    for (int i = 0; i < 3; i++)
        assert_int_equal(partial->partitions[i].error, i == 0 ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE);
    respond(KAFKA_UNKNOWN_SERVER_ERROR, KAFKA_NONE);
    assert_int_equal(repeated->error, KAFKA_UNKNOWN_SERVER_ERROR);
    add("a", false);
    network_respond(3, API_ADD_PARTITIONS_TO_TXN, NULL);
    assert_int_equal(elsewhere->error, KAFKA_NETWORK_EXCEPTION);
    assert_int_equal(network_pending(), 1);
    node_assign(TXN_TOPIC, 0, "2", "");
    assert_int_equal(add("b", false)->error, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

static void only_an_addition_waits_briefly_for_the_previous_transaction(void **state)
{
    int64_t backoff_ms = node.options.add_partitions_to_txn_retry_backoff_ms;
    const struct addition *addition = add("b", true);

    (void)state;
    respond(KAFKA_NONE, KAFKA_CONCURRENT_TRANSACTIONS);
    assert_int_equal(addition->error, KAFKA_NONE);
    addition = add("b", false);
    for (int64_t ms = 0; ms < node.options.add_partitions_to_txn_retry_backoff_max_ms; ms += backoff_ms) {
        respond(KAFKA_NONE, KAFKA_CONCURRENT_TRANSACTIONS);
        network_expect_after(backoff_ms);
    }
    respond(KAFKA_NONE, KAFKA_CONCURRENT_TRANSACTIONS);
    assert_true(addition->error == KAFKA_NONE &&
                addition->partitions[0].error == KAFKA_CONCURRENT_TRANSACTIONS);
    for (int i = 0; i < 2; i++) { /* before and after the stop */
        addition = add("b", false);
        respond(KAFKA_NONE, KAFKA_CONCURRENT_TRANSACTIONS);
        if (i == 0)
            add_partitions_stop(manager);
        assert_int_equal(addition->error, KAFKA_CONCURRENT_TRANSACTIONS);
    }
}

static void results_beyond_the_counts_of_a_response_are_not_read(void **state)
{
    struct add_partitions_to_txn_response_partition_result partition = {.partition_index = 1};
    struct add_partitions_to_txn_response_topic_result topic = {.name = STR_LITERAL("t"),
                                                                .results_by_partition = &partition};
    struct add_partitions_to_txn_response_result result = {
        .transactional_id = STR_LITERAL("b"), .topic_results = &topic, .topic_results_count = 1};
    struct add_partitions_to_txn_response response = {.results_by_transaction = &result};
    const struct addition *addition = add("b", true);

    (void)state;
    network_respond(2, API_ADD_PARTITIONS_TO_TXN, &response);
    assert_int_equal(addition->error, KAFKA_COORDINATOR_NOT_AVAILABLE);
    addition = add("b", true);
    response.results_by_transaction_count = 1;
    network_respond(2, API_ADD_PARTITIONS_TO_TXN, &response);
    assert_int_equal(addition->partitions[0].error, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_request_is_whole_or_is_not_sent),
        TEST(what_a_response_leaves_out_has_failed),
        TEST(only_an_addition_waits_briefly_for_the_previous_transaction),
        TEST(results_beyond_the_counts_of_a_response_are_not_read),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
