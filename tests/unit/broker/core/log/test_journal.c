/* Logs that share a directory's journal: tickets, rounds, checkpoints and the erasure. The simulations cut
 * the power; these tests look at each step. */
#include "broker/core/log/files/journal_format.h"
#include "broker/core/log/files/journal_replay.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/journal_internal.h"
#include "broker/core/log/log_internal.h"
#include "common/os/completion.h"
#include "common/os/turn.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define LOGS_MAX   (SINGLE_SYNCS_MAX + 1)
#define FILE_BYTES (64 << 10)
#define TURN_MS    30000

static struct log_fixture fixture;
static struct log_dir *dir;
static struct log *logs[LOGS_MAX];
static unsigned log_count;
static _Atomic int sync_all_calls, sync_all_result;

struct ack {
    struct log_flush_waiter waiter;
    struct completion ended;
    enum pst_status status;
};

static int counted_sync_all(int fd)
{
    (void)fd;
    sync_all_calls++;
    return sync_all_result;
}

static void on_flushed(struct log_flush_waiter *waiter, enum pst_status status)
{
    struct ack *ack = CONTAINER_OF(waiter, struct ack, waiter);

    ack->status = status;
    completion_signal(&ack->ended);
}

static void send_batch(unsigned index, struct batch_spec spec, struct ack *ack)
{
    fixture.log = logs[index];
    spec.count = 1;
    spec.timestamp_ms = FIXTURE_NOW_MS;
    *ack =
        (struct ack){.waiter = {.end_offset = log_fixture_append(&fixture, &spec) + 1, .done = on_flushed}};
    fixture.log = NULL;
    completion_init(&ack->ended);
    log_flush_wait(logs[index], &ack->waiter);
}

static enum pst_status produce_batch(unsigned index, struct batch_spec spec)
{
    struct ack ack;

    send_batch(index, spec, &ack);
    completion_wait(&ack.ended);
    return ack.status;
}

static void produce(unsigned index, size_t value_bytes)
{
    assert_int_equal(produce_batch(index, (struct batch_spec){.value_bytes = value_bytes}), PST_OK);
    workers_drain(fixture.workers);
}

static void produce_to_all_in_one_turn(void)
{
    static struct ack acks[LOGS_MAX];

    turn_begin();
    for (unsigned i = 0; i < log_count; i++)
        send_batch(i, (struct batch_spec){.value_bytes = 10}, &acks[i]);
    assert_int_equal(workers_backlog(fixture.workers), 0);
    turn_finish();
    for (unsigned i = 0; i < log_count; i++) {
        completion_wait(&acks[i].ended);
        assert_int_equal(acks[i].status, PST_OK);
    }
    workers_drain(fixture.workers);
}

static uint64_t counted(enum journal_counter counter)
{
    return journal_count(log_dir_journal(dir), counter);
}

static void pass_ms(int64_t ms)
{
    manual_clock_advance_ms(&fixture.clock, ms);
    journal_tick(log_dir_journal(dir));
    workers_drain(fixture.workers);
}

static enum pst_status count_ticket(void *count, const char *name)
{
    struct ticket_name ticket;

    *(unsigned *)count += ticket_name_parse(name, &ticket);
    return PST_OK;
}

static unsigned ticket_count(const char *folder)
{
    unsigned count = 0;

    assert_int_equal(folder_each(folder, count_ticket, &count), PST_OK);
    return count;
}

/* Each log has one record, and so its ticket. */
static void open_logs(unsigned count)
{
    char *text;

    log_fixture_init(&fixture);
    fixture.config.is_durable = true;
    sync_all_calls = sync_all_result = 0;
    journal_force_file_bytes(FILE_BYTES);
    assert_int_equal(log_dir_open(&failing_files, fixture.root, &dir, &text), PST_OK);
    assert_int_equal(journal_open(dir, &fixture.env, counted_sync_all), PST_OK);
    for (log_count = 0; log_count < count; log_count++) {
        char path[PATH_BYTES];
        struct log_opening opening = {.path = path_printf(path, "%s/topic-%u", fixture.root, log_count),
                                      .log_start_checkpoint = -1,
                                      .cleaner_checkpoint = -1};

        assert_int_equal(log_open(&fixture.env, dir, &opening, &fixture.config, &logs[log_count], &text),
                         PST_OK);
        assert_int_equal(ticket_count(path), 0);
        produce(log_count, 10);
        assert_int_equal(ticket_count(path), 1);
    }
    assert_int_equal(counted(JOURNAL_ROUNDS), 0);
    assert_false(path_exists(path_in(fixture.root, ".journal.0")));
}

