/* Several threads use a producer or a consumer while connections break.  The log must then agree with what
 * the library has reported.  The rules hold for every interleaving; ThreadSanitizer runs this test too. */
#include "common/bug.h"
#include "protocol/api.h"
#include "tests/harness/c/stage.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define PARTITIONS 5
#define WRITERS    3
#define RECORDS    (WRITERS * 3000)
#define TOO_LARGE  30000
#define QUICK_RETRIES                                                                                        \
    "retry.backoff.ms=2", "retry.backoff.max.ms=10", "reconnect.backoff.ms=2", "reconnect.backoff.max.ms=10"

static struct pst_error error;
static const char *topic;

static enum proxy_verdict break_sometimes(struct proxy_frame *frame, void *arg)
{
    static unsigned seed;

    (void)arg;
    return frame->api_key != API_JOIN_GROUP && rand_r(&seed) % 40 == 0 ? PROXY_BREAK : PROXY_PASS;
}

static void set_hook(const struct stage *stage, proxy_hook hook)
{
    if (stage->proxy != NULL)
        proxy_set_hook(stage->proxy, hook, NULL);
}

/* ---- producing ---- */

static struct report {
    unsigned count;
    pst_err_t code;
    int64_t offset;
    int transaction;
    bool is_in_log;
} reports[RECORDS];
static struct pst_producer *producer;
static _Atomic int next_writer, accepted, transaction;
static bool is_aborted[RECORDS];

static int number_in(const void *value)
{
    int number;

    memcpy(&number, value, sizeof number);
    return number;
}

static void note_report(const struct pst_delivery *delivery, void *arg)
{
    struct report *report = delivery->tag;
    struct pst_record record;

    (void)arg;
    BUG_ON(pst_delivery_record(delivery, &record, NULL) != 0 || number_in(record.value) != report - reports);
    *report = (struct report){report->count + 1, delivery->code, delivery->offset, transaction, false};
}

static void *write_records(void *arg)
{
    int first = next_writer++;
    unsigned seed = (unsigned)first;
    uint8_t value[TOO_LARGE];

    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (uint8_t)rand_r(&seed);
    for (int number = first; number < RECORDS; number += WRITERS) {
        struct pst_record record = {.topic = topic, .partition = PST_PARTITION_ANY, .value = value};
        pst_err_t code;

        record.value_bytes = number % 2500 == 100 ? TOO_LARGE : sizeof number + (size_t)rand_r(&seed) % 900;
        memcpy(value, &number, sizeof number);
        while ((code = pst_produce(producer, &record, &reports[number], NULL)) != PST_ERR_NONE) {
            BUG_ON(pst_err_is_fatal(code));
            pause_briefly();
        }
        accepted++;
    }
    return arg;
}

static void read_log(struct pst_client *client, int32_t partition)
{
    int64_t end = end_of(client, topic, partition);
    int next[WRITERS] = {0};
    struct pst_consumer *consumer;
    struct pst_message message;
    pst_err_t code;

    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &(struct pst_assignment){topic, partition, 0}, 1, &error));
    while ((code = pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error)) != PST_ERR_PARTITION_EOF ||
           message.offset < end) {
        int number;

        if (code == PST_ERR_PARTITION_EOF)
            continue;
        MUST(code);
        number = number_in(message.value);
        assert_in_range(number, next[number % WRITERS], RECORDS - 1);
        assert_false(reports[number].is_in_log);
        assert_true(reports[number].offset == message.offset || reports[number].offset == -1);
        next[number % WRITERS] = number + 1;
        reports[number].is_in_log = true;
    }
    pst_consumer_free(consumer);
}

enum interruption { PURGE_UNSENT, PURGE_ALL, END_TRANSACTION };

static void interrupt(enum interruption how)
{
    if (how != END_TRANSACTION) {
        MUST(pst_producer_purge(producer, how == PURGE_ALL ? PST_PURGE_ALL : PST_PURGE_UNSENT, &error));
        return;
    }
    is_aborted[transaction] =
        transaction % 3 == 2 || pst_transaction_commit(producer, STAGE_WAIT_MS, &error) != PST_ERR_NONE;
    if (is_aborted[transaction])
        MUST(pst_transaction_abort(producer, STAGE_WAIT_MS, &error));
    transaction++;
    MUST(pst_transaction_begin(producer, &error));
}

