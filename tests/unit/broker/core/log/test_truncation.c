/* Truncation during reads, flushes and errors. tests/sim/test_crash_follower.c compares the result
 * with fresh logs, also after power losses. */
#include "broker/core/log/log_internal.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static void fill(struct log_fixture *fixture, int batches)
{
    struct batch_spec spec = {.count = 2, .value_bytes = 500, .timestamp_ms = FIXTURE_NOW_MS};

    for (int i = 0; i < batches; i++) {
        spec.timestamp_ms += 10;
        log_fixture_append(fixture, &spec);
    }
}

static uint8_t *bytes_of_slice(const struct log_slice *slice)
{
    uint8_t *bytes = malloc(slice->length_bytes);

    assert_non_null(bytes);
    assert_int_equal(pread(slice->fd, bytes, slice->length_bytes, slice->position_bytes),
                     slice->length_bytes);
    return bytes;
}

static void what_a_consumer_holds_outlives_a_truncation(void **state)
{
    struct log_fixture fixture;
    struct log_slice slice;
    uint8_t *before, *after;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    fill(&fixture, 10);
    log_set_high_watermark(fixture.log, 14);
    assert_int_equal(log_fixture_read(fixture.log, 0, 14, 1u << 20, &slice), PST_OK);
    before = bytes_of_slice(&slice);
    /* on a full disk nothing changes */
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(log_truncate(fixture.log, 5), PST_NOSPACE);
    assert_int_equal(log_offsets(fixture.log).end, 20);
    assert_int_equal(log_fixture_read_all(&fixture), 20);
    failing.pwritev_errno = 0;
    assert_int_equal(log_truncate(fixture.log, 5), PST_OK); /* within a batch */
    assert_int_equal(log_offsets(fixture.log).end, 4);
    assert_int_equal(log_offsets(fixture.log).high_watermark, 4);
    fill(&fixture, 10);
    assert_int_equal(log_fixture_read_all(&fixture), 24);
    after = bytes_of_slice(&slice);
    assert_memory_equal(before, after, slice.length_bytes);
    free(before);
    free(after);
    segment_unref(slice.segment);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 24);
    assert_int_equal(log_fixture_read_all(&fixture), 24);
    log_fixture_free(&fixture);
}

/* Only replicas have read the truncated records, so the kept bytes are not copied. */
static void a_truncation_above_the_high_watermark_copies_nothing(void **state)
{
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    fill(&fixture, 100);
    log_set_high_watermark(fixture.log, 150);
    failing.pwritev_calls = 0;
    assert_int_equal(log_truncate(fixture.log, 160), PST_OK);
    assert_int_equal(failing.pwritev_calls, 0);
    assert_int_equal(log_fixture_read_all(&fixture), 160);
    log_fixture_free(&fixture);
}

static void an_error_of_the_disk_takes_the_log_offline(void **state)
{
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    fill(&fixture, 10);
    assert_int_equal(log_flush(fixture.log), PST_OK);
    failing.fdatasync_errno = EIO;
    assert_int_equal(log_truncate(fixture.log, 10), PST_OFFLINE);
    assert_true(log_is_offline(fixture.log));
    assert_int_equal(log_truncate(fixture.log, 2), PST_OFFLINE);
    failing.fdatasync_errno = 0;
    assert_int_equal(log_close(fixture.log), PST_OFFLINE);
    fixture.log = NULL;
    log_fixture_open(&fixture, false, 20); /* the checkpoint is older than the truncation */
    assert_true(log_offsets(fixture.log).end >= 10);
    log_fixture_read_all(&fixture);
    log_fixture_free(&fixture);
}

/* ---- every operation fails once ---- */

static struct {
    int countdown; /* the operation that brings this to 0 fails */
    int error;
} faulty;

static bool operation_fails(void)
{
    if (faulty.countdown <= 0 || --faulty.countdown > 0)
        return false;
    errno = faulty.error;
    return true;
}

static int faulty_open(const char *path, int flags, mode_t mode)
{
    return (flags & O_CREAT) != 0 && operation_fails() ? -1 : posix_files.open(path, flags, mode);
}

static ssize_t faulty_pwritev(int fd, const struct iovec *iov, int count, off_t offset)
{
    return operation_fails() ? -1 : posix_files.pwritev(fd, iov, count, offset);
}

static int faulty_ftruncate(int fd, off_t length)
{
    return operation_fails() ? -1 : posix_files.ftruncate(fd, length);
}

static int faulty_sync(int fd)
{
    (void)fd;
    return operation_fails() ? -1 : 0;
}

static int faulty_rename(const char *from, const char *to)
{
    return operation_fails() ? -1 : posix_files.rename(from, to);
}

static int faulty_unlink(const char *path)
{
    return operation_fails() ? -1 : posix_files.unlink(path);
}

/* Creates some segments, an aborted transaction whose marker will be truncated, and a slice that holds all
 * of it. */
