/* The leader of a share partition whose coordinator is on broker 2 (broker/core/share/README.md,
 * "Invariants"). */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/journal_internal.h"
#include "broker/core/share/state_messages.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/sharing.h"

#define STATE_EPOCH             7
#define RETRY_MS                5
#define SHORT_WAIT_MS           50
#define RESPOND(operation, ...) respond(SHARE_STATE_##operation, (struct share_state_item){__VA_ARGS__})
#define CALL(operation, group, ...)                                                                          \
    sharing_call(SHARE_STATE_##operation, group,                                                             \
                 (struct share_state_item){.topic_id = sharing.keys[0].topic_id, __VA_ARGS__})

static int set_up(void **state)
{
    (void)state;
    node_open();
    sharing_open();
    node_add_topic(SHARE_STATE_TOPIC, "2");
    node_add_topic("q", "1 21");
    node_assign("q", 1, "1", "1");
    node_produce("q", 1, "a|b|c|d");
    sharing_subscribe("q", 1);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    sharing_close();
    return 0;
}

static struct share_state_call pending_call(enum share_state_operation operation)
{
    int16_t api_key = share_state_api_key(operation);
    struct share_state_call call = {0};

    assert_true(share_state_read_request(api_key, network_request(2, api_key), node.arena, &call));
    return call;
}

/* Returns what the leader has sent. */
static struct share_state_item respond(enum share_state_operation operation, struct share_state_item result)
{
    struct share_state_call call = pending_call(operation);
    struct share_state_item sent = call.items[0];

    assert_true(call.item_count == 1 && str_equal_text(call.group_id, "g"));
    result.topic_id = sent.topic_id;
    result.partition = sent.partition;
    result.writer_epoch = -1;
    call.items = &result;
    network_respond(2, share_state_api_key(operation), share_state_response_of(&call, node.arena));
    return sent;
}

static void acquire_from_offset_1(void)
{
    sharing_fetch('a');
    RESPOND(READ, .state_epoch = STATE_EPOCH, .start_offset = 1);
    RESPOND(WRITE, .error = KAFKA_NONE);
    assert_string_equal(sharing_result('a'), "1-3");
}

static void records_and_acknowledgements_wait_for_a_write_that_began_after_them(void **state)
{
    struct state_batch stored[] = {{2, 2, RECORD_ACKNOWLEDGED, 1}, {1, 1, RECORD_AVAILABLE, 1}};
    struct share_state_item sent;

    (void)state;
    sharing_fetch('a');
    assert_int_equal(sharing_stats().partition_count, 0);
    assert_int_equal(
        RESPOND(READ, .state_epoch = STATE_EPOCH, .start_offset = 1, .batches = stored, .batch_count = 2)
            .leader_epoch,
        1);
    assert_string_equal(sharing_result('a'), "waits");
    RESPOND(WRITE, .error = KAFKA_NONE);
    assert_string_equal(sharing_result('a'), "1#2 3");
    sharing_ack('a', 3, 3, ACK_ACCEPT);
    sharing_ack('a', 1, 1, ACK_ACCEPT);
    assert_int_equal(network_pending(), 1);
    sent = RESPOND(WRITE, .error = KAFKA_NONE);
    assert_true(sent.state_epoch == STATE_EPOCH && sent.leader_epoch == 1 && sent.start_offset == 1 &&
                sent.delivery_complete_count == 2);
    assert_true(sent.batch_count == 1 && sent.batches->last_offset == 3 &&
                sent.batches->delivery_state == RECORD_ACKNOWLEDGED);
    assert_string_equal(sharing_result('a'), "waits");
    assert_int_equal(RESPOND(WRITE, .error = KAFKA_NONE).start_offset, 4);
    assert_string_equal(sharing_result('a'), "");
    assert_int_equal(network_pending(), 0);
}

