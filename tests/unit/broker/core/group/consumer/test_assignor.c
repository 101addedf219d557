#include "broker/core/group/consumer/assignor.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* A test group: topic t has the id t, member m has the id "m<m>", and subscriptions are bit masks. */
#define TOPICS_MAX  8
#define MEMBERS_MAX 64

struct party {
    struct assignor_topic topics[TOPICS_MAX];
    uint32_t topic_count;
    struct assignor_member members[MEMBERS_MAX];
    char names[MEMBERS_MAX][8];
    uint32_t subscriptions[MEMBERS_MAX][TOPICS_MAX];
    struct partition_set current[MEMBERS_MAX];
    uint32_t member_count;
    struct arena *arena;
};

static void add_topic(struct party *party, int32_t partitions)
{
    struct assignor_topic *topic = &party->topics[party->topic_count];

    *topic = (struct assignor_topic){.partition_count = partitions};
    topic->id.bytes[15] = (uint8_t)party->topic_count++;
}

static void add_member(struct party *party, const char *name, const char *instance, unsigned mask)
{
    uint32_t m = party->member_count++;
    uint32_t count = 0;

    snprintf(party->names[m], sizeof party->names[m], "%s", name);
    for (uint32_t t = 0; t < party->topic_count; t++)
        if (mask & (1u << t))
            party->subscriptions[m][count++] = t;
    party->members[m] =
        (struct assignor_member){str_of(party->names[m]), str_of(instance), party->subscriptions[m], count,
                                 &party->current[m],      {NULL, 0}};
}

static void assign(struct party *party, const struct assignor *assignor)
{
    struct assignor_group group = {party->topics, party->topic_count, party->members, party->member_count,
                                   party->arena};

    assert_int_equal(assignor->assign(&group), PST_OK);
}

/* Makes the last result the members' current assignment. The assignor may have reordered the members. */
static void settle(struct party *party)
{
    for (uint32_t m = 0; m < party->member_count; m++)
        assert_int_equal(partition_set_assign((struct partition_set *)(uintptr_t)party->members[m].current,
                                              &party->members[m].result),
                         PST_OK);
    arena_clear(party->arena);
}

static const struct partition_set *result_of(const struct party *party, const char *name)
{
    for (uint32_t m = 0; m < party->member_count; m++)
        if (str_equal_text(party->members[m].id, name))
            return &party->members[m].result;
    fail_msg("no member %s", name);
    return NULL;
}

/* "0:0-2 1:0" stands for partitions 0, 1 and 2 of topic 0, and partition 0 of topic 1. */
static void assert_result(const struct party *party, const char *name, const char *expected)
{
    const struct partition_set *set = result_of(party, name);
    char text[256] = "";
    size_t length = 0;

    for (size_t i = 0; i < set->count;) {
        size_t end = i + 1;

        while (end < set->count && set->items[end].topic_id.bytes[15] == set->items[i].topic_id.bytes[15] &&
               set->items[end].partition == set->items[end - 1].partition + 1)
            end++;
        length += (size_t)snprintf(text + length, sizeof text - length, "%s%d:%d", i == 0 ? "" : " ",
                                   set->items[i].topic_id.bytes[15], set->items[i].partition);
        if (end > i + 1)
            length +=
                (size_t)snprintf(text + length, sizeof text - length, "-%d", set->items[end - 1].partition);
        i = end;
    }
    assert_string_equal(text, expected);
}

/* Every partition of a subscribed topic belongs to exactly one member, which subscribes to that topic. */
static void assert_complete(const struct party *party)
{
    for (uint32_t t = 0; t < party->topic_count; t++)
        for (int32_t p = 0; p < party->topics[t].partition_count; p++) {
            int owners = 0;

            for (uint32_t m = 0; m < party->member_count; m++) {
                const struct assignor_member *member = &party->members[m];
                bool subscribed = false;

                for (uint32_t i = 0; i < member->topic_count; i++)
                    subscribed |= member->topics[i] == t;
                if (partition_set_find(&member->result, &party->topics[t].id, p) != NULL) {
                    assert_true(subscribed);
                    owners++;
                }
            }
            assert_int_equal(owners, 1);
        }
}

