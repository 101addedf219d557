/* A log notices segments that are missing, shortened or unreadable, and takes nothing else for damage. */
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/lost_end.h"

#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/verify.h"
#include "broker/tools/recover/salvage.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

/* Four segments of two batches of three records. */
#define SEGMENT_RECORDS 6
#define END             24

static const struct batch_spec plain = {.count = 3, .value_bytes = 1000, .timestamp_ms = FIXTURE_NOW_MS};
static const _Atomic bool never;
static struct log_fixture fixture;
static uint32_t batch_bytes;

/* ---- a bad sector ---- */

#define SECTOR_BYTES 512

/* The log's workers read too, while the test changes this. */
static struct {
    _Atomic ino_t inode;
    _Atomic off_t position;
} bad_sector;

/* Like the kernel, returns the bytes before the sector, and fails only at the sector. */
static ssize_t read_around(int fd, void *to, size_t length, off_t position, int flags)
{
    struct stat info;

    if (fstat(fd, &info) == 0 && info.st_ino == bad_sector.inode &&
        position < bad_sector.position + SECTOR_BYTES && position + (off_t)length > bad_sector.position) {
        if (position >= bad_sector.position) {
            errno = (flags & RWF_NOWAIT) != 0 ? EAGAIN : EIO;
            return -1;
        }
        length = (size_t)(bad_sector.position - position);
    }
    return syscall(SYS_pread64, fd, to, length, position);
}

/* Reads bypass file_ops, so these take the place of the C library's functions. */
ssize_t faulty_pread(int fd, void *to, size_t length, off_t position) __asm__("pread");
ssize_t faulty_pread_chk(int fd, void *to, size_t length, off_t position, size_t room) __asm__("__pread_chk");
ssize_t faulty_preadv2(int fd, const struct iovec *parts, int count, off_t position,
                       int flags) __asm__("preadv2");

ssize_t faulty_pread(int fd, void *to, size_t length, off_t position)
{
    return read_around(fd, to, length, position, 0);
}

ssize_t faulty_pread_chk(int fd, void *to, size_t length, off_t position, size_t room)
{
    assert_true(length <= room);
    return read_around(fd, to, length, position, 0);
}

ssize_t faulty_preadv2(int fd, const struct iovec *parts, int count, off_t position, int flags)
{
    assert_int_equal(count, 1);
    return read_around(fd, parts->iov_base, parts->iov_len, position, flags);
}

/* ---- helpers ---- */

static const char *file_of(int64_t offset, const char *suffix)
{
    char name[64];

    snprintf(name, sizeof name, "%020lld%s", (long long)offset, suffix);
    return path_in(fixture.path, name);
}

static void begin_log(void)
{
    free(batch_make(&plain, &batch_bytes));
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 2 * batch_bytes;
    log_fixture_open(&fixture, true, 0);
}

static int fill_log(void **state)
{
    (void)state;
    begin_log();
    for (int i = 0; i < END / 3; i++)
        log_fixture_append(&fixture, &plain);
    log_fixture_close(&fixture);
    return 0;
}

static int free_log(void **state)
{
    (void)state;
    bad_sector.inode = 0;
    log_fixture_free(&fixture);
    return 0;
}

static void reopen(bool clean)
{
    if (fixture.log != NULL)
        log_fixture_close(&fixture);
    log_fixture_open(&fixture, clean, 0);
    log_set_high_watermark(fixture.log, log_offsets(fixture.log).end);
}

/* Reads one batch as a consumer of cold data does. */
static enum pst_status consume(int64_t offset)
{
    struct log_fetch fetch = {.offset = offset};
    enum pst_status status =
        log_fixture_read(fixture.log, offset, log_offsets(fixture.log).end, 1, &fetch.slice);

    if (status == PST_OK)
        status = log_verify_slice(fixture.log, &fetch);
    segment_unref(fetch.slice.segment);
    return status;
}

/* Expects that exactly the offsets [first, end) are unreadable. */
static void expect_hole(int64_t first, int64_t end)
{
    assert_int_equal(log_offsets(fixture.log).start, 0);
    assert_int_equal(log_offsets(fixture.log).end, END);
    for (int64_t offset = 0; offset < END; offset += 3)
        assert_int_equal(consume(offset), offset >= first && offset < end ? PST_CORRUPT : PST_OK);
    assert_int_equal(log_has_damage(fixture.log), first < end);
    assert_false(log_is_offline(fixture.log));
}

