/* The only copy of a log has lost its end, or has a bad batch in its active segment. */
#include "broker/core/log/damage.h"
#include "broker/core/log/lost_end.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define END       15 /* five batches of three records */
#define AFTER_GAP 2000000

static const struct batch_spec plain = {.count = 3, .value_bytes = 20, .timestamp_ms = FIXTURE_NOW_MS};
static struct log_fixture fixture;
static uint32_t batch_bytes;

static const char *segment_path(void)
{
    return path_in(fixture.path, "00000000000000000000.log");
}

/* Leaves a folder with nothing but this segment, as a crash does before the first sync. */
static void leave_segment(const char *bytes, size_t length)
{
    if (fixture.log != NULL)
        log_fixture_close(&fixture);
    temp_dir_remove(strdup(fixture.path));
    assert_int_equal(fixture.env.files->mkdir(fixture.path, 0755), 0);
    file_put(segment_path(), bytes, length);
}

static void keep_batches(unsigned count)
{
    size_t length;
    char *bytes = file_get(segment_path(), &length);

    leave_segment(bytes, count * batch_bytes);
    free(bytes);
}

static void open_with(struct log_opening opening)
{
    char *text = NULL;

    opening.path = fixture.path;
    assert_int_equal(log_open(&fixture.env, NULL, &opening, &fixture.config, &fixture.log, &text), PST_OK);
}

static int write_batches(void **state)
{
    (void)state;
    free(batch_make(&plain, &batch_bytes));
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 5; i++)
        log_fixture_append(&fixture, &plain);
    log_fixture_close(&fixture);
    return 0;
}

static int free_fixture(void **state)
{
    (void)state;
    log_fixture_free(&fixture);
    return 0;
}

static struct record_batch_info batch_at(int64_t offset)
{
    uint8_t header[RECORD_BATCH_HEADER_BYTES];
    struct record_batch_info batch;
    struct log_slice slice;

    assert_int_equal(log_fixture_read(fixture.log, offset, log_offsets(fixture.log).end, 1, &slice), PST_OK);
    assert_int_equal(pread(slice.fd, header, sizeof header, slice.position_bytes), sizeof header);
    assert_int_equal(record_batch_read_header(header, sizeof header, &batch), PST_OK);
    segment_unref(slice.segment);
    return batch;
}

static void expect_refusal(void)
{
    uint8_t *batch = batch_make(&plain, &batch_bytes);

    assert_int_equal(log_fixture_append_bytes(&fixture, batch, batch_bytes).outcome, APPEND_SUSPENDED);
    free(batch);
}

/* A reader at any lost offset gets the marker, and the next record follows that. */
static void expect_gap(int64_t first, int64_t next)
{
    struct record_batch_info marker = batch_at(first);

    assert_true(log_is_gap_marker(&marker));
    assert_int_equal(marker.last_offset, next - 1);
    assert_int_equal(batch_at(next - 2).base_offset, next - 1);
    assert_int_equal(log_fixture_append(&fixture, &plain), next);
    assert_int_equal(log_offsets(fixture.log).start, 0);
}

static void each_checkpoint_keeps_the_log_from_going_back(void **state)
{
    const struct log_opening openings[] = {{.recovery_point = END}, {.high_watermark_checkpoint = END}};

    (void)state;
    for (size_t i = 0; i < sizeof openings / sizeof openings[0]; i++) {
        keep_batches(2);
        open_with(openings[i]);
        assert_int_equal(log_reached_offset(fixture.log), END);
        expect_refusal();
        assert_int_equal(log_settle_end(fixture.log), PST_OK);
        expect_gap(6, AFTER_GAP);
    }
}

static void a_snapshot_does_so_too(void **state)
{
    (void)state;
    assert_int_equal(truncate(segment_path(), batch_bytes), 0);
    open_with((struct log_opening){0});
    assert_int_equal(log_reached_offset(fixture.log), END);
}

static void a_whole_log_and_a_replica_get_no_gap(void **state)
{
    (void)state;
    open_with((struct log_opening){.recovery_point = END, .high_watermark_checkpoint = END});
    log_note_reached(fixture.log, END);
    assert_int_equal(log_settle_end(fixture.log), PST_OK);
    assert_int_equal(log_fixture_append(&fixture, &plain), END);
    keep_batches(2);
    fixture.env.replicated = true;
    open_with((struct log_opening){.high_watermark_checkpoint = END});
    assert_false(log_is_short(fixture.log));
    keep_batches(2);
    open_with((struct log_opening){.high_watermark_checkpoint = END, .is_only_replica = true});
    assert_true(log_is_short(fixture.log));
}

