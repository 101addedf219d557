#include "client/consumer/membership.h"

#include "protocol/error_codes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define INTERVAL_US 3000000
#define RETRY_US    100000
#define SESSION_US  45000000

static const char *const topics[] = {"a", "b"};

struct fixture {
    struct membership m;
    int64_t now_us;
};

static struct fixture prepare(bool classic, bool cooperative)
{
    struct membership_config config = {.classic = classic,
                                       .cooperative = cooperative,
                                       .heartbeat_interval_us = INTERVAL_US,
                                       .retry_us = RETRY_US,
                                       .retry_us_max = 8 * RETRY_US,
                                       .session_us = SESSION_US};
    struct fixture f = {.now_us = 1000};

    membership_init(&f.m, &config);
    membership_subscribe(&f.m, topics, 2);
    return f;
}

static enum membership_step next(struct fixture *f)
{
    int64_t wake_us = 0;
    enum membership_step step = membership_next(&f->m, f->now_us, &wake_us);

    if (step == MEMBERSHIP_REST)
        assert_true(wake_us > f->now_us);
    else
        membership_sent(&f->m, step, f->now_us);
    return step;
}

/* Partitions 0..count-1 of a topic. */
static struct partition_list partitions(const char *topic, int32_t count)
{
    struct partition_list list = {0};

    for (int32_t p = 0; p < count; p++)
        assert_true(partition_list_add(&list, topic, p));
    return list;
}

static void apply_assignment_change(struct fixture *f)
{
    assert_true(membership_is_changing(&f->m));
    membership_change_done(&f->m, f->m.change_number, f->now_us);
}

/* Joins in generation 1 with `count` partitions of topic a. */
static void join_classic(struct fixture *f, int32_t count)
{
    struct partition_list list = partitions("a", count);

    assert_int_equal(next(f), MEMBERSHIP_JOIN);
    membership_joined(&f->m, STR_LITERAL("me"), 1);
    assert_int_equal(next(f), MEMBERSHIP_SYNC);
    membership_synced(&f->m, &list, f->now_us);
    assert_int_equal(f->m.change, CHANGE_TAKE);
    assert_int_equal(f->m.owned.count, count);
    apply_assignment_change(f);
    assert_int_equal(next(f), MEMBERSHIP_REST);
}

static void a_member_joins_syncs_and_sends_heartbeats(void **state)
{
    struct fixture f = prepare(true, false);

    (void)state;
    assert_int_equal(next(&f), MEMBERSHIP_JOIN);
    assert_int_equal(next(&f), MEMBERSHIP_REST); /* one request at a time */
    membership_named(&f.m, STR_LITERAL("me"));
    assert_string_equal(f.m.id, "me");
    join_classic(&f, 3);
    for (int i = 0; i < 3; i++) {
        f.now_us += INTERVAL_US;
        assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
        membership_alive(&f.m);
        assert_int_equal(next(&f), MEMBERSHIP_REST);
    }
    membership_free(&f.m);
}

static void an_eager_member_gives_up_everything_before_it_joins_again(void **state)
{
    struct fixture f = prepare(true, false);

    (void)state;
    join_classic(&f, 3);
    f.now_us += INTERVAL_US;
    assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
    assert_int_equal(membership_refused(&f.m, MEMBERSHIP_HEARTBEAT, KAFKA_REBALANCE_IN_PROGRESS, f.now_us),
                     MEMBERSHIP_CONTINUES);
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    assert_int_equal(f.m.change, CHANGE_RELEASE);
    assert_int_equal(f.m.owned.count, 0);
    assert_int_equal(membership_owned(&f.m)->count, 3); /* until the application has applied the change */
    f.now_us += INTERVAL_US;
    assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT); /* heartbeats continue for a slow application */
    membership_alive(&f.m);
    apply_assignment_change(&f);
    assert_int_equal(f.m.last.count, 3); /* for a sticky assignor */
    join_classic(&f, 2);
    membership_free(&f.m);
}

