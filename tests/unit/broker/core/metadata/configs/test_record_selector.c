#include "broker/core/metadata/configs/record_selector.h"

#include "protocol/record_batch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* Returns the bytes that the test has added to its step. */
static int64_t work_for_key(size_t length, enum pst_status expected)
{
    char *key = malloc(length);
    const struct record record = {.key = str_of_bytes(memset(key, 'x', length), length)};
    struct work_step step = work_step_begin(&real_clock);
    struct record_selector selector;

    assert_int_equal(record_selector_open(str_of("key contains 'a' or key contains 'b'"), &selector, NULL),
                     PST_OK);
    assert_int_equal(record_selector_test(&selector, &record, &step), expected);
    record_selector_close(&selector);
    free(key);
    return step.bytes;
}

static void each_comparison_counts_towards_the_step_and_the_limit(void **state)
{
    (void)state;
    assert_in_range(work_for_key(1000, PST_NOT_FOUND), 4000, 5000);
    assert_true(work_for_key(SELECTOR_BYTES_MAX / 3, PST_INVALID) > SELECTOR_BYTES_MAX);
}

static void an_empty_filter_costs_nothing(void **state)
{
    struct work_step step = work_step_begin(&real_clock);
    struct record_selector selector;

    (void)state;
    assert_int_equal(record_selector_open(str_of(""), &selector, &step), PST_OK);
    assert_int_equal(record_selector_test(&selector, &(struct record){0}, &step), PST_OK);
    assert_null(selector.where);
    assert_int_equal(step.bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_comparison_counts_towards_the_step_and_the_limit),
        cmocka_unit_test(an_empty_filter_costs_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
