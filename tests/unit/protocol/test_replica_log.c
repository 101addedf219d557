/* Which of several logs is the most complete, and what the others would lose. */
#include "protocol/replica_log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Returns 1 or 2. The order of the replicas must not matter. */
static int32_t better_of(struct replica_log one, struct replica_log two)
{
    const struct replica_report reports[] = {
        {1, REPLICA_WAITING, one}, {2, REPLICA_WAITING, two}, {1, REPLICA_WAITING, one}};

    assert_int_equal(replica_best(reports, 2, -1)->broker_id, replica_best(reports + 1, 2, -1)->broker_id);
    return replica_best(reports, 2, -1)->broker_id;
}

static const struct replica_log empty = {0};
static const struct replica_log old_tail = {0, 100, 50, false, 1, {{1, 0}}};
static const struct replica_log new_epoch = {0, 70, 50, false, 2, {{2, 60}, {1, 0}}};

static void a_later_epoch_beats_a_longer_log_and_any_log_beats_none(void **state)
{
    (void)state;
    assert_int_equal(better_of(old_tail, new_epoch), 2);
    assert_int_equal(better_of(old_tail, empty), 1);
    assert_int_equal(better_of(old_tail, (struct replica_log){0, 101, 0, true, 1, {{1, 0}}}), 2);
    assert_int_equal(better_of(old_tail, (struct replica_log){0, 100, 100, true, 1, {{1, 0}}}), 1);
}

/* The leader of epoch 3 committed its records of epoch 1, and appended none of its own. */
static void a_committed_record_beats_a_later_epoch(void **state)
{
    (void)state;
    assert_int_equal(better_of((struct replica_log){0, 100, 61, false, 1, {{1, 0}}}, new_epoch), 1);
    assert_int_equal(better_of((struct replica_log){0, 100, 60, false, 1, {{1, 0}}}, new_epoch), 2);
}

static void a_log_that_retention_has_emptied_beats_an_old_one(void **state)
{
    (void)state;
    assert_int_equal(better_of(old_tail, (struct replica_log){.end_offset = 500, .high_watermark = 500}), 2);
}

static void among_equal_logs_the_favored_one_wins_and_an_absent_one_never(void **state)
{
    const struct replica_report reports[] = {
        {1, REPLICA_ABSENT, new_epoch}, {2, REPLICA_WAITING, old_tail}, {3, REPLICA_UNSETTLED, old_tail}};

    (void)state;
    assert_int_equal(replica_best(reports, 3, 1)->broker_id, 2);
    assert_int_equal(replica_best(reports, 3, 3)->broker_id, 3);
    assert_null(replica_best(reports, 1, 1));
}

static void the_surplus_begins_where_the_logs_part(void **state)
{
    (void)state;
    assert_int_equal(replica_log_surplus(&old_tail, &new_epoch), 40);
    assert_int_equal(replica_log_surplus(&new_epoch, &old_tail), 10);
    assert_int_equal(replica_log_surplus(&old_tail, &old_tail), 0);
    assert_int_equal(replica_log_surplus(&old_tail, &empty), 100);
    assert_int_equal(replica_log_surplus(&empty, &old_tail), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_later_epoch_beats_a_longer_log_and_any_log_beats_none),
        cmocka_unit_test(a_committed_record_beats_a_later_epoch),
        cmocka_unit_test(a_log_that_retention_has_emptied_beats_an_old_one),
        cmocka_unit_test(among_equal_logs_the_favored_one_wins_and_an_absent_one_never),
        cmocka_unit_test(the_surplus_begins_where_the_logs_part),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
