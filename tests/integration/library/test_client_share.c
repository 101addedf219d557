/* The share consumer of libpenstock against a real broker. */
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/stage.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#define VALUE_BYTES 20
#define ROOM        16

static const char *const settings[] = {"offsets.topic.num.partitions=1",
                                       "share.coordinator.state.topic.num.partitions=1",
                                       "share.coordinator.write.timeout.ms=60000",
                                       "group.share.min.heartbeat.interval.ms=50",
                                       "group.share.heartbeat.interval.ms=50",
                                       "group.share.assignment.interval.ms=0",
                                       "group.share.delivery.count.limit=10",
                                       "group.share.max.record.lock.duration.ms=600000",
                                       "group.share.record.lock.duration.ms=600000",
                                       NULL};

static struct pst_error error;

/* A topic, and a share group of the same name that starts at offset 0. */
struct queue {
    const struct stage *stage;
    struct pst_client *client;
    char topic[128];
    char group_setting[160];
};

struct worker {
    struct pst_client *client;
    struct pst_share_consumer *consumer;
    struct pst_share_message messages[ROOM];
    size_t count;
};

static int open_stage(void **state)
{
    return stage_open(state, settings);
}

static struct queue open_queue(void **state, int32_t partitions)
{
    struct queue queue = {.stage = *state, .client = client_open(*state, "compression.type=lz4", NULL)};

    snprintf(queue.topic, sizeof queue.topic, "%s", topic_make(queue.client, partitions, NULL));
    snprintf(queue.group_setting, sizeof queue.group_setting, "group.id=%s", queue.topic);
    for (int32_t i = 0; i < partitions; i++) {
        struct pst_commit start = {.topic = queue.topic, .partition = i};

        MUST(pst_alter_share_group_offsets(queue.client, queue.topic, &start, 1, STAGE_WAIT_MS, &error));
        assert_int_equal(start.outcome.code, 0);
    }
    return queue;
}

static void start_worker(struct worker *worker, const struct queue *queue, const char *setting)
{
    const char *topic = queue->topic;

    worker->client = client_open(queue->stage, queue->group_setting, "fetch.max.wait.ms=50", setting, NULL);
    MUST(pst_share_consumer_new(worker->client, &worker->consumer, &error));
    MUST(pst_share_subscribe(worker->consumer, &topic, 1, &error));
}

static void stop_worker(struct worker *worker)
{
    pst_share_consumer_free(worker->consumer);
    pst_client_free(worker->client);
}

static void take(struct worker *worker, size_t room)
{
    MUST(pst_share_poll(worker->consumer, STAGE_WAIT_MS, worker->messages, room, &worker->count, &error));
}

static void acknowledge_all(struct worker *worker, enum pst_acknowledgement type)
{
    for (size_t i = 0; i < worker->count; i++)
        MUST(pst_share_acknowledge(worker->consumer, &worker->messages[i], type, &error));
}

static int64_t lag_of(const struct queue *queue)
{
    const struct pst_share_offsets *found;
    int64_t lag = 0;

    MUST(pst_share_group_offsets(queue->client, queue->topic, STAGE_WAIT_MS, &found, &error));
    for (size_t i = 0; i < found->count; i++)
        lag += found->offsets[i].lag < 0 ? INT32_MAX : found->offsets[i].lag;
    pst_result_free(found);
    return lag;
}

static size_t members_of(const struct queue *queue)
{
    const char *group = queue->topic;
    const struct pst_group_infos *found;
    size_t count;

    MUST(pst_describe_groups(queue->client, &group, 1, STAGE_WAIT_MS, &found, &error));
    assert_string_equal(found->groups[0].type, "share");
    count = found->groups[0].member_count;
    pst_result_free(found);
    return count;
}

