/* What a consumer commits, and how it reports and survives failures. */
#include "tests/harness/c/stage.h"

#include "protocol/api.h"

#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <time.h>

#define VALUE_BYTES    20
#define MARKS          "enable.auto.offset.store=false"
#define SELDOM_COMMITS "auto.commit.interval.ms=3600000"

static const char *const settings[] = {
    "auto.create.topics.enable=false",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found=true",
    "group.initial.rebalance.delay.ms=0",
    "group.min.session.timeout.ms=100",
    "group.consumer.min.heartbeat.interval.ms=50",
    "group.consumer.heartbeat.interval.ms=50",
    "group.consumer.assignment.interval.ms=0",
    NULL};
static const char *const protocols[] = {"group.protocol=classic", "group.protocol=consumer"};

static int open_stage(void **state)
{
    return stage_open(state, settings);
}

/* A topic of one partition, and a static member of a group of the same name. */
struct run {
    struct pst_client *admin;
    struct pst_client *client;
    struct pst_consumer *consumer;
    const char *topic;
    unsigned rebalances[3];
    const struct pst_message *marked_at_revocation;
};

static struct pst_error error;

static struct run begin(void **state, unsigned records, const char *setting, const char *another)
{
    struct run run = {0};
    char group[80];

    stage_needs_own(*state);
    stage_reset(state);
    run.admin = client_open(*state, NULL);
    run.topic = topic_make(run.admin, 1, NULL);
    put_all(run.admin, run.topic, 0, 0, records, VALUE_BYTES);
    snprintf(group, sizeof group, "group.id=%s", run.topic);
    run.client = client_open(*state, group, "auto.commit.interval.ms=20", "heartbeat.interval.ms=50",
                             "retry.backoff.ms=5", "retry.backoff.max.ms=20", "fetch.max.wait.ms=20",
                             "group.instance.id=only", setting, another, NULL);
    MUST(pst_consumer_new(run.client, &run.consumer, &error));
    return run;
}

static void end(struct run *run)
{
    pst_consumer_free(run->consumer);
    pst_client_free(run->client);
    pst_client_free(run->admin);
}

static void on_rebalance(struct pst_consumer *consumer, enum pst_rebalance event,
                         const struct pst_partition_name *partitions, size_t count, void *arg)
{
    struct run *run = arg;

    (void)partitions;
    (void)count;
    run->rebalances[event]++;
    if (event == PST_REBALANCE_REVOKED && run->marked_at_revocation != NULL)
        MUST(pst_consumer_mark(consumer, run->marked_at_revocation, &error));
}

static void join(struct run *run)
{
    MUST(pst_consumer_subscribe(run->consumer, &run->topic, 1, on_rebalance, run, &error));
}

static void take(struct run *run, struct pst_message *messages, int64_t first, int64_t last)
{
    for (int64_t offset = first; offset <= last; offset++) {
        MUST(pst_consumer_poll(run->consumer, STAGE_WAIT_MS, &messages[offset], &error));
        assert_int_equal(messages[offset].offset, offset);
    }
}

static void poll_nothing(struct run *run)
{
    struct pst_message message;

    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(run->consumer, 0, &message, &error));
}

static int64_t committed(struct run *run)
{
    struct pst_partition_name name = {run->topic, 0};
    const struct pst_group_offsets *offsets;
    int64_t offset;

    MUST(pst_group_offsets(run->admin, run->topic, &name, 1, STAGE_WAIT_MS, &offsets, &error));
    offset = offsets->offsets[0].offset;
    pst_result_free(offsets);
    return offset;
}

static int64_t commit_now(struct run *run)
{
    MUST(pst_consumer_commit(run->consumer, NULL, 0, STAGE_WAIT_MS, &error));
    return committed(run);
}

