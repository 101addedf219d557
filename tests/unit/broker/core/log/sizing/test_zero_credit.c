#include "broker/core/log/sizing/zero_credit.h"
#include "tests/harness/c/temp_dir.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cmocka.h>

#define PAGE   INT64_C(4096)
#define WANTED (16 * PAGE)
#define STEP   (WANTED / 2) /* appended between two jobs */

struct simulated_window {
    int fd;
    struct zero_credit credit;
    int64_t tail, dirty_to, granted;
};

static struct simulated_window open_window(void)
{
    char *dir = temp_dir_make();
    struct simulated_window window = {open(path_in(dir, "file"), O_RDWR | O_CREAT | O_CLOEXEC, 0600)};
    struct statfs info;

    temp_dir_remove(dir);
    assert_int_equal(fstatfs(window.fd, &info), 0);
    if ((info.f_type != EXT4_SUPER_MAGIC && info.f_type != XFS_SUPER_MAGIC) ||
        fallocate(window.fd, 0, 0, 200 * STEP) != 0) {
        close(window.fd);
        skip();
    }
    zero_credit_begin(&window.credit, 0);
    return window;
}

/* Runs one job, then appends.  Returns the bytes of zeros that writeback wrote in between. */
static int64_t step(struct simulated_window *window, bool writeback)
{
    static const uint8_t zeros[WANTED];
    int64_t from = window->dirty_to > window->tail ? window->dirty_to : window->tail;
    int64_t wasted;

    window->granted = zero_credit_grant(&window->credit, window->fd, window->tail, window->dirty_to, WANTED);
    assert_in_range(window->granted, 0, WANTED);
    wasted = window->tail + window->granted / PAGE * PAGE - from;
    window->tail += STEP;
    if (wasted <= 0)
        return 0;
    window->dirty_to = from + wasted;
    if (!writeback)
        return 0;
    assert_int_equal(pwrite(window->fd, zeros, (size_t)wasted, from), wasted);
    assert_int_equal(fdatasync(window->fd), 0);
    return wasted;
}

static void rare_writeback_leaves_the_whole_window_dirty(void **state)
{
    struct simulated_window window = open_window();

    (void)state;
    for (int i = 1; i <= 100; i++) {
        step(&window, i % 20 == 0);
        assert_int_equal(window.granted, WANTED);
        assert_false(zero_credit_is_spent(&window.credit));
    }
    close(window.fd);
}

static void continuous_writeback_writes_few_zeros_until_it_ends(void **state)
{
    struct simulated_window window = open_window();
    int64_t wasted = 0;

    (void)state;
    for (int i = 0; i < 60; i++)
        wasted += step(&window, true);
    assert_in_range(wasted, WANTED, window.tail / 5 + WANTED);
    assert_true(zero_credit_is_spent(&window.credit));
    for (int i = 0; i < 2000; i++)
        step(&window, false);
    assert_int_equal(window.granted, WANTED);
    assert_false(zero_credit_is_spent(&window.credit));
    close(window.fd);
}

/* Returns whether the credit is spent after a window of huge pages has been synced once in so many steps. */
static bool is_spent_by_syncs(int steps)
{
    struct simulated_window window = open_window();

    for (int i = 0; i < 60; i++) {
        zero_credit_note_syncs(&window.credit, i / steps, window.tail, window.dirty_to);
        (void)zero_credit_grant(&window.credit, window.fd, window.tail, window.dirty_to, WANTED);
        window.dirty_to = window.tail + WANTED;
        if (i % steps == steps - 1) {
            assert_int_equal(pwrite(window.fd, "", 1, window.dirty_to - 1), 1);
            assert_int_equal(fdatasync(window.fd), 0);
        }
        window.tail += STEP;
    }
    close(window.fd);
    return zero_credit_is_spent(&window.credit);
}

static void a_sync_is_free_after_twice_the_window(void **state)
{
    (void)state;
    assert_false(is_spent_by_syncs(4));
    assert_true(is_spent_by_syncs(3));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rare_writeback_leaves_the_whole_window_dirty),
        cmocka_unit_test(continuous_writeback_writes_few_zeros_until_it_ends),
        cmocka_unit_test(a_sync_is_free_after_twice_the_window),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