static int close_logs(void **state)
{
    (void)state;
    failing.fdatasync_errno = failing.pwritev_errno = 0;
    for (unsigned i = 0; i < log_count; i++)
        (void)!log_close(logs[i]);
    workers_drain(fixture.workers);
    journal_close(dir);
    log_dir_close(dir);
    log_fixture_free(&fixture);
    return 0;
}

static const char *first_segment(void)
{
    return path_in(fixture.root, "topic-0/00000000000000000000.log");
}

static enum pst_status count_difference(void *count, const char *folder, int64_t base_offset,
                                        int64_t position)
{
    (void)folder, (void)base_offset, (void)position;
    ++*(unsigned *)count;
    return PST_OK;
}

/* Returns how many segments a replay would change now. */
static unsigned replay_changes(void)
{
    struct journal_findings found;
    unsigned count = 0;
    char *text;

    assert_int_equal(journal_compare(fixture.root, count_difference, &count, &found, &text), PST_OK);
    assert_false(found.is_damaged);
    return count;
}

static void logs_of_one_turn_share_one_sync(void **state)
{
    (void)state;
    open_logs(5);
    failing.fdatasync_calls = 0;
    produce_to_all_in_one_turn();
    assert_int_equal(failing.fdatasync_calls, 1);
    assert_int_equal(counted(JOURNAL_ROUNDS), 1);
    for (unsigned i = 0; i < log_count; i++) {
        assert_int_equal(log_offsets(logs[i]).readable_end, 2);
        assert_int_equal(log_offsets(logs[i]).recovery_point, 1);
    }
}

static bool is_writer_gathering(void)
{
    struct journal *journal = log_dir_journal(dir);
    bool is_gathering;

    pthread_mutex_lock(&journal->lock);
    is_gathering = journal->writer_state == WRITER_GATHERING;
    pthread_mutex_unlock(&journal->lock);
    return is_gathering;
}

/* The wait takes a millisecond, so a busy machine needs several attempts to see it. */
static void a_round_waits_for_the_writers_of_the_last_one(void **state)
{
    bool has_shared = false;

    (void)state;
    open_logs(2);
    for (int attempt = 0; attempt < 2000 && !has_shared; attempt++) {
        uint64_t rounds = counted(JOURNAL_ROUNDS);
        struct ack acks[2];
        bool has_waited;

        log_dir_journal(dir)->pace = (struct round_pace){.sync_us = 100000, .expected = 2, .credit = 1};
        send_batch(0, (struct batch_spec){.value_bytes = 10}, &acks[0]);
        while (!(has_waited = is_writer_gathering()) && workers_backlog(fixture.workers) > 0)
            sched_yield();
        send_batch(1, (struct batch_spec){.value_bytes = 10}, &acks[1]);
        completion_wait(&acks[0].ended);
        completion_wait(&acks[1].ended);
        workers_drain(fixture.workers);
        has_shared = has_waited && counted(JOURNAL_ROUNDS) == rounds + 1;
    }
    assert_true(has_shared);
}

static int64_t wait_us_after_coordinator(bool is_paced)
{
    const struct batch_spec spec = {.count = 1, .value_bytes = 10, .timestamp_ms = FIXTURE_NOW_MS};
    struct log_append append = {.origin = APPEND_FROM_COORDINATOR, .is_paced = is_paced};

    append.bytes = batch_make(&spec, &append.size_bytes);
    log_append(logs[0], &append, 1);
    free(append.bytes);
    assert_int_equal(append.outcome, APPEND_OK);
    return journal_wait_us(log_dir_journal(dir));
}

static void a_coordinator_waits_for_other_writers_only_if_it_is_paced(void **state)
{
    (void)state;
    open_logs(1);
    log_dir_journal(dir)->pace = (struct round_pace){.sync_us = 400, .expected = 2, .credit = 1};
    assert_int_equal(wait_us_after_coordinator(true), 200);
    assert_int_equal(wait_us_after_coordinator(false), 0);
}

