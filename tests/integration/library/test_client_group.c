/* Consumer groups of libpenstock against a real broker.  Each test runs with both group protocols, if the
 * broker supports them. */
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/support/stage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_BYTES 20
#define FELLOWS_MAX 4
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
struct fellow {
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
struct party {
    const struct stage *stage;
    const char *protocol; /* "group.protocol=..." */
    const char *strategy;
    const char *session; /* "session.timeout.ms=..." */
    const char *polls;   /* "max.poll.interval.ms=..." */
    char group[64];      /* "group.id=..." */
    struct pst_client *client;
    const char *topic;
    struct fellow fellows[FELLOWS_MAX];
};

static void note_rebalance(struct pst_consumer *consumer, enum pst_rebalance event,
                           const struct pst_partition_name *partitions, size_t count, void *arg)
{
    struct fellow *fellow = arg;

    (void)consumer;
    fellow->assigned += event == PST_REBALANCE_ASSIGNED;
    fellow->revoked += event == PST_REBALANCE_REVOKED;
    fellow->lost += event == PST_REBALANCE_LOST;
    for (size_t i = 0; i < count; i++) {
        assert_in_range(partitions[i].partition, 0, PARTITIONS * 2 - 1);
        assert_int_equal(fellow->owns[partitions[i].partition], event != PST_REBALANCE_ASSIGNED);
        fellow->owns[partitions[i].partition] = event == PST_REBALANCE_ASSIGNED;
    }
}

static struct fellow *join(struct party *party, int place, const char *extra)
{
    struct fellow *fellow = &party->fellows[place];
    struct pst_error error;

    *fellow =
        (struct fellow){.client = client_open(party->stage, party->protocol, party->strategy, party->group,
                                              "auto.offset.reset=earliest", "heartbeat.interval.ms=100",
                                              party->session, party->polls, "retry.backoff.ms=10",
                                              extra != NULL ? extra : "client.id=member", NULL)};
    MUST(pst_consumer_new(fellow->client, &fellow->consumer, &error));
    MUST(pst_consumer_subscribe(fellow->consumer, &party->topic, 1, note_rebalance, fellow, &error));
    return fellow;
}

static void part(struct fellow *fellow)
{
    struct pst_error error;

    if (fellow->client == NULL)
        return;
    MUST(pst_consumer_close(fellow->consumer, STAGE_WAIT_MS, &error));
    pst_consumer_free(fellow->consumer);
    pst_client_free(fellow->client);
    *fellow = (struct fellow){0};
}

/* Polls every member once and counts the records. */
static void poll_all(struct party *party)
{
    for (int i = 0; i < FELLOWS_MAX; i++) {
        struct fellow *fellow = &party->fellows[i];
        struct pst_message messages[100];
        struct pst_error error = {0};
        size_t count = 0;
        pst_err_t code;

        if (fellow->client == NULL || fellow->sleeps)
            continue;
        code = pst_consumer_poll_batch(fellow->consumer, 1, messages, 100, &count, &error);
        if (code != 0 && code != PST_ERR_TIMED_OUT)
            fail_msg("poll: %s", error.text);
        fellow->seen += (unsigned)count;
    }
}

static unsigned owned_by(const struct fellow *fellow)
{
    unsigned count = 0;

    for (int i = 0; i < PARTITIONS * 2; i++)
        count += fellow->owns[i];
    return count;
}

/* Returns true if each of the `total` partitions has exactly one owner, and no member has more than
 * `most`. */
static bool is_shared(struct party *party, unsigned total, unsigned most)
{
    unsigned owners = 0;

    poll_all(party);
    for (int i = 0; i < FELLOWS_MAX; i++) {
        unsigned count = owned_by(&party->fellows[i]);

        if (count > most)
            return false;
        owners += count;
    }
    for (unsigned p = 0; p < total; p++) {
        unsigned count = 0;

        for (int i = 0; i < FELLOWS_MAX; i++)
            count += party->fellows[i].owns[p];
        if (count != 1)
            return false;
    }
    return owners == total;
}

static int64_t committed(struct party *party, int32_t partition)
{
    struct pst_partition_name name = {party->topic, partition};
    const struct pst_group_offsets *offsets;
    struct pst_error error;
    int64_t offset;

    MUST(pst_group_offsets(party->client, party->group + strlen("group.id="), &name, 1, STAGE_WAIT_MS,
                           &offsets, &error));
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
static void with_party(void **state, void (*test)(struct party *party), bool every_strategy)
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
        struct party party = {.stage = *state,
                              .protocol = kinds[i].protocol,
                              .strategy = kinds[i].strategy,
                              .session = "session.timeout.ms=180000",
                              .polls = "max.poll.interval.ms=300000"};

        party.client = client_open(*state, NULL);
        if (serves(party.client, strstr(kinds[i].protocol, "consumer") != NULL ? API_CONSUMER_GROUP_HEARTBEAT
                                                                               : API_JOIN_GROUP)) {
            print_message("%s %s\n", kinds[i].protocol, kinds[i].strategy);
            party.topic = topic_make(party.client, PARTITIONS, NULL);
            snprintf(party.group, sizeof party.group, "group.id=%s", party.topic);
            test(&party);
            for (int k = 0; k < FELLOWS_MAX; k++)
                part(&party.fellows[k]);
        } else {
            print_message("the broker does not serve %s\n", kinds[i].protocol);
        }
        pst_client_free(party.client);
    }
}