/* Repairs the next reported damage from `healthy`, the bytes of its segment. */
static void repair_reported(const char *healthy, size_t length)
{
    struct log_damage_report report;
    struct record_batch_info batch;
    struct log_repair *repair;
    struct log_damage damage;
    struct log_gap gap;
    size_t at = 0;

    assert_true(log_take_damage_report(fixture.log, &report));
    assert_int_equal(log_repair_open(fixture.log, report.offset, &never, &repair), PST_OK);
    assert_int_equal(log_repair_check(repair, report.is_certain, &damage), PST_CORRUPT);
    assert_int_equal(log_repair_prepare(fixture.log, repair), PST_OK);
    assert_int_equal(log_repair_find_gap(repair, &gap), PST_OK);
    while (record_batch_read_header(healthy + at, length - at, &batch) == PST_OK &&
           batch.base_offset < gap.first)
        at += batch.size_bytes;
    if (gap.first < gap.end)
        assert_int_equal(log_repair_add(repair, (const uint8_t *)healthy + at, length - at), PST_OK);
    assert_int_equal(log_repair_finish(repair), PST_OK);
    assert_int_equal(log_repair_commit(fixture.log, repair), PST_OK);
    log_repair_free(repair);
}

enum accident { REMOVED, REMOVED_WITH_INDEXES, EMPTIED, CUT_AT_BATCH, CUT_IN_BATCH, ACCIDENT_COUNT };

/* Returns the first offset that is lost. */
static int64_t suffer(enum accident accident, int64_t offset)
{
    if (accident == CUT_AT_BATCH || accident == CUT_IN_BATCH) {
        assert_int_equal(truncate(file_of(offset, ".log"), batch_bytes + (accident == CUT_IN_BATCH ? 30 : 0)),
                         0);
        return offset + 3;
    }
    assert_int_equal(
        accident == EMPTIED ? truncate(file_of(offset, ".log"), 0) : unlink(file_of(offset, ".log")), 0);
    if (accident == REMOVED_WITH_INDEXES) {
        unlink(file_of(offset, ".index"));
        unlink(file_of(offset, ".timeindex"));
        unlink(file_of(offset, ".txnindex"));
        unlink(file_of(offset, ".snapshot"));
    }
    return offset;
}

/* ---- tests ---- */

static void a_lost_segment_is_damage_until_it_is_repaired(void **state)
{
    (void)state;
    fixture.env.replicated = true;
    for (int round = 0; round < 2 * 3 * ACCIDENT_COUNT; round++) {
        bool clean = round % 2 == 0;
        int64_t offset = round / 2 % 3 * SEGMENT_RECORDS;
        size_t length;
        char *healthy = file_get(file_of(offset, ".log"), &length);
        int64_t first = suffer((enum accident)(round / 6), offset);

        for (int start = 0; start < 2; start++) {
            reopen(clean);
            assert_true(log_has_damage(fixture.log)); /* before any read */
            expect_hole(first, offset + SEGMENT_RECORDS);
        }
        assert_true(log_awaits_repair(fixture.log, first));
        repair_reported(healthy, length);
        expect_hole(0, 0);
        reopen(clean);
        expect_hole(0, 0);
        log_fixture_close(&fixture);
        free(healthy);
    }
}

static void each_lost_segment_is_reported(void **state)
{
    struct log_damage_report report;

    (void)state;
    fixture.env.replicated = true;
    suffer(REMOVED, 0);
    suffer(EMPTIED, 12);
    reopen(false);
    assert_true(log_damage_is_reported());
    assert_true(log_take_damage_report(fixture.log, &report) && report.offset == 0);
    assert_true(log_take_damage_report(fixture.log, &report) && report.offset == 12);
    assert_false(log_take_damage_report(fixture.log, &report) || log_damage_is_reported());
}

static void an_open_file_that_vanishes_is_written_again(void **state)
{
    (void)state;
    fixture.env.replicated = true;
    reopen(true);
    expect_hole(0, 0);
    suffer(REMOVED, 6);
    log_check_files(fixture.log);
    assert_true(log_has_damage(fixture.log));
    repair_reported("", 0);
    reopen(true);
    expect_hole(0, 0);
}

