/* Consumer groups of libpenstock against a real broker.  Each test runs with both group protocols, if the
 * broker supports them. */
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/stage.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_BYTES 20
#define MEMBERS_MAX 4
#define PARTITIONS  6

static const char *const settings[] = {"auto.create.topics.enable=false",
                                       "group.initial.rebalance.delay.ms=0",
                                       "group.min.session.timeout.ms=100",
                                       "group.consumer.min.heartbeat.interval.ms=100",
                                       "group.consumer.heartbeat.interval.ms=200",
                                       "group.consumer.assignment.interval.ms=0",
                                       NULL};

static int open_stage(void **state)
{
    return stage_open(state, settings);
}

/* ---- members ---- */

/* A member of the group, and the events that it has received. */
struct member {
    struct pst_client *client;
    struct pst_consumer *consumer;
    unsigned assigned; /* events */
    unsigned revoked;
    unsigned lost;
    bool owns[PARTITIONS * 2];
    unsigned seen; /* records */
    bool sleeps;   /* poll_all skips this member */
};

/* One group with one protocol, for one test. */
struct test_group {
    const struct stage *stage;
    const char *protocol; /* "group.protocol=..." */
    const char *strategy;
    const char *session; /* "session.timeout.ms=..." */
    const char *polls;   /* "max.poll.interval.ms=..." */
    char group[64];      /* "group.id=..." */
    struct pst_client *client;
    const char *topic;
    struct member members[MEMBERS_MAX];
};

static void note_rebalance(struct pst_consumer *consumer, enum pst_rebalance event,
                           const struct pst_partition_name *partitions, size_t count, void *arg)
{
    struct member *member = arg;

    (void)consumer;
    member->assigned += event == PST_REBALANCE_ASSIGNED;
    member->revoked += event == PST_REBALANCE_REVOKED;
    member->lost += event == PST_REBALANCE_LOST;
    for (size_t i = 0; i < count; i++) {
        assert_in_range(partitions[i].partition, 0, PARTITIONS * 2 - 1);
        assert_int_equal(member->owns[partitions[i].partition], event != PST_REBALANCE_ASSIGNED);
        member->owns[partitions[i].partition] = event == PST_REBALANCE_ASSIGNED;
    }
}

static struct member *join(struct test_group *run, int place, const char *extra)
{
    struct member *member = &run->members[place];
    struct pst_error error;

    *member = (struct member){.client = client_open(run->stage, run->protocol, run->strategy, run->group,
                                                    "auto.offset.reset=earliest", "heartbeat.interval.ms=100",
                                                    run->session, run->polls, "retry.backoff.ms=10",
                                                    extra != NULL ? extra : "client.id=member", NULL)};
    MUST(pst_consumer_new(member->client, &member->consumer, &error));
    MUST(pst_consumer_subscribe(member->consumer, &run->topic, 1, note_rebalance, member, &error));
    return member;
}

static void part(struct member *member)
{
    struct pst_error error;

    if (member->client == NULL)
        return;
    MUST(pst_consumer_close(member->consumer, STAGE_WAIT_MS, &error));
    pst_consumer_free(member->consumer);
    pst_client_free(member->client);
    *member = (struct member){0};
}

/* Polls every member once and counts the records. */
static void poll_all(struct test_group *run)
{
    for (int i = 0; i < MEMBERS_MAX; i++) {
        struct member *member = &run->members[i];
        struct pst_message messages[100];
        struct pst_error error = {0};
        size_t count = 0;
        pst_err_t code;

        if (member->client == NULL || member->sleeps)
            continue;
        code = pst_consumer_poll_batch(member->consumer, 1, messages, 100, &count, &error);
        if (code != 0 && code != PST_ERR_TIMED_OUT)
            fail_msg("poll: %s", error.text);
        member->seen += (unsigned)count;
    }
}

static unsigned owned_by(const struct member *member)
{
    unsigned count = 0;

    for (int i = 0; i < PARTITIONS * 2; i++)
        count += member->owns[i];
    return count;
}

/* Returns true if each of the `total` partitions has exactly one owner, and no member has more than
 * `most`. */
static bool is_shared(struct test_group *run, unsigned total, unsigned most)
{
    unsigned owners = 0;

    poll_all(run);
    for (int i = 0; i < MEMBERS_MAX; i++) {
        unsigned count = owned_by(&run->members[i]);

        if (count > most)
            return false;
        owners += count;
    }
    for (unsigned p = 0; p < total; p++) {
        unsigned count = 0;

        for (int i = 0; i < MEMBERS_MAX; i++)
            count += run->members[i].owns[p];
        if (count != 1)
            return false;
    }
    return owners == total;
}

