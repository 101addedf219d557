/* Tests the stream against the walker in every codec, with pauses, and against the memory budget. */
#include "protocol/record_batch_builder.h"
#include "protocol/record_stream.h"
#include "tests/harness/c/manual_clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define MB(n) ((size_t)(n) << 20)

static char content[MB(13)];
static struct record_batch_builder *builder;

static int set_up_content(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof content; i++)
        content[i] = (char)(i % 251);
    builder = record_batch_builder_new();
    memory_budget_set(MB(16));
    return builder == NULL;
}

static int free_builder(void **state)
{
    (void)state;
    record_batch_builder_free(builder);
    return 0;
}

/* Each record has a key of a quarter of its value's length, and a header. */
static struct str build_batch(enum compress_codec codec, const size_t *lengths, size_t count)
{
    const struct record_batch_settings settings = {
        .codec = codec, .compress_level = 1, .base_offset = 10, .producer_id = 4, .size_max = SIZE_MAX};
    const struct record_header header = {STR_LITERAL("tag"), STR_LITERAL("a")};
    struct str batch;

    record_batch_builder_reset(builder, &settings);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(record_batch_builder_add(builder, 1000 + (int64_t)i,
                                                  str_of_bytes(content, lengths[i] / 4),
                                                  str_of_bytes(content + i, lengths[i]), &header, 1),
                         PST_OK);
    assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
    return batch;
}

/* Every step is over as soon as it has done anything. */
static enum pst_status next_in_steps(struct record_stream *stream, struct record *ret, unsigned *pauses)
{
    for (;; ++*pauses) {
        struct work_step step = {.bytes = WORK_STEP_BYTES_MAX};
        enum pst_status status;

        stream->step = &step;
        status = record_stream_next(stream, ret);
        stream->step = NULL;
        if (status != PST_TIMEOUT)
            return status;
    }
}

static void compare_with_walker(struct str batch, int64_t first_offset, size_t value_max)
{
    struct record_stream stream;
    struct record_walker *walker;
    struct record expected, found;
    unsigned pauses = 0;

    assert_int_equal(record_walker_open(batch.at, batch.length, MB(64), &walker), PST_OK);
    record_stream_open_keys(&stream, batch.at, batch.length);
    stream.first_offset = first_offset;
    stream.value_max = value_max;
    while (record_walker_next(walker, &expected) == PST_OK) {
        if (expected.offset < first_offset)
            continue;
        assert_int_equal(next_in_steps(&stream, &found, &pauses), PST_OK);
        assert_true(found.offset == expected.offset && found.timestamp_ms == expected.timestamp_ms &&
                    found.sequence == expected.sequence && found.header_count == 1);
        assert_true(str_equal(found.key, expected.key) && str_equal(found.raw_headers, expected.raw_headers));
        if (expected.value.length > value_max && str_is_null(stream.encoded))
            assert_true(stream.omitted_bytes == expected.value.length && found.value.length == 0);
        else
            assert_true(stream.omitted_bytes == 0 && str_equal(found.value, expected.value));
    }
    assert_int_equal(next_in_steps(&stream, &found, &pauses), PST_EOF);
    assert_true(pauses >= stream.inflated_bytes / 65536);
    record_stream_close(&stream);
    record_walker_close(walker);
    assert_int_equal(memory_budget_used(), 0);
}

static void a_stream_that_always_pauses_agrees_with_the_walker(void **state)
{
    const size_t lengths[] = {0, 1, 26200, 32768, 5, 300000, 300000, 70000, 101, 100, 2};

    (void)state;
    for (int codec = 0; codec < COMPRESS_CODEC_COUNT; codec++) {
        struct str batch = build_batch((enum compress_codec)codec, lengths, sizeof lengths / sizeof *lengths);

        compare_with_walker(batch, 0, SIZE_MAX);
        compare_with_walker(batch, 0, 100);
        compare_with_walker(batch, 16, 65536);
    }
}

static bool append_piece(void *arg, struct str piece)
{
    buf_append_str(arg, piece);
    return true;
}

static void a_value_beyond_the_budget_is_refused_or_passed_in_pieces(void **state)
{
    struct str batch = build_batch(COMPRESS_ZSTD, (size_t[]){MB(12)}, 1);
    struct record_stream stream;
    struct record record;
    struct buf value;

    (void)state;
    record_stream_open_keys(&stream, batch.at, batch.length);
    stream.value_max = SIZE_MAX;
    assert_int_equal(record_stream_next(&stream, &record), PST_FULL);
    record_stream_close(&stream);

    buf_init(&value, MB(13));
    record_stream_open_keys(&stream, batch.at, batch.length);
    assert_int_equal(record_stream_next(&stream, &record), PST_OK);
    record_stream_restart(&stream);
    stream.on_omitted = append_piece;
    stream.arg = &value;
    assert_int_equal(record_stream_next(&stream, &record), PST_OK);
    assert_true(str_equal(buf_view(&value), str_of_bytes(content, MB(12))));
    assert_in_range(memory_budget_used(), MB(3), MB(5));
    record_stream_close(&stream);
    buf_free(&value);
}

