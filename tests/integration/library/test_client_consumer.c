/* The consumer of libpenstock with manually assigned partitions against a real daemon, through a proxy
 * that drops frames, corrupts them and breaks connections. */
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/stage.h"

#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_BYTES 100

static const char *const settings[] = {"auto.create.topics.enable=false", NULL};

static int open_stage(void **state)
{
    return stage_open(state, settings);
}

static struct pst_consumer *consumer_open(struct pst_client *client, const char *topic, int32_t partition,
                                          int64_t offset)
{
    struct pst_assignment assignment = {topic, partition, offset};
    struct pst_consumer *consumer;
    struct pst_error error;

    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &assignment, 1, &error));
    return consumer;
}

/* The next record must be value_of(number) at that offset. */
static void expect_next(struct pst_consumer *consumer, int64_t offset)
{
    expect_values(consumer, (unsigned)offset, 1, VALUE_BYTES, offset);
}

/* ---- positions ---- */

static void every_start_gives_the_records_from_there_on(void **state)
{
    static const struct {
        int64_t start;
        int64_t first;
    } starts[] = {{0, 0}, {PST_OFFSET_BEGINNING, 0}, {37, 37}, {99, 99}};
    struct pst_client *client = client_open(*state, NULL);
    const char *topic = topic_make(client, 1, NULL);
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;
    int64_t position = -1;

    put_all(client, topic, 0, 0, 100, VALUE_BYTES);
    for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++) {
        consumer = consumer_open(client, topic, 0, starts[i].start);
        expect_values(consumer, (unsigned)starts[i].first, (unsigned)(100 - starts[i].first), VALUE_BYTES,
                      starts[i].first);
        MUST(pst_consumer_position(consumer, topic, 0, &position, &error));
        assert_int_equal(position, 100);
        pst_consumer_free(consumer);
    }
    consumer = consumer_open(client, topic, 0, PST_OFFSET_END);
    WAIT_FOR(pst_consumer_position(consumer, topic, 0, &position, &error) == 0);
    assert_int_equal(position, 100);
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 0, &message, &error));
    put_all(client, topic, 0, 100, 1, VALUE_BYTES);
    expect_next(consumer, 100);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void a_seek_drops_what_was_fetched_ahead(void **state)
{
    static const int64_t list_offsets[] = {500, 3, 999, 0, 420, 421, 10};
    struct pst_client *client = client_open(*state, "max.partition.fetch.bytes=5000", NULL);
    const char *topic = topic_make(client, 1, NULL);
    struct pst_consumer *consumer;
    struct pst_error error;
    int64_t position;

    put_all(client, topic, 0, 0, 1000, VALUE_BYTES);
    consumer = consumer_open(client, topic, 0, 0);
    for (size_t i = 0; i < sizeof list_offsets / sizeof list_offsets[0]; i++) {
        MUST(pst_consumer_seek(consumer, topic, 0, list_offsets[i], &error));
        MUST(pst_consumer_position(consumer, topic, 0, &position, &error));
        assert_int_equal(position, list_offsets[i]);
        expect_next(consumer, list_offsets[i]);
    }
    MUST_FAIL(PST_ERR_UNKNOWN_PARTITION, pst_consumer_seek(consumer, topic, 1, 0, &error));
    MUST_FAIL(PST_ERR_UNKNOWN_PARTITION, pst_consumer_seek(consumer, "other", 0, 0, &error));
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_consumer_seek(consumer, topic, 0, -7, &error));
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void a_seek_by_time_finds_the_first_record_at_or_after_it(void **state)
{
    struct pst_client *client = client_open(*state, "batch.size=300", NULL);
    const char *topic = topic_make(client, 1, NULL);
    struct pst_record record = PST_RECORD_INIT;
    struct pst_producer *producer;
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;
    int64_t position = -1;

    MUST(pst_producer_new(client, NULL, NULL, &producer, &error));
    record.topic = topic;
    for (int i = 0; i < 50; i++) {
        record.timestamp_ms = 1700000000000 + i * 10;
        MUST(pst_produce(producer, &record, NULL, &error));
    }
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    pst_producer_free(producer);
    consumer = consumer_open(client, topic, 0, 0);
    MUST(pst_consumer_seek_time(consumer, topic, 0, 1700000000000 + 201, &error));
    MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    assert_int_equal(message.offset, 21);
    MUST(pst_consumer_seek_time(consumer, topic, 0, 1700000000000 + 200, &error));
    MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    assert_int_equal(message.offset, 20);
    MUST(pst_consumer_seek_time(consumer, topic, 0, 1800000000000, &error));
    WAIT_FOR(pst_consumer_position(consumer, topic, 0, &position, &error) == 0);
    assert_int_equal(position, 50);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void a_paused_partition_rests_and_goes_on_where_it_was(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    const char *topic = topic_make(client, 2, NULL);
    struct pst_assignment both[] = {{topic, 0, 0}, {topic, 1, 0}};
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;
    unsigned seen[2] = {0, 0};

    put_all(client, topic, 0, 0, 200, VALUE_BYTES);
    put_all(client, topic, 1, 0, 200, VALUE_BYTES);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, both, 2, &error));
    while (seen[0] == 0) {
        MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
        assert_int_equal(message.offset, seen[message.partition]++);
    }
    MUST(pst_consumer_pause(consumer, topic, 0, &error));
    while (seen[1] < 200) {
        MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
        assert_int_equal(message.partition, 1);
        assert_int_equal(message.offset, seen[1]++);
    }
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 20, &message, &error));
    MUST(pst_consumer_resume(consumer, topic, 0, &error));
    expect_values(consumer, seen[0], 200 - seen[0], VALUE_BYTES, seen[0]);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static bool becomes_readable(int fd, int timeout_ms)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms) == 1;
}

