/* Share groups on one shard. The tests stand in for the share coordinators. */
#include "broker/core/group/share/share.h"
#include "broker/core/group/share/share_change.h"
#include "broker/core/metadata/configs/config_check.h"
#include "broker/core/share/share_config.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/group_readers.h"

#include "msg/share_group_heartbeat.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct group_fixture fixture;

struct worker {
    const char *id;
    int32_t epoch;
    int32_t partitions; /* how many it has been assigned */
    int32_t interval_ms;
    bool needs_state;
};

struct step {
    struct share_change change;
    struct fixture_call *begun; /* owns the items */
};

static int setup(void **state)
{
    (void)state;
    group_fixture_init(&fixture);
    fixture.syncs_at_once = true;
    topic_set(&fixture, "foo", 4);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    topics_free(&fixture);
    group_fixture_free(&fixture);
    return 0;
}

static struct share_group *the_group(void)
{
    return share_group_find(fixture.shard, STR_LITERAL("g"));
}

static enum kafka_error beat(struct worker *worker)
{
    struct str topic = STR_LITERAL("foo");
    struct share_group_heartbeat_request request = {.group_id = STR_LITERAL("g"),
                                                    .member_id = str_of(worker->id),
                                                    .member_epoch = worker->epoch,
                                                    .subscribed_topic_names = &topic,
                                                    .subscribed_topic_names_count =
                                                        worker->epoch == 0 ? 1 : -1};
    struct share_heartbeat heartbeat = {.request = &request};
    struct fixture_call *call =
        fixture_run(&fixture, share_group_heartbeat, &heartbeat, 1, &share_group_heartbeat_response_schema);
    const struct share_group_heartbeat_response *response = call->response;
    enum kafka_error error = response == NULL ? call->error : response->error_code;

    if (error == KAFKA_NONE && response != NULL) {
        worker->epoch = response->member_epoch;
        worker->interval_ms = response->heartbeat_interval_ms;
        worker->needs_state = heartbeat.needs_state;
        if (response->assignment != NULL)
            worker->partitions = response->assignment->topic_partitions_count == 0
                                     ? 0
                                     : response->assignment->topic_partitions[0].partitions_count;
    }
    fixture_call_free(call);
    return error;
}

static enum kafka_error begin_change(struct step *step, enum share_change_kind kind)
{
    enum kafka_error error;

    *step = (struct step){.change = {.kind = kind, .group_id = STR_LITERAL("g")}};
    step->begun = fixture_run(&fixture, share_change_begin, &step->change, 0, NULL);
    error = step->begun->error;
    if (error != KAFKA_NONE)
        fixture_call_free(step->begun);
    return error;
}

/* The first `failures` items fail. */
static enum kafka_error end_change(struct step *step, uint32_t failures)
{
    struct fixture_call *call;
    enum kafka_error error;

    for (uint32_t i = failures; i < step->change.item_count; i++)
        step->change.items[i].error = KAFKA_NONE;
    call = fixture_run(&fixture, share_change_end, &step->change, 0, NULL);
    error = call->error;
    fixture_call_free(call);
    fixture_call_free(step->begun);
    return error;
}

static void initialize(uint32_t partitions)
{
    struct step step;

    assert_int_equal(begin_change(&step, SHARE_CHANGE_INITIALIZE), KAFKA_NONE);
    assert_int_equal(step.change.item_count, partitions);
    assert_int_equal(end_change(&step, 0), KAFKA_NONE);
}

static struct worker first_worker(void)
{
    struct worker worker = {.id = "a"};

    assert_int_equal(beat(&worker), KAFKA_NONE);
    initialize(4);
    assert_int_equal(beat(&worker), KAFKA_NONE);
    assert_int_equal(worker.partitions, 4);
    return worker;
}

static void leave(struct worker *worker)
{
    worker->epoch = -1;
    assert_int_equal(beat(worker), KAFKA_NONE);
}

static void both_steps_of_an_initialization_are_synced_and_no_heartbeat_is(void **state)
{
    struct worker a = first_worker();

    (void)state;
    leave(&a);
    assert_int_equal(fixture.sync_count, 2);
}

