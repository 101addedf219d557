/* The expected epochs and assignments are the ones that Apache Kafka 4.3.1 returns. */
#include "broker/core/group/consumer/consumer.h"
#include "broker/core/group/core/offset_requests.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/group_readers.h"

#include "msg/consumer_group_heartbeat.h"
#include "msg/offset_commit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define ALL "foo:0-2"

static struct group_fixture fixture;

static int setup(void **state)
{
    (void)state;
    group_fixture_init(&fixture);
    fixture.options.group_consumer_assignment_interval_ms = 0;
    topic_set(&fixture, "foo", 3);
    topic_set(&fixture, "bar", 2);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    topics_free(&fixture);
    group_fixture_free(&fixture);
    return 0;
}

static struct reader reader(const char *id)
{
    return (struct reader){.fixture = &fixture, .group = "g", .id = id, .topics = "foo"};
}

static struct reader static_reader(const char *id)
{
    struct reader m = reader(id);

    m.instance = "i";
    return m;
}

static void assert_state(const char *expected)
{
    struct group *group = group_find(fixture.shard, STR_LITERAL("g"));

    assert_non_null(group);
    assert_string_equal(group->protocol->state(group), expected);
}

/* ---- assignment ---- */

static void the_first_member_gets_everything_at_once(void **state)
{
    struct reader m = reader("a");

    (void)state;
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    assert_int_equal(m.epoch, 2);
    assert_int_equal(m.heartbeat_ms, 5000);
    assert_string_equal(reader_owns(&m), ALL);
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    assert_false(m.got_assignment);
    assert_state("Stable");
    reader_free(&m);
}

static void a_partition_moves_only_after_it_was_revoked(void **state)
{
    struct reader a = reader("a"), b = reader("b");

    (void)state;
    a.assignor = b.assignor = "range";
    reader_beat(&a);
    assert_int_equal(reader_beat(&b), KAFKA_NONE);
    assert_int_equal(b.epoch, 3);
    assert_string_equal(reader_owns(&b), "");
    a.holds_on = true;
    reader_beat(&a); /* is told to revoke foo:2, but keeps it */
    assert_true(a.got_assignment);
    assert_int_equal(a.epoch, 2);
    assert_state("Reconciling");
    reader_beat(&a);
    reader_beat(&b);
    assert_string_equal(reader_owns(&b), "");
    a.holds_on = false;
    reader_beat(&a);
    reader_forget(&a);
    a.epoch = 2;
    reader_beat(&a); /* has revoked everything, more than required */
    assert_int_equal(a.epoch, 3);
    reader_beat(&b);
    assert_string_equal(reader_owns(&b), "foo:2");
    assert_state("Stable");
    reader_free(&a);
    reader_free(&b);
}

static void a_member_that_does_not_revoke_in_time_is_removed(void **state)
{
    struct reader a = reader("a"), b = reader("b");

    (void)state;
    a.rebalance_ms = 10000;
    reader_beat(&a);
    reader_beat(&b);
    a.holds_on = true;
    reader_beat(&a);
    for (int i = 0; i < 4; i++) {
        group_fixture_wait(&fixture, 2499);
        assert_int_equal(reader_beat(&a), KAFKA_NONE);
        assert_int_equal(reader_beat(&b), KAFKA_NONE);
    }
    group_fixture_wait(&fixture, 10);
    assert_int_equal(reader_beat(&a), KAFKA_UNKNOWN_MEMBER_ID);
    reader_beat(&b);
    assert_string_equal(reader_owns(&b), ALL);
    reader_free(&a);
    reader_free(&b);
}

static void a_silent_member_is_removed_and_its_partitions_are_free(void **state)
{
    struct reader a = reader("a"), b = reader("b");
    struct reader both[2];

    (void)state;
    both[0] = a;
    both[1] = b;
    readers_settle(both, 2);
    assert_int_equal(both[0].owned.count + both[1].owned.count, 3);
    group_fixture_wait(&fixture, 30000);
    reader_beat(&both[1]);
    group_fixture_wait(&fixture, 15000);
    readers_settle(&both[1], 1);
    assert_string_equal(reader_owns(&both[1]), ALL);
    assert_int_equal(reader_beat(&both[0]), KAFKA_UNKNOWN_MEMBER_ID);
    reader_forget(&both[0]);
    readers_settle(both, 2);
    reader_free(&both[0]);
    reader_free(&both[1]);
}

