/* Which records the members of a share group get, and when, on a broker that is its own coordinator. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/verify.h"
#include "broker/core/share/share_session.h"
#include "broker/core/share/share_thread.h"
#include "common/os/memory_budget.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/sharing.h"

#define LOCK_MS       30000
#define SHORT_WAIT_MS 50
#define CALL(operation, ...)                                                                                 \
    sharing_call(SHARE_STATE_##operation, "g",                                                               \
                 (struct share_state_item){.topic_id = sharing.keys[0].topic_id, __VA_ARGS__})

static void add_queue(const char *topic)
{
    node_add_topic(topic, "1");
    sharing_subscribe(topic, 0);
    assert_int_equal(
        sharing_call(SHARE_STATE_INITIALIZE, "g", (struct share_state_item){.topic_id = node_topic_id(topic)})
            ->error,
        KAFKA_NONE);
}

static int set_up(void **state)
{
    (void)state;
    node_open();
    node.env.peers = NULL;
    node.options.share_state_topic_prune_interval_ms = 100000;
    sharing_open();
    node_add_topic(SHARE_STATE_TOPIC, "1");
    add_queue("q");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    sharing_close();
    return 0;
}

static void expect_after(int64_t ms, char member, const char *result)
{
    node_pass_ms(ms - 1);
    assert_string_equal(sharing_result(member), "waits");
    node_pass_ms(1);
    assert_string_equal(sharing_result(member), result);
}

static void enable_dead_letters(void)
{
    node_add_topic("dlq.q", "1");
    node_set_topic("dlq.q", "errors.deadletterqueue.group.enable", "true");
    node_set_group("g", "errors.deadletterqueue.copy.record.enable", "true");
    node_set_group("g", "errors.deadletterqueue.topic.name", "dlq.q");
}

static void the_next_record_of_a_key_waits_until_the_acknowledgement_is_stored(void **state)
{
    (void)state;
    node_set_group("g", "penstock.share.order", "key");
    node_produce("q", 0, "k=a k=b l=c keyless keyless");
    assert_string_equal(sharing_fetch('a'), "0 2-4");
    assert_string_equal(sharing_fetch('b'), "waits");
    node_assign(SHARE_STATE_TOPIC, 0, "12", "12"); /* the follower stands for a slow disk */
    assert_string_equal(sharing_ack('a', 0, 0, ACK_ACCEPT), "waits");
    assert_string_equal(sharing_result('b'), "waits");
    node_replicate(SHARE_STATE_TOPIC, 0, 2);
    assert_string_equal(sharing_result('b'), "1");

    node_set_group("g", "penstock.share.order", "none");
    node_produce("q", 0, "k=d");
    assert_string_equal(sharing_ack('a', 2, 2, ACK_ACCEPT), "waits");
    assert_string_equal(sharing_fetch('c'), "5");
}

static void locks_and_backoffs_end_on_time(void **state)
{
    (void)state;
    node_set_group("g", "penstock.share.retry.backoff.ms", "0,200");
    sharing.next.wait_ms = 3 * LOCK_MS;
    node_produce("q", 0, "a b");
    assert_string_equal(sharing_fetch('a'), "0-1");
    node_pass_ms(1000);
    assert_string_equal(sharing_ack('a', 1, 1, ACK_RENEW), "");
    sharing_fetch('b');
    expect_after(LOCK_MS - 1000, 'b', "0#2");
    assert_string_equal(sharing_ack('a', 0, 0, ACK_ACCEPT), "INVALID_RECORD_STATE");
    node_set_group("g", "share.renew.acknowledge.enable", "false");
    assert_string_equal(sharing_ack('a', 1, 1, ACK_RENEW), "INVALID_RECORD_STATE");
    assert_string_equal(sharing_ack('a', 1, 1, ACK_ACCEPT), "");
    sharing_ack('b', 0, 0, ACK_RELEASE);
    sharing_disconnect('a');
    sharing_disconnect('b');
    assert_int_equal(sharing_stats().partitions->delayed, 1);
    sharing_fetch('c');
    expect_after(200 + 1, 'c', "0#3"); /* the broker rounds up */
    sharing_ack('c', 0, 0, ACK_REJECT);
    sharing_disconnect('c');
    node_pass_ms(LOCK_MS);
    assert_int_equal(sharing_stats().partition_count, 0);
}

