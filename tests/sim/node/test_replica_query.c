/* Asks the replicas of partitions without a leader about their logs. */
#include "broker/core/replication/replica_query.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/network.h"

static struct replica_query query;
static unsigned done_count;

static int set_up(void **state)
{
    (void)state;
    node_open();
    node_add_topic("led", "12");
    node_add_topic("unwanted", "12");
    node_assign("unwanted", 0, "12", "");
    done_count = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_int_equal(done_count, 1);
    replica_query_end(&query);
    node_close();
    return 0;
}

static bool is_wanted(struct replica_query *asking, const struct metadata_topic *topic,
                      const struct metadata_partition *partition)
{
    (void)asking;
    (void)partition;
    return strcmp(topic->name, "unwanted") != 0;
}

static void count_done(struct replica_query *done)
{
    (void)done;
    done_count++;
}

/* The struct is used again, as the broker does. */
static void start_query(void)
{
    query.peers = node.env.peers;
    query.image = metadata_acquire(node.env.metadata);
    query.forces_election = true;
    query.wants = is_wanted;
    query.done = count_done;
    replica_query_start(&query);
}

static int64_t end_offset_of(const char *topic, int32_t index)
{
    return topic[0] * 10 + index;
}

static void describe_logs(int32_t broker)
{
    const struct offset_for_leader_epoch_request *request =
        network_request(broker, API_OFFSET_FOR_LEADER_EPOCH);
    struct offset_for_leader_epoch_response response = {.has_replica_logs = true, .topics_count = 2};
    struct offset_for_leader_epoch_response_epoch_end_offset results[2][2] = {0};

    assert_true(request->wants_replica_logs && request->forces_election);
    assert_int_equal(request->topics_count, 2);
    response.topics = arena_array(node.arena, 2, sizeof *response.topics);
    for (int32_t i = 0; i < 2; i++) {
        response.topics[i].partitions = results[i];
        response.topics[i].partitions_count = request->topics[i].partitions_count;
        for (int32_t k = 0; k < request->topics[i].partitions_count; k++) {
            assert_int_equal(request->topics[i].partitions[k].current_leader_epoch, 1);
            results[i][k].replica_log.end_offset =
                end_offset_of(request->topics[i].topic.at, request->topics[i].partitions[k].partition);
        }
    }
    network_respond(broker, API_OFFSET_FOR_LEADER_EPOCH, &response);
}

static void each_unfenced_replica_is_asked_once(void **state)
{
    (void)state;
    node_add_topic("a", "234 1 324");
    node_add_topic("b", "43");
    node_assign("a", 0, "234", "");
    node_assign("a", 2, "324", "");
    node_assign("b", 0, "43", "");
    node_set_broker(4, true);
    start_query();
    assert_int_equal(network_pending(), 2);
    describe_logs(2);
    assert_int_equal(done_count, 0);
    network_respond(3, API_OFFSET_FOR_LEADER_EPOCH, NULL);
    assert_int_equal(query.count, 3);
    for (const struct queried_partition *one = query.partitions; one < query.partitions + 3; one++) {
        for (int32_t i = 0; i < one->partition->replica_count; i++) {
            static const enum replica_state states[] = {
                [2] = REPLICA_UNSETTLED, REPLICA_SILENT, REPLICA_ABSENT};
            const struct replica_report *report = &one->reports[i];

            assert_int_equal(report->broker_id, one->partition->replicas[i]);
            assert_int_equal(report->state, states[report->broker_id]);
            if (replica_is_described(report))
                assert_int_equal(report->log.end_offset,
                                 end_offset_of(one->topic->name, one->partition->index));
        }
    }
}

static void a_query_without_partitions_ends_at_once(void **state)
{
    (void)state;
    query.count = 1;
    start_query();
    assert_int_equal(query.count, 0);
    assert_int_equal(network_pending(), 0);
}

static void query_two_topics(void)
{
    node_add_topic("a", "2");
    node_add_topic("b", "2");
    node_assign("a", 0, "2", "");
    node_assign("b", 0, "2", "");
    faults_allow(true);
    start_query();
    faults_allow(false);
    assert_int_equal(query.count, faults_struck() == NULL ? 2 : 0);
    if (query.count > 0)
        describe_logs(2);
}

static void a_query_without_memory_has_no_partitions(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, query_two_topics, set_up, tear_down);
    start_query();
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(each_unfenced_replica_is_asked_once),
        TEST(a_query_without_partitions_ends_at_once),
        TEST(a_query_without_memory_has_no_partitions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
