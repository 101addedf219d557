/* The aborted transactions and readable bytes that log_fetch returns with a slice. */
#include "broker/core/log/log_fetch.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/os/delay_point.h"
#include "tests/harness/c/log_fixture.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cmocka.h>

#define PRODUCER 11
#define MANY     (LOG_FETCH_ABORTED_MAX + 500) /* more than one response may list */

enum { DATA = 1, ABORT = 2 };

/* Appends transactions of one record each at every other offset, with their markers in between. `parts`
 * selects the records, the markers or both. */
static void append_aborted(struct log_fixture *fixture, unsigned count, unsigned parts)
{
    struct batch_spec spec = {.count = 1, .timestamp_ms = FIXTURE_NOW_MS, .producer_id = PRODUCER};
    uint32_t size;
    uint8_t *bytes = batch_make(&spec, &size);
    uint32_t marker_size;
    uint8_t *marker = marker_make(PRODUCER, 0, false, &marker_size);

    bytes[RECORD_BATCH_ATTRIBUTES_AT + 1] |= RECORD_BATCH_TRANSACTIONAL;
    for (unsigned i = 0; i < count; i++) {
        struct log_append data = {.bytes = bytes, .size_bytes = size, .txn_verified = true};
        struct log_append end = {
            .bytes = marker, .size_bytes = marker_size, .origin = APPEND_FROM_COORDINATOR};

        store_be64(bytes, 0); /* undo the offset that the log assigned */
        store_be32(bytes + 53, i);
        store_be32(bytes + 17, crc32c(0, bytes + 21, size - 21));
        if (parts & DATA) {
            log_append(fixture->log, &data, 1);
            assert_int_equal(data.outcome, APPEND_OK);
        }
        if (parts & ABORT) {
            log_append(fixture->log, &end, 1);
            assert_int_equal(end.outcome, APPEND_OK);
        }
    }
    free(bytes);
    free(marker);
}

/* Fetches at `offset`, and checks that the listed transactions are those from there on. */
static void read_at(struct log_fixture *fixture, int64_t offset, uint32_t length_max, uint32_t *ret_length,
                    unsigned *ret_named)
{
    struct log_fetch fetch = {.offset = offset,
                              .end_offset = log_offsets(fixture->log).last_stable,
                              .length_max = length_max,
                              .first_whole = true,
                              .names_aborted = true};
    enum pst_status status;

    while ((status = log_fetch(fixture->log, &fetch)) == PST_AGAIN)
        log_read_warm(fixture->log, offset, fetch.end_offset);
    assert_int_equal(status, PST_OK);
    for (unsigned i = 0; i < fetch.aborted_count; i++)
        assert_int_equal(fetch.aborted[i].first_offset, offset + 2 * (int64_t)i);
    *ret_length = fetch.slice.length_bytes;
    *ret_named = fetch.aborted_count;
    segment_unref(fetch.slice.segment);
    free(fetch.aborted);
}

static void a_fetch_lists_the_aborted_transactions_of_its_own_records(void **state)
{
    struct log_fixture fixture;
    uint32_t pair_bytes;
    uint32_t length;
    unsigned named;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    append_aborted(&fixture, MANY, DATA | ABORT);
    pair_bytes = (uint32_t)(log_size_bytes(fixture.log) / MANY);
    for (int64_t offset = 0; offset < 20000; offset += 2 * (int64_t)(length / pair_bytes)) {
        read_at(&fixture, offset, 65536, &length, &named);
        assert_in_range(length, 32768, 65536);
        assert_in_range(named, length / pair_bytes, length / pair_bytes + 100); /* as exact as the index */
    }
    read_at(&fixture, 0, UINT32_MAX, &length, &named); /* lists the maximum and does not fail */
    assert_in_range(length, 1 << 20, log_size_bytes(fixture.log) - 1);
    assert_in_range(named, length / pair_bytes, LOG_FETCH_ABORTED_MAX);
    log_fixture_free(&fixture);
}

/* Segments have three or two records each. */
static void append_segments(struct log_fixture *fixture, int count)
{
    static const struct batch_spec spec = {.count = 1, .value_bytes = 200, .timestamp_ms = FIXTURE_NOW_MS};

    for (int i = 0; i < 3 * count; i++)
        log_fixture_append(fixture, &spec);
}

static unsigned named_at(struct log_fixture *fixture, int64_t offset)
{
    uint32_t length;
    unsigned named;

    read_at(fixture, offset, UINT32_MAX, &length, &named);
    assert_int_not_equal(length, 0);
    return named;
}

