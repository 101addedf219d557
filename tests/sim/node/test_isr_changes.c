/* A leader's AlterPartition requests, and what it makes of each response. */
#include "broker/core/partition/isr_counts.h"
#include "broker/core/replication/isr_changes.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/network.h"
#include "tests/sim/node/records.h"

#include "msg/alter_partition.h"

#define BACKOFF_MS 50

static struct fetcher_env fetching;
static struct isr_changes *changes;

static void want_change(void *arg, struct partition *partition)
{
    (void)arg;
    isr_changes_want(changes, partition);
}

static int set_up(void **state)
{
    (void)state;
    node_open();
    fetching = node_fetcher_env();
    changes = isr_changes_new(&fetching);
    node.partitions.isr_wanted = want_change;
    node_add_topic("a", "12 12");
    node_add_topic("b", "12 12");
    for (int32_t i = 0; i < 4; i++) {
        node_assign(i < 2 ? "a" : "b", i % 2, "12", "2");
        node_assign(i < 2 ? "a" : "b", i % 2, "12", "1");
        node_assign(i < 2 ? "a" : "b", i % 2, "123", "1");
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    fetching.stopping = true;
    node_stop();
    isr_changes_free(changes);
    node_close();
    return 0;
}

static const struct alter_partition_request *proposals(void)
{
    assert_int_equal(network_pending(), 1);
    return network_request(CONTROLLER, API_ALTER_PARTITION);
}

static struct alter_partition_response_partition_data *
acceptance_of(const struct alter_partition_request_partition_data *wanted)
{
    struct alter_partition_response_partition_data *result = arena_alloc(node.arena, sizeof *result);

    *result = (struct alter_partition_response_partition_data){
        .partition_index = wanted->partition_index,
        .leader_id = NODE_ID,
        .leader_epoch = wanted->leader_epoch,
        .partition_epoch = wanted->partition_epoch + 1,
        .isr = arena_array(node.arena, REPLICAS_MAX, sizeof(int32_t)),
        .isr_count = wanted->new_isr_with_epochs_count};
    for (int32_t i = 0; i < result->isr_count; i++)
        result->isr[i] = wanted->new_isr_with_epochs[i].broker_id;
    return result;
}

/* Responds in reverse order. `of_first` is the error of the request's first partition. */
static void respond(int16_t of_request, int16_t of_first)
{
    const struct alter_partition_request *request = proposals();
    struct alter_partition_response_topic_data topics[4];
    struct alter_partition_response response = {.error_code = of_request, .topics = topics};

    for (int32_t i = request->topics_count - 1; i >= 0; i--) {
        struct alter_partition_response_topic_data *topic = &topics[response.topics_count++];

        topic->topic_id = request->topics[i].topic_id;
        topic->partitions = acceptance_of(request->topics[i].partitions);
        topic->partitions->error_code = i == 0 ? of_first : KAFKA_NONE;
        topic->partitions_count = 1;
    }
    network_respond(CONTROLLER, API_ALTER_PARTITION, &response);
}

static bool has_joined(const char *topic, int32_t index)
{
    return partition_has_in_sync(node_partition(topic, index), 2);
}

static void a_follower_joins_when_the_controller_has_accepted_it(void **state)
{
    const struct alter_partition_request_partition_data *wanted;
    struct isr_counts before = isr_counts();

    (void)state;
    node_replicate("b", 1, 2);
    assert_int_equal(proposals()->broker_id, NODE_ID);
    assert_int_equal(proposals()->broker_epoch, BROKER_EPOCH(NODE_ID));
    wanted = proposals()->topics->partitions;
    assert_int_equal(wanted->leader_epoch, 2);
    assert_int_equal(wanted->partition_epoch, 3);
    assert_int_equal(wanted->new_isr_with_epochs_count, 2);
    assert_int_equal(wanted->new_isr_with_epochs[1].broker_epoch, BROKER_EPOCH(2));
    assert_false(has_joined("b", 1));
    respond(KAFKA_NONE, KAFKA_NONE);
    assert_true(has_joined("b", 1));
    assert_false(partition_has_in_sync(node_partition("b", 1), 3));
    assert_int_equal(network_pending(), 0);
    assert_int_equal(isr_counts().expands, before.expands + 1);
    assert_int_equal(isr_counts().shrinks + isr_counts().failures, before.shrinks + before.failures);
    assert_int_equal(node_logged("replication.isr"), 0);
}

static void a_lagging_follower_holds_the_high_watermark_until_it_is_removed(void **state)
{
    struct isr_counts before;

    (void)state;
    node_assign("a", 0, "123", "12");
    node_replicate("a", 0, 2);
    node_produce("a", 0, "x");
    before = isr_counts();
    node_pass_ms(NODE_LAG_MAX_MS);
    partition_table_tick(node.env.partition_table);
    node_pass_ms(1);
    assert_int_equal(network_pending(), 0);
    partition_table_tick(node.env.partition_table);
    node_settle();
    assert_int_equal(node_offsets("a", 0).high_watermark, 0);
    respond(KAFKA_NONE, KAFKA_NONE);
    assert_int_equal(node_offsets("a", 0).high_watermark, 1);
    assert_int_equal(isr_counts().shrinks, before.shrinks + 1);
    node_produce("a", 0, "y");
    assert_int_equal(node_offsets("a", 0).high_watermark, 2);
}

static void waiting_proposals_share_the_next_request_and_get_their_own_results(void **state)
{
    uint64_t failures = isr_counts().failures;

    (void)state;
    node_replicate("a", 0, 2);
    node_replicate("b", 1, 2);
    node_replicate("b", 0, 2);
    node_replicate("a", 1, 2);
    respond(KAFKA_NONE, KAFKA_NONE);
    assert_int_equal(proposals()->topics_count, 3);
    respond(KAFKA_NONE, KAFKA_INELIGIBLE_REPLICA);
    node_pass_ms(BACKOFF_MS);
    assert_true(has_joined("a", 1) && has_joined("b", 0));
    assert_false(has_joined("b", 1));
    assert_int_equal(isr_counts().failures, failures + 1);
    assert_int_equal(network_pending(), 0);
    node_replicate("b", 1, 2);
    assert_int_equal(proposals()->topics_count, 1);
}

static void a_proposal_without_a_result_is_sent_again_after_a_pause(void **state)
{
    uint64_t failures = isr_counts().failures;

    (void)state;
    node_replicate("a", 1, 2);
    network_respond(CONTROLLER, API_ALTER_PARTITION, NULL);
    network_expect_after(BACKOFF_MS);
    respond(KAFKA_STALE_BROKER_EPOCH, KAFKA_NONE);
    network_expect_after(BACKOFF_MS);
    respond(KAFKA_NONE, KAFKA_NOT_CONTROLLER);
    network_expect_after(BACKOFF_MS);
    network_respond(CONTROLLER, API_ALTER_PARTITION, &(struct alter_partition_response){0});
    network_expect_after(BACKOFF_MS);
    assert_int_equal(isr_counts().failures, failures);
    respond(KAFKA_NONE, KAFKA_UNKNOWN_SERVER_ERROR);
    network_expect_after(BACKOFF_MS);
    assert_false(has_joined("a", 1));
    assert_int_equal(node_logged("replication.isr"), 2);
    network_respond(CONTROLLER, API_ALTER_PARTITION, NULL); /* the broker stops during the pause */
}

static void proposals_of_deleted_or_lost_partitions_are_dropped(void **state)
{
    (void)state;
    node_replicate("a", 0, 2);
    node_replicate("a", 1, 2);
    node_replicate("b", 0, 2);
    node_replicate("b", 1, 2);
    node_delete_topic("a");
    node_assign("b", 0, "123", "2");
    respond(KAFKA_NONE, KAFKA_NONE);
    assert_int_equal(proposals()->topics_count, 1);
    assert_int_equal(proposals()->topics->partitions->partition_index, 1);
    respond(KAFKA_NONE, KAFKA_NOT_CONTROLLER);
    node_assign("b", 1, "123", "2");
    node_pass_ms(BACKOFF_MS);
    assert_int_equal(network_pending(), 0);
}

static void a_stopping_broker_proposes_nothing(void **state)
{
    (void)state;
    node.holds_workers = true;
    node_replicate("a", 0, 2);
    fetching.stopping = true;
    node.holds_workers = false;
    node_replicate("a", 1, 2);
    assert_int_equal(network_pending(), 0);
}

static void join_twice(void)
{
    node.holds_workers = true;
    node_replicate("a", 0, 2);
    node_replicate("b", 1, 2);
    node.holds_workers = false;
    for (node_pass_ms(BACKOFF_MS); network_pending() > 0; node_pass_ms(BACKOFF_MS))
        respond(KAFKA_NONE, KAFKA_NONE);
    assert_true(has_joined("a", 0) && has_joined("b", 1));
}

static void a_lack_of_memory_only_delays_a_proposal(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, join_twice, set_up, tear_down);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_follower_joins_when_the_controller_has_accepted_it),
        TEST(a_lagging_follower_holds_the_high_watermark_until_it_is_removed),
        TEST(waiting_proposals_share_the_next_request_and_get_their_own_results),
        TEST(a_proposal_without_a_result_is_sent_again_after_a_pause),
        TEST(proposals_of_deleted_or_lost_partitions_are_dropped),
        TEST(a_stopping_broker_proposes_nothing),
        TEST(a_lack_of_memory_only_delays_a_proposal),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
