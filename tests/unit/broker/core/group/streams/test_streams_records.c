/* Streams groups across restarts: compacted logs, failed writes, and the records of other types of group. */
#include "broker/core/group/group_requests.h"
#include "broker/core/group/streams/streams_internal.h"
#include "common/os/memory_budget.h"
#include "tests/harness/c/stream_threads.h"

#include "msg/join_group.h"
#include "msg/streams_group_describe.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct group_fixture fixture;
static struct stream_thread threads[5];
static struct stream_thread *const a = &threads[0], *const b = &threads[1];

static int setup(void **state)
{
    static const char *const ids[] = {"a", "b", "c", "d", "e"};

    (void)state;
    stream_fixture_init(&fixture);
    for (size_t i = 0; i < 5; i++)
        threads[i] = (struct stream_thread){.fixture = &fixture, .id = ids[i]};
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
#define assert_state(name)  assert_string_equal(stream_group_state(&fixture), name)

#define RECORDS_MAX         32

static unsigned seed;

static unsigned below(size_t limit)
{
    return (unsigned)rand_r(&seed) % (unsigned)limit;
}

/* ---- the log ---- */

/* Keeps only the last record of each key, and no tombstones. The records point into the log. */
static size_t read_compacted(struct record *records)
{
    struct record_batch_info info;
    size_t count = 0;

    for (size_t at = 0; at < fixture.log.length; at += info.size_bytes) {
        struct record_walker *walker;
        struct record record;

        assert_int_equal(record_batch_read_header(fixture.log.at + at, fixture.log.length - at, &info),
                         PST_OK);
        assert_int_equal(record_walker_open(fixture.log.at + at, info.size_bytes, 1 << 20, &walker), PST_OK);
        while (record_walker_next(walker, &record) == PST_OK) {
            for (size_t i = 0; i < count; i++)
                if (str_equal(records[i].key, record.key))
                    records[i] = records[--count];
            assert_true(count < RECORDS_MAX);
            if (!str_is_null(record.value))
                records[count++] = record;
        }
        record_walker_close(walker);
    }
    return count;
}

/* Loads the compacted records in a random order, without those of type `lost`. Returns their number. */
static size_t restart_compacted(int lost)
{
    const struct metadata_image *image = fixture.shard->image;
    struct record_batch_info batch = {.producer_id = -1};
    struct record records[RECORDS_MAX];
    size_t count = read_compacted(records);

    shard_free(fixture.shard, KAFKA_NOT_COORDINATOR);
    assert_int_equal(shard_new(&fixture.env, 0, &fixture.shard), PST_OK);
    for (size_t left = count; left > 0; left--) {
        struct record *record = &records[below(left)];

        if (record->key.at[1] != lost)
            assert_int_equal(shard_replay(fixture.shard, &batch, record), PST_OK);
        *record = records[left - 1];
    }
    shard_loaded(fixture.shard);
    shard_set_image(fixture.shard, image);
    return count;
}

/* Returns the group's description as JSON, which the caller frees. */
static char *description(void)
{
    const struct message_schema *schema = &streams_group_describe_response_described_group_schema;
    struct str id = STR_LITERAL("g");
    struct fixture_call *call = fixture_run(&fixture, streams_describe, &id, 0, schema);
    struct streams_group_describe_response_described_group *group = call->response;
    struct buf json;
    char *text;

    if (group->members_count > 1) /* the id is the first field */
        qsort(group->members, (size_t)group->members_count, sizeof *group->members, str_compare_elements);
    buf_init(&json, 1 << 20);
    message_format_json(schema, 0, group, &json);
    text = str_dup(buf_view(&json));
    buf_free(&json);
    fixture_call_free(call);
    return text;
}

static void assert_restart_changes_nothing(void)
{
    char *before = description(), *after;

    if (below(2) == 0)
        restart_compacted(-1);
    else
        restart_with_topics(&fixture);
    after = description();
    assert_string_equal(before, after);
    free(before);
    free(after);
}

/* ---- other types of group ---- */

static enum kafka_error end_call(struct fixture_call *call)
{
    enum kafka_error error = call->error;

    fixture_call_free(call);
    return error;
}

static enum kafka_error delete_group(void)
{
    struct str id = STR_LITERAL("g");

    return end_call(fixture_run(&fixture, group_delete, &id, 0, NULL));
}

static enum kafka_error join_classic(void)
{
    struct join_group_request_protocol protocol = {STR_LITERAL("stream"), STR_LITERAL("")};
    struct join_group_request join = {.group_id = STR_LITERAL("g"),
                                      .session_timeout_ms = 10000,
                                      .rebalance_timeout_ms = 10000,
                                      .member_id = STR_LITERAL(""),
                                      .protocol_type = STR_LITERAL("consumer"),
                                      .protocols = &protocol,
                                      .protocols_count = 1};
    struct fixture_call *call = fixture_run(&fixture, group_join, &join, 3, &join_group_response_schema);

    group_fixture_wait(&fixture, 3000);
    return end_call(call);
}

static void a_deleted_group_leaves_no_record_and_no_timer(void **state)
{
    (void)state;
    fixture.options.group_streams_initial_rebalance_delay_ms = 3000;
    assert_beat(a);
    group_fixture_wait(&fixture, 3000);
    assert_beat(a);
    assert_int_equal(delete_group(), KAFKA_NON_EMPTY_GROUP);
    assert_int_equal(stream_leave(a), KAFKA_NONE);
    assert_beat(b);
    assert_int_equal(stream_leave(b), KAFKA_NONE);
    assert_int_equal(delete_group(), KAFKA_NONE);
    assert_true(shard_next_due_ms(fixture.shard) > shard_time_ms(fixture.shard) + 60000);
    restart_with_topics(&fixture);
    assert_state("Dead");
    assert_int_equal(restart_compacted(-1), 0);
}

static void only_an_empty_group_changes_between_streams_and_classic(void **state)
{
    (void)state;
    assert_beat(a);
    assert_int_equal(join_classic(), KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(stream_leave(a), KAFKA_NONE);
    assert_int_equal(join_classic(), KAFKA_NONE);
    assert_int_equal(stream_beat(a), KAFKA_GROUP_ID_NOT_FOUND);
    group_fixture_wait(&fixture, 30000);
    assert_int_equal(restart_compacted(-1), 1);
    assert_beat(a);
    assert_int_equal(restart_compacted(-1), 6);
    assert_state("Stable");
}

static void consumer_groups_and_streams_groups_are_not_converted(void **state)
{
    struct reader reader = {.fixture = &fixture, .group = "g", .id = "r", .topics = "in"};

    (void)state;
    assert_beat(a);
    assert_int_equal(stream_leave(a), KAFKA_NONE);
    assert_int_equal(reader_beat(&reader), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(delete_group(), KAFKA_NONE);
    assert_int_equal(reader_beat(&reader), KAFKA_NONE);
    assert_int_equal(reader_leave(&reader, -1), KAFKA_NONE);
    assert_int_equal(stream_beat(a), KAFKA_GROUP_ID_NOT_FOUND);
    reader_free(&reader);
}

/* A release without streams groups skipped their records, and wrote no tombstones for them. */
static void records_that_an_older_release_left_behind_block_nothing(void **state)
{
    (void)state;
    streams_settle(threads + 1, 4);
    group_clear_members(fixture.shard, group_find(fixture.shard, str_of("g")), KAFKA_NONE);
    assert_int_equal(join_classic(), KAFKA_NONE);
    group_fixture_wait(&fixture, 30000);
    restart_with_topics(&fixture);
    assert_null(streams_group_find(fixture.shard, str_of("g")));
    fixture.options.group_streams_initial_rebalance_delay_ms = 3000;
    assert_beat(a);
    restart_compacted(-1); /* the old members and their assignment epoch are back */
    group_fixture_wait(&fixture, 40000);
    assert_beat(a);
    group_fixture_wait(&fixture, 5000);
    streams_settle(a, 1);
    assert_int_equal(a->active, ALL_TASKS);
    assert_state("Stable");
}

static void a_value_of_a_newer_version_is_skipped(void **state)
{
    struct record_batch_info batch = {.producer_id = -1};
    struct record record = {.key = STR_LITERAL("\0\21\0\1g"), .value = STR_LITERAL("\0\1")};

    (void)state;
    assert_int_equal(shard_replay(fixture.shard, &batch, &record), PST_OK);
    assert_state("Dead");
}

static void the_notes_of_kafkas_plugin_are_written_back(void **state)
{
    struct streams_group *streams;

    (void)state;
    assert_beat(a);
    streams = streams_group_find(fixture.shard, str_of("g"));
    streams->plugin_stored_epoch = 1;
    streams->plugin_failed_epoch = 0;
    assert_beat(b);
    restart_with_topics(&fixture);
    streams = streams_group_find(fixture.shard, str_of("g"));
    assert_int_equal(streams->plugin_stored_epoch, 1);
    assert_int_equal(streams->plugin_failed_epoch, 0);
}

static void a_group_recovers_from_a_missing_record(void **state)
{
    static const int types[] = {RECORD_STREAMS_GROUP, RECORD_STREAMS_MEMBER, RECORD_STREAMS_TARGET,
                                RECORD_STREAMS_CURRENT, RECORD_STREAMS_TOPOLOGY};

    (void)state;
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        streams_settle(threads, 2);
        restart_compacted(types[i]);
        free(description());
        assert_int_equal(stream_leave(b), KAFKA_NONE);
        stream_beat(a); /* may be fenced */
        streams_settle(a, 1);
        assert_int_equal(a->active, ALL_TASKS);
        assert_state("Stable");
    }
}

/* ---- random histories ---- */

/* A thread that has been removed may not know it yet, but its commits fail. */
static bool is_member(const struct stream_thread *thread)
{
    const struct streams_group *streams = streams_group_find(fixture.shard, str_of("g"));

    return streams != NULL && streams_member_find(streams, str_of(thread->id)) != NULL;
}

static void assert_one_owner(void)
{
    for (const struct stream_thread *x = threads; x < threads + 5; x++) {
        assert_int_equal(x->active & x->standby, 0);
        for (const struct stream_thread *y = threads; y < x; y++) {
            if (!is_member(x) || !is_member(y))
                continue;
            assert_int_equal(x->active & y->active, 0);
            if (strcmp(x->process, y->process) == 0)
                assert_int_equal((x->active | x->standby) & (y->active | y->standby), 0);
        }
    }
}

/* One of the static threads comes back with another member id, and the other with the same. */
static void restart_static_thread(struct stream_thread *thread)
{
    if (stream_stop(thread) == KAFKA_NONE)
        thread->id = strcmp(thread->id, "d") == 0 ? "D" : strcmp(thread->id, "D") == 0 ? "d" : thread->id;
}

static void take_random_step(int32_t *partitions)
{
    struct stream_thread *thread = &threads[below(5)];
    unsigned choice = below(100);

    if (choice < 5) {
        stream_leave(thread);
    } else if (choice < 10) {
        assert_restart_changes_nothing();
    } else if (choice < 18) {
        group_fixture_wait(&fixture, below(12000));
    } else if (choice < 21) {
        fixture.options.group_streams_num_standby_replicas = below(3);
    } else if (choice < 22 && *partitions < 8) {
        ++*partitions;
        topic_set(&fixture, "in", *partitions);
        topic_set(&fixture, "mid", *partitions);
        if (below(2) == 0)
            stream_beat(thread); /* while the group is not ready */
        topic_set(&fixture, "log", *partitions);
    } else if (choice < 32 && thread->instance != NULL) {
        restart_static_thread(thread);
    } else {
        thread->holds_on = below(5) == 0;
        thread->is_deaf = below(10) == 0;
        fixture.lacks_replicas = below(20) == 0;
        fixture.write_error = below(20) == 0 ? KAFKA_NOT_COORDINATOR : KAFKA_NONE;
        stream_beat(thread);
        thread->holds_on = thread->is_deaf = fixture.lacks_replicas = false;
        fixture.write_error = KAFKA_NONE;
    }
}

static void run_history(void)
{
    static const char *const processes[] = {"p", "p", "q", "q", "r"};
    int32_t partitions = 4;
    int active = 0, standby = 0;

    fixture.options.group_streams_assignment_interval_ms = 1000 * below(2);
    fixture.options.group_streams_initial_rebalance_delay_ms = 3000 * below(2);
    for (size_t i = 0; i < 5; i++) {
        threads[i].process = processes[i];
        threads[i].port = (uint16_t)i;
        threads[i].instance = i < 3 ? NULL : threads[i].id;
    }
    for (int step = 0; step < 300; step++) {
        take_random_step(&partitions);
        assert_one_owner();
    }
    for (size_t i = 0; i < 5; i++)
        stream_beat(&threads[i]); /* may be fenced */
    streams_settle(threads, 5);
    group_fixture_wait(&fixture, 3000);
    streams_settle(threads, 5);
    assert_state("Stable");
    assert_one_owner();
    for (size_t i = 0; i < 5; i++) {
        active += __builtin_popcount(threads[i].active);
        standby += __builtin_popcount(threads[i].standby);
    }
    assert_int_equal(active, 2 * partitions);
    assert_int_equal(standby, partitions * fixture.options.group_streams_num_standby_replicas);
}

static void no_history_gives_a_task_two_owners(void **state)
{
    (void)state;
    for (unsigned history = 1; history <= 50; history++) {
        seed = history;
        run_history();
        teardown(NULL);
        setup(NULL);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_deleted_group_leaves_no_record_and_no_timer),
        TEST(only_an_empty_group_changes_between_streams_and_classic),
        TEST(consumer_groups_and_streams_groups_are_not_converted),
        TEST(records_that_an_older_release_left_behind_block_nothing),
        TEST(a_value_of_a_newer_version_is_skipped),
        TEST(the_notes_of_kafkas_plugin_are_written_back),
        TEST(a_group_recovers_from_a_missing_record),
        TEST(no_history_gives_a_task_two_owners),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