static struct log_slice fill_for_faults(struct log_fixture *fixture, struct file_ops *files)
{
    struct log_slice slice;

    log_fixture_init(fixture);
    *files = failing_files;
    files->open = faulty_open;
    files->pwritev = faulty_pwritev;
    files->ftruncate = faulty_ftruncate;
    files->fdatasync = files->fsync = faulty_sync;
    files->rename = faulty_rename;
    files->unlink = faulty_unlink;
    fixture->env.files = files;
    fixture->config.segment_bytes = 4000;
    log_fixture_open(fixture, true, 0);
    fill(fixture, 5);
    log_fixture_append_in_txn(fixture, 0);
    fill(fixture, 1);
    assert_int_equal(log_fixture_end_txn(fixture, false).outcome, APPEND_OK);
    fill(fixture, 8);
    workers_drain(fixture->workers);
    assert_int_equal(log_flush(fixture->log), PST_OK);
    workers_drain(fixture->workers);
    log_read_warm(fixture->log, 0, 1);
    assert_int_equal(log_fixture_read(fixture->log, 0, log_offsets(fixture->log).end, 1u << 20, &slice),
                     PST_OK);
    return slice;
}

static void whatever_fails_leaves_the_log_before_or_after(void **state)
{
    bool failed = true;

    (void)state;
    for (int step = 0; failed || step % 2 != 0; step++) {
        struct log_fixture fixture;
        struct file_ops files;
        struct log_slice held = fill_for_faults(&fixture, &files);
        int64_t before = log_offsets(fixture.log).end;
        enum pst_status status;

        faulty.error = step % 2 == 0 ? EIO : ENOSPC;
        faulty.countdown = step / 2 + 1;
        status = log_truncate(fixture.log, 14); /* before the marker, in its segment */
        workers_drain(fixture.workers);         /* a seal job may have hit the failure */
        failed = faulty.countdown <= 0;
        faulty.countdown = 0;
        if (log_is_offline(fixture.log))
            status = PST_OFFLINE;
        if (status == PST_NOSPACE) {
            assert_int_equal(log_fixture_read_all(&fixture), before);
            status = log_truncate(fixture.log, 14);
        }
        if (status == PST_OK) {
            assert_int_equal(log_offsets(fixture.log).end, 13);
            assert_int_equal(log_offsets(fixture.log).last_stable, 10); /* open again */
            fill(&fixture, 3);
            assert_int_equal(log_fixture_read_all(&fixture), 19);
            log_fixture_close(&fixture);
            log_fixture_open(&fixture, false, 0);
            assert_int_equal(log_fixture_read_all(&fixture), 19);
        } else {
            assert_int_equal(status, PST_OFFLINE);
            workers_drain(fixture.workers);
            assert_int_equal(log_close(fixture.log), PST_OFFLINE);
            fixture.log = NULL;
            log_fixture_open(&fixture, false, before); /* the checkpoint is older */
            assert_in_range(log_offsets(fixture.log).end, 13, before);
            assert_int_equal(log_fixture_read_all(&fixture), log_offsets(fixture.log).end);
        }
        segment_unref(held.segment);
        log_fixture_free(&fixture);
    }
}

struct expected_flush {
    struct log_flush_waiter waiter;
    _Atomic int status; /* -1: none yet */
};

static void flush_ended(struct log_flush_waiter *waiter, enum pst_status status)
{
    CONTAINER_OF(waiter, struct expected_flush, waiter)->status = (int)status;
}

static void flush_waiters_learn_that_their_records_were_truncated(void **state)
{
    struct expected_flush lost = {.waiter = {.end_offset = 20, .done = flush_ended}, .status = -1};
    struct expected_flush safe = {.waiter = {.end_offset = 10, .done = flush_ended}, .status = -1};
    struct log_fixture fixture;

    (void)state;
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    fill(&fixture, 10);
    assert_int_equal(log_truncate(fixture.log, 10), PST_OK);
    log_flush_wait(fixture.log, &lost.waiter);
    log_flush_wait(fixture.log, &safe.waiter);
    workers_drain(fixture.workers);
    assert_int_equal(lost.status, PST_OUT_OF_RANGE);
    assert_int_equal(safe.status, PST_OK);
    log_fixture_free(&fixture);
}

/* ---- concurrency ---- */

struct busy {
    struct log_fixture fixture;
    _Atomic bool done;
    _Atomic int64_t read_batches;
};