static void a_cooperative_member_keeps_reading_and_joins_twice(void **state)
{
    struct fixture f = prepare(true, true);
    struct partition_list fewer = partitions("a", 2);

    (void)state;
    join_classic(&f, 3);
    membership_request_rebalance(&f.m);
    assert_int_equal(next(&f), MEMBERSHIP_JOIN); /* nothing to revoke yet */
    membership_joined(&f.m, STR_LITERAL("me"), 2);
    assert_int_equal(next(&f), MEMBERSHIP_SYNC);
    membership_synced(&f.m, &fewer, f.now_us);
    assert_int_equal(next(&f), MEMBERSHIP_REST); /* a-2 must be revoked first */
    apply_assignment_change(&f);
    assert_int_equal(next(&f), MEMBERSHIP_JOIN); /* so that another member can get it */
    membership_free(&f.m);
}

static void a_cooperative_member_gives_up_topics_it_has_left(void **state)
{
    static const char *const other[] = {"b"};
    struct fixture f = prepare(true, true);

    (void)state;
    join_classic(&f, 3);
    membership_subscribe(&f.m, other, 1);
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    assert_int_equal(f.m.change, CHANGE_RELEASE);
    assert_int_equal(f.m.owned.count, 0);
    apply_assignment_change(&f);
    assert_int_equal(next(&f), MEMBERSHIP_JOIN);
    membership_free(&f.m);
}

static void a_member_is_remembered_until_it_is_another_one(void **state)
{
    struct fixture f = prepare(true, false);

    (void)state;
    assert_int_equal(f.m.last_generation, -1);
    join_classic(&f, 1);
    membership_expire(&f.m);
    assert_int_equal(next(&f), MEMBERSHIP_LEAVE);
    assert_int_equal(f.m.losses, 0);
    membership_left(&f.m);
    assert_false(membership_is_in(&f.m));
    assert_int_equal(f.m.losses, 1);
    assert_string_equal(f.m.id, "");
    assert_string_equal(f.m.last_id, "me");
    assert_int_equal(f.m.last_generation, 1);
    membership_return(&f.m);
    assert_int_equal(next(&f), MEMBERSHIP_REST); /* until the application has seen the loss */
    apply_assignment_change(&f);
    assert_int_equal(next(&f), MEMBERSHIP_JOIN);
    assert_string_equal(f.m.last_id, "me");
    membership_joined(&f.m, STR_LITERAL("me again"), 3);
    assert_true(membership_is_in(&f.m));
    assert_string_equal(f.m.last_id, "me again");
    assert_int_equal(f.m.last_generation, 3);
    assert_int_equal(f.m.losses, 1);
    membership_free(&f.m);
}

static void a_member_the_coordinator_has_forgotten_loses_everything_and_joins_anew(void **state)
{
    static const pst_err_t codes[] = {KAFKA_UNKNOWN_MEMBER_ID, KAFKA_ILLEGAL_GENERATION};

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        struct fixture f = prepare(true, i == 1);

        join_classic(&f, 3);
        f.now_us += INTERVAL_US;
        assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
        assert_int_equal(membership_refused(&f.m, MEMBERSHIP_HEARTBEAT, codes[i], f.now_us),
                         MEMBERSHIP_CONTINUES);
        assert_int_equal(f.m.change, CHANGE_LOSE);
        assert_int_equal(f.m.owned.count, 0);
        assert_string_equal(f.m.id, i == 0 ? "" : "me");
        f.now_us += INTERVAL_US;
        assert_int_equal(next(&f), MEMBERSHIP_REST); /* only members send heartbeats */
        apply_assignment_change(&f);
        join_classic(&f, 1);
        membership_free(&f.m);
    }
}

static void a_loss_takes_the_place_of_a_change_not_carried_out_yet(void **state)
{
    struct fixture f = prepare(true, true);
    struct partition_list more = partitions("a", 5);
    uint64_t older;

    (void)state;
    join_classic(&f, 3);
    membership_request_rebalance(&f.m);
    assert_int_equal(next(&f), MEMBERSHIP_JOIN);
    membership_joined(&f.m, STR_LITERAL("me"), 2);
    assert_int_equal(next(&f), MEMBERSHIP_SYNC);
    membership_synced(&f.m, &more, f.now_us);
    older = f.m.change_number;
    f.now_us += INTERVAL_US;
    assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
    membership_refused(&f.m, MEMBERSHIP_HEARTBEAT, KAFKA_UNKNOWN_MEMBER_ID, f.now_us);
    assert_int_equal(membership_owned(&f.m)->count, 3); /* what the application really has */
    membership_change_done(&f.m, older, f.now_us);
    assert_true(membership_is_changing(&f.m));
    apply_assignment_change(&f);
    assert_int_equal(next(&f), MEMBERSHIP_JOIN);
    membership_free(&f.m);
}

