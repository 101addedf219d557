#include "common/minmax.h"
#include "tests/harness/c/topologies.h"
#include "tests/sim/dice.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena *arena;

#define MEMBERS_MAX 24

static struct sticky_member members[MEMBERS_MAX];

static struct sticky_member new_member(uint32_t id, uint32_t process)
{
    return (struct sticky_member){str_of(arena_printf(arena, "m%u", id)),
                                  str_of(arena_printf(arena, "p%u", process))};
}

static struct topology *begin(const char *text, const char *topics, uint32_t threads)
{
    struct topology *topology = topology_of_text(text);

    configure_with_topics(topology, topics);
    for (uint32_t i = 0; i < MEMBERS_MAX; i++)
        members[i] = new_member(i, i / threads);
    return topology;
}

/* Returns the fewest active tasks that any balanced assignment must move. */
static size_t fewest_moves(const struct topology *topology, uint32_t count)
{
    size_t quota = topology->task_count / count, kept = 0, above_quota = 0;

    for (uint32_t m = 0; m < count; m++) {
        const struct task_set *had = &members[m].previous_active;
        size_t valid = 0;

        for (size_t i = 0; i < had->count; i++)
            valid += topology_task_number(topology, had->items[i].subtopology, had->items[i].partition) >= 0;
        kept += min_size(valid, quota);
        above_quota += valid > quota;
    }
    return topology->task_count - kept - min_size(above_quota, topology->task_count % count);
}

static void assign_in_both_orders(const struct topology *topology, uint32_t count, int32_t standbys)
{
    struct sticky_member reversed[MEMBERS_MAX];
    size_t fewest = fewest_moves(topology, count);

    for (uint32_t i = 0; i < count; i++)
        reversed[count - 1 - i] = members[i];
    assert_int_equal(assign_and_verify(topology, members, count, standbys, arena), fewest);
    assert_int_equal(sticky_assign(topology, reversed, count, standbys, arena), PST_OK);
    for (uint32_t i = 0; i < count; i++) {
        assert_true(task_set_same(&reversed[count - 1 - i].active, &members[i].active));
        assert_true(task_set_same(&reversed[count - 1 - i].standby, &members[i].standby));
    }
}

static void random_histories_are_balanced_and_move_the_fewest_tasks(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 150; seed++) {
        struct topology *topology = begin("0 <a; 1 <b =b; 2 <c =c", "", 1);
        struct dice dice = dice_of(seed);
        uint32_t count = 1, processes = 1 + dice_roll(&dice, 10);

        for (uint32_t step = 1; step < MEMBERS_MAX; step++) {
            uint32_t sizes = dice_roll(&dice, 8000), chosen = dice_roll(&dice, count);

            if (step == 2 || dice_hit(&dice, 8))
                configure_with_topics(topology, arena_printf(arena, "a/%u b/%u c/%u", 1 + sizes % 20,
                                                             1 + sizes / 20 % 20, 1 + sizes / 400));
            else if (count > 1 && dice_hit(&dice, 3))
                members[chosen] = members[--count];
            else if (dice_hit(&dice, 8))
                members[chosen].process_id = members[0].process_id;
            else
                members[count++] = new_member(step, dice_roll(&dice, processes));
            assign_in_both_orders(topology, count, (int32_t)((seed + step / 10) % 4));
        }
        topology_free(topology);
        arena_clear(arena);
    }
}

static void few_tasks_are_spread_over_the_processes(void **state)
{
    struct topology *topology = begin("0 <a", "a/3", 4);
    size_t of_process[3] = {0};

    (void)state;
    assign_and_verify(topology, members, 12, 0, arena);
    for (int i = 0; i < 12; i++)
        of_process[i / 4] += members[i].active.count;
    for (int i = 0; i < 3; i++)
        assert_int_equal(of_process[i], 1);
    topology_free(topology);
}