static void a_gap_may_be_wider_than_a_segment(void **state)
{
    const int64_t next = INT64_C(5100000000);

    (void)state;
    keep_batches(0);
    open_with((struct log_opening){.high_watermark_checkpoint = INT64_C(5000000000)});
    while (log_settle_end(fixture.log) == PST_AGAIN)
        workers_drain(fixture.workers);
    expect_gap(0, next);
    for (int is_clean = 0; is_clean < 2; is_clean++) {
        log_fixture_close(&fixture);
        open_with((struct log_opening){.clean = is_clean});
        assert_false(log_is_short(fixture.log) || log_has_damage(fixture.log));
        assert_int_equal(batch_at(0).base_offset, next - 1);
    }
}

static void the_log_stays_short_until_the_disk_has_room(void **state)
{
    (void)state;
    keep_batches(2);
    fixture.env.files = &failing_files;
    open_with((struct log_opening){.high_watermark_checkpoint = END});
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(log_settle_end(fixture.log), PST_NOSPACE);
    failing.pwritev_errno = 0;
    expect_refusal();
    assert_int_equal(log_settle_end(fixture.log), PST_OK);
    expect_gap(6, AFTER_GAP);
}

static void a_failed_sync_keeps_the_log_short(void **state)
{
    (void)state;
    keep_batches(2);
    fixture.env.files = &failing_files;
    open_with((struct log_opening){.high_watermark_checkpoint = END});
    failing.fdatasync_errno = EIO;
    assert_int_equal(log_settle_end(fixture.log), PST_OFFLINE);
    assert_true(log_is_short(fixture.log));
}

/* Either the machine has kept its power, or the batch was synced. */
static void a_changed_bit_in_the_middle_costs_only_its_batch(void **state)
{
    const struct log_opening openings[] = {{.has_all_writes = true, .high_watermark_checkpoint = END},
                                           {.recovery_point = END}};
    size_t length;
    char *bytes = file_get(segment_path(), &length);

    (void)state;
    for (size_t i = 0; i < 2 * batch_bytes; i++) {
        size_t at = batch_bytes + i / 2;

        bytes[at] ^= 0x10;
        leave_segment(bytes, length);
        bytes[at] ^= 0x10;
        open_with(openings[i % 2]);
        assert_int_equal(log_offsets(fixture.log).end, END);
        assert_false(log_is_short(fixture.log));
        assert_true(log_has_damage(fixture.log) || (i / 2 >= 12 && i / 2 < 16)); /* no CRC covers the epoch */
        assert_int_equal(batch_at(6).base_offset, 6);
        assert_int_equal(log_fixture_append(&fixture, &plain), END);
    }
    free(bytes);
}

static void after_a_power_loss_the_batches_behind_a_bad_one_count_as_lost(void **state)
{
    size_t length;
    char *bytes = file_get(segment_path(), &length);

    (void)state;
    bytes[2 * batch_bytes - 5] ^= 1;
    leave_segment(bytes, length);
    open_with((struct log_opening){0});
    assert_int_equal(log_offsets(fixture.log).end, 3);
    assert_int_equal(log_reached_offset(fixture.log), END);
    free(bytes);
}

/* The process was killed while it wrote a batch whose value is a batch with later offsets. */
static void a_batch_inside_an_unfinished_one_is_not_served(void **state)
{
    size_t length;
    char *bytes = file_get(segment_path(), &length);

    (void)state;
    store_be32(bytes + batch_bytes + offsetof(struct record_batch_header, length), 100000);
    leave_segment(bytes, length);
    open_with((struct log_opening){.has_all_writes = true, .high_watermark_checkpoint = 3});
    assert_int_equal(log_offsets(fixture.log).end, 3);
    free(bytes);
}

static void aborted_records_do_not_outlive_their_damaged_marker(void **state)
{
    int64_t marker_end;
    size_t length;
    char *bytes;

    (void)state;
    log_fixture_open(&fixture, true, END);
    log_fixture_append_in_txn(&fixture, 0);
    assert_int_equal(log_fixture_end_txn(&fixture, false).outcome, APPEND_OK);
    marker_end = log_size_bytes(fixture.log);
    log_fixture_append_in_txn(&fixture, 3);
    assert_int_equal(log_fixture_end_txn(&fixture, true).outcome, APPEND_OK);
    log_fixture_close(&fixture);
    bytes = file_get(segment_path(), &length);
    bytes[marker_end - 3] ^= 1;
    leave_segment(bytes, length);
    open_with((struct log_opening){.has_all_writes = true, .high_watermark_checkpoint = END + 8});
    assert_int_equal(log_settle_end(fixture.log), PST_OK);
    assert_int_equal(log_offsets(fixture.log).last_stable, END);
    assert_int_equal(log_offsets(fixture.log).end, AFTER_GAP);
    free(bytes);
}

