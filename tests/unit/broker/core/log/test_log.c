/* Appending to a log, reading it back, rolling, stopping and starting. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/segment.h"
#include "broker/core/log/log_internal.h"
#include "tests/harness/c/held_workers.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cmocka.h>

static const struct batch_spec plain = {.count = 3, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS};

/* ---- refused batches ---- */

enum damage {
    NONE,
    CUT_SHORT,
    BAD_CRC,
    BAD_MAGIC,
    BASE_OFFSET,
    COUNT_TOO_HIGH,
    CONTROL_BIT,
    BAD_CODEC,
    NO_SEQUENCE_WITH_ID,
    TRAILING_BYTE,
};

static void fix_crc(uint8_t *bytes, uint32_t size)
{
    struct record_batch_info info;

    assert_int_equal(record_batch_read_header(bytes, size, &info), PST_OK);
    /* the setter recomputes the CRC */
    record_batch_set_max_timestamp(bytes, size, info.max_timestamp_ms + 1);
    record_batch_set_max_timestamp(bytes, size, info.max_timestamp_ms);
}

static uint32_t damage(uint8_t *bytes, uint32_t size, enum damage kind)
{
    switch (kind) {
    case NONE:
        break;
    case CUT_SHORT:
        return size - 1;
    case BAD_CRC:
        bytes[size - 1] ^= 1;
        break;
    case BAD_MAGIC:
        bytes[16] = 1;
        break;
    case BASE_OFFSET:
        bytes[7] = 5;
        break;
    case COUNT_TOO_HIGH:
        store_be32(bytes + 57, load_be32(bytes + 57) + 1);
        fix_crc(bytes, size);
        break;
    case CONTROL_BIT:
        bytes[22] |= RECORD_BATCH_CONTROL;
        fix_crc(bytes, size);
        break;
    case BAD_CODEC:
        bytes[22] |= 7;
        fix_crc(bytes, size);
        break;
    case NO_SEQUENCE_WITH_ID:
        store_be64(bytes + 43, 7);
        store_be16(bytes + 51, 0);
        fix_crc(bytes, size);
        break;
    case TRAILING_BYTE:
        bytes[61] = (uint8_t)(bytes[61] - 2); /* the first record claims one byte less */
        fix_crc(bytes, size);
        break;
    }
    return size;
}

static void a_bad_batch_gets_the_outcome_kafka_gives_and_leaves_no_trace(void **state)
{
    static const struct {
        const char *what;
        struct batch_spec spec;
        enum damage damage;
        bool compact;
        int64_t max_message_bytes;
        int64_t segment_bytes;
        enum append_outcome outcome;
        int32_t bad_record;
    } rows[] = {
        {"cut short", {3, 10, FIXTURE_NOW_MS}, CUT_SHORT, false, 0, 0, APPEND_CORRUPT, -1},
        {"bad crc", {3, 10, FIXTURE_NOW_MS}, BAD_CRC, false, 0, 0, APPEND_CORRUPT, -1},
        {"magic 1", {3, 10, FIXTURE_NOW_MS}, BAD_MAGIC, false, 0, 0, APPEND_INVALID_RECORD, -1},
        {"base offset 5", {3, 10, FIXTURE_NOW_MS}, BASE_OFFSET, false, 0, 0, APPEND_INVALID_RECORD, -1},
        {"count", {3, 10, FIXTURE_NOW_MS}, COUNT_TOO_HIGH, false, 0, 0, APPEND_INVALID_RECORD, -1},
        {"control", {3, 10, FIXTURE_NOW_MS}, CONTROL_BIT, false, 0, 0, APPEND_INVALID_RECORD, -1},
        {"codec 7", {3, 10, FIXTURE_NOW_MS}, BAD_CODEC, false, 0, 0, APPEND_INVALID_RECORD, -1},
        {"id without sequence",
         {3, 10, FIXTURE_NOW_MS},
         NO_SEQUENCE_WITH_ID,
         false,
         0,
         0,
         APPEND_INVALID_RECORD,
         -1},
        {"record length", {3, 10, FIXTURE_NOW_MS}, TRAILING_BYTE, false, 0, 0, APPEND_INVALID_RECORD, -1},
        {"null key", {3, 10, FIXTURE_NOW_MS, .null_keys = true}, NONE, true, 0, 0, APPEND_INVALID_RECORD, 0},
        {"future", {3, 10, FIXTURE_NOW_MS + 3600000 - 1}, NONE, false, 0, 0, APPEND_INVALID_TIMESTAMP, 2},
        {"message bytes", {3, 100, FIXTURE_NOW_MS}, NONE, false, 200, 0, APPEND_TOO_LARGE, -1},
        {"segment bytes", {3, 100, FIXTURE_NOW_MS}, NONE, false, 0, 200, APPEND_LIST_TOO_LARGE, -1},
        {"zstd, future",
         {3, 10, FIXTURE_NOW_MS + 3600001, .codec = COMPRESS_ZSTD},
         NONE,
         false,
         0,
         0,
         APPEND_INVALID_TIMESTAMP,
         0},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct log_fixture fixture;
        struct log_append append;
        uint32_t size;
        uint8_t *bytes = batch_make(&rows[i].spec, &size);

        log_fixture_init(&fixture);
        fixture.config.compact = rows[i].compact;
        if (rows[i].max_message_bytes > 0)
            fixture.config.max_message_bytes = rows[i].max_message_bytes;
        if (rows[i].segment_bytes > 0)
            fixture.config.segment_bytes = rows[i].segment_bytes;
        log_fixture_open(&fixture, true, 0);
        append = log_fixture_append_bytes(&fixture, bytes, damage(bytes, size, rows[i].damage));
        if (append.outcome != rows[i].outcome || fixture.bad_record != rows[i].bad_record)
            print_error("row \"%s\": outcome %d record %d\n", rows[i].what, append.outcome,
                        fixture.bad_record);
        assert_int_equal(append.outcome, rows[i].outcome);
        assert_int_equal(fixture.bad_record, rows[i].bad_record);
        assert_int_equal(append.base_offset, -1);
        assert_int_equal(log_offsets(fixture.log).end, 0);
        assert_int_equal(log_size_bytes(fixture.log), 0);
        free(bytes);
        log_fixture_free(&fixture);
    }
}