static void a_bad_sector_is_damage(void **state)
{
    size_t length;
    char *healthy = file_get(file_of(6, ".log"), &length);
    struct stat info;

    (void)state;
    fixture.env.replicated = true;
    for (off_t within = 0; within <= 1000; within += 1000) { /* the header of a batch, and its records */
        reopen(true);
        assert_int_equal(stat(file_of(6, ".log"), &info), 0);
        bad_sector.position = batch_bytes + within;
        bad_sector.inode = info.st_ino;
        expect_hole(9, 12);
        repair_reported(healthy, length);
        expect_hole(0, 0);
        bad_sector.inode = 0;
    }
    free(healthy);
}

static void a_damaged_batch_is_remembered_until_its_file_is_restored(void **state)
{
    size_t length;
    char *bytes = file_get(file_of(6, ".log"), &length);

    (void)state;
    bytes[length - 1] ^= 1;
    file_put(file_of(6, ".log"), bytes, length);
    reopen(false);
    expect_hole(9, 12);
    reopen(true);
    assert_true(log_has_damage(fixture.log));
    log_fixture_close(&fixture);
    bytes[length - 1] ^= 1;
    file_put(file_of(6, ".log"), bytes, length);
    reopen(true);
    expect_hole(0, 0);
    free(bytes);
}

static void a_search_by_time_does_not_pass_a_hole(void **state)
{
    int64_t offset, timestamp_ms;
    int32_t epoch;

    (void)state;
    suffer(REMOVED_WITH_INDEXES, 0);
    reopen(true);
    assert_int_equal(log_find_time(fixture.log, FIXTURE_NOW_MS, END, &offset, &timestamp_ms, &epoch),
                     PST_CORRUPT);
}

static void retention_and_deletion_end_the_damage(void **state)
{
    int64_t start;

    (void)state;
    suffer(REMOVED_WITH_INDEXES, 0);
    suffer(REMOVED_WITH_INDEXES, 12);
    fixture.config.retention_ms = 1000;
    reopen(true);
    assert_int_equal(log_retain(fixture.log), 0);
    assert_int_equal(log_raise_start(fixture.log, 6, &start), PST_OK);
    assert_true(log_has_damage(fixture.log));
    manual_clock_advance_ms(&fixture.clock, 2000);
    assert_int_equal(log_retain(fixture.log), 3);
    reopen(false);
    assert_false(log_has_damage(fixture.log));
    assert_int_equal(log_offsets(fixture.log).start, END);
}

static void a_segment_with_the_largest_timestamp_is_not_taken_for_lost(void **state)
{
    struct batch_spec far = plain;

    (void)state;
    far.timestamp_ms = INT64_MAX;
    far.count = 1;
    begin_log();
    fixture.config.timestamp_after_max_ms = INT64_MAX;
    fixture.config.retention_ms = 1000;
    reopen(true);
    assert_int_equal(log_fixture_append(&fixture, &far), 0);
    for (int i = 0; i < 6; i++)
        log_fixture_append(&fixture, &plain);
    reopen(true);
    manual_clock_advance_ms(&fixture.clock, 2000);
    assert_int_equal(log_retain(fixture.log), 0);
}

static int refuse_to_rename_segments(const char *from, const char *to)
{
    errno = EIO;
    return strstr(from, MANIFEST_FILE) != NULL ? rename(from, to) : -1;
}

static void the_start_is_saved_before_the_first_file_is_deleted(void **state)
{
    struct file_ops files = posix_files;
    int64_t start;

    (void)state;
    reopen(true);
    files.rename = refuse_to_rename_segments;
    fixture.log->env.files = &files;
    assert_int_equal(log_raise_start(fixture.log, 15, &start), PST_OK);
    assert_int_equal(log_close(fixture.log), PST_OFFLINE);
    fixture.log = NULL;
    log_fixture_open(&fixture, false, 0);
    assert_true(path_exists(file_of(0, ".log")));
    assert_int_equal(log_offsets(fixture.log).start, 15);
}

static int refuse_new_files(const char *path, int flags, mode_t mode)
{
    errno = ENOSPC;
    return strstr(path, ".tmp") != NULL ? -1 : posix_files.open(path, flags, mode);
}

static void a_full_disk_does_not_make_the_log_forget_a_hole(void **state)
{
    struct file_ops files = posix_files;
    int64_t start;

    (void)state;
    files.open = refuse_new_files;
    fixture.env.files = &files;
    suffer(REMOVED, 12);
    reopen(true);
    assert_int_equal(log_raise_start(fixture.log, 9, &start), PST_OK);
    assert_false(path_exists(file_of(0, ".log")));
    assert_int_equal(log_close(fixture.log), PST_NOSPACE);
    fixture.log = NULL;
    fixture.env.files = &posix_files;
    reopen(false);
    assert_int_equal(log_offsets(fixture.log).start, 9);
    assert_int_equal(consume(12), PST_CORRUPT);
}