/* Reads below the high watermark, as consumers do. Every batch must be whole, even during truncations. */
static void *consume(void *arg)
{
    struct busy *busy = arg;
    struct log *log = busy->fixture.log;
    int64_t at = 0;

    while (!busy->done) {
        struct log_offsets offsets = log_offsets(log);
        struct log_slice slice;
        enum pst_status status = log_read(log, at, offsets.high_watermark, 5000, true, &slice);
        struct record_batch_info info;
        uint8_t *bytes;

        if (status == PST_AGAIN)
            log_read_warm(log, at, offsets.high_watermark);
        if (status == PST_OUT_OF_RANGE || at >= offsets.high_watermark)
            at = offsets.start;
        if (status != PST_OK && status != PST_AGAIN && status != PST_OUT_OF_RANGE)
            abort();
        if (status != PST_OK || slice.length_bytes == 0)
            continue;
        bytes = malloc(slice.length_bytes);
        if (bytes == NULL ||
            pread(slice.fd, bytes, slice.length_bytes, slice.position_bytes) != (ssize_t)slice.length_bytes)
            abort();
        for (uint32_t done = 0; done < slice.length_bytes; done += info.size_bytes) {
            if (record_batch_read_header(bytes + done, slice.length_bytes - done, &info) != PST_OK ||
                !record_batch_crc_matches(bytes + done, info.size_bytes) || info.last_offset < at)
                abort();
            at = info.last_offset + 1;
            busy->read_batches++;
        }
        free(bytes);
        segment_unref(slice.segment);
    }
    return NULL;
}

static void *maintain(void *arg)
{
    struct busy *busy = arg;
    struct log *log = busy->fixture.log;

    while (!busy->done) {
        if (log_flush(log) != PST_OK)
            abort();
        log_retain(log);
        log_tick(log);
        log_close_files(log);
        manual_clock_advance_ms(&busy->fixture.clock, 300);
        usleep(300);
    }
    return NULL;
}

/* A batch's content depends on its offset, so a truncated offset gets the same content again in another
 * epoch. */
static void replicate(struct log *log, int32_t epoch, int batches)
{
    struct batch_spec spec = {.count = 2, .value_bytes = 300, .timestamp_ms = FIXTURE_NOW_MS};
    int64_t offset = log_offsets(log).end;
    uint32_t size;
    uint8_t *batch = batch_make(&spec, &size);
    uint8_t *bytes = malloc((size_t)batches * size);
    struct log_replicated append = {
        .bytes = bytes, .size_bytes = (size_t)batches * size, .leader_epoch = epoch};

    assert_non_null(bytes);
    for (int i = 0; i < batches; i++) {
        record_batch_set_offsets(batch, offset + 2 * i, epoch);
        memcpy(bytes + (size_t)i * size, batch, size);
    }
    log_append_replicated(log, &append);
    assert_int_equal(append.outcome, APPEND_OK);
    assert_int_equal(append.end_offset, offset + 2 * batches);
    free(batch);
    free(bytes);
}

static void other_threads_continue_during_a_truncation(void **state)
{
    static struct busy busy;
    pthread_t threads[3];
    int32_t epoch = 0;

    (void)state;
    for (int turn = 0; turn < 2; turn++) {
        int64_t end;

        log_fixture_init(&busy.fixture);
        busy.done = false;
        busy.fixture.env.map_appends = turn == 1;
        busy.fixture.config.segment_bytes = 40000;
        busy.fixture.config.index_interval_bytes = 1000;
        log_fixture_open(&busy.fixture, true, 0);
        log_become_follower(busy.fixture.log);
        log_set_high_watermark(busy.fixture.log, 0);
        assert_int_equal(pthread_create(&threads[0], NULL, consume, &busy), 0);
        assert_int_equal(pthread_create(&threads[1], NULL, consume, &busy), 0);
        assert_int_equal(pthread_create(&threads[2], NULL, maintain, &busy), 0);
        for (int i = 0; i < 400; i++) {
            struct log_offsets offsets;

            replicate(busy.fixture.log, ++epoch, 1 + i % 60);
            offsets = log_offsets(busy.fixture.log);
            log_set_high_watermark(busy.fixture.log, (offsets.high_watermark + offsets.end) / 2);
            end = i % 10 == 0 ? offsets.high_watermark - 40 : offsets.end - i % 30;
            if (i % 3 == 0 && end > offsets.start)
                assert_int_equal(log_truncate(busy.fixture.log, end), PST_OK);
        }
        end = log_offsets(busy.fixture.log).end;
        busy.done = true;
        for (int i = 0; i < 3; i++)
            pthread_join(threads[i], NULL);
        assert_true(busy.read_batches > 0);
        log_fixture_close(&busy.fixture);
        log_fixture_open(&busy.fixture, turn == 0, turn == 0 ? end : 0);
        assert_int_equal(log_offsets(busy.fixture.log).end, end);
        assert_int_equal(log_fixture_read_all(&busy.fixture), end);
        log_fixture_free(&busy.fixture);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_a_consumer_holds_outlives_a_truncation),
        cmocka_unit_test(a_truncation_above_the_high_watermark_copies_nothing),
        cmocka_unit_test(an_error_of_the_disk_takes_the_log_offline),
        cmocka_unit_test(whatever_fails_leaves_the_log_before_or_after),
        cmocka_unit_test(flush_waiters_learn_that_their_records_were_truncated),
        cmocka_unit_test(other_threads_continue_during_a_truncation),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
