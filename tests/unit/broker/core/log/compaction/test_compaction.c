/* What compaction keeps and drops, and what it leaves when it is interrupted.
 *
 * Logs are written as text. In "0:a=1 1:b 2:c=", offset 0 has key a and value 1, offset 1 is a tombstone
 * for b, and offset 2 is an empty value for c. "[first-last]" precedes a batch's records, with "h" for a
 * delete horizon and "!" for a control batch. */
#include "broker/core/log/compaction/compaction.h"
#include "tests/harness/c/manual_clock.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/swap.h"
#include "protocol/record_batch_builder.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define DAY_MS INT64_C(86400000)

static const struct compaction_settings usual = {
    .key_map_bytes = 1 << 20, .key_map_load = 0.9, .io_buffer_bytes = 4096};

static void begin(struct log_fixture *fixture)
{
    log_fixture_init(fixture);
    fixture->config.compact = true;
    fixture->config.delete_expired = false;
    fixture->config.delete_retention_ms = DAY_MS;
    fixture->config.max_compaction_lag_ms = INT64_MAX;
    fixture->config.min_cleanable_ratio = 0.5;
    log_fixture_open(fixture, true, 0);
}

/* ---- writing ---- */

struct producer {
    int64_t id;
    int32_t sequence;
    bool transactional;
};

/* Appends one batch of records, written as "a=1 b c=". */
static void put_from(struct log_fixture *fixture, struct producer *producer, enum compress_codec codec,
                     const char *text)
{
    struct record_batch_settings settings = {.codec = codec,
                                             .compress_level = COMPRESS_LEVEL_DEFAULT,
                                             .producer_id = producer == NULL ? NO_PRODUCER_ID : producer->id,
                                             .producer_epoch = producer == NULL ? -1 : 0,
                                             .base_sequence =
                                                 producer == NULL ? NO_SEQUENCE : producer->sequence,
                                             .size_max = 1 << 20};
    struct record_batch_builder *builder = record_batch_builder_new();
    char *words = strdup(text);
    char *save = NULL;
    struct str batch;

    if (producer != NULL && producer->transactional)
        settings.attributes = RECORD_BATCH_TRANSACTIONAL;
    record_batch_builder_reset(builder, &settings);
    for (char *word = strtok_r(words, " ", &save); word != NULL; word = strtok_r(NULL, " ", &save)) {
        char *value = strchr(word, '=');
        struct record_header header = {.key = str_of("key")};

        if (value != NULL)
            *value++ = '\0';
        header.value = str_of(word);
        assert_int_equal(record_batch_builder_add(builder, clock_wall_ms(fixture->env.clock), str_of(word),
                                                  str_of(value), &header, 1),
                         PST_OK);
    }
    assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
    assert_int_equal(
        log_fixture_append_bytes(fixture, (const uint8_t *)batch.at, (uint32_t)batch.length).outcome,
        APPEND_OK);
    if (producer != NULL)
        producer->sequence += record_batch_builder_count(builder);
    record_batch_builder_free(builder);
    free(words);
}

static void put(struct log_fixture *fixture, const char *text)
{
    put_from(fixture, NULL, COMPRESS_NONE, text);
}

static void put_marker(struct log_fixture *fixture, const struct producer *producer, bool commit)
{
    uint32_t size;
    uint8_t *bytes = marker_make(producer->id, 0, commit, &size);
    struct log_append append = {.bytes = bytes, .size_bytes = size, .origin = APPEND_FROM_COORDINATOR};

    log_append(fixture->log, &append, 1);
    assert_int_equal(append.outcome, APPEND_OK);
    free(bytes);
}

static void roll(struct log_fixture *fixture)
{
    pthread_mutex_lock(&fixture->log->append_lock);
    assert_int_equal(log_roll(fixture->log), PST_OK);
    pthread_mutex_unlock(&fixture->log->append_lock);
}

/* ---- reading ---- */