static void each_acknowledgement_has_its_effect(void **state)
{
    struct queue queue = open_queue(state, 1);
    struct pst_share_message old;
    struct worker a;

    put_all(queue.client, queue.topic, 0, 0, 5, VALUE_BYTES);
    start_worker(&a, &queue, NULL);
    take(&a, ROOM);
    assert_int_equal(a.count, 5);
    assert_memory_equal(a.messages[3].record.value, value_of(3, VALUE_BYTES), VALUE_BYTES);
    old = a.messages[0];
    MUST(pst_share_acknowledge(a.consumer, &a.messages[0], PST_ACK_ACCEPT, &error));
    MUST(pst_share_acknowledge(a.consumer, &a.messages[1], PST_ACK_REJECT, &error));
    MUST(pst_share_acknowledge(a.consumer, &a.messages[2], PST_ACK_RENEW, &error));
    MUST(pst_share_commit(a.consumer, STAGE_WAIT_MS, &error));
    assert_int_equal(lag_of(&queue), 3);
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_share_acknowledge(a.consumer, &old, PST_ACK_RELEASE, &error));
    MUST(pst_share_acknowledge(a.consumer, &a.messages[2], PST_ACK_ACCEPT, &error));
    MUST(pst_share_acknowledge(a.consumer, &a.messages[3], PST_ACK_RELEASE, &error));
    take(&a, ROOM); /* the poll releases offset 4, which has no acknowledgement */
    assert_int_equal(a.count, 2);
    assert_true(a.messages[0].record.offset == 3 && a.messages[1].record.offset == 4);
    assert_true(a.messages[0].delivery_count == 2 && a.messages[1].delivery_count == 2);
    acknowledge_all(&a, PST_ACK_ACCEPT);
    pst_share_wakeup(a.consumer);
    MUST_FAIL(PST_ERR_WOKEN_UP, pst_share_poll(a.consumer, STAGE_WAIT_MS, a.messages, 1, &a.count, &error));
    MUST_FAIL(KAFKA_NON_EMPTY_GROUP,
              pst_delete_share_group_offsets(queue.client, queue.topic, queue.topic, STAGE_WAIT_MS, &error));
    MUST(pst_share_consumer_close(a.consumer, STAGE_WAIT_MS, &error));
    assert_int_equal(lag_of(&queue), 0);
    assert_int_equal(members_of(&queue), 0);
    MUST(pst_delete_share_group_offsets(queue.client, queue.topic, queue.topic, STAGE_WAIT_MS, &error));
    stop_worker(&a);
    pst_client_free(queue.client);
}

