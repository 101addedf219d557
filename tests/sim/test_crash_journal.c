/* Power cuts at the moments of a journal's life that random simulations seldom reach.
 *
 * Every acknowledgement is followed by several cuts, and so is every file operation of a watched step. After
 * each cut a new log manager must serve all that was acknowledged or readable, byte for byte, and report no
 * loss. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/damage.h"
#include "broker/core/log/files/journal_format.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/lost_end.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"
#include "tests/sim/sim_journal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TOPIC         STR_LITERAL("topic")
#define FIRST_SEGMENT "topic-0/00000000000000000000.log"
#define FILE_BYTES    (4 * JOURNAL_BLOCK_BYTES) /* for three small rounds */
#define RECORDS_MAX   32
#define SMALL         100

/* Each batch has one record, so its offset is its index. */
struct modelled_log {
    struct log *log; /* NULL while the manager is closed */
    struct str batches[RECORDS_MAX];
    int64_t end;
    int64_t promised_end;
    int64_t may_drop_below; /* by compaction */
    int64_t may_drop_from;  /* by a truncation that is running */
};

struct waiter {
    struct log_flush_waiter waiter;
    struct modelled_log *model;
};

static struct modelled_log logs[3], *const a = &logs[0], *const b = &logs[1], *const c = &logs[2];
static struct log_fixture fixture;
static struct log_manager *manager;
static struct file_ops files;
static struct dice dice;
static char *image;
static bool is_watching;

#define FOR_EACH_LOG(name) for (struct modelled_log *name = logs; name < logs + 3; name++)

/* ---- after a cut ---- */

static struct log *open_log(struct log_manager *owner, const struct modelled_log *model)
{
    static const struct uuid topic_id = {{7}};
    struct log_wanted wanted = {.partition = (int32_t)(model - logs)};

    log_manager_open(owner, TOPIC, &topic_id, &fixture.config, &wanted, 1);
    assert_int_equal(wanted.status, PST_OK);
    return log_manager_find(owner, TOPIC, wanted.partition);
}

static void expect_records(struct log *log, const struct modelled_log *model)
{
    int64_t end = log_offsets(log).end;

    assert_false(log_is_short(log) || log_has_damage(log));
    assert_in_range(end, min_i64(model->promised_end, model->may_drop_from), model->end);
    for (int64_t offset = model->may_drop_below; offset < end; offset++) {
        struct str batch = model->batches[offset];
        char *bytes = malloc(batch.length);
        struct log_slice slice;

        assert_int_equal(log_fixture_read(log, offset, end, 1, &slice), PST_OK);
        assert_int_equal(pread(slice.fd, bytes, batch.length, slice.position_bytes), batch.length);
        assert_memory_equal(bytes, batch.at, batch.length);
        segment_unref(slice.segment);
        free(bytes);
    }
}

/* Starts a manager on the image, and has `check` look at each log. Returns the number of listed losses. */
static unsigned recover_image(void (*check)(struct log *log, const struct modelled_log *model))
{
    struct log_fixture after = fixture;
    struct log_manager *recovered;
    struct loss losses[4];
    unsigned count;

    after.env.files = &unsynced_files;
    assert_int_equal(workers_new("", 1, &after.workers), PST_OK);
    after.env.workers = after.env.syncers = after.workers;
    recovered = quiet_manager_new(&after, &(const char *){image}, 1, NULL);
    FOR_EACH_LOG (model) {
        if (model->end > 0)
            check(open_log(recovered, model), model);
    }
    count = loss_list_copy(log_dir_losses(log_manager_dir(recovered, 0)), losses, 4);
    assert_int_equal(log_manager_close(recovered), PST_OK);
    workers_free(after.workers);
    return count;
}

/* A file operation may hold any lock, so this reads only atomic fields. */
static void note_readable_ends(void)
{
    FOR_EACH_LOG (model) {
        if (model->log != NULL)
            model->promised_end =
                max_i64(model->promised_end, min_i64(model->log->hidden_from, model->log->end_offset));
    }
}

