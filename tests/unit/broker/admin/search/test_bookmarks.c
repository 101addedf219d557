#include "broker/admin/search/bookmarks.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void a_user_evicts_only_their_own_bookmarks(void **state)
{
    const struct str topic = STR_LITERAL("t");
    struct bookmarks *bookmarks = bookmarks_new();
    struct arena *arena = arena_new(1u << 20);
    struct uuid bobs, alices[BOOKMARKS_MAX];

    (void)state;
    assert_true(bookmarks_add(bookmarks, STR_LITERAL("bob"), topic, STR_LITERAL("b"), &bobs));
    for (unsigned i = 0; i < BOOKMARKS_MAX; i++)
        assert_true(bookmarks_add(bookmarks, STR_LITERAL("alice"), topic, STR_LITERAL("a"), &alices[i]));
    assert_true(str_equal_text(bookmarks_find(bookmarks, topic, &bobs, arena), "b"));
    for (unsigned i = 0; i < BOOKMARKS_MAX; i++)
        assert_int_equal(str_is_null(bookmarks_find(bookmarks, topic, &alices[i], arena)), i == 0);
    bookmarks_free(bookmarks);
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_user_evicts_only_their_own_bookmarks)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
