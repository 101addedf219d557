/* The rules of streams groups: heartbeats, timers, limits and offsets. */
#include "broker/core/coordinator/for_each_shard.h"
#include "broker/core/group/assigned.h"
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/group_snapshot.h"
#include "broker/core/group/idle_groups.h"
#include "broker/core/quota/state_reserve.h"
#include "common/os/memory_budget.h"
#include "protocol/access/principal.h"
#include "tests/harness/c/stream_threads.h"

#include "msg/offset_commit.h"
#include "msg/streams_group_topology_description_update.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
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

enum { STALE = 1, NO_SOURCE = 2, WRONG_COUNT = 4, NO_INTERNAL = 8, SHUTDOWN = 16, DELAYED = 32 };

/* ---- assignment ---- */

static void a_steady_heartbeat_writes_nothing_even_after_a_restart(void **state)
{
    (void)state;
    assert_beat(a);
    assert_int_equal(a->epoch, 2);
    assert_int_equal(a->active, ALL_TASKS);
    assert_state("Stable");
    assert_beat(a);
    topic_set(&fixture, "other", 1);
    assert_beat(a);
    restart_with_topics(&fixture);
    assert_state("Stable");
    assert_beat(a);
    assert_false(a->got_tasks);
    assert_int_equal(a->statuses, 0);
    assert_int_equal(fixture.writes, 1);
}

static void a_task_moves_only_after_its_owner_has_given_it_up(void **state)
{
    struct streams_group_heartbeat_request *request;

    (void)state;
    assert_beat(a);
    assert_beat(b);
    assert_state("Reconciling");
    assert_beat(a);
    assert_int_equal(a->epoch, 2);
    request = stream_request(a);
    request->active_tasks_count = request->standby_tasks_count = request->warmup_tasks_count = -1;
    assert_int_equal(stream_send(a, request), KAFKA_NONE);
    restart_with_topics(&fixture);
    assert_beat(b);
    assert_int_equal(b->active, 0);
    assert_beat(a);
    assert_int_equal(a->epoch, 3);
    assert_beat(b);
    assert_int_equal(__builtin_popcount(b->active), 4);
    assert_int_equal(a->active ^ b->active, ALL_TASKS);
    assert_state("Stable");
}

static void both_delays_defer_the_assignment(void **state)
{
    (void)state;
    fixture.options.group_streams_initial_rebalance_delay_ms = 3000;
    fixture.options.group_streams_assignment_interval_ms = 1000;
    assert_beat(a);
    group_fixture_wait(&fixture, 2999);
    assert_beat(b);
    assert_int_equal(b->epoch, 1);
    assert_int_equal(b->statuses, DELAYED);
    assert_state("Assigning");
    group_fixture_wait(&fixture, 1);
    assert_state("Reconciling");
    assert_beat(a);
    assert_beat(b);
    assert_int_equal(a->active ^ b->active, ALL_TASKS);
    assert_int_equal(stream_leave(b), KAFKA_NONE);
    group_fixture_wait(&fixture, 999);
    restart_with_topics(&fixture);
    assert_beat(a);
    assert_int_equal(a->statuses, DELAYED);
    group_fixture_wait(&fixture, 1);
    assert_beat(a);
    assert_int_equal(a->statuses, 0);
    assert_int_equal(a->active, ALL_TASKS);
    fixture.options.group_streams_initial_rebalance_delay_ms = 0;
    assert_int_equal(stream_leave(a), KAFKA_NONE);
    assert_beat(b); /* the interval does not hold for a group that was empty */
    assert_int_equal(b->active, ALL_TASKS);
}

static void tasks_follow_the_topics(void **state)
{
    (void)state;
    topic_set(&fixture, "log", 0);
    assert_beat(a);
    assert_int_equal(a->statuses, NO_INTERNAL);
    assert_state("NotReady");
    topic_set(&fixture, "log", 4);
    assert_beat(a);
    assert_int_equal(a->active, ALL_TASKS);
    topic_set(&fixture, "in", 6);
    streams_settle(a, 1);
    assert_int_equal(a->statuses, WRONG_COUNT);
    assert_int_equal(a->active, 0);
    topic_set(&fixture, "log", 6);
    topic_set(&fixture, "mid", 6);
    assert_beat(a);
    assert_int_equal(a->active, 0x3f3f);
    topic_set(&fixture, "in", 0);
    assert_beat(a);
    assert_int_equal(a->statuses, NO_SOURCE);
    assert_int_equal(a->active, 0);
}

