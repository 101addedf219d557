/* Nothing is deleted or served on the word of an index that the segment's summary or batches contradict. */
#include "broker/core/log/summary.h"

#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/summary_file.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/verify.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define HOUR_MS 3600000
#define END     15

static const struct batch_spec plain = {.count = 3, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS};
static struct log_fixture fixture;

static const char *file_of(int64_t offset, const char *suffix)
{
    char name[64];

    snprintf(name, sizeof name, "%020lld%s", (long long)offset, suffix);
    return path_in(fixture.path, name);
}

static void roll(void)
{
    assert_int_equal(log_roll_below(fixture.log, INT64_MAX), PST_OK);
    workers_drain(fixture.workers);
}

static void begin_log(void)
{
    log_fixture_init(&fixture);
    fixture.config.retention_ms = HOUR_MS;
    fixture.config.index_interval_bytes = 1;
    log_fixture_open(&fixture, true, 0);
}

/* The segments begin at 0, 6 and 11. Transactions are aborted at 3 to 6, and at 11 to 14. */
static int fill_log(void **state)
{
    (void)state;
    begin_log();
    log_fixture_append(&fixture, &plain);
    log_fixture_append_in_txn(&fixture, 0);
    roll();
    log_fixture_end_txn(&fixture, false);
    log_fixture_append_in_txn(&fixture, 3);
    log_fixture_end_txn(&fixture, true);
    roll();
    log_fixture_append_in_txn(&fixture, 6);
    log_fixture_end_txn(&fixture, false);
    log_fixture_close(&fixture);
    return 0;
}

static int free_log(void **state)
{
    (void)state;
    log_fixture_free(&fixture);
    return 0;
}

static void reopen(bool clean)
{
    if (fixture.log != NULL)
        log_fixture_close(&fixture);
    log_fixture_open(&fixture, clean, END);
}

/* A negative position counts from the end. */
static void flip(const char *path, long position, int bit)
{
    size_t length;
    char *bytes = file_get(path, &length);

    bytes[position < 0 ? (long)length + position : position] ^= (char)(1 << bit);
    file_put(path, bytes, length);
    free(bytes);
}

/* The segment's newest record then seems 35 years old, and the index stays sorted. */
static void backdate(int64_t offset)
{
    size_t length;
    char *bytes = file_get(file_of(offset, ".timeindex"), &length);

    for (size_t at = 0; at < length; at += sizeof(struct time_index_entry))
        bytes[at + 2] ^= 1;
    file_put(file_of(offset, ".timeindex"), bytes, length);
    free(bytes);
}

/* Apache Kafka and earlier releases do this when they open the log. */
static void remove_summaries(void)
{
    assert_int_equal(unlink(path_in(fixture.path, SUMMARY_FILE)), 0);
}

static void expect_aborts(void)
{
    struct log_aborted_txn *txns;
    unsigned count;

    assert_int_equal(log_aborted_txns(fixture.log, 0, END, &txns, &count), PST_OK);
    assert_int_equal(count, 2);
    assert_true(txns[0].producer_id == 11 && txns[0].first_offset == 3);
    assert_true(txns[1].producer_id == 11 && txns[1].first_offset == 11);
    free(txns);
}

static unsigned count_summaries(void)
{
    unsigned count = 0;

    for (unsigned i = 0; i < fixture.log->segment_count; i++)
        count += segment_has_summary(fixture.log->segments[i]) &&
                 txn_index_is_checked(fixture.log->segments[i]->txns);
    return count;
}

static int64_t scrub(void)
{
    struct log_scrub place = {0};

    while (log_scrub_step(fixture.log, &place, 1 << 20) == PST_OK)
        continue;
    segment_unref(place.segment);
    return place.read_bytes;
}

static void every_changed_byte_of_an_index_is_repaired(void **state)
{
    static const int64_t offsets[] = {6, 11};

    (void)state;
    for (unsigned i = 0; i < 2 * (SEGMENT_FILE_COUNT - 1); i++) {
        char path[400];
        size_t length, again_length;
        char *healthy;

        snprintf(path, sizeof path, "%s", file_of(offsets[i % 2], segment_suffixes[i / 2]));
        healthy = file_get(path, &length);
        assert_true(length > 0);
        for (size_t at = 0; at < length; at++) {
            char *again;

            flip(path, (long)at, (int)(at % 8));
            reopen(at % 3 > 0);
            expect_aborts();
            assert_int_equal(log_retain(fixture.log), 0);
            assert_int_equal(log_fixture_read_all(&fixture), END);
            log_fixture_close(&fixture);
            again = file_get(path, &again_length);
            assert_int_equal(again_length, length);
            assert_memory_equal(again, healthy, length);
            free(again);
        }
        free(healthy);
    }
    reopen(true);
    assert_int_equal(count_summaries(), 3);
}