static void without_enough_replicas_members_stay_as_they_are(void **state)
{
    struct reader a = reader("a"), b = reader("b");
    unsigned writes;

    (void)state;
    reader_beat(&a);
    reader_beat(&a);
    writes = fixture.writes;
    fixture.lacks_replicas = true;
    assert_int_equal(reader_beat(&b), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(reader_beat(&a), KAFKA_NONE);
    group_fixture_wait(&fixture, 60000); /* its session has expired, but that cannot be written */
    assert_state("Stable");
    assert_int_equal(fixture.writes, writes);
    fixture.lacks_replicas = false;
    group_fixture_wait(&fixture, 1000);
    assert_state("Empty");
    reader_free(&a);
    reader_free(&b);
}

static void members_that_come_together_are_assigned_once(void **state)
{
    struct reader m[3] = {reader("a"), reader("b"), reader("c")};

    (void)state;
    fixture.options.group_consumer_assignment_interval_ms = 1000;
    for (int i = 0; i < 3; i++)
        assert_int_equal(reader_beat(&m[i]), KAFKA_NONE);
    assert_int_equal(m[2].epoch, 2);
    assert_string_equal(reader_owns(&m[0]), ALL);
    assert_state("Assigning");
    group_fixture_wait(&fixture, 1000);
    readers_settle(m, 3);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(m[i].epoch, 4);
        assert_int_equal(m[i].owned.count, 1);
        reader_free(&m[i]);
    }
}

static void a_clock_that_is_set_back_delays_no_assignment_and_no_pattern(void **state)
{
    struct reader m = reader("a");

    (void)state;
    fixture.options.group_consumer_assignment_interval_ms = 1000;
    m.topics = "";
    m.regex = "fo+";
    reader_beat(&m);
    group_fixture_wait(&fixture, 1000);
    readers_settle(&m, 1);
    assert_string_equal(reader_owns(&m), ALL);
    fixture.clock.wall_base_ms -= 3600 * 1000;
    assert_int_equal(reader_change(&m, "bar", NULL), KAFKA_NONE);
    assert_string_equal(reader_owns(&m), "bar:0-1 foo:0-2");
    topic_set(&fixture, "fooo", 1);
    group_fixture_wait(&fixture, 10001); /* patterns are matched at most every 10 seconds */
    reader_beat(&m);
    group_fixture_wait(&fixture, 1000);
    readers_settle(&m, 1);
    assert_int_equal(m.owned.count, 6);
    reader_free(&m);
}

static void the_group_epoch_does_not_overflow(void **state)
{
    struct reader m = reader("a");
    struct group_epochs *epochs;

    (void)state;
    reader_beat(&m);
    epochs = &group_find(fixture.shard, STR_LITERAL("g"))->consumer->epochs;
    epochs->group = INT32_MAX;
    assert_int_equal(reader_change(&m, "foo bar", NULL), KAFKA_NONE);
    assert_int_equal(epochs->group, INT32_MAX);
    assert_int_equal(m.epoch, INT32_MAX);
    reader_free(&m);
}

/* The targets fill several batches. A restart in between would be harmless, and a restart afterwards finds
 * them all. */
static void a_large_group_is_assigned_and_survives(void **state)
{
    enum { MEMBERS = 300 };
    struct reader *readers = calloc(MEMBERS, sizeof *readers);
    char names[MEMBERS][8];
    size_t owned = 0;

    (void)state;
    topic_set(&fixture, "large", 3000);
    fixture.env.batch_bytes_max = 8192;
    fixture.options.group_consumer_assignment_interval_ms = 1000;
    for (int i = 0; i < MEMBERS; i++) {
        snprintf(names[i], sizeof names[i], "m%d", i);
        readers[i] = reader(names[i]);
        readers[i].topics = "large";
        assert_int_equal(reader_beat(&readers[i]), KAFKA_NONE);
        assert_int_equal(readers[i].owned.count, i == 0 ? 3000 : 0); /* in an oversized batch */
    }
    group_fixture_wait(&fixture, 1000);
    readers_settle(readers, MEMBERS);
    restart_with_topics(&fixture);
    readers_settle(readers, MEMBERS);
    for (int i = 0; i < MEMBERS; i++) {
        owned += readers[i].owned.count;
        assert_int_equal(readers[i].owned.count, 10);
        reader_free(&readers[i]);
    }
    assert_int_equal(owned, 3000);
    free(readers);
}

