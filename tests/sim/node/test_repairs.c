/* The repair of a damaged replica from other brokers. */
#include "broker/core/log/damage.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_verify.h"
#include "broker/core/replication/repairs.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/network.h"
#include "tests/sim/node/records.h"

#include <errno.h>

#define POLL_MS 500
#define RECORDS "a|b|c|d|e|f"

static struct fetcher_env fetching;
static struct repairs *repairs;
static struct wire_records intact;

/* Partition 1 of the topic gets the records, and broker 3 leads it afterwards. */
static void add_replica(const char *topic)
{
    node_add_topic(topic, "1 1");
    node_produce(topic, 1, RECORDS);
    node_assign(topic, 1, "2134", "312");
}

static int set_up(void **state)
{
    (void)state;
    node_open();
    fetching = node_fetcher_env();
    repairs = repairs_start(&fetching);
    add_replica("t");
    intact = node_read("t", 1);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    fetching.stopping = true;
    node_stop();
    repairs_free(repairs);
    node_close();
    return 0;
}

static void damage(const char *topic, int32_t index, int64_t offset)
{
    node_damage(topic, index, offset);
    assert_true(partition_report_damage(node_partition(topic, index), offset, true));
}

/* The first poll only seals the active segment. */
static void await_first_attempt(void)
{
    node_pass_ms(POLL_MS);
    assert_int_equal(network_pending() + node_logged("replica."), 0);
    node_pass_ms(POLL_MS);
}

static bool is_damaged(const char *topic, int32_t index)
{
    return (node_partition(topic, index)->faults & PARTITION_DAMAGED) != 0;
}

static void supply(int32_t broker, int64_t offset)
{
    size_t size_bytes = records_info(intact).size_bytes;

    assert_int_equal(network_pending(), 1);
    assert_int_equal(network_fetched(broker)->fetch_offset, offset);
    network_respond_fetch(broker,
                          (struct fetch_response_partition_data){
                              .records = {.at = intact.at + offset * size_bytes, .length = size_bytes}});
}

static void refuse(const char *brokers, enum kafka_error error)
{
    for (; *brokers != '\0'; brokers++)
        network_respond_fetch(*brokers - '0', (struct fetch_response_partition_data){.error_code = error});
}

static void expect_repaired(const char *topic, int32_t index)
{
    node_pass_ms(POLL_MS);
    assert_log(topic, index, RECORDS);
    assert_false(is_damaged(topic, index));
    assert_false(log_has_damage(partition_log(node_partition(topic, index))));
    assert_int_equal(network_pending(), 0);
}

static void the_leader_is_asked_first(void **state)
{
    struct uuid id = node_topic_id("t");
    const struct fetch_request *request;

    (void)state;
    node_pass_ms(3 * POLL_MS);
    damage("t", 1, 2);
    await_first_attempt();
    assert_true(is_damaged("t", 1));
    request = network_request(3, API_FETCH);
    assert_int_equal(request->replica_id, REPAIR_REPLICA_ID);
    assert_int_equal(request->session_epoch, -1);
    assert_int_equal(request->max_bytes, 1 << 20);
    assert_true(uuid_equal(&request->topics->topic_id, &id));
    assert_int_equal(network_fetched(3)->partition, 1);
    assert_int_equal(network_fetched(3)->current_leader_epoch, -1);
    assert_int_equal(network_fetched(3)->partition_max_bytes, 1 << 20);
    supply(3, 2);
    assert_true(is_damaged("t", 1)); /* until the rest of the segment is checked */
    expect_repaired("t", 1);
    assert_int_equal(node_logged("replica.damaged topic=t partition=1 first_offset=2 end_offset=3"), 1);
    assert_int_equal(node_logged("replica.repaired"), 1);
    assert_int_equal(node_logged("replica.repair.failed"), 0);
}

static void a_false_report_changes_nothing(void **state)
{
    (void)state;
    for (int is_certain = 0; is_certain < 2; is_certain++) {
        partition_report_damage(node_partition("t", 1), 2, is_certain);
        expect_repaired("t", 1);
    }
    assert_int_equal(node_logged("replica."), 0);
}

