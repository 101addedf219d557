/* Calls with a timeout of 0 go on in the background.  No request times out here, so a call that waited for a
 * blocked request would hang its test. */
#include "msg/share_fetch.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/stage.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_BYTES 20
#define RECORDS     6

static struct stage *stage;
static struct pst_client *admin;
static char input[64], output[64]; /* the input's name is also the group's */
static char id_setting[96];        /* of the newest member */
static struct pst_error error;

static int open_stage(void **state)
{
    static const char *const settings[] = {"group.initial.rebalance.delay.ms=0",
                                           "group.consumer.min.heartbeat.interval.ms=20",
                                           "group.consumer.heartbeat.interval.ms=20",
                                           "group.consumer.assignment.interval.ms=0",
                                           "group.share.min.heartbeat.interval.ms=50",
                                           "group.share.heartbeat.interval.ms=50",
                                           "group.share.assignment.interval.ms=0",
                                           "group.share.max.record.lock.duration.ms=600000",
                                           "group.share.record.lock.duration.ms=600000",
                                           "share.coordinator.write.timeout.ms=60000",
                                           NULL};

    stage_open(state, settings);
    stage = *state;
    admin =
        client_open(stage, "enable.partition.eof=true", "fetch.max.wait.ms=10", "retry.backoff.ms=5", NULL);
    return 0;
}

static int close_stage(void **state)
{
    pst_client_free(admin);
    return stage_close(state);
}

/* ---- the proxy ---- */

static _Atomic int blocked_api;
static _Atomic unsigned requests[128]; /* by API key, since the last call of block */

static enum proxy_verdict count_and_block(struct proxy_frame *frame, void *arg)
{
    (void)arg;
    if (frame->is_response)
        return PROXY_PASS;
    requests[frame->api_key % 128]++;
    return frame->api_key == blocked_api ? PROXY_BREAK : PROXY_PASS;
}

static void block(int api_key)
{
    proxy_set_hook(stage->proxy, NULL, NULL);
    for (size_t i = 0; i < 128; i++)
        requests[i] = 0;
    blocked_api = api_key;
    proxy_set_hook(stage->proxy, count_and_block, NULL);
}

static void unblock(void)
{
    blocked_api = -1;
}

/* ---- a service ---- */

struct service {
    struct pst_client *client;
    struct pst_producer *producer;
    struct pst_consumer *consumer;
    int producer_fd, consumer_fd;
};

static void await_readable(int fd)
{
    assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, STAGE_WAIT_MS), 1);
}

/* Repeats a transactional call as an event loop does. */
#define COLLECT(wanted, service, call)                                                                       \
    do {                                                                                                     \
        pst_err_t code_;                                                                                     \
        while ((code_ = (call)) == PST_ERR_TIMED_OUT) {                                                      \
            await_readable((service)->producer_fd);                                                          \
            MUST(pst_producer_poll((service)->producer, &error));                                            \
        }                                                                                                    \
        MUST_FAIL(wanted, code_);                                                                            \
    } while (0)

static void make_topics(int32_t partitions)
{
    stage_needs_own(stage);
    snprintf(input, sizeof input, "%s", topic_make(admin, partitions, NULL));
    snprintf(output, sizeof output, "%s", topic_make(admin, 1, NULL));
    for (int32_t p = 0; p < partitions; p++)
        put_all(admin, input, p, 0, RECORDS, VALUE_BYTES);
}

static struct pst_client *open_member_client(const char *first, const char *second)
{
    char group[80];

    snprintf(group, sizeof group, "group.id=%s", input);
    snprintf(id_setting, sizeof id_setting, "transactional.id=%s", topic_name());
    return client_open(stage, group, id_setting, "request.timeout.ms=600000", "delivery.timeout.ms=700000",
                       "auto.commit.interval.ms=600000", "heartbeat.interval.ms=20", "retry.backoff.ms=5",
                       "retry.backoff.max.ms=20", "reconnect.backoff.ms=5", "reconnect.backoff.max.ms=20",
                       "fetch.max.wait.ms=10", first, second, NULL);
}

static struct service join(const char *first, const char *second)
{
    struct service service = {.client = open_member_client(first, second)};

    MUST(pst_consumer_new(service.client, &service.consumer, &error));
    MUST(pst_consumer_fd(service.consumer, &service.consumer_fd, &error));
    MUST(pst_consumer_subscribe(service.consumer, &(const char *){input}, 1, NULL, NULL, &error));
    return service;
}

