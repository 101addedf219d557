/* Members of a classic group: assignments, heartbeats, commits, leaving and returning. */
#include "broker/core/group/classic/classic.h"
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/group_requests.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/group_members.h"

#include "msg/offset_commit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct group_fixture fixture;

/* ---- SyncGroup ---- */

static void followers_wait_for_the_leaders_assignment(void **state)
{
    struct fixture_call *joining[2];
    struct fixture_call *waiting;
    struct member members[2];
    char assignments[256];
    char id[96];

    (void)state;
    for (int i = 0; i < 2; i++)
        joining[i] = join_with_id(&fixture, (struct joining){0}, id);
    group_fixture_wait(&fixture, 6000);
    for (int i = 0; i < 2; i++)
        members[i] = joined(joining[i]);
    waiting = sync_group(&fixture, "g", &members[1], NULL);
    assert_false(waiting->sent);
    snprintf(assignments, sizeof assignments, "%s=mine nobody=lost", members[0].id);
    assert_string_equal(synced(sync_group(&fixture, "g", &members[0], assignments)), "mine");
    assert_string_equal(synced(waiting), ""); /* the leader left it out */
    assert_string_equal(group_state(&fixture, "g"), "Stable");
    assert_string_equal(synced(sync_group(&fixture, "g", &members[0], "x=y")),
                        "mine"); /* too late to change */
}