static void the_descriptor_is_readable_until_all_records_are_polled(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    const char *topic = topic_make(client, 1, NULL);
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;
    int64_t next = 0;
    int fd;

    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_fd(consumer, &fd, &error));
    MUST(pst_consumer_assign(consumer, &(struct pst_assignment){topic, 0, 0}, 1, &error));
    for (unsigned round = 1; round <= 3; round++) {
        assert_false(becomes_readable(fd, 0));
        put_all(client, topic, 0, (unsigned)next, 100, VALUE_BYTES);
        while (next < round * 100) {
            assert_true(becomes_readable(fd, STAGE_WAIT_MS));
            while (pst_consumer_poll(consumer, 0, &message, &error) == PST_ERR_NONE)
                assert_int_equal(message.offset, next++);
            assert_int_equal(error.code, PST_ERR_TIMED_OUT);
        }
    }
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void *wake_consumer_in_poll(void *arg)
{
    pause_briefly(); /* either order is valid; this makes the interesting one likely */
    pst_consumer_wakeup(arg);
    return NULL;
}

static void a_wakeup_ends_one_poll_without_a_timeout(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;
    pthread_t waker;

    MUST(pst_consumer_new(client, &consumer, &error));
    assert_int_equal(pthread_create(&waker, NULL, wake_consumer_in_poll, consumer), 0);
    MUST_FAIL(PST_ERR_WOKEN_UP, pst_consumer_poll(consumer, PST_TIMEOUT_INFINITE, &message, &error));
    pthread_join(waker, NULL);
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 0, &message, &error));
    pst_consumer_wakeup(consumer);
    MUST_FAIL(PST_ERR_WOKEN_UP, pst_consumer_poll(consumer, 0, &message, &error));
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void a_new_assignment_replaces_the_old_one(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    const char *topic = topic_make(client, 2, NULL);
    struct pst_assignment second = {topic, 1, 5};
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;

    put_all(client, topic, 0, 0, 100, VALUE_BYTES);
    put_all(client, topic, 1, 0, 10, VALUE_BYTES);
    consumer = consumer_open(client, topic, 0, 0);
    expect_next(consumer, 0);
    MUST(pst_consumer_assign(consumer, &second, 1, &error));
    expect_values(consumer, 5, 5, VALUE_BYTES, 5);
    MUST_FAIL(PST_ERR_UNKNOWN_PARTITION, pst_consumer_seek(consumer, topic, 0, 0, &error));
    MUST(pst_consumer_assign(consumer, NULL, 0, &error));
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 0, &message, &error));
    pst_consumer_free(consumer);
    pst_client_free(client);
}