static void each_outcome_is_counted(void **state)
{
    struct share_stats stats;

    (void)state;
    node_set_group("g", "share.delivery.count.limit", "2");
    node_produce("q", 0, "a b c d e f g h i j");
    add_queue("p");
    sharing_fetch('a');
    sharing_ack('a', 1, 2, ACK_ACCEPT);
    sharing_ack('a', 3, 5, ACK_REJECT);
    sharing_ack('a', 6, 9, ACK_RELEASE);
    stats = sharing_stats();
    assert_true(stats.session_count == 1 && stats.partition_count == 2 &&
                str_equal_text(stats.partitions[0].topic, "p"));
    assert_true(stats.partitions[1].acquired == 1 && stats.partitions[1].blocked_ms == 0);
    assert_string_equal(sharing_fetch('a'), "6-9#2|");
    node_pass_ms(LOCK_MS);
    stats = sharing_stats();
    assert_true(stats.counts.delivered == 14 && stats.counts.redelivered == 4 && stats.counts.accepted == 2 &&
                stats.counts.rejected == 3);
    assert_true(stats.counts.released == 4 && stats.counts.timed_out == 5 && stats.counts.exhausted == 4);
}

static void a_response_keeps_to_its_limits(void **state)
{
    int64_t batch_bytes = (int64_t)records_at(0, 0, "a a").length;

    (void)state;
    node_produce("q", 0, "a a|a a|a a|a a|a a|a a|a a");
    sharing.next.bytes_max = 1;
    assert_string_equal(sharing_fetch('a'), "0-1");
    sharing.next.bytes_max = 2 * batch_bytes;
    assert_string_equal(sharing_fetch('a'), "2-5");
    sharing.next.records_max = 2;
    assert_string_equal(sharing_fetch('a'), "6-7");
    sharing.next.records_max = 1;
    assert_string_equal(sharing_fetch('a'), "8-9");
    sharing.next.is_strict = true;
    assert_string_equal(sharing_fetch('a'), "10");
    sharing.next.records_max = 0;
    assert_string_equal(sharing_fetch('a'), "");

    add_queue("urgent");
    node_set_topic("urgent", "penstock.share.priority", "1");
    node_produce("urgent", 0, "a a|a a|a a");
    sharing.next.records_max = 9;
    assert_string_equal(sharing_fetch('a'), "|0-3");
    sharing.next.bytes_max = 1 << 20;
    sharing.next.records_max = 4;
    assert_string_equal(sharing_fetch('a'), "11-12|4-5");
}

static void waiting_members_and_equal_partitions_take_turns(void **state)
{
    (void)state;
    sharing.next.records_max = 1;
    add_queue("r");
    sharing_fetch('a');
    sharing_fetch('b');
    node_produce("q", 0, "a|b|c|d");
    assert_string_equal(sharing_result('a'), "0|");
    assert_string_equal(sharing_result('b'), "1|");
    node_produce("r", 0, "a|b");
    assert_string_equal(sharing_fetch('a'), "2|");
    assert_string_equal(sharing_fetch('a'), "|0");
    sharing.next.forgotten = sharing.keys + 1;
    sharing.next.forgotten_count = 1;
    sharing.key_count = 0;
    assert_string_equal(sharing_fetch('a'), "3");
    sharing_fetch('a');
    expect_after(SHARING_WAIT_MS, 'a', "");
}