static void retriable_errors_are_retried_with_growing_backoff(void **state)
{
    struct fixture f = prepare(true, false);
    int64_t pause_us = RETRY_US;

    (void)state;
    for (int i = 0; i < 5; i++) {
        assert_int_equal(next(&f), MEMBERSHIP_JOIN);
        assert_int_equal(
            membership_refused(&f.m, MEMBERSHIP_JOIN,
                               i % 2 == 0 ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS : PST_ERR_TRANSPORT, f.now_us),
            i % 2 == 0 ? MEMBERSHIP_CONTINUES : MEMBERSHIP_SEEKS_COORDINATOR);
        f.now_us += pause_us - 1;
        assert_int_equal(next(&f), MEMBERSHIP_REST);
        f.now_us += 1;
        pause_us = pause_us < 8 * RETRY_US ? pause_us * 2 : pause_us;
    }
    join_classic(&f, 1);
    membership_free(&f.m);
}

static void a_lost_heartbeat_is_repeated_soon(void **state)
{
    struct fixture f = prepare(true, false);

    (void)state;
    join_classic(&f, 1);
    f.now_us += INTERVAL_US;
    assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
    assert_int_equal(membership_refused(&f.m, MEMBERSHIP_HEARTBEAT, PST_ERR_TRANSPORT, f.now_us),
                     MEMBERSHIP_SEEKS_COORDINATOR);
    f.now_us += RETRY_US;
    assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
    membership_free(&f.m);
}

static void a_fatal_error_ends_the_membership_until_the_next_subscription(void **state)
{
    static const pst_err_t codes[] = {KAFKA_FENCED_INSTANCE_ID, KAFKA_INVALID_SESSION_TIMEOUT};

    (void)state;
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        struct fixture f = prepare(true, false);

        assert_int_equal(next(&f), MEMBERSHIP_JOIN);
        assert_int_equal(membership_refused(&f.m, MEMBERSHIP_JOIN, codes[i], f.now_us), MEMBERSHIP_FAILED);
        f.now_us += INTERVAL_US * 100;
        assert_int_equal(next(&f), MEMBERSHIP_REST);
        membership_subscribe(&f.m, topics, 2);
        assert_int_equal(next(&f), MEMBERSHIP_JOIN);
        membership_free(&f.m);
    }
}

static void a_refused_member_keeps_its_partitions_and_tries_again(void **state)
{
    static const pst_err_t codes[] = {KAFKA_GROUP_AUTHORIZATION_FAILED, KAFKA_UNKNOWN_SERVER_ERROR,
                                      KAFKA_GROUP_MAX_SIZE_REACHED, PST_ERR_BAD_RESPONSE};
    struct fixture f = prepare(true, false);

    (void)state;
    join_classic(&f, 2);
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        f.now_us += INTERVAL_US;
        assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
        assert_int_equal(membership_refused(&f.m, MEMBERSHIP_HEARTBEAT, codes[i], f.now_us),
                         MEMBERSHIP_REFUSED);
        assert_int_equal(next(&f), MEMBERSHIP_REST);
        assert_int_equal(f.m.owned.count, 2);
    }
    membership_free(&f.m);
}

static void a_failed_sync_leads_to_a_new_join_with_growing_backoff(void **state)
{
    struct fixture f = prepare(true, false);

    (void)state;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(next(&f), MEMBERSHIP_JOIN);
        membership_joined(&f.m, STR_LITERAL("me"), 1);
        assert_int_equal(next(&f), MEMBERSHIP_SYNC);
        membership_refused(&f.m, MEMBERSHIP_SYNC, KAFKA_NOT_COORDINATOR, f.now_us);
        f.now_us += (RETRY_US << i) - 1;
        assert_int_equal(next(&f), MEMBERSHIP_REST);
        f.now_us++;
    }
    membership_free(&f.m);
}

