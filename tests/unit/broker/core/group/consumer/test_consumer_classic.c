/* Groups with members of both the classic and the consumer protocol. */
#include "broker/core/group/consumer/consumer.h"
#include "broker/core/group/consumer/consumer_protocol.h"
#include "broker/core/group/group_requests.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/group_readers.h"

#include "msg/consumer_protocol_assignment.h"
#include "msg/consumer_protocol_subscription.h"
#include "msg/heartbeat.h"
#include "msg/join_group.h"
#include "msg/leave_group.h"
#include "msg/sync_group.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct group_fixture fixture;

static int setup(void **state)
{
    (void)state;
    group_fixture_init(&fixture);
    fixture.options.group_consumer_assignment_interval_ms = 0;
    fixture.options.group_initial_rebalance_delay_ms = 0;
    topic_set(&fixture, "foo", 4);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    topics_free(&fixture);
    group_fixture_free(&fixture);
    return 0;
}

static const char *group_type(void)
{
    struct group *group = group_find(fixture.shard, STR_LITERAL("g"));

    return group == NULL ? "none" : group->protocol->type;
}

static const char *group_state(void)
{
    struct group *group = group_find(fixture.shard, STR_LITERAL("g"));

    return group->protocol->state(group);
}

/* ---- a classic consumer, with real subscription bytes ---- */

struct classic {
    char id[96];
    const char *instance;
    int32_t generation;
    struct partition_set owned;
    struct fixture_call *joining;
};

static struct buf subscription_of(const struct classic *classic)
{
    struct str topic = STR_LITERAL("foo");
    struct arena *arena = arena_new(1u << 20);
    struct consumer_protocol_subscription subscription;
    struct consumer_protocol_subscription_topic_partition owned = {.topic = topic};
    int32_t count;
    struct topic_partitions *topics = partition_set_by_topic(&classic->owned, arena, &count);
    struct buf bytes;

    message_init(&consumer_protocol_subscription_schema, &subscription);
    subscription.topics = &topic;
    subscription.topics_count = 1;
    if (count > 0) {
        owned.partitions = topics[0].partitions;
        owned.partitions_count = topics[0].count;
        subscription.owned_partitions = &owned;
        subscription.owned_partitions_count = 1;
    }
    buf_init(&bytes, 1u << 20);
    buf_put_be16(&bytes, 1);
    assert_int_equal(message_encode(&consumer_protocol_subscription_schema, 1, &subscription, &bytes),
                     PST_OK);
    arena_free(arena);
    return bytes;
}

static void begin_join(struct classic *classic)
{
    struct buf bytes = subscription_of(classic);
    struct join_group_request_protocol offer = {STR_LITERAL("range"), buf_view(&bytes)};
    struct join_group_request request = {.group_id = STR_LITERAL("g"),
                                         .session_timeout_ms = 10000,
                                         .rebalance_timeout_ms = 30000,
                                         .member_id = str_of(classic->id),
                                         .group_instance_id = str_of(classic->instance),
                                         .protocol_type = STR_LITERAL("consumer"),
                                         .protocols = &offer,
                                         .protocols_count = 1};

    classic->joining = fixture_run(&fixture, group_join, &request, 5, &join_group_response_schema);
    buf_free(&bytes);
}

static enum kafka_error end_join(struct classic *classic)
{
    const struct join_group_response *response;
    enum kafka_error error;

    group_fixture_wait(&fixture, 0); /* the initial rebalance uses a timer even with a delay of 0 ms */
    assert_true(classic->joining->sent);
    response = classic->joining->response;
    error = classic->joining->error;
    if (error == KAFKA_NONE) {
        error = response->error_code;
        classic->generation = response->generation_id;
        snprintf(classic->id, sizeof classic->id, "%.*s", STR_FORMAT(response->member_id));
    }
    fixture_call_free(classic->joining);
    return error;
}

