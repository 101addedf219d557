/* Delayed delivery from the topic w to the topic t, step by step (broker/services/relay/README.md). */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/partition/partition_log.h"
#include "broker/services/relay/progress.h"
#include "common/os/memory_budget.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/lockstep.h"
#include "tests/sim/node/relaying.h"

#include <errno.h>
#include <stdlib.h>

#define IN_MS(ms)      ";penstock-delay-ms=" #ms
#define CANCEL(offset) "x;penstock-cancel=" #offset
#define RETRY_MS       10
#define RETRY_MS_MAX   1000
#define SAVE_MS        1000
#define POSTPONED_MS   5000

static int set_up(void **state)
{
    (void)state;
    relaying_open();
    node_add_topic("w", "1");
    node_add_topic("t", "1");
    node_set_topic("w", "penstock.deliver.to", "t");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    relaying_close();
    return 0;
}

static void lead_again(const char *replicas)
{
    node_assign("w", 0, replicas, "");
    node_assign("w", 0, replicas, replicas);
}

static struct record_batch_info receive(const char *text, enum kafka_error error)
{
    struct wire_records batch = network_respond_produce(2, error);

    assert_records(batch, text);
    return records_info(batch);
}

/* Returns the floor of the progress record with which the log ends, or -1 if it ends otherwise. */
static int64_t saved_floor(void)
{
    struct wire_records log = node_read("w", 0);
    struct relay_progress progress = {.offsets =
                                          arena_array(node.arena, PROGRESS_OFFSETS_MAX, sizeof(int64_t))};
    struct record_batch_info info;

    for (info = records_info(log); info.size_bytes < log.length; info = records_info(log)) {
        log.at += info.size_bytes;
        log.length -= info.size_bytes;
    }
    return relay_progress_decode(log.at, &info, &progress) == PST_OK ? progress.floor : -1;
}

static void records_go_exactly_when_they_are_due(void **state)
{
    (void)state;
    node_set_topic("w", "penstock.deliver.delay.ms", "300");
    node_produce("w", 0, "c" IN_MS(700) " k=b a" IN_MS(299) " tomorrow" IN_MS(90000000));
    assert_int_equal(relaying_status("w").waiting, 4);
    assert_int_equal(relaying_status("w").next_due_ms, node_wall_ms() + 299);
    node_pass_ms(298);
    assert_log("t", 0, "");
    node_pass_ms(2);
    assert_log("t", 0, "a|k=b");
    assert_int_equal(relaying_status("w").lateness_ms, 0);
    node.disk.clock.wall_base_ms += 1000; /* the relay looks at the clock four times a second */
    node_pass_ms(250);
    assert_string_equal(records_text(node_read("t", 0), "penstock-origin"), "w/0/2|w/0/1|w/0/0");
    assert_string_equal(records_text(node_read("t", 0), "penstock-delay-ms"), "");
    assert_int_equal(relaying_status("w").lateness_ms, 850);
    assert_int_equal(relaying_status("w").moved, 3);
    assert_int_equal(relaying_status("w").waiting, 1);
    assert_int_equal(node_logged("relay."), 0);
}

static void a_due_record_waits_until_earlier_cancellations_are_read(void **state)
{
    (void)state;
    node_produce("w", 0, "cancelled" IN_MS(100) " kept" IN_MS(100));
    for (int i = 0; i < 4; i++)
        node_append("w", 0, records_at(0, -1, "x*400000" IN_MS(9000)));
    node_append("w", 0, records_at(0, -1, CANCEL(0)));
    assert_int_equal(partition_flush(node_partition("w", 0)), PST_OK);
    manual_clock_advance_ms(&node.disk.clock, 100);
    node_settle();
    assert_log("t", 0, "kept");
}

static void a_record_waits_for_the_rest_of_its_transaction(void **state)
{
    static const char *const batches[] = {"cancelled", "x*600000" IN_MS(9000), CANCEL(2), "committed"};

    (void)state;
    node_append("w", 0, records_with((struct record_batch_settings){.producer_id = 5}, "aborted"));
    node_end_txn("w", 0, 5, false);
    for (int32_t i = 0; i < 4; i++)
        node_append("w", 0,
                    records_with((struct record_batch_settings){.producer_id = 5, .base_sequence = i + 1},
                                 batches[i]));
    node_pass_ms(10);
    assert_log("t", 0, "");
    node_end_txn("w", 0, 5, true);
    assert_log("t", 0, "committed");
}

