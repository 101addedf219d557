#include "client/assignor/strategy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define TOPICS_MAX  40
#define MEMBERS_MAX 300

struct fixture {
    struct arena *arena;
    struct strategy_topic topics[TOPICS_MAX];
    struct strategy_member members[MEMBERS_MAX];
    uint32_t subscriptions[MEMBERS_MAX][TOPICS_MAX];
    char names[TOPICS_MAX][24];
    char ids[MEMBERS_MAX][24];
    struct strategy_group group;
};

/* Creates topics t00, t01, ... with `partitions` each, and members C000, C001, ... that subscribe to all
 * of them. */
static struct fixture *prepare(size_t topics, int32_t partitions, size_t members)
{
    struct fixture *f = calloc(1, sizeof *f);

    assert_non_null(f);
    f->arena = arena_new((size_t)1 << 30);
    for (size_t t = 0; t < topics; t++) {
        snprintf(f->names[t], sizeof f->names[t], "t%02zu", t);
        f->topics[t] = (struct strategy_topic){f->names[t], partitions};
    }
    for (size_t m = 0; m < members; m++) {
        snprintf(f->ids[m], sizeof f->ids[m], "C%03zu", m);
        for (uint32_t t = 0; t < topics; t++)
            f->subscriptions[m][t] = t;
        f->members[m] = (struct strategy_member){.id = str_of(f->ids[m]),
                                                 .topics = f->subscriptions[m],
                                                 .topic_count = topics,
                                                 .rack = NO_RACK,
                                                 .generation = -1};
    }
    f->group = (struct strategy_group){.topics = f->topics,
                                       .topic_count = topics,
                                       .members = f->members,
                                       .member_count = members,
                                       .arena = f->arena};
    return f;
}

static void finish(struct fixture *f)
{
    arena_free(f->arena);
    free(f);
}

static void subscribe(struct fixture *f, size_t member, size_t count, const uint32_t *topics)
{
    memcpy(f->subscriptions[member], topics, count * sizeof *topics);
    f->members[member].topic_count = count;
}

static void assign(struct fixture *f, const char *name)
{
    const struct strategy *strategy = strategy_find(str_of(name));

    assert_non_null(strategy);
    assert_int_equal(strategy_assign(strategy, &f->group), PST_OK);
}

/* Formats the assignment as "C000 0-0 0-2; C001 ...", with one digit for the topic. */
static const char *result_of(const struct fixture *f)
{
    static char text[4096];
    size_t length = 0;

    text[0] = '\0';
    for (size_t m = 0; m < f->group.member_count; m++) {
        length += (size_t)snprintf(text + length, sizeof text - length, "%s%.*s", m > 0 ? "; " : "",
                                   STR_FORMAT(f->members[m].id));
        for (size_t i = 0; i < f->members[m].assigned_count; i++)
            length += (size_t)snprintf(text + length, sizeof text - length, " %u-%d",
                                       f->members[m].assigned[i].topic, f->members[m].assigned[i].partition);
    }
    return text;
}

/* Makes this assignment the owned partitions of the next rebalance. */
static void keep_result(struct fixture *f, int32_t generation)
{
    for (size_t m = 0; m < f->group.member_count; m++) {
        f->members[m].owned = f->members[m].assigned;
        f->members[m].owned_count = f->members[m].assigned_count;
        f->members[m].generation = generation;
    }
}

/* ---- the results that Java documents and produces ---- */

static void range_gives_runs_of_each_topic(void **state)
{
    struct fixture *f = prepare(2, 3, 2);

    (void)state;
    assign(f, "range");
    assert_string_equal(result_of(f), "C000 0-0 0-1 1-0 1-1; C001 0-2 1-2");
    finish(f);
}

static void roundrobin_deals_all_partitions_in_turn(void **state)
{
    static const uint32_t some[][3] = {{0}, {0, 1}, {0, 1, 2}};
    struct fixture *f = prepare(2, 3, 2);

    (void)state;
    assign(f, "roundrobin");
    assert_string_equal(result_of(f), "C000 0-0 0-2 1-1; C001 0-1 1-0 1-2");
    finish(f);
    f = prepare(3, 0, 3);
    for (int32_t i = 0; i < 3; i++) {
        f->topics[i].partition_count = i + 1;
        subscribe(f, (size_t)i, (size_t)i + 1, some[i]);
    }
    assign(f, "roundrobin");
    assert_string_equal(result_of(f), "C000 0-0; C001 1-0; C002 1-1 2-0 2-1 2-2");
    finish(f);
}

static void static_members_come_first_in_the_order_of_their_names(void **state)
{
    struct fixture *f = prepare(1, 4, 4);

    (void)state;
    f->members[3].instance_id = STR_LITERAL("alpha");
    f->members[1].instance_id = STR_LITERAL("beta");
    assign(f, "range");
    assert_string_equal(result_of(f), "C003 0-0; C001 0-1; C000 0-2; C002 0-3");
    finish(f);
}

