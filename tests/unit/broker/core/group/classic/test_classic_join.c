/* JoinGroup and rebalances in classic groups. */
#include "protocol/error_codes.h"
#include "tests/harness/c/group_members.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct group_fixture fixture;

static void impossible_requests_are_refused(void **state)
{
    (void)state;
    assert_int_equal(join_error(join(&fixture, (struct joining){.group = ""})), KAFKA_INVALID_GROUP_ID);
    assert_int_equal(join_error(join(&fixture, (struct joining){.session_ms = 5999})),
                     KAFKA_INVALID_SESSION_TIMEOUT);
    assert_int_equal(join_error(join(&fixture, (struct joining){.session_ms = 1800001})),
                     KAFKA_INVALID_SESSION_TIMEOUT);
    assert_int_equal(join_error(join(&fixture, (struct joining){.member = "stranger"})),
                     KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(join_error(join(&fixture, (struct joining){.offers = ""})),
                     KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(join_error(join(&fixture, (struct joining){.type = ""})),
                     KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_string_equal(group_state(&fixture, "g"), "Dead"); /* no request has created the group */
}

static void a_new_member_gets_its_id_first_since_version_4(void **state)
{
    struct fixture_call *old = join(&fixture, (struct joining){.version = 3});
    struct fixture_call *waiting;
    char id[96];

    (void)state;
    assert_false(old->sent);
    waiting = join_with_id(&fixture, (struct joining){.version = 4}, id);
    assert_false(waiting->sent);
    assert_memory_equal(id, "client-", 7);
    assert_int_equal(strlen(id), 7 + 36);
    group_fixture_wait(&fixture, 6000);
    assert_int_equal(joined(old).member_count, 2);
    assert_int_equal(joined(waiting).member_count, 0);
}

static void an_unused_member_id_becomes_invalid_after_the_session_timeout(void **state)
{
    struct fixture_call *call = join(&fixture, (struct joining){.session_ms = 8000});
    const struct join_group_response *response = call->response;
    char id[96];

    (void)state;
    snprintf(id, sizeof id, "%.*s", STR_FORMAT(response->member_id));
    assert_int_equal(join_error(call), KAFKA_MEMBER_ID_REQUIRED);
    group_fixture_wait(&fixture, 7999);
    assert_string_equal(group_state(&fixture, "g"), "Empty");
    group_fixture_wait(&fixture, 1);
    assert_string_equal(group_state(&fixture, "g"), "Dead");
    assert_int_equal(join_error(join(&fixture, (struct joining){.member = id})), KAFKA_UNKNOWN_MEMBER_ID);
}

static void the_first_rebalance_waits_while_members_arrive_up_to_the_rebalance_timeout(void **state)
{
    struct fixture_call *call[4];
    char id[96];

    (void)state;
    for (int i = 0; i < 4; i++) {
        call[i] = join_with_id(&fixture, (struct joining){.rebalance_ms = 10000}, id);
        group_fixture_wait(&fixture, i < 3 ? 2900 : 1299);
        assert_false(call[i]->sent);
    }
    group_fixture_wait(&fixture, 1);
    for (int i = 0; i < 4; i++)
        assert_int_equal(joined(call[i]).generation, 1);
}

static void the_first_rebalance_of_a_single_member_takes_the_initial_delay(void **state)
{
    char id[96];
    struct fixture_call *call = join_with_id(&fixture, (struct joining){0}, id);

    (void)state;
    group_fixture_wait(&fixture, 2999);
    assert_string_equal(group_state(&fixture, "g"), "PreparingRebalance");
    assert_false(call->sent);
    group_fixture_wait(&fixture, 1);
    assert_string_equal(joined(call).leader, id);
    assert_string_equal(group_state(&fixture, "g"), "CompletingRebalance");
}

static void the_assignor_is_chosen_by_vote_among_those_all_members_offer(void **state)
{
    static const char *const offers[] = {"a=1 b=1 c=1", "c=2 b=2 a=2", "d=3 c=3 b=3", "b=4 c=4"};
    const struct join_group_response *response;
    struct fixture_call *call[4];
    char id[96];

    (void)state;
    for (int i = 0; i < 4; i++)
        call[i] = join_with_id(&fixture, (struct joining){.offers = offers[i]}, id);
    assert_int_equal(join_error(join(&fixture, (struct joining){.offers = "a=5 d=5"})),
                     KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(join_error(join(&fixture, (struct joining){.type = "connect", .offers = "b=5"})),
                     KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    group_fixture_wait(&fixture, 6000);
    response = call[0]->response;
    assert_true(str_equal_text(response->protocol_name, "b")); /* a tie: the first member's order decides */
    assert_true(str_equal_text(response->protocol_type, "consumer"));
    assert_int_equal(response->members_count, 4);
    for (int i = 0; i < 4; i++)
        assert_int_equal(response->members[i].metadata.at[0], '1' + i);
    for (int i = 0; i < 4; i++)
        fixture_call_free(call[i]);
}

static void an_unchanged_rejoin_stays_in_the_generation(void **state)
{
    struct member members[2];
    struct fixture_call *call;

    (void)state;
    stable_group(&fixture, members, 2);
    assert_int_equal(joined(join(&fixture, (struct joining){.member = members[1].id})).generation, 1);
    assert_string_equal(group_state(&fixture, "g"), "Stable");
    call = join(&fixture, (struct joining){.member = members[1].id, .offers = "range=other"});
    assert_string_equal(group_state(&fixture, "g"), "PreparingRebalance");
    assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_REBALANCE_IN_PROGRESS);
    members[0] = joined(join(&fixture, (struct joining){.member = members[0].id}));
    assert_int_equal(members[0].generation, 2);
    assert_int_equal(members[0].member_count, 2);
    assert_int_equal(joined(call).generation, 2);
}

static void a_leader_that_joins_again_wants_a_new_assignment(void **state)
{
    struct member members[2];
    struct fixture_call *call;

    (void)state;
    stable_group(&fixture, members, 2);
    call = join(&fixture, (struct joining){.member = members[0].id});
    assert_false(call->sent);
    assert_int_equal(joined(join(&fixture, (struct joining){.member = members[1].id})).generation, 2);
    assert_int_equal(joined(call).member_count, 2);
    /* Until the assignment arrives, a repeated join gets the same response again. */
    assert_int_equal(joined(join(&fixture, (struct joining){.member = members[0].id})).member_count, 2);
}

static void a_member_that_does_not_join_in_time_is_removed(void **state)
{
    struct member members[3];
    struct fixture_call *call;

    (void)state;
    stable_group(&fixture, members, 3);
    call =
        join(&fixture, (struct joining){.member = members[2].id, .offers = "range=u", .rebalance_ms = 7000});
    for (int i = 0; i < 59; i++) { /* they heartbeat but do not rejoin; the longest timeout applies */
        group_fixture_wait(&fixture, 1000);
        assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_REBALANCE_IN_PROGRESS);
        assert_int_equal(heartbeat(&fixture, "g", &members[1]), KAFKA_REBALANCE_IN_PROGRESS);
    }
    assert_false(call->sent);
    group_fixture_wait(&fixture, 1000);
    members[2] = joined(call);
    assert_int_equal(members[2].member_count, 1); /* it is the leader */
    assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_UNKNOWN_MEMBER_ID);
}

static void a_full_classic_group_rejects_new_members(void **state)
{
    struct member members[2];
    struct fixture_call *call[2];
    char id[96];

    (void)state;
    fixture.options.group_max_size = 2;
    stable_group(&fixture, members, 2);
    assert_int_equal(join_error(join(&fixture, (struct joining){0})), KAFKA_GROUP_MAX_SIZE_REACHED);
    fixture.options.group_max_size = 3;
    /* a third member, and then the limit is lowered */
    call[0] = join_with_id(&fixture, (struct joining){0}, id);
    fixture.options.group_max_size = 2;
    call[1] = join(&fixture, (struct joining){.member = members[0].id});
    assert_int_equal(join_error(join(&fixture, (struct joining){.member = members[1].id})),
                     KAFKA_GROUP_MAX_SIZE_REACHED);
    for (int i = 0; i < 2; i++)
        assert_int_equal(joined(call[i]).generation, 2);
}

static void a_join_sent_again_replaces_the_first(void **state)
{
    char id[96];
    struct fixture_call *first = join_with_id(&fixture, (struct joining){0}, id);
    struct fixture_call *second = join(&fixture, (struct joining){.member = id});

    (void)state;
    assert_int_equal(join_error(first), KAFKA_REBALANCE_IN_PROGRESS);
    group_fixture_wait(&fixture, 3000);
    assert_string_equal(joined(second).id, id);
}

static void new_members_that_wait_too_long_are_told_to_try_again(void **state)
{
    struct member members[1];
    struct fixture_call *call;
    char id[96];

    (void)state;
    stable_group(&fixture, members, 1);
    call = join(&fixture,
                (struct joining){.member = members[0].id, .offers = "range=t", .rebalance_ms = 600000});
    members[0] = joined(call);
    assert_string_equal(synced(sync_group(&fixture, "g", &members[0], "nobody=x")), "");
    call = join_with_id(&fixture, (struct joining){0}, id);
    for (int i = 0; i < 299; i++) {
        group_fixture_wait(&fixture, 1000);
        assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_REBALANCE_IN_PROGRESS);
        assert_false(call->sent);
    }
    group_fixture_wait(&fixture, 1000);
    assert_int_equal(join_error(call), KAFKA_UNKNOWN_MEMBER_ID);
}

int main(void)
{
#define TEST(name)                                                                                           \
    cmocka_unit_test_prestate_setup_teardown(name, group_fixture_setup, group_fixture_teardown, &fixture)
    const struct CMUnitTest tests[] = {
        TEST(impossible_requests_are_refused),
        TEST(a_new_member_gets_its_id_first_since_version_4),
        TEST(an_unused_member_id_becomes_invalid_after_the_session_timeout),
        TEST(the_first_rebalance_waits_while_members_arrive_up_to_the_rebalance_timeout),
        TEST(the_first_rebalance_of_a_single_member_takes_the_initial_delay),
        TEST(the_assignor_is_chosen_by_vote_among_those_all_members_offer),
        TEST(an_unchanged_rejoin_stays_in_the_generation),
        TEST(a_leader_that_joins_again_wants_a_new_assignment),
        TEST(a_member_that_does_not_join_in_time_is_removed),
        TEST(a_full_classic_group_rejects_new_members),
        TEST(a_join_sent_again_replaces_the_first),
        TEST(new_members_that_wait_too_long_are_told_to_try_again),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