static void log_append_time_is_written_into_the_batch_and_its_crc_fits(void **state)
{
    struct log_fixture fixture;
    uint32_t size;
    uint8_t *bytes = batch_make(&plain, &size);
    struct log_append append;
    int64_t offset;
    int64_t timestamp;
    int32_t epoch;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.log_append_time = true;
    log_fixture_open(&fixture, true, 0);
    manual_clock_advance_ms(&fixture.clock, 5000);
    append = log_fixture_append_bytes(&fixture, bytes, size);
    assert_int_equal(append.outcome, APPEND_OK);
    assert_int_equal(append.append_time_ms, FIXTURE_NOW_MS + 5000);
    assert_int_equal(log_fixture_read_all(&fixture), 3);
    assert_int_equal(log_find_time(fixture.log, FIXTURE_NOW_MS + 5000, 3, &offset, &timestamp, &epoch),
                     PST_OK);
    assert_int_equal(offset, 0);
    assert_int_equal(timestamp, FIXTURE_NOW_MS + 5000);
    free(bytes);
    log_fixture_free(&fixture);
}

static void a_topic_codec_recompresses_and_keeps_the_records(void **state)
{
    struct log_fixture fixture;
    struct batch_spec spec = {.count = 50, .value_bytes = 500, .timestamp_ms = FIXTURE_NOW_MS};
    struct log_slice slice;
    struct record_batch_info info;
    uint8_t header[RECORD_BATCH_HEADER_BYTES];

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.compression_codec = COMPRESS_LZ4;
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &spec);
    assert_int_equal(log_fixture_append(&fixture, &spec), 50);
    assert_int_equal(log_fixture_read_all(&fixture), 100);
    assert_int_equal(log_fixture_read(fixture.log, 50, 100, 1 << 20, &slice), PST_OK);
    assert_int_equal(pread(slice.fd, header, sizeof header, slice.position_bytes), sizeof header);
    assert_int_equal(record_batch_read_header(header, sizeof header, &info), PST_OK);
    assert_int_equal(info.attributes & RECORD_BATCH_CODEC_MASK, COMPRESS_LZ4);
    assert_true(info.size_bytes < 50 * 500);
    segment_unref(slice.segment);
    log_fixture_free(&fixture);
}

/* ---- reading ---- */

static void every_offset_and_limit_reads_whole_batches_from_the_right_one(void **state)
{
    struct log_fixture fixture;
    struct batch_spec spec = plain;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 20000;
    fixture.config.index_interval_bytes = 1000;
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 200; i++) {
        spec.value_bytes = (size_t)(i * 13 % 200);
        log_fixture_append(&fixture, &spec);
    }
    assert_int_equal(log_fixture_read_all(&fixture), 600);
    for (int64_t offset = 0; offset < 600; offset += 1 + offset % 5) {
        for (uint32_t limit = 1; limit < 5000; limit = limit * 3 + 7) {
            struct log_slice slice;
            struct record_batch_info info;
            uint8_t header[RECORD_BATCH_HEADER_BYTES];
            int64_t end = offset + 1 + (limit % 90) / 3 * 3;

            end = (end + 2) / 3 * 3; /* a batch boundary, like a high watermark or last stable offset */
            if (end > 600)
                end = 600;
            assert_int_equal(log_fixture_read(fixture.log, offset, end, limit, &slice), PST_OK);
            assert_true(slice.length_bytes >= RECORD_BATCH_HEADER_BYTES);
            assert_int_equal(pread(slice.fd, header, sizeof header, slice.position_bytes), sizeof header);
            assert_int_equal(record_batch_read_header(header, sizeof header, &info), PST_OK);
            assert_int_equal(info.base_offset, offset / 3 * 3);
            assert_true(slice.length_bytes <= limit || slice.length_bytes == info.size_bytes);
            segment_unref(slice.segment);
        }
    }
    log_fixture_free(&fixture);
}

/* Drops the first segment from the page cache. Has no effect if /tmp is in memory. */
static void make_cold(const struct log_fixture *fixture)
{
    int fd = open(path_in(fixture->path, "00000000000000000000.log"), O_RDONLY | O_CLOEXEC);

    assert_true(fd >= 0);
    assert_int_equal(fdatasync(fd), 0);
    assert_int_equal(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    close(fd);
}

static void one_warming_is_enough_wherever_the_readable_part_ends(void **state)
{
    static const int64_t ends[] = {63, 60, 57, 30, 3}; /* the last one lies in the second segment */
    struct batch_spec large = {.count = 3, .value_bytes = 70000};
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 20 * 211000;
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 22; i++)
        log_fixture_append(&fixture, &large);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 66);
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        struct log_slice slice;
        enum pst_status status;

        make_cold(&fixture);
        status = log_read(fixture.log, 0, ends[i], 1000000, true, &slice);
        if (status == PST_AGAIN) {
            log_read_warm(fixture.log, 0, ends[i]);
            status = log_read(fixture.log, 0, ends[i], 1000000, true, &slice);
        }
        assert_int_equal(status, PST_OK);
        assert_true(slice.length_bytes > 0);
        segment_unref(slice.segment);
    }
    log_fixture_free(&fixture);
}

