/* Every way in which a reader waits, wakes and ends.
 *
 * In most tests the loop has no thread: its mail runs when the test calls turn(), and in between the test
 * acts as another thread. A reader is freed as soon as it is done, so the address sanitizer catches any
 * later use. */
#include "broker/core/partition/partition_reader.h"
#include "tests/harness/c/held_workers.h"
#include "tests/harness/c/log_fixture.h"

#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define PARTS       2
#define HOUR_MS     3600000
#define PATIENCE_MS 60000

static const struct batch_spec one_record = {.count = 1, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS};

/* ---- the fixture ---- */

static struct log_fixture logs[PARTS];
static struct partition *partitions[PARTS];
static struct loop *loop;
static struct list woken;
static uint32_t batch_bytes; /* size of one_record */

struct test_reader {
    struct partition_reader reader;
    struct reader_part parts[PARTS];
};

static struct {
    unsigned times;
    bool cancelled;
    enum pst_status status[PARTS];
    uint32_t batches[PARTS];
} done;

static int set_up(void **state)
{
    static const struct uuid topic_id = {.bytes = {1}};

    (void)state;
    free(batch_make(&one_record, &batch_bytes));
    for (int i = 0; i < PARTS; i++) {
        log_fixture_init(&logs[i]);
        log_fixture_open(&logs[i], true, 0);
        partitions[i] = partition_new(NULL, STR_LITERAL("t"), &topic_id, i, logs[i].log);
        assert_non_null(partitions[i]);
    }
    assert_int_equal(loop_new(0, &real_clock, &loop), PST_OK);
    list_init(&woken);
    memset(&done, 0, sizeof done);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    loop_free(loop);
    for (int i = 0; i < PARTS; i++) {
        partition_unref(partitions[i]);
        log_fixture_free(&logs[i]);
    }
    return 0;
}

/* Appends on the calling thread. */
static void append(int index)
{
    struct log_append append = {.origin = APPEND_FROM_CLIENT};
    uint8_t *bytes = batch_make(&one_record, &append.size_bytes);

    append.bytes = bytes;
    partition_append_blocking(partitions[index], &append);
    assert_int_equal(append.outcome, APPEND_OK);
    free(bytes);
}

/* Evicts the whole log from memory. */
static void make_cold(int index)
{
    int64_t end = log_offsets(logs[index].log).end;

    log_fixture_close(&logs[index]);
    log_fixture_open(&logs[index], true, end);
    partition_exchange_log(partitions[index], logs[index].log);
}

struct step {
    struct mail mail;
    void (*run)(void *arg);
    void *arg;
};

static void run_step(struct mail *mail)
{
    struct step *step = CONTAINER_OF(mail, struct step, mail);

    step->run(step->arg);
}

static void on_loop(void (*run)(void *arg), void *arg)
{
    struct step step = {{.deliver = run_step}, run, arg};

    loop_post(loop, &step.mail);
    loop_deliver_late(loop);
}

static void end_turn(void *arg)
{
    partition_readers_turn_end(arg);
}

/* Delivers all posted mail, then does the loop's end-of-turn work. */
static void turn(void)
{
    on_loop(end_turn, &woken);
}

static void note_done(struct partition_reader *reader)
{
    struct test_reader *reading = CONTAINER_OF(reader, struct test_reader, reader);

    assert_true(loop_is_current(reader->loop));
    done.times++;
    done.cancelled = reader->cancelled;
    for (int i = 0; i < PARTS; i++) {
        done.status[i] = reading->parts[i].status;
        done.batches[i] = reading->parts[i].read.fetch.slice.length_bytes / batch_bytes;
    }
    partition_reader_release(reader);
    free(reading);
}

/* Returns a reader without partitions. */
static struct test_reader *empty_reading_new(void)
{
    struct test_reader *reading = calloc(1, sizeof *reading);

    assert_non_null(reading);
    reading->reader = (struct partition_reader){.loop = loop,
                                                .workers = logs[0].workers,
                                                .woken = &woken,
                                                .bytes_min = 1,
                                                .bytes_max = 1 << 20,
                                                .wait_ms = HOUR_MS,
                                                .done = note_done};
    return reading;
}