/* A file system that copies on write cannot even overwrite the manifest. */
static void a_full_disk_does_not_stop_a_deletion(void **state)
{
    int64_t start;

    (void)state;
    fixture.env.files = &failing_files;
    reopen(true);
    failing.pwritev_errno = ENOSPC;
    assert_int_equal(log_raise_start(fixture.log, 6, &start), PST_OK);
    assert_false(path_exists(file_of(0, ".log")));
    assert_int_equal(log_close(fixture.log), PST_NOSPACE);
    fixture.log = NULL;
    log_fixture_open(&fixture, false, END);
    assert_false(log_has_damage(fixture.log));
    failing.pwritev_errno = 0;
    log_refresh_manifest(fixture.log);
    log_fixture_close(&fixture);
    suffer(REMOVED, 6);
    reopen(false);
    assert_true(log_has_damage(fixture.log));
    assert_int_equal(log_offsets(fixture.log).start, 6);
}

static void a_log_without_a_usable_manifest_begins_at_its_first_file(void **state)
{
    size_t length;
    char *text = file_get(path_in(fixture.path, MANIFEST_FILE), &length);

    (void)state;
    text[2] = '9'; /* the log start */
    file_put(path_in(fixture.path, MANIFEST_FILE), text, length);
    free(text);
    reopen(true);
    expect_hole(0, 0);
    log_fixture_close(&fixture);
    log_fixture_remove_manifest(&fixture);
    suffer(REMOVED_WITH_INDEXES, 0);
    reopen(true);
    assert_false(log_has_damage(fixture.log));
    log_fixture_close(&fixture);
    suffer(REMOVED, 6);
    reopen(true);
    assert_true(log_has_damage(fixture.log));
}

static void compact_log(void)
{
    struct compaction_settings settings = {
        .key_map_bytes = 1 << 20, .key_map_load = 0.9, .io_buffer_bytes = 1 << 16};
    struct compaction_result result;
    struct log_dirty_range range;

    log_measure_dirty_range(fixture.log, &range);
    assert_int_equal(log_compact(fixture.log, &range, &settings, &result), PST_OK);
}

static void compaction_is_no_damage_but_a_lost_compacted_segment_is(void **state)
{
    size_t length;
    char *before = file_get(path_in(fixture.path, MANIFEST_FILE), &length);

    (void)state;
    fixture.config.compact = true;
    fixture.config.segment_bytes *= 10;
    reopen(true);
    compact_log();
    assert_false(path_exists(file_of(6, ".log")));
    fixture.config.compact = false;
    reopen(false);
    expect_hole(0, 0);
    log_fixture_close(&fixture);
    file_put(path_in(fixture.path, MANIFEST_FILE), before, length); /* as in a copy of a running broker */
    reopen(false);
    expect_hole(0, 0);
    log_fixture_close(&fixture);
    suffer(REMOVED, 0);
    reopen(false);
    expect_hole(0, 18);
    free(before);
}

static void put_stale(int64_t offset, const char *bytes, size_t length, bool clean)
{
    log_fixture_close(&fixture);
    file_put(file_of(offset, ".log"), bytes, length);
    reopen(clean);
}

static void a_file_from_before_a_compaction_is_not_served(void **state)
{
    size_t length, second_length, compacted_length;
    char *first = file_get(file_of(0, ".log"), &length);
    char *second = file_get(file_of(6, ".log"), &second_length);
    char *compacted, *other;

    (void)state;
    fixture.config.compact = true;
    fixture.config.segment_bytes *= 10;
    reopen(true);
    compact_log();
    compacted = file_get(file_of(0, ".log"), &compacted_length);
    other = file_get(file_of(0, ".log"), &compacted_length);
    other[compacted_length - 5] ^= 1; /* in its only batch */
    store_be32(other + offsetof(struct record_batch_header, crc), record_batch_crc(other, compacted_length));
    for (int clean = 0; clean < 2; clean++) {
        put_stale(6, second, second_length, clean);
        assert_false(path_exists(file_of(6, ".log")) || log_has_damage(fixture.log));
        put_stale(0, first, length, clean);
        expect_hole(0, 18);
        put_stale(0, other, compacted_length, clean); /* the size alone proves nothing */
        expect_hole(0, 18);
        put_stale(0, compacted, compacted_length, clean);
        expect_hole(0, 0);
    }
    assert_true(path_exists(file_of(0, ".4" DAMAGED_FILE_SUFFIX)));
    free(first);
    free(second);
    free(compacted);
    free(other);
}

