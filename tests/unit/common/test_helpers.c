/* Tests the edges of the small helpers: prefixes, suffixes and growing arrays. */
#include "common/array.h"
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(prefixes_and_suffixes_stay_within_the_view),
        cmocka_unit_test(an_array_doubles_and_survives_a_failure),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