/* Returns a reader of both partitions from their start. */
static struct test_reader *reading_new(void)
{
    struct test_reader *reading = empty_reading_new();

    for (int i = 0; i < PARTS; i++) {
        reading->parts[i].partition = partition_ref(partitions[i]);
        reading->parts[i].bytes_max = 1 << 20;
        partition_reader_add(&reading->reader, &reading->parts[i]);
    }
    return reading;
}

static void start(void *arg)
{
    struct test_reader *reading = arg;

    partition_reader_start(&reading->reader);
}

static void cancel(void *arg)
{
    struct test_reader *reading = arg;

    partition_reader_cancel(&reading->reader);
}

static void append_on_loop(void *arg)
{
    (void)arg;
    append(1);
}

/* ---- without waiting ---- */

/* Accepts leader epoch 0, which ends right after the check. */
static bool check_epoch_and_lose_it(struct reader_part *part)
{
    bool is_current = partition_leader_epoch(part->partition) == 0;

    partition_assign(part->partition, &(struct metadata_partition){.leader_epoch = 1}, 1);
    return is_current;
}

static void nothing_is_read_under_an_epoch_that_was_not_checked(void **state)
{
    struct test_reader *reading = reading_new();

    (void)state;
    append(0);
    reading->reader.may_read = check_epoch_and_lose_it;
    on_loop(start, reading);
    assert_int_equal(done.times, 1);
    assert_int_equal(done.batches[0], 0);
}

static void available_records_are_read_at_once_in_order_and_within_the_limits(void **state)
{
    struct test_reader *reading;

    (void)state;
    for (int i = 0; i < 3; i++) {
        append(0);
        append(1);
    }
    on_loop(start, reading_new());
    assert_int_equal(done.times, 1);
    assert_int_equal(done.batches[0], 3);
    assert_int_equal(done.batches[1], 3);

    reading = reading_new();
    reading->parts[0].bytes_max = (int32_t)batch_bytes;
    on_loop(start, reading);
    assert_int_equal(done.batches[0], 1);
    assert_int_equal(done.batches[1], 3);

    reading = reading_new();
    reading->reader.bytes_max = 1; /* the first batch is returned anyway */
    on_loop(start, reading);
    assert_int_equal(done.batches[0], 1);
    assert_int_equal(done.batches[1], 0);
    assert_int_equal(done.times, 3);
}

static bool never(struct reader_part *part)
{
    return part->partition != partitions[1];
}

static void an_unreadable_partition_ends_the_read_at_once(void **state)
{
    struct test_reader *reading = reading_new();

    (void)state;
    reading->reader.may_read = never;
    on_loop(start, reading);
    assert_int_equal(done.times, 1);

    reading = reading_new();
    partition_unref(reading->parts[1].partition);
    reading->parts[1].partition = NULL;
    on_loop(start, reading);
    assert_int_equal(done.times, 2);

    reading = reading_new();
    reading->parts[0].offset = 7;
    on_loop(start, reading);
    assert_int_equal(done.times, 3);
    assert_int_equal(done.status[0], PST_OUT_OF_RANGE);
    assert_int_equal(done.status[1], PST_OK);

    reading = reading_new();
    reading->reader.wait_ms = 0;
    on_loop(start, reading);
    assert_int_equal(done.times, 4);
    assert_false(done.cancelled);
}

/* ---- parked ---- */

static void an_append_on_its_own_loop_wakes_it_at_the_end_of_the_turn(void **state)
{
    (void)state;
    on_loop(start, reading_new());
    turn();
    assert_int_equal(done.times, 0);
    on_loop(append_on_loop, NULL);
    on_loop(append_on_loop, NULL);
    assert_false(list_is_empty(&woken));
    assert_int_equal(done.times, 0);
    turn();
    assert_int_equal(done.times, 1);
    assert_int_equal(done.batches[1], 2);
    assert_true(list_is_empty(&woken));
}