static void java_names_are_understood(void **state)
{
    (void)state;
    assert_string_equal(
        strategy_find(STR_LITERAL("org.apache.kafka.clients.consumer.CooperativeStickyAssignor"))->name,
        "cooperative-sticky");
    assert_null(strategy_find(STR_LITERAL("best")));
}

/* ---- racks, named by letters ---- */

static uint32_t rack_of(char letter)
{
    return letter == '-' ? NO_RACK : (uint32_t)(letter - 'a');
}

/* "ab b" means that the first partition has replicas in racks a and b, and the second in b. */
static void place(struct fixture *f, size_t topic, const char *partitions)
{
    struct strategy_racks *racks = arena_array(f->arena, strlen(partitions) + 1, sizeof *racks);
    uint32_t *letters = arena_array(f->arena, strlen(partitions), sizeof *letters);
    int32_t count = 0;

    racks[0].racks = letters;
    for (; *partitions != '\0'; partitions++) {
        if (*partitions == ' ')
            racks[++count].racks = letters;
        else
            *letters++ = rack_of(*partitions), racks[count].count++;
    }
    f->topics[topic].racks = racks;
    f->topics[topic].partition_count = count + 1;
    f->group.rack_count = 5;
}

/* The expected results come from Java's RangeAssignor (4.3.1). */
static void range_follows_the_racks_as_java_does(void **state)
{
    static const struct {
        const char *first, *second, *members, *result;
    } rows[] = {
        {"a b c", NULL, "cba", "C000 0-2; C001 0-1; C002 0-0"},
        {"a b c", NULL, "---", "C000 0-0; C001 0-1; C002 0-2"},
        {"abc abc abc", NULL, "cba", "C000 0-0; C001 0-1; C002 0-2"}, /* every rack has every partition */
        {"a b c", NULL, "eee", "C000 0-0; C001 0-1; C002 0-2"},       /* no member's rack has a replica */
        {"b b a a", NULL, "ab-", "C000 0-2 0-3; C001 0-0; C002 0-1"}, /* one topic: member by member */
        {"b b a a", "b b a a", "ab-",
         "C000 0-2 1-2; C001 0-0 0-1 1-0 1-1; C002 0-3 1-3"},                  /* or by partition */
        {"a b c", "b c a", "abc", "C000 0-0 1-0; C001 0-1 1-1; C002 0-2 1-2"}, /* co-partitioning wins */
        {"ab ab ab", "c a b", "eab", "C000 0-0 1-0; C001 0-1 1-1; C002 0-2 1-2"},
        {"a b", "a b c", "cba", "C000 1-2; C001 0-1 1-1; C002 0-0 1-0"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct fixture *f = prepare(rows[i].second == NULL ? 1 : 2, 0, strlen(rows[i].members));

        place(f, 0, rows[i].first);
        if (rows[i].second != NULL)
            place(f, 1, rows[i].second);
        for (size_t m = 0; m < f->group.member_count; m++)
            f->members[m].rack = rack_of(rows[i].members[m]);
        assign(f, "range");
        assert_string_equal(result_of(f), rows[i].result);
        finish(f);
    }
}

static void sticky_members_exchange_what_is_nearer_to_the_other(void **state)
{
    struct fixture *f = prepare(1, 4, 2);

    (void)state;
    assign(f, "sticky");
    assert_string_equal(result_of(f), "C000 0-0 0-2; C001 0-1 0-3");
    keep_result(f, 1);
    place(f, 0, "b a a b");
    f->members[0].rack = rack_of('a');
    f->members[1].rack = rack_of('b');
    assign(f, "sticky");
    assert_string_equal(result_of(f), "C000 0-1 0-2; C001 0-0 0-3");
    finish(f);
}

/* ---- sticky ---- */

static void sticky_moves_only_what_a_leaver_had(void **state)
{
    struct fixture *f = prepare(4, 2, 3);

    (void)state;
    assign(f, "sticky");
    assert_string_equal(result_of(f), "C000 0-0 1-1 3-0; C001 0-1 2-0 3-1; C002 1-0 2-1");
    keep_result(f, 1);
    f->members[1] = f->members[2];
    f->group.member_count = 2;
    assign(f, "sticky");
    assert_string_equal(result_of(f), "C000 0-0 1-1 2-0 3-0; C002 0-1 1-0 2-1 3-1");
    finish(f);
}

static void sticky_gives_a_newcomer_its_share_and_no_more(void **state)
{
    struct fixture *f = prepare(1, 9, 3);

    (void)state;
    f->group.member_count = 2;
    assign(f, "sticky");
    keep_result(f, 1);
    f->group.member_count = 3;
    assign(f, "sticky");
    for (size_t m = 0; m < 3; m++) {
        assert_int_equal(f->members[m].assigned_count, 3);
        for (size_t i = 0; i < 3 && m < 2; i++) {
            bool had = false;

            for (size_t k = 0; k < f->members[m].owned_count; k++)
                had |= f->members[m].owned[k].partition == f->members[m].assigned[i].partition;
            assert_true(had);
        }
    }
    finish(f);
}

static void a_partition_claimed_twice_belongs_to_the_later_generation(void **state)
{
    static const struct strategy_partition claim = {0, 0};
    struct fixture *f = prepare(1, 2, 2);

    (void)state;
    for (size_t m = 0; m < 2; m++) {
        f->members[m].owned = &claim;
        f->members[m].owned_count = 1;
        f->members[m].generation = m == 1 ? 8 : 7;
    }
    assign(f, "sticky");
    assert_string_equal(result_of(f), "C000 0-1; C001 0-0");
    finish(f);
}

static void claims_of_partitions_that_are_gone_are_ignored(void **state)
{
    static const struct strategy_partition claims[] = {{0, 5}, {0, -1}, {0, INT32_MAX}, {1, 0}};
    static const uint32_t first_only[] = {0};
    struct fixture *f = prepare(2, 1, 2);

    (void)state;
    subscribe(f, 0, 1, first_only);
    f->members[0].owned = claims; /* the member no longer subscribes to t01 */
    f->members[0].owned_count = 4;
    f->members[0].generation = 3;
    assign(f, "cooperative-sticky");
    assert_string_equal(result_of(f), "C000 0-0; C001");
    f->members[0].owned_count = 0;
    assign(f, "cooperative-sticky");
    assert_string_equal(result_of(f), "C000 0-0; C001 1-0");
    finish(f);
}

static void cooperative_partitions_are_free_before_they_are_given(void **state)
{
    struct fixture *f = prepare(1, 4, 2);

    (void)state;
    f->group.member_count = 1;
    assign(f, "cooperative-sticky");
    keep_result(f, 1);
    f->group.member_count = 2;
    assign(f, "cooperative-sticky");
    assert_int_equal(f->members[0].assigned_count, 2);
    assert_int_equal(f->members[1].assigned_count, 0); /* the first member still owns them */
    keep_result(f, 2);
    assign(f, "cooperative-sticky");
    assert_int_equal(f->members[0].assigned_count, 2);
    assert_int_equal(f->members[1].assigned_count, 2);
    finish(f);
}

/* ---- arbitrary subscriptions ---- */

static uint32_t draw(uint64_t *random, uint32_t below)
{
    *random ^= *random << 13;
    *random ^= *random >> 7;
    *random ^= *random << 17;
    return (uint32_t)(*random >> 33) % below;
}

static bool is_subscribed(const struct strategy_member *member, uint32_t topic)
{
    for (size_t i = 0; i < member->topic_count; i++)
        if (member->topics[i] == topic)
            return true;
    return false;
}

/* Checks that each partition of a subscribed topic has one owner, which subscribes to it.  With the sticky
 * assignor, no move may improve the balance. */
static void check(const struct fixture *f, bool is_balanced)
{
    int owner[TOPICS_MAX][8];

    memset(owner, -1, sizeof owner);
    for (size_t m = 0; m < f->group.member_count; m++)
        for (size_t i = 0; i < f->members[m].assigned_count; i++) {
            const struct strategy_partition *p = &f->members[m].assigned[i];

            assert_true(is_subscribed(&f->members[m], p->topic));
            assert_int_equal(owner[p->topic][p->partition], -1);
            owner[p->topic][p->partition] = (int)m;
        }
    for (uint32_t t = 0; t < f->group.topic_count; t++)
        for (size_t m = 0; m < f->group.member_count; m++) {
            if (!is_subscribed(&f->members[m], t))
                continue;
            for (int32_t p = 0; p < f->topics[t].partition_count; p++) {
                assert_true(owner[t][p] >= 0);
                if (is_balanced)
                    assert_true(f->members[owner[t][p]].assigned_count <= f->members[m].assigned_count + 1);
            }
        }
}

static bool nothing_moves(const struct fixture *f)
{
    for (size_t m = 0; m < f->group.member_count; m++)
        if (f->members[m].assigned_count != f->members[m].owned_count ||
            memcmp(f->members[m].assigned, f->members[m].owned,
                   f->members[m].owned_count * sizeof *f->members[m].owned) != 0)
            return false;
    return true;
}

/* Places up to three replicas in up to four racks, and the members in these racks and one more. */
static void place_by_chance(struct fixture *f, uint64_t *random)
{
    for (size_t t = 0; t < f->group.topic_count; t++) {
        char text[40];
        size_t length = 0;

        for (int32_t p = 0; p < f->topics[t].partition_count; p++) {
            for (uint32_t replicas = draw(random, 4); replicas > 0; replicas--)
                text[length++] = (char)('a' + draw(random, 4));
            text[length++] = ' ';
        }
        text[length - (length > 0)] = '\0';
        if (length > 0)
            place(f, t, text);
    }
    for (size_t m = 0; m < f->group.member_count; m++)
        f->members[m].rack = draw(random, 5) == 0 ? NO_RACK : draw(random, 5);
}

static void any_subscriptions_are_served_whole_and_balanced(void **state)
{
    uint64_t random = 88172645463325252u;

    (void)state;
    for (int round = 0; round < 300; round++) {
        struct fixture *f = prepare(1 + draw(&random, 12), 0, 1 + draw(&random, 12));

        for (size_t t = 0; t < f->group.topic_count; t++)
            f->topics[t].partition_count = (int32_t)draw(&random, 9);
        if (round % 2 == 1)
            place_by_chance(f, &random);
        for (int generation = 1; generation < 4; generation++) {
            for (size_t m = 0; m < f->group.member_count; m++) {
                f->members[m].topic_count = 0;
                for (uint32_t t = 0; t < f->group.topic_count; t++)
                    if (draw(&random, 3) > 0)
                        f->subscriptions[m][f->members[m].topic_count++] = t;
            }
            for (size_t i = 0; i < 3; i++) {
                assign(f, strategies[i].name);
                check(f, i == 2);
            }
            keep_result(f, generation);
            assign(f, "sticky"); /* nothing has changed */
            assert_true(nothing_moves(f));
        }
        finish(f);
    }
}

/* Each rebalance that moves a partition is followed by another one. */
static void cooperative_rebalances_come_to_an_end(void **state)
{
    uint64_t random = 88172645463325252u;

    (void)state;
    for (int round = 0; round < 300; round++) {
        struct fixture *f = prepare(1 + draw(&random, 6), 0, 1 + draw(&random, 12));
        int rebalances = 0;

        for (size_t t = 0; t < f->group.topic_count; t++)
            f->topics[t].partition_count = (int32_t)draw(&random, 9);
        place_by_chance(f, &random);
        for (size_t m = 0; m < f->group.member_count && round % 2 == 1; m++) {
            f->members[m].topic_count = 0;
            for (uint32_t t = 0; t < f->group.topic_count; t++)
                if (draw(&random, 3) > 0)
                    f->subscriptions[m][f->members[m].topic_count++] = t;
        }
        assign(f, "sticky");
        for (size_t m = 0; m < f->group.member_count; m++)
            f->members[m].rack = draw(&random, 5);
        do {
            keep_result(f, ++rebalances);
            assign(f, "cooperative-sticky");
            assert_true(rebalances < 10);
        } while (!nothing_moves(f));
        check(f, true);
        finish(f);
    }
}

static void a_large_group_takes_no_time_to_speak_of(void **state)
{
    struct fixture *f = prepare(40, 250, 300);

    (void)state;
    for (int generation = 1; generation < 4; generation++) {
        f->group.member_count = generation == 2 ? 150 : 300;
        assign(f, "cooperative-sticky");
        keep_result(f, generation);
        assign(f, "cooperative-sticky");
        for (size_t m = 0; m < f->group.member_count; m++)
            assert_in_range(f->members[m].assigned_count, 10000 / f->group.member_count,
                            10000 / f->group.member_count + 1);
        keep_result(f, generation);
    }
    finish(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(range_gives_runs_of_each_topic),
        cmocka_unit_test(roundrobin_deals_all_partitions_in_turn),
        cmocka_unit_test(static_members_come_first_in_the_order_of_their_names),
        cmocka_unit_test(java_names_are_understood),
        cmocka_unit_test(range_follows_the_racks_as_java_does),
        cmocka_unit_test(sticky_members_exchange_what_is_nearer_to_the_other),
        cmocka_unit_test(sticky_moves_only_what_a_leaver_had),
        cmocka_unit_test(sticky_gives_a_newcomer_its_share_and_no_more),
        cmocka_unit_test(a_partition_claimed_twice_belongs_to_the_later_generation),
        cmocka_unit_test(claims_of_partitions_that_are_gone_are_ignored),
        cmocka_unit_test(cooperative_partitions_are_free_before_they_are_given),
        cmocka_unit_test(any_subscriptions_are_served_whole_and_balanced),
        cmocka_unit_test(cooperative_rebalances_come_to_an_end),
        cmocka_unit_test(a_large_group_takes_no_time_to_speak_of),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
