/* Static members of streams groups, and what else members tell about themselves: offsets and tags. */
#include "broker/core/group/streams/streams_internal.h"
#include "common/os/memory_budget.h"
#include "tests/harness/c/stream_threads.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SHUTDOWN     (1u << 4)
#define MISSING_TAGS (1u << 6)

static struct group_fixture fixture;
static struct stream_thread threads[3];
static struct stream_thread *const a = &threads[0], *const b = &threads[1], *const successor = &threads[2];

static int setup(void **state)
{
    (void)state;
    stream_fixture_init(&fixture);
    *a = (struct stream_thread){.fixture = &fixture, .id = "a", .instance = "one", .process = "p"};
    *b = (struct stream_thread){.fixture = &fixture, .id = "b", .instance = "two", .process = "q"};
    *successor = (struct stream_thread){.fixture = &fixture, .id = "a2", .instance = "one", .process = "p"};
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    topics_free(&fixture);
    group_fixture_free(&fixture);
    assert_int_equal(memory_state_used(), 0);
    return 0;
}

#define assert_beat(thread) assert_int_equal(stream_beat(thread), KAFKA_NONE)
#define assert_stop(thread) assert_int_equal(stream_stop(thread), KAFKA_NONE)

static struct streams_group *the_group(void)
{
    return streams_group_find(fixture.shard, str_of("g"));
}

/* Returns the result of a commit for the lowest of the tasks. */
static enum kafka_error check_commit(const char *member, int32_t epoch, unsigned tasks)
{
    struct group_caller caller = {.member_id = str_of(member), .generation = epoch, .version = 9};
    enum kafka_error error = streams_protocol.check_commit(fixture.shard, the_group()->group, &caller);
    int task = __builtin_ctz(tasks);

    return error != KAFKA_NONE
               ? error
               : streams_protocol.check_commit_partition(fixture.shard, the_group()->group, &caller,
                                                         str_of(task < 8 ? "in" : "mid"), task % 8);
}

/* ---- static members ---- */

