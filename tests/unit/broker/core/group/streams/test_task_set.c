#include "broker/core/group/streams/task_set.h"

#include "broker/core/group/streams/topology.h"
#include "tests/sim/dice.h"

#include "msg/streams_group_current_member_assignment_log.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena *arena;

/* Each bit of the mask stands for one task. The items are filled backwards, and each of them twice. */
static struct task_set set_of_mask(uint32_t mask)
{
    static const char *const ids[] = {"", "1", "10", "2"};
    struct task_set set = {arena_array(arena, 16, sizeof *set.items), 0};

    for (int i = 15; i >= 0; i--)
        if (mask >> i % 8 & 1)
            set.items[set.count++] =
                (struct streams_task){str_of(arena_printf(arena, "%s", ids[i % 4])), i % 8 / 4, i % 8 + 1};
    task_set_sort(&set);
    return set;
}

static void sets_behave_like_bit_masks(void **state)
{
    struct dice dice = dice_of(1);

    (void)state;
    for (int i = 0; i < 3000; i++) {
        uint32_t x = dice_roll(&dice, 256), y = dice_roll(&dice, 256);
        struct task_set a = set_of_mask(x), b = set_of_mask(y);

        assert_int_equal(a.count, __builtin_popcount(x));
        assert_int_equal(task_set_same(&a, &b), x == y);
        assert_int_equal(task_set_within(&a, &b), (x & y) == x);
        assert_int_equal(task_set_touches(&a, &b), (x & y) != 0);
        assert_int_equal(task_set_find(&a, str_of("10"), 1) != NULL, x >> 6 & 1);
    }
}

static void a_copy_owns_its_ids(void **state)
{
    char id[] = "first";
    struct streams_task tasks[] = {{str_of(id), 0}, {str_of(id), 1}, {str_of("second"), 0}};
    struct task_set copy = {0};

    (void)state;
    assert_int_equal(task_set_assign(&copy, &(struct task_set){tasks, 3}), PST_OK);
    id[0] = 'x';
    assert_int_equal(task_set_assign(&copy, &(struct task_set){copy.items + 1, 2}), PST_OK);
    assert_null(task_set_find(&copy, str_of("first"), 0));
    assert_non_null(task_set_find(&copy, str_of("first"), 1));
    assert_non_null(task_set_find(&copy, str_of("second"), 0));
    task_set_free(&copy);
}

static void sets_survive_messages_and_records(void **state)
{
    (void)state;
    for (uint32_t mask = 0; mask < 256; mask++) {
        struct streams_group_current_member_assignment_value value;
        struct task_set set = set_of_mask(mask), back;

        assert_true(task_set_to_record(&set, arena, &value.active_tasks, &value.active_tasks_count));
        assert_int_equal(value.active_tasks_count, __builtin_popcount((mask | mask >> 4) & 15));
        assert_true(task_set_of_record(value.active_tasks, value.active_tasks_count, 99, arena, &back));
        assert_true(task_set_same(&set, &back));
        for (size_t i = 0; i < back.count; i++)
            assert_int_equal(back.items[i].epoch, set.items[i].epoch);

        assert_true(TASK_SET_TO_FIELD(&set, arena, value.active_tasks));
        assert_true(TASK_SET_OF_FIELD(value.active_tasks, arena, &back));
        assert_true(task_set_same(&set, &back));
        assert_true(task_set_of_record(value.active_tasks, value.active_tasks_count, 99, arena, &back));
        for (size_t i = 0; i < back.count; i++)
            assert_int_equal(back.items[i].epoch, 99);
    }
}

static void an_overlong_id_is_cut_but_stays_invalid(void **state)
{
    struct streams_group_current_member_assignment_value_task_ids stored = {
        str_of(arena_printf(arena, "%9999d", 1)), (int32_t[]){3, 1, 3}, 3};
    struct task_set set;

    (void)state;
    assert_true(task_set_of_record(&stored, 1, 0, arena, &set));
    assert_int_equal(set.count, 2);
    assert_int_equal(set.items[0].subtopology.length, TOPOLOGY_ID_BYTES_MAX + 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sets_behave_like_bit_masks),
        cmocka_unit_test(a_copy_owns_its_ids),
        cmocka_unit_test(sets_survive_messages_and_records),
        cmocka_unit_test(an_overlong_id_is_cut_but_stays_invalid),
    };
    int failed;

    arena = arena_new(SIZE_MAX);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(arena);
    return failed;
}
