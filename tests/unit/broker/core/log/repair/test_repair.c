/* A damaged log is repaired from the bytes of a healthy copy. */
#include "broker/core/log/repair/repair.h"

#include "broker/core/log/log_internal.h"
#include "tests/harness/c/log_fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define BATCHES  60
#define RECORDS  3 /* in a batch */
#define EPOCH    4
#define FILE_MAX (128 << 10)

static struct log_fixture fixture;
static char segment_path[512];
static uint8_t healthy[FILE_MAX];
static size_t batch_bytes;
static const _Atomic bool never;

static uint8_t *healthy_batch(size_t index)
{
    return healthy + index * batch_bytes;
}

static int fill_log(void **state)
{
    struct log_replicated append = {.bytes = healthy, .leader_epoch = EPOCH};

    (void)state;
    log_fixture_init(&fixture);
    fixture.env.replicated = true;
    fixture.env.files = &failing_files;
    log_fixture_open(&fixture, true, 0);
    for (size_t i = 0; i < BATCHES; i++) {
        struct batch_spec spec = {
            .count = RECORDS, .value_bytes = 300, .timestamp_ms = FIXTURE_NOW_MS + (int64_t)i};
        uint32_t size;
        uint8_t *bytes = batch_make(&spec, &size);

        batch_bytes = size;
        record_batch_set_offsets(bytes, (int64_t)i * RECORDS, EPOCH);
        memcpy(healthy_batch(i), bytes, size);
        free(bytes);
    }
    append.size_bytes = BATCHES * batch_bytes;
    log_append_replicated(fixture.log, &append);
    assert_int_equal(append.end_offset, BATCHES * RECORDS);
    log_set_high_watermark(fixture.log, append.end_offset);
    snprintf(segment_path, sizeof segment_path, "%s/%020d.log", fixture.path, 0);
    return 0;
}

static int free_log(void **state)
{
    (void)state;
    log_fixture_free(&fixture);
    return 0;
}

static void overwrite(size_t batch, size_t at, int value, size_t length)
{
    static uint8_t bytes[FILE_MAX];
    int fd = open(segment_path, O_WRONLY);

    memset(bytes, value, length);
    assert_int_equal(pwrite(fd, bytes, length, (off_t)(batch * batch_bytes + at)), length);
    close(fd);
}

static bool is_healthy(int fd)
{
    static uint8_t bytes[FILE_MAX];

    return pread(fd, bytes, sizeof bytes, 0) == (ssize_t)(BATCHES * batch_bytes) &&
           memcmp(bytes, healthy, BATCHES * batch_bytes) == 0;
}

static bool segment_is_healthy(void)
{
    int fd = open(segment_path, O_RDONLY);
    bool so = is_healthy(fd);

    close(fd);
    return so;
}

/* Runs the steps of a repair up to the first fetch. */
static struct log_repair *begin_repair(int64_t offset, struct log_gap *ret_gap)
{
    struct log_repair *repair = NULL;
    struct log_damage damage;
    enum pst_status status = PST_AGAIN;

    for (int round = 0; round < 2 && status == PST_AGAIN; round++) {
        log_repair_free(repair);
        workers_drain(fixture.workers);
        assert_int_equal(log_repair_open(fixture.log, offset, &never, &repair), PST_OK);
        assert_int_equal(log_repair_check(repair, true, &damage), PST_CORRUPT);
        status = log_repair_prepare(fixture.log, repair);
    }
    assert_int_equal(status, PST_OK);
    assert_int_equal(log_repair_find_gap(repair, ret_gap), PST_OK);
    return repair;
}

static enum pst_status add_from(struct log_repair *repair, size_t batch)
{
    return log_repair_add(repair, healthy_batch(batch), (BATCHES - batch) * batch_bytes);
}

static struct log_gap repair_at(int64_t offset)
{
    struct log_gap gap;
    struct log_repair *repair = begin_repair(offset, &gap);

    if (gap.first < gap.end)
        assert_int_equal(add_from(repair, (size_t)gap.first / RECORDS), PST_OK);
    assert_int_equal(log_repair_finish(repair), PST_OK);
    assert_int_equal(log_repair_commit(fixture.log, repair), PST_OK);
    log_repair_free(repair);
    assert_int_equal(log_offsets(fixture.log).end, BATCHES * RECORDS);
    return gap;
}

