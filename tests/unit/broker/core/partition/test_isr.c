/* The rules of the ISR at their boundaries. Broker 1 has a partition with brokers 2 and 3. The simulation
 * test_replication checks that the rules are safe, but does not notice a delay or a needless proposal. */
#include "broker/core/partition/isr.h"
#include "broker/core/partition/leader_eligibility.h"
#include "common/array_length.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define LAG_MS 100
#define START  0
#define END    10

static struct replication replication;
static struct replica_broker brokers[4];
static struct leader_log leader_log;
static struct epoch_end diverging;
static int64_t now_ms;

static struct replica_broker find_broker(void *arg, int32_t id)
{
    (void)arg;
    return brokers[id];
}

static const struct isr_env env = {.node_id = 1, .lag_max_ms = LAG_MS, .find_broker = find_broker};

/* The first isr_count brokers are in sync. */
static enum role_change assign(int32_t leader, int32_t leader_epoch, int32_t partition_epoch,
                               int32_t isr_count)
{
    int32_t ids[] = {1, 2, 3};
    struct metadata_partition assigned = {.leader = leader,
                                          .leader_epoch = leader_epoch,
                                          .partition_epoch = partition_epoch,
                                          .replicas = ids,
                                          .replica_count = 3,
                                          .isr = ids,
                                          .isr_count = isr_count};

    return isr_assign(&replication, &env, &assigned, 1, now_ms);
}

static enum kafka_error fetch_with(struct follower_fetch request)
{
    request.leader_epoch = replication.leader_epoch;
    return isr_handle_fetch(&replication, &env, &request, &leader_log, now_ms, &diverging);
}

static enum kafka_error fetch(int32_t id, int64_t offset)
{
    return fetch_with((struct follower_fetch){.replica_id = id, .offset = offset, .last_epoch = -1});
}

static int32_t proposed_count(void)
{
    struct isr_proposal proposal;

    isr_drop_lagging(&replication, &env, leader_log.end_offset, now_ms);
    return isr_get_proposal(&replication, &env, &proposal) ? proposal.count : 0;
}

static int64_t high_watermark(void)
{
    int64_t before = replication.high_watermark;
    bool has_moved = isr_advance_high_watermark(&replication, &env, leader_log.end_offset, now_ms);

    assert_int_equal(has_moved, replication.high_watermark > before);
    return replication.high_watermark;
}

static int set_up(void **state)
{
    (void)state;
    memset(brokers, 0, sizeof brokers);
    now_ms = 1000;
    leader_log = (struct leader_log){.start_offset = START, .end_offset = END, .last = {0, END}};
    isr_init(&replication, 0);
    assert_int_equal(assign(1, 5, 5, 2), ROLE_BECOMES_LEADER);
    isr_begin_epoch(&replication, 6);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    isr_free(&replication);
    return 0;
}

static void only_newer_metadata_changes_the_role(void **state)
{
    (void)state;
    assert_int_equal(assign(2, 4, 6, 2), ROLE_UNCHANGED);
    assert_int_equal(assign(2, 6, 4, 2), ROLE_UNCHANGED);
    assert_false(isr_is_leader_only(&replication));
    assert_int_equal(assign(1, 6, 5, 1), ROLE_BECOMES_LEADER);
    assert_true(replication.led_since == 5 && isr_is_leader_only(&replication));
    fetch(3, END);
    assert_int_equal(proposed_count(), 0); /* the start of the epoch is not known yet */
    isr_begin_epoch(&replication, END);
    fetch(3, END);
    assert_false(isr_is_leader_only(&replication));
    assert_int_equal(assign(2, 7, 7, 2), ROLE_BECOMES_FOLLOWER);
    assert_true(isr_size(&replication) == 0 && replication.isr_state == ISR_COMMITTED &&
                high_watermark() == 0);
    assert_false(isr_is_leader_only(&replication) || isr_is_under_min(&replication));
    assert_int_equal(assign(2, 7, 8, 2), ROLE_UNCHANGED);
    assert_int_equal(assign(3, 8, 9, 3), ROLE_BECOMES_FOLLOWER);
    assert_int_equal(assign(METADATA_NO_LEADER, 8, 10, 0), ROLE_BECOMES_IDLE);
    assert_int_equal(assign(1, 8, 11, 1), ROLE_BECOMES_LEADER);
}