static void a_successor_gets_the_tasks_without_a_rebalance(void **state)
{
    const struct streams_member *loaded;
    unsigned active, standby;
    int32_t epoch;

    (void)state;
    fixture.options.group_streams_num_standby_replicas = 1;
    fixture.options.group_streams_max_size = 2;
    a->port = 80;
    streams_settle(threads, 2);
    active = a->active;
    standby = a->standby;
    epoch = a->epoch;
    assert_stop(a);
    restart_with_topics(&fixture);
    assert_beat(b);
    assert_int_equal(b->active, active ^ ALL_TASKS);
    assert_int_equal(check_commit("a", epoch, active), KAFKA_STALE_MEMBER_EPOCH);
    successor->port = 81;
    assert_beat(successor);
    assert_int_equal(successor->epoch, epoch);
    assert_int_equal(successor->active, active);
    assert_int_equal(successor->standby, standby);
    assert_beat(b);
    assert_memory_equal(b->endpoints, "81 ", 3);
    restart_with_topics(&fixture);
    assert_string_equal(stream_group_state(&fixture), "Stable");
    assert_int_equal(the_group()->epochs.group, epoch);
    assert_int_equal(check_commit("a", epoch, active), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(check_commit("a2", 1, active), KAFKA_NONE);
    loaded = streams_member_find(the_group(), str_of("a2"));
    assert_true(member_tasks_same(&loaded->target, &loaded->assigned));
}

static void an_instance_id_has_one_owner(void **state)
{
    (void)state;
    a->is_deaf = true;
    assert_beat(a);
    a->is_deaf = false;
    assert_beat(a); /* joins again */
    restart_with_topics(&fixture);
    assert_int_equal(stream_beat(successor), KAFKA_UNRELEASED_INSTANCE_ID);
    assert_beat(b);
    assert_stop(a);
    b->epoch = 0;
    b->instance = "one";
    assert_int_equal(stream_beat(b), KAFKA_INVALID_REQUEST);
    assert_beat(successor);
    a->epoch = successor->epoch;
    assert_int_equal(stream_beat(a), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(stream_stop(a), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(stream_leave(a), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(stream_leave(successor), KAFKA_NONE);
    assert_int_equal(stream_stop(a), KAFKA_UNKNOWN_MEMBER_ID);
    assert_beat(a);
}

static void the_tasks_move_if_no_successor_comes(void **state)
{
    (void)state;
    streams_settle(threads, 2);
    assert_stop(a);
    group_fixture_wait(&fixture, 44999);
    assert_beat(b);
    assert_int_not_equal(b->active, ALL_TASKS);
    group_fixture_wait(&fixture, 1);
    assert_beat(b);
    assert_int_equal(b->active, ALL_TASKS);
    assert_beat(successor);
}

static void a_member_that_stops_has_given_up_its_revoked_tasks(void **state)
{
    (void)state;
    assert_beat(a);
    assert_beat(b);
    a->holds_on = true;
    assert_beat(a);
    assert_stop(a);
    assert_beat(b);
    assert_int_equal(__builtin_popcount(b->active), 4);
    group_fixture_wait(&fixture, 30000); /* the rebalance timeout is over, here and after the restart */
    restart_with_topics(&fixture);
    group_fixture_wait(&fixture, 30000);
    assert_beat(successor);
    assert_int_equal(successor->epoch, b->epoch);
    assert_int_equal(successor->active ^ b->active, ALL_TASKS);
}

static void a_successor_gets_no_task_that_its_new_process_holds(void **state)
{
    (void)state;
    fixture.options.group_streams_num_standby_replicas = 1;
    fixture.options.group_streams_assignment_interval_ms = 1000;
    streams_settle(threads, 2);
    group_fixture_wait(&fixture, 1000);
    streams_settle(threads, 2);
    assert_stop(a);
    successor->process = b->process;
    assert_beat(successor);
    assert_int_equal(the_group()->epochs.group, b->epoch + 1);
    assert_int_equal((successor->active | successor->standby) & (b->active | b->standby), 0);
}

static void a_shutdown_ends_when_all_members_have_stopped(void **state)
{
    struct streams_group_heartbeat_request *request;

    (void)state;
    streams_settle(threads, 2);
    request = stream_request(a);
    request->shutdown_application = true;
    assert_int_equal(stream_send(a, request), KAFKA_NONE);
    assert_stop(a);
    assert_beat(successor);
    assert_int_equal(successor->statuses, SHUTDOWN);
    assert_stop(successor);
    assert_stop(b);
    assert_beat(a);
    assert_int_equal(a->statuses, 0);
}

/* ---- offsets and tags ---- */

static enum kafka_error report_offsets(struct stream_thread *thread, int32_t first, int32_t second,
                                       int64_t offset)
{
    struct streams_group_heartbeat_request_task_offset offsets[] = {{str_of("0"), first, offset},
                                                                    {str_of("0"), second, offset}};
    struct streams_group_heartbeat_request request = *stream_request(thread);

    request.task_offsets = offsets;
    request.task_offsets_count = 2;
    return stream_send(thread, &request);
}

static void a_task_goes_where_most_of_its_state_is(void **state)
{
    (void)state;
    fixture.options.group_streams_initial_rebalance_delay_ms = 3000;
    assert_int_equal(report_offsets(a, 1, 1, 10), KAFKA_INVALID_REQUEST);
    assert_int_equal(report_offsets(a, 3, 1, 10), KAFKA_NONE);
    assert_int_equal(report_offsets(b, 0, 3, 20), KAFKA_NONE);
    assert_beat(b); /* reports no change */
    group_fixture_wait(&fixture, 3000);
    streams_settle(threads, 2);
    assert_int_equal(a->active & 0xb, 0x2);
    assert_int_equal(b->active & 0xb, 0x9);
}

static void offsets_without_memory_are_dropped(void **state)
{
    int64_t used;

    (void)state;
    assert_beat(a);
    used = memory_state_used();
    memory_budget_set((size_t)used);
    assert_int_equal(report_offsets(a, 0, 1, 10), KAFKA_NONE);
    assert_int_equal(memory_state_used(), used);
    memory_budget_set(MEMORY_BUDGET_BYTES_MAX);
    assert_int_equal(report_offsets(a, 0, 1, 10), KAFKA_NONE);
    assert_true(memory_state_used() > used);
}

static void a_member_that_lacks_a_required_tag_is_told_so(void **state)
{
    struct streams_group_heartbeat_request_key_value tags[] = {{str_of("zone"), str_of("z")},
                                                               {str_of("rack"), str_of("r")}};
    struct streams_group_heartbeat_request request;

    (void)state;
    assert_beat(a);
    topic_config(&fixture, "g", "streams.rack.aware.assignment.tags", "zone, rack");
    assert_beat(a);
    assert_int_equal(a->statuses, 0);
    restart_with_topics(&fixture);
    a->version = 1;
    assert_beat(a);
    assert_int_equal(a->epoch, 3);
    for (int32_t count = 1; count <= 2; count++) {
        assert_int_equal(a->statuses, MISSING_TAGS);
        request = *stream_request(a);
        request.client_tags = tags;
        request.client_tags_count = count;
        assert_int_equal(stream_send(a, &request), KAFKA_NONE);
    }
    assert_int_equal(a->statuses, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_successor_gets_the_tasks_without_a_rebalance),
        TEST(an_instance_id_has_one_owner),
        TEST(the_tasks_move_if_no_successor_comes),
        TEST(a_member_that_stops_has_given_up_its_revoked_tasks),
        TEST(a_successor_gets_no_task_that_its_new_process_holds),
        TEST(a_shutdown_ends_when_all_members_have_stopped),
        TEST(a_task_goes_where_most_of_its_state_is),
        TEST(offsets_without_memory_are_dropped),
        TEST(a_member_that_lacks_a_required_tag_is_told_so),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