static void show_batch(const uint8_t *bytes, const struct record_batch_info *info, bool batches,
                       struct buf *out)
{
    struct record_walker *walker;
    struct record record;

    if (batches)
        buf_printf(out, "[%" PRId64 "-%" PRId64 "%s%s]", info->base_offset, info->last_offset,
                   (info->attributes & RECORD_BATCH_DELETE_HORIZON) != 0 ? "h" : "",
                   (info->attributes & RECORD_BATCH_CONTROL) != 0 ? "!" : "");
    assert_int_equal(record_walker_open(bytes, info->size_bytes, 1 << 20, &walker), PST_OK);
    while (record_walker_next(walker, &record) == PST_OK) {
        struct record_header header;
        struct str raw = record.raw_headers;

        assert_true(record.timestamp_ms >= FIXTURE_NOW_MS &&
                    record.timestamp_ms < FIXTURE_NOW_MS + 100 * DAY_MS);
        if ((info->attributes & RECORD_BATCH_CONTROL) != 0)
            continue;
        assert_true(record_header_next(&raw, &header) && str_equal(header.value, record.key));
        buf_printf(out, "%" PRId64 ":%.*s", record.offset, STR_FORMAT(record.key));
        if (!str_is_null(record.value))
            buf_printf(out, "=%.*s", STR_FORMAT(record.value));
        buf_put_u8(out, ' ');
    }
    record_walker_close(walker);
}

/* Returns everything that log_read serves, as a malloc'ed string. */
static char *show(struct log_fixture *fixture, bool batches)
{
    struct log_offsets offsets = log_offsets(fixture->log);
    struct buf out;

    buf_init(&out, 1 << 20);
    for (int64_t at = offsets.start; at < offsets.end;) {
        struct record_batch_info info;
        struct log_slice slice;
        enum pst_status status = log_read(fixture->log, at, offsets.end, 1, true, &slice);
        uint8_t *bytes;

        if (status == PST_AGAIN) {
            log_read_warm(fixture->log, at, offsets.end);
            continue;
        }
        assert_int_equal(status, PST_OK);
        if (slice.length_bytes == 0)
            break;
        bytes = malloc(slice.length_bytes);
        assert_int_equal(pread(slice.fd, bytes, slice.length_bytes, slice.position_bytes),
                         slice.length_bytes);
        assert_int_equal(record_batch_read_header(bytes, slice.length_bytes, &info), PST_OK);
        assert_true(record_batch_crc_matches(bytes, info.size_bytes));
        show_batch(bytes, &info, batches, &out);
        at = info.last_offset + 1;
        free(bytes);
        segment_unref(slice.segment);
    }
    buf_put_u8(&out, '\0');
    return (char *)out.at;
}

static void expect(struct log_fixture *fixture, const char *expected)
{
    char *text = show(fixture, expected[0] == '[');

    assert_string_equal(text, expected);
    free(text);
}

static enum pst_status compact_with(struct log_fixture *fixture, const struct compaction_settings *settings)
{
    struct compaction_result result;
    struct log_dirty_range range;

    log_measure_dirty_range(fixture->log, &range);
    return log_compact(fixture->log, &range, settings, &result);
}

static void compact(struct log_fixture *fixture)
{
    assert_int_equal(compact_with(fixture, &usual), PST_OK);
}

/* ---- what is kept ---- */

static void of_every_key_the_newest_record_stays_where_it_was(void **state)
{
    (void)state;
    for (enum compress_codec codec = COMPRESS_NONE; codec < COMPRESS_CODEC_COUNT; codec++) {
        struct log_fixture fixture;

        begin(&fixture);
        put_from(&fixture, NULL, codec, "a=1 b=1 c=1");
        put_from(&fixture, NULL, codec, "a=2 d=");
        roll(&fixture);
        put_from(&fixture, NULL, codec, "b=2 b=3");
        roll(&fixture);
        put_from(&fixture, NULL, codec, "a=9 c=9"); /* the active segment is never compacted */
        compact(&fixture);
        assert_int_equal(log_first_dirty(fixture.log), 7);
        for (int restart = 0; restart < 3; restart++) {
            expect(&fixture, "2:c=1 3:a=2 4:d= 6:b=3 7:a=9 8:c=9 ");
            assert_int_equal(fixture.log->segment_count, 2);
            log_fixture_close(&fixture);
            log_fixture_open(&fixture, restart == 0, 0);
        }
        roll(&fixture);
        compact(&fixture);
        expect(&fixture, "4:d= 6:b=3 7:a=9 8:c=9 ");
        log_fixture_free(&fixture);
    }
}