static enum kafka_error join(struct classic *classic)
{
    enum kafka_error error;

    begin_join(classic);
    error = end_join(classic);
    if (error != KAFKA_MEMBER_ID_REQUIRED)
        return error;
    begin_join(classic);
    return end_join(classic);
}

/* `given` is the assignment that it makes for itself as the leader, or NULL. */
static enum kafka_error sync_group(struct classic *classic, const struct partition_set *given)
{
    struct arena *arena = arena_new(1u << 20);
    struct sync_group_request_assignment assignment = {.member_id = str_of(classic->id)};
    struct sync_group_request request = {.group_id = STR_LITERAL("g"),
                                         .generation_id = classic->generation,
                                         .member_id = str_of(classic->id),
                                         .group_instance_id = str_of(classic->instance),
                                         .assignments = &assignment};
    struct partition_set set;
    struct fixture_call *call;
    enum kafka_error error;

    if (given != NULL) {
        assignment.assignment = consumer_protocol_write_assignment(given, 1, fixture.shard->image, arena);
        request.assignments_count = 1;
    }
    call = fixture_run(&fixture, group_sync, &request, 3, &sync_group_response_schema);
    assert_true(call->sent);
    error = call->error;
    if (error == KAFKA_NONE) {
        const struct sync_group_response *response = call->response;

        assert_int_equal(
            consumer_protocol_read_assignment(response->assignment, fixture.shard->image, arena, &set),
            PST_OK);
        assert_int_equal(partition_set_assign(&classic->owned, &set), PST_OK);
    }
    fixture_call_free(call);
    arena_free(arena);
    return error;
}

static enum kafka_error beat(struct classic *classic)
{
    struct heartbeat_request request = {.group_id = STR_LITERAL("g"),
                                        .generation_id = classic->generation,
                                        .member_id = str_of(classic->id),
                                        .group_instance_id = str_of(classic->instance)};
    struct fixture_call *call =
        fixture_run(&fixture, group_heartbeat, &request, 3, &heartbeat_response_schema);
    enum kafka_error error = call->error;

    if (error == KAFKA_NONE)
        error = ((const struct heartbeat_response *)call->response)->error_code;
    fixture_call_free(call);
    return error;
}

static enum kafka_error leave(const char *id, const char *instance)
{
    struct leave_group_request_member_identity identity = {.member_id = str_of(id),
                                                           .group_instance_id = str_of(instance)};
    struct leave_group_request request = {
        .group_id = STR_LITERAL("g"), .members = &identity, .members_count = 1};
    struct fixture_call *call = fixture_run(&fixture, group_leave, &request, 4, &leave_group_response_schema);
    const struct leave_group_response *response = call->response;
    enum kafka_error error = response->members[0].error_code;

    fixture_call_free(call);
    return error;
}

/* Creates a stable classic group whose only member owns all partitions. */
static struct classic classic_group_of_one(const char *instance)
{
    struct classic classic = {.instance = instance};
    struct owned_partition items[4];
    struct partition_set all = {items, 4};

    for (int32_t p = 0; p < 4; p++)
        items[p] = (struct owned_partition){topic_id(&fixture, "foo"), p, 0};
    assert_int_equal(join(&classic), KAFKA_NONE);
    assert_int_equal(sync_group(&classic, &all), KAFKA_NONE);
    assert_string_equal(group_type(), "classic");
    assert_int_equal(classic.owned.count, 4);
    return classic;
}

/* Rejoins and syncs until the coordinator stops requesting it. */
static void follow(struct classic *classic)
{
    for (int i = 0; beat(classic) == KAFKA_REBALANCE_IN_PROGRESS; i++) {
        assert_true(i < 10);
        assert_int_equal(join(classic), KAFKA_NONE);
        assert_int_equal(sync_group(classic, NULL), KAFKA_NONE);
    }
}