static void records_do_not_stay_above_the_recovery_point_for_long(void **state)
{
    (void)state;
    manual_clock_advance_ms(&fixture.clock, 1);
    log_fixture_open(&fixture, true, END);
    log_fixture_append(&fixture, &plain);
    for (int minute = 1; minute <= 5; minute++) {
        manual_clock_advance_ms(&fixture.clock, 60000);
        log_tick(fixture.log);
        workers_drain(fixture.workers);
        assert_int_equal(log_offsets(fixture.log).recovery_point, minute < 5 ? END : END + 3);
    }
}

/* ---- what a power cut leaves of a durable log's unsynced batches ---- */

static void leave_zeros_before_batches(void)
{
    size_t length;
    char *bytes = file_get(segment_path(), &length);

    memset(bytes + 2 * batch_bytes, 0, batch_bytes);
    leave_segment(bytes, length);
    free(bytes);
}

static void leave_name_of_next_segment(void)
{
    keep_batches(2);
    file_put(path_in(fixture.path, "00000000000000000015.log"), "", 0);
}

static void leave_start_of_next_epoch(void)
{
    static const char epochs[] = "0\n2\n0 0\n1 15\n";

    keep_batches(2);
    file_put(path_in(fixture.path, "leader-epoch-checkpoint"), epochs, sizeof epochs - 1);
}

static bool has_set_aside(const char *kind)
{
    char pattern[300];
    glob_t found = {0};
    bool has_folder;

    snprintf(pattern, sizeof pattern, "%s.aside-%s*", fixture.path, kind);
    has_folder = glob(pattern, 0, NULL, &found) == 0;
    globfree(&found);
    return has_folder;
}

/* `leave` keeps two batches, and a sign that the log has reached END. */
static void expect_sign_to_count_unless_durable(void (*leave)(void))
{
    static const struct {
        struct log_opening opening;
        bool is_durable;
        int64_t reached_offset;
    } cases[] = {{{0}, false, END},
                 {{.has_all_writes = true}, true, END},
                 {{.has_exact_end = true}, true, END},
                 {{.high_watermark_checkpoint = 9}, true, 9},
                 {{.recovery_point = 9}, true, 9},
                 {{.recovery_point = 3, .high_watermark_checkpoint = 6}, true, 6}};
    size_t length;
    char *bytes = file_get(segment_path(), &length);

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        leave_segment(bytes, length);
        leave();
        fixture.config.is_durable = cases[i].is_durable;
        open_with(cases[i].opening);
        assert_int_equal(log_offsets(fixture.log).end, 6);
        assert_int_equal(log_reached_offset(fixture.log), cases[i].reached_offset);
        assert_int_equal(log_is_short(fixture.log), cases[i].reached_offset > 6);
    }
    free(bytes);
}

/* The next start knows that the machine has kept its power, and would believe any sign that is left. */
static void expect_whole_log_after_kill(void)
{
    char copy[300];

    snprintf(copy, sizeof copy, "%s/copy-0", fixture.root);
    log_fixture_crash_copy(&fixture, copy);
    log_fixture_close(&fixture);
    temp_dir_remove(strdup(fixture.path));
    assert_int_equal(rename(copy, fixture.path), 0);
    open_with((struct log_opening){.has_all_writes = true});
    assert_int_equal(log_fixture_append(&fixture, &plain), 6);
}

static void a_durable_log_ends_at_a_torn_page(void **state)
{
    (void)state;
    expect_sign_to_count_unless_durable(leave_zeros_before_batches);
    expect_whole_log_after_kill();
}

static void batches_after_a_torn_page_stay_aside_if_they_may_have_been_acknowledged(void **state)
{
    size_t length;
    char *bytes = file_get(segment_path(), &length);

    (void)state;
    leave_segment(bytes, length);
    leave_zeros_before_batches();
    fixture.config.is_durable = true;
    open_with((struct log_opening){.recovery_point = 3, .high_watermark_checkpoint = 6});
    assert_true(has_set_aside("uncertain") && !has_set_aside("committed"));
    leave_segment(bytes, length);
    leave_zeros_before_batches();
    fixture.config.is_durable = false;
    open_with((struct log_opening){0});
    assert_true(has_set_aside("committed"));
    free(bytes);
}

