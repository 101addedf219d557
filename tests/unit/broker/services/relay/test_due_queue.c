/* The due queue and the offset set agree with plain arrays. */
#include "broker/services/relay/due_queue.h"
#include "broker/services/relay/offset_set.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/dice.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define TIMES   50 /* few, so that many entries are due at the same time */
#define ENTRIES (20 * DUE_RUN_ENTRIES)

/* For each time, the entries wait in the order of their offsets. */
static int64_t model[TIMES][ENTRIES];
static unsigned model_first[TIMES];
static unsigned model_end[TIMES];

/* Returns false if the queue is empty. */
static bool pop_and_compare(struct due_queue *queue)
{
    const struct due_entry *first = due_queue_first(queue);
    int time = 0;

    while (time < TIMES && model_first[time] == model_end[time])
        time++;
    assert_int_equal(first == NULL, time == TIMES);
    if (first == NULL || time == TIMES)
        return false;
    assert_int_equal(first->due_ms, time);
    assert_int_equal(first->offset, model[time][model_first[time]++]);
    assert_int_equal(first->crc, first->offset * 7);
    assert_int_equal(due_queue_pop(queue), PST_OK);
    return true;
}

static void entries_leave_in_order_even_while_the_disk_is_full(void **state)
{
    char *dir = temp_dir_make();
    struct due_queue *queue = due_queue_new(&failing_files, dir);
    struct dice dice = dice_of(1);

    (void)state;
    for (int64_t offset = 0; offset < ENTRIES; offset++) {
        struct due_entry entry = {.due_ms = dice_roll(&dice, TIMES),
                                  .offset = offset,
                                  .first_offset = offset,
                                  .crc = (uint32_t)offset * 7};

        failing.pwritev_errno = offset > ENTRIES / 4 && offset < ENTRIES / 2 ? ENOSPC : 0;
        assert_int_equal(due_queue_add(queue, &entry), PST_OK);
        model[entry.due_ms][model_end[entry.due_ms]++] = offset;
        if (dice_roll(&dice, 4) == 0)
            pop_and_compare(queue);
        while (offset == ENTRIES * 3 / 4 && pop_and_compare(queue)) /* the file is closed, and made again */
            ;
    }
    assert_true(failing.pwritev_calls > 10);
    assert_int_equal(dir_entry_count(dir), 0);
    while (pop_and_compare(queue))
        ;
    due_queue_free(queue);
    temp_dir_remove(dir);
}

/* Pretends to write, as if the writeback had failed later. */
static ssize_t write_only_zeros(int fd, const struct iovec *iov, int count, off_t offset)
{
    (void)count;
    return ftruncate(fd, offset + (off_t)iov->iov_len) == 0 ? (ssize_t)iov->iov_len : -1;
}

static void a_run_that_was_lost_is_an_error(void **state)
{
    char *dir = temp_dir_make();
    struct file_ops files = posix_files;
    struct due_queue *queue = due_queue_new(&files, dir);
    enum pst_status status = PST_OK;

    (void)state;
    files.pwritev = write_only_zeros;
    for (int64_t offset = 0; offset < 3 * DUE_RUN_ENTRIES; offset++)
        assert_int_equal(due_queue_add(queue, &(struct due_entry){.due_ms = 1, .offset = offset}), PST_OK);
    while (status == PST_OK && due_queue_first(queue) != NULL)
        status = due_queue_pop(queue);
    assert_int_equal(status, PST_IO);
    due_queue_free(queue);
    temp_dir_remove(dir);
}

static void an_offset_set_grows_and_shrinks_at_both_ends(void **state)
{
    enum { SLOTS = 12, STEP = 20011 }; /* one or two slots in a page */
    const int64_t base = INT64_C(1) << 40;
    struct offset_set set = {0};
    struct dice dice = dice_of(2);
    bool has[SLOTS] = {false};

    (void)state;
    for (int i = 0; i < 5000; i++) {
        int64_t slot = dice_roll(&dice, SLOTS);
        bool adds = dice_roll(&dice, 3) == 0;
        int64_t first = INT64_MAX;
        int64_t count = 0;

        if (adds)
            assert_true(offset_set_add(&set, base + slot * STEP));
        else
            assert_int_equal(offset_set_remove(&set, base + slot * STEP), has[slot]);
        has[slot] = adds;
        for (slot = SLOTS; slot-- > 0;) {
            assert_int_equal(offset_set_has(&set, base + slot * STEP), has[slot]);
            first = has[slot] ? base + slot * STEP : first;
            count += has[slot];
        }
        assert_int_equal(offset_set_first(&set), first);
        assert_int_equal(set.count, count);
        assert_false(offset_set_remove(&set, 0) || offset_set_remove(&set, INT64_MAX));
    }
    offset_set_free(&set);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_leave_in_order_even_while_the_disk_is_full),
        cmocka_unit_test(a_run_that_was_lost_is_an_error),
        cmocka_unit_test(an_offset_set_grows_and_shrinks_at_both_ends),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