static void a_fetch_waits_for_its_minimum_of_bytes(void **state)
{
    (void)state;
    add_queue("r");
    sharing.next.bytes_min = 1000;
    sharing_fetch('a');
    node_produce("q", 0, "a*500");
    assert_string_equal(sharing_result('a'), "waits");
    node_produce("r", 0, "a*500");
    assert_string_equal(sharing_result('a'), "0|0");
    sharing_fetch('a');
    node_pass_ms(100);
    node_produce("q", 0, "b");
    expect_after(SHARING_WAIT_MS - 100, 'a', "1|");
    sharing_ack('a', 1, 1, ACK_RELEASE);
    assert_string_equal(sharing_fetch('a'), "1#2|");
}

static void released_records_share_a_response_even_if_they_are_far_apart(void **state)
{
    (void)state;
    node_produce("q", 0, "a a a a a a a a a|b|c|x*70000|d");
    sharing_fetch('a');
    for (int64_t offset = 0; offset <= 12; offset += 2)
        sharing_ack('a', offset, offset, ACK_RELEASE);
    node_produce("q", 0, "e");
    assert_string_equal(sharing_fetch('b'), "0#2 2#2 4#2 6#2 8#2 10#2 12#2 13");
}

static void failing_records_go_out_in_ever_smaller_numbers(void **state)
{
    static const char *const deliveries[] = {"0-15", "0-15#2", "0-15#3", "0-15#4", "0-7#5", "0-3#6", "0#7"};

    (void)state;
    node_set_group("g", "share.delivery.count.limit", "7");
    node_produce("q", 0, "a a a a a a a a a a a a a a a a");
    sharing.next.records_max = 0;
    sharing_fetch('b'); /* keeps the share partition in memory */
    sharing.next.records_max = 500;
    for (int i = 0; i < 7; i++) {
        assert_string_equal(sharing_fetch('a'), deliveries[i]);
        sharing_disconnect('a');
    }
    node_delete_records("q", 0, 14);
    node_produce("q", 0, "new");
    assert_string_equal(sharing_fetch('a'), "14-15#5");
}

static void dead_letters_that_block_the_window_are_reported_once(void **state)
{
    (void)state;
    node_set_group("g", "share.partition.max.record.locks", "100");
    for (int i = 0; i < 15; i++)
        node_produce("q", 0, "a a a a a a a a");
    sharing.next.is_strict = true;
    assert_string_equal(sharing_fetch('a'), "0-99");
    node_pass_ms(1000);
    node_set_group("g", "errors.deadletterqueue.topic.name", "dlq.q");
    sharing_ack('a', 2, 99, ACK_REJECT);
    node_pass_ms(9999);
    assert_int_equal(sharing_stats().partitions->blocked_ms, 9999);
    assert_int_equal(node_logged("coordinator.share.blocked"), 0);
    node_pass_ms(1);
    assert_int_equal(node_logged("too many dead letters"), 1);
    assert_string_equal(sharing_fetch('b'), "waits");
    assert_int_equal(node_logged("coordinator.share.blocked"), 1);
    enable_dead_letters();
    assert_string_equal(sharing_result('b'), "100-119");
    node_pass_ms(1);
    assert_int_equal(sharing_stats().partitions->blocked_ms, 0);
}

static void changed_rules_apply_to_records_that_are_in_flight(void **state)
{
    (void)state;
    node_set_group("g", "penstock.share.filter", "tag:1|2");
    node_produce(
        "q", 0,
        "a;tag=1 b;tag=2;penstock-ttl-ms=100 c;tag=2;penstock-ttl-ms=101 d e;tag=2;penstock-ttl-ms=x");
    assert_string_equal(sharing_fetch('a'), "0-2 4");
    sharing_ack('a', 0, 2, ACK_RELEASE);
    node_pass_ms(100);
    node_set_group("g", "penstock.share.filter", "tag:2");
    assert_string_equal(sharing_fetch('a'), "1-2#2");
    sharing_ack('a', 1, 2, ACK_RELEASE);
    node_set_group("g", "penstock.share.expiry.enable", "true");
    assert_string_equal(sharing_fetch('a'), "2#3");
    sharing_fetch('a');
    assert_true(sharing_stats().counts.filtered == 2 && sharing_stats().counts.expired == 1);
    assert_int_equal(node_logged("coordinator.share.ttl"), 1);
    assert_int_equal(node_logged("offset=4 reason"), 1);
}