static void a_manifest_without_last_batches_is_used_and_completed(void **state)
{
    struct manifest manifest;
    struct buf text;

    (void)state;
    assert_int_equal(manifest_load(fixture.path, &manifest), PST_OK);
    for (unsigned i = 0; i < manifest.count; i++)
        manifest.entries[i].end_offset = 0;
    manifest_encode(&manifest, &text);
    file_put(path_in(fixture.path, MANIFEST_FILE), text.at, text.length);
    buf_free(&text);
    free(manifest.entries);
    suffer(REMOVED, 0);
    reopen(true);
    expect_hole(0, 6);
    log_fixture_close(&fixture);
    assert_int_equal(manifest_load(fixture.path, &manifest), PST_OK);
    assert_int_equal(manifest.entries[1].end_offset, 12);
    free(manifest.entries);
}

static void a_repair_leaves_the_reserve_alone(void **state)
{
    size_t length;
    char *healthy = file_get(file_of(6, ".log"), &length);
    struct log_repair *repair;
    struct log_dir *dir;
    struct log_gap gap;
    char *text;

    (void)state;
    suffer(REMOVED, 6);
    reopen(true);
    assert_int_equal(log_dir_open(&posix_files, fixture.path, &dir, &text), PST_OK);
    log_dir_watch_space(dir, INT64_MAX / 2, 100);
    fixture.log->dir = dir;
    assert_int_equal(log_repair_open(fixture.log, 6, &never, &repair), PST_OK);
    assert_int_equal(log_repair_find_gap(repair, &gap), PST_OK);
    assert_int_equal(log_repair_add(repair, (const uint8_t *)healthy, length), PST_NOSPACE);
    log_repair_free(repair);
    log_fixture_close(&fixture);
    log_dir_close(dir);
    free(healthy);
}

static void a_truncation_can_end_in_a_lost_segment(void **state)
{
    (void)state;
    fixture.env.replicated = true;
    suffer(REMOVED, 6);
    reopen(true);
    assert_int_equal(log_truncate(fixture.log, 9), PST_OK);
    assert_int_equal(log_fixture_append(&fixture, &plain), 6);
    reopen(false);
    assert_false(log_has_damage(fixture.log) || log_end_evidence(fixture.log)->lacks_last_segment);
    assert_int_equal(log_fixture_read_all(&fixture), 9);
}

static void a_single_node_does_not_reuse_the_offsets_of_its_last_segments(void **state)
{
    (void)state;
    suffer(REMOVED, 12);
    suffer(REMOVED, 18);
    log_fixture_open(&fixture, true, END);
    assert_int_equal(log_offsets(fixture.log).end, 12);
    assert_int_equal(log_settle_end(fixture.log), PST_OK);
    assert_true(log_offsets(fixture.log).end > END);
}

static void note_gap(void *arg, const struct salvage_finding *found)
{
    buf_printf(arg, "%d-%d ", (int)found->gap.first, (int)found->gap.end);
}

static enum pst_status accept_loss(void *arg)
{
    return log_salvage(
        fixture.log,
        &(struct salvage){.execute = true, .accepts_loss = true, .report = note_gap, .arg = arg});
}

static void an_accepted_loss_keeps_all_other_records(void **state)
{
    struct buf gaps;

    (void)state;
    buf_init(&gaps, 1000);
    suffer(REMOVED, 0);
    suffer(CUT_IN_BATCH, 12);
    reopen(false);
    assert_int_equal(accept_loss(&gaps), PST_OK);
    assert_true(str_equal_text(buf_view(&gaps), "0-6 15-18 "));
    assert_true(path_exists(file_of(12, DAMAGED_FILE_SUFFIX)));
    reopen(false);
    expect_hole(0, 0);
    assert_int_equal(log_size_bytes(fixture.log), 5 * batch_bytes);
    buf_free(&gaps);
}

static bool has_swapped;

static int keep_manifest_after_swap(const char *from, const char *to)
{
    has_swapped |= strstr(from, SWAP_FILE_SUFFIX) != NULL;
    errno = ENOSPC;
    return has_swapped && strstr(to, MANIFEST_FILE) != NULL ? -1 : rename(from, to);
}