static void a_broker_needs_a_replica_and_a_bounded_number_of_followers(void **state)
{
    int32_t ids[REPLICAS_MAX + 1];
    struct metadata_partition assigned = {
        .leader = 1, .leader_epoch = 6, .partition_epoch = 6, .replicas = ids, .replica_count = REPLICAS_MAX};

    (void)state;
    for (int32_t i = 0; i <= REPLICAS_MAX; i++)
        ids[i] = i + 1;
    assert_int_equal(isr_assign(&replication, &env, &assigned, 1, now_ms), ROLE_BECOMES_LEADER);
    assigned.replica_count++;
    assert_int_equal(isr_assign(&replication, &env, &assigned, 1, now_ms), ROLE_CHANGE_FAILED);
    assert_int_equal(replication.role, REPLICA_IDLE);
    assigned.replicas++;
    assigned.replica_count = 2;
    assert_int_equal(isr_assign(&replication, &env, &assigned, 1, now_ms), ROLE_UNCHANGED);
}

static void a_follower_under_steady_load_stays_for_exactly_the_lag(void **state)
{
    (void)state;
    now_ms += LAG_MS;
    fetch(2, END - 1);
    assert_int_equal(proposed_count(), 0);
    now_ms += LAG_MS;
    leader_log.end_offset += 2;
    fetch(2, END); /* it has what the leader had at its previous fetch */
    assert_int_equal(proposed_count(), 0);
    now_ms++;
    fetch(2, END + 1);
    assert_int_equal(proposed_count(), 1);
}

static void the_lag_of_an_idle_partition_begins_with_the_next_record(void **state)
{
    (void)state;
    now_ms += LAG_MS;
    fetch(2, leader_log.end_offset);
    leader_log.end_offset++;
    now_ms += LAG_MS;
    assert_int_equal(proposed_count(), 0);
    fetch(2, leader_log.end_offset);
    now_ms += 5 * LAG_MS;
    assert_int_equal(proposed_count(), 0);
    leader_log.end_offset++;
    now_ms += LAG_MS;
    fetch(2, leader_log.end_offset - 1);
    assert_int_equal(proposed_count(), 0);
    now_ms++;
    assert_int_equal(proposed_count(), 1);
}

static void only_the_running_incarnation_of_a_broker_joins(void **state)
{
    static const struct {
        struct replica_broker broker;
        int64_t sent_epoch, offset;
        enum kafka_error error;
        int32_t proposed;
    } rows[] = {
        {{.epoch = 0}, 0, 6, KAFKA_NONE, 3},
        {{.epoch = 0}, 0, 5, KAFKA_NONE, 0},
        {{.epoch = 1}, -1, 6, KAFKA_NONE, 3},
        {{.epoch = 1}, 2, 6, KAFKA_NONE, 0},
        {{.epoch = -1}, -1, 6, KAFKA_NONE, 0},
        {{.leaving = true}, 0, 6, KAFKA_NONE, 0},
        {{.epoch = 1}, 0, 6, KAFKA_NOT_LEADER_OR_FOLLOWER, 0},
    };

    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        brokers[3] = rows[i].broker;
        assert_int_equal(fetch_with((struct follower_fetch){
                             .replica_id = 3, .broker_epoch = rows[i].sent_epoch, .offset = rows[i].offset}),
                         rows[i].error);
        assert_int_equal(proposed_count(), rows[i].proposed);
        tear_down(state);
        set_up(state);
    }
}

static void the_high_watermark_waits_for_a_follower_that_is_about_to_join(void **state)
{
    (void)state;
    isr_begin_epoch(&replication, INT64_MAX);
    fetch(3, 1);
    fetch(2, 2);
    assert_int_equal(high_watermark(), 2);
    fetch(3, END);
    leader_log.end_offset += 3;
    fetch(2, END + 1);
    assert_true(high_watermark() == END && !isr_advance_high_watermark(&replication, &env, END + 3, now_ms));
    brokers[3].leaving = true;
    assert_int_equal(high_watermark(), END + 1);
    brokers[3].leaving = false;
    fetch(2, END + 2);
    assert_int_equal(high_watermark(), END + 2);
}