static void cut_power(void)
{
    static const enum crash_kind kinds[] = {CRASH_KEEPS_NOTHING, CRASH_KEEPS_NAMES, CRASH_POWER};

    note_readable_ends();
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        crash_disk_image(image, kinds[i], &dice);
        assert_int_equal(recover_image(expect_records), 0);
    }
}

static void cut_if_watching(void *arg)
{
    (void)arg;
    if (is_watching)
        cut_power();
}

/* ---- the disk ---- */

static struct {
    const char *file;
    void (*action)(void);
} interruption;
static bool fails_sync;

/* The action runs once, in the next sync of a file whose path has this text, before anything is durable. */
static void during_sync_of(const char *file, void (*action)(void))
{
    interruption.file = file;
    interruption.action = action;
}

static int interruptible_sync(int fd)
{
    char link[64], path[PATH_BYTES] = "";

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    assert_true(readlink(link, path, sizeof path - 1) > 0);
    if (interruption.file != NULL && strstr(path, interruption.file) != NULL) {
        interruption.file = NULL;
        interruption.action();
    }
    errno = EIO;
    return fails_sync ? -1 : crash_files.fdatasync(fd);
}

static void fail_syncs(void)
{
    fails_sync = true;
}

static int refuse_open(const char *path, int flags, mode_t mode)
{
    (void)path, (void)flags, (void)mode;
    errno = EMFILE;
    return -1;
}

/* ---- before the cut ---- */

static uint64_t counted(enum journal_counter counter)
{
    return journal_count(log_dir_journal(log_manager_dir(manager, 0)), counter);
}

static void acknowledge(struct log_flush_waiter *waiter, enum pst_status status)
{
    struct waiter *own = CONTAINER_OF(waiter, struct waiter, waiter);

    if (status == PST_OK) {
        own->model->promised_end = max_i64(own->model->promised_end, waiter->end_offset);
        cut_power();
    }
    free(own);
}

/* Appends a record, and waits for it as a producer does. No job runs yet. */
static void send_record(struct modelled_log *model, size_t value_bytes)
{
    static int64_t count;
    struct batch_spec spec = {
        .count = 1, .value_bytes = value_bytes, .timestamp_ms = FIXTURE_NOW_MS + count++};
    struct waiter *waiter = malloc(sizeof *waiter);
    uint32_t size_bytes;
    uint8_t *bytes = batch_make(&spec, &size_bytes);
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .bytes = bytes, .size_bytes = size_bytes};

    assert_true(model->end < RECORDS_MAX);
    if (log_append_blocks(model->log))
        log_append_prepare(model->log);
    log_append(model->log, &append, 1);
    assert_int_equal(append.outcome, APPEND_OK);
    record_batch_set_offsets(bytes, model->end, 0);
    model->batches[model->end++] = str_of_bytes(bytes, size_bytes);
    *waiter = (struct waiter){{.end_offset = model->end, .done = acknowledge}, model};
    log_flush_wait(model->log, &waiter->waiter);
}

static void write_records(struct modelled_log *model, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        send_record(model, SMALL);
        workers_drain(fixture.workers);
        assert_int_equal(model->promised_end, model->end);
    }
}

/* The first record gets the log its ticket. Only the journal has the others. */
static void write_into_journal(struct modelled_log *model, unsigned count)
{
    uint64_t rounds = counted(JOURNAL_ROUNDS);

    write_records(model, 1 + count);
    assert_int_equal(counted(JOURNAL_ROUNDS), rounds + count);
}

static void forget_records(struct modelled_log *model, int64_t from)
{
    while (model->end > from)
        free((char *)model->batches[--model->end].at);
    model->promised_end = min_i64(model->promised_end, from);
}

static void truncate_at(struct modelled_log *model, int64_t offset)
{
    model->may_drop_from = offset;
    assert_int_equal(log_truncate(model->log, offset), PST_OK);
    model->may_drop_from = INT64_MAX;
    forget_records(model, offset);
}

static void roll_and_seal(struct modelled_log *model)
{
    assert_int_equal(log_roll_below(model->log, model->end), PST_OK);
    workers_drain(fixture.workers);
}

