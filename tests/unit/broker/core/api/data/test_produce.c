/* The rules and bounds that Produce applies before a batch reaches the log. */
#define partition_is_stalled fake_partition_is_stalled
#define partition_unref      fake_partition_unref
#define call_on_worker       fake_call_on_worker
#define call_on_loop         fake_call_on_loop
#define call_fail            fake_call_fail
#define call_note_errors     fake_call_note_errors
#include "broker/core/api/data/produce.c"

#include "common/bytes.h"
#include "tests/harness/c/manual_clock.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void a_partition_gets_exactly_one_valid_batch(void **state)
{
    static const struct {
        uint8_t magic;
        uint32_t stated_bytes, sent_bytes;
        uint16_t codec;
        int16_t version;
        enum kafka_error error;
    } rows[] = {
        {2, 70, 70, 0, 3, KAFKA_NONE},
        {2, 70, 0, 0, 3, KAFKA_INVALID_RECORD},
        {2, 70, 60, 0, 3, KAFKA_INVALID_RECORD},
        {2, 70, 69, 0, 3, KAFKA_INVALID_RECORD},
        {2, 70, 71, 0, 3, KAFKA_INVALID_RECORD},
        {2, 13, 70, 0, 3, KAFKA_CORRUPT_MESSAGE},
        {1, 70, 70, 0, 3, KAFKA_INVALID_RECORD},
        {3, 70, 70, 0, 3, KAFKA_CORRUPT_MESSAGE},
        {2, 70, 70, COMPRESS_ZSTD, 6, KAFKA_UNSUPPORTED_COMPRESSION_TYPE},
        {2, 70, 70, COMPRESS_ZSTD, 7, KAFKA_NONE},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct record_batch_header batch[2] = {{.magic = rows[i].magic}};
        struct wire_records records = {.at = (void *)batch, .length = rows[i].sent_bytes};
        int64_t producer_id;

        store_be32(batch->length.bytes, rows[i].stated_bytes - RECORD_BATCH_LOG_OVERHEAD);
        store_be16(batch->attributes.bytes, rows[i].codec);
        assert_int_equal(check_produce_records(&records, rows[i].version, &producer_id), rows[i].error);
    }
}

static void only_a_request_without_acks_outlives_its_connection(void **state)
{
    static const struct {
        bool is_disconnected;
        int16_t acks;
        int64_t waited_ms;
        bool is_dropped;
    } rows[] = {
        {false, 1, 30001, false}, {true, 1, 0, true},     {true, -1, 0, true},
        {true, 0, 30000, false},  {true, 0, 30001, true},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct manual_clock manual;
        struct api_env env = {.clock = &manual.clock};
        struct call call = {.env = &env, .is_disconnected = rows[i].is_disconnected};
        struct produce_delayed batch = {0};
        struct produce later = {.acks = 1, .unverified = &batch, .delayed = &batch, .suspended = &batch};
        struct produce first = {.call = &call, .acks = rows[i].acks, .next = &later};

        manual_clock_init(&manual, 0);
        call.begun_us = manual.now_us;
        manual_clock_advance_ms(&manual, rows[i].waited_ms);
        abandon_if_disconnected(&first);
        assert_int_equal(first.must_close, rows[i].is_dropped);
        assert_int_equal(later.must_close && later.abandoned != NULL, rows[i].is_dropped);
        assert_int_equal(is_delayed(&later), !rows[i].is_dropped);
    }
}

static void a_delayed_request_keeps_nothing_in_the_read_buffer(void **state)
{
    char buffer[] = "abc";
    struct call call = {.arena = arena_new(1 << 20)};
    struct produce_response_topic_produce_response topics[] = {{.name = str_of(buffer)},
                                                               {.name = str_of(buffer)}};
    struct produce_delayed batch = {.append = {.bytes = (void *)buffer, .size_bytes = 3}};
    struct produce produce = {
        .call = &call, .txn_id = str_of(buffer), .response = {.responses = topics, .responses_count = 1}};

    (void)state;
    assert_true(keep_names(&produce) && copy_delayed(call.arena, &batch));
    buffer[0] = 'x';
    assert_true(str_equal_text(produce.txn_id, "abc") && str_equal_text(topics[0].name, "abc"));
    assert_memory_equal(batch.append.bytes, "abc", 3);
    assert_ptr_equal(topics[1].name.at, buffer); /* it lies behind the end */
    arena_free(call.arena);
}

static bool is_stalled;
static api_handler next_step;

bool partition_is_stalled(struct partition *partition)
{
    (void)partition;
    return is_stalled;
}

void partition_unref(struct partition *partition)
{
    (void)partition;
}

void call_on_worker(struct call *call, api_handler handler)
{
    (void)call;
    next_step = handler;
}

void call_on_loop(struct call *call, api_handler handler)
{
    call_on_worker(call, handler);
}

static void a_waiting_batch_times_out_only_on_a_stalled_leader(void **state)
{
    static const struct {
        int64_t waited_ms;
        bool is_led, is_stalled, is_dropped;
    } rows[] = {
        {101, true, true, true},
        {100, true, true, false},
        {101, false, true, false},
        {101, true, false, false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct manual_clock manual;
        struct api_env env = {.clock = &manual.clock};
        struct partition partition = {.is_led = rows[i].is_led};
        struct produce_delayed batch = {.partition = &partition};
        struct call call = {.env = &env, .principal = &principal_anonymous};
        struct produce produce = {.call = &call, .timeout_ms = 100, .suspended = &batch};

        manual_clock_init(&manual, 0);
        call.begun_us = manual.now_us;
        call.state = &produce;
        manual_clock_advance_ms(&manual, rows[i].waited_ms);
        is_stalled = rows[i].is_stalled;
        append_resumed(&call);
        assert_int_equal(produce.must_close, rows[i].is_dropped);
        assert_true(next_step == (rows[i].is_dropped ? end_delayed_appends : append_delayed));
        assert_null(produce.suspended);
    }
}

static const char *close_reason;

void call_fail(struct call *call, const char *why)
{
    (void)call;
    close_reason = why;
}

void call_note_errors(const struct call *call, const void *response)
{
    (void)call;
    (void)response;
}

static void a_closed_connection_is_logged_with_its_cause(void **state)
{
    partition_produce_response refused = {.error_code = KAFKA_NOT_LEADER_OR_FOLLOWER};
    struct produce_response_topic_produce_response topic = {.partition_responses = &refused,
                                                            .partition_responses_count = 1};
    struct produce produce = {.acks = 0, .response = {.responses = &topic, .responses_count = 1}};
    struct call call = {.state = &produce};

    (void)state;
    finish_produce(&call);
    assert_non_null(strstr(close_reason, "acks=0 failed"));
    produce.acks = ACKS_ALL;
    produce.must_close = true;
    finish_produce(&call);
    assert_string_equal(close_reason, "out of memory");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_partition_gets_exactly_one_valid_batch),
        cmocka_unit_test(only_a_request_without_acks_outlives_its_connection),
        cmocka_unit_test(a_delayed_request_keeps_nothing_in_the_read_buffer),
        cmocka_unit_test(a_waiting_batch_times_out_only_on_a_stalled_leader),
        cmocka_unit_test(a_closed_connection_is_logged_with_its_cause),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