static struct reader reader(const char *id)
{
    return (struct reader){.fixture = &fixture, .group = "g", .id = id, .topics = "foo"};
}

/* ---- tests ---- */

static void a_classic_group_is_upgraded_and_downgraded(void **state)
{
    struct classic old = classic_group_of_one(NULL);
    struct reader m = reader("m");

    (void)state;
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    assert_string_equal(group_type(), "consumer");
    assert_int_equal(m.owned.count, 0); /* the classic member still owns everything */
    restart_with_topics(&fixture);
    for (int i = 0; i < 3; i++) {
        follow(&old);
        assert_int_equal(reader_beat(&m), KAFKA_NONE);
        assert_false(partition_set_touches(&old.owned, &m.owned));
    }
    assert_int_equal(old.owned.count, 2);
    assert_int_equal(m.owned.count, 2);
    assert_string_equal(group_state(), "Stable");
    assert_int_equal(reader_leave(&m, CONSUMER_EPOCH_LEFT), KAFKA_NONE);
    assert_string_equal(group_type(), "classic");
    assert_int_equal(beat(&old), KAFKA_REBALANCE_IN_PROGRESS);
    restart_with_topics(&fixture);
    assert_string_equal(group_type(), "classic");
    assert_int_equal(beat(&old), KAFKA_NONE); /* its assignment is unchanged */
    assert_int_equal(leave(old.id, NULL), KAFKA_NONE);
    partition_set_free(&old.owned);
}

static void members_waiting_for_a_rebalance_are_sent_to_the_new_group(void **state)
{
    struct classic old = classic_group_of_one(NULL), waiting = {.id = ""};
    struct reader m = reader("m");

    (void)state;
    assert_int_equal(leave("nobody", NULL), KAFKA_UNKNOWN_MEMBER_ID);
    begin_join(&waiting);
    assert_int_equal(end_join(&waiting), KAFKA_MEMBER_ID_REQUIRED);
    begin_join(&waiting); /* until `old` joins too */
    assert_false(waiting.joining->sent);
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    assert_int_equal(end_join(&waiting), KAFKA_REBALANCE_IN_PROGRESS);
    assert_string_equal(group_type(), "consumer");
    follow(&old);
    readers_settle(&m, 1);
    partition_set_free(&old.owned);
    reader_free(&m);
}

static void a_classic_member_that_does_not_join_again_is_removed(void **state)
{
    struct classic old = classic_group_of_one(NULL);
    struct reader m = reader("m");

    (void)state;
    reader_beat(&m);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(beat(&old), KAFKA_REBALANCE_IN_PROGRESS);
        group_fixture_wait(&fixture, 7499);
        assert_int_equal(reader_beat(&m), KAFKA_NONE);
    }
    group_fixture_wait(&fixture, 10);
    assert_int_equal(beat(&old), KAFKA_UNKNOWN_MEMBER_ID);
    readers_settle(&m, 1);
    assert_string_equal(reader_owns(&m), "foo:0-3");
    partition_set_free(&old.owned);
    reader_free(&m);
}

static void a_classic_member_that_never_syncs_is_removed(void **state)
{
    struct classic late = {.id = ""};
    struct reader m = reader("m");

    (void)state;
    reader_beat(&m);
    assert_int_equal(join(&late), KAFKA_NONE);
    assert_int_equal(late.generation, 3);
    for (int i = 0; i < 4; i++) {
        group_fixture_wait(&fixture, 7499);
        assert_int_not_equal(beat(&late), KAFKA_UNKNOWN_MEMBER_ID);
        reader_beat(&m);
    }
    group_fixture_wait(&fixture, 10);
    assert_int_equal(beat(&late), KAFKA_UNKNOWN_MEMBER_ID);
    reader_free(&m);
}