static void a_sync_must_fit_the_group(void **state)
{
    struct sync_group_request request = {.group_id = STR_LITERAL("g"), .generation_id = 1};
    struct member members[2];
    struct member other;
    struct fixture_call *call;

    (void)state;
    stable_group(&fixture, members, 2);
    other = members[1];
    other.generation = 2;
    assert_int_equal(sync_error(sync_group(&fixture, "g", &other, NULL)), KAFKA_ILLEGAL_GENERATION);
    snprintf(other.id, sizeof other.id, "stranger");
    assert_int_equal(sync_error(sync_group(&fixture, "g", &other, NULL)), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(sync_error(sync_group(&fixture, "nothing", &members[0], NULL)), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(sync_error(sync_group(&fixture, "", &members[0], NULL)), KAFKA_INVALID_GROUP_ID);
    request.member_id = str_of(members[1].id);
    assert_int_equal(sync_error(fixture_run(&fixture, group_sync, &request, 5, &sync_group_response_schema)),
                     KAFKA_INCONSISTENT_GROUP_PROTOCOL); /* it must name the protocol */
    request.protocol_name = STR_LITERAL("range");
    request.protocol_type = STR_LITERAL("connect");
    assert_int_equal(sync_error(fixture_run(&fixture, group_sync, &request, 5, &sync_group_response_schema)),
                     KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    request.protocol_type = STR_LITERAL("consumer");
    request.protocol_name = STR_LITERAL("sticky");
    assert_int_equal(sync_error(fixture_run(&fixture, group_sync, &request, 5, &sync_group_response_schema)),
                     KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    call = join(&fixture, (struct joining){.member = members[0].id});
    assert_int_equal(sync_error(sync_group(&fixture, "g", &members[1], NULL)), KAFKA_REBALANCE_IN_PROGRESS);
    group_fixture_wait(&fixture, 60000);
    assert_int_equal(join_error(call), KAFKA_NONE);
}

static void a_member_that_never_syncs_is_removed_after_the_rebalance_timeout(void **state)
{
    struct member members[2];
    struct fixture_call *call;

    (void)state;
    stable_group(&fixture, members, 2);
    call = join(&fixture, (struct joining){.member = members[0].id});
    members[1] = joined(join(&fixture, (struct joining){.member = members[1].id}));
    members[0] = joined(call);
    assert_string_equal(synced(sync_group(&fixture, "g", &members[0], NULL)), "");
    for (int i = 0; i < 59; i++) {
        group_fixture_wait(&fixture, 1000);
        assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_NONE);
        assert_int_equal(heartbeat(&fixture, "g", &members[1]), KAFKA_NONE);
    }
    group_fixture_wait(&fixture, 1000);
    assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(heartbeat(&fixture, "g", &members[1]), KAFKA_UNKNOWN_MEMBER_ID);
}

static void a_join_while_the_leader_assigns_restarts_the_rebalance(void **state)
{
    struct member members[2];
    struct fixture_call *call;
    struct fixture_call *waiting;
    struct fixture_call *third;
    char id[96];

    (void)state;
    stable_group(&fixture, members, 2);
    call = join(&fixture, (struct joining){.member = members[0].id});
    members[1] = joined(join(&fixture, (struct joining){.member = members[1].id}));
    members[0] = joined(call);
    waiting = sync_group(&fixture, "g", &members[1], NULL);
    third = join_with_id(&fixture, (struct joining){0}, id);
    assert_int_equal(sync_error(waiting), KAFKA_REBALANCE_IN_PROGRESS);
    group_fixture_wait(&fixture, 60000);
    assert_int_equal(joined(third).generation, 3);
}

static void an_assignment_too_large_to_store_is_refused_and_the_group_goes_on(void **state)
{
    struct member members[1];
    struct fixture_call *call;
    char *assignment = malloc(1200000);

    (void)state;
    stable_group(&fixture, members, 1);
    members[0] = joined(join(&fixture, (struct joining){.member = members[0].id}));
    snprintf(assignment, 200, "%s=", members[0].id);
    memset(assignment + strlen(assignment), 'x', 1100000);
    assignment[1100000] = '\0';
    assert_int_equal(sync_error(sync_group(&fixture, "g", &members[0], assignment)),
                     KAFKA_UNKNOWN_SERVER_ERROR);
    free(assignment);
    assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_REBALANCE_IN_PROGRESS);
    call = join(&fixture, (struct joining){.member = members[0].id});
    members[0] = joined(call);
    assert_int_equal(members[0].generation, 3);
    assert_string_equal(synced(sync_group(&fixture, "g", &members[0], NULL)), "");
}

static void an_assignment_that_cannot_be_written_is_not_sent(void **state)
{
    struct member members[2];
    struct member before[2];
    struct fixture_call *call;
    struct fixture_call *waiting;

    (void)state;
    stable_group(&fixture, members, 2);
    memcpy(before, members, sizeof before);
    call = join(&fixture, (struct joining){.member = members[0].id});
    members[1] = joined(join(&fixture, (struct joining){.member = members[1].id}));
    members[0] = joined(call);
    waiting = sync_group(&fixture, "g", &members[1], NULL);
    fixture.write_error = KAFKA_NOT_COORDINATOR;
    assert_int_equal(sync_error(sync_group(&fixture, "g", &members[0], NULL)), KAFKA_NOT_COORDINATOR);
    assert_int_equal(sync_error(waiting), KAFKA_NOT_COORDINATOR);
    fixture.write_error = KAFKA_NONE; /* the log still has generation 1 and its assignment */
    assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_ILLEGAL_GENERATION);
    assert_string_equal(synced(sync_group(&fixture, "g", &before[1], NULL)), "1");
}

/* ---- sessions ---- */

static void a_silent_member_is_removed_after_its_session_timeout(void **state)
{
    struct member members[2];

    (void)state;
    stable_group(&fixture, members, 2);
    for (int i = 0; i < 3; i++) {
        group_fixture_wait(&fixture, 9999);
        assert_int_equal(heartbeat(&fixture, "g", &members[0]),
                         i == 0 ? KAFKA_NONE : KAFKA_REBALANCE_IN_PROGRESS);
    }
    assert_int_equal(heartbeat(&fixture, "g", &members[1]), KAFKA_UNKNOWN_MEMBER_ID);
    group_fixture_wait(&fixture, 10000);
    assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_UNKNOWN_MEMBER_ID);
    assert_string_equal(group_state(&fixture, "g"), "Empty");
}

static void heartbeats_must_fit_the_group(void **state)
{
    struct member members[1];
    struct member other;

    (void)state;
    stable_group(&fixture, members, 1);
    other = members[0];
    other.generation = 0;
    assert_int_equal(heartbeat(&fixture, "g", &other), KAFKA_ILLEGAL_GENERATION);
    assert_int_equal(heartbeat(&fixture, "", &other), KAFKA_INVALID_GROUP_ID);
    assert_int_equal(heartbeat(&fixture, "nothing", &other), KAFKA_UNKNOWN_MEMBER_ID);
}

