/* Tests when broker 1 must not lead a partition that has replicas on brokers 1, 2 and 3. */
#include "broker/core/partition/leader_eligibility.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static int32_t ids[] = {1, 2, 3};
static struct uuid directories[3];
static const struct replica_condition full = {.is_full = true}, unopened = {.is_unopened = true},
                                      damaged = {.is_damaged = true}, incomplete = {.loss = MARK_INCOMPLETE};

/* The ISR is brokers 1 to isr_count; none is marked. */
static struct metadata_partition *led_by(int32_t leader, int32_t isr_count)
{
    static struct metadata_partition partition;

    for (unsigned i = 0; i < 3; i++)
        directories[i] = (struct uuid){{9, (uint8_t)i}};
    partition = (struct metadata_partition){.leader = leader,
                                            .replicas = ids,
                                            .replica_count = 3,
                                            .isr = ids,
                                            .isr_count = isr_count,
                                            .directories = directories};
    return &partition;
}

static void mark(int32_t broker_id, enum replica_mark with)
{
    directories[broker_id - 1] = replica_mark_id(with);
}

static void a_full_or_damaged_leader_yields_only_to_a_usable_replica_in_sync(void **state)
{
    struct metadata_partition *partition;

    (void)state;
    assert_int_equal(replica_mark_wanted(led_by(1, 2), 1, &full), MARK_FULL);
    assert_int_equal(
        replica_mark_wanted(led_by(1, 2), 1, &(struct replica_condition){.is_full = true, .min_in_sync = 2}),
        MARK_NONE);
    assert_int_equal(replica_mark_wanted(led_by(1, 2), 1, &damaged), MARK_UNAVAILABLE);
    assert_int_equal(replica_mark_wanted(led_by(1, 1), 1, &full), MARK_NONE);
    partition = led_by(1, 2);
    mark(2, MARK_UNAVAILABLE);
    assert_int_equal(replica_mark_wanted(partition, 1, &full), MARK_NONE);
}

static void a_full_replica_returns_with_space_or_when_no_other_leads(void **state)
{
    struct metadata_partition *partition = led_by(2, 3);

    (void)state;
    assert_int_equal(replica_mark_wanted(partition, 1, &full), MARK_NONE);
    assert_int_equal(
        replica_mark_wanted(partition, 1, &(struct replica_condition){.is_full = true, .lacks_room = true}),
        MARK_FULL);
    mark(1, MARK_FULL);
    assert_int_equal(replica_mark_wanted(partition, 1, &full), MARK_FULL);
    assert_int_equal(replica_mark_wanted(partition, 1, &(struct replica_condition){0}), MARK_NONE);
    partition->leader = METADATA_NO_LEADER;
    assert_int_equal(replica_mark_wanted(partition, 1, &full), MARK_NONE);
    assert_int_equal(replica_mark_wanted(partition, 1, &unopened), MARK_UNAVAILABLE);
}

static void a_sole_replica_is_never_marked(void **state)
{
    struct metadata_partition *partition = led_by(1, 1);

    (void)state;
    partition->replica_count = 1;
    assert_int_equal(replica_mark_wanted(partition, 1, &unopened), MARK_NONE);
    assert_true(replica_loss_is_over(partition, 1, &incomplete));
    partition->leader = METADATA_NO_LEADER;
    assert_false(replica_is_waiting(partition, 1, MARK_NONE));
    partition->isr_count = 0; /* the last leader was reassigned away */
    assert_true(replica_is_waiting(partition, 1, MARK_NONE));
}

static void a_loss_is_over_after_rejoining_the_isr_under_the_mark(void **state)
{
    struct metadata_partition *partition = led_by(2, 3);

    (void)state;
    assert_false(replica_loss_is_over(partition, 1, &incomplete)); /* this is the ISR from before the loss */
    mark(1, MARK_INCOMPLETE);
    assert_true(replica_loss_is_over(partition, 1, &incomplete));
    assert_false(replica_loss_is_over(partition, 1, &(struct replica_condition){.loss = MARK_GAPS}));
    partition->isr = ids + 1;
    partition->isr_count = 2;
    assert_false(replica_loss_is_over(partition, 1, &incomplete));
}

/* No other replica can be elected while this one is the whole ISR. */
static void a_loss_is_over_if_the_leader_leaves_right_after_the_replica_has_rejoined(void **state)
{
    struct metadata_partition *partition = led_by(METADATA_NO_LEADER, 1);
    struct replica_condition rejoined = {.loss = MARK_INCOMPLETE, .has_left_isr = true};

    (void)state;
    mark(1, MARK_INCOMPLETE);
    assert_true(replica_loss_is_over(partition, 1, &rejoined));
    assert_false(replica_loss_is_over(partition, 1, &incomplete));
    partition->isr_count = 0;
    assert_false(replica_loss_is_over(partition, 1, &rejoined));
}