static void each_subtopology_stays_spread_while_members_join(void **state)
{
    struct topology *topology = begin("0 <a; 1 <b", "a/12 b/12", 1);

    (void)state;
    for (uint32_t count = 2; count <= 4; count++) {
        assign_and_verify(topology, members, count, 0, arena);
        for (uint32_t i = 0; i < count; i++)
            assert_true(task_set_begins_subtopology(&members[i].active, 12 / count));
    }
    topology_free(topology);
}

static void a_standby_takes_over_from_a_member_that_leaves(void **state)
{
    (void)state;
    for (int leaver = 0; leaver < 8; leaver++) {
        struct topology *topology = begin("0 <a =a", "a/8", 2);
        struct task_set orphans;
        int heir = 0;

        assign_and_verify(topology, members, 8, 1, arena);
        orphans = members[leaver].active;
        members[leaver] = members[7];
        while (!task_set_within(&orphans, &members[heir].standby))
            heir++;
        assign_and_verify(topology, members, 7, 1, arena);
        assert_true(task_set_within(&orphans, &members[heir].active));
        topology_free(topology);
    }
}

static void a_former_owner_keeps_the_task_as_a_standby(void **state)
{
    struct topology *topology = begin("0 <a =a", "a/12", 1);
    struct task_set before[6];

    (void)state;
    assign_and_verify(topology, members, 6, 0, arena);
    for (int i = 0; i < 6; i++)
        before[i] = members[i].active;
    assign_and_verify(topology, members, 12, 1, arena);
    for (int i = 0; i < 6; i++)
        assert_true(task_set_touches(&members[i].standby, &before[i]));
    topology_free(topology);
}

static void standbys_stay_balanced_while_members_join(void **state)
{
    (void)state;
    for (int32_t standbys = 1; standbys <= 2; standbys++) {
        struct topology *topology = begin("0 <a =a; 1 <b =b", "a/120 b/120", 1);

        for (uint32_t count = 8; count <= MEMBERS_MAX; count++) {
            uint32_t share = topology->task_count * (1 + (uint32_t)standbys) / count;

            assign_and_verify(topology, members, count, standbys, arena);
            for (uint32_t i = 0; i < count; i++)
                assert_in_range(members[i].active.count + members[i].standby.count, share - 1, share + 2);
        }
        topology_free(topology);
    }
}

static void the_standbys_of_one_member_are_on_many_members(void **state)
{
    struct topology *topology = begin("0 <a =a", "a/96", 1);
    int heirs = 0;

    (void)state;
    assign_and_verify(topology, members, 12, 1, arena);
    for (int i = 1; i < 12; i++)
        heirs += task_set_touches(&members[0].active, &members[i].standby);
    assert_in_range(heirs, 6, 8);
    topology_free(topology);
}

static void an_exhausted_arena_is_reported(void **state)
{
    struct topology *topology = begin("0 <a =a", "a/9", 2);
    struct arena *small = arena_new(0);
    size_t budget = 0;

    (void)state;
    assert_int_equal(sticky_assign(topology, NULL, 0, 1, small), PST_OK);
    assign_and_verify(topology, members, 4, 1, arena);
    while (sticky_assign(topology, members, 4, 1, small) == PST_FULL) {
        arena_clear(small);
        arena_set_budget(small, budget += 16);
    }
    assert_true(budget > 0 && task_set_same(&members[3].active, &members[3].previous_active));
    arena_free(small);
    topology_free(topology);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_histories_are_balanced_and_move_the_fewest_tasks),
        cmocka_unit_test(few_tasks_are_spread_over_the_processes),
        cmocka_unit_test(each_subtopology_stays_spread_while_members_join),
        cmocka_unit_test(a_standby_takes_over_from_a_member_that_leaves),
        cmocka_unit_test(a_former_owner_keeps_the_task_as_a_standby),
        cmocka_unit_test(standbys_stay_balanced_while_members_join),
        cmocka_unit_test(the_standbys_of_one_member_are_on_many_members),
        cmocka_unit_test(an_exhausted_arena_is_reported),
    };
    int failed;

    arena = arena_new(SIZE_MAX);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(arena);
    return failed;
}