/* A search caches the range without aborts for later readers. */
static void a_new_abort_is_found_after_a_search_that_found_none(void **state)
{
    struct log_fixture fixture;
    int64_t begin;

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 900;
    log_fixture_open(&fixture, true, 0);
    append_segments(&fixture, 5);
    begin = log_offsets(fixture.log).end;
    append_aborted(&fixture, 1, DATA);
    append_segments(&fixture, 5);
    for (int64_t offset = 0; offset < begin; offset++)
        assert_int_equal(named_at(&fixture, offset), 0);
    append_aborted(&fixture, 1, ABORT);
    append_segments(&fixture, 5);
    assert_int_equal(named_at(&fixture, begin), 1);
    assert_int_equal(named_at(&fixture, 0), 0);
    assert_int_equal(named_at(&fixture, begin), 1);
    assert_int_equal(named_at(&fixture, log_offsets(fixture.log).end - 1), 0);
    log_fixture_free(&fixture);
}

static struct log *racing_log;

static void delete_all_segments(enum delay_point point)
{
    int64_t start;

    assert_int_equal(point, DELAY_ABORTS);
    assert_int_equal(log_raise_start(racing_log, log_offsets(racing_log).end, &start), PST_OK);
    log_retain(racing_log);
}

static void records_are_not_returned_if_retention_has_taken_their_aborts(void **state)
{
    struct log_fetch fetch = {.end_offset = 2, .first_whole = true, .names_aborted = true};
    struct log_fixture fixture;
    enum pst_status status;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    append_aborted(&fixture, 1, DATA | ABORT);
    assert_int_equal(log_roll_below(fixture.log, 2), PST_OK);
    racing_log = fixture.log;
    delay_point_hook = delete_all_segments;
    while ((status = log_fetch(fixture.log, &fetch)) == PST_AGAIN)
        log_read_warm(fixture.log, 0, fetch.end_offset);
    delay_point_hook = NULL;
    assert_int_equal(status, PST_OUT_OF_RANGE);
    log_fixture_free(&fixture);
}

static int64_t position_of(struct log_fixture *fixture, int64_t offset)
{
    struct log_slice slice;

    assert_int_equal(log_fixture_read(fixture->log, offset, log_offsets(fixture->log).end, 1, &slice),
                     PST_OK);
    segment_unref(slice.segment);
    return slice.position_bytes;
}

/* Every other batch has an index entry, and a read tries the batch of the next entry first. */
static void a_damaged_base_offset_does_not_hide_the_batch_before_it(void **state)
{
    static const struct batch_spec spec = {.count = 2, .value_bytes = 1100, .timestamp_ms = FIXTURE_NOW_MS};
    enum { BATCHES = 100 };
    struct log_fixture fixture;
    struct log_slice indexed;
    uint8_t base_offset[8];

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < BATCHES; i++)
        log_fixture_append(&fixture, &spec);
    assert_int_equal(log_fixture_read(fixture.log, 8, 2 * BATCHES, 1, &indexed), PST_OK);
    for (int64_t offset = 0; offset < 2 * BATCHES; offset++)
        assert_int_equal(position_of(&fixture, offset), offset / 2 * indexed.length_bytes);
    store_be64(base_offset, 6);
    assert_int_equal(pwrite(indexed.fd, base_offset, 8, indexed.position_bytes), 8);
    assert_int_equal(position_of(&fixture, 6), 3 * indexed.length_bytes);
    segment_unref(indexed.segment);
    log_fixture_free(&fixture);
}

/* ---- a transaction index that is not in the page cache (invariant 4) ---- */

static _Atomic ino_t uncached_inode; /* a read that waits resets it */
static char txn_index_path[PATH_BYTES];
static _Thread_local unsigned read_calls;
static _Thread_local bool refuses_nowait;       /* as overlayfs and tmpfs do */
static _Thread_local void (*before_read)(void); /* runs once; may be NULL */

/* Reads bypass file_ops, so these take the place of the C library's functions. */
ssize_t cold_preadv2(int fd, const struct iovec *parts, int count, off_t position,
                     int flags) __asm__("preadv2");
ssize_t cold_pread(int fd, void *to, size_t length, off_t position) __asm__("pread");
ssize_t cold_pread_chk(int fd, void *to, size_t length, off_t position, size_t room) __asm__("__pread_chk");

ssize_t cold_preadv2(int fd, const struct iovec *parts, int count, off_t position, int flags)
{
    void (*run)(void) = before_read;
    struct stat info;

    (void)count;
    before_read = NULL;
    if (run != NULL)
        run();
    read_calls++;
    if (refuses_nowait && (flags & RWF_NOWAIT) != 0) {
        errno = EOPNOTSUPP;
        return -1;
    }
    if (uncached_inode != 0 && fstat(fd, &info) == 0 && info.st_ino == uncached_inode) {
        errno = EAGAIN;
        if ((flags & RWF_NOWAIT) != 0)
            return -1;
        uncached_inode = 0;
    }
    return syscall(SYS_pread64, fd, parts->iov_base, parts->iov_len, position);
}