static void without_a_leader_only_a_complete_or_chosen_replica_is_electable(void **state)
{
    static const struct replica_condition waiting = {0}, chosen = {.verdict = VERDICT_CHOSEN};
    struct metadata_partition *partition = led_by(METADATA_NO_LEADER, 0);

    (void)state;
    assert_int_equal(replica_mark_wanted(partition, 1, &waiting), MARK_UNAVAILABLE);
    assert_int_equal(replica_mark_wanted(partition, 1, &chosen), MARK_NONE);
    assert_int_equal(
        replica_mark_wanted(partition, 1, &(struct replica_condition){.verdict = VERDICT_INCOMPARABLE}),
        MARK_NONE);
    partition->eligible = ids;
    partition->eligible_count = 1;
    assert_int_equal(replica_mark_wanted(partition, 1, &waiting), MARK_NONE);
    partition->isr = ids + 1; /* the controller ignores the eligible replicas now */
    partition->isr_count = 1;
    assert_int_equal(replica_mark_wanted(partition, 1, &waiting), MARK_UNAVAILABLE);
    assert_false(replica_loss_is_over(partition, 1, &incomplete));
    assert_true(replica_loss_is_over(
        partition, 1, &(struct replica_condition){.loss = MARK_INCOMPLETE, .verdict = VERDICT_CHOSEN}));
}

static void with_unclean_elections_a_replica_outside_the_isr_is_marked_ahead(void **state)
{
    static const struct replica_condition unclean = {.allows_unclean = true};

    (void)state;
    assert_int_equal(replica_mark_wanted(led_by(1, 2), 3, &unclean), MARK_UNAVAILABLE);
    assert_int_equal(replica_mark_wanted(led_by(1, 2), 2, &unclean), MARK_NONE);
    assert_int_equal(replica_mark_wanted(led_by(1, 2), 3, &(struct replica_condition){0}), MARK_NONE);
}

static void the_best_replica_is_chosen_once_all_are_heard(void **state)
{
    const struct metadata_partition *partition = led_by(METADATA_NO_LEADER, 0);
    struct replica_report reports[] = {{1, REPLICA_WAITING, {.end_offset = 10, .epoch_count = 1}},
                                       {2, REPLICA_WAITING, {.end_offset = 20, .epoch_count = 1}},
                                       {3, REPLICA_WAITING, {0}}};

    (void)state;
    assert_int_equal(replica_verdict_of(partition, 1, reports, true), VERDICT_WAIT);
    assert_int_equal(replica_verdict_of(partition, 2, reports, false), VERDICT_CHOSEN);
    reports[2].state = REPLICA_ABSENT;
    assert_int_equal(replica_verdict_of(partition, 2, reports, false), VERDICT_WAIT);
    assert_int_equal(replica_verdict_of(partition, 2, reports, true), VERDICT_CHOSEN);
    assert_true(replica_may_request_election(partition, reports));
    reports[2].state = REPLICA_UNSETTLED;
    assert_int_equal(replica_verdict_of(partition, 2, reports, true), VERDICT_WAIT);
    reports[2].state = REPLICA_SILENT;
    assert_int_equal(replica_verdict_of(partition, 2, reports, true), VERDICT_WAIT);
    assert_false(replica_may_request_election(partition, reports));
}

static void beside_a_broker_that_cannot_compare_the_marks_decide(void **state)
{
    const struct metadata_partition *partition = led_by(METADATA_NO_LEADER, 0);
    const struct replica_report reports[] = {
        {1, REPLICA_WAITING, {0}}, {2, REPLICA_UNABLE, {0}}, {3, REPLICA_ABSENT, {0}}};

    (void)state;
    mark(1, MARK_INCOMPLETE);
    assert_int_equal(replica_verdict_of(partition, 1, reports, false), VERDICT_INCOMPARABLE);
    assert_int_equal(replica_verdict_of(partition, 1, reports, true), VERDICT_INCOMPARABLE);
    mark(2, MARK_INCOMPLETE);
    assert_int_equal(replica_verdict_of(partition, 1, reports, true), VERDICT_CHOSEN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_or_damaged_leader_yields_only_to_a_usable_replica_in_sync),
        cmocka_unit_test(a_full_replica_returns_with_space_or_when_no_other_leads),
        cmocka_unit_test(a_sole_replica_is_never_marked),
        cmocka_unit_test(a_loss_is_over_after_rejoining_the_isr_under_the_mark),
        cmocka_unit_test(a_loss_is_over_if_the_leader_leaves_right_after_the_replica_has_rejoined),
        cmocka_unit_test(without_a_leader_only_a_complete_or_chosen_replica_is_electable),
        cmocka_unit_test(with_unclean_elections_a_replica_outside_the_isr_is_marked_ahead),
        cmocka_unit_test(the_best_replica_is_chosen_once_all_are_heard),
        cmocka_unit_test(beside_a_broker_that_cannot_compare_the_marks_decide),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