static void offsets_outside_are_refused_and_the_end_gives_nothing(void **state)
{
    struct log_fixture fixture;
    struct log_slice slice;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(log_read(fixture.log, 0, 0, 100, true, &slice), PST_OK);
    assert_int_equal(slice.length_bytes, 0);
    log_fixture_append(&fixture, &plain);
    assert_int_equal(log_read(fixture.log, -1, 3, 100, true, &slice), PST_OUT_OF_RANGE);
    assert_int_equal(log_read(fixture.log, 4, 3, 100, true, &slice), PST_OUT_OF_RANGE);
    assert_int_equal(log_read(fixture.log, 3, 3, 100, true, &slice), PST_OK);
    assert_int_equal(slice.length_bytes, 0);
    assert_int_equal(log_read(fixture.log, 0, 3, 10, false, &slice), PST_OK);
    assert_int_equal(slice.length_bytes, 0);
    log_fixture_free(&fixture);
}

static void a_slice_stays_readable_after_its_segment_was_deleted(void **state)
{
    struct log_fixture fixture;
    struct log_slice slice;
    uint8_t before[400];
    uint8_t after[400];
    int64_t start;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 1000;
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 10; i++)
        log_fixture_append(&fixture, &plain);
    assert_int_equal(log_fixture_read(fixture.log, 0, 30, 400, &slice), PST_OK);
    assert_true(slice.length_bytes <= sizeof before);
    assert_int_equal(pread(slice.fd, before, slice.length_bytes, slice.position_bytes), slice.length_bytes);
    assert_int_equal(log_raise_start(fixture.log, 21, &start), PST_OK);
    assert_int_equal(start, 21);
    assert_false(path_exists(path_in(fixture.path, "00000000000000000000.log")));
    assert_int_equal(pread(slice.fd, after, slice.length_bytes, slice.position_bytes), slice.length_bytes);
    assert_memory_equal(before, after, slice.length_bytes);
    segment_unref(slice.segment);
    assert_int_equal(log_fixture_read_all(&fixture), 9);
    assert_int_equal(log_raise_start(fixture.log, 31, &start), PST_OUT_OF_RANGE);
    log_fixture_free(&fixture);
}

static void a_clean_start_opens_a_file_when_it_is_needed(void **state)
{
    struct log_fixture fixture;
    struct log_slice slice;
    unsigned before = open_files_count();

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 1000;
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 20; i++)
        log_fixture_append(&fixture, &plain);
    log_fixture_close(&fixture);
    assert_int_equal(open_files_count(), before);
    log_fixture_open(&fixture, true, 60);
    assert_int_equal(open_files_count(), before);
    assert_int_equal(log_read(fixture.log, 0, 60, 400, true, &slice), PST_AGAIN);
    log_read_warm(fixture.log, 0, 60);
    assert_int_equal(log_read(fixture.log, 0, 60, 400, true, &slice), PST_OK);
    segment_unref(slice.segment);
    assert_int_equal(open_files_count(), before + 1);
    assert_true(log_append_blocks(fixture.log));
    log_fixture_append(&fixture, &plain);
    assert_false(log_append_blocks(fixture.log));
    assert_int_equal(log_fixture_read_all(&fixture), 63);
    log_fixture_free(&fixture);
}

static void the_first_append_to_an_empty_log_opens_its_file_on_a_worker(void **state)
{
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    for (int restart = 0; restart < 2; restart++) {
        log_fixture_open(&fixture, true, 0);
        assert_true(log_append_blocks(fixture.log));
        log_fixture_close(&fixture);
    }
    log_fixture_free(&fixture);
}

static void an_unused_file_is_closed_once_it_is_on_disk(void **state)
{
    struct log_fixture fixture;
    struct log_slice slice;
    int64_t start;
    unsigned before = open_files_count();
    uint8_t header[RECORD_BATCH_HEADER_BYTES];

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 1000;
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 20; i++)
        log_fixture_append(&fixture, &plain);
    assert_int_equal(log_fixture_read_all(&fixture), 60);
    workers_drain(fixture.workers); /* the seal jobs need the files */
    assert_int_equal(log_fixture_read(fixture.log, 0, 60, 400, &slice), PST_OK);
    log_close_files(fixture.log);
    assert_int_equal(open_files_count(), before + 1); /* the slice's file */
    assert_int_equal(log_offsets(fixture.log).recovery_point, 60);
    assert_int_equal(log_raise_start(fixture.log, 30, &start), PST_OK);
    assert_int_equal(pread(slice.fd, header, sizeof header, slice.position_bytes), sizeof header);
    segment_unref(slice.segment);
    assert_int_equal(open_files_count(), before);
    assert_int_equal(log_fixture_read_all(&fixture), 30);
    log_fixture_append(&fixture, &plain);
    assert_int_equal(log_fixture_read_all(&fixture), 33);
    log_fixture_free(&fixture);
}

static void a_file_removed_while_closed_loses_only_its_own_records(void **state)
{
    struct log_fixture fixture;
    struct log_slice slice;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 1000;
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 20; i++)
        log_fixture_append(&fixture, &plain);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 60);
    assert_int_equal(unlink(path_in(fixture.path, "00000000000000000000.log")), 0);
    assert_int_equal(log_read(fixture.log, 0, 60, 400, true, &slice), PST_AGAIN);
    log_read_warm(fixture.log, 0, 60);
    assert_int_equal(log_read(fixture.log, 0, 60, 400, true, &slice), PST_CORRUPT);
    log_read_warm(fixture.log, 59, 60);
    assert_int_equal(log_fixture_read(fixture.log, 59, 60, 400, &slice), PST_OK);
    segment_unref(slice.segment);
    log_fixture_free(&fixture);
}

