/* A log with a remote part keeps its start, its epochs and its producers through crashes and lost files. */
#include "broker/core/log/log_tier.h"

#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/log_fetch.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/remote_checkpoint.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

/* Segment N has the offsets from 6 * N and epoch N. A transaction begins at 3, and is aborted at 24. */
#define SEGMENT_RECORDS 6
#define TXN_FIRST       3
#define MARKER          24
#define END             25
#define IMAGES_PER_STEP 4

static struct log_fixture fixture;
static struct file_ops files;
static struct dice dice;
static int64_t checkpointed_start; /* the highest local start that the directory's checkpoint may hold */
static void (*check_image)(struct log *log);

static void append_in_epoch(uint8_t *bytes, uint32_t size, enum append_origin origin, int32_t epoch)
{
    struct log_append append = {.bytes = bytes, .size_bytes = size, .origin = origin, .leader_epoch = epoch};

    log_append(fixture.log, &append, 1);
    assert_int_equal(append.outcome, APPEND_OK);
    free(bytes);
}

static void append_plain(int32_t epoch, size_t value_bytes)
{
    struct batch_spec spec = {.count = 3, .value_bytes = value_bytes, .timestamp_ms = FIXTURE_NOW_MS};
    uint32_t size;
    uint8_t *bytes = batch_make(&spec, &size);

    append_in_epoch(bytes, size, APPEND_FROM_CLIENT, epoch);
}

static void reopen(bool clean)
{
    if (fixture.log != NULL)
        log_fixture_close(&fixture);
    log_fixture_open(&fixture, clean, 0);
    log_set_high_watermark(fixture.log, INT64_MAX);
}

static int fill_log(void **state)
{
    uint32_t size;
    uint8_t *marker = marker_make(11, 0, false, &size);

    (void)state;
    log_fixture_init(&fixture);
    checkpointed_start = 0;
    files = unsynced_files;
    fixture.env.files = &files;
    fixture.env.replicated = true;
    fixture.config.is_tiered = true;
    fixture.config.local_retention_ms = -1;
    fixture.config.local_retention_bytes = 1;
    reopen(true);
    for (int32_t epoch = 0; epoch < MARKER / SEGMENT_RECORDS; epoch++) {
        append_plain(epoch, 10);
        if (epoch == 0)
            log_fixture_append_in_txn(&fixture, 0);
        else
            append_plain(epoch, epoch == 1 ? 23000 : 10);
        assert_int_equal(log_roll_below(fixture.log, INT64_MAX), PST_OK);
    }
    append_in_epoch(marker, size, APPEND_FROM_COORDINATOR, MARKER / SEGMENT_RECORDS);
    workers_drain(fixture.workers);
    reopen(true);
    return 0;
}

static int free_log(void **state)
{
    (void)state;
    workers_drain(fixture.workers);
    log_fixture_free(&fixture);
    return 0;
}

static void tier_up_to(int64_t offset)
{
    log_set_deletable_end(fixture.log, offset);
    log_retain(fixture.log);
}

static void expect_epochs(struct log *log)
{
    for (int64_t offset = log_offsets(log).start; offset < log_offsets(log).end; offset++)
        assert_int_equal(log_epoch_at(log, offset), offset / SEGMENT_RECORDS);
}

static void expect_starts(int64_t start, int64_t local_start)
{
    assert_int_equal(log_offsets(fixture.log).start, start);
    assert_int_equal(log_offsets(fixture.log).local_start, local_start);
    expect_epochs(fixture.log);
}

static void raise_start(int64_t offset)
{
    assert_int_equal(log_raise_start(fixture.log, offset, &offset), PST_OK);
}

static struct log_upload upload_at(int64_t offset, int64_t chunk_bytes)
{
    struct log_upload upload;

    assert_int_equal(log_next_upload(fixture.log, offset, 9, &upload), PST_OK);
    assert_int_equal(log_upload_verify(&upload, chunk_bytes), PST_OK);
    return upload;
}

/* ---- objects ---- */