static void each_source_supplies_what_it_has(void **state)
{
    (void)state;
    node_damage("t", 1, 2);
    damage("t", 1, 1);
    await_first_attempt();
    refuse("32", KAFKA_CORRUPT_MESSAGE);
    supply(4, 1);
    refuse("43", KAFKA_CORRUPT_MESSAGE);
    for (int64_t offset = 2; offset < 6; offset++) /* no index entry ends the gap earlier */
        supply(2, offset);
    expect_repaired("t", 1);
}

static void a_repair_looks_for_more_damage_in_its_segment(void **state)
{
    (void)state;
    node_damage("t", 1, 1);
    node_damage("t", 1, 4);
    partition_report_damage(node_partition("t", 1), 1, false);
    await_first_attempt();
    refuse("324", KAFKA_NONE);
    node_pass_ms(POLL_MS);
    supply(3, 1);
    network_expect_after(POLL_MS);
    supply(3, 4);
    expect_repaired("t", 1);
    assert_int_equal(node_logged("replica.damaged"), 2);
}

static void failed_repairs_are_repeated_ever_more_rarely(void **state)
{
    (void)state;
    damage("t", 1, 2);
    await_first_attempt();
    for (int failures = 0; failures < 9; failures++) {
        refuse("324", KAFKA_NONE);
        partition_report_damage(node_partition("t", 1), 2, true); /* the same damage gets no second task */
        network_expect_after(POLL_MS << (failures < 6 ? failures : 6));
        assert_true(is_damaged("t", 1));
    }
    assert_int_equal(node_logged("replica.damaged"), 1);
    assert_int_equal(node_logged("does not have these records"), 9);
    supply(3, 2);
    expect_repaired("t", 1);
}

static void readers_wait_only_while_a_copy_may_exist(void **state)
{
    (void)state;
    damage("t", 1, 2);
    await_first_attempt();
    refuse("32", KAFKA_CORRUPT_MESSAGE);
    network_respond(4, API_FETCH, NULL);
    assert_int_equal(node_logged("does not respond"), 1);
    assert_true(partition_awaits_repair(node_partition("t", 1), 2));

    node_pass_ms(POLL_MS);
    refuse("32", KAFKA_CORRUPT_MESSAGE);
    network_respond_fetch(4, (struct fetch_response_partition_data){.records = records_at(2, 7, "x")});
    assert_int_equal(node_logged("has a different leader epoch"), 1);
    assert_false(partition_awaits_repair(node_partition("t", 1), 2));

    node_pass_ms(2 * POLL_MS);
    network_respond(3, API_FETCH, &(struct fetch_response){0});
    network_respond(2, API_FETCH,
                    &(struct fetch_response){
                        .responses = &(struct fetch_response_fetchable_topic_response){.partitions_count = 0},
                        .responses_count = 1});
    refuse("4", KAFKA_CORRUPT_MESSAGE);
    assert_int_equal(node_logged("CORRUPT_MESSAGE"), 1);
    assert_true(partition_awaits_repair(node_partition("t", 1), 2));
}

static void the_only_replica_stays_as_it_is(void **state)
{
    (void)state;
    node_produce("t", 0, RECORDS);
    damage("t", 0, 2);
    await_first_attempt();
    assert_int_equal(network_pending(), 0);
    assert_int_equal(node_logged("has no other replica"), 1);
    assert_true(is_damaged("t", 0));
    assert_false(partition_awaits_repair(node_partition("t", 0), 2));
    node_damage("t", 0, 2);
    expect_repaired("t", 0);
}

static void a_leader_with_damage_above_the_high_watermark_goes_on_leading(void **state)
{
    (void)state;
    node_produce("t", 0, "a|b");
    node_assign("t", 0, "12", "12");
    node_produce("t", 0, "c|d|e|f");
    damage("t", 0, 2);
    await_first_attempt();
    refuse("2", KAFKA_NONE);
    assert_false(is_damaged("t", 0));
    node_assign("t", 0, "12", "21");
    node_pass_ms(POLL_MS);
    assert_true(is_damaged("t", 0));
}

static void a_leader_checks_the_batch_at_which_a_follower_is_stuck(void **state)
{
    struct follower_fetch fetch = {
        .replica_id = 2, .leader_epoch = -1, .last_epoch = -1, .broker_epoch = BROKER_EPOCH(2), .offset = 2};
    struct epoch_end diverging;

    (void)state;
    node_produce("t", 0, RECORDS);
    node_assign("t", 0, "12", "1");
    node_damage("t", 0, 2);
    for (int i = 0; i < 6; i++) {
        assert_false(log_damage_is_reported());
        assert_int_equal(partition_handle_follower_fetch(node_partition("t", 0), &fetch, &diverging),
                         KAFKA_NONE);
        partition_tick(node_partition("t", 0));
    }
    await_first_attempt();
    assert_true(is_damaged("t", 0));
}