static void members_split_one_batch_and_markers_are_skipped(void **state)
{
    struct queue queue = open_queue(state, 1);
    struct pst_client *writer = client_open(*state, "transactional.id=shared", NULL);
    struct pst_producer *producer;
    struct worker a, b;

    MUST(pst_producer_new(writer, NULL, NULL, &producer, &error));
    MUST(pst_transactions_init(producer, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_begin(producer, &error));
    put_values(producer, queue.topic, 0, 0, 7, VALUE_BYTES);
    MUST(pst_transaction_commit(producer, STAGE_WAIT_MS, &error));
    WAIT_FOR(end_of(queue.client, queue.topic, 0) == 8);
    start_worker(&a, &queue, NULL);
    start_worker(&b, &queue, NULL);
    take(&a, 3);
    take(&b, ROOM);
    assert_true(a.count == 3 && b.count == 4 && b.messages[0].record.offset == 3);
    acknowledge_all(&b, PST_ACK_ACCEPT);
    stop_worker(&a);
    take(&b, ROOM);
    assert_true(b.count == 3 && b.messages[0].record.offset == 0);
    acknowledge_all(&b, PST_ACK_ACCEPT);
    MUST(pst_share_commit(b.consumer, STAGE_WAIT_MS, &error));
    assert_int_equal(lag_of(&queue), 0);
    stop_worker(&b);
    pst_producer_free(producer);
    pst_client_free(writer);
    pst_client_free(queue.client);
}

static void a_commit_reports_a_lost_session(void **state)
{
    struct stage *stage = *state;
    struct queue queue;
    struct worker a;

    stage_needs_own(stage);
    queue = open_queue(state, 1);
    put_all(queue.client, queue.topic, 0, 0, 2, VALUE_BYTES);
    start_worker(&a, &queue, NULL);
    take(&a, ROOM);
    daemon_kill(stage->daemon);
    stage_restart(stage);
    acknowledge_all(&a, PST_ACK_ACCEPT);
    assert_int_not_equal(pst_share_commit(a.consumer, STAGE_WAIT_MS, &error), 0);
    assert_non_null(strstr(error.text, "may come again"));
    take(&a, ROOM);
    assert_int_equal(a.messages[0].record.offset, 0);
    acknowledge_all(&a, PST_ACK_ACCEPT);
    MUST(pst_share_commit(a.consumer, STAGE_WAIT_MS, &error));
    stop_worker(&a);
    pst_client_free(queue.client);
}

static enum proxy_verdict break_some_responses(struct proxy_frame *frame, void *arg)
{
    _Atomic unsigned *seen = arg;
    bool is_ours = frame->api_key == API_SHARE_FETCH || frame->api_key == API_SHARE_GROUP_HEARTBEAT;

    return frame->is_response && is_ours && ++*seen % 5 == 0 && *seen < 30 ? PROXY_BREAK : PROXY_PASS;
}

static void no_record_is_lost_over_bad_connections(void **state)
{
    static _Atomic unsigned seen;
    const struct stage *stage = *state;
    bool accepted[3][100] = {0};
    struct worker workers[2];
    struct queue queue;
    unsigned left = 300;
    int64_t end_ms = now_ms() + 2 * STAGE_WAIT_MS;

    stage_needs_own(stage);
    queue = open_queue(state, 3);
    for (int32_t i = 0; i < 3; i++)
        put_all(queue.client, queue.topic, i, 0, 100, VALUE_BYTES);
    proxy_set_hook(stage->proxy, break_some_responses, &seen);
    start_worker(&workers[0], &queue, "retry.backoff.ms=5");
    start_worker(&workers[1], &queue, "retry.backoff.ms=5");
    for (unsigned turn = 0; lag_of(&queue) > 0; turn++) {
        struct worker *worker = &workers[turn % 2];
        pst_err_t code = pst_share_poll(worker->consumer, 10, worker->messages, ROOM, &worker->count, &error);

        assert_true((code == 0 || code == PST_ERR_TIMED_OUT) && now_ms() < end_ms);
        for (size_t i = 0; i < worker->count; i++) {
            bool *done = &accepted[worker->messages[i].record.partition][worker->messages[i].record.offset];

            left -= !*done;
            *done = true;
        }
        acknowledge_all(worker, PST_ACK_ACCEPT);
    }
    assert_true(left == 0 && seen >= 10);
    stop_worker(&workers[0]);
    stop_worker(&workers[1]);
    pst_client_free(queue.client);
}

static void a_member_that_does_not_poll_leaves_until_it_does(void **state)
{
    struct queue queue = open_queue(state, 1);
    struct worker a;

    put_all(queue.client, queue.topic, 0, 0, 2, VALUE_BYTES);
    start_worker(&a, &queue, "max.poll.interval.ms=20");
    take(&a, 1);
    acknowledge_all(&a, PST_ACK_ACCEPT);
    WAIT_FOR(members_of(&queue) == 0);
    take(&a, 1);
    assert_int_equal(a.messages[0].record.offset, 1);
    stop_worker(&a);
    pst_client_free(queue.client);
}

static uint64_t open_connections_of(struct pst_client *client)
{
    struct pst_client_stats stats;

    pst_client_stats(client, &stats, sizeof stats);
    return stats.connections_open;
}

static void a_connection_that_holds_a_lock_is_not_idle(void **state)
{
    struct queue queue = open_queue(state, 1);
    struct pst_client *witness;
    struct worker a;

    put_all(queue.client, queue.topic, 0, 0, 1, VALUE_BYTES);
    start_worker(&a, &queue, "connections.max.idle.ms=500");
    take(&a, 1);
    witness = client_open(*state, "connections.max.idle.ms=1500", NULL);
    assert_int_equal(partitions_of(witness, queue.topic), 1);
    WAIT_FOR(open_connections_of(witness) == 0);
    acknowledge_all(&a, PST_ACK_ACCEPT);
    MUST(pst_share_commit(a.consumer, STAGE_WAIT_MS, &error));
    stop_worker(&a);
    pst_client_free(witness);
    pst_client_free(queue.client);
}

static void mistakes_are_named(void **state)
{
    struct queue queue = open_queue(state, 1);
    struct pst_commit commit = {.topic = queue.topic, .leader_epoch = -1};
    struct worker a;

    MUST_FAIL(PST_ERR_INVALID_CONFIG, pst_share_consumer_new(queue.client, &a.consumer, &error));
    MUST(pst_alter_group_offsets(queue.client, "consumers", &commit, 1, STAGE_WAIT_MS, &error));
    strcpy(queue.group_setting, "group.id=consumers");
    start_worker(&a, &queue, NULL);
    MUST_FAIL(KAFKA_GROUP_ID_NOT_FOUND,
              pst_share_poll(a.consumer, STAGE_WAIT_MS, a.messages, 1, &a.count, &error));
    assert_non_null(strstr(error.text, "not a share group"));
    stop_worker(&a);
    pst_client_free(queue.client);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stage_reset)
    const struct CMUnitTest tests[] = {
        TEST(each_acknowledgement_has_its_effect),
        TEST(members_split_one_batch_and_markers_are_skipped),
        TEST(a_commit_reports_a_lost_session),
        TEST(no_record_is_lost_over_bad_connections),
        TEST(a_member_that_does_not_poll_leaves_until_it_does),
        TEST(a_connection_that_holds_a_lock_is_not_idle),
        TEST(mistakes_are_named),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