static void an_object_has_its_checksums_and_later_aborts(void **state)
{
    struct log_upload upload = upload_at(7, 1000);
    char name[TIER_OBJECT_NAME_BYTES];
    struct tier_object object;
    struct tier_tail tail;
    size_t length;
    char *bytes = file_get(path_in(fixture.path, "00000000000000000006.log"), &length);

    (void)state;
    tier_object_format(&upload.object, name);
    assert_true(tier_object_parse(str_of(name), &object));
    assert_int_equal(tier_tail_decode(&object, buf_view(&upload.encoded_tail), &tail), PST_OK);
    assert_int_equal(upload.crc,
                     crc32c(crc32c(0, bytes, length), upload.encoded_tail.at, upload.encoded_tail.length));
    assert_int_equal(tail.chunk_count, 2);
    assert_int_equal(tail.chunks[1].crc,
                     crc32c(0, bytes + tail.chunks[1].position, tail.chunks[1].size_bytes));
    assert_true(tail.aborted_count == 1 && tail.aborted[0].first_offset == TXN_FIRST);
    assert_true(log_object_fits(fixture.log, &object, true));
    object.last_crc++;
    assert_false(log_object_fits(fixture.log, &object, true));
    object.last_epoch++;
    assert_false(log_object_fits(fixture.log, &object, false));
    tier_tail_free(&tail);
    log_upload_free(&upload);
    free(bytes);
}

static void damage_and_open_transactions_are_not_uploaded(void **state)
{
    static const off_t positions[] = {7, 12, 70}; /* in the base offset, the epoch and a record */
    struct log_upload upload;

    (void)state;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(log_next_upload(fixture.log, i * SEGMENT_RECORDS, 9, &upload), PST_OK);
        assert_int_equal(pwrite(upload.fd, "\1", 1, positions[i]), 1);
        assert_int_equal(log_upload_verify(&upload, 1000), PST_CORRUPT);
        log_upload_report_damage(fixture.log, &upload);
        log_upload_free(&upload);
        assert_int_equal(log_next_upload(fixture.log, i * SEGMENT_RECORDS, 9, &upload), PST_CORRUPT);
        log_upload_free(&upload);
    }
    assert_int_equal(log_truncate(fixture.log, MARKER), PST_OK);
    assert_int_equal(log_next_upload(fixture.log, 18, 9, &upload), PST_NOT_FOUND);
    log_upload_free(&upload);
}

/* The last batch has no neighbor whose epoch could contradict it. */
static void a_wrong_epoch_in_the_last_batch_is_not_uploaded(void **state)
{
    struct log_upload upload;

    (void)state;
    assert_int_equal(log_next_upload(fixture.log, 12, 9, &upload), PST_OK);
    assert_int_equal(pwrite(upload.fd, "\1", 1, upload.object.log_bytes / 2 + 12), 1);
    assert_int_equal(log_upload_verify(&upload, 1000), PST_CORRUPT);
    log_upload_free(&upload);
}

static enum pst_status try_upload(int64_t offset)
{
    struct log_upload upload;
    enum pst_status status = log_next_upload(fixture.log, offset, 9, &upload);

    if (status == PST_OK)
        status = log_upload_verify(&upload, 1000);
    log_upload_free(&upload);
    return status;
}

static void only_a_closed_and_synced_segment_is_uploaded(void **state)
{
    (void)state;
    assert_int_equal(try_upload(MARKER), PST_NOT_FOUND);
    append_plain(4, 10);
    log_set_high_watermark(fixture.log, INT64_MAX);
    assert_int_equal(log_roll_below(fixture.log, MARKER), PST_OK);
    assert_int_equal(log_backlog(fixture.log, 0).active_offset, MARKER);
    assert_int_equal(log_roll_below(fixture.log, END), PST_OK);
    assert_int_equal(try_upload(MARKER), PST_NOT_FOUND);
    workers_drain(fixture.workers);
    assert_int_equal(try_upload(MARKER), PST_OK);
}

static void an_upload_keeps_its_bytes_through_a_truncation(void **state)
{
    struct log_upload upload;

    (void)state;
    assert_int_equal(log_next_upload(fixture.log, 12, 9, &upload), PST_OK);
    assert_int_equal(log_truncate(fixture.log, 15), PST_OK);
    append_plain(7, 10);
    assert_int_equal(log_upload_verify(&upload, 1000), PST_OK);
    log_upload_free(&upload);
}