static void an_append_on_another_thread_wakes_it_by_mail(void **state)
{
    (void)state;
    on_loop(start, reading_new());
    append(0);
    append(1);
    assert_true(list_is_empty(&woken));
    turn();
    assert_int_equal(done.times, 1);
    assert_int_equal(done.batches[0], 1);
    assert_int_equal(done.batches[1], 1);
}

static void too_little_does_not_end_the_waiting(void **state)
{
    struct test_reader *reading = reading_new();

    (void)state;
    reading->reader.bytes_min = batch_bytes * 3;
    on_loop(start, reading);
    for (int i = 0; i < 2; i++) {
        append(i);
        turn();
        assert_int_equal(done.times, 0);
    }
    on_loop(append_on_loop, NULL);
    turn();
    assert_int_equal(done.times, 1);
    assert_int_equal(done.batches[0], 1);
    assert_int_equal(done.batches[1], 2);
}

static void a_deleted_partition_ends_the_waiting(void **state)
{
    (void)state;
    on_loop(start, reading_new());
    atomic_store(&partitions[1]->deleted, true);
    partition_notify(partitions[1]);
    turn();
    assert_int_equal(done.times, 1);
    assert_int_equal(done.status[0], PST_OK);
    assert_int_equal(done.status[1], PST_NOT_FOUND);
    assert_int_equal(partitions[1]->references, 1);
}

static void a_log_may_be_exchanged_while_it_waits(void **state)
{
    struct log_fixture other;
    struct test_reader *reading = reading_new();

    (void)state;
    append(0);
    log_fixture_init(&other);
    log_fixture_open(&other, true, 0);
    log_fixture_append(&other, &one_record);
    reading->parts[0].offset = 1;
    on_loop(start, reading);
    assert_ptr_equal(partition_exchange_log(partitions[0], other.log), logs[0].log);
    turn();
    assert_int_equal(done.times, 0);
    append(0);
    turn();
    assert_int_equal(done.times, 1);
    assert_int_equal(done.batches[0], 1);
    assert_int_equal(log_offsets(other.log).end, 2);
    log_fixture_free(&other);
}

static void a_cancelled_reader_is_done_at_once(void **state)
{
    struct test_reader *reading = reading_new();

    (void)state;
    on_loop(start, reading);
    on_loop(cancel, reading);
    assert_int_equal(done.times, 1);
    assert_true(done.cancelled);
    append(0);
    turn();
    assert_int_equal(done.times, 1);
}

static void a_reader_cancelled_after_a_wake_up_is_done_once_unreferenced(void **state)
{
    struct test_reader *reading = reading_new();
    struct step step = {{.deliver = run_step}, cancel, reading};

    (void)state;
    on_loop(start, reading);
    on_loop(append_on_loop, NULL); /* in `woken` */
    on_loop(cancel, reading);
    assert_int_equal(done.times, 1);
    assert_true(list_is_empty(&woken));

    step.arg = reading = reading_new();
    reading->parts[0].offset = 0;
    reading->parts[1].offset = 1;
    on_loop(start, reading);
    loop_post(loop, &step.mail);
    append(0); /* its mail is queued behind the step's */
    turn();
    assert_int_equal(done.times, 2);
    assert_true(done.cancelled);
}

static struct change_entry watched[PARTS];

/* Adds each changed partition that the reader lacks, as a fetch session does. */
static void add_watched(struct partition_reader *reader)
{
    struct test_reader *reading = CONTAINER_OF(reader, struct test_reader, reader);
    struct change_entry *next;

    while ((next = change_set_next(reader->changes)) != NULL) {
        struct reader_part *part = &reading->parts[next - watched];

        if (part->partition != NULL)
            continue;
        part->partition = partition_ref(partitions[next - watched]);
        part->bytes_max = 1 << 20;
        partition_reader_add(reader, part);
    }
}

static struct test_reader *watching_new(struct change_set *changes)
{
    struct test_reader *reading = empty_reading_new();

    reading->reader.view = VIEW_END;
    reading->reader.changes = change_set_ref(changes);
    reading->reader.add_changed = add_watched;
    return reading;
}