static int64_t committed(struct test_group *run, int32_t partition)
{
    struct pst_partition_name name = {run->topic, partition};
    const struct pst_group_offsets *offsets;
    struct pst_error error;
    int64_t offset;

    MUST(pst_group_offsets(run->client, run->group + strlen("group.id="), &name, 1, STAGE_WAIT_MS, &offsets,
                           &error));
    assert_int_equal(offsets->count, 1);
    offset = offsets->offsets[0].offset;
    pst_result_free(offsets);
    return offset;
}

static bool serves(struct pst_client *client, int16_t api_key)
{
    const struct pst_api_versions *versions;
    struct pst_error error;
    bool found = false;

    MUST(pst_api_versions(client, -1, STAGE_WAIT_MS, &versions, &error));
    for (size_t i = 0; i < versions->count; i++)
        found |= versions->apis[i].key == api_key;
    pst_result_free(versions);
    return found;
}

/* Runs the test with its own topic and group for each protocol.  The classic protocol runs with an eager
 * and a cooperative assignor, or with all assignors. */
static void with_group(void **state, void (*test)(struct test_group *run), bool every_strategy)
{
    static const struct {
        const char *protocol;
        const char *strategy;
    } kinds[] = {{"group.protocol=classic", "partition.assignment.strategy=range"},
                 {"group.protocol=classic", "partition.assignment.strategy=cooperative-sticky"},
                 {"group.protocol=consumer", "partition.assignment.strategy=range"},
                 {"group.protocol=classic", "partition.assignment.strategy=roundrobin"},
                 {"group.protocol=classic", "partition.assignment.strategy=sticky"}};

    for (size_t i = 0; i < (every_strategy ? 5 : 3); i++) {
        struct test_group run = {.stage = *state,
                                 .protocol = kinds[i].protocol,
                                 .strategy = kinds[i].strategy,
                                 .session = "session.timeout.ms=180000",
                                 .polls = "max.poll.interval.ms=300000"};

        run.client = client_open(*state, NULL);
        if (serves(run.client, strstr(kinds[i].protocol, "consumer") != NULL ? API_CONSUMER_GROUP_HEARTBEAT
                                                                             : API_JOIN_GROUP)) {
            print_message("%s %s\n", kinds[i].protocol, kinds[i].strategy);
            run.topic = topic_make(run.client, PARTITIONS, NULL);
            snprintf(run.group, sizeof run.group, "group.id=%s", run.topic);
            test(&run);
            for (int k = 0; k < MEMBERS_MAX; k++)
                part(&run.members[k]);
        } else {
            print_message("the broker does not serve %s\n", kinds[i].protocol);
        }
        pst_client_free(run.client);
    }
}

/* ---- sharing ---- */

static void share(struct test_group *run)
{
    struct member *first = join(run, 0, NULL);

    WAIT_FOR(is_shared(run, PARTITIONS, PARTITIONS));
    assert_int_equal(first->revoked, 0);
    join(run, 1, NULL);
    WAIT_FOR(is_shared(run, PARTITIONS, 3));
    join(run, 2, NULL);
    WAIT_FOR(is_shared(run, PARTITIONS, 2));
    /* sessions last three minutes, so the partitions move in time only if the member sends a leave */
    part(first);
    WAIT_FOR(is_shared(run, PARTITIONS, 3));
    part(&run->members[1]);
    WAIT_FOR(is_shared(run, PARTITIONS, PARTITIONS));
    assert_int_equal(run->members[2].lost, 0);
}

static void members_share_the_partitions_and_take_over_when_one_leaves(void **state)
{
    with_group(state, share, true);
}

/* ---- offsets ---- */

static void go_on(struct test_group *run)
{
    struct member *member;
    struct pst_error error;

    for (int32_t p = 0; p < PARTITIONS; p++)
        put_all(run->client, run->topic, p, 0, 50, VALUE_BYTES);
    member = join(run, 0, "enable.auto.commit=false");
    WAIT_FOR((poll_all(run), member->seen == 50 * PARTITIONS));
    for (int32_t p = 0; p < PARTITIONS; p++)
        assert_int_equal(committed(run, p), -1);
    MUST(pst_consumer_commit(member->consumer, NULL, 0, STAGE_WAIT_MS, &error));
    for (int32_t p = 0; p < PARTITIONS; p++)
        assert_int_equal(committed(run, p), 50);
    part(member);

    put_all(run->client, run->topic, 3, 50, 7, VALUE_BYTES);
    member = join(run, 0, NULL);
    WAIT_FOR((poll_all(run), member->seen >= 7));
    part(member); /* auto-commits */
    for (int32_t p = 0; p < PARTITIONS; p++)
        assert_int_equal(committed(run, p), p == 3 ? 57 : 50);
}