static void a_tombstone_goes_when_its_time_has_passed(void **state)
{
    struct log_fixture fixture;

    (void)state;
    begin(&fixture);
    put(&fixture, "a=1 b=1");
    put(&fixture, "a");
    roll(&fixture);
    compact(&fixture);
    expect(&fixture, "[0-1]1:b=1 [2-2h]2:a ");
    manual_clock_advance_ms(&fixture.clock, DAY_MS - 1);
    compact(&fixture);
    expect(&fixture, "[0-1]1:b=1 [2-2h]2:a ");
    manual_clock_advance_ms(&fixture.clock, 1);
    compact(&fixture);
    expect(&fixture, "[0-1]1:b=1 [2-2]"); /* the round's last batch shows where the log continues */
    put(&fixture, "c=1");
    roll(&fixture);
    compact(&fixture);
    expect(&fixture, "[0-1]1:b=1 [3-3]3:c=1 ");
    log_fixture_free(&fixture);
}

static void aborted_records_go_at_once_and_markers_when_nothing_needs_them(void **state)
{
    struct producer good = {.id = 21, .transactional = true};
    struct producer bad = {.id = 22, .transactional = true};
    struct log_aborted_txn *txns;
    struct log_fixture fixture;
    unsigned count;

    (void)state;
    begin(&fixture);
    put_from(&fixture, &good, COMPRESS_NONE, "a=1 b=1");
    put_from(&fixture, &bad, COMPRESS_NONE, "a=7 c=7");
    put(&fixture, "d=1");
    put_marker(&fixture, &good, true);
    put_marker(&fixture, &bad, false);
    /* so that no earlier batch holds the producer's last sequence */
    put_from(&fixture, &bad, COMPRESS_NONE, "c=8");
    put_marker(&fixture, &bad, true);
    put_from(&fixture, &good, COMPRESS_NONE, "e=8");
    put_marker(&fixture, &good, true);
    roll(&fixture);
    compact(&fixture);
    /* the marker at 6 stays until its delete horizon, and that at 5 while its transaction has data */
    expect(&fixture, "[0-1]0:a=1 1:b=1 [4-4]4:d=1 [5-5!][6-6!][7-7]7:c=8 [8-8!][9-9]9:e=8 [10-10!]");
    assert_int_equal(log_aborted_txns(fixture.log, 0, 11, &txns, &count), PST_OK);
    assert_int_equal(count, 1); /* its marker followed data in this round, so it is still listed */
    free(txns);
    compact(&fixture);
    expect(&fixture, "[0-1]0:a=1 1:b=1 [4-4]4:d=1 [5-5!][6-6h!][7-7]7:c=8 [8-8!][9-9]9:e=8 [10-10!]");
    assert_int_equal(log_aborted_txns(fixture.log, 0, 11, &txns, &count), PST_OK);
    assert_int_equal(count, 0);
    manual_clock_advance_ms(&fixture.clock, DAY_MS);
    compact(&fixture);
    expect(&fixture, "[0-1]0:a=1 1:b=1 [4-4]4:d=1 [5-5!][7-7]7:c=8 [8-8!][9-9]9:e=8 [10-10!]");
    log_fixture_free(&fixture);
}