static void an_object_without_timestamps_has_the_age_of_its_file(void **state)
{
    struct batch_spec spec = {.count = 1, .timestamp_ms = NO_TIMESTAMP};
    const struct timespec times[] = {{.tv_sec = 77}, {.tv_sec = 77}};
    struct log_upload upload;
    uint32_t size;
    uint8_t *bytes = batch_make(&spec, &size);

    (void)state;
    assert_int_equal(log_roll_below(fixture.log, INT64_MAX), PST_OK);
    append_in_epoch(bytes, size, APPEND_FROM_CLIENT, 4);
    assert_int_equal(log_roll_below(fixture.log, INT64_MAX), PST_OK);
    workers_drain(fixture.workers);
    log_set_high_watermark(fixture.log, INT64_MAX);
    assert_int_equal(utimensat(AT_FDCWD, path_in(fixture.path, "00000000000000000025.log"), times, 0), 0);
    upload = upload_at(END, 1000);
    assert_int_equal(upload.object.max_timestamp_ms, 77000);
    log_upload_free(&upload);
}

static void a_wrong_offset_in_the_last_batch_is_not_uploaded(void **state)
{
    struct log_upload upload = upload_at(12, 1000);

    (void)state;
    for (uint8_t offset = 14; offset <= 16; offset++) {
        assert_int_equal(pwrite(upload.fd, &offset, 1, upload.object.log_bytes / 2 + 7), 1);
        assert_int_equal(try_upload(12), offset == 15 ? PST_OK : PST_CORRUPT);
    }
    log_upload_free(&upload);
}

/* ---- the two starts ---- */

static void only_uploaded_segments_leave_the_disk(void **state)
{
    struct log_fetch fetch = {.offset = 11, .end_offset = END};

    (void)state;
    assert_int_equal(log_local_excess_end(fixture.log), MARKER);
    assert_int_equal(log_retain(fixture.log), 0);
    tier_up_to(15);
    expect_starts(0, 12);
    assert_true(log_fetch(fixture.log, &fetch) == PST_AGAIN && fetch.is_remote);
    fixture.config.is_tiered = false;
    reopen(true);
    tier_up_to(MARKER);
    expect_starts(0, 12);
    raise_start(12);
    assert_int_equal(log_fetch(fixture.log, &fetch), PST_OUT_OF_RANGE);
    log_retain(fixture.log);
    assert_false(path_exists(path_in(fixture.path, REMOTE_CHECKPOINT_FILE)));
}

static void total_retention_needs_no_store_unless_it_lacks_timestamps(void **state)
{
    (void)state;
    tier_up_to(6);
    fixture.config.retention_ms = 1000;
    manual_clock_init(&fixture.clock, FIXTURE_NOW_MS + 60000);
    reopen(true);
    log_retain(fixture.log);
    expect_starts(0, 6);
    fixture.config.retention_bytes = 1;
    reopen(true);
    log_retain(fixture.log);
    expect_starts(MARKER, MARKER);
}

static void no_single_file_holds_the_start_or_the_epochs(void **state)
{
    static const char *const names[] = {REMOTE_CHECKPOINT_FILE, MANIFEST_FILE, EPOCH_CACHE_FILE};

    (void)state;
    tier_up_to(18);
    raise_start(2);
    for (unsigned i = 0; i < 12; i++) {
        log_fixture_close(&fixture);
        assert_int_equal(unlink(path_in(fixture.path, names[i / 4])), 0);
        if ((i & 1) != 0)
            file_put(path_in(fixture.path, names[i / 4]), "0\n7", 3);
        reopen((i & 2) != 0);
        expect_starts(2, 18);
    }
}

static void remove_log_file(const char *name)
{
    assert_int_equal(unlink(path_in(fixture.path, name)), 0);
}

static void open_with_checkpoint(int64_t log_start)
{
    struct log_opening opening = {.path = fixture.path, .log_start_checkpoint = log_start};
    char *text;

    assert_int_equal(log_open(&fixture.env, NULL, &opening, &fixture.config, &fixture.log, &text), PST_OK);
}

static void the_directorys_checkpoint_moves_neither_start(void **state)
{
    (void)state;
    tier_up_to(6);
    log_fixture_close(&fixture);
    open_with_checkpoint(18);
    expect_starts(0, 6);
}