static void a_time_is_found_in_every_segment(void **state)
{
    struct log_fixture fixture;
    int64_t offset;
    int64_t timestamp;
    int32_t epoch;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 2000;
    fixture.config.index_interval_bytes = 300;
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 30; i++) {
        struct batch_spec spec = plain;

        spec.timestamp_ms = FIXTURE_NOW_MS - 100000 + i * 1000;
        log_fixture_append(&fixture, &spec);
    }
    for (int i = 0; i < 30; i++) {
        int64_t base_ms = FIXTURE_NOW_MS - 100000 + i * 1000;

        assert_int_equal(log_find_time(fixture.log, base_ms + 1, 90, &offset, &timestamp, &epoch), PST_OK);
        assert_int_equal(offset, 3 * i + 1);
        assert_int_equal(timestamp, base_ms + 1);
        if (i < 29) {
            assert_int_equal(log_find_time(fixture.log, base_ms + 3, 90, &offset, &timestamp, &epoch),
                             PST_OK);
            assert_int_equal(offset, 3 * i + 3);
        }
    }
    assert_int_equal(log_find_time(fixture.log, FIXTURE_NOW_MS, 90, &offset, &timestamp, &epoch),
                     PST_NOT_FOUND);
    assert_int_equal(log_raise_start(fixture.log, 4, &offset), PST_OK); /* inside the second batch */
    assert_int_equal(log_find_time(fixture.log, 0, 90, &offset, &timestamp, &epoch), PST_OK);
    assert_int_equal(offset, 4);
    assert_int_equal(log_find_max_time(fixture.log, &offset, &timestamp, &epoch), PST_OK);
    assert_int_equal(offset, 89);
    log_fixture_free(&fixture);
}

static void the_largest_time_is_found_among_the_records_that_are_not_deleted(void **state)
{
    static const int ages_ms[] = {1000, 5000, 3000, 4000};
    static const struct {
        int64_t start;
        int64_t found;
    } cases[] = {{0, 2}, {2, 2}, {3, 8}, {4, 8}, {7, 8}, {9, 11}};
    struct log_fixture fixture;
    int64_t offset;
    int64_t timestamp;
    int32_t epoch;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    for (size_t i = 0; i < sizeof ages_ms / sizeof ages_ms[0]; i++) {
        struct batch_spec spec = plain;

        spec.timestamp_ms = FIXTURE_NOW_MS - ages_ms[i];
        log_fixture_append(&fixture, &spec);
    }
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(log_raise_start(fixture.log, cases[i].start, &offset), PST_OK);
        assert_int_equal(log_find_max_time(fixture.log, &offset, &timestamp, &epoch), PST_OK);
        assert_int_equal(offset, cases[i].found);
    }
    assert_int_equal(log_raise_start(fixture.log, 12, &offset), PST_OK);
    assert_int_equal(log_find_max_time(fixture.log, &offset, &timestamp, &epoch), PST_NOT_FOUND);
    log_fixture_free(&fixture);
}

/* ---- idempotence ---- */

static void a_retry_gets_its_first_offsets_also_after_a_restart(void **state)
{
    struct log_fixture fixture;
    struct batch_spec spec = {
        .count = 2, .value_bytes = 10, .timestamp_ms = FIXTURE_NOW_MS, .producer_id = 9, .sequence = 0};
    struct log_append append;
    uint32_t size;
    uint8_t *bytes;

    (void)state;
    for (int clean = 0; clean < 2; clean++) {
        log_fixture_init(&fixture);
        log_fixture_open(&fixture, true, 0);
        log_fixture_append(&fixture, &plain);
        spec.sequence = 0;
        assert_int_equal(log_fixture_append(&fixture, &spec), 3);
        bytes = batch_make(&spec, &size);
        append = log_fixture_append_bytes(&fixture, bytes, size);
        assert_int_equal(append.outcome, APPEND_DUPLICATE);
        assert_int_equal(append.base_offset, 3);
        assert_int_equal(append.end_offset, 5);
        log_fixture_close(&fixture);
        log_fixture_open(&fixture, clean != 0, 0);
        assert_int_equal(log_offsets(fixture.log).end, 5);
        append = log_fixture_append_bytes(&fixture, bytes, size);
        assert_int_equal(append.outcome, APPEND_DUPLICATE);
        assert_int_equal(append.base_offset, 3);
        free(bytes);
        spec.sequence = 3; /* 2 is missing */
        bytes = batch_make(&spec, &size);
        append = log_fixture_append_bytes(&fixture, bytes, size);
        assert_int_equal(append.outcome, APPEND_OUT_OF_ORDER_SEQUENCE);
        free(bytes);
        assert_int_equal(log_offsets(fixture.log).end, 5);
        log_fixture_free(&fixture);
    }
}

/* ---- transactions ---- */

/* Returns the number of damaged indexes. */
static size_t damage_txn_indexes(const struct log_fixture *fixture)
{
    char pattern[300];
    glob_t found;
    size_t count;

    snprintf(pattern, sizeof pattern, "%s/*.txnindex", fixture->path);
    count = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    for (size_t i = 0; i < count; i++)
        file_put(found.gl_pathv[i], "damaged", 7);
    globfree(&found);
    return count;
}