static void a_group_has_its_own_settings_within_the_limits(void **state)
{
    (void)state;
    streams_settle(threads, 2);
    assert_int_equal(a->standby, 0);
    topic_config(&fixture, "g", "streams.num.standby.replicas", "1");
    topic_config(&fixture, "g", "streams.heartbeat.interval.ms", "7000");
    streams_settle(threads, 2);
    assert_int_equal(a->heartbeat_ms, 7000);
    assert_int_equal(a->standby ^ b->standby, STATEFUL_TASKS);
    assert_int_equal(a->standby & a->active, 0);
    fixture.options.group_streams_max_standby_replicas = 0;
    streams_settle(threads, 2);
    assert_int_equal(a->standby | b->standby, 0);
}

static void a_lost_assignment_is_sent_again(void **state)
{
    (void)state;
    streams_settle(threads, 2);
    assert_int_equal(stream_leave(b), KAFKA_NONE);
    a->is_deaf = true;
    assert_beat(a);
    a->is_deaf = false;
    restart_with_topics(&fixture);
    assert_beat(a);
    assert_int_equal(a->active, ALL_TASKS);
}

static void endpoints_are_sent_after_a_change_and_after_a_restart(void **state)
{
    (void)state;
    a->port = 80;
    assert_beat(a);
    assert_string_equal(a->endpoints, "80 in:0123 few:0 mid:0123 /;");
    assert_beat(a);
    assert_string_equal(a->endpoints, "-");
    restart_with_topics(&fixture);
    assert_beat(a);
    assert_string_equal(a->endpoints, "80 in:0123 few:0 mid:0123 /;");
    fixture.options.group_streams_num_standby_replicas = 1;
    b->port = 81;
    assert_beat(b);
    assert_non_null(strstr(b->endpoints, ";81 / in:"));
    streams_settle(threads, 2);
    assert_int_equal(stream_leave(a), KAFKA_NONE);
    assert_beat(b); /* its standbys become active in one step */
    assert_int_equal(b->active, ALL_TASKS);
    assert_int_equal(b->standby, 0);
    assert_string_equal(b->endpoints, "81 in:0123 few:0 mid:0123 /;");
}

/* ---- leaving ---- */

static void a_silent_member_is_removed(void **state)
{
    (void)state;
    streams_settle(threads, 2);
    restart_with_topics(&fixture);
    group_fixture_wait(&fixture, 44999);
    assert_beat(a);
    assert_state("Stable");
    group_fixture_wait(&fixture, 1);
    assert_beat(a);
    assert_int_equal(a->active, ALL_TASKS);
    assert_int_equal(stream_beat(b), KAFKA_UNKNOWN_MEMBER_ID);
}

static void a_member_that_keeps_revoked_tasks_is_removed(void **state)
{
    (void)state;
    for (int restarts = 0; restarts < 2; restarts++) {
        assert_beat(a);
        assert_beat(b);
        a->holds_on = true;
        assert_beat(a);
        if (restarts > 0)
            restart_with_topics(&fixture);
        group_fixture_wait(&fixture, 19999);
        assert_beat(a);
        group_fixture_wait(&fixture, 1);
        assert_int_equal(stream_beat(a), KAFKA_UNKNOWN_MEMBER_ID);
        assert_beat(b);
        assert_int_equal(b->active, ALL_TASKS);
        assert_int_equal(stream_leave(b), KAFKA_NONE);
        a->holds_on = false;
    }
}