static void a_refused_write_delivers_and_confirms_nothing(void **state)
{
    static const struct {
        enum kafka_error error;
        const char *of_fetch, *of_ack;
    } cases[] = {{KAFKA_FENCED_LEADER_EPOCH, "NOT_LEADER_OR_FOLLOWER", "NOT_LEADER_OR_FOLLOWER"},
                 {KAFKA_INVALID_REQUEST, "UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_OR_PARTITION"},
                 {KAFKA_UNKNOWN_SERVER_ERROR, "", "COORDINATOR_NOT_AVAILABLE"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        sharing_fetch('a');
        RESPOND(READ, .start_offset = 1);
        RESPOND(WRITE, .error = cases[i].error);
        assert_string_equal(sharing_result('a'), cases[i].of_fetch);
        acquire_from_offset_1();
        sharing_ack('a', 1, 3, ACK_ACCEPT);
        RESPOND(WRITE, .error = cases[i].error);
        assert_string_equal(sharing_result('a'), cases[i].of_ack);
        assert_string_equal(sharing_ack('a', 1, 3, ACK_ACCEPT), "INVALID_RECORD_STATE");
    }
    assert_int_equal(node_logged("coordinator.share.failed"), 2);
}

static void a_new_session_finds_out_that_the_state_was_replaced(void **state)
{
    (void)state;
    acquire_from_offset_1();
    for (int64_t start = 1; start <= 2; start++) {
        sharing_fetch('b');
        RESPOND(SUMMARIZE, .state_epoch = STATE_EPOCH, .start_offset = start);
        RESPOND(WRITE, .error = KAFKA_NONE);
        sharing_disconnect('b');
        sharing_ack('a', start, start, ACK_ACCEPT);
        RESPOND(WRITE, .error = KAFKA_NONE);
    }
    for (int32_t epoch = STATE_EPOCH; epoch <= STATE_EPOCH + 1; epoch++) {
        sharing_fetch('b');
        RESPOND(SUMMARIZE, .state_epoch = epoch, .start_offset = 1);
        node_pass_ms(SHORT_WAIT_MS);
        assert_string_equal(sharing_result('b'), "NOT_LEADER_OR_FOLLOWER");
        assert_int_equal(network_pending(), 0);
        sharing_disconnect('b');
        acquire_from_offset_1();
    }
}

static void a_change_of_leader_or_a_deletion_ends_what_waits(void **state)
{
    (void)state;
    acquire_from_offset_1();
    sharing_ack('a', 1, 1, ACK_ACCEPT);
    node_assign("q", 1, "12", "2");
    assert_string_equal(sharing_result('a'), "NOT_LEADER_OR_FOLLOWER");
    RESPOND(WRITE, .error = KAFKA_NONE);
    assert_string_equal(sharing_ack('a', 2, 2, ACK_ACCEPT), "NOT_LEADER_OR_FOLLOWER");
    node_assign("q", 1, "1", "1");
    sharing_fetch('a');
    node.holds_workers = true;
    assert_int_equal(RESPOND(READ, .start_offset = 2).leader_epoch, 3);
    node_delete_topic("q");
    node.holds_workers = false;
    node_pass_ms(SHORT_WAIT_MS - 1);
    assert_string_equal(sharing_result('a'), "waits");
    node_pass_ms(1);
    assert_string_equal(sharing_result('a'), "UNKNOWN_TOPIC_ID");
    assert_int_equal(network_pending(), 0);
}

static void a_state_beyond_the_log_is_shortened_and_an_invalid_one_is_not_used(void **state)
{
    struct state_batch beyond = {3, 4, RECORD_ACKNOWLEDGED, 1};
    struct state_batch invalid[] = {{2, 1, RECORD_AVAILABLE, 1},
                                    {-1, 1, RECORD_AVAILABLE, 1},
                                    {1, INT64_MAX, RECORD_AVAILABLE, 1},
                                    {1, 1, 9, 1},
                                    {1, 1, -1, 1},
                                    {1, 1, RECORD_AVAILABLE, -1}};

    (void)state;
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        sharing_fetch('a');
        RESPOND(READ, .batches = &invalid[i], .batch_count = 1);
        node_pass_ms(SHORT_WAIT_MS);
        assert_string_equal(sharing_result('a'), "");
    }
    sharing_fetch('a');
    RESPOND(READ, .start_offset = 5);
    assert_int_equal(RESPOND(INITIALIZE, .error = KAFKA_FENCED_STATE_EPOCH).start_offset, 4);
    sharing_fetch('a');
    RESPOND(READ, .state_epoch = STATE_EPOCH, .start_offset = 2, .batches = &beyond, .batch_count = 1);
    assert_int_equal(RESPOND(INITIALIZE, .error = KAFKA_NONE).state_epoch, STATE_EPOCH);
    assert_true(RESPOND(WRITE, .error = KAFKA_NONE).batch_count > 0);
    assert_string_equal(sharing_result('a'), "2");
}