static void aborted_deleted_and_expired_records_are_skipped_with_and_without_rules(void **state)
{
    (void)state;
    node_set_group("g", "share.isolation.level", "read_committed");
    node_set_topic("q", "penstock.ttl.ms", "1000");
    for (int32_t round = 0; round < 2; round++) {
        node_produce("q", 0, "deleted|expired");
        node_delete_records("q", 0, 6 * round + 1);
        node_pass_ms(5000);
        for (int32_t i = 0; i < 2; i++) {
            node_append(
                "q", 0,
                records_with((struct record_batch_settings){.producer_id = 5, .base_sequence = 2 * round + i},
                             "a"));
            assert_string_equal(sharing_fetch('a'), "waits");
            node_end_txn("q", 0, 5, i == 1);
        }
        assert_string_equal(sharing_result('a'), round == 0 ? "4" : "10");
        sharing_ack('a', 6 * round + 4, 6 * round + 4, ACK_ACCEPT);
        assert_int_equal(sharing_stats().partitions->start_offset, 6 * round + 6);
        node_set_group("g", "penstock.share.order", "key");
    }
}

static void a_large_batch_is_filtered_in_several_steps(void **state)
{
    (void)state;
    node_set_group("g", "penstock.share.filter", "tag:1");
    node_append("q", 0,
                records_with((struct record_batch_settings){.codec = COMPRESS_LZ4},
                             "x*900000 x*900000 a;tag=1 x*900000 x*900000 b;tag=1"));
    node.reading_us = 5000;
    sharing.next.wait_ms = LOCK_MS;
    assert_string_equal(sharing_fetch('a'), "2");
    node.reading_us = 0;
    node_pass_ms(4000);
    assert_true(memory_budget_used() > 10000);
    node_pass_ms(1000);
    assert_true(memory_budget_used() < 10000);
    assert_string_equal(sharing_fetch('a'), "5");
}

static void damaged_records_wait_for_their_repair(void **state)
{
    (void)state;
    node_produce("q", 0, "a|b");
    node_damage("q", 0, 1);
    for (int i = 0; i < 10; i++) { /* only records that are not recent are verified */
        node_pass_ms(1000);
        log_age_tail(partition_log(node_partition("q", 0)));
    }
    assert_string_equal(sharing_fetch('a'), "0");
    sharing_fetch('a');
    expect_after(SHORT_WAIT_MS, 'a', "KAFKA_STORAGE_ERROR");
    node_damage("q", 0, 1);
    assert_string_equal(sharing_fetch('a'), "1");
    log_dir_fail(node.dir, "a test");
    sharing_fetch('a');
    expect_after(SHORT_WAIT_MS, 'a', "KAFKA_STORAGE_ERROR");
}

static void a_user_with_the_most_sessions_gives_up_the_newest(void **state)
{
    (void)state;
    node.options.group_share_max_share_sessions = 3;
    sharing_fetch('a');
    sharing_fetch('b');
    sharing_fetch('c');
    sharing_fetch('d');
    expect_after(SHORT_WAIT_MS, 'd', "SHARE_SESSION_LIMIT_REACHED");
    sharing.next.user = STR_LITERAL("bob");
    sharing_fetch('d');
    assert_string_equal(sharing_result('c'), "");
    assert_string_equal(sharing_fetch('c'), "SHARE_SESSION_NOT_FOUND");
    sharing_fetch('c');
    expect_after(SHORT_WAIT_MS, 'c', "SHARE_SESSION_LIMIT_REACHED");
    sharing.next.user = STR_LITERAL("carol");
    sharing_fetch('c');
    assert_string_equal(sharing_result('b'), "");
    assert_string_equal(sharing_result('d'), "waits");
}