static void a_shutdown_holds_until_the_group_is_empty(void **state)
{
    struct streams_group_heartbeat_request *request;

    (void)state;
    streams_settle(threads, 2);
    a->epoch = -1;
    request = stream_request(a);
    request->shutdown_application = true;
    assert_int_equal(stream_send(a, request), KAFKA_NONE);
    assert_beat(b);
    assert_int_equal(b->statuses, SHUTDOWN);
    assert_int_equal(stream_leave(b), KAFKA_NONE);
    assert_beat(a);
    assert_int_equal(a->statuses, 0);
    request = stream_request(a);
    request->shutdown_application = true;
    assert_int_equal(stream_send(a, request), KAFKA_NONE);
    assert_int_equal(a->statuses, SHUTDOWN);
}

static void members_keep_their_tasks_while_nothing_can_be_written(void **state)
{
    unsigned writes;

    (void)state;
    streams_settle(threads, 2);
    writes = fixture.writes;
    fixture.lacks_replicas = true;
    fixture.options.group_streams_num_standby_replicas = 1;
    assert_int_equal(stream_beat(&threads[2]), KAFKA_COORDINATOR_NOT_AVAILABLE);
    group_fixture_wait(&fixture, 60000);
    assert_beat(a);
    assert_int_equal(fixture.writes, writes);
    fixture.lacks_replicas = false;
    group_fixture_wait(&fixture, UNWRITABLE_RETRY_MS);
    assert_beat(a);
    assert_int_equal(a->active, ALL_TASKS);
}

/* ---- refusals ---- */

/* Sends the next heartbeat of a copy of the thread, with one field changed. */
#define assert_refused(thread, change, error)                                                                \
    do {                                                                                                     \
        struct stream_thread copy = *(thread);                                                               \
        struct streams_group_heartbeat_request *sent = stream_request(&copy);                                \
        unsigned writes = fixture.writes;                                                                    \
        sent->change;                                                                                        \
        assert_int_equal(stream_send(&copy, sent), error);                                                   \
        assert_int_equal(fixture.writes, writes);                                                            \
    } while (0)

static void invalid_heartbeats_change_nothing(void **state)
{
    (void)state;
    assert_refused(a, member_id = str_of(" "), KAFKA_INVALID_REQUEST);
    assert_refused(a, instance_id = str_of(" "), KAFKA_INVALID_REQUEST);
    assert_refused(a, member_epoch = -2, KAFKA_INVALID_REQUEST);
    assert_refused(a, member_epoch = 1, KAFKA_INVALID_REQUEST);
    assert_refused(a, topology = NULL, KAFKA_INVALID_REQUEST);
    assert_refused(a, rebalance_timeout_ms = -1, KAFKA_INVALID_REQUEST);
    assert_refused(a, active_tasks_count = 1, KAFKA_INVALID_REQUEST);
    assert_refused(a, warmup_tasks_count = -1, KAFKA_INVALID_REQUEST);
    assert_refused(a, member_epoch = -3, KAFKA_INVALID_REQUEST);
    assert_int_equal(stream_leave(a), KAFKA_GROUP_ID_NOT_FOUND);
    assert_state("Dead");
    assert_beat(a);
    assert_refused(a, active_tasks[0].partitions[0] = 4, KAFKA_INVALID_REQUEST);
    assert_refused(a, standby_tasks[0].subtopology_id = str_of("2"), KAFKA_INVALID_REQUEST);
    assert_refused(b, topology->epoch = 2, KAFKA_INVALID_REQUEST);
    assert_refused(b, topology->subtopologies_count = 1, KAFKA_INVALID_REQUEST);
}

static void wrong_epochs_are_fenced(void **state)
{
    (void)state;
    streams_settle(threads, 2);
    assert_refused(a, member_epoch = 4, KAFKA_FENCED_MEMBER_EPOCH);
    assert_refused(a, member_epoch = 1, KAFKA_FENCED_MEMBER_EPOCH);
    a->epoch = 2;
    assert_beat(a);
    a->active = ALL_TASKS;
    assert_refused(a, member_epoch = 2, KAFKA_FENCED_MEMBER_EPOCH);
}