static void a_batch_is_sent_after_its_announcement_is_committed_and_again_by_the_next_leader(void **state)
{
    struct record_batch_info first, again;

    (void)state;
    node_assign("t", 0, "2", "2");
    node_assign("w", 0, "12", "12");
    node_produce("w", 0, "a b c" IN_MS(5000));
    node_replicate("w", 0, 2);
    assert_int_equal(network_pending(), 0);
    lead_again("12");
    node_pass_ms(2000);
    assert_int_equal(network_pending(), 0);
    assert_int_equal(relaying_status("w").waiting, -1);
    node_replicate("w", 0, 2);
    lead_again("1");
    first = receive("a b", KAFKA_NONE);
    again = receive("a b", KAFKA_NONE);
    assert_true(again.producer_id == first.producer_id && again.base_sequence == first.base_sequence);
    assert_int_equal(relaying_status("w").lateness_ms, -1);
    network_expect_after(3000);
    again = receive("c", KAFKA_NONE);
    assert_true(again.producer_id != first.producer_id && again.base_sequence == 0);
    node_produce("w", 0, "d"); /* the broker stops during this request */
}

static void a_failed_batch_keeps_its_sequence_unless_the_target_cannot_have_it(void **state)
{
    struct record_batch_info first, next;

    (void)state;
    node_assign("t", 0, "2", "2");
    node_produce("w", 0, "a b");
    first = receive("a b", KAFKA_NONE);
    node_produce("w", 0, "c");
    for (int i = 0; i < 9; i++) {
        next = receive("c", KAFKA_REQUEST_TIMED_OUT);
        assert_true(next.producer_id == first.producer_id && next.base_sequence == 2);
        node_produce("w", 0, "later" IN_MS(90000));
        node_set_group("unrelated", "share.isolation.level", "read_committed");
        network_expect_after(i < 7 ? RETRY_MS << i : RETRY_MS_MAX);
    }
    assert_problem("w", "too few in-sync replicas");
    assert_int_equal(node_logged("relay.blocked"), 1);
    receive("c", KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
    node_set_topic("t", "retention.ms", "-1"); /* a change of either topic ends the pause */
    next = receive("c", KAFKA_INVALID_PRODUCER_EPOCH);
    assert_true(next.producer_id != first.producer_id && next.base_sequence == 0);
    node_assign("w", 0, "12", "1");
    assert_int_not_equal(receive("c", KAFKA_NONE).producer_id, next.producer_id);
    assert_problem("w", "none");
    node_produce("w", 0, "d");
    receive("d", KAFKA_REQUEST_TIMED_OUT);
    network_expect_after(RETRY_MS);
}

static void deleted_records_are_left_out_even_of_an_announced_batch(void **state)
{
    int64_t producer_id;

    (void)state;
    node_assign("t", 0, "2", "2");
    node_produce("w", 0, "gone" IN_MS(500) "|a|b");
    receive("a b", KAFKA_REQUEST_TIMED_OUT);
    node_delete_records("w", 0, 2);
    node_pass_ms(RETRY_MS);
    receive("b", KAFKA_REQUEST_TIMED_OUT);
    node_pass_ms(2 * RETRY_MS);
    producer_id = receive("b", KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER).producer_id;
    assert_int_equal(relaying_status("w").waiting, 0);
    node_produce("w", 0, "c");
    assert_int_not_equal(receive("c", KAFKA_REQUEST_TIMED_OUT).producer_id, producer_id);
    node_delete_records("w", 0, -1);
    node_pass_ms(RETRY_MS_MAX);
    assert_int_equal(network_pending(), 0);
    assert_problem("w", "none");
}

static void a_record_that_is_deleted_while_it_moves_stays_deleted(void **state)
{
    struct uuid id = node_topic_id("w");
    char id_text[UUID_TEXT_LENGTH + 1];
    long long sent_ms = node_wall_ms();
    int64_t start;

    (void)state;
    uuid_format(&id, id_text);
    node_produce("w", 0, "a" IN_MS(500) "|b" IN_MS(500));
    assert_int_equal(partition_raise_start(node_partition("w", 0), 1, &start), PST_OK);
    for (int i = 0; i < 2; i++) {
        const char *copy = arena_printf(
            node.arena, "moved%d;penstock-moved-from=%d/%lld;penstock-topic-id=%s;penstock-deliver-at=%lld",
            i, i, sent_ms, id_text, sent_ms + 500);
        struct wire_records batch = records_at(0, -1, copy);
        struct log_append append = {.bytes = (uint8_t *)(uintptr_t)batch.at,
                                    .size_bytes = (uint32_t)batch.length,
                                    .origin = APPEND_FROM_COORDINATOR,
                                    .leader_epoch = PARTITION_ANY_EPOCH};

        partition_append_blocking(node_partition("w", 0), &append);
        assert_int_equal(append.outcome, APPEND_OK);
    }
    node_pass_ms(1000);
    assert_log("t", 0, "moved1");
}

static void no_batch_is_built_while_a_purge_deletes_its_records(void **state)
{
    (void)state;
    node_partition("w", 0)->is_outlet_held = true;
    node_produce("w", 0, "a");
    node_delete_records("w", 0, -1);
    node_partition("w", 0)->is_outlet_held = false;
    node_produce("w", 0, "b");
    node_pass_ms(RETRY_MS);
    assert_log("t", 0, "b");
}

static void records_follow_the_target_when_it_is_replaced_or_grows(void **state)
{
    (void)state;
    node_assign("w", 1, "1", "1");
    node_assign("t", 0, "2", "2");
    node_produce("w", 1, "a");
    receive("a", KAFKA_REQUEST_TIMED_OUT);
    node_delete_topic("t");
    node_produce("w", 0, "b");
    node_pass_ms(RETRY_MS_MAX);
    assert_problem("w", "does not exist");
    assert_int_equal(node_offsets("w", 0).end + node_offsets("w", 1).end, 3); /* nothing more is announced */
    node_add_topic("t", "1 1");
    assert_log("t", 0, "b");
    assert_log("t", 1, "a");
    node_assign("w", 2, "1", "1");
    node_produce("w", 2, "c");
    node_assign("t", 2, "2", "2");
    node_produce("w", 2, "d");
    assert_int_equal(receive("d", KAFKA_NONE).base_sequence, 0);
    node_add_topic("u", "2");
    node_set_topic("w", "penstock.deliver.to", "u");
    node_produce("w", 0, "e");
    assert_int_equal(receive("e", KAFKA_NONE).base_sequence, 0);
}

static void a_record_that_the_target_refuses_does_not_hold_up_the_others(void **state)
{
    (void)state;
    node_produce("w", 0, "keyless" IN_MS(10) " k=x*3000" IN_MS(20) " k=y*900" IN_MS(20) " k=z*900" IN_MS(20));
    node_set_topic("t", "cleanup.policy", "compact");
    node_set_topic("t", "max.message.bytes", "1500");
    node_pass_ms(10);
    assert_problem("w", "has no key");
    node_pass_ms(10);
    assert_problem("w", "too large");
    node_set_topic("t", "max.message.bytes", NULL);
    node_delete_records("w", 0, 1);
    node_pass_ms(POSTPONED_MS - 1);
    assert_log("t", 0, "k=y*900|k=z*900");
    node_pass_ms(1);
    assert_log("t", 0, "k=y*900|k=z*900|k=x*3000");
    node_pass_ms(2 * POSTPONED_MS);
    assert_problem("w", "none");
}

static void progress_is_saved_once_after_a_second_and_lets_retention_go_on(void **state)
{
    struct log *log = partition_log(node_partition("w", 0));

    (void)state;
    node_set_topic("w", "retention.ms", "1");
    node_produce("w", 0, "a b" IN_MS(90000));
    node_pass_ms(SAVE_MS);
    assert_int_equal(saved_floor(), 1);
    node_pass_ms(3 * SAVE_MS);
    assert_int_equal(log_retain(log), 0);
    node_produce("w", 0, CANCEL(1));
    node_pass_ms(SAVE_MS - 1);
    assert_int_equal(saved_floor(), -1);
    node_pass_ms(1);
    assert_int_equal(saved_floor(), 5);
    node_pass_ms(3 * SAVE_MS);
    assert_int_equal(log_retain(log), 1);
    lead_again("1");
    node_pass_ms(3 * SAVE_MS);
    assert_int_equal(node_offsets("w", 0).end, 6);
    assert_log("t", 0, "a");
}

static void a_new_leader_finds_the_progress_behind_many_records(void **state)
{
    (void)state;
    node_produce("w", 0, "first" IN_MS(9000) " a b" IN_MS(10));
    node_pass_ms(2 * SAVE_MS);
    for (int i = 0; i < 1500; i++)
        node_append("w", 0, records_at(0, -1, "c" IN_MS(5000) " c" IN_MS(5000) " c" IN_MS(5000)));
    lead_again("1");
    assert_int_equal(relaying_status("w").waiting, 4501);
    node_pass_ms(5000 + SAVE_MS);
    lead_again("1");
    assert_int_equal(relaying_status("w").waiting, 1);
    assert_int_equal(node_offsets("t", 0).end, 4502);
}

static void nothing_is_sent_while_the_progress_cannot_be_stored(void **state)
{
    (void)state;
    node_produce("w", 0, "a" IN_MS(10) " b" IN_MS(9000));
    node_set_topic("w", "min.insync.replicas", "2");
    node_assign("w", 0, "12", "1");
    node_pass_ms(10);
    assert_problem("w", "delay topic has too few");
    failing.pwritev_errno = ENOSPC;
    node_assign("w", 0, "1", "1");
    assert_problem("w", "delay topic's disk is full");
    assert_log("t", 0, "");
    failing.pwritev_errno = 0;
    node_pass_ms(2 * RETRY_MS);
    assert_log("t", 0, "a");

    node_assign("t", 0, "2", "2");
    node_pass_ms(SAVE_MS);
    node_assign("w", 0, "12", "12");
    node_pass_ms(9000);
    partition_cancel_all_acks(node_partition("w", 0));
    node_settle();
    assert_problem("w", "accepts no writes");
    assert_true(relaying_status("w").waiting == -1 && relaying_status("w").next_due_ms == INT64_MAX);
    node_pass_ms(RETRY_MS_MAX);
    assert_int_equal(network_pending(), 0);
    node_replicate("w", 0, 2);
    receive("b", KAFKA_NONE);
    node_assign("w", 0, "1", "1");
    node_append("w", 0, records_at(0, -1, "c"));
    log_dir_fail(node.dir, "a test");
    node_pass_ms(SAVE_MS);
    assert_problem("w", "offline");
}

static void expect_stop_at_damage(int64_t offset, const char *before, const char *after)
{
    node_pass_ms(RETRY_MS_MAX);
    assert_problem("w", "damaged");
    assert_log("t", 0, before);
    node_damage("w", 0, offset);
    node_pass_ms(RETRY_MS_MAX + SAVE_MS);
    assert_log("t", 0, after);
    assert_problem("w", "none");
}

static void damage_stops_the_delivery_until_it_is_repaired(void **state)
{
    (void)state;
    node_append("w", 0, records_at(0, -1, "a"));
    node_damage("w", 0, 0);
    expect_stop_at_damage(0, "", "a");
    node_produce("w", 0, "x*9000" IN_MS(90000) " b" IN_MS(10));
    node_damage("w", 0, 3);
    expect_stop_at_damage(3, "a", "a|b");
    node_produce("w", 0, "c" IN_MS(10));
    node_damage("w", 0, 6);
    lead_again("1");
    expect_stop_at_damage(6, "a|b", "a|b|c");
}

static void large_compressed_records_are_delivered_in_several_steps(void **state)
{
    (void)state;
    node.reading_us = 3000;
    node_append("w", 0,
                records_with((struct record_batch_settings){.codec = COMPRESS_LZ4},
                             "c*400000" IN_MS(9000) " a*400000 b*400000 d*400000"));
    node_pass_ms(12000);
    assert_log("t", 0, "a*400000 b*400000|d*400000|c*400000");
    assert_int_equal(node_logged("relay."), 0);
    assert_int_equal(memory_budget_used(), 0);
}

static void a_cycle_or_an_invalid_setting_moves_nothing(void **state)
{
    static const char *const mistakes[][4] = {{"t", "penstock.deliver.to", "w", "cycle"},
                                              {"w", "penstock.deliver.delay.ms", "soon", "invalid"},
                                              {"w", "penstock.deliver.to", "no name", "invalid"}};

    (void)state;
    for (int i = 0; i < 3; i++) {
        node_set_topic(mistakes[i][0], mistakes[i][1], mistakes[i][2]);
        node_produce("w", 0, "a");
        assert_problem("w", mistakes[i][3]);
        assert_int_equal(node_offsets("t", 0).end, i);
        node_set_topic(mistakes[i][0], mistakes[i][1], NULL);
    }
    assert_int_equal(node_offsets("t", 0).end, 2);
}

static void the_status_sums_the_partitions_that_the_broker_leads(void **state)
{
    struct uuid id = node_topic_id("w");
    struct relay_status status, *all;
    unsigned count = 9;

    (void)state;
    node_assign("w", 1, "1", "1");
    node_assign("w", 2, "21", "21");
    node_produce("w", 0, "a b" IN_MS(300));
    node_produce("w", 1, "c" IN_MS(10) " d" IN_MS(15) " e" IN_MS(200));
    manual_clock_advance_ms(&node.disk.clock, 40);
    node_settle();
    status = relaying_status("w");
    assert_true(status.partitions == 2 && status.waiting == 2 && status.moved == 3);
    assert_true(status.lateness_ms == 30 && status.next_due_ms == node_wall_ms() + 160);
    assert_true(relay_delivery_status(node_relay, &id, 1, &status) && status.waiting == 1);
    assert_false(relay_delivery_status(node_relay, &id, 2, &status));
    for (int32_t i = 0; i < 2; i++) {
        node_damage("w", i, 0);
        node_assign("w", i, "1", "");
        node_assign("w", i, "1", "1");
        assert_int_equal(relaying_status("w").waiting, -1);
        assert_problem("w", "damaged");
        node_damage("w", i, 0);
        node_pass_ms(RETRY_MS);
    }
    node_set_topic("w", "penstock.copy.of", "missing");
    node_set_topic("t", "penstock.copy.of", "missing");
    all = relay_statuses(node_relay, NULL, &count);
    assert_int_equal(count, 3);
    assert_true(all[0].topic[0] == 't' && !all[1].is_copy && all[2].is_copy);
    free(all);
    node_delete_topic("w");
    assert_null(relay_statuses(node_relay, &id, &count));
    assert_int_equal(count, 0);
}

static void a_partition_that_is_not_ready_gets_its_task_soon(void **state)
{
    struct partition *partition = node_partition("w", 0);

    (void)state;
    node_append("w", 0, records_at(0, -1, "a"));
    partition->is_led = false;
    node_pass_ms(350);
    assert_int_equal(relaying_status("w").waiting, -1);
    partition->is_led = true;
    node_pass_ms(49);
    assert_log("t", 0, "");
    node_pass_ms(1);
    assert_log("t", 0, "a");
    node_pass_ms(2 * SAVE_MS);
    assert_int_equal(lockstep_next_us(), INT64_MAX); /* an idle relay does not poll */
}

static void deliver_around_an_election(void)
{
    node_append("w", 0, records_at(0, -1, "a k=b c" IN_MS(1500) " d" IN_MS(1500) " " CANCEL(3)));
    assert_int_equal(partition_flush(node_partition("w", 0)), PST_OK);
    node_pass_ms(500);
    lead_again("1");
    node_pass_ms(1500);
    assert_log("t", 0, "a k=b|c");
}

static void each_record_arrives_once_whichever_allocation_or_write_fails(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, deliver_around_an_election, set_up, tear_down);
    faults_sweep(ENOSPC, deliver_around_an_election, set_up, tear_down);
}