/* The service has an open transaction. */
static struct service start(const char *setting)
{
    struct service service;

    make_topics(1);
    service = join("enable.auto.commit=false", setting);
    MUST(pst_producer_new(service.client, NULL, NULL, &service.producer, &error));
    MUST(pst_producer_fd(service.producer, &service.producer_fd, &error));
    COLLECT(0, &service, pst_transactions_init(service.producer, 0, &error));
    MUST(pst_transaction_begin(service.producer, &error));
    return service;
}

static void stop_service(struct service *service)
{
    pst_consumer_free(service->consumer);
    pst_producer_free(service->producer);
    pst_client_free(service->client);
}

static struct pst_message next_record(struct service *service)
{
    struct pst_message message;
    pst_err_t code;

    while ((code = pst_consumer_poll(service->consumer, 0, &message, &error)) == PST_ERR_TIMED_OUT)
        await_readable(service->consumer_fd);
    MUST(code);
    return message;
}

static pst_err_t copy(struct service *service, struct pst_message message)
{
    struct pst_record record = {.topic = output, .value = message.value, .value_bytes = message.value_bytes};

    return pst_produce(service->producer, &record, NULL, &error);
}

static void copy_next(struct service *service, unsigned count)
{
    while (count-- > 0)
        MUST(copy(service, next_record(service)));
}

static pst_err_t commit(struct service *service)
{
    return pst_transaction_commit_consumed(service->producer, service->consumer, 0, &error);
}

static pst_err_t rewind_service(struct service *service)
{
    return pst_transaction_abort_and_rewind(service->producer, service->consumer, 0, &error);
}

static int64_t committed_count(void)
{
    const struct pst_group_offsets *offsets;
    int64_t sum = 0;

    MUST(pst_group_offsets(admin, input, NULL, 0, STAGE_WAIT_MS, &offsets, &error));
    for (size_t i = 0; i < offsets->count; i++)
        sum += offsets->offsets[i].offset;
    pst_result_free(offsets);
    return sum;
}

static bool has_open_output(void)
{
    const struct pst_producers *producers;
    bool is_open = false;

    MUST(pst_describe_producers(admin, &(struct pst_partition_name){output, 0}, 1, STAGE_WAIT_MS, &producers,
                                &error));
    for (size_t i = 0; i < producers->partitions[0].producer_count; i++)
        is_open |= producers->partitions[0].producers[i].transaction_start_offset >= 0;
    pst_result_free(producers);
    return is_open;
}

/* Expects that exactly the first `count` records are committed, as input and as output. */
static void expect_copies(unsigned count)
{
    struct pst_consumer *consumer;
    struct pst_message message;
    unsigned found = 0;
    pst_err_t code;

    WAIT_FOR(!has_open_output() && committed_count() == count);
    MUST(pst_consumer_new(admin, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &(struct pst_assignment){output, 0, 0}, 1, &error));
    while ((code = pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error)) == PST_ERR_NONE)
        assert_int_equal(strtoul(message.value, NULL, 10), found++);
    MUST_FAIL(PST_ERR_PARTITION_EOF, code);
    assert_int_equal(found, count);
    pst_consumer_free(consumer);
}

/* Copies the remaining records in a new transaction. */
static void finish(struct service *service, unsigned count)
{
    MUST(pst_transaction_begin(service->producer, &error));
    copy_next(service, count);
    COLLECT(0, service, commit(service));
    expect_copies(RECORDS);
    stop_service(service);
}

/* Starts a commit of two records, which gets as far as this request. */
static struct service start_blocked_commit(int api_key)
{
    struct service service = start(NULL);

    copy_next(&service, 2);
    block(api_key);
    MUST_FAIL(PST_ERR_TIMED_OUT, commit(&service));
    WAIT_FOR(requests[api_key] >= 2);
    MUST_FAIL(PST_ERR_TIMED_OUT, commit(&service));
    return service;
}

/* ---- transactions ---- */

