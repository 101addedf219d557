/* The table of broker/tools/undelete/README.md, and the settings that keep the returned records. */
#include "broker/tools/undelete/plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define NO_LAG_LIMIT "9223372036854775807"

static struct import_mark wanted;
static struct live_topic live;
static struct plan_facts facts;

/* An empty topic has taken the name of the deleted one. */
static int set_up(void **state)
{
    (void)state;
    wanted = (struct import_mark){IMPORT_CHECKING, .ids = {{{1}}}, .count = 1};
    live = (struct live_topic){.id = {{2}}, .partition_count = 2};
    facts = (struct plan_facts){.old_partition_count = 2, .free_bytes = -1};
    return 0;
}

#define expect_step(expected) assert_int_equal(plan_topic(&wanted, &live, &facts).step, expected)

static struct planned_setting planned(enum config_id id)
{
    return plan_topic(&wanted, &live, &facts).settings[id];
}

static const char *new_value(enum config_id id)
{
    struct planned_setting setting = planned(id);

    return !setting.is_changed ? "unchanged" : setting.value == NULL ? "removed" : setting.value;
}

static void a_topic_with_records_is_merged_on_request_and_never_replaced(void **state)
{
    static const enum plan_step if_empty[] = {STEP_CREATE, STEP_FILL, STEP_FILL, STEP_REPLACE};

    (void)state;
    live.partition_count = 3;
    expect_step(STEP_FILL);
    live.has_records = true;
    expect_step(REFUSE_NEW_RECORDS);
    facts.merges = true;
    expect_step(STEP_MERGE);
    facts.defaults[TOPIC_CLEANUP_POLICY] = "delete,compact";
    for (live.partition_count = 1; live.partition_count <= 3; live.partition_count++)
        expect_step(live.partition_count == 2 ? STEP_MERGE : REFUSE_STRANDED_KEYS);
    live.has_records = false;
    for (live.partition_count = 0; live.partition_count <= 3; live.partition_count++)
        expect_step(if_empty[live.partition_count]);
}

static void a_merge_needs_room_in_the_mark_for_the_topic_that_it_deletes(void **state)
{
    (void)state;
    live.has_records = facts.merges = true;
    live.mark = wanted;
    live.mark.count = IMPORT_SOURCES_MAX - 1;
    expect_step(STEP_MERGE);
    live.mark.count++;
    expect_step(REFUSE_NEW_RECORDS);
}

static void only_the_same_undelete_continues_a_closed_topic(void **state)
{
    static const enum plan_step of_same[] = {[IMPORT_CHECKING] = STEP_FILL, STEP_CONTINUE, STEP_NOTHING};

    (void)state;
    for (enum import_state reached = IMPORT_CHECKING; reached <= IMPORT_DONE; reached++) {
        live.mark = (struct import_mark){reached, .ids = {wanted.ids[0]}, .count = 1};
        expect_step(of_same[reached]);
        live.mark.ids[0] = (struct uuid){{3}};
        expect_step(reached == IMPORT_DONE ? STEP_FILL : REFUSE_TAKEN_NAME);
    }
    live.id = wanted.ids[0];
    expect_step(REFUSE_TAKEN_NAME);
}

static void a_finished_topic_does_not_pass_for_another_round(void **state)
{
    (void)state;
    wanted.at_ms = 5;
    expect_step(STEP_FILL);
    live.mark = wanted;
    live.mark.state = IMPORT_DONE;
    expect_step(REFUSE_TAKEN_NAME);
    facts.is_of_queue = true;
    expect_step(STEP_NOTHING);
    assert_string_equal(new_value(TOPIC_RETENTION_MS), "unchanged");
    wanted.at_ms++;
    expect_step(REFUSE_TAKEN_NAME);
}

static void no_returned_record_is_delivered_copied_or_run_again(void **state)
{
    static const enum config_id ids[] = {TOPIC_COPY_OF, TOPIC_COPY_FILTER, TOPIC_DELIVER_TO, TOPIC_QUEUE};

    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
        enum config_id id = ids[i];

        set_up(state);
        facts.old[id] = "x";
        assert_true(!planned(id).is_changed && planned(id).is_withheld && !planned(id).is_deferred);
        live.own[id] = "x";
        expect_step(REFUSE_REPEATING);
        facts.is_of_queue = true;
        expect_step(STEP_FILL);
        assert_string_equal(new_value(id), "removed");
        assert_true(planned(id).is_deferred && !planned(id).is_withheld);
        live.has_records = facts.merges = true;
        expect_step(id == TOPIC_QUEUE ? STEP_MERGE : REFUSE_REPEATING);
    }
    facts.filtered_topic = "filtered";
    expect_step(REFUSE_FILTERED);
}