static void a_replay_brings_back_what_only_the_journal_has(void **state)
{
    struct journal_findings found;
    size_t synced_bytes, length, replayed_length;
    char *whole, *replayed, *text;

    (void)state;
    open_logs(1);
    synced_bytes = (size_t)log_size_bytes(logs[0]);
    for (size_t value_bytes = 1; value_bytes < 10000; value_bytes *= 3)
        produce(0, value_bytes);
    whole = file_get(first_segment(), &length);
    assert_int_equal(replay_changes(), 0);
    assert_int_equal(truncate(first_segment(), (off_t)synced_bytes), 0);
    assert_int_equal(replay_changes(), 1);
    assert_int_equal(journal_replay(dir, NULL, 0, &found, &text), PST_OK);
    assert_int_equal(found.size_bytes, length - synced_bytes);
    replayed = file_get(first_segment(), &replayed_length);
    assert_int_equal(replayed_length, length);
    assert_memory_equal(replayed, whole, length);
    free(replayed);
    free(whole);
}

static void a_large_append_syncs_its_own_segment(void **state)
{
    (void)state;
    open_logs(1);
    produce(0, 200000);
    assert_int_equal(counted(JOURNAL_ROUNDS), 0);
    assert_int_equal(log_offsets(logs[0]).recovery_point, 2);
    produce(0, 10); /* the range begins after the large batch */
    assert_int_equal(counted(JOURNAL_WRITTEN_BYTES), JOURNAL_BLOCK_BYTES);
}

static void roll_log(unsigned index)
{
    pthread_mutex_lock(&logs[index]->append_lock);
    assert_int_equal(log_roll(logs[index]), PST_OK);
    pthread_mutex_unlock(&logs[index]->append_lock);
    workers_drain(fixture.workers);
}

static void a_roll_moves_the_ticket_and_a_flush_takes_it_from_a_closed_segment(void **state)
{
    (void)state;
    open_logs(1);
    roll_log(0);
    produce(0, 10);
    assert_int_equal(counted(JOURNAL_ROUNDS), 0);
    assert_int_equal(ticket_count(logs[0]->path), 1);
    assert_int_equal(logs[0]->ticket.name.base_offset, 1);
    produce(0, 10);
    assert_int_equal(counted(JOURNAL_ROUNDS), 1);
    roll_log(0);
    assert_int_equal(log_offsets(logs[0]).recovery_point, 3); /* so the flush has nothing else to do */
    assert_int_equal(log_flush(logs[0]), PST_OK);
    assert_int_equal(ticket_count(logs[0]->path), 0);
}

static void a_truncation_cancels_the_ranges(void **state)
{
    (void)state;
    open_logs(1);
    produce(0, 500);
    assert_int_equal(log_truncate(logs[0], 1), PST_OK);
    assert_int_equal(ticket_count(logs[0]->path), 0);
    produce(0, 100);
    produce(0, 100);
    assert_int_equal(counted(JOURNAL_ROUNDS), 2);
    assert_int_equal(replay_changes(), 0);
}

static void a_log_that_stops_waiting_gets_no_new_ticket(void **state)
{
    (void)state;
    open_logs(1);
    fixture.config.is_durable = false;
    log_set_config(logs[0], &fixture.config);
    roll_log(0);
    produce(0, 10);
    assert_int_equal(ticket_count(logs[0]->path), 0);
}

static void a_full_file_begins_a_checkpoint(void **state)
{
    struct stat info;

    (void)state;
    open_logs(2);
    produce(1, 10);
    while (counted(JOURNAL_CHECKPOINTS) == 0)
        produce(0, 10);
    assert_int_equal(counted(JOURNAL_ROUNDS), FILE_BYTES / JOURNAL_BLOCK_BYTES);
    assert_int_equal(log_offsets(logs[1]).recovery_point, 2);
    for (int i = 0; i < 100; i++) {
        produce(0, (size_t)i * 100);
        assert_int_equal(replay_changes(), 0);
    }
    assert_true(counted(JOURNAL_CHECKPOINTS) > 5);
    assert_int_equal(counted(JOURNAL_REFUSALS), 0);
    assert_int_equal(sync_all_calls, 0);
    assert_int_equal(stat(path_in(fixture.root, ".journal.1"), &info), 0);
    assert_true(info.st_size <= FILE_BYTES);
}