/* ---- sharing ---- */

static void share(struct party *party)
{
    struct fellow *first = join(party, 0, NULL);

    WAIT_FOR(is_shared(party, PARTITIONS, PARTITIONS));
    assert_int_equal(first->revoked, 0);
    join(party, 1, NULL);
    WAIT_FOR(is_shared(party, PARTITIONS, 3));
    join(party, 2, NULL);
    WAIT_FOR(is_shared(party, PARTITIONS, 2));
    /* sessions last three minutes, so the partitions move in time only if the member sends a leave */
    part(first);
    WAIT_FOR(is_shared(party, PARTITIONS, 3));
    part(&party->fellows[1]);
    WAIT_FOR(is_shared(party, PARTITIONS, PARTITIONS));
    assert_int_equal(party->fellows[2].lost, 0);
}

static void members_share_the_partitions_and_take_over_from_those_who_leave(void **state)
{
    with_party(state, share, true);
}

/* ---- offsets ---- */

static void go_on(struct party *party)
{
    struct fellow *fellow;
    struct pst_error error;

    for (int32_t p = 0; p < PARTITIONS; p++)
        put_all(party->client, party->topic, p, 0, 50, VALUE_BYTES);
    fellow = join(party, 0, "enable.auto.commit=false");
    WAIT_FOR((poll_all(party), fellow->seen == 50 * PARTITIONS));
    for (int32_t p = 0; p < PARTITIONS; p++)
        assert_int_equal(committed(party, p), -1);
    MUST(pst_consumer_commit(fellow->consumer, NULL, 0, STAGE_WAIT_MS, &error));
    for (int32_t p = 0; p < PARTITIONS; p++)
        assert_int_equal(committed(party, p), 50);
    part(fellow);

    put_all(party->client, party->topic, 3, 50, 7, VALUE_BYTES);
    fellow = join(party, 0, NULL);
    WAIT_FOR((poll_all(party), fellow->seen >= 7));
    part(fellow); /* auto-commits */
    for (int32_t p = 0; p < PARTITIONS; p++)
        assert_int_equal(committed(party, p), p == 3 ? 57 : 50);
}