static void a_durable_log_ends_before_the_name_of_an_unsynced_segment(void **state)
{
    (void)state;
    expect_sign_to_count_unless_durable(leave_name_of_next_segment);
    expect_whole_log_after_kill();
}

static void a_durable_log_ends_before_the_start_of_an_unsynced_epoch(void **state)
{
    (void)state;
    expect_sign_to_count_unless_durable(leave_start_of_next_epoch);
    expect_whole_log_after_kill();
}

static void a_durable_log_reports_bad_bytes_that_no_torn_page_explains(void **state)
{
    fixture.config.is_durable = true;
    after_a_power_loss_the_batches_behind_a_bad_one_count_as_lost(state);
    assert_true(has_set_aside("committed"));
}

static void a_durable_log_believes_a_snapshot(void **state)
{
    fixture.config.is_durable = true;
    a_snapshot_does_so_too(state);
}

/* Returns three batches from `offset` on. The first ends `left` bytes before the end of a sector. */
static char *make_batches_around_sector(int64_t offset, uint32_t left, size_t *ret_length)
{
    struct batch_spec spec = {.count = 1, .value_bytes = 300, .timestamp_ms = FIXTURE_NOW_MS};
    char *bytes = malloc(4096);
    uint32_t size_bytes;

    free(batch_make(&spec, &size_bytes));
    spec.value_bytes += 512 - left - size_bytes;
    *ret_length = 0;
    for (int i = 0; i < 3; i++) {
        uint8_t *batch = batch_make(&spec, &size_bytes);

        assert_int_equal(size_bytes, 512 - left);
        record_batch_set_offsets(batch, offset + i, 0);
        memcpy(bytes + *ret_length, batch, size_bytes);
        *ret_length += size_bytes;
        free(batch);
    }
    return bytes;
}

/* A base offset begins with zeros anyway, so they explain nothing if the batch is bad elsewhere. */
static void a_torn_sector_may_hold_only_a_few_bytes_of_a_batch(void **state)
{
    const int64_t offset = 70000;
    char name[32];

    (void)state;
    fixture.config.is_durable = true;
    snprintf(name, sizeof name, "%020" PRId64 ".log", offset);
    for (uint32_t left = 1; left <= 16; left++) {
        size_t length;
        char *bytes = make_batches_around_sector(offset, left, &length);
        bool is_torn = left > 5;

        memset(bytes + 512 - left, 0, left);
        bytes[700] ^= !is_torn;
        leave_segment(bytes, length);
        assert_int_equal(rename(segment_path(), path_in(fixture.path, name)), 0);
        open_with((struct log_opening){.log_start_checkpoint = offset});
        assert_int_equal(log_offsets(fixture.log).end, offset + 1);
        assert_int_equal(log_is_short(fixture.log), !is_torn);
        free(bytes);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, write_batches, free_fixture)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_checkpoint_keeps_the_log_from_going_back),
        TEST(a_snapshot_does_so_too),
        TEST(a_whole_log_and_a_replica_get_no_gap),
        TEST(a_gap_may_be_wider_than_a_segment),
        TEST(the_log_stays_short_until_the_disk_has_room),
        TEST(a_failed_sync_keeps_the_log_short),
        TEST(a_changed_bit_in_the_middle_costs_only_its_batch),
        TEST(after_a_power_loss_the_batches_behind_a_bad_one_count_as_lost),
        TEST(a_batch_inside_an_unfinished_one_is_not_served),
        TEST(aborted_records_do_not_outlive_their_damaged_marker),
        TEST(records_do_not_stay_above_the_recovery_point_for_long),
        TEST(a_durable_log_ends_at_a_torn_page),
        TEST(batches_after_a_torn_page_stay_aside_if_they_may_have_been_acknowledged),
        TEST(a_durable_log_ends_before_the_name_of_an_unsynced_segment),
        TEST(a_durable_log_ends_before_the_start_of_an_unsynced_epoch),
        TEST(a_durable_log_reports_bad_bytes_that_no_torn_page_explains),
        TEST(a_durable_log_believes_a_snapshot),
        TEST(a_torn_sector_may_hold_only_a_few_bytes_of_a_batch),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
