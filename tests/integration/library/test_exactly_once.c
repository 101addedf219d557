/* Transactions that commit a consumer's offsets: each input record must reach the output once. */
#include "client/consumer/consumer.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/stage.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_BYTES 20
#define PARTITIONS  2
#define EACH        10 /* records in each partition */
#define RECORDS     (PARTITIONS * EACH)
#define MARKS       "enable.auto.offset.store=false"
#define NO_MARKS    "enable.auto.offset.store=true"
#define EAGER       "partition.assignment.strategy=range"

static const char *const assignors[] = {
    EAGER, "partition.assignment.strategy=roundrobin", "partition.assignment.strategy=sticky",
    "partition.assignment.strategy=cooperative-sticky", "group.protocol=consumer"};
#define ASSIGNORS (sizeof assignors / sizeof assignors[0])

static struct stage *stage;
static struct pst_client *admin;
static char input[64], output[64]; /* the input's name is also the group's */
static struct pst_error error;

static int open_stage(void **state)
{
    static const char *const settings[] = {
        "group.initial.rebalance.delay.ms=0", "group.consumer.min.heartbeat.interval.ms=20",
        "group.consumer.heartbeat.interval.ms=20", "group.consumer.assignment.interval.ms=0", NULL};

    stage_open(state, settings);
    stage = *state;
    admin = client_open(stage, "isolation.level=read_committed", "enable.partition.eof=true",
                        "fetch.max.wait.ms=10", NULL);
    return 0;
}

static int close_stage(void **state)
{
    pst_client_free(admin);
    return stage_close(state);
}

static void make_topics(void)
{
    snprintf(input, sizeof input, "%s", topic_make(admin, PARTITIONS, NULL));
    snprintf(output, sizeof output, "%s", topic_make(admin, 1, NULL));
    for (int32_t p = 0; p < PARTITIONS; p++)
        put_all(admin, input, p, (unsigned)p * EACH, EACH, VALUE_BYTES);
}

/* One instance of a service.  It always has an open transaction. */
struct member {
    struct pst_client *client;
    struct pst_consumer *consumer;
    struct pst_producer *producer;
    bool has_marks;
};