/* More than a single search of the transaction index returns. */
static void any_number_of_transactions_may_have_been_aborted(void **state)
{
    struct producer bad = {.id = 22, .transactional = true};
    struct log_fixture fixture;

    (void)state;
    begin(&fixture);
    put(&fixture, "k=1");
    for (unsigned i = 0; i <= TXN_INDEX_FOUND_MAX; i++) {
        put_from(&fixture, &bad, COMPRESS_NONE, "k=2");
        put_marker(&fixture, &bad, false);
    }
    roll(&fixture);
    compact(&fixture);
    expect(&fixture, "0:k=1 ");
    log_fixture_free(&fixture);
}

static void an_open_transaction_is_never_passed(void **state)
{
    struct producer open = {.id = 21, .transactional = true};
    struct log_fixture fixture;
    struct log_dirty_range range;

    (void)state;
    begin(&fixture);
    put(&fixture, "a=1 a=2");
    roll(&fixture);
    put_from(&fixture, &open, COMPRESS_NONE, "a=3");
    roll(&fixture);
    put(&fixture, "a=4");
    roll(&fixture);
    log_measure_dirty_range(fixture.log, &range);
    assert_int_equal(range.end, 2);
    compact(&fixture);
    expect(&fixture, "1:a=2 2:a=3 3:a=4 ");
    log_fixture_free(&fixture);
}

static void an_active_producer_keeps_its_last_batch_if_empty(void **state)
{
    struct producer producer = {.id = 21};
    struct log_fixture fixture;

    (void)state;
    begin(&fixture);
    put_from(&fixture, &producer, COMPRESS_NONE, "a=1");
    put_from(&fixture, &producer, COMPRESS_NONE, "a=2 a=3");
    put(&fixture, "a=4 b=1");
    roll(&fixture);
    compact(&fixture);
    expect(&fixture, "[1-2][3-4]3:a=4 4:b=1 ");
    unlink(path_in(fixture.path, "00000000000000000005.snapshot"));
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, false, 0);
    put_from(&fixture, &producer, COMPRESS_NONE, "c=1"); /* sequence 3: a gap would be refused */
    manual_clock_advance_ms(&fixture.clock, 2 * DAY_MS);
    log_retain(fixture.log); /* expires the producer */
    roll(&fixture);
    compact(&fixture);
    expect(&fixture, "[3-4]3:a=4 4:b=1 [5-5]5:c=1 ");
    log_fixture_free(&fixture);
}

static void keys_that_do_not_fit_the_memory_wait_for_the_next_round(void **state)
{
    struct compaction_settings small = usual;
    struct log_fixture fixture;

    (void)state;
    small.key_map_bytes = 4 * 24;
    small.key_map_load = 0.75; /* three keys */
    begin(&fixture);
    put(&fixture, "a=1 b=1");
    put(&fixture, "a=2 b=2 c=1");
    put(&fixture, "a=3 d=1");
    put(&fixture, "a=4 b=3");
    roll(&fixture);
    assert_int_equal(compact_with(&fixture, &small), PST_OK);
    assert_int_equal(log_first_dirty(fixture.log), 5);
    expect(&fixture, "3:b=2 4:c=1 5:a=3 6:d=1 7:a=4 8:b=3 ");
    assert_int_equal(compact_with(&fixture, &small), PST_OK);
    assert_int_equal(log_first_dirty(fixture.log), 9);
    expect(&fixture, "4:c=1 6:d=1 7:a=4 8:b=3 ");
    put(&fixture, "a=1 b=1 c=1 d=1");
    roll(&fixture);
    assert_int_equal(compact_with(&fixture, &small), PST_FULL);
    log_fixture_free(&fixture);
}

static void stop_after_first_swap(void *arg, uint64_t bytes)
{
    struct log *log = arg;

    (void)bytes;
    if (log->segments[0]->size_bytes < log->segments[1]->size_bytes)
        log_stop_compaction(log);
}

static void expect_offsets_after_reopening(struct log_fixture *fixture, int64_t cleaned_offset)
{
    log_fixture_close(fixture);
    log_fixture_open(fixture, true, 0);
    assert_int_equal(log_first_dirty(fixture->log), 0); /* the fixture's checkpoint */
    assert_int_equal(log_cleaned_offset(fixture->log), cleaned_offset);
}