static void a_commit_ends_without_its_repeat_and_excludes_other_calls(void **state)
{
    struct service service = start_blocked_commit(API_END_TXN);
    struct pst_consumer *other;

    (void)state;
    MUST(pst_consumer_new(service.client, &other, &error));
    for (int is_done = 0; is_done < 2; is_done++) {
        MUST_FAIL(KAFKA_INVALID_TXN_STATE, rewind_service(&service));
        MUST_FAIL(KAFKA_INVALID_TXN_STATE, pst_transaction_begin(service.producer, &error));
        MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_transaction_commit(service.producer, 0, &error));
        MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
                  pst_transaction_commit_consumed(service.producer, other, 0, &error));
        unblock();
        expect_copies(2);
    }
    pst_consumer_free(other);
    COLLECT(0, &service, commit(&service));
    finish(&service, RECORDS - 2);
}

static void an_abort_replaces_a_commit_that_waits_for_its_offsets_or_records(void **state)
{
    static const int api_keys[] = {API_TXN_OFFSET_COMMIT, API_PRODUCE};

    (void)state;
    for (int i = 0; i < 2; i++) {
        struct service service = start_blocked_commit(api_keys[i]);

        assert_int_equal(requests[API_END_TXN], 0);
        COLLECT(0, &service, rewind_service(&service));
        unblock();
        expect_copies(0);
        finish(&service, RECORDS);
    }
}

static void freeing_the_producer_aborts_a_commit_that_waits(void **state)
{
    struct service service = start_blocked_commit(API_TXN_OFFSET_COMMIT);

    (void)state;
    MUST(pst_producer_flush(service.producer, STAGE_WAIT_MS, &error));
    stop_service(&service);
    unblock();
    expect_copies(0);
}

static void a_record_whose_output_was_refused_during_a_commit_comes_again(void **state)
{
    struct service service = start_blocked_commit(API_TXN_OFFSET_COMMIT);

    (void)state;
    MUST_FAIL(KAFKA_INVALID_TXN_STATE, copy(&service, next_record(&service)));
    unblock();
    COLLECT(0, &service, commit(&service));
    expect_copies(2);
    MUST(pst_transaction_begin(service.producer, &error));
    copy_next(&service, 1);
    COLLECT(KAFKA_TRANSACTION_ABORTABLE, &service, commit(&service));
    COLLECT(0, &service, rewind_service(&service));
    finish(&service, RECORDS - 2);
}

static void a_rebalance_fails_a_commit_whose_offsets_are_late(void **state)
{
    struct service service = start_blocked_commit(API_TXN_OFFSET_COMMIT);

    (void)state;
    MUST(pst_consumer_subscribe(service.consumer, &(const char *){input}, 1, NULL, NULL, &error));
    while (next_record(&service).offset != 0) /* until the partition has come back */
        continue;
    unblock();
    COLLECT(PST_ERR_REVOKED, &service, commit(&service));
    COLLECT(0, &service, rewind_service(&service));
    expect_copies(0);
    finish(&service, RECORDS);
}

/* The steps at which a commit can wait. */
static const int commit_api_keys[] = {API_PRODUCE, API_TXN_OFFSET_COMMIT, API_END_TXN};

static void a_pending_commit_outlasts_a_kill_of_the_broker(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        struct service service = start_blocked_commit(commit_api_keys[i]);

        daemon_kill(stage->daemon);
        unblock();
        MUST_FAIL(PST_ERR_TIMED_OUT, commit(&service));
        stage_restart(stage);
        COLLECT(0, &service, commit(&service));
        finish(&service, RECORDS - 2);
    }
}

static void a_newer_producer_fences_a_pending_commit(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        struct service service = start_blocked_commit(commit_api_keys[i]);
        struct pst_client *other = client_open(stage, id_setting, "retry.backoff.ms=5", NULL);
        struct pst_producer *newer;
        pst_err_t code;

        MUST(pst_producer_new(other, NULL, NULL, &newer, &error));
        MUST(pst_transactions_init(newer, STAGE_WAIT_MS, &error));
        unblock();
        while ((code = commit(&service)) == PST_ERR_TIMED_OUT) {
            await_readable(service.producer_fd);
            pst_producer_poll(service.producer, NULL);
        }
        assert_int_not_equal(code, PST_ERR_NONE);
        MUST_FAIL(KAFKA_PRODUCER_FENCED, pst_transaction_abort(service.producer, STAGE_WAIT_MS, &error));
        expect_copies(0);
        pst_producer_free(newer);
        pst_client_free(other);
        stop_service(&service);
    }
}

static void a_commit_that_is_beyond_an_abort_outlasts_its_consumer(void **state)
{
    struct service service = start_blocked_commit(API_END_TXN);

    (void)state;
    pst_consumer_free(service.consumer);
    service.consumer = NULL;
    unblock();
    stop_service(&service); /* freeing the producer waits for the commit */
    expect_copies(2);
}