static void a_silent_coordinator_ends_the_session_except_during_a_join(void **state)
{
    (void)state;
    for (int joins = 0; joins < 2; joins++) {
        struct fixture f = prepare(true, true);
        int64_t ends_us, wake_us;

        join_classic(&f, 2);
        assert_true(membership_check_session(&f.m, f.now_us, &ends_us));
        assert_int_equal(ends_us, f.now_us + SESSION_US);
        if (joins)
            membership_request_rebalance(&f.m);
        f.now_us = ends_us - 1;
        assert_int_equal(next(&f), joins ? MEMBERSHIP_JOIN : MEMBERSHIP_HEARTBEAT);
        assert_true(membership_check_session(&f.m, f.now_us, &wake_us));
        assert_int_equal(membership_check_session(&f.m, ends_us, &wake_us), joins);
        assert_int_equal(f.m.change, joins ? CHANGE_TAKE : CHANGE_LOSE);
        membership_free(&f.m);
    }
}

static void leaving_does_not_wait_for_others_to_join(void **state)
{
    struct fixture f = prepare(true, false);

    (void)state;
    join_classic(&f, 2);
    membership_request_rebalance(&f.m);
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    apply_assignment_change(&f);
    assert_int_equal(next(&f), MEMBERSHIP_JOIN); /* the response may take minutes */
    assert_false(membership_is_out(&f.m));
    membership_leave(&f.m);
    assert_int_equal(next(&f), MEMBERSHIP_LEAVE);
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    membership_left(&f.m);
    assert_true(membership_is_out(&f.m));
    assert_false(membership_is_changing(&f.m)); /* the application has already revoked everything */
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    membership_free(&f.m);
}

static void a_lost_leave_is_retried(void **state)
{
    struct fixture f = prepare(true, false);

    (void)state;
    join_classic(&f, 2);
    membership_leave(&f.m);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(next(&f), MEMBERSHIP_LEAVE);
        membership_refused(&f.m, MEMBERSHIP_LEAVE, PST_ERR_TRANSPORT, f.now_us);
        assert_int_equal(next(&f), MEMBERSHIP_REST);
        assert_false(membership_is_out(&f.m));
        f.now_us += 2 * RETRY_US;
    }
    assert_int_equal(next(&f), MEMBERSHIP_LEAVE);
    membership_refused(&f.m, MEMBERSHIP_LEAVE, KAFKA_UNKNOWN_MEMBER_ID, f.now_us);
    assert_true(membership_is_out(&f.m));
    membership_free(&f.m);
}

static void a_member_that_does_not_poll_is_out_until_it_does(void **state)
{
    struct fixture f = prepare(true, false);

    (void)state;
    join_classic(&f, 2);
    membership_expire(&f.m);
    assert_int_equal(next(&f), MEMBERSHIP_LEAVE);
    membership_left(&f.m);
    assert_int_equal(f.m.change, CHANGE_LOSE);
    f.now_us += INTERVAL_US * 100;
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    membership_return(&f.m);
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    apply_assignment_change(&f);
    join_classic(&f, 2);
    membership_free(&f.m);
}

/* ---- KIP-848 ---- */

static void respond(struct fixture *f, int32_t epoch, const char *topic, int32_t count)
{
    struct partition_list list = partitions("a", count);

    if (topic == NULL)
        partition_list_free(&list);
    membership_heartbeat_done(&f->m, STR_LITERAL("me"), epoch, INTERVAL_US, topic == NULL ? NULL : &list,
                              f->now_us);
}

static void the_coordinator_assigns_and_the_member_acknowledges(void **state)
{
    struct fixture f = prepare(false, false);

    (void)state;
    assert_int_equal(next(&f), MEMBERSHIP_JOIN);
    assert_int_equal(f.m.generation, 0);
    respond(&f, 5, "a", 3);
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    assert_int_equal(f.m.change, CHANGE_TAKE);
    f.now_us += INTERVAL_US;
    assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT); /* the application is slow */
    assert_int_equal(membership_owned(&f.m)->count, 0);
    respond(&f, 5, NULL, 0);
    apply_assignment_change(&f);
    assert_true(f.m.changed);
    assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT); /* at once, with the owned partitions */
    assert_int_equal(membership_owned(&f.m)->count, 3);
    respond(&f, 5, NULL, 0);
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    membership_free(&f.m);
}