static void the_next_member_goes_on_where_the_last_has_committed(void **state)
{
    with_party(state, go_on, false);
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

static void commit_with_a_note(struct party *party)
{
    struct fellow *fellow = join(party, 0, "enable.auto.commit=false");
    struct pst_commit commit = {
        .topic = party->topic, .partition = 2, .offset = 17, .leader_epoch = -1, .metadata = "half way"};
    struct pst_commit wrong = {.topic = party->topic, .partition = 2, .offset = -1};
    const struct pst_group_offsets *offsets;
    struct pst_error error;
    struct noted noted = {0};

    WAIT_FOR(is_shared(party, PARTITIONS, PARTITIONS));
    MUST(pst_consumer_commit_async(fellow->consumer, &commit, 1, note_commit, &noted, &error));
    WAIT_FOR((poll_all(party), noted.calls == 1));
    assert_int_equal(noted.code, 0);
    assert_int_equal(noted.offset, 17);
    commit.offset = 18;
    commit.metadata = NULL;
    commit.partition = 1;
    MUST(pst_consumer_commit(fellow->consumer, &commit, 1, STAGE_WAIT_MS, &error));
    MUST(pst_consumer_committed(fellow->consumer, NULL, 0, STAGE_WAIT_MS, &offsets, &error));
    assert_int_equal(offsets->count, PARTITIONS);
    assert_int_equal(offsets->offsets[0].offset, -1);
    assert_int_equal(offsets->offsets[1].offset, 18);
    assert_string_equal(offsets->offsets[1].metadata, "");
    assert_int_equal(offsets->offsets[2].offset, 17);
    assert_string_equal(offsets->offsets[2].metadata, "half way");
    pst_result_free(offsets);
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
              pst_consumer_commit(fellow->consumer, &wrong, 1, STAGE_WAIT_MS, &error));
}

/* The other offsets of the same commit succeed. */
static void commit_without_topic(struct party *party)
{
    struct fellow *fellow = join(party, 0, "enable.auto.commit=false");
    struct pst_topic_removal removal = {.name = topic_make(party->client, 1, NULL)};
    struct pst_commit commits[] = {{.topic = removal.name, .offset = 3, .leader_epoch = -1},
                                   {.topic = party->topic, .offset = 5, .leader_epoch = -1}};
    struct pst_error error;

    MUST(pst_consumer_commit(fellow->consumer, commits, 2, STAGE_WAIT_MS, &error));
    MUST(pst_delete_topics(party->client, &removal, 1, STAGE_WAIT_MS, &error));
    WAIT_FOR(partitions_of(party->client, removal.name) == -1);
    commits[1].offset = 6;
    MUST_FAIL(KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
              pst_consumer_commit(fellow->consumer, commits, 2, STAGE_WAIT_MS, &error));
    assert_int_equal(commits[1].outcome.code, 0);
    assert_int_equal(committed(party, 0), 6);
}

static void a_commit_does_not_wait_for_a_deleted_topic(void **state)
{
    with_party(state, commit_without_topic, false);
}

static void commits_carry_notes_and_report_back(void **state)
{
    with_party(state, commit_with_a_note, false);
}

static void seek_new_ones(struct pst_consumer *consumer, enum pst_rebalance event,
                          const struct pst_partition_name *partitions, size_t count, void *arg)
{
    struct pst_error error;

    (void)arg;
    for (size_t i = 0; i < count && event == PST_REBALANCE_ASSIGNED; i++)
        MUST(pst_consumer_seek(consumer, partitions[i].topic, partitions[i].partition, 40, &error));
}

static void seek_in_callback(struct party *party)
{
    struct fellow *fellow = join(party, 0, NULL);
    struct pst_message message;
    struct pst_error error;

    put_all(party->client, party->topic, 0, 0, 50, VALUE_BYTES);
    MUST(pst_consumer_subscribe(fellow->consumer, NULL, 0, NULL, NULL, &error));
    MUST(pst_consumer_subscribe(fellow->consumer, &party->topic, 1, seek_new_ones, NULL, &error));
    MUST(pst_consumer_poll(fellow->consumer, STAGE_WAIT_MS, &message, &error));
    assert_int_equal(message.offset, 40);
}