static void check_checkpoint_of_many_logs(int result, int syncs)
{
    open_logs(LOGS_MAX);
    produce_to_all_in_one_turn();
    sync_all_result = result;
    failing.fdatasync_calls = 0;
    pass_ms(TURN_MS);
    assert_int_equal(counted(JOURNAL_CHECKPOINTS), 1);
    assert_int_equal(sync_all_calls, 1);
    assert_int_equal(failing.fdatasync_calls, syncs);
    for (unsigned i = 0; i < log_count; i++)
        assert_int_equal(log_offsets(logs[i]).recovery_point, 2);
}

static void many_logs_share_a_sync_of_the_file_system(void **state)
{
    (void)state;
    check_checkpoint_of_many_logs(0, 0);
}

static void each_log_syncs_if_the_file_system_fails_to(void **state)
{
    (void)state;
    check_checkpoint_of_many_logs(-1, LOGS_MAX);
}

static void nobody_waits_for_a_slow_checkpoint(void **state)
{
    (void)state;
    open_logs(2);
    produce(1, 10);
    pthread_mutex_lock(&logs[1]->sync_lock);
    for (int i = 0; i < 2 * FILE_BYTES / JOURNAL_BLOCK_BYTES; i++)
        assert_int_equal(produce_batch(0, (struct batch_spec){.value_bytes = 10}), PST_OK);
    assert_int_equal(counted(JOURNAL_CHECKPOINTS), 0);
    assert_int_equal(counted(JOURNAL_REFUSALS), 3);
    assert_int_equal(log_offsets(logs[0]).recovery_point, log_offsets(logs[0]).end);
    assert_false(ticket_spares_syncs(logs[0]));
    pthread_mutex_unlock(&logs[1]->sync_lock);
    workers_drain(fixture.workers);
    produce(0, 10);
    assert_int_equal(counted(JOURNAL_REFUSALS), 3);
    assert_int_equal(replay_changes(), 0);
    pass_ms(10000);
    assert_true(ticket_spares_syncs(logs[0]));
}

static bool journal_has(const void *bytes, size_t size_bytes)
{
    bool has = false;

    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++) {
        char path[PATH_BYTES];
        size_t length;
        char *file = file_get(journal_path_to(path, fixture.root, i), &length);

        has |= memmem(file, length, bytes, size_bytes) != NULL;
        free(file);
    }
    return has;
}

/* The record lies beyond what later turns overwrite. `pause_s` passes between later records. */
static void check_erasure(int pause_s)
{
    const int64_t mark = 0x1122334455667788;
    be64_t bytes;

    store_be64(&bytes, (uint64_t)mark);
    open_logs(1);
    for (int i = 0; i < 10; i++)
        produce(0, 10);
    assert_int_equal(produce_batch(0, (struct batch_spec){.value_bytes = 10, .producer_id = mark}), PST_OK);
    assert_true(journal_has(&bytes, sizeof bytes));
    for (int second = 1; second <= 95; second++) {
        pass_ms(1000);
        if (second % pause_s == 0)
            produce(0, 10);
        assert_int_equal(replay_changes(), 0);
    }
    assert_false(journal_has(&bytes, sizeof bytes));
}

static void an_idle_journal_erases_its_records(void **state)
{
    uint64_t rounds;

    (void)state;
    check_erasure(1000);
    rounds = counted(JOURNAL_ROUNDS);
    pass_ms(10 * TURN_MS);
    assert_int_equal(counted(JOURNAL_ROUNDS), rounds);
    produce(0, 10);
    assert_int_equal(counted(JOURNAL_ROUNDS), rounds + 1);
    assert_int_equal(replay_changes(), 0);
}

static void a_slow_writer_does_not_keep_old_records(void **state)
{
    (void)state;
    check_erasure(29);
}

static void a_failed_sync_takes_the_directory_offline(void **state)
{
    (void)state;
    open_logs(1);
    produce(0, 10);
    failing.fdatasync_errno = EIO;
    assert_int_equal(produce_batch(0, (struct batch_spec){.value_bytes = 10}), PST_OFFLINE);
    assert_non_null(strstr(log_dir_reason(dir), "journal"));
    assert_int_equal(log_offsets(logs[0]).readable_end, 2);
    failing.fdatasync_errno = 0;
    pass_ms(TURN_MS);
    pass_ms(TURN_MS);
    assert_int_equal(counted(JOURNAL_CHECKPOINTS), 0);
    assert_int_equal(ticket_count(logs[0]->path), 1);
}