static void a_new_target_waits_until_the_last_one_was_confirmed(void **state)
{
    struct fixture f = prepare(false, false);

    (void)state;
    assert_int_equal(next(&f), MEMBERSHIP_JOIN);
    respond(&f, 5, "a", 3);
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    f.now_us += INTERVAL_US;
    assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
    respond(&f, 6, "a", 1);
    assert_int_equal(f.m.owned.count, 3);
    apply_assignment_change(&f);
    assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
    assert_int_equal(membership_owned(&f.m)->count, 3);
    respond(&f, 6, NULL, 0);
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    assert_int_equal(f.m.owned.count, 1);
    membership_free(&f.m);
}

static void a_fenced_member_begins_again_at_epoch_0_when_its_partitions_are_gone(void **state)
{
    static const pst_err_t codes[] = {KAFKA_FENCED_MEMBER_EPOCH, KAFKA_UNKNOWN_MEMBER_ID};

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        struct fixture f = prepare(false, false);

        assert_int_equal(next(&f), MEMBERSHIP_JOIN);
        respond(&f, 5, "a", 3);
        assert_int_equal(next(&f), MEMBERSHIP_REST);
        apply_assignment_change(&f);
        assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
        membership_refused(&f.m, MEMBERSHIP_HEARTBEAT, codes[i], f.now_us);
        assert_int_equal(f.m.generation, 0);
        assert_string_equal(f.m.id, "me");
        assert_int_equal(f.m.change, CHANGE_LOSE);
        assert_int_equal(next(&f), MEMBERSHIP_REST);
        apply_assignment_change(&f);
        assert_int_equal(next(&f), MEMBERSHIP_JOIN);
        assert_int_equal(membership_owned(&f.m)->count, 0);
        membership_free(&f.m);
    }
}

static void a_new_subscription_is_sent_at_once(void **state)
{
    struct fixture f = prepare(false, false);

    (void)state;
    assert_int_equal(next(&f), MEMBERSHIP_JOIN);
    respond(&f, 1, "a", 0);
    assert_int_equal(next(&f), MEMBERSHIP_REST);
    membership_subscribe(&f.m, topics, 1);
    assert_true(f.m.changed);
    assert_int_equal(next(&f), MEMBERSHIP_HEARTBEAT);
    assert_false(f.m.changed);
    membership_refused(&f.m, MEMBERSHIP_HEARTBEAT, PST_ERR_TRANSPORT, f.now_us);
    assert_true(f.m.changed); /* the coordinator may not have received it */
    membership_free(&f.m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_member_joins_syncs_and_sends_heartbeats),
        cmocka_unit_test(an_eager_member_gives_up_everything_before_it_joins_again),
        cmocka_unit_test(a_cooperative_member_keeps_reading_and_joins_twice),
        cmocka_unit_test(a_cooperative_member_gives_up_topics_it_has_left),
        cmocka_unit_test(a_member_is_remembered_until_it_is_another_one),
        cmocka_unit_test(a_member_the_coordinator_has_forgotten_loses_everything_and_joins_anew),
        cmocka_unit_test(a_loss_takes_the_place_of_a_change_not_carried_out_yet),
        cmocka_unit_test(retriable_errors_are_retried_with_growing_backoff),
        cmocka_unit_test(a_lost_heartbeat_is_repeated_soon),
        cmocka_unit_test(a_fatal_error_ends_the_membership_until_the_next_subscription),
        cmocka_unit_test(a_refused_member_keeps_its_partitions_and_tries_again),
        cmocka_unit_test(a_failed_sync_leads_to_a_new_join_with_growing_backoff),
        cmocka_unit_test(a_silent_coordinator_ends_the_session_except_during_a_join),
        cmocka_unit_test(leaving_does_not_wait_for_others_to_join),
        cmocka_unit_test(a_lost_leave_is_retried),
        cmocka_unit_test(a_member_that_does_not_poll_is_out_until_it_does),
        cmocka_unit_test(the_coordinator_assigns_and_the_member_acknowledges),
        cmocka_unit_test(a_new_target_waits_until_the_last_one_was_confirmed),
        cmocka_unit_test(a_fenced_member_begins_again_at_epoch_0_when_its_partitions_are_gone),
        cmocka_unit_test(a_new_subscription_is_sent_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
