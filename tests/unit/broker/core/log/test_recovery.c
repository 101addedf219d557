/* Recovery from the states that a crash may leave. */
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#include <zlib.h>

static const struct batch_spec plain = {.count = 3, .value_bytes = 20, .timestamp_ms = FIXTURE_NOW_MS};
static const char first_log[] = "00000000000000000000.log";

/* Three batches, stopped cleanly; returns the size of one. */
static uint32_t three_batches(struct log_fixture *fixture)
{
    uint32_t size;

    free(batch_make(&plain, &size));
    log_fixture_init(fixture);
    log_fixture_open(fixture, true, 0);
    for (int i = 0; i < 3; i++)
        log_fixture_append(fixture, &plain);
    log_fixture_close(fixture);
    return size;
}

/* Six batches of three records in segments of two, stopped cleanly; returns the size of a batch. */
static uint32_t three_segments(struct log_fixture *fixture)
{
    uint32_t size;

    free(batch_make(&plain, &size));
    log_fixture_init(fixture);
    fixture->config.segment_bytes = 2 * size;
    log_fixture_open(fixture, true, 0);
    for (int i = 0; i < 6; i++)
        log_fixture_append(fixture, &plain);
    log_fixture_close(fixture);
    return size;
}

/* A log with other replicas goes on where it ends, whatever it has lost. test_lost_end.c has the
 * other case. */
static void open_as_replica(struct log_fixture *fixture, int64_t recovery_point)
{
    fixture->env.replicated = true;
    log_fixture_open(fixture, false, recovery_point);
    log_set_high_watermark(fixture->log, -1);
    fixture->env.replicated = false;
}

static void expect_end_and_go_on(struct log_fixture *fixture, int64_t end, int64_t size_bytes)
{
    struct log_fixture *at = fixture;

    assert_int_equal(log_offsets(at->log).end, end);
    assert_int_equal(log_size_bytes(at->log), size_bytes);
    assert_int_equal(log_fixture_read_all(at), end);
    assert_int_equal(log_fixture_append(at, &plain), end);
    assert_int_equal(log_fixture_read_all(at), end + 3);
    log_fixture_close(at);
    log_fixture_open(at, true, end + 3);
    assert_int_equal(log_fixture_read_all(at), end + 3);
    log_fixture_close(at);
}

static void a_tail_torn_at_any_byte_is_truncated_to_a_whole_batch(void **state)
{
    struct log_fixture fixture;
    uint32_t size = three_batches(&fixture);
    size_t length;
    char *bytes = file_get(path_in(fixture.path, first_log), &length);

    (void)state;
    assert_int_equal(length, 3 * size);
    for (size_t cut = 2 * size; cut < length; cut++) {
        file_put(path_in(fixture.path, first_log), bytes, cut);
        open_as_replica(&fixture, 0);
        expect_end_and_go_on(&fixture, 6, 2 * size);
    }
    free(bytes);
    log_fixture_free(&fixture);
}

/* Otherwise the next clean start would load the producers from that snapshot. */
static void a_snapshot_of_truncated_records_is_removed_after_a_clean_stop(void **state)
{
    struct log_fixture fixture;
    uint32_t size = three_batches(&fixture);

    (void)state;
    assert_true(path_exists(path_in(fixture.path, "00000000000000000009.snapshot")));
    assert_int_equal(truncate(path_in(fixture.path, first_log), 3 * size - 1), 0);
    log_fixture_open(&fixture, true, 9);
    assert_int_equal(log_offsets(fixture.log).end, 6);
    assert_false(path_exists(path_in(fixture.path, "00000000000000000009.snapshot")));
    log_fixture_free(&fixture);
}

/* Such a truncation leaves no torn batch, but the snapshot and the transaction index describe lost
 * records. */