static void a_log_syncs_itself_if_the_journal_cannot_grow(void **state)
{
    (void)state;
    open_logs(1);
    failing.disk_end = JOURNAL_BLOCK_BYTES;
    produce(0, 10);
    assert_int_equal(counted(JOURNAL_REFUSALS), 1);
    assert_int_equal(log_offsets(logs[0]).recovery_point, 2);
    failing.disk_end = 0;
    produce(0, 10);
    assert_int_equal(counted(JOURNAL_ROUNDS), 1);
}

static void closed_paused_and_deleted_logs_leave_the_journal(void **state)
{
    (void)state;
    open_logs(3);
    produce_to_all_in_one_turn();
    assert_int_equal(log_delete(logs[--log_count]), PST_OK);
    assert_int_equal(log_close(logs[--log_count]), PST_OK);
    assert_int_equal(ticket_count(path_in(fixture.root, "topic-1")), 0);
    assert_int_equal(log_pause(logs[0]), PST_OK);
    assert_int_equal(ticket_count(logs[0]->path), 0);
    assert_int_equal(log_offsets(logs[0]).recovery_point, 2);
    pass_ms(TURN_MS);
    assert_int_equal(counted(JOURNAL_CHECKPOINTS), 1);
    log_resume(logs[0]);
    assert_int_equal(journal_remove(log_dir_journal(dir)), PST_OK);
    assert_false(path_exists(path_in(fixture.root, ".journal.0")));
    assert_false(path_exists(path_in(fixture.root, ".journal.1")));
}

static void a_deleted_log_is_synced_only_for_the_backup(void **state)
{
    (void)state;
    open_logs(2);
    produce_to_all_in_one_turn();
    fixture.config.uploads = true;
    log_set_config(logs[0], &fixture.config);
    failing.fdatasync_calls = 0;
    assert_int_equal(log_delete(logs[--log_count]), PST_OK);
    assert_int_equal(failing.fdatasync_calls, 0);
    assert_int_equal(log_delete(logs[--log_count]), PST_OK);
    assert_int_equal(failing.fdatasync_calls, 1);
}

static void on_a_saturated_disk_only_small_appends_are_written_twice(void **state)
{
    (void)state;
    open_logs(2);
    log_dir_journal(dir)->load.saturated_until_us = INT64_MAX;
    produce(0, 48000);
    assert_int_equal(counted(JOURNAL_ROUNDS), 0);
    assert_int_equal(counted(JOURNAL_REFUSALS), 1);
    assert_false(ticket_spares_syncs(logs[0]));
    produce(1, 32000);
    assert_int_equal(counted(JOURNAL_ROUNDS), 1);
    assert_true(ticket_spares_syncs(logs[1]));
}

#define JOURNAL_TEST(name) cmocka_unit_test_teardown(name, close_logs)

int main(void)
{
    const struct CMUnitTest tests[] = {
        JOURNAL_TEST(logs_of_one_turn_share_one_sync),
        JOURNAL_TEST(a_round_waits_for_the_writers_of_the_last_one),
        JOURNAL_TEST(a_coordinator_waits_for_other_writers_only_if_it_is_paced),
        JOURNAL_TEST(on_a_saturated_disk_only_small_appends_are_written_twice),
        JOURNAL_TEST(a_replay_brings_back_what_only_the_journal_has),
        JOURNAL_TEST(a_large_append_syncs_its_own_segment),
        JOURNAL_TEST(a_roll_moves_the_ticket_and_a_flush_takes_it_from_a_closed_segment),
        JOURNAL_TEST(a_truncation_cancels_the_ranges),
        JOURNAL_TEST(a_log_that_stops_waiting_gets_no_new_ticket),
        JOURNAL_TEST(a_full_file_begins_a_checkpoint),
        JOURNAL_TEST(many_logs_share_a_sync_of_the_file_system),
        JOURNAL_TEST(each_log_syncs_if_the_file_system_fails_to),
        JOURNAL_TEST(nobody_waits_for_a_slow_checkpoint),
        JOURNAL_TEST(an_idle_journal_erases_its_records),
        JOURNAL_TEST(a_slow_writer_does_not_keep_old_records),
        JOURNAL_TEST(a_failed_sync_takes_the_directory_offline),
        JOURNAL_TEST(a_log_syncs_itself_if_the_journal_cannot_grow),
        JOURNAL_TEST(closed_paused_and_deleted_logs_leave_the_journal),
        JOURNAL_TEST(a_deleted_log_is_synced_only_for_the_backup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
