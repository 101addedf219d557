#include "broker/core/metadata/incarnation.h"
#include "tests/support/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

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
    assert_int_equal(incarnation_dead_epoch(*state, &lock), 42);
    assert_int_equal(incarnation_dead_epoch(*state, &(struct stat){.st_dev = 8, .st_ino = 123}), -1);
    assert_int_equal(incarnation_dead_epoch(*state, &(struct stat){.st_dev = 9, .st_ino = 1234}), -1);
}

static void another_boot_proves_nothing(void **state)
{
    char path[1000];
    FILE *file;

    snprintf(path, sizeof path, "%s/incarnation", (char *)*state);
    file = fopen(path, "r+");
    assert_non_null(file);
    fputs("boot x", file);
    fclose(file);
    assert_int_equal(incarnation_dead_epoch(*state, &lock), -1);
}

static void a_forgotten_epoch_still_marks_the_directory(void **state)
{
    incarnation_forget(&posix_files, *state);
    assert_int_equal(incarnation_dead_epoch(*state, &lock), -1);
    assert_true(incarnation_was_here(*state));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_same_lock_proves_the_predecessor_dead, set_up, tear_down),
        cmocka_unit_test_setup_teardown(another_boot_proves_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_forgotten_epoch_still_marks_the_directory, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