static void the_epochs_give_the_start_if_both_of_its_files_are_bad(void **state)
{
    (void)state;
    tier_up_to(18);
    raise_start(2);
    log_fixture_close(&fixture);
    remove_log_file(MANIFEST_FILE);
    file_put(path_in(fixture.path, REMOTE_CHECKPOINT_FILE), "1\n0\n9\n0\n0\n", 10); /* the CRC is wrong */
    open_with_checkpoint(18);
    expect_starts(2, 18);
    log_fixture_close(&fixture);
    remove_log_file(MANIFEST_FILE);
    remove_log_file(REMOTE_CHECKPOINT_FILE);
    fixture.config.uploads = true;
    open_with_checkpoint(18);
    expect_starts(2, 18);
}

static void the_checkpoint_completes_an_old_or_shortened_file_of_epochs(void **state)
{
    static const char *const texts[] = {"0\n1\n0 0\n", "0\n3\n2 12\n3 18\n4 24\n"};

    (void)state;
    tier_up_to(18);
    for (int i = 0; i < 2; i++) {
        log_fixture_close(&fixture);
        file_put(path_in(fixture.path, EPOCH_CACHE_FILE), texts[i], strlen(texts[i]));
        reopen(true);
        expect_starts(0, 18);
    }
}

static void a_replica_without_segments_begins_at_the_log_start(void **state)
{
    (void)state;
    tier_up_to(MARKER);
    log_fixture_close(&fixture);
    remove_log_file("00000000000000000024.log");
    open_with_checkpoint(MARKER);
    expect_starts(0, 0);
}

static void a_lost_end_does_not_raise_the_log_start_to_the_local_start(void **state)
{
    (void)state;
    tier_up_to(18);
    log_fixture_close(&fixture);
    file_put(path_in(fixture.path, "00000000000000000024.log"), "", 0);
    fixture.env.replicated = false;
    log_fixture_open(&fixture, false, END);
    assert_true(log_is_short(fixture.log));
    assert_int_equal(log_settle_end(fixture.log), PST_OK);
    assert_int_equal(log_offsets(fixture.log).start, 0);
}

static void a_deletion_in_the_remote_part_is_stored_after_a_restart_and_never_undone(void **state)
{
    char copy[sizeof fixture.path];

    (void)state;
    tier_up_to(18);
    reopen(true);
    log_become_follower(fixture.log);
    raise_start(5);
    raise_start(2);
    expect_starts(5, 18);
    snprintf(copy, sizeof copy, "%s/killed-0", fixture.root);
    log_fixture_crash_copy(&fixture, copy);
    memcpy(fixture.path, copy, sizeof copy);
    reopen(false);
    expect_starts(5, 18);
}

static void a_compaction_that_has_not_run_leaves_the_remote_part(void **state)
{
    (void)state;
    tier_up_to(18);
    log_fixture_close(&fixture);
    remove_log_file(MANIFEST_FILE);
    remove_log_file(REMOTE_CHECKPOINT_FILE);
    fixture.config.compact = fixture.config.may_have_remote_part = true;
    open_with_checkpoint(18);
    expect_starts(0, 18);
}

static void a_log_that_never_uploaded_assumes_no_remote_part(void **state)
{
    (void)state;
    log_fixture_close(&fixture);
    remove_log_file(MANIFEST_FILE);
    remove_log_file("00000000000000000000.log");
    fixture.config.is_tiered = false;
    open_with_checkpoint(8);
    expect_starts(8, 8);
    assert_int_equal(log_epoch_at(fixture.log, 0), -1);
}

static void the_checkpoint_outranks_the_epochs_of_a_killed_log(void **state)
{
    static const char epochs[] = "0\n5\n0 0\n1 6\n2 12\n3 18\n4 24\n";

    (void)state;
    tier_up_to(18);
    raise_start(2);
    log_fixture_close(&fixture);
    remove_log_file(MANIFEST_FILE);
    file_put(path_in(fixture.path, EPOCH_CACHE_FILE), epochs, strlen(epochs));
    fixture.config.uploads = true;
    open_with_checkpoint(0);
    expect_starts(2, 18);
}