static void dead_letters_stand_in_for_records_that_cannot_be_read(void **state)
{
    (void)state;
    node_set_group("g", "errors.deadletterqueue.topic.name", "dlq.q");
    node_produce("q", 0, "a|b c d|e f|g*200000 h*200000");
    sharing_fetch('a');
    sharing_ack('a', 0, 1, ACK_REJECT);
    sharing_ack('a', 3, 7, ACK_REJECT);
    node_damage("q", 0, 4);
    node_delete_records("q", 0, 1);
    sharing_disconnect('a');
    node_set_group("g", "errors.deadletterqueue.copy.record.enable", "true");
    enable_dead_letters();
    assert_log("dlq.q", 0, "null b d null null g*200000|h*200000");
    assert_string_equal(records_text(node_read("dlq.q", 0), "__dlq.errors.offset"), "0 1 3 4 5 6|7");
    assert_int_equal(records_info(node_read("dlq.q", 0)).max_timestamp_ms, node_wall_ms());
    assert_int_equal(sharing_stats().counts.dead_letters, 7);
}

static void rejected_records_wait_while_their_topic_is_unusable(void **state)
{
    static const char *const names[] = {"no name", "other", "dlq.missing", "dlq.closed"};
    static const enum kafka_error errors[] = {KAFKA_POLICY_VIOLATION, KAFKA_POLICY_VIOLATION,
                                              KAFKA_UNKNOWN_TOPIC_OR_PARTITION, KAFKA_INVALID_CONFIG};

    (void)state;
    node_add_topic("dlq.closed", "1");
    node_produce("q", 0, "a b c d");
    sharing_fetch('a');
    for (int64_t i = 0; i < 4; i++) {
        node_set_group("g", "errors.deadletterqueue.topic.name", names[i]);
        sharing_ack('a', i, i, ACK_REJECT);
        assert_int_equal(sharing_stats().partitions->archiving, i + 1);
        assert_int_equal(sharing_stats().partitions->dead_letter_error, errors[i]);
        assert_string_equal(node_end_topic_creation(), "");
    }
    node.options.errors_deadletterqueue_auto_create = true;
    node_set_group("g", "errors.deadletterqueue.topic.name", "dlq.new");
    for (unsigned attempt = 0; attempt < 2; attempt++) {
        node_pass_ms(2000);
        assert_int_equal(node_logged("target=dlq.new"), attempt);
        assert_string_equal(node_end_topic_creation(), "dlq.new");
    }
    node_set_group("g", "errors.deadletterqueue.topic.name", NULL);
    assert_int_equal(sharing_stats().partitions->dead_letter_error, KAFKA_NONE);
    assert_int_equal(CALL(SUMMARIZE, .partition = 0)->start_offset, 4);
}

static void reload_coordinator(void)
{
    node_assign(SHARE_STATE_TOPIC, 0, "1", "");
    node_assign(SHARE_STATE_TOPIC, 0, "1", "1");
}