static void join(struct member *member, const char *assignor, const char *setting,
                 pst_rebalance_fn on_rebalance)
{
    char group[80], id[96];

    snprintf(group, sizeof group, "group.id=%s", input);
    snprintf(id, sizeof id, "transactional.id=%s", topic_name());
    member->has_marks = strcmp(setting, MARKS) == 0;
    member->client = client_open(stage, group, id, "enable.auto.commit=false", "auto.offset.reset=earliest",
                                 "heartbeat.interval.ms=20", "retry.backoff.ms=5", "retry.backoff.max.ms=20",
                                 "fetch.max.wait.ms=10", assignor, setting, NULL);
    MUST(pst_producer_new(member->client, NULL, NULL, &member->producer, &error));
    MUST(pst_transactions_init(member->producer, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_begin(member->producer, &error));
    MUST(pst_consumer_new(member->client, &member->consumer, &error));
    MUST(pst_consumer_subscribe(member->consumer, &(const char *){input}, 1, on_rebalance, member, &error));
}

static void leave(struct member *member)
{
    pst_consumer_free(member->consumer);
    pst_producer_free(member->producer);
    pst_client_free(member->client);
}

/* Any thread. */
static pst_err_t process(struct member *member, const struct pst_message *message)
{
    struct pst_record record = {
        .topic = output, .value = message->value, .value_bytes = message->value_bytes};
    pst_err_t code = pst_produce(member->producer, &record, NULL, NULL);

    if (member->has_marks)
        (code == PST_ERR_NONE ? pst_consumer_mark : pst_consumer_mark_failed)(member->consumer, message,
                                                                              NULL);
    return code;
}

static void process_available(struct member *member)
{
    struct pst_message message;
    pst_err_t code;

    while ((code = pst_consumer_poll(member->consumer, 0, &message, &error)) == PST_ERR_NONE)
        MUST(process(member, &message));
    MUST_FAIL(PST_ERR_TIMED_OUT, code);
}

static void process_next(struct member *member, unsigned count)
{
    struct pst_message message;

    while (count-- > 0) {
        MUST(pst_consumer_poll(member->consumer, STAGE_WAIT_MS, &message, &error));
        MUST(process(member, &message));
    }
}

/* Polls a record for a worker that has not begun yet. */
static const struct pst_message *hold_next(struct member *member)
{
    const struct pst_message *kept;
    struct pst_message message;

    MUST(pst_consumer_poll(member->consumer, STAGE_WAIT_MS, &message, &error));
    MUST(pst_consumer_keep(member->consumer, &message, &kept, &error));
    return kept;
}

static pst_err_t commit(struct member *member, int64_t timeout_ms)
{
    pst_err_t code = pst_transaction_commit_consumed(member->producer, member->consumer, timeout_ms, &error);

    return code != PST_ERR_NONE ? code : pst_transaction_begin(member->producer, &error);
}

static pst_err_t rewind_member(struct member *member, int64_t timeout_ms)
{
    pst_err_t code = pst_transaction_abort_and_rewind(member->producer, member->consumer, timeout_ms, &error);

    return code != PST_ERR_NONE ? code : pst_transaction_begin(member->producer, &error);
}

static void run_transaction(struct member *member)
{
    pst_err_t code;

    process_available(member);
    code = commit(member, STAGE_WAIT_MS);
    MUST(code == PST_ERR_REVOKED ? rewind_member(member, STAGE_WAIT_MS) : code);
}

static size_t partition_count(struct member *member)
{
    const struct pst_partitions *assignment;
    size_t count;

    MUST(pst_consumer_assignment(member->consumer, &assignment, &error));
    count = assignment->count;
    pst_result_free(assignment);
    return count;
}

/* Returns how many input records the group has committed. */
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

static void expect_each_record_once(void)
{
    unsigned counts[RECORDS] = {0};
    struct pst_consumer *consumer;
    struct pst_message message;
    pst_err_t code;

    WAIT_FOR(committed_count() == RECORDS && !has_open_output());
    MUST(pst_consumer_new(admin, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &(struct pst_assignment){output, 0, 0}, 1, &error));
    while ((code = pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error)) == PST_ERR_NONE)
        counts[strtoul(message.value, NULL, 10) % RECORDS]++;
    MUST_FAIL(PST_ERR_PARTITION_EOF, code);
    pst_consumer_free(consumer);
    for (unsigned i = 0; i < RECORDS; i++)
        assert_int_equal(counts[i], 1);
}

static void finish(struct member *member)
{
    WAIT_FOR((run_transaction(member), committed_count() == RECORDS));
    leave(member);
    expect_each_record_once();
}

/* Neither member commits meanwhile. */
static void await_balance(struct member *first, struct member *second)
{
    WAIT_FOR((process_available(first), process_available(second),
              partition_count(first) == 1 && partition_count(second) == 1));
}

/* ---- rebalances ---- */

static void a_rebalance_fails_the_transaction_with_every_assignor(void **state)
{
    (void)state;
    for (size_t i = 0; i < ASSIGNORS; i++) {
        struct member first, second;

        make_topics();
        join(&first, assignors[i], i % 2 ? MARKS : NO_MARKS, NULL);
        process_next(&first, 3);
        MUST(commit(&first, STAGE_WAIT_MS));
        process_next(&first, RECORDS - 3);
        join(&second, assignors[i], NO_MARKS, NULL);
        await_balance(&first, &second);
        MUST_FAIL(PST_ERR_REVOKED, commit(&first, STAGE_WAIT_MS));
        MUST_FAIL(PST_ERR_REVOKED, pst_transaction_commit(first.producer, STAGE_WAIT_MS, &error));
        MUST(rewind_member(&first, STAGE_WAIT_MS));
        run_transaction(&second);
        leave(&second);
        finish(&first);
    }
}

static void commit_at_revocation(struct pst_consumer *consumer, enum pst_rebalance event,
                                 const struct pst_partition_name *partitions, size_t count, void *member)
{
    (void)consumer, (void)partitions, (void)count;
    if (event == PST_REBALANCE_REVOKED)
        MUST(commit(member, STAGE_WAIT_MS));
}

