/* Which paused searches the broker keeps. */
#include "broker/services/admin/search/bookmarks.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void a_user_displaces_only_the_bookmarks_of_the_user_with_the_most(void **state)
{
    const struct str topic = STR_LITERAL("t"), positions = STR_LITERAL("0=5");
    struct bookmarks *bookmarks = bookmarks_new();
    struct arena *arena = arena_new(1 << 20);
    struct uuid bobs, alices[BOOKMARKS_MAX];

    (void)state;
    assert_true(bookmarks != NULL && arena != NULL);
    assert_true(bookmarks_add(bookmarks, STR_LITERAL("bob"), topic, positions, &bobs));
    for (int i = 0; i < BOOKMARKS_MAX; i++)
        assert_true(bookmarks_add(bookmarks, STR_LITERAL("alice"), topic, positions, &alices[i]));
    assert_true(str_equal(bookmarks_find(bookmarks, topic, &bobs, arena), positions));
    for (int i = 0; i < BOOKMARKS_MAX; i++)
        assert_int_equal(str_is_null(bookmarks_find(bookmarks, topic, &alices[i], arena)), i == 0);
    arena_free(arena);
    bookmarks_free(bookmarks);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_user_displaces_only_the_bookmarks_of_the_user_with_the_most)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