static void start_manager(void)
{
    crash_disk_begin(fixture.root, cut_if_watching, NULL);
    manager = quiet_manager_new(&fixture, &(const char *){fixture.root}, 1, NULL);
}

static void open_logs(void)
{
    FOR_EACH_LOG (model)
        model->log = open_log(manager, model);
}

static enum pst_status close_manager(void)
{
    struct log_manager *closed = manager;

    FOR_EACH_LOG (model)
        model->log = NULL;
    manager = NULL;
    return closed == NULL ? PST_OK : log_manager_close(closed);
}

static int set_up(void **state)
{
    (void)state;
    dice = dice_of(1);
    files = crash_files;
    files.fdatasync = interruptible_sync;
    is_watching = fails_sync = false;
    interruption.file = NULL;
    FOR_EACH_LOG (model)
        *model = (struct modelled_log){.may_drop_from = INT64_MAX};
    image = temp_dir_make();
    log_fixture_init(&fixture);
    fixture.env.files = &files;
    fixture.env.map_appends = false;
    fixture.config.is_durable = true;
    start_manager();
    open_logs();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    is_watching = false;
    assert_null(interruption.file);
    assert_int_equal(close_manager(), PST_OK);
    crash_disk_end();
    log_fixture_free(&fixture);
    temp_dir_remove(image);
    FOR_EACH_LOG (model)
        forget_records(model, 0);
    return 0;
}

/* ---- rounds ---- */

/* After the pause, nothing but the ticket gives the log a reason to sync its folder. */
static void the_names_of_a_ticket_and_of_the_journal_are_durable_before_their_use(void **state)
{
    (void)state;
    write_records(a, 1);
    assert_int_equal(log_pause(a->log), PST_OK);
    log_resume(a->log);
    assert_int_equal(a->log->ticket.state, TICKET_NONE);
    is_watching = true;
    write_into_journal(a, 1);
}

static void send_another_record(void)
{
    send_record(a, SMALL);
}

static void a_round_does_not_acknowledge_what_arrives_during_its_sync(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    during_sync_of(".journal.", send_another_record);
    write_records(a, 1);
}

static void replace_the_waiting_record(void)
{
    truncate_at(a, a->end - 1);
    send_record(a, SMALL);
}

static void a_round_does_not_acknowledge_other_records_at_its_offsets(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    during_sync_of(".journal.", replace_the_waiting_record);
    write_records(a, 1);
}

static void a_round_whose_sync_fails_acknowledges_nothing(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    during_sync_of(".journal.", fail_syncs);
    send_record(a, SMALL);
    workers_drain(fixture.workers);
    cut_power();
    assert_int_equal(a->promised_end, 2);
    assert_int_equal(close_manager(), PST_IO);
}

/* ---- checkpoints ---- */

static void a_quiet_log_is_synced_before_its_rounds_are_overwritten(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    write_records(b, 8);
    assert_true(counted(JOURNAL_CHECKPOINTS) >= 2);
}

static void a_journal_that_is_no_longer_used_is_erased_only_after_its_checkpoint(void **state)
{
    (void)state;
    write_into_journal(a, 2);
    is_watching = true;
    for (int i = 0; i < 4; i++) {
        manual_clock_advance_ms(&fixture.clock, 31000);
        journal_tick(log_dir_journal(a->log->dir));
        workers_drain(fixture.workers);
    }
    assert_int_equal(counted(JOURNAL_CHECKPOINTS), 1);
    write_records(a, 1);
}

static void fill_both_files(void)
{
    write_records(c, 9);
    assert_true(counted(JOURNAL_REFUSALS) > 0);
}

/* The fourth round finds the first file full. */
static void begin_checkpoint(void)
{
    while (counted(JOURNAL_ROUNDS) < 4)
        write_records(b, 1);
}

static void no_file_is_reused_while_its_checkpoint_runs(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    during_sync_of(FIRST_SEGMENT, fill_both_files);
    begin_checkpoint();
}

