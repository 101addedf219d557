/* The relay's queue, progress records and readers, when memory is short or data is cold or cut off. */
#include "broker/core/partition/batch_reader.h"
#include "broker/core/quota/work_accounts.h"
#include "broker/services/relay/due_queue.h"
#include "broker/services/relay/progress.h"
#include "broker/services/relay/task.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/records.h"

#include <sys/uio.h>

static int set_up(void **state)
{
    (void)state;
    node_open();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_stop();
    node_close();
    return 0;
}

static void fill_and_empty_queue(void)
{
    const int64_t count = 3 * DUE_RUN_ENTRIES + 1;
    struct due_queue *queue = due_queue_new(node.disk.env.files, node.disk.root);

    faults_allow(true);
    for (int64_t due_ms = count; due_ms > 0; due_ms--) {
        struct due_entry entry = {.due_ms = due_ms};

        if (due_queue_add(queue, &entry) != PST_OK)
            assert_int_equal(due_queue_add(queue, &entry), PST_OK);
    }
    for (int64_t due_ms = 1; due_ms <= count; due_ms++) {
        assert_int_equal(due_queue_first(queue)->due_ms, due_ms);
        assert_int_equal(due_queue_pop(queue), PST_OK);
    }
    assert_null(due_queue_first(queue));
    due_queue_free(queue);
}

static void the_queue_loses_no_entry_without_memory_or_space(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, fill_and_empty_queue, set_up, tear_down);
    faults_sweep(ENOSPC, fill_and_empty_queue, set_up, tear_down);
}

static const struct record_batch_settings control = {
    .attributes = RECORD_BATCH_CONTROL, .producer_id = NO_PRODUCER_ID, .size_max = 1000};

static enum pst_status decode_progress(struct str key, struct str value)
{
    struct record_batch_builder *builder = record_batch_builder_new();
    struct relay_progress progress = {0};
    struct record_batch_info info;
    enum pst_status status;
    struct str batch;

    record_batch_builder_reset(builder, &control);
    assert_int_equal(record_batch_builder_add(builder, 0, key, value, NULL, 0), PST_OK);
    assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
    assert_int_equal(record_batch_read_header((const uint8_t *)batch.at, batch.length, &info), PST_OK);
    status = relay_progress_decode((const uint8_t *)batch.at, &info, &progress);
    record_batch_builder_free(builder);
    return status;
}

static void a_progress_record_that_ends_early_is_corrupt(void **state)
{
    struct record_batch_builder *builder = record_batch_builder_new();
    struct record_walker *walker;
    struct record record;
    struct str batch;

    (void)state;
    assert_int_equal(relay_progress_encode(&(struct relay_progress){0}, 0, builder, &batch), PST_OK);
    assert_int_equal(record_walker_open((const uint8_t *)batch.at, batch.length, batch.length, &walker),
                     PST_OK);
    assert_int_equal(record_walker_next(walker, &record), PST_OK);
    assert_int_equal(decode_progress(record.key, record.value), PST_OK);
    for (size_t length = sizeof(uint16_t); length < record.value.length; length++)
        assert_int_equal(decode_progress(record.key, str_of_bytes(record.value.at, length)), PST_CORRUPT);
    record_walker_close(walker);
    record_batch_builder_free(builder);
}

static void a_task_takes_no_step_that_it_would_lose_again(void **state)
{
    struct work_account account = {.suspended_readers = READERS_PER_USER_MAX};
    struct relay_context context = {.env.clock = node.env.clock};
    struct relay_task task = {.context = &context, .account = &account};
    struct batch_reader reader = BATCH_READER(.needs_suspension = true);

    (void)state;
    assert_int_equal(relay_task_enter_reader(&task, &reader, NULL), PST_BUSY);
    account.suspended_readers--;
    assert_int_equal(relay_task_enter_reader(&task, &reader, NULL), PST_OK);
}

/* Replaces the C library's function: nothing is in the page cache. */
ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    if ((flags & RWF_NOWAIT) == 0)
        return preadv(fd, parts, count, offset);
    errno = EAGAIN;
    return -1;
}

static void only_a_reader_that_may_block_waits_for_the_disk(void **state)
{
    (void)state;
    node_add_topic("t", "1");
    node_produce("t", 0, "a");
    for (int may_block = 0; may_block < 2; may_block++) {
        struct batch_reader reader =
            BATCH_READER(.partition = node_partition("t", 0), .reads_headers = true, .may_block = may_block);

        assert_int_equal(batch_reader_open(&reader, 1000), PST_OK);
        reader.read.fetch.slice.hot = false;
        assert_int_equal(batch_reader_next(&reader), may_block ? PST_OK : PST_AGAIN);
        batch_reader_free(&reader);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(the_queue_loses_no_entry_without_memory_or_space),
        TEST(a_progress_record_that_ends_early_is_corrupt),
        TEST(a_task_takes_no_step_that_it_would_lose_again),
        TEST(only_a_reader_that_may_block_waits_for_the_disk),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