static void only_initialized_partitions_are_assigned(void **state)
{
    struct worker a = {.id = "a"};
    struct step step;

    (void)state;
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_true(a.needs_state && a.partitions == 0 && a.interval_ms == 50);
    assert_int_equal(begin_change(&step, SHARE_CHANGE_INITIALIZE), KAFKA_NONE);
    group_fixture_wait(&fixture, 300);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_true(!a.needs_state && a.partitions == 0 && a.interval_ms == 350);
    assert_int_equal(end_change(&step, 1), KAFKA_NONE);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_true(!a.needs_state && a.partitions == 3);
    group_fixture_wait(&fixture, 1000);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_true(a.needs_state);
    initialize(1);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_true(!a.needs_state && a.partitions == 4 && a.interval_ms == 5000);

    topic_set(&fixture, "foo", 6);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_true(a.needs_state && a.partitions == 4);
    initialize(2);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_int_equal(a.partitions, 6);
}

static void a_member_that_joins_early_returns_for_the_next_assignment(void **state)
{
    struct worker a = first_worker(), b = {.id = "b"};

    (void)state;
    group_fixture_wait(&fixture, 400);
    assert_int_equal(beat(&b), KAFKA_NONE);
    assert_true(b.partitions == 0 && b.interval_ms == 650);
    group_fixture_wait(&fixture, b.interval_ms);
    assert_int_equal(beat(&b) | beat(&a), KAFKA_NONE);
    assert_true(a.partitions == 2 && b.partitions == 2);
}

static void members_and_partitions_survive_a_restart(void **state)
{
    struct worker a = first_worker(), b = {.id = "b"};

    (void)state;
    group_fixture_wait(&fixture, 1000);
    assert_int_equal(beat(&b), KAFKA_NONE);
    restart_with_topics(&fixture);
    group_fixture_wait(&fixture, 44000);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_true(a.partitions == 2 && !a.needs_state);
    group_fixture_wait(&fixture, 1000);
    assert_int_equal(beat(&b), KAFKA_UNKNOWN_MEMBER_ID);
    restart_with_topics(&fixture);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_int_equal(a.partitions, 4);
}

static void a_restart_repeats_an_initialization_with_a_higher_epoch(void **state)
{
    struct worker a = {.id = "a"};
    struct step old, new;

    (void)state;
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_int_equal(begin_change(&old, SHARE_CHANGE_INITIALIZE), KAFKA_NONE);
    restart_with_topics(&fixture);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_int_equal(begin_change(&new, SHARE_CHANGE_INITIALIZE), KAFKA_NONE);
    assert_true(new.change.items[0].state_epoch > old.change.items[0].state_epoch);
    assert_int_equal(end_change(&old, 0), KAFKA_NOT_COORDINATOR);
    assert_int_equal(the_group()->initialized.count, 0);
    assert_int_equal(end_change(&new, 0), KAFKA_NONE);
}