/* The shard must not be reloaded: a new one would not know the topics. */
static void a_subscription_too_large_to_store_is_refused_and_other_groups_go_on(void **state)
{
    struct reader other = reader("a"), large = reader("b");
    char name[9000];

    (void)state;
    fixture.env.batch_bytes_max = 8192;
    memset(name, 'n', sizeof name);
    name[sizeof name - 1] = '\0';
    large.group = "large";
    large.topics = name;
    assert_int_equal(reader_beat(&other), KAFKA_NONE);
    assert_int_equal(reader_beat(&large), KAFKA_UNKNOWN_SERVER_ERROR);
    assert_null(group_find(fixture.shard, STR_LITERAL("large")));
    assert_non_null(fixture.shard->image);
    assert_int_equal(reader_beat(&other), KAFKA_NONE);
    reader_free(&other);
}

static void a_pattern_may_match_more_topics_than_a_full_batch_has_room_for(void **state)
{
    enum { TOPICS = 200 };
    struct reader m = reader("a");
    char name[64];

    (void)state;
    fixture.env.batch_bytes_max = 8192;
    for (int i = 0; i < TOPICS; i++) {
        snprintf(name, sizeof name, "a.topic.with.a.name.that.is.quite.long.%03d", i);
        topic_set(&fixture, name, 1);
    }
    m.topics = "";
    m.regex = "a\\.topic.*";
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    group_fixture_wait(&fixture, 1000); /* a worker has matched it */
    readers_settle(&m, 1);
    assert_int_equal(m.owned.count, TOPICS);
    restart_with_topics(&fixture);
    readers_settle(&m, 1);
    assert_int_equal(m.owned.count, TOPICS);
    reader_free(&m);
}

static void the_heartbeat_interval_stays_below_the_session_timeout(void **state)
{
    struct reader m = reader("a");

    (void)state;
    topic_config(&fixture, "g", "consumer.heartbeat.interval.ms", "10000");
    fixture.options.group_consumer_min_session_timeout_ms = 3000;
    fixture.options.group_consumer_session_timeout_ms = 9000; /* lowered later */
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    assert_int_equal(m.heartbeat_ms, 3000);
    reader_free(&m);
}