/* ---- positions outside the log ---- */

static void remove_before(struct pst_client *client, const char *topic, int64_t offset)
{
    struct pst_record_deletion deletion = {.topic = topic, .before_offset = offset};
    struct pst_error error;

    MUST(pst_delete_records(client, &deletion, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(deletion.outcome.code, 0);
    assert_int_equal(deletion.low_watermark, offset);
}

static void an_offset_outside_the_log_is_reset_as_configured(void **state)
{
    struct pst_client *client = client_open(*state, "auto.offset.reset=earliest", NULL);
    struct pst_client *strict = client_open(*state, "auto.offset.reset=none", NULL);
    const char *topic = topic_make(client, 1, NULL);
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;

    put_all(client, topic, 0, 0, 100, VALUE_BYTES);
    remove_before(client, topic, 40);
    consumer = consumer_open(client, topic, 0, 7);
    expect_next(consumer, 40);
    MUST(pst_consumer_seek(consumer, topic, 0, 1000, &error));
    expect_next(consumer, 40);
    pst_consumer_free(consumer);
    consumer = consumer_open(strict, topic, 0, 7);
    MUST_FAIL(KAFKA_OFFSET_OUT_OF_RANGE, pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    assert_string_equal(message.topic, topic);
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 20, &message, &error)); /* reported only once */
    MUST(pst_consumer_seek(consumer, topic, 0, 41, &error));
    expect_next(consumer, 41);
    MUST(pst_consumer_seek(consumer, topic, 0, PST_OFFSET_RESET, &error));
    MUST_FAIL(PST_ERR_NO_OFFSET, pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    pst_consumer_free(consumer);
    pst_client_free(strict);
    pst_client_free(client);
}

static void the_end_is_reported_once_each_time_it_is_reached(void **state)
{
    struct pst_client *client = client_open(*state, "enable.partition.eof=true", NULL);
    const char *topic = topic_make(client, 1, NULL);
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;
    int64_t low, high, stable;

    put_all(client, topic, 0, 0, 10, VALUE_BYTES);
    consumer = consumer_open(client, topic, 0, 0);
    for (int64_t end = 10; end < 13; end++) {
        expect_values(consumer, end == 10 ? 0 : (unsigned)end - 1, end == 10 ? 10 : 1, VALUE_BYTES,
                      end == 10 ? 0 : end - 1);
        MUST_FAIL(PST_ERR_PARTITION_EOF, pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
        assert_int_equal(message.offset, end);
        assert_string_equal(message.topic, topic);
        MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 0, &message, &error));
        MUST(pst_consumer_bounds(consumer, topic, 0, &low, &high, &stable, &error));
        assert_int_equal(low, 0);
        assert_int_equal(high, end);
        assert_int_equal(stable, end);
        put_all(client, topic, 0, (unsigned)end, 1, VALUE_BYTES);
    }
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void partitions_take_turns_when_a_fetch_has_no_room_for_all(void **state)
{
    enum { PARTITIONS = 3, RECORDS = 200 };
    struct pst_client *client = client_open(*state, "fetch.max.bytes=10000", "batch.size=1000", NULL);
    struct pst_assignment assignments[PARTITIONS];
    const char *topic = topic_make(client, PARTITIONS, NULL);
    unsigned counts[PARTITIONS] = {0};
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_error error;

    for (int32_t p = 0; p < PARTITIONS; p++) {
        put_all(client, topic, p, 0, RECORDS, 500);
        assignments[p] = (struct pst_assignment){topic, p, 0};
    }
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, assignments, PARTITIONS, &error));
    while (counts[0] < RECORDS && counts[1] < RECORDS && counts[2] < RECORDS) {
        MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
        counts[message.partition]++;
    }
    for (int p = 0; p < PARTITIONS; p++)
        assert_in_range(counts[p], RECORDS / 2, RECORDS);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void a_missing_topic_is_reported_once_and_read_when_it_exists(void **state)
{
    struct pst_client *client = client_open(*state, "allow.auto.create.topics=false", NULL);
    struct pst_new_topic later = {.name = topic_name(), .partitions = 1, .replication_factor = -1};
    struct pst_consumer *consumer = consumer_open(client, later.name, 0, 0);
    struct pst_message message;
    struct pst_error error;

    MUST_FAIL(KAFKA_UNKNOWN_TOPIC_OR_PARTITION, pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    assert_string_equal(message.topic, later.name);
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 100, &message, &error));
    MUST(pst_create_topics(client, &later, 1, false, STAGE_WAIT_MS, &error));
    assert_int_equal(later.outcome.code, 0);
    put_all(client, later.name, 0, 0, 3, VALUE_BYTES);
    expect_values(consumer, 0, 3, VALUE_BYTES, 0);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void a_missing_partition_is_reported_and_read_when_it_is_added(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    const char *topic = topic_make(client, 1, NULL);
    struct pst_more_partitions more = {.topic = topic, .partitions = 2};
    struct pst_consumer *consumer = consumer_open(client, topic, 1, 0);
    struct pst_message message;
    struct pst_error error;

    MUST_FAIL(PST_ERR_UNKNOWN_PARTITION, pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    assert_int_equal(message.partition, 1);
    MUST(pst_create_partitions(client, &more, 1, false, STAGE_WAIT_MS, &error));
    assert_int_equal(more.outcome.code, 0);
    WAIT_FOR(partitions_of(client, topic) == 2);
    put_all(client, topic, 1, 0, 3, VALUE_BYTES);
    expect_values(consumer, 0, 3, VALUE_BYTES, 0);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

/* ---- volume ---- */

static void many_partitions_come_whole_through_small_fetches(void **state)
{
    enum { PARTITIONS = 20, EACH = 500, BYTES = 1000, BATCH = 64 };
    struct pst_client *client =
        client_open(*state, "fetch.max.bytes=100000", "max.partition.fetch.bytes=20000", NULL);
    const char *topic = topic_make(client, PARTITIONS, NULL);
    struct pst_assignment all[PARTITIONS];
    struct pst_message messages[BATCH];
    unsigned seen[PARTITIONS] = {0};
    struct pst_consumer *consumer;
    struct pst_error error;
    size_t count;

    for (int32_t p = 0; p < PARTITIONS; p++) {
        all[p] = (struct pst_assignment){topic, p, PST_OFFSET_BEGINNING};
        put_all(client, topic, p, 0, EACH, BYTES);
    }
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, all, PARTITIONS, &error));
    for (unsigned total = 0; total < PARTITIONS * EACH; total += (unsigned)count) {
        MUST(pst_consumer_poll_batch(consumer, STAGE_WAIT_MS, messages, BATCH, &count, &error));
        assert_in_range(count, 1, BATCH);
        for (size_t i = 0; i < count; i++) {
            assert_int_equal(messages[i].partition, messages[0].partition);
            assert_int_equal(messages[i].offset, seen[messages[i].partition]);
            assert_memory_equal(messages[i].value, value_of(seen[messages[i].partition]++, BYTES), BYTES);
        }
    }
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void a_record_larger_than_every_limit_comes_all_the_same(void **state)
{
    struct pst_client *client =
        client_open(*state, "fetch.max.bytes=10", "max.partition.fetch.bytes=10", NULL);
    const char *topic = topic_make(client, 1, NULL);
    struct pst_consumer *consumer = consumer_open(client, topic, 0, 0);

    put_all(client, topic, 0, 0, 3, 700000);
    expect_values(consumer, 0, 3, 700000, 0);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

/* ---- faults ---- */

struct faults {
    _Atomic unsigned fetches; /* responses seen */
    unsigned every;
    enum proxy_verdict verdict;
    _Atomic bool spoil; /* corrupts the last byte of the next response that has records */
};

static enum proxy_verdict inject_faults(struct proxy_frame *frame, void *arg)
{
    struct faults *faults = arg;

    if (frame->api_key != API_FETCH || !frame->is_response)
        return PROXY_PASS;
    if (faults->spoil && frame->length > 1000) {
        frame->bytes[frame->length - 50] ^= 1;
        faults->spoil = false;
    }
    return faults->every > 0 && ++faults->fetches % faults->every == 0 ? faults->verdict : PROXY_PASS;
}

static void a_corrupt_batch_fails_its_crc_and_a_seek_refetches_it(void **state)
{
    struct stage *stage = *state;
    struct faults faults = {.spoil = true};
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_client *client;
    struct pst_error error;
    const char *topic;

    stage_needs_own(stage);
    client = client_open(stage, "linger.ms=60000", NULL); /* even a slow machine makes only one batch */
    topic = topic_make(client, 1, NULL);
    put_all(client, topic, 0, 0, 100, VALUE_BYTES);
    proxy_set_hook(stage->proxy, inject_faults, &faults);
    consumer = consumer_open(client, topic, 0, 0);
    MUST_FAIL(PST_ERR_CORRUPT, pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    assert_non_null(strstr(error.text, "CRC"));
    assert_non_null(strstr(error.text, topic));
    MUST_FAIL(PST_ERR_TIMED_OUT, pst_consumer_poll(consumer, 20, &message, &error));
    MUST(pst_consumer_seek(consumer, topic, 0, 0, &error));
    expect_values(consumer, 0, 100, VALUE_BYTES, 0);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void connections_that_break_lose_no_record(void **state)
{
    static const enum proxy_verdict verdicts[] = {PROXY_BREAK, PROXY_PASS_HALF};
    struct stage *stage = *state;

    stage_needs_own(stage);
    for (size_t i = 0; i < 2; i++) {
        struct pst_client *client =
            client_open(stage, "batch.size=16384", "max.partition.fetch.bytes=5000", "reconnect.backoff.ms=1",
                        "reconnect.backoff.max.ms=5", "retry.backoff.ms=1", "retry.backoff.max.ms=5", NULL);
        struct faults faults = {.every = 4, .verdict = verdicts[i]};
        const char *topic = topic_make(client, 1, NULL);

        put_all(client, topic, 0, 0, 2000, VALUE_BYTES);
        proxy_set_hook(stage->proxy, inject_faults, &faults);
        expect_partition(client, topic, 0, 2000, VALUE_BYTES);
        assert_true(faults.fetches > 8);
        proxy_set_hook(stage->proxy, NULL, NULL);
        pst_client_free(client);
    }
}

static void a_broker_that_comes_back_is_read_on(void **state)
{
    struct stage *stage = *state;
    struct pst_consumer *consumer;
    struct pst_client *client;
    const char *topic;

    stage_needs_own(stage);
    client = client_open(stage, "reconnect.backoff.max.ms=100", NULL);
    topic = topic_make(client, 1, NULL);
    consumer = consumer_open(client, topic, 0, 0);
    for (unsigned round = 0; round < 3; round++) {
        put_all(client, topic, 0, round * 10, 10, VALUE_BYTES);
        expect_values(consumer, round * 10, 10, VALUE_BYTES, round * 10);
        if (round == 0)
            daemon_stop(stage->daemon);
        else
            daemon_kill(stage->daemon);
        stage_restart(stage);
    }
    put_all(client, topic, 0, 30, 10, VALUE_BYTES);
    expect_values(consumer, 30, 10, VALUE_BYTES, 30);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stage_reset)
    const struct CMUnitTest tests[] = {
        TEST(every_start_gives_the_records_from_there_on),
        TEST(a_seek_drops_what_was_fetched_ahead),
        TEST(a_seek_by_time_finds_the_first_record_at_or_after_it),
        TEST(a_paused_partition_rests_and_goes_on_where_it_was),
        TEST(the_descriptor_is_readable_until_all_records_are_polled),
        TEST(a_wakeup_ends_one_poll_without_a_timeout),
        TEST(a_new_assignment_replaces_the_old_one),
        TEST(an_offset_outside_the_log_is_reset_as_configured),
        TEST(the_end_is_reported_once_each_time_it_is_reached),
        TEST(partitions_take_turns_when_a_fetch_has_no_room_for_all),
        TEST(a_missing_topic_is_reported_once_and_read_when_it_exists),
        TEST(a_missing_partition_is_reported_and_read_when_it_is_added),
        TEST(many_partitions_come_whole_through_small_fetches),
        TEST(a_record_larger_than_every_limit_comes_all_the_same),
        TEST(a_corrupt_batch_fails_its_crc_and_a_seek_refetches_it),
        TEST(connections_that_break_lose_no_record),
        TEST(a_broker_that_comes_back_is_read_on),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