static void the_next_member_goes_on_where_the_last_has_committed(void **state)
{
    with_group(state, go_on, false);
}

/* ---- commit metadata and callbacks ---- */

struct noted {
    unsigned calls;
    pst_err_t code;
    int64_t offset;
};

static void note_commit(struct pst_consumer *consumer, pst_err_t code, const struct pst_commit *commits,
                        size_t count, void *arg)
{
    struct noted *noted = arg;

    (void)consumer;
    noted->calls++;
    noted->code = code;
    noted->offset = count > 0 ? commits[0].offset : -1;
}

static void commit_with_a_note(struct test_group *run)
{
    struct member *member = join(run, 0, "enable.auto.commit=false");
    struct pst_commit commit = {
        .topic = run->topic, .partition = 2, .offset = 17, .leader_epoch = -1, .metadata = "half way"};
    struct pst_commit wrong = {.topic = run->topic, .partition = 2, .offset = -1};
    const struct pst_group_offsets *offsets;
    struct pst_error error;
    struct noted noted = {0};

    WAIT_FOR(is_shared(run, PARTITIONS, PARTITIONS));
    MUST(pst_consumer_commit_async(member->consumer, &commit, 1, note_commit, &noted, &error));
    WAIT_FOR((poll_all(run), noted.calls == 1));
    assert_int_equal(noted.code, 0);
    assert_int_equal(noted.offset, 17);
    commit.offset = 18;
    commit.metadata = NULL;
    commit.partition = 1;
    MUST(pst_consumer_commit(member->consumer, &commit, 1, STAGE_WAIT_MS, &error));
    MUST(pst_consumer_committed(member->consumer, NULL, 0, STAGE_WAIT_MS, &offsets, &error));
    assert_int_equal(offsets->count, PARTITIONS);
    assert_int_equal(offsets->offsets[0].offset, -1);
    assert_int_equal(offsets->offsets[1].offset, 18);
    assert_string_equal(offsets->offsets[1].metadata, "");
    assert_int_equal(offsets->offsets[2].offset, 17);
    assert_string_equal(offsets->offsets[2].metadata, "half way");
    pst_result_free(offsets);
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
              pst_consumer_commit(member->consumer, &wrong, 1, STAGE_WAIT_MS, &error));
}

/* The other offsets of the same commit succeed. */
static void commit_without_topic(struct test_group *run)
{
    struct member *member = join(run, 0, "enable.auto.commit=false");
    struct pst_topic_removal removal = {.name = topic_make(run->client, 1, NULL)};
    struct pst_commit commits[] = {{.topic = removal.name, .offset = 3, .leader_epoch = -1},
                                   {.topic = run->topic, .offset = 5, .leader_epoch = -1}};
    struct pst_error error;

    MUST(pst_consumer_commit(member->consumer, commits, 2, STAGE_WAIT_MS, &error));
    MUST(pst_delete_topics(run->client, &removal, 1, STAGE_WAIT_MS, &error));
    WAIT_FOR(partitions_of(run->client, removal.name) == -1);
    commits[1].offset = 6;
    MUST_FAIL(KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
              pst_consumer_commit(member->consumer, commits, 2, STAGE_WAIT_MS, &error));
    assert_int_equal(commits[1].outcome.code, 0);
    assert_int_equal(committed(run, 0), 6);
}

static void a_commit_does_not_wait_for_a_deleted_topic(void **state)
{
    with_group(state, commit_without_topic, false);
}

static void commits_carry_metadata_and_run_callbacks(void **state)
{
    with_group(state, commit_with_a_note, false);
}

static void seek_new_ones(struct pst_consumer *consumer, enum pst_rebalance event,
                          const struct pst_partition_name *partitions, size_t count, void *arg)
{
    struct pst_error error;

    (void)arg;
    for (size_t i = 0; i < count && event == PST_REBALANCE_ASSIGNED; i++)
        MUST(pst_consumer_seek(consumer, partitions[i].topic, partitions[i].partition, 40, &error));
}

static void seek_in_callback(struct test_group *run)
{
    struct member *member = join(run, 0, NULL);
    struct pst_message message;
    struct pst_error error;

    put_all(run->client, run->topic, 0, 0, 50, VALUE_BYTES);
    MUST(pst_consumer_subscribe(member->consumer, NULL, 0, NULL, NULL, &error));
    MUST(pst_consumer_subscribe(member->consumer, &run->topic, 1, seek_new_ones, NULL, &error));
    MUST(pst_consumer_poll(member->consumer, STAGE_WAIT_MS, &message, &error));
    assert_int_equal(message.offset, 40);
}