static void with_a_change_set_only_changed_partitions_are_read(void **state)
{
    struct change_set *changes = change_set_new();

    (void)state;
    for (int i = 0; i < PARTS; i++) {
        watched[i] = (struct change_entry){0};
        change_set_add(changes, &watched[i], partitions[i]);
        (void)change_set_next(changes);
    }
    for (int turns = 1; turns <= 2; turns++) {
        on_loop(start, watching_new(changes));
        turn();
        assert_int_equal(done.times, turns - 1); /* it waits although it has no parts */
        append(1);
        turn();
        assert_int_equal(done.times, turns);
        assert_int_equal(done.batches[0], 0);
        assert_int_equal(done.batches[1], turns);
    }
    for (int i = 0; i < PARTS; i++)
        change_set_remove(&watched[i]);
    change_set_unref(changes);
}

/* A follower's session starts like this: the partition was requested, but has not had a response yet. */
static void a_partition_not_yet_in_the_change_set_also_wakes_the_reader(void **state)
{
    struct change_set *changes = change_set_new();

    (void)state;
    watched[0] = (struct change_entry){0};
    change_set_add(changes, &watched[0], NULL);
    on_loop(start, watching_new(changes));
    turn();
    assert_int_equal(done.times, 0);
    append(0);
    turn();
    assert_int_equal(done.times, 1);
    assert_int_equal(done.batches[0], 1);
    change_set_remove(&watched[0]);
    change_set_unref(changes);
}

/* ---- cold ---- */

static void cold_data_is_loaded_by_a_worker(void **state)
{
    struct worker_hold hold;
    struct workers *workers = held_workers_new(&hold);
    struct test_reader *reading = reading_new();

    (void)state;
    append(0);
    append(1);
    make_cold(1);
    reading->reader.workers = workers;
    on_loop(start, reading);
    append(0); /* no effect, because the reader is not parked */
    turn();
    assert_int_equal(done.times, 0);
    held_workers_release(&hold, workers);
    turn();
    assert_int_equal(done.times, 1);
    assert_int_equal(done.batches[0], 2);
    assert_int_equal(done.batches[1], 1);
    workers_free(workers);
}

static void a_reader_woken_while_warming_reads_afterwards(void **state)
{
    struct worker_hold hold;
    struct workers *workers = held_workers_new(&hold);
    struct test_reader *reading = reading_new();

    (void)state;
    append(0);
    reading->parts[0].offset = 1;
    reading->reader.workers = workers;
    on_loop(start, reading); /* parked */
    append(0);
    make_cold(0);
    turn(); /* woken, and cold */
    on_loop(append_on_loop, NULL);
    turn();
    append(1);
    turn();
    assert_int_equal(done.times, 0);
    held_workers_release(&hold, workers);
    turn();
    assert_int_equal(done.times, 1);
    assert_int_equal(done.batches[0], 1);
    assert_int_equal(done.batches[1], 2);
    workers_free(workers);
}

static void a_reader_cancelled_while_warming_waits_for_the_worker(void **state)
{
    struct worker_hold hold;
    struct workers *workers = held_workers_new(&hold);
    struct test_reader *reading = reading_new();

    (void)state;
    append(0);
    make_cold(0);
    reading->reader.workers = workers;
    on_loop(start, reading);
    on_loop(cancel, reading);
    turn();
    assert_int_equal(done.times, 0);
    held_workers_release(&hold, workers);
    turn();
    assert_int_equal(done.times, 1);
    assert_true(done.cancelled);
    workers_free(workers);
}

/* ---- with threads ---- */

static void start_loop(void)
{
    loop_set_turn_end(loop, end_turn, &woken);
    assert_int_equal(loop_start(loop), PST_OK);
}

static _Atomic bool is_over;

static void note_over(struct partition_reader *reader)
{
    note_done(reader);
    is_over = true;
}

static void a_reader_times_out(void **state)
{
    struct test_reader *reading = reading_new();
    struct step step = {{.deliver = run_step}, start, reading};

    (void)state;
    append(0);
    is_over = false;
    reading->reader.bytes_min = 1 << 20;
    reading->reader.wait_ms = 10;
    reading->reader.done = note_over;
    start_loop();
    loop_post(loop, &step.mail);
    for (int ms = 0; !is_over; ms++) {
        assert_true(ms < PATIENCE_MS);
        poll(NULL, 0, 1);
    }
    loop_stop(loop);
    assert_int_equal(done.times, 1);
    assert_false(done.cancelled);
    assert_int_equal(done.batches[0], 1); /* it returns what is available */
}