static void a_callback_may_choose_where_new_partitions_begin(void **state)
{
    with_party(state, seek_in_callback, false);
}

/* ---- members that are slow, static, or gone ---- */

static void stop_polling(struct party *party)
{
    struct fellow *lazy, *other;

    party->polls = "max.poll.interval.ms=1000";
    lazy = join(party, 0, NULL);
    party->polls = "max.poll.interval.ms=300000";
    WAIT_FOR(is_shared(party, PARTITIONS, PARTITIONS));
    lazy->sleeps = true;
    other = join(party, 1, NULL);
    WAIT_FOR((poll_all(party), owned_by(other) == PARTITIONS));
    lazy->sleeps = false;
    WAIT_FOR(is_shared(party, PARTITIONS, 3));
    /* A busy machine causes more losses.  The event is "revoked" if the member learns of the other's join
     * before it loses its partitions. */
    assert_true(lazy->lost + lazy->revoked >= 1);
    assert_int_equal(other->lost, 0);
}

static void a_member_that_does_not_poll_loses_its_partitions_until_it_does(void **state)
{
    with_party(state, stop_polling, false);
}

static bool has_members(struct party *party)
{
    const char *group = party->group + strlen("group.id=");
    const struct pst_group_infos *infos;
    struct pst_error error;
    bool found;

    MUST(pst_describe_groups(party->client, &group, 1, STAGE_WAIT_MS, &infos, &error));
    found = infos->groups[0].member_count > 0;
    pst_result_free(infos);
    return found;
}

/* A member reads up to offset 50 and exceeds max.poll.interval.ms.  Meanwhile the group's offset is set to
 * 20. */
static struct fellow *lose_its_place(struct party *party, const char *committing)
{
    struct pst_commit reset = {.topic = party->topic, .partition = 0, .offset = 20, .leader_epoch = -1};
    struct fellow *fellow = join(party, 0, committing);
    struct pst_error error;
    int64_t position = 0;

    WAIT_FOR((poll_all(party), pst_consumer_position(fellow->consumer, party->topic, 0, &position, &error),
              position == 50));
    WAIT_FOR(!has_members(party));
    MUST(pst_alter_group_offsets(party->client, party->group + strlen("group.id="), &reset, 1, STAGE_WAIT_MS,
                                 &error));
    assert_int_equal(reset.outcome.code, 0);
    return fellow;
}