/* The last source ends in a gap, so only the manifest can show that the swap has covered it. */
static void a_crash_right_after_a_swap_is_no_damage(void **state)
{
    struct file_ops files = posix_files;
    struct buf gaps;

    (void)state;
    buf_init(&gaps, 1000);
    files.rename = keep_manifest_after_swap;
    fixture.env.files = &files;
    fixture.config.compact = true;
    fixture.config.segment_bytes *= 10;
    suffer(CUT_AT_BATCH, 12);
    reopen(true);
    assert_int_equal(accept_loss(&gaps), PST_OK);
    compact_log();
    fixture.env.files = &posix_files;
    reopen(false);
    assert_true(has_swapped);
    expect_hole(0, 0);
    buf_free(&gaps);
}

static void expect_one_abort(enum pst_status expected)
{
    struct log_aborted_txn *txns;
    unsigned count;

    log_read_warm(fixture.log, 0, 1);
    assert_int_equal(log_aborted_txns(fixture.log, 0, 6, &txns, &count), expected);
    if (expected == PST_OK)
        assert_true(count == 1 && txns[0].first_offset == 3);
    free(txns);
}

/* The transaction begins in the first segment, and is aborted in the second. */
static void aborted_records_never_pass_for_committed_ones(void **state)
{
    size_t length;
    char *healthy;

    (void)state;
    begin_log();
    log_fixture_append(&fixture, &plain);
    log_fixture_append_in_txn(&fixture, 0);
    log_fixture_append(&fixture, &plain);
    assert_int_equal(log_fixture_end_txn(&fixture, false).base_offset, 9);
    log_fixture_append(&fixture, &plain);
    log_fixture_close(&fixture);
    fixture.env.replicated = true;
    assert_int_equal(unlink(file_of(6, ".txnindex")), 0);
    reopen(true);
    expect_one_abort(PST_OK);
    log_fixture_close(&fixture);
    healthy = file_get(file_of(6, ".log"), &length);
    suffer(REMOVED_WITH_INDEXES, 6);
    reopen(true);
    reopen(true);
    expect_one_abort(PST_CORRUPT);
    repair_reported(healthy, length);
    expect_one_abort(PST_OK);
    reopen(true);
    expect_one_abort(PST_OK);
    free(healthy);
}

/* ---- without a manifest ---- */

static void lose_with_manifest(enum accident accident, int64_t offset)
{
    suffer(accident, offset);
    log_fixture_remove_manifest(&fixture);
}

static void a_gap_is_damage_without_a_manifest(void **state)
{
    (void)state;
    fixture.env.replicated = true;
    for (int round = 0; round < 2 * CUT_IN_BATCH; round++) {
        bool clean = round % 2 == 0;
        size_t length;
        char *healthy = file_get(file_of(6, ".log"), &length);
        int64_t first = suffer((enum accident)(round / 2), 6);

        log_fixture_remove_manifest(&fixture);
        log_fixture_open(&fixture, clean, 0);
        assert_true(log_has_damage(fixture.log));
        log_set_high_watermark(fixture.log, END);
        expect_hole(first, 12);
        reopen(clean);
        expect_hole(first, 12);
        repair_reported(healthy, length);
        expect_hole(0, 0);
        reopen(clean);
        assert_int_equal(log_fixture_read_all(&fixture), END);
        log_fixture_free(&fixture);
        free(healthy);
        fill_log(NULL);
        fixture.env.replicated = true;
    }
}

static void an_accepted_gap_does_not_return(void **state)
{
    struct buf gaps;

    (void)state;
    buf_init(&gaps, 1000);
    suffer(CUT_IN_BATCH, 0);
    reopen(true);
    assert_int_equal(accept_loss(&gaps), PST_OK);
    log_fixture_close(&fixture);
    lose_with_manifest(REMOVED, 12);
    reopen(true);
    assert_int_equal(accept_loss(&gaps), PST_OK);
    assert_true(str_equal_text(buf_view(&gaps), "3-6 12-18 "));
    reopen(false);
    expect_hole(0, 0);
    log_fixture_close(&fixture);
    log_fixture_remove_manifest(&fixture);
    reopen(true);
    expect_hole(0, 0);
    buf_free(&gaps);
}

