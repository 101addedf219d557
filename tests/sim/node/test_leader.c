/* What a partition's leader tells producers, consumers and operators, and the broker's own producer. */
#include "broker/core/log/files/epoch_cache.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_verify.h"
#include "broker/core/partition/replica_health.h"
#include "protocol/offset_times.h"
#include "protocol/replica_log.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/network.h"
#include "tests/sim/node/records.h"

#include <errno.h>

#define PENDING INT16_MAX

struct write {
    struct internal_produce produce;
    enum kafka_error error;
};

static struct partition *partition;
static struct partition_waiter consumer, follower;
static unsigned wakeups[2]; /* of these two */

static void count_wakeup(struct partition_waiter *waiter)
{
    wakeups[waiter == &follower]++;
}

static void expect_woken(bool of_consumer, bool of_follower)
{
    assert_int_equal(wakeups[0] > 0, of_consumer);
    assert_int_equal(wakeups[1] > 0, of_follower);
    wakeups[0] = wakeups[1] = 0;
}

static int set_up(void **state)
{
    (void)state;
    node_open();
    node_add_topic("t", "123 23");
    partition = node_partition("t", 0);
    consumer = (struct partition_waiter){.view = VIEW_HIGH_WATERMARK, .wake = count_wakeup};
    follower = (struct partition_waiter){.view = VIEW_END, .wake = count_wakeup};
    list_init(&consumer.link);
    list_init(&follower.link);
    partition_wait(partition, &consumer);
    partition_wait(partition, &follower);
    wakeups[0] = wakeups[1] = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    partition_wait_end(partition, &consumer);
    partition_wait_end(partition, &follower);
    node_stop();
    node_close();
    return 0;
}

static void note_result(struct internal_produce *produce, enum kafka_error error)
{
    struct write *write = CONTAINER_OF(produce, struct write, produce);

    assert_int_equal(write->error, PENDING);
    write->error = error;
}

static struct write *submit(struct write *write)
{
    write->error = PENDING;
    internal_produce(&node.env, &write->produce);
    node_settle();
    return write;
}

static struct write *write_to(int32_t index, const char *text)
{
    struct write *write = arena_alloc(node.arena, sizeof *write);
    struct wire_records batch = records_at(0, -1, text);

    write->produce = (struct internal_produce){.topic_id = partition->topic_id,
                                               .partition = index,
                                               .batch = (uint8_t *)(uintptr_t)batch.at,
                                               .batch_bytes = (uint32_t)batch.length,
                                               .done = note_result};
    return submit(write);
}

static int16_t fetch_as(int32_t broker, int64_t start_offset, int64_t offset)
{
    struct follower_fetch fetch = {broker, -1, -1, BROKER_EPOCH(broker), offset, start_offset};
    struct epoch_end diverging;

    return partition_handle_follower_fetch(partition, &fetch, &diverging);
}

static void a_write_waits_for_the_isr_until_its_timeout(void **state)
{
    struct write *first = write_to(0, "a");
    struct write *second = write_to(0, "b");

    (void)state;
    assert_int_equal(partition->written_bytes, 2 * first->produce.batch_bytes);
    expect_woken(false, true);
    fetch_as(2, 0, 2);
    expect_woken(false, false);
    fetch_as(3, 0, 1);
    expect_woken(true, false);
    assert_int_equal(first->error, KAFKA_NONE);
    node_pass_ms(INTERNAL_PRODUCE_TIMEOUT_MS - 1);
    partition_tick(partition);
    assert_int_equal(second->error, PENDING);
    node_pass_ms(1);
    partition_tick(partition);
    assert_int_equal(second->error, KAFKA_REQUEST_TIMED_OUT);
    expect_woken(false, false);
}