static void a_restarted_coordinator_knows_members_generation_and_assignment(void **state)
{
    struct member members[3];

    (void)state;
    stable_group(&fixture, members, 3);
    group_fixture_restart(&fixture);
    assert_string_equal(group_state(&fixture, "g"), "Stable");
    for (int i = 0; i < 3; i++) {
        assert_int_equal(heartbeat(&fixture, "g", &members[i]), KAFKA_NONE);
        assert_int_equal(atoi(synced(sync_group(&fixture, "g", &members[i], NULL))), i);
    }
    group_fixture_wait(&fixture, 70000); /* no member returns */
    assert_string_equal(group_state(&fixture, "g"), "Empty");
    group_fixture_restart(&fixture);
    assert_string_equal(group_state(&fixture, "g"), "Empty");
    stable_group(&fixture, members, 1);
    assert_in_range(members[0].generation, 3, 5); /* a generation is never reused */
}

/* ---- commits of members ---- */

static enum kafka_error commit(const char *member, const char *instance, int32_t generation)
{
    struct offset_commit_request_partition partition = {
        .committed_offset = 5, .committed_leader_epoch = -1, .committed_metadata = STR_LITERAL("")};
    struct offset_commit_request_topic topic = {
        .name = STR_LITERAL("t"), .partitions = &partition, .partitions_count = 1};
    struct offset_commit_request request = {.group_id = STR_LITERAL("g"),
                                            .generation_id_or_member_epoch = generation,
                                            .member_id = str_of(member),
                                            .group_instance_id = str_of(instance),
                                            .retention_time_ms = -1,
                                            .topics = &topic,
                                            .topics_count = 1};
    struct fixture_call *call =
        fixture_run(&fixture, offset_commit, &request, 9, &offset_commit_response_schema);
    const struct offset_commit_response *response = call->response;
    enum kafka_error error =
        call->error == KAFKA_NONE ? response->topics[0].partitions[0].error_code : call->error;

    fixture_call_free(call);
    return error;
}