static void the_checkpoint_returns_when_tiering_is_turned_on_again(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        fixture.config.is_tiered = i != 1;
        log_set_config(fixture.log, &fixture.config);
        log_retain(fixture.log);
        assert_int_equal(path_exists(path_in(fixture.path, REMOTE_CHECKPOINT_FILE)),
                         fixture.config.is_tiered);
    }
}

static void the_offsets_of_a_lost_segment_are_not_uploaded(void **state)
{
    (void)state;
    log_fixture_close(&fixture);
    remove_log_file("00000000000000000018.log");
    reopen(true);
    assert_int_equal(try_upload(18), PST_CORRUPT);
}

static void a_release_beyond_the_high_watermark_is_ignored(void **state)
{
    (void)state;
    tier_up_to(END + 1);
    expect_starts(0, 0);
}

static void local_retention_by_time_closes_the_active_segment(void **state)
{
    (void)state;
    fixture.config.local_retention_bytes = -1;
    fixture.config.local_retention_ms = 60000;
    reopen(true);
    append_plain(4, 10);
    log_set_high_watermark(fixture.log, INT64_MAX);
    tier_up_to(MARKER);
    expect_starts(0, 0);
    manual_clock_advance_ms(&fixture.clock, 61000);
    assert_int_equal(log_local_excess_end(fixture.log), MARKER);
    tier_up_to(END + 3);
    expect_starts(0, MARKER); /* the segment is not yet synced */
    workers_drain(fixture.workers);
    log_retain(fixture.log);
    expect_starts(0, END + 3);
}

static void a_log_with_a_remote_part_is_not_compacted(void **state)
{
    (void)state;
    tier_up_to(6);
    fixture.config.compact = true;
    reopen(true);
    assert_false(log_is_compacted(fixture.log));
    raise_start(6);
    assert_true(log_is_compacted(fixture.log));
}

static int open_without_room(const char *path, int flags, mode_t mode)
{
    if ((flags & O_CREAT) == 0 || path_exists(path))
        return posix_files.open(path, flags, mode);
    errno = ENOSPC;
    return -1;
}

static void expect_tiered_from_two(struct log *log)
{
    assert_true(log_offsets(log).start == 2 && log_offsets(log).local_start == 18);
}

static void check_copy(const char *path)
{
    struct log_opening opening = {.path = path};
    struct log_env env = fixture.env;
    struct log *log;
    char *text;

    checkpointed_start = max_i64(checkpointed_start, log_offsets(fixture.log).local_start);
    opening.log_start_checkpoint = checkpointed_start;
    env.files = &unsynced_files;
    assert_int_equal(log_open(&env, NULL, &opening, &fixture.config, &log, &text), PST_OK);
    expect_epochs(log);
    check_image(log);
    assert_int_equal(log_close(log), PST_OK);
}

static void tiering_frees_a_full_disk(void **state)
{
    (void)state;
    files.open = open_without_room;
    tier_up_to(18);
    raise_start(2);
    check_image = expect_tiered_from_two;
    log_fixture_crash_copy(&fixture, path_in(fixture.root, "copy"));
    check_copy(path_in(fixture.root, "copy"));
}

static void a_replica_restarts_at_any_start_up_to_the_end_of_the_object(void **state)
{
    struct log_upload upload = upload_at(12, 1000);

    (void)state;
    assert_int_equal(log_restart_from_tail(fixture.log, -1, &upload.tail), PST_INVALID);
    assert_int_equal(log_restart_from_tail(fixture.log, 19, &upload.tail), PST_INVALID);
    assert_int_equal(log_offsets(fixture.log).end, END);
    for (int64_t start = 0; start <= 18; start += 9) {
        assert_int_equal(log_restart_from_tail(fixture.log, start, &upload.tail), PST_OK);
        expect_starts(start, 18);
        assert_int_equal(log_epoch_at(fixture.log, start - 1), -1);
        reopen(false);
        expect_starts(start, 18);
    }
    log_upload_free(&upload);
}

static void local_retention_ignores_a_pause_and_the_cleanup_policy(void **state)
{
    (void)state;
    fixture.config.cleanup_paused = true;
    fixture.config.delete_expired = false;
    reopen(true);
    raise_start(2);
    tier_up_to(0);
    expect_starts(2, 2);
    tier_up_to(MARKER);
    expect_starts(2, MARKER);
    assert_int_equal(log_local_excess_end(fixture.log), -1);
}