static void retention_checks_a_segment_without_a_summary(void **state)
{
    (void)state;
    remove_summaries();
    backdate(0);
    reopen(true);
    assert_int_equal(count_summaries(), 0); /* the start has read no segment */
    assert_int_equal(log_retain(fixture.log), 0);
    assert_int_equal(segment_stored_timestamp(fixture.log->segments[0]), FIXTURE_NOW_MS + 2);
    manual_clock_advance_ms(&fixture.clock, 2 * HOUR_MS);
    assert_int_equal(log_retain(fixture.log), 3);
}

static int refuse_segment_open(const char *path, int flags, mode_t mode)
{
    if (!text_ends_with(path, ".log"))
        return failing_files.open(path, flags, mode);
    errno = EMFILE;
    return -1;
}

static void retention_keeps_a_segment_that_it_cannot_check_now(void **state)
{
    static struct file_ops files;

    (void)state;
    files = failing_files;
    fixture.env.files = &files;
    remove_summaries();
    backdate(0);
    reopen(true);
    workers_drain(fixture.workers);
    log_close_files(fixture.log);
    files.open = refuse_segment_open;
    assert_int_equal(log_retain(fixture.log), 0);
    workers_drain(fixture.workers);
    files.open = failing_files.open;
    assert_int_equal(log_retain(fixture.log), 0);
    assert_int_equal(log_fixture_read_all(&fixture), END);
    manual_clock_advance_ms(&fixture.clock, 2 * HOUR_MS);
    assert_int_equal(log_retain(fixture.log), 3);
}

static void retention_checks_an_active_segment_without_a_summary(void **state)
{
    (void)state;
    for (int truncates = 0; truncates < 2; truncates++) {
        begin_log();
        for (int i = 0; i < END / 3; i++)
            log_fixture_append(
                &fixture, &(struct batch_spec){.count = 3, .timestamp_ms = FIXTURE_NOW_MS - i * HOUR_MS});
        log_fixture_close(&fixture);
        remove_summaries();
        backdate(0);
        reopen(true);
        if (truncates) { /* neither a truncation nor a seal makes the index a fact */
            assert_int_equal(log_truncate(fixture.log, END - 3), PST_OK);
            roll();
            reopen(true);
        }
        assert_int_equal(log_retain(fixture.log), 0);
        log_fixture_free(&fixture);
    }
}

static void a_full_disk_does_not_stop_retention_without_summaries(void **state)
{
    (void)state;
    remove_summaries();
    backdate(0);
    reopen(true);
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(log_retain(fixture.log), 0);
    assert_int_equal(log_fixture_read_all(&fixture), END);
    manual_clock_advance_ms(&fixture.clock, 2 * HOUR_MS);
    assert_int_equal(log_retain(fixture.log), 3);
    assert_false(log_is_offline(fixture.log));
}

/* The changed bit moves the first batch 70 years into the future. */
static void a_damaged_timestamp_does_not_keep_a_log_for_ever(void **state)
{
    (void)state;
    remove_summaries();
    flip(file_of(0, ".log"), offsetof(struct record_batch_header, max_timestamp) + 2, 1);
    reopen(true);
    assert_int_equal(log_retain(fixture.log), 0);
    manual_clock_advance_ms(&fixture.clock, 2 * HOUR_MS);
    assert_int_equal(log_retain(fixture.log), 3);
}

static void a_wrong_index_or_a_lost_file_does_not_keep_a_log_for_ever(void **state)
{
    (void)state;
    remove_summaries();
    flip(file_of(0, ".timeindex"), 2 - (long)sizeof(struct time_index_entry), 1);
    reopen(true);
    assert_int_equal(unlink(file_of(6, ".log")), 0);
    manual_clock_advance_ms(&fixture.clock, 2 * HOUR_MS);
    assert_int_equal(log_retain(fixture.log), 3);
}

static void a_segment_does_not_expire_because_its_newest_batch_is_damaged(void **state)
{
    int64_t read_bytes = 0;

    (void)state;
    begin_log();
    log_fixture_append(&fixture,
                       &(struct batch_spec){.count = 3, .timestamp_ms = FIXTURE_NOW_MS - 2 * HOUR_MS});
    log_fixture_append(&fixture, &plain);
    roll();
    log_fixture_close(&fixture);
    remove_summaries();
    flip(file_of(0, ".log"), -3, 0);
    log_fixture_open(&fixture, true, 6);
    assert_int_equal(log_check_segment(fixture.log, fixture.log->segments[0], &read_bytes), PST_OK);
    assert_int_equal(log_retain(fixture.log), 0);
}