static void a_repaired_gap_has_its_aborted_transactions(void **state)
{
    (void)state;
    for (int plain_count = 1; plain_count <= 2; plain_count++) { /* the transaction begins before, or in it */
        size_t length;
        char *healthy;

        begin_log();
        for (int i = 0; i < plain_count; i++)
            log_fixture_append(&fixture, &plain);
        log_fixture_append_in_txn(&fixture, 0);
        if (plain_count == 1)
            log_fixture_append(&fixture, &plain);
        assert_int_equal(log_fixture_end_txn(&fixture, false).base_offset, 9);
        for (int i = 0; i < 3; i++)
            log_fixture_append(&fixture, &plain);
        log_fixture_close(&fixture);
        fixture.env.replicated = true;
        healthy = file_get(file_of(6, ".log"), &length);
        lose_with_manifest(REMOVED_WITH_INDEXES, 6);
        reopen(true);
        if (plain_count == 1)
            expect_one_abort(PST_CORRUPT);
        repair_reported(healthy, length);
        assert_int_equal(txn_index_count(fixture.log->segments[1]->txns), 1);
        log_fixture_free(&fixture);
        free(healthy);
    }
}

/* Opens the log without a manifest, and closes it again. */
static bool opens_damaged(int64_t start_checkpoint, int64_t cleaner_checkpoint)
{
    struct log_opening opening = {.path = fixture.path,
                                  .clean = true,
                                  .log_start_checkpoint = start_checkpoint,
                                  .cleaner_checkpoint = cleaner_checkpoint};
    bool has_damage;
    char *text;

    log_fixture_remove_manifest(&fixture);
    assert_int_equal(log_open(&fixture.env, NULL, &opening, &fixture.config, &fixture.log, &text), PST_OK);
    has_damage = fixture.log->had_damage;
    log_fixture_close(&fixture);
    return has_damage;
}

static void a_gap_is_no_damage_in_a_compacted_log_or_below_the_start(void **state)
{
    (void)state;
    suffer(REMOVED_WITH_INDEXES, 6);
    assert_true(opens_damaged(11, -1));
    assert_false(opens_damaged(12, -1));
    assert_false(opens_damaged(-1, 12));
    fixture.config.compact = true;
    assert_false(opens_damaged(-1, -1));
}

static void an_emptied_segment_is_damage_in_a_compacted_log_too(void **state)
{
    (void)state;
    fixture.config.compact = true;
    lose_with_manifest(EMPTIED, 12);
    reopen(false);
    expect_hole(12, 18);
    reopen(true);
    expect_hole(12, 18);
}

/* Writes a segment with one batch. */
static void put_segment(int64_t base_offset, int64_t batch_offset)
{
    uint8_t *batch = batch_make(&plain, &batch_bytes);

    record_batch_set_offsets(batch, batch_offset, 0);
    file_put(file_of(base_offset, ".log"), batch, batch_bytes);
    free(batch);
}

static void a_gap_is_no_damage_in_a_log_that_once_was_compacted(void **state)
{
    size_t length;
    char *bytes = file_get(file_of(0, ".log"), &length);

    (void)state;
    suffer(REMOVED_WITH_INDEXES, 12);
    assert_true(opens_damaged(-1, -1));
    put_segment(0, 3); /* the first batch is gone */
    assert_false(opens_damaged(-1, -1));
    memset(bytes + RECORD_BATCH_HEADER_BYTES - 4, 0, 4); /* its record count says that it was emptied */
    file_put(file_of(0, ".log"), bytes, length);
    assert_false(opens_damaged(-1, -1));
    free(bytes);
}

static void a_gap_is_no_damage_after_the_roll_of_a_follower(void **state)
{
    const int64_t base = END + (int64_t)INT32_MAX - 1; /* the lowest at which a batch of three needs it */

    (void)state;
    put_segment(base - 1, base - 1);
    assert_true(opens_damaged(-1, -1));
    suffer(REMOVED_WITH_INDEXES, base - 1);
    file_put(file_of(base, ".log"), "", 0);
    assert_false(opens_damaged(-1, -1));
    put_segment(base, base);
    assert_false(opens_damaged(-1, -1));
}

/* The index leads to the end of a segment that is too large for a walk from its start. */
static void a_gap_is_found_after_a_large_segment(void **state)
{
    struct batch_spec large = {.count = 3, .value_bytes = 200000, .timestamp_ms = FIXTURE_NOW_MS};

    (void)state;
    log_fixture_init(&fixture);
    fixture.config.segment_bytes = 4 << 20;
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 13; i++)
        log_fixture_append(&fixture, &large);
    log_fixture_close(&fixture);
    assert_false(opens_damaged(-1, -1));
    suffer(REMOVED_WITH_INDEXES, 18);
    assert_true(opens_damaged(-1, -1));
}

