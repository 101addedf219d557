/* Lookups among objects that overlap, leave gaps, or belong to another history. */
#include "broker/services/tier/remote/catalog.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static unsigned wake_count;

static bool count_wake(struct remote_log *remote)
{
    (void)remote;
    wake_count++;
    return true;
}

static void add(struct remote_log *remote, int64_t first, int64_t next, int64_t ms, enum entry_state state)
{
    const struct tier_object object = {.first_offset = first, .next_offset = next, .max_timestamp_ms = ms};

    assert_true(remote_log_add(remote, &object, state));
}

static struct remote_log *catalog_with_gap_from_30_to_40(void)
{
    struct remote_log *remote = calloc(1, sizeof *remote);

    assert_true(remote_log_init(remote, "p/"));
    remote->wake_writer = count_wake;
    add(remote, 40, 50, 4, ENTRY_COUNTS);
    add(remote, 0, 10, 1, ENTRY_COUNTS);
    add(remote, 15, 20, 2, ENTRY_COUNTS);
    add(remote, 8, 30, 7, ENTRY_COUNTS);
    add(remote, 30, 40, 9, ENTRY_STRAY);
    add(remote, 30, 40, 9, ENTRY_COUNTS); /* a listing has found it first */
    return remote;
}

static void a_lookup_crosses_overlaps_but_no_gap(void **state)
{
    struct remote_log *remote = catalog_with_gap_from_30_to_40();
    struct tier_object found;

    (void)state;
    remote_log_end_listing(remote, true);
    remote->next_listing_us = INT64_MAX;
    assert_int_equal(catalog_covered_end(&remote->objects, 0), 30);
    assert_int_equal(remote_log_find(remote, 12, &found), PST_OK);
    assert_int_equal(found.first_offset, 8);
    assert_int_equal(remote_log_find(remote, 30, &found), PST_CORRUPT);
    assert_int_equal(remote_log_find_time(remote, 0, 30, 8, &found), PST_NOT_FOUND);
    assert_int_equal(remote_log_find_time(remote, 0, 50, 8, &found), PST_CORRUPT);
    assert_int_equal(remote_log_find_max_time(remote, 0, 30, &found), PST_OK);
    assert_int_equal(found.max_timestamp_ms, 7);
    remote_log_free(remote);
}

static void readers_share_one_listing_and_learn_of_its_failure(void **state)
{
    struct remote_log *remote = catalog_with_gap_from_30_to_40();
    struct tier_object found;

    (void)state;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(remote_log_find(remote, 0, &found), PST_AGAIN);
    }
    assert_int_equal(wake_count, 1);
    remote_log_end_listing(remote, false);
    assert_int_equal(remote_log_find(remote, 0, &found), PST_IO);
    remote_log_free(remote);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lookup_crosses_overlaps_but_no_gap),
        cmocka_unit_test(readers_share_one_listing_and_learn_of_its_failure),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