static void an_aborted_transaction_is_listed_also_across_segments_and_restarts(void **state)
{
    struct log_fixture fixture;
    struct log_aborted_txn *txns;
    unsigned count;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 700;
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &plain);
    log_fixture_append_in_txn(&fixture, 0); /* 3, 4, 5 */
    assert_int_equal(log_offsets(fixture.log).last_stable, 3);
    log_fixture_append(&fixture, &plain);   /* 6, 7, 8 */
    log_fixture_append_in_txn(&fixture, 3); /* 9, 10, 11 */
    assert_int_equal(log_fixture_end_txn(&fixture, false).outcome, APPEND_OK);
    assert_int_equal(log_offsets(fixture.log).last_stable, 13);
    log_fixture_append_in_txn(&fixture, 6); /* 13, 14, 15 */
    assert_int_equal(log_fixture_end_txn(&fixture, true).outcome, APPEND_OK);
    assert_int_equal(log_offsets(fixture.log).last_stable, 17);
    log_fixture_append(&fixture, &plain);
    log_fixture_append(&fixture, &plain);
    for (int restart = 0; restart < 5; restart++) {
        assert_int_equal(log_aborted_txns(fixture.log, 0, 17, &txns, &count), PST_OK);
        assert_int_equal(count, 1);
        assert_int_equal(txns[0].producer_id, 11);
        assert_int_equal(txns[0].first_offset, 3);
        free(txns);
        assert_int_equal(log_aborted_txns(fixture.log, 13, 17, &txns, &count), PST_OK);
        assert_int_equal(count, 0);
        log_fixture_close(&fixture);
        if (restart >= 2) /* also with a damaged transaction index */
            assert_int_equal(damage_txn_indexes(&fixture), 1);
        log_fixture_open(&fixture, restart % 2 == 0, restart == 3 ? 23 : 0);
        assert_int_equal(log_offsets(fixture.log).last_stable, 23);
    }
    log_fixture_free(&fixture);
}

/* Observes the operations on the log's only transaction index. */
static struct {
    const struct log_fixture *fixture; /* copied before each step, unless NULL */
    unsigned copies;
    bool unsynced;
    bool closed_unsynced;
    bool denied; /* no segment can be opened */
} watched;

static bool is_txn_index(int fd)
{
    char link[64];
    char path[512];
    ssize_t length;

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    length = readlink(link, path, sizeof path - 1);
    assert_true(length > 0);
    path[length] = '\0';
    return strstr(path, ".txnindex") != NULL;
}

static const char *copy_name(const struct log_fixture *fixture, unsigned number)
{
    static char name[300];

    snprintf(name, sizeof name, "%s.%u", fixture->path, number);
    return name;
}

static void before_step(void)
{
    if (watched.fixture != NULL)
        log_fixture_crash_copy(watched.fixture, copy_name(watched.fixture, watched.copies++));
}

static int watched_open(const char *path, int flags, mode_t mode)
{
    if (watched.denied && strstr(path, ".log") != NULL) {
        errno = EROFS;
        return -1;
    }
    return failing_files.open(path, flags, mode);
}

static ssize_t watched_pwritev(int fd, const struct iovec *parts, int count, off_t offset)
{
    before_step();
    watched.unsynced |= is_txn_index(fd);
    return failing_files.pwritev(fd, parts, count, offset);
}

static int watched_fdatasync(int fd)
{
    before_step();
    watched.unsynced &= !is_txn_index(fd);
    return failing_files.fdatasync(fd);
}

static int watched_close(int fd)
{
    watched.closed_unsynced |= watched.unsynced && is_txn_index(fd);
    return failing_files.close(fd);
}

static int watched_rename(const char *from, const char *to)
{
    before_step();
    return failing_files.rename(from, to);
}

static int watched_unlink(const char *path)
{
    before_step();
    return failing_files.unlink(path);
}

static const struct file_ops *watch(void)
{
    static struct file_ops files;

    memset(&watched, 0, sizeof watched);
    files = failing_files;
    files.open = watched_open;
    files.pwritev = watched_pwritev;
    files.fdatasync = watched_fdatasync;
    files.close = watched_close;
    files.rename = watched_rename;
    files.unlink = watched_unlink;
    return &files;
}

/* Segments of two batches; the producer's first transaction was aborted, its second one is open. */
static void one_aborted_and_one_open(struct log_fixture *fixture, int64_t segment_bytes)
{
    log_fixture_init(fixture);
    fixture->config.segment_bytes = segment_bytes;
    log_fixture_open(fixture, true, 0);
    log_fixture_append_in_txn(fixture, 0);
    assert_int_equal(log_fixture_end_txn(fixture, false).outcome, APPEND_OK);
    log_fixture_append_in_txn(fixture, 3);
    log_fixture_append(fixture, &plain);
    log_fixture_append(fixture, &plain);
    workers_drain(fixture->workers);
}

/* Puts the fixture's files into the state that a kill would leave. */
static void kill_log(struct log_fixture *fixture)
{
    const char *copy = copy_name(fixture, 999);

    log_fixture_crash_copy(fixture, copy);
    log_fixture_close(fixture);
    assert_true(strlen(copy) < sizeof fixture->path);
    memcpy(fixture->path, copy, strlen(copy) + 1);
}

static void rename_over(const char *to, const char *from)
{
    temp_dir_remove(strdup(to));
    assert_int_equal(rename(from, to), 0);
}

static void expect_one_aborted(struct log_fixture *fixture)
{
    struct log_aborted_txn *txns;
    unsigned count;

    assert_int_equal(log_aborted_txns(fixture->log, 0, 4, &txns, &count), PST_OK);
    assert_int_equal(count, 1);
    assert_int_equal(txns[0].first_offset, 0);
    free(txns);
    assert_int_equal(log_offsets(fixture->log).last_stable, 4);
}

static void an_open_transaction_does_not_hide_an_aborted_one_whose_index_is_torn(void **state)
{
    struct log_fixture fixture;

    (void)state;
    one_aborted_and_one_open(&fixture, 1 << 20);
    kill_log(&fixture);
    assert_int_equal(damage_txn_indexes(&fixture), 1);
    log_fixture_open(&fixture, false, 0);
    expect_one_aborted(&fixture);
    log_fixture_free(&fixture);
}