static void produce_with_interruptions(struct stage *stage, enum interruption how, const char *setting)
{
    struct pst_client *client = client_open(stage, QUICK_RETRIES, "buffer.memory=400000", setting, NULL);
    struct pst_client *reader = client_open(stage, "enable.partition.eof=true", "fetch.max.wait.ms=10",
                                            "isolation.level=read_committed", NULL);
    pthread_t writers[WRITERS];
    int fd, delivered = 0;

    memset(reports, 0, sizeof reports);
    memset(is_aborted, 0, sizeof is_aborted);
    next_writer = accepted = transaction = 0;
    topic = topic_make(reader, PARTITIONS, "max.message.bytes=12000", NULL);
    MUST(pst_producer_new(client, note_report, NULL, &producer, &error));
    if (how == PURGE_ALL)
        MUST(pst_producer_fd(producer, &fd, &error));
    if (how == END_TRANSACTION) {
        MUST(pst_transactions_init(producer, STAGE_WAIT_MS, &error));
        MUST(pst_transaction_begin(producer, &error));
    }
    set_hook(stage, break_sometimes);
    for (int i = 0; i < WRITERS; i++)
        assert_int_equal(pthread_create(&writers[i], NULL, write_records, NULL), 0);
    for (int next = 1000; accepted < RECORDS;) {
        pause_briefly();
        MUST(pst_producer_poll(producer, &error));
        if (accepted >= next || how == END_TRANSACTION) {
            interrupt(how);
            next = accepted + 1500;
        }
    }
    for (int i = 0; i < WRITERS; i++)
        pthread_join(writers[i], NULL);
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    interrupt(how);
    set_hook(stage, NULL);
    pst_producer_free(producer);
    if (how == END_TRANSACTION) { /* this waits for the last markers */
        MUST(pst_producer_new(client, NULL, NULL, &producer, &error));
        MUST(pst_transactions_init(producer, STAGE_WAIT_MS, &error));
        pst_producer_free(producer);
    }
    for (int32_t partition = 0; partition < PARTITIONS; partition++)
        read_log(reader, partition);
    for (const struct report *it = reports; it < reports + RECORDS; it++) {
        assert_int_equal(it->count, 1);
        if (how == END_TRANSACTION)
            assert_int_equal(it->is_in_log, !is_aborted[it->transaction]);
        else if (how == PURGE_UNSENT || it->code != PST_ERR_PURGED)
            assert_int_equal(it->is_in_log, it->code == PST_ERR_NONE);
        delivered += it->is_in_log;
    }
    print_message("%d of %d records are in the log\n", delivered, RECORDS);
    pst_client_free(client);
    pst_client_free(reader);
}

static void the_log_has_the_delivered_records_once_and_in_order(void **state)
{
    produce_with_interruptions(*state, PURGE_UNSENT, "max.block.ms=0");
    produce_with_interruptions(*state, PURGE_UNSENT, "compression.type=lz4");
    produce_with_interruptions(*state, PURGE_ALL, "linger.ms=0");
}

static void the_log_has_exactly_the_committed_transactions(void **state)
{
    produce_with_interruptions(*state, END_TRANSACTION, "transactional.id=threads");
}

/* ---- consuming ---- */

#define JOBS      2000 /* in each partition */
#define JOB_BYTES 200
#define HANDFUL   50

static _Atomic bool is_done[PARTITIONS][JOBS], is_over;

struct handful {
    pthread_t thread;
    struct pst_consumer *consumer;
    const struct pst_message *jobs[HANDFUL];
    size_t count;
};

static void *finish_jobs(void *arg)
{
    const struct handful *handful = arg;

    for (size_t i = handful->count; i-- > 0;) {
        const struct pst_message *job = handful->jobs[i];

        if (i == 0)
            pause_briefly();
        BUG_ON(strtol(job->value, NULL, 10) != job->offset);
        is_done[job->partition][job->offset] = true;
        pst_consumer_mark(handful->consumer, job, NULL);
        pst_message_release(job);
    }
    return NULL;
}

