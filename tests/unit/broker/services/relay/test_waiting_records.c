/* The waiting records agree with a plain array, although most of them are in files. */
#include "broker/services/relay/waiting_records.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/dice.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define RECORDS 20000
#define TIMES   5 /* few, so that a record often gets an earlier due time of its own again */

static int64_t due_times[RECORDS]; /* -1: removed */

/* Record n has the id n, and was moved from offset n. */
static int64_t offset_of(int64_t number)
{
    return RECORDS + 7 * number;
}

static void add_numbered(struct waiting_records *records, int64_t number, int64_t due_ms)
{
    struct due_entry entry = {.due_ms = due_ms, .offset = offset_of(number), .first_offset = number};

    due_times[number] = due_ms;
    assert_int_equal(waiting_records_add(records, &entry, str_null(), str_of_bytes(&number, sizeof number)),
                     PST_OK);
}

static void compare_numbered(struct waiting_records *records, int64_t number)
{
    enum pst_status expected = due_times[number] < 0 ? PST_NOT_FOUND : PST_OK;
    struct waiting_row by_id, by_offset;

    assert_int_equal(waiting_records_find(records, str_of_bytes(&number, sizeof number), -1, &by_id),
                     expected);
    assert_int_equal(waiting_records_find(records, str_null(), number, &by_offset), expected);
    if (expected != PST_OK)
        return;
    assert_int_equal(by_id.offset, offset_of(number));
    assert_int_equal(by_offset.offset, offset_of(number));
    assert_int_equal(by_id.due_ms, due_times[number]);
}

static void remove_numbered(struct waiting_records *records, int64_t number)
{
    waiting_records_remove(records, offset_of(number));
    due_times[number] = -1;
}

static void take_those_due_at(struct waiting_records *records, int64_t due_ms)
{
    for (int64_t number = 0; number < RECORDS; number++) {
        const struct due_entry *first = NULL;

        if (due_times[number] != due_ms)
            continue;
        compare_numbered(records, number);
        while (waiting_records_first(records, 0, &first) == PST_AGAIN)
            continue;
        assert_true(first != NULL && first->first_offset == number && first->due_ms == due_ms);
        remove_numbered(records, number);
    }
}

static void records_are_found_and_leave_in_order_even_after_a_full_disk(void **state)
{
    char *dir = temp_dir_make();
    struct waiting_records records;
    struct dice dice = dice_of(1);

    (void)state;
    assert_int_equal(waiting_records_open(&records, &failing_files, dir), PST_OK);
    for (int64_t number = 0; number < RECORDS; number++) {
        int64_t other = number - dice_roll(&dice, number < 500 ? 1 : 500);

        failing.pwritev_errno = number / 10 == RECORDS / 20 ? ENOSPC : 0;
        add_numbered(&records, number, dice_roll(&dice, TIMES));
        compare_numbered(&records, other);
        if (number / 2000 % 3 == 1) { /* whole pages become free */
            remove_numbered(&records, number);
        } else if (due_times[other] >= 0) {
            due_times[other] = dice_roll(&dice, TIMES);
            assert_int_equal(waiting_records_reschedule(&records, offset_of(other), due_times[other]),
                             PST_OK);
        }
    }
    assert_true(page_file_is_on_disk(records.pages));
    assert_int_equal(dir_entry_count(dir), 0);
    for (int64_t due_ms = 0; due_ms < TIMES; due_ms++)
        take_those_due_at(&records, due_ms);
    assert_false(page_file_is_on_disk(records.pages));
    waiting_records_free(&records);
    temp_dir_remove(dir);
}

/* As if the writeback had failed later. */
static ssize_t write_without_data(int fd, const struct iovec *iov, int count, off_t offset)
{
    (void)count, (void)offset;
    return posix_files.ftruncate(fd, 1 << 20) == 0 ? (ssize_t)iov->iov_len : -1;
}

static void a_page_that_was_lost_is_an_error(void **state)
{
    char *dir = temp_dir_make();
    struct file_ops files = posix_files;
    struct waiting_records records;
    struct waiting_row row;

    (void)state;
    files.pwritev = write_without_data;
    assert_int_equal(waiting_records_open(&records, &files, dir), PST_OK);
    for (int64_t offset = 0; offset < RECORDS; offset++) {
        struct due_entry entry = {.offset = offset, .first_offset = offset};

        assert_int_equal(waiting_records_add(&records, &entry, str_null(), str_null()), PST_OK);
    }
    assert_int_equal(waiting_records_next(&records, 0, &row), PST_IO);
    waiting_records_free(&records);
    temp_dir_remove(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_are_found_and_leave_in_order_even_after_a_full_disk),
        cmocka_unit_test(a_page_that_was_lost_is_an_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