static void a_group_is_deleted_only_after_all_its_state(void **state)
{
    struct worker a = first_worker(), b = {.id = "b"};
    struct step step, other;

    (void)state;
    assert_int_equal(begin_change(&step, SHARE_CHANGE_DELETE_GROUP), KAFKA_NON_EMPTY_GROUP);
    leave(&a);
    assert_int_equal(begin_change(&step, SHARE_CHANGE_DELETE_GROUP), KAFKA_NONE);
    assert_int_equal(beat(&b), KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(begin_change(&other, SHARE_CHANGE_DELETE_GROUP), KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(end_change(&step, 1), KAFKA_COORDINATOR_NOT_AVAILABLE);
    restart_with_topics(&fixture);
    assert_int_equal(begin_change(&step, SHARE_CHANGE_DELETE_GROUP), KAFKA_NONE);
    assert_int_equal(step.change.item_count, 4);
    assert_int_equal(end_change(&step, 0), KAFKA_NONE);
    assert_null(group_find(fixture.shard, STR_LITERAL("g")));
    restart_with_topics(&fixture);
    assert_null(group_find(fixture.shard, STR_LITERAL("g")));
}

static void a_group_knows_of_a_former_member_until_it_is_deleted(void **state)
{
    struct share_state_item item = {.topic_id =
                                        metadata_topic_find(fixture.shard->image, STR_LITERAL("foo"))->id};
    struct worker a = {.id = "a"};
    struct step step;

    (void)state;
    assert_int_equal(beat(&a), KAFKA_NONE);
    buf_reset(&fixture.log); /* the leave replaces all these records, so a compaction removes them */
    leave(&a);
    assert_true(the_group()->was_used_here);
    restart_with_topics(&fixture);
    assert_true(the_group()->was_used_here);

    assert_int_equal(begin_change(&step, SHARE_CHANGE_DELETE_GROUP), KAFKA_NONE);
    assert_int_equal(end_change(&step, 0), KAFKA_NONE);
    step.change = (struct share_change){
        .kind = SHARE_CHANGE_RESET, .group_id = STR_LITERAL("g"), .items = &item, .item_count = 1};
    step.begun = fixture_run(&fixture, share_change_begin, &step.change, 0, NULL);
    assert_int_equal(end_change(&step, 0), KAFKA_NONE);
    assert_false(the_group()->was_used_here);
    restart_with_topics(&fixture);
    assert_false(the_group()->was_used_here);
}

static void an_empty_group_never_expires_and_keeps_its_type(void **state)
{
    struct worker a = first_worker();
    struct reader consumer = {.fixture = &fixture, .group = "g", .id = "c", .topics = "foo"};

    (void)state;
    leave(&a);
    group_fixture_wait(&fixture, INT64_C(8) * 24 * 3600 * 1000);
    assert_int_equal(reader_beat(&consumer), KAFKA_GROUP_ID_NOT_FOUND);
    assert_non_null(the_group());
    assert_int_equal(the_group()->initialized.count, 4);
}

static void a_deleted_topic_is_forgotten(void **state)
{
    struct worker a = first_worker();

    (void)state;
    topic_set(&fixture, "foo", 0);
    shard_topics_deleted(fixture.shard, &STR_LITERAL("foo"), 1);
    assert_int_equal(the_group()->initialized.count, 0);
    group_fixture_wait(&fixture, 1000);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_true(a.partitions == 0 && !a.needs_state);
}

static void members_stay_while_nothing_can_be_written(void **state)
{
    struct worker a = first_worker(), b = {.id = "b"};
    unsigned writes = fixture.writes;

    (void)state;
    fixture.lacks_replicas = true;
    topic_set(&fixture, "foo", 5);
    group_fixture_wait(&fixture, 100000);
    assert_int_equal(beat(&a), KAFKA_NONE);
    assert_int_equal(beat(&b), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(fixture.writes, writes);
}

static void a_full_group_takes_no_new_member(void **state)
{
    struct worker a = first_worker(), b = {.id = "b"};

    (void)state;
    fixture.options.group_share_max_size = 1;
    assert_int_equal(beat(&b), KAFKA_GROUP_MAX_SIZE_REACHED);
    a.epoch = 0;
    assert_int_equal(beat(&a), KAFKA_NONE);
}

static void settings_are_parsed_as_in_kafka_and_clamped(void **state)
{
    static const char *const invalid[] = {
        "", "none", "Earliest", "by_duration:", "by_duration:P1W", "by_duration:1h"};
    struct share_config config;
    struct buf no_reason;

    (void)state;
    buf_init(&no_reason, 0);
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        assert_false(config_value_is_valid(&config_rows[GROUP_SHARE_AUTO_OFFSET_RESET], str_of(invalid[i]),
                                           &no_reason));
    topic_config(&fixture, "g", "share.auto.offset.reset", "by_duration:pt1h30s");
    topic_config(&fixture, "g", "share.delivery.count.limit", "20");
    config = share_config_get(STR_LITERAL("g"), fixture.shard->image, &fixture.options);
    assert_true(config.reset == SHARE_RESET_BY_DURATION && config.reset_duration_ms == 3630000);
    assert_true(config.delivery_count_limit == 10 && config.lock_duration_ms == 30000 &&
                config.renew_enabled);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(both_steps_of_an_initialization_are_synced_and_no_heartbeat_is),
        TEST(only_initialized_partitions_are_assigned),
        TEST(a_member_that_joins_early_returns_for_the_next_assignment),
        TEST(members_and_partitions_survive_a_restart),
        TEST(a_restart_repeats_an_initialization_with_a_higher_epoch),
        TEST(a_group_is_deleted_only_after_all_its_state),
        TEST(a_group_knows_of_a_former_member_until_it_is_deleted),
        TEST(an_empty_group_never_expires_and_keeps_its_type),
        TEST(a_deleted_topic_is_forgotten),
        TEST(members_stay_while_nothing_can_be_written),
        TEST(a_full_group_takes_no_new_member),
        TEST(settings_are_parsed_as_in_kafka_and_clamped),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