/* The first log cannot revoke its ticket without a descriptor, so the checkpoint never reaches the second. */
static void no_file_is_reused_until_a_failed_checkpoint_is_repeated(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    write_into_journal(b, 1);
    write_into_journal(c, 1);
    roll_and_seal(a);
    files.open = refuse_open;
    fill_both_files();
    assert_int_equal(counted(JOURNAL_CHECKPOINTS), 0);
    files.open = crash_files.open;
    journal_tick(log_dir_journal(a->log->dir));
    write_records(c, 5);
    assert_true(counted(JOURNAL_CHECKPOINTS) > 0);
}

static void the_journal_stays_after_an_io_error_in_a_checkpoint(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    during_sync_of(FIRST_SEGMENT, fail_syncs);
    begin_checkpoint();
    fails_sync = false;
    assert_int_equal(close_manager(), PST_IO);
    cut_power();
}

/* A checkpoint would now wait for the log's lock, which a single thread cannot show. */
static void expect_checkpoint_to_know_the_log(void)
{
    assert_false(list_is_empty(&a->log->journaled.uses[0].link));
}

static void a_log_that_pauses_stays_in_the_checkpoint_until_it_is_synced(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    during_sync_of(FIRST_SEGMENT, expect_checkpoint_to_know_the_log);
    is_watching = true;
    assert_int_equal(log_pause(a->log), PST_OK);
    log_resume(a->log);
    is_watching = false;
    write_records(b, 8);
}

static void a_stop_removes_the_journal_after_the_logs_are_synced(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    write_into_journal(b, 1);
    is_watching = true;
    assert_int_equal(close_manager(), PST_OK);
    cut_power();
    assert_int_not_equal(access(path_in(fixture.root, ".journal.0"), F_OK), 0);
}

/* ---- tickets ---- */

static void a_truncation_keeps_the_earlier_records_and_cancels_the_later_ones(void **state)
{
    (void)state;
    write_into_journal(a, 3);
    is_watching = true;
    truncate_at(a, 2);
    is_watching = false;
    cut_power();
    write_into_journal(a, 1);
}

static void a_ticket_moves_to_the_next_segment_after_a_roll(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    is_watching = true;
    assert_int_equal(log_roll_below(a->log, a->end), PST_OK);
    write_into_journal(a, 1);
}

/* The seal has synced every record, so the compaction's flush has only the ticket left to deal with. */
static void a_compacted_segment_gets_none_of_its_former_bytes(void **state)
{
    static const struct compaction_settings settings = {
        .key_map_bytes = 1 << 16, .key_map_load = 0.9, .io_buffer_bytes = 1 << 16};
    struct compaction_result result;
    struct log_dirty_range dirt;
    int64_t size_bytes;

    (void)state;
    fixture.config.compact = true;
    log_set_config(a->log, &fixture.config);
    write_into_journal(a, 2);
    size_bytes = log_size_bytes(a->log);
    roll_and_seal(a);
    a->may_drop_below = 2;
    log_measure_dirty_range(a->log, &dirt);
    assert_int_equal(log_compact(a->log, &dirt, &settings, &result), PST_OK);
    assert_true(log_size_bytes(a->log) < size_bytes);
    assert_int_equal(sim_journal_count_differences(fixture.root), 0);
    cut_power();
}

/* ---- the replay ---- */

static void a_power_cut_during_the_replay_loses_nothing(void **state)
{
    char *former_root = fixture.root;

    (void)state;
    write_into_journal(a, 1);
    write_into_journal(b, 1);
    crash_disk_image(image, CRASH_KEEPS_NOTHING, &dice);
    assert_int_equal(close_manager(), PST_OK);
    crash_disk_end();
    fixture.root = image;
    image = former_root;
    is_watching = true;
    start_manager();
    is_watching = false;
    cut_power();
    open_logs();
    write_into_journal(a, 1);
}

/* A record that is larger than a journal file is synced in its segment. */
static void the_replay_keeps_what_a_log_has_synced_beyond_its_rounds(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    send_record(a, FILE_BYTES);
    workers_drain(fixture.workers);
    assert_int_equal(counted(JOURNAL_ROUNDS), 1);
    assert_int_equal(a->promised_end, 3);
}