static void a_kill_while_a_transaction_index_is_rebuilt_loses_nothing(void **state)
{
    struct log_fixture fixture;
    const char *copy;
    unsigned copies;

    (void)state;
    one_aborted_and_one_open(&fixture, 700);
    log_fixture_close(&fixture);
    assert_int_equal(damage_txn_indexes(&fixture), 1);
    fixture.env.files = watch();
    watched.fixture = &fixture;
    log_fixture_open(&fixture, false, 13);
    watched.fixture = NULL;
    copies = watched.copies;
    expect_one_aborted(&fixture);
    log_fixture_close(&fixture);
    assert_true(copies >= 3);
    for (unsigned i = 0; i < copies; i++) {
        copy = copy_name(&fixture, i);
        rename_over(fixture.path, copy);
        log_fixture_open(&fixture, false, 13);
        expect_one_aborted(&fixture);
        log_fixture_close(&fixture);
    }
    log_fixture_free(&fixture);
}

static void a_recovered_transaction_index_is_on_disk_before_it_is_closed(void **state)
{
    struct log_fixture fixture;

    (void)state;
    one_aborted_and_one_open(&fixture, 700);
    kill_log(&fixture);
    fixture.env.files = watch();
    log_fixture_open(&fixture, false, 0);
    assert_false(watched.unsynced);
    assert_false(watched.closed_unsynced);
    expect_one_aborted(&fixture);
    log_fixture_free(&fixture);
}

static void transaction_indexes_are_closed_like_segments(void **state)
{
    struct log_fixture fixture;
    unsigned before = open_files_count();

    (void)state;
    one_aborted_and_one_open(&fixture, 700);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 13);
    assert_int_equal(open_files_count(), before);
    expect_one_aborted(&fixture);
    assert_int_equal(open_files_count(), before + 1);
    log_close_files(fixture.log);
    assert_int_equal(open_files_count(), before);
    expect_one_aborted(&fixture);
    log_fixture_free(&fixture);
}

/* ---- the disk fails ---- */

static void a_segment_that_may_not_be_opened_takes_the_log_offline(void **state)
{
    struct log_fixture fixture;
    struct log_slice slice;

    (void)state;
    log_fixture_init(&fixture);
    fixture.env.files = watch();
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &plain);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 3);
    watched.denied = true;
    assert_int_equal(log_read(fixture.log, 0, 3, 400, true, &slice), PST_AGAIN);
    log_read_warm(fixture.log, 0, 3);
    assert_int_equal(log_read(fixture.log, 0, 3, 400, true, &slice), PST_OFFLINE);
    log_fixture_free(&fixture);
}

static void a_full_disk_refuses_the_append_and_later_appends_work(void **state)
{
    struct log_fixture fixture;
    uint32_t size;
    uint8_t *bytes = batch_make(&plain, &size);

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &plain);
    failing.pwritev_errno = ENOSPC;
    failing.pwritev_partial_bytes = 100;
    assert_int_equal(log_fixture_append_bytes(&fixture, bytes, size).outcome, APPEND_NO_SPACE);
    assert_int_equal(log_offsets(fixture.log).end, 3);
    assert_int_equal(log_fixture_read_all(&fixture), 3);
    assert_false(log_is_offline(fixture.log));
    failing.pwritev_errno = 0;
    assert_int_equal(log_fixture_append(&fixture, &plain), 3);
    assert_int_equal(log_fixture_read_all(&fixture), 6);
    /* the bytes of a failed write beyond the end do not survive the shutdown */
    failing.pwritev_errno = ENOSPC;
    failing.pwritev_partial_bytes = 100;
    assert_int_equal(log_fixture_append_bytes(&fixture, bytes, size).outcome, APPEND_NO_SPACE);
    failing.pwritev_errno = 0;
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 6);
    assert_int_equal(log_size_bytes(fixture.log), 2 * size);
    assert_int_equal(log_fixture_append(&fixture, &plain), 6);
    free(bytes);
    log_fixture_free(&fixture);
}

static void the_reserve_is_kept_from_clients_only(void **state)
{
    struct statvfs disk;
    struct log_fixture fixture;
    struct log_opening opening = {.path = fixture.path, .clean = true, .log_start_checkpoint = -1};
    struct log_dir *dir;
    uint32_t size;
    uint8_t *bytes = batch_make(&plain, &size);
    char *text;

    (void)state;
    log_fixture_init(&fixture);
    assert_int_equal(log_dir_open(&posix_files, fixture.root, &dir, &text), PST_OK);
    assert_int_equal(log_open(&fixture.env, dir, &opening, &fixture.config, &fixture.log, &text), PST_OK);
    /* Half of the reserve is free, and the broker's own records may use three quarters. */
    assert_int_equal(statvfs(fixture.root, &disk), 0);
    log_dir_watch_space(dir, 2 * (int64_t)(disk.f_bavail * disk.f_frsize), 100);
    assert_int_equal(log_fixture_append_bytes(&fixture, bytes, size).outcome, APPEND_NO_SPACE);
    assert_int_equal(log_fixture_end_txn(&fixture, true).outcome, APPEND_OK);
    log_dir_watch_space(dir, 0, 100);
    assert_int_equal(log_fixture_append_bytes(&fixture, bytes, size).outcome, APPEND_OK);
    assert_int_equal(log_offsets(fixture.log).end, 4);
    free(bytes);
    log_fixture_close(&fixture);
    log_dir_close(dir);
    log_fixture_free(&fixture);
}

static void a_write_error_takes_the_log_offline_permanently(void **state)
{
    struct log_fixture fixture;
    struct log_slice slice;
    uint32_t size;
    uint8_t *bytes = batch_make(&plain, &size);

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &plain);
    failing.pwritev_errno = EIO;
    assert_int_equal(log_fixture_append_bytes(&fixture, bytes, size).outcome, APPEND_OFFLINE);
    failing.pwritev_errno = 0;
    assert_true(log_is_offline(fixture.log));
    assert_int_equal(log_fixture_append_bytes(&fixture, bytes, size).outcome, APPEND_OFFLINE);
    assert_int_equal(log_read(fixture.log, 0, 3, 100, true, &slice), PST_OFFLINE);
    free(bytes);
    log_fixture_free(&fixture);
}