static void a_commit_in_the_rebalance_callback_keeps_the_work(void **state)
{
    (void)state;
    for (size_t i = ASSIGNORS - 3; i < ASSIGNORS; i++) {
        struct member first, second;

        make_topics();
        join(&first, assignors[i], MARKS, commit_at_revocation);
        process_next(&first, RECORDS);
        join(&second, assignors[i], NO_MARKS, NULL);
        await_balance(&first, &second);
        MUST(commit(&first, STAGE_WAIT_MS));
        expect_each_record_once();
        leave(&first);
        leave(&second);
    }
}

static void the_coordinator_refuses_a_member_that_has_not_seen_its_loss(void **state)
{
    (void)state;
    for (size_t i = ASSIGNORS - 2; i < ASSIGNORS; i++) {
        struct member slow, other;

        make_topics();
        join(&slow, assignors[i], "max.poll.interval.ms=500", NULL);
        process_next(&slow, 1);
        join(&other, assignors[i], NO_MARKS, NULL);
        WAIT_FOR((run_transaction(&other), committed_count() == RECORDS));
        MUST_FAIL(PST_ERR_REVOKED, commit(&slow, STAGE_WAIT_MS));
        MUST(rewind_member(&slow, STAGE_WAIT_MS));
        leave(&other);
        WAIT_FOR((run_transaction(&slow), partition_count(&slow) == PARTITIONS));
        finish(&slow);
    }
}

/* ---- workers ---- */

struct late_job {
    struct member *member;
    const struct pst_message *message;
};

static void *process_late(void *arg)
{
    const struct late_job *job = arg;

    process(job->member, job->message);
    pst_message_release(job->message);
    return NULL;
}

static void a_commit_waits_for_the_workers(void **state)
{
    struct member member;
    struct late_job job = {.member = &member};
    pthread_t worker;

    (void)state;
    make_topics();
    join(&member, EAGER, MARKS, NULL);
    job.message = hold_next(&member);
    process_next(&member, RECORDS - 1);
    MUST_FAIL(PST_ERR_TIMED_OUT, commit(&member, 100));
    assert_non_null(strstr(error.text, "offset 0 is not marked"));
    assert_int_equal(pthread_create(&worker, NULL, process_late, &job), 0);
    MUST(commit(&member, PST_TIMEOUT_INFINITE));
    pthread_join(worker, NULL);
    expect_each_record_once();
    leave(&member);
}

/* The first record's report stands for a worker that produces after the commit has begun to wait. */
static void produce_then_mark(const struct pst_delivery *delivery, void *arg)
{
    const struct late_job *job = arg;

    if (delivery->tag == NULL)
        pst_produce(job->member->producer, &(struct pst_record){.topic = output}, arg, NULL);
    else
        pst_consumer_mark(job->member->consumer, job->message, NULL);
}

/* Returns the new producer's client, which the caller frees. */
static struct pst_client *replace_producer(struct late_job *job, const char *setting,
                                           pst_delivery_fn on_delivery)
{
    struct pst_client *client;
    char id[96];

    pst_producer_free(job->member->producer);
    snprintf(id, sizeof id, "transactional.id=%s", topic_name());
    client = client_open(stage, id, setting, NULL);
    MUST(pst_producer_new(client, on_delivery, job, &job->member->producer, &error));
    return client;
}

static void a_commit_gets_the_delivery_reports_that_mark_records(void **state)
{
    (void)state;
    for (int has_fd = 0; has_fd < 2; has_fd++) {
        struct member member;
        struct late_job job = {.member = &member};
        struct pst_client *client;
        int fd;

        make_topics();
        join(&member, EAGER, MARKS, NULL);
        client = replace_producer(&job, has_fd ? "linger.ms=5" : "linger.ms=80000", produce_then_mark);
        if (has_fd)
            MUST(pst_producer_fd(member.producer, &fd, &error));
        MUST(pst_transactions_init(member.producer, STAGE_WAIT_MS, &error));
        MUST(pst_transaction_begin(member.producer, &error));
        job.message = hold_next(&member);
        MUST(pst_produce(member.producer, &(struct pst_record){.topic = output}, NULL, &error));
        MUST(commit(&member, STAGE_WAIT_MS));
        pst_message_release(job.message);
        leave(&member);
        pst_client_free(client);
    }
}