static void the_coordinator_keeps_its_fences_through_pruning_and_reloading(void **state)
{
    struct state_batch batch = {8, 9, RECORD_ARCHIVED, 2};

    (void)state;
    assert_int_equal(CALL(INITIALIZE, .state_epoch = 3, .start_offset = -2)->error, KAFKA_INVALID_REQUEST);
    assert_int_equal(CALL(INITIALIZE, .partition = -1)->error, KAFKA_INVALID_REQUEST);
    assert_int_equal(CALL(INITIALIZE, .partition = 1)->error, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    CALL(READ, .leader_epoch = 4);
    CALL(INITIALIZE, .state_epoch = 3, .start_offset = -1);
    assert_int_equal(CALL(SUMMARIZE, .partition = 0)->delivery_complete_count, -1);
    CALL(WRITE, .state_epoch = 3, .leader_epoch = 4, .start_offset = 6, .delivery_complete_count = 1);
    CALL(WRITE, .state_epoch = -1, .leader_epoch = -1, .start_offset = -1, .delivery_complete_count = 2,
         .batches = &batch, .batch_count = 1);
    CALL(WRITE, .state_epoch = 3, .leader_epoch = 4, .start_offset = 5, .delivery_complete_count = 9);
    for (int round = 0; round < 3; round++) {
        const struct share_state_item *summary = CALL(SUMMARIZE, .partition = 0);

        assert_true(summary->state_epoch == 3 && summary->leader_epoch == 4 && summary->start_offset == 6 &&
                    summary->delivery_complete_count == 2);
        assert_int_equal(CALL(READ, .leader_epoch = 4)->batch_count, 1);
        assert_int_equal(CALL(READ, .leader_epoch = 3)->error, KAFKA_FENCED_LEADER_EPOCH);
        assert_int_equal(CALL(INITIALIZE, .state_epoch = 2)->error, KAFKA_FENCED_STATE_EPOCH);
        if (round == 1) {
            node_pass_ms(node.options.share_state_topic_prune_interval_ms);
            assert_int_equal(node_offsets(SHARE_STATE_TOPIC, 0).start, 0);
            node_pass_ms(node.options.share_state_topic_prune_interval_ms);
            assert_int_equal(node_offsets(SHARE_STATE_TOPIC, 0).start,
                             node_offsets(SHARE_STATE_TOPIC, 0).end - 1);
        }
        reload_coordinator();
    }
    CALL(INITIALIZE, .state_epoch = -1);
    assert_int_equal(CALL(READ, .leader_epoch = 4)->batch_count, 0);
    CALL(DELETE, .partition = 0);
    reload_coordinator();
    assert_int_equal(CALL(READ, .leader_epoch = 4)->error, KAFKA_INVALID_REQUEST);
}

/* Rejects offset 1 and accepts offset 3, as a member does that tries again after each error. */
static void finish_two_records(void)
{
    faults_suspend(true);
    enable_dead_letters();
    node_set_group("g", "penstock.share.order", "key");
    node_set_group("g", "penstock.share.filter", "tag:1");
    node_produce("q", 0, "x k=a;tag=1 x k=b;tag=1");
    faults_suspend(false);
    for (int round = 0; round < 5; round++) {
        int offset;

        for (sharing_fetch('a'); strcmp(sharing_result('a'), "waits") == 0;)
            node_pass_ms(SHARING_WAIT_MS);
        offset = sharing_result('a')[0] - '0';
        assert_true(offset != 0 && offset != 2);
        if (offset == 1 || offset == 3)
            sharing_ack('a', offset, offset, offset == 1 ? ACK_REJECT : ACK_ACCEPT);
        node_pass_ms(1000);
        if (round == 0)
            reload_coordinator();
    }
    faults_suspend(true);
    assert_int_equal(CALL(SUMMARIZE, .partition = 0)->start_offset, 4);
    assert_int_equal(strncmp(records_text(node_read("dlq.q", 0), NULL), "k=a", 3), 0);
    assert_true(sharing_stats().counts.accepted > 0);
}

static void no_record_is_lost_whichever_allocation_fails(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, finish_two_records, set_up, tear_down);
}

static void accept_the_middle_record(void)
{
    bool is_accepted;

    faults_suspend(true);
    node.options.share_updates_per_snapshot = 0;
    node_produce("q", 0, "a b c");
    assert_string_equal(sharing_fetch('a'), "0-2");
    faults_suspend(false);
    is_accepted = sharing_ack('a', 1, 1, ACK_ACCEPT)[0] == '\0';
    reload_coordinator();
    faults_suspend(true);
    reload_coordinator();
    assert_int_equal(CALL(SUMMARIZE, .partition = 0)->start_offset, 0);
    if (is_accepted)
        assert_int_equal(CALL(SUMMARIZE, .partition = 0)->delivery_complete_count, 1);
}