/* A follower has copied a compacted log. The offline tools do not always know that, and a topic's policy can
 * change. */
static void a_gap_before_the_last_batch_is_no_changed_bit(void **state)
{
    (void)state;
    for (int64_t recovery_point = 0; recovery_point <= 10; recovery_point += 10) {
        struct log_opening opening = {.path = fixture.path,
                                      .recovery_point = recovery_point,
                                      .log_start_checkpoint = -1,
                                      .cleaner_checkpoint = -1};
        struct log_replicated append = {0};
        char *text;
        uint32_t size_bytes;
        uint8_t *bytes = batch_make(&plain, &size_bytes);

        begin_log();
        log_fixture_append(&fixture, &plain);
        record_batch_set_offsets(bytes, 7, 0);
        append.bytes = bytes;
        append.size_bytes = size_bytes;
        log_append_replicated(fixture.log, &append);
        free(bytes);
        assert_int_equal(append.end_offset, 10);
        log_fixture_close(&fixture);
        assert_int_equal(log_open(&fixture.env, NULL, &opening, &fixture.config, &fixture.log, &text),
                         PST_OK);
        assert_int_equal(log_offsets(fixture.log).end, 10);
        log_fixture_free(&fixture);
    }
}

static void a_folder_without_indexes_gets_its_aborts_back(void **state)
{
    char command[600];

    (void)state;
    for (int clean = 0; clean < 2; clean++) {
        snprintf(command, sizeof command,
                 "find '%s' -type f ! -name '*.log' ! -name '*.snapshot' -exec rm {} \\;", fixture.path);
        assert_int_equal(system(command), 0);
        reopen(clean);
        expect_aborts();
        assert_int_equal(log_fixture_read_all(&fixture), END);
        reopen(true);
        assert_int_equal(count_summaries(), 3);
        log_fixture_close(&fixture);
    }
}

static void the_scrub_derives_each_summary_once(void **state)
{
    int64_t sealed_bytes;

    (void)state;
    remove_summaries();
    flip(file_of(6, ".txnindex"), 9, 0);
    reopen(true);
    sealed_bytes = log_size_bytes(fixture.log) - log_active(fixture.log)->size_bytes;
    assert_int_equal(scrub(), 2 * sealed_bytes);
    expect_aborts();
    reopen(true);
    assert_int_equal(scrub(), sealed_bytes);
    flip(file_of(6, ".txnindex"), 9, 0); /* while the log is open */
    scrub();
    expect_aborts();
}

static enum pst_status compact(void)
{
    struct compaction_settings settings = {
        .key_map_bytes = 1 << 16, .key_map_load = 0.9, .io_buffer_bytes = 1 << 12};
    struct compaction_result result;
    struct log_dirty_range range;

    log_measure_dirty_range(fixture.log, &range);
    return log_compact(fixture.log, &range, &settings, &result);
}

/* Returns the base offset of the first batch that has records and is no marker. */
static int64_t first_data_offset(void)
{
    const struct segment *segment = fixture.log->segments[0];
    struct record_batch_info batch;

    for (int64_t at = 0;; at += batch.size_bytes) {
        assert_int_equal(segment_read_header(segment, at, segment->size_bytes, true, &batch), PST_OK);
        if (batch.record_count > 0 && (batch.attributes & RECORD_BATCH_CONTROL) == 0)
            return batch.base_offset;
    }
}

/* All records have one key. If the last transaction passed for committed, its value alone would stay. */
static void compaction_checks_the_aborts_first(void **state)
{
    (void)state;
    remove_summaries();
    flip(file_of(11, ".txnindex"), 9, 0);
    fixture.config.compact = true;
    reopen(true);
    assert_int_equal(compact(), PST_AGAIN); /* the active segment has to be sealed */
    workers_drain(fixture.workers);
    assert_int_equal(compact(), PST_OK);
    assert_int_equal(first_data_offset(), 7);
    reopen(true);
    assert_int_equal(count_summaries(), 1);
}

static void compaction_checks_the_lag_first(void **state)
{
    (void)state;
    remove_summaries();
    backdate(0);
    fixture.config.compact = true;
    fixture.config.min_compaction_lag_ms = HOUR_MS;
    reopen(true);
    assert_int_equal(compact(), PST_AGAIN);
    assert_int_equal(log_claimed_timestamp(fixture.log, fixture.log->segments[0]), FIXTURE_NOW_MS + 2);
    assert_int_equal(first_data_offset(), 0);
}