static size_t spread(const struct party *party)
{
    size_t least = SIZE_MAX, most = 0;

    for (uint32_t m = 0; m < party->member_count; m++) {
        size_t count = party->members[m].result.count;

        least = count < least ? count : least;
        most = count > most ? count : most;
    }
    return most - least;
}

static int setup(void **state)
{
    struct party *party = calloc(1, sizeof *party);

    party->arena = arena_new(16 << 20);
    *state = party;
    return party->arena == NULL;
}

static int teardown(void **state)
{
    struct party *party = *state;

    for (uint32_t m = 0; m < MEMBERS_MAX; m++)
        partition_set_free(&party->current[m]);
    arena_free(party->arena);
    free(party);
    return 0;
}

static void range_gives_contiguous_ranges_and_the_first_members_one_more(void **state)
{
    struct party *party = *state;

    add_topic(party, 7);
    add_topic(party, 2);
    add_member(party, "c", NULL, 3);
    add_member(party, "a", NULL, 3);
    add_member(party, "b", NULL, 3);
    assign(party, &assignor_range);
    assert_result(party, "a", "0:0-2 1:0");
    assert_result(party, "b", "0:3-4 1:1");
    assert_result(party, "c", "0:5-6");
}

static void range_orders_static_members_first_by_instance(void **state)
{
    struct party *party = *state;

    add_topic(party, 6);
    add_member(party, "a", NULL, 1);
    add_member(party, "b", "i2", 1);
    add_member(party, "c", "i1", 1);
    assign(party, &assignor_range);
    assert_result(party, "c", "0:0-1");
    assert_result(party, "b", "0:2-3");
    assert_result(party, "a", "0:4-5");
}

static void range_shares_each_topic_among_its_subscribers_only(void **state)
{
    struct party *party = *state;

    add_topic(party, 3);
    add_topic(party, 3);
    add_topic(party, 2);
    add_member(party, "a", NULL, 3);
    add_member(party, "b", NULL, 4);
    add_member(party, "c", NULL, 6);
    assign(party, &assignor_range);
    assert_result(party, "a", "0:0-2 1:0-1");
    assert_result(party, "b", "2:0");
    assert_result(party, "c", "1:2 2:1");
}

static void uniform_moves_only_what_a_new_member_needs(void **state)
{
    struct party *party = *state;

    add_topic(party, 5);
    add_topic(party, 4);
    add_member(party, "a", NULL, 3);
    add_member(party, "b", NULL, 3);
    assign(party, &assignor_uniform);
    assert_complete(party);
    assert_int_equal(spread(party), 1);
    settle(party);
    add_member(party, "c", NULL, 3);
    assign(party, &assignor_uniform);
    assert_complete(party);
    assert_int_equal(spread(party), 0);
    for (uint32_t m = 0; m < 2; m++) /* 5 + 4 became 3 + 3 + 3: a and b only lost partitions */
        assert_true(partition_set_within(&party->members[m].result, party->members[m].current));
}

static void uniform_keeps_the_partitions_of_remaining_members(void **state)
{
    struct party *party = *state;

    add_topic(party, 10);
    add_member(party, "a", NULL, 1);
    add_member(party, "b", NULL, 1);
    add_member(party, "c", NULL, 1);
    assign(party, &assignor_uniform);
    settle(party);
    party->member_count = 2; /* the last member has left */
    assign(party, &assignor_uniform);
    assert_complete(party);
    assert_int_equal(spread(party), 0);
    for (uint32_t m = 0; m < 2; m++)
        assert_true(partition_set_within(party->members[m].current, &party->members[m].result));
}

static void uniform_forgets_topics_and_partitions_that_are_gone(void **state)
{
    struct party *party = *state;

    add_topic(party, 4);
    add_topic(party, 4);
    add_member(party, "a", NULL, 3);
    add_member(party, "b", NULL, 3);
    assign(party, &assignor_uniform);
    settle(party);
    party->topics[0].id.bytes[0] = 1; /* re-created, so it now sorts after the other topic */
    party->topics[2] = party->topics[0];
    party->topics[0] = party->topics[1];
    party->topics[1] = party->topics[2];
    assign(party, &assignor_uniform);
    assert_complete(party);
    assert_int_equal(spread(party), 0);
}