static void commit_too_late(struct party *party)
{
    struct pst_commit late = {.topic = party->topic, .partition = 0, .offset = 50, .leader_epoch = -1};
    struct pst_assignment by_hand = {party->topic, 0, PST_OFFSET_BEGINNING};
    struct noted noted = {0};
    struct pst_message message;
    struct pst_error error;
    struct fellow *fellow;

    party->polls = "max.poll.interval.ms=1000";
    put_all(party->client, party->topic, 0, 0, 50, VALUE_BYTES);
    fellow = lose_its_place(party, "auto.commit.interval.ms=10");
    MUST(pst_consumer_poll(fellow->consumer, STAGE_WAIT_MS, &message, &error)); /* may also commit */
    assert_int_equal(message.offset, 20);
    part(fellow);

    fellow = lose_its_place(party, "enable.auto.commit=false");
    MUST_FAIL(KAFKA_UNKNOWN_MEMBER_ID, pst_consumer_commit(fellow->consumer, NULL, 0, STAGE_WAIT_MS, &error));
    MUST_FAIL(KAFKA_UNKNOWN_MEMBER_ID,
              pst_consumer_commit(fellow->consumer, &late, 1, STAGE_WAIT_MS, &error));
    MUST(pst_consumer_commit_async(fellow->consumer, &late, 1, note_commit, &noted, &error));
    assert_int_equal(committed(party, 0), 20);
    MUST(pst_consumer_poll(fellow->consumer, STAGE_WAIT_MS, &message, &error));
    assert_int_equal(noted.code, KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(message.offset, 20);

    MUST(pst_consumer_subscribe(fellow->consumer, NULL, 0, NULL, NULL, &error));
    WAIT_FOR(!has_members(party));
    MUST_FAIL(KAFKA_UNKNOWN_MEMBER_ID,
              pst_consumer_commit(fellow->consumer, &late, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(party, 0), 20);
    MUST(pst_consumer_assign(fellow->consumer, &by_hand, 1, &error)); /* no longer commits as a member */
    MUST(pst_consumer_commit(fellow->consumer, &late, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(party, 0), 50);
}

static void a_member_that_has_lost_its_place_commits_nothing(void **state)
{
    with_party(state, commit_too_late, false);
}

static void commit_early(struct party *party)
{
    struct pst_commit commit = {.topic = party->topic, .partition = 0, .offset = 17, .leader_epoch = -1};
    struct fellow *fellow = join(party, 0, "enable.auto.commit=false");
    struct pst_error error;

    MUST(pst_consumer_commit(fellow->consumer, &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(party, 0), 17);
}

static void a_commit_waits_until_the_consumer_has_joined(void **state)
{
    with_party(state, commit_early, false);
}

static void return_in_time(struct party *party)
{
    struct fellow *fellow = join(party, 0, "group.instance.id=first"),
                  *other = join(party, 1, "group.instance.id=second");
    bool owned[PARTITIONS * 2];
    unsigned rebalances;

    WAIT_FOR(is_shared(party, PARTITIONS, 3));
    memcpy(owned, fellow->owns, sizeof owned);
    rebalances = other->assigned + other->revoked + other->lost;
    part(fellow);
    fellow = join(party, 0, "group.instance.id=first");
    WAIT_FOR(is_shared(party, PARTITIONS, 3));
    assert_memory_equal(owned, fellow->owns, sizeof owned);
    assert_int_equal(other->assigned + other->revoked + other->lost, rebalances); /* no rebalance */
}

static void a_static_member_finds_its_partitions_again(void **state)
{
    with_party(state, return_in_time, false);
}

static void fence(struct party *party)
{
    struct fellow *old = join(party, 0, "group.instance.id=same"), *successor;
    struct pst_message message;
    struct pst_error error;
    pst_err_t code;

    if (strstr(party->protocol, "consumer") != NULL)
        return; /* the consumer protocol rejects the second member instead */
    WAIT_FOR(is_shared(party, PARTITIONS, PARTITIONS));
    successor = join(party, 1, "group.instance.id=same");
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
    with_party(state, fence, false);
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

static void lose_a_topic(struct party *party)
{
    struct pst_topic_removal removal = {.name = topic_make(party->client, 1, NULL)};
    const char *both[] = {party->topic, removal.name};
    struct fellow *fellow = join(party, 0, "metadata.max.age.ms=100");
    struct pst_error error;

    MUST(pst_consumer_subscribe(fellow->consumer, both, 2, NULL, NULL, &error));
    put_all(party->client, removal.name, 0, 0, 10, VALUE_BYTES);
    WAIT_FOR((poll_all(party), fellow->seen == 10));
    MUST(pst_delete_topics(party->client, &removal, 1, STAGE_WAIT_MS, &error));
    WAIT_FOR((poll_all(party), count_assigned(fellow->consumer) == PARTITIONS));
    put_all(party->client, party->topic, 0, 0, 10, VALUE_BYTES);
    WAIT_FOR((poll_all(party), fellow->seen == 20));
    MUST(pst_consumer_commit(fellow->consumer, NULL, 0, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(party, 0), 10);
}

static void a_deleted_topic_leaves_the_assignment(void **state)
{
    with_party(state, lose_a_topic, false);
}

static void read_it_again(struct party *party)
{
    struct pst_topic_removal removal = {.name = party->topic};
    struct pst_new_topic again = {.name = party->topic, .partitions = PARTITIONS, .replication_factor = -1};
    struct fellow *fellow = join(party, 0, "auto.commit.interval.ms=10000");
    struct pst_error error;

    put_all(party->client, party->topic, 0, 0, 50, VALUE_BYTES);
    WAIT_FOR((poll_all(party), fellow->seen == 50));
    MUST(pst_delete_topics(party->client, &removal, 1, STAGE_WAIT_MS, &error));
    do
        MUST(pst_create_topics(party->client, &again, 1, false, STAGE_WAIT_MS, &error));
    while (again.outcome.code == KAFKA_TOPIC_ALREADY_EXISTS); /* a deletion may take some time */
    assert_int_equal(again.outcome.code, 0);
    put_all(party->client, party->topic, 0, 0, 80, VALUE_BYTES);
    WAIT_FOR((poll_all(party), fellow->seen >= 50 + 80));
}

static void a_topic_made_again_is_read_from_its_beginning(void **state)
{
    with_party(state, read_it_again, false);
}

static void grow(struct party *party)
{
    struct pst_more_partitions more = {.topic = party->topic, .partitions = PARTITIONS * 2};
    struct pst_error error;

    join(party, 0, "metadata.max.age.ms=100");
    join(party, 1, "metadata.max.age.ms=100");
    WAIT_FOR(is_shared(party, PARTITIONS, 3));
    MUST(pst_create_partitions(party->client, &more, 1, false, STAGE_WAIT_MS, &error));
    assert_int_equal(more.outcome.code, 0);
    WAIT_FOR(is_shared(party, PARTITIONS * 2, PARTITIONS));
}

static void partitions_that_are_added_find_an_owner(void **state)
{
    with_party(state, grow, false);
}

static void make_both(struct pst_client *client, struct pst_new_topic *topics)
{
    struct pst_error error;

    MUST(pst_create_topics(client, topics, 2, false, STAGE_WAIT_MS, &error));
    WAIT_FOR(partitions_of(client, topics[0].name) == 1 && partitions_of(client, topics[1].name) == 1);
}

static void match(struct party *party)
{
    struct fellow *fellow = &party->fellows[0];
    struct pst_new_topic later[2] = {{.partitions = 1, .replication_factor = -1},
                                     {.partitions = 1, .replication_factor = -1}};
    char pattern[128], names[2][128];
    /* otherwise the broker matches topics every ten seconds */
    bool is_classic = strstr(party->protocol, "classic") != NULL;
    struct pst_message message;
    struct pst_error error;

    for (int i = 0; i < 2; i++) {
        snprintf(names[i], sizeof names[i], "%s%s", party->topic, i == 0 ? "-later" : "other");
        later[i].name = names[i];
    }
    snprintf(pattern, sizeof pattern, "%s(-\\pL+)?|__consumer_offsets", party->topic);
    *fellow =
        (struct fellow){.client = client_open(party->stage, party->protocol, party->strategy, party->group,
                                              "metadata.max.age.ms=100", "auto.offset.reset=earliest", NULL)};
    MUST(pst_consumer_new(fellow->client, &fellow->consumer, &error));
    if (!is_classic)
        make_both(party->client, later);
    MUST(pst_consumer_subscribe_pattern(fellow->consumer, pattern, NULL, NULL, &error));
    if (is_classic) /* the valid pattern stays in effect */
        MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
                  pst_consumer_subscribe_pattern(fellow->consumer, "(", NULL, NULL, &error));
    put_all(party->client, party->topic, 4, 0, 1, VALUE_BYTES);
    MUST(pst_consumer_poll(fellow->consumer, STAGE_WAIT_MS, &message, &error));
    assert_string_equal(message.topic, party->topic);
    if (is_classic)
        make_both(party->client, later);
    put_all(party->client, names[1], 0, 0, 1, VALUE_BYTES);
    put_all(party->client, names[0], 0, 0, 1, VALUE_BYTES);
    MUST(pst_consumer_poll(fellow->consumer, STAGE_WAIT_MS, &message, &error));
    assert_string_equal(message.topic, names[0]);
    assert_int_equal(count_assigned(fellow->consumer), PARTITIONS + 1); /* no internal topics */
}

static void a_pattern_finds_topics_made_later(void **state)
{
    with_party(state, match, false);
}

/* ---- without members ---- */

static void assign_by_hand(struct party *party)
{
    struct pst_client *client = client_open(party->stage, party->protocol, party->group,
                                            "auto.offset.reset=earliest", "auto.commit.interval.ms=50", NULL);
    struct pst_assignment stored = {party->topic, 0, PST_OFFSET_STORED};
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;

    put_all(party->client, party->topic, 0, 0, 20, VALUE_BYTES);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &stored, 1, &error));
    expect_values(consumer, 0, 10, VALUE_BYTES, 0);
    WAIT_FOR(
        (pst_consumer_poll(consumer, 0, &message, &error), committed(party, 0) == 20)); /* by the timer */
    pst_consumer_free(consumer);
    pst_client_free(client);
    put_all(party->client, party->topic, 0, 20, 5, VALUE_BYTES);
    client = client_open(party->stage, party->protocol, party->group, NULL);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &stored, 1, &error));
    expect_values(consumer, 20, 5, VALUE_BYTES, 20);
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
              pst_consumer_subscribe(consumer, &party->topic, 1, NULL, NULL, &error));
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void partitions_assigned_by_hand_can_begin_where_the_group_is(void **state)
{
    with_party(state, assign_by_hand, false);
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

static void administer(struct party *party)
{
    const char *group = party->group + strlen("group.id=");
    struct pst_group_removal removal = {.group_id = group};
    struct pst_commit commit = {.topic = party->topic, .partition = 0, .offset = 3, .leader_epoch = -1};
    struct pst_offset_removal offset = {.topic = party->topic, .partition = 0};
    const struct pst_group_infos *infos;
    const struct pst_group_list *list;
    struct pst_error error;
    unsigned found = 0;

    join(party, 0, "client.id=alpha");
    join(party, 1, "client.id=beta");
    WAIT_FOR(is_shared(party, PARTITIONS, 3));
    MUST(pst_list_groups(party->client, STAGE_WAIT_MS, &list, &error));
    for (size_t i = 0; i < list->count; i++)
        found += strcmp(list->groups[i].group_id, group) == 0;
    assert_int_equal(found, 1);
    pst_result_free(list);
    MUST(pst_describe_groups(party->client, &group, 1, STAGE_WAIT_MS, &infos, &error));
    assert_int_equal(infos->groups[0].code, 0);
    assert_string_equal(infos->groups[0].type,
                        strstr(party->protocol, "consumer") != NULL ? "consumer" : "classic");
    assert_int_equal(infos->groups[0].member_count, 2);
    for (size_t i = 0; i < 2; i++) {
        const struct pst_group_member *member = &infos->groups[0].members[i];

        assert_true(strcmp(member->client_id, "alpha") == 0 || strcmp(member->client_id, "beta") == 0);
        assert_int_equal(member->partition_count, 3);
        assert_string_equal(member->partitions[0].topic, party->topic);
    }
    pst_result_free(infos);
    MUST(pst_delete_groups(party->client, &removal, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(removal.outcome.code, KAFKA_NON_EMPTY_GROUP);
    MUST(pst_alter_group_offsets(party->client, group, &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_not_equal(commit.outcome.code, 0);

    part(&party->fellows[0]);
    part(&party->fellows[1]);
    MUST(pst_alter_group_offsets(party->client, group, &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(commit.outcome.code, 0);
    assert_int_equal(committed(party, 0), 3);
    MUST(pst_delete_group_offsets(party->client, group, &offset, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(offset.outcome.code, 0);
    assert_int_equal(committed(party, 0), -1);
    MUST(pst_delete_groups(party->client, &removal, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(removal.outcome.code, 0);
}

static void groups_are_seen_set_and_deleted_from_outside(void **state)
{
    with_party(state, administer, false);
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

/* Members join and leave while records arrive over breaking connections.  Every record is read, and
 * committed offsets never move backwards. */
static void churn(struct party *party)
{
    enum { ROUNDS = 4, EACH = 20 };
    struct stage *stage = (struct stage *)(uintptr_t)party->stage;
    int64_t last[PARTITIONS] = {-1, -1, -1, -1, -1, -1};
    uint64_t random = 1;
    unsigned total = 0;

    if (stage->proxy != NULL) {
        /* the group waits this long for a member that never received its id */
        party->session = "session.timeout.ms=1000";
        proxy_set_hook(stage->proxy, break_some, &random);
    }
    join(party, 0, "auto.commit.interval.ms=10");
    for (int round = 0; round < ROUNDS; round++) {
        int place = 1 + round % 3;

        for (int32_t p = 0; p < PARTITIONS; p++)
            put_all(party->client, party->topic, p, (unsigned)round * EACH, EACH, VALUE_BYTES);
        total += PARTITIONS * EACH;
        if (party->fellows[place].client == NULL)
            join(party, place, "auto.commit.interval.ms=10");
        else
            part(&party->fellows[place]);
        for (int32_t p = 0; p < PARTITIONS; p++) {
            int64_t offset = committed(party, p);

            poll_all(party);
            assert_true(offset >= last[p]);
            last[p] = offset;
        }
    }
    for (int32_t p = 0; p < PARTITIONS; p++)
        WAIT_FOR((poll_all(party), committed(party, p) == ROUNDS * EACH));
    assert_int_equal(total, PARTITIONS * ROUNDS * EACH);
    if (stage->proxy != NULL)
        proxy_set_hook(stage->proxy, NULL, NULL);
}

static void offsets_never_go_back_while_members_come_and_go_over_bad_connections(void **state)
{
    with_party(state, churn, false);
}

static void restart(struct party *party)
{
    struct stage *stage = (struct stage *)(uintptr_t)party->stage;
    struct fellow *fellow = join(party, 0, "auto.commit.interval.ms=10");

    put_all(party->client, party->topic, 0, 0, 10, VALUE_BYTES);
    WAIT_FOR((poll_all(party), committed(party, 0) == 10));
    daemon_kill(stage->daemon);
    stage_restart(stage);
    put_all(party->client, party->topic, 0, 10, 10, VALUE_BYTES);
    WAIT_FOR((poll_all(party), committed(party, 0) == 20));
    assert_int_equal(fellow->seen, 20);
}

static void a_group_survives_its_broker(void **state)
{
    stage_needs_own(*state);
    with_party(state, restart, false);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stage_reset)
    const struct CMUnitTest tests[] = {
        TEST(members_share_the_partitions_and_take_over_from_those_who_leave),
        TEST(the_next_member_goes_on_where_the_last_has_committed),
        TEST(commits_carry_notes_and_report_back),
        TEST(a_commit_does_not_wait_for_a_deleted_topic),
        TEST(a_callback_may_choose_where_new_partitions_begin),
        TEST(a_member_that_does_not_poll_loses_its_partitions_until_it_does),
        TEST(a_member_that_has_lost_its_place_commits_nothing),
        TEST(a_commit_waits_until_the_consumer_has_joined),
        TEST(a_static_member_finds_its_partitions_again),
        TEST(a_second_member_of_the_same_name_ends_the_first),
        TEST(partitions_that_are_added_find_an_owner),
        TEST(a_deleted_topic_leaves_the_assignment),
        TEST(a_topic_made_again_is_read_from_its_beginning),
        TEST(a_pattern_finds_topics_made_later),
        TEST(partitions_assigned_by_hand_can_begin_where_the_group_is),
        TEST(a_consumer_without_group_id_is_refused_what_needs_one),
        TEST(groups_are_seen_set_and_deleted_from_outside),
        TEST(offsets_never_go_back_while_members_come_and_go_over_bad_connections),
        TEST(a_group_survives_its_broker),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