static enum pst_status decode_at(int64_t own_offset, int64_t floor, uint32_t count, int64_t offset)
{
    struct record_batch_builder *builder = record_batch_builder_new();
    struct relay_progress progress = {
        .floor = floor, .count = count, .target_partition = 3, .base_sequence = 4, .offsets = &offset};
    struct record_batch_info info;
    enum pst_status status;
    struct str batch;

    assert_int_equal(relay_progress_encode(&progress, 0, builder, &batch), PST_OK);
    assert_int_equal(record_batch_read_header(batch.at, batch.length, &info), PST_OK);
    info.base_offset = own_offset;
    progress = (struct relay_progress){.offsets = &offset};
    status = relay_progress_decode((const uint8_t *)batch.at, &info, &progress);
    assert_true(status != PST_OK || count == 0 ||
                (progress.target_partition == 3 && progress.base_sequence == 4));
    record_batch_builder_free(builder);
    return status;
}

static void a_progress_record_names_only_offsets_between_its_floor_and_itself(void **state)
{
    (void)state;
    assert_int_equal(decode_at(5, 5, 0, 0), PST_OK);
    assert_int_equal(decode_at(5, 6, 0, 0), PST_CORRUPT);
    assert_int_equal(decode_at(5, -1, 0, 0), PST_CORRUPT);
    assert_int_equal(decode_at(5, 4, 1, 4), PST_OK);
    assert_int_equal(decode_at(5, 4, 1, 3), PST_CORRUPT);
    assert_int_equal(decode_at(5, 4, 1, 5), PST_CORRUPT);
}