static void a_member_with_an_older_topology_is_told_so(void **state)
{
    struct streams_group_heartbeat_request *request;

    (void)state;
    assert_beat(a);
    request = stream_request(b);
    request->topology->epoch = 0;
    assert_int_equal(stream_send(b, request), KAFKA_NONE);
    restart_with_topics(&fixture);
    assert_beat(b);
    assert_int_equal(b->statuses, STALE);
}

static void a_full_group_takes_only_its_own_members_back(void **state)
{
    (void)state;
    fixture.options.group_streams_max_size = 1;
    assert_beat(a);
    assert_int_equal(stream_beat(b), KAFKA_GROUP_MAX_SIZE_REACHED);
    a->epoch = 0;
    assert_beat(a);
}

static enum kafka_error send_tags(const char *first, const char *second, size_t value_bytes)
{
    static const char value[10000];
    struct streams_group_heartbeat_request_key_value tags[] = {{str_of(first), {value, value_bytes}},
                                                               {str_of(second), {value, value_bytes}}};
    struct streams_group_heartbeat_request request = *stream_request(a);

    request.client_tags = tags;
    request.client_tags_count = 2;
    return stream_send(a, &request);
}

static void tags_are_a_bounded_set(void **state)
{
    (void)state;
    assert_int_equal(send_tags("x", "y", 1), KAFKA_NONE);
    restart_with_topics(&fixture);
    assert_int_equal(send_tags("y", "x", 1), KAFKA_NONE);
    assert_int_equal(a->epoch, 2);
    assert_int_equal(send_tags("x", "x", 1), KAFKA_INVALID_REQUEST);
    assert_int_equal(send_tags("x", "y", 8192), KAFKA_INVALID_REQUEST);
    assert_int_equal(send_tags("x", "y", 8000), KAFKA_NONE);
    assert_int_equal(a->epoch, 3);
    assert_true(memory_state_used() > 16000);
}

