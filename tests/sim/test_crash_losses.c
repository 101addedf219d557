/* A log directory's list of losses, with crashes, a full disk, I/O errors and a damaged file. */
#include "broker/core/log/files/log_dir.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static char *root;
static struct file_ops files;
static struct log_dir *dir;
static struct loss losses[LOSSES_MAX];
static int write_error;

static void reopen(void)
{
    char *text;

    log_dir_close(dir);
    assert_int_equal(log_dir_open(&files, root, &dir, &text), PST_OK);
}

static int set_up(void **state)
{
    (void)state;
    root = temp_dir_make();
    files = unsynced_files;
    dir = NULL;
    reopen();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    log_dir_close(dir);
    temp_dir_remove(root);
    return 0;
}

static unsigned listed(void)
{
    return loss_list_copy(log_dir_losses(dir), losses, LOSSES_MAX);
}

static enum pst_status lose(const char *partition, int64_t first_offset, int64_t end_offset)
{
    return log_dir_note_loss(dir, partition, LOSS_END_MISSING, first_offset, end_offset, 1234);
}

static unsigned dismiss(int64_t id)
{
    unsigned count;

    assert_int_equal(log_dir_dismiss_losses(dir, &id, 1, &count), PST_OK);
    return count;
}

static void a_loss_stays_until_it_is_dismissed(void **state)
{
    (void)state;
    assert_int_equal(lose("/data/orders-7", 100, 150), PST_OK);
    assert_int_equal(lose("users-0", -1, -1), PST_OK);
    reopen();
    assert_int_equal(listed(), 2);
    assert_string_equal(losses[0].partition, "orders-7");
    assert_true(losses[0].cause == LOSS_END_MISSING && losses[0].time_ms == 1234);
    assert_true(losses[0].first_offset == 100 && losses[0].end_offset == 150);
    assert_int_equal(dismiss(losses[0].id), 1);
    assert_int_equal(listed(), 1);
    reopen();
    assert_int_equal(listed(), 1);
    assert_string_equal(losses[0].partition, "users-0");
}

static void an_old_id_does_not_dismiss_a_loss_that_has_grown_or_returned(void **state)
{
    int64_t seen;

    (void)state;
    assert_int_equal(lose("t-0", 100, 150), PST_OK);
    listed();
    seen = losses[0].id;
    assert_int_equal(lose("t-0", 100, 120), PST_OK);
    assert_true(listed() == 1 && losses[0].id == seen && losses[0].end_offset == 150);
    assert_int_equal(lose("t-0", 100, 170), PST_OK);
    assert_int_equal(dismiss(seen), 0);
    assert_true(listed() == 1 && losses[0].end_offset == 170);
    seen = losses[0].id;
    reopen();
    assert_int_equal(lose("t-0", 100, 170), PST_OK);
    assert_int_equal(dismiss(seen), 0);
    assert_int_equal(listed(), 1);
}

static void a_full_list_says_that_there_is_more(void **state)
{
    char name[LOSS_NAME_BYTES];
    int64_t seen;

    (void)state;
    for (unsigned i = 0; i < LOSSES_MAX + 2; i++) {
        snprintf(name, sizeof name, "%0249d-%u", 0, INT32_MAX - i);
        assert_int_equal(lose(name, INT64_MAX - 1, INT64_MAX), PST_OK);
    }
    reopen();
    assert_int_equal(listed(), LOSSES_MAX);
    assert_int_equal(losses[LOSSES_MAX - 1].cause, LOSS_UNLISTED);
    seen = losses[LOSSES_MAX - 1].id;
    assert_int_equal(lose("late-0", 0, 1), PST_OK);
    assert_int_equal(dismiss(seen), 0);
}

static void internal_partitions_make_room_for_those_of_users(void **state)
{
    char name[LOSS_NAME_BYTES];
    unsigned user_count = 0;

    (void)state;
    for (unsigned i = 0; i < 200; i++) {
        snprintf(name, sizeof name, "%s-%u",
                 i < 50    ? "__consumer_offsets"
                 : i < 100 ? "__transaction_state"
                           : "orders",
                 i);
        assert_int_equal(lose(name, 0, 1), PST_OK);
    }
    reopen();
    assert_int_equal(listed(), LOSSES_MAX);
    assert_string_equal(losses[0].partition, "__consumer_offsets-0");
    assert_string_equal(losses[1].partition, "__transaction_state-50");
    assert_int_equal(losses[2].cause, LOSS_UNLISTED);
    for (unsigned i = 0; i < LOSSES_MAX; i++)
        user_count += text_starts_with(losses[i].partition, "orders-");
    assert_int_equal(user_count, LOSSES_MAX - 3);
}