static void a_batch_is_refused_for_a_bad_header_in_any_record(void **state)
{
    static const char *const batches[] = {"a" IN_MS(soon) " b c", "a b" IN_MS(soon) " c",
                                          "a b c" IN_MS(soon)};

    (void)state;
    node.disk.log = partition_log(node_partition("w", 0));
    for (int32_t i = 0; i < 3; i++) {
        struct wire_records batch = records_at(0, -1, batches[i]);

        assert_int_equal(log_fixture_append_bytes(&node.disk, batch.at, (uint32_t)batch.length).outcome,
                         APPEND_INVALID_RECORD);
        assert_int_equal(node.disk.bad_record, i);
    }
    node.disk.log = NULL;
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(records_go_exactly_when_they_are_due),
        TEST(a_due_record_waits_until_earlier_cancellations_are_read),
        TEST(a_record_waits_for_the_rest_of_its_transaction),
        TEST(a_batch_is_sent_after_its_announcement_is_committed_and_again_by_the_next_leader),
        TEST(a_failed_batch_keeps_its_sequence_unless_the_target_cannot_have_it),
        TEST(deleted_records_are_left_out_even_of_an_announced_batch),
        TEST(a_record_that_is_deleted_while_it_moves_stays_deleted),
        TEST(no_batch_is_built_while_a_purge_deletes_its_records),
        TEST(records_follow_the_target_when_it_is_replaced_or_grows),
        TEST(a_record_that_the_target_refuses_does_not_hold_up_the_others),
        TEST(progress_is_saved_once_after_a_second_and_lets_retention_go_on),
        TEST(a_new_leader_finds_the_progress_behind_many_records),
        TEST(nothing_is_sent_while_the_progress_cannot_be_stored),
        TEST(damage_stops_the_delivery_until_it_is_repaired),
        TEST(large_compressed_records_are_delivered_in_several_steps),
        TEST(a_cycle_or_an_invalid_setting_moves_nothing),
        TEST(the_status_sums_the_partitions_that_the_broker_leads),
        TEST(a_partition_that_is_not_ready_gets_its_task_soon),
        TEST(each_record_arrives_once_whichever_allocation_or_write_fails),
        TEST(a_progress_record_names_only_offsets_between_its_floor_and_itself),
        TEST(a_batch_is_refused_for_a_bad_header_in_any_record),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
