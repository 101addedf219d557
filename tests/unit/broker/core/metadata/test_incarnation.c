#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/files/last_boot.h"
#include "broker/core/metadata/incarnation.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct stat lock = {.st_dev = 8, .st_ino = 1234};

static int set_up(void **state)
{
    *state = temp_dir_make();
    incarnation_save(&posix_files, *state, &lock, 42);
    return 0;
}

static int tear_down(void **state)
{
    temp_dir_remove(*state);
    return 0;
}

static void only_the_same_lock_proves_the_predecessor_dead(void **state)
{
    assert_int_equal(incarnation_dead_epoch(*state, *state, &lock), 42);
    assert_int_equal(incarnation_dead_epoch(*state, *state, &(struct stat){.st_dev = 8, .st_ino = 123}), -1);
    assert_int_equal(incarnation_dead_epoch(*state, *state, &(struct stat){.st_dev = 9, .st_ino = 1234}), -1);
}

/* Frees the text. */
static void put_file(const char *dir, const char *name, struct buf *text)
{
    assert_int_equal(text_file_save(&posix_files, dir, name, text), PST_OK);
}

static void another_boot_proves_nothing(void **state)
{
    struct buf text;

    buf_init(&text, 1000);
    last_boot_append_boot(&text);
    put_file(*state, BOOT_ID_FILE, &text);
    assert_int_equal(incarnation_dead_epoch(*state, *state, &lock), 42);
    buf_init(&text, 1000);
    buf_append_text(&text, "another\n");
    put_file(*state, BOOT_ID_FILE, &text);
    assert_int_equal(incarnation_dead_epoch(*state, *state, &lock), -1);
}

static void the_file_of_an_earlier_release_proves_as_much(void **state)
{
    struct buf text;

    buf_init(&text, 1000);
    buf_append_text(&text, "boot lock 8 1234\nepoch 7\n");
    put_file(*state, "incarnation", &text);
    assert_int_equal(incarnation_dead_epoch(*state, *state, &lock), 7);
}

static void a_forgotten_epoch_still_marks_the_directory(void **state)
{
    incarnation_forget(&posix_files, *state);
    assert_int_equal(incarnation_dead_epoch(*state, *state, &lock), -1);
    assert_true(incarnation_was_here(*state));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_same_lock_proves_the_predecessor_dead, set_up, tear_down),
        cmocka_unit_test_setup_teardown(another_boot_proves_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_file_of_an_earlier_release_proves_as_much, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_forgotten_epoch_still_marks_the_directory, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