static void equal_damage_in_other_replicas_is_repaired_too(void **state)
{
    (void)state;
    add_replica("u");
    node_produce("t", 0, RECORDS);
    node_assign("t", 0, "13", "31");
    damage("t", 0, 2);
    damage("t", 1, 2);
    damage("u", 1, 2);
    await_first_attempt();
    for (int i = 0; i < 3; i++)
        supply(3, 2);
    expect_repaired("t", 0);
    expect_repaired("t", 1);
    expect_repaired("u", 1);
}

static void a_replica_is_damaged_until_all_its_segments_are_repaired(void **state)
{
    (void)state;
    node_set_topic("t", "segment.ms", "1");
    node_produce("t", 0, "a|b|c");
    node_pass_ms(POLL_MS);
    node_produce("t", 0, "d|e|f");
    intact = node_read("t", 0);
    node_assign("t", 0, "13", "31");
    damage("t", 0, 1);
    damage("t", 0, 4);
    node_pass_ms(POLL_MS);
    supply(3, 1);
    node_pass_ms(POLL_MS);
    refuse("3", KAFKA_NONE);
    node_pass_ms(POLL_MS);
    assert_true(is_damaged("t", 0));
    supply(3, 4);
    expect_repaired("t", 0);
}

static void a_deleted_replica_ends_its_repair(void **state)
{
    (void)state;
    damage("t", 1, 2);
    await_first_attempt();
    node_delete_topic("t");
    supply(3, 2);
    node_pass_ms(10 * POLL_MS);
    assert_int_equal(network_pending(), 0);
    assert_int_equal(node_logged("replica.repair"), 0);
}

static void a_full_disk_delays_the_repair_and_an_io_error_ends_it(void **state)
{
    (void)state;
    damage("t", 1, 2);
    await_first_attempt();
    failing.pwritev_errno = ENOSPC;
    supply(3, 2);
    assert_false(log_dir_is_offline(node.dir));
    assert_int_equal(node_logged(pst_status_text(PST_NOSPACE)), 1);
    failing.pwritev_errno = 0;
    network_expect_after(POLL_MS);
    failing.pwritev_errno = EIO;
    supply(3, 2);
    assert_true(log_dir_is_offline(node.dir));
    node_pass_ms(10 * POLL_MS);
    assert_int_equal(network_pending(), 0);
    assert_int_equal(node_logged("replica.repaired"), 0);
}

static void repair_one_batch(void)
{
    damage("t", 1, 2);
    for (int i = 0; i < 6; i++) {
        node_pass_ms(POLL_MS);
        if (network_pending() > 0)
            supply(3, 2);
    }
    faults_suspend(true);
    if (!log_dir_is_offline(node.dir))
        expect_repaired("t", 1);
}

static void a_repair_outlasts_any_single_fault_that_leaves_the_directory_online(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, repair_one_batch, set_up, tear_down);
    faults_sweep(ENOSPC, repair_one_batch, set_up, tear_down);
    faults_sweep(EIO, repair_one_batch, set_up, tear_down);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(the_leader_is_asked_first),
        TEST(a_false_report_changes_nothing),
        TEST(each_source_supplies_what_it_has),
        TEST(a_repair_looks_for_more_damage_in_its_segment),
        TEST(failed_repairs_are_repeated_ever_more_rarely),
        TEST(readers_wait_only_while_a_copy_may_exist),
        TEST(the_only_replica_stays_as_it_is),
        TEST(a_leader_with_damage_above_the_high_watermark_goes_on_leading),
        TEST(a_leader_checks_the_batch_at_which_a_follower_is_stuck),
        TEST(equal_damage_in_other_replicas_is_repaired_too),
        TEST(a_replica_is_damaged_until_all_its_segments_are_repaired),
        TEST(a_deleted_replica_ends_its_repair),
        TEST(a_full_disk_delays_the_repair_and_an_io_error_ends_it),
        TEST(a_repair_outlasts_any_single_fault_that_leaves_the_directory_online),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