static void expect_three_records(struct log *log)
{
    assert_int_equal(log_offsets(log).end - log_offsets(log).start, 3);
}

static void a_start_beyond_a_lost_tail_hides_no_new_record(void **state)
{
    (void)state;
    tier_up_to(MARKER);
    raise_start(END);
    log_fixture_close(&fixture);
    file_put(path_in(fixture.path, "00000000000000000024.log"), "", 0);
    reopen(false);
    append_plain(4, 10);
    log_fixture_crash_copy(&fixture, path_in(fixture.root, "copy"));
    check_image = expect_three_records;
    check_copy(path_in(fixture.root, "copy"));
}

/* ---- crashes ---- */

static void crash_now(void *arg)
{
    char *image = temp_dir_make();

    (void)arg;
    for (int i = 0; i < IMAGES_PER_STEP && check_image != NULL; i++) {
        crash_disk_image(image, i == 0 ? CRASH_KILL : CRASH_POWER, &dice);
        check_copy(path_in(image, "topic-0"));
    }
    temp_dir_remove(image);
}

static void begin_crashes(void (*check)(struct log *log))
{
    log_fixture_close(&fixture);
    check_image = NULL;
    crash_disk_begin(fixture.root, crash_now, NULL);
    files = crash_files;
    reopen(true);
    check_image = check;
}

static void end_crashes(void (*check)(struct log *log))
{
    check_image = check;
    crash_now(NULL);
    check_image = NULL;
    log_fixture_close(&fixture);
    crash_disk_end();
}

static void expect_all_records(struct log *log)
{
    log_retain(log);
    assert_true(log_offsets(log).start <= 2 && log_offsets(log).end == END);
}

static void a_crash_in_local_retention_never_raises_the_start(void **state)
{
    (void)state;
    begin_crashes(expect_all_records);
    tier_up_to(18);
    raise_start(2);
    end_crashes(expect_tiered_from_two);
}

static void expect_prefix(struct log *log)
{
    struct log_offsets offsets;

    log_set_high_watermark(log, INT64_MAX);
    offsets = log_offsets(log);
    assert_true(offsets.start <= 2);
    assert_int_equal(offsets.last_stable,
                     offsets.end > TXN_FIRST && offsets.end < END ? TXN_FIRST : offsets.end);
}

static void expect_restarted(struct log *log)
{
    expect_tiered_from_two(log);
    expect_prefix(log);
}

static void a_crash_in_a_restart_leaves_a_prefix_with_its_producers(void **state)
{
    struct log_upload upload;

    (void)state;
    assert_int_equal(unlink(path_in(fixture.path, "00000000000000000018.snapshot")), 0);
    upload = upload_at(12, 1000);
    tier_up_to(6);
    assert_int_equal(log_truncate(fixture.log, 12), PST_OK);
    begin_crashes(expect_prefix);
    assert_int_equal(log_restart_from_tail(fixture.log, 2, &upload.tail), PST_OK);
    expect_restarted(fixture.log);
    end_crashes(expect_restarted);
    log_upload_free(&upload);
}

static void a_truncation_into_the_remote_part_keeps_the_start(void **state)
{
    (void)state;
    tier_up_to(18);
    begin_crashes(expect_prefix);
    assert_int_equal(log_truncate(fixture.log, 18), PST_OK);
    expect_starts(0, 18);
    assert_int_equal(log_truncate(fixture.log, 9), PST_OK);
    expect_starts(0, 0);
    end_crashes(expect_prefix);
}

/* ---- errors ---- */

static int steps_left; /* all later steps fail */
static int step_errno;

static bool step_fails(void)
{
    errno = step_errno;
    return steps_left-- <= 0;
}

static ssize_t write_until_error(int fd, const struct iovec *parts, int count, off_t position)
{
    return step_fails() ? -1 : posix_files.pwritev(fd, parts, count, position);
}

static int rename_until_error(const char *from, const char *to)
{
    return step_fails() ? -1 : posix_files.rename(from, to);
}