static void every_byte_of_a_header_is_repaired(void **state)
{
    const size_t batches[] = {0, 20, BATCHES - 1};

    (void)state;
    for (size_t at = 0; at <= RECORD_BATCH_HEADER_BYTES; at++) {
        size_t batch = batches[at % 3];

        overwrite(batch, at, healthy_batch(batch)[at] ^ 0x10, 1);
        repair_at(0);
        assert_true(segment_is_healthy());
    }
    assert_int_equal(log_fixture_read_all(&fixture), BATCHES * RECORDS);
}

static void a_raised_base_offset_costs_only_its_batch(void **state)
{
    struct log_gap gap;

    (void)state;
    overwrite(10, 7, 100, 1);
    gap = repair_at(0);
    assert_int_equal(gap.first, 10 * RECORDS);
    assert_int_equal(gap.end, 11 * RECORDS);
    assert_true(segment_is_healthy());
}

static void a_failed_read_requests_a_check(void **state)
{
    struct log_damage_report damage_report;
    struct log_slice slice;
    struct log_gap gap;

    (void)state;
    assert_false(log_take_damage_report(fixture.log, &damage_report));
    overwrite(5, 0, 0, 4096);
    assert_int_equal(log_fixture_read(fixture.log, 6 * RECORDS, BATCHES * RECORDS, 1 << 20, &slice),
                     PST_CORRUPT);
    assert_true(log_take_damage_report(fixture.log, &damage_report));
    gap = repair_at(damage_report.offset);
    assert_true(gap.end < 20 * RECORDS);
    assert_true(segment_is_healthy());
    assert_true(log_take_repaired(fixture.log));
}

static void the_published_file_never_changes(void **state)
{
    int fd = open(segment_path, O_RDONLY);

    (void)state;
    overwrite(7, 200, '!', 1);
    repair_at(0);
    assert_true(segment_is_healthy());
    assert_false(is_healthy(fd));
    close(fd);
}

static void later_damage_is_repaired_while_earlier_damage_stays(void **state)
{
    (void)state;
    overwrite(3, 0, 0, 100);
    overwrite(40, 200, '!', 1);
    assert_int_equal(repair_at(40 * RECORDS).first, 40 * RECORDS);
    assert_int_equal(repair_at(0).first, 3 * RECORDS);
    assert_true(segment_is_healthy());
}

static void a_missing_or_short_file_is_filled_again(void **state)
{
    (void)state;
    overwrite(0, 200, '!', 1);
    repair_at(0);
    assert_int_equal(truncate(segment_path, (off_t)(30 * batch_bytes + 100)), 0);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, BATCHES * RECORDS);
    assert_int_equal(repair_at(0).end, BATCHES * RECORDS);
    assert_true(segment_is_healthy());
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, BATCHES * RECORDS);
    log_close_files(fixture.log);
    assert_int_equal(unlink(segment_path), 0);
    assert_int_equal(repair_at(0).first, 0);
    assert_true(segment_is_healthy());
}

static void a_bad_copy_is_not_taken(void **state)
{
    struct log_repair *repair;
    struct log_gap gap;

    (void)state;
    overwrite(7, 200, '!', 1);
    repair = begin_repair(0, &gap);
    healthy_batch(7)[300] ^= 1;
    assert_int_equal(add_from(repair, 7), PST_CORRUPT);
    healthy_batch(7)[300] ^= 1;
    record_batch_set_offsets(healthy_batch(7), 7 * RECORDS, EPOCH + 1); /* a replica that has diverged */
    assert_int_equal(add_from(repair, 7), PST_CORRUPT);
    record_batch_set_offsets(healthy_batch(7), 100, EPOCH);
    assert_int_equal(add_from(repair, 7), PST_CORRUPT);
    assert_int_equal(log_repair_finish(repair), PST_INVALID);
    /* the replica lacks the batch, and the topic is not compacted */
    assert_int_equal(add_from(repair, 8), PST_OK);
    assert_int_equal(log_repair_finish(repair), PST_INVALID);
    log_repair_free(repair);
}