static void a_fetch_outside_the_log_confirms_nothing_but_its_start(void **state)
{
    struct follower_fetch request = {.replica_id = 2, .offset = END + 1, .log_start_offset = 3};

    (void)state;
    assert_int_equal(fetch(2, START - 1), KAFKA_OFFSET_OUT_OF_RANGE);
    assert_int_equal(fetch(2, END + 1), KAFKA_OFFSET_OUT_OF_RANGE);
    assert_int_equal(fetch(0, END), KAFKA_UNKNOWN_LEADER_EPOCH);
    assert_true(fetch_with(request) == KAFKA_NONE && diverging.end_offset == END);
    assert_int_equal(high_watermark(), 0);
    assert_int_equal(isr_low_watermark(&replication, &env, 4), -1);
    brokers[3].epoch = -1;
    replication.followers[1].in_sync = true;
    assert_int_equal(isr_low_watermark(&replication, &env, 4), -1); /* it can still be elected */
    replication.followers[1].in_sync = false;
    assert_true(isr_low_watermark(&replication, &env, 4) == 3 &&
                isr_low_watermark(&replication, &env, 2) == 2);
    leader_log.last.epoch = -1;
    assert_int_equal(fetch_with(request), KAFKA_OFFSET_OUT_OF_RANGE);
    assert_true(fetch(2, START) == KAFKA_NONE && diverging.end_offset == -1);
}

static void a_response_commits_a_proposal_only_in_the_same_leader_epoch(void **state)
{
    int32_t ids[] = {1, 2, 3};

    for (int32_t epoch = 5; epoch <= 6; epoch++) {
        struct isr_committed committed = {
            .leader_epoch = epoch, .partition_epoch = 6, .isr = ids, .isr_count = 3};
        struct isr_proposal proposal;

        fetch(3, END);
        assert_true(isr_get_proposal(&replication, &env, &proposal));
        isr_handle_response(&replication, &proposal, KAFKA_NONE, &committed);
        assert_int_equal(replication.isr_state, epoch == 5 ? ISR_COMMITTED : ISR_IN_DOUBT);
        assert_int_equal(isr_size(&replication), epoch == 5 ? 3 : 2);
        tear_down(state);
        set_up(state);
    }
}

static void a_follower_on_a_full_disk_does_not_join(void **state)
{
    int32_t ids[] = {1, 2, 3};
    struct uuid directories[] = {{{1}}, {{2}}, replica_mark_id(MARK_FULL)};
    struct metadata_partition assigned = {.leader = 1,
                                          .leader_epoch = 5,
                                          .partition_epoch = 6,
                                          .replicas = ids,
                                          .directories = directories,
                                          .replica_count = 3,
                                          .isr = ids,
                                          .isr_count = 2};

    (void)state;
    assert_int_equal(isr_assign(&replication, &env, &assigned, 5, now_ms), ROLE_UNCHANGED);
    assert_int_equal(isr_min_size(&replication), 3);
    fetch(3, END);
    assert_int_equal(proposed_count(), 0);
    assign(1, 5, 7, 2);
    fetch(3, END);
    assert_int_equal(proposed_count(), 3);
}

static void a_new_leader_epoch_forgets_what_the_followers_had(void **state)
{
    (void)state;
    fetch(2, END);
    fetch(3, END);
    assert_int_equal(assign(1, 6, 5, 2), ROLE_BECOMES_LEADER);
    assert_int_equal(high_watermark(), 0);
    assert_int_equal(proposed_count(), 0);
}

