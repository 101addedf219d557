/* Tests the edges of the small helpers: string views, growing arrays and the binary search. */
#include "common/array.h"
#include "common/bisect.h"
#include "common/str.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static void prefixes_and_suffixes_stay_within_the_view(void **state)
{
    struct str view = str_of_bytes(&"abcdef"[1], 3);

    (void)state;
    assert_true(str_starts_with(view, "bcd") && str_ends_with(view, "bcd") && str_ends_with(view, "d"));
    assert_false(str_starts_with(view, "bcde") || str_ends_with(view, "abcd") || str_ends_with(view, "c"));
    assert_true(str_starts_with(str_null(), "") && str_ends_with(str_null(), ""));
    assert_false(str_starts_with(str_null(), "a") || str_ends_with(str_null(), "a"));
    assert_false(str_take_prefix(&view, "c"));
    assert_true(str_take_prefix(&view, "b") && str_equal_text(view, "cd"));
    assert_true(str_take_prefix(&view, "cd") && str_equal_text(view, ""));
}

static void an_array_doubles_and_survives_a_failure(void **state)
{
    int64_t *numbers = NULL;
    size_t capacity = 0;

    (void)state;
    for (size_t i = 0; i < 100; i++) {
        assert_true(ARRAY_RESERVE(numbers, capacity, i + 1));
        numbers[i] = (int64_t)i;
    }
    assert_int_equal(capacity, 128);
    assert_true(ARRAY_RESERVE(numbers, capacity, 1000));
    assert_false(ARRAY_RESERVE(numbers, capacity, SIZE_MAX / 4));
    assert_int_equal(capacity, 1000);
    assert_int_equal(numbers[99], 99);
    free(numbers);
}

static void a_view_is_split_at_its_first_separator(void **state)
{
    struct str view = str_of_bytes("a::b:", 4), part, none = str_null();

    (void)state;
    assert_true(str_take_until(&view, ':', &part) && str_equal_text(part, "a"));
    assert_true(str_take_until(&view, ':', &part) && str_equal_text(part, ""));
    assert_false(str_take_until(&view, ':', &part) || str_take_until(&none, ':', &part));
    assert_true(str_equal_text(view, "b") && str_equal_text(part, ""));
}

static void a_word_matches_whole_and_in_any_case(void **state)
{
    (void)state;
    assert_true(str_is_word(str_of_bytes("TRUEST", 4), "true"));
    assert_false(str_is_word(STR_LITERAL("tru"), "true") || str_is_word(STR_LITERAL("truest"), "true"));
    assert_false(str_is_word(str_null(), "true"));
}

static void bisect_finds_the_first_element_that_is_not_before(void **state)
{
    static const int numbers[] = {1, 1, 3, 5, 5, 5, 7};

    (void)state;
    for (size_t count = 0; count <= sizeof numbers / sizeof numbers[0]; count++) {
        for (int wanted = 0; wanted <= 8; wanted++) {
            size_t expected = 0, at;

            while (expected < count && numbers[expected] < wanted)
                expected++;
            BISECT(at, count, numbers[at] < wanted);
            assert_int_equal(at, expected);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(prefixes_and_suffixes_stay_within_the_view),
        cmocka_unit_test(an_array_doubles_and_survives_a_failure),
        cmocka_unit_test(a_view_is_split_at_its_first_separator),
        cmocka_unit_test(a_word_matches_whole_and_in_any_case),
        cmocka_unit_test(bisect_finds_the_first_element_that_is_not_before),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