static void the_descriptor_asks_for_a_repeat_while_marks_are_missing(void **state)
{
    struct service service = start("enable.auto.offset.store=false");
    struct pst_message message = next_record(&service);

    (void)state;
    MUST(copy(&service, message));
    MUST(pst_producer_flush(service.producer, STAGE_WAIT_MS, &error));
    for (int i = 0; i < 5; i++) {
        MUST(pst_producer_poll(service.producer, &error));
        MUST_FAIL(PST_ERR_TIMED_OUT, commit(&service));
        await_readable(service.producer_fd);
    }
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_transaction_commit(service.producer, 0, &error));
    MUST(pst_consumer_mark(service.consumer, &message, &error));
    COLLECT(0, &service, commit(&service));
    expect_copies(1);
    stop_service(&service);
}

static pst_err_t send_offset(struct service *service, const struct pst_membership *group, int64_t offset)
{
    struct pst_commit commit = {.topic = input, .offset = offset, .leader_epoch = -1};

    return pst_transaction_send_offsets(service->producer, group, &commit, 1, 0, &error);
}

static void a_commit_waits_for_all_offsets_that_timed_out(void **state)
{
    struct service service = start(NULL);
    const struct pst_membership *group;

    (void)state;
    copy_next(&service, 3);
    MUST(pst_consumer_membership(service.consumer, &group, &error));
    block(-1);
    COLLECT(0, &service, send_offset(&service, group, 1));
    assert_int_equal(requests[API_TXN_OFFSET_COMMIT], 1);
    MUST(pst_producer_flush(service.producer, STAGE_WAIT_MS, &error));
    block(API_TXN_OFFSET_COMMIT);
    MUST_FAIL(PST_ERR_TIMED_OUT, send_offset(&service, group, 2));
    MUST_FAIL(PST_ERR_TIMED_OUT, send_offset(&service, group, 3));
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_transaction_commit(service.producer, 0, &error));
    WAIT_FOR(requests[API_TXN_OFFSET_COMMIT] >= 3);
    assert_int_equal(requests[API_END_TXN], 0);
    unblock();
    COLLECT(0, &service, pst_transaction_commit(service.producer, 0, &error));
    expect_copies(3);
    pst_result_free(group);

    MUST(pst_transaction_begin(service.producer, &error));
    copy_next(&service, 1);
    block(API_TXN_OFFSET_COMMIT);
    MUST_FAIL(PST_ERR_TIMED_OUT,
              send_offset(&service, &(struct pst_membership){input, "stranger", NULL, 7}, 4));
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_transaction_commit(service.producer, 0, &error));
    unblock();
    COLLECT(KAFKA_UNKNOWN_MEMBER_ID, &service, pst_transaction_commit(service.producer, 0, &error));
    COLLECT(0, &service, pst_transaction_abort(service.producer, 0, &error));
    expect_copies(3);
    stop_service(&service);
}

/* ---- the automatic commit ---- */

static size_t poll_for_partition_count(struct service *service)
{
    const struct pst_partitions *assignment;
    struct pst_message message;
    size_t count;

    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(service->consumer, 0, &message, &error));
    MUST(pst_consumer_assignment(service->consumer, &assignment, &error));
    count = assignment->count;
    pst_result_free(assignment);
    return count;
}

static void revoked_partitions_move_when_their_commit_has_ended(void **state)
{
    static const char *const protocols[] = {"partition.assignment.strategy=range",
                                            "partition.assignment.strategy=cooperative-sticky",
                                            "group.protocol=consumer"};

    (void)state;
    for (int i = 0; i < 3; i++) {
        struct service first, second;

        make_topics(2);
        first = join(protocols[i], NULL);
        for (int k = 0; k < 2 * RECORDS; k++)
            next_record(&first);
        block(API_OFFSET_COMMIT);
        second = join(protocols[i], NULL);
        WAIT_FOR(poll_for_partition_count(&first) < 2);
        WAIT_FOR((poll_for_partition_count(&second), requests[API_OFFSET_COMMIT] >= 5));
        assert_int_equal(poll_for_partition_count(&second), 0);
        unblock();
        WAIT_FOR(poll_for_partition_count(&first) * poll_for_partition_count(&second) == 1);
        assert_int_equal(committed_count(), 2 * RECORDS);
        stop_service(&first);
        stop_service(&second);
    }
}