static void a_proposal_stays_as_it_is_until_its_own_response(void **state)
{
    int32_t ids[] = {1, 2, 3};
    struct isr_committed committed = {.leader_epoch = 5, .partition_epoch = 9, .isr = ids, .isr_count = 3};
    struct isr_proposal refused, proposal = {.recovery_state = 1};

    (void)state;
    brokers[3].epoch = 7;
    fetch_with((struct follower_fetch){.replica_id = 3, .broker_epoch = 7, .offset = END - 1});
    now_ms += LAG_MS + 1;
    assert_int_equal(proposed_count(), 3);
    assert_true(isr_get_proposal(&replication, &env, &refused) && refused.members[2].broker_epoch == 7);
    isr_handle_response(&replication, &refused, KAFKA_INELIGIBLE_REPLICA, NULL);
    fetch(2, END);
    assert_int_equal(high_watermark(), END);
    fetch_with((struct follower_fetch){.replica_id = 3, .broker_epoch = 7, .offset = END});
    isr_handle_response(&replication, &refused, KAFKA_INELIGIBLE_REPLICA, NULL);
    assert_true(isr_get_proposal(&replication, &env, &proposal) && proposal.recovery_state == 0);
    isr_handle_response(&replication, &proposal, KAFKA_NONE, &committed);
    now_ms += LAG_MS + 1;
    leader_log.end_offset++;
    assert_int_equal(proposed_count(), 1);
    assert_true(isr_get_proposal(&replication, &env, &proposal) && proposal.partition_epoch == 9);
    isr_handle_response(&replication, &proposal, KAFKA_INVALID_UPDATE_VERSION, NULL);
    assert_int_equal(proposed_count(), 0); /* only new metadata ends the doubt */
}

static void a_follower_takes_only_a_response_to_its_present_state(void **state)
{
    static const struct {
        int32_t leader, sent_epoch;
        enum kafka_error error;
        bool accepts;
        enum follow_outcome outcome;
    } rows[] = {{2, 6, KAFKA_NONE, true, FOLLOW_CONTINUE},
                {2, 5, KAFKA_NONE, false, FOLLOW_CONTINUE},
                {METADATA_NO_LEADER, 6, KAFKA_NONE, false, FOLLOW_CONTINUE},
                {2, 6, KAFKA_FENCED_LEADER_EPOCH, false, FOLLOW_AWAIT_METADATA}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        struct follow_response response = {
            .leader_epoch = rows[i].sent_epoch, .offset = END, .error = rows[i].error, .diverging_epoch = -1};
        enum follow_outcome outcome = FOLLOW_BACK_OFF;

        assign(rows[i].leader, 6, 6, 2);
        assert_int_equal(isr_follower_accepts(&replication, &response, END, &outcome), rows[i].accepts);
        assert_int_equal(outcome, rows[i].outcome);
    }
}

static void a_follower_keeps_what_both_logs_have(void **state)
{
    const struct epoch_end leaders = {0, 5};

    (void)state;
    assert_int_equal(isr_truncation_offset(&leaders, &(struct epoch_end){0, 4}, END), 4);
    assert_int_equal(isr_truncation_offset(&leaders, &(struct epoch_end){0, 6}, END), 5);
    assert_int_equal(isr_truncation_offset(&leaders, &(struct epoch_end){-1, -1}, 3), 3);
    assert_true(isr_follow_high_watermark(&replication, 6, 5));
    assert_false(isr_follow_high_watermark(&replication, 5, 6));
    isr_note_truncation(&replication, 6);
    assert_int_equal(replication.high_watermark, 5);
    isr_note_truncation(&replication, 4);
    assert_int_equal(replication.high_watermark, 4);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(only_newer_metadata_changes_the_role),
        TEST(a_broker_needs_a_replica_and_a_bounded_number_of_followers),
        TEST(a_follower_under_steady_load_stays_for_exactly_the_lag),
        TEST(the_lag_of_an_idle_partition_begins_with_the_next_record),
        TEST(only_the_running_incarnation_of_a_broker_joins),
        TEST(the_high_watermark_waits_for_a_follower_that_is_about_to_join),
        TEST(a_fetch_outside_the_log_confirms_nothing_but_its_start),
        TEST(a_response_commits_a_proposal_only_in_the_same_leader_epoch),
        TEST(a_follower_keeps_what_both_logs_have),
        TEST(a_follower_on_a_full_disk_does_not_join),
        TEST(a_new_leader_epoch_forgets_what_the_followers_had),
        TEST(a_proposal_stays_as_it_is_until_its_own_response),
        TEST(a_follower_takes_only_a_response_to_its_present_state),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