static void the_records_must_fit_unless_their_segments_can_leave(void **state)
{
    (void)state;
    facts.planned_bytes = facts.needed_bytes = 50;
    expect_step(STEP_FILL);
    facts.free_bytes = 0;
    expect_step(REFUSE_NO_SPACE);
    facts.free_bytes = 100;
    expect_step(STEP_FILL);
    facts.free_bytes--;
    facts.old[TOPIC_LOCAL_RETENTION_MS] = "1";
    expect_step(REFUSE_NO_SPACE);
    facts.old[TOPIC_REMOTE_STORAGE_ENABLE] = "true";
    expect_step(STEP_FILL);
    facts.old[TOPIC_LOCAL_RETENTION_MS] = NULL;
    expect_step(REFUSE_NO_SPACE);
    facts.old[TOPIC_LOCAL_RETENTION_BYTES] = "1";
    expect_step(STEP_FILL);
    facts.old[TOPIC_REMOTE_LOG_COPY_DISABLE] = "true";
    expect_step(REFUSE_NO_SPACE);
    live.mark = wanted; /* a refusal would now leave the topic closed */
    live.own[TOPIC_DELIVER_TO] = facts.filtered_topic = "x";
    expect_step(STEP_FILL);
}

static void no_limit_of_either_topic_or_the_brokers_removes_returned_records(void **state)
{
    static const struct {
        enum config_id id;
        const char *lifted, *if_only_live;
    } limits[] = {{TOPIC_RETENTION_MS, "-1", "-1"},
                  {TOPIC_RETENTION_BYTES, "-1", "removed"},
                  {TOPIC_TTL_MS, "-1", "removed"},
                  {TOPIC_MIN_COMPACTION_LAG_MS, NO_LAG_LIMIT, NO_LAG_LIMIT},
                  {TOPIC_MAX_COMPACTION_LAG_MS, NO_LAG_LIMIT, NO_LAG_LIMIT},
                  {TOPIC_LOCAL_RETENTION_MS, "-2", "-2"},
                  {TOPIC_LOCAL_RETENTION_BYTES, "-2", "-2"}};

    (void)state;
    live.own[TOPIC_CLEANUP_POLICY] = "compact";
    assert_string_equal(new_value(TOPIC_CLEANUP_POLICY), "removed");
    assert_string_equal(new_value(TOPIC_MIN_COMPACTION_LAG_MS), "unchanged");
    facts.old[TOPIC_CLEANUP_POLICY] = "compact,delete";
    assert_string_equal(new_value(TOPIC_CLEANUP_POLICY), "compact,delete");
    facts.old[TOPIC_REMOTE_LOG_COPY_DISABLE] = "true";
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        enum config_id id = limits[i].id;

        live.own[id] = "1000";
        assert_string_equal(new_value(id), limits[i].if_only_live);
        assert_true(planned(id).is_lost);
        live.own[id] = NULL;
        facts.defaults[id] = "1000";
        assert_string_equal(new_value(id), limits[i].lifted);
        facts.defaults[id] = limits[i].lifted;
        facts.old[id] = "1000";
        assert_string_equal(new_value(id), limits[i].lifted);
        assert_true(planned(id).is_withheld && !planned(id).is_lost);
    }
}

static void the_old_marks_of_an_undelete_and_a_mirror_do_not_return(void **state)
{
    (void)state;
    facts.old[TOPIC_UNDELETE] = facts.old[TOPIC_MIRROR] = "x";
    assert_string_equal(new_value(TOPIC_UNDELETE), "unchanged");
    assert_string_equal(new_value(TOPIC_MIRROR), "unchanged");
}

static void a_group_skips_no_record_after_its_first_position(void **state)
{
    const struct source_position none = {.offset = -1}, unread = {.offset = 0},
                                 finished = {.offset = 5, .is_finished = true},
                                 empty = {.offset = -1, .is_finished = true};

    (void)state;
    assert_int_equal(plan_position((struct source_position[]){unread, finished}, 2), 0);
    assert_int_equal(plan_position((struct source_position[]){finished, none, finished}, 3), 0);
    assert_int_equal(plan_position((struct source_position[]){finished, empty, finished}, 3), 2);
    assert_int_equal(plan_position((struct source_position[]){none, unread}, 2), 1);
    assert_int_equal(plan_position((struct source_position[]){none, empty}, 2), 2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, set_up)
    const struct CMUnitTest tests[] = {
        TEST(a_topic_with_records_is_merged_on_request_and_never_replaced),
        TEST(a_merge_needs_room_in_the_mark_for_the_topic_that_it_deletes),
        TEST(only_the_same_undelete_continues_a_closed_topic),
        TEST(a_finished_topic_does_not_pass_for_another_round),
        TEST(no_returned_record_is_delivered_copied_or_run_again),
        TEST(the_records_must_fit_unless_their_segments_can_leave),
        TEST(no_limit_of_either_topic_or_the_brokers_removes_returned_records),
        TEST(the_old_marks_of_an_undelete_and_a_mirror_do_not_return),
        TEST(a_group_skips_no_record_after_its_first_position),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