#define APPENDS 3000

/* `follower` keeps reading from where it stopped. `idler` never gets enough, and is cancelled each time. */
static struct test_reader *follower;
static struct test_reader *idler;
static int64_t next_offsets[PARTS]; /* owned by the loop */
static _Atomic int64_t followed;    /* their sum */

static void follow(void);

static void note_followed(struct partition_reader *reader)
{
    bool cancelled = reader->cancelled;

    note_done(reader);
    follower = NULL;
    for (int i = 0; i < PARTS; i++)
        next_offsets[i] += done.batches[i];
    followed = next_offsets[0] + next_offsets[1];
    if (cancelled)
        return;
    cancel(idler);
    follow();
}

static void follow(void)
{
    idler = reading_new();
    idler->reader.bytes_min = 1 << 20;
    start(idler);
    follower = reading_new();
    follower->reader.done = note_followed;
    for (int i = 0; i < PARTS; i++)
        follower->parts[i].offset = next_offsets[i];
    start(follower);
}

static void begin_to_follow(void *arg)
{
    (void)arg;
    follow();
}

static void stop_following(void *arg)
{
    (void)arg;
    cancel(idler);
    cancel(follower);
}

static void no_append_is_missed_while_others_append(void **state)
{
    struct step begin = {{.deliver = run_step}, begin_to_follow, NULL};
    struct step stop = {{.deliver = run_step}, stop_following, NULL};

    (void)state;
    memset(next_offsets, 0, sizeof next_offsets);
    followed = 0;
    start_loop();
    loop_post(loop, &begin.mail);
    for (int i = 1; i <= APPENDS; i++) {
        append(i % PARTS);
        for (int ms = 0; i % 5 == 0 && followed < i; ms++) { /* sometimes let the reader park */
            assert_true(ms < PATIENCE_MS);
            poll(NULL, 0, ms > 100);
        }
    }
    loop_post(loop, &stop.mail);
    loop_stop(loop);
    assert_int_equal(followed, APPENDS);
}

static void the_smaller_of_the_two_limits_applies_to_each_partition(void **state)
{
    struct test_reader *reading = reading_new();

    (void)state;
    for (int i = 0; i < 100 * PARTS; i++)
        append(i % PARTS);
    reading->parts[0].bytes_max = (int32_t)batch_bytes;
    reading->reader.bytes_max = 51 * batch_bytes;
    on_loop(start, reading);
    assert_int_equal(done.batches[0], 1);
    assert_in_range(done.batches[1], 1, 50);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(available_records_are_read_at_once_in_order_and_within_the_limits),
        TEST(nothing_is_read_under_an_epoch_that_was_not_checked),
        TEST(an_unreadable_partition_ends_the_read_at_once),
        TEST(an_append_on_its_own_loop_wakes_it_at_the_end_of_the_turn),
        TEST(an_append_on_another_thread_wakes_it_by_mail),
        TEST(too_little_does_not_end_the_waiting),
        TEST(a_deleted_partition_ends_the_waiting),
        TEST(a_log_may_be_exchanged_while_it_waits),
        TEST(with_a_change_set_only_changed_partitions_are_read),
        TEST(a_partition_not_yet_in_the_change_set_also_wakes_the_reader),
        TEST(a_cancelled_reader_is_done_at_once),
        TEST(a_reader_cancelled_after_a_wake_up_is_done_once_unreferenced),
        TEST(cold_data_is_loaded_by_a_worker),
        TEST(a_reader_woken_while_warming_reads_afterwards),
        TEST(a_reader_cancelled_while_warming_waits_for_the_worker),
        TEST(a_reader_times_out),
        TEST(no_append_is_missed_while_others_append),
        TEST(the_smaller_of_the_two_limits_applies_to_each_partition),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