static void an_acknowledgement_within_a_batch_is_stored_or_refused(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, accept_the_middle_record, set_up, tear_down);
}

static void start_other_shares(void)
{
    struct shares *shares = NULL;
    enum pst_status status;

    faults_allow(true);
    status = shares_start(&sharing.shares->settings, &shares);
    faults_suspend(true);
    if (shares == NULL) {
        assert_int_equal(status, PST_NOMEM);
        return;
    }
    assert_int_equal(hashmap_count(shares->groups), 0);
    shares_begin_stop(shares);
    shares_stop(shares);
    shares_drain(shares);
    shares_free(shares);
}

static void a_start_without_memory_fails_cleanly(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, start_other_shares, set_up, tear_down);
}

static void a_fetch_that_may_not_wait_counts_as_request_time(void **state)
{
    (void)state;
    sharing_fetch('a');
    expect_after(SHARING_WAIT_MS, 'a', "");
    assert_true(sharing_has_waited('a'));
    sharing.next.wait_ms = 0;
    assert_string_equal(sharing_fetch('a'), "");
    assert_false(sharing_has_waited('a'));
}

static void all_sessions_together_have_a_limit_of_partitions(void **state)
{
    (void)state;
    sharing.shares->session_partition_count += SESSION_PARTITIONS_MAX - 1;
    node_produce("q", 0, "a");
    assert_string_equal(sharing_fetch('a'), "0");
    sharing_fetch('b');
    node_pass_ms(SHORT_WAIT_MS);
    assert_string_equal(sharing_result('b'), "SHARE_SESSION_LIMIT_REACHED");
    sharing.shares->session_partition_count -= SESSION_PARTITIONS_MAX - 1;
}

static void a_rejected_record_is_kept_if_its_leader_changes_before_it_is_copied(void **state)
{
    (void)state;
    enable_dead_letters();
    node_produce("q", 0, "a");
    sharing_fetch('a');
    node.holds_workers = true;
    sharing_ack('a', 0, 0, ACK_REJECT);
    node_assign("q", 0, "1", "");
    node.holds_workers = false;
    node_settle();
    assert_log("dlq.q", 0, "");
    node_assign("q", 0, "1", "1");
    sharing_fetch('b');
    assert_log("dlq.q", 0, "a");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(the_next_record_of_a_key_waits_until_the_acknowledgement_is_stored),
        TEST(locks_and_backoffs_end_on_time),
        TEST(each_outcome_is_counted),
        TEST(a_response_keeps_to_its_limits),
        TEST(waiting_members_and_equal_partitions_take_turns),
        TEST(a_fetch_waits_for_its_minimum_of_bytes),
        TEST(released_records_share_a_response_even_if_they_are_far_apart),
        TEST(failing_records_go_out_in_ever_smaller_numbers),
        TEST(dead_letters_that_block_the_window_are_reported_once),
        TEST(changed_rules_apply_to_records_that_are_in_flight),
        TEST(aborted_deleted_and_expired_records_are_skipped_with_and_without_rules),
        TEST(a_large_batch_is_filtered_in_several_steps),
        TEST(damaged_records_wait_for_their_repair),
        TEST(a_user_with_the_most_sessions_gives_up_the_newest),
        TEST(dead_letters_stand_in_for_records_that_cannot_be_read),
        TEST(rejected_records_wait_while_their_topic_is_unusable),
        TEST(the_coordinator_keeps_its_fences_through_pruning_and_reloading),
        TEST(no_record_is_lost_whichever_allocation_fails),
        TEST(an_acknowledgement_within_a_batch_is_stored_or_refused),
        TEST(a_start_without_memory_fails_cleanly),
        TEST(a_fetch_that_may_not_wait_counts_as_request_time),
        TEST(all_sessions_together_have_a_limit_of_partitions),
        TEST(a_rejected_record_is_kept_if_its_leader_changes_before_it_is_copied),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