static void a_truncation_between_batches_after_a_clean_stop_is_noticed(void **state)
{
    (void)state;
    for (int kept = 0; kept < 6; kept++) {
        struct log_fixture fixture;
        int64_t size_bytes = 0;

        log_fixture_init(&fixture);
        fixture.config.index_interval_bytes = 600;
        log_fixture_open(&fixture, true, 0);
        for (int i = 0; i < 6; i++) {
            if (i == kept)
                size_bytes = log_size_bytes(fixture.log);
            log_fixture_append_in_txn(&fixture, 3 * i);
            assert_int_equal(log_fixture_end_txn(&fixture, false).outcome, APPEND_OK);
        }
        log_fixture_close(&fixture);
        assert_int_equal(truncate(path_in(fixture.path, first_log), size_bytes), 0);
        fixture.env.replicated = true; /* the only copy would go on after a gap */
        log_fixture_open(&fixture, true, 24);
        for (int i = kept; i < 6; i++) {
            log_fixture_append_in_txn(&fixture, 3 * i);
            assert_int_equal(log_fixture_end_txn(&fixture, false).outcome, APPEND_OK);
        }
        assert_false(log_is_offline(fixture.log));
        assert_int_equal(log_offsets(fixture.log).end, 24);
        log_fixture_free(&fixture);
    }
}

static void zeros_and_garbage_after_the_end_are_truncated(void **state)
{
    static const struct {
        int fill;
        size_t length;
    } tails[] = {{0, 1}, {0, 61}, {0, 100000}, {0xff, 16}, {0xff, 70}, {2, 5000}, {0x7f, 300}};
    struct log_fixture fixture;
    uint32_t size = three_batches(&fixture);
    size_t length;
    char *bytes = file_get(path_in(fixture.path, first_log), &length);

    (void)state;
    for (size_t i = 0; i < sizeof tails / sizeof tails[0]; i++) {
        char *image = malloc(length + tails[i].length);

        assert_non_null(image);
        memcpy(image, bytes, length);
        memset(image + length, tails[i].fill, tails[i].length);
        file_put(path_in(fixture.path, first_log), image, length + tails[i].length);
        free(image);
        open_as_replica(&fixture, 0);
        expect_end_and_go_on(&fixture, 9, 3 * size);
    }
    free(bytes);
    log_fixture_free(&fixture);
}

static void a_flipped_bit_anywhere_in_a_batch_ends_the_log_before_it(void **state)
{
    struct log_fixture fixture;
    uint32_t size = three_batches(&fixture);
    size_t length;
    char *bytes = file_get(path_in(fixture.path, first_log), &length);

    (void)state;
    for (size_t at = size; at < 2 * size; at++) {
        if (at >= size + 12 && at < size + 16)
            continue; /* the leader epoch: outside the CRC, any rise is legal */
        if (at < size + 8)
            continue; /* the base offset: outside the CRC, tested below */
        bytes[at] ^= 0x10;
        file_put(path_in(fixture.path, first_log), bytes, length);
        log_fixture_open(&fixture, false, 0);
        assert_int_equal(log_offsets(fixture.log).end, 3);
        assert_int_equal(log_size_bytes(fixture.log), size);
        log_fixture_close(&fixture);
        bytes[at] ^= 0x10;
    }
    bytes[size + 7] = 2; /* offset 2 again */
    file_put(path_in(fixture.path, first_log), bytes, length);
    log_fixture_open(&fixture, false, 0);
    assert_int_equal(log_offsets(fixture.log).end, 3);
    free(bytes);
    log_fixture_free(&fixture);
}

static void segments_after_a_torn_one_are_dropped(void **state)
{
    struct log_fixture fixture;
    uint32_t size = three_segments(&fixture);
    size_t length;
    char *bytes;

    (void)state;
    bytes = file_get(path_in(fixture.path, "00000000000000000006.log"), &length);
    bytes[length - 1] ^= 1;
    file_put(path_in(fixture.path, "00000000000000000006.log"), bytes, length);
    free(bytes);
    log_fixture_remove_manifest(&fixture);
    open_as_replica(&fixture, 6);
    assert_false(path_exists(path_in(fixture.path, "00000000000000000012.log")));
    assert_false(path_exists(path_in(fixture.path, "00000000000000000018.snapshot")));
    expect_end_and_go_on(&fixture, 9, 3 * size);
    log_fixture_free(&fixture);
}