static void a_close_commits_before_it_leaves(void **state)
{
    (void)state;
    for (int unsubscribes = 0; unsubscribes < 2; unsubscribes++) {
        struct service service;
        pst_err_t code;

        make_topics(1);
        service = join(NULL, NULL);
        next_record(&service);
        block(API_OFFSET_COMMIT);
        if (unsubscribes) { /* the commit is still that of a member */
            MUST(pst_consumer_subscribe(service.consumer, NULL, 0, NULL, NULL, &error));
            MUST(pst_consumer_assign(service.consumer, &(struct pst_assignment){output, 0, PST_OFFSET_STORED},
                                     1, &error));
        }
        MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_close(service.consumer, 0, &error));
        WAIT_FOR(requests[API_OFFSET_COMMIT] >= 3);
        assert_int_equal(requests[API_LEAVE_GROUP], 0);
        unblock();
        while ((code = pst_consumer_close(service.consumer, 0, &error)) == PST_ERR_TIMED_OUT)
            await_readable(service.consumer_fd);
        MUST(code);
        assert_int_not_equal(requests[API_LEAVE_GROUP], 0);
        assert_int_equal(committed_count(), 1);
        stop_service(&service);
    }
}

/* ---- share consumers ---- */

struct worker {
    struct pst_client *client;
    struct pst_share_consumer *consumer;
    int fd;
    struct pst_share_message jobs[RECORDS];
};

static struct worker start_worker(void)
{
    struct worker worker = {.client = open_member_client(NULL, NULL)};

    MUST(pst_share_consumer_new(worker.client, &worker.consumer, &error));
    MUST(pst_share_subscribe(worker.consumer, &(const char *){input}, 1, &error));
    MUST(pst_share_fd(worker.consumer, &worker.fd, &error));
    return worker;
}

static size_t take_jobs(struct worker *worker)
{
    size_t count;
    pst_err_t code;

    do
        await_readable(worker->fd);
    while ((code = pst_share_poll(worker->consumer, 0, worker->jobs, RECORDS, &count, &error)) ==
           PST_ERR_TIMED_OUT);
    MUST(code);
    return count;
}

static struct worker take_all_jobs(void)
{
    struct pst_commit start = {.topic = input};
    struct worker worker;

    make_topics(1);
    MUST(pst_alter_share_group_offsets(admin, input, &start, 1, STAGE_WAIT_MS, &error));
    worker = start_worker();
    assert_int_equal(take_jobs(&worker), RECORDS);
    return worker;
}

static void close_worker(struct worker *worker)
{
    pst_err_t code;

    while ((code = pst_share_consumer_close(worker->consumer, 0, &error)) == PST_ERR_TIMED_OUT)
        await_readable(worker->fd);
    MUST(code);
    pst_share_consumer_free(worker->consumer);
    pst_client_free(worker->client);
}

static pst_err_t fail_job(struct worker *worker, size_t index, enum pst_acknowledgement type,
                          int64_t delay_ms)
{
    return pst_share_fail(worker->consumer, &worker->jobs[index], type, index % 2 == 0 ? NULL : "odd",
                          delay_ms, &error);
}

static void each_failed_job_has_its_own_delay_even_at_a_close(void **state)
{
    struct worker worker = take_all_jobs();
    int64_t failed_ms = now_ms();

    (void)state;
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, fail_job(&worker, 0, PST_ACK_ACCEPT, PST_DELAY_DEFAULT));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, fail_job(&worker, 0, PST_ACK_REJECT, 1));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, fail_job(&worker, 0, PST_ACK_RELEASE, -2));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, fail_job(&worker, 0, PST_ACK_RELEASE, PST_DELAY_MAX_MS + 1));
    MUST(fail_job(&worker, 0, PST_ACK_RELEASE, PST_DELAY_MAX_MS));
    MUST(fail_job(&worker, 1, PST_ACK_RELEASE, PST_DELAY_MAX_MS));
    MUST(fail_job(&worker, 2, PST_ACK_RELEASE, 0));
    MUST(pst_share_acknowledge(worker.consumer, &worker.jobs[2], PST_ACK_ACCEPT, &error)); /* replaces it */
    MUST(fail_job(&worker, 3, PST_ACK_REJECT, PST_DELAY_DEFAULT));
    MUST(pst_share_acknowledge(worker.consumer, &worker.jobs[4], PST_ACK_ACCEPT, &error));
    MUST(fail_job(&worker, 5, PST_ACK_RELEASE, 400));
    close_worker(&worker);
    worker = start_worker();
    assert_int_equal(take_jobs(&worker), 1);
    assert_true(now_ms() - failed_ms >= 400);
    assert_int_equal(worker.jobs[0].record.offset, 5);
    assert_int_equal(worker.jobs[0].delivery_count, 2);
    MUST(fail_job(&worker, 0, PST_ACK_RELEASE, PST_DELAY_DEFAULT));
    assert_int_equal(take_jobs(&worker), 1);
    assert_int_equal(worker.jobs[0].delivery_count, 3);
    close_worker(&worker);
}