struct waiting {
    struct log_flush_waiter waiter;
    _Atomic int status; /* -1: not yet */
};

static void flushed(struct log_flush_waiter *waiter, enum pst_status status)
{
    ((struct waiting *)(void *)waiter)->status = (int)status;
}

static int wait_flush(struct log *log, int64_t end_offset)
{
    struct waiting waiting = {.waiter = {.end_offset = end_offset, .done = flushed}, .status = -1};

    log_flush_wait(log, &waiting.waiter);
    while (waiting.status < 0)
        usleep(100);
    return waiting.status;
}

static void a_flush_is_acknowledged_only_when_the_disk_has_it(void **state)
{
    struct log_fixture fixture;
    struct log_append append;
    uint32_t size;
    uint8_t *bytes = batch_make(&plain, &size);

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.flush_messages = 1;
    log_fixture_open(&fixture, true, 0);
    append = log_fixture_append_bytes(&fixture, bytes, size);
    assert_true(append.wait_for_flush);
    assert_int_equal(log_offsets(fixture.log).recovery_point, 0);
    assert_int_equal(wait_flush(fixture.log, append.end_offset), PST_OK);
    assert_true(failing.fdatasync_calls > 0);
    assert_int_equal(log_offsets(fixture.log).recovery_point, 3);
    append = log_fixture_append_bytes(&fixture, bytes, size);
    failing.fdatasync_errno = EIO;
    assert_int_equal(wait_flush(fixture.log, append.end_offset), PST_OFFLINE);
    failing.fdatasync_errno = 0; /* the kernel forgets the error, but the log must not */
    assert_int_equal(wait_flush(fixture.log, append.end_offset), PST_OFFLINE);
    assert_int_equal(log_flush(fixture.log), PST_OFFLINE);
    assert_int_equal(log_offsets(fixture.log).recovery_point, 3);
    free(bytes);
    log_fixture_free(&fixture);
}

/* ---- files ---- */

static void indexes_follow_kafkas_rules(void **state)
{
    struct log_fixture fixture;
    struct batch_spec spec = {.count = 2, .value_bytes = 0, .timestamp_ms = FIXTURE_NOW_MS - 1000};
    uint32_t size;
    size_t length;
    char *index;
    char *times;

    (void)state;
    free(batch_make(&spec, &size));
    log_fixture_init(&fixture);
    fixture.config.index_interval_bytes = 2 * size; /* an entry after MORE than two batches */
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 10; i++) {
        spec.timestamp_ms += 10;
        log_fixture_append(&fixture, &spec);
    }
    log_fixture_close(&fixture);
    index = file_get(path_in(fixture.path, "00000000000000000000.index"), &length);
    assert_int_equal(length, 3 * 8);
    for (unsigned i = 0; i < 3; i++) { /* batches 3, 6 and 9: last offset, position of the batch */
        assert_int_equal(load_be32(index + 8 * i), 6 * (i + 1) + 1);
        assert_int_equal(load_be32(index + 8 * i + 4), 3 * (i + 1) * size);
    }
    times = file_get(path_in(fixture.path, "00000000000000000000.timeindex"), &length);
    assert_int_equal(length, 3 * 12); /* the last batch already has an entry, so closing adds none */
    assert_int_equal(load_be64(times + 24), FIXTURE_NOW_MS - 1000 + 100 + 1);
    assert_int_equal(load_be32(times + 32), 19);
    free(index);
    free(times);
    log_fixture_free(&fixture);
}

static void segments_roll_by_size_and_by_time(void **state)
{
    struct log_fixture fixture;
    struct batch_spec spec = plain;
    uint32_t size;

    (void)state;
    free(batch_make(&spec, &size));
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 2 * size;
    fixture.config.segment_ms = 60000;
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &spec);
    log_fixture_append(&fixture, &spec); /* fits exactly */
    assert_false(path_exists(path_in(fixture.path, "00000000000000000006.log")));
    log_fixture_append(&fixture, &spec);
    assert_true(path_exists(path_in(fixture.path, "00000000000000000006.log")));
    spec.timestamp_ms += 60000 + 2;
    log_fixture_append(&fixture, &spec); /* first batch's max is +2, this one's +60004: 60002 ms apart */
    assert_true(path_exists(path_in(fixture.path, "00000000000000000009.log")));
    log_fixture_close(&fixture);
    assert_true(path_exists(path_in(fixture.path, "00000000000000000006.snapshot")));
    assert_true(path_exists(path_in(fixture.path, "00000000000000000012.snapshot")));
    log_fixture_open(&fixture, true, 12);
    assert_int_equal(log_fixture_read_all(&fixture), 12);
    log_fixture_free(&fixture);
}

/* On a busy disk, the workers that replicate and read for consumers would otherwise stall for seconds. */
static void no_worker_waits_for_the_disk_after_a_roll(void **state)
{
    struct log_fixture fixture;
    struct worker_hold hold;
    uint32_t size;

    (void)state;
    free(batch_make(&plain, &size));
    log_fixture_init(&fixture);
    fixture.env.syncers = held_workers_new(&hold);
    fixture.config.segment_bytes = size;
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 3; i++)
        log_fixture_append(&fixture, &plain);
    workers_drain(fixture.workers);
    assert_int_equal(log_offsets(fixture.log).recovery_point, 0);
    assert_false(path_exists(path_in(fixture.path, "00000000000000000000.index")));
    held_workers_release(&hold, fixture.env.syncers);
    assert_int_equal(log_offsets(fixture.log).recovery_point,
                     6); /* the active segment did not have to be synced */
    assert_true(path_exists(path_in(fixture.path, "00000000000000000000.index")));
    log_fixture_close(&fixture);
    workers_free(fixture.env.syncers);
    log_fixture_free(&fixture);
}

