#include "client/cli/mirror/promote_waits.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* The brokers were asked 1,000 ms after the time from which the facts have to be. */
static size_t count_waits(int64_t groups_age_ms, int64_t topics_age_ms)
{
    struct viewed_broker brokers[] = {
        {.id = 1, .asked_us = 3000000, .response = {.mirror_topics_age_ms = topics_age_ms}},
        {.id = 2,
         .asked_us = 3000000,
         .response = {.mirror_groups_age_ms = groups_age_ms, .mirror_topics_age_ms = -1}}};
    struct mirror_view view = {.brokers = brokers, .broker_count = 2};
    struct promote_waits waits = {0};

    find_stale_facts(&view, 2000000, &waits);
    return waits.total;
}

static void a_promotion_needs_new_lists_of_groups_and_topics(void **state)
{
    (void)state;
    assert_int_equal(count_waits(1000, 1000), 0);
    assert_int_equal(count_waits(1001, 0), 1);
    assert_int_equal(count_waits(-1, 0), 1);
    assert_int_equal(count_waits(0, 1001), 1);
    assert_int_equal(count_waits(0, -1), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_promotion_needs_new_lists_of_groups_and_topics)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