static void an_unfinished_round_shows_which_records_it_has_used(void **state)
{
    static const char *const batches[] = {"a=1 b=1", "c=1 d=1", "a=2 c=2"};
    struct compaction_settings stopping = usual;
    struct log_fixture fixture;

    (void)state;
    begin(&fixture);
    for (size_t i = 0; i < sizeof batches / sizeof batches[0]; i++) {
        put(&fixture, batches[i]);
        roll(&fixture);
    }
    fixture.config.segment_bytes = fixture.log->segments[0]->size_bytes; /* nothing is merged */
    log_set_config(fixture.log, &fixture.config);
    stopping.used_disk = stop_after_first_swap;
    stopping.arg = fixture.log;
    assert_int_equal(compact_with(&fixture, &stopping), PST_AGAIN);
    assert_int_equal(log_cleaned_offset(fixture.log), 6);
    put(&fixture, "e=1");
    roll(&fixture);
    expect_offsets_after_reopening(&fixture, 6);
    expect(&fixture, "1:b=1 2:c=1 3:d=1 4:a=2 5:c=2 6:e=1 ");

    log_fixture_close(&fixture);
    file_put(path_in(fixture.path, CLEANED_OFFSET_FILE), "?", 1);
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(log_cleaned_offset(fixture.log), 7); /* all closed segments */
    assert_int_equal(compact_with(&fixture, &usual), PST_OK);
    expect(&fixture, "1:b=1 3:d=1 4:a=2 5:c=2 6:e=1 ");

    assert_int_equal(log_truncate(fixture.log, 4), PST_OK);
    assert_in_range(log_cleaned_offset(fixture.log), 2, 4);
    expect_offsets_after_reopening(&fixture, log_cleaned_offset(fixture.log));
    log_fixture_free(&fixture);
}

static void the_lags_and_the_ratio_decide_when(void **state)
{
    struct log_fixture fixture;
    struct log_dirty_range range;

    (void)state;
    begin(&fixture);
    put(&fixture, "a=1 a=2");
    roll(&fixture);
    log_measure_dirty_range(fixture.log, &range);
    assert_true(log_wants_compaction(fixture.log, &range));
    fixture.config.min_compaction_lag_ms = 1000;
    log_set_config(fixture.log, &fixture.config);
    log_measure_dirty_range(fixture.log, &range);
    assert_false(log_wants_compaction(fixture.log, &range));
    manual_clock_advance_ms(&fixture.clock, 1000);
    log_measure_dirty_range(fixture.log, &range);
    assert_true(log_wants_compaction(fixture.log, &range));
    compact(&fixture);
    log_measure_dirty_range(fixture.log, &range);
    assert_int_equal(range.dirty_bytes, 0);
    assert_false(log_wants_compaction(fixture.log, &range));
    fixture.config.min_cleanable_ratio = 1;
    fixture.config.max_compaction_lag_ms = DAY_MS;
    log_set_config(fixture.log, &fixture.config);
    put(&fixture, "a=3");
    roll(&fixture);
    manual_clock_advance_ms(&fixture.clock, DAY_MS);
    log_measure_dirty_range(fixture.log, &range);
    assert_false(log_wants_compaction(fixture.log, &range));
    manual_clock_advance_ms(&fixture.clock, 1);
    log_measure_dirty_range(fixture.log, &range);
    assert_true(log_wants_compaction(fixture.log, &range));
    fixture.config.compact = false;
    log_set_config(fixture.log, &fixture.config);
    assert_false(log_wants_compaction(fixture.log, &range));
    log_fixture_free(&fixture);
}

/* ---- concurrent activity ---- */

