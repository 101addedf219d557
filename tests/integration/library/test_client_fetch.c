/* How a consumer fetches: sessions, prefetch limits, and the lifetime of records. */
#include "tests/harness/c/stage.h"

#include "common/bytes.h"
#include "msg/fetch.h"
#include "protocol/api.h"
#include "protocol/record_batch.h"

#include <string.h>
#include <unistd.h>

#define PARTITIONS  8
#define VALUE_BYTES 1000

static const char *const settings[] = {"auto.create.topics.enable=false", NULL};

static int open_stage(void **state)
{
    return stage_open(state, settings);
}

static struct pst_error error;
static struct pst_client *client;
static struct pst_consumer *consumer;
static const char *topic;

static void begin(void **state, const char *setting, const char *another)
{
    client = client_open(*state, "fetch.max.wait.ms=10", "retry.backoff.ms=5", "batch.size=16384", setting,
                         another, NULL);
    topic = topic_make(client, PARTITIONS, NULL);
    MUST(pst_consumer_new(client, &consumer, &error));
}

static void end(void)
{
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void add(int32_t first, int32_t last)
{
    for (int32_t p = first; p <= last; p++)
        MUST(pst_consumer_incremental_assign(consumer, &(struct pst_assignment){topic, p, 0}, 1, &error));
}

static struct pst_consumer_stats counters(void)
{
    const struct pst_consumer_stats *stats;
    struct pst_consumer_stats copy;

    MUST(pst_consumer_stats(consumer, &stats, &error));
    copy = *stats;
    pst_result_free(stats);
    return copy;
}

static void await_fetches(unsigned count)
{
    uint64_t before = counters().fetches;

    WAIT_FOR(counters().fetches >= before + count);
}

/* ---- the proxy ---- */

static struct {
    _Atomic int32_t named; /* partitions in the last request */
    _Atomic int32_t max_bytes;
    _Atomic unsigned full, forgotten, closed;
    _Atomic bool spoils_session, is_slow;
} seen;

static void inspect_request(void *message, struct arena *arena, void *arg)
{
    struct fetch_request *request = message;

    (void)arena;
    (void)arg;
    seen.named = request->topics_count == 0 ? 0 : request->topics[0].partitions_count;
    if (seen.named > 0) /* the request that closes the previous test's session can arrive late */
        seen.max_bytes = request->max_bytes;
    seen.full += request->session_epoch <= 0;
    seen.forgotten += request->forgotten_topics_data_count > 0;
    seen.closed += request->session_id != 0 && request->session_epoch == -1;
    if (seen.spoils_session && request->session_epoch > 0) {
        request->session_id ^= 0x5555;
        seen.spoils_session = false;
    }
    if (seen.is_slow)
        usleep(100000); /* a distant broker */
}

static enum proxy_verdict inspect(struct proxy_frame *frame, void *arg)
{
    struct fetch_request request;

    if (!frame->is_response && frame->api_key == API_FETCH)
        rewrite_frame(frame, &fetch_request_schema, &request, inspect_request, arg);
    return PROXY_PASS;
}

static void watch(struct stage *stage, proxy_hook hook)
{
    stage_needs_own(stage);
    memset(&seen, 0, sizeof seen);
    proxy_set_hook(stage->proxy, hook, NULL);
}

/* ---- sessions ---- */

static void pass_one_record(int32_t partition, unsigned offset)
{
    put_all(client, topic, partition, offset, 1, VALUE_BYTES);
    expect_values(consumer, offset, 1, VALUE_BYTES, offset);
}

static void a_session_names_only_changes_and_is_replaced_when_lost(void **state)
{
    struct stage *stage = *state;
    unsigned full;

    watch(stage, inspect);
    begin(state, NULL, NULL);
    add(0, PARTITIONS - 1);
    pass_one_record(PARTITIONS - 1, 0);
    WAIT_FOR(seen.named == 0);
    full = seen.full;
    MUST(pst_consumer_pause(consumer, topic, 2, &error));
    WAIT_FOR(seen.forgotten == 1);
    MUST(pst_consumer_resume(consumer, topic, 2, &error));
    pass_one_record(2, 0);
    assert_int_equal(seen.full, full);
    seen.spoils_session = true;
    WAIT_FOR(seen.full == full + 1);
    pass_one_record(2, 1);
    daemon_kill(stage->daemon);
    stage_restart(stage);
    pass_one_record(2, 2);
    WAIT_FOR(seen.named == 0);
    pst_consumer_free(consumer);
    WAIT_FOR(seen.closed == 1);
    pst_client_free(client);
}

static int32_t await_end(int64_t offset)
{
    struct pst_message message;

    MUST_FAIL(PST_ERR_PARTITION_EOF, pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    assert_int_equal(message.offset, offset);
    return message.partition;
}

static void a_session_follows_seeks_and_incremental_assignments(void **state)
{
    struct pst_partition_name third = {NULL, 3};

    begin(state, "enable.partition.eof=true", NULL);
    third.topic = topic;
    add(0, PARTITIONS - 1);
    for (int p = 0; p < PARTITIONS; p++)
        await_end(0);
    pass_one_record(3, 0);
    await_end(1);
    MUST(pst_consumer_seek(consumer, topic, 3, 1, &error));
    await_end(1);
    MUST(pst_consumer_seek(consumer, topic, 3, 0, &error));
    expect_values(consumer, 0, 1, VALUE_BYTES, 0);
    await_end(1);
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
              pst_consumer_incremental_assign(consumer, &(struct pst_assignment){topic, 3, 0}, 1, &error));
    MUST(pst_consumer_incremental_unassign(consumer, &third, 1, &error));
    MUST_FAIL(PST_ERR_UNKNOWN_PARTITION, pst_consumer_incremental_unassign(consumer, &third, 1, &error));
    MUST(pst_consumer_incremental_assign(consumer, &(struct pst_assignment){topic, 3, 1}, 1, &error));
    assert_int_equal(await_end(1), 3);
    pass_one_record(3, 1);
    end();
}

/* ---- prefetching ---- */

static void paused_partitions_leave_room_for_the_others(void **state)
{
    begin(state, "fetch.max.bytes=100000", "max.partition.fetch.bytes=40000");
    for (int32_t p = 1; p < PARTITIONS; p++)
        put_all(client, topic, p, 0, 100, VALUE_BYTES);
    add(1, 1);
    expect_values(consumer, 0, 3, VALUE_BYTES, 0);
    add(2, PARTITIONS - 1);
    WAIT_FOR(counters().prefetched_bytes > 100000);
    for (int32_t p = PARTITIONS - 1; p > 0; p--)
        MUST(pst_consumer_pause(consumer, topic, p, &error));
    add(0, 0);
    pass_one_record(0, 0);
    assert_in_range(counters().prefetched_bytes, 0, 60000);
    for (int32_t p = 1; p < PARTITIONS; p++) {
        unsigned first = p == 1 ? 3 : 0;

        MUST(pst_consumer_resume(consumer, topic, p, &error));
        expect_values(consumer, first, 100 - first, VALUE_BYTES, first);
    }
    end();
}

static void fetches_grow_for_a_distant_broker(void **state)
{
    struct pst_message message;

    watch(*state, inspect);
    seen.is_slow = true;
    begin(state, NULL, NULL);
    for (int32_t p = 0; p < PARTITIONS; p++)
        put_all(client, topic, p, 0, 20, 100000);
    add(0, PARTITIONS - 1);
    WAIT_FOR(seen.max_bytes > 100000); /* the proxy may still get a fetch of the previous case */
    assert_in_range(seen.max_bytes, 1 << 20, 3 << 19);
    while (seen.max_bytes < 2 << 20)
        MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    end();
}

static void a_reset_is_reported_and_waits_for_the_prefetched_records(void **state)
{
    struct pst_record_deletion deletion = {.before_offset = 15};
    int64_t position;

    begin(state, "auto.offset.reset=earliest", "linger.ms=10000");
    deletion.topic = topic;
    put_all(client, topic, 0, 0, 10, VALUE_BYTES);
    add(0, 1);
    expect_values(consumer, 0, 1, VALUE_BYTES, 0);
    MUST(pst_consumer_pause(consumer, topic, 0, &error));
    await_fetches(2);
    put_all(client, topic, 0, 10, 10, VALUE_BYTES);
    MUST(pst_delete_records(client, &deletion, 1, STAGE_WAIT_MS, &error));
    MUST(pst_consumer_resume(consumer, topic, 0, &error));
    await_fetches(6);
    MUST(pst_consumer_position(consumer, topic, 0, &position, &error));
    assert_int_equal(position, 1);
    expect_values(consumer, 1, 9, VALUE_BYTES, 1);
    expect_values(consumer, 15, 5, VALUE_BYTES, 15);
    assert_int_equal(counters().resets, 1);
    end();
    assert_int_equal(stage_events[PST_EVENT_OFFSET_RESET].count, 1);
    assert_int_equal(stage_events[PST_EVENT_OFFSET_RESET].offset, 10);
    assert_int_equal(stage_events[PST_EVENT_OFFSET_RESET].new_offset, 15);
}

/* ---- the lifetime of records ---- */

#define RECORDS      1500
#define LARGE_RECORD 700

static size_t size_of_record(size_t offset)
{
    return offset == LARGE_RECORD ? 600000 : VALUE_BYTES;
}

static void check_record(const struct pst_message *message, size_t offset)
{
    assert_string_equal(message->topic, topic);
    assert_int_equal(message->value_bytes, size_of_record(offset));
    assert_int_equal(
        memcmp(message->value, value_of((unsigned)offset, message->value_bytes), message->value_bytes), 0);
}

static void keep_some_records(void **state, const char *codec)
{
    const struct pst_message *kept[RECORDS] = {0};
    struct pst_message messages[333] = {{0}};

    begin(state, codec, NULL);
    put_all(client, topic, 0, 0, LARGE_RECORD, VALUE_BYTES);
    put_all(client, topic, 0, LARGE_RECORD, 1, size_of_record(LARGE_RECORD));
    put_all(client, topic, 0, LARGE_RECORD + 1, RECORDS - LARGE_RECORD - 1, VALUE_BYTES);
    add(0, 0);
    for (size_t offset = 0, count; offset < RECORDS;) {
        MUST(pst_consumer_poll_batch(consumer, STAGE_WAIT_MS, messages, 1 + offset % 333, &count, &error));
        for (size_t i = 0; i < count; i++, offset++) {
            check_record(&messages[i], offset);
            if (offset % 345 != 0)
                continue;
            MUST(pst_consumer_keep(consumer, &messages[i], &kept[offset], &error));
            assert_ptr_equal(kept[offset]->value, messages[i].value);
        }
    }
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_consumer_keep(consumer, kept[0], &kept[1], &error));
    end();
    for (size_t offset = 0; offset < RECORDS; offset += 345) {
        check_record(kept[offset], offset);
        pst_message_release(kept[offset]);
    }
}