static void a_rewind_waits_for_the_workers_of_revoked_partitions(void **state)
{
    const struct pst_message *held;
    struct member member;

    (void)state;
    make_topics();
    join(&member, EAGER, MARKS, NULL);
    held = hold_next(&member);
    process_next(&member, RECORDS - 1);
    MUST(pst_consumer_subscribe(member.consumer, &(const char *){input}, 1, NULL, NULL, &error));
    process_next(&member, RECORDS); /* the same partitions have come back */
    MUST_FAIL(PST_ERR_REVOKED, commit(&member, STAGE_WAIT_MS));
    MUST(pst_consumer_commit(member.consumer, &(struct pst_commit){0}, 0, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_abort(member.producer, STAGE_WAIT_MS, &error));
    MUST_FAIL(PST_ERR_TIMED_OUT, rewind_member(&member, 100));
    assert_int_equal(process(&member, held), KAFKA_INVALID_TXN_STATE);
    pst_message_release(held);
    MUST(rewind_member(&member, STAGE_WAIT_MS));
    finish(&member);
}

static void a_failed_record_fails_its_transaction_and_comes_again(void **state)
{
    const struct pst_message *held;
    struct member member;

    (void)state;
    make_topics();
    join(&member, EAGER, MARKS, NULL);
    process_next(&member, 4);
    MUST(commit(&member, STAGE_WAIT_MS));
    held = hold_next(&member);
    process_next(&member, RECORDS - 5);
    MUST(pst_consumer_mark_failed(member.consumer, held, &error));
    pst_message_release(held);
    MUST_FAIL(KAFKA_TRANSACTION_ABORTABLE, commit(&member, STAGE_WAIT_MS));
    MUST(rewind_member(&member, STAGE_WAIT_MS));
    finish(&member);
}

static void fail_on_delivery(const struct pst_delivery *delivery, void *arg)
{
    const struct late_job *job = arg;

    (void)delivery;
    pst_consumer_mark_failed(job->member->consumer, job->message, NULL);
}

/* The output lingers until the commit flushes it, so its report comes while the commit waits. */
static void a_record_that_fails_during_the_commit_fails_the_transaction(void **state)
{
    struct member member;
    struct late_job job = {.member = &member};
    struct pst_client *client;

    (void)state;
    make_topics();
    join(&member, EAGER, MARKS, NULL);
    client = replace_producer(&job, "linger.ms=80000", fail_on_delivery);
    MUST(pst_transactions_init(member.producer, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_begin(member.producer, &error));
    job.message = hold_next(&member);
    MUST(pst_produce(member.producer, &(struct pst_record){.topic = output}, NULL, &error));
    MUST_FAIL(KAFKA_TRANSACTION_ABORTABLE, commit(&member, STAGE_WAIT_MS));
    assert_non_null(strstr(error.text, "marked as failed"));
    pst_message_release(job.message);
    leave(&member);
    pst_client_free(client);
}

static void no_other_commit_passes_a_failed_record(void **state)
{
    const struct pst_message *held;
    struct member member;

    (void)state;
    make_topics();
    join(&member, EAGER, MARKS, NULL);
    held = hold_next(&member);
    process_next(&member, RECORDS - 1);
    MUST(pst_consumer_mark_failed(member.consumer, held, &error));
    pst_message_release(held);
    MUST(pst_consumer_commit(member.consumer, NULL, 0, STAGE_WAIT_MS, &error));
    assert_int_equal(committed_count(), EACH);
    leave(&member);
}

/* ---- failures and mistakes ---- */

/* Without a committed offset, a seek to PST_OFFSET_STORED would go to the end. */
static void a_rewind_returns_to_the_first_record_of_a_new_group(void **state)
{
    struct member member;

    (void)state;
    make_topics();
    join(&member, EAGER, "auto.offset.reset=latest", NULL);
    WAIT_FOR((process_available(&member), partition_count(&member) == PARTITIONS));
    for (int32_t p = 0; p < PARTITIONS; p++)
        MUST(pst_consumer_seek(member.consumer, input, p, 0, &error));
    process_next(&member, RECORDS);
    MUST(rewind_member(&member, STAGE_WAIT_MS));
    finish(&member);
}

static enum proxy_verdict break_responses(struct proxy_frame *frame, void *api_key)
{
    return frame->is_response && frame->api_key == *(const int *)api_key ? PROXY_BREAK : PROXY_PASS;
}

static void a_commit_without_a_response_is_repeated(void **state)
{
    static int api_keys[] = {API_TXN_OFFSET_COMMIT, API_END_TXN};
    struct member member;

    stage_needs_own(*state);
    make_topics();
    join(&member, EAGER, NO_MARKS, NULL);
    for (int i = 0; i < 2; i++) {
        process_next(&member, 5);
        proxy_set_hook(stage->proxy, break_responses, &api_keys[i]);
        MUST_FAIL(PST_ERR_TIMED_OUT, commit(&member, 300));
        proxy_set_hook(stage->proxy, NULL, NULL);
        MUST(commit(&member, STAGE_WAIT_MS));
    }
    process_next(&member, 5);
    MUST(rewind_member(&member, STAGE_WAIT_MS));
    finish(&member);
}

static void an_abort_without_a_rewind_skips_nothing(void **state)
{
    struct member member;

    (void)state;
    make_topics();
    join(&member, EAGER, NO_MARKS, NULL);
    process_next(&member, 5);
    MUST(pst_transaction_abort(member.producer, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_begin(member.producer, &error));
    process_next(&member, 5);
    MUST_FAIL(KAFKA_TRANSACTION_ABORTABLE, commit(&member, STAGE_WAIT_MS));
    MUST(rewind_member(&member, STAGE_WAIT_MS));
    finish(&member);
}

static void automatic_commits_are_refused(void **state)
{
    struct member member;

    (void)state;
    make_topics();
    join(&member, EAGER, "enable.auto.commit=true", NULL);
    MUST_FAIL(PST_ERR_INVALID_CONFIG, commit(&member, STAGE_WAIT_MS));
    MUST_FAIL(PST_ERR_INVALID_CONFIG, rewind_member(&member, STAGE_WAIT_MS));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_transaction_commit_consumed(member.producer, NULL, 0, &error));
    leave(&member);
}

/* ---- offsets that the application tracks ---- */

static pst_err_t send_all_offsets(struct member *member)
{
    const struct pst_commit commits[PARTITIONS] = {{input, 0, EACH, -1}, {input, 1, EACH, -1}};
    const struct pst_membership *group;
    pst_err_t code;

    MUST(pst_consumer_membership(member->consumer, &group, &error));
    assert_in_range(group->generation, 1, 100); /* applications also use it as a fencing token */
    code = pst_transaction_send_offsets(member->producer, group, commits, PARTITIONS, STAGE_WAIT_MS, &error);
    pst_result_free(group);
    return code;
}

static void restart_transaction(struct member *member)
{
    MUST(pst_transaction_abort(member->producer, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_begin(member->producer, &error));
}

static void own_offsets_are_refused_if_their_records_were_read_twice(void **state)
{
    struct member member;

    (void)state;
    make_topics();
    join(&member, EAGER, NO_MARKS, NULL);
    process_next(&member, RECORDS);
    MUST(pst_consumer_subscribe(member.consumer, &(const char *){input}, 1, NULL, NULL, &error));
    process_next(&member, RECORDS);
    for (int attempt = 0; attempt < 2; attempt++) {
        MUST_FAIL(KAFKA_ILLEGAL_GENERATION, send_all_offsets(&member));
        MUST_FAIL(KAFKA_ILLEGAL_GENERATION, pst_transaction_commit(member.producer, STAGE_WAIT_MS, &error));
        restart_transaction(&member);
    }
    for (int32_t p = 0; p < PARTITIONS; p++)
        MUST(pst_consumer_seek(member.consumer, input, p, 0, &error));
    process_next(&member, RECORDS);
    MUST(send_all_offsets(&member));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, rewind_member(&member, STAGE_WAIT_MS));
    MUST(pst_transaction_commit(member.producer, STAGE_WAIT_MS, &error));
    expect_each_record_once();
    leave(&member);
}

static void restart_at_revocation(struct pst_consumer *consumer, enum pst_rebalance event,
                                  const struct pst_partition_name *partitions, size_t count, void *member)
{
    (void)consumer, (void)partitions, (void)count;
    if (event != PST_REBALANCE_ASSIGNED)
        restart_transaction(member);
}

static void own_offsets_after_a_rebalance_callback_need_only_their_partitions(void **state)
{
    struct member first, second;

    (void)state;
    make_topics();
    join(&first, EAGER, NO_MARKS, restart_at_revocation);
    process_next(&first, RECORDS);
    join(&second, EAGER, NO_MARKS, NULL);
    await_balance(&first, &second);
    MUST_FAIL(KAFKA_ILLEGAL_GENERATION, send_all_offsets(&first));
    assert_non_null(strstr(error.text, "is not assigned"));
    restart_transaction(&first);
    leave(&second);
    WAIT_FOR((process_available(&first), partition_count(&first) == PARTITIONS));
    MUST(send_all_offsets(&first));
    leave(&first);
}

/* Does what an assignment, a poll and a revocation do to a cursor.  Returns how many cursors await marks. */
static size_t revoke_unmarked(struct pst_consumer *consumer, size_t times)
{
    size_t count = 0;

    for (size_t i = 0; i < times; i++) {
        struct cursor *cursor = cursor_new(consumer, output, 0);

        assert_true(unfinished_add(&cursor->unfinished, &(struct pst_message){.generation = 1}, 1));
        pthread_mutex_lock(&consumer->lock);
        assert_true(cursors_reserve(consumer, 1));
        cursor_assign(consumer, cursor, 1);
        cursor_unassign(consumer, cursor);
        pthread_mutex_unlock(&consumer->lock);
    }
    LIST_FOR_EACH (link, &consumer->revoked)
        count++;
    return count;
}

static void an_application_that_never_marks_keeps_few_revoked_partitions(void **state)
{
    enum { MANY = 50000 };
    struct member member;
    size_t kept;

    (void)state;
    make_topics();
    join(&member, EAGER, MARKS, NULL);
    kept = revoke_unmarked(member.consumer, MANY);
    assert_in_range(kept, 1, MANY - 1);
    MUST_FAIL(PST_ERR_TIMED_OUT, commit(&member, 0));
    assert_int_equal(revoke_unmarked(member.consumer, MANY), kept + MANY);
    leave(&member);
}

/* A cooperative member owns its revoked partitions until its callbacks have returned. */
static void commit_after_revocation(struct pst_consumer *consumer, enum pst_rebalance event,
                                    const struct pst_partition_name *partitions, size_t count, void *arg)
{
    struct member *member = arg;

    (void)consumer, (void)partitions, (void)count;
    if (event != PST_REBALANCE_ASSIGNED || partition_count(member) != 1 || committed_count() > 0)
        return;
    MUST(send_all_offsets(member));
    MUST(pst_transaction_commit(member->producer, STAGE_WAIT_MS, &error));
}

static void own_offsets_are_accepted_until_the_member_has_released_their_partitions(void **state)
{
    const char *cooperative = "partition.assignment.strategy=cooperative-sticky";
    struct member first, second;

    (void)state;
    make_topics();
    join(&first, cooperative, NO_MARKS, commit_after_revocation);
    process_next(&first, RECORDS);
    join(&second, cooperative, NO_MARKS, NULL);
    await_balance(&first, &second);
    expect_each_record_once();
    leave(&first);
    leave(&second);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stage_reset)
    const struct CMUnitTest tests[] = {
        TEST(a_rebalance_fails_the_transaction_with_every_assignor),
        TEST(a_commit_in_the_rebalance_callback_keeps_the_work),
        TEST(the_coordinator_refuses_a_member_that_has_not_seen_its_loss),
        TEST(a_commit_waits_for_the_workers),
        TEST(a_commit_gets_the_delivery_reports_that_mark_records),
        TEST(a_rewind_waits_for_the_workers_of_revoked_partitions),
        TEST(a_failed_record_fails_its_transaction_and_comes_again),
        TEST(a_record_that_fails_during_the_commit_fails_the_transaction),
        TEST(no_other_commit_passes_a_failed_record),
        TEST(a_rewind_returns_to_the_first_record_of_a_new_group),
        TEST(a_commit_without_a_response_is_repeated),
        TEST(an_abort_without_a_rewind_skips_nothing),
        TEST(automatic_commits_are_refused),
        TEST(own_offsets_are_refused_if_their_records_were_read_twice),
        TEST(own_offsets_after_a_rebalance_callback_need_only_their_partitions),
        TEST(an_application_that_never_marks_keeps_few_revoked_partitions),
        TEST(own_offsets_are_accepted_until_the_member_has_released_their_partitions),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, close_stage);
}
