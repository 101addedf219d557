#include "protocol/groups/offset_gaps.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>

#include <cmocka.h>

/* Each dash is an offset in a gap. Two of the gaps touch. */
static const char layout[] = "--rr-----r---rr";
static const struct offset_gaps gaps = {4, {{10, 13}, {7, 9}, {4, 7}, {0, 2}}};
#define END ((int64_t)sizeof layout - 1)

static bool is_in_gap(int64_t offset)
{
    return offset >= 0 && layout[offset] == '-';
}

static void every_range_counts_its_offsets_in_gaps(void **state)
{
    (void)state;
    for (int64_t first = -1; first <= END; first++) {
        for (int64_t end = -1; end <= END; end++) {
            int64_t expected = 0;

            for (int64_t offset = first; offset < end; offset++)
                expected += is_in_gap(offset);
            assert_int_equal(offset_gaps_within(&gaps, first, end), expected);
        }
    }
}

static void stepping_back_counts_only_records(void **state)
{
    (void)state;
    for (int64_t end = 0; end <= END; end++) {
        int64_t count = 0;

        assert_int_equal(offset_gaps_step_back(&gaps, end, 0), end);
        for (int64_t offset = end - 1; offset >= -2; offset--) {
            if (!is_in_gap(offset))
                assert_int_equal(offset_gaps_step_back(&gaps, end, ++count), offset);
        }
        assert_true(offset_gaps_step_back(&gaps, end, INT64_MAX) < 0);
    }
}

static void the_list_stays_ordered_and_bounded(void **state)
{
    static const struct offset_gap refused[] = {{-1, 5}, {5, 5}, {6, 5}, {900, 1001}, {3000, 4000}};
    struct offset_gaps list = {1, {{1000, 2000}}};

    (void)state;
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
        offset_gaps_add(&list, refused[i]);
    assert_int_equal(list.count, 1);
    for (int64_t end = 1000; end > 0; end--)
        offset_gaps_add(&list, (struct offset_gap){end - 1, end});
    assert_int_equal(list.count, OFFSET_GAPS_MAX);
    assert_int_equal(list.at[1].end, 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_range_counts_its_offsets_in_gaps),
        cmocka_unit_test(stepping_back_counts_only_records),
        cmocka_unit_test(the_list_stays_ordered_and_bounded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