static void only_members_of_this_generation_commit(void **state)
{
    struct member members[2];
    struct fixture_call *call;

    (void)state;
    stable_group(&fixture, members, 2);
    assert_int_equal(commit(members[0].id, NULL, 1), KAFKA_NONE);
    assert_int_equal(commit(members[0].id, NULL, 0), KAFKA_ILLEGAL_GENERATION);
    assert_int_equal(commit(members[0].id, NULL, 2), KAFKA_ILLEGAL_GENERATION);
    assert_int_equal(commit("stranger", NULL, 1), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(commit("", NULL, -1), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(commit(members[0].id, "i", 1), KAFKA_UNKNOWN_MEMBER_ID);
    call = join(&fixture, (struct joining){.member = members[0].id});
    assert_int_equal(commit(members[1].id, NULL, 1), KAFKA_NONE); /* its last commit before it rejoins */
    members[1] = joined(join(&fixture, (struct joining){.member = members[1].id}));
    members[0] = joined(call);
    assert_int_equal(commit(members[1].id, NULL, 2), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(commit(members[1].id, NULL, 1), KAFKA_ILLEGAL_GENERATION);
}

static void a_commit_counts_as_a_heartbeat(void **state)
{
    struct member members[1];

    (void)state;
    stable_group(&fixture, members, 1);
    for (int i = 0; i < 5; i++) {
        group_fixture_wait(&fixture, 9999);
        assert_int_equal(commit(members[0].id, NULL, 1), KAFKA_NONE);
    }
}

/* ---- static members ---- */

static void static_members(struct member members[2])
{
    struct fixture_call *call[2];
    char assignments[256];

    call[0] = join(&fixture, (struct joining){.instance = "one"});
    call[1] = join(&fixture, (struct joining){.instance = "two"});
    group_fixture_wait(&fixture, 6000);
    members[0] = joined(call[0]);
    members[1] = joined(call[1]);
    snprintf(assignments, sizeof assignments, "%s=1 %s=2", members[0].id, members[1].id);
    assert_string_equal(synced(sync_group(&fixture, "g", &members[0], assignments)), "1");
    assert_string_equal(synced(sync_group(&fixture, "g", &members[1], NULL)), "2");
}

static void a_returning_static_member_keeps_its_assignment(void **state)
{
    struct member members[2];
    struct member back;

    (void)state;
    static_members(members);
    back = joined(join(&fixture, (struct joining){.instance = "two"}));
    assert_int_equal(back.generation, 1);
    assert_string_not_equal(back.id, members[1].id);
    assert_false(back.skip_assignment);
    assert_string_equal(group_state(&fixture, "g"), "Stable");
    group_fixture_restart(&fixture);
    assert_string_equal(synced(sync_group(&fixture, "g", &back, NULL)), "2");
    assert_int_equal(commit(members[1].id, "two", 1), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(heartbeat(&fixture, "g", &members[1]), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(join_error(join(&fixture, (struct joining){.member = members[1].id, .instance = "two"})),
                     KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(
        join_error(join(&fixture, (struct joining){.member = members[1].id, .instance = "three"})),
        KAFKA_UNKNOWN_MEMBER_ID);
}

static void a_static_leader_that_comes_back_need_not_assign(void **state)
{
    struct member members[2];
    struct member back;

    (void)state;
    static_members(members);
    back = joined(join(&fixture, (struct joining){.instance = "one"}));
    assert_true(back.skip_assignment);
    assert_string_equal(back.leader, back.id);
    assert_int_equal(back.member_count, 2);
    members[0] = joined(join(&fixture, (struct joining){.instance = "one", .version = 8}));
    assert_string_equal(members[0].leader, back.id); /* an older client must not see itself as the leader */
    assert_int_equal(members[0].member_count, 0);
    assert_string_equal(synced(sync_group(&fixture, "g", &members[0], NULL)), "1");
}

static void a_static_member_that_changes_the_assignor_causes_a_rebalance(void **state)
{
    struct member members[2];
    struct fixture_call *call[2];

    (void)state;
    call[0] = join(&fixture, (struct joining){.instance = "one", .offers = "a=1 b=1"});
    call[1] = join(&fixture, (struct joining){.instance = "two", .offers = "a=1 b=1"});
    group_fixture_wait(&fixture, 6000);
    members[0] = joined(call[0]);
    members[1] = joined(call[1]);
    call[0] = sync_group(&fixture, "g", &members[1], NULL);
    assert_int_equal(sync_error(sync_group(&fixture, "g", &members[0], NULL)), KAFKA_NONE);
    assert_int_equal(sync_error(call[0]), KAFKA_NONE);
    call[1] = join(&fixture, (struct joining){.instance = "two", .offers = "b=1"});
    assert_false(call[1]->sent);
    assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_REBALANCE_IN_PROGRESS);
    call[0] =
        join(&fixture, (struct joining){.member = members[0].id, .instance = "one", .offers = "a=1 b=1"});
    assert_int_equal(joined(call[0]).generation, 2);
    assert_int_equal(joined(call[1]).generation, 2);
}

static void a_static_member_back_while_the_leader_assigns_causes_a_rebalance(void **state)
{
    struct member members[2];
    struct fixture_call *call[2];

    (void)state;
    static_members(members);
    call[0] = join(&fixture, (struct joining){.member = members[0].id, .instance = "one"});
    call[1] = join(&fixture, (struct joining){.member = members[1].id, .instance = "two"});
    members[0] = joined(call[0]);
    members[1] = joined(call[1]);
    call[0] = sync_group(&fixture, "g", &members[1], NULL);
    call[1] = join(&fixture, (struct joining){.instance = "two"});
    assert_int_equal(sync_error(call[0]), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(sync_error(sync_group(&fixture, "g", &members[0], NULL)), KAFKA_REBALANCE_IN_PROGRESS);
    call[0] = join(&fixture, (struct joining){.member = members[0].id, .instance = "one"});
    assert_int_equal(joined(call[0]).generation, 3);
    assert_int_equal(joined(call[1]).generation, 3);
}

static void a_static_member_may_miss_a_rebalance(void **state)
{
    struct member members[2];
    struct fixture_call *call;

    (void)state;
    static_members(members);
    call = join(&fixture,
                (struct joining){
                    .member = members[0].id, .instance = "one", .rebalance_ms = 5000, .session_ms = 60000});
    for (int i = 0; i < 60; i++) {
        group_fixture_wait(&fixture, 1000);
        if (!call->sent)
            assert_int_equal(heartbeat(&fixture, "g", &members[1]), KAFKA_REBALANCE_IN_PROGRESS);
    }
    assert_int_equal(joined(call).member_count, 2);
}

/* ---- leaving ---- */

static void a_member_that_leaves_starts_a_rebalance_at_once(void **state)
{
    struct member members[2];

    (void)state;
    stable_group(&fixture, members, 2);
    assert_int_equal(leave(&fixture, "g", "stranger", NULL), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(leave(&fixture, "nothing", "stranger", NULL), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(leave(&fixture, "", "stranger", NULL), KAFKA_INVALID_GROUP_ID);
    assert_int_equal(leave(&fixture, "g", members[0].id, NULL), KAFKA_NONE);
    assert_int_equal(heartbeat(&fixture, "g", &members[1]), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(leave(&fixture, "g", members[1].id, NULL), KAFKA_NONE);
    assert_string_equal(group_state(&fixture, "g"), "Empty");
}

static void a_rebalance_completes_when_the_last_missing_member_leaves(void **state)
{
    struct member members[2];
    struct fixture_call *call;

    (void)state;
    stable_group(&fixture, members, 2);
    call = join(&fixture, (struct joining){.member = members[0].id});
    assert_false(call->sent);
    assert_int_equal(leave(&fixture, "g", members[1].id, NULL), KAFKA_NONE);
    assert_int_equal(joined(call).member_count, 1);
}

static void an_administrator_removes_static_members_by_instance(void **state)
{
    struct leave_group_request_member_identity identities[] = {
        {.member_id = STR_LITERAL(""), .group_instance_id = STR_LITERAL("one")},
        {.member_id = STR_LITERAL(""), .group_instance_id = STR_LITERAL("three")},
        {.member_id = STR_LITERAL("not its id"), .group_instance_id = STR_LITERAL("two")},
        {.member_id = STR_LITERAL("")}};
    static const int16_t expected[] = {KAFKA_NONE, KAFKA_UNKNOWN_MEMBER_ID, KAFKA_FENCED_INSTANCE_ID,
                                       KAFKA_UNKNOWN_MEMBER_ID};
    struct leave_group_request request = {
        .group_id = STR_LITERAL("g"), .members = identities, .members_count = 4};
    const struct leave_group_response *response;
    struct member members[2];
    struct fixture_call *call;

    (void)state;
    static_members(members);
    call = fixture_run(&fixture, group_leave, &request, 5, &leave_group_response_schema);
    response = call->response;
    for (int i = 0; i < 4; i++)
        assert_int_equal(response->members[i].error_code, expected[i]);
    fixture_call_free(call);
    assert_int_equal(heartbeat(&fixture, "g", &members[1]), KAFKA_REBALANCE_IN_PROGRESS);
}

static void without_enough_replicas_an_assignment_is_not_given_out(void **state)
{
    struct member members[2];
    struct fixture_call *call;

    (void)state;
    stable_group(&fixture, members, 2);
    fixture.lacks_replicas = true;
    assert_int_equal(heartbeat(&fixture, "g", &members[0]), KAFKA_NONE);
    /* the leader's join starts a rebalance */
    call = join(&fixture, (struct joining){.member = members[0].id});
    members[1] = joined(join(&fixture, (struct joining){.member = members[1].id}));
    members[0] = joined(call);
    call = sync_group(&fixture, "g", &members[1], NULL);
    assert_int_equal(sync_error(sync_group(&fixture, "g", &members[0], "x=y")),
                     KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(sync_error(call), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_string_equal(group_state(&fixture, "g"), "PreparingRebalance");
}

int main(void)
{
#define TEST(name)                                                                                           \
    cmocka_unit_test_prestate_setup_teardown(name, group_fixture_setup, group_fixture_teardown, &fixture)
    const struct CMUnitTest tests[] = {
        TEST(followers_wait_for_the_leaders_assignment),
        TEST(without_enough_replicas_an_assignment_is_not_given_out),
        TEST(a_sync_must_fit_the_group),
        TEST(a_member_that_never_syncs_is_removed_after_the_rebalance_timeout),
        TEST(a_join_while_the_leader_assigns_restarts_the_rebalance),
        TEST(an_assignment_too_large_to_store_is_refused_and_the_group_goes_on),
        TEST(an_assignment_that_cannot_be_written_is_not_sent),
        TEST(a_silent_member_is_removed_after_its_session_timeout),
        TEST(heartbeats_must_fit_the_group),
        TEST(a_restarted_coordinator_knows_members_generation_and_assignment),
        TEST(only_members_of_this_generation_commit),
        TEST(a_commit_counts_as_a_heartbeat),
        TEST(a_returning_static_member_keeps_its_assignment),
        TEST(a_static_leader_that_comes_back_need_not_assign),
        TEST(a_static_member_that_changes_the_assignor_causes_a_rebalance),
        TEST(a_static_member_back_while_the_leader_assigns_causes_a_rebalance),
        TEST(a_static_member_may_miss_a_rebalance),
        TEST(a_member_that_leaves_starts_a_rebalance_at_once),
        TEST(a_rebalance_completes_when_the_last_missing_member_leaves),
        TEST(an_administrator_removes_static_members_by_instance),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