static void uniform_balances_different_subscriptions(void **state)
{
    struct party *party = *state;

    add_topic(party, 12);
    add_topic(party, 6);
    add_member(party, "a", NULL, 1);
    add_member(party, "b", NULL, 3);
    add_member(party, "c", NULL, 2);
    assign(party, &assignor_uniform);
    assert_complete(party);
    assert_true(spread(party) <= 2);
    settle(party);
    assign(party, &assignor_uniform); /* nothing changed: nothing moves */
    for (uint32_t m = 0; m < party->member_count; m++)
        assert_true(partition_set_same(&party->members[m].result, party->members[m].current));
}

static void uniform_takes_back_from_a_member_that_has_too_much(void **state)
{
    struct party *party = *state;

    add_topic(party, 9);
    add_topic(party, 1);
    add_member(party, "a", NULL, 3);
    assign(party, &assignor_uniform);
    settle(party);
    add_member(party, "b", NULL, 1);
    add_member(party, "c", NULL, 1);
    assign(party, &assignor_uniform);
    assert_complete(party);
    assert_true(spread(party) <= 1);
}

static void every_partition_has_one_owner_as_members_come_and_go(void **state)
{
    struct party *party = *state;
    unsigned seed = 848;

    for (int round = 0; round < 200; round++) {
        bool equal = rand_r(&seed) % 2 == 0;
        const struct assignor *assignor = rand_r(&seed) % 4 == 0 ? &assignor_range : &assignor_uniform;

        party->topic_count = party->member_count = 0;
        for (int t = 1 + rand_r(&seed) % TOPICS_MAX; t > 0; t--)
            add_topic(party, 1 + rand_r(&seed) % 40);
        for (int m = 1 + rand_r(&seed) % MEMBERS_MAX; m > 0; m--) {
            unsigned all = (1u << party->topic_count) - 1;
            char name[16];

            snprintf(name, sizeof name, "m%d", m);
            add_member(party, name, NULL, equal || m == 1 ? all : 1 + (unsigned)rand_r(&seed) % all);
        }
        assign(party, assignor);
        assert_complete(party);
        if (equal && assignor == &assignor_uniform)
            assert_true(spread(party) <= 1);
        settle(party); /* the next round starts from this assignment */
    }
}

static void a_group_without_topics_or_members_is_fine(void **state)
{
    struct party *party = *state;

    assign(party, &assignor_uniform);
    assign(party, &assignor_range);
    add_member(party, "a", NULL, 0);
    add_member(party, "b", NULL, 0);
    assign(party, &assignor_uniform);
    assign(party, &assignor_range);
    assert_int_equal(party->members[0].result.count, 0);
}

static void names_are_kafkas(void **state)
{
    (void)state;
    assert_ptr_equal(assignor_find(str_null()), &assignor_uniform);
    assert_ptr_equal(assignor_find(STR_LITERAL("uniform")), &assignor_uniform);
    assert_ptr_equal(assignor_find(STR_LITERAL("range")), &assignor_range);
    assert_null(assignor_find(STR_LITERAL("sticky")));
    assert_null(assignor_find(STR_LITERAL("")));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(range_gives_contiguous_ranges_and_the_first_members_one_more),
        TEST(range_orders_static_members_first_by_instance),
        TEST(range_shares_each_topic_among_its_subscribers_only),
        TEST(uniform_moves_only_what_a_new_member_needs),
        TEST(uniform_keeps_the_partitions_of_remaining_members),
        TEST(uniform_forgets_topics_and_partitions_that_are_gone),
        TEST(uniform_balances_different_subscriptions),
        TEST(uniform_takes_back_from_a_member_that_has_too_much),
        TEST(every_partition_has_one_owner_as_members_come_and_go),
        TEST(a_group_without_topics_or_members_is_fine),
        TEST(names_are_kafkas),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