/* After a roll, preallocated or unpublished bytes follow the old segment's end until it is sealed. */
static void segments_after_an_unsealed_one_are_kept(void **state)
{
    struct log_fixture fixture;
    uint32_t size = three_segments(&fixture);
    const char *file = path_in(fixture.path, first_log);
    char *bytes;
    size_t length;

    (void)state;
    for (int unpublished = 0; unpublished < 2; unpublished++) {
        bytes = file_get(file, &length);
        assert_int_equal(length, 2 * size);
        bytes = realloc(bytes, 100000);
        assert_non_null(bytes);
        memset(bytes + length, 0, 100000 - length);
        if (unpublished) { /* a whole unpublished batch with the same offsets as the next published one */
            memcpy(bytes + length, bytes, size);
            record_batch_set_offsets((uint8_t *)bytes + length, 6, 0);
        }
        file_put(file, bytes, 100000);
        free(bytes);
        unlink(path_in(fixture.path, "00000000000000000000.index"));
        unlink(path_in(fixture.path, "00000000000000000000.timeindex"));
        log_fixture_remove_manifest(&fixture);
        log_fixture_open(&fixture, false, 0);
        assert_int_equal(log_offsets(fixture.log).end, 18);
        assert_int_equal(log_fixture_read_all(&fixture), 18);
        log_fixture_close(&fixture);
        free(file_get(file, &length));
        assert_int_equal(length, 2 * size);
    }
    log_fixture_free(&fixture);
}

static void the_segment_before_the_recovery_point_keeps_its_published_batches(void **state)
{
    (void)state;
    for (int is_damaged = 0; is_damaged < 2; is_damaged++) {
        struct log_fixture fixture;
        uint32_t size = three_segments(&fixture);
        size_t length;
        uint8_t *bytes = realloc(file_get(path_in(fixture.path, first_log), &length), 3 * size);

        assert_non_null(bytes);
        if (is_damaged) { /* the first batch seems to end the segment */
            record_batch_set_offsets(bytes, 3, 0);
        } else { /* an unpublished batch follows the last one */
            memcpy(bytes + length, bytes, size);
            record_batch_set_offsets(bytes + length, 6, 0);
            length += size;
        }
        file_put(path_in(fixture.path, first_log), bytes, length);
        free(bytes);
        log_fixture_remove_manifest(&fixture);
        log_fixture_open(&fixture, false, 6);
        assert_int_equal(log_offsets(fixture.log).end, 18);
        free(file_get(path_in(fixture.path, first_log), &length));
        assert_int_equal(length, 2 * size);
        log_fixture_free(&fixture);
    }
}

/* The power failed after the second segment had reached the disk but the first had not, so the log ends at
 * the gap. If the first segment has an index, it was sealed, and compaction made the gap. */
static void a_hole_ends_the_log_unless_compaction_made_it(void **state)
{
    struct log_fixture fixture;
    uint32_t size = three_segments(&fixture);
    char *bytes;
    size_t length;

    (void)state;
    bytes = file_get(path_in(fixture.path, first_log), &length);
    file_put(path_in(fixture.path, first_log), bytes, size);
    free(bytes);
    log_fixture_remove_manifest(&fixture);
    log_fixture_open(&fixture, false, 0);
    assert_int_equal(log_offsets(fixture.log).end, 18);
    log_fixture_close(&fixture);
    log_fixture_remove_manifest(&fixture);
    unlink(path_in(fixture.path, "00000000000000000000.index"));
    open_as_replica(&fixture, 0);
    expect_end_and_go_on(&fixture, 3, size);
    log_fixture_free(&fixture);
}