static void hand_out(struct pst_consumer *consumer, struct handful *handful)
{
    struct pst_message messages[HANDFUL];

    handful->consumer = consumer;
    BUG_ON(pst_err_is_fatal(pst_consumer_poll_batch(consumer, 10, messages, HANDFUL, &handful->count, NULL)));
    for (size_t i = 0; i < handful->count; i++)
        BUG_ON(pst_consumer_keep(consumer, &messages[i], &handful->jobs[i], NULL) != 0);
    BUG_ON(pthread_create(&handful->thread, NULL, finish_jobs, handful) != 0);
    if (handful->count > 0 && messages[0].offset % 3 == 0) {
        pst_consumer_pause(consumer, topic, messages[0].partition, NULL);
        pst_consumer_resume(consumer, topic, messages[0].partition, NULL);
    }
}

/* Now and then, the member leaves and joins again while its workers are busy. */
static void *be_member(void *client)
{
    struct pst_consumer *consumer;
    size_t taken = JOBS;

    BUG_ON(pst_consumer_new(client, &consumer, NULL) != 0);
    while (!is_over) {
        struct handful handfuls[3];

        for (int i = 0; i < 3; i++) {
            hand_out(consumer, &handfuls[i]);
            taken += handfuls[i].count;
        }
        if (taken >= JOBS) {
            pst_consumer_subscribe(consumer, NULL, 0, NULL, NULL, NULL);
            BUG_ON(pst_consumer_subscribe(consumer, &topic, 1, NULL, NULL, NULL) != 0);
            taken = 0;
        }
        for (int i = 0; i < 3; i++)
            pthread_join(handfuls[i].thread, NULL);
    }
    pst_consumer_free(consumer);
    return NULL;
}

static int count_committed_jobs(struct pst_client *client)
{
    const struct pst_group_offsets *found;
    int count = 0;

    MUST(pst_group_offsets(client, topic, NULL, 0, STAGE_WAIT_MS, &found, &error));
    for (size_t i = 0; i < found->count; i++)
        for (int64_t offset = 0; offset < found->offsets[i].offset; offset++, count++)
            assert_true(is_done[found->offsets[i].partition][offset]);
    pst_result_free(found);
    return count;
}

static void no_commit_passes_an_unfinished_record(void **state)
{
    static const char *const protocols[] = {"group.protocol=classic", "group.protocol=consumer"};

    for (int p = 0; p < 2; p++) {
        struct pst_client *admin =
            client_open(*state, QUICK_RETRIES, "compression.type=lz4", "batch.size=4000", NULL);
        struct pst_client *clients[2];
        pthread_t members[2];
        char group[80];

        topic = topic_make(admin, PARTITIONS, NULL);
        snprintf(group, sizeof group, "group.id=%s", topic);
        for (int32_t partition = 0; partition < PARTITIONS; partition++)
            put_all(admin, topic, partition, 0, JOBS, JOB_BYTES);
        for (int i = 0; i < PARTITIONS * JOBS; i++)
            is_done[i / JOBS][i % JOBS] = false;
        is_over = false;
        set_hook(*state, break_sometimes);
        for (int i = 0; i < 2; i++) {
            clients[i] = client_open(
                *state, QUICK_RETRIES, group, protocols[p], "enable.auto.offset.store=false",
                "auto.offset.reset=earliest", "auto.commit.interval.ms=10", "heartbeat.interval.ms=50",
                "session.timeout.ms=6000", "fetch.max.bytes=8000", "fetch.max.wait.ms=10", NULL);
            assert_int_equal(pthread_create(&members[i], NULL, be_member, clients[i]), 0);
        }
        WAIT_FOR(count_committed_jobs(admin) == PARTITIONS * JOBS);
        set_hook(*state, NULL);
        is_over = true;
        for (int i = 0; i < 2; i++) {
            pthread_join(members[i], NULL);
            pst_client_free(clients[i]);
        }
        pst_client_free(admin);
    }
}

static int open_stage(void **state)
{
    static const char *const settings[] = {"group.initial.rebalance.delay.ms=0",
                                           "group.consumer.min.heartbeat.interval.ms=50",
                                           "group.consumer.heartbeat.interval.ms=50",
                                           "group.consumer.min.session.timeout.ms=6000",
                                           "group.consumer.session.timeout.ms=6000",
                                           "group.consumer.assignment.interval.ms=0",
                                           NULL};

    return stage_open(state, settings);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_log_has_the_delivered_records_once_and_in_order, stage_reset),
        cmocka_unit_test_teardown(the_log_has_exactly_the_committed_transactions, stage_reset),
        cmocka_unit_test_teardown(no_commit_passes_an_unfinished_record, stage_reset),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