static void an_instance_may_come_back_with_the_other_protocol(void **state)
{
    struct classic old = classic_group_of_one("i"), back = {.instance = "i"};
    struct reader m = reader("m");

    (void)state;
    m.instance = "i";
    assert_int_equal(reader_beat(&m), KAFKA_NONE); /* upgraded: it keeps the instance's partitions */
    assert_string_equal(group_type(), "consumer");
    assert_string_equal(reader_owns(&m), "foo:0-3");
    assert_int_equal(beat(&old), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(join(&back), KAFKA_NONE); /* downgraded again */
    assert_string_equal(group_type(), "classic");
    assert_int_equal(sync_group(&back, NULL), KAFKA_NONE);
    assert_int_equal(back.owned.count, 4);
    assert_int_equal(beat(&back), KAFKA_NONE);
    assert_int_equal(reader_beat(&m), KAFKA_GROUP_ID_NOT_FOUND);
    partition_set_free(&old.owned);
    partition_set_free(&back.owned);
    reader_free(&m);
}

static void set_policy(const char *policy)
{
    free(fixture.options.group_consumer_migration_policy);
    fixture.options.group_consumer_migration_policy = str_dup(str_of(policy));
}

static void the_migration_policy_limits_conversions(void **state)
{
    struct classic old = classic_group_of_one(NULL), other = {.id = ""};
    struct reader m = reader("m");

    (void)state;
    set_policy("Downgrade");
    assert_int_equal(reader_beat(&m), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(beat(&old), KAFKA_NONE);
    set_policy("upgrade");
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    assert_int_equal(reader_leave(&m, CONSUMER_EPOCH_LEFT), KAFKA_NONE);
    assert_string_equal(group_type(), "consumer");
    follow(&old);
    assert_int_equal(old.owned.count, 4);
    set_policy("disabled");
    assert_int_equal(join(&other), KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    partition_set_free(&old.owned);
}

static void a_group_with_an_assignor_of_its_own_stays_classic(void **state)
{
    struct classic old = {.id = ""};
    struct consumer_protocol_assignment assignment = {.user_data = STR_LITERAL("mine")};
    struct buf bytes;
    struct sync_group_request_assignment own;
    struct sync_group_request request;
    struct reader m = reader("m");

    (void)state;
    assert_int_equal(join(&old), KAFKA_NONE);
    buf_init(&bytes, 1000);
    buf_put_be16(&bytes, 0);
    assert_int_equal(message_encode(&consumer_protocol_assignment_schema, 0, &assignment, &bytes), PST_OK);
    own.member_id = str_of(old.id);
    own.assignment = buf_view(&bytes);
    request = (struct sync_group_request){.group_id = STR_LITERAL("g"),
                                          .generation_id = old.generation,
                                          .member_id = str_of(old.id),
                                          .assignments = &own,
                                          .assignments_count = 1};
    fixture_call_free(fixture_run(&fixture, group_sync, &request, 3, &sync_group_response_schema));
    assert_int_equal(reader_beat(&m), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(beat(&old), KAFKA_NONE);
    buf_free(&bytes);
}

/* Ranges follow the member ids, and the broker generates a classic member's id. So while a member has yet
 * to take its target, that id determines which partitions a third member finds free. */
static void what_a_new_member_finds_free_depends_on_its_id(void **state)
{
    for (int i = 0; i < 4; i++) {
        bool before = i % 2 == 0, taken = i >= 2;
        struct classic old = classic_group_of_one(NULL), late = {.id = ""};
        struct reader m = reader("a");

        m.assignor = "range";
        assert_int_equal(reader_beat(&m), KAFKA_NONE);
        follow(&old); /* owns foo:2-3 and has revoked foo:0-1, m's target */
        assert_int_equal(old.owned.count, 2);
        if (taken)
            assert_int_equal(reader_beat(&m), KAFKA_NONE);
        snprintf(late.id, sizeof late.id, before ? "A" : "z");
        assert_int_equal(join(&late), KAFKA_NONE);
        assert_int_equal(late.generation, 3);
        assert_int_equal(sync_group(&late, NULL), KAFKA_NONE);
        assert_int_equal(late.owned.count, before && !taken ? 2 : 0); /* foo:0-1, or foo:3, which `old` has */
        partition_set_free(&old.owned);
        partition_set_free(&late.owned);
        reader_free(&m);
        teardown(state);
        setup(state);
    }
}

/* ---- events between two steps change no response ---- */

struct transcript {
    struct buf text;
    int steps;
    int disturbed; /* after this step */
    void (*disturb)(void);
};

static void record_step(struct transcript *transcript, const char *what, int error, int32_t epoch,
                        size_t owned)
{
    buf_printf(&transcript->text, "%s: error %d, epoch %d, has %zu\n", what, error, epoch, owned);
    if (++transcript->steps == transcript->disturbed)
        transcript->disturb();
}

static void record_beat(struct transcript *transcript, struct reader *member)
{
    enum kafka_error error = reader_beat(member);

    record_step(transcript, "modern beats", error, member->epoch, member->owned.count);
}

static void record_turn(struct transcript *transcript, const char *who, struct classic *classic)
{
    record_step(transcript, who, classic->id[0] == 0 ? 0 : beat(classic), 0, 0);
    record_step(transcript, "joins", join(classic), 0, 0);
    record_step(transcript, "syncs", sync_group(classic, NULL), 0, 0);
    record_step(transcript, "is", 0, classic->generation, classic->owned.count);
}

/* A classic group gains a consumer-protocol member and another classic member, then loses the former. */
static void play(struct transcript *transcript)
{
    struct classic one = classic_group_of_one(NULL), two = {.id = ""};
    struct reader m = reader("a");

    buf_init(&transcript->text, 1u << 20);
    m.assignor = "range";
    record_step(transcript, "begin", 0, one.generation, one.owned.count);
    for (int i = 0; i < 2; i++) {
        record_beat(transcript, &m);
        record_turn(transcript, "one beats", &one);
    }
    record_beat(transcript, &m);
    record_turn(transcript, "two comes", &two);
    record_step(transcript, "modern leaves", reader_leave(&m, CONSUMER_EPOCH_LEFT), 0, 0);
    record_step(transcript, "one beats", beat(&one), 0, 0);
    partition_set_free(&one.owned);
    partition_set_free(&two.owned);
}

static void restart(void)
{
    restart_with_topics(&fixture);
}

static void add_topic(void)
{
    topic_set(&fixture, "bar", 3);
}

static void pass_time(void)
{
    group_fixture_wait(&fixture, 9000);
}

static void restarts_topics_and_time_change_no_response(void **state)
{
    static void (*const events[])(void) = {restart, add_topic, pass_time};
    struct transcript plain = {.disturbed = 0};

    play(&plain);
    for (size_t e = 0; e < sizeof events / sizeof events[0]; e++) {
        for (int step = 1; step < plain.steps; step++) {
            struct transcript transcript = {.disturbed = step, .disturb = events[e]};

            teardown(state);
            setup(state);
            play(&transcript);
            assert_int_equal(transcript.text.length, plain.text.length);
            assert_memory_equal(transcript.text.at, plain.text.at, plain.text.length);
            buf_free(&transcript.text);
        }
    }
    buf_free(&plain.text);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_classic_group_is_upgraded_and_downgraded),
        TEST(members_waiting_for_a_rebalance_are_sent_to_the_new_group),
        TEST(a_classic_member_that_does_not_join_again_is_removed),
        TEST(a_classic_member_that_never_syncs_is_removed),
        TEST(an_instance_may_come_back_with_the_other_protocol),
        TEST(the_migration_policy_limits_conversions),
        TEST(what_a_new_member_finds_free_depends_on_its_id),
        TEST(restarts_topics_and_time_change_no_response),
        TEST(a_group_with_an_assignor_of_its_own_stays_classic),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