static void damage_in_synced_data_loses_nothing_after_it(void **state)
{
    struct log_fixture fixture;
    struct log_slice slice;
    char *bytes;
    size_t length;

    (void)state;
    three_segments(&fixture);
    bytes = file_get(path_in(fixture.path, first_log), &length);
    memset(bytes, 0xff, RECORD_BATCH_HEADER_BYTES);
    file_put(path_in(fixture.path, first_log), bytes, length);
    free(bytes);
    unlink(path_in(fixture.path, "00000000000000000006.snapshot"));
    unlink(path_in(fixture.path, "00000000000000000012.snapshot"));
    log_fixture_open(&fixture, false, 12);
    assert_int_equal(log_offsets(fixture.log).end, 18);
    log_read_warm(fixture.log, 6, 18);
    assert_int_equal(log_fixture_read(fixture.log, 6, 18, 1u << 20, &slice), PST_OK);
    assert_true(slice.length_bytes > 0);
    segment_unref(slice.segment);
    log_read_warm(fixture.log, 0, 18);
    assert_int_equal(log_fixture_read(fixture.log, 0, 18, 1u << 20, &slice), PST_CORRUPT);
    assert_false(log_is_offline(fixture.log));
    log_fixture_free(&fixture);
}

static void what_lies_below_the_recovery_point_is_trusted(void **state)
{
    struct log_fixture fixture;
    size_t length;
    char *bytes;

    (void)state;
    three_segments(&fixture);
    bytes = file_get(path_in(fixture.path, first_log), &length);
    bytes[length - 1] ^= 1; /* recovery does not read this */
    file_put(path_in(fixture.path, first_log), bytes, length);
    free(bytes);
    log_fixture_open(&fixture, false, 6);
    assert_int_equal(log_offsets(fixture.log).end, 18);
    log_fixture_free(&fixture);
}

static void an_old_message_format_is_refused_and_its_file_left_alone(void **state)
{
    struct log_fixture fixture;
    struct log_opening opening = {.path = fixture.path, .log_start_checkpoint = -1};
    uint8_t old[40] = {0};
    char *text = NULL;
    size_t length;
    char *after;

    (void)state;
    store_be32(old + 8, 28);
    old[16] = 1; /* magic */
    store_be32(old + 12, (uint32_t)crc32(0, old + 16, sizeof old - 16));
    log_fixture_init(&fixture);
    assert_int_equal(posix_files.mkdir(fixture.path, 0755), 0);
    file_put(path_in(fixture.path, first_log), old, sizeof old);
    assert_int_equal(log_open(&fixture.env, NULL, &opening, &fixture.config, &fixture.log, &text),
                     PST_CORRUPT);
    assert_non_null(text);
    assert_non_null(strstr(text, first_log));
    free(text);
    fixture.log = NULL;
    after = file_get(path_in(fixture.path, first_log), &length);
    assert_int_equal(length, sizeof old);
    assert_memory_equal(after, old, sizeof old);
    free(after);
    log_fixture_free(&fixture);
}

static void missing_and_wrong_indexes_are_rebuilt(void **state)
{
    static const char *const suffixes[] = {"00000000000000000000.index", "00000000000000000000.timeindex"};
    static const char zeros[1200];
    struct log_fixture fixture;
    int64_t offset;
    int64_t timestamp;
    int32_t epoch;

    (void)state;
    for (int damage = 0; damage < 3; damage++) {
        for (int clean = 0; clean < 2; clean++) {
            log_fixture_init(&fixture);
            fixture.config.index_interval_bytes = 100;
            fixture.config.segment_bytes = 4000;
            log_fixture_open(&fixture, true, 0);
            for (int i = 0; i < 60; i++)
                log_fixture_append(&fixture, &plain);
            log_fixture_close(&fixture);
            for (int i = 0; i < 2; i++) {
                if (damage == 0)
                    posix_files.unlink(path_in(fixture.path, suffixes[i]));
                else
                    file_put(path_in(fixture.path, suffixes[i]), zeros, damage == 1 ? sizeof zeros : 7);
            }
            log_fixture_open(&fixture, clean != 0, 0);
            assert_int_equal(log_offsets(fixture.log).end, 180);
            assert_int_equal(log_fixture_read_all(&fixture), 180);
            assert_int_equal(log_find_time(fixture.log, FIXTURE_NOW_MS, 180, &offset, &timestamp, &epoch),
                             PST_OK);
            assert_int_equal(offset, 0);
            log_fixture_free(&fixture);
        }
    }
}