static void without_memory_nothing_starts_but_a_running_group_recovers(void **state)
{
    (void)state;
    streams_settle(threads, 2);
    memory_budget_set((size_t)memory_state_used());
    assert_refused(&threads[2], group_id = str_of("new"), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(stream_beat(&threads[2]), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(send_tags("x", "y", 1), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(stream_leave(b), KAFKA_NONE);
    assert_beat(a);
    assert_int_equal(a->active, ALL_TASKS);
    topic_set(&fixture, "log", 0);
    streams_settle(a, 1);
    topic_set(&fixture, "log", 4);
    assert_beat(a);
    assert_int_equal(a->statuses, DELAYED);
    memory_budget_set(MEMORY_BUDGET_BYTES_MAX);
    assert_beat(a);
    assert_int_equal(a->active, ALL_TASKS);
}

static void tasks_that_exceed_the_memory_are_not_assigned(void **state)
{
    (void)state;
    streams_settle(a, 1);
    memory_budget_set(1 << 20);
    topic_set(&fixture, "in", 2000);
    topic_set(&fixture, "mid", 2000);
    topic_set(&fixture, "log", 2000);
    assert_beat(a);
    assert_int_equal(a->statuses, DELAYED);
    assert_int_equal(a->active, ALL_TASKS);
    assert_int_equal(stream_leave(a), KAFKA_NONE);
    assert_beat(b);
    assert_int_equal(b->statuses, DELAYED);
    assert_true(memory_state_used() < memory_state_limit() / 2);
    memory_budget_set(MEMORY_BUDGET_BYTES_MAX);
}

static void one_group_leaves_memory_for_another(void **state)
{
    struct streams_group_heartbeat_request request;
    char id[] = "A";

    (void)state;
    memory_budget_set(1 << 20);
    do {
        id[0]++;
        *a = (struct stream_thread){.fixture = &fixture, .id = id};
    } while (send_tags("x", "y", 8000) == KAFKA_NONE && id[0] < 'Z');
    assert_in_range(id[0], 'C', 'Y');
    request = *stream_request(b);
    request.group_id = str_of("other");
    assert_int_equal(stream_send(b, &request), KAFKA_NONE);
    memory_budget_set(MEMORY_BUDGET_BYTES_MAX);
}

static unsigned group_serial; /* in the id of the next group */

/* Returns how many groups the user could start. */
static unsigned start_groups_as(const char *name)
{
    struct streams_group_heartbeat_request request;
    enum kafka_error error = KAFKA_NONE;
    unsigned count = 0;
    char id[32];

    fixture.user = principal_new(str_of("User"), str_of(name), str_of(""));
    while (error == KAFKA_NONE) {
        snprintf(id, sizeof id, "group-%u", group_serial++);
        count++;
        *a = (struct stream_thread){.fixture = &fixture, .id = "a"};
        request = *stream_request(a);
        request.group_id = str_of(id);
        error = stream_send(a, &request);
    }
    assert_int_equal(error, KAFKA_GROUP_MAX_SIZE_REACHED);
    principal_unref(fixture.user);
    fixture.user = NULL;
    return count - 1;
}

static void one_user_leaves_memory_for_another(void **state)
{
    unsigned first;

    (void)state;
    memory_budget_set(4 << 20);
    first = start_groups_as("alice");
    assert_in_range(start_groups_as("bob"), 1, first / 4);
    assert_int_equal(start_groups_as("alice"), 0);
    for (char name[] = "A"; start_groups_as(name) > 0;)
        assert_true(++name[0] < 'z');
    assert_true(memory_state_used() < memory_state_limit() * 17 / 8);
    memory_budget_set(MEMORY_BUDGET_BYTES_MAX);
}

static void send_large_description(unsigned serial)
{
    static char name[4000];
    char id[32];
    struct streams_group_topology_description_update_request_topology_description_subtopology part = {
        .subtopology_id = {memset(name, 'n', sizeof name), sizeof name}};
    struct streams_group_topology_description_update_request request = {
        .member_id = STR_LITERAL("a"),
        .topology_epoch = 1,
        .topology_description = {.subtopologies = &part, .subtopologies_count = 1}};

    snprintf(id, sizeof id, "group-%u", serial);
    request.group_id = str_of(id);
    fixture_call_free(fixture_run(&fixture, streams_update_description, &request, 0,
                                  &streams_group_topology_description_update_response_schema));
}

/* After a load, no user pays for a group yet, and a description may come before the first heartbeat. */
static void descriptions_count_for_their_user_after_a_load(void **state)
{
    unsigned first = group_serial, count;
    int64_t used;

    (void)state;
    memory_budget_set(4 << 20);
    count = start_groups_as("alice");
    restart_with_topics(&fixture);
    used = memory_state_used();
    fixture.user = principal_new(str_of("User"), str_of("alice"), str_of(""));
    for (unsigned i = 0; i < count; i++)
        send_large_description(first + i);
    principal_unref(fixture.user);
    fixture.user = NULL;
    assert_in_range(memory_state_used() - used, 1, small_user_bytes());
    memory_budget_set(MEMORY_BUDGET_BYTES_MAX);
}

/* ---- offsets ---- */

#define IN_TXN 3 /* a version of TxnOffsetCommit */

/* Commits for the lowest of the tasks. */
static enum kafka_error commit_in(const char *group, const char *member, int32_t epoch, unsigned tasks,
                                  int16_t version)
{
    int task = __builtin_ctz(tasks);
    struct offset_commit_request_partition partition = {.partition_index = task % 8, .committed_offset = 5};
    struct offset_commit_request_topic topic = {
        .name = str_of(task < 8 ? "in" : "mid"), .partitions = &partition, .partitions_count = 1};
    struct offset_commit_request request = {.group_id = str_of(group),
                                            .generation_id_or_member_epoch = epoch,
                                            .member_id = str_of(member),
                                            .retention_time_ms = -1,
                                            .topics = &topic,
                                            .topics_count = 1};
    struct offset_commit_in_txn in_txn = {.commit = &request, .producer_id = 7};
    struct fixture_call *call =
        version == IN_TXN
            ? fixture_run(&fixture, offset_commit_in_txn, &in_txn, version, &offset_commit_response_schema)
            : fixture_run(&fixture, offset_commit, &request, version, &offset_commit_response_schema);
    enum kafka_error error = call->error;

    fixture_call_free(call);
    return error;
}

static enum kafka_error commit(const char *member, int32_t epoch, unsigned tasks, int16_t version)
{
    return commit_in("g", member, epoch, tasks, version);
}

static void an_older_epoch_commits_only_for_tasks_held_since_then(void **state)
{
    unsigned kept, moved;

    (void)state;
    streams_settle(threads, 2);
    kept = a->active;
    moved = b->active;
    assert_int_equal(commit("a", 2, moved, 9), KAFKA_STALE_MEMBER_EPOCH);
    assert_int_equal(stream_leave(b), KAFKA_NONE);
    assert_beat(a);
    restart_with_topics(&fixture);
    assert_int_equal(commit("a", 2, kept, 9), KAFKA_NONE);
    assert_int_equal(commit("a", 2, kept, IN_TXN), KAFKA_NONE);
    assert_int_equal(commit("a", 3, moved, 9), KAFKA_STALE_MEMBER_EPOCH);
    assert_int_not_equal(commit("a", 3, moved, IN_TXN), KAFKA_NONE);
    assert_int_equal(commit("a", 4, moved, 9), KAFKA_NONE);
    assert_int_equal(commit("a", 5, kept, 9), KAFKA_STALE_MEMBER_EPOCH);
    assert_int_equal(commit("a", 4, kept, 8), KAFKA_UNSUPPORTED_VERSION);
    assert_int_equal(commit("b", 3, moved, IN_TXN), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(commit("", -1, kept, 9), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(commit("", -1, kept, IN_TXN), KAFKA_NONE);
    topic_set(&fixture, "log", 0);
    assert_beat(a); /* now it must give up all tasks */
    assert_int_equal(commit("a", 2, kept, 9), KAFKA_NONE);
}

static void a_member_fetches_offsets_only_with_its_epoch(void **state)
{
    struct group_caller caller = {.generation = -1};
    const struct group *group;

    (void)state;
    assert_beat(a);
    group = group_find(fixture.shard, str_of("g"));
    assert_int_equal(streams_protocol.check_fetch(group, &caller), KAFKA_NONE);
    caller.member_id = str_of("b");
    assert_int_equal(streams_protocol.check_fetch(group, &caller), KAFKA_UNKNOWN_MEMBER_ID);
    caller.member_id = str_of("a");
    assert_int_equal(streams_protocol.check_fetch(group, &caller), KAFKA_STALE_MEMBER_EPOCH);
    caller.generation = a->epoch;
    assert_int_equal(streams_protocol.check_fetch(group, &caller), KAFKA_NONE);
}

static void offsets_expire_only_when_the_group_is_empty(void **state)
{
    (void)state;
    fixture.options.offsets_retention_minutes = 1;
    assert_int_equal(commit("", -1, 1, 9), KAFKA_NONE);
    for (int i = 0; i < 20; i++) {
        assert_beat(a);
        group_fixture_wait(&fixture, 40000);
    }
    restart_with_topics(&fixture);
    assert_non_null(offsets_find(&group_find(fixture.shard, str_of("g"))->offsets, str_of("in"), 0));
    group_fixture_wait(&fixture, 600000);
    assert_state("Dead");
    restart_with_topics(&fixture);
    assert_state("Dead");
}

/* Replaces the coordinator, whose only shard is the fixture's. */
void coordinator_for_each_shard(struct coordinator *coordinator, void (*fn)(void *arg, struct shard *shard),
                                void *arg)
{
    (void)coordinator;
    fn(arg, fixture.shard);
    shard_end_operation(fixture.shard);
    assert_int_equal(shard_flush(fixture.shard), KAFKA_NONE);
}

static bool has_numbered_group(unsigned serial)
{
    char id[32];

    snprintf(id, sizeof id, "group-%u", serial);
    return group_find(fixture.shard, str_of(id)) != NULL;
}

static void expect_no_share_groups(const struct api_env *api, struct group_eviction *evictions, size_t count)
{
    (void)api;
    for (size_t i = 0; i < count; i++)
        assert_false(evictions[i].is_share_group);
}

static void let_idle_groups_make_room(void)
{
    int64_t now_ms = shard_now_ms(fixture.shard);

    idle_groups_make_room(&(struct idle_groups_env){.evict_share_groups = expect_no_share_groups},
                          idle_groups_cutoff_ms(fixture.shard->env->options, now_ms), now_ms);
}

static void the_longest_idle_groups_make_room_for_new_ones(void **state)
{
    unsigned first = group_serial, count, gone = 0;
    char id[32];

    (void)state;
    memory_budget_set(4 << 20);
    assert_int_equal(commit_in("simple", "", -1, 1, 9), KAFKA_NONE);
    count = start_groups_as("alice");
    group_fixture_wait(&fixture, 60000); /* the sessions expire */
    for (unsigned i = 0; i < count; i++) {
        snprintf(id, sizeof id, "group-%u", first + i);
        assert_int_equal(commit_in(id, "", -1, 1, 9), KAFKA_NONE);
        group_fixture_wait(&fixture, 1);
    }
    memory_budget_set((size_t)memory_state_used() * 8); /* the empty groups fill the room for new ones */
    let_idle_groups_make_room();
    assert_true(has_numbered_group(first));
    group_fixture_wait(&fixture, GROUP_IDLE_MS_MIN + 1);
    assert_int_equal(start_groups_as("alice"), 0);
    let_idle_groups_make_room();
    assert_int_not_equal(start_groups_as("alice"), 0);
    restart_with_topics(&fixture);
    while (gone < count && !has_numbered_group(first + gone))
        gone++;
    assert_in_range(gone, 1, count / 2);
    for (unsigned i = gone; i < count; i++)
        assert_true(has_numbered_group(first + i));
    assert_non_null(group_find(fixture.shard, str_of("simple")));
    memory_budget_set(MEMORY_BUDGET_BYTES_MAX);
}

static void monitoring_sees_the_inputs_before_any_heartbeat(void **state)
{
    const struct group *group;
    struct partition_set assigned;

    (void)state;
    streams_settle(threads, 2);
    restart_with_topics(&fixture);
    group = group_find(fixture.shard, str_of("g"));
    assert_true(group_assigned_partitions(group, fixture.shard->image, fixture.shard->scratch, &assigned));
    assert_int_equal(assigned.count, 9);
    assert_false(group_has_unsubscribed(group, str_of("mid")));
    assert_true(group_has_unsubscribed(group, str_of("log")));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_steady_heartbeat_writes_nothing_even_after_a_restart),
        TEST(a_task_moves_only_after_its_owner_has_given_it_up),
        TEST(both_delays_defer_the_assignment),
        TEST(tasks_follow_the_topics),
        TEST(a_group_has_its_own_settings_within_the_limits),
        TEST(a_lost_assignment_is_sent_again),
        TEST(endpoints_are_sent_after_a_change_and_after_a_restart),
        TEST(a_silent_member_is_removed),
        TEST(a_member_that_keeps_revoked_tasks_is_removed),
        TEST(a_shutdown_holds_until_the_group_is_empty),
        TEST(members_keep_their_tasks_while_nothing_can_be_written),
        TEST(invalid_heartbeats_change_nothing),
        TEST(wrong_epochs_are_fenced),
        TEST(a_member_with_an_older_topology_is_told_so),
        TEST(a_full_group_takes_only_its_own_members_back),
        TEST(one_group_leaves_memory_for_another),
        TEST(one_user_leaves_memory_for_another),
        TEST(descriptions_count_for_their_user_after_a_load),
        TEST(tasks_that_exceed_the_memory_are_not_assigned),
        TEST(tags_are_a_bounded_set),
        TEST(without_memory_nothing_starts_but_a_running_group_recovers),
        TEST(an_older_epoch_commits_only_for_tasks_held_since_then),
        TEST(a_member_fetches_offsets_only_with_its_epoch),
        TEST(offsets_expire_only_when_the_group_is_empty),
        TEST(the_longest_idle_groups_make_room_for_new_ones),
        TEST(monitoring_sees_the_inputs_before_any_heartbeat),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