static void a_slice_in_flight_keeps_the_old_segment(void **state)
{
    struct log_fixture fixture;
    struct log_slice slice;
    uint8_t before[400];
    uint8_t after[400];

    (void)state;
    begin(&fixture);
    put(&fixture, "a=1 b=1");
    put(&fixture, "a=2 b=2");
    roll(&fixture);
    assert_int_equal(log_fixture_read(fixture.log, 0, 4, sizeof before, &slice), PST_OK);
    assert_int_equal(pread(slice.fd, before, slice.length_bytes, slice.position_bytes), slice.length_bytes);
    compact(&fixture);
    expect(&fixture, "2:a=2 3:b=2 ");
    assert_int_equal(pread(slice.fd, after, slice.length_bytes, slice.position_bytes), slice.length_bytes);
    assert_memory_equal(before, after, slice.length_bytes);
    segment_unref(slice.segment);
    log_fixture_free(&fixture);
}

struct deletion {
    struct log_fixture *fixture;
    int steps_left;
};

static void delete_records(void *arg, uint64_t bytes)
{
    struct deletion *deletion = arg;
    int64_t start;

    (void)bytes;
    if (--deletion->steps_left == 0)
        assert_int_equal(log_raise_start(deletion->fixture->log, 4, &start), PST_OK);
}

static void segments_deleted_meanwhile_do_not_come_back(void **state)
{
    struct compaction_settings settings = usual;
    struct log_fixture fixture;
    struct deletion deletion = {&fixture, 4}; /* three batches are read for their keys, then again */

    (void)state;
    begin(&fixture);
    for (int i = 0; i < 3; i++) {
        put(&fixture, "a=1 b=1");
        roll(&fixture);
    }
    settings.used_disk = delete_records;
    settings.arg = &deletion;
    assert_int_equal(compact_with(&fixture, &settings), PST_AGAIN);
    expect(&fixture, "4:a=1 5:b=1 ");
    assert_int_equal(fixture.log->segment_count, 2);
    compact(&fixture);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 0);
    expect(&fixture, "4:a=1 5:b=1 ");
    log_fixture_free(&fixture);
}

static void a_corrupt_batch_is_named_and_nothing_changes(void **state)
{
    struct compaction_result result;
    struct log_fixture fixture;
    struct log_dirty_range range;
    char *bytes;
    size_t length;

    (void)state;
    begin(&fixture);
    put(&fixture, "a=1 b=1");
    put(&fixture, "a=2 b=2");
    roll(&fixture);
    bytes = file_get(path_in(fixture.path, "00000000000000000000.log"), &length);
    bytes[length - 3] ^= 1;
    file_put(path_in(fixture.path, "00000000000000000000.log"), bytes, length);
    log_measure_dirty_range(fixture.log, &range);
    assert_int_equal(log_compact(fixture.log, &range, &usual, &result), PST_CORRUPT);
    assert_non_null(strstr(result.text, "00000000000000000000.log at position "));
    assert_false(log_is_offline(fixture.log));
    free(bytes);
    log_fixture_free(&fixture);
}

static void a_segment_that_was_removed_is_damage_like_any_other(void **state)
{
    struct log_fixture fixture;

    (void)state;
    begin(&fixture);
    put(&fixture, "a=1 b=1");
    put(&fixture, "a=2 b=2");
    roll(&fixture);
    workers_drain(fixture.workers);
    log_close_files(fixture.log);
    assert_int_equal(unlink(path_in(fixture.path, "00000000000000000000.log")), 0);
    assert_int_equal(compact_with(&fixture, &usual),
                     PST_CORRUPT); /* otherwise the cleaner would retry this log forever */
    assert_false(log_is_offline(fixture.log));
    log_fixture_free(&fixture);
}

static int no_room_for_the_last_name(const char *from, const char *to)
{
    if (strstr(to, ".log.swap") == NULL)
        return rename(from, to);
    errno = ENOSPC;
    return -1;
}