static void kept_records_outlive_later_polls_and_the_client(void **state)
{
    static const char *const codecs[] = {"compression.type=none", "compression.type=gzip",
                                         "compression.type=snappy", "compression.type=lz4",
                                         "compression.type=zstd"};

    for (size_t i = 0; i < sizeof codecs / sizeof codecs[0]; i++)
        keep_some_records(state, codecs[i]);
}

static void spoil_second_batch(void *message, struct arena *arena, void *arg)
{
    const struct fetch_response *response = message;
    const struct wire_records *records = &response->responses[0].partitions[0].records;
    uint32_t size;

    (void)arena;
    (void)arg;
    if (record_batch_size(records->at, records->length, &size) == PST_OK && size < records->length)
        store_be32((uint8_t *)(uintptr_t)records->at + size + RECORD_BATCH_HEADER_BYTES, 0);
}

static enum proxy_verdict spoil(struct proxy_frame *frame, void *arg)
{
    struct fetch_response response;

    if (frame->is_response && frame->api_key == API_FETCH)
        rewrite_frame(frame, &fetch_response_schema, &response, spoil_second_batch, arg);
    return PROXY_PASS;
}

static void a_batch_that_does_not_decompress_is_not_skipped(void **state)
{
    struct pst_message messages[10];
    size_t count;

    watch(*state, spoil);
    begin(state, "compression.type=lz4", "check.crcs=false");
    for (unsigned i = 0; i < 3; i++)
        put_all(client, topic, 0, i, 1, VALUE_BYTES);
    add(0, 0);
    MUST(pst_consumer_poll_batch(consumer, STAGE_WAIT_MS, messages, 10, &count, &error));
    assert_int_equal(count, 1);
    MUST_FAIL(PST_ERR_CORRUPT,
              pst_consumer_poll_batch(consumer, STAGE_WAIT_MS, messages, 10, &count, &error));
    assert_int_equal(messages[0].offset, 1);
    MUST(pst_consumer_seek(consumer, topic, 0, 2, &error));
    expect_values(consumer, 2, 1, VALUE_BYTES, 2);
    end();
}

int main(int argc, char **argv)
{
#define TEST(f) cmocka_unit_test_teardown(f, stage_reset)
    const struct CMUnitTest tests[] = {
        TEST(a_session_names_only_changes_and_is_replaced_when_lost),
        TEST(a_session_follows_seeks_and_incremental_assignments),
        TEST(paused_partitions_leave_room_for_the_others),
        TEST(fetches_grow_for_a_distant_broker),
        TEST(a_reset_is_reported_and_waits_for_the_prefetched_records),
        TEST(kept_records_outlive_later_polls_and_the_client),
        TEST(a_batch_that_does_not_decompress_is_not_skipped),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