static void an_upload_checks_the_aborts_first(void **state)
{
    struct log_upload upload;

    (void)state;
    reopen(true);
    roll();
    log_fixture_close(&fixture);
    remove_summaries();
    flip(file_of(6, ".txnindex"), 9, 0);
    reopen(true);
    assert_int_equal(log_next_upload(fixture.log, 0, 0, &upload), PST_OK);
    assert_true(upload.tail.aborted_count == 1 && upload.tail.aborted[0].producer_id == 11);
    log_upload_free(&upload);
}

/* The new segment has the name, the size and the offsets of the old one. */
static void the_summary_of_an_earlier_state_is_not_used(void **state)
{
    struct batch_spec old = plain;
    size_t length;
    char *outdated;

    (void)state;
    old.timestamp_ms -= 2 * HOUR_MS;
    begin_log();
    log_fixture_append(&fixture, &old);
    roll();
    outdated = file_get(path_in(fixture.path, SUMMARY_FILE), &length);
    assert_int_equal(log_truncate(fixture.log, 0), PST_OK);
    log_fixture_append(&fixture, &plain);
    roll();
    log_fixture_close(&fixture);
    file_put(path_in(fixture.path, SUMMARY_FILE), outdated, length); /* a power loss took the new entry */
    free(outdated);
    log_fixture_open(&fixture, false, 3);
    assert_int_equal(log_retain(fixture.log), 0);
}

static void a_damaged_summary_is_derived_again(void **state)
{
    (void)state;
    flip(path_in(fixture.path, SUMMARY_FILE), 34, 0); /* the first segment's timestamp */
    reopen(true);
    assert_int_equal(count_summaries(), 2);
    assert_int_equal(log_retain(fixture.log), 0);
    scrub();
    reopen(true);
    assert_int_equal(count_summaries(), 3);
    assert_false(fixture.log->manifest.has_bad_summary);
}

static void a_seal_adds_one_entry_and_the_file_stays_small(void **state)
{
    int64_t start;

    (void)state;
    begin_log();
    for (unsigned i = 1; i <= 150; i++) {
        int64_t offset = log_fixture_append(&fixture, &plain);

        roll();
        if (i <= 10)
            assert_int_equal(summary_file_count(fixture.path), i);
        else
            assert_int_equal(log_raise_start(fixture.log, offset - 9 * 3, &start), PST_OK);
        assert_true(summary_file_count(fixture.path) < 100);
    }
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(count_summaries(), 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(every_changed_byte_of_an_index_is_repaired, fill_log, free_log),
        cmocka_unit_test_setup_teardown(retention_checks_a_segment_without_a_summary, fill_log, free_log),
        cmocka_unit_test_setup_teardown(retention_keeps_a_segment_that_it_cannot_check_now, fill_log,
                                        free_log),
        cmocka_unit_test(retention_checks_an_active_segment_without_a_summary),
        cmocka_unit_test_setup_teardown(a_full_disk_does_not_stop_retention_without_summaries, fill_log,
                                        free_log),
        cmocka_unit_test_setup_teardown(a_damaged_timestamp_does_not_keep_a_log_for_ever, fill_log, free_log),
        cmocka_unit_test_setup_teardown(a_wrong_index_or_a_lost_file_does_not_keep_a_log_for_ever, fill_log,
                                        free_log),
        cmocka_unit_test_teardown(a_segment_does_not_expire_because_its_newest_batch_is_damaged, free_log),
        cmocka_unit_test(a_gap_before_the_last_batch_is_no_changed_bit),
        cmocka_unit_test_setup_teardown(a_folder_without_indexes_gets_its_aborts_back, fill_log, free_log),
        cmocka_unit_test_setup_teardown(the_scrub_derives_each_summary_once, fill_log, free_log),
        cmocka_unit_test_setup_teardown(compaction_checks_the_aborts_first, fill_log, free_log),
        cmocka_unit_test_setup_teardown(compaction_checks_the_lag_first, fill_log, free_log),
        cmocka_unit_test_setup_teardown(an_upload_checks_the_aborts_first, fill_log, free_log),
        cmocka_unit_test_teardown(the_summary_of_an_earlier_state_is_not_used, free_log),
        cmocka_unit_test_setup_teardown(a_damaged_summary_is_derived_again, fill_log, free_log),
        cmocka_unit_test_teardown(a_seal_adds_one_entry_and_the_file_stays_small, free_log),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