static void only_closing_commits_the_last_poll(void **state)
{
    for (int i = 0; i < 4; i++) {
        struct run run = begin(state, 3, protocols[i % 2], SELDOM_COMMITS);
        struct pst_message messages[2];
        bool closes = i / 2;

        join(&run);
        take(&run, messages, 0, 1);
        if (closes)
            MUST(pst_consumer_close(run.consumer, STAGE_WAIT_MS, &error));
        pst_consumer_free(run.consumer);
        run.consumer = NULL;
        assert_int_equal(committed(&run), closes ? 2 : 1);
        end(&run);
    }
}

/* ---- marks ---- */

static void commits_stop_at_the_first_unmarked_record(void **state)
{
    struct run run = begin(state, 10, MARKS, NULL);
    const struct pst_consumer_stats *stats;
    struct pst_message messages[10];

    join(&run);
    take(&run, messages, 0, 7);
    for (int i = 4; i >= 0; i--)
        if (i != 2)
            MUST(pst_consumer_mark(run.consumer, &messages[i], &error));
    WAIT_FOR(committed(&run) == 2); /* without a poll */
    MUST(pst_consumer_mark(run.consumer, &messages[2], &error));
    WAIT_FOR(committed(&run) == 5);
    MUST(pst_consumer_mark_through(run.consumer, &messages[6], &error));
    assert_int_equal(commit_now(&run), 7);
    MUST(pst_consumer_stats(run.consumer, &stats, &error));
    assert_true(stats->records == 8 && stats->rebalances == 1 && stats->commits >= 3 &&
                stats->partition_count == 1);
    assert_int_equal(stats->partitions[0].committed, 7);
    assert_int_equal(stats->partitions[0].lag, 2);
    assert_int_equal(stats->partitions[0].unfinished, 1);
    pst_result_free(stats);
    MUST(pst_consumer_close(run.consumer, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(&run), 7);
    end(&run);
}

static void marks_survive_seeks_and_rebalances_without_skipping(void **state)
{
    struct run run = begin(state, 10, MARKS, SELDOM_COMMITS);
    struct pst_message first[10], second[10], third[10];

    join(&run);
    take(&run, first, 0, 9);
    MUST(pst_consumer_seek(run.consumer, run.topic, 0, 5, &error));
    take(&run, second, 5, 9);
    MUST(pst_consumer_mark(run.consumer, &second[5], &error));
    assert_int_equal(commit_now(&run), 0);
    MUST(pst_consumer_mark_through(run.consumer, &first[9], &error));
    assert_int_equal(commit_now(&run), 6);
    run.marked_at_revocation = &second[6];
    join(&run); /* an eager rebalance */
    take(&run, third, 7, 9);
    MUST(pst_consumer_mark(run.consumer, &second[7], &error));
    MUST(pst_consumer_subscribe(run.consumer, NULL, 0, NULL, NULL, &error));
    MUST_FAIL(PST_ERR_UNKNOWN_PARTITION, pst_consumer_mark(run.consumer, &third[7], &error));
    assert_int_equal(committed(&run), 7);
    end(&run);
}

static void an_explicit_commit_finishes_only_the_records_before_its_offset(void **state)
{
    struct run run = begin(state, 6, MARKS, SELDOM_COMMITS);
    struct pst_commit commit = {.topic = run.topic, .offset = 2, .leader_epoch = -1};
    struct pst_message messages[6];

    join(&run);
    take(&run, messages, 0, 5);
    MUST(pst_consumer_mark(run.consumer, &messages[3], &error));
    MUST(pst_consumer_commit(run.consumer, &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(commit_now(&run), 2);
    MUST(pst_consumer_mark(run.consumer, &messages[2], &error));
    assert_int_equal(commit_now(&run), 4);
    commit.offset = 5;
    MUST(pst_consumer_commit_async(run.consumer, &commit, 1, NULL, NULL, &error));
    MUST(pst_consumer_close(run.consumer, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(&run), 5);
    end(&run);
}

#define WORKERS 4
#define JOBS    500

struct worker {
    pthread_t thread;
    struct pst_consumer *consumer;
    const struct pst_message *jobs[JOBS];
};

static void *finish_backwards(void *arg)
{
    struct worker *worker = arg;

    for (int i = JOBS; i-- > 0;) {
        pst_consumer_mark(worker->consumer, worker->jobs[i], NULL);
        pst_message_release(worker->jobs[i]);
    }
    return NULL;
}

static void workers_mark_while_the_consumer_polls(void **state)
{
    struct run run = begin(state, WORKERS * JOBS, MARKS, NULL);
    struct worker workers[WORKERS];
    struct pst_message message;

    join(&run);
    for (int w = 0; w < WORKERS; w++) {
        workers[w].consumer = run.consumer;
        for (int i = 0; i < JOBS; i++) {
            MUST(pst_consumer_poll(run.consumer, STAGE_WAIT_MS, &message, &error));
            MUST(pst_consumer_keep(run.consumer, &message, &workers[w].jobs[i], &error));
        }
        assert_int_equal(pthread_create(&workers[w].thread, NULL, finish_backwards, &workers[w]), 0);
    }
    for (int w = 0; w < WORKERS; w++)
        pthread_join(workers[w].thread, NULL);
    WAIT_FOR(committed(&run) == WORKERS * JOBS);
    end(&run);
}

static void a_forgotten_mark_is_reported(void **state)
{
    struct run run = begin(state, 1, MARKS, "max.poll.interval.ms=100");
    struct pst_message message;

    MUST(pst_consumer_assign(run.consumer, &(struct pst_assignment){run.topic, 0, 0}, 1, &error));
    take(&run, &message, 0, 0);
    WAIT_FOR(stage_events[PST_EVENT_COMMIT_FAILED].count == 1);
    assert_int_equal(stage_events[PST_EVENT_COMMIT_FAILED].offset, 0);
    end(&run);
}

/* ---- without marks ---- */

static void the_background_never_commits_the_record_in_hand(void **state)
{
    struct run run = begin(state, 3, NULL, NULL);
    struct pst_message messages[3];

    join(&run);
    take(&run, messages, 0, 2);
    MUST_FAIL(PST_ERR_INVALID_CONFIG, pst_consumer_mark(run.consumer, &messages[2], &error));
    WAIT_FOR(committed(&run) == 2);
    poll_nothing(&run);
    WAIT_FOR(committed(&run) == 3);
    end(&run);
}

static void the_descriptor_asks_for_a_poll_before_the_member_expires(void **state)
{
    struct run run = begin(state, 0, "max.poll.interval.ms=8000", NULL);
    struct pollfd ready = {.events = POLLIN};

    join(&run);
    MUST(pst_consumer_fd(run.consumer, &ready.fd, &error));
    WAIT_FOR((poll_nothing(&run), committed(&run) == 0));
    assert_int_equal(poll(&ready, 1, 0), 0);
    assert_int_equal(poll(&ready, 1, STAGE_WAIT_MS), 1);
    poll_nothing(&run);
    assert_int_equal(run.rebalances[PST_REBALANCE_LOST], 0);
    end(&run);
}

/* ---- seeks and pauses ---- */

static void note_commit(struct pst_consumer *consumer, pst_err_t code, const struct pst_commit *commits,
                        size_t count, void *result)
{
    (void)consumer, (void)commits, (void)count;
    *(pst_err_t *)result = code;
}

static enum proxy_verdict break_offset_lookups(struct proxy_frame *frame, void *arg)
{
    (void)arg;
    return frame->api_key == API_LIST_OFFSETS ? PROXY_BREAK : PROXY_PASS;
}

static void a_commit_after_a_seek_has_the_new_position_or_fails(void **state)
{
    struct run run = begin(state, 10, SELDOM_COMMITS, NULL);
    pst_err_t result = PST_ERR_SYSTEM;
    struct stage *stage = *state;

    MUST(pst_consumer_assign(run.consumer, &(struct pst_assignment){run.topic, 0, 3}, 1, &error));
    assert_int_equal(commit_now(&run), 3);
    MUST(pst_consumer_seek(run.consumer, run.topic, 0, PST_OFFSET_END, &error));
    assert_int_equal(commit_now(&run), 10);
    proxy_set_hook(stage->proxy, break_offset_lookups, NULL);
    MUST(pst_consumer_seek(run.consumer, run.topic, 0, PST_OFFSET_BEGINNING, &error));
    MUST_FAIL(PST_ERR_NO_OFFSET, pst_consumer_commit(run.consumer, NULL, 0, 100, &error));
    MUST(pst_consumer_commit_async(run.consumer, NULL, 0, note_commit, &result, &error));
    WAIT_FOR((poll_nothing(&run), result != PST_ERR_SYSTEM));
    assert_int_not_equal(result, PST_ERR_NONE);
    proxy_set_hook(stage->proxy, NULL, NULL);
    MUST(pst_consumer_close(run.consumer, STAGE_WAIT_MS, &error));
    assert_int_equal(committed(&run), 0);
    end(&run);
}

static bool is_paused(struct run *run)
{
    const struct pst_consumer_stats *stats;
    bool paused;

    MUST(pst_consumer_stats(run->consumer, &stats, &error));
    assert_int_equal(stats->partition_count, 1);
    paused = stats->partitions[0].paused;
    pst_result_free(stats);
    return paused;
}

static enum proxy_verdict break_joins(struct proxy_frame *frame, void *arg)
{
    (void)arg;
    return frame->api_key == API_JOIN_GROUP ? PROXY_BREAK : PROXY_PASS;
}

static void join_without_callback(struct run *run)
{
    MUST(pst_consumer_subscribe(run->consumer, &run->topic, 1, NULL, NULL, &error));
}

/* Unlike pst_consumer_assignment, this ends no pause. */
static size_t count_assigned(struct run *run)
{
    const struct pst_consumer_stats *stats;
    size_t count;

    MUST(pst_consumer_stats(run->consumer, &stats, &error));
    count = stats->partition_count;
    pst_result_free(stats);
    return count;
}

static void begin_endless_rebalance(struct stage *stage, struct run *run)
{
    proxy_set_hook(stage->proxy, break_joins, NULL);
    join_without_callback(run);
    WAIT_FOR((poll_nothing(run), count_assigned(run) == 0));
}

static void a_rebalance_ends_the_pause_of_an_application_with_a_callback(void **state)
{
    struct run run = begin(state, 3, NULL, NULL);
    struct pst_message messages[3];

    join(&run);
    take(&run, messages, 0, 0);
    MUST(pst_consumer_pause(run.consumer, run.topic, 0, &error));
    join(&run); /* an eager rebalance */
    take(&run, messages, 1, 2);
    WAIT_FOR(stage_events[PST_EVENT_PAUSE_ENDED].count == 1);
    end(&run);
}

static void without_a_callback_a_pause_outlasts_a_rebalance(void **state)
{
    struct run run = begin(state, 3, NULL, NULL);
    struct pst_message messages[3];
    struct stage *stage = *state;

    join_without_callback(&run);
    take(&run, messages, 0, 0);
    MUST(pst_consumer_pause(run.consumer, run.topic, 0, &error));
    join_without_callback(&run); /* an eager rebalance */
    WAIT_FOR((poll_nothing(&run), stage_events[PST_EVENT_STILL_PAUSED].count == 1));
    assert_true(is_paused(&run));
    begin_endless_rebalance(stage, &run);
    MUST_FAIL(PST_ERR_UNKNOWN_PARTITION, pst_consumer_resume(run.consumer, run.topic, 0, &error));
    proxy_set_hook(stage->proxy, NULL, NULL);
    take(&run, messages, 1, 2);
    end(&run);
}

static void resuming_the_assignment_during_a_rebalance_ends_the_pause(void **state)
{
    struct run run = begin(state, 3, NULL, NULL);
    const struct pst_partitions *assignment;
    struct pst_message messages[3];
    struct stage *stage = *state;

    join_without_callback(&run);
    take(&run, messages, 0, 0);
    MUST(pst_consumer_pause(run.consumer, run.topic, 0, &error));
    begin_endless_rebalance(stage, &run);
    MUST(pst_consumer_assignment(run.consumer, &assignment, &error));
    assert_int_equal(assignment->count, 0); /* the application finds nothing to resume */
    pst_result_free(assignment);
    proxy_set_hook(stage->proxy, NULL, NULL);
    take(&run, messages, 1, 2);
    end(&run);
}

static void a_reset_by_duration_starts_at_the_recent_records(void **state)
{
    struct run run = begin(state, 0, "auto.offset.reset=by_duration:pt1h30m", NULL);
    struct pst_message messages[4];
    struct pst_producer *producer;

    MUST(pst_producer_new(run.admin, NULL, NULL, &producer, &error));
    for (int hours = 3; hours >= 0; hours--) {
        struct pst_record record = {.topic = run.topic, .timestamp_ms = (time(NULL) - hours * 3600) * 1000};

        MUST(pst_produce_wait(producer, &record, NULL, NULL, &error));
    }
    pst_producer_free(producer);
    join(&run);
    take(&run, messages, 2, 3);
    end(&run);
}

/* ---- failures ---- */

/* The first ACL of a resource forbids everything else. */
static void allow(struct run *run, int resource, const char *principal, int operation)
{
    struct pst_new_acl acl = {
        .acl = {resource, PST_ACL_LITERAL, run->topic, principal, "*", operation, PST_ACL_ALLOW}};

    MUST(pst_create_acls(run->admin, &acl, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(acl.outcome.code, 0);
}

static void survive_refusal(void **state, const char *protocol, int resource, const char *describer)
{
    pst_err_t refusal = resource == PST_ACL_TOPIC ? PST_KAFKA_TOPIC_AUTHORIZATION_FAILED
                                                  : PST_KAFKA_GROUP_AUTHORIZATION_FAILED;
    struct run run = begin(state, 1, protocol, NULL);
    struct pst_message message;
    pst_err_t code;

    allow(&run, resource, describer, PST_ACL_DESCRIBE);
    join(&run);
    MUST_FAIL(refusal, pst_consumer_poll(run.consumer, STAGE_WAIT_MS, &message, &error));
    WAIT_FOR(stage_events[PST_EVENT_REFUSED].count > 0);
    allow(&run, resource, "User:*", PST_ACL_READ);
    code = pst_consumer_poll(run.consumer, STAGE_WAIT_MS, &message, &error);
    if (code == refusal) /* Metadata and the heartbeat may both have been refused */
        code = pst_consumer_poll(run.consumer, STAGE_WAIT_MS, &message, &error);
    MUST(code);
    assert_int_equal(message.offset, 0);
    end(&run);
}

static void a_missing_permission_is_reported_and_waited_for(void **state)
{
    for (int i = 0; i < 8; i++)
        survive_refusal(state, protocols[i % 2], i / 2 % 2 ? PST_ACL_GROUP : PST_ACL_TOPIC,
                        i / 4 ? "User:*" : "User:other");
}

static void failed_commits_are_reported_also_by_close(void **state)
{
    struct run run = begin(state, 1, MARKS, NULL);
    struct pst_message message;

    join(&run);
    take(&run, &message, 0, 0);
    allow(&run, PST_ACL_TOPIC, "User:*", PST_ACL_DESCRIBE);
    MUST(pst_consumer_mark(run.consumer, &message, &error));
    WAIT_FOR(stage_events[PST_EVENT_COMMIT_FAILED].count > 0);
    assert_int_equal(stage_events[PST_EVENT_COMMIT_FAILED].code, PST_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    MUST_FAIL(PST_KAFKA_TOPIC_AUTHORIZATION_FAILED, pst_consumer_close(run.consumer, STAGE_WAIT_MS, &error));
    end(&run);
}

static void a_missing_topic_gives_an_empty_assignment_and_an_event(void **state)
{
    for (int i = 0; i < 2; i++) {
        struct run run = begin(state, 0, protocols[i], NULL);

        run.topic = topic_name();
        join(&run);
        WAIT_FOR((poll_nothing(&run), run.rebalances[PST_REBALANCE_ASSIGNED] == 1));
        WAIT_FOR(stage_events[PST_EVENT_REFUSED].count == 1);
        assert_int_equal(stage_events[PST_EVENT_REFUSED].code, PST_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        end(&run);
    }
}

static void every_poll_repeats_a_fatal_error(void **state)
{
    struct run run = begin(state, 0, "session.timeout.ms=99", NULL);
    struct pst_message message;

    join(&run);
    for (int i = 0; i < 3; i++)
        MUST_FAIL(PST_KAFKA_INVALID_SESSION_TIMEOUT,
                  pst_consumer_poll(run.consumer, STAGE_WAIT_MS, &message, &error));
    end(&run);
    assert_int_equal(stage_events[PST_EVENT_FATAL].count, 1);
}

static enum proxy_verdict lose_heartbeats(struct proxy_frame *frame, void *arg)
{
    (void)arg;
    if (frame->api_key == API_CONSUMER_GROUP_HEARTBEAT)
        return PROXY_BREAK;
    return frame->api_key == API_HEARTBEAT ? PROXY_LOSE : PROXY_PASS;
}

static void a_member_that_is_cut_off_loses_its_partitions_and_returns(void **state)
{
    struct stage *stage = *state;

    for (int i = 0; i < 2; i++) {
        struct run run = begin(state, 0, protocols[i], "session.timeout.ms=1500");

        join(&run);
        WAIT_FOR((poll_nothing(&run), committed(&run) == 0));
        proxy_set_hook(stage->proxy, lose_heartbeats, NULL);
        WAIT_FOR((poll_nothing(&run), run.rebalances[PST_REBALANCE_LOST] > 0));
        proxy_set_hook(stage->proxy, NULL, NULL);
        put_all(run.admin, run.topic, 0, 0, 1, VALUE_BYTES);
        expect_values(run.consumer, 0, 1, VALUE_BYTES, 0);
        end(&run);
    }
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stage_reset)
    const struct CMUnitTest tests[] = {
        TEST(only_closing_commits_the_last_poll),
        TEST(commits_stop_at_the_first_unmarked_record),
        TEST(marks_survive_seeks_and_rebalances_without_skipping),
        TEST(an_explicit_commit_finishes_only_the_records_before_its_offset),
        TEST(workers_mark_while_the_consumer_polls),
        TEST(a_forgotten_mark_is_reported),
        TEST(the_background_never_commits_the_record_in_hand),
        TEST(the_descriptor_asks_for_a_poll_before_the_member_expires),
        TEST(a_commit_after_a_seek_has_the_new_position_or_fails),
        TEST(a_rebalance_ends_the_pause_of_an_application_with_a_callback),
        TEST(without_a_callback_a_pause_outlasts_a_rebalance),
        TEST(resuming_the_assignment_during_a_rebalance_ends_the_pause),
        TEST(a_reset_by_duration_starts_at_the_recent_records),
        TEST(a_missing_permission_is_reported_and_waited_for),
        TEST(failed_commits_are_reported_also_by_close),
        TEST(a_missing_topic_gives_an_empty_assignment_and_an_event),
        TEST(every_poll_repeats_a_fatal_error),
        TEST(a_member_that_is_cut_off_loses_its_partitions_and_returns),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