static void a_kill_in_the_middle_of_work_loses_nothing_that_was_appended(void **state)
{
    struct log_fixture fixture;
    char copy[sizeof fixture.path];
    char original[sizeof fixture.path];

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 1500;
    fixture.config.index_interval_bytes = 200;
    memcpy(original, fixture.path, sizeof original);
    assert_true(snprintf(copy, sizeof copy, "%s/killed-0", fixture.root) < (int)sizeof copy);
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 40; i++) {
        struct log *running;
        struct batch_spec spec = plain;

        spec.producer_id = 5;
        spec.sequence = 3 * i;
        log_fixture_append(&fixture, &spec);
        log_fixture_crash_copy(&fixture, copy);
        running = fixture.log;
        fixture.log = NULL;
        memcpy(fixture.path, copy, sizeof copy);
        log_fixture_open(&fixture, false, 0);
        assert_int_equal(log_offsets(fixture.log).end, 3 * (i + 1));
        assert_int_equal(log_fixture_read_all(&fixture), 3 * (i + 1));
        spec.sequence = 3 * (i + 1); /* the producer continues its sequence */
        assert_int_equal(log_fixture_append(&fixture, &spec), 3 * (i + 1));
        log_fixture_close(&fixture);
        memcpy(fixture.path, original, sizeof original);
        fixture.log = running;
    }
    log_fixture_free(&fixture);
}

static struct log_append append_in_epoch(struct log_fixture *fixture, int32_t epoch)
{
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = epoch};
    uint8_t *bytes = batch_make(&plain, &append.size_bytes);

    append.bytes = bytes;
    log_append(fixture->log, &append, 1);
    free(bytes);
    return append;
}

/* Recovery takes a falling epoch for the end of the valid data, so such a batch must never be
 * acknowledged. */
static void a_stale_leaders_append_is_refused_and_what_was_acknowledged_is_recovered(void **state)
{
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(append_in_epoch(&fixture, 5).outcome, APPEND_OK);
    assert_int_equal(append_in_epoch(&fixture, 4).outcome, APPEND_STALE_LEADER);
    assert_int_equal(log_offsets(fixture.log).end, 3);
    assert_int_equal(append_in_epoch(&fixture, 5).outcome, APPEND_OK);
    assert_int_equal(append_in_epoch(&fixture, 6).outcome, APPEND_OK);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, false, 0);
    assert_int_equal(log_offsets(fixture.log).end, 9);
    assert_int_equal(log_fixture_read_all(&fixture), 9);
    assert_int_equal(append_in_epoch(&fixture, 5).outcome, APPEND_STALE_LEADER);
    assert_int_equal(append_in_epoch(&fixture, 6).base_offset, 9);
    log_fixture_free(&fixture);
}

/* The batches' epochs, in segments of two: 2 2, 2 5, 5 5, 7. */
static void seven_batches_in_three_epochs(struct log_fixture *fixture)
{
    static const int32_t epochs[] = {2, 2, 2, 5, 5, 5, 7};

    log_fixture_init(fixture);
    log_fixture_open(fixture, true, 0);
    for (size_t i = 0; i < sizeof epochs / sizeof epochs[0]; i++) {
        struct log_append append = append_in_epoch(fixture, epochs[i]);

        assert_int_equal(append.outcome, APPEND_OK);
        fixture->config.segment_bytes = 2 * append.size_bytes;
        log_set_config(fixture->log, &fixture->config);
    }
    log_fixture_close(fixture);
}