static void a_compacted_copy_may_lack_the_batch(void **state)
{
    struct log_repair *repair;
    struct log_slice slice;
    struct log_gap gap;

    (void)state;
    fixture.config.compact = true;
    log_set_config(fixture.log, &fixture.config);
    overwrite(7, 200, '!', 1);
    repair = begin_repair(0, &gap);
    assert_int_equal(add_from(repair, 8), PST_OK);
    assert_int_equal(log_repair_finish(repair), PST_OK);
    assert_int_equal(log_repair_commit(fixture.log, repair), PST_OK);
    log_repair_free(repair);
    assert_int_equal(log_size_bytes(fixture.log), (BATCHES - 1) * batch_bytes);
    log_read_warm(fixture.log, 50 * RECORDS, BATCHES * RECORDS);
    assert_int_equal(log_fixture_read(fixture.log, 50 * RECORDS, BATCHES * RECORDS, 1 << 20, &slice), PST_OK);
    assert_int_equal(slice.position_bytes, 49 * batch_bytes);
    segment_unref(slice.segment);
}

/* The tombstone of such a record may be gone too, so its key would come back. */
static void a_record_that_compaction_has_removed_here_does_not_return(void **state)
{
    struct log_repair *repair;
    struct log_gap gap;

    a_compacted_copy_may_lack_the_batch(state);
    fixture.log->cleaned_offset = BATCHES * RECORDS;
    overwrite(7, 200, '!', 1); /* batch 8 is there now */
    repair = begin_repair(0, &gap);
    assert_int_equal(add_from(repair, 7), PST_OK);
    assert_int_equal(log_repair_finish(repair), PST_INVALID);
    log_repair_free(repair);
    repair = begin_repair(0, &gap);
    assert_int_equal(add_from(repair, 8), PST_OK);
    assert_int_equal(log_repair_finish(repair), PST_OK);
    log_repair_free(repair);
}

static void a_kill_before_the_rename_loses_nothing(void **state)
{
    char copy[300];
    struct log_repair *repair;
    struct log_gap gap;
    int64_t recovery_point;

    (void)state;
    overwrite(7, 200, '!', 1);
    repair = begin_repair(0, &gap);
    assert_int_equal(add_from(repair, 7), PST_OK);
    snprintf(copy, sizeof copy, "%s/killed-0", fixture.root);
    log_fixture_crash_copy(&fixture, copy);
    recovery_point = log_offsets(fixture.log).recovery_point;
    log_repair_free(repair);
    log_fixture_close(&fixture);
    snprintf(fixture.path, sizeof fixture.path, "%s/killed-0", fixture.root);
    snprintf(segment_path, sizeof segment_path, "%s/%020d.log", fixture.path, 0);
    log_fixture_open(&fixture, false, recovery_point);
    repair_at(0);
    assert_true(segment_is_healthy());
}

static void a_full_disk_or_a_truncation_ends_the_repair(void **state)
{
    struct log_repair *repair;
    struct log_gap gap;

    (void)state;
    overwrite(7, 200, '!', 1);
    repair = begin_repair(0, &gap);
    assert_int_equal(add_from(repair, 7), PST_OK);
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(log_repair_finish(repair), PST_NOSPACE);
    failing.pwritev_errno = 0;
    assert_int_equal(log_repair_finish(repair), PST_OK);
    assert_int_equal(log_truncate(fixture.log, 3 * RECORDS), PST_OK);
    assert_int_equal(log_repair_commit(fixture.log, repair), PST_AGAIN);
    log_repair_free(repair);
    assert_int_equal(log_fixture_read_all(&fixture), 3 * RECORDS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fill_log, free_log)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(every_byte_of_a_header_is_repaired),
        TEST(a_raised_base_offset_costs_only_its_batch),
        TEST(a_failed_read_requests_a_check),
        TEST(the_published_file_never_changes),
        TEST(later_damage_is_repaired_while_earlier_damage_stays),
        TEST(a_missing_or_short_file_is_filled_again),
        TEST(a_bad_copy_is_not_taken),
        TEST(a_compacted_copy_may_lack_the_batch),
        TEST(a_record_that_compaction_has_removed_here_does_not_return),
        TEST(a_kill_before_the_rename_loses_nothing),
        TEST(a_full_disk_or_a_truncation_ends_the_repair),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