/* The next start must not mistake the already renamed files for the old segment's. */
static void a_swap_that_could_not_begin_leaves_nothing(void **state)
{
    struct file_ops files = failing_files;
    struct log_fixture fixture;
    unsigned count;

    (void)state;
    files.rename = no_room_for_the_last_name;
    begin(&fixture);
    put(&fixture, "a=1 b=1");
    put(&fixture, "a=2 b=2");
    roll(&fixture);
    workers_drain(fixture.workers);
    count = dir_entry_count(fixture.path);
    fixture.log->env.files = &files;
    assert_int_equal(compact_with(&fixture, &usual), PST_NOSPACE);
    fixture.log->env.files = &failing_files;
    assert_int_equal(unlink(path_in(fixture.path, CLEANED_OFFSET_FILE)), 0);
    assert_int_equal(dir_entry_count(fixture.path), count);
    log_fixture_free(&fixture);
}

static bool fits_room(void *room_bytes, int64_t bytes)
{
    return bytes <= *(int64_t *)room_bytes;
}

static void a_round_needs_room_only_for_what_it_keeps(void **state)
{
    struct compaction_settings tight = usual;
    struct compaction_result result;
    struct log_dirty_range range;
    struct log_fixture fixture;
    int64_t room_bytes = 10;

    (void)state;
    tight.find_room = fits_room;
    tight.arg = &room_bytes;
    tight.io_buffer_bytes = 1;
    begin(&fixture);
    for (int i = 0; i < 8; i++)
        put(&fixture, "a=1");
    put(&fixture, "a=2");
    put(&fixture, "b=2");
    roll(&fixture);
    log_measure_dirty_range(fixture.log, &range);
    assert_int_equal(log_compact(fixture.log, &range, &tight, &result), PST_NOSPACE);
    assert_int_equal(result.wanted_bytes, range.dirty_bytes / 5);
    room_bytes = result.wanted_bytes - 1; /* enough for each single write */
    assert_int_equal(log_compact(fixture.log, &range, &tight, &result), PST_NOSPACE);
    assert_int_equal(result.bytes_written, 0);
    room_bytes++;
    assert_int_equal(compact_with(&fixture, &tight), PST_OK);
    expect(&fixture, "8:a=2 9:b=2 ");
    log_fixture_free(&fixture);
}

static void a_full_disk_changes_nothing(void **state)
{
    struct log_fixture fixture;
    unsigned files;

    (void)state;
    begin(&fixture);
    put(&fixture, "a=1 b=1");
    put(&fixture, "a=2 b=2");
    roll(&fixture);
    workers_drain(fixture.workers); /* the seal writes its files */
    files = dir_entry_count(fixture.path);
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(compact_with(&fixture, &usual), PST_NOSPACE);
    failing.pwritev_errno = 0;
    assert_int_equal(dir_entry_count(fixture.path), files);
    expect(&fixture, "0:a=1 1:b=1 2:a=2 3:b=2 ");
    compact(&fixture);
    expect(&fixture, "2:a=2 3:b=2 ");
    log_fixture_free(&fixture);
}

/* ---- every state a crash may leave ---- */

/* Counts renames and unlinks. From `stop_at` on they fail, which leaves the disk as a kill would. */
static struct {
    int steps;
    int stop_at;
} crash;

static bool crashed(void)
{
    crash.steps++;
    errno = EIO;
    return crash.steps > crash.stop_at;
}

static int crashing_rename(const char *from, const char *to)
{
    return crashed() ? -1 : rename(from, to);
}

static int crashing_unlink(const char *path)
{
    return crashed() ? -1 : unlink(path);
}