static void forget_extensions(void *message, struct arena *arena, void *arg)
{
    (void)arena, (void)arg;
    ((struct share_fetch_request *)message)->wants_undo = false;
}

static enum proxy_verdict respond_like_kafka(struct proxy_frame *frame, void *arg)
{
    struct share_fetch_request request;

    if (frame->api_key == API_SHARE_FETCH && !frame->is_response)
        rewrite_frame(frame, &share_fetch_request_schema, &request, forget_extensions, arg);
    return PROXY_PASS;
}

static void a_broker_without_delays_gets_none(void **state)
{
    struct worker worker;

    stage_needs_own(*state);
    proxy_set_hook(stage->proxy, respond_like_kafka, NULL);
    worker = take_all_jobs();
    MUST_FAIL(PST_ERR_UNSUPPORTED, fail_job(&worker, 1, PST_ACK_RELEASE, 1000));
    MUST(fail_job(&worker, 1, PST_ACK_RELEASE, PST_DELAY_DEFAULT));
    close_worker(&worker);
}

static _Atomic bool holds_responses;

static enum proxy_verdict hold_acknowledgements(struct proxy_frame *frame, void *arg)
{
    while (frame->api_key == API_SHARE_ACKNOWLEDGE && frame->is_response && holds_responses)
        pause_briefly();
    return count_and_block(frame, arg);
}

static void a_repeated_commit_keeps_a_renewal_that_waits_for_its_turn(void **state)
{
    struct worker worker = take_all_jobs();

    (void)state;
    block(-1);
    holds_responses = true;
    proxy_set_hook(stage->proxy, hold_acknowledgements, NULL);
    MUST(pst_share_acknowledge(worker.consumer, &worker.jobs[0], PST_ACK_ACCEPT, &error));
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_share_commit(worker.consumer, 0, &error));
    MUST(pst_share_acknowledge(worker.consumer, &worker.jobs[1], PST_ACK_RENEW, &error));
    for (int i = 0; i < 2; i++)
        MUST_FAIL(PST_ERR_TIMED_OUT, pst_share_commit(worker.consumer, 0, &error));
    holds_responses = false;
    MUST(pst_share_commit(worker.consumer, STAGE_WAIT_MS, &error));
    assert_int_equal(requests[API_SHARE_ACKNOWLEDGE], 2);
    close_worker(&worker);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stage_reset)
    const struct CMUnitTest tests[] = {
        TEST(a_commit_ends_without_its_repeat_and_excludes_other_calls),
        TEST(an_abort_replaces_a_commit_that_waits_for_its_offsets_or_records),
        TEST(freeing_the_producer_aborts_a_commit_that_waits),
        TEST(a_record_whose_output_was_refused_during_a_commit_comes_again),
        TEST(a_rebalance_fails_a_commit_whose_offsets_are_late),
        TEST(a_pending_commit_outlasts_a_kill_of_the_broker),
        TEST(a_newer_producer_fences_a_pending_commit),
        TEST(a_commit_that_is_beyond_an_abort_outlasts_its_consumer),
        TEST(the_descriptor_asks_for_a_repeat_while_marks_are_missing),
        TEST(a_commit_waits_for_all_offsets_that_timed_out),
        TEST(revoked_partitions_move_when_their_commit_has_ended),
        TEST(a_close_commits_before_it_leaves),
        TEST(each_failed_job_has_its_own_delay_even_at_a_close),
        TEST(a_broker_without_delays_gets_none),
        TEST(a_repeated_commit_keeps_a_renewal_that_waits_for_its_turn),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, close_stage);
}