static void a_commit_is_not_stale_because_of_topics_that_are_gone(void **state)
{
    struct offset_commit_request_partition partitions[] = {{.committed_offset = 7}};
    struct offset_commit_request_topic topics[] = {
        {.name = STR_LITERAL("foo"), .partitions = partitions, .partitions_count = 1},
        {.name = STR_LITERAL("gone"), .partitions = partitions, .partitions_count = 1}};
    struct offset_commit_request commit;
    const struct offset_commit_response *response;
    struct reader m = reader("a");
    struct fixture_call *call;

    (void)state;
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    message_init(&offset_commit_request_schema, &commit);
    commit.group_id = STR_LITERAL("g");
    commit.member_id = STR_LITERAL("a");
    commit.generation_id_or_member_epoch = m.epoch;
    commit.topics = topics;
    commit.topics_count = 2;
    assert_int_equal(reader_change(&m, "foo bar", NULL), KAFKA_NONE); /* bumps the epoch */
    assert_true(m.epoch > commit.generation_id_or_member_epoch);
    call = fixture_run(&fixture, offset_commit, &commit, 9, &offset_commit_response_schema);
    response = call->response;
    assert_int_equal(call->error, KAFKA_NONE);
    assert_int_equal(response->topics[0].partitions[0].error_code, KAFKA_NONE);
    assert_int_equal(response->topics[1].partitions[0].error_code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    fixture_call_free(call);
    reader_free(&m);
}

static void unsubscribing_revokes_before_the_next_assignment(void **state)
{
    struct reader m = reader("a");

    (void)state;
    m.topics = "foo bar";
    reader_beat(&m);
    assert_string_equal(reader_owns(&m), "bar:0-1 foo:0-2");
    fixture.options.group_consumer_assignment_interval_ms = 1000;
    assert_int_equal(reader_change(&m, "bar", NULL), KAFKA_NONE);
    assert_string_equal(reader_owns(&m), "bar:0-1");
    group_fixture_wait(&fixture, 1000);
    readers_settle(&m, 1);
    assert_string_equal(reader_owns(&m), "bar:0-1");
    assert_int_equal(reader_change(&m, "", NULL), KAFKA_NONE);
    assert_string_equal(reader_owns(&m), "");
    reader_free(&m);
}

static void topics_that_change_are_assigned_again(void **state)
{
    struct reader m = reader("a");

    (void)state;
    m.topics = "foo later";
    reader_beat(&m);
    assert_string_equal(reader_owns(&m), ALL);
    topic_set(&fixture, "other", 1); /* no member subscribes to it */
    reader_beat(&m);
    assert_int_equal(m.epoch, 2);
    topic_set(&fixture, "foo", 5);
    reader_beat(&m);
    assert_int_equal(m.epoch, 3);
    assert_string_equal(reader_owns(&m), "foo:0-4");
    topic_set(&fixture, "later", 1);
    reader_beat(&m);
    assert_string_equal(reader_owns(&m), "foo:0-4 later:0");
    topic_set(&fixture, "foo", 0);
    readers_settle(&m, 1);
    assert_string_equal(reader_owns(&m), "later:0");
    reader_free(&m);
}

/* ---- epochs ---- */

static void a_lost_response_does_not_fence_the_member(void **state)
{
    struct reader a = reader("a"), b = reader("b");

    (void)state;
    a.assignor = b.assignor = "range";
    reader_beat(&a);
    reader_beat(&b);
    reader_beat(&a);
    reader_beat(&a); /* epoch 3, but this response is lost */
    assert_int_equal(a.epoch, 3);
    a.epoch = 2;
    assert_int_equal(reader_beat(&a), KAFKA_NONE);
    assert_int_equal(a.epoch, 3);
    a.epoch = 2;
    a.owned.items[0].partition = 2; /* claims a partition that it was not assigned */
    assert_int_equal(reader_beat(&a), KAFKA_FENCED_MEMBER_EPOCH);
    reader_free(&a);
    reader_free(&b);
}

static void wrong_epochs_are_fenced(void **state)
{
    struct reader m = reader("a");

    (void)state;
    m.epoch = 1;
    assert_int_equal(reader_beat(&m), KAFKA_GROUP_ID_NOT_FOUND);
    m.epoch = 0;
    reader_beat(&m);
    m.epoch = 3;
    assert_int_equal(reader_beat(&m), KAFKA_FENCED_MEMBER_EPOCH);
    m.epoch = 1;
    assert_int_equal(reader_beat(&m), KAFKA_FENCED_MEMBER_EPOCH);
    reader_forget(&m);
    assert_int_equal(reader_beat(&m), KAFKA_NONE); /* joins again */
    assert_string_equal(reader_owns(&m), ALL);
    m.id = "b";
    assert_int_equal(reader_beat(&m), KAFKA_UNKNOWN_MEMBER_ID);
    reader_free(&m);
}

static enum kafka_error commit(int32_t epoch, const char *member_id, int32_t partition, int16_t version)
{
    struct offset_commit_request_partition p = {.partition_index = partition,
                                                .committed_offset = 5,
                                                .committed_leader_epoch = -1,
                                                .committed_metadata = str_null()};
    struct offset_commit_request_topic topic = {
        .name = STR_LITERAL("foo"), .partitions = &p, .partitions_count = 1};
    struct offset_commit_request request = {.group_id = STR_LITERAL("g"),
                                            .generation_id_or_member_epoch = epoch,
                                            .member_id = str_of(member_id),
                                            .retention_time_ms = -1,
                                            .topics = &topic,
                                            .topics_count = 1};
    struct fixture_call *call =
        fixture_run(&fixture, offset_commit, &request, version, &offset_commit_response_schema);
    enum kafka_error error = call->error;

    fixture_call_free(call);
    return error;
}

static void commits_are_checked_by_epoch_and_partition(void **state)
{
    struct reader a = reader("a"), b = reader("b");

    (void)state;
    a.assignor = b.assignor = "range";
    reader_beat(&a);
    assert_int_equal(commit(2, "a", 0, 9), KAFKA_NONE);
    assert_int_equal(commit(2, "a", 0, 8), KAFKA_UNSUPPORTED_VERSION);
    assert_int_equal(commit(3, "a", 0, 9), KAFKA_STALE_MEMBER_EPOCH);
    assert_int_equal(commit(2, "x", 0, 9), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(commit(-1, "", 0, 9), KAFKA_UNKNOWN_MEMBER_ID);
    reader_beat(&b);
    reader_beat(&a);
    assert_int_equal(commit(2, "a", 2, 9), KAFKA_NONE); /* it still owns the partition that it must revoke */
    reader_beat(&a);
    assert_int_equal(a.epoch, 3);
    assert_int_equal(commit(2, "a", 1, 9), KAFKA_NONE); /* owned since epoch 2 */
    assert_int_equal(commit(2, "a", 2, 9), KAFKA_STALE_MEMBER_EPOCH);
    reader_beat(&b);
    assert_int_equal(commit(2, "b", 2, 9), KAFKA_STALE_MEMBER_EPOCH); /* owned since epoch 3 */
    reader_leave(&a, CONSUMER_EPOCH_LEFT);
    reader_leave(&b, CONSUMER_EPOCH_LEFT);
    assert_int_equal(commit(-1, "", 0, 9), KAFKA_NONE);
}

/* ---- static members ---- */

static void an_instance_that_comes_back_finds_its_partitions(void **state)
{
    struct reader before = static_reader("a"), after = static_reader("b"), other = reader("c");

    (void)state;
    reader_beat(&before);
    assert_int_equal(reader_beat(&after), KAFKA_UNRELEASED_INSTANCE_ID);
    assert_int_equal(reader_leave(&before, CONSUMER_EPOCH_LEFT_STATIC), KAFKA_NONE);
    reader_beat(&other);
    assert_string_equal(reader_owns(&other), ""); /* they are reserved for the instance */
    assert_int_equal(reader_beat(&after), KAFKA_NONE);
    assert_int_equal(after.epoch, 3);
    before.epoch = 2;
    assert_int_equal(reader_beat(&before), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(reader_leave(&before, CONSUMER_EPOCH_LEFT), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(reader_leave(&after, CONSUMER_EPOCH_LEFT), KAFKA_NONE);
    readers_settle(&other, 1);
    assert_string_equal(reader_owns(&other), ALL);
    reader_free(&other);
}

static void an_instance_that_stays_away_loses_its_partitions(void **state)
{
    struct reader gone = static_reader("a"), other = reader("b");

    (void)state;
    reader_beat(&gone);
    reader_leave(&gone, CONSUMER_EPOCH_LEFT_STATIC);
    group_fixture_wait(&fixture, 44000);
    reader_beat(&other);
    assert_string_equal(reader_owns(&other), "");
    group_fixture_wait(&fixture, 2000);
    readers_settle(&other, 1);
    assert_string_equal(reader_owns(&other), ALL);
    reader_free(&other);
}

/* ---- patterns ---- */

static void a_pattern_brings_its_topics_with_the_next_heartbeat(void **state)
{
    struct reader m = reader("a");

    (void)state;
    m.topics = NULL;
    m.regex = "fo+.*";
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    assert_int_equal(m.epoch, 1);
    assert_string_equal(reader_owns(&m), "");
    group_fixture_wait(&fixture, 0);
    reader_beat(&m);
    assert_int_equal(m.epoch, 2);
    assert_string_equal(reader_owns(&m), ALL);
    topic_set(&fixture, "fool", 1);
    group_fixture_wait(&fixture, 5000);
    readers_settle(&m, 1);
    assert_string_equal(reader_owns(&m), ALL); /* patterns are matched at most every 10 seconds */
    group_fixture_wait(&fixture, 5001);
    reader_beat(&m);
    group_fixture_wait(&fixture, 0);
    readers_settle(&m, 1);
    assert_string_equal(reader_owns(&m), "foo:0-2 fool:0");
    reader_change(&m, "bar", "");
    readers_settle(&m, 1);
    assert_string_equal(reader_owns(&m), "bar:0-1");
    reader_free(&m);
}

/* The shard keeps working meanwhile. When the result arrives, the shard may have been reloaded or the
 * group deleted. */
static void a_slow_pattern_does_not_block_the_shard(void **state)
{
    for (int turn = 0; turn < 3; turn++) {
        struct reader m = reader("a"), other = reader("b");

        m.topics = NULL;
        m.regex = "fo+";
        other.topics = "bar";
        fixture.tasks_wait = true;
        assert_int_equal(reader_beat(&m), KAFKA_NONE);
        readers_settle(&other, 1);
        assert_string_equal(reader_owns(&other), "bar:0-1");
        group_fixture_wait(&fixture, 11000);
        readers_settle(&m, 1); /* no second matching starts */
        assert_string_equal(reader_owns(&m), "");
        if (turn == 1)
            restart_with_topics(&fixture);
        if (turn == 2) {
            reader_leave(&m, CONSUMER_EPOCH_LEFT);
            reader_leave(&other, CONSUMER_EPOCH_LEFT);
            group_delete_with_offsets(fixture.shard, group_find(fixture.shard, STR_LITERAL("g")));
        }
        fixture.tasks_wait = false;
        group_fixture_wait(&fixture, 0);
        if (turn < 2) {
            readers_settle(&m, 1);
            assert_string_equal(reader_owns(&m), ALL);
        }
        reader_free(&m);
        reader_free(&other);
        teardown(state);
        setup(state);
    }
}

static void an_invalid_pattern_changes_nothing(void **state)
{
    struct reader m = reader("a");

    (void)state;
    m.regex = "fo(";
    assert_int_equal(reader_beat(&m), KAFKA_INVALID_REGULAR_EXPRESSION);
    assert_null(group_find(fixture.shard, STR_LITERAL("g")));
    assert_int_equal(fixture.writes, 0);
    m.regex = NULL;
    reader_beat(&m);
    assert_int_equal(reader_change(&m, NULL, "["), KAFKA_INVALID_REGULAR_EXPRESSION);
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    assert_string_equal(reader_owns(&m), ALL);
    reader_free(&m);
}

/* ---- limits and settings ---- */

static void impossible_requests_are_refused(void **state)
{
    struct reader m = reader("a");

    (void)state;
    m.assignor = "sticky";
    assert_int_equal(reader_beat(&m), KAFKA_UNSUPPORTED_ASSIGNOR);
    m.assignor = NULL;
    m.topics = NULL;
    assert_int_equal(reader_beat(&m), KAFKA_INVALID_REQUEST);
    m.topics = "foo";
    m.id = "";
    assert_int_equal(reader_beat(&m), KAFKA_INVALID_REQUEST);
    m.version = 0;
    m.id = "a";
    m.group = " ";
    assert_int_equal(reader_beat(&m), KAFKA_INVALID_REQUEST);
    m.group = "g";
    assert_int_equal(reader_leave(&m, -3), KAFKA_INVALID_REQUEST);
    assert_int_equal(reader_leave(&m, -2), KAFKA_INVALID_REQUEST);
    assert_int_equal(reader_leave(&m, -1), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(hashmap_count(group_table(fixture.shard)->groups), 0);
}

static void a_full_consumer_group_rejects_new_members(void **state)
{
    struct reader a = reader("a"), b = reader("b");

    (void)state;
    fixture.options.group_consumer_max_size = 1;
    reader_beat(&a);
    assert_int_equal(reader_beat(&b), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(reader_beat(&a), KAFKA_NONE);
    reader_free(&a);
}

static void a_group_has_its_own_timeouts(void **state)
{
    struct reader m = reader("a");

    (void)state;
    fixture.options.group_consumer_min_session_timeout_ms = 1000;
    fixture.options.group_consumer_min_heartbeat_interval_ms = 200;
    topic_config(&fixture, "g", "consumer.session.timeout.ms", "6000");
    topic_config(&fixture, "g", "consumer.heartbeat.interval.ms", "300");
    reader_beat(&m);
    assert_int_equal(m.heartbeat_ms, 300);
    group_fixture_wait(&fixture, 5999);
    assert_int_equal(reader_beat(&m), KAFKA_NONE);
    group_fixture_wait(&fixture, 6000);
    assert_int_equal(reader_beat(&m), KAFKA_UNKNOWN_MEMBER_ID);
    reader_free(&m);
}

static void a_group_that_only_committed_becomes_one_with_members_and_keeps_its_offsets(void **state)
{
    struct reader m = reader("a");
    struct group *group;

    (void)state;
    assert_int_equal(commit(-1, "", 1, 9), KAFKA_NONE);
    reader_beat(&m);
    assert_string_equal(reader_owns(&m), ALL);
    restart_with_topics(&fixture);
    group = group_find(fixture.shard, STR_LITERAL("g"));
    assert_string_equal(group->protocol->type, "consumer");
    assert_int_equal(offsets_find(&group->offsets, STR_LITERAL("foo"), 1)->offset, 5);
    reader_free(&m);
}

/* ---- restarts ---- */

static void assert_restart_changes_nothing(void)
{
    char *before, *after;

    group_fixture_wait(&fixture, 0); /* lets pending pattern matching finish */
    before = group_picture(&fixture, "g");
    restart_with_topics(&fixture);
    after = group_picture(&fixture, "g");
    assert_string_equal(before, after);
    free(before);
    free(after);
}

static void read_file(const char *path, struct buf *ret)
{
    FILE *file = fopen(path, "rb");
    char bytes[8192];

    assert_non_null(file);
    buf_append(ret, bytes, fread(bytes, 1, sizeof bytes, file));
    fclose(file);
}

static void a_log_that_kafka_wrote_is_read(void **state)
{
    const struct consumer_group *consumer;
    size_t assigned = 0;

    (void)state;
    read_file("tests/vectors/consumer-group.log", &fixture.log);
    restart_with_topics(&fixture);
    consumer = group_find(fixture.shard, STR_LITERAL("keep"))->consumer;
    assert_int_equal(consumer->epochs.group, 6);
    assert_int_equal(consumer->epochs.assignment, 6);
    assert_int_equal(consumer->member_count, 4);
    assert_int_equal(consumer->classic_count, 0);
    assert_true(consumer_group_subscribes(consumer, STR_LITERAL("kb")));
    assert_int_equal(consumer_pattern_find(consumer, STR_LITERAL("k[ab]"))->topics.count, 2);
    LIST_FOR_EACH (link, &consumer->members) {
        assert_int_equal(CONSUMER_MEMBER(link)->epoch, 6);
        assert_true(partition_set_same(&CONSUMER_MEMBER(link)->assigned, &CONSUMER_MEMBER(link)->target));
        assigned += CONSUMER_MEMBER(link)->assigned.count;
    }
    assert_int_equal(assigned, 8);
}

/* No two members own the same partition, whatever they do and whenever the broker restarts. */
static void assert_no_shared_partition(const struct reader *members, size_t count)
{
    for (size_t a = 0; a < count; a++)
        for (size_t b = a + 1; b < count; b++)
            assert_false(partition_set_touches(&members[a].owned, &members[b].owned));
}

static void act(struct reader *m, unsigned what)
{
    static const char *const subscriptions[] = {"foo", "bar", "foo bar", "baz foo", ""};

    if (m->epoch == 0 && what % 3 != 0)
        return;
    switch (what % 12) {
    case 0:
        if (m->epoch > 0)
            reader_leave(m, m->instance != NULL && what % 24 == 0 ? -2 : -1);
        break;
    case 1:
        if (m->epoch > 0)
            assert_int_equal(reader_change(m, subscriptions[what / 12 % 5], NULL), KAFKA_NONE);
        break;
    case 2:
        if (m->epoch > 0)
            assert_int_equal(reader_change(m, "", what / 12 % 2 == 0 ? "ba.*" : ""), KAFKA_NONE);
        break;
    default:
        assert_int_equal(reader_beat(m), KAFKA_NONE);
    }
}

static void any_history_survives_restarts(void **state)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    struct reader m[6];
    unsigned seed = 848;
    size_t owned = 0;

    (void)state;
    for (size_t i = 0; i < 6; i++) {
        m[i] = reader(names[i]);
        m[i].instance = i == 5 ? "i" : NULL;
        m[i].assignor = i == 0 ? "range" : NULL;
        m[i].rebalance_ms = 100000000;
    }
    fixture.options.group_consumer_session_timeout_ms = 100000000;
    for (int step = 0; step < 3000; step++) {
        act(&m[(unsigned)rand_r(&seed) % 6], (unsigned)rand_r(&seed));
        assert_no_shared_partition(m, 6);
        if (rand_r(&seed) % 50 == 0)
            group_fixture_wait(&fixture, 11000);
        if (rand_r(&seed) % 300 == 0)
            topic_set(&fixture, "baz", 1 + step / 300);
        if (rand_r(&seed) % 20 == 0 && group_find(fixture.shard, STR_LITERAL("g")) != NULL)
            assert_restart_changes_nothing();
    }
    group_fixture_wait(&fixture, 11000);
    for (size_t i = 0; i < 6; i++) {
        reader_beat(&m[i]);
        assert_int_equal(reader_change(&m[i], "foo bar", ""), KAFKA_NONE);
    }
    readers_settle(m, 6);
    assert_no_shared_partition(m, 6);
    for (size_t i = 0; i < 6; i++) {
        owned += m[i].owned.count;
        assert_true(m[i].owned.count <= 2); /* one member prefers range, and the others have no preference */
        reader_free(&m[i]);
    }
    assert_int_equal(owned, 5);
    assert_state("Stable");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_first_member_gets_everything_at_once),
        TEST(a_partition_moves_only_after_it_was_revoked),
        TEST(a_member_that_does_not_revoke_in_time_is_removed),
        TEST(a_silent_member_is_removed_and_its_partitions_are_free),
        TEST(without_enough_replicas_members_stay_as_they_are),
        TEST(members_that_come_together_are_assigned_once),
        TEST(a_clock_that_is_set_back_delays_no_assignment_and_no_pattern),
        TEST(the_group_epoch_does_not_overflow),
        TEST(a_large_group_is_assigned_and_survives),
        TEST(the_heartbeat_interval_stays_below_the_session_timeout),
        TEST(a_commit_is_not_stale_because_of_topics_that_are_gone),
        TEST(a_subscription_too_large_to_store_is_refused_and_other_groups_go_on),
        TEST(a_pattern_may_match_more_topics_than_a_full_batch_has_room_for),
        TEST(unsubscribing_revokes_before_the_next_assignment),
        TEST(topics_that_change_are_assigned_again),
        TEST(a_lost_response_does_not_fence_the_member),
        TEST(wrong_epochs_are_fenced),
        TEST(commits_are_checked_by_epoch_and_partition),
        TEST(an_instance_that_comes_back_finds_its_partitions),
        TEST(an_instance_that_stays_away_loses_its_partitions),
        TEST(a_pattern_brings_its_topics_with_the_next_heartbeat),
        TEST(a_slow_pattern_does_not_block_the_shard),
        TEST(an_invalid_pattern_changes_nothing),
        TEST(impossible_requests_are_refused),
        TEST(a_full_consumer_group_rejects_new_members),
        TEST(a_group_has_its_own_timeouts),
        TEST(a_group_that_only_committed_becomes_one_with_members_and_keeps_its_offsets),
        TEST(a_log_that_kafka_wrote_is_read),
        TEST(any_history_survives_restarts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