ssize_t cold_pread(int fd, void *to, size_t length, off_t position)
{
    return cold_preadv2(fd, &(struct iovec){to, length}, 1, position, 0);
}

ssize_t cold_pread_chk(int fd, void *to, size_t length, off_t position, size_t room)
{
    (void)room;
    return cold_pread(fd, to, length, position);
}

/* The record's segment is ready to be read. The abort marker is in the next one, whose files are closed. */
static void open_with_later_abort(struct log_fixture *fixture)
{
    log_fixture_init(fixture);
    log_fixture_open(fixture, true, 0);
    for (unsigned part = DATA; part <= ABORT; part++) {
        append_aborted(fixture, 1, part);
        assert_int_equal(log_roll_below(fixture->log, INT64_MAX), PST_OK);
    }
    assert_int_equal(log_pause(fixture->log), PST_OK); /* waits for the seals */
    log_resume(fixture->log);
    segment_close_files(fixture->log->segments[1]);
    log_read_warm(fixture->log, 0, 2);
    path_join(txn_index_path, fixture->path, "00000000000000000001.txnindex");
}

static enum pst_status fetch_aborted_record(struct log *log)
{
    struct log_fetch fetch = {.end_offset = 2, .first_whole = true, .names_aborted = true};
    enum pst_status status = log_fetch(log, &fetch);

    assert_int_equal(fetch.aborted_count, status == PST_OK);
    segment_unref(fetch.slice.segment);
    free(fetch.aborted);
    return status;
}

static enum pst_status fetch_after_one_warming(struct log *log)
{
    assert_int_equal(fetch_aborted_record(log), PST_AGAIN);
    log_read_warm(log, 0, 2);
    return fetch_aborted_record(log);
}

static void a_worker_opens_and_loads_the_transaction_index(void **state)
{
    struct log_fixture fixture;
    struct stat info;

    (void)state;
    open_with_later_abort(&fixture);
    assert_int_equal(fetch_after_one_warming(fixture.log), PST_OK);
    assert_int_equal(stat(txn_index_path, &info), 0);
    uncached_inode = info.st_ino;
    assert_int_equal(fetch_after_one_warming(fixture.log), PST_OK);
    log_fixture_free(&fixture);
}

static void a_missing_or_short_transaction_index_ends_the_retries(void **state)
{
    struct log_fixture fixture;

    (void)state;
    for (int is_missing = 0; is_missing < 2; is_missing++) {
        open_with_later_abort(&fixture);
        assert_int_equal(is_missing ? unlink(txn_index_path) : truncate(txn_index_path, 10), 0);
        assert_int_equal(fetch_after_one_warming(fixture.log), PST_CORRUPT);
        log_fixture_free(&fixture);
    }
}

/* ---- small batches ---- */

enum { SMALL_BATCHES = 200 };

/* Returns the size of each. */
static uint32_t open_with_small_batches(struct log_fixture *fixture)
{
    static const struct batch_spec spec = {.count = 1, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS};

    log_fixture_init(fixture);
    log_fixture_open(fixture, true, 0);
    for (int i = 0; i < SMALL_BATCHES; i++)
        log_fixture_append(fixture, &spec);
    return (uint32_t)(log_size_bytes(fixture->log) / SMALL_BATCHES);
}

static void small_batches_are_found_with_few_reads(void **state)
{
    struct log_fixture fixture;
    uint32_t batch_bytes = open_with_small_batches(&fixture);

    (void)state;
    for (int64_t offset = 0; offset < SMALL_BATCHES; offset++) {
        read_calls = 0;
        assert_int_equal(position_of(&fixture, offset), offset * batch_bytes);
        assert_in_range(read_calls, 0, 6);
        read_calls = 0;
        refuses_nowait = true;
        assert_int_equal(position_of(&fixture, offset), offset * batch_bytes);
        refuses_nowait = false;
        assert_in_range(read_calls, 0, 12);
    }
    log_fixture_free(&fixture);
}

static void an_end_among_the_last_batches_is_found_without_a_read(void **state)
{
    struct log_fixture fixture;
    uint32_t batch_bytes = open_with_small_batches(&fixture);
    struct log_slice slice;

    (void)state;
    read_calls = 0;
    assert_int_equal(log_fixture_read(fixture.log, SMALL_BATCHES - 5, SMALL_BATCHES - 2, 65536, &slice),
                     PST_OK);
    assert_int_equal(slice.length_bytes, 3 * batch_bytes);
    assert_int_equal(read_calls, 0);
    segment_unref(slice.segment);
    log_fixture_free(&fixture);
}