static void a_batch_can_be_sent_again_to_the_next_leader(void **state)
{
    struct write *write;
    struct record_batch_info sent;

    (void)state;
    node_set_topic("t", "message.timestamp.type", "LogAppendTime");
    write_to(0, "a");
    write = write_to(0, "b");
    expect_woken(false, true);
    node_assign("t", 0, "123", "21");
    expect_woken(true, true);
    assert_int_equal(write->error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(partition_leader(partition), 2);
    submit(write);
    sent = records_info(network_respond_produce(2, KAFKA_NONE));
    assert_int_equal(write->error, KAFKA_NONE);
    assert_int_equal(sent.base_offset, 0);
    assert_int_equal(sent.attributes, 0);
}

static void a_write_says_why_it_has_failed(void **state)
{
    struct write *write = write_to(1, "a");

    (void)state;
    assert_int_equal(network_find(2, API_PRODUCE)->owner, peers_owner_of(STR_LITERAL("t")));
    network_respond(2, API_PRODUCE, NULL);
    assert_int_equal(write->error, KAFKA_NETWORK_EXCEPTION);
    write->produce.owner = 77;
    submit(write);
    assert_int_equal(network_find(2, API_PRODUCE)->owner, 77);
    network_respond(2, API_PRODUCE, &(struct produce_response){0});
    assert_int_equal(write->error, KAFKA_NETWORK_EXCEPTION);
    submit(write);
    network_respond_produce(2, KAFKA_UNKNOWN_TOPIC_ID);
    assert_int_equal(write->error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    node_assign("t", 1, "23", "");
    assert_int_equal(submit(write)->error, KAFKA_LEADER_NOT_AVAILABLE);
    assert_int_equal(write_to(2, "a")->error, KAFKA_UNKNOWN_TOPIC_ID);
    assert_int_equal(write_to(-1, "a")->error, KAFKA_UNKNOWN_TOPIC_ID);
    assert_int_equal(write_to(0, "x*2000000")->error, KAFKA_MESSAGE_TOO_LARGE);
    node_set_topic("t", "min.insync.replicas", "2");
    node_assign("t", 0, "123", "1");
    assert_int_equal(write_to(0, "a")->error, KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(partition_check_write(partition, false), KAFKA_NONE);
    assert_log("t", 0, "");
    node_delete_topic("t");
    assert_int_equal(write_to(0, "a")->error, KAFKA_UNKNOWN_TOPIC_ID);
    assert_int_equal(partition_check_write(partition, false), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
}

static void expect_storage_error(struct pending_ack *ack, enum kafka_error error)
{
    (void)ack;
    assert_int_equal(error, KAFKA_KAFKA_STORAGE_ERROR);
}

static void a_synced_write_waits_for_the_disk_and_then_for_the_followers(void **state)
{
    struct write *write;

    (void)state;
    node_set_topic("t", "flush.messages", "1");
    write = write_to(0, "a");
    assert_int_equal(write->error, PENDING);
    node_assign("t", 0, "1", "1");
    assert_int_equal(write->error, KAFKA_NONE);
    node_assign("t", 0, "12", "12");
    node.holds_workers = true;
    write = write_to(0, "b");
    node_assign("t", 0, "12", "21");
    node_assign("t", 0, "12", "1");
    node.holds_workers = false;
    node_settle();
    assert_int_equal(write->error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    failing.fdatasync_errno = EIO;
    assert_int_equal(write_to(0, "c")->error, KAFKA_KAFKA_STORAGE_ERROR);
    partition_await_ack(partition, &(struct pending_ack){.synced = true, .done = expect_storage_error});
}

static void a_stalled_leader_resigns_at_once_and_follows_later(void **state)
{
    struct write *write = write_to(0, "a");
    struct follow_position position;

    (void)state;
    log_dir_set_stalled(node.dir, true);
    node_assign("t", 0, "123", "12");
    assert_true(partition_is_led(partition) && partition_is_suspended(partition));
    expect_woken(true, true);
    node_assign("t", 0, "123", "21");
    expect_woken(true, true);
    assert_int_equal(write->error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(partition_check_leader(partition, 1), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(partition_leader(partition), 2);
    log_dir_set_stalled(node.dir, false);
    assert_false(partition_follow_position(partition, &position));
    assert_true(position.deferred);
    partition_resume(partition);
    expect_woken(true, true);
    assert_true(partition_follow_position(partition, &position));
    assert_int_equal(position.leader, 2);
    assert_int_equal(partition_min_in_sync(partition), 1);

    log_dir_set_stalled(node.dir, true);
    node_assign("t", 0, "123", "31");
    log_dir_set_stalled(node.dir, false);
    node_assign("t", 0, "123", "13");
    partition_resume(partition);
    assert_true(partition_is_led(partition));
}

static bool is_other_than(void *excluded, int32_t broker)
{
    return broker != *(int32_t *)excluded;
}

static int32_t replica_for(int64_t offset, int32_t excluded)
{
    return partition_choose_replica(partition, offset, is_other_than, &excluded);
}

static void a_consumer_is_sent_to_the_longest_replica_that_has_its_offset(void **state)
{
    int64_t low;

    (void)state;
    node_produce("t", 0, "a|b|c|d|e");
    assert_int_equal(replica_for(0, 0), -1);
    fetch_as(2, 2, 4);
    fetch_as(3, 1, 3);
    assert_int_equal(replica_for(0, 0), -1);
    assert_int_equal(replica_for(1, 0), 3);
    assert_int_equal(replica_for(2, 0), 2);
    assert_int_equal(replica_for(3, 2), 3);
    assert_int_equal(replica_for(4, 2), -1);
    node_assign("t", 0, "123", "13");
    assert_int_equal(replica_for(2, 0), 3);

    node_delete_records("t", 0, 3);
    assert_int_equal(partition_low_watermark(partition, &low), KAFKA_NONE);
    assert_int_equal(low, 1);
    node_set_broker(3, true);
    assert_int_equal(partition_low_watermark(partition, &low), KAFKA_NONE);
    assert_int_equal(low, 1); /* it can be elected until it has left the ISR */
    node_assign("t", 0, "123", "1");
    assert_int_equal(partition_low_watermark(partition, &low), KAFKA_NONE);
    assert_int_equal(low, 2);
    node_assign("t", 0, "123", "2");
    assert_int_equal(partition_low_watermark(partition, &low), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(low, -1);
}

static void the_progress_of_each_follower_is_reported(void **state)
{
    struct partition_progress progress;

    (void)state;
    node_set_topic("t", "min.insync.replicas", "2");
    node_assign("t", 0, "1234", "123");
    fetch_as(2, 0, 0);
    node_produce("t", 0, "a b");
    node_pass_ms(70);
    memset(&progress, 1, sizeof progress);
    partition_get_progress(partition, &progress);
    assert_true(progress.role == REPLICA_LEADER && progress.lag == 0);
    assert_true(progress.in_sync == 3 && progress.needed == 2 && progress.follower_count == 3);
    assert_true(progress.followers[0].lag == 2 && progress.followers[0].behind_ms == 70);
    assert_true(progress.followers[2].lag == -1 && progress.followers[2].behind_ms == -1);
}

static void expect_listed(int64_t timestamp, enum partition_view view, int64_t offset, int32_t leader_epoch)
{
    struct listed_offset found = {0};

    assert_int_equal(partition_list_offset(partition, timestamp, view, &found), PST_OK);
    assert_int_equal(found.offset, offset);
    assert_int_equal(found.leader_epoch, leader_epoch);
}

static void a_new_leader_lists_only_offsets_that_cannot_go_back(void **state)
{
    struct listed_offset found;
    struct replica_log described;
    struct log_offsets offsets = {0};

    (void)state;
    node_produce("t", 0, "a");
    node_assign("t", 0, "123", "21");
    node_assign("t", 0, "123", "12");
    assert_int_equal(partition_list_offset(partition, TIME_LATEST, VIEW_HIGH_WATERMARK, &found), PST_AGAIN);
    assert_int_equal(partition_list_offset(partition, TIME_MAX_TIMESTAMP, VIEW_HIGH_WATERMARK, &found),
                     PST_AGAIN);
    expect_listed(TIME_LATEST, VIEW_END, 1, 2);
    expect_listed(TIME_EARLIEST, VIEW_HIGH_WATERMARK, 0, 0);
    expect_listed(TIME_LATEST_TIERED, VIEW_HIGH_WATERMARK, -1, -1);
    fetch_as(2, 0, 1);
    expect_listed(TIME_MAX_TIMESTAMP, VIEW_HIGH_WATERMARK, 0, 0);
    expect_listed(node_wall_ms() + 1, VIEW_HIGH_WATERMARK, -1, -1);
    assert_true(partition_describe_log(partition, &described));
    assert_int_equal(described.epoch_count, 1);
    assert_int_equal(described.end_offset, 1);
    assert_int_equal(partition_latest_epoch(partition), 2);
    assert_int_equal(partition_newest_time(partition), node_wall_ms());
    expect_woken(true, true);
    node_delete_records("t", 0, 1);
    expect_woken(true, true);
    expect_listed(TIME_EARLIEST, VIEW_HIGH_WATERMARK, 1, 2);
    node_assign("t", 0, "123", "21");
    assert_int_equal(partition_leader_offsets(partition, &offsets), PST_AGAIN);
}

static void expect_unusable(struct partition *unusable)
{
    struct partition_read read = {0};
    struct follow_position position;
    struct log_offsets offsets;
    struct listed_offset found;
    enum log_txn_state txn;
    struct epoch_end end;
    struct log_hold hold;
    struct log_append append = {0};

    assert_int_equal(partition_status(unusable), PST_OFFLINE);
    assert_int_equal(partition_verify(unusable, &read), PST_OFFLINE);
    assert_int_equal(partition_leader_offsets(unusable, &offsets), PST_OFFLINE);
    assert_int_equal(partition_list_offset(unusable, TIME_LATEST, VIEW_END, &found), PST_OFFLINE);
    assert_int_equal(partition_find_time(unusable, 0, 1, &found), PST_OFFLINE);
    assert_int_equal(partition_lookup(unusable, NULL), PST_OFFLINE);
    assert_int_equal(partition_raise_start(unusable, 0, &offsets.start), PST_OFFLINE);
    assert_false(partition_describe_log(unusable, &(struct replica_log){0}));
    assert_int_equal(partition_handle_follower_fetch(unusable, &(struct follower_fetch){0}, &end),
                     KAFKA_KAFKA_STORAGE_ERROR);
    assert_int_equal(end.epoch, -1);
    assert_int_equal(partition_follow(unusable, &(struct follow_response){0}), FOLLOW_AWAIT_METADATA);
    assert_int_equal(partition_follow_out_of_range(unusable, NULL, 0, 0, 0), FOLLOW_AWAIT_METADATA);
    assert_int_equal(partition_save_log(unusable, false), PST_OK);
    assert_false(partition_hold_log(unusable, &hold));
    assert_false(partition_offsets(unusable, &offsets));
    assert_false(partition_epoch_end(unusable, 0, 0, &end.epoch, &end.end_offset));
    assert_false(partition_index_step(unusable, STR_LITERAL("key")));
    assert_false(partition_txn_of(unusable, 1, 0, NULL, &txn));
    assert_false(partition_awaits_repair(unusable, 0));
    assert_false(partition_follow_position(unusable, &position));
    partition_keep_from(unusable, 0);
    partition_await_retry(unusable, &(struct log_append){0});
    partition_warm(unusable, 0, VIEW_END);
    partition_tick(unusable);
    partition_append(unusable, &append, 1);
    assert_int_equal(append.outcome, APPEND_OFFLINE);
    assert_int_equal(unusable->pins[0] | unusable->pins[1], 0);
}

static void a_partition_without_a_log_refuses_every_access(void **state)
{
    struct partition *unopened =
        partition_new(&node.partitions, STR_LITERAL("u"), &partition->topic_id, 0, NULL);
    int32_t ids[] = {1, 2};
    struct partition_progress progress;
    struct log_summary summary;

    (void)state;
    partition_assign(unopened,
                     &(struct metadata_partition){
                         .leader = 1, .replicas = ids, .replica_count = 2, .isr = ids, .isr_count = 2},
                     1);
    expect_unusable(unopened);
    assert_false(partition_summarize_log(unopened, &summary));
    assert_false(partition_log_config(unopened, &node.disk.config));
    assert_false(partition_report_damage(unopened, 0, true));
    assert_false(partition_is_suspended(unopened) || partition_is_stalled(unopened));
    assert_int_equal(partition_latest_epoch(unopened), -1);
    assert_int_equal(partition_newest_time(unopened), -1);
    assert_int_equal(partition_producers(unopened, NULL, NULL), PST_OFFLINE);
    assert_int_equal(partition_low_watermark(unopened, &summary.offsets.start), KAFKA_KAFKA_STORAGE_ERROR);
    partition_get_progress(unopened, &progress);
    partition_unref(unopened);
}

static size_t count_problems(enum health_check check)
{
    struct replica_problems problems = {.arena = node.arena};
    size_t count = 0;

    replica_problems_find(&problems, node.env.partition_table, NODE_ID);
    assert_false(problems.is_incomplete);
    for (size_t i = 0; i < problems.count; i++)
        count += problems.at[i].check == check && problems.at[i].topic.length == 1;
    return count;
}

static void a_failed_directory_is_reported_for_each_partition_that_the_broker_leads(void **state)
{
    (void)state;
    node_add_topic("u", "21 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1");
    partition_set_damaged(partition, true);
    assert_int_equal(count_problems(CHECK_DAMAGED), 1);
    assert_int_equal(count_problems(CHECK_NO_LEADER), 0);
    assert_true(disk_facts_of(node.dir).total_bytes > 0);
    log_dir_set_stalled(node.dir, true);
    assert_int_equal(disk_facts_of(node.dir).total_bytes, -1);
    log_dir_set_stalled(node.dir, false);
    log_dir_fail(node.dir, "a test");
    assert_int_equal(disk_facts_of(node.dir).total_bytes, -1);
    assert_int_equal(count_problems(CHECK_NO_LEADER), 20);
    expect_unusable(partition);
}

static enum pst_status find_replica(const struct uuid *id, int32_t index)
{
    struct partition *found = NULL;
    enum pst_status status = partition_table_find_by_id(node.env.partition_table, id, index, &found);

    partition_unref(found);
    return status;
}

static void the_table_knows_a_topic_until_its_last_replica_is_taken(void **state)
{
    const struct uuid *id = &partition->topic_id;
    struct partition *taken;

    (void)state;
    node_assign("t", 2, "1", "1");
    for (int32_t absent = -1; absent <= 3; absent += 2) {
        assert_int_equal(find_replica(id, absent), PST_INVALID);
        assert_null(partition_table_take(node.env.partition_table, id, absent));
    }
    taken = partition_table_take(node.env.partition_table, id, 0);
    assert_ptr_equal(taken, partition);
    partition_unref(taken);
    assert_int_equal(find_replica(id, 0), PST_INVALID);
    assert_int_equal(find_replica(id, 2), PST_OK);
    assert_int_equal(write_to(0, "a")->error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    partition_unref(partition_table_take(node.env.partition_table, id, 2));
    assert_int_equal(find_replica(id, 2), PST_NOT_FOUND);
    assert_int_equal(partition_table_find(node.env.partition_table, STR_LITERAL("t"), 2, &taken),
                     PST_NOT_FOUND);
    assert_null(partition_table_take(node.env.partition_table, id, 2));
}

static void a_follower_that_falls_behind_before_it_joins_stops_delaying_consumers(void **state)
{
    (void)state;
    node_replicate("t", 0, 2);
    node_replicate("t", 0, 3);
    node_assign("t", 0, "123", "12");
    node_produce("t", 0, "a");
    node_replicate("t", 0, 2);
    assert_int_equal(node_offsets("t", 0).high_watermark, 0);
    wakeups[0] = wakeups[1] = 0;
    node_pass_ms(NODE_LAG_MAX_MS + 1);
    partition_tick(partition);
    assert_int_equal(node_offsets("t", 0).high_watermark, 1);
    expect_woken(true, false);
}

static void a_fetch_in_another_leader_epoch_confirms_nothing(void **state)
{
    struct follower_fetch fetch = {
        .replica_id = 2, .last_epoch = -1, .broker_epoch = BROKER_EPOCH(2), .offset = 1};
    struct epoch_end diverging;

    (void)state;
    node_assign("t", 0, "12", "21");
    node_assign("t", 0, "12", "12");
    node_produce("t", 0, "a");
    fetch.leader_epoch = 1;
    assert_int_equal(partition_handle_follower_fetch(partition, &fetch, &diverging),
                     KAFKA_FENCED_LEADER_EPOCH);
    fetch.leader_epoch = 3;
    assert_int_equal(partition_handle_follower_fetch(partition, &fetch, &diverging),
                     KAFKA_UNKNOWN_LEADER_EPOCH);
    partition_tick(partition);
    assert_int_equal(node_offsets("t", 0).high_watermark, 0);
}

static void resign_while_stalled(void)
{
    int32_t ids[] = {2, 1};
    struct metadata_partition assigned = {.leader = 2,
                                          .leader_epoch = 1,
                                          .partition_epoch = 1,
                                          .replicas = ids,
                                          .replica_count = 2,
                                          .isr = ids,
                                          .isr_count = 2};
    struct write *write = write_to(0, "a");

    log_dir_set_stalled(node.dir, true);
    faults_allow(true);
    partition_assign(partition, &assigned, 1);
    faults_suspend(true);
    log_dir_set_stalled(node.dir, false);
    assert_false(partition_is_led(partition));
    assert_int_not_equal(write->error, PENDING);
    assert_int_not_equal(write->error, KAFKA_NONE);
}

static void a_stalled_leader_resigns_even_without_memory(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, resign_while_stalled, set_up, tear_down);
}

static void an_append_that_meets_a_deletion_does_not_wait_for_a_stalled_disk(void **state)
{
    struct log_append append = {0};

    (void)state;
    log_dir_set_stalled(node.dir, true);
    partition_append(partition, &append, 1);
    assert_int_equal(append.outcome, APPEND_SUSPENDED);
    partition->deleted = true; /* the first step of partition_set_deleted */
    partition_append(partition, &append, 1);
    assert_int_equal(append.outcome, APPEND_OFFLINE);
    log_dir_set_stalled(node.dir, false);
}

static void create_table(void)
{
    struct partition_table *partition_table = NULL;
    enum pst_status status;

    faults_allow(true);
    status = partition_table_new(&partition_table);
    assert_int_equal(status, faults_struck() == NULL ? PST_OK : PST_NOMEM);
    partition_table_free(partition_table);
}

static void a_table_that_could_not_be_created_can_be_freed(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, create_table, set_up, tear_down);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_write_waits_for_the_isr_until_its_timeout),
        TEST(a_batch_can_be_sent_again_to_the_next_leader),
        TEST(a_write_says_why_it_has_failed),
        TEST(a_synced_write_waits_for_the_disk_and_then_for_the_followers),
        TEST(a_stalled_leader_resigns_at_once_and_follows_later),
        TEST(a_consumer_is_sent_to_the_longest_replica_that_has_its_offset),
        TEST(the_progress_of_each_follower_is_reported),
        TEST(a_new_leader_lists_only_offsets_that_cannot_go_back),
        TEST(a_partition_without_a_log_refuses_every_access),
        TEST(a_failed_directory_is_reported_for_each_partition_that_the_broker_leads),
        TEST(the_table_knows_a_topic_until_its_last_replica_is_taken),
        TEST(a_follower_that_falls_behind_before_it_joins_stops_delaying_consumers),
        TEST(a_fetch_in_another_leader_epoch_confirms_nothing),
        TEST(a_stalled_leader_resigns_even_without_memory),
        TEST(an_append_that_meets_a_deletion_does_not_wait_for_a_stalled_disk),
        TEST(a_table_that_could_not_be_created_can_be_freed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