static void the_first_start_offset_is_stored_as_soon_as_it_is_certain(void **state)
{
    static const char *const resets[] = {"earliest", "by_duration:P99999D", "by_duration:PT1S",
                                         "by_duration:PT0S", "latest"};
    static const int64_t starts[] = {1, 1, 4, 5, 5};

    (void)state;
    node_delete_records("q", 1, 1);
    node_pass_ms(2000);
    node_assign("q", 1, "12", "12");
    node_produce("q", 1, "e");
    node_assign("q", 1, "12", "");
    node_assign("q", 1, "12", "12");
    sharing_fetch('a');
    RESPOND(READ, .start_offset = -1);
    node_pass_ms(SHORT_WAIT_MS);
    assert_string_equal(sharing_result('a'), "");
    node_replicate("q", 1, 2);
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        node_set_group("g", "share.auto.offset.reset", resets[i]);
        sharing_fetch('a');
        RESPOND(READ, .start_offset = -1);
        assert_int_equal(RESPOND(WRITE, .error = KAFKA_FENCED_STATE_EPOCH).start_offset, starts[i]);
    }
}

static void a_call_is_retried_ever_more_rarely_until_its_timeout(void **state)
{
    static const enum kafka_error errors[] = {KAFKA_NOT_COORDINATOR, KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
                                              KAFKA_UNKNOWN_TOPIC_OR_PARTITION};
    const struct share_state_item *result = CALL(SUMMARIZE, "g", .partition = 1);

    (void)state;
    network_respond(2, API_READ_SHARE_GROUP_STATE_SUMMARY, NULL);
    for (int i = 0; i < 15; i++) {
        network_expect_after(i < 7 ? RETRY_MS << i : 500);
        RESPOND(SUMMARIZE, .error = errors[i % 3]);
    }
    assert_int_equal(result->error, KAFKA_COORDINATOR_NOT_AVAILABLE);
    result = CALL(SUMMARIZE, "g", .partition = 2);
    RESPOND(SUMMARIZE, .error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(result->error, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    result = CALL(SUMMARIZE, "g", .partition = 1);
    RESPOND(SUMMARIZE, .leader_epoch = 4, .delivery_complete_count = 6);
    assert_true(result->error == KAFKA_NONE && result->leader_epoch == 4 &&
                result->delivery_complete_count == 6);
    CALL(DELETE, "g", .partition = 1);
    RESPOND(DELETE, .error = KAFKA_NOT_COORDINATOR); /* the broker stops before the retry */
}

static void calls_that_wait_for_a_coordinator_share_requests_by_group_and_operation(void **state)
{
    const struct share_state_item *results[3];
    struct share_state_call call;

    (void)state;
    node_add_topic("r", "1");
    node_delete_topic(SHARE_STATE_TOPIC);
    results[0] = CALL(DELETE, "g", .partition = 0);
    results[1] = CALL(DELETE, "g", .partition = 1);
    results[2] =
        sharing_call(SHARE_STATE_DELETE, "g", (struct share_state_item){.topic_id = node_topic_id("r")});
    CALL(DELETE, "g", .partition = 1);
    CALL(DELETE, "h", .partition = 2);
    CALL(SUMMARIZE, "g", .partition = 3);
    assert_string_equal(node_end_topic_creation(), SHARE_STATE_TOPIC);
    node_set_broker(4, true);
    assert_string_equal(node_end_topic_creation(), SHARE_STATE_TOPIC);
    node_add_topic(SHARE_STATE_TOPIC, "2");
    assert_int_equal(network_pending(), 4);
    node_assign(SHARE_STATE_TOPIC, 0, "2", "");
    call = pending_call(SHARE_STATE_DELETE);
    assert_int_equal(call.item_count, 3);
    call.items[1].error = KAFKA_INVALID_REQUEST;
    call.items++;
    call.item_count--;
    network_respond(2, API_DELETE_SHARE_GROUP_STATE, share_state_response_of(&call, node.arena));
    assert_true(results[0]->error == SHARING_PENDING && results[1]->error == KAFKA_INVALID_REQUEST &&
                results[2]->error == KAFKA_NONE);
    node_pass_ms(1000);
    assert_int_equal(network_pending(), 3);
}

static void a_lower_priority_waits_for_a_load_unless_the_coordinator_has_failed(void **state)
{
    (void)state;
    acquire_from_offset_1();
    node_add_topic("urgent", "1");
    node_set_topic("urgent", "penstock.share.priority", "1");
    sharing_subscribe("urgent", 0);
    for (int64_t offset = 4; offset <= 5; offset++) {
        node_produce("q", 1, "e");
        sharing_fetch('a');
        assert_int_equal(network_pending(), offset == 4 ? 1 : 2);
        RESPOND(READ, .error = KAFKA_UNKNOWN_SERVER_ERROR);
        RESPOND(WRITE, .error = KAFKA_NONE);
        assert_string_equal(sharing_result('a'), offset == 4 ? "4|" : "5|");
    }
}

static void a_dead_letter_is_written_between_two_committed_states(void **state)
{
    (void)state;
    node_add_topic("dlq.q", "4 3");
    node_set_topic("dlq.q", "errors.deadletterqueue.group.enable", "true");
    node_set_group("g", "errors.deadletterqueue.topic.name", "dlq.q");
    acquire_from_offset_1();
    sharing_ack('a', 1, 1, ACK_REJECT);
    sharing_ack('a', 3, 3, ACK_REJECT);
    assert_null(network_find(3, API_PRODUCE));
    RESPOND(WRITE, .error = KAFKA_NONE);
    RESPOND(WRITE, .error = KAFKA_NONE);
    assert_int_equal(network_pending(), 1);
    assert_int_equal(network_find(3, API_PRODUCE)->owner, peers_owner_of(STR_LITERAL("alice")));
    assert_string_equal(
        records_text(network_respond_produce(3, KAFKA_NOT_ENOUGH_REPLICAS), "__dlq.errors.offset"), "1");
    network_expect_after(1000);
    network_respond_produce(3, KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(node_logged("coordinator.share.dead_letters"), 1);
    network_expect_after(1000);
    assert_string_equal(
        records_text(network_respond_produce(3, KAFKA_RECORD_LIST_TOO_LARGE), "__dlq.errors.offset"), "1 3");
    assert_records(network_respond_produce(3, KAFKA_NONE), "null");
    assert_int_equal(sharing_stats().partitions->dead_letter_error, KAFKA_NONE);
    assert_int_equal(RESPOND(WRITE, .error = KAFKA_NONE).start_offset, 2);
    node_assign("q", 1, "12", "2");
    network_respond_produce(3, KAFKA_NONE);
    assert_int_equal(network_pending(), 0);
}

static void load_and_acquire(void)
{
    struct state_batch stored = {1, 1, RECORD_ACKNOWLEDGED, 1};

    for (int attempt = 0; attempt < 2; attempt++) {
        for (sharing_fetch('a'); strcmp(sharing_result('a'), "waits") == 0; node_pass_ms(SHORT_WAIT_MS)) {
            if (network_find(2, API_READ_SHARE_GROUP_STATE) != NULL)
                RESPOND(READ, .batches = &stored, .batch_count = 1);
            if (network_find(2, API_WRITE_SHARE_GROUP_STATE) != NULL)
                RESPOND(WRITE, .error = KAFKA_NONE);
        }
        if (sharing_result('a')[0] == '0')
            break;
    }
    assert_memory_equal(sharing_result('a'), "0 2-3", strlen(sharing_result('a')));
    assert_int_equal(sharing_result('a')[0], '0');
}

static void a_finished_record_does_not_return_whichever_allocation_fails(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, load_and_acquire, set_up, tear_down);
}

static void a_record_that_is_acquired_again_is_stored_as_available(void **state)
{
    const struct state_batch *stored;

    (void)state;
    acquire_from_offset_1();
    sharing_fetch('b');
    RESPOND(SUMMARIZE, .state_epoch = STATE_EPOCH, .start_offset = 1);
    RESPOND(WRITE, .error = KAFKA_NONE);
    sharing_ack('a', 2, 2, ACK_RELEASE);
    stored = RESPOND(WRITE, .error = KAFKA_NONE).batches;
    assert_string_equal(sharing_result('b'), "2#2");
    assert_true(stored->delivery_state == RECORD_AVAILABLE && stored->delivery_count == 1);
}

static void a_failed_check_of_the_state_is_not_taken_for_a_new_leader(void **state)
{
    (void)state;
    acquire_from_offset_1();
    sharing_fetch('b');
    RESPOND(SUMMARIZE, .error = KAFKA_UNKNOWN_SERVER_ERROR);
    node_pass_ms(SHORT_WAIT_MS);
    assert_string_equal(sharing_result('b'), "");
}

static void a_leader_that_is_replaced_before_it_reads_the_record_writes_no_dead_letter(void **state)
{
    (void)state;
    node_add_topic("dlq.q", "3");
    node_set_topic("dlq.q", "errors.deadletterqueue.group.enable", "true");
    node_set_group("g", "errors.deadletterqueue.topic.name", "dlq.q");
    acquire_from_offset_1();
    sharing_ack('a', 1, 1, ACK_REJECT);
    node.holds_workers = true;
    RESPOND(WRITE, .error = KAFKA_NONE);
    node_assign("q", 1, "12", "2");
    node.holds_workers = false;
    node_settle();
    assert_int_equal(network_pending(), 0);
}

static void a_local_coordinator_lets_its_round_wait_for_other_writers(void **state)
{
    const struct share_state_item *result;
    const struct journal *journal;

    (void)state;
    journal_force_file_bytes(64 << 10);
    assert_int_equal(journal_open(node.dir, &node.disk.env, NULL), PST_OK);
    journal = log_dir_journal(node.dir);
    node_assign(SHARE_STATE_TOPIC, 0, "1", "1");
    result = CALL(INITIALIZE, "g", .partition = 1, .state_epoch = 1); /* gives the log its ticket */
    assert_int_equal(result->error, KAFKA_NONE);
    node.holds_workers = true;
    result = CALL(INITIALIZE, "g", .partition = 1, .state_epoch = 2);
    assert_int_equal(journal->paced_batches, 1);
    assert_false(journal->has_urgent_batch);
    node.holds_workers = false;
    node_settle();
    assert_int_equal(result->error, KAFKA_NONE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(records_and_acknowledgements_wait_for_a_write_that_began_after_them),
        TEST(a_refused_write_delivers_and_confirms_nothing),
        TEST(a_new_session_finds_out_that_the_state_was_replaced),
        TEST(a_change_of_leader_or_a_deletion_ends_what_waits),
        TEST(a_state_beyond_the_log_is_shortened_and_an_invalid_one_is_not_used),
        TEST(the_first_start_offset_is_stored_as_soon_as_it_is_certain),
        TEST(a_call_is_retried_ever_more_rarely_until_its_timeout),
        TEST(calls_that_wait_for_a_coordinator_share_requests_by_group_and_operation),
        TEST(a_lower_priority_waits_for_a_load_unless_the_coordinator_has_failed),
        TEST(a_dead_letter_is_written_between_two_committed_states),
        TEST(a_finished_record_does_not_return_whichever_allocation_fails),
        TEST(a_record_that_is_acquired_again_is_stored_as_available),
        TEST(a_failed_check_of_the_state_is_not_taken_for_a_new_leader),
        TEST(a_leader_that_is_replaced_before_it_reads_the_record_writes_no_dead_letter),
        TEST(a_local_coordinator_lets_its_round_wait_for_other_writers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