static void the_replay_does_not_bring_back_a_deleted_segment(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    roll_and_seal(a);
    assert_int_equal(a->log->ticket.state, TICKET_VALID);
    crash_disk_image(image, CRASH_KILL, &dice);
    assert_int_equal(unlink(path_in(image, FIRST_SEGMENT)), 0);
    sim_journal_replay(image);
    assert_int_not_equal(access(path_in(image, FIRST_SEGMENT), F_OK), 0);
}

/* Leaves an image in which one byte of this round's record has changed. */
static void cut_power_and_damage_round(unsigned index)
{
    size_t length;
    char *bytes;

    crash_disk_image(image, CRASH_KEEPS_NOTHING, &dice);
    bytes = file_get(path_in(image, ".journal.0"), &length);
    bytes[index * JOURNAL_BLOCK_BYTES + JOURNAL_HEADER_BYTES + JOURNAL_RANGE_BYTES + SMALL] ^= 1;
    file_put(path_in(image, ".journal.0"), bytes, length);
    free(bytes);
}

static void a_bad_round_does_not_overwrite_a_synced_record(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    assert_int_equal(log_flush(a->log), PST_OK);
    cut_power_and_damage_round(0);
    assert_int_equal(recover_image(expect_records), 0);
}

static void the_replay_goes_on_after_a_bad_round_and_reports_it(void **state)
{
    (void)state;
    write_into_journal(a, 1);
    assert_int_equal(log_flush(a->log), PST_OK);
    write_into_journal(b, 2);
    cut_power_and_damage_round(0);
    assert_int_equal(recover_image(expect_records), 1);
}

static void expect_second_record_missing(struct log *log, const struct modelled_log *model)
{
    assert_int_equal(log_offsets(log).end, 1);
    assert_int_equal(log_reached_offset(log), model->end);
}

static void the_hole_of_a_bad_round_does_not_pass_for_a_torn_page(void **state)
{
    (void)state;
    write_into_journal(a, 2);
    cut_power_and_damage_round(0);
    assert_true(recover_image(expect_second_record_missing) > 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_names_of_a_ticket_and_of_the_journal_are_durable_before_their_use),
        TEST(a_round_does_not_acknowledge_what_arrives_during_its_sync),
        TEST(a_round_does_not_acknowledge_other_records_at_its_offsets),
        TEST(a_round_whose_sync_fails_acknowledges_nothing),
        TEST(a_quiet_log_is_synced_before_its_rounds_are_overwritten),
        TEST(a_journal_that_is_no_longer_used_is_erased_only_after_its_checkpoint),
        TEST(no_file_is_reused_while_its_checkpoint_runs),
        TEST(no_file_is_reused_until_a_failed_checkpoint_is_repeated),
        TEST(the_journal_stays_after_an_io_error_in_a_checkpoint),
        TEST(a_log_that_pauses_stays_in_the_checkpoint_until_it_is_synced),
        TEST(a_stop_removes_the_journal_after_the_logs_are_synced),
        TEST(a_truncation_keeps_the_earlier_records_and_cancels_the_later_ones),
        TEST(a_ticket_moves_to_the_next_segment_after_a_roll),
        TEST(a_compacted_segment_gets_none_of_its_former_bytes),
        TEST(a_power_cut_during_the_replay_loses_nothing),
        TEST(the_replay_keeps_what_a_log_has_synced_beyond_its_rounds),
        TEST(the_replay_does_not_bring_back_a_deleted_segment),
        TEST(a_bad_round_does_not_overwrite_a_synced_record),
        TEST(the_replay_goes_on_after_a_bad_round_and_reports_it),
        TEST(the_hole_of_a_bad_round_does_not_pass_for_a_torn_page),
    };
    char *memory = crash_disk_in_memory();
    int failed;

    /* A case that fails inside a file operation leaves locks held, so the first failure ends the program. */
    setenv("CMOCKA_TEST_ABORT", "1", 1);
    logger_set_level(LOGGER_ERROR); /* truncated tails are expected here */
    journal_force_file_bytes(FILE_BYTES);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    temp_dir_remove(memory);
    return failed;
}