/* Without the epochs, a stale leader's append would be acknowledged, and the next recovery would truncate
 * it. */
static void lost_leader_epochs_are_read_from_the_batches(void **state)
{
    static const char *const damages[] = {NULL, "", "0\n1\n", "0\n1\n2 0\n"};
    const char *file;

    (void)state;
    for (size_t i = 0; i < sizeof damages / sizeof damages[0]; i++) {
        for (int clean = 0; clean < 2; clean++) {
            struct log_fixture fixture;
            int32_t epoch;
            int64_t end;

            seven_batches_in_three_epochs(&fixture);
            file = path_in(fixture.path, "leader-epoch-checkpoint");
            if (damages[i] == NULL)
                assert_int_equal(unlink(file), 0);
            else
                file_put(file, damages[i], strlen(damages[i]));
            for (int again = 0; again < 2; again++) {
                log_fixture_open(&fixture, clean, 18);
                assert_int_equal(log_latest_epoch(fixture.log), 7);
                log_epoch_end(fixture.log, 2, 7, &epoch, &end);
                assert_int_equal(end, 9);
                log_epoch_end(fixture.log, 5, 7, &epoch, &end);
                assert_int_equal(end, 18);
                assert_int_equal(append_in_epoch(&fixture, 6).outcome, APPEND_STALE_LEADER);
                log_fixture_close(&fixture);
            }
            log_fixture_free(&fixture);
        }
    }
}

/* The epochs were saved after the log start had risen, but the log start checkpoint is older. */
static void leader_epochs_that_begin_after_the_log_start_are_rebuilt(void **state)
{
    static const char last_one[] = "0\n1\n7 18\n";
    struct log_fixture fixture;
    int32_t epoch;
    int64_t end;

    (void)state;
    seven_batches_in_three_epochs(&fixture);
    file_put(path_in(fixture.path, "leader-epoch-checkpoint"), last_one, strlen(last_one));
    log_fixture_open(&fixture, false, 18);
    log_epoch_end(fixture.log, 2, 7, &epoch, &end);
    assert_int_equal(epoch, 2);
    assert_int_equal(end, 9);
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tail_torn_at_any_byte_is_truncated_to_a_whole_batch),
        cmocka_unit_test(a_snapshot_of_truncated_records_is_removed_after_a_clean_stop),
        cmocka_unit_test(a_truncation_between_batches_after_a_clean_stop_is_noticed),
        cmocka_unit_test(zeros_and_garbage_after_the_end_are_truncated),
        cmocka_unit_test(a_flipped_bit_anywhere_in_a_batch_ends_the_log_before_it),
        cmocka_unit_test(segments_after_a_torn_one_are_dropped),
        cmocka_unit_test(segments_after_an_unsealed_one_are_kept),
        cmocka_unit_test(the_segment_before_the_recovery_point_keeps_its_published_batches),
        cmocka_unit_test(a_hole_ends_the_log_unless_compaction_made_it),
        cmocka_unit_test(damage_in_synced_data_loses_nothing_after_it),
        cmocka_unit_test(what_lies_below_the_recovery_point_is_trusted),
        cmocka_unit_test(an_old_message_format_is_refused_and_its_file_left_alone),
        cmocka_unit_test(missing_and_wrong_indexes_are_rebuilt),
        cmocka_unit_test(a_kill_in_the_middle_of_work_loses_nothing_that_was_appended),
        cmocka_unit_test(a_stale_leaders_append_is_refused_and_what_was_acknowledged_is_recovered),
        cmocka_unit_test(lost_leader_epochs_are_read_from_the_batches),
        cmocka_unit_test(leader_epochs_that_begin_after_the_log_start_are_rebuilt),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