/* Whether a record's segment is rolled at the age `age_ms`: by a second record, or without one after a
 * restart. */
static bool is_rolled(bool compact, int64_t age_ms, bool second)
{
    struct log_fixture fixture;
    struct batch_spec spec = {.count = 1, .value_bytes = 1, .timestamp_ms = FIXTURE_NOW_MS};
    bool rolled;

    log_fixture_init(&fixture);
    fixture.config.compact = compact;
    fixture.config.max_compaction_lag_ms = 1000;
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &spec);
    if (!second) {
        log_fixture_close(&fixture);
        log_fixture_open(&fixture, true, 1);
    }
    manual_clock_advance_ms(&fixture.clock, age_ms);
    spec.timestamp_ms += age_ms;
    if (second)
        log_fixture_append(&fixture, &spec);
    log_roll_overdue(fixture.log, false);
    rolled = path_exists(path_in(fixture.path, "00000000000000000001.log"));
    assert_int_equal(log_fixture_read_all(&fixture), second ? 2 : 1);
    log_fixture_free(&fixture);
    return rolled;
}

static void a_compacted_log_rolls_in_time_for_the_largest_lag(void **state)
{
    (void)state;
    for (int second = 0; second < 2; second++) {
        assert_true(is_rolled(true, 1001, second));
        assert_false(is_rolled(true, 999, second));
        assert_false(is_rolled(false, 1001, second));
    }
}

/* Whether a second record, `age_ms` after the first, starts a new segment. */
static bool rolls_after(int64_t age_ms, int64_t jitter_ms, const char *name)
{
    struct log_fixture fixture;
    struct batch_spec spec = {.count = 1, .value_bytes = 1, .timestamp_ms = FIXTURE_NOW_MS};
    bool rolled;

    log_fixture_init(&fixture);
    snprintf(fixture.path, sizeof fixture.path, "%s/%s", fixture.root, name);
    fixture.config.segment_ms = 10000;
    fixture.config.segment_jitter_ms = jitter_ms;
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &spec);
    spec.timestamp_ms += age_ms;
    log_fixture_append(&fixture, &spec);
    rolled = path_exists(path_in(fixture.path, "00000000000000000001.log"));
    log_fixture_free(&fixture);
    return rolled;
}

static void jitter_spreads_the_rolls_of_partitions(void **state)
{
    unsigned early = 0;

    (void)state;
    for (int i = 0; i < 40; i++) {
        char name[24];

        snprintf(name, sizeof name, "topic-%d", i);
        early += rolls_after(7500, 5000, name);
        if (i > 2)
            continue;
        assert_false(rolls_after(5000, 5000, name));
        assert_true(rolls_after(10001, 5000, name));
        assert_false(rolls_after(0, INT64_MAX, name)); /* never more than segment.ms */
    }
    assert_in_range(early, 1, 39);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_bad_batch_gets_the_outcome_kafka_gives_and_leaves_no_trace),
        cmocka_unit_test(log_append_time_is_written_into_the_batch_and_its_crc_fits),
        cmocka_unit_test(a_topic_codec_recompresses_and_keeps_the_records),
        cmocka_unit_test(every_offset_and_limit_reads_whole_batches_from_the_right_one),
        cmocka_unit_test(one_warming_is_enough_wherever_the_readable_part_ends),
        cmocka_unit_test(offsets_outside_are_refused_and_the_end_gives_nothing),
        cmocka_unit_test(a_slice_stays_readable_after_its_segment_was_deleted),
        cmocka_unit_test(a_clean_start_opens_a_file_when_it_is_needed),
        cmocka_unit_test(an_unused_file_is_closed_once_it_is_on_disk),
        cmocka_unit_test(a_file_removed_while_closed_loses_only_its_own_records),
        cmocka_unit_test(a_time_is_found_in_every_segment),
        cmocka_unit_test(the_largest_time_is_found_among_the_records_that_are_not_deleted),
        cmocka_unit_test(a_retry_gets_its_first_offsets_also_after_a_restart),
        cmocka_unit_test(an_aborted_transaction_is_listed_also_across_segments_and_restarts),
        cmocka_unit_test(an_open_transaction_does_not_hide_an_aborted_one_whose_index_is_torn),
        cmocka_unit_test(a_kill_while_a_transaction_index_is_rebuilt_loses_nothing),
        cmocka_unit_test(a_recovered_transaction_index_is_on_disk_before_it_is_closed),
        cmocka_unit_test(transaction_indexes_are_closed_like_segments),
        cmocka_unit_test(a_segment_that_may_not_be_opened_takes_the_log_offline),
        cmocka_unit_test(the_first_append_to_an_empty_log_opens_its_file_on_a_worker),
        cmocka_unit_test(a_full_disk_refuses_the_append_and_later_appends_work),
        cmocka_unit_test(the_reserve_is_kept_from_clients_only),
        cmocka_unit_test(a_write_error_takes_the_log_offline_permanently),
        cmocka_unit_test(a_flush_is_acknowledged_only_when_the_disk_has_it),
        cmocka_unit_test(indexes_follow_kafkas_rules),
        cmocka_unit_test(segments_roll_by_size_and_by_time),
        cmocka_unit_test(no_worker_waits_for_the_disk_after_a_roll),
        cmocka_unit_test(a_compacted_log_rolls_in_time_for_the_largest_lag),
        cmocka_unit_test(jitter_spreads_the_rolls_of_partitions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