static void a_callback_may_choose_where_new_partitions_begin(void **state)
{
    with_group(state, seek_in_callback, false);
}

/* ---- members that are slow, static, or gone ---- */

static void stop_polling(struct test_group *run)
{
    struct member *lazy, *other;

    run->polls = "max.poll.interval.ms=1000";
    lazy = join(run, 0, NULL);
    run->polls = "max.poll.interval.ms=300000";
    WAIT_FOR(is_shared(run, PARTITIONS, PARTITIONS));
    lazy->sleeps = true;
    other = join(run, 1, NULL);
    WAIT_FOR((poll_all(run), owned_by(other) == PARTITIONS));
    lazy->sleeps = false;
    WAIT_FOR(is_shared(run, PARTITIONS, 3));
    /* A busy machine causes more losses.  The event is "revoked" if the member learns of the other's join
     * before it loses its partitions. */
    assert_true(lazy->lost + lazy->revoked >= 1);
    assert_int_equal(other->lost, 0);
}

static void a_member_that_does_not_poll_loses_its_partitions_until_it_does(void **state)
{
    with_group(state, stop_polling, false);
}

static bool has_members(struct test_group *run)
{
    const char *group = run->group + strlen("group.id=");
    const struct pst_group_infos *infos;
    struct pst_error error;
    bool found;

    MUST(pst_describe_groups(run->client, &group, 1, STAGE_WAIT_MS, &infos, &error));
    found = infos->groups[0].member_count > 0;
    pst_result_free(infos);
    return found;
}

/* A member reads up to offset 50 and exceeds max.poll.interval.ms.  Meanwhile the group's offset is set to
 * 20. */
static struct member *lose_membership(struct test_group *run, const char *committing)
{
    struct pst_commit reset = {.topic = run->topic, .partition = 0, .offset = 20, .leader_epoch = -1};
    struct member *member = join(run, 0, committing);
    struct pst_error error;
    int64_t position = 0;

    WAIT_FOR((poll_all(run), pst_consumer_position(member->consumer, run->topic, 0, &position, &error),
              position == 50));
    WAIT_FOR(!has_members(run));
    MUST(pst_alter_group_offsets(run->client, run->group + strlen("group.id="), &reset, 1, STAGE_WAIT_MS,
                                 &error));
    assert_int_equal(reset.outcome.code, 0);
    return member;
}

