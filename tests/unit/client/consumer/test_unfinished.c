#include "client/consumer/unfinished.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define OFFSETS 400

static void add(struct unfinished *set, int64_t offset, uint32_t generation)
{
    struct pst_message message = {
        .offset = offset, .leader_epoch = (int32_t)offset / 50, .generation = generation};

    assert_true(unfinished_add(set, &message, 1));
}

/* `model` holds the generation of each unfinished offset, and 0 for the others. */
static void compare(const struct unfinished *set, const uint32_t model[OFFSETS])
{
    const struct unfinished_range *first = unfinished_first(set);
    int64_t count = 0;

    for (int offset = 0; offset < OFFSETS; offset++)
        if (model[offset] != 0 && count++ == 0) {
            assert_non_null(first);
            assert_int_equal(first->first, offset);
            assert_int_equal(first->epoch, offset / 50);
        }
    assert_int_equal(unfinished_count(set), count);
    assert_int_equal(first == NULL, count == 0);
}

static void run_history(unsigned seed)
{
    uint32_t model[OFFSETS] = {0}, generation = 1;
    struct unfinished set = {0};

    for (int position = 0; position < OFFSETS; compare(&set, model)) {
        int choice = rand_r(&seed) % 100, offset = position - rand_r(&seed) % 16 % (position + 1);
        uint32_t of_mark = rand_r(&seed) % 8 == 0 ? GENERATION_ANY : generation - (rand_r(&seed) % 4 == 0);

        if (choice < 35) {
            add(&set, position, generation);
            model[position] = generation;
            position += 1 + (choice < 5);
        } else if (choice < 37) {
            unfinished_remove_from(&set, offset);
            while (position > offset)
                model[--position] = 0;
            generation++;
        } else if (choice < 39) {
            unfinished_remove_through(&set, offset, of_mark);
            for (int i = 0; i <= offset; i++)
                if (of_mark == GENERATION_ANY || model[i] <= of_mark)
                    model[i] = 0;
        } else {
            assert_true(unfinished_remove(&set, offset, of_mark));
            if (of_mark == GENERATION_ANY || model[offset] == of_mark)
                model[offset] = 0;
        }
    }
    unfinished_free(&set);
}

static void random_polls_marks_and_seeks_agree_with_a_plain_array(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < 50; seed++)
        run_history(seed);
}

static void one_slow_record_does_not_make_the_set_grow(void **state)
{
    struct unfinished set = {0};

    (void)state;
    add(&set, 0, 1);
    for (int64_t offset = 1; offset < 100000; offset++) {
        add(&set, offset, 1);
        assert_true(unfinished_remove(&set, offset, 1));
    }
    assert_int_equal(unfinished_count(&set), 1);
    assert_in_range(set.capacity, 1, 64);
    unfinished_free(&set);
}

static void many_gaps_stay_exact_for_an_application_that_marks(void **state)
{
    const int64_t end = 2 * (int64_t)UNFINISHED_RANGES_MAX + 20;
    struct unfinished set = {0};

    (void)state;
    add(&set, 0, 1);
    assert_true(unfinished_remove(&set, 0, 1));
    for (int64_t offset = 2; offset < end; offset += 2)
        add(&set, offset, 1);
    for (int64_t offset = 2; offset < end; offset += 2)
        assert_true(unfinished_remove(&set, offset, 1));
    assert_null(unfinished_first(&set));
    unfinished_free(&set);
}

static void gaps_are_merged_for_an_application_that_never_marks(void **state)
{
    struct pst_message message = {.generation = 1};
    struct unfinished set = {0};

    (void)state;
    for (size_t i = 0; i < UNFINISHED_RANGES_MAX + 10; i++, message.offset += 2) {
        assert_true(unfinished_add(&set, &message, 1));
        assert_int_equal(unfinished_covers_gaps(&set), i >= UNFINISHED_RANGES_MAX);
    }
    assert_int_equal(set.end, UNFINISHED_RANGES_MAX);
    unfinished_remove_through(&set, message.offset - 2, 1);
    assert_true(unfinished_add(&set, &message, 1));
    assert_false(unfinished_covers_gaps(&set));
    unfinished_free(&set);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_polls_marks_and_seeks_agree_with_a_plain_array),
        cmocka_unit_test(one_slow_record_does_not_make_the_set_grow),
        cmocka_unit_test(many_gaps_stay_exact_for_an_application_that_marks),
        cmocka_unit_test(gaps_are_merged_for_an_application_that_never_marks),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