static void flip_bits(size_t first, size_t second)
{
    const char *path = path_in(root, LOSS_LIST_FILE);
    size_t length;
    char *content = file_get(path, &length);

    if (first != SIZE_MAX)
        content[first] ^= 1;
    if (second != SIZE_MAX)
        content[length / 2 + second] ^= 1;
    file_put(path, content, length);
    free(content);
    reopen();
}

static void damage_is_repaired_or_reported(void **state)
{
    (void)state;
    assert_int_equal(lose("t-0", 100, 150), PST_OK);
    for (size_t at = 0; at < 70; at++) {
        flip_bits(at, SIZE_MAX);
        assert_int_equal(log_dir_save_losses(dir), PST_OK);
        flip_bits(SIZE_MAX, at);
        assert_int_equal(log_dir_save_losses(dir), PST_OK);
        assert_true(listed() == 1 && losses[0].first_offset == 100 && losses[0].end_offset == 150);
    }
    flip_bits(10, 10);
    assert_int_equal(log_dir_save_losses(dir), PST_OK);
    reopen();
    assert_true(listed() == 1 && losses[0].cause == LOSS_LIST_DAMAGED);
    assert_int_equal(dismiss(losses[0].id), 1);
    file_put(path_in(root, LOSS_LIST_FILE), "", 0);
    reopen();
    assert_true(listed() == 1 && losses[0].cause == LOSS_LIST_DAMAGED);
}

static int open_without_room(const char *path, int flags, mode_t mode)
{
    errno = ENOSPC;
    return (flags & O_CREAT) != 0 ? -1 : posix_files.open(path, flags, mode);
}

static ssize_t failing_write(int fd, const struct iovec *parts, int count, off_t offset)
{
    (void)fd, (void)parts, (void)count, (void)offset;
    errno = write_error;
    return -1;
}

static void a_full_disk_hides_no_loss(void **state)
{
    unsigned count;

    (void)state;
    assert_int_equal(log_dir_save_losses(dir), PST_OK);
    files.open = open_without_room;
    assert_int_equal(lose("t-0", 1, 2), PST_OK);
    files.pwritev = failing_write; /* as on a copy-on-write file system */
    write_error = ENOSPC;
    assert_int_equal(lose("t-1", 1, 2), PST_NOSPACE);
    assert_int_equal(listed(), 2);
    assert_int_equal(log_dir_dismiss_losses(dir, &losses[0].id, 1, &count), PST_NOSPACE);
    files = unsynced_files;
    assert_int_equal(log_dir_save_losses(dir), PST_OK);
    reopen();
    assert_int_equal(listed(), 2);
}

static void an_io_error_fails_the_directory(void **state)
{
    (void)state;
    files.pwritev = failing_write;
    write_error = EIO;
    assert_int_equal(lose("t-0", 1, 2), PST_OFFLINE);
    assert_true(log_dir_is_offline(dir));
    assert_int_equal(listed(), 1);
}

static struct {
    char *image;
    struct dice dice;
    unsigned before; /* the number of losses before and after the running call */
    unsigned after;
} crash;

static void check_crash_images(void *arg)
{
    (void)arg;
    for (unsigned i = 0; i < 4; i++) {
        struct loss_list *list;
        unsigned count;

        crash_disk_image(crash.image, i == 0 ? CRASH_KILL : CRASH_POWER, &crash.dice);
        list = loss_list_load(&posix_files, crash.image, 0);
        count = loss_list_copy(list, losses, LOSSES_MAX);
        assert_true(count == crash.before || count == crash.after);
        assert_true(count == 0 || losses[0].cause == LOSS_END_MISSING);
        loss_list_free(list);
    }
}

/* Long names make the list span several pages, which a power loss can mix. */
static void a_crash_leaves_the_old_list_or_the_new_one(void **state)
{
    char name[LOSS_NAME_BYTES];

    (void)state;
    crash.image = temp_dir_make();
    crash.dice = (struct dice){1};
    crash_disk_begin(root, check_crash_images, NULL);
    files = crash_files;
    for (unsigned i = 0; i < 20; i++) {
        snprintf(name, sizeof name, "%0249d-%u", 0, i);
        crash.after++;
        assert_int_equal(lose(name, 0, 1), PST_OK);
        crash.before++;
    }
    while (listed() > 14) {
        crash.after--;
        assert_int_equal(dismiss(losses[0].id), 1);
        crash.before--;
    }
    check_crash_images(NULL);
    files = unsynced_files;
    crash_disk_end();
    temp_dir_remove(crash.image);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_loss_stays_until_it_is_dismissed),
        TEST(an_old_id_does_not_dismiss_a_loss_that_has_grown_or_returned),
        TEST(a_full_list_says_that_there_is_more),
        TEST(internal_partitions_make_room_for_those_of_users),
        TEST(damage_is_repaired_or_reported),
        TEST(a_full_disk_hides_no_loss),
        TEST(an_io_error_fails_the_directory),
        TEST(a_crash_leaves_the_old_list_or_the_new_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