static void the_manifest_stays_while_it_alone_holds_the_start(void **state)
{
    (void)state;
    files.open = open_without_room;
    tier_up_to(6);
    steps_left = 0;
    step_errno = ENOSPC;
    files.pwritev = write_until_error;
    tier_up_to(12);
    check_image = expect_all_records;
    log_fixture_crash_copy(&fixture, path_in(fixture.root, "copy"));
    check_copy(path_in(fixture.root, "copy"));
    files = unsynced_files;
}

/* Returns whether a step has failed. */
static bool tier_and_restart_with_error(int steps, int error)
{
    struct log_upload upload;

    fill_log(NULL);
    upload = upload_at(12, 1000);
    steps_left = steps;
    step_errno = error;
    files.pwritev = write_until_error;
    files.rename = rename_until_error;
    tier_up_to(6);
    check_image =
        log_restart_from_tail(fixture.log, 2, &upload.tail) == PST_OK && !log_is_offline(fixture.log)
            ? expect_restarted
            : expect_prefix;
    check_image(fixture.log);
    log_fixture_crash_copy(&fixture, path_in(fixture.root, "copy"));
    check_copy(path_in(fixture.root, "copy"));
    files = unsynced_files;
    log_upload_free(&upload);
    free_log(NULL);
    return steps_left < 0;
}

static void an_error_at_any_step_leaves_a_prefix(void **state)
{
    (void)state;
    for (int steps = 0; tier_and_restart_with_error(steps, ENOSPC); steps++)
        assert_true(tier_and_restart_with_error(steps, EIO));
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, fill_log, free_log)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(an_object_has_its_checksums_and_later_aborts),
        CASE(damage_and_open_transactions_are_not_uploaded),
        CASE(a_wrong_epoch_in_the_last_batch_is_not_uploaded),
        CASE(only_a_closed_and_synced_segment_is_uploaded),
        CASE(an_upload_keeps_its_bytes_through_a_truncation),
        CASE(an_object_without_timestamps_has_the_age_of_its_file),
        CASE(a_wrong_offset_in_the_last_batch_is_not_uploaded),
        CASE(only_uploaded_segments_leave_the_disk),
        CASE(total_retention_needs_no_store_unless_it_lacks_timestamps),
        CASE(no_single_file_holds_the_start_or_the_epochs),
        CASE(the_directorys_checkpoint_moves_neither_start),
        CASE(the_epochs_give_the_start_if_both_of_its_files_are_bad),
        CASE(the_checkpoint_completes_an_old_or_shortened_file_of_epochs),
        CASE(a_replica_without_segments_begins_at_the_log_start),
        CASE(a_lost_end_does_not_raise_the_log_start_to_the_local_start),
        CASE(a_deletion_in_the_remote_part_is_stored_after_a_restart_and_never_undone),
        CASE(a_compaction_that_has_not_run_leaves_the_remote_part),
        CASE(a_log_that_never_uploaded_assumes_no_remote_part),
        CASE(the_checkpoint_outranks_the_epochs_of_a_killed_log),
        CASE(the_checkpoint_returns_when_tiering_is_turned_on_again),
        CASE(the_offsets_of_a_lost_segment_are_not_uploaded),
        CASE(a_release_beyond_the_high_watermark_is_ignored),
        CASE(local_retention_by_time_closes_the_active_segment),
        CASE(a_log_with_a_remote_part_is_not_compacted),
        CASE(tiering_frees_a_full_disk),
        CASE(a_replica_restarts_at_any_start_up_to_the_end_of_the_object),
        CASE(local_retention_ignores_a_pause_and_the_cleanup_policy),
        CASE(a_start_beyond_a_lost_tail_hides_no_new_record),
        CASE(a_crash_in_local_retention_never_raises_the_start),
        CASE(a_crash_in_a_restart_leaves_a_prefix_with_its_producers),
        CASE(a_truncation_into_the_remote_part_keeps_the_start),
        CASE(the_manifest_stays_while_it_alone_holds_the_start),
        cmocka_unit_test(an_error_at_any_step_leaves_a_prefix),
    };

    setenv("CMOCKA_TEST_ABORT", "1", 1); /* a failure inside a file operation leaves the log locked */

    char *memory = crash_disk_in_memory();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    temp_dir_remove(memory);
    return failed;
}