static void commit_too_late(struct test_group *run)
{
    struct pst_commit late = {.topic = run->topic, .partition = 0, .offset = 50, .leader_epoch = -1};
    struct pst_assignment by_hand = {run->topic, 0, PST_OFFSET_BEGINNING};
    struct noted noted = {0};
    struct pst_message message;
    struct pst_error error;
    struct member *member;

    run->polls = "max.poll.interval.ms=1000";
    put_all(run->client, run->topic, 0, 0, 50, VALUE_BYTES);
    member = lose_membership(run, "auto.commit.interval.ms=10");
    MUST(pst_consumer_poll(member->consumer, STAGE_WAIT_MS, &message, &error)); /* may also commit */
    assert_int_equal(message.offset, 20);
    part(member);

    member = lose_membership(run, "enable.auto.commit=false");
    MUST_FAIL(KAFKA_UNKNOWN_MEMBER_ID, pst_consumer_commit(member->consumer, NULL, 0, STAGE_WAIT_MS, &error));
    MUST_FAIL(KAFKA_UNKNOWN_MEMBER_ID,
              pst_consumer_commit(member->consumer, &late, 1, STAGE_WAIT_MS, &error));
    MUST(pst_consumer_commit_async(member->consumer, &late, 1, note_commit, &noted, &error));
    assert_int_equal(committed(run, 0), 20);
    MUST(pst_consumer_poll(member->consumer, STAGE_WAIT_MS, &message, &error));
    assert_int_equal(noted.code, KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(message.offset, 20);

    MUST(pst_consumer_subscribe(member->consumer, NULL, 0, NULL, NULL, &error));
    WAIT_FOR(!has_members(run));
    MUST_FAIL(KAFKA_UNKNOWN_MEMBER_ID,
              pst_consumer_commit(member->consumer, &late, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(run, 0), 20);
    MUST(pst_consumer_assign(member->consumer, &by_hand, 1, &error)); /* no longer commits as a member */
    MUST(pst_consumer_commit(member->consumer, &late, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(run, 0), 50);
}

static void a_former_member_commits_nothing(void **state)
{
    with_group(state, commit_too_late, false);
}

static void commit_early(struct test_group *run)
{
    struct pst_commit commit = {.topic = run->topic, .partition = 0, .offset = 17, .leader_epoch = -1};
    struct member *member = join(run, 0, "enable.auto.commit=false");
    struct pst_error error;

    MUST(pst_consumer_commit(member->consumer, &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(run, 0), 17);
}

static void a_commit_waits_until_the_consumer_has_joined(void **state)
{
    with_group(state, commit_early, false);
}

static void return_in_time(struct test_group *run)
{
    struct member *member = join(run, 0, "group.instance.id=first"),
                  *other = join(run, 1, "group.instance.id=second");
    bool owned[PARTITIONS * 2];
    unsigned rebalances;

    WAIT_FOR(is_shared(run, PARTITIONS, 3));
    memcpy(owned, member->owns, sizeof owned);
    rebalances = other->assigned + other->revoked + other->lost;
    part(member);
    member = join(run, 0, "group.instance.id=first");
    WAIT_FOR(is_shared(run, PARTITIONS, 3));
    assert_memory_equal(owned, member->owns, sizeof owned);
    assert_int_equal(other->assigned + other->revoked + other->lost, rebalances); /* no rebalance */
}

static void a_static_member_finds_its_partitions_again(void **state)
{
    with_group(state, return_in_time, false);
}

static void fence(struct test_group *run)
{
    struct member *old = join(run, 0, "group.instance.id=same"), *successor;
    struct pst_message message;
    struct pst_error error;
    pst_err_t code;

    if (strstr(run->protocol, "consumer") != NULL)
        return; /* the consumer protocol rejects the second member instead */
    WAIT_FOR(is_shared(run, PARTITIONS, PARTITIONS));
    successor = join(run, 1, "group.instance.id=same");
    WAIT_FOR(
        (pst_consumer_poll(successor->consumer, 1, &message, &error), owned_by(successor) == PARTITIONS));
    do
        code = pst_consumer_poll(old->consumer, 10, &message, &error);
    while (code == PST_ERR_TIMED_OUT);
    assert_int_equal(code, KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(owned_by(old), 0);
    assert_int_equal(old->lost, 1);
}

static void a_second_member_of_the_same_name_ends_the_first(void **state)
{
    with_group(state, fence, false);
}

/* ---- topics that change ---- */

static size_t count_assigned(struct pst_consumer *consumer)
{
    const struct pst_partitions *assignment;
    struct pst_error error;
    size_t count;

    MUST(pst_consumer_assignment(consumer, &assignment, &error));
    count = assignment->count;
    pst_result_free(assignment);
    return count;
}

static void lose_a_topic(struct test_group *run)
{
    struct pst_topic_removal removal = {.name = topic_make(run->client, 1, NULL)};
    const char *both[] = {run->topic, removal.name};
    struct member *member = join(run, 0, "metadata.max.age.ms=100");
    struct pst_error error;

    MUST(pst_consumer_subscribe(member->consumer, both, 2, NULL, NULL, &error));
    put_all(run->client, removal.name, 0, 0, 10, VALUE_BYTES);
    WAIT_FOR((poll_all(run), member->seen == 10));
    MUST(pst_delete_topics(run->client, &removal, 1, STAGE_WAIT_MS, &error));
    WAIT_FOR((poll_all(run), count_assigned(member->consumer) == PARTITIONS));
    put_all(run->client, run->topic, 0, 0, 10, VALUE_BYTES);
    WAIT_FOR((poll_all(run), member->seen == 20));
    MUST(pst_consumer_commit(member->consumer, NULL, 0, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(run, 0), 10);
}

static void a_deleted_topic_leaves_the_assignment(void **state)
{
    with_group(state, lose_a_topic, false);
}

static void read_it_again(struct test_group *run)
{
    struct pst_topic_removal removal = {.name = run->topic};
    struct pst_new_topic again = {.name = run->topic, .partitions = PARTITIONS, .replication_factor = -1};
    struct member *member = join(run, 0, "auto.commit.interval.ms=10000");
    struct pst_error error;

    put_all(run->client, run->topic, 0, 0, 50, VALUE_BYTES);
    WAIT_FOR((poll_all(run), member->seen == 50));
    MUST(pst_delete_topics(run->client, &removal, 1, STAGE_WAIT_MS, &error));
    do
        MUST(pst_create_topics(run->client, &again, 1, false, STAGE_WAIT_MS, &error));
    while (again.outcome.code == KAFKA_TOPIC_ALREADY_EXISTS); /* a deletion may take some time */
    assert_int_equal(again.outcome.code, 0);
    put_all(run->client, run->topic, 0, 0, 80, VALUE_BYTES);
    WAIT_FOR((poll_all(run), member->seen >= 50 + 80));
}

static void a_topic_made_again_is_read_from_its_beginning(void **state)
{
    with_group(state, read_it_again, false);
}

static void grow(struct test_group *run)
{
    struct pst_more_partitions more = {.topic = run->topic, .partitions = PARTITIONS * 2};
    struct pst_error error;

    join(run, 0, "metadata.max.age.ms=100");
    join(run, 1, "metadata.max.age.ms=100");
    WAIT_FOR(is_shared(run, PARTITIONS, 3));
    MUST(pst_create_partitions(run->client, &more, 1, false, STAGE_WAIT_MS, &error));
    assert_int_equal(more.outcome.code, 0);
    WAIT_FOR(is_shared(run, PARTITIONS * 2, PARTITIONS));
}

static void partitions_that_are_added_find_an_owner(void **state)
{
    with_group(state, grow, false);
}

static void make_both(struct pst_client *client, struct pst_new_topic *topics)
{
    struct pst_error error;

    MUST(pst_create_topics(client, topics, 2, false, STAGE_WAIT_MS, &error));
    WAIT_FOR(partitions_of(client, topics[0].name) == 1 && partitions_of(client, topics[1].name) == 1);
}

static void match(struct test_group *run)
{
    struct member *member = &run->members[0];
    struct pst_new_topic later[2] = {{.partitions = 1, .replication_factor = -1},
                                     {.partitions = 1, .replication_factor = -1}};
    char pattern[128], names[2][128];
    /* otherwise the broker matches topics every ten seconds */
    bool is_classic = strstr(run->protocol, "classic") != NULL;
    struct pst_message message;
    struct pst_error error;

    for (int i = 0; i < 2; i++) {
        snprintf(names[i], sizeof names[i], "%s%s", run->topic, i == 0 ? "-later" : "other");
        later[i].name = names[i];
    }
    snprintf(pattern, sizeof pattern, "%s(-\\pL+)?|__consumer_offsets", run->topic);
    *member =
        (struct member){.client = client_open(run->stage, run->protocol, run->strategy, run->group,
                                              "metadata.max.age.ms=100", "auto.offset.reset=earliest", NULL)};
    MUST(pst_consumer_new(member->client, &member->consumer, &error));
    if (!is_classic)
        make_both(run->client, later);
    MUST(pst_consumer_subscribe_pattern(member->consumer, pattern, NULL, NULL, &error));
    if (is_classic) /* the valid pattern stays in effect */
        MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
                  pst_consumer_subscribe_pattern(member->consumer, "(", NULL, NULL, &error));
    put_all(run->client, run->topic, 4, 0, 1, VALUE_BYTES);
    MUST(pst_consumer_poll(member->consumer, STAGE_WAIT_MS, &message, &error));
    assert_string_equal(message.topic, run->topic);
    if (is_classic)
        make_both(run->client, later);
    put_all(run->client, names[1], 0, 0, 1, VALUE_BYTES);
    put_all(run->client, names[0], 0, 0, 1, VALUE_BYTES);
    MUST(pst_consumer_poll(member->consumer, STAGE_WAIT_MS, &message, &error));
    assert_string_equal(message.topic, names[0]);
    assert_int_equal(count_assigned(member->consumer), PARTITIONS + 1); /* no internal topics */
}

static void a_pattern_finds_topics_made_later(void **state)
{
    with_group(state, match, false);
}

/* ---- without members ---- */

static void assign_by_hand(struct test_group *run)
{
    struct pst_client *client = client_open(run->stage, run->protocol, run->group,
                                            "auto.offset.reset=earliest", "auto.commit.interval.ms=50", NULL);
    struct pst_assignment stored = {run->topic, 0, PST_OFFSET_STORED};
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;

    put_all(run->client, run->topic, 0, 0, 20, VALUE_BYTES);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &stored, 1, &error));
    expect_values(consumer, 0, 10, VALUE_BYTES, 0);
    WAIT_FOR((pst_consumer_poll(consumer, 0, &message, &error), committed(run, 0) == 20)); /* by the timer */
    pst_consumer_free(consumer);
    pst_client_free(client);
    put_all(run->client, run->topic, 0, 20, 5, VALUE_BYTES);
    client = client_open(run->stage, run->protocol, run->group, NULL);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &stored, 1, &error));
    expect_values(consumer, 20, 5, VALUE_BYTES, 20);
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_consumer_subscribe(consumer, &run->topic, 1, NULL, NULL, &error));
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void partitions_assigned_by_hand_can_begin_where_the_group_is(void **state)
{
    with_group(state, assign_by_hand, false);
}

static void a_consumer_without_group_id_is_refused_what_needs_one(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    struct pst_assignment stored = {"any", 0, PST_OFFSET_STORED};
    const char *topic = "any";
    struct pst_consumer *consumer;
    struct pst_error error;

    MUST(pst_consumer_new(client, &consumer, &error));
    MUST_FAIL(PST_ERR_INVALID_CONFIG, pst_consumer_subscribe(consumer, &topic, 1, NULL, NULL, &error));
    MUST_FAIL(PST_ERR_INVALID_CONFIG, pst_consumer_commit(consumer, NULL, 0, 0, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_consumer_assign(consumer, &stored, 1, &error));
    pst_consumer_free(consumer);
    pst_client_free(client);
}

/* ---- administration ---- */

static void administer(struct test_group *run)
{
    const char *group = run->group + strlen("group.id=");
    struct pst_group_removal removal = {.group_id = group};
    struct pst_commit commit = {.topic = run->topic, .partition = 0, .offset = 3, .leader_epoch = -1};
    struct pst_offset_removal offset = {.topic = run->topic, .partition = 0};
    const struct pst_group_infos *infos;
    const struct pst_group_list *list;
    struct pst_error error;
    unsigned found = 0;

    join(run, 0, "client.id=alpha");
    join(run, 1, "client.id=beta");
    WAIT_FOR(is_shared(run, PARTITIONS, 3));
    MUST(pst_list_groups(run->client, STAGE_WAIT_MS, &list, &error));
    for (size_t i = 0; i < list->count; i++)
        found += strcmp(list->groups[i].group_id, group) == 0;
    assert_int_equal(found, 1);
    pst_result_free(list);
    MUST(pst_describe_groups(run->client, &group, 1, STAGE_WAIT_MS, &infos, &error));
    assert_int_equal(infos->groups[0].code, 0);
    assert_string_equal(infos->groups[0].type,
                        strstr(run->protocol, "consumer") != NULL ? "consumer" : "classic");
    assert_int_equal(infos->groups[0].member_count, 2);
    for (size_t i = 0; i < 2; i++) {
        const struct pst_group_member *member = &infos->groups[0].members[i];

        assert_true(strcmp(member->client_id, "alpha") == 0 || strcmp(member->client_id, "beta") == 0);
        assert_int_equal(member->partition_count, 3);
        assert_string_equal(member->partitions[0].topic, run->topic);
    }
    pst_result_free(infos);
    MUST(pst_delete_groups(run->client, &removal, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(removal.outcome.code, KAFKA_NON_EMPTY_GROUP);
    MUST(pst_alter_group_offsets(run->client, group, &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_not_equal(commit.outcome.code, 0);

    part(&run->members[0]);
    part(&run->members[1]);
    MUST(pst_alter_group_offsets(run->client, group, &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(commit.outcome.code, 0);
    assert_int_equal(committed(run, 0), 3);
    MUST(pst_delete_group_offsets(run->client, group, &offset, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(offset.outcome.code, 0);
    assert_int_equal(committed(run, 0), -1);
    MUST(pst_delete_groups(run->client, &removal, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(removal.outcome.code, 0);
}

static void admin_calls_describe_reset_and_delete_groups(void **state)
{
    with_group(state, administer, false);
}

/* ---- faults ---- */

/* Breaks one in eight group frames.  The choice is random, because a counter could fall into step with the
 * heartbeats. */
static enum proxy_verdict break_some(struct proxy_frame *frame, void *arg)
{
    uint64_t *random = arg;
    bool is_group = (frame->api_key >= API_OFFSET_COMMIT && frame->api_key <= API_SYNC_GROUP) ||
                    frame->api_key == API_CONSUMER_GROUP_HEARTBEAT;

    *random = *random * 6364136223846793005u + 1442695040888963407u;
    return is_group && *random >> 61 == 0 ? PROXY_BREAK : PROXY_PASS;
}

struct closing {
    struct pst_consumer *consumer;
    struct pst_error error;
    pst_err_t code;
    atomic_bool is_done;
};

static void *close_consumer(void *arg)
{
    struct closing *closing = arg;

    closing->code = pst_consumer_close(closing->consumer, STAGE_WAIT_MS, &closing->error);
    closing->is_done = true;
    return NULL;
}

/* If a member has missed the response to its JoinGroup, its last commit waits for the next rebalance.  That
 * rebalance ends only when the other members poll, so the member closes in a thread of its own. */
static void part_while_others_poll(struct test_group *run, struct member *member)
{
    struct closing closing = {.consumer = member->consumer};
    pthread_t thread;

    if (member->client == NULL)
        return;
    member->sleeps = true;
    assert_int_equal(pthread_create(&thread, NULL, close_consumer, &closing), 0);
    while (!closing.is_done) {
        poll_all(run);
        pause_briefly();
    }
    assert_int_equal(pthread_join(thread, NULL), 0);
    /* If broken connections have cost the member its session, its last commit is rightly refused. */
    if (closing.code != PST_ERR_NONE && closing.code != KAFKA_UNKNOWN_MEMBER_ID)
        fail_msg("close: %s", closing.error.text);
    part(member);
}

/* Members join and leave while records arrive over breaking connections.  Every record is read, and
 * committed offsets never move backwards. */
static void churn(struct test_group *run)
{
    enum { ROUNDS = 4, EACH = 20 };
    struct stage *stage = (struct stage *)(uintptr_t)run->stage;
    int64_t last[PARTITIONS] = {-1, -1, -1, -1, -1, -1};
    uint64_t random = 1;
    unsigned total = 0;

    if (stage->proxy != NULL) {
        /* the group waits this long for a member that never received its id */
        run->session = "session.timeout.ms=1000";
        proxy_set_hook(stage->proxy, break_some, &random);
    }
    join(run, 0, "auto.commit.interval.ms=10");
    for (int round = 0; round < ROUNDS; round++) {
        int place = 1 + round % 3;

        for (int32_t p = 0; p < PARTITIONS; p++)
            put_all(run->client, run->topic, p, (unsigned)round * EACH, EACH, VALUE_BYTES);
        total += PARTITIONS * EACH;
        if (run->members[place].client == NULL)
            join(run, place, "auto.commit.interval.ms=10");
        else
            part_while_others_poll(run, &run->members[place]);
        for (int32_t p = 0; p < PARTITIONS; p++) {
            int64_t offset = committed(run, p);

            poll_all(run);
            assert_true(offset >= last[p]);
            last[p] = offset;
        }
    }
    for (int32_t p = 0; p < PARTITIONS; p++)
        WAIT_FOR((poll_all(run), committed(run, p) == ROUNDS * EACH));
    assert_int_equal(total, PARTITIONS * ROUNDS * EACH);
    if (stage->proxy != NULL)
        proxy_set_hook(stage->proxy, NULL, NULL);
    for (int i = 0; i < MEMBERS_MAX; i++)
        part_while_others_poll(run, &run->members[i]);
}

static void offsets_never_go_back_while_members_come_and_go_over_bad_connections(void **state)
{
    with_group(state, churn, false);
}

static void restart(struct test_group *run)
{
    struct stage *stage = (struct stage *)(uintptr_t)run->stage;
    struct member *member = join(run, 0, "auto.commit.interval.ms=10");

    put_all(run->client, run->topic, 0, 0, 10, VALUE_BYTES);
    WAIT_FOR((poll_all(run), committed(run, 0) == 10));
    daemon_kill(stage->daemon);
    stage_restart(stage);
    put_all(run->client, run->topic, 0, 10, 10, VALUE_BYTES);
    WAIT_FOR((poll_all(run), committed(run, 0) == 20));
    assert_int_equal(member->seen, 20);
}

static void a_group_survives_its_broker(void **state)
{
    stage_needs_own(*state);
    with_group(state, restart, false);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stage_reset)
    const struct CMUnitTest tests[] = {
        TEST(members_share_the_partitions_and_take_over_when_one_leaves),
        TEST(the_next_member_goes_on_where_the_last_has_committed),
        TEST(commits_carry_metadata_and_run_callbacks),
        TEST(a_commit_does_not_wait_for_a_deleted_topic),
        TEST(a_callback_may_choose_where_new_partitions_begin),
        TEST(a_member_that_does_not_poll_loses_its_partitions_until_it_does),
        TEST(a_former_member_commits_nothing),
        TEST(a_commit_waits_until_the_consumer_has_joined),
        TEST(a_static_member_finds_its_partitions_again),
        TEST(a_second_member_of_the_same_name_ends_the_first),
        TEST(partitions_that_are_added_find_an_owner),
        TEST(a_deleted_topic_leaves_the_assignment),
        TEST(a_topic_made_again_is_read_from_its_beginning),
        TEST(a_pattern_finds_topics_made_later),
        TEST(partitions_assigned_by_hand_can_begin_where_the_group_is),
        TEST(a_consumer_without_group_id_is_refused_what_needs_one),
        TEST(admin_calls_describe_reset_and_delete_groups),
        TEST(offsets_never_go_back_while_members_come_and_go_over_bad_connections),
        TEST(a_group_survives_its_broker),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