static void a_crash_at_any_step_leaves_the_old_segments_or_the_new_one(void **state)
{
    const char *const before = "0:a=1 1:b=1 2:a=2 3:b=2 4:c=1 5:c=2 ";
    const char *const after = "2:a=2 3:b=2 5:c=2 ";
    int old_states = 0;
    int new_states = 0;

    (void)state;
    for (crash.stop_at = 0; crash.stop_at < 1000; crash.stop_at++) {
        struct file_ops files = failing_files;
        struct log_fixture fixture;
        enum pst_status status;
        bool done;
        char *text;

        files.rename = crashing_rename;
        files.unlink = crashing_unlink;
        begin(&fixture);
        put(&fixture, "a=1 b=1");
        roll(&fixture);
        put(&fixture, "a=2 b=2");
        put(&fixture, "c=1 c=2");
        roll(&fixture);
        workers_drain(fixture.workers);
        fixture.log->env.files = &files;
        crash.steps = 0;
        status = compact_with(&fixture, &usual);
        done = crash.steps <= crash.stop_at;
        assert_int_equal(status, done ? PST_OK : PST_OFFLINE);
        fixture.log->env.files = &failing_files;
        assert_int_equal(log_close(fixture.log), done ? PST_OK : PST_OFFLINE);
        fixture.log = NULL;
        log_fixture_open(&fixture, false, 0);
        text = show(&fixture, false);
        assert_true(strcmp(text, before) == 0 || strcmp(text, after) == 0);
        old_states += strcmp(text, before) == 0;
        new_states += strcmp(text, after) == 0;
        free(text);
        compact(&fixture);
        expect(&fixture, after);
        log_fixture_free(&fixture);
        if (done)
            break;
    }
    assert_true(old_states >= 3 && new_states >= 10);
}

static void leftovers_of_kafka_are_finished_or_undone(void **state)
{
    struct log_fixture fixture;
    size_t length;
    char *bytes;

    (void)state;
    begin(&fixture);
    put(&fixture, "a=1 b=1");
    put(&fixture, "a=2 b=2");
    log_fixture_close(&fixture);
    bytes = file_get(path_in(fixture.path, "00000000000000000000.log"), &length);
    file_put(path_in(fixture.path, "00000000000000000000.log.swap"), bytes + length / 2, length / 2);
    file_put(path_in(fixture.path, "00000000000000000000.index.cleaned"), "",
             0); /* the swap was incomplete */
    file_put(path_in(fixture.path, "00000000000000000000.timeindex.deleted"), "x", 1);
    log_fixture_open(&fixture, false, 0);
    expect(&fixture, "0:a=1 1:b=1 2:a=2 3:b=2 ");
    log_fixture_close(&fixture);
    assert_false(path_exists(path_in(fixture.path, "00000000000000000000.log.swap")));
    assert_false(path_exists(path_in(fixture.path, "00000000000000000000.timeindex.deleted")));
    file_put(path_in(fixture.path, "00000000000000000000.log.swap"), bytes + length / 2, length / 2);
    log_fixture_open(&fixture, false, 0);
    expect(&fixture, "2:a=2 3:b=2 ");
    free(bytes);
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(of_every_key_the_newest_record_stays_where_it_was),
        cmocka_unit_test(a_tombstone_goes_when_its_time_has_passed),
        cmocka_unit_test(aborted_records_go_at_once_and_markers_when_nothing_needs_them),
        cmocka_unit_test(any_number_of_transactions_may_have_been_aborted),
        cmocka_unit_test(an_open_transaction_is_never_passed),
        cmocka_unit_test(an_active_producer_keeps_its_last_batch_if_empty),
        cmocka_unit_test(keys_that_do_not_fit_the_memory_wait_for_the_next_round),
        cmocka_unit_test(an_unfinished_round_shows_which_records_it_has_used),
        cmocka_unit_test(the_lags_and_the_ratio_decide_when),
        cmocka_unit_test(a_slice_in_flight_keeps_the_old_segment),
        cmocka_unit_test(segments_deleted_meanwhile_do_not_come_back),
        cmocka_unit_test(a_corrupt_batch_is_named_and_nothing_changes),
        cmocka_unit_test(a_segment_that_was_removed_is_damage_like_any_other),
        cmocka_unit_test(a_round_needs_room_only_for_what_it_keeps),
        cmocka_unit_test(a_full_disk_changes_nothing),
        cmocka_unit_test(a_swap_that_could_not_begin_leaves_nothing),
        cmocka_unit_test(a_crash_at_any_step_leaves_the_old_segments_or_the_new_one),
        cmocka_unit_test(leftovers_of_kafka_are_finished_or_undone),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
