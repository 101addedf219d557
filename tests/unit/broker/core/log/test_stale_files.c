/* Indexes, snapshots and checkpoints that are older or newer than their batches. Recovery trusts the
 * batches. */
#include "broker/core/log/lost_end.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static const struct batch_spec plain = {.count = 3, .value_bytes = 20, .timestamp_ms = FIXTURE_NOW_MS};

static const char *file_of(const struct log_fixture *fixture, int64_t offset, const char *suffix)
{
    char name[64];

    snprintf(name, sizeof name, "%020lld%s", (long long)offset, suffix);
    return path_in(fixture->path, name);
}

static void remove_file(const struct log_fixture *fixture, int64_t offset, const char *suffix)
{
    assert_int_equal(unlink(file_of(fixture, offset, suffix)), 0);
}

/* Two batches of three records, then one in the next segment; stopped cleanly.  Returns the size of
 * a batch. */
static uint32_t two_segments(struct log_fixture *fixture)
{
    uint32_t size;

    free(batch_make(&plain, &size));
    log_fixture_init(fixture);
    fixture->config.segment_bytes = 2 * size;
    log_fixture_open(fixture, true, 0);
    for (int i = 0; i < 3; i++)
        log_fixture_append(fixture, &plain);
    log_fixture_close(fixture);
    log_fixture_remove_manifest(fixture);
    return size;
}

/* The checkpoint was written when everything was synced, but before the roll. */
static void preallocation_in_a_segment_ending_at_the_recovery_point_is_trimmed(void **state)
{
    struct log_fixture fixture;
    uint32_t size = two_segments(&fixture);

    (void)state;
    assert_int_equal(truncate(file_of(&fixture, 0, ".log"), 100000), 0);
    remove_file(&fixture, 6, ".snapshot"); /* a seal writes this file last */
    log_fixture_open(&fixture, false, 6);
    assert_int_equal(log_size_bytes(fixture.log), 3 * size);
    assert_int_equal(log_fixture_read_all(&fixture), 9);
    log_fixture_free(&fixture);
}

/* A clean shutdown after the first batch wrote indexes. The second batch never reached the disk, but the
 * next segment did. */
static void indexes_of_an_earlier_stop_do_not_make_a_segment_whole(void **state)
{
    struct log_fixture fixture;
    uint32_t size = two_segments(&fixture);

    (void)state;
    assert_int_equal(truncate(file_of(&fixture, 0, ".log"), size), 0);
    remove_file(&fixture, 6, ".snapshot");
    log_fixture_open(&fixture, false, 3);
    assert_int_equal(log_offsets(fixture.log).end, 3);
    assert_int_equal(log_fixture_read_all(&fixture), 3);
    assert_true(log_is_short(fixture.log));
    log_fixture_free(&fixture);
}

static void a_transaction_index_above_the_recovery_point_is_written_anew(void **state)
{
    static const char zeros[34]; /* the length reached the disk, the entry did not */
    struct log_aborted_txn *txns;
    struct log_fixture fixture;
    unsigned count;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 500;
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &plain);
    log_fixture_append_in_txn(&fixture, 0);
    assert_int_equal(log_fixture_end_txn(&fixture, false).outcome, APPEND_OK);
    log_fixture_close(&fixture);
    assert_true(path_exists(file_of(&fixture, 3, ".txnindex")));
    file_put(file_of(&fixture, 3, ".txnindex"), zeros, sizeof zeros);
    log_fixture_open(&fixture, false, 0);
    assert_int_equal(log_aborted_txns(fixture.log, 0, 7, &txns, &count), PST_OK);
    assert_int_equal(count, 1);
    assert_int_equal(txns[0].first_offset, 3);
    free(txns);
    log_fixture_free(&fixture);
}

/* The log start has passed the marker, and the marker's segment was deleted. */
static void a_transaction_whose_end_is_gone_does_not_hold_readers_back(void **state)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex"};
    struct batch_spec large = plain;
    struct log_fixture fixture;

    (void)state;
    large.value_bytes = 100;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 450; /* one batch each */
    log_fixture_open(&fixture, true, 0);
    log_fixture_append_in_txn(&fixture, 0); /* 0, 1, 2 */
    assert_int_equal(log_fixture_end_txn(&fixture, true).base_offset, 3);
    assert_int_equal(log_fixture_append(&fixture, &large), 4);
    log_fixture_close(&fixture);
    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
        remove_file(&fixture, 0, suffixes[i]);
        remove_file(&fixture, 3, suffixes[i]);
    }
    remove_file(&fixture, 4, ".snapshot");
    remove_file(&fixture, 7, ".snapshot");
    log_fixture_remove_manifest(&fixture);
    log_fixture_open(&fixture, false, 4);
    assert_int_equal(log_offsets(fixture.log).start, 4);
    assert_int_equal(log_offsets(fixture.log).last_stable, 7);
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(preallocation_in_a_segment_ending_at_the_recovery_point_is_trimmed),
        cmocka_unit_test(indexes_of_an_earlier_stop_do_not_make_a_segment_whole),
        cmocka_unit_test(a_transaction_index_above_the_recovery_point_is_written_anew),
        cmocka_unit_test(a_transaction_whose_end_is_gone_does_not_hold_readers_back),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