static bool is_sent_unchecked(int64_t offset)
{
    struct log_fetch fetch = {.offset = offset, .end_offset = offset + 3, .first_whole = true};

    log_read_warm(fixture.log, offset, fetch.end_offset);
    assert_int_equal(log_fetch_slice(fixture.log, &fetch), PST_OK);
    segment_unref(fetch.slice.segment);
    return !log_fetch_needs_verifying(&fetch);
}

static void verifying_every_read_spares_only_the_last_seconds(void **state)
{
    (void)state;
    fixture.env.verifies_every_read = true;
    reopen(true);
    log_fixture_append(&fixture, &plain);
    for (unsigned i = 0; i < LOG_RECENT_TICKS; i++) {
        log_age_tail(fixture.log);
        assert_true(!is_sent_unchecked(END - 3) && is_sent_unchecked(END));
    }
    log_age_tail(fixture.log);
    assert_int_equal(consume(END), PST_OK);
    assert_false(is_sent_unchecked(END));
}

static void verified_batches_are_trusted_until_damage_is_found(void **state)
{
    (void)state;
    reopen(true);
    assert_int_equal(consume(0), PST_OK);
    assert_true(is_sent_unchecked(0) && !is_sent_unchecked(3));
    log_report_damage(fixture.log, 3, true);
    assert_false(is_sent_unchecked(0));
}

static void the_active_segment_is_trusted_for_a_day(void **state)
{
    (void)state;
    reopen(true);
    log_fixture_append(&fixture, &plain);
    for (unsigned i = 1; i < LOG_TICKS_PER_DAY; i++)
        log_age_tail(fixture.log);
    assert_true(is_sent_unchecked(END));
    log_age_tail(fixture.log);
    assert_false(is_sent_unchecked(END));
}

static void an_emptied_segment_does_not_lower_the_recovery_point(void **state)
{
    (void)state;
    lose_with_manifest(EMPTIED, 6);
    log_fixture_open(&fixture, false, END);
    assert_int_equal(fixture.log->recovery_point, END);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, fill_log, free_log)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_lost_segment_is_damage_until_it_is_repaired),
        CASE(each_lost_segment_is_reported),
        CASE(an_open_file_that_vanishes_is_written_again),
        CASE(a_bad_sector_is_damage),
        CASE(a_damaged_batch_is_remembered_until_its_file_is_restored),
        CASE(a_search_by_time_does_not_pass_a_hole),
        CASE(retention_and_deletion_end_the_damage),
        cmocka_unit_test_teardown(a_segment_with_the_largest_timestamp_is_not_taken_for_lost, free_log),
        CASE(the_start_is_saved_before_the_first_file_is_deleted),
        CASE(a_full_disk_does_not_make_the_log_forget_a_hole),
        CASE(a_full_disk_does_not_stop_a_deletion),
        CASE(a_log_without_a_usable_manifest_begins_at_its_first_file),
        CASE(compaction_is_no_damage_but_a_lost_compacted_segment_is),
        CASE(a_file_from_before_a_compaction_is_not_served),
        CASE(a_manifest_without_last_batches_is_used_and_completed),
        CASE(a_repair_leaves_the_reserve_alone),
        CASE(a_truncation_can_end_in_a_lost_segment),
        CASE(a_single_node_does_not_reuse_the_offsets_of_its_last_segments),
        CASE(an_accepted_loss_keeps_all_other_records),
        CASE(a_crash_right_after_a_swap_is_no_damage),
        cmocka_unit_test_teardown(aborted_records_never_pass_for_committed_ones, free_log),
        CASE(a_gap_is_damage_without_a_manifest),
        CASE(an_accepted_gap_does_not_return),
        cmocka_unit_test(a_repaired_gap_has_its_aborted_transactions),
        CASE(a_gap_is_no_damage_in_a_compacted_log_or_below_the_start),
        CASE(an_emptied_segment_is_damage_in_a_compacted_log_too),
        CASE(a_gap_is_no_damage_in_a_log_that_once_was_compacted),
        CASE(a_gap_is_no_damage_after_the_roll_of_a_follower),
        cmocka_unit_test_teardown(a_gap_is_found_after_a_large_segment, free_log),
        CASE(verifying_every_read_spares_only_the_last_seconds),
        CASE(verified_batches_are_trusted_until_damage_is_found),
        CASE(the_active_segment_is_trusted_for_a_day),
        CASE(an_emptied_segment_does_not_lower_the_recovery_point),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