static void large_claims_leave_room_for_small_ones(void **state)
{
    struct memory_claim first = {0}, second = {0};
    size_t first_bytes = 0, second_bytes = 0;

    (void)state;
    assert_int_equal(memory_claim_set(&first, &first_bytes, MB(12) + 1), PST_FULL);
    assert_int_equal(memory_claim_set(&first, &first_bytes, MB(9)), PST_OK);
    assert_int_equal(memory_claim_set(&second, &second_bytes, MB(7)), PST_BUSY);
    assert_int_equal(memory_claim_set(&first, &first_bytes, MB(12)), PST_OK);
    assert_int_equal(memory_claim_set(&second, &second_bytes, MB(4)), PST_OK);
    assert_int_equal(memory_claim_set(&second, &second_bytes, MB(4) + 1), PST_BUSY);
    assert_true(memory_claim_may_stay(&first) && !memory_claim_may_stay(&second));
    assert_int_equal(memory_claim_set(&second, &second_bytes, MB(1)), PST_OK);
    assert_true(memory_claim_may_stay(&second));
    memory_claim_drop(&first, &first_bytes);
    memory_claim_drop(&second, &second_bytes);
    assert_int_equal(memory_budget_used(), 0);
}

static unsigned shortage_reports;

static void count_shortage_report(size_t wanted_bytes)
{
    assert_int_equal(wanted_bytes, MB(7));
    shortage_reports++;
}

static void a_shortage_is_reported_and_leaves_time_for_downloads(void **state)
{
    struct memory_claim held = {0}, refused = {0};
    size_t held_bytes = 0, refused_bytes = 0;
    struct manual_clock clock;

    (void)state;
    manual_clock_init(&clock, 0);
    memory_budget_watch(&clock.clock, count_shortage_report);
    assert_int_equal(memory_claim_set(&held, &held_bytes, MB(9)), PST_OK);
    assert_false(memory_budget_is_wanted());
    for (unsigned second = 0; second <= 66; second++) {
        assert_int_equal(memory_claim_set(&refused, &refused_bytes, MB(7)), PST_BUSY);
        assert_int_equal(memory_budget_is_wanted(), second % 3 != 2);
        assert_int_equal(shortage_reports, (second >= 5) + (second >= 65));
        manual_clock_advance_ms(&clock, 1000);
    }
    manual_clock_advance_ms(&clock, 2000);
    assert_false(memory_budget_is_wanted());
    assert_int_equal(memory_claim_set(&held, &held_bytes, MB(12)), PST_OK);
    assert_int_equal(memory_claim_set(&refused, &refused_bytes, MB(3)), PST_OK);
    assert_true(!memory_claim_may_stay(&refused) && memory_budget_is_wanted());
    memory_claim_drop(&refused, &refused_bytes);
    memory_claim_drop(&held, &held_bytes);
    memory_budget_watch(NULL, NULL);
}

static enum pst_status read_to_end(struct str batch, size_t value_max)
{
    struct record_stream stream;
    struct record record;
    enum pst_status status;

    record_stream_open_keys(&stream, batch.at, batch.length);
    stream.value_max = value_max;
    while ((status = record_stream_next(&stream, &record)) == PST_OK)
        continue;
    record_stream_close(&stream);
    return status;
}

/* The records are cut short before they are compressed, so the codec notices nothing. */
static void records_that_end_early_are_corrupt(void **state)
{
    struct str plain = build_batch(COMPRESS_NONE, (size_t[]){40, 40}, 2);
    struct buf batch;

    (void)state;
    buf_init(&batch, MB(1));
    for (size_t length = RECORD_BATCH_HEADER_BYTES; length <= plain.length; length++) {
        struct str records =
            str_of_bytes(plain.at + RECORD_BATCH_HEADER_BYTES, length - RECORD_BATCH_HEADER_BYTES);
        enum pst_status expected = length == plain.length ? PST_EOF : PST_CORRUPT;

        buf_reset(&batch);
        buf_append(&batch, plain.at, RECORD_BATCH_HEADER_BYTES);
        assert_int_equal(compress_append(COMPRESS_GZIP, 1, records, &batch), PST_OK);
        store_be32(batch.at + 8, (uint32_t)batch.length - RECORD_BATCH_LOG_OVERHEAD);
        store_be16(batch.at + RECORD_BATCH_ATTRIBUTES_AT, COMPRESS_GZIP);
        assert_int_equal(read_to_end(buf_view(&batch), SIZE_MAX), expected);
        assert_int_equal(read_to_end(buf_view(&batch), 1), expected);
    }
    buf_free(&batch);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stream_that_always_pauses_agrees_with_the_walker),
        cmocka_unit_test(a_value_beyond_the_budget_is_refused_or_passed_in_pieces),
        cmocka_unit_test(large_claims_leave_room_for_small_ones),
        cmocka_unit_test(a_shortage_is_reported_and_leaves_time_for_downloads),
        cmocka_unit_test(records_that_end_early_are_corrupt),
    };

    return cmocka_run_group_tests(tests, set_up_content, free_builder);
}