/* The batches have two records and many sizes, so ends fall inside them, and headers cross pages. */
static void a_slice_of_small_batches_has_those_that_are_wholly_below_its_end(void **state)
{
    enum { BATCHES = 2 * LOG_TAIL_BATCHES };
    int64_t positions[BATCHES + 1] = {0};
    struct log_fixture fixture;
    struct log_slice slice;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    for (size_t i = 0; i < BATCHES; i++) {
        struct batch_spec spec = {.count = 2, .value_bytes = i * 37 % 200, .timestamp_ms = FIXTURE_NOW_MS};

        log_fixture_append(&fixture, &spec);
        positions[i + 1] = log_size_bytes(fixture.log);
    }
    for (int64_t end = 1; end <= 2 * BATCHES; end += 5) {
        for (int64_t offset = 0; offset < end; offset++) {
            assert_int_equal(log_fixture_read(fixture.log, offset, end, 1 << 20, &slice), PST_OK);
            assert_int_equal(slice.length_bytes, positions[end / 2] - positions[offset / 2]);
            assert_true(slice.length_bytes == 0 || slice.position_bytes == positions[offset / 2]);
            segment_unref(slice.segment);
        }
    }
    log_fixture_free(&fixture);
}

static struct log_fixture *rewritten;

static void replace_last_batches_with_larger_ones(void)
{
    static const struct batch_spec spec = {.count = 1, .value_bytes = 900, .timestamp_ms = FIXTURE_NOW_MS};

    assert_int_equal(log_truncate(rewritten->log, SMALL_BATCHES - 10), PST_OK);
    for (int i = 0; i < 10; i++)
        log_fixture_append(rewritten, &spec);
}

static void a_read_that_a_truncation_overtakes_keeps_the_positions_of_its_own_file(void **state)
{
    struct log_fixture fixture;
    uint32_t batch_bytes = open_with_small_batches(&fixture);
    struct log_slice slice;

    (void)state;
    rewritten = &fixture;
    before_read = replace_last_batches_with_larger_ones;
    assert_int_equal(log_read(fixture.log, 1, SMALL_BATCHES - 2, 1 << 20, true, &slice), PST_OK);
    assert_null(before_read);
    assert_int_equal(slice.length_bytes, (SMALL_BATCHES - 3) * batch_bytes);
    segment_unref(slice.segment);
    log_fixture_free(&fixture);
}

static void a_scan_of_small_batches_stops_at_a_damaged_header(void **state)
{
    static const uint8_t zero[8];
    struct log_fixture fixture;
    uint32_t batch_bytes = open_with_small_batches(&fixture);
    struct log_slice slice;

    (void)state;
    assert_int_equal(pwrite(fixture.log->segments[0]->fd, zero, sizeof zero, 5 * batch_bytes), sizeof zero);
    assert_int_equal(position_of(&fixture, 4), 4 * batch_bytes);
    assert_int_equal(log_read(fixture.log, 5, SMALL_BATCHES, 1, true, &slice), PST_CORRUPT);
    /* The length follows the base offset, and now leads beyond the segment's end. */
    assert_int_equal(pwrite(fixture.log->segments[0]->fd, "\1", 1, 3 * batch_bytes + sizeof zero + 1), 1);
    assert_int_equal(log_read(fixture.log, 3, SMALL_BATCHES, 1, true, &slice), PST_CORRUPT);
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fetch_lists_the_aborted_transactions_of_its_own_records),
        cmocka_unit_test(a_new_abort_is_found_after_a_search_that_found_none),
        cmocka_unit_test(records_are_not_returned_if_retention_has_taken_their_aborts),
        cmocka_unit_test(a_damaged_base_offset_does_not_hide_the_batch_before_it),
        cmocka_unit_test(a_worker_opens_and_loads_the_transaction_index),
        cmocka_unit_test(a_missing_or_short_transaction_index_ends_the_retries),
        cmocka_unit_test(small_batches_are_found_with_few_reads),
        cmocka_unit_test(an_end_among_the_last_batches_is_found_without_a_read),
        cmocka_unit_test(a_slice_of_small_batches_has_those_that_are_wholly_below_its_end),
        cmocka_unit_test(a_read_that_a_truncation_overtakes_keeps_the_positions_of_its_own_file),
        cmocka_unit_test(a_scan_of_small_batches_stops_at_a_damaged_header),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
